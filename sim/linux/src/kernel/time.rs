//! Clocks, sleeps and timers. All deadlines are times of the monotonic clock.

use nix::errno::Errno;
use nix::libc::*;

use super::descriptors::Kind;
use super::signals::Signal;
use super::{Answer, Kernel, MS, NEVER, SECOND, Wait, decline, fail, known_flags, require};
use crate::tracer::words;

#[derive(Clone, Copy)]
pub(super) struct Timer {
    clock: u64,
    due_ns: u64,
    period_ns: u64,
    /// The expiries that nobody has read.
    pub expiries: u64,
}

impl Timer {
    pub const OFF: Self =
        Self { clock: CLOCK_MONOTONIC as u64, due_ns: NEVER, period_ns: 0, expiries: 0 };

    /// Returns whether it has expired again.
    fn fire(&mut self, now_ns: u64) -> bool {
        let Some(late_ns) = now_ns.checked_sub(self.due_ns) else { return false };
        let count = 1 + late_ns.checked_div(self.period_ns).unwrap_or(0);
        self.due_ns = if self.period_ns == 0 {
            NEVER
        } else {
            self.due_ns.saturating_add(count * self.period_ns)
        };
        self.expiries += count;
        true
    }

    const fn left_ns(&self, now_ns: u64) -> u64 {
        if self.due_ns == NEVER { 0 } else { self.due_ns.saturating_sub(now_ns) }
    }
}

impl Kernel {
    /// Moves the wall clock. Waits for a time on it begin again.
    pub fn step_wall_clock(&mut self, by_ns: i64) {
        self.wall_offset_ns = self.wall_offset_ns.saturating_add_signed(by_ns);
        self.threads
            .values_mut()
            .filter(|thread| thread.wait.is_some())
            .for_each(|thread| thread.ready_ns = 0);
    }

    /// The difference of a clock from the monotonic one.
    const fn offset_ns(&self, clock: u64) -> Answer {
        match clock as i32 {
            CLOCK_REALTIME | CLOCK_REALTIME_COARSE | CLOCK_TAI => Ok(self.wall_offset_ns),
            ..=CLOCK_BOOTTIME => Ok(0),
            _ => fail(Errno::EINVAL),
        }
    }

    /// The CPU time of a thread is that of its process: the rests that its busy loops have caused.
    pub(super) fn reading_ns(&self, clock: u64) -> Answer {
        let ns = match clock as i32 {
            ..0 | CLOCK_PROCESS_CPUTIME_ID | CLOCK_THREAD_CPUTIME_ID => self.process().cpu_ns,
            _ => self.now_ns + self.offset_ns(clock)?,
        };
        Ok(ns + self.guest().readings_ns()?)
    }

    /// A counter of 1 GHz. It rises unevenly, because some libraries take entropy from it.
    pub(super) fn cycles(&mut self) -> u64 {
        self.last_cycles = self.now_ns.max(self.last_cycles) + self.jitter.between(1, 100);
        self.last_cycles
    }

    pub(super) fn seconds(&self, to: u64) -> Answer {
        let seconds = self.reading_ns(CLOCK_REALTIME as u64)? / SECOND;
        self.put(to, &words(&[seconds])).map(|_| seconds)
    }

    /// Writes a `timespec`, whose unit is 1 ns, or a `timeval`.
    pub(super) fn put_time(&self, to: u64, ns: u64, unit_ns: u64) -> Answer {
        self.put(to, &words(&[ns / SECOND, ns % SECOND / unit_ns]))
    }

    /// Reads the same. A null pointer means for ever.
    pub(super) fn span_ns(&self, from: u64, unit_ns: u64) -> Answer {
        if from == 0 {
            return Ok(NEVER);
        }
        let [seconds, part] = self.guest().read_words(from)?;
        require(seconds as i64 >= 0 && part < SECOND / unit_ns, Errno::EINVAL)?;
        Ok(seconds.saturating_mul(SECOND).saturating_add(part * unit_ns))
    }

    /// The deadline of a timeout. As on Linux, the shortest one takes 50 microseconds.
    pub(super) fn after(&self, from: u64, unit_ns: u64) -> Answer {
        let span_ns = self.span_ns(from, unit_ns)?;
        Ok(self.call.began_ns.saturating_add(if span_ns == 0 { 0 } else { span_ns.max(50_000) }))
    }

    pub(super) fn after_ms(&self, timeout: u64) -> u64 {
        u64::try_from(timeout as i32).map_or(NEVER, |ms| self.call.began_ns + ms * MS)
    }

