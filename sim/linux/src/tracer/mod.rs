//! A real child process, whose threads stop at each system call. Only this module knows ptrace and
//! the registers of x86-64.
//!
//! Not here: the meaning of calls ([`crate::kernel`]). Read next: `start`, `filter`, `memory`,
//! `signals`, `vdso`, `watch`.

mod filter;
mod memory;
mod memory_file;
mod random_device;
mod signals;
mod start;
mod vdso;
mod watch;

use std::collections::BTreeMap;

use nix::errno::Errno;
use nix::libc::{self, user_regs_struct};
use nix::sys::ptrace;
use nix::sys::signal::{Signal, kill};
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::Pid;

pub(crate) use self::memory::{field, words};
pub(crate) use self::memory_file::MemoryFile;
pub(crate) use self::signals::{Masks, bit};
pub(crate) use self::start::{EXECVE, Executable, Launch, explain};
use self::watch::{Pinned, Watched};
use crate::Exit;

/// The id of a thread on its simulated machine.
pub(crate) type ThreadId = u64;

/// The `si_code` of a signal from the filter.
const SYS_SECCOMP: i32 = 1;

/// A result with which Linux repeats a call after a signal's handler, if that has `SA_RESTART`.
pub(crate) const ERESTARTSYS: i32 = 512;

/// The tracer's own memory in the child: the clock, and room for the arguments of calls.
const PAGE: u64 = 0x6f00_0000_0000;
const SCRATCH: u64 = PAGE + 64;

/// The reason why a thread has stopped.
pub(crate) enum Stop {
    Call(i64, [u64; 6]),
    /// It reads the processor's counter of cycles.
    Cycles,
}

/// A child. Only the thread that has started it may use it.
pub(crate) struct Guest {
    pid: Pid,
    threads: BTreeMap<ThreadId, Thread>,
    /// The address of a `syscall` instruction.
    gate: u64,
    /// The thread by which Linux knows the process.
    first: ThreadId,
    /// The masks that were read since a thread has last run.
    masks: BTreeMap<ThreadId, Masks>,
    /// The two times in its memory.
    shown: [u64; 2],
    /// The real file that it has open for its mappings, with that descriptor.
    mapped: Option<(String, u64)>,
    watched: Watched,
    _pinned: Pinned,
}

#[derive(Clone, Copy)]
struct Thread {
    id: Pid,
    /// Those of its last stop.
    registers: user_regs_struct,
    /// True if Linux would carry out the call in its registers next.
    is_at_entry: bool,
}

impl From<Errno> for Exit {
    fn from(error: Errno) -> Self {
        Self::Unsupported(format!(
            "cannot be traced any further ({error}); was it killed from outside, or for lack of \
             memory?"
        ))
    }
}

impl Guest {
    fn new(pid: Pid, first: ThreadId, pinned: Pinned) -> Self {
        let (threads, masks, shown, mapped) = Default::default();
        Self {
            pid,
            threads,
            gate: 0,
            first,
            masks,
            shown,
            mapped,
            watched: Watched::new(pid),
            _pinned: pinned,
        }
    }

    fn thread(&mut self, thread: ThreadId) -> &mut Thread {
        self.threads.get_mut(&thread).expect("the kernel names only living threads")
    }

    /// Waits for the next stop of a thread.
    fn wait(&self, id: Pid) -> Result<WaitStatus, Errno> {
        match wait(id)? {
            WaitStatus::Exited(..) | WaitStatus::Signaled(..) => Err(Errno::ESRCH),
            stop => Ok(stop),
        }
    }

    fn set_result(&self, thread: ThreadId, result: i64) -> Result<(), Errno> {
        let Thread { id, mut registers, .. } = self.threads[&thread];
        registers.rax = result as u64;
        if result != -i64::from(ERESTARTSYS) {
            registers.orig_rax = u64::MAX;
        }
        ptrace::setregs(id, registers)
    }

