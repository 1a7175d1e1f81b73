//! Processes: their start by `fork`, their end, the waits of their parents, and their groups.
//!
//! As in a container, all processes end with the first one. Not here: `exec`, threads and signals.

use std::collections::BTreeMap;

use nix::errno::Errno;
use nix::libc::*;

use super::descriptors::Descriptors;
use super::files::Node;
use super::memory::Mapping;
use super::scheduler::Thread;
use super::signals::Signal;
use super::time::Timer;
use super::{Answer, Break, Kernel, NEVER, Output, Wait, fail, known_flags, require};
use crate::tracer::{Guest, ThreadId, bit};
use crate::{Command, Exit};

/// The id of a process is that of its first thread.
pub(super) type ProcessId = ThreadId;

/// The parent of the first process and of orphans. It waits for each of them at once.
const INIT: ProcessId = 1;

const PROCESSES_MAX: usize = 200;

pub(super) struct Process {
    pub guest: Guest,
    pub inherited: Inherited,
    pub parent: ProcessId,
    /// The signal that it gets at its parent's end.
    pub orphan_signal: i32,
    /// Signals that no thread has taken yet, and the number of all so far.
    pub pending: Vec<Signal>,
    pub signals: u64,
    pub alarm: Timer,
    pub cpu_ns: u64,
    /// Its end, while that waits for the disk.
    pub ending: Option<Exit>,
}

/// The part of a process that `fork` copies.
#[derive(Clone)]
pub(super) struct Inherited {
    pub executable: String,
    pub arguments: Vec<String>,
    pub group: ProcessId,
    pub session: ProcessId,
    pub descriptors: Descriptors,
    pub working_folder: Node,
    pub umask: u64,
    /// These two are only kept.
    pub niceness: i32,
    pub cores: u64,
    pub limits: BTreeMap<u32, [u64; 2]>,
    pub mappings: Vec<Mapping>,
}

/// A change of a child for which its parent can wait.
#[derive(Clone, Copy)]
pub(super) struct ChildEvent {
    parent: ProcessId,
    pub group: ProcessId,
    /// The SIGCHLD that describes it.
    pub signal: Signal,
}

impl Process {
    pub fn first(guest: Guest, id: ProcessId, command: &Command, working_folder: Node) -> Self {
        let (descriptors, limits, mappings) = Default::default();
        let (executable, arguments) = (command.path.clone(), command.arguments.clone());
        let inherited = Inherited {
            executable,
            arguments,
            group: id,
            session: id,
            descriptors,
            working_folder,
            umask: 0o022,
            niceness: 0,
            cores: super::identity::CORES,
            limits,
            mappings,
        };
        Self::new(guest, INIT, inherited)
    }

    fn new(guest: Guest, parent: ProcessId, inherited: Inherited) -> Self {
        let (pending, alarm) = (Vec::new(), Timer::OFF);
        Self {
            guest,
            inherited,
            parent,
            orphan_signal: 0,
            pending,
            signals: 0,
            alarm,
            cpu_ns: 0,
            ending: None,
        }
    }
}

impl Kernel {
    pub(super) fn own(&self) -> &Inherited {
        &self.process().inherited
    }

    pub(super) fn own_mut(&mut self) -> &mut Inherited {
        &mut self.process_mut().inherited
    }

    /// The name of a process for people, such as `curl[1234]`. The first one needs none.
    pub(super) fn child_name(&self, pid: ProcessId) -> Option<String> {
        let executable =
            &self.processes.get(&pid).filter(|_| pid != self.first)?.inherited.executable;
        Some(format!("{}[{pid}]", executable.rsplit('/').next()?))
    }

    /// The names of all processes but the first one.
    pub fn children(&self) -> Vec<String> {
        self.processes.keys().filter_map(|pid| self.child_name(*pid)).collect()
    }

    /// Reports something that the current process does.
    pub(super) fn tell(&mut self, what: &str) {
        let name = self.child_name(self.pid).map(|name| name + " ").unwrap_or_default();
        self.outputs.push(Output::Child(name + what));
    }

    /// Stops all processes for a debugger. Returns the name and the real id of each.
    pub fn release_processes(&mut self) -> Vec<(Option<String>, i32)> {
        let names = Vec::from_iter(self.processes.keys().map(|pid| self.child_name(*pid)));
        let all = names.into_iter().zip(self.processes.values_mut());
        all.filter_map(|(name, process)| Some((name, process.guest.release().ok()?))).collect()
    }

