//! A node of the world that runs programs: either one server on the world's disk, or all clients.
//!
//! Each client has a kernel and an address of its own, and a disk that takes no time and never
//! fails.

use std::cell::RefCell;
use std::collections::BTreeMap;

use nix::libc::{SIGINT, SIGKILL, SIGTERM};
use squall_core::disk::mount::{DATA_BYTES_MAX, Listing, Note};
use squall_core::disk::{Disk, Stamp};
use squall_entropy::v1::mix;
use squall_raft::observation::RoleKind;
use squall_raft::process::{Boot, Effect, Effects, Input, OpId, Process};
use squall_raft::types::LocalTime;

use crate::command::address_of_client;
use crate::kernel::{Kernel, NEVER, Output, SECOND, Segment, Start};
use crate::maelstrom::{Caller, Streams, Workload};
use crate::{Command, Ending, Exit, Remains, Report, Request, address_of, name_of, request_in};

/// A server that was asked to stop is killed after this time.
const GRACE_NS: u64 = 3 * SECOND;

/// The number of a server among the kernels of its node. Clients count from 1.
pub(crate) const SERVER: u8 = 0;

/// The settings of one boot.
#[derive(Clone, Default)]
pub struct Config {
    /// The number of this node. The machine of the clients follows the servers.
    pub node: u64,
    /// The number of servers.
    pub nodes: u64,
    /// The server, if this node has one.
    pub command: Option<Command>,
    /// Its files.
    pub listing: Listing,
    /// All else that its last start has left.
    pub remains: Remains,
    /// The disk with which each client begins.
    pub disk: Disk,
    /// The wall time, since 1970.
    pub wall_ns: u64,
    /// The time for which threads may be stalled.
    pub stormy_ns: u64,
    /// A line with this text says that its server leads.
    pub leader_text: Option<String>,
    /// Set if the servers speak Maelstrom's protocol.
    pub workload: Option<Workload>,
}

/// A machine.
pub struct Machine {
    config: Config,
    boot: Boot,
    /// The kernels' clock at the boot. The world's clock begins anew at each one, and that of Linux
    /// only after a power loss.
    origin_ns: u64,
    /// Each with its deadline. A look at the world only lends them, and a kill must take them.
    kernels: RefCell<BTreeMap<u8, (Kernel, u64)>>,
    clients: BTreeMap<u8, Client>,
    /// With a workload of Maelstrom: the streams of its server, or its clients.
    streams: Option<Streams>,
    callers: BTreeMap<u8, Caller>,
    was_idle: bool,
    kills_at_ns: u64,
}

#[derive(Default)]
struct Client {
    disk: Disk,
    starts: u64,
    /// While it has no kernel.
    remains: Remains,
}

impl Clone for Machine {
    fn clone(&self) -> Self {
        unreachable!("a branch of a run with programs repeats its past")
    }
}

/// The end of a program whose disk has passed its bound.
#[must_use]
pub fn too_much_data() -> Exit {
    Exit::Unsupported(format!("has more than {} GiB of data on its disk", DATA_BYTES_MAX >> 30))
}

impl Client {
    fn deadline_ns(&self) -> u64 {
        self.remains.now_ns().zip(self.remains.wait_ns()).map_or(NEVER, |(now, wait)| now + wait)
    }
}

/// Carries out an operation at once, and those that follow it in its turn.
pub(crate) fn serve_disk(disk: &mut Disk, kernel: &mut Kernel, first: Output) {
    kernel.notes.drain(..).for_each(|note| disk.take_note(note));
    let mut next = Some(first);
    while let Some(Output::Disk(seq, what)) = next {
        kernel.disk_done(seq, disk.execute(&what, Stamp::default()));
        next = kernel.outputs.pop();
    }
}

impl Machine {
    const fn clock_ns(&self, now: LocalTime) -> u64 {
        now.0 - self.boot.now.0 + self.origin_ns
    }

