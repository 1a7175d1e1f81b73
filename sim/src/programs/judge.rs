//! Judges what programs print and how they end. Not here: their operations (`history`), and their
//! progress (`system`).

use core::net::SocketAddrV4;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::Path;
use std::sync::{Mutex, PoisonError};

use squall_checkers::violation::{Evidence, Property, Violation};
use squall_core::fault_model::Excuse;
use squall_core::system::{Described as _, Judging, Sight};
use squall_core::world::{DropReason, Observer, WorldEvent};
use squall_linux::{Ending, Exit, Machine, Report, Request, request_in};
use squall_raft::observation::RoleKind;
use squall_raft::process::DiskOp;
use squall_raft::types::NodeId;

use super::clients::{ClientRecords, LastWords};
use super::history::{self, History};
use super::hosts::Chore;
use super::system::Programs;
use super::uncaught::{self, Uncaught, without_colours};
use crate::cli::{UNSUPPORTED, USAGE};
use crate::scenario::Event;

/// The lines of a process that a failure repeats, and the most characters of each.
pub(super) const LAST_LINES: usize = 6;
const LINE_MAX: usize = 300;

const MARKS_MAX: usize = 1_000;

/// A client may die of a closed connection, or of its own timeout.
const SIGPIPE: i32 = 13;
const SIGALRM: i32 = 14;

const SIGABRT: i32 = 6;

/// SIGBUS, SIGFPE and SIGSEGV. No program ends itself with these on purpose.
const CRASHES: [i32; 3] = [7, 8, 11];

/// A shell exits with these codes if it cannot start a command. If that dies of a signal, it exits
/// with the second number plus the signal.
const NOT_STARTED: [u8; 2] = [126, 127];
const SIGNALLED: i32 = 128;

/// A server that waits for nothing but its disk counts as recovered after this many operations.
const RECOVERY_OPERATIONS_MAX: u64 = 12;

/// A node, and the number of a client on it. That of a server is 0.
type Who = (u64, u8);

#[derive(Clone)]
pub(super) struct Judge {
    pub sight: Sight,
    programs: Programs,
    pub history: History,
    processes: BTreeMap<Who, Process>,
    /// Work for the hooks. The clients that have ended come with their failures in a row.
    pub chores: Vec<(NodeId, Chore)>,
    pub ended_clients: Vec<(u8, u32)>,
    pub clients: ClientRecords,
    /// The last sign of progress other than an operation, and whether such signs are expected.
    pub progress_ns: u64,
    pub expects_progress: bool,
    /// The first such sign or answer, and whether it came before the first fault.
    pub first_success_ns: Option<u64>,
    pub was_warm: Option<bool>,
    /// The number of those signs.
    pub signs: u64,
    /// True once a program has printed `squall: progress`.
    pub reports_progress: bool,
    /// The classes of excused exceptions that are no errors of a connection.
    pub unusual_errors: BTreeSet<String>,
    /// The ends of children that may hide a mistake, although only their parents judge them.
    pub child_ends: BTreeSet<String>,
    /// The optional calls that have failed.
    pub declined: BTreeSet<String>,
    /// The last client that has failed, and the addresses of the servers. They may explain a lack
    /// of progress.
    pub last_failure: Option<LastWords>,
    pub listeners: BTreeSet<SocketAddrV4>,
    last_term: u64,
    /// By printed term: the first claim to lead it.
    pub leaders: BTreeMap<u64, Evidence>,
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
    reader: uncaught::Reader,
    /// The last uncaught error that was excused.
    error: Option<Uncaught>,
    /// The last child that has crashed or aborted, with its signal.
    crashed_child: Option<(String, i32)>,
}

impl Judge {
    pub fn new(programs: Programs, sight: Sight) -> Self {
        let (history, processes, declined, chores, ended_clients, last_failure, listeners) =
            Default::default();
        let expects_progress = programs.spec.options.model.is_some();
        Self {
            sight,
            programs,
            history,
            processes,
            declined,
            chores,
            ended_clients,
            progress_ns: 0,
            expects_progress,
            last_failure,
            listeners,
            last_term: 0,
            clients: ClientRecords::default(),
            signs: 0,
            first_success_ns: None,
            was_warm: None,
            reports_progress: false,
            unusual_errors: BTreeSet::new(),
            leaders: BTreeMap::new(),
            child_ends: BTreeSet::new(),
        }
    }

    fn process(&mut self, who: Who) -> &mut Process {
        self.processes.entry(who).or_default()
    }

    fn name(&self, (node, client): Who) -> String {
        match client {
            0 => format!("{} on n{node}", self.programs.spec.server(node).name),
            _ => format!("{} as client {client}", self.programs.spec.client(client).name),
        }
    }