    /// Lets a thread run to its next stop. Without a result, Linux carries out its call.
    pub fn resume(&mut self, thread: ThreadId, result: Option<i64>) -> Result<Stop, Exit> {
        squall_core::runner::cpu::add_system_call();
        if let Some(result) = result {
            self.set_result(thread, result)?;
        }

        let (id, mut signal) = (self.threads[&thread].id, None);
        loop {
            self.masks.clear();
            self.watched.step();
            ptrace::cont(id, signal.take())?;
            let status = self.wait(id)?;
            let r = ptrace::getregs(id)?;
            *self.thread(thread) = Thread {
                id,
                registers: r,
                is_at_entry: matches!(status, WaitStatus::PtraceEvent(..)),
            };

            match status {
                WaitStatus::PtraceEvent(_, _, libc::PTRACE_EVENT_SECCOMP) => {
                    return Ok(Stop::Call(
                        r.orig_rax as i64,
                        [r.rdi, r.rsi, r.rdx, r.r10, r.r8, r.r9],
                    ));
                }
                WaitStatus::PtraceEvent(_, _, libc::PTRACE_EVENT_EXIT) => {
                    return Err(Errno::ESRCH.into());
                }
                WaitStatus::Stopped(_, Signal::SIGSTOP) if self.watched.has_spun() => {
                    let (seconds, at) = (watch::LIMIT_SECONDS, self.place_of(r.rip));
                    let what = format!(
                        "has computed for {seconds} s without a system call, in thread {thread} at \
                         {at}"
                    );
                    return Err(Exit::Unsupported(
                        what + ": an endless loop, or a spin lock that never yields",
                    ));
                }
                WaitStatus::Stopped(_, Signal::SIGSEGV)
                    if self.cycles_instruction(r.rip).is_some() =>
                {
                    return Ok(Stop::Cycles);
                }
                WaitStatus::Stopped(_, Signal::SIGSYS)
                    if ptrace::getsiginfo(id)?.si_code == SYS_SECCOMP =>
                {
                    let what = "makes a system call of i386 or x32; build it for x86-64";
                    return Err(Exit::Unsupported(what.to_owned()));
                }
                // Only `kill` from outside has this code. Such a signal is no part of the run.
                WaitStatus::Stopped(..) if ptrace::getsiginfo(id)?.si_code == libc::SI_USER => {}
                WaitStatus::Stopped(_, it) if self.masks(thread)?.caught & bit(it as i32) != 0 => {
                    signal = Some(it)
                }
                WaitStatus::Stopped(_, it) => return Err(Exit::Signal(it as i32)),
                _ => {}
            }
        }
    }

    /// The length of the instruction at an address, if it is `rdtsc` or `rdtscp`.
    fn cycles_instruction(&self, at: u64) -> Option<u64> {
        match self.read(at, 3).ok()?[..] {
            [0x0f, 0x31, _] => Some(2),
            [0x0f, 0x01, 0xf9] => Some(3),
            _ => None,
        }
    }

    /// Carries out the instruction of [`Stop::Cycles`]. Returns the result with which the thread
    /// resumes.
    pub fn count_cycles(&mut self, thread: ThreadId, cycles: u64) -> i64 {
        let length =
            self.cycles_instruction(self.threads[&thread].registers.rip).unwrap_or_default();
        let r = &mut self.thread(thread).registers;
        (r.rdx, r.rip, r.rcx) = (cycles >> 32, r.rip + length, if length == 3 { 0 } else { r.rcx });
        i64::from(cycles as u32)
    }

    /// Lets Linux carry out a call in a stopped thread, in place of its own. The thread must then
    /// resume with a result.
    pub fn call(&mut self, thread: ThreadId, number: i64, arguments: &[u64]) -> Result<i64, Errno> {
        let Thread { id, registers: mut r, is_at_entry } = *self.thread(thread);
        [r.rdi, r.rsi, r.rdx, r.r10, r.r8, r.r9] =
            std::array::from_fn(|at| arguments.get(at).copied().unwrap_or(0));
        if is_at_entry {
            r.orig_rax = number as u64;
        } else {
            (r.orig_rax, r.rax, r.rip) = (u64::MAX, number as u64, self.gate);
        }
        ptrace::setregs(id, r)?;
        for _ in 0..if is_at_entry { 1 } else { 2 } {
            self.run_to_edge(id)?;
        }
        self.thread(thread).is_at_entry = false;
        self.masks.clear();
        Ok(ptrace::getregs(id)?.rax as i64)
    }

    /// Lets a thread run until it enters a call or leaves one.
    fn run_to_edge(&self, id: Pid) -> Result<(), Errno> {
        loop {
            ptrace::syscall(id, None)?;
            match self.wait(id)? {
                WaitStatus::PtraceSyscall(_) => return Ok(()),
                WaitStatus::PtraceEvent(_, _, libc::PTRACE_EVENT_EXIT) => return Err(Errno::ESRCH),
                _ => {}
            }
        }
    }

    /// Carries out a `clone`. The new thread stays stopped, with the arguments of the parent's own
    /// call in its registers.
    fn clone_thread(&mut self, parent: ThreadId, arguments: &[u64]) -> Result<Thread, Errno> {
        let id = Pid::from_raw(succeeded(self.call(parent, libc::SYS_clone, arguments)?)? as i32);
        self.wait(id)?;
        let user_regs_struct { rsp, fs_base, .. } = ptrace::getregs(id)?;
        let registers = user_regs_struct { rsp, fs_base, ..self.threads[&parent].registers };
        Ok(Thread { id, registers, is_at_entry: false })
    }

    pub fn spawn(
        &mut self,
        parent: ThreadId,
        new: ThreadId,
        arguments: &[u64],
    ) -> Result<(), Errno> {
        self.clone_thread(parent, arguments).map(|thread| _ = self.threads.insert(new, thread))
    }

