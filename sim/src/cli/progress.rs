//! The progress of a long command, on standard error: a bar on a terminal, elsewhere a line from
//! time to time.

use std::io::{self, IsTerminal as _};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use indicatif::{ProgressBar, ProgressStyle};

use super::run::wall;

/// The shortest time between two lines. Later it is a quarter of the time that has passed, so that
/// a long run prints few lines.
const LINE_NS: u64 = 5_000_000_000;

/// The progress of a command towards a number.
pub(super) struct Progress {
    /// The bar. Any thread may move it.
    pub bar: ProgressBar,
    is_terminal: bool,
    began_ns: u64,
    next_line_ns: AtomicU64,
}

impl Progress {
    /// `template` is the format of the bar on a terminal.
    pub fn new(length: u64, template: &str) -> Self {
        let bar = ProgressBar::new(length);
        if let Ok(style) = ProgressStyle::with_template(template) {
            bar.set_style(style);
        }
        bar.enable_steady_tick(Duration::from_millis(200));
        let began_ns = wall();
        Self {
            bar,
            is_terminal: io::stderr().is_terminal(),
            began_ns,
            next_line_ns: AtomicU64::new(began_ns + LINE_NS),
        }
    }

    /// Prints a line if standard error is not a terminal and the last line is long enough ago.
    pub fn tick(&self, line: impl FnOnce() -> String) {
        let now_ns = wall();
        if !self.is_terminal && now_ns >= self.next_line_ns.load(Ordering::Relaxed) {
            let passed_ns = now_ns - self.began_ns;
            eprintln!("{} after {} s", line(), passed_ns / 1_000_000_000);
            self.next_line_ns.store(now_ns + LINE_NS.max(passed_ns / 4), Ordering::Relaxed);
        }
    }

    /// Prints a line beside the bar.
    pub fn say(&self, line: &str) {
        self.bar.suspend(|| eprintln!("{line}"));
    }
}