    fn fail(&mut self, who: Who, check: &str, property: Property, what: &str) {
        let violation = Violation::new(property, format!("{} {what}", self.name(who)))
            .because(self.process(who).lines.clone());
        self.sight.found_by(check, Some(violation));
    }

    /// Ends the run, and then the command, without a verdict.
    fn refuse(&mut self, who: Who, code: u8, what: &str) {
        self.programs.notes().refusal.get_or_insert((code, format!("{} {what}", self.name(who))));
        self.fail(who, "support", Property::GaveUp, what);
    }

    /// Ends the command at something that the simulated Linux lacks.
    pub fn cannot_simulate(&mut self, who: Who, exit: &Exit) {
        let lines =
            self.process(who).lines.iter().map(|line| format!("\n  it printed: {}", line.what));
        let (lines, advice) =
            (String::from_iter(lines), "use a setting of the program that avoids it");
        self.refuse(
            who,
            UNSUPPORTED,
            &format!("{exit}{lines}\n  next: {advice}; sim/docs/linux.md has all limits"),
        );
    }

    /// The last lines of the first server and the first client, which may explain why nothing
    /// works.
    pub fn last_lines(&self) -> Vec<Evidence> {
        let first = |is_client: bool| {
            self.processes.iter().find(|((_, client), process)| {
                (*client > 0) == is_client && !process.lines.is_empty()
            })
        };
        [false, true]
            .into_iter()
            .filter_map(first)
            .flat_map(|(_, process)| process.lines.clone())
            .collect()
    }

    fn came_up(&mut self, node: u64) {
        if !std::mem::replace(&mut self.process((node, 0)).is_up, true) {
            self.sight.came_up(node, 0);
        }
    }

    fn printed(&mut self, who: Who, line: &str, at_ns: u64, event: u64) {
        let line = &*without_colours(line);
        let short = &line[..line.floor_char_boundary(LINE_MAX)];
        let printed = Evidence { event, at_ns, node: who.0, what: short.to_owned() };
        let process = self.processes.entry(who).or_default();
        process.start = if process.start == 0 { event } else { process.start };

        // A server may log the requests of its clients, and `squall: fail` may quote an operation.
        let (options, request) = (&self.programs.spec.options, request_in(line));
        let may_be_operation =
            line.starts_with('{') || request.is_none() && (who.1 > 0 || options.client.is_empty());
        if let Some(fields) = may_be_operation.then(|| history::event_in(line)).flatten() {
            let client = if who.1 > 0 { who.1.into() } else { who.0 };
            self.clients.printed_operation(who.1);
            if fields
                .as_ref()
                .is_ok_and(|fields| fields.get("type").is_some_and(|kind| kind == "ok"))
            {
                self.first_success_ns.get_or_insert(at_ns);
                if who.1 > 0 {
                    self.clients.succeeded(who.1, at_ns);
                }
            }
            let added = match options.model {
                Some(_) => fields
                    .and_then(|fields| self.history.add((client, process.start), fields, printed)),
                None => Err("--model, by which such operations are judged".to_owned()),
            };
            return added.unwrap_or_else(|expected| {
                self.refuse(who, USAGE, &format!("prints {short}; expected {expected}"))
            });
        }

        process.lines.drain(..process.lines.len().saturating_sub(LAST_LINES - 1));
        process.lines.push_back(printed);
        let is_failure = options.fail_text.iter().any(|text| line.contains(text));
        if let Some(error) = process.reader.printed(short, at_ns) {
            self.judge_error(who, error);
        }
        if let Some(request) = request {
            self.execute(who, request, at_ns);
        } else if is_failure {
            self.fail(who, "output", Property::StateMachineSafety, &format!("prints: {short}"));
        }
    }

    fn judge_error(&mut self, who @ (node, client): Who, error: Uncaught) {
        let excuse = match client {
            _ if error.is_memory_fault() => None,
            0 => self.sight.has_disk_failed(node).then_some(Excuse::HaltAfterDiskFault),
            _ => (!error.is_assertion()).then_some(Excuse::ClientError),
        };
        match excuse {
            Some(excuse) => _ = self.sight.excuses.grant(excuse, true),
            None => self.fail(who, "panics", Property::Panic, &error.words()),
        }
        self.process(who).error = Some(error);
    }

    fn progressed(&mut self, at_ns: u64) {
        self.first_success_ns.get_or_insert(at_ns);
        (self.progress_ns, self.expects_progress, self.signs) = (at_ns, true, self.signs + 1);
    }

    fn claimed_term(&mut self, node: u64, term: u64, at_ns: u64, event: u64) {
        let claim =
            Evidence { event, at_ns, node, what: format!("n{node} is leader of term {term}") };
        let first = self.leaders.entry(term).or_insert_with(|| claim.clone());
        if first.node != node {
            let found =
                format!("n{} and n{node} have both printed that they lead term {term}", first.node);
            self.sight.found_by(
                "leaders",
                Some(
                    Violation::new(Property::ElectionSafety, found).because([first.clone(), claim]),
                ),
            );
        }
    }