    /// Ends the processes of a server, just before the world ends its node.
    #[must_use]
    pub fn kill(&self, now: LocalTime) -> Option<Remains> {
        let (mut kernel, _) = self.kernels.borrow_mut().remove(&SERVER)?;
        kernel.now_ns = self.clock_ns(now);
        Some(kernel.into_remains())
    }

    /// The notes for a server's disk, perhaps with all stores through mappings.
    #[must_use]
    pub fn take_notes(&self, with_all_stores: bool) -> Vec<Note> {
        let mut kernels = self.kernels.borrow_mut();
        let Some((kernel, _)) = kernels.get_mut(&SERVER) else { return Vec::new() };
        if with_all_stores {
            kernel.collect_all_stores();
        }
        std::mem::take(&mut kernel.notes)
    }

    /// Stops all processes for a debugger. Returns for each the number of its client, its name
    /// unless it is the first one, and its real id. The run cannot continue.
    #[must_use]
    pub fn release(&self) -> Vec<(u8, Option<String>, i32)> {
        let mut all = Vec::new();
        for (number, (kernel, _)) in self.kernels.borrow_mut().iter_mut() {
            all.extend(
                kernel.release_processes().into_iter().map(|(name, pid)| (*number, name, pid)),
            );
        }
        all
    }

    /// A line about each process, with the number of its client.
    pub(crate) fn describe(&self) -> Vec<(u8, String)> {
        let kernels = self.kernels.borrow();
        kernels
            .iter()
            .flat_map(|(number, (it, _))| std::iter::repeat(*number).zip(it.describe()))
            .collect()
    }

    fn start(&mut self, number: u8, command: Command, now_ns: u64, out: &mut Effects<Self>) {
        let (config, elapsed_ns) = (&mut self.config, now_ns - self.origin_ns);
        let (host, address, listing, remains, starts) = if number == SERVER {
            let listing = std::mem::take(&mut config.listing);
            (name_of(config.node), address_of(config.node), listing, &mut config.remains, 0)
        } else {
            let new = || Client { disk: config.disk.clone(), ..Client::default() };
            let Client { disk, starts, remains } = self.clients.entry(number).or_insert_with(new);
            *starts += 1;
            (format!("client{number}"), address_of_client(number), disk.listing(), remains, *starts)
        };

        let start = Start {
            host,
            address,
            nodes: config.nodes,
            entropy: mix(self.boot.entropy, number.into(), starts, 0, 0),
            now_ns,
            wall_ns: config.wall_ns + elapsed_ns,
            stormy_ns: config.stormy_ns.saturating_sub(elapsed_ns),
            listing,
            remains: std::mem::take(remains),
        };
        match Kernel::new(command, start) {
            Ok(mut kernel) => {
                self.streams =
                    config.workload.map(|_| Streams::open(&mut kernel, config.node, config.nodes));
                self.kernels.get_mut().insert(number, (kernel, now_ns));
            }
            Err(exit) => out.observe(Report::Ended(number, Box::new(exit.into()))),
        }
    }

    fn send(&self, segments: impl IntoIterator<Item = Segment>, out: &mut Effects<Self>) {
        for message in segments {
            out.push(Effect::Send { to: message.node(self.config.nodes), message });
        }
    }

    /// Ends the processes of a server or a client. Without an exit, that is not reported.
    fn end(&mut self, number: u8, now_ns: u64, exit: Option<Exit>, out: &mut Effects<Self>) {
        let Some((mut kernel, _)) = self.kernels.get_mut().remove(&number) else { return };
        kernel.now_ns = now_ns;
        let (missed, children, mut remains) =
            (kernel.missed_paths(), kernel.children(), kernel.into_remains());
        self.send(remains.advance(0, None), out);
        let exit = remains.refusal.take().or(exit);
        if let Some(client) = self.clients.get_mut(&number) {
            remains.notes.drain(..).for_each(|note| client.disk.take_note(note));
            client.remains = std::mem::take(&mut remains);
        }

        if let Some(exit) = exit {
            out.observe(Report::Ended(number, Ending { exit, missed, children, remains }.into()));
        }
        if number == SERVER {
            out.push(Effect::Halt { reason: "its program has ended" });
        }
    }

