//! The log lines of `RUST_LOG`.

use std::fmt;
use std::io::{self, IsTerminal as _};

use tracing_subscriber::EnvFilter;
use tracing_subscriber::filter::dynamic_filter_fn;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;

use crate::run::record::logs::{self, Origin};

/// Sends `tracing` to standard error if `RUST_LOG` is set. A line of a node begins with the virtual
/// time and that node.
pub(crate) fn install_subscriber(is_replay: bool) {
    if std::env::var_os("RUST_LOG").is_none() {
        return;
    }
    let filter = EnvFilter::from_default_env();
    let colours = io::stderr().is_terminal();
    let origin: fn(&mut Writer<'_>) -> fmt::Result =
        |to| Origin::present().map_or(Ok(()), |origin| write!(to, "{origin}"));
    let builder = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_timer(origin)
        .with_ansi(colours)
        .with_writer(io::stderr);

    // The subscriber would report a failed write with a message, and panic if that fails, too. Such
    // a panic in the middle of a run would be taken for one of the system under test.
    let builder = builder.log_internal_errors(false);

    // A replay runs its plan several times, and judges repeat the commands. Only the nodes of the
    // traced run speak.
    let once = dynamic_filter_fn(move |about, _| match Origin::present() {
        Some(_) => !is_replay || logs::are_kept(),
        None => about.target().starts_with("squall"),
    });
    // If there is a subscriber already, it stays.
    let _ = builder.finish().with(once).try_init();
}
