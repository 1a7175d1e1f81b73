//! The start and the end of threads, and futexes. Not here: their order (`scheduler`).

use std::collections::BTreeMap;

use nix::errno::Errno;
use nix::libc::*;

use super::memory::Space;
use super::{Answer, Break, Kernel, NEVER, Thread, Wait, decline, fail, require};
use crate::Exit;
use crate::tracer::ThreadId;

const THREADS_MAX: usize = 2_000;

/// The bits of a robust mutex beside the id of its owner, and the most mutexes that Linux frees.
const HAS_WAITERS: u32 = 1 << 31;
const OWNER_DIED: u32 = 1 << 30;
const ROBUST_MUTEXES_MAX: usize = 2_048;

type Futex = (Space, u64);

impl Kernel {
    pub(super) fn spawn(&mut self, flags: u64, at_parent: u64, at_child: u64) -> Answer {
        let of_ids = CLONE_PARENT_SETTID | CLONE_CHILD_SETTID | CLONE_CHILD_CLEARTID;
        let shared =
            CLONE_VM | CLONE_FS | CLONE_FILES | CLONE_SIGHAND | CLONE_THREAD | CLONE_SYSVSEM;
        let flags = self.supported_flags(flags, shared | of_ids | CLONE_SETTLS | CLONE_DETACHED)?;
        if self.threads.len() == THREADS_MAX {
            return self.unsupported(format_args!("for more than {THREADS_MAX} threads at once"));
        }

        self.last_id += 1;
        let (parent, id, mut arguments) = (self.current, self.last_id, self.call.arguments);
        arguments[0] = (flags & !of_ids) as u64;

        // A limit of the real machine is not the program's fault.
        self.guest_mut().spawn(parent, id, &arguments).map_err(Exit::from)?;

        let with = |flag, address| if flags & flag == 0 { 0 } else { address };
        self.threads.insert(id, Thread::new(self.pid, with(CLONE_CHILD_CLEARTID, at_child)));
        self.put(with(CLONE_PARENT_SETTID, at_parent), &(id as u32).to_le_bytes())?;
        self.put(with(CLONE_CHILD_SETTID, at_child), &(id as u32).to_le_bytes())?;
        Ok(id)
    }

    pub(super) fn clear_at_end(&mut self, address: u64) -> Answer {
        self.thread().clears = address;
        Ok(self.current)
    }

    pub(super) fn set_robust_list(&mut self, head: u64) -> Answer {
        self.thread().robust_list = head;
        Ok(0)
    }

    pub(super) fn end_thread(&mut self, code: u8) -> Answer {
        if self.threads_of(self.pid).len() == 1 {
            return Err(Break::Exit(Exit::Code(code)));
        }
        let (current, clears) = (self.current, self.thread().clears);
        self.remove_thread(current);
        self.guest_mut().end(current);
        // The thread may have freed that memory.
        let _ = self.put(clears, &[0; 4]);
        self.wake_futex(self.shared_place(clears), u32::MAX, 1);
        Err(Break::Wait(Wait::Nothing, NEVER))
    }

    /// Forgets a thread of the current process, and frees all that it holds.
    pub(super) fn remove_thread(&mut self, id: ThreadId) {
        let Some(thread) = self.threads.remove(&id) else { return };
        self.process_mut().pending.retain(|signal| signal.thread != Some(id));
        thread.call.held.into_iter().for_each(|(_, object)| self.release(object));
        // Linux also stops at a wrong address.
        let _ = self.abandon_mutexes(id, thread.robust_list);
    }

    fn abandon_mutexes(&mut self, owner: ThreadId, head: u64) -> Answer<()> {
        let [mut entry, offset] = self.guest().read_words(head)?;
        for _ in 0..ROBUST_MUTEXES_MAX {
            if entry == head {
                break;
            }
            let at = entry.wrapping_add(offset);
            let value = self.guest().read_int(at)? as u32;
            if u64::from(value & !HAS_WAITERS & !OWNER_DIED) == owner {
                self.put(at, &(value & HAS_WAITERS | OWNER_DIED).to_le_bytes())?;
                self.wake_futex(self.shared_place(at), u32::MAX, 1);
            }
            [entry] = self.guest().read_words(entry)?;
        }
        Ok(())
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
        let [futex, other] = [at, other].map(|address| match operation & FUTEX_PRIVATE_FLAG {
            0 => self.shared_place(address),
            _ => (Space::Process(self.pid), address),
        });

        match operation & FUTEX_CMD_MASK {
            _ if self.has_timed_out() => fail(Errno::ETIMEDOUT),
            FUTEX_WAIT_BITSET | FUTEX_WAKE_BITSET if last == 0 => fail(Errno::EINVAL),
            FUTEX_WAIT => self.wait_on_futex((at, futex), value, u32::MAX, self.after(timeout, 1)?),
            FUTEX_WAIT_BITSET => {
                self.wait_on_futex((at, futex), value, last, self.at(clock as u64, timeout)?)
            }
            FUTEX_WAKE => Ok(self.wake_futex(futex, u32::MAX, value.max(1))),
            FUTEX_WAKE_BITSET => Ok(self.wake_futex(futex, last, value.max(1))),
            FUTEX_CMP_REQUEUE if self.guest().read_int(at)? != last as i32 => fail(Errno::EAGAIN),
            FUTEX_REQUEUE | FUTEX_CMP_REQUEUE => {
                let (woken, place) =
                    (self.wake_futex(futex, u32::MAX, value), self.scheduler.steps);
                Ok(woken
                    + self.each_waiter(futex, u32::MAX, timeout as i32, &|it| {
                        it.wait = Some(Wait::Futex(other, u32::MAX, place))
                    }))
            }
            // The C library asks in this way whether mutexes can inherit priorities.
            FUTEX_UNLOCK_PI => decline(Errno::ENOSYS, "FUTEX_UNLOCK_PI"),
            operation => self.unsupported(format_args!("with the operation {operation}")),
        }
    }

    fn wait_on_futex(
        &mut self,
        (at, futex): (u64, Futex),
        value: i32,
        bits: u32,
        until_ns: u64,
    ) -> Answer {
        let wait = match self.threads[&self.current].wait {
            Some(wait) => wait,
            None if self.guest().read_int(at)? == value => {
                Wait::Futex(futex, bits, self.scheduler.steps)
            }
            None => return fail(Errno::EAGAIN),
        };
        self.wait_until(wait, until_ns)?;
        fail(Errno::ETIMEDOUT)
    }

    fn wake_futex(&mut self, at: Futex, bits: u32, most: i32) -> u64 {
        self.each_waiter(at, bits, most, &|thread| {
            thread.wake();
            thread.result = Some(0);
        })
    }

    /// Changes the threads that have waited longest. Returns their number.
    fn each_waiter(
        &mut self,
        at: Futex,
        bits: u32,
        most: i32,
        change: &dyn Fn(&mut Thread),
    ) -> u64 {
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
