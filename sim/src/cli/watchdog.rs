//! A separate process that outlives a campaign. If the campaign ends without a message, the witness
//! names the seeds that were running.
//!
//! A crash, a lack of memory or a kill signal can end a campaign in this way. The witness reads one
//! line for each run that begins or ends, and one at the end of the campaign.

use std::io::{self, BufRead as _, Write as _};
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, Stdio};
use std::sync::{Mutex, PoisonError};

/// The hidden command that starts the witness.
pub(super) const COMMAND: &str = "witness";

/// The campaign's connection to the witness. Without effect if the process could not be started.
pub(super) struct Watchdog;

/// A process has one campaign.
static CHILD: Mutex<Option<Child>> = Mutex::new(None);

impl Watchdog {
    pub fn call() -> Self {
        let started = std::env::current_exe().and_then(|squall| {
            // A process group of its own, so that Ctrl-C does not reach the witness.
            Command::new(squall)
                .args(&super::program::program().prefix)
                .arg(COMMAND)
                .stdin(Stdio::piped())
                .stdout(Stdio::null())
                .process_group(0)
                .spawn()
        });
        *CHILD.lock().unwrap_or_else(PoisonError::into_inner) = started.ok();
        Self
    }

    /// Reports that a run has begun. `command` is the command that repeats it.
    pub fn began(&self, command: &str) {
        self.tell(&format!("+{command}\n"));
    }

    /// Reports that a run has ended.
    pub fn ended(&self, command: &str) {
        self.tell(&format!("-{command}\n"));
    }

    fn tell(&self, line: &str) {
        if let Some(pipe) = CHILD
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .as_mut()
            .and_then(|child| child.stdin.as_mut())
        {
            let _ = pipe.write_all(line.as_bytes());
        }
    }

    /// Ends the witness without a message, because the campaign reports everything itself.
    pub fn dismiss(&self) {
        self.tell(".\n");
        if let Some(mut child) = CHILD.lock().unwrap_or_else(PoisonError::into_inner).take() {
            drop(child.stdin.take());
            let _ = child.wait();
        }
    }
}

/// Runs the witness. If its input ends without the campaign's last line, it names the runs that had
/// not ended.
pub(super) fn watchdog() -> u8 {
    let mut running: Vec<String> = Vec::new();
    for line in io::stdin().lock().lines().map_while(Result::ok) {
        match (line.strip_prefix('+'), line.strip_prefix('-')) {
            (Some(command), _) => running.push(command.to_owned()),
            (_, Some(command)) => running.retain(|other| other != command),
            _ => return 0,
        }
    }
    if !running.is_empty() {
        eprintln!("squall was ended from outside, or crashed, while this ran:");
    }
    for command in running {
        eprintln!("  again: {command}");
    }
    0
}
