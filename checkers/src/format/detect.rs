//! Detects the format of a text.

use super::jepsen_log;
use super::text::is_comment;
use std::fmt;

/// The file format of a history.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    /// JSON: one object per operation, see [`jsonl`](super::jsonl), or one per invocation and
    /// return, as in EDN.
    Jsonl,
    /// Maps of invocations and returns, see [`edn`](super::edn).
    Edn,
    /// The log of a Jepsen test, or its `history.txt`, see [`jepsen_log`](super::jepsen_log).
    JepsenLog,
}

impl Format {
    /// All formats.
    pub const ALL: [Self; 3] = [Self::Jsonl, Self::Edn, Self::JepsenLog];

    /// The name, as on a command line.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Jsonl => "jsonl",
            Self::Edn => "edn",
            Self::JepsenLog => "jepsen-log",
        }
    }

    /// The format of this name.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|format| format.name() == name)
    }

    /// Guesses the format of a text; `None` if it looks like none of them.
    ///
    /// ```
    /// use squall_checkers::format::Format;
    ///
    /// assert_eq!(Format::guess("{\"i\":0,\"c\":0,\"f\":\"get\"}"), Some(Format::Jsonl));
    /// assert_eq!(
    ///     Format::guess("[\n  {\"process\": 0, \"type\": \"invoke\""), Some(Format::Jsonl)
    /// );
    /// assert_eq!(Format::guess("; a comment\n[{:process 0, :type :invoke"), Some(Format::Edn));
    /// assert_eq!(
    ///     Format::guess("INFO  jepsen.util - 0 :invoke :read nil"), Some(Format::JepsenLog)
    /// );
    /// assert_eq!(Format::guess("0\t:invoke\t:read\tnil"), Some(Format::JepsenLog));
    /// assert_eq!(Format::guess("Dear reader,"), None);
    /// ```
    pub fn guess(text: &str) -> Option<Self> {
        let text = significant(text.trim_start_matches('\u{feff}'));
        let within = text.strip_prefix(['[', '(']).map(significant);
        let first = within.unwrap_or(text);
        if let Some(map) = first.strip_prefix('{').map(significant) {
            match map.chars().next() {
                Some('"') => return Some(Self::Jsonl),
                Some(':') => return Some(Self::Edn),
                _ => {}
            }
        }

        let is_edn = match within {
            Some(inside) => inside.is_empty() || inside.starts_with(['{', '#', ']', ')']),
            None => text.starts_with('#'),
        };
        if is_edn {
            return Some(Self::Edn);
        }
        jepsen_log::is_log(text).then_some(Self::JepsenLog)
    }
}

/// Skips white space and comments at the beginning of a text.
fn significant(mut text: &str) -> &str {
    loop {
        text = text.trim_start();
        if !is_comment(text) || is_record(text) {
            return text;
        }
        text = text.find('\n').map_or("", |end| &text[end..]);
    }
}

/// Returns whether a text begins with a tagged map of EDN, such as
/// `#jepsen.history.Op{:process 0}`.
pub(super) fn is_record(text: &str) -> bool {
    let Some(tagged) =
        text.strip_prefix('#').filter(|tagged| tagged.starts_with(char::is_alphabetic))
    else {
        return false;
    };
    let rest = tagged.trim_start_matches(|c: char| !c.is_whitespace() && c != '{');
    let has_namespace = tagged[..tagged.len() - rest.len()].contains(['.', '/']);
    let is_on_the_line = rest.trim_start_matches([' ', '\t']).starts_with('{');
    is_on_the_line
        || has_namespace
            && rest
                .trim_start()
                .strip_prefix('{')
                .is_some_and(|map| !map.trim_start().starts_with('"'))
}

impl fmt::Display for Format {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
