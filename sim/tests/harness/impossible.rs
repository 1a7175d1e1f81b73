//! An impossible form of each demand that a single run can fail.

const OUTAGE: &str = r#"(when: At("2s"), lasts: "500ms", what: Kill(Leader))"#;

/// Each demand with its fault, and the exit code of its failure.
pub const DEMANDS: [(&str, &str, i32); 7] = [
    (r#"expect: ServesWithin("50ms")"#, OUTAGE, 11),
    (r#"expect: Violates("linearizability")"#, OUTAGE, 10),
    ("expect: Stalls", OUTAGE, 11),
    ("expect: Unavailable", OUTAGE, 11),
    ("expect: AnyOf([Stalls, Violates(\"linearizability\")])", OUTAGE, 10),
    ("expect: Progresses", r#"(when: At("2s"), permanent: true, what: Kill(All))"#, 11),
    (r#"never: ["leader_killed"]"#, OUTAGE, 11),
];

pub fn scenario(demand: &str, faults: &str) -> String {
    format!(
        r#"Scenario(nodes: 3, safety: "3s", clients: [Kv(count: 4)], faults: [{faults}], {demand})"#
    )
}