    fn execute(&mut self, who: Who, request: &str, at_ns: u64) {
        let (word, rest) = request.split_once(' ').unwrap_or((request, ""));
        self.reports_progress |= word == "progress";
        if word == "progress" && who.1 > 0 {
            self.clients.succeeded(who.1, at_ns);
        }

        // A client that only sends has no other answer.
        self.clients.has_answer |= word == "progress" && self.clients.has_reached_node;

        match (word, rest) {
            ("fail" | "fail:", why) => {
                self.fail(who, "output", Property::StateMachineSafety, &format!("fails: {why}"))
            }
            ("progress", _) => self.progressed(at_ns),
            ("mark", name) => match kept(name) {
                Some(name) => {
                    self.programs.notes().marks.insert(name.to_owned());
                    self.sight.happened_with(Event::Mark, name, who.0);
                }
                None => self.refuse(
                    who,
                    USAGE,
                    &format!(
                        "prints the mark {name}; expected at most {MARKS_MAX} different names"
                    ),
                ),
            },
            // Its machine reports the role.
            ("leader" | "follower", _) if who.1 == 0 => {}
            _ => self.refuse(
                who,
                USAGE,
                &format!(
                    "prints `squall: {request}`; expected fail, mark, progress, or at a node \
                     leader or follower"
                ),
            ),
        }
    }

    fn child_ended(&mut self, who: Who, name: &str, exit: &Exit) {
        match *exit {
            Exit::Signal(signal) if signal == SIGABRT || CRASHES.contains(&signal) => {
                self.process(who).crashed_child = Some((name.to_owned(), signal));
                self.child_ends.insert(format!("{} {exit}", without_id(name)));
            }
            Exit::Code(code) if NOT_STARTED.contains(&code) => {
                self.child_ends.insert(format!("{} cannot start a command", without_id(name)));
            }
            _ => {}
        }
    }

    fn ended(&mut self, who @ (node, client): Who, ending: &Ending, at_ns: u64) {
        let Ending { exit, missed, children, .. } = ending;
        // A script that passes its child's crash on is judged as that child.
        let passes_on =
            |signal: i32| matches!(*exit, Exit::Code(it) if i32::from(it) == SIGNALLED + signal);
        let (subject, exit) = match self.process(who).crashed_child.take() {
            Some((child, signal)) if passes_on(signal) => {
                (format!("ends with {}, which ", without_id(&child)), &Exit::Signal(signal))
            }
            _ => (String::new(), exit),
        };

        let may_end = self.process(who).may_end;
        let error = if let Exit::Code(code) = exit {
            self.process(who).reader.exited(*code, at_ns)
        } else {
            None
        };
        let what = match (
            error.as_ref().or(self.process(who).error.as_ref()).map(Uncaught::words),
            self.process(who).lines.back(),
        ) {
            (Some(error), _) => format!("{error}, and {exit}"),
            (None, Some(last)) => format!("{exit} after: {}", last.what),
            (None, None) => exit.to_string(),
        };
        let last_error = error
            .as_ref()
            .or(self.processes[&who].error.as_ref())
            .filter(|error| client > 0 && !error.is_assertion());
        self.unusual_errors.extend(last_error.and_then(Uncaught::unusual_class).map(str::to_owned));
        let what = subject + &what + &hint_at_files(missed) + &hint_at_children(exit, children);

        let has_crashed = matches!(exit, Exit::Signal(signal) if CRASHES.contains(signal))
            || error.as_ref().is_some_and(Uncaught::is_memory_fault);
        let (has_panicked, options) =
            (self.process(who).error.is_some(), &self.programs.spec.options);
        let excuse = match exit {
            Exit::Unsupported(_) => return self.cannot_simulate(who, exit),
            _ if has_crashed => Err(()),
            _ if may_end => Ok((error.is_some() || *exit == Exit::Signal(SIGABRT))
                .then_some(Excuse::FailedShutdown)),
            _ if client == 0 && self.sight.has_disk_failed(node) => {
                Ok(Some(Excuse::HaltAfterDiskFault))
            }
            // A server that was started in the background has not done its work.
            Exit::Code(0) if options.client.is_empty() && !children.is_empty() => {
                let cut_off =
                    |name: &String| format!("{} ends with the first process", without_id(name));
                self.child_ends.extend(children.iter().map(cut_off));
                Ok(None)
            }
            Exit::Code(0) if self.clients.lacks_response(client) => Ok(Some(Excuse::ClientError)),
            Exit::Code(0) if client > 0 || options.client.is_empty() => {
                if options.model.is_none() {
                    self.clients.served(client, at_ns);
                }
                self.progressed(at_ns);
                Ok(None)
            }
            _ if error.is_some_and(|error| client == 0 || error.is_assertion()) => Err(()),
            Exit::Code(_) | Exit::Signal(SIGPIPE | SIGALRM) if client > 0 => {
                Ok(Some(Excuse::ClientError))
            }
            // It was built with `panic = "abort"`.
            Exit::Signal(SIGABRT) if client > 0 && has_panicked => Ok(Some(Excuse::ClientError)),
            Exit::Code(code) if options.may_exit.contains(code) => Ok(Some(Excuse::AllowedExit)),
            _ => Err(()),
        };
        let Ok(excuse) = excuse else { return self.fail(who, "exits", Property::Panic, &what) };

        let lines = self.processes.remove(&who).unwrap_or_default().lines;
        let failure = excuse.map(|_| (format!("{} {what}", self.name(who)), lines.into()));
        excuse.into_iter().for_each(|excuse| _ = self.sight.excuses.grant(excuse, true));
        if matches!(excuse, Some(Excuse::ClientError | Excuse::AllowedExit)) {
            self.last_failure.clone_from(&failure);
        }
        if client > 0 {
            self.expects_progress = true;
            self.ended_clients.push((client, self.clients.ended(client, failure)));
        }
    }
}

