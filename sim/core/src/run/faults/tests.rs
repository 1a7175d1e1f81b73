//! Tests how faults begin, stay and end, without an arena.
//!
//! Not here: the effects on a disk (`crate::disk`) and on a whole run (`tests/library/world`).

use super::targets::directed;
use super::*;
use crate::network::{KindWeather, LinkFaults};
use crate::plan::Plan;
use crate::scenario::{Scenario, Target};

/// Three nodes with these faults, none of which has begun.
fn planned(faults: &str) -> (Faults, Outputs) {
    let text = format!(r#"Scenario(nodes: 3, safety: "2s", clients: [Kv()], faults: [{faults}])"#);
    let plan =
        Plan::draw("brief", &Scenario::parse("brief.ron", &text).expect("a valid scenario"), 7);
    let calm = Calm { network: plan.network, fsync: plan.disk.fsync, rates_ppm: BTreeMap::new() };
    let mut outputs = Outputs::default();
    (
        Faults::new(Arc::new(plan.faults), Entropy::new(7), calm, plan.safety.0, &mut outputs),
        outputs,
    )
}

/// The same faults after all have begun.
fn begun(faults: &str) -> Faults {
    let (mut faults, outputs) = planned(faults);
    for alarm in outputs.alarms {
        faults.on_alarm(1_000_000_000, alarm.what, &Cluster::new(3), &mut Outputs::default());
    }
    faults
}

#[test]
fn what_is_permanent_stays_in_force_and_holds_down_whom_something_else_lets_go() {
    let mut faults = begun(
        r#"(when: At("1s"), permanent: true, what: Kill(Node(1))), (when: At("1s"), what: PowerLoss(Node(1))),
        (when: At("1s"), what: Pause(Node(2))), (when: At("1s"), what: Cut(Isolate(Node(3)))),
        (when: At("1s"), permanent: true, what: Cut(OneWay(from: Node(3), to: Node(2))))"#,
    );
    let mut outputs = Outputs::default();
    faults.heal(&mut outputs);
    assert!(
        faults.any_in_force()
            && !outputs.actions.contains(&Action::Start(1))
            && outputs.actions.contains(&Action::Resume(2))
    );
    assert_eq!([1, 2, 3].map(|node| faults.is_well(node)), [false, true, true]);
    assert_eq!(
        [(1, 2), (1, 3), (2, 3), (3, 2)].map(|(a, b)| faults.are_linked(a, b)),
        [true, true, false, false]
    );
}

#[test]
fn a_slow_disk_is_not_well_and_a_flapping_link_is_no_link() {
    let mut faults = begun(
        r#"(when: At("1s"), permanent: true, what: SlowFsync(who: Node(1), fsync: "60s")),
        (when: At("1s"), permanent: true, what: Flap(cut: OneWay(from: Node(3), to: Node(2)), down: "1s", up: "1s")),
        (when: At("1s"), permanent: true, what: Link(from: Node(2), to: Node(1), loss_ppm: 500_000))"#,
    );
    faults.heal(&mut Outputs::default());
    faults.on_alarm(2_000_000_000, AlarmKind::Flap(1), &Cluster::new(3), &mut Outputs::default());
    assert!(!faults.is_well(1) && !faults.are_linked(2, 3), "between two cuts, too");
    assert!(faults.is_well(2) && faults.are_linked(1, 2), "weather is healed where it matters");
    assert_eq!(
        (faults.link_weather(2, 1).loss_ppm, faults.link_weather(1, 2).loss_ppm),
        (500_000, 0)
    );
}

#[test]
fn a_machine_that_boots_is_not_suspended_any_more() {
    let mut faults = begun(
        r#"(when: At("1s"), what: Suspend(Node(1))), (when: At("1s"), what: PowerLoss(Node(1)))"#,
    );
    assert_eq!(faults.rate_ppm(1), 0);
    let mut outputs = Outputs::default();
    faults.on_alarm(1_100_000_000, AlarmKind::End(1), &Cluster::new(3), &mut outputs);
    assert_eq!((outputs.actions, faults.starts(1)), (vec![Action::Start(1)], Some(1_000_000)));
    assert_eq!((faults.rate_ppm(1), faults.starts(1)), (1_000_000, None));
}

#[test]
fn a_suspended_clock_stands_still_at_any_rate() {
    let mut faults = begun(
        r#"(when: At("1s"), what: Suspend(Node(1))), (when: At("1s"), what: ClockRate(who: All, rate_ppm: 900_000))"#,
    );
    assert_eq!((faults.rate_ppm(1), faults.starts(1)), (0, Some(900_000)));
}

#[test]
fn a_new_process_is_paused_by_later_faults_only() {
    let (mut faults, _) = planned(
        r#"(when: At("1s"), what: Pause(Node(1))), (when: At("1500ms"), what: Pause(Node(1)))"#,
    );
    let mut outputs = Outputs::default();
    faults.on_alarm(1_000_000_000, AlarmKind::Begin(0), &Cluster::new(3), &mut outputs);
    faults.starts(1);
    for alarm in [AlarmKind::Begin(1), AlarmKind::End(1), AlarmKind::End(0)] {
        faults.on_alarm(1_500_000_000, alarm, &Cluster::new(3), &mut outputs);
        assert_eq!(outputs.actions.len() == 2, alarm == AlarmKind::Begin(1));
    }
    assert_eq!(outputs.actions, [Action::Pause(1), Action::Pause(1), Action::Resume(1)]);
}

#[test]
fn faults_of_one_instant_begin_in_the_order_of_the_plan() {
    let (mut faults, _) =
        planned(r#"(when: At("1s"), what: Kill(Node(1))), (when: At("1s"), what: Kill(Node(2)))"#);
    let mut outputs = Outputs::default();
    for i in [1, 0] {
        faults.on_alarm(1_000_000_000, AlarmKind::Begin(i), &Cluster::new(3), &mut outputs);
    }
    assert_eq!(outputs.actions, [Action::Kill(1), Action::Kill(2)]);
}

#[test]
fn the_drawn_end_of_a_link_is_never_its_other_end() {
    let mut cluster = Cluster::new(3);
    (1..=3).for_each(|node| cluster.set_up(node, true));
    for key in 0..30 {
        let stream = &mut Entropy::new(7).stream(Owner::Target, key);
        for (from, to) in [
            (Target::Node(1), Target::Any),
            (Target::Any, Target::Node(1)),
            (Target::Any, Target::Any),
        ] {
            assert_eq!(directed(&from, &to, &cluster, stream).0.len(), 1);
        }
        assert_eq!(directed(&Target::Node(1), &Target::Node(1), &cluster, stream).0, []);
    }
}

#[test]
fn for_each_kind_of_message_the_last_fault_counts() {
    let mut faults = begun(
        r#"(when: At("1s"), what: Messages(from: Node(1), to: Node(2), kinds: ["vote", "append"], loss_ppm: 5, latency: "7ns")),
        (when: At("1s"), what: Messages(from: Node(1), to: All, kinds: ["vote"], loss_ppm: 9))"#,
    );
    let kind =
        |kind, latency_ns, loss_ppm| KindWeather { kind, latency_ns, loss_ppm: Some(loss_ppm) };
    assert_eq!(
        faults.link_faults(1, 2).kinds,
        [kind("vote", Some((7, 7)), 9), kind("append", Some((7, 7)), 5)]
    );
    assert_eq!(faults.link_faults(1, 3).kinds, [kind("vote", None, 9)]);
    assert_eq!(faults.link_faults(2, 1), LinkFaults::default());

    let mut outputs = Outputs::default();
    faults.on_alarm(1_100_000_000, AlarmKind::End(1), &Cluster::new(3), &mut outputs);
    assert_eq!(
        faults.link_faults(1, 2).kinds,
        ["vote", "append"].map(|name| kind(name, Some((7, 7)), 5))
    );
    let old = Action::LinkFaults { from: 1, to: 3, faults: LinkFaults::default() };
    assert!(outputs.actions.contains(&old), "{:?}", outputs.actions);
}

#[test]
fn what_the_arena_cannot_do_is_counted_and_not_tried() {
    let faults = r#"(when: At("1s"), what: Kill(All)), (when: At("1s"), what: Pause(All)),
        (when: At("1s"), what: Link(from: All, to: All, loss_ppm: 9)),
        (when: At("1s"), what: Link(from: All, to: All, loss_ppm: 9, latency: "1ms"))"#;
    let (faults, _) = planned(faults);
    let mut faults = faults.without(&[Capability::Kill, Capability::Loss]);
    let mut outputs = Outputs::default();
    for i in 0..4 {
        faults.on_alarm(1_000_000_000, AlarmKind::Begin(i), &Cluster::new(3), &mut outputs);
    }
    assert_eq!(
        faults.took_effect(),
        &BTreeMap::from([("link", 1), ("pause", 1)]),
        "some of the second link's can be done"
    );
    assert_eq!(faults.inexpressible(), &BTreeMap::from([("kill", 1), ("link", 1)]));
    assert!(!outputs.actions.iter().any(|action| matches!(action, Action::Kill(_))));
}

/// Two faults wait for the same operation of a node. The first one ends the process, so the second
/// one hits the next boot.
#[test]
fn of_two_that_wait_for_an_operation_the_second_waits_for_the_next_boot() {
    let (mut faults, _) = planned(
        r#"(when: DiskOp(who: Node(2), nth: (4, 4), times: 2), lasts: "100ms", what: PowerLoss(Met))"#,
    );
    let cluster = Cluster::new(3);
    let mut hit = |now_ns, count| {
        assert_eq!(faults.next_disk_op(count - 1), Some(4));
        let mut outputs = Outputs::default();
        faults.on_disk_op(now_ns, 2, count, &cluster, &mut outputs);
        let ends = |alarm: &Alarm| matches!(alarm.what, AlarmKind::End(_));
        let end = outputs.alarms.iter().find(|alarm| ends(alarm)).map(|alarm| alarm.what);
        let losses =
            outputs.actions.iter().filter(|action| matches!(action, Action::PowerLoss(2))).count();
        if let Some(end) = end {
            faults.on_alarm(now_ns + 100_000_000, end, &cluster, &mut Outputs::default());
        }
        losses
    };

    assert_eq!([hit(1_000_000_000, 3), hit(1_000_000_000, 4)], [0, 1], "one at a time");
    assert_eq!(
        [hit(1_200_000_000, 3), hit(1_200_000_000, 4)],
        [0, 1],
        "the other one, of the next boot"
    );
    assert_eq!(faults.next_disk_op(0), None);
}

/// The role is lost with the first fault, so only the name can find the node again.
#[test]
fn a_node_with_a_name_is_found_again() {
    let (mut faults, _) = planned(
        r#"(when: At("1s"), what: Cut(Isolate(Same("victim")))), (when: At("1s"), what: Kill(As("victim", Any))),
        (when: At("1s"), what: PowerLoss(Same("victim"))), (when: At("1s"), what: Pause(Not(Same("victim"))))"#,
    );
    let mut cluster = Cluster::new(3);
    (1..=3).for_each(|node| cluster.set_up(node, true));

    let mut begin = |i, cluster: &Cluster| {
        let mut outputs = Outputs::default();
        faults.on_alarm(1_000_000_000, AlarmKind::Begin(i), cluster, &mut outputs);
        outputs.began.into_iter().flat_map(|(_, nodes)| nodes).collect::<Vec<_>>()
    };
    assert_eq!(begin(0, &cluster), [0; 0], "nobody has the name yet");

    let killed = begin(1, &cluster);
    assert_eq!(killed.len(), 1);
    cluster.set_up(killed[0], false);
    assert_eq!(begin(2, &cluster), killed);
    assert!(begin(3, &cluster).iter().all(|node| !killed.contains(node)));
}
