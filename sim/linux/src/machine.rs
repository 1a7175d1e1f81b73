//! A node of the world that runs programs: either one server on the world's disk, or all clients.
//!
//! Each client has an address of its own, and a disk that takes no time and never fails.

use core::net::{Ipv4Addr, SocketAddrV4};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt;

use nix::libc::{SIGINT, SIGKILL, SIGTERM};
use squall_core::disk::{Disk, Stamp};
use squall_core::system::{Described, Gist, View};
use squall_entropy::v1::mix;
use squall_raft::observation::RoleKind;
use squall_raft::process::{
    Boot, Effect, Effects, FileName, HashEncode, Input, OpId, Process, Sink,
};
use squall_raft::types::{LocalTime, NodeId};

use crate::kernel::{Kernel, NEVER, Output, SECOND, Segment, Start};
use crate::{Command, Exit, address_of, name_of, request_in};

/// A server that was asked to stop is killed after this time.
const GRACE_NS: u64 = 3 * SECOND;

/// The number of a server among the processes of its machine. Clients count from 1.
const SERVER: u8 = 0;

/// The settings of one boot.
#[derive(Clone, Default)]
pub struct Config {
    /// The number of this node. The machine of the clients follows the servers.
    pub node: u64,
    /// The number of servers.
    pub nodes: u64,
    /// The server, if this node has one.
    pub command: Option<Command>,
    /// Its files: see [`Disk::inodes`].
    pub listing: Vec<(FileName, usize, u64)>,
    /// The disk with which each client begins.
    pub disk: Disk,
    /// The wall time, since 1970.
    pub wall_ns: u64,
    /// The time for which threads may be stalled.
    pub stormy_ns: u64,
    /// A line with this text says that its server leads.
    pub leader_text: Option<String>,
}

/// A request of the run.
#[derive(Clone, Debug)]
pub enum Request {
    /// Start this client, in place of its present process.
    Start(u8, Command),
    /// Send SIGTERM or SIGINT to the server.
    Stop,
    /// Move the wall clock by this many nanoseconds.
    StepClock(i64),
    /// Reset the connections with a node.
    Reset(u64),
}

/// Something that a process has done. Its number is 0 for a server.
#[derive(Clone, Debug)]
pub enum Report {
    /// It has printed a line.
    Line(u8, String),
    /// A server says that it leads in a term, or that it follows.
    Role(RoleKind, u64),
    /// It listens on an address.
    Listens(u8, SocketAddrV4),
    /// A server has read its disk, as far as one can tell: it waits for something else.
    Idle,
    /// It has ended. The paths are the last ones that it did not find.
    Ended(u8, Exit, Vec<String>),
}

/// A machine.
pub struct Machine {
    config: Config,
    boot: Boot,
    /// Each with its deadline. A look at the world only lends them, and a debugger must take them.
    processes: RefCell<BTreeMap<u8, (Kernel, u64)>>,
    /// The disk of each client, and the number of its starts.
    clients: BTreeMap<u8, (Disk, u64)>,
    was_idle: bool,
    kills_at_ns: u64,
}

impl Clone for Machine {
    fn clone(&self) -> Self {
        unreachable!("a branch of a run with programs repeats its past")
    }
}

impl Machine {
    /// The node and the process that have an address.
    const fn route(&self, segment: &Segment) -> (NodeId, u8) {
        match segment.to.ip().octets() {
            [127, 1, 0, node] if node as u64 <= self.config.nodes => (NodeId(node as u64), SERVER),
            [127, 1, 1, client] => (NodeId(self.config.nodes + 1), client),
            _ => (NodeId(0), SERVER),
        }
    }

    /// The segments that the machine sends if its server is killed now.
    #[must_use]
    pub fn farewells(&self) -> Vec<(NodeId, Segment)> {
        self.processes
            .borrow()
            .values()
            .flat_map(|(kernel, _)| kernel.farewells())
            .map(|it| (self.route(&it).0, it))
            .collect()
    }

    /// Stops all processes for a debugger. Returns the number of each, with its real process id.
    /// The run cannot continue.
    #[must_use]
    pub fn release(&self) -> Vec<(u8, i32)> {
        self.processes
            .borrow_mut()
            .iter_mut()
            .filter_map(|(number, (kernel, _))| Some((*number, kernel.release()?)))
            .collect()
    }

