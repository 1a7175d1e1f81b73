//! Sessions end in the order of their last use, whether for lack of room or by time.
//!
//! A client whose session has ended opens another one, which would hide a wrong choice.
//! Not here: whether any session had to end (`systems::engine::caller`).

use std::collections::BTreeMap;

use squall_checkers::violation::{Property, Violation};
use squall_raft::node::request::Reply;
use squall_raft::observation::Observation;

use super::{At, Check, Fact, Known};

/// The last entries that name a session.
#[derive(Clone, Copy, Debug)]
struct Used {
    /// Its last command that took effect.
    applied: u64,
    /// Its last command of any kind. The session may have been over by then.
    named: u64,
}

/// The use of sessions, as far as any node has applied the log.
#[derive(Clone, Debug, Default)]
pub struct Sessions {
    index: u64,
    /// The commands that took effect.
    commands: u64,
    used: BTreeMap<u64, Used>,
    /// The session of the last command without an effect. The answer to that command comes next.
    skipped: u64,
    /// Of all sessions that have ended, the one that was used last: that index, and the session.
    ended: (u64, u64),
}

impl Check<Fact<'_>, Known<'_>> for Sessions {
    #[inline(always)] // The caller knows the kind of the fact, so a single arm remains.
    fn judge(&mut self, _: At, fact: Fact<'_>, _: &Known<'_>) -> Option<Box<Violation>> {
        match fact {
            Fact::AppliedFirst { index, command } => {
                return self.applied(index, command.map(|(session, _)| session.0));
            }
            Fact::Observed(Observation::SessionDeduplicated { index, session, .. }) => {
                self.skipped(index.0, session.0)
            }
            Fact::Replied { reply: Reply::Registered { session }, .. } => {
                self.registered(session.0)
            }
            Fact::Replied { reply: Reply::SessionExpired, .. } => self.ended(),
            _ => {}
        }
        None
    }
}

impl Sessions {
    /// Judges an entry that is applied for the first time. It has a session if its command took
    /// effect.
    fn applied(&mut self, index: u64, session: Option<u64>) -> Option<Box<Violation>> {
        // A database may keep entries whose node crashed before it reported them.
        if std::mem::replace(&mut self.index, index) + 1 != index {
            self.used.clear();
        }
        let (session, (ended_at, ended)) = (session?, self.ended);
        self.commands += 1;
        let named = self.used.insert(session, Used { applied: index, named: index })?.named;
        (named < ended_at).then(|| {
            let found = format!(
                "session {session} is open at index {index} and was last used at {named}, but \
                 session {ended} has ended, which was used at {ended_at}"
            );
            Violation::new(Property::ExactlyOnce, found)
        })
    }

    /// Notes the answer that a session is open. Its number is the index of its entry.
    fn registered(&mut self, session: u64) {
        self.used.entry(session).or_insert(Used { applied: session, named: session });
    }

    /// The entries that may have opened a session.
    pub const fn registrations_max(&self) -> u64 {
        self.index - self.commands
    }

    /// Notes a command without an effect: a repetition, or one whose session has ended.
    fn skipped(&mut self, index: u64, session: u64) {
        self.skipped = session;
        if let Some(used) = self.used.get_mut(&session) {
            used.named = used.named.max(index);
        }
    }

    /// Notes the answer that this command's session has ended.
    fn ended(&mut self) {
        if let Some(used) = self.used.remove(&self.skipped) {
            self.ended = self.ended.max((used.applied, self.skipped));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_session_is_the_last_one_to_end() {
        let mut sessions = Sessions::default();
        for (index, session) in [(1, None), (2, Some(1)), (3, None), (4, None)] {
            assert_eq!(sessions.applied(index, session), None);
        }
        sessions.registered(3);
        sessions.skipped(4, 3);
        sessions.ended();
        assert_eq!(sessions.registrations_max(), 3);
        assert!(sessions.applied(5, Some(1)).is_some());
    }

    #[test]
    fn no_session_outlives_one_that_was_used_later() {
        for (ends, continues, repeats, is_right) in
            [(7, 8, 0, true), (8, 7, 0, false), (8, 7, 7, true)]
        {
            let mut sessions = Sessions::default();
            for (index, session) in [(1, Some(7)), (2, Some(8)), (3, None), (4, None)] {
                assert_eq!(sessions.applied(index, session), None);
            }
            sessions.skipped(3, repeats);
            sessions.skipped(4, ends);
            sessions.ended();
            assert_eq!(sessions.applied(5, Some(continues)).is_none(), is_right);
        }
    }
}
