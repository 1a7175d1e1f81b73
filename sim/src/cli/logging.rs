//! The log lines of `RUST_LOG`.

use std::io::{self, IsTerminal as _};

use tracing_subscriber::EnvFilter;

/// Sends `tracing` to standard error if `RUST_LOG` is set. Wall time is left out, because events carry virtual time.
pub(super) fn install_subscriber() {
    if std::env::var_os("RUST_LOG").is_none() {
        return;
    }
    let filter = EnvFilter::from_default_env();
    let colours = io::stderr().is_terminal();
    let builder = tracing_subscriber::fmt().with_env_filter(filter).without_time().with_ansi(colours).with_writer(io::stderr);
    // The subscriber would report a failed write with a message, and panic if that fails, too. Such a panic in the middle
    // of a run would be taken for one of the system under test.
    let builder = builder.log_internal_errors(false);
    // If there is a subscriber already, it stays.
    let _ = builder.try_init();
}
