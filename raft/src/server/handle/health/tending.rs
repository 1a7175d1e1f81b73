//! Runs [`Machine::tend`](crate::Machine::tend), and begins it again after a panic.
//!
//! `tend` changes the state only by commands, so its panic damages nothing, and the member does not
//! halt.

use std::future::poll_fn;
use std::io;
use std::pin::pin;

use super::note;
use crate::server::env::Env;
use crate::server::handle::Untyped;
use crate::status::ProblemKind;
use crate::store::log_store::without_panic;

const SECOND_NS: u64 = 1_000_000_000;

/// The pause after a panic doubles up to this one.
const PAUSE_MAX_NS: u64 = 60 * SECOND_NS;

/// The problem ends when a run has lasted so much longer than the one that panicked, but after a
/// minute at most.
const PROOF_NS: u64 = 10 * SECOND_NS;

/// Works until `tend` returns or the member ends.
pub(in crate::server::handle) async fn tend<E: Env>(raft: Untyped<E>) {
    tokio::select! {
        biased;
        () = raft.inner.hub.closed() => {}
        () = until_it_returns(&raft) => {}
    }
}

async fn until_it_returns<E: Env>(raft: &Untyped<E>) {
    let (inner, env, mut pause_ns) = (&*raft.inner, &raft.inner.env, SECOND_NS);
    let mut began = env.now();
    let mut ended = run(raft).await;
    while let Err(panic) = ended
        && !mutant!(PanicEndsTend)
    {
        let proof_ns =
            env.now().0.saturating_sub(began.0).saturating_add(PROOF_NS).min(PAUSE_MAX_NS);
        let words = panic.to_string().replace('\n', " ");
        let text = format!(
            "`tend` has failed, and begins again after {} s: {words}",
            pause_ns / SECOND_NS
        );
        note(inner, ProblemKind::Tend, Some(text));
        inner.pause(pause_ns).await;
        (began, pause_ns) = (env.now(), (2 * pause_ns).min(PAUSE_MAX_NS));
        let mut next = pin!(run(raft));
        ended = tokio::select! {
            biased;
            ended = &mut next => ended,
            () = inner.pause(proof_ns) => {
                note(inner, ProblemKind::Tend, None);
                pause_ns = SECOND_NS;
                next.await
            }
        };
    }
    note(inner, ProblemKind::Tend, None);
}

/// One run of `tend`. The error has the message of its panic.
async fn run<E: Env>(raft: &Untyped<E>) -> io::Result<()> {
    let mut work = without_panic(|| (raft.inner.hooks.tend)(raft.clone()))?;
    poll_fn(|context| without_panic(|| work.as_mut().poll(context))?.map(Ok)).await
}