/// Names a file of the user that a process has looked for in vain.
pub(super) fn hint_at_files(missed: &[String]) -> String {
    let of_user = missed.iter().map(|path| path.strip_prefix("/srv/").unwrap_or(path));
    let mut of_user =
        of_user.filter(|path| !["/proc/", "/sys/", "/etc/"].iter().any(|it| path.starts_with(it)));
    let path = of_user.find(|path| Path::new(path).is_file());
    path.map(|path| format!("\n  its disk lacks {path}; `--file {path}` puts it there"))
        .unwrap_or_default()
}

fn without_id(process: &str) -> &str {
    process.rsplit_once('[').map_or(process, |(name, _)| name)
}

fn hint_at_children(exit: &Exit, children: &[String]) -> String {
    let child = children.first().filter(|_| *exit == Exit::Code(0));
    let hint = "ends with it; keep a server in the foreground, or end a script with `wait $!`";
    child.map(|child| format!("\n  {child} {hint}")).unwrap_or_default()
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
        if let WorldEvent::Sent { message, to, .. } = event
            && message.is_from_client()
        {
            self.clients.asked_ns.insert(to.0, at_ns);
        }
        if let WorldEvent::Delivered { message, from, .. } = event
            && Machine::payload_bytes(message) > 0
        {
            self.clients.has_reached_node |= message.is_from_client();
            message
                .client()
                .into_iter()
                .for_each(|client| self.clients.received(client, from.0, at_ns));
        }

        match event {
            WorldEvent::Observed { node: NodeId(node), observation } => match observation {
                Report::Line(client, _, line) => self.printed((node, *client), line, at_ns, number),
                Report::Ended(client, ending) => {
                    if *client == 0 {
                        self.chores
                            .push((NodeId(node), Chore::Exited(ending.remains.clone().into())));
                    }
                    self.ended((node, *client), ending, at_ns);
                }
                Report::Declined(_, call) => _ = self.declined.insert(call.clone()),
                Report::Child(..) => {}
                Report::Misuse(what) => self.refuse((node, 0), USAGE, what),
                Report::ChildEnded(client, name, exit) => {
                    self.child_ended((node, *client), name, exit)
                }
                Report::Listens(_, address) => _ = self.listeners.insert(*address),
                Report::Idle => self.came_up(node),
                Report::Role(role, term) => {
                    if *term > 0 {
                        self.claimed_term(node, *term, at_ns, number);
                    }
                    // Without terms, the latest claim wins.
                    self.last_term = if *term == 0 {
                        self.last_term.saturating_add((*role == RoleKind::Leader).into())
                    } else {
                        *term
                    };
                    self.came_up(node);
                    self.sight.became(node, self.last_term, *role);
                }
            },
            WorldEvent::Booted { node, .. } => drop(self.processes.remove(&(node.0, 0))),
            WorldEvent::DiskStarted { node, .. } => self.chores.push((node, Chore::Disk)),
            WorldEvent::RequestDelivered { to, request: Request::Stop, .. } => {
                self.process((to.0, 0)).may_end = true
            }
            WorldEvent::RequestDelivered { to, request: Request::Start(client, _), .. } => {
                drop(self.processes.remove(&(to.0, *client)))
            }
            WorldEvent::Dropped { to, message, why: DropReason::Down, .. } => {
                self.chores.push((to, Chore::Segment(message.clone())));
            }
            WorldEvent::Sent { from, message, .. } if Machine::payload_bytes(message) > 0 => {
                self.sight.happened(Event::Sent, from.0)
            }
            WorldEvent::Delivered { to, message, .. } if Machine::payload_bytes(message) > 0 => {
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
