//! The number of files and connections that this process may still open. All servers in the process
//! and the program around them share one limit.
//!
//! The system gives each new descriptor the lowest free number. So the number of a new connection
//! shows how many descriptors the whole process uses.
//!
//! Not here: the number of descriptors that a server reserves
//! ([`crate::server::limits::Limits::descriptors_kept`]).

use std::os::fd::AsRawFd;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use rustix::process::{Resource, getrlimit};

/// The descriptors that all servers of the process have reserved.
static KEPT: AtomicUsize = AtomicUsize::new(0);

/// True if the last client was refused. Only the first refusal in a row is logged.
static IS_FULL: AtomicBool = AtomicBool::new(false);

/// Descriptors that are reserved, and so not available to clients, as long as this value lives.
#[derive(Debug)]
pub(in crate::server) struct Kept(usize);

impl Kept {
    pub(in crate::server) fn new(count: usize) -> Self {
        let kept = KEPT.fetch_add(count, Ordering::Relaxed).saturating_add(count);
        if let Some(max) = limit()
            && kept as u64 > max / 2
        {
            tracing::warn!(target: "squall", max, kept, "this process may open few files: its \
                                                         servers would keep more than half of \
                                                         them");
        }
        Self(count)
    }
}

impl Drop for Kept {
    fn drop(&mut self) {
        KEPT.fetch_sub(self.0, Ordering::Relaxed);
    }
}

/// Returns whether a client may keep this connection.
pub(in crate::server) fn has_room_for_client(connection: &impl AsRawFd) -> bool {
    let Some(max) = limit() else { return true };
    let left = left_for_clients(max, KEPT.load(Ordering::Relaxed));
    let has_room = u64::try_from(connection.as_raw_fd()).is_ok_and(|number| number < left);
    if !IS_FULL.swap(!has_room, Ordering::Relaxed) && !has_room {
        tracing::warn!(
            target: "squall",
            max,
            left,
            "clients are refused, since this process may not open more files for them"
        );
    }
    has_room
}

/// The limit of the process. It may change while a server runs, so it is read each time.
fn limit() -> Option<u64> {
    getrlimit(Resource::Nofile).current
}

/// The descriptors that clients may use. At most half of all are reserved, so that a process with a
/// low limit still accepts clients.
fn left_for_clients(max: u64, kept: usize) -> u64 {
    max - (kept as u64).min(max / 2)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_have_what_is_not_kept_and_half_at_least() {
        assert_eq!(left_for_clients(1_024, 104), 920);
        assert_eq!(left_for_clients(1_024, 3 * 104), 712);
        assert_eq!(left_for_clients(256, 1_000), 128);
        assert_eq!(left_for_clients(0, 1_000), 0);
        assert_eq!(left_for_clients(u64::MAX, usize::MAX), u64::MAX - (u64::MAX / 2));
    }
}