    /// The deadline at which a clock shows a time.
    pub(super) fn at(&self, clock: u64, from: u64) -> Answer {
        let ns = self.span_ns(from, 1)?;
        Ok(if ns == NEVER { ns } else { ns.saturating_sub(self.offset_ns(clock)?) })
    }

    pub(super) fn sleep(&self, clock: u64, flags: u64, time: u64) -> Answer {
        if self.has_timed_out() {
            return Ok(0);
        }
        let until_ns = if known_flags(flags, TIMER_ABSTIME)? == 0 {
            let (began_ns, until_ns) = (self.call.began_ns, self.after(time, 1)?);
            let is_short = (1..MS).contains(&(until_ns - began_ns)) && self.threads.len() > 1;
            if is_short { until_ns.max(began_ns + self.scheduler.short_sleep_ns) } else { until_ns }
        } else {
            self.at(clock, time)?
        };
        self.wait_until(Wait::Time, until_ns).map(|()| 0)
    }

    pub(super) fn new_timer(&mut self, clock: u64, flags: u64) -> Answer {
        self.offset_ns(clock)?;
        let descriptor =
            self.install(Kind::Timer, O_RDWR | known_flags(flags, O_CLOEXEC | O_NONBLOCK)?)?;
        self.objects.timers.insert(self.id(descriptor)?, Timer { clock, ..Timer::OFF });
        Ok(descriptor)
    }

    pub(super) fn set_timer(&mut self, descriptor: u64, flags: u64, new: u64, old: u64) -> Answer {
        let id = self.id(descriptor)?;
        let timer = *self.objects.timers.get(&id).ok_or(Errno::EINVAL)?;
        let timer = self.exchange(timer, known_flags(flags, TFD_TIMER_ABSTIME)?, [new, old], 1)?;
        self.objects.timers.insert(id, timer);
        self.fire_timers();
        Ok(0)
    }

    pub(super) fn set_interval(&mut self, which: u64, new: u64, old: u64) -> Answer {
        if which as i32 != ITIMER_REAL {
            return decline(Errno::EINVAL, "for CPU time");
        }
        self.process_mut().alarm = self.exchange(self.process().alarm, 0, [new, old], 1_000)?;
        Ok(0)
    }

    pub(super) fn set_alarm(&mut self, seconds: u32) -> u64 {
        let due_ns = if seconds == 0 { NEVER } else { self.now_ns + u64::from(seconds) * SECOND };
        std::mem::replace(&mut self.process_mut().alarm, Timer { due_ns, ..Timer::OFF })
            .left_ns(self.now_ns)
            .div_ceil(SECOND)
    }

    /// Returns the timer that `new` describes, and describes the present one at `old`. Both have a
    /// period, and then a time.
    fn exchange(
        &self,
        timer: Timer,
        flags: i32,
        [new, old]: [u64; 2],
        unit_ns: u64,
    ) -> Answer<Timer> {
        let mut next = timer;
        if new != 0 {
            (next.period_ns, next.expiries) = (self.span_ns(new, unit_ns)?, 0);
            next.due_ns = match self.span_ns(new + 16, unit_ns)? {
                0 => NEVER,
                span_ns if flags == 0 => self.now_ns.saturating_add(span_ns),
                _ => self.at(timer.clock, new + 16)?,
            };
        }
        if old != 0 {
            self.put_time(old, timer.period_ns, unit_ns)?;
            self.put_time(old + 16, timer.left_ns(self.now_ns), unit_ns)?;
        }
        Ok(next)
    }

    pub(super) fn timers_deadline_ns(&self) -> u64 {
        let alarms = self.processes.values().map(|process| &process.alarm);
        self.objects
            .timers
            .values()
            .chain(alarms)
            .fold(NEVER, |first, timer| first.min(timer.due_ns))
    }

    pub(super) fn fire_timers(&mut self) {
        if self.timers_deadline_ns() > self.now_ns {
            return;
        }
        let alarmed = self
            .processes
            .iter_mut()
            .filter_map(|(pid, it)| it.alarm.fire(self.now_ns).then_some(*pid));
        for pid in Vec::from_iter(alarmed) {
            self.send_signal(pid, Signal::of_kernel(SIGALRM));
        }
        for id in Vec::from_iter(
            self.objects
                .timers
                .iter_mut()
                .filter_map(|(id, timer)| timer.fire(self.now_ns).then_some(*id)),
        ) {
            self.changed(id, EPOLLIN);
        }
    }
}
