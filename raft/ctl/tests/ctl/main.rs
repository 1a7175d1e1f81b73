//! Real processes: `squallctl`, and members that are killed.

#![expect(clippy::unwrap_used, reason = "helpers of tests fail as tests do")]

mod kills;
mod program;

use std::time::Duration;

/// Long enough for a very busy machine.
const LONG: Duration = Duration::from_secs(90);
