//! The kinds of systems under test, with the demands, checks and faults that each one has.
//!
//! The table in `docs/verdicts.md` is made from this one. Not here: the limits of arenas
//! ([`crate::arena`]).

use squall_checkers::violation::Property;

use crate::scenario::{Capability, Mark};

/// A kind of system under test.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SystemKind {
    /// Nodes of our engine, with any state machine.
    BareNodes,
    /// Our handles, with any state machine.
    Handles,
    /// A user's protocol that reports the events of Raft.
    Raft,
    /// Any other protocol of a user.
    Protocol,
    /// Unchanged executables.
    Programs,
}

/// A row of the table.
#[derive(Clone, Debug)]
pub struct KindRow {
    /// The kind's name in the manual.
    pub name: &'static str,
    /// The properties that have a check. Some also need a model, or an arena.
    pub properties: Vec<Property>,
    /// True if a healthy quorum must serve while faults happen.
    pub checks_outages: bool,
    /// True if a scenario can state the bound of that check.
    pub judges_serves_within: bool,
    /// The faults that it never meets.
    pub cannot: Vec<Capability>,
}

impl SystemKind {
    /// All kinds, in the order of the manual.
    pub const ALL: [Self; 5] =
        [Self::BareNodes, Self::Handles, Self::Raft, Self::Protocol, Self::Programs];

    /// Its row of the table.
    #[must_use]
    pub fn row(self) -> KindRow {
        use Capability as C;
        use Property as P;

        let of_any =
            &[P::StateMachineSafety, P::Recoverability, P::Linearizability, P::Liveness][..];
        let of_raft = &[
            P::ElectionSafety,
            P::LeaderAppendOnly,
            P::LogMatching,
            P::LeaderCompleteness,
            P::Monotone,
            P::AcknowledgedDurable,
        ][..];
        let of_engine = &[P::ExactlyOnce, P::Bounded][..];
        let of_programs =
            &[P::ElectionSafety, P::StateMachineSafety, P::Liveness, P::Linearizability][..];

        // These need our engine's files, or do damage that few other systems survive.
        let damage = &[C::LyingFsync, C::BitRot, C::RotAt, C::Misdirection, C::Wipe, C::Slip][..];
        let admin_requests = &[C::Campaign, C::HandOver, C::Members, C::Snapshot][..];
        let deployment = &[C::Deployment][..];
        let of_protocols = &[C::Renewal, C::MessageKinds, C::Garble, C::QuietHealing][..];

        let row = |name,
                   properties: &[&[P]],
                   (checks_outages, judges_serves_within),
                   cannot: &[&[C]]| KindRow {
            name,
            properties: properties.concat(),
            checks_outages,
            judges_serves_within,
            cannot: cannot.concat(),
        };
        let (stated_bound, usual_bound, no_bound) = ((true, true), (true, false), (false, false));
        match self {
            Self::BareNodes => row(
                "bare nodes",
                &[of_raft, of_any, of_engine, &[P::Transport]],
                stated_bound,
                &[deployment],
            ),
            Self::Handles => row("handles", &[of_raft, of_any, of_engine], stated_bound, &[]),
            Self::Raft => row("your Raft", &[of_raft, of_any], usual_bound, &[damage, deployment]),
            Self::Protocol => {
                row("your protocol", &[of_any], no_bound, &[damage, deployment, admin_requests])
            }
            Self::Programs => {
                row("programs", &[of_programs], no_bound, &[damage, admin_requests, of_protocols])
            }
        }
    }

    /// Returns whether a run would notice a coverage mark. Those of roles also need a node that
    /// reports its role.
    #[must_use]
    pub fn sees(self, mark: Mark) -> bool {
        let is_in = |lists: &[&[Mark]]| lists.iter().any(|list| list.contains(&mark));
        match self {
            Self::BareNodes => mark.needs() != [Capability::Deployment],
            Self::Handles => !is_in(&[OF_BARE_NODES]),
            Self::Raft => is_in(&[OF_WORLD, OF_ROLES, OF_CLIENTS, OF_RAFT]),
            Self::Protocol => is_in(&[OF_WORLD, OF_ROLES, OF_CLIENTS]),
            Self::Programs => is_in(&[OF_WORLD, OF_ROLES]),
        }
    }
}

/// The marks that follow from the events of the arena.
const OF_WORLD: &[Mark] = &[
    Mark::CoreSmallerThanCluster,
    Mark::CrashedWhileRecovering,
    Mark::DiskErrorHaltedNode,
    Mark::FollowerPowerLost,
    Mark::FsyncSlowerThanElection,
    Mark::FullDiskHaltedNode,
    Mark::HaltedNodeCameBack,
    Mark::LinkFlapped,
    Mark::MessageDuplicated,
    Mark::MessageLost,
    Mark::MessageReordered,
    Mark::PausedLongerThanElection,
    Mark::PowerLostAtDiskOperation,
    Mark::TornSectorWithGarbage,
    Mark::UnsyncedBytesLost,
];

/// The marks that need to know the leader.
pub(crate) const OF_ROLES: &[Mark] = &[
    Mark::ElectionWithoutFault,
    Mark::FavouriteElected,
    Mark::LeaderChanged,
    Mark::LeaderHaltedByDisk,
    Mark::LeaderKilled,
    Mark::LeaderOutsideCore,
    Mark::LeaderPowerLost,
    Mark::MajorityPartition,
    Mark::MinorityPartition,
    Mark::OneWayCutOfLeader,
    Mark::TwoLeadersAtOnce,
    Mark::UnderdogElected,
];

/// The marks that need the run's own clients.
const OF_CLIENTS: &[Mark] = &[
    Mark::ClientRetried,
    Mark::ConnectionResetWhileClientsWrote,
    Mark::LeaderCutWhileClientsWrote,
    Mark::UnknownOutcome,
];

/// The marks that follow from the reports of any Raft.
const OF_RAFT: &[Mark] = &[
    Mark::CandidateLost,
    Mark::ConflictTruncated,
    Mark::LogPurged,
    Mark::LogReplaced,
    Mark::MemberRenewed,
    Mark::MembersChanged,
    Mark::OlderTermEntryOnMajorityOverwritten,
    Mark::OrderRefused,
    Mark::PreCandidateGaveWay,
    Mark::SnapshotTaken,
    Mark::SplitVote,
    Mark::TermRose,
    Mark::TwoSetsOfVoters,
];

/// The marks that need single messages, or settings that handles lack.
const OF_BARE_NODES: &[Mark] = &[
    Mark::ClientRetried,
    Mark::DamagedTailRemoved,
    Mark::Drilled,
    Mark::EntriesResent,
    Mark::FirstMembersEdited,
    Mark::LateDuplicateRefused,
    Mark::LogZeroedAhead,
    Mark::MemberRenewed,
    Mark::OlderReleaseLeftBehind,
    Mark::ProposalForwarded,
    Mark::RotReported,
    Mark::StartedFromDatabase,
    Mark::TailLost,
    Mark::WipedNodeStayedOut,
    Mark::WitnessLed,
];
