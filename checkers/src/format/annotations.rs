//! Events beside the operations of clients, such as faults that a nemesis injected and repaired.
//!
//! Jepsen writes each operation of its nemesis twice, at its beginning and at its end, both as
//! `:info`.
//! Not here: how such events are written (`edn`, `jepsen_log`).

use crate::lookup::Lookup;

/// An event that no client caused but that is worth showing beside the operations, such as a fault.
///
/// Its times are on the clock of the operations in [`Recorded::history`](super::Recorded::history).
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Annotation {
    /// The source, such as `nemesis`, or the number of a process that had no open operation.
    pub by: String,
    /// The name of the event, such as `start-partition`.
    pub what: String,
    /// Details from the file, such as the nodes that were cut off; empty if there are none.
    pub details: String,
    /// The time of the beginning.
    pub began_at: u64,
    /// The time of the end; `None` if the file does not say.
    pub ended_at: Option<u64>,
    /// The time at which another event undid it, as `stop-partition` does; `None` if none did.
    pub undone_at: Option<u64>,
    /// True if the effect lasts until another event undoes it, as that of a partition does.
    pub lasts: bool,
    /// The line where it began.
    pub line: usize,
}

/// Prefixes of names, each with that of the event that undoes it.
const UNDONE_BY: [(&str, &str); 8] = [
    ("start", "stop"),
    ("pause", "resume"),
    ("kill", "start"),
    ("partition", "heal"),
    ("isolate", "heal"),
    ("disconnect", "connect"),
    ("bump", "reset"),
    ("strobe", "reset"),
];

/// The annotations so far.
#[derive(Debug, Default)]
pub(super) struct Annotations {
    all: Vec<Annotation>,
    /// The positions of annotations that have not ended, by their source.
    open: Lookup<String, Option<usize>>,
    /// The positions of faults that last, by the name of the event that undoes them.
    lasting: Lookup<String, Vec<usize>>,
}

impl Annotations {
    /// Records the beginning or the end of an event. `by` is not a client.
    pub fn event(&mut self, by: &str, what: &str, details: String, now: u64, line: usize) {
        let open = self.open.or_insert(by.to_owned(), None);
        if let Some(begun) =
            open.take().map(|at| &mut self.all[at]).filter(|begun| begun.what == what)
        {
            begun.ended_at = Some(now);
            if !details.is_empty() {
                begun.details = details;
            }
            return;
        }

        let undone = std::mem::take(self.lasting.or_insert(what.to_owned(), Vec::new()));
        undone.iter().for_each(|at| self.all[*at].undone_at = Some(now));
        let at = self.all.len();

        // An event that undoes a fault, such as a start after a kill, is not a fault itself.
        let undo = undone_by(what).filter(|_| undone.is_empty());
        let lasts = undo.is_some();
        if let Some(undo) = undo {
            self.lasting.or_insert(undo, Vec::new()).push(at);
        }
        *open = Some(at);
        self.push(by, what, details, (now, None), lasts, line);
    }

    /// Records a remark, which has no duration.
    pub fn remark(&mut self, by: &str, what: &str, details: String, now: u64, line: usize) {
        self.push(by, what, details, (now, Some(now)), false, line);
    }

    fn push(
        &mut self,
        by: &str,
        what: &str,
        details: String,
        (began_at, ended_at): (u64, Option<u64>),
        lasts: bool,
        line: usize,
    ) {
        let (by, what) = (by.to_owned(), what.to_owned());
        self.all.push(Annotation {
            by,
            what,
            details,
            began_at,
            ended_at,
            undone_at: None,
            lasts,
            line,
        });
    }

    pub fn into_all(self) -> Vec<Annotation> {
        self.all
    }
}

/// Returns the name of the event that undoes this one: `stop-partition` for `start-partition`.
fn undone_by(what: &str) -> Option<String> {
    UNDONE_BY.iter().find_map(|(begins, undone_by)| {
        let rest = what.strip_prefix(begins)?;
        (rest.is_empty() || rest.starts_with('-')).then(|| format!("{undone_by}{rest}"))
    })
}
