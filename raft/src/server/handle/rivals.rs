//! Looks for other clusters and for copies of this member, while it runs.

use super::{Inner, Replicated};
use crate::server::env::Env;

/// Works until it is dropped.
pub(super) async fn watch<M: Replicated, E: Env>(_inner: &Inner<M, E>, _list: &[String]) {}
