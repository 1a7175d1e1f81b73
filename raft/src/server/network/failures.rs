//! The log of handshakes that failed at a server's listener.
//!
//! Anybody may connect, and members redial several times a second. So each cause gets one line in a
//! while, which counts the failures that were left out.
//!
//! Not here: failed dials (`server::report`).

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::sync::Mutex;

use crate::server::env::denial::Denial;
use crate::server::env::tasks::lock;
use crate::types::{LocalTime, NodeId};

/// The least time between two lines about one cause.
const QUIET_NS: u64 = 60_000_000_000;

/// Both parts have few values, so a map of causes is bounded.
type Cause = (Option<Denial>, ErrorKind);

/// The causes that have been logged.
#[derive(Debug, Default)]
pub(in crate::server) struct Failures(Mutex<BTreeMap<Cause, Logged>>);

#[derive(Debug)]
struct Logged {
    quiet_until: LocalTime,
    left_out: u64,
}

impl Failures {
    /// Logs a failed handshake, unless its cause was logged a moment ago.
    #[cold]
    pub(in crate::server) fn note(
        &self,
        node: NodeId,
        now: LocalTime,
        remote: Option<&str>,
        error: &io::Error,
    ) {
        // Probes of load balancers hang up, and so do dials that have lost their race.
        if matches!(
            error.kind(),
            ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset | ErrorKind::BrokenPipe
        ) {
            return;
        }

        let denial = Denial::of_error(error);
        let Some(left_out) = self.count((denial, error.kind()), now) else { return };
        let (node, remote) = (node.0, remote.unwrap_or("an unknown address"));

        // The error of TLS has details, such as the time at which a certificate expired.
        let cause = match denial.map(|denial| denial.to_string()) {
            Some(denial) if denial != error.to_string() => format!("{denial} ({error})"),
            _ => error.to_string(),
        };
        if error.kind() == ErrorKind::NotFound {
            // A node that joins dials the members before they know it.
            tracing::info!(
                target: "squall", node, left_out, "the handshake of {remote} failed: {cause}"
            );
        } else {
            tracing::warn!(
                target: "squall", node, left_out, "the handshake of {remote} failed: {cause}"
            );
        }
    }

    /// Counts a failure. If it is due for a line, returns the number of failures since the last
    /// one.
    fn count(&self, cause: Cause, now: LocalTime) -> Option<u64> {
        let mut causes = lock(&self.0);
        let logged = causes.entry(cause).or_insert(Logged { quiet_until: now, left_out: 0 });
        if now < logged.quiet_until {
            logged.left_out += 1;
            return None;
        }
        logged.quiet_until = now.plus_ns(QUIET_NS);
        Some(std::mem::take(&mut logged.left_out))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_cause_has_one_line_in_a_while_which_counts_the_others() {
        let failures = Failures::default();
        let (stalled, plain) =
            ((None, ErrorKind::TimedOut), (Some(Denial::SpeaksNoTls), ErrorKind::PermissionDenied));
        let lines = [
            (stalled, 5),
            (stalled, 6),
            (plain, 7),
            (stalled, QUIET_NS + 4),
            (stalled, QUIET_NS + 5),
        ];
        assert_eq!(
            lines.map(|(cause, at)| failures.count(cause, LocalTime(at))),
            [Some(0), None, Some(0), None, Some(2)]
        );
    }
}
