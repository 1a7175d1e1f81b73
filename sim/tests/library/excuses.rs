//! The boundaries of the fault model. For each excuse, one mutant passes just inside of it, and
//! fails just outside.
//!
//! A bug is planted behind the back of the faults: the arena harms a node unseen, or the judge
//! hears a forged event.

#![cfg(not(feature = "unordered"))]

use std::sync::Arc;

use squall_core::disk::{Crash, DiskAnomaly};
use squall_core::fault_model::{Excuse, Waives};
use squall_core::runner::single::{How, start_in};
use squall_core::system::{Judging, System};
use squall_handles::Handles;
use squall_handles::report::{Exit, Report};
use squall_raft::BuildError;
use squall_raft::membership::Configuration;
use squall_raft::observation::Observation;
use squall_raft::process::Process;
use squall_raft::types::{LogId, LogIndex, NodeId};
use squall_sim::arena::Arena;
use squall_sim::plan::Plan;
use squall_sim::run::Run;
use squall_sim::run::subject::KvSubject;
use squall_sim::scenario::Scenario;
use squall_sim::world::{Observer, World, WorldEvent};

const MS: u64 = 1_000_000;

/// A step of a bug, and its time in milliseconds.
type Step<S, A> = (u64, fn(&mut Run<S, A>));

/// A run of three nodes with a bug. `?` in `fields` or `faults` stands for the one difference
/// between the two sides.
struct Boundary<'a, S: System, A = World<<S as System>::Process>> {
    fields: &'a str,
    faults: &'a str,
    bug: &'a [Step<S, A>],
    inside: &'a str,
    outside: &'a str,
    /// A part of the failure's message.
    failure: &'a str,
}

type Bare<'a> = Boundary<'a, KvSubject>;
type Deployed<'a> = Boundary<'a, Handles>;

impl<S: System + Default, A: Arena<S::Process>> Boundary<'_, S, A> {
    /// Returns the violation of a side, and the run's last time and excuses.
    fn run(&self, side: &str, until_ns: u64) -> (Option<String>, u64, Vec<String>) {
        let clients = r#"clients: [Kv(count: 4, load: Closed(think: ("10ms", "90ms")))],"#;
        let clients = if self.fields.contains("clients") { "" } else { clients };
        let text =
            format!("Scenario(nodes: 3, {clients} {}, faults: [{}])", self.fields, self.faults);
        let scenario = Scenario::parse("boundary.ron", &text.replace('?', side))
            .unwrap_or_else(|error| panic!("{error}"));
        let plan = Arc::new(Plan::draw("boundary", &scenario, 1));
        let mut run = start_in::<S, A>(&plan, &S::default(), How::default(), &mut ())
            .expect("valid settings");

        let mut bug = self.bug.iter().peekable();
        while !run.is_over() && run.now_ns() <= until_ns {
            if let Some((_, step)) = bug.next_if(|(at_ms, _)| at_ms * MS <= run.now_ns()) {
                step(&mut run);
            }
            run.step(&mut ());
        }

        let (now_ns, excuses) =
            (run.now_ns(), run.tamper().1.sight().excuses.counts().into_keys().collect());
        let violation = run.is_over().then(|| run.finish(&mut ()).violation).flatten();
        (violation.map(|violation| violation.message), now_ns, excuses)
    }

    /// The run inside ends soon after the time of the failure, because other checks may find the
    /// bug later.
    fn is_that_of(&self, excuse: Excuse) {
        let (violation, failed_ns, _) = self.run(self.outside, u64::MAX);
        assert!(
            violation.as_ref().is_some_and(|found| found.contains(self.failure)),
            "outside: {violation:?}"
        );

        let (violation, _, excuses) = self.run(self.inside, failed_ns + 200 * MS);
        assert_eq!(violation, None, "inside");
        assert!(excuses.iter().any(|name| name == excuse.name()), "inside: {excuses:?}");
    }
}

fn ignores_peers<S: System, A: Arena<S::Process>>(run: &mut Run<S, A>, node: u64) {
    for other in (1..=3).filter(|other| *other != node) {
        run.tamper().0.set_cut(NodeId(node), NodeId(other), true, &mut ());
        run.tamper().0.set_cut(NodeId(other), NodeId(node), true, &mut ());
    }
}

fn nobody_listens<S: System>(run: &mut Run<S>) {
    (1..=3).for_each(|node| ignores_peers(run, node));
}

fn forge<S: System>(run: &mut Run<S>, event: WorldEvent<'_, S::Process>) {
    let (world, judge) = run.tamper();
    judge.event(world.now(), world.events(), event);
}

fn reports<S: System>(
    run: &mut Run<S>,
    node: u64,
    observation: &<S::Process as Process>::Observation,
) {
    forge(run, WorldEvent::Observed { node: NodeId(node), observation });
}

