//! Comments use the terms of the field, so that a word of the manual finds its code.
//!
//! Released names keep their words, so text in backticks is exempt.

use crate::finding::Finding;
use crate::tree::File;

/// Phrases to avoid, and the term for them.
const TERMS: &[(&[&str], &str)] = &[
    (&["census", "founding", "founder", "founds"], "bootstrap"),
    (&["mend", "mends", "mended", "mending"], "repair"),
    (&["shipment", "shipments"], "snapshot transfer"),
    (&["errand", "errands"], "retry"),
    (&["patience"], "timeout"),
    (&["slip", "slips"], "operator error"),
    (&["succession"], "replacement"),
    (&["handover", "leadership over"], "leadership transfer"),
    (&["under way"], "in flight"),
    (&["entry behind", "entries behind", "bytes behind"], "after"),
    (&["change of the members", "changes of the members"], "membership change"),
    (&["go on", "goes on"], "continue"),
    (&["planted bug", "planted bugs"], "mutant"),
];

/// Checks each line of a comment for the phrases above.
#[must_use]
pub fn uses_common_terms(file: &File) -> Vec<Finding> {
    if !file.has_extension("rs") || file.path.starts_with("ci/released/") {
        return Vec::new();
    }

    let mut findings = Vec::new();
    for (line, number) in file.text().lines().zip(1..) {
        let Some(comment) = line.trim_start().strip_prefix("//") else { continue };
        let prose = String::from_iter(comment.split('`').step_by(2)).replace(['.', ',', ';'], " ");
        let prose = format!("{} ", prose.to_lowercase());

        for (phrases, term) in TERMS {
            for phrase in phrases.iter().filter(|phrase| prose.contains(&format!(" {phrase} "))) {
                findings.push(Finding::new(
                    &file.path,
                    number,
                    format!("`{phrase}`"),
                    format!("`{term}`"),
                ));
            }
        }
    }
    findings
}