    /// Gives a kernel an input, and lets it run.
    fn run(
        &mut self,
        number: u8,
        now_ns: u64,
        out: &mut Effects<Self>,
        input: &mut dyn FnMut(&mut Kernel),
    ) {
        let (mut kernels, mut exit) = (self.kernels.borrow_mut(), None);
        let Some((kernel, deadline_ns)) = kernels.get_mut(&number) else { return };
        kernel.now_ns = now_ns;
        input(kernel);
        kernel.run();
        for output in std::mem::take(&mut kernel.outputs) {
            match output {
                Output::Send(segment) => self.send([segment], out),
                Output::Disk(seq, what) => match self.clients.get_mut(&number) {
                    Some(client) => {
                        serve_disk(&mut client.disk, kernel, Output::Disk(seq, what));
                        exit = client.disk.is_too_large().then(too_much_data);
                    }
                    None => {
                        out.push(Effect::Disk { op: OpId { boot: self.boot.number, seq }, what })
                    }
                },
                Output::Line(process, line) => {
                    let role = self.role_in(&line).filter(|_| number == SERVER);
                    // A page takes a later report of the recovery for the end of that role.
                    self.was_idle |= role.is_some();
                    out.observe(Report::Line(number, process, line));
                    role.into_iter().for_each(|report| out.observe(report));
                }
                Output::Message(line) => {
                    match self.streams.as_mut().map_or(Ok(None), |it| it.printed(kernel, line)) {
                        Ok(message) => self.send(message, out),
                        Err(report) => out.observe(*report),
                    }
                }
                Output::Listens(address) => out.observe(Report::Listens(number, address)),
                Output::Declined(call) => out.observe(Report::Declined(number, call)),
                Output::Child(what) => out.observe(Report::Child(number, what)),
                Output::ChildEnded(name, exit) => {
                    out.observe(Report::ChildEnded(number, name, exit))
                }
                Output::Exit(its) => exit = Some(its),
            }
        }

        // A client's next step after its disk takes a moment, so that time passes.
        *deadline_ns = kernel.deadline_ns().max(now_ns + 10_000);
        if exit.is_some() {
            drop(kernels);
            self.end(number, now_ns, exit, out);
        } else if number == SERVER && !self.was_idle && kernel.is_idle() {
            self.was_idle = true;
            out.observe(Report::Idle);
        }
    }

    /// Lets time pass for a server or a client, which perhaps gets a segment.
    fn advance(
        &mut self,
        number: u8,
        now_ns: u64,
        segment: Option<&Segment>,
        out: &mut Effects<Self>,
    ) {
        if let Some(caller) = self.callers.get_mut(&number) {
            let acted = match segment {
                Some(answer) => caller.receive(answer, now_ns).map(|line| (line, None)),
                None => Some(caller.act(now_ns)),
            };
            let Some((line, request)) = acted else { return };
            out.observe(Report::Line(number, None, line));
            return self.send(request, out);
        }
        if let Some((streams, message)) =
            self.streams.as_mut().zip(segment.filter(|it| it.message_type.is_some()))
        {
            self.kernels.get_mut().values_mut().for_each(|(it, _)| streams.deliver(it, message));
            return self.run(number, now_ns, out, &mut |_| {});
        }

        match self.clients.get_mut(&number).and_then(|it| Some((it.remains.now_ns()?, it))) {
            Some((last_ns, ended)) => {
                let segments = ended.remains.advance(now_ns - last_ns, segment);
                self.send(segments, out);
            }
            None => self.run(number, now_ns, out, &mut |kernel| {
                segment.into_iter().for_each(|segment| kernel.take_segment(segment));
            }),
        }
    }

