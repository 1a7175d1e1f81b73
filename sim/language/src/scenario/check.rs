//! Rules for targets, cuts, faults, timings and rates, which scenarios and plans share.
//!
//! Not here: rules for scenarios only ([`super::validate`]) and for plans only
//! ([`crate::plan::validate`]).

use super::engine::{Engine, Limits};
use super::fault::{Cut, Fields, Join, MessageKind, OpKind, Target, What};
use super::nanos::Nanos;
use super::path::{Path, Problems};
use super::range::{Bound, Range};
use super::schema::Expect;

/// The number of older releases as which a node can speak.
#[doc(hidden)]
pub const OLDER_RELEASES: usize = 6;

/// The least and the most bytes of a log segment. The least holds a header, a seal and two frames.
/// The most exceeds the writes of any run.
pub const SEGMENT_BYTES: (u64, u64) = (2_048, 64 << 20);

/// The maximum number of bytes that the engine zeroes at once ahead of its log.
pub use squall_raft::config::{PIECE_BYTES_MAX, PIECE_BYTES_MIN, ZERO_AHEAD_BYTES_MAX};

/// The maximum number of messages that wait for one peer, in each of the driver's lanes. It is
/// small, so that queues fill up whenever a peer is dead.
pub const PEER_MESSAGES_MAX: u64 = 64;
/// The maximum number of requests that the driver hands to its node together.
pub const BATCH_REQUESTS_MAX: u64 = 256;
/// The largest cluster.
pub const NODES_MAX: u64 = 7;
/// The longest safety phase.
pub const SAFETY_MAX: Nanos = Nanos(600_000_000_000);
/// The least and the greatest rate of a clock: a fifth slower and a fifth faster than true time.
pub const RATE_PPM: (u32, u32) = (800_000, 1_200_000);
/// The longest latency of a message or a sync, and the longest election timeout.
pub const LATENCY_MAX: Nanos = Nanos(60_000_000_000);
/// The greatest value of `disk_stall`. It is longer than any run, so the node never steps down for
/// this reason.
pub const DISK_STALL_MAX: Nanos = Nanos(3_600_000_000_000);
/// The greatest offset of a clock at the start, and its longest jump.
pub const OFFSET_MAX: Nanos = Nanos(86_400_000_000_000);
/// The rate of a certain event, in ppm.
pub const MILLION: u32 = 1_000_000;
/// The engine's highest priority.
pub const PRIORITY_MAX: u64 = 3;

/// The maximum number of entries between two snapshots, and the most that stay behind one.
pub const SNAPSHOT_ENTRIES_MAX: u64 = 1 << 20;

/// The most payload bytes between two snapshots.
pub const SNAPSHOT_BYTES_MAX: u64 = 1 << 30;
/// The space of a command's key and framing, in addition to its value.
pub const COMMAND_OVERHEAD_BYTES: u64 = 128;

/// Checks that the smaller value comes first, and that both ends are within bounds.
pub(crate) fn range<T: Bound>(
    problems: &mut Problems,
    path: &Path,
    range: Range<T>,
    min: T,
    max: T,
) -> bool {
    let text = format!("from {min} to {max}");
    let ordered = problems.require(
        range.low <= range.high,
        path,
        format!("a range from {} down to {}", range.low, range.high),
        "a range with the smaller value first",
    );
    ordered
        && problems.require(range.low >= min && range.low <= max, &path.item(0), range.low, &*text)
        && problems.require(range.high <= max, &path.item(1), range.high, text)
}

/// The cluster of a fault, for checks.
#[derive(Clone, Copy)]
pub(crate) struct Cluster {
    /// The least number of nodes that can be drawn.
    pub(crate) nodes: u64,
    /// True in a plan, in which ranges are already drawn.
    pub(crate) drawn: bool,
    /// True if the trigger fires at a node, so that `Met` is valid.
    pub(crate) met: bool,
}

/// The position of a target. It decides which targets are valid.
#[derive(Clone, Copy, PartialEq, Eq)]
enum TargetPlace {
    Whole,
    Counted,
    End,
    Inner,
}

impl Cluster {
    /// Checks the effect of a fault.
    pub(crate) fn what(self, problems: &mut Problems, path: &Path, what: &What) {
        let is_open = self.drawn && matches!(what, What::Anything(_));
        problems.require(
            !is_open,
            path,
            "Anything",
            "a certain fault: in a plan it has been drawn",
        );
        what.clone().visit(&mut Checked { cluster: self, problems, path });
    }

