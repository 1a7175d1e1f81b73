//! Pages for people. Each one is a single file that needs nothing else.
//!
//! Style, program and data are in the page, and its policy forbids loading anything. The data are
//! JSON without any `<`, so no value can end the element that holds them. The program puts them on
//! the page as text only. Names are made printable first, because control characters can turn text
//! around in a browser as well as in a terminal.
//!
//! This module has the parts that all pages share. [`history`] draws the history of clients, and
//! `run` a failing run.

pub mod history;
#[cfg(feature = "cli")]
pub(crate) mod run;

use serde::Serialize;
use squall_checkers::printable::embedded_json;

const SHELL: &str = include_str!("shell.html");
/// Colours for light and dark screens, and the style that all pages share.
const STYLE: &str = include_str!("style.css");

/// The parts of a page, except its data.
#[derive(Clone, Copy, Debug)]
pub struct Page<'a> {
    /// The title in the browser.
    pub title: &'a str,
    /// The style of this page only.
    pub style: &'a str,
    /// The content before the program draws. This is markup, so it holds no data.
    pub body: &'a str,
    /// The program's parts, in the order in which they need each other. The program finds the data
    /// in the element `data`.
    pub scripts: &'a [&'a str],
}

impl Page<'_> {
    /// The page as HTML.
    ///
    /// # Errors
    ///
    /// If the data cannot be written as JSON.
    pub fn html(&self, data: &impl Serialize) -> Result<String, serde_json::Error> {
        let parts = [
            ("title", escaped(self.title)),
            ("style", [STYLE, self.style].concat()),
            ("body", self.body.to_owned()),
            ("data", embedded_json(&serde_json::to_string(data)?)),
            ("script", self.scripts.concat()),
        ];
        Ok(filled(SHELL, &parts))
    }
}

/// Replaces each `{{name}}` in a template once. The inserted text is not searched again.
fn filled(template: &str, parts: &[(&str, String)]) -> String {
    let mut page = String::new();
    let mut rest = template;
    for (name, part) in parts {
        let (before, after) = rest.split_once(&format!("{{{{{name}}}}}")).unwrap_or((rest, ""));
        page += before;
        page += part;
        rest = after;
    }
    page + rest
}

/// Escapes text for HTML.
fn escaped(text: &str) -> String {
    text.replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('>', "&gt;")
        .replace('"', "&quot;")
        .replace('\'', "&#39;")
}
