//! Signals. The simulation decides when a thread takes one. Not here: handlers and masks, which
//! Linux keeps (`tracer::signals`).

use nix::errno::Errno;
use nix::libc::*;

use super::descriptors::Kind;
use super::identity::USER;
use super::processes::ProcessId;
use super::{Answer, Kernel, NEVER, Wait, fail, known_flags, require};
use crate::Exit;
use crate::tracer::{ERESTARTSYS, ThreadId, bit, words};

/// The signals that do nothing without a handler, and those that stop a process then.
const HARMLESS: [i32; 4] = [SIGCHLD, SIGURG, SIGWINCH, SIGCONT];
const STOPPING: [i32; 4] = [SIGSTOP, SIGTSTP, SIGTTIN, SIGTTOU];

/// Signals from this number on are queued. A lower one is pending at most once.
const FIRST_REAL_TIME: i32 = 32;
const PENDING_MAX: usize = 10_000;

#[derive(Clone, Copy)]
pub(super) struct Signal {
    pub number: i32,
    /// Set if it is for a certain thread.
    pub thread: Option<ThreadId>,
    pub code: i32,
    pub sender: ProcessId,
    /// The value of `sigqueue`, or the status of a child.
    pub value: u64,
}

impl Signal {
    pub const fn of_kernel(number: i32) -> Self {
        Self { number, thread: None, code: SI_KERNEL, sender: 0, value: 0 }
    }

    /// Its `siginfo_t`.
    pub fn info(self) -> Vec<u8> {
        let mut info = words(&[
            self.number as u64,
            u64::from(self.code as u32),
            self.sender | USER << 32,
            self.value,
        ]);
        info.resize(size_of::<siginfo_t>(), 0);
        info
    }

    /// Its `signalfd_siginfo`.
    fn record(self) -> Vec<u8> {
        let (origin, low) =
            (u64::from(self.code as u32) | self.sender << 32, u64::from(self.value as u32));
        let mut record =
            words(&[self.number as u64, origin, USER, 0, 0, low | low << 32, self.value]);
        record.resize(size_of::<signalfd_siginfo>(), 0);
        record
    }
}

impl Kernel {
    /// Sends a signal from outside to the first process.
    pub fn signal_first(&mut self, number: i32) {
        self.send_signal(self.first, Signal { code: SI_USER, ..Signal::of_kernel(number) });
    }

    /// Sends a signal to the current thread.
    pub(super) fn raise(&mut self, number: i32) {
        self.send_signal(
            self.pid,
            Signal { thread: Some(self.current), ..Signal::of_kernel(number) },
        );
    }

    pub(super) fn send_signal(&mut self, to: ProcessId, signal: Signal) {
        let Some(process) = self.processes.get_mut(&to) else { return };
        let is_alike =
            |other: &Signal| (other.number, other.thread) == (signal.number, signal.thread);
        if signal.number >= FIRST_REAL_TIME || !process.pending.iter().any(is_alike) {
            // Linux delivers the lowest number first.
            let at = process.pending.partition_point(|other| other.number <= signal.number);
            process.pending.insert(at, signal);
        }
        process.signals += 1;
        self.wake(Wait::Change);
    }

    /// Sends a signal to the chosen processes, or to a thread in them. `info` is that of
    /// `sigqueue`.
    pub(super) fn kill(
        &mut self,
        choice: i32,
        thread: Option<u64>,
        number: i32,
        info: u64,
    ) -> Answer {
        require((0..=64).contains(&number), Errno::EINVAL)?;
        let thread = thread.map(|id| u64::from(id as u32));
        let mut signal = Signal {
            number,
            thread,
            code: thread.map_or(SI_USER, |_| SI_TKILL),
            sender: self.pid,
            value: 0,
        };
        if info != 0 {
            let [_, code, _, value] = self.guest().read_words(info)?;
            (signal.code, signal.value) = (code as i32, value);
        }

        let is_meant = |pid: ProcessId, group| match thread {
            _ if !self.is_chosen(choice, pid, group) => false,
            Some(thread) => self.threads.get(&thread).is_some_and(|it| it.process == pid),
            None => choice != -1 || pid != self.pid,
        };
        let living = self.processes.iter().filter(|(pid, it)| is_meant(**pid, it.inherited.group));
        let living = Vec::from_iter(living.map(|(pid, _)| *pid));
        let has_zombie = self.child_events.iter().any(|it| is_meant(it.signal.sender, it.group));
        require(has_zombie || !living.is_empty(), Errno::ESRCH)?;

        for pid in living.into_iter().filter(|_| number > 0) {
            require(
                number < FIRST_REAL_TIME || self.processes[&pid].pending.len() < PENDING_MAX,
                Errno::EAGAIN,
            )?;
            if number == SIGCONT && self.processes[&pid].ending.is_none() && self.freeze(pid, false)
            {
                self.tell_parent(pid, CLD_CONTINUED, SIGCONT)?;
            }
            self.send_signal(pid, signal);
        }
        Ok(0)
    }

