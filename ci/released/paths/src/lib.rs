//! Names every released path. An error here means that a user's program no longer compiles, so
//! restore the item.
//!
//! `../write` generates the lists. Not here: the types of fields, of results, and of the arguments
//! of plain functions.

#![allow(warnings, clippy::all, reason = "generated lines name deprecated items, and use nothing")]

use std::borrow::Borrow;
use std::fmt::{Debug, Display};
use std::hash::{Hash, Hasher};
use std::ops::*;
use std::panic::{RefUnwindSafe, UnwindSafe};

use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

trait Auto {}

impl<T: ?Sized + RefUnwindSafe + Send + Sync + Unpin + UnwindSafe> Auto for T {}

/// A module has these names.
macro_rules! module {
    ($($module:ident)::+ has[$($name:ident),*]) => {
        const _: () = { use $($module)::+::{$($name),*}; };
    };
}

/// A type has these methods and constants, implements these traits, and has no value outside of
/// each pattern.
macro_rules! of {
    (
        $type:ty [$($generics:tt)*] $(where[$($bounds:tt)*])?
        $(has[$($member:ident),*])? $(is[$($trait:path),*])? $(matches[$($pattern:pat),*])?
    ) => {
        const _: () = {
            trait Released {
                fn released(&self);
            }
            impl<$($generics)*> Released for $type $(where $($bounds)*)? {
                fn released(&self) {
                    $($(let _ = Self::$member;)*)?
                    $(fn is<T: ?Sized $(+ $trait)*>() {} is::<Self>();)?
                    $($(match *self { $pattern => {} })*)?
                }
            }
        };
    };
}

/// A method takes these arguments under these bounds.
macro_rules! call {
    ($method:expr, ($($name:ident: $type:ty),*) [$($generics:tt)*] $(where[$($bounds:tt)*])?) => {
        const _: () = {
            fn check<$($generics)*>($($name: $type),*) $(where $($bounds)*)? {
                $method($($name),*);
            }
        };
    };
}

#[cfg(not(feature = "mutants"))]
include!("paths.in");

#[cfg(feature = "mutants")]
include!("mutants.in");

// The generator leaves these types out, because they have a private bound.
of!(squall_sim::run::Run<S, A> [
    S: squall_sim::Subject, A: squall_sim::arena::Arena<squall_raft::Node<S::Machine>>
]
    has[finish, is_over, now_ns, step, tried]);
of!(squall_sim::run::clients::Client<S> [S: squall_sim::Subject]
has[
    close,
    is_asking,
    new,
    on_reminder,
    on_reply,
    on_wake,
    start,
    through_cluster_client,
    unanswered
]);
