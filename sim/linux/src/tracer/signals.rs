//! Lets a thread enter the handler of a signal. Linux keeps handlers and masks, and builds the
//! handler's frame.

use nix::errno::Errno;
use nix::libc::*;
use nix::sys::ptrace;
use nix::sys::signal::Signal;
use nix::sys::wait::WaitStatus;

use super::{Guest, SCRATCH, ThreadId, succeeded, words};
use crate::Exit;

/// `nix` cannot name a real-time signal. So this one, which Linux never sends, borrows its handler.
const CARRIER: Signal = Signal::SIGSTKFLT;

/// Sets of signals.
#[derive(Clone, Copy, Default)]
pub(crate) struct Masks {
    pub blocked: u64,
    pub ignored: u64,
    pub caught: u64,
}

/// The set with one signal.
pub(crate) const fn bit(signal: i32) -> u64 {
    1 << (signal - 1)
}

impl Guest {
    pub fn masks(&mut self, thread: ThreadId) -> Result<Masks, Errno> {
        if let Some(known) = self.masks.get(&thread) {
            return Ok(*known);
        }
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.threads[&thread].id))
            .map_err(|_| Errno::ESRCH)?;
        let mask = |name: &str| {
            let digits = status.split_once(name).and_then(|(_, rest)| rest.get(..16));
            digits.and_then(|digits| u64::from_str_radix(digits, 16).ok()).ok_or(Errno::ESRCH)
        };
        let (blocked, ignored, caught) =
            (mask("\nSigBlk:\t")?, mask("\nSigIgn:\t")?, mask("\nSigCgt:\t")?);
        Ok(*self.masks.entry(thread).or_insert(Masks { blocked, ignored, caught }))
    }

    /// Returns the action for a signal, and perhaps replaces it.
    fn action(
        &mut self,
        thread: ThreadId,
        signal: i32,
        new: Option<[u64; 4]>,
    ) -> Result<[u64; 4], Errno> {
        self.write(SCRATCH, &words(&new.unwrap_or_default()))?;
        let arguments = [signal as u64, new.map_or(0, |_| SCRATCH), SCRATCH, 8];
        succeeded(self.call(thread, SYS_rt_sigaction, &arguments)?)?;
        self.read_words(SCRATCH)
    }

    /// Ends a thread's call with a result, and stops the thread at the first instruction of a
    /// handler. `blocked` is the mask that the handler's own is added to. The thread must then
    /// resume with the result 0.
    pub fn enter_handler(
        &mut self,
        thread: ThreadId,
        (signal, info): (i32, &[u8]),
        blocked: u64,
        result: i64,
    ) -> Result<(), Exit> {
        if let Ok(known) = Signal::try_from(signal) {
            return self.deliver(thread, (known, info), blocked, result);
        }

        let [handler, flags, restorer, mask] = self.action(thread, signal, None)?;
        let mask = mask | if flags as i32 & SA_NODEFER == 0 { bit(signal) } else { 0 };
        let mask = mask | blocked & bit(CARRIER as i32);
        let borrowed = [handler, flags | SA_NODEFER as u64, restorer, mask];
        let own = self.action(thread, CARRIER as i32, Some(borrowed))?;
        self.deliver(thread, (CARRIER, info), blocked & !bit(CARRIER as i32), result)?;

        // `SA_RESETHAND` may have removed the handler.
        if self.action(thread, CARRIER as i32, Some(own))?[0] != handler {
            self.action(thread, signal, Some([0; 4]))?;
        }
        self.thread(thread).registers.rdi = signal as u64;
        Ok(self.write(self.threads[&thread].registers.rsi, &signal.to_le_bytes())?)
    }

    fn deliver(
        &mut self,
        thread: ThreadId,
        (signal, info): (Signal, &[u8]),
        blocked: u64,
        result: i64,
    ) -> Result<(), Exit> {
        let (id, own) = (self.threads[&thread].id, self.masks(thread)?.blocked);
        self.write(SCRATCH, &[&words(&[blocked]), info].concat())?;
        let arguments = [self.pid.as_raw() as u64, id.as_raw() as u64, signal as u64, SCRATCH + 8];
        succeeded(self.call(thread, SYS_rt_tgsigqueueinfo, &arguments)?)?;
        if own & bit(signal as i32) != 0 {
            // This wait ends at once, and the handler's return restores the thread's own mask.
            self.call(thread, SYS_rt_sigsuspend, &[SCRATCH, 8])?;
        }

        self.masks.clear();
        self.set_result(thread, result)?;
        // Any other signal is from outside, and no part of the run.
        while ptrace::cont(id, None).and_then(|()| self.wait(id))?
            != WaitStatus::Stopped(id, signal)
        {}
        ptrace::step(id, signal)?;
        if self.wait(id)? == WaitStatus::Stopped(id, Signal::SIGSEGV) {
            // The stack has no room for the frame.
            return Err(Exit::Signal(SIGSEGV));
        }
        self.thread(thread).registers = ptrace::getregs(id)?;
        Ok(())
    }
}