    /// Checks a value that is drawn before a run.
    fn value<T: Bound>(
        self,
        problems: &mut Problems,
        path: &Path,
        value: Range<T>,
        min: T,
        max: T,
    ) {
        if range(problems, path, value, min, max) && self.drawn {
            problems.require(
                value.is_fixed(),
                path,
                format!("a range from {value}"),
                "a single value: in a plan it has been drawn",
            );
        }
    }

    fn cut(self, problems: &mut Problems, path: &Path, cut: &Cut) {
        if !problems.require(
            self.nodes >= 2,
            path,
            "a cut in a cluster of one node",
            "at least two nodes",
        ) {
            return;
        }
        match cut {
            Cut::Isolate(who) => self.target(problems, &path.item(0), who, TargetPlace::Whole),
            Cut::Split { with, size } => self.split(problems, path, with, *size),
            Cut::Groups(groups) => self.groups(problems, &path.item(0), groups),
            Cut::OneWay { from, to } => self.ends(problems, path, from, to),
        }
    }

    fn split(self, problems: &mut Problems, path: &Path, with: &Target, size: Range<u64>) {
        self.target(problems, &path.field("with"), with, TargetPlace::Whole);
        problems.require(
            *with != Target::All,
            &path.field("with"),
            "All",
            "a target that leaves nodes for the other side",
        );

        let field = path.field("size");
        if let Target::Each(named) = with {
            let expected = format!("at least the {} nodes of `with`", named.len());
            problems.require(size.low >= named.len() as u64, &field, size.low, expected);
        }

        let found = if size.is_fixed() {
            format!("{} of {} nodes", size.low, self.nodes)
        } else {
            format!("{size} of {} nodes", self.nodes)
        };
        let holds = size.low >= 1 && size.low <= size.high && size.high < self.nodes;
        problems.require(
            holds,
            &field,
            found,
            format!("1 to {} nodes on this side, so that both sides have some", self.nodes - 1),
        );

        if self.drawn {
            problems.require(
                size.is_fixed(),
                &field,
                format!("a range from {size}"),
                "a single value: in a plan it has been drawn",
            );
        }
    }

    fn groups(self, problems: &mut Problems, path: &Path, groups: &[Vec<u64>]) {
        problems.require(
            groups.len() >= 2,
            path,
            format!("{} groups", groups.len()),
            "at least two groups",
        );

        let mut seen = Vec::new();
        for (g, group) in groups.iter().enumerate() {
            problems.require(
                !group.is_empty(),
                &path.item(g),
                "an empty group",
                "at least one node in each group",
            );
            for (n, node) in group.iter().enumerate() {
                let here = path.item(g).item(n);
                self.node(problems, &here, *node);
                problems.require(
                    !seen.contains(node),
                    &here,
                    format!("node {node} twice"),
                    "each node in one group at most",
                );
                seen.push(*node);
            }
        }
    }

    fn node(self, problems: &mut Problems, path: &Path, node: u64) {
        let found = format!("node {node}");
        problems.require(
            (1..=self.nodes).contains(&node),
            path,
            found,
            format!("a node from 1 to {}", self.nodes),
        );
    }

    /// Checks both ends of directed links.
    fn ends(self, problems: &mut Problems, path: &Path, from: &Target, to: &Target) {
        problems.require(
            self.nodes >= 2,
            path,
            "a link in a cluster of one node",
            "at least two nodes",
        );
        self.target(problems, &path.field("from"), from, TargetPlace::End);
        self.target(problems, &path.field("to"), to, TargetPlace::End);
        let same = from == to && matches!(from, Target::Node(_) | Target::Leader | Target::Others);
        problems.require(
            !same,
            &path.field("to"),
            "a link to itself",
            "another target than in `from`",
        );
    }

    /// Checks the target at which a trigger counts events.
    pub(crate) fn counted(self, problems: &mut Problems, path: &Path, who: &Target) {
        self.target(problems, path, who, TargetPlace::Counted);
    }

