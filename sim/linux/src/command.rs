//! A program's start and its end, the addresses and folders that it finds, and its requests to the
//! storm.

use core::net::Ipv4Addr;
use std::fmt;

use nix::sys::signal::Signal;

/// The working folder at the start.
pub const HOME: &str = "/srv";

/// All that decides a program's start.
#[derive(Clone, Debug, Default)]
pub struct Command {
    /// The absolute path of the executable.
    pub path: String,
    /// The arguments, beginning with its name.
    pub arguments: Vec<String>,
    /// Variables as `NAME=VALUE`. They override the usual ones.
    pub environment: Vec<String>,
    /// Real files and folders that it may read, beside those of the system.
    pub shared: Vec<String>,
}

/// The end of a process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Exit {
    /// It has exited.
    Code(u8),
    /// A signal has ended it.
    Signal(i32),
    /// It cannot be simulated. The text completes the sentence "The program ...".
    Unsupported(String),
}

impl fmt::Display for Exit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Code(code) => write!(f, "exits with code {code}"),
            Self::Signal(number) => write!(
                f,
                "dies of {}",
                Signal::try_from(*number).map_or("a signal", Signal::as_str)
            ),
            Self::Unsupported(what) => f.write_str(what),
        }
    }
}

/// The address of a node. It is one of loopback, because careful servers listen on no other without
/// TLS.
#[must_use]
pub const fn address_of(node: u64) -> Ipv4Addr {
    Ipv4Addr::new(127, 1, 0, node as u8)
}

/// The host name of a node.
#[must_use]
pub fn name_of(node: u64) -> String {
    format!("node{node}")
}

/// The folders of a new disk, each with a slash at its end.
pub fn first_folders() -> impl Iterator<Item = String> {
    [&HOME[1..], "dev/shm", "etc", "run", "tmp", "var/lib", "var/log", "var/run", "var/tmp"]
        .into_iter()
        .map(|it| format!("/{it}/"))
}

/// The words after `squall:` in a printed line. A logger may put its own before them.
#[must_use]
pub fn request_in(line: &str) -> Option<&str> {
    let (before, request) = line.split_once("squall:")?;
    let is_known = ["fail", "mark", "progress", "leader", "follower"]
        .contains(&request.split([' ', ':']).nth(1).unwrap_or_default());
    (before.is_empty() || is_known).then(|| request.trim())
}