fn halts<S: System>(run: &mut Run<S>, node: u64) {
    let (world, node) = (run.tamper().0, NodeId(node));
    world.kill(node, &mut ());
    let disk = &world.with_disk(node, Clone::clone).expect("a disk");
    forge(run, WorldEvent::Halted { node, reason: "a planted bug", crash: Crash::default(), disk });
}

/// Notes a disk error that node 3 survives.
fn finds_no_room(run: &mut Run<KvSubject>) {
    let sight = Judging::<<KvSubject as System>::Process>::sight_mut(run.tamper().1);
    sight.disks.touched(3, DiskAnomaly::NoRoom, false, &mut sight.marks);
}

fn purges_too_much(run: &mut Run<KvSubject>) {
    reports(run, 3, &Observation::StatePersisted { last: LogId::new(1, 5) });
    reports(run, 3, &Observation::Purged { through: LogIndex(5) });
}

macro_rules! boundaries {
    ($($excuse:ident: $test:ident => $boundary:expr;)+) => {
        const TESTED: &[Excuse] = &[$(Excuse::$excuse),+];

        $(#[test]
        fn $test() {
            $boundary.is_that_of(Excuse::$excuse);
        })+
    };
}

boundaries! {
    NoQuorum: a_bare_majority_must_recover => Bare {
        fields: r#"safety: "1s""#,
        faults: r#"(when: At("500ms"), permanent: true, what: Kill(Node(3))), (when: At("500ms"), permanent: ?, what: Kill(Node(2)))"#,
        bug: &[(600, |run| ignores_peers(run, 1))],
        inside: "true",
        outside: "false",
        failure: "there is no leader",
    };
    NoQuorum: a_cluster_may_not_lose_its_quorum_by_itself => Deployed {
        fields: r#"safety: "3s""#,
        faults: r#"(when: At("0s"), what: Deploy()), (when: At("2s"), permanent: ?, what: Kill(Node(3))),
            (when: At("2s"), what: Link(from: All, to: All, latency: "60s"))"#,
        bug: &[(2_000, nobody_listens), (2_900, counts_on_a_stranger)],
        inside: "true",
        outside: "false",
        failure: "there is no leader",
    };
    NodeOutsideQuorum: a_node_must_catch_up_after_its_fault => Bare {
        fields: r#"safety: "1s""#,
        faults: r#"(when: At("500ms"), permanent: ?, what: SlowFsync(who: Node(3), fsync: "20ms"))"#,
        bug: &[(600, |run| ignores_peers(run, 3))],
        inside: "true",
        outside: "false",
        failure: "node 3",
    };
    NodeOutsideQuorum: a_node_with_damaged_payloads_must_return => Bare {
        fields: r#"safety: "2s""#,
        faults: r#"(when: At("1s"), what: RotAt(who: Node(3), ?)), (when: At("1s"), until: "1500ms", what: Kill(Node(3)))"#,
        bug: &[(1_500, |run| ignores_peers(run, 3))],
        inside: "bits: 200, segment: 1",
        outside: "bits: 1, entry: 12",
        failure: "node 3",
    };
    WitnessAhead: a_witness_with_room_keeps_the_log_for_a_replica => Bare {
        fields: r#"safety: "6s", engine: (witnesses: 1, snapshot_entries: 10, segment_bytes: 4096)"#,
        faults: r#"(when: At("1s"), what: Kill(Node(2))), (when: At("5s"), permanent: true, what: Kill(Node(1))),
            (when: At("2s"), until: "4s", what: FullDisk(who: Node(3), free: ?))"#,
        bug: &[(5_500, |run| ignores_peers(run, 2))],
        inside: "1_000",
        outside: "100_000_000",
        failure: "there is no leader",
    };
    RefusedSnapshots: damage_is_repaired_if_any_snapshot_succeeds => Bare {
        fields: r#"safety: "2s", engine: (refused_snapshots_ppm: ?)"#,
        faults: r#"(when: At("1s"), what: RotAt(who: Node(3), bits: 200, segment: 1))"#,
        bug: &[(1_000, |run| ignores_peers(run, 3))],
        inside: "1_000_000",
        outside: "999_999",
        failure: "node 3",
    };
    SlowCatchUp: quick_commands_give_no_more_time => Bare {
        fields: r#"safety: "1s", engine: (apply_time: "?")"#,
        faults: "",
        bug: &[(600, |run| ignores_peers(run, 3))],
        inside: "10ms",
        outside: "0s",
        failure: "node 3",
    };
    OutageWithoutQuorum: a_quorum_serves_at_the_highest_healthy_loss => Bare {
        fields: r#"safety: "9s""#,
        faults: r#"(when: At("1s"), what: Link(from: All, to: All, loss_ppm: ?))"#,
        bug: &[(1_500, nobody_listens)],
        inside: "50_001",
        outside: "50_000",
        failure: "found an outage",
    };
    OutageBesideOutsider: a_quorum_with_pre_vote_serves_beside_an_outsider => Bare {
        fields: r#"safety: "9s", engine: (pre_vote: ?)"#,
        faults: r#"(when: At("1s"), what: Cut(Isolate(Follower)))"#,
        bug: &[(1_500, nobody_listens)],
        inside: "false",
        outside: "true",
        failure: "found an outage",
    };
    OutageDuringBacklog: handles_serve_after_a_narrow_link => Deployed {
        fields: r#"safety: "20s""#,
        faults: r#"(when: At("0s"), what: Deploy()),
            (when: At("2s"), until: "?", what: Bandwidth(from: All, to: All, bytes_per_second: 1_000_000))"#,
        bug: &[(3_000, nobody_listens)],
        inside: "19s",
        outside: "3s",
        failure: "found an outage",
    };
    OutageDuringMaintenance: handles_serve_after_a_defect => Deployed {
        fields: r#"safety: "20s""#,
        faults: r#"(when: At("0s"), what: Deploy()), (when: At("2s"), until: "?", what: Defect(who: Node(1), kind: Hangs)),
            (when: At("2s"), what: Link(from: All, to: All, loss_ppm: 1))"#,
        bug: &[(3_000, nobody_listens)],
        inside: "19s",
        outside: "3s",
        failure: "found an outage",
    };
    RecentFault: a_restart_returns_in_time_beside_faults_elsewhere => Deployed {
        fields: r#"safety: "6s""#,
        faults: r#"(when: At("0s"), what: Deploy()), (when: At("2s"), lasts: "100ms", what: Kill(Node(3))),
            (when: At("2500ms"), lasts: "100ms", what: SlowFsync(who: Node(?), fsync: "5ms"))"#,
        bug: &[(2_050, hangs_after_its_recovery)],
        inside: "3",
        outside: "2",
        failure: "its restart waits",
    };
    HaltAfterDiskFault: an_old_disk_error_excuses_no_halt => Bare {
        fields: r#"safety: "4s""#,
        faults: r#"(when: At("900ms"), until: "?", what: Cut(Isolate(Node(3))))"#,
        bug: &[(1_000, finds_no_room), (3_000, |run| halts(run, 3))],
        inside: "2900ms",
        outside: "1500ms",
        failure: "its disk has worked",
    };
    HaltAfterDamage: a_damaged_payload_excuses_no_halt => Bare {
        fields: r#"safety: "2s""#,
        faults: r#"(when: At("1s"), what: RotAt(who: Node(3), ?))"#,
        bug: &[(1_100, |run| halts(run, 3))],
        inside: "bits: 200, segment: 1",
        outside: "bits: 1, entry: 12",
        failure: "only payloads are damaged",
    };
    DiskError: a_disk_error_ends_with_its_process => Bare {
        fields: r#"safety: "2s", engine: (trailing_entries: 10)"#,
        faults: r#"(when: At("?"), lasts: "10ms", what: Kill(Node(3)))"#,
        bug: &[(1_000, finds_no_room), (1_500, purges_too_much)],
        inside: "900ms",
        outside: "1100ms",
        failure: "keeps 0 entries",
    };
    DamagedDisk: damage_ends_with_a_restart_after_its_repair => Bare {
        fields: r#"safety: "4s", engine: (trailing_entries: 10)"#,
        faults: r#"(when: At("1s"), what: RotAt(who: Node(3), bits: 1, entry: 12)),
            (when: At("1100ms"), lasts: "10ms", what: Kill(Node(3))), (when: At("?"), lasts: "10ms", what: Kill(Node(3)))"#,
        bug: &[(3_000, purges_too_much)],
        inside: "3500ms",
        outside: "2500ms",
        failure: "keeps 0 entries",
    };
    Impostor: the_original_of_a_clone_may_not_halt => Bare {
        fields: r#"safety: "5s""#,
        faults: r#"(when: At("3s"), until: "?", what: CloneMachine(who: Node(3), age: "1500ms"))"#,
        bug: &[(4_000, |run| halts(run, 3))],
        inside: "4500ms",
        outside: "3500ms",
        failure: "gave up",
    };
    ChangedMember: a_change_excuses_only_its_own_members => Bare {
        fields: r#"safety: "2s""#,
        faults: r#"(when: At("1s"), what: Change(learner: Node(?)))"#,
        bug: &[
            (
                1_500,
                |run| reports(
                    run,
                    1,
                    &Observation::FollowerLostEntries {
                        follower: NodeId(3), acknowledged: LogIndex(1)
                    }
                )
            )
        ],
        inside: "3",
        outside: "2",
        failure: "has lost entries",
    };
    SilentMember: a_member_keeps_its_place_long_after_a_fault => Deployed {
        fields: r#"safety: "12s""#,
        faults: r#"(when: At("0s"), what: Deploy(learners: 1)), (when: At("2s"), until: "?", what: Cut(Isolate(Node(3))))"#,
        bug: &[(11_000, drops_its_learner)],
        inside: "3100ms",
        outside: "2900ms",
        failure: "was not silent for long",
    };
    RefusedMember: a_join_uses_its_time => Deployed {
        fields: r#"safety: "4s""#,
        faults: r#"(when: At("0s"), what: Deploy(join_within: "?")), (when: At("1ms"), until: "3s", what: Kill(Node(3)))"#,
        bug: &[(1_600, gives_its_join_up)],
        inside: "1900ms",
        outside: "2200ms",
        failure: "gave up",
    };
    ClockFault: leases_hold_again_after_a_clock_fault => Deployed {
        fields: r#"safety: "6s", engine: (lease_reads: true), clients: [Kv(count: 8, timeout: "50ms")]"#,
        faults: r#"(when: At("0s"), what: Deploy()), (when: At("1s"), what: Link(from: All, to: All, loss_ppm: 1)),
            (when: At("1s"), until: "?", what: ClockRate(who: Node(3), rate_ppm: 1_100_001))"#,
        bug: &[(3_000, keeps_its_lease)],
        inside: "5s",
        outside: "2300ms",
        failure: "a read lacks a command",
    };
}

