//! The fault model: the faults that a cluster must survive, and each exception to that.
//! `docs/fault-model.md` states it.
//!
//! An exception is an [`Excuse`]. Its cause is in the injected faults and the simulator's records.
//! A check may narrow an excuse by a look into a node, but no state of a node grants one alone.
//! A check should ask only when it would fail, so that the counts show which excuses are
//! needed.
//!
//! | module | decides |
//! | --- | --- |
//! | [`atlas`] | which disk faults are injected |
//! | [`checks`] | which halts and findings do not fail a run |
//! | [`progress`] | which nodes must make progress after the healing, and how soon |
//! | [`outages`] | when a cluster must serve while faults happen |
//! | [`calm`] | when the times that the manual promises count |
//!
//! Not here: conditions that need a system's own types, such as the bytes of a folder or the exit
//! code of a program. That system passes them to [`Excuses::grant`].

pub mod atlas;
pub mod calm;
pub mod checks;
mod excuse;
pub mod outages;
pub mod progress;

pub use self::excuse::{Excuse, Excuses, Waives};
