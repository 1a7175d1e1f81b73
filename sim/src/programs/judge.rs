//! Judges what programs print and how they end. Not here: their operations (`history`), and their progress (`system`).

use core::net::SocketAddrV4;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::Path;
use std::sync::{Mutex, PoisonError};

use squall_checkers::violation::{Evidence, Property, Violation};
use squall_core::system::{Judging, Sight};
use squall_core::world::{DropReason, Observer, WorldEvent};
use squall_linux::{Exit, Machine, Order, Report, Segment, request_in};
use squall_raft::observation::RoleKind;
use squall_raft::process::{DiskOp, Label as _};
use squall_raft::types::NodeId;

use super::history::{self, History};
use super::system::Programs;
use crate::cli::{UNSUPPORTED, USAGE};
use crate::scenario::Event;

/// The lines of a process that a failure repeats, and the most characters of each.
const LAST_LINES: usize = 6;
const LINE_MAX: usize = 300;

const MARKS_MAX: usize = 1_000;

/// A client may die of a closed connection, or of its own timeout.
const SIGPIPE: i32 = 13;
const SIGALRM: i32 = 14;

/// A server that waits for nothing but its disk counts as recovered after so many operations.
const RECOVERY_OPERATIONS_MAX: u64 = 12;

/// A node, and the number of a process on it. That of a server is 0.
type Who = (u64, u8);

#[derive(Clone)]
pub(super) struct Judge {
    pub sight: Sight,
    programs: Programs,
    pub history: History,
    processes: BTreeMap<Who, Process>,
    /// The nodes without power. All others refuse segments while their server is down.
    dark: BTreeSet<NodeId>,
    /// Work for the hooks: such refusals, and the clients that have ended, each with its failures in a row.
    pub refusals: Vec<(NodeId, NodeId, Segment)>,
    pub ended_clients: Vec<(u8, u32)>,
    /// By client: its ends since its last success.
    failures: BTreeMap<u8, u32>,
    /// The last sign of progress other than an operation, and whether such signs are expected.
    pub progress_ns: u64,
    pub expects_progress: bool,
    /// The last client that has failed, and the addresses of the servers. They may explain a lack of progress.
    pub last_failure: Option<String>,
    pub listeners: BTreeSet<SocketAddrV4>,
    last_term: u64,
}

#[derive(Clone, Default)]
struct Process {
    /// The number of its first event.
    start: u64,
    lines: VecDeque<Evidence>,
    disk_operations: u64,
    is_up: bool,
    /// True if it was asked to stop.
    may_end: bool,
    /// The place of a panic whose message follows in the next line.
    panic: Option<String>,
}

impl Judge {
    pub fn new(programs: Programs, sight: Sight) -> Self {
        let (history, processes, dark, refusals, ended_clients, last_failure, listeners) = Default::default();
        let expects_progress = programs.spec.options.model.is_some();
        Self {
            sight,
            programs,
            history,
            processes,
            dark,
            refusals,
            ended_clients,
            progress_ns: 0,
            expects_progress,
            last_failure,
            listeners,
            last_term: 0,
            failures: BTreeMap::new(),
        }
    }

    fn process(&mut self, who: Who) -> &mut Process {
        self.processes.entry(who).or_default()
    }

    fn name(&self, (node, client): Who) -> String {
        match client {
            0 => format!("{} on n{node}", self.programs.spec.server(node).name()),
            _ => format!("{} as client {client}", self.programs.spec.client(client).name()),
        }
    }

    fn fail(&mut self, who: Who, check: &str, property: Property, what: &str) {
        let violation = Violation::new(property, format!("{} {what}", self.name(who))).because(self.process(who).lines.clone());
        self.sight.found_by(check, Some(violation));
    }

    /// Ends the run, and then the command, without a verdict.
    fn refuse(&mut self, who: Who, code: u8, what: &str) {
        self.programs.notes().refusal.get_or_insert((code, format!("{} {what}", self.name(who))));
        self.fail(who, "support", Property::GaveUp, what);
    }

    /// Returns whether a server has a reason to give up.
    fn is_excused(&self, (node, _): Who) -> bool {
        self.sight.has_disk_failed(node)
    }

    fn came_up(&mut self, node: u64) {
        if !std::mem::replace(&mut self.process((node, 0)).is_up, true) {
            self.sight.came_up(node, 0);
        }
    }

    fn printed(&mut self, who: Who, line: &str, at_ns: u64, event: u64) {
        let short = &line[..line.floor_char_boundary(LINE_MAX)];
        let printed = Evidence { event, at_ns, node: who.0, what: short.to_owned() };
        let process = self.processes.entry(who).or_default();
        process.start = if process.start == 0 { event } else { process.start };
        if let Some(fields) = history::event_in(line) {
            if line.contains("\"ok\"") {
                self.failures.remove(&who.1);
            }
            let added = match self.programs.spec.options.model {
                Some(_) => fields.and_then(|fields| self.history.add(process.start, fields, printed)),
                None => Err("--model, by which such operations are judged".to_owned()),
            };
            return added.unwrap_or_else(|expected| self.refuse(who, USAGE, &format!("prints {short}; expected {expected}")));
        }
        process.lines.drain(..process.lines.len().saturating_sub(LAST_LINES - 1));
        process.lines.push_back(printed);
        if let Some(place) = process.panic.take() {
            self.fail(who, "panics", Property::Panic, &format!("panics at {place} {short}"));
        } else if let Some(request) = request_in(line) {
            self.obey(who, request, at_ns);
        } else if self.programs.spec.options.fail_text.iter().any(|text| line.contains(text)) {
            self.fail(who, "output", Property::StateMachineSafety, &format!("prints: {short}"));
        } else if line.starts_with("thread '") && !self.is_excused(who) {
            self.process(who).panic = line.split_once(" panicked at ").map(|(_, place)| place.to_owned());
        }
    }

