//! The results of a campaign as JUnit XML, which CI servers show: one test case for each scenario.

use super::output::RunJson;
use super::results::Results;
use crate::campaign::verdict::Verdict;

/// The result of one scenario.
pub(super) struct Case {
    pub name: String,
    pub cpu_ns: u64,
    /// `None` if it had no run.
    pub verdict: Option<Verdict>,
    pub lines: Vec<String>,
}

pub(super) fn cases(results: &Results<'_>, json: &RunJson) -> Vec<Case> {
    let case = |at: usize| {
        let (name, tally) = (results.scenarios[at].name.clone(), &results.report.tallies[at]);
        let panics = json
            .panics
            .iter()
            .filter(|it| it.name == name)
            .map(|it| (it.seed, &*it.message, &it.replay));
        let verdict = panics.clone().next().map_or(tally.verdict, |_| Some(Verdict::Panic));

        let failures = json
            .failures
            .iter()
            .filter(|it| it.name == name)
            .map(|it| (it.seed, &*it.message, &it.replay));
        let mut lines = Vec::from_iter(
            panics
                .chain(failures)
                .map(|(seed, what, replay)| format!("seed {seed}: {what}; again: {replay}")),
        );
        lines.extend(results.vacuity(at));
        lines.extend(results.not_judged(at).into_iter().map(|what| format!("not judged: {what}")));
        lines.extend(
            tally
                .untried
                .iter()
                .map(|(place, why)| format!("fault {place} is untried: {}", why.name())),
        );
        Case { name, cpu_ns: tally.cpu_ns, verdict, lines }
    };
    (0..results.scenarios.len()).map(case).collect()
}

pub(super) fn xml(cases: &[Case]) -> String {
    let (mut body, mut failures, mut skipped) = (String::new(), 0, 0);
    for Case { name, cpu_ns, verdict, lines } in cases {
        let text = escaped(&lines.join("\n"));
        let result = match verdict {
            Some(Verdict::Pass) => format!("<system-out>{text}</system-out>"),
            None | Some(Verdict::Unavailable) => {
                skipped += 1;
                format!(
                    r#"<skipped message="{}"/>"#,
                    verdict.map_or("no run has ended", Verdict::name)
                )
            }
            Some(verdict) => {
                failures += 1;
                format!(r#"<failure message="{0}" type="{0}">{text}</failure>"#, verdict.name())
            }
        };
        let (name, seconds, ms) =
            (escaped(name), cpu_ns / 1_000_000_000, cpu_ns / 1_000_000 % 1_000);
        body += &format!(
            "  <testcase classname=\"squall\" name=\"{name}\" \
             time=\"{seconds}.{ms:03}\">{result}</testcase>\n"
        );
    }

    let suite = format!(
        r#"<testsuite name="squall" tests="{}" failures="{failures}" errors="0" skipped="{skipped}">"#,
        cases.len()
    );
    format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n\
         <testsuites>\n\
         {suite}\n\
         {body}</testsuite>\n</testsuites>\n"
    )
}

/// XML cannot hold control characters, not even as references.
fn escaped(text: &str) -> String {
    let text = text.replace(
        |sign: char| sign.is_control() && sign != '\n' || matches!(sign, '\u{fffe}' | '\u{ffff}'),
        " ",
    );
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}
