//! The second part of the table of faults: those that `Anything` never draws. Not here: the rules
//! of a deployment ([`super::deployment`]).

/// Makes the table from the given rows and these.
macro_rules! faults_with_life { ($($rows:tt)*) => { columns::faults! {
    $($rows)*

    /// The first start of a deployment. With it, nodes are machines that run handles.
    #[non_exhaustive]
    Deploy {
        /// The number of machines that stay off at first.
        #[serde(default, skip_serializing_if = "is_default")]
        spare: Range<u64>,
        /// The number of machines that join without a vote.
        #[serde(default, skip_serializing_if = "is_default")]
        learners: Range<u64>,
        /// The ways to find the cluster, of which one is drawn.
        #[serde(default, skip_serializing_if = "is_default")]
        join: Vec<Join>,
        /// The time within which the machines start.
        #[serde(default, skip_serializing_if = "is_default")]
        stagger: Range<Nanos>,
        /// The time at which the operator corrects settings that must bootstrap nothing, such as
        /// lists that differ.
        #[serde(default, skip_serializing_if = "is_default")]
        wrong_until: Range<Nanos>,
        /// The longest time until names lead to a new address.
        #[serde(default, skip_serializing_if = "is_default")]
        late_names: Range<Nanos>,
        /// `Builder::join_within`; its default if 0.
        #[serde(default, skip_serializing_if = "is_default")]
        join_within: Range<Nanos>,
        /// `Builder::snapshot_interval`; none if 0.
        #[serde(default, skip_serializing_if = "is_default")]
        snapshot_interval: Range<Nanos>,
        /// True if members listen on `0.0.0.0`.
        #[serde(default, skip_serializing_if = "is_default")]
        all_interfaces: Range<bool>,
        /// True if `Builder::cluster` names the cluster.
        #[serde(default, skip_serializing_if = "is_default")]
        fixed_id: Range<bool>,
        /// True if `may_found(false)` is set once the cluster exists.
        #[serde(default, skip_serializing_if = "is_default")]
        found_once: Range<bool>,
        /// `Builder::keep_running_when_removed`.
        #[serde(default, skip_serializing_if = "is_default")]
        keep_running: Range<bool>,
        /// True if the log is stored in a store of the service's own.
        #[serde(default, skip_serializing_if = "is_default")]
        log_store: Range<bool>,
        /// The same for snapshots.
        #[serde(default, skip_serializing_if = "is_default")]
        snapshot_store: Range<bool>,
        /// True if `Builder::voters` has the intended number at each start.
        #[serde(default, skip_serializing_if = "is_default")]
        counts_voters: Range<bool>,
        /// True if an upgrade or a replacement starts a spare machine before it stops the old one.
        #[serde(default, skip_serializing_if = "is_default")]
        surge: Range<bool>,
        /// True if the operator begins jobs while members are down.
        #[serde(default, skip_serializing_if = "is_default")]
        hasty: Range<bool>,
        /// True if the operator starts the old version even after an upgrade has ended.
        #[serde(default, skip_serializing_if = "is_default")]
        stale: Range<bool>,
    } = ["deploy"] in Operator {
        Self::Deploy {
            spare, learners, join, stagger, wrong_until, late_names, join_within, snapshot_interval,
            all_interfaces, fixed_id, found_once, keep_running, log_store, snapshot_store,
            counts_voters, surge, hasty, stale,
        } => {
            kind: "deploy",
            is_instant: true,
            is_in_atlas: false,
            asks_for: [Capability::Deployment],
            general: [],
            fields(v): {
                v.value("spare", spare, (0, NODES_MAX - 1));
                v.value("learners", learners, (0, NODES_MAX - 1));
                v.ways("join", join);
                v.value("stagger", stagger, (Nanos(0), SAFETY_MAX));
                v.value("wrong_until", wrong_until, (Nanos(0), SAFETY_MAX));
                v.value("late_names", late_names, (Nanos(0), SAFETY_MAX));
                v.value("join_within", join_within, (Nanos(0), SAFETY_MAX));
                v.value("snapshot_interval", snapshot_interval, (Nanos(0), SAFETY_MAX));
                v.value("all_interfaces", all_interfaces, (false, true));
                v.value("fixed_id", fixed_id, (false, true));
                v.value("found_once", found_once, (false, true));
                v.value("keep_running", keep_running, (false, true));
                v.value("log_store", log_store, (false, true));
                v.value("snapshot_store", snapshot_store, (false, true));
                v.value("counts_voters", counts_voters, (false, true));
                v.value("surge", surge, (false, true));
                v.value("hasty", hasty, (false, true));
                v.value("stale", stale, (false, true));
            },
        }
    }

    /// An operator starts or removes machines until this many are left.
    #[non_exhaustive]
    Scale {
        /// The number of machines; at most all nodes.
        machines: Range<u64>,
        /// True if new nodes wait until the operator adds them.
        #[serde(default, skip_serializing_if = "is_default")]
        manual: Range<bool>,
    } = ["scale"] in Operator {
        Self::Scale { machines, manual } => {
            kind: "scale",
            is_instant: true,
            is_in_atlas: false,
            asks_for: [Capability::Deployment],
            general: [],
            fields(v): {
                v.value("machines", machines, (1, NODES_MAX));
                v.value("manual", manual, (false, true));
            },
        }
    }

    /// An operator replaces machines, one by one. Each new one has an empty folder and another
    /// address.
    #[non_exhaustive]
    Replace {
        /// The old machines.
        who: Target,
        /// True if new nodes wait until the operator adds them.
        #[serde(default, skip_serializing_if = "is_default")]
        manual: Range<bool>,
    } = ["replace"] in Operator {
        Self::Replace { who, manual } => {
            kind: "replace",
            is_instant: true,
            is_in_atlas: false,
            asks_for: [Capability::Deployment],
            general: [],
            fields(v): {
                v.target(Some("who"), who);
                v.value("manual", manual, (false, true));
            },
        }
    }

    /// An operator shuts members down and starts them again, one by one.
    Restart(Target) = ["restart"] in Operator {
        Self::Restart(who) => {
            kind: "restart",
            is_instant: true,
            is_in_atlas: false,
            asks_for: [Capability::Deployment],
            general: [],
            fields(v): v.target(None, who),
        }
    }

    /// An operator restarts members at other addresses, all at once.
    #[non_exhaustive]
    Move {
        /// The members.
        who: Target,
        /// True if they get addresses that other members have had.
        #[serde(default, skip_serializing_if = "is_default")]
        reuse: Range<bool>,
    } = ["move"] in Operator {
        Self::Move { who, reuse } => {
            kind: "move",
            is_instant: true,
            is_in_atlas: false,
            asks_for: [Capability::Deployment],
            general: [],
            fields(v): {
                v.target(Some("who"), who);
                v.value("reuse", reuse, (false, true));
            },
        }
    }

    /// An operator restarts members with the new version of the state machine, one by one. They
    /// begin with the old one.
    Upgrade(Target) = ["upgrade"] in Operator {
        Self::Upgrade(who) => {
            kind: "upgrade",
            is_instant: true,
            is_in_atlas: false,
            asks_for: [Capability::Deployment],
            general: [],
            fields(v): v.target(None, who),
        }
    }

    /// An operator restarts members with the old version, unless all have had the new one.
    Rollback(Target) = ["rollback"] in Operator {
        Self::Rollback(who) => {
            kind: "rollback",
            is_instant: true,
            is_in_atlas: false,
            asks_for: [Capability::Deployment],
            general: [],
            fields(v): v.target(None, who),
        }
    }

    /// An operator takes a backup, stops all machines, and restores it on the target. With several
    /// targets, the operator wrongly restores the backup on each of them.
    Restore(Target) = ["restore"] in Operator {
        Self::Restore(who) => {
            kind: "restore",
            is_instant: true,
            is_in_atlas: false,
            asks_for: [Capability::Deployment],
            general: [],
            fields(v): v.target(None, who),
        }
    }

    /// All machines but the target are lost. An operator revives its folder, and lets new machines
    /// join.
    Revive(Target) = ["revive"] in Operator {
        Self::Revive(who) => {
            kind: "revive",
            is_instant: true,
            is_in_atlas: false,
            asks_for: [Capability::Deployment],
            general: [],
            fields(v): v.target(None, who),
        }
    }

    /// The machine restarts without its volume, so its folder is empty. At the end the volume is
    /// back.
    Unmount(Target) = ["unmount"] in Operator {
        Self::Unmount(who) => {
            kind: "unmount",
            is_instant: false,
            is_in_atlas: false,
            asks_for: [Capability::Deployment],
            general: [],
            fields(v): v.target(None, who),
        }
    }

    /// The member is down, and an empty node of another deployment has its address.
    Stranger(Target) = ["stranger"] in Operator {
        Self::Stranger(who) => {
            kind: "stranger",
            is_instant: false,
            is_in_atlas: false,
            asks_for: [Capability::Deployment],
            general: [],
            fields(v): v.target(None, who),
        }
    }

    /// The programs of machines have a defect that an operator must learn of.
    #[non_exhaustive]
    Defect {
        /// The machines.
        who: Target,
        /// The defect.
        kind: Defect,
    } = ["defect"] in Process {
        Self::Defect { who, .. } => {
            kind: "defect",
            is_instant: false,
            is_in_atlas: false,
            asks_for: [Capability::Deployment],
            general: [],
            fields(v): v.target(Some("who"), who),
        }
    }

    /// The links between machines and the clients outside of the cluster are cut.
    CutClients(Target) = ["cut_clients"] in Network {
        Self::CutClients(who) => {
            kind: "cut_clients",
            is_instant: false,
            is_in_atlas: false,
            asks_for: [Capability::Deployment],
            general: [],
            fields(v): v.target(None, who),
        }
    }

    /// The bundled store's databases take light snapshots, during the whole run. It is a fault
    /// because `Engine` cannot grow.
    #[non_exhaustive]
    LightSnapshots {} = ["light_snapshots"] in Process {
        Self::LightSnapshots {} => {
            kind: "light_snapshots",
            is_instant: true,
            is_in_atlas: false,
            asks_for: [Capability::Snapshot],
            general: [],
            fields(v): {},
        }
    }
} } }
pub(super) use faults_with_life;