    fn start(&mut self, number: u8, command: Command, now_ns: u64, out: &mut Effects<Self>) {
        let (config, elapsed_ns) = (&self.config, now_ns - self.boot.now.0);
        let (host, address, listing, starts) = if number == SERVER {
            (name_of(config.node), address_of(config.node), config.listing.clone(), 0)
        } else {
            let (disk, starts) =
                self.clients.entry(number).or_insert_with(|| (config.disk.clone(), 0));
            *starts += 1;
            (format!("client{number}"), Ipv4Addr::new(127, 1, 1, number), disk.inodes(), *starts)
        };

        let (wall_ns, stormy_ns) =
            (config.wall_ns + elapsed_ns, config.stormy_ns.saturating_sub(elapsed_ns));
        let entropy = mix(self.boot.entropy, number.into(), starts, 0, 0);
        match Kernel::new(
            command,
            Start {
                host,
                address,
                nodes: config.nodes,
                entropy,
                now_ns,
                wall_ns,
                stormy_ns,
                listing,
            },
        ) {
            Ok(kernel) => drop(self.processes.get_mut().insert(number, (kernel, now_ns))),
            Err(exit) => out.observe(Report::Ended(number, exit, Vec::new())),
        }
    }

    /// Gives a process an input, and lets it run. Returns false if there is no such process.
    fn run(
        &mut self,
        number: u8,
        now_ns: u64,
        out: &mut Effects<Self>,
        input: &mut dyn FnMut(&mut Kernel),
    ) -> bool {
        let mut processes = self.processes.borrow_mut();
        let Some((kernel, deadline_ns)) = processes.get_mut(&number) else { return false };
        kernel.now_ns = now_ns;
        input(kernel);
        kernel.run();
        for output in std::mem::take(&mut kernel.outputs) {
            match output {
                Output::Send(message) => {
                    out.push(Effect::Send { to: self.route(&message).0, message })
                }
                Output::Disk(seq, what) => match self.clients.get_mut(&number) {
                    Some((disk, _)) => {
                        let mut next = Some(Output::Disk(seq, what));
                        while let Some(Output::Disk(seq, what)) = next {
                            kernel.disk_done(seq, disk.execute(&what, Stamp::default()));
                            next = kernel.outputs.pop();
                        }
                    }
                    None => {
                        out.push(Effect::Disk { op: OpId { boot: self.boot.number, seq }, what })
                    }
                },
                Output::Line(line) => {
                    let role = self.role_in(&line).filter(|_| number == SERVER);
                    // A page takes a later report of the recovery for the end of that role.
                    self.was_idle |= role.is_some();
                    [Report::Line(number, line)]
                        .into_iter()
                        .chain(role)
                        .for_each(|report| out.observe(report));
                }
                Output::Listens(address) => out.observe(Report::Listens(number, address)),
                Output::Exit(exit) => {
                    out.observe(Report::Ended(number, exit, kernel.missed_paths()));
                    if number == SERVER {
                        out.push(Effect::Halt { reason: "its program has ended" });
                    }
                    return processes.remove(&number).is_some();
                }
            }
        }

        // A client's next step after its disk takes a moment, so that time passes.
        *deadline_ns = kernel.deadline_ns().max(now_ns + 10_000);
        if number == SERVER && !self.was_idle && kernel.is_idle() {
            self.was_idle = true;
            out.observe(Report::Idle);
        }
        true
    }

    /// The role that a line claims.
    fn role_in(&self, line: &str) -> Option<Report> {
        let is_named = self.config.leader_text.as_ref().is_some_and(|text| line.contains(text));
        let request = request_in(line).unwrap_or_default();
        let term = request.strip_prefix("leader").or(is_named.then_some(""));
        // A logger may print `term=7`, or put a quote after the number.
        let number = |rest: &str| {
            let rest = rest.trim().trim_start_matches("term").trim_start_matches([' ', '=']);
            rest.split([' ', '"', ',', '\x1b']).next().unwrap_or_default().parse()
        };
        match term.map(number) {
            Some(term) => Some(Report::Role(RoleKind::Leader, term.unwrap_or(0))),
            None => (request == "follower").then_some(Report::Role(RoleKind::Follower, 0)),
        }
    }

