//! The tables of `docs/verdicts.md` and `docs/fault-model.md` are those of the code.
//! `UPDATE=1 cargo test --test library verdict_tables` writes them.

use squall_checkers::violation::Property;
use squall_core::fault_model::{Excuse, Waives};
use squall_core::system::SystemKind;
use squall_sim::scenario::{Capability, Mark};

type Cells = [String; SystemKind::ALL.len()];

fn cells(has: impl Fn(SystemKind) -> bool) -> Cells {
    SystemKind::ALL.map(|kind| if has(kind) { "yes" } else { "no" }.to_owned())
}

/// Puts the names with the same cells into one row.
fn grouped(
    title: &str,
    all: impl IntoIterator<Item = (&'static str, Cells)>,
) -> Vec<(String, Cells)> {
    let mut rows: Vec<(String, Cells)> = Vec::new();
    for (name, cells) in all {
        match rows.iter_mut().find(|(_, known)| *known == cells) {
            Some((names, _)) => *names += &format!(", `{name}`"),
            None => rows.push((format!("{title} `{name}`"), cells)),
        }
    }
    rows
}

fn kinds() -> String {
    let seen =
        |kind: SystemKind| Mark::ALL.iter().filter(|mark| kind.sees(**mark)).count().to_string();
    let mut rows = vec![
        ("subject".to_owned(), SystemKind::ALL.map(|kind| kind.row().name.to_owned())),
        ("---".to_owned(), SystemKind::ALL.map(|_| "---".to_owned())),
        ("demand `ServesWithin`".to_owned(), cells(|kind| kind.row().judges_serves_within)),
        (
            format!("marks for `never` and `sometimes`, of {}", Mark::ALL.len()),
            SystemKind::ALL.map(seen),
        ),
        ("check of outages".to_owned(), cells(|kind| kind.row().checks_outages)),
    ];

    let checks =
        Property::ALL.map(|it| (it.name(), cells(|kind| kind.row().properties.contains(&it))));
    rows.extend(grouped(
        "checks of",
        checks.into_iter().filter(|(_, row)| *row != cells(|_| false)),
    ));

    // A program meets two of the faults of a deployment, which the page says.
    let meets = |kind: SystemKind, it| {
        !kind.row().cannot.contains(&it)
            && (kind, it) != (SystemKind::Programs, Capability::Deployment)
    };
    let faults = Capability::ALL.map(|it| (it.name(), cells(|kind| meets(kind, it))));
    rows.extend(grouped("faults", faults.into_iter().filter(|(_, row)| *row != cells(|_| true))));
    Vec::from_iter(rows.iter().map(|(title, cells)| format!("| {title} | {} |", cells.join(" | "))))
        .join("\n")
}

fn excuses(head: &str, waives: Waives) -> String {
    let rows = Excuse::ALL
        .iter()
        .filter(|it| it.waives() == waives)
        .map(|it| format!("\n| `{}` | {} |", it.name(), it.reason()));
    format!("| excuse | {head} |\n| --- | --- |{}", String::from_iter(rows))
}

#[test]
fn the_pages_have_the_tables_of_the_code() {
    let tables = [
        ("verdicts", kinds()),
        ("fault-model", excuses("why the fault is withheld", Waives::Fault)),
        ("fault-model", excuses("why progress may wait", Waives::Progress)),
        ("fault-model", excuses("why the run does not fail", Waives::Check)),
    ];

    for (name, table) in tables {
        let path = format!("{}/docs/{name}.md", env!("CARGO_MANIFEST_DIR"));
        let (page, head) = (
            std::fs::read_to_string(&path).expect("the page"),
            table.lines().next().expect("a head"),
        );
        let found = page.split("\n\n").find(|paragraph| paragraph.starts_with(head)).expect(head);
        if std::env::var_os("UPDATE").is_none() {
            assert_eq!(found, table, "`UPDATE=1` writes the table anew");
        } else {
            std::fs::write(path, page.replace(found, &table)).expect("the page");
        }
    }
}
