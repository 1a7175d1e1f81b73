//! The page of a clients' history: operations as bars, faults above them, and the order that was
//! found or why there is none.
//!
//! Not here: its data (`page_data`), and the code that draws (`page.js`, and the files in front of
//! it in `SCRIPTS`).

pub use squall_checkers::format::report::Judged;
use squall_checkers::format::report::page_data;
use squall_checkers::printable::printable;

use super::Page;

const BODY: &str = include_str!("body.html");
const STYLE: &str = include_str!("style.css");
/// In the order in which they need each other.
const SCRIPTS: [&str; 5] = [
    include_str!("data.js"),
    include_str!("faults.js"),
    include_str!("draw.js"),
    include_str!("words.js"),
    include_str!("page.js"),
];

/// Draws a run.
///
/// # Errors
///
/// If its data cannot be written as JSON.
pub fn html(judged: &Judged<'_>) -> Result<String, serde_json::Error> {
    let title = format!("{}: {}", printable(judged.file), judged.verdict);
    Page { title: &title, style: STYLE, body: BODY, scripts: &SCRIPTS }.html(&page_data(judged)?)
}

#[cfg(test)]
mod tests;
