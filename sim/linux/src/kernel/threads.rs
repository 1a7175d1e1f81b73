//! The start and the end of threads, and futexes. A thread's id is the made-up id of its process
//! plus its number.
//!
//! Not here: their order ([`super`]).

use std::collections::BTreeMap;

use nix::errno::Errno;
use nix::libc::*;

use super::{Answer, Break, Kernel, NEVER, Thread, Wait, fail, require};
use crate::Exit;

const THREADS_MAX: usize = 2_000;

impl Kernel {
    pub(super) fn spawn(&mut self, flags: u64, at_parent: u64, at_child: u64) -> Answer {
        let of_ids = CLONE_PARENT_SETTID | CLONE_CHILD_SETTID | CLONE_CHILD_CLEARTID;
        let shared =
            CLONE_VM | CLONE_FS | CLONE_FILES | CLONE_SIGHAND | CLONE_THREAD | CLONE_SYSVSEM;
        let flags = self.flags(flags, shared | of_ids | CLONE_SETTLS | CLONE_DETACHED)?;
        if self.threads.len() == THREADS_MAX {
            return self.unsupported(format_args!("for more than {THREADS_MAX} threads at once"));
        }

        self.spawned += 1;
        let (id, mut arguments) = (self.pid + self.spawned as u64, self.call.arguments);
        arguments[0] = (flags & !of_ids) as u64;

        // A limit of the real machine is not the program's fault.
        self.guest
            .spawn(self.current, self.spawned, &arguments)
            .map_err(|error| Break::Exit(error.into()))?;

        let with = |flag, address| if flags & flag == 0 { 0 } else { address };
        self.threads.insert(self.spawned, Thread::new(with(CLONE_CHILD_CLEARTID, at_child)));
        self.put(with(CLONE_PARENT_SETTID, at_parent), &(id as u32).to_le_bytes())?;
        self.put(with(CLONE_CHILD_SETTID, at_child), &(id as u32).to_le_bytes())?;
        Ok(id)
    }

    pub(super) fn clear_at_end(&mut self, address: u64) -> Answer {
        self.thread().clears = address;
        Ok(self.pid + self.current as u64)
    }

    pub(super) fn end_thread(&mut self, code: u8) -> Answer {
        if self.threads.len() == 1 {
            return Err(Break::Exit(Exit::Code(code)));
        }
        let clears = self.thread().clears;
        self.threads.remove(&self.current);
        self.pending.retain(|(thread, _)| *thread != Some(self.current));
        self.guest.end(self.current);
        // The thread may have freed that memory.
        let _ = self.put(clears, &[0; 4]);
        self.wake_futex(clears, u32::MAX, 1);
        Err(Break::Wait(Wait::Nothing, NEVER))
    }

    /// `timeout` is a count for the operations that move waiters to the futex `other`.
    pub(super) fn futex(
        &mut self,
        at: u64,
        operation: i32,
        value: i32,
        timeout: u64,
        other: u64,
        last: u32,
    ) -> Answer {
        require(at.is_multiple_of(4), Errno::EINVAL)?;
        let clock =
            if operation & FUTEX_CLOCK_REALTIME == 0 { CLOCK_MONOTONIC } else { CLOCK_REALTIME };
        match operation & FUTEX_CMD_MASK {
            FUTEX_WAIT_BITSET | FUTEX_WAKE_BITSET if last == 0 => fail(Errno::EINVAL),
            FUTEX_WAIT => self.wait_on_futex(at, value, u32::MAX, self.after(timeout, 1)?),
            FUTEX_WAIT_BITSET => {
                self.wait_on_futex(at, value, last, self.at(clock as u64, timeout)?)
            }
            FUTEX_WAKE => Ok(self.wake_futex(at, u32::MAX, value.max(1))),
            FUTEX_WAKE_BITSET => Ok(self.wake_futex(at, last, value.max(1))),
            FUTEX_CMP_REQUEUE if self.guest.read_int(at)? != last as i32 => fail(Errno::EAGAIN),
            FUTEX_REQUEUE | FUTEX_CMP_REQUEUE => {
                let (woken, place) = (self.wake_futex(at, u32::MAX, value), self.steps);
                Ok(woken
                    + self.each_waiter(at, u32::MAX, timeout as i32, &|it| {
                        it.wait = Some(Wait::Futex(other, u32::MAX, place))
                    }))
            }
            operation => self.unsupported(format_args!("with the operation {operation}")),
        }
    }

    fn wait_on_futex(&mut self, at: u64, value: i32, bits: u32, until_ns: u64) -> Answer {
        let wait = match self.threads[&self.current].wait {
            Some(wait) => wait,
            None if self.guest.read_int(at)? == value => Wait::Futex(at, bits, self.steps),
            None => return fail(Errno::EAGAIN),
        };
        self.wait_until(wait, until_ns)?;
        fail(Errno::ETIMEDOUT)
    }

    fn wake_futex(&mut self, at: u64, bits: u32, most: i32) -> u64 {
        self.each_waiter(at, bits, most, &|thread| {
            thread.wake();
            thread.result = Some(0);
        })
    }

    /// Changes the threads that have waited longest. Returns their number.
    fn each_waiter(&mut self, at: u64, bits: u32, most: i32, change: &dyn Fn(&mut Thread)) -> u64 {
        let mut waiters = BTreeMap::new();
        for (number, thread) in &mut self.threads {
            if let Some(Wait::Futex(address, its_bits, place)) = thread.wait
                && address == at
                && its_bits & bits != 0
            {
                waiters.insert((place, *number), thread);
            }
        }
        waiters.into_values().take(most as usize).map(change).count() as u64
    }
}