fn leader(run: &mut Run<Handles>) -> u64 {
    run.tamper().1.sight().cluster.leader().expect("a leader")
}

fn hangs_after_its_recovery(run: &mut Run<Handles>) {
    while !run.tamper().1.sight().cluster.get(3).is_some_and(|view| view.running) {
        run.step(&mut ());
    }
    run.tamper().0.pause(NodeId(3), &mut ());
}

fn drops_its_learner(run: &mut Run<Handles>) {
    let (leader, members) = (leader(run), run.tamper().1.members().expect("a cluster").clone());
    let voters = Configuration::of_voters(members.voters().iter().copied()).expect("voters");
    reports(run, leader, &Report::Members(Box::new(voters), u64::MAX));
}

fn counts_on_a_stranger(run: &mut Run<Handles>) {
    reports(
        run,
        1,
        &Report::Members(
            Box::new(Configuration::of_voters([NodeId(7)]).expect("a voter")),
            u64::MAX,
        ),
    );
}

fn gives_its_join_up(run: &mut Run<Handles>) {
    reports(
        run,
        1,
        &Report::Exits(Exit::NotStarted(
            Arc::new(BuildError::Join("a planted bug".to_owned())),
            None,
        )),
    );
    halts(run, 1);
}

/// The leader is suspended for a second, and then believes in its old lease.
fn keeps_its_lease(run: &mut Run<Handles>) {
    let leader = leader(run);
    run.tamper().0.set_clock_rate(NodeId(leader), 0, &mut ());
    run.tamper().0.pause(NodeId(leader), &mut ());
    ignores_peers(run, leader);

    let until_ns = run.now_ns() + 1_000 * MS;
    while run.now_ns() < until_ns {
        run.step(&mut ());
    }
    run.tamper().0.set_clock_rate(NodeId(leader), 1_000_000, &mut ());
    run.tamper().0.resume(NodeId(leader), &mut ());
}

