//! The driver on the tokio runtime: servers, their networks and stores, and the handle.
//!
//! No test measures time. The tests wait as long as a busy machine may need. To prove a time bound,
//! they raise every other timeout to hours.
//!
//! All tests share one process. One that changes its limits starts a child, as
//! `server::descriptors` does.
//!
//! Not here: the driver under faults (`squall-sim` runs it on simulated machines). Read next:
//! [`kit`].

#![expect(
    clippy::disallowed_macros,
    reason = "for `kit`, where each test has a thread; clippy takes it only here"
)]
#![expect(clippy::unwrap_used, reason = "helpers of tests fail as tests do")]

mod kit;

mod server;

mod networks;

mod stores;

mod handle;
