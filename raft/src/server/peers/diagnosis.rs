//! Explains a missing leader: measures how long the other voters take to answer, and logs the
//! result.
//!
//! Members cannot elect a leader if their answers take longer than an election may last.
//! Connections between them may not even be made, because the deadlines for those have the same
//! length. So this connects as a client without a request, and with a long deadline.
//!
//! Not here: when a missing leader is worth a log line ([`crate::server::shared_node::report`]).

use std::fmt::Write as _;

use super::roster::Roster;
use crate::applier::StateMachine;
use crate::config::Timing;
use crate::server::client;
use crate::server::connecting::dialling::{self, Handshake, Trouble};
use crate::server::env::Env;
use crate::server::shared_node::SharedNode;
use crate::server::shared_node::report::Span;
use crate::types::{ClusterId, LocalTime, NodeId};

/// Time limit for each step of a member's answer.
const TIMEOUT_NS: u64 = 10_000_000_000;

/// The settings that the diagnosis needs.
#[derive(Clone, Copy)]
pub(in crate::server) struct Diagnosis {
    pub(in crate::server) cluster: ClusterId,
    pub(in crate::server) timing: Timing,
}

type Answers = Vec<(NodeId, Result<u64, Trouble>)>;

impl Diagnosis {
    /// Logs a diagnosis whenever there has been no leader for long. Never ends.
    pub(in crate::server) async fn watch<S, E>(self, roster: &Roster<S, E>)
    where
        S: StateMachine + Send + 'static,
        E: Env,
    {
        let shared = &roster.shared;
        loop {
            shared.leaderless.notified().await;
            // An election may be in progress, for example after a pause of the whole machine.
            shared
                .env
                .sleep_until(shared.env.now().plus_ns(self.timing.election_timeout_max_ns))
                .await;
            let voters = roster.voters();
            if voters.is_empty() || shared.leaderless_since().is_none() {
                continue;
            }
            let answers = self.ask_all(shared, &voters).await;
            if let Some(since) = shared.leaderless_since() {
                let span = Span(shared.env.now().0.saturating_sub(since.0));
                let why = explain(&answers, &self.timing);
                tracing::warn!(target: "squall", node = shared.me.0, "no leader for {span}: {why}");
            }
        }
    }

    /// Asks one voter after the other. Nobody waits for the result, and members without a leader
    /// have enough to do.
    async fn ask_all<S: StateMachine, E: Env>(
        &self,
        shared: &SharedNode<S, E>,
        voters: &[(NodeId, String)],
    ) -> Answers {
        let mut answers = Vec::new();
        for (node, address) in voters {
            answers.push((*node, self.round_trip_ns(shared, *node, address).await));
        }
        answers
    }

    pub(super) async fn round_trip_ns<S: StateMachine, E: Env>(
        &self,
        shared: &SharedNode<S, E>,
        node: NodeId,
        address: &str,
    ) -> Result<u64, Trouble> {
        let (env, codec) = (&shared.env, shared.limits.codec);
        let greet = |stream| async move {
            let LocalTime(asked_ns) = env.now();
            match client::do_handshake(stream, self.cluster, node, codec).await {
                Handshake::Right(_) => Handshake::Right(env.now().0.saturating_sub(asked_ns)),
                Handshake::Wrong(found) => Handshake::Wrong(found),
                Handshake::Denied(cause) => Handshake::Denied(cause),
                Handshake::Full => Handshake::Full,
                Handshake::End => Handshake::End,
            }
        };
        dialling::reach(env, address, TIMEOUT_NS, greet).await
    }
}

/// Describes the answers, and the remedy if the settings are the cause.
fn explain(answers: &Answers, timing: &Timing) -> String {
    let mut text = String::new();
    let mut slowest_ns = 0;
    for (node, answer) in answers {
        let comma = if text.is_empty() { "" } else { ", " };
        // Writing into a string cannot fail.
        let _ = match answer {
            Ok(ns) => {
                slowest_ns = slowest_ns.max(*ns);
                write!(text, "{comma}node {node} answers after {}", Span(*ns))
            }
            Err(trouble) => write!(text, "{comma}node {node} does not answer ({trouble})"),
        };
    }

    if slowest_ns >= timing.election_timeout_min_ns {
        let min = Span(timing.election_timeout_min_ns);
        let _ = write!(
            text,
            "; with `timing.election_timeout_min_ns` at {min} nobody can be elected over such a \
             distance: set the timings of all members to several times the slowest answer"
        );
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: u64 = 1_000_000;

    #[test]
    fn slow_answers_are_set_beside_the_timings() {
        let refused = Trouble::Connect {
            address: "10.0.0.3:7000".into(),
            error: "connection refused".into(),
        };
        let answers = vec![(NodeId(2), Ok(320 * MS)), (NodeId(3), Err(refused))];
        assert_eq!(
            explain(&answers, &Timing::default()),
            "node 2 answers after 320 ms, node 3 does not answer (cannot connect to 10.0.0.3:7000: \
             connection refused); with `timing.election_timeout_min_ns` at 150 ms nobody can be \
             elected over such a distance: set the timings of all members to several times the \
             slowest answer"
        );
        assert_eq!(
            explain(&vec![(NodeId(2), Ok(MS))], &Timing::default()),
            "node 2 answers after 1 ms"
        );
    }
}
