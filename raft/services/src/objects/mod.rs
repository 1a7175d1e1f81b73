//! A replicated store of keys and typed objects, with the data model of etcd.
//!
#![doc = include_str!("../../docs/objects.md")]

mod chunks;
mod dropped;
mod epoch;
mod error;
mod expiry;
mod history;
mod item;
mod keys;
mod leases;
pub mod limits;
mod machine;
mod maintenance;
mod pages;
mod pump;
mod quiet;
mod room;
mod store;
mod table;
mod transact;
mod txn;
mod watch;

pub use self::error::{Error, Part};
pub use self::item::{Change, Event, Item, LeaseId, Revision};
pub use self::keys::Keys;
pub use self::limits::Settings;
pub use self::machine::{Answer, Command, LeaseInfo, Objects, Usage};
pub use self::pages::{Page, Want};
pub use self::store::{Lease, Store};
pub use self::table::{Commit, Index, Object, ObjectEvent, ObjectWatch, Table, Versioned, View};
pub use self::txn::{Committed, Condition, Found, Op, Outcome, Range, Relation, Target, Txn};
pub use self::watch::Watch;