    fn obey(&mut self, who: Who, request: &str, at_ns: u64) {
        match request.split_once(' ').unwrap_or((request, "")) {
            ("fail" | "fail:", why) => self.fail(who, "output", Property::StateMachineSafety, &format!("fails: {why}")),
            ("progress", _) => (self.progress_ns, self.expects_progress) = (at_ns, true),
            ("mark", name) => match kept(name) {
                Some(name) => {
                    self.programs.notes().marks.insert(name.to_owned());
                    self.sight.happened_with(Event::Mark, name, who.0);
                }
                None => self.refuse(who, USAGE, &format!("prints the mark {name}; expected at most {MARKS_MAX} different names")),
            },
            // Its machine reports the role.
            ("leader" | "follower", _) if who.1 == 0 => {}
            _ => self.refuse(
                who,
                USAGE,
                &format!("prints `squall: {request}`; expected fail, mark, progress, or at a node leader or follower"),
            ),
        }
    }

    fn ended(&mut self, who: Who, exit: &Exit, missed: &[String], at_ns: u64) {
        let (is_client, may_end) = (who.1 > 0, self.process(who).may_end || self.is_excused(who));
        let mut what =
            self.process(who).lines.back().map_or_else(|| exit.to_string(), |last| format!("{exit} after: {}", last.what));
        let of_user = missed.iter().map(|path| path.strip_prefix("/srv/").unwrap_or(path));
        if let Some(path) = of_user
            .filter(|path| !["/proc/", "/sys/", "/etc/"].iter().any(|it| path.starts_with(it)))
            .find(|path| Path::new(path).is_file())
        {
            what += &format!("\n  its disk lacks {path}; `--file {path}` puts it there");
        }
        let options = &self.programs.spec.options;
        match exit {
            Exit::Unsupported(what) => self.refuse(who, UNSUPPORTED, what),
            _ if may_end => {}
            Exit::Code(0) if is_client || options.client.is_empty() => (self.progress_ns, self.expects_progress) = (at_ns, true),
            Exit::Code(_) | Exit::Signal(SIGPIPE | SIGALRM) if is_client => {
                (self.last_failure, self.expects_progress) = (Some(format!("{} {what}", self.name(who))), true);
            }
            Exit::Code(code) if options.may_exit.contains(code) => self.last_failure = Some(format!("{} {what}", self.name(who))),
            _ => self.fail(who, "exits", Property::Panic, &what),
        }
        self.processes.remove(&who);
        let failures = self.failures.entry(who.1).or_default();
        *failures = if *exit == Exit::Code(0) { 0 } else { *failures + 1 };
        self.ended_clients.extend(is_client.then_some((who.1, *failures)));
    }
}

/// The name of a mark for as long as this process lives, unless there are too many.
fn kept(name: &str) -> Option<&'static str> {
    static NAMES: Mutex<BTreeSet<&str>> = Mutex::new(BTreeSet::new());
    let mut names = NAMES.lock().unwrap_or_else(PoisonError::into_inner);
    if !names.contains(name) && names.len() < MARKS_MAX {
        names.insert(name.to_owned().leak());
    }
    names.get(name).copied()
}

impl Judging<Machine> for Judge {
    fn sight(&self) -> &Sight {
        &self.sight
    }

    fn sight_mut(&mut self) -> &mut Sight {
        &mut self.sight
    }
}

impl Observer<Machine> for Judge {
    fn event(&mut self, at_ns: u64, number: u64, event: WorldEvent<'_, Machine>) {
        match event {
            WorldEvent::Observed { node: NodeId(node), observation } => match observation {
                Report::Line(process, line) => self.printed((node, *process), line, at_ns, number),
                Report::Ended(process, exit, missed) => self.ended((node, *process), exit, missed, at_ns),
                Report::Listens(_, address) => _ = self.listeners.insert(*address),
                Report::Idle => self.came_up(node),
                Report::Role(role, term) => {
                    // Without terms, the latest claim wins.
                    self.last_term =
                        if *term == 0 { self.last_term.saturating_add((*role == RoleKind::Leader).into()) } else { *term };
                    self.came_up(node);
                    self.sight.became(node, self.last_term, *role);
                }
            },
            WorldEvent::Booted { node, .. } => {
                self.dark.remove(&node);
                self.processes.remove(&(node.0, 0));
            }
            WorldEvent::PowerLost { node, .. } => _ = self.dark.insert(node),
            WorldEvent::RequestDelivered { to, request: Order::Stop, .. } => self.process((to.0, 0)).may_end = true,
            WorldEvent::RequestDelivered { to, request: Order::Start(client, _), .. } => {
                drop(self.processes.remove(&(to.0, *client)))
            }
            WorldEvent::Dropped { from, to, message, why: DropReason::Down, .. } if !self.dark.contains(&to) => {
                self.refusals.extend(message.refusal().map(|reset| (to, from, reset)));
            }
            WorldEvent::Sent { from, message, .. } if message.label().kind == "data" => self.sight.happened(Event::Sent, from.0),
            WorldEvent::Delivered { to, message, .. } if message.label().kind == "data" => {
                self.sight.happened(Event::Received, to.0)
            }
            WorldEvent::DiskDone { node: NodeId(node), what, .. } => {
                if matches!(what, DiskOp::Write { .. } | DiskOp::WriteSync { .. }) {
                    self.sight.happened(Event::Append, node);
                }
                self.process((node, 0)).disk_operations += 1;
                if self.process((node, 0)).disk_operations == RECOVERY_OPERATIONS_MAX {
                    self.came_up(node);
                }
            }
            _ => {}
        }
        self.sight.event(at_ns, &event);
    }
}