    /// The same for a process. It becomes a child of the tracer, so that no real signal or zombie
    /// reaches its simulated parent.
    pub fn fork(
        &mut self,
        parent: ThreadId,
        new: ThreadId,
        mut arguments: [u64; 5],
    ) -> Result<Self, Errno> {
        arguments[0] |= libc::CLONE_PARENT as u64;
        let thread = self.clone_thread(parent, &arguments)?;
        let mut child = Self::new(thread.id, new, Pinned::new());
        (child.threads, child.gate, child.mapped) =
            ([(new, thread)].into(), self.gate, self.mapped.clone());
        Ok(child)
    }

    /// Carries out an `exit`. The first thread only stays stopped, because the process is known by
    /// its number.
    pub fn end(&mut self, thread: ThreadId) {
        if thread != self.first
            && let Some(Thread { id, .. }) = self.threads.remove(&thread)
        {
            reap(id);
        }
    }

    fn open(&mut self, thread: ThreadId, path: &str, flags: i32) -> Result<u64, Errno> {
        self.write(SCRATCH, &[path.as_bytes(), &[0]].concat())?;
        succeeded(self.call(thread, libc::SYS_open, &[SCRATCH, flags as u64])?)
    }

    /// Carries out an `mmap` of a real file, which the child can only read. A library has several
    /// mappings in a row, so the last file stays open.
    pub fn map_real(
        &mut self,
        thread: ThreadId,
        path: &str,
        mut arguments: [u64; 6],
    ) -> Result<u64, Errno> {
        if let Some((_, old)) = self.mapped.take_if(|(open, _)| open != path) {
            self.call(thread, libc::SYS_close, &[old])?;
        }
        arguments[4] = match self.mapped {
            Some((_, descriptor)) => descriptor,
            None => self.open(thread, path, libc::O_RDONLY)?,
        };
        self.mapped = Some((path.to_owned(), arguments[4]));
        succeeded(self.call(thread, libc::SYS_mmap, &arguments)?)
    }

    /// Carries out an `mmap` of a file in memory, and returns the call's result.
    pub fn map_memory(
        &mut self,
        thread: ThreadId,
        (file, flags): (&MemoryFile, i32),
        mut arguments: [u64; 6],
    ) -> Result<Result<u64, Errno>, Exit> {
        arguments[4] = self.open(thread, &file.path(), flags)?;
        let address = self.call(thread, libc::SYS_mmap, &arguments)?;
        self.call(thread, libc::SYS_close, &[arguments[4]])?;
        Ok(succeeded(address))
    }

    /// Stops the process and lets go of it, so that a debugger can attach. Its filter stays, so all
    /// its further calls fail.
    pub fn release(&mut self) -> Result<i32, Errno> {
        self.call(
            self.first,
            libc::SYS_prctl,
            &[libc::PR_SET_PDEATHSIG as u64, libc::SIGKILL as u64],
        )?;
        self.call(self.first, libc::SYS_prctl, &[libc::PR_SET_PTRACER as u64, u64::MAX])?;
        for Thread { id, registers, .. } in self.threads.values() {
            ptrace::setregs(*id, user_regs_struct { orig_rax: u64::MAX, ..*registers })?;
        }
        // The stop must have begun before any other thread is free.
        kill(self.pid, Signal::SIGSTOP)?;
        for signal in [None, Some(Signal::SIGSTOP)] {
            ptrace::cont(self.pid, signal)?;
            self.wait(self.pid)?;
        }
        std::mem::take(&mut self.threads)
            .values()
            .try_for_each(|thread| ptrace::detach(thread.id, None))?;
        Ok(self.pid.as_raw())
    }
}

impl Drop for Guest {
    fn drop(&mut self) {
        squall_core::runner::cpu::add_child(self.watched.end());
        let _ = kill(self.pid, Signal::SIGKILL);
        // The first thread ends only after all others.
        self.threads
            .values()
            .filter(|thread| thread.id != self.pid)
            .for_each(|thread| reap(thread.id));
        reap(self.pid);
    }
}

fn wait(id: Pid) -> Result<WaitStatus, Errno> {
    loop {
        match waitpid(id, Some(WaitPidFlag::__WALL)) {
            Err(Errno::EINTR) => {}
            status => return status,
        }
    }
}

/// Lets a thread that is ending run until it is gone.
fn reap(id: Pid) {
    loop {
        let _ = ptrace::cont(id, None);
        if matches!(wait(id), Ok(WaitStatus::Exited(..) | WaitStatus::Signaled(..)) | Err(_)) {
            return;
        }
    }
}

pub(crate) fn succeeded(result: i64) -> Result<u64, Errno> {
    u64::try_from(result).map_err(|_| Errno::from_raw(-result as i32))
}
