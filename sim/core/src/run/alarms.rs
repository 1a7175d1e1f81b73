//! The alarms that a run sets in its arena.
//!
//! Not here: what happens when one rings ([`super::Run`]).

use super::faults::actions::AlarmKind;

/// The reason for an alarm in the arena. It is packed into one word: kind, then number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AlarmToken {
    Client {
        client: u32,
        generation: u32,
    },
    Reminder(u32),
    Fault(AlarmKind),
    Late(u32),
    /// The supervisor starts this node if it is down.
    Supervisor(u64),
    SafetyEnds,
    WorkEnds,
    Poll,
    /// An alarm of the system under test. Its kinds begin at `FIRST_ALARM`.
    OfSystem {
        kind: u8,
        number: u32,
    },
}

impl AlarmToken {
    #[expect(clippy::cast_possible_truncation, reason = "node numbers are small")]
    pub const fn pack(self) -> u64 {
        let (kind, high, low) = match self {
            Self::Client { client, generation } => (1, client, generation),
            Self::Fault(AlarmKind::Begin(i)) => (2, 0, i),
            Self::Fault(AlarmKind::End(i)) => (3, 0, i),
            Self::Fault(AlarmKind::Flap(i)) => (4, 0, i),
            Self::Late(i) => (5, 0, i),
            Self::SafetyEnds => (6, 0, 0),
            Self::WorkEnds => (7, 0, 0),
            Self::Poll => (8, 0, 0),
            Self::Reminder(client) => (9, 0, client),
            // A cluster has a handful of nodes.
            Self::Supervisor(node) => (10, 0, node as u32),
            Self::OfSystem { kind, number } => (kind as u64, 0, number),
        };
        kind << 56 | (high as u64) << 32 | low as u64
    }

    #[expect(clippy::cast_possible_truncation, reason = "the parts were packed from u32")]
    pub const fn unpack(word: u64) -> Option<Self> {
        let (high, low) = ((word >> 32) as u32 & 0xff_ffff, word as u32);
        Some(match word >> 56 {
            1 => Self::Client { client: high, generation: low },
            2 => Self::Fault(AlarmKind::Begin(low)),
            3 => Self::Fault(AlarmKind::End(low)),
            4 => Self::Fault(AlarmKind::Flap(low)),
            5 => Self::Late(low),
            6 => Self::SafetyEnds,
            7 => Self::WorkEnds,
            8 => Self::Poll,
            9 => Self::Reminder(low),
            10 => Self::Supervisor(low as u64),
            0 => return None,
            kind => Self::OfSystem { kind: kind as u8, number: low },
        })
    }
}
