//! Mutants: deliberate bugs, mostly of real systems, to measure how well the simulator and the
//! checkers find bugs.
//!
//! Compiled only with the feature `mutants`. At most one is active in a node. It is chosen at run
//! time, so one build serves for all of them. Records, flags and the catalogue
//! (`sim/docs/mutants.md`) call a mutant by its id. The code calls it by its name, in the macro
//! `mutant!`.

#[expect(deprecated, reason = "it stays for those who use it")]
pub use crate::deprecated::Bug;

macro_rules! mutants {
    ($($id:ident $name:ident = $sentence:literal,)+) => {
        /// A mutant.
        #[non_exhaustive]
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Mutant {
            $(#[doc = $sentence] $id,)+
        }

        /// The names by which the code calls them.
        #[expect(non_upper_case_globals, reason = "they stand for variants")]
        #[cfg_attr(not(feature = "driver"), expect(dead_code, reason = "some are the driver's"))]
        impl Mutant {
            $(pub(crate) const $name: Self = Self::$id;)+
        }

        impl Mutant {
            /// All of them, in the order of the catalogue.
            pub const ALL: &'static [Self] = &[$(Self::$id,)+];

            /// The id in the catalogue.
            #[must_use]
            pub const fn id(self) -> &'static str {
                match self { $(Self::$id => stringify!($id),)+ }
            }

            /// The bug in one sentence.
            #[must_use]
            pub const fn describe(self) -> &'static str {
                match self { $(Self::$id => $sentence,)+ }
            }
        }
    };
}

