//! Commands that only the client's own member may append.
//!
//! Such a command is repeated only after a refusal. Its answer is lost only with the leadership,
//! and no other member may be asked.
//! Not here: the check of the fence (`queues/fence.rs`).

use super::member::{Attempts, Link, Member};
use super::retry::{Retry, Verdict};
use super::{BUSY, ClientState, ClusterClient, Failure, Standing};
use crate::node::request::{Refused, Reply, Request};
use crate::server::env::Env;
use crate::server::queues::fence::Fence;
use crate::types::{LocalTime, Term};

/// The pause before a busy leader is asked again.
const PAUSE_NS: u64 = 10_000_000;

impl<E: Env> ClusterClient<E> {
    /// The same client of a member, with a fence. Without a term, an earlier fence stays.
    pub(in crate::server) fn fenced(&self, term: Option<Term>) -> Self {
        Self {
            fence: Some(Fence { term: term.or(self.fence.unwrap_or_default().term) }),
            ..self.clone()
        }
    }
}

impl<E: Env> ClientState<E> {
    /// Has a request appended to the log: by any leader, or within a fence.
    pub(super) async fn propose(
        &self,
        fence: Option<Fence>,
        until: LocalTime,
        request: &(dyn Fn() -> Request + Sync),
    ) -> Result<Verdict, Failure> {
        match fence {
            Some(fence) => Box::pin(self.ask_own(fence, until, request)).await,
            None => {
                self.ask_with(&mut Retry::default(), until, request, &mut Attempts::new()).await
            }
        }
    }

    async fn ask_own(
        &self,
        fence: Fence,
        until: LocalTime,
        request: &(dyn Fn() -> Request + Sync),
    ) -> Result<Verdict, Failure> {
        let Some(Member { options, link: Link::Local(_, call) }) = self.own.as_deref() else {
            unreachable!("only the client of a member gets a fence")
        };
        let standing = |said: &str| Standing([(options.node, said.to_owned())].into());
        let ended = || Failure::NoMember(standing("has ended"));
        let mut said = "was not asked";
        while self.env.now() < until {
            let reply = self.in_time(until, call(request(), Some(fence)).ok_or_else(ended)?).await;
            match reply.map_err(|_| Failure::Unknown(standing("has not answered in time")))? {
                Reply::Refused(Refused::Busy) => said = BUSY,
                Reply::Refused(Refused::NotReady) => return Err(ended()),
                Reply::Refused(refused) => return Err(Failure::Refused(refused)),
                // An unused session is no effect, and the next attempt tells the cause.
                Reply::Unknown if request() == Request::Register => {}
                Reply::Unknown => {
                    return Err(Failure::Unknown(standing("has lost its leadership")));
                }
                reply => return Ok(Retry::default().on_response(Ok(reply))),
            }
            self.env.sleep_until(self.env.now().plus_ns(PAUSE_NS).min(until)).await;
        }
        Err(Failure::OutOfTime(standing(said)))
    }
}