    /// The place of the first pending signal of a set that the current thread may take.
    pub(super) fn pending_in(&self, set: u64) -> Option<usize> {
        let may_take = |it: &Signal| {
            it.thread.is_none_or(|to| to == self.current) && set & bit(it.number) != 0
        };
        self.process().pending.iter().position(may_take)
    }

    fn take_pending(&mut self, set: u64) -> Option<Signal> {
        self.pending_in(set).map(|at| self.process_mut().pending.remove(at))
    }

    pub(super) fn put_pending(&self, to: u64) -> Answer {
        self.put(
            to,
            &words(&[(1..=64).map(bit).filter(|set| self.pending_in(*set).is_some()).sum()]),
        )
    }

    fn read_set(&self, at: u64) -> Answer {
        Ok(self.guest().read_words::<1>(at)?[0] & !bit(SIGKILL) & !bit(SIGSTOP))
    }

    /// Gives the current call a mask of its own, unless the address is null.
    pub(super) fn mask_call(&mut self, at: u64) -> Answer<()> {
        self.call.mask = (at != 0).then(|| self.read_set(at)).transpose()?;
        Ok(())
    }

    pub(super) fn wait_for_signal(&mut self, set: u64, info: u64, timeout: u64) -> Answer {
        let set = self.read_set(set)?;
        let Some(signal) = self.take_pending(set) else {
            self.wait_until(Wait::Signals(set), self.after(timeout, 1)?)?;
            return fail(Errno::EAGAIN);
        };
        self.put(info, &signal.info()).map(|_| signal.number as u64)
    }

    /// Makes a signalfd, or changes one.
    pub(super) fn watch_signals(&mut self, descriptor: u64, set: u64, flags: u64) -> Answer {
        let (new, flags) = (self.read_set(set)?, known_flags(flags, O_CLOEXEC | O_NONBLOCK)?);
        if descriptor as i32 == -1 {
            return self.install(Kind::Signals(new), O_RDWR | flags);
        }
        let Kind::Signals(set) = &mut self.object(descriptor)?.kind else {
            return fail(Errno::EINVAL);
        };
        *set = new;
        self.wake(Wait::Change);
        Ok(descriptor)
    }

    pub(super) fn read_signals(&mut self, set: u64, most: u64) -> Answer<Vec<u8>> {
        let count = most as usize / size_of::<signalfd_siginfo>();
        require(count > 0, Errno::EINVAL)?;
        require(self.pending_in(set).is_some(), Errno::EAGAIN)?;
        Ok(std::iter::from_fn(|| self.take_pending(set))
            .take(count)
            .flat_map(Signal::record)
            .collect())
    }

    /// The place of a signal whose handler the current thread may run, and its blocked signals.
    /// Signals without a handler take their effect here.
    fn next_handled(&mut self) -> Result<Option<(usize, u64)>, Exit> {
        if self.pending_in(bit(SIGKILL)).is_some() {
            return Err(Exit::Signal(SIGKILL));
        }
        if self.pending_in(u64::MAX).is_none() || self.thread().is_frozen {
            return Ok(None);
        }

        let current = self.current;
        let masks = self.guest_mut().masks(current)?;
        let blocked = self.call.mask.unwrap_or(masks.blocked);
        while let Some(at) = self.pending_in(!blocked) {
            match self.process().pending[at].number {
                signal if masks.caught & bit(signal) != 0 => return Ok(Some((at, blocked))),
                signal if masks.ignored & bit(signal) != 0 || HARMLESS.contains(&signal) => {}
                signal if STOPPING.contains(&signal) => {
                    self.freeze(self.pid, true);
                    self.tell_parent(self.pid, CLD_STOPPED, signal)?;
                }
                signal => return Err(Exit::Signal(signal)),
            }
            self.process_mut().pending.remove(at);
        }
        Ok(None)
    }

