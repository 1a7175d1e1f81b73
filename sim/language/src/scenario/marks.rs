//! Marks: situations that a campaign must reach at least once. Scenarios list them in `sometimes`.
//!
//! A scenario proves nothing if it never reaches its subject. A listed mark that a whole campaign
//! misses is therefore a failure. Not here: the detection of marks (`run::sight::marks`, and each
//! system).

use std::fmt;

use serde::de::{self, Unexpected, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::capability::Capability;
use super::error::suggest;

macro_rules! marks {
    ($($variant:ident = $name:literal: $doc:literal,)+) => {
        /// A situation that a run may reach. Names are stable, because recorded seeds contain them.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        #[non_exhaustive]
        pub enum Mark {
            $(#[doc = $doc] $variant,)+
        }

        impl Mark {
            /// Every mark, in the order of the guide.
            pub const ALL: &'static [Self] = &[$(Self::$variant,)+];

            /// Its name in scenarios and summaries.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self { $(Self::$variant => $name,)+ }
            }

            /// The situation, in one sentence.
            #[must_use]
            pub const fn describe(self) -> &'static str {
                match self { $(Self::$variant => $doc,)+ }
            }
        }
    };
}

marks! {
    LeaderChanged = "leader_changed": "A leader was elected after an earlier one.",
    TermRose = "term_rose": "A term above the first was reached.",
    SplitVote = "split_vote": "Nodes campaigned in a term, but none was elected.",
    PreCandidateGaveWay = "pre_candidate_gave_way":
        "A node asked for pre-votes and became follower again without raising its term.",
    VoteRequestIgnored = "vote_request_ignored":
        "A node ignored a vote request because its leader was alive.",
    GrantWithheldAfterStart = "grant_withheld_after_start":
        "A node ignored a vote request because it had just restarted.",
    LeaderLostQuorum = "leader_lost_quorum":
        "A leader stepped down because it heard from no quorum.",
    LeaderDiskStalled = "leader_disk_stalled":
        "A leader stepped down because its disk had stalled.",
    CampaignWithheld = "campaign_withheld": "A node did not campaign because its disk had stalled.",
    OperatorCampaigned = "operator_campaigned": "A node campaigned because an operator told it to.",
    FavouriteElected = "favourite_elected":
        "A node was elected while another one with a lower priority was up.",
    UnderdogElected = "underdog_elected":
        "A node was elected although another one had a higher priority.",
    CandidateLost = "candidate_lost": "A candidate became follower without being elected.",
    ElectionWithoutFault = "election_without_fault":
        "A leader was replaced before any fault began, except faults of clocks.",
    TwoLeadersAtOnce = "two_leaders_at_once":
        "A leader of an older term still led while a newer one did.",
    LeaderKilled = "leader_killed": "A leader's process was killed.",
    LeaderPowerLost = "leader_power_lost": "A leader's machine lost power.",
    FollowerPowerLost = "follower_power_lost": "A follower's machine lost power.",
    PowerLostBetweenAppendAndFsync = "power_lost_between_append_and_fsync":
        "A machine lost power before an appended entry was synced.",
    UnsyncedBytesLost = "unsynced_bytes_lost":
        "A power loss removed bytes that were written but not synced.",
    TornTailRepaired = "torn_tail_repaired":
        "A starting node removed an incomplete record from the end of its log.",
    ConflictTruncated = "conflict_truncated":
        "A follower removed entries that conflicted with its leader's log.",
    OlderTermEntryOnMajorityOverwritten = "older_term_entry_on_majority_overwritten":
        "An entry of an older term was overwritten although a majority held it (paper, figure 8).",
    LeaderCutWhileClientsWrote = "leader_cut_while_clients_wrote":
        "The leader lost links while writes were in flight.",
    MinorityPartition = "minority_partition":
        "The network was split, with the leader on the smaller side.",
    MajorityPartition = "majority_partition":
        "The network was split, with the leader on the larger side.",
    OneWayCutOfLeader = "one_way_cut_of_leader":
        "Messages from or to the leader were cut in one direction only.",
    LinkFlapped = "link_flapped": "One fault cut and restored a link at least twice.",
    ConnectionResetWhileClientsWrote = "connection_reset_while_clients_wrote":
        "A connection of the leader was reset while writes were in flight.",
    PausedLongerThanElection = "paused_longer_than_election":
        "A node was paused for longer than the longest election timeout.",
    FsyncSlowerThanElection = "fsync_slower_than_election":
        "A sync took longer than the shortest election timeout.",
    MessageLost = "message_lost": "The network lost a message.",
    MessageDuplicated = "message_duplicated": "The network delivered a message twice.",
    MessageReordered = "message_reordered": "A message overtook an earlier one on its link.",
    EntriesResent = "entries_resent": "A leader sent an entry to the same follower again.",
    CommandDeduplicated = "command_deduplicated":
        "A command arrived again after it had taken effect, and its session supplied the answer.",
    LateDuplicateRefused = "late_duplicate_refused":
        "A request was repeated after its answer and had no second effect.",
    ReadConfirmedByRound = "read_confirmed_by_round":
        "A read was answered after a heartbeat round had confirmed the leader.",
    ClientRetried = "client_retried": "A client sent a request again with the same id.",
    UnknownOutcome = "unknown_outcome":
        "A client gave up on an operation without knowing its outcome.",
    ProposalForwarded = "proposal_forwarded": "A node forwarded a client's command to its leader.",
    ForwardSettled = "forward_settled":
        "A node applied a command that it had forwarded, and answered the client.",
    ProposalsBatched = "proposals_batched":
        "A leader wrote and sent proposals together because they had arrived together.",
    Busy = "busy": "A leader rejected a request because a limit was reached.",
    InflightAppendsBound = "inflight_appends_bound":
        "A leader held entries back because too many appends were in flight.",
    InflightBytesBound = "inflight_bytes_bound":
        "A leader held entries back because too many bytes were in flight.",
    AppendBytesBound = "append_bytes_bound":
        "An append was shortened because its entries were too large.",
    AppendEntriesBound = "append_entries_bound":
        "An append was shortened because it had too many entries.",
    CommandBytesBound = "command_bytes_bound":
        "A leader refused a command because it was too long.",
    UncommittedBytesBound = "uncommitted_bytes_bound":
        "A leader rejected a command because too many bytes were uncommitted.",
    PendingReadsBound = "pending_reads_bound":
        "A leader rejected a read because too many others were waiting.",
    ForwardsBound = "forwards_bound":
        "A node did not forward a command because too many others were still pending.",
    SessionsBound = "sessions_bound": "A new session replaced an old one.",
    SessionExpired = "session_expired":
        "A session was closed because no client had used it for long.",
    SegmentRotated = "segment_rotated": "A node continued its log in a new segment.",
    LogZeroedAhead = "log_zeroed_ahead":
        "A node zeroed reserved space of its log before it wrote there.",
    LogCacheBound = "log_cache_bound":
        "A node removed log payloads from memory because it held too many bytes.",
    EntriesReadBack = "entries_read_back":
        "A node read entries back from its disk because they were no longer in memory.",
    ReadByLease = "read_by_lease":
        "A leader answered a read without asking the others, because nobody else could lead.",
    ReadAtFollower = "read_at_follower":
        "A follower answered a read, as far as its leader had committed.",
    LeadershipHandedOver = "leadership_handed_over":
        "A node took over from its leader, which an operator had asked for.",
    WitnessLed = "witness_led": "A witness led until another member had the whole log.",
    MembersChanged = "members_changed": "A node began to act by other members.",
    TwoSetsOfVoters = "two_sets_of_voters":
        "Several voters changed at once, and both sets had to agree.",
    SnapshotTaken = "snapshot_taken": "A node wrote a snapshot of its state machine.",
    SnapshotDropped = "snapshot_dropped":
        "A node gave up a snapshot because of its disk or its state machine.",
    LogPurged = "log_purged": "A node removed the head of its log.",
    LogReplaced = "log_replaced": "A follower replaced its log by its leader's snapshot.",
    DamageMended = "damage_mended":
        "A node got the payload of a damaged entry from another member, and wrote it to its disk.",
    DamageReplaced = "damage_replaced":
        "A follower lacked a damaged entry or a damaged snapshot, and got a snapshot from the \
         leader.",
    RestoredFromSnapshot = "restored_from_snapshot":
        "A node started and restored its state machine from a snapshot.",
    StartedFromDatabase = "started_from_database":
        "A node started from the state that its state machine had persisted.",
    DiskErrorHaltedNode = "disk_error_halted_node":
        "A node halted after a disk operation had failed.",
    FullDiskHaltedNode = "full_disk_halted_node": "A node halted because its disk was full.",
    DamageHaltedNode = "damage_halted_node":
        "A node halted, and its disk lacked data that it had promised.",
    LeaderHaltedByDisk = "leader_halted_by_disk": "A leader halted because of its disk.",
    HaltedNodeCameBack = "halted_node_came_back":
        "A halted node was restarted and takes part again.",
    WipedNodeStayedOut = "wiped_node_stayed_out":
        "A node that had lost all its files did not take part again.",
    CrashedWhileRecovering = "crashed_while_recovering":
        "A fault ended a process while it read its disk.",
    PowerLostAtDiskOperation = "power_lost_at_disk_operation":
        "A machine lost power right before a chosen disk operation completed.",
    TornSectorWithGarbage = "torn_sector_with_garbage":
        "A power loss left garbage in a sector that was being written.",
    FsyncLied = "fsync_lied": "A sync returned Ok but made nothing durable.",
    PromiseBroken = "promise_broken": "A power loss removed data that a sync had promised.",
    BitsRotted = "bits_rotted": "Bits of promised data flipped on a disk.",
    RotReported = "rot_reported": "A node started and reported damaged entries in its log.",
    RotFoundByReading = "rot_found_by_reading":
        "A running node read an entry back and found that it was damaged.",
    ReadWentAstray = "read_went_astray": "A disk read from a wrong place.",
    WriteWentAstray = "write_went_astray": "A disk wrote to a wrong place.",
    MisdirectedWriteReported = "misdirected_write_reported":
        "A node halted because its disk had misdirected a write.",
    DiskWiped = "disk_wiped": "A disk lost all its files.",
    MemberRenewed = "member_renewed":
        "A member that had lost its disk began a new incarnation, and votes again.",
    FaultSuppressedByAtlas = "fault_suppressed_by_atlas":
        "The atlas forbade a disk fault that no cluster survives.",
    CoreSmallerThanCluster = "core_smaller_than_cluster":
        "Permanent faults or damaged disks left some nodes outside the healthy quorum.",
    LeaderOutsideCore = "leader_outside_core":
        "A node outside the healthy quorum led at the end of the safety phase.",
    DamagedTailRemoved = "damaged_tail_removed":
        "An elected candidate removed a damaged entry that a quorum lacks.",
    OrderRefused = "order_refused": "A node refused an admin request, or had nothing to do for it.",
    OlderReleaseLeftBehind = "older_release_left_behind":
        "A node needs a snapshot, and it or its leader went back to an older release without \
         snapshots. It cannot catch up, so no progress is demanded of it.",
    TailLost = "tail_lost":
        "A node started without the last batch that its disk had promised.",
    ImpostorHalted = "impostor_halted":
        "A node ran with an older copy of its folder or with an empty one, and halted because \
         another member refused it.",
    FirstMembersEdited = "first_members_edited":
        "A node started with settings that name other first members.",
    Drilled = "drilled":
        "A copy of a node's core was drilled. In `never`, this mark turns these drills off.",
    ClusterFounded = "cluster_founded": "A handle with an empty folder bootstrapped a cluster.",
    MemberJoined = "member_joined": "A handle with an empty folder joined a cluster.",
    JoinTimedOut = "join_timed_out": "A start failed because the node had not joined in time.",
    PlaceTaken = "place_taken": "A joining node took the place of a silent voter.",
    RemovedMemberStopped = "removed_member_stopped":
        "A handle ended or refused to start because its member was removed.",
    MemberShutDown = "member_shut_down": "A handle completed its shutdown.",
    AddressChanged = "address_changed": "The log got a new address for a member.",
    UpgradeCompleted = "upgrade_completed": "All machines ran the new version after the old one.",
    RolledBack = "rolled_back": "A machine ran the old version after the new one.",
    BackupRestored = "backup_restored": "A handle started in a restored folder.",
    ClusterRevived = "cluster_revived": "A handle started in a revived folder.",
    ProblemNamed = "problem_named":
        "A handle's status still named a problem when the time for that was over.",
    RivalRefused = "rival_refused":
        "A handle halted or refused to start because of a copy of its folder, or another cluster.",
    SurplusVoterLeft = "surplus_voter_left":
        "A leader removed a silent voter that `Builder::voters` does not need.",
    OldProgramHalted = "old_program_halted": "A member with the old version halted at newer data.",
    OldProgramRefused = "old_program_refused":
        "A node with the old version was refused before it joined.",
}