    /// The first deadline, and the number of its client.
    fn next_due(&self) -> Option<(u64, u8)> {
        let of_ended = self.clients.iter().map(|(number, client)| (client.deadline_ns(), *number));
        self.kernels
            .borrow()
            .iter()
            .map(|(number, (_, at_ns))| (*at_ns, *number))
            .chain(of_ended)
            .chain(self.callers.iter().map(|(number, caller)| (caller.due_ns, *number)))
            .min()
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
            Request::Start(number, _) if let Some(workload) = self.config.workload => {
                let last = self.callers.remove(&number);
                let new = Caller::new(
                    workload,
                    number,
                    self.config.nodes,
                    [self.boot.entropy, now_ns],
                    last,
                );
                self.callers.insert(number, new);
            }
            Request::Pause(number, ns) => self.run(number, now_ns, out, &mut |it| it.pause(ns)),
            Request::Start(number, command) => {
                self.end(number, now_ns, None, out);
                self.start(number, command, now_ns, out);
            }
            Request::Stop => {
                let signal = if self.boot.entropy.is_multiple_of(2) { SIGTERM } else { SIGINT };
                self.kills_at_ns = self.kills_at_ns.min(now_ns + GRACE_NS);
                self.run(SERVER, now_ns, out, &mut |kernel| kernel.signal_first(signal));
            }
            Request::StepClock(by_ns) => {
                self.run(SERVER, now_ns, out, &mut |kernel| kernel.step_wall_clock(by_ns))
            }
            Request::Reset(with) => self
                .run(SERVER, now_ns, out, &mut |kernel| kernel.reset_connections(address_of(with))),
        }
    }
}

impl Process for Machine {
    type Config = Config;
    type Message = Segment;
    type Request = Request;
    /// No request is answered.
    type Reply = Request;
    type Observation = Report;

    fn boot(mut config: Config, boot: Boot, out: &mut Effects<Self>) -> Self {
        let (command, origin_ns) =
            (config.command.take(), config.remains.now_ns().unwrap_or(boot.now.0));
        let (kernels, clients, streams, callers) = Default::default();
        let mut machine = Self {
            config,
            boot,
            origin_ns,
            kernels,
            clients,
            streams,
            callers,
            was_idle: false,
            kills_at_ns: NEVER,
        };
        if let Some(command) = command {
            machine.start(SERVER, command, origin_ns, out);
        }
        machine
    }

    fn handle(&mut self, now: LocalTime, input: Input<Self>, out: &mut Effects<Self>) {
        let now_ns = self.clock_ns(now);
        match input {
            Input::Timer if self.kills_at_ns <= now_ns => {
                self.end(SERVER, now_ns, Some(Exit::Signal(SIGKILL)), out)
            }
            Input::Timer => {
                if let Some((_, number)) = self.next_due() {
                    self.advance(number, now_ns, None, out);
                }
            }
            Input::Message { message, .. } => {
                self.advance(message.client().unwrap_or(SERVER), now_ns, Some(&message), out);
            }
            Input::DiskDone { op, result } => {
                self.run(SERVER, now_ns, out, &mut |kernel| {
                    kernel.disk_done(op.seq, result.clone())
                });
            }
            Input::Request { request, .. } => self.execute(request, now_ns, out),
            Input::Requests(requests) => {
                requests.into_iter().for_each(|(_, request)| self.execute(request, now_ns, out));
            }
        }
    }

    fn deadline(&self) -> Option<LocalTime> {
        let first_ns = self.next_due().map_or(NEVER, |(at_ns, _)| at_ns).min(self.kills_at_ns);
        (first_ns < NEVER)
            .then(|| LocalTime((first_ns - self.origin_ns).saturating_add(self.boot.now.0)))
    }
}