/// Only this arena has older releases.
#[cfg(madsim)]
#[test]
fn the_second_release_must_catch_up() {
    Boundary::<KvSubject, squall_sim::arena::madsim::Madsim<_>> {
        fields: r#"safety: "2s", engine: (older_nodes: 1, older_release: ?)"#,
        faults: r#"(when: At("1s"), what: RotAt(who: Node(1), bits: 1, entry: 12))"#,
        bug: &[(1_000, |run| ignores_peers(run, 1))],
        inside: "0",
        outside: "1",
        failure: "node 1",
    }
    .is_that_of(Excuse::FirstRelease);
}

#[test]
fn each_excuse_that_waives_a_demand_has_a_boundary() {
    // `cli/programs/verdicts.rs` has those of programs, and `harness/verdicts.rs` those of
    // applications.
    let of_programs = [Excuse::AllowedExit, Excuse::FailedShutdown, Excuse::ClientError];
    let elsewhere = [
        &of_programs[..],
        &[Excuse::SpoiltVolume, Excuse::UnfinishedUpgrade, Excuse::FirstRelease],
    ]
    .concat();
    for excuse in Excuse::ALL.iter().filter(|excuse| excuse.waives() != Waives::Fault) {
        assert!(TESTED.contains(excuse) || elsewhere.contains(excuse), "{excuse:?}");
    }
}