impl Mark {
    /// The capabilities that can cause it; the arena needs at least one of them. Empty if any fault
    /// may cause it.
    #[must_use]
    pub const fn needs(self) -> &'static [Capability] {
        match self {
            Self::LeaderKilled => &[Capability::Kill],
            Self::LeaderPowerLost
            | Self::FollowerPowerLost
            | Self::PowerLostBetweenAppendAndFsync
            | Self::UnsyncedBytesLost => &[Capability::PowerLoss],
            Self::TornTailRepaired => {
                &[Capability::PowerLoss, Capability::DiskErrors, Capability::FullDisk]
            }
            Self::LeaderCutWhileClientsWrote | Self::LinkFlapped => {
                &[Capability::Cut, Capability::OneWayCut]
            }
            Self::MinorityPartition | Self::MajorityPartition => &[Capability::Cut],
            Self::OneWayCutOfLeader => &[Capability::OneWayCut],
            Self::ConnectionResetWhileClientsWrote => &[Capability::Reset],
            Self::PausedLongerThanElection => &[Capability::Pause, Capability::Suspend],
            Self::FsyncSlowerThanElection => &[Capability::DiskLatency],
            Self::LeaderDiskStalled | Self::CampaignWithheld => {
                &[Capability::DiskLatency, Capability::DiskStall]
            }
            Self::MessageLost => &[Capability::Loss, Capability::MessageKinds],
            Self::MessageDuplicated => &[Capability::Duplication],
            Self::MessageReordered => &[Capability::Reordering, Capability::MessageKinds],
            Self::TailLost | Self::ImpostorHalted | Self::FirstMembersEdited => &[Capability::Slip],
            Self::OperatorCampaigned => &[Capability::Campaign],
            Self::LeadershipHandedOver => &[Capability::HandOver],
            Self::WitnessLed => &[Capability::HandOver, Capability::Kill],
            Self::MembersChanged | Self::TwoSetsOfVoters => {
                &[Capability::Members, Capability::Renewal]
            }
            Self::DiskErrorHaltedNode => &[Capability::DiskErrors],
            Self::FullDiskHaltedNode => &[Capability::FullDisk],
            Self::DamageHaltedNode => &[
                Capability::BitRot,
                Capability::RotAt,
                Capability::Misdirection,
                Capability::Wipe,
                Capability::LyingFsync,
            ],
            Self::LeaderHaltedByDisk | Self::HaltedNodeCameBack => &[
                Capability::DiskErrors,
                Capability::FullDisk,
                Capability::BitRot,
                Capability::RotAt,
                Capability::Misdirection,
            ],
            Self::WipedNodeStayedOut => &[Capability::Wipe],
            Self::DiskWiped => &[Capability::Wipe, Capability::Renewal],
            Self::MemberRenewed => &[Capability::Renewal],
            Self::PowerLostAtDiskOperation => &[Capability::DiskOps],
            Self::TornSectorWithGarbage => &[Capability::PowerLoss],
            Self::SnapshotDropped => {
                // A database may refuse the snapshot that its node asks for after a restart.
                &[
                    Capability::DiskErrors,
                    Capability::FullDisk,
                    Capability::BitRot,
                    Capability::RotAt,
                    Capability::Misdirection,
                    Capability::Kill,
                ]
            }
            Self::ClusterFounded
            | Self::MemberJoined
            | Self::JoinTimedOut
            | Self::PlaceTaken
            | Self::RemovedMemberStopped
            | Self::MemberShutDown
            | Self::AddressChanged
            | Self::UpgradeCompleted
            | Self::RolledBack
            | Self::BackupRestored
            | Self::ClusterRevived
            | Self::ProblemNamed
            | Self::SurplusVoterLeft
            | Self::OldProgramHalted
            | Self::OldProgramRefused
            | Self::RivalRefused => &[Capability::Deployment],
            Self::FsyncLied => &[Capability::LyingFsync],
            Self::PromiseBroken => {
                &[Capability::LyingFsync, Capability::DiskErrors, Capability::Misdirection]
            }
            Self::DamageMended
            | Self::DamagedTailRemoved
            | Self::DamageReplaced
            | Self::BitsRotted
            | Self::RotReported
            | Self::RotFoundByReading => &[Capability::BitRot, Capability::RotAt],
            Self::ReadWentAstray | Self::WriteWentAstray | Self::MisdirectedWriteReported => {
                &[Capability::Misdirection]
            }
            Self::FaultSuppressedByAtlas => &[
                Capability::BitRot,
                Capability::Misdirection,
                Capability::Wipe,
                Capability::LyingFsync,
                Capability::DiskErrors,
            ],
            Self::CrashedWhileRecovering => &[Capability::Kill, Capability::PowerLoss],
            Self::GrantWithheldAfterStart => &[Capability::Kill, Capability::PowerLoss],
            Self::LeaderChanged
            | Self::TermRose
            | Self::SplitVote
            | Self::PreCandidateGaveWay
            | Self::VoteRequestIgnored
            | Self::LeaderLostQuorum
            | Self::FavouriteElected
            | Self::UnderdogElected
            | Self::CandidateLost
            | Self::ElectionWithoutFault
            | Self::TwoLeadersAtOnce
            | Self::ConflictTruncated
            | Self::OlderTermEntryOnMajorityOverwritten
            | Self::EntriesResent
            | Self::CommandDeduplicated
            | Self::LateDuplicateRefused
            | Self::ReadConfirmedByRound
            | Self::ReadByLease
            | Self::ReadAtFollower
            | Self::ClientRetried
            | Self::UnknownOutcome
            | Self::Busy
            | Self::InflightAppendsBound
            | Self::InflightBytesBound
            | Self::AppendBytesBound
            | Self::AppendEntriesBound
            | Self::CommandBytesBound
            | Self::UncommittedBytesBound
            | Self::PendingReadsBound
            | Self::SessionsBound
            | Self::SessionExpired
            | Self::SegmentRotated
            | Self::SnapshotTaken
            | Self::LogPurged
            | Self::LogReplaced
            | Self::RestoredFromSnapshot
            | Self::StartedFromDatabase
            | Self::LogZeroedAhead
            | Self::LogCacheBound
            | Self::EntriesReadBack
            | Self::ForwardsBound
            | Self::ProposalForwarded
            | Self::ForwardSettled
            | Self::ProposalsBatched
            | Self::OrderRefused
            | Self::OlderReleaseLeftBehind
            | Self::CoreSmallerThanCluster
            | Self::LeaderOutsideCore
            | Self::Drilled => &[],
        }
    }

    /// The mark of this name.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|mark| mark.name() == name)
    }
}

impl fmt::Display for Mark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl Serialize for Mark {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name())
    }
}

impl<'de> Deserialize<'de> for Mark {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(MarkVisitor)
    }
}

struct MarkVisitor;

impl Visitor<'_> for MarkVisitor {
    type Value = Mark;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the name of a mark such as \"leader_changed\" (the guide lists them)")
    }

    fn visit_str<E: de::Error>(self, name: &str) -> Result<Mark, E> {
        Mark::from_name(name).ok_or_else(|| {
            let hint = suggest(name, Mark::ALL.iter().map(|mark| mark.name()));
            E::invalid_value(
                Unexpected::Str(name),
                &format!("{}{hint}", "the name of a mark (the guide lists them)").as_str(),
            )
        })
    }
}