    fn target(self, problems: &mut Problems, path: &Path, target: &Target, place: TargetPlace) {
        match target {
            Target::Node(node) => self.node(problems, &path.item(0), *node),
            Target::Others => {
                problems.require(
                    place == TargetPlace::End,
                    path,
                    "Others",
                    "another target: only links between two ends have others",
                );
            }
            Target::All => {
                problems.require(
                    place != TargetPlace::Inner,
                    path,
                    "Not(All)",
                    "a target that somebody fits",
                );
            }
            Target::Any => {
                problems.require(
                    place != TargetPlace::Inner,
                    path,
                    "Not(Any)",
                    "a target that somebody fits",
                );
            }
            Target::Not(inner) => {
                problems.require(
                    place != TargetPlace::Inner,
                    path,
                    "Not in Not",
                    "the inner target itself",
                );
                if place != TargetPlace::Inner {
                    self.target(problems, &path.item(0), inner, TargetPlace::Inner);
                }
            }
            Target::Met => {
                let holds = self.met && place != TargetPlace::Counted;
                problems.require(
                    holds,
                    path,
                    "Met",
                    "a trigger that meets a node, `On` or `DiskOp`, for `Met` to mean it",
                );
            }
            Target::As(name, inner) => {
                let holds = !matches!(place, TargetPlace::Inner | TargetPlace::Counted);
                let expected = "the inner target itself: only a node that a fault hits gets a name";
                problems.require(holds, path, format!("As(\"{name}\", ..)"), expected);
                problems.require(
                    !name.is_empty(),
                    &path.item(0),
                    "an empty name",
                    "a name such as \"victim\"",
                );
                let is_one = !inner.is_several()
                    && !matches!(**inner, Target::Others | Target::As(..) | Target::Same(_));
                if problems.require(
                    is_one,
                    &path.item(1),
                    "a target without a single new node",
                    "one node, such as Follower",
                ) {
                    self.target(problems, &path.item(1), inner, TargetPlace::Whole);
                }
            }
            Target::Same(name) => {
                let expected = "another target: events are counted by role or number";
                problems.require(
                    place != TargetPlace::Counted,
                    path,
                    format!("Same(\"{name}\")"),
                    expected,
                );
            }
            Target::InTurn => {
                let expected = "another target: only a whole fault goes from node to node";
                problems.require(
                    place == TargetPlace::Whole || place == TargetPlace::End,
                    path,
                    "InTurn",
                    expected,
                );
                problems.require(
                    !self.drawn,
                    path,
                    "InTurn",
                    "a node's number: in a plan it has been drawn",
                );
            }
            Target::Spare => {
                let holds = !self.met && place != TargetPlace::Counted;
                problems.require(
                    holds,
                    path,
                    "Spare",
                    "another target, or the trigger `At` or `Between`",
                );
            }
            Target::With(name, _) => {
                let expected = "the inner target itself: only the events `Sent`, `Received` and \
                                `Mark` have names";
                problems.require(false, path, format!("With({name:?}, ..)"), expected);
            }
            Target::Each(items) => self.list(problems, path, items, place),
            Target::Leader | Target::Candidate | Target::Follower => {}
        }
    }

    fn list(self, problems: &mut Problems, path: &Path, items: &[Target], place: TargetPlace) {
        problems.require(
            !items.is_empty(),
            path,
            "an empty list",
            "targets, such as [Node(1), Node(2)]",
        );

        for (n, item) in items.iter().enumerate() {
            let at = path.item(n);
            let is_one = !item.is_several() && *item != Target::Others;
            if problems.require(
                is_one,
                &at,
                "several nodes within a list",
                "one node, such as Follower or Node(2)",
            ) {
                self.target(problems, &at, item, place);
            }
            // A plan may have a node twice, because `InTurn` has become its number.
            let is_twice = !self.drawn
                && matches!(item, Target::Node(_) | Target::Leader)
                && items[..n].contains(item);
            problems.require(!is_twice, &at, format!("{item:?} twice"), "each node once");
        }
    }
}

/// Checks the fields of a fault.
struct Checked<'a> {
    cluster: Cluster,
    problems: &'a mut Problems,
    path: &'a Path,
}

impl Checked<'_> {
    fn at(&self, name: Option<&'static str>) -> Path {
        name.map_or_else(|| self.path.item(0), |name| self.path.field(name))
    }
}

