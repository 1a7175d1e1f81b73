//! The requests of a run to a machine, and its reports, with their words and their hashes.

use core::net::SocketAddrV4;
use std::fmt;

use squall_core::system::{Described, Gist, View};
use squall_raft::observation::RoleKind;
use squall_raft::process::{HashEncode, Sink};
use squall_raft::types::LocalTime;

use crate::machine::SERVER;
use crate::{Command, Exit, Machine, Remains, Segment};

/// A request of the run.
#[derive(Clone, Debug)]
pub enum Request {
    /// Start this client, in place of its present process.
    Start(u8, Command),
    /// Pause this client for this many nanoseconds.
    Pause(u8, u64),
    /// Send SIGTERM or SIGINT to the server.
    Stop,
    /// Move the wall clock by this many nanoseconds.
    StepClock(i64),
    /// Reset the connections with a node.
    Reset(u64),
}

/// Something that a server or a client has done. The number of a server is 0.
#[derive(Clone, Debug)]
pub enum Report {
    /// It has printed a line. A process other than its first one is named.
    Line(u8, Option<String>, String),
    /// A server says that it leads in a term, or that it follows.
    Role(RoleKind, u64),
    /// It listens on an address.
    Listens(u8, SocketAddrV4),
    /// An optional call has failed as on an older kernel.
    Declined(u8, String),
    /// A sentence about a `fork` or an `exec`.
    Child(u8, String),
    /// A process with this name has ended, which is not its first one.
    ChildEnded(u8, String, Exit),
    /// A server has broken Maelstrom's protocol. The text follows its name.
    Misuse(String),
    /// A server has read its disk, as far as one can tell: it waits for something else.
    Idle,
    /// Its first process has ended.
    Ended(u8, Box<Ending>),
}

/// The end of a server or a client.
#[derive(Clone, Debug)]
pub struct Ending {
    /// The end of its first process.
    pub exit: Exit,
    /// The last paths that it did not find.
    pub missed: Vec<String>,
    /// The processes that have ended with it.
    pub children: Vec<String>,
    /// The rest of a server's machine. The world forgets a node that halts, so the run keeps it.
    pub remains: Remains,
}

impl From<Exit> for Ending {
    fn from(exit: Exit) -> Self {
        Self { exit, missed: Vec::new(), children: Vec::new(), remains: Remains::default() }
    }
}

/// The words between a node's name and a verb.
fn subject(number: u8) -> String {
    if number == SERVER { String::new() } else { format!("client {number} ") }
}

impl Described for Machine {
    fn message(segment: &Segment) -> impl fmt::Display {
        segment
    }

    fn request(request: &Request) -> impl fmt::Display {
        match request {
            Request::Start(number, _) => format!("start client {number}"),
            Request::Pause(number, ns) => {
                format!("pause client {number} for {} ms", ns / 1_000_000)
            }
            Request::Stop => "stop the program by a signal".to_owned(),
            Request::StepClock(by_ns) => format!("move the wall clock by {} ms", by_ns / 1_000_000),
            Request::Reset(with) => format!("reset the connections with n{with}"),
        }
    }

    fn reply(request: &Request) -> impl fmt::Display {
        Self::request(request)
    }

    fn observation(report: &Report) -> impl fmt::Display {
        match report {
            Report::Line(number, process, line) => {
                let process = process.as_ref().map(|name| format!("{name} ")).unwrap_or_default();
                format!(
                    "{}{process}prints: {}",
                    subject(*number),
                    line.replace(char::is_control, " ")
                )
            }
            Report::Declined(number, call) => {
                format!("{}calls {call}, which fails as on an older kernel", subject(*number))
            }
            Report::Child(number, what) => subject(*number) + &what.replace(char::is_control, " "),
            Report::ChildEnded(number, name, exit) => format!("{}{name} {exit}", subject(*number)),
            Report::Role(role, 0) => format!("is {role}"),
            Report::Role(role, term) => format!("is {role} of term {term}"),
            Report::Listens(number, address) => format!("{}listens on {address}", subject(*number)),
            Report::Misuse(what) => what.replace(char::is_control, " "),
            Report::Idle => "waits for the first time".to_owned(),
            Report::Ended(number, ending) => format!("{}{}", subject(*number), ending.exit),
        }
    }

    fn gist(report: &Report) -> Gist {
        match report {
            Report::Role(role, term) => Gist::Role(*role, *term),
            Report::Idle => Gist::Recovered(0, (0, 0)),
            // A story has the operations in other words, except that a client gives one up.
            Report::Line(.., line)
                if line.contains("\"type\"")
                    && !line.contains("\"info\"")
                    && line.contains("\"f\"") =>
            {
                Gist::Routine
            }
            Report::Declined(..) => Gist::Routine,
            Report::Line(..) | Report::Child(..) | Report::ChildEnded(..) => Gist::Printed,
            _ => Gist::Rare,
        }
    }

    fn payload_bytes(segment: &Segment) -> u64 {
        segment.bytes.len() as u64
    }

    fn view(&self, _: Option<LocalTime>) -> Option<View> {
        let lines = Vec::from_iter(
            self.describe().into_iter().map(|(number, line)| subject(number) + &line),
        );
        Some(View { fields: [("threads", lines.clone())].into_iter().collect(), lines })
    }
}

/// Without the command, whose path differs between machines.
impl HashEncode for Request {
    fn encode<S: Sink>(&self, sink: &mut S) {
        sink.bytes(Machine::request(self).to_string().as_bytes());
    }
}

impl HashEncode for Report {
    fn encode<S: Sink>(&self, sink: &mut S) {
        match self {
            Self::Line(.., line) => sink.bytes(line.as_bytes()),
            _ => sink.bytes(Machine::observation(self).to_string().as_bytes()),
        }
    }
}