    fn execute(&mut self, request: Request, now_ns: u64, out: &mut Effects<Self>) {
        match request {
            Request::Start(number, command) => {
                let farewells = self
                    .processes
                    .get_mut()
                    .remove(&number)
                    .map(|(kernel, _)| kernel.farewells())
                    .unwrap_or_default();
                farewells.into_iter().for_each(|message| {
                    out.push(Effect::Send { to: self.route(&message).0, message })
                });
                self.start(number, command, now_ns, out);
            }
            Request::Stop => {
                let signal = if self.boot.entropy.is_multiple_of(2) { SIGTERM } else { SIGINT };
                self.kills_at_ns = self.kills_at_ns.min(now_ns + GRACE_NS);
                self.run(SERVER, now_ns, out, &mut |kernel| kernel.signal(None, signal));
            }
            Request::StepClock(by_ns) => {
                _ = self.run(SERVER, now_ns, out, &mut |kernel| kernel.step_wall_clock(by_ns))
            }
            Request::Reset(with) => {
                _ = self.run(SERVER, now_ns, out, &mut |kernel| {
                    kernel.reset_connections(address_of(with))
                })
            }
        }
    }
}

impl Process for Machine {
    type Config = Config;
    type Message = Segment;
    type Request = Request;
    /// No order is answered.
    type Reply = Request;
    type Observation = Report;

    fn boot(mut config: Config, boot: Boot, out: &mut Effects<Self>) -> Self {
        let command = config.command.take();
        let mut machine = Self {
            config,
            boot,
            processes: RefCell::default(),
            clients: BTreeMap::new(),
            was_idle: false,
            kills_at_ns: NEVER,
        };
        if let Some(command) = command {
            machine.start(SERVER, command, boot.now.0, out);
        }
        machine
    }

    fn handle(
        &mut self,
        LocalTime(now_ns): LocalTime,
        input: Input<Self>,
        out: &mut Effects<Self>,
    ) {
        match input {
            Input::Timer if self.kills_at_ns <= now_ns => {
                _ = self.run(SERVER, now_ns, out, &mut |kernel| kernel.signal(None, SIGKILL))
            }
            Input::Timer => {
                let due = self
                    .processes
                    .get_mut()
                    .iter()
                    .find(|(_, (_, deadline_ns))| *deadline_ns <= now_ns);
                if let Some((&number, _)) = due {
                    self.run(number, now_ns, out, &mut |_| {});
                }
            }
            Input::Message { from, message } => {
                if !self.run(self.route(&message).1, now_ns, out, &mut |kernel| {
                    kernel.take_segment(&message)
                }) && let Some(message) = message.refusal()
                {
                    out.push(Effect::Send { to: from, message });
                }
            }
            Input::DiskDone { op, result } => {
                _ = self.run(SERVER, now_ns, out, &mut |kernel| {
                    kernel.disk_done(op.seq, result.clone())
                })
            }
            Input::Request { request, .. } => self.execute(request, now_ns, out),
            Input::Requests(orders) => {
                orders.into_iter().for_each(|(_, request)| self.execute(request, now_ns, out))
            }
        }
    }

    fn deadline(&self) -> Option<LocalTime> {
        let first_ns = self
            .processes
            .borrow()
            .values()
            .fold(self.kills_at_ns, |first, (_, deadline_ns)| first.min(*deadline_ns));
        (first_ns < NEVER).then_some(LocalTime(first_ns))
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
            Report::Line(number, line) => {
                format!("{}prints: {}", subject(*number), line.replace(char::is_control, " "))
            }
            Report::Role(role, 0) => format!("is {role}"),
            Report::Role(role, term) => format!("is {role} of term {term}"),
            Report::Listens(number, address) => format!("{}listens on {address}", subject(*number)),
            Report::Idle => "waits for the first time".to_owned(),
            Report::Ended(number, exit, _) => format!("{}{exit}", subject(*number)),
        }
    }

    fn gist(report: &Report) -> Gist {
        match report {
            Report::Role(role, term) => Gist::Role(*role, *term),
            Report::Idle => Gist::Recovered(0, (0, 0)),
            // A story has the operations in other words, except that a client gives one up.
            Report::Line(_, line)
                if line.contains("\"type\"")
                    && !line.contains("\"info\"")
                    && line.contains("\"f\"") =>
            {
                Gist::Routine
            }
            Report::Line(..) => Gist::Printed,
            _ => Gist::Rare,
        }
    }

    fn payload_bytes(segment: &Segment) -> u64 {
        segment.bytes.len() as u64
    }

    fn view(&self, _: Option<LocalTime>) -> Option<View> {
        let lines = Vec::from_iter(
            self.processes
                .borrow()
                .iter()
                .map(|(number, (kernel, _))| subject(*number) + &kernel.describe()),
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
            Self::Line(_, line) => sink.bytes(line.as_bytes()),
            _ => sink.bytes(Machine::observation(self).to_string().as_bytes()),
        }
    }
}
