//! Names from other tools for our faults, targets and fields: Jepsen, Chaos Mesh, TigerBeetle's
//! VOPR, `FoundationDB`, netem.
//!
//! They are used only for hints in errors. Not here: misspelt names (`error.rs`).

/// One of our names, its written form, and its names in other tools. The latter are in lower case
/// and without separators.
struct Word {
    ours: &'static str,
    written: &'static str,
    others: &'static [&'static str],
}

const fn word(ours: &'static str, written: &'static str, others: &'static [&'static str]) -> Word {
    Word { ours, written, others }
}

/// Faults come first, then targets, triggers and fields.
const WORDS: &[Word] = &[
    word(
        "Kill",
        "`Kill(..)` for the process or `PowerLoss(..)` for its machine, started again when `lasts` \
         is over",
        &[
            "crash",
            "reboot",
            "stop",
            "start",
            "terminate",
            "sigkill",
            "shutdown",
            "podkill",
            "podfailure",
            "containerkill",
            "killprocess",
            "rebootprocess",
            "replicacrash",
            "replicarestart",
            "attrition",
            "fail",
            "down",
            "processcrash",
        ],
    ),
    word(
        "PowerLoss",
        "`PowerLoss(..)`",
        &[
            "poweroff",
            "powerfailure",
            "powercut",
            "killmachine",
            "machineattrition",
            "loseunfsyncedwrites",
            "poweroutage",
            "unplug",
        ],
    ),
    word(
        "Pause",
        "`Pause(..)`",
        &[
            "sigstop",
            "suspend",
            "freeze",
            "hammertime",
            "hang",
            "stall",
            "gcpause",
            "resume",
            "sigcont",
        ],
    ),
    word(
        "Cut",
        "`Cut(Isolate(..))`, `Cut(Split(..))`, `Cut(Groups(..))` or `Cut(OneWay(..))`",
        &[
            "partition",
            "networkpartition",
            "netsplit",
            "splitbrain",
            "disconnect",
            "isolate",
            "split",
            "groups",
            "oneway",
            "bridge",
            "majority",
            "minority",
            "majoritiesring",
            "partitionhalves",
            "partitionrandomnode",
            "unpartition",
            "heal",
            "blackhole",
        ],
    ),
    word(
        "Link",
        "`Link(from: .., to: .., latency: .., loss_ppm: ..)`",
        &[
            "delay",
            "latency",
            "loss",
            "packetloss",
            "drop",
            "duplicate",
            "reorder",
            "netem",
            "network",
            "networkchaos",
            "slow",
            "lag",
            "packetreplay",
            "jitter",
        ],
    ),
    word(
        "Messages",
        "`Messages(from: .., to: .., kinds: [..], loss_ppm: ..)`",
        &["filter", "messagefilter", "dropmessages", "delaymessages", "intercept"],
    ),
    word(
        "Bandwidth",
        "`Bandwidth(from: .., to: .., bytes_per_second: ..)`",
        &["throttle", "ratelimit", "rate", "throughput", "tbf"],
    ),
    word(
        "Garble",
        "`Garble(from: .., to: .., ppm: ..)`",
        &["packetcorruption", "networkcorruption", "corruptpackets"],
    ),
    word("StallDisk", "`StallDisk(..)`", &["diskstall", "diskhang", "iohang"]),
    word(
        "SlowFsync",
        "`SlowFsync(who: .., fsync: ..)`",
        &["slowdisk", "disklatency", "iolatency", "diskdelay", "iodelay"],
    ),
    word(
        "DiskErrors",
        "`DiskErrors(who: ..)`",
        &[
            "diskerror",
            "diskfault",
            "diskfailure",
            "ioerror",
            "iofault",
            "iochaos",
            "eio",
            "readfault",
            "writefault",
            "diskfailureinjection",
        ],
    ),
    word(
        "FullDisk",
        "`FullDisk(who: .., free: ..)`",
        &["diskfull", "enospc", "fill", "filldisk", "diskfill", "nospace"],
    ),
    word(
        "BitRot",
        "`BitRot(who: .., bits: ..)`",
        &[
            "bitflip",
            "corrupt",
            "corruption",
            "corruptfilechunks",
            "latentsectorerror",
            "flipbits",
            "mistake",
            "rot",
        ],
    ),
    word(
        "Misdirect",
        "`Misdirect(who: .., writes: ..)`",
        &["misdirectedwrite", "misdirectedread", "misdirectfault"],
    ),
    word("Renew", "`Renew(..)`", &["replacedisk", "wipeandrejoin", "rejoin", "reprovision"]),
    word("Suspend", "`Suspend(..)`", &["hibernate", "sleep", "vmpause", "livemigration"]),
    word(
        "WipeDisk",
        "`WipeDisk(..)`",
        &["wipe", "diskloss", "losedisk", "rebootanddelete", "deletedata", "reformat"],
    ),
    word(
        "Flap",
        "`Flap(cut: .., down: .., up: ..)`",
        &["flapping", "clog", "clogging", "randomclogging", "swizzle", "swizzleclog"],
    ),
    word(
        "ClockJump",
        "`ClockJump(who: .., by: ..)`",
        &["clock", "clockbump", "bump", "timeoffset", "timechaos", "clockstrobe"],
    ),
    word(
        "ClockRate",
        "`ClockRate(who: .., rate_ppm: ..)`",
        &["clockskew", "clockdrift", "skew", "drift"],
    ),
    word("Leader", "`Leader`", &["primary", "primaries", "master"]),
    word("Follower", "`Follower`", &["backup", "secondary", "replica", "slave"]),
    word("Any", "`Any`", &["one", "random", "randomnode", "someone", "anyone", "node"]),
    word("All", "`All`", &["everyone", "everybody", "both"]),
    word("Others", "`Others`", &["rest", "peers", "everyoneelse"]),
    word(
        "At",
        "`At(..)` for a time, or `On(event: ..)` for an event",
        &["after", "time", "start", "delay", "once"],
    ),
    word("Between", "`Between(.., ..)`", &["random", "range", "within"]),
    word("when", "`when: At(..)`", &["at", "start", "begin", "starts", "trigger", "after", "from"]),
    word("every", "`every`", &["interval", "period", "repeat", "schedule", "cron"]),
    word("until", "`until`", &["end", "ends", "stop", "to"]),
    word(
        "lasts",
        "`lasts`",
        &["duration", "for", "length", "gracefulperiod", "restart", "restartafter"],
    ),
    word(
        "chance_ppm",
        "`chance_ppm`, so many of a million",
        &["probability", "chance", "percent", "odds"],
    ),
    word(
        "what",
        "`what: Kill(..)`, say",
        &["action", "kind", "type", "fault", "do", "inject", "nemesis"],
    ),
    word("who", "`who`", &["target", "node", "nodes", "on", "selector", "whom"]),
    word(
        "safety",
        "`safety`, the length of the phase in which faults happen",
        &["duration", "timelimit", "length", "runtime", "ticks"],
    ),
    word(
        "nodes",
        "`nodes`",
        &["replicas", "servers", "replicacount", "size", "members", "cluster"],
    ),
    word("faults", "`faults`", &["nemesis", "nemeses", "chaos", "actions", "events"]),
    word("clients", "`clients`", &["workload", "workloads", "load"]),
    word("count", "`count`", &["clients", "number", "concurrency", "threads"]),
    word("latency", "`latency`", &["delay", "jitter", "rtt"]),
    word(
        "loss_ppm",
        "`loss_ppm`, so many of a million",
        &["loss", "drop", "packetloss", "packetlossprobability"],
    ),
    word(
        "duplicate_ppm",
        "`duplicate_ppm`, so many of a million",
        &["duplicate", "duplication", "packetreplayprobability"],
    ),
    word("reorder_ppm", "`reorder_ppm`, so many of a million", &["reorder", "reordering"]),
];

/// The written form of our name for another tool's name. Only the names in `possible` are
/// considered.
pub(super) fn ours(theirs: &str, possible: &[&str]) -> Option<&'static str> {
    let theirs: String =
        theirs.chars().filter(|c| c.is_alphanumeric()).flat_map(char::to_lowercase).collect();
    let is_meant = |word: &&Word| possible.contains(&word.ours) && word.others.contains(&&*theirs);
    WORDS.iter().find(is_meant).map(|word| word.written)
}