impl Fields for Checked<'_> {
    fn target(&mut self, name: Option<&'static str>, who: &mut Target) {
        let path = self.at(name);
        self.cluster.target(self.problems, &path, who, TargetPlace::Whole);
    }

    fn ends(&mut self, from: &mut Target, to: &mut Target) {
        self.cluster.ends(self.problems, self.path, from, to);
    }

    fn cut(&mut self, name: Option<&'static str>, cut: &mut Cut) {
        let path = self.at(name);
        self.cluster.cut(self.problems, &path, cut);
    }

    fn value<T: Bound>(&mut self, name: &'static str, value: &mut Range<T>, (min, max): (T, T)) {
        self.cluster.value(self.problems, &self.path.field(name), *value, min, max);
    }

    fn spread<T: Bound>(&mut self, name: &'static str, spread: &mut Range<T>, (min, max): (T, T)) {
        range(self.problems, &self.path.field(name), *spread, min, max);
    }

    fn part(&mut self, name: &'static str, part: Range<u32>) {
        let at = self.path.field(name);
        if range(self.problems, &at, part, 0, MILLION) {
            let found = format!("the single value {}", part.low);
            self.problems.require(
                !part.is_fixed(),
                &at,
                found,
                "a range such as (900_000, 1_000_000), the last tenth",
            );
        }
    }

    fn kinds(&mut self, name: &'static str, kinds: &[OpKind]) {
        for (n, kind) in kinds.iter().enumerate() {
            let twice = kinds[..n].contains(kind);
            self.problems.require(
                !twice,
                &self.path.field(name).item(n),
                format!("{kind:?} twice"),
                "each kind once",
            );
        }
    }

    fn messages(&mut self, name: &'static str, kinds: &mut Vec<MessageKind>) {
        let at = self.path.field(name);
        for (n, kind) in kinds.iter().enumerate() {
            self.problems.require(
                !kinds[..n].contains(kind),
                &at.item(n),
                format!("\"{kind}\" twice"),
                "each kind once",
            );
        }
        let holds = !self.cluster.drawn || !kinds.is_empty();
        self.problems.require(
            holds,
            &at,
            "no kinds",
            "some of them: in a plan they have been drawn",
        );
    }

    fn ways(&mut self, name: &'static str, ways: &mut Vec<Join>) {
        let holds = !self.cluster.drawn || ways.len() <= 1;
        self.problems.require(
            holds,
            &self.path.field(name),
            "several ways",
            "one of them: in a plan it has been drawn",
        );
    }

    fn order(&mut self, name: &'static str, order: &mut What) {
        let at = self.path.field(name);
        let is_for_leaders =
            matches!(order, What::HandOver(_) | What::Members(_) | What::Change { .. });
        let expected = "HandOver, Members or Change: other faults name their node themselves";
        if self.problems.require(
            is_for_leaders,
            &at,
            format!("a fault of the kind {}", order.kind()),
            expected,
        ) {
            self.cluster.what(self.problems, &at, order);
        }
    }

    fn rule(&mut self, holds: bool, found: &'static str, expected: &'static str) {
        // Such rules forbid faults without an effect. A plan may hold one, because ranges from 0
        // were drawn as 0.
        self.problems.require(holds || self.cluster.drawn, self.path, found, expected);
    }
}

/// Checks the field `outside_atlas`.
pub(crate) fn outside_atlas(
    problems: &mut Problems,
    path: &Path,
    outside: bool,
    what: &What,
    expect: &Expect,
) {
    let at = path.field("outside_atlas");
    if outside {
        problems.require(
            what.is_in_atlas(),
            &at,
            format!("a fault of the kind {}", what.kind()),
            "one that the atlas suppresses",
        );
        let expected =
            "an `expect` that says what comes of it, such as Violates(\"acknowledged-durable\")";
        problems.require(!expect.is_pass(), &at, "true beside `expect: Pass`", expected);
    }
}