    /// Starts a process, with the arguments of `clone`.
    pub(super) fn fork(&mut self, [flags, stack, at_parent, at_child, tls]: [u64; 5]) -> Answer {
        // The parent in `vfork` was woken.
        if self.call.done > 0 {
            return self
                .thread()
                .wait
                .map_or(Ok(self.call.done), |wait| Err(Break::Wait(wait, NEVER)));
        }
        let of_ids = CLONE_PARENT_SETTID | CLONE_CHILD_SETTID | CLONE_CHILD_CLEARTID;
        let of_vfork = if flags as i32 & CLONE_VFORK == 0 { 0 } else { CLONE_VFORK | CLONE_VM };
        known_flags(flags, !CLONE_PIDFD)?;
        let flags = self.supported_flags(flags, SIGCHLD | of_ids | of_vfork | CLONE_SETTLS)?;
        if self.processes.len() == PROCESSES_MAX {
            return self
                .unsupported(format_args!("for more than {PROCESSES_MAX} processes at once"));
        }

        self.last_id += 1;
        let (parent, id) = (self.current, self.last_id);
        let real_flags = (flags & (CLONE_VM | CLONE_SETTLS) | SIGCHLD) as u64;
        // A limit of the real machine is not the program's fault.
        let guest = self
            .guest_mut()
            .fork(parent, id, [real_flags, stack, 0, 0, tls])
            .map_err(Exit::from)?;
        if flags & CLONE_CHILD_SETTID != 0 {
            guest.write(at_child, &(id as u32).to_le_bytes())?;
        }
        if flags & CLONE_PARENT_SETTID != 0 {
            self.put(at_parent, &(id as u32).to_le_bytes())?;
        }

        let inherited = self.own().clone();
        let mapped = inherited.mappings.iter().filter_map(|mapping| mapping.object);
        inherited
            .descriptors
            .values()
            .map(|slot| slot.object)
            .chain(mapped)
            .for_each(|it| self.retain(it));
        self.processes.insert(id, Process::new(guest, self.pid, inherited));
        let clears = if flags & CLONE_CHILD_CLEARTID == 0 { 0 } else { at_child };
        self.threads.insert(id, Thread::new(id, clears));
        self.tell(&format!("forks process {id}"));

        self.call.done = id;
        if of_vfork == 0 { Ok(id) } else { Err(Break::Wait(Wait::Child(id), NEVER)) }
    }

    /// Returns whether a thread of the current process has its turn at the disk. The kernel's names
    /// and lengths would differ from the disk's if that thread vanished.
    pub(super) fn is_at_disk(&self) -> bool {
        self.files.thread_at_disk().is_some_and(|thread| self.threads[&thread].process == self.pid)
    }

    pub(super) fn threads_of(&self, pid: ProcessId) -> Vec<ThreadId> {
        self.threads.iter().filter(|(_, thread)| thread.process == pid).map(|(id, _)| *id).collect()
    }

    /// Returns whether that has changed anything.
    pub(super) fn freeze(&mut self, pid: ProcessId, is_frozen: bool) -> bool {
        let threads =
            self.threads.values_mut().filter(|it| it.process == pid && it.is_frozen != is_frozen);
        threads.fold(false, |_, thread| {
            thread.is_frozen = is_frozen;
            true
        })
    }

    /// Ends the threads and mappings of the current process, as `exec` and `exit` do.
    pub(super) fn leave_memory(&mut self) {
        self.threads_of(self.pid).into_iter().for_each(|thread| self.remove_thread(thread));
        self.call.held = None;
        self.forget_mappings(0, u64::MAX);
        self.wake(Wait::Child(self.pid));
    }

    /// Ends the current process. An error ends all of them.
    pub(super) fn end_process(&mut self, exit: Exit) -> Result<(), Exit> {
        let (code, status) = match (&exit, self.child_name(self.pid)) {
            (_, None) => return Err(exit),
            (Exit::Unsupported(what), Some(name)) => {
                return Err(Exit::Unsupported(format!("has started {name}, which {what}")));
            }
            (Exit::Code(code), _) => (CLD_EXITED, i32::from(*code)),
            (Exit::Signal(signal), _) => (CLD_KILLED, *signal),
        };
        if self.is_at_disk() {
            self.freeze(self.pid, true);
            self.process_mut().ending = Some(exit);
            return Ok(());
        }

        self.outputs.extend(self.child_name(self.pid).map(|name| Output::ChildEnded(name, exit)));
        self.leave_memory();
        self.close_where(&|_, _| true);
        self.tell_parent(self.pid, code, status)?;
        self.processes.remove(&self.pid);

        self.child_events.retain(|event| event.parent != self.pid);
        let mut signals = Vec::new();
        for (pid, orphan) in self.processes.iter_mut().filter(|(_, it)| it.parent == self.pid) {
            orphan.parent = INIT;
            signals.extend((orphan.orphan_signal > 0).then_some((*pid, orphan.orphan_signal)));
        }
        signals
            .into_iter()
            .for_each(|(pid, number)| self.send_signal(pid, Signal::of_kernel(number)));
        Ok(())
    }