    /// Sends SIGIO to the owners of the objects with `O_ASYNC` that have got input.
    pub(super) fn signal_input(&mut self) {
        for (id, (owner, seen)) in std::mem::take(&mut self.objects.owners) {
            let Some((events, edges)) = self.readiness(id) else { continue };
            let is_new = edges.input != seen && events & (EPOLLIN | EPOLLHUP) != 0;
            if is_new && self.objects.get(id).flags & O_ASYNC != 0 {
                self.send_signal(owner, Signal::of_kernel(SIGIO));
            }
            self.objects.owners.insert(id, (owner, edges.input));
        }
    }

    /// Gives each pending signal to the first thread that takes it, and ends that thread's wait.
    pub(super) fn interrupt_waits(&mut self) -> Result<(), Exit> {
        let signalled =
            self.processes.iter().filter(|(_, it)| !it.pending.is_empty() && it.ending.is_none());
        for thread in Vec::from_iter(signalled.flat_map(|(pid, _)| self.threads_of(*pid))) {
            self.switch_to(thread);
            let wait = self.thread().wait;
            if let Some(Wait::Signals(set)) = wait
                && self.pending_in(set).is_some()
                && self.pending_in(bit(SIGKILL)).is_none()
            {
                self.thread().ready_ns = 0;
            } else if let Some((at, _)) = self.next_handled()? {
                self.process_mut().pending[at].thread = Some(thread);
                if !matches!(wait, None | Some(Wait::Disk | Wait::Child(_))) {
                    let result = self.interrupted();
                    self.end_call(result);
                }
            }
        }
        Ok(())
    }

    /// The result of the current thread's call, if a handler interrupts it.
    fn interrupted(&mut self) -> i64 {
        let (call, until_ns) = (self.call, self.thread().ready_ns);
        let (left_at, unit_ns) = match (call.number, call.arguments) {
            (SYS_nanosleep, [_, at, ..])
            | (SYS_clock_nanosleep, [_, 0, _, at, ..])
            | (SYS_pselect6, [.., at, _]) => (at, 1),
            (SYS_select, [.., at, _]) => (at, 1_000),
            (SYS_connect | SYS_open | SYS_openat, _) if until_ns == NEVER => {
                return -i64::from(ERESTARTSYS);
            }
            (SYS_poll | SYS_ppoll | SYS_epoll_wait | SYS_epoll_pwait | SYS_epoll_pwait2, _) => {
                (0, 1)
            }
            (SYS_pause | SYS_rt_sigsuspend | SYS_rt_sigtimedwait, _) => (0, 1),
            (SYS_clock_nanosleep | SYS_connect, _) => (0, 1),
            _ if call.done > 0 => return call.done as i64,
            _ if until_ns == NEVER => return -i64::from(ERESTARTSYS),
            _ => (0, 1),
        };
        let _ = self.put_time(left_at, until_ns.saturating_sub(self.now_ns), unit_ns);
        -i64::from(EINTR)
    }

    /// Lets the current thread run all handlers that are due. Returns the result with which it
    /// resumes.
    pub(super) fn enter_handlers(&mut self, mut result: i64) -> Result<i64, Exit> {
        while let Some((at, blocked)) = self.next_handled()? {
            let (signal, current) = (self.process_mut().pending.remove(at), self.current);
            self.guest_mut().enter_handler(
                current,
                (signal.number, &signal.info()),
                blocked,
                result,
            )?;
            (result, self.call.mask) = (0, None);
        }
        // Another thread has removed the handler that was to interrupt this call.
        Ok(if result == -i64::from(ERESTARTSYS) { -i64::from(EINTR) } else { result })
    }
}
