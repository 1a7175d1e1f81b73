//! Signals. The simulation decides when a thread takes one. Linux keeps handlers and masks, and
//! builds the handler's frame.

use nix::errno::Errno;
use nix::libc::*;

use super::{Answer, Kernel, NEVER, Wait, fail, require};
use crate::Exit;
use crate::tracer::{ERESTARTSYS, words};

/// The signals that do nothing without a handler.
const HARMLESS: [i32; 4] = [SIGCHLD, SIGURG, SIGWINCH, SIGCONT];

const fn bit(signal: i32) -> u64 {
    1 << (signal - 1)
}

impl Kernel {
    /// Sends a signal to a thread, or to any.
    pub fn signal(&mut self, thread: Option<usize>, signal: i32) {
        if !self.pending.contains(&(thread, signal)) {
            self.pending.push((thread, signal));
        }
    }

    pub(super) fn kill(&mut self, process: u64, thread: Option<u64>, signal: i32) -> Answer {
        let thread = thread.map(|id| id.wrapping_sub(self.pid) as usize);
        let is_own = [0, self.pid].contains(&u64::from((process as i32).unsigned_abs()));
        require(
            is_own && thread.is_none_or(|thread| self.threads.contains_key(&thread)),
            Errno::ESRCH,
        )?;
        match signal {
            0 => {}
            SIGSTOP | SIGTSTP | SIGTTIN | SIGTTOU | 32..=64 => {
                return self.unsupported(format_args!("with the signal {signal}"));
            }
            1..32 => self.signal(thread, signal),
            _ => return fail(Errno::EINVAL),
        }
        Ok(0)
    }

    /// The place of the first pending signal of a set that a thread may take.
    fn pending_for(&self, thread: usize, set: u64) -> Option<usize> {
        self.pending
            .iter()
            .position(|(to, signal)| to.is_none_or(|to| to == thread) && set & bit(*signal) != 0)
    }

    pub(super) fn put_pending(&self, to: u64) -> Answer {
        self.put(
            to,
            &words(&[(1..32)
                .map(bit)
                .filter(|set| self.pending_for(self.current, *set).is_some())
                .sum()]),
        )
    }

    fn info(&self, signal: i32) -> Vec<u8> {
        let mut info = words(&[
            signal as u64,
            u64::from(SI_TKILL as u32),
            self.pid | super::identity::USER << 32,
        ]);
        info.resize(size_of::<siginfo_t>(), 0);
        info
    }

    pub(super) fn wait_for_signal(&mut self, set: u64, info: u64, timeout: u64) -> Answer {
        let [set] = self.guest.read_words(set)?;
        let Some(at) = self.pending_for(self.current, set) else {
            self.wait_until(Wait::Signals(set), self.after(timeout, 1)?)?;
            return fail(Errno::EAGAIN);
        };
        let (_, signal) = self.pending.remove(at);
        self.put(info, &self.info(signal)).map(|_| signal as u64)
    }

    /// The place of a signal whose handler a thread may run. Signals without a handler take their
    /// effect here.
    fn handled_by(&mut self, thread: usize) -> Result<Option<usize>, Exit> {
        if self.pending_for(thread, u64::MAX).is_none() {
            return Ok(None);
        }
        let masks = self.guest.masks(thread)?;
        while let Some(at) = self.pending_for(thread, !masks.blocked) {
            match self.pending[at].1 {
                signal if masks.caught & bit(signal) != 0 => return Ok(Some(at)),
                signal if masks.ignored & bit(signal) != 0 || HARMLESS.contains(&signal) => {
                    self.pending.remove(at)
                }
                signal => return Err(Exit::Signal(signal)),
            };
        }
        Ok(None)
    }

    /// Gives each pending signal to the first thread that takes it, and ends that thread's wait.
    pub(super) fn interrupt_waits(&mut self) -> Result<(), Exit> {
        if self.pending.is_empty() {
            return Ok(());
        }
        for number in Vec::from_iter(self.threads.keys().copied()) {
            self.current = number;
            let wait = self.thread().wait;
            if let Some(Wait::Signals(set)) = wait
                && self.pending_for(number, set).is_some()
            {
                self.thread().ready_ns = 0;
            } else if let Some(at) = self.handled_by(number)? {
                self.pending[at].0 = Some(number);
                if wait.is_some_and(|wait| wait != Wait::Disk) {
                    self.thread().result = Some(self.interrupted());
                    self.thread().wake();
                }
            }
        }
        Ok(())
    }

    /// The result of the current thread's call, if a handler interrupts it.
    fn interrupted(&mut self) -> i64 {
        let (call, until_ns) = (self.thread().call, self.thread().ready_ns);
        let left_at = match (call.number, call.arguments) {
            (SYS_nanosleep, [_, at, ..]) | (SYS_clock_nanosleep, [_, 0, _, at, ..]) => at,
            (SYS_connect, _) if until_ns == NEVER => return -i64::from(ERESTARTSYS),
            (
                SYS_poll | SYS_ppoll | SYS_select | SYS_pselect6 | SYS_epoll_wait | SYS_epoll_pwait
                | SYS_epoll_pwait2,
                _,
            ) => 0,
            (SYS_pause | SYS_rt_sigtimedwait | SYS_clock_nanosleep | SYS_connect, _) => 0,
            _ if call.done > 0 => return call.done as i64,
            _ if until_ns == NEVER => return -i64::from(ERESTARTSYS),
            _ => 0,
        };
        let _ = self.put_time(left_at, until_ns.saturating_sub(self.now_ns), 1);
        -i64::from(EINTR)
    }

    /// Lets the current thread run a handler when it resumes, if one is due. Returns the result
    /// with which it resumes.
    pub(super) fn deliver_signal(&mut self, result: i64) -> Result<i64, Exit> {
        let Some(at) = self.handled_by(self.current)? else {
            // Another thread has removed the handler that was to interrupt this call.
            return Ok(if result == -i64::from(ERESTARTSYS) { -i64::from(EINTR) } else { result });
        };
        let (_, signal) = self.pending.remove(at);
        self.guest.raise(self.current, signal, &self.info(signal))?;
        Ok(result)
    }
}