/// Checks the engine's settings.
pub(crate) fn engine(problems: &mut Problems, path: &Path, engine: &Engine) {
    timing(problems, path, engine);
    let switches = [
        ("pre_vote", engine.pre_vote),
        ("check_quorum", engine.check_quorum),
        ("forward_proposals", engine.forward_proposals),
        ("lease_reads", engine.lease_reads),
        ("follower_reads", engine.follower_reads),
        ("cluster_clients", engine.cluster_clients),
        ("database", engine.database),
        ("disk_drills", engine.disk_drills),
        ("other_reads", engine.other_reads),
        ("addresses", engine.addresses),
        ("careless_operators", engine.careless_operators),
        ("tight_driver", engine.tight_driver),
        ("preallocate", engine.preallocate),
    ];

    for (name, switch) in switches {
        range(problems, &path.field(name), switch, false, true);
    }
    range(problems, &path.field("priority"), engine.priority, 0, PRIORITY_MAX);
    range(
        problems,
        &path.field("segment_bytes"),
        engine.segment_bytes,
        SEGMENT_BYTES.0,
        SEGMENT_BYTES.1,
    );

    range(
        problems,
        &path.field("zero_ahead_bytes"),
        engine.zero_ahead_bytes,
        0,
        ZERO_AHEAD_BYTES_MAX,
    );

    range(problems, &path.field("older_snapshots"), engine.older_snapshots, 0, 16);
    range(
        problems,
        &path.field("piece_bytes"),
        engine.piece_bytes,
        PIECE_BYTES_MIN,
        PIECE_BYTES_MAX,
    );

    range(
        problems,
        &path.field("snapshot_entries"),
        engine.snapshot_entries,
        0,
        SNAPSHOT_ENTRIES_MAX,
    );

    range(problems, &path.field("snapshot_bytes"), engine.snapshot_bytes, 0, SNAPSHOT_BYTES_MAX);
    range(
        problems,
        &path.field("trailing_entries"),
        engine.trailing_entries,
        0,
        SNAPSHOT_ENTRIES_MAX,
    );

    range(problems, &path.field("apply_time"), engine.apply_time, Nanos(0), LATENCY_MAX);
    range(problems, &path.field("session_expiry"), engine.session_expiry, Nanos(0), DISK_STALL_MAX);
    range(
        problems,
        &path.field("peer_messages_max"),
        engine.peer_messages_max,
        1,
        PEER_MESSAGES_MAX,
    );

    range(
        problems,
        &path.field("batch_requests_max"),
        engine.batch_requests_max,
        1,
        BATCH_REQUESTS_MAX,
    );

    range(problems, &path.field("witnesses"), engine.witnesses, 0, NODES_MAX);
    range(problems, &path.field("older_nodes"), engine.older_nodes, 0, NODES_MAX);
    range(
        problems,
        &path.field("older_release"),
        engine.older_release,
        0,
        OLDER_RELEASES as u64 - 1,
    );

    range(
        problems,
        &path.field("refused_snapshots_ppm"),
        engine.refused_snapshots_ppm,
        0,
        1_000_000,
    );
    range(problems, &path.field("older_again"), engine.older_again, 0, 1_000);
    limits(problems, &path.field("limits"), &engine.limits);
}

fn timing(problems: &mut Problems, path: &Path, engine: &Engine) {
    let (election, heartbeat, stall) =
        (engine.election_timeout, engine.heartbeat, engine.disk_stall());
    let at = path.field("election_timeout");
    if range(problems, &at, election, Nanos::ms(1), LATENCY_MAX) {
        let expected =
            "a range such as (\"150ms\", \"300ms\"): equal timeouts split votes for ever";
        problems.require(
            !election.is_fixed(),
            &at,
            format!("the single value {}", election.low),
            expected,
        );
    }

    let at = path.field("heartbeat");
    if range(problems, &at, heartbeat, Nanos::ms(1), LATENCY_MAX) {
        let holds = heartbeat.high.0.saturating_mul(2) <= election.low.0;
        let expected = format!("at most half of the shortest election timeout of {}", election.low);
        problems.require(holds, &at, heartbeat.high, expected);
    }

    let at = path.field("disk_stall");
    if range(problems, &at, stall, Nanos::ms(1), DISK_STALL_MAX) {
        let expected = format!("at least the longest election timeout of {}", election.high);
        problems.require(stall.low >= election.high, &at, stall.low, expected);
    }
}

fn limits(problems: &mut Problems, path: &Path, limits: &Limits) {
    for (name, limit, least, most) in limits.bounded() {
        // A command also contains a key and framing.
        let least = if name == "command_bytes_max" { COMMAND_OVERHEAD_BYTES + 1 } else { least };
        range(problems, &path.field(name), limit, least, most);
    }

    let holds = [
        (
            "inflight_bytes_max",
            limits.inflight_bytes_max,
            "one full append",
            limits.append_bytes_max,
        ),
        (
            "uncommitted_bytes_max",
            limits.uncommitted_bytes_max,
            "the largest command",
            limits.command_bytes_max,
        ),
    ];

    for (name, limit, what, one) in holds {
        let expected = format!("at least {what}, {} bytes", one.high);
        problems.require(limit.low >= one.high, &path.field(name), limit.low, expected);
    }
}
