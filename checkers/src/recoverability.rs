//! Recoverability: a node gives up, or calls an entry damaged, only if its disk gave it a reason;
//! and a node that comes back reports what it has lost.
//!
//! Two images of a disk decide this: the *promised* one (a sync returned Ok for it), and its
//! *media* (the data that a process finds there now). A node that gives up although its disk never
//! failed has thrown a replica away. A node that comes up without data that its media lost, and
//! does not report the loss, answers as if it still had the data.
//!
//! This module only judges facts.
//! Not here: whether acknowledged data had been promised ([`crate::raft`]).

use crate::violation::{Property, Verdict, Violation};

/// A node that ended itself, or started without its state.
///
/// ```
/// use squall_checkers::recoverability::GaveUp;
///
/// let reason = "a disk operation failed".to_owned();
/// assert!(
///     GaveUp { node: 1, at_ns: 7, reason: reason.clone(), touched: true, intact: true }.judge()
///         .is_ok()
/// );
/// assert!(
///     GaveUp { node: 1, at_ns: 7, reason: reason.clone(), touched: false, intact: false }.judge()
///         .is_ok()
/// );
/// assert_eq!(
///     GaveUp { node: 1, at_ns: 7, reason, touched: false, intact: true }.judge()
///         .unwrap_err().message,
///     "node 1 gave up at 7 ns (a disk operation failed), although no operation of its disk went wrong since it \
///      started, and its media hold all that was promised",
/// );
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GaveUp {
    /// The node.
    pub node: u64,
    /// The time.
    pub at_ns: u64,
    /// The reason that it reported.
    pub reason: String,
    /// True if an operation of its disk went wrong in this boot: it failed, lied, or hit another
    /// place.
    pub touched: bool,
    /// True if its media hold everything that was promised, unchanged.
    pub intact: bool,
}

impl GaveUp {
    /// Checks that a disk fault explains why the node gave up.
    ///
    /// # Errors
    /// A violation of [`Property::Recoverability`].
    pub fn judge(&self) -> Verdict {
        let Self { node, at_ns, reason, touched, intact } = self;
        if *touched || !*intact {
            return Ok(());
        }
        Err(Violation::new(
            Property::Recoverability,
            format!(
                "node {node} gave up at {at_ns} ns ({reason}), although no operation of its disk \
                 went wrong since it started, and its media hold all that was promised"
            ),
        ))
    }
}

/// A running node that found one of its entries damaged on its disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FoundRot {
    /// The node.
    pub node: u64,
    /// The time.
    pub at_ns: u64,
    /// The index of the entry.
    pub index: u64,
    /// True if an operation of its disk went wrong: it failed, lied, or hit another place.
    pub touched: bool,
    /// True if its media hold everything that was promised, unchanged.
    pub intact: bool,
}

impl FoundRot {
    /// Judges whether anything can have damaged the entry.
    ///
    /// # Errors
    /// A violation of [`Property::Recoverability`].
    pub fn judge(&self) -> Verdict {
        let Self { node, at_ns, index, touched, intact } = self;
        if *touched || !*intact {
            return Ok(());
        }
        Err(Violation::new(
            Property::Recoverability,
            format!(
                "node {node} found its entry {index} damaged at {at_ns} ns, although no operation \
                 of its disk went wrong, and its media hold all that was promised"
            ),
        ))
    }
}

/// A node that came up with a log that no node has written in this form.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CameBack {
    /// The node.
    pub node: u64,
    /// The time.
    pub at_ns: u64,
    /// The last index of its log.
    pub last_index: u64,
    /// The last index that its disk had promised.
    pub promised_index: u64,
    /// The number of entries that it reports as damaged.
    pub damaged: u64,
}

impl CameBack {
    /// Judges whether the node reports that something is missing.
    ///
    /// # Errors
    /// A violation of [`Property::Recoverability`].
    pub fn judge(&self) -> Verdict {
        let Self { node, at_ns, last_index, promised_index, damaged } = self;
        if *damaged > 0 {
            return Ok(());
        }
        Err(Violation::new(
            Property::Recoverability,
            format!(
                "node {node} came up at {at_ns} ns with a log up to index {last_index} that nobody \
                 has written so; its disk had promised it up to index {promised_index}, and the \
                 node reports nothing as damaged"
            ),
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_reason_excuses_who_gives_up() {
        for (touched, intact, holds) in
            [(true, true, true), (false, false, true), (true, false, true), (false, true, false)]
        {
            let gave_up = GaveUp { node: 3, at_ns: 5, reason: "tired".into(), touched, intact };
            assert_eq!(gave_up.judge().is_ok(), holds, "{gave_up:?}");
        }
    }

    #[test]
    fn only_a_disk_damages_entries() {
        for (touched, intact, holds) in
            [(true, true, true), (false, false, true), (true, false, true), (false, true, false)]
        {
            let found = FoundRot { node: 3, at_ns: 5, index: 9, touched, intact };
            assert_eq!(found.judge().is_ok(), holds, "{found:?}");
        }
    }

    #[test]
    fn a_loss_that_is_told_is_no_violation() {
        let came_back =
            CameBack { node: 2, at_ns: 9, last_index: 7, promised_index: 7, damaged: 1 };
        assert!(came_back.judge().is_ok());
        let silent = CameBack { damaged: 0, ..came_back };
        assert_eq!(
            silent.judge().map_err(|violation| violation.property),
            Err(Property::Recoverability)
        );
    }
}
