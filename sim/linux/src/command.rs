//! A program's start and its end, the addresses and folders that it finds, and its requests to the
//! storm.

use core::net::Ipv4Addr;
use std::collections::BTreeMap;
use std::fmt;

use nix::sys::signal::Signal;

use crate::tracer::{Executable, Guest, Launch, Masks, explain};

const ENVIRONMENT: [&str; 8] = [
    "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
    "HOME=/srv",
    "USER=squall",
    "LANG=C.UTF-8",
    "TERM=dumb",
    "NO_COLOR=1",
    // With more processors, Go waits for other threads in loops without calls.
    "GOMAXPROCS=1",
    // OpenSSL and its forks would take randomness from RDRAND and RDSEED, which cannot be trapped.
    "OPENSSL_ia32cap=~0x4000000000000000:~0x40000",
];

/// The real files that each program may read: libraries, interpreters, time zones and certificates
/// of CAs.
const SYSTEM: [&str; 11] = [
    "/usr",
    "/lib",
    "/lib64",
    "/bin",
    "/sbin",
    "/nix/store",
    "/etc/ld.so.cache",
    "/etc/ssl/certs",
    "/etc/alternatives",
    "/etc/services",
    "/etc/protocols",
];

/// Debian keeps a part of each Java there, with its version after this.
const JAVA: &str = "/etc/java-";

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

impl Command {
    /// Checks that this machine can trace it.
    ///
    /// # Errors
    /// The rest of the sentence "The program ...".
    pub fn probe(&self) -> Result<(), String> {
        Guest::start(&self.launch(), 0, [0; 2]).map(drop).map_err(explain)
    }

    pub(crate) fn launch(&self) -> Launch {
        let variables = ENVIRONMENT.into_iter().chain(self.environment.iter().map(String::as_str));
        let variables =
            BTreeMap::from_iter(variables.map(|it| (it.split('=').next(), it.to_owned())));
        Launch {
            executable: Executable::Real(self.path.clone()),
            arguments: self.arguments.clone(),
            environment: variables.into_values().collect(),
            masks: Masks::default(),
        }
    }

    fn shared_paths(&self) -> impl Iterator<Item = &str> {
        SYSTEM.into_iter().chain(self.shared.iter().map(|path| path.trim_end_matches('/')))
    }

    /// Returns whether it may read a real path, which is absolute and has no dots.
    pub(crate) fn shares(&self, path: &str) -> bool {
        let mut rests = self.shared_paths().filter_map(|shared| path.strip_prefix(shared));
        path.starts_with(JAVA) || rests.any(|rest| rest.is_empty() || rest.starts_with('/'))
    }

    /// The folders of its new disk, each with a slash at its end. They include those on the way to
    /// its shared files.
    #[must_use]
    pub fn first_folders(&self) -> Vec<String> {
        let usual =
            [HOME, "/dev/shm", "/run", "/tmp", "/var/lib", "/var/log", "/var/run", "/var/tmp"];
        let above = self.shared_paths().filter_map(|path| Some(path.rsplit_once('/')?.0));
        let above = above.filter(|folder| !folder.contains("/..") && !self.shares(folder));
        usual.into_iter().chain(above).map(|folder| format!("{folder}/")).collect()
    }
}

/// The interpreter that the first bytes of a script name, and its argument if it has one.
#[must_use]
pub fn interpreter_in(head: &[u8]) -> Option<Vec<String>> {
    let line = head.strip_prefix(b"#!")?.split(|byte| *byte == b'\n').next()?;
    let (line, blanks) = (crate::text::from_bytes(line), [' ', '\t']);
    Some(
        line.trim_matches(blanks)
            .splitn(2, blanks)
            .map(|it| it.trim_matches(blanks).to_owned())
            .collect(),
    )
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

pub(crate) const fn address_of_client(client: u8) -> Ipv4Addr {
    Ipv4Addr::new(127, 1, 1, client)
}

/// The host name of a node.
#[must_use]
pub fn name_of(node: u64) -> String {
    format!("node{node}")
}

/// The words after `squall:` in a printed line. A logger may put its own before them.
#[must_use]
pub fn request_in(line: &str) -> Option<&str> {
    let (before, request) = line.split_once("squall:")?;
    let is_known = ["fail", "mark", "progress", "leader", "follower"]
        .contains(&request.split([' ', ':']).nth(1).unwrap_or_default());
    (before.is_empty() || is_known).then(|| request.trim())
}