    /// Lets a parent know that its child has ended, stopped or continued.
    pub(super) fn tell_parent(
        &mut self,
        child: ProcessId,
        code: i32,
        status: i32,
    ) -> Result<(), Exit> {
        let (parent, group) =
            (self.processes[&child].parent, self.processes[&child].inherited.group);
        let thread = self.threads_of(parent).pop();
        let Some((thread, process)) = thread.zip(self.processes.get_mut(&parent)) else {
            return Ok(());
        };

        self.child_events.retain(|event| event.signal.sender != child);
        // A parent that ignores the signal has no zombies.
        if process.guest.masks(thread)?.ignored & bit(SIGCHLD) == 0 {
            let signal =
                Signal { code, sender: child, value: status as u64, ..Signal::of_kernel(SIGCHLD) };
            self.child_events.push(ChildEvent { parent, group, signal });
            self.send_signal(parent, signal);
        }
        self.wake(Wait::Change);
        Ok(())
    }

    /// Returns whether the argument of `kill` or `wait4` means a process of a group.
    pub(super) fn is_chosen(&self, choice: i32, pid: ProcessId, group: ProcessId) -> bool {
        match choice {
            -1 => true,
            0 => group == self.own().group,
            _ => u64::from(choice.unsigned_abs()) == if choice > 0 { pid } else { group },
        }
    }

    fn next_child_event(&mut self, choice: i32, options: u64) -> Answer<Option<Signal>> {
        let known = WNOHANG | WEXITED | WSTOPPED | WCONTINUED | WNOWAIT | __WALL | __WNOTHREAD;
        let options = known_flags(options, known)?;
        let found = self.child_events.iter().position(|&ChildEvent { parent, group, signal }| {
            let option = match signal.code {
                CLD_STOPPED => WSTOPPED,
                CLD_CONTINUED => WCONTINUED,
                _ => WEXITED,
            };
            parent == self.pid
                && options & option != 0
                && self.is_chosen(choice, signal.sender, group)
        });

        let mut children = self.processes.iter().filter(|(_, it)| it.parent == self.pid);
        match found {
            Some(at) if options & WNOWAIT == 0 => Ok(Some(self.child_events.remove(at).signal)),
            Some(at) => Ok(Some(self.child_events[at].signal)),
            None if !children.any(|(pid, it)| self.is_chosen(choice, *pid, it.inherited.group)) => {
                fail(Errno::ECHILD)
            }
            None if options & WNOHANG == 0 => Err(Break::Wait(Wait::Change, NEVER)),
            None => Ok(None),
        }
    }

    pub(super) fn wait_for_status(
        &mut self,
        choice: i32,
        to: u64,
        options: u64,
        usage: u64,
    ) -> Answer {
        let event = self.next_child_event(choice, options | WEXITED as u64)?;
        let Some(Signal { code, sender, value, .. }) = event else { return Ok(0) };
        let status = match code {
            CLD_EXITED => value << 8,
            CLD_STOPPED => value << 8 | 0x7f,
            CLD_CONTINUED => 0xffff,
            _ => value,
        };
        self.put(usage, &[0; size_of::<rusage>()])?;
        self.put(to, &(status as u32).to_le_bytes()).map(|_| sender)
    }

    pub(super) fn wait_for_info(&mut self, kind: u32, id: i32, to: u64, options: u64) -> Answer {
        let choice = match (kind, id) {
            (P_ALL, _) => -1,
            (P_PID, 1..) => id,
            (P_PGID, 0..) => -id,
            _ => return fail(Errno::EINVAL),
        };
        let event = self.next_child_event(choice, options)?;
        self.put(to, &event.map_or_else(|| vec![0; size_of::<siginfo_t>()], Signal::info))
    }

    /// The process that an argument names. 0 is the current one.
    pub(super) fn named(&self, pid: u64) -> Answer<(ProcessId, &Process)> {
        let pid = if pid as u32 == 0 { self.pid } else { u64::from(pid as u32) };
        self.processes.get(&pid).map_or(fail(Errno::ESRCH), |process| Ok((pid, process)))
    }

    pub(super) fn set_group(&mut self, pid: u64, group: i32) -> Answer {
        let ((pid, process), session) = (self.named(pid)?, self.own().session);
        let group =
            if group == 0 { pid } else { u64::try_from(group).map_err(|_| Errno::EINVAL)? };
        require(pid == self.pid || process.parent == self.pid, Errno::ESRCH)?;

        let mut all = self.processes.values().map(|it| (it.inherited.group, it.inherited.session));
        let exists = group == pid || all.any(|it| it == (group, session));
        require(exists && process.inherited.session == session && pid != session, Errno::EPERM)?;
        self.processes.entry(pid).and_modify(|it| it.inherited.group = group);
        Ok(0)
    }

    pub(super) fn new_session(&mut self) -> Answer {
        require(self.processes.values().all(|it| it.inherited.group != self.pid), Errno::EPERM)?;
        let (pid, own) = (self.pid, self.own_mut());
        (own.group, own.session) = (pid, pid);
        Ok(pid)
    }
}
