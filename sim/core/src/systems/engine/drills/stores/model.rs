//! The model of a log store: term and vote, and a list of entries. The payload of an entry follows
//! from its id.

use squall_raft::entry::{Entry, HardState, Payload, Persist};
use squall_raft::log_view::View;
use squall_raft::membership::Configuration;
use squall_raft::store::Recovered;
use squall_raft::types::{LogId, NodeId};

use crate::entropy::v1::mix;

/// The longest command. It takes four sectors.
const COMMAND_BYTES_MAX: u64 = 2_000;

/// The entry with an id: a no-op, members, or a command of any length.
pub(super) fn entry(id: LogId) -> Entry {
    let draw = |field| mix(id.term.0, id.index.0, field, 0, 0);
    let payload = match draw(0) % 8 {
        0 => Payload::Noop,
        1 | 2 => Payload::Configuration(members(1 + draw(1) % 5).into()),
        // Zeros look like a part of the disk that was never written.
        kind => {
            let len =
                usize::try_from((draw(1) % COMMAND_BYTES_MAX) >> (draw(2) % 6)).unwrap_or_default();
            let filling = if kind == 3 { [0; 8] } else { draw(3).to_le_bytes() };
            Payload::Command(filling.into_iter().cycle().take(len).collect())
        }
    };
    Entry { id, payload }
}

pub(super) fn members(count: u64) -> Configuration {
    Configuration::of_voters((1..=count).map(NodeId)).expect("some voters")
}

/// The content of a log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Model {
    pub hard_state: HardState,
    pub purged: LogId,
    pub entries: Vec<LogId>,
}

impl Model {
    /// The log that a start has found, if its payloads are right. Only the `damaged` entries may
    /// lack theirs, and they must.
    pub fn of(recovered: &Recovered, damaged: &[LogId]) -> Result<Self, String> {
        let Recovered { hard_state, purged, log, published, .. } = recovered;
        for (id, found) in log.iter() {
            let is_right = match found {
                View::Damaged(_) => damaged.contains(&id),
                View::Ready(payload) => !damaged.contains(&id) && *payload == entry(id).payload,
                View::Pending => !damaged.contains(&id),
            };
            if !is_right {
                return Err(format!(
                    "a start finds another payload in entry {id}, or is wrong about its damage"
                ));
            }
        }

        if log.has_lost_members()
            != damaged.iter().any(|id| matches!(entry(*id).payload, Payload::Configuration(_)))
        {
            return Err("a start is wrong about whether a damaged entry names members".to_owned());
        }
        if published.as_ref().map(|snapshot| snapshot.last).unwrap_or_default() != *purged {
            return Err(format!(
                "a start finds the log purged up to {purged}, and not the name of that snapshot"
            ));
        }

        Ok(Self {
            hard_state: *hard_state,
            purged: *purged,
            entries: log.iter().map(|(id, _)| id).collect(),
        })
    }

    pub fn last(&self) -> LogId {
        self.entries.last().copied().unwrap_or(self.purged)
    }

    pub fn persist(&mut self, what: &Persist) {
        match what {
            Persist::HardState(state) => self.hard_state = *state,
            Persist::Append(entries) => self.entries.extend(entries.iter().map(|entry| entry.id)),
            Persist::Truncate { last } => self.entries.retain(|id| id.index <= *last),
        }
    }

    pub fn purge(&mut self, through: LogId) {
        self.entries.retain(|id| id.index > through.index);
        self.purged = through;
    }
}
