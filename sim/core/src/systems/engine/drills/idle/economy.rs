//! A drill of what work costs in an idle cluster.
//!
//! A needless message breaks no rule of Raft, and a run's faults hide it among many repetitions.
//!
//! | the copies meet | they may send |
//! | --- | --- |
//! | a heartbeat interval | a heartbeat to each follower, and its answer; no disk has work |
//! | a read at the leader | the same |
//! | a read at a follower | the same, and the follower's question with its answer |
//! | a command at the leader | an append to each follower, and its answer |
//! | commands one after the other | the same for each; those that come during the leader's first write share its second one |
//!
//! A follower that refuses a request must name the leader. Not here: work that is left undone
//! (`Node::audit_idle`).

use bytes::Bytes;
use squall_raft::applier::StateMachine;
use squall_raft::node::request::Request;

use super::{Copies, Cost, input};

/// The heartbeat intervals in which the copies make up for what was in flight, and those that are
/// judged.
const INTERVALS: u32 = 2;

/// The commands that come one after the other.
const COMMANDS: usize = 4;

impl<M: StateMachine> Copies<M> {
    /// Holds the drill. `query` is one that the state machine knows.
    pub(super) fn judge_economy(&mut self, query: Option<Bytes>) -> Result<(), String> {
        let followers = self.followers();
        let round = [("heartbeat", followers.len()), ("heartbeat-ack", followers.len())];
        for interval in 0..2 * INTERVALS {
            let cost = self.pass_interval()?;
            if !self.is_in_step() {
                return Ok(());
            }
            if interval >= INTERVALS {
                cost.judge("a heartbeat interval", &round, 0)?;
            }
        }

        if let Some(query) = query {
            self.ask(self.leader, Request::Query { query: query.clone() })?
                .judge("a read", &round, 0)?;
            let with_question = [round[0], round[1], ("request-read-index", 1), ("read-index", 1)];
            for follower in &followers {
                self.ask(*follower, Request::Query { query: query.clone() })?.judge(
                    "a refused read",
                    &[],
                    0,
                )?;
                self.ask(*follower, Request::LocalQuery { query: query.clone() })?.judge(
                    "a local read",
                    &[],
                    0,
                )?;
                let cost = self.ask(*follower, Request::FollowerQuery { query: query.clone() })?;
                cost.judge("a read at a follower", &with_question, 0)?;
            }
        }

        for follower in &followers {
            self.ask(*follower, Request::Register)?.judge("a refused command", &[], 0)?;
        }
        for count in [1, COMMANDS] {
            let mut cost = Cost::default();
            self.settle(
                (0..count).map(|_| (self.leader, input(Request::Register))).collect(),
                &mut cost,
            )?;
            // A new segment or a snapshot may be due.
            let appends = ["append", "appended"].map(|kind| (kind, count * followers.len()));
            cost.judge(&format!("a series of {count} commands"), &appends, usize::MAX)?;
            if cost.batches > 2 {
                return Err(format!(
                    "the leader writes {count} commands in {} batches, expected at most 2",
                    cost.batches
                ));
            }
        }
        Ok(())
    }
}

impl Cost {
    fn judge(
        &self,
        what: &str,
        messages_max: &[(&str, usize)],
        disk_ops_max: usize,
    ) -> Result<(), String> {
        for (kind, found) in &self.messages {
            let most = messages_max
                .iter()
                .find(|(allowed, _)| allowed == kind)
                .map_or(0, |(_, most)| *most);
            if *found > most {
                return Err(format!(
                    "{what} costs {found} messages `{kind}`, expected at most {most}"
                ));
            }
        }

        if self.disk_ops > disk_ops_max {
            return Err(format!(
                "{what} costs {} disk operations, expected at most {disk_ops_max}",
                self.disk_ops
            ));
        }
        Ok(())
    }
}
