//! The simulated kernel of one machine: its files, its network, its open objects and its processes.
//!
//! A [`Process`] has its memory, its descriptors, its signals and its limits. All else belongs to
//! the machine. Each call is answered for the *current* thread and its process. A call does what
//! Linux may do, is *declined* as by an older kernel, or ends the run.
//!
//! Not here: ptrace ([`crate::tracer`]). Read next: `scheduler`, and `calls`, the table of all
//! calls.

mod calls;
mod descriptors;
mod exec;
mod files;
mod identity;
mod memory;
mod names;
mod net;
mod pipes;
mod polling;
mod processes;
mod remains;
mod scheduler;
mod signals;
mod streams;
mod system_v;
mod terminal;
mod threads;
mod time;

use core::net::{Ipv4Addr, SocketAddrV4};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use nix::errno::Errno;
use squall_core::disk::mount::{Listing, Note};
use squall_entropy::{Entropy, Owner, Stream};
use squall_raft::process::DiskOp;

use self::descriptors::{Id, Objects};
use self::files::Files;
use self::memory::Space;
use self::net::Network;
pub use self::net::Segment;
use self::processes::{ChildEvent, Process, ProcessId};
pub use self::remains::Remains;
use self::scheduler::{Scheduler, Thread};
use self::terminal::Terminal;
use crate::tracer::{Guest, ThreadId, explain};
use crate::{Command, Exit};

pub(crate) const MS: u64 = 1_000_000;
pub(crate) const SECOND: u64 = 1_000 * MS;
pub(crate) const NEVER: u64 = u64::MAX;

/// All that a machine starts with, beside its command.
pub(crate) struct Start {
    pub host: String,
    pub address: Ipv4Addr,
    pub nodes: u64,
    pub entropy: u64,
    pub now_ns: u64,
    pub wall_ns: u64,
    /// The time for which threads may be stalled.
    pub stormy_ns: u64,
    pub listing: Listing,
    pub remains: Remains,
}

/// Something that leaves the machine.
pub(crate) enum Output {
    Send(Segment),
    Disk(u64, DiskOp),
    /// A printed line, with the name of its process unless that is the first one.
    Line(Option<String>, String),
    /// A line of the standard output, if the standard input is open.
    Message(String),
    Listens(SocketAddrV4),
    /// An optional call has failed for the first time.
    Declined(String),
    /// A sentence about a `fork` or an `exec`.
    Child(String),
    ChildEnded(String, Exit),
    /// The first process has ended, or any process cannot be simulated.
    Exit(Exit),
}

/// The reason why a call has no plain result.
enum Break {
    Error(Errno),
    /// An optional call fails. The text follows its name.
    Declined(Errno, String),
    /// The thread waits, at most until this time.
    Wait(Wait, u64),
    /// The process ends.
    Exit(Exit),
}

type Answer<T = u64> = Result<T, Break>;

impl From<Errno> for Break {
    fn from(error: Errno) -> Self {
        if error == Errno::ESRCH { Self::Exit(error.into()) } else { Self::Error(error) }
    }
}