mutants! {
    E01 FollowerForgetsVote =
        "whoever becomes a follower forgets its vote, though the term is the same",
    E02 PreVoteClearsVote =
        "who asks for pre-votes clears its vote and writes that down",
    E03 OldVotesCount =
        "votes of earlier terms are counted",
    E05 DuplicateVoteCounts =
        "votes are counted, not collected: a duplicated grant counts twice",
    E06 VoteBeforeFsync =
        "votes leave before they are durable",
    E09 UpToDateIgnoresTerm =
        "up-to-date compares the last index and forgets the term",
    E11 HeartbeatAckTermIgnored =
        "a leader does not learn of a higher term from the answer to a heartbeat",
    L01 CommitOldTerm =
        "entries of earlier terms are committed by counting replicas",
    L02 CommitUnmatchedTail =
        "a follower commits up to its last index, not up to what the append covered",
    L04 TruncateWithoutConflict =
        "whatever an append does not cover is erased, though nothing conflicts",
    L07 RejectionAcknowledges =
        "a rejection counts as an acknowledgement of all entries before the next probe",
    L08 CommitGoesBack =
        "the commit index follows the leader's, down as well as up",
    L10 HalfCommits =
        "half of an even number of voters commits",
    L12 AppendSkipsEntry =
        "an entry that does not fit into an append is left out, and smaller ones after it are sent",
    L15 HeartbeatOvercommits =
        "heartbeats carry the leader's commit index, whatever the follower holds",
    L16 LeaderCountsUnsynced =
        "a leader counts itself before its own disk has the entry",
    L20 BoundedBacktracking =
        "the search for the point of agreement is bounded, and begins again at the end",
    L21 StalePayloads =
        "the log in memory keeps the payloads of truncated entries for those that take their \
         places",
    L22 AckBeforeTermFsync =
        "the answer to a heartbeat vouches for the log before its own term is durable",
    R01 ReadWithoutQuorum =
        "reads are served without confirming the leadership",
    D01 DuplicateAckBeforeFsync =
        "an append that brings nothing new is acknowledged at once, durable or not",
    D02 EntriesNotSynced =
        "the log is synced only when term or vote changed",
    D06 TornTailKept =
        "what a torn write has left stays where it is, and the next frame is written over its \
         beginning",
    D07 SegmentNamedEarly =
        "a segment has its name before it has a header",
    D08 FolderNotSynced =
        "the folder is not synced when a segment was made",
    D09 LastFrameNotSynced =
        "the last frame of a segment is not synced before the next one is used",
    D11 TruncationNotLogged =
        "the log is truncated in memory only; what is read back is put into its places, one by one",
    D12 FsyncRetried =
        "a sync that failed is tried again, and believed then",
    D13 DamageTakenForTorn =
        "whatever does not match its checksum is taken for torn, and cut off with all that follows",
    D16 FailedAppendIgnored =
        "an append that failed is ignored",
    D18 PayloadsUnchecked =
        "payloads are not held against their checksums when a node starts",
    D19 RecoveryOnlySyncs =
        "a recovery syncs what it finds, and writes nothing of it again",
    E08 SegmentForgetsVote =
        "a new segment records the term and forgets the vote",
    L06 PurgedAppendTruncates =
        "an append that begins in the purged part of the log removes everything after it",
    S01 SnapshotKeepsConflicts =
        "a log that is longer than the leader's snapshot stays as it is, whatever its terms are",
    S03 OldSnapshotInstalled =
        "a snapshot replaces the state, even if that is newer",
    S08 PurgeBeforeSnapshot =
        "the log is purged before the snapshot is whole",
    S10 SnapshotIndexTooHigh =
        "a snapshot names the entry after the last one that it covers",
    S11 PurgeForgetsTerm =
        "the term of the last purged entry is forgotten",
    S12 SnapshotNeverSent =
        "a leader does not notice that a follower needs a snapshot",
    D14 OldSnapshotRemovedEarly =
        "the old snapshot is removed before the new one is whole",
    D17 SnapshotNotSynced =
        "a snapshot is not synced before the log is purged",
    X03 ExpiryByLocalClock =
        "sessions expire by the clock of each node",
    X04 ExpiryKeepsSession =
        "an unused session forgets which commands took effect, and stays open",
    Z01 OnlyFirstElection =
        "followers campaign in term 0 only: the first election is the last",
    V10 TimeoutsNotRandom =
        "election timers run out at whole multiples of the shortest timeout, everywhere alike",
    V02 PreVoteIgnoresTerms =
        "pre-votes teach no terms, in neither direction",
    V03 PreCandidateStaysSticky =
        "who asks for pre-votes stays loyal to the leader that it lost",
    V07 RequestsDelayElection =
        "requests of clients postpone elections",
    V11 OnlyLastReadAnswered =
        "of the reads that a round confirms only the last is answered",
    V08 StalledDiskIgnored =
        "neither heartbeats nor elections care about the node's own disk",
    L17 RemovedLeaderCounts =
        "a leader that is no voter any more counts its own disk",
    M01 ChangeBeforeFirstCommit =
        "a new leader changes the members before it has committed anything",
    M02 OverlappingChanges =
        "a membership change does not wait until the one before is committed",
    M03 NoJointConsensus =
        "several voters change in one step, with a quorum of the new ones only",
    M06 LearnersCommit =
        "learners count when entries are committed",
    M07 OnlyKnownVotersVote =
        "nodes vote only as voters by their own log, and only for such voters",
    M10 RemovedLeaderStays =
        "a leader that is removed leads on",
    M11 LeaderNotSticky =
        "a leader hears every candidate, also a removed one",
    M12 IncarnationIgnored =
        "a member that lost its disk acts as what it was before",
    M13 RenewalKeepsProgress =
        "a member that begins a new incarnation keeps the progress of the earlier one",
    M14 StartWithOldestMembers =
        "a node starts with the oldest members that its log names",
    S05 SnapshotMembersIgnored =
        "a follower takes the state from a snapshot, and not the members",
    S07 SnapshotHasOldMembers =
        "a snapshot names the members before the last change",
    R02 ReadBeforeFirstCommit =
        "a new leader answers reads from its own commit index",
    R09 ReadBeforeApply =
        "a read is answered when its index is committed, and not yet applied",
    R12 OnlyVoterReadsEarly =
        "the only voter answers reads before it has applied its log again",
    R03 OldAckConfirmsRead =
        "an old answer to a heartbeat confirms the newest round",
    R06 LeaseIgnoresDrift =
        "a lease does not allow for clocks that differ",
    R07 LeaseDuringTransfer =
        "a leader keeps its lease while it transfers leadership",
    R08 RestartForgetsLease =
        "a voter that restarts forgets that a leader may rely on it",
    T01 PartialFrameDropped =
        "the driver throws away what is left of a frame after a read",
    T02 SyncReportedEarly =
        "the driver reports a sync as done before it is",
    T03 ReconnectResendsBatch =
        "the driver sends the last batch again after a reconnect",
    T04 UnboundedBacklog =
        "the driver's backlog for a peer has no bound",
    T05 BreakerNeverCloses =
        "a half-open breaker of the driver never closes",
    L24 MatchNeverLowered =
        "a leader never forgets what a follower has acknowledged, even if the follower has lost it",
    L25 OvertakenAppendsResent =
        "a leader repeats appends whenever a heartbeat has overtaken them",
    I01 EmptiedFolderAccepted =
        "a member with an emptied folder counts as before",
    I02 OlderCopyAccepted =
        "a member with an older copy of its folder counts as before",
    I05 FirstMembersFromSettings =
        "a folder takes its first members from the settings at each start",
    H01 TransferBlocksCommands =
        "a leader refuses commands for the whole time limit of a transfer, however far behind its \
         successor is",
    W02 WitnessPurgesEarly =
        "a witness purges entries that only one replica has",
    I06 StartsComparedByNumber =
        "members compare starts by their number alone",
    C01 StaleBackup =
        "a backup takes the snapshot that a member has, and lacks answered commands",
    C02 TimeoutMeansNoEffect =
        "a command whose answer is missing at its time limit is said to have had no effect",
    C03 LeaseReadWithoutLease =
        "a member that takes itself for the leader answers a `Lease` read without a lease",
    C04 ForwarderTakenForLeader =
        "a client takes a follower that forwards its barrier for the leader",
    C05 BarriersShareNumber =
        "all barriers have one number, so a follower that forwards takes an earlier one for this \
         one",
    C06 PanickedQueryUnanswered =
        "a query that panics gets no answer",
    C07 EndedTooEarly =
        "`ended` returns when the shutdown begins",
    C08 BalancerUnused =
        "a client does not use a balancer to reach the members",
    F01 BootstrapBeforeAllAnswer =
        "nodes behind a shared name or a balancer bootstrap a cluster before all have answered",
    F02 OnlyFirstAddressAsked =
        "only the first address of a name is asked",
    F03 ListsNotCompared =
        "founders do not compare their lists",
    F04 JoinAnyCaller =
        "an empty node joins any cluster whose member calls it",
    F05 RestoredCopiesContinue =
        "copies of a restored folder continue when they meet",
    F06 OriginIgnored =
        "two clusters with one id pass for one, whatever their origins",
    F07 YieldToEmptyPeer =
        "members with the data refuse to start beside a peer that has begun empty",
    F08 LateNameFailsStart =
        "a start fails at once if the name of its node resolves late",
    F09 RestoresSplitCluster =
        "restores on several machines begin several clusters",
    F10 ForbiddenBootstrap =
        "a node bootstraps a cluster although its settings forbid that",
    F11 RestartSkipsBootstrapWait =
        "a founder that restarts no longer waits for the others",
    F12 RestoreSkipsStores =
        "a restored folder is not moved into a service's own stores",
    F13 JoinWithoutQuorum =
        "an empty node takes the id of a cluster without a quorum",
    F14 SpellingsCountTwice =
        "two spellings of a node in the list count as two nodes",
    F15 CopyForgotten =
        "a folder forgets that it has met a copy of itself",
    J01 SilentVoterNotReplaced =
        "a node at a new address takes the place of no silent voter",
    J02 JoinKeepsFirstAddresses =
        "a join keeps the addresses that it found first",
    J03 RemovalOnlyFromLog =
        "a member learns of its removal only from its log",
    J04 BatchedRemovalMissed =
        "a member misses a removal that it gets together with a later change",
    J05 TimeoutDespiteProgress =
        "joins and backups give up at their time limit, although they make progress",
    U01 UndecodableSnapshotKept =
        "a snapshot that cannot be decoded replaces the log",
    U02 NestedOptionLost =
        "`Some(None)` and `Some(())` arrive as `None`",
    U03 OldCommandNewEffect =
        "an upgraded member applies old commands with their new effect",
    U04 NewCommandsTooEarly =
        "an upgraded leader takes commands that older members cannot read",
    U05 NewSnapshotsTooEarly =
        "an upgraded member writes snapshots that older members cannot read",
    U07 SnapshotLosesField =
        "pieces that lose a field become a snapshot",
    U08 BackupOfDivergedLeader =
        "a backup takes the state of a leader that differs from the majority",
    P01 PanicEndsTend =
        "a panic ends `tend` for good, and the status is well",
    P02 SnapshotFailureUnreported =
        "the status does not name snapshots that fail",
    P03 AnswersCompared =
        "members compare their answers in the place of their states",
    P04 DivergenceAlarmStays =
        "the alarm of differing states outlasts its cause",
    P05 LagUnreported =
        "the status does not name a member that lags",
    P06 OtherClusterUnreported =
        "the status does not name another cluster at an address of the list",
    P07 ExpiryUnreported =
        "the status does not name a certificate that expires",
    P08 UpgradeUnreported =
        "the status does not name an unfinished upgrade",
    P09 PanickedCommandUnnamed =
        "a halt does not name the command that has panicked",
}

impl Mutant {
    /// True if the bug is in the driver. Only arenas that run the driver can find it.
    #[must_use]
    pub const fn is_in_driver(self) -> bool {
        matches!(self, Self::T01 | Self::T02 | Self::T03 | Self::T04 | Self::T05)
    }

    /// True if only scenarios that start handles can find the bug.
    #[must_use]
    pub const fn is_in_handle(self) -> bool {
        matches!(self.id().as_bytes(), [b'C' | b'F' | b'J' | b'P' | b'U', ..])
            || matches!(self, Self::I06)
    }

    /// Finds a mutant by its id, ignoring case.
    #[must_use]
    pub fn from_id(id: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|bug| bug.id().eq_ignore_ascii_case(id))
    }
}