impl From<Exit> for Break {
    fn from(exit: Exit) -> Self {
        Self::Exit(exit)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Wait {
    /// Any change of an open object or of a child.
    Change,
    Time,
    Disk,
    /// The futex, the set of bits, and the place in the queue.
    Futex((Space, u64), u32, u64),
    Signals(u64),
    /// The `exec` or the end of a child of `vfork`.
    Child(ProcessId),
    /// The thread has ended, or was replaced.
    Nothing,
}

#[derive(Clone, Copy, Default)]
struct Call {
    number: i64,
    arguments: [u64; 6],
    began_ns: u64,
    /// The progress of earlier tries, such as the bytes that they have written.
    done: u64,
    /// How often a write was halved, because the disk had no room for it.
    halvings: u32,
    /// Once it has waited: its descriptor, and the object that this had then. Another thread's
    /// `close` or `dup2` changes nothing for it.
    held: Option<(u32, Id)>,
    /// The signals that are blocked while it waits, in place of its thread's.
    mask: Option<u64>,
}

pub(crate) struct Kernel {
    command: Command,
    host: String,
    pub now_ns: u64,
    /// The wall clock minus the monotonic one.
    wall_offset_ns: u64,
    processes: BTreeMap<ProcessId, Process>,
    /// The ends and stops of children for which no parent has waited yet.
    child_events: Vec<ChildEvent>,
    threads: BTreeMap<ThreadId, Thread>,
    /// The id of the first process, and the last id of any thread.
    first: ProcessId,
    last_id: ThreadId,
    /// The thread whose call is being answered, its process, and that call.
    current: ThreadId,
    pid: ProcessId,
    call: Call,
    scheduler: Scheduler,
    /// The programs' own randomness is apart from the scheduler's, so that one does not shift the
    /// other.
    randomness: Stream,
    jitter: Stream,
    last_cycles: u64,
    objects: Objects,
    terminal: Terminal,
    files: Files,
    network: Network,
    segments: BTreeMap<u64, system_v::Segment>,
    declined: BTreeSet<String>,
    pub outputs: Vec<Output>,
    /// The disk must get these before it completes its next operation.
    pub notes: Vec<Note>,
}

impl Kernel {
    pub fn new(command: Command, start: Start) -> Result<Self, Exit> {
        let [order, mut randomness, jitter, ports] =
            [0, 1, 2, 3].map(|n| Entropy::new(start.entropy).stream(Owner::Boot, n));
        let first = randomness.between(1_000, 999_999);
        let guest = Guest::start(&command.launch(), first, [randomness.u64(), randomness.u64()])
            .map_err(|failed| Exit::Unsupported(explain(failed)))?;

        let Remains { network, attributes, has_lost_power, .. } = start.remains;
        let files = Files::new(&start.listing, &attributes, start.wall_ns);
        let mut kernel = Self {
            processes: [(first, Process::first(guest, first, &command, files.home()))].into(),
            command,
            host: start.host,
            now_ns: start.now_ns,
            wall_offset_ns: start.wall_ns.saturating_sub(start.now_ns),
            child_events: Vec::new(),
            threads: [(first, Thread::new(first, 0))].into(),
            first,
            last_id: first,
            current: first,
            pid: first,
            call: Call::default(),
            scheduler: Scheduler::new(order, start.now_ns + start.stormy_ns),
            randomness,
            jitter,
            last_cycles: 0,
            objects: Objects::default(),
            terminal: Terminal::default(),
            files,
            network: Network::new(start.address, start.nodes, ports, network),
            segments: BTreeMap::new(),
            declined: BTreeSet::new(),
            outputs: Vec::new(),
            notes: Vec::new(),
        };
        kernel.open_standard_streams();
        kernel.remove_volatile_files(&start.listing, has_lost_power);
        Ok(kernel)
    }

    fn process(&self) -> &Process {
        &self.processes[&self.pid]
    }

    fn process_mut(&mut self) -> &mut Process {
        self.processes.get_mut(&self.pid).expect("the current process lives")
    }

    fn guest(&self) -> &Guest {
        &self.process().guest
    }

    fn guest_mut(&mut self) -> &mut Guest {
        &mut self.process_mut().guest
    }

    fn thread(&mut self) -> &mut Thread {
        self.threads.get_mut(&self.current).expect("the current thread lives")
    }

    /// The name of the current call, followed by a detail.
    fn call_words(&self, detail: impl Display) -> String {
        format!("{} {detail}", names::of(self.call.number)).trim_end().to_owned()
    }

    /// Ends the run at the current call. `detail` follows its name.
    fn unsupported<T>(&self, detail: impl Display) -> Answer<T> {
        Err(Break::Exit(Exit::Unsupported(format!("calls {}", self.call_words(detail)))))
    }

    /// Returns the flags of a call. An unknown one ends the run, because no kernel would refuse it.
    fn supported_flags(&self, flags: u64, known: i32) -> Answer<i32> {
        match flags as i32 & !known {
            0 => Ok(flags as i32),
            unknown => self.unsupported(format_args!("with the flag {unknown:#x}")),
        }
    }

    /// Writes a result into the program's memory, unless the address is null.
    fn put(&self, at: u64, bytes: &[u8]) -> Answer {
        if at != 0 {
            self.guest().write(at, bytes)?;
        }
        Ok(0)
    }
}

/// Returns the flags of a call. With an unknown one, it fails as on a kernel that lacks the flag.
fn known_flags(flags: u64, known: i32) -> Answer<i32> {
    match flags as i32 & !known {
        0 => Ok(flags as i32),
        unknown => decline(Errno::EINVAL, format_args!("with the flag {unknown:#x}")),
    }
}

/// Fails an optional call, and lets the run list it. `detail` follows its name.
fn decline<T>(error: Errno, detail: impl Display) -> Answer<T> {
    Err(Break::Declined(error, detail.to_string()))
}

/// Fails a call unless a condition holds.
const fn require(holds: bool, error: Errno) -> Answer<()> {
    if holds { Ok(()) } else { fail(error) }
}

const fn fail<T>(error: Errno) -> Answer<T> {
    Err(Break::Error(error))
}
