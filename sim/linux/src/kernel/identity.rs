//! The made-up machine that a program sees: its numbers, limits, randomness, and the files that
//! describe it.

use std::fmt::Write as _;

use nix::errno::Errno;
use nix::libc::*;

use super::{Answer, Kernel, SECOND, decline, fail, known_flags, names, require};
use crate::tracer::words;
use crate::{HOME, address_of, name_of};

pub(super) const USER: u64 = 1_000;
const MEMORY_BYTES: u64 = 8 << 30;
const PR_GET_AUXV: i32 = 0x4155_5856;

/// Two cores, so that runtimes have threads that race.
pub(super) const CORES: u64 = 0b11;

/// The machine has one user and one group, without privileges. -1 asks for no change.
pub(super) fn keep_user(ids: &[u64]) -> Answer {
    let is_same = ids.iter().all(|id| [USER as i32, -1].contains(&(*id as i32)));
    if is_same { Ok(0) } else { decline(Errno::EPERM, "for another user") }
}

impl Kernel {
    pub(super) fn answer_about_machine(&mut self) -> Answer {
        let [a, b, c, d, ..] = self.call.arguments;
        match self.call.number {
            SYS_getrandom => {
                known_flags(c, (GRND_NONBLOCK | GRND_RANDOM | GRND_INSECURE) as i32)?;
                let bytes = self.random_bytes(b);
                Ok(self.guest().write(a, &bytes).map(|()| bytes.len() as u64)?)
            }
            SYS_getresuid | SYS_getresgid => [a, b, c]
                .into_iter()
                .try_fold(0, |_, to| self.put(to, &(USER as u32).to_le_bytes())),
            SYS_setuid | SYS_setgid => keep_user(&[a]),
            SYS_setreuid | SYS_setregid => keep_user(&[a, b]),
            SYS_setresuid | SYS_setresgid => keep_user(&[a, b, c]),
            SYS_setgroups | SYS_chroot | SYS_mount | SYS_sethostname | SYS_settimeofday
            | SYS_clock_settime => fail(Errno::EPERM),
            SYS_getuid | SYS_geteuid | SYS_getgid | SYS_getegid | SYS_setfsuid | SYS_setfsgid => {
                Ok(USER)
            }
            SYS_uname => {
                let fields = ["Linux", &self.host, "6.1.0", "#1 SMP", "x86_64", "(none)"];
                self.put(a, fields.map(|field| format!("{field:\0<65}")).concat().as_bytes())
            }
            SYS_sched_getaffinity
            | SYS_sched_setaffinity
            | SYS_sched_setparam..=SYS_sched_getscheduler
                if (a as i32) < 0 =>
            {
                fail(Errno::EINVAL)
            }
            SYS_sched_setaffinity => {
                let cores = u64::from(self.guest().read(c, 1)?[0]) & CORES;
                require(cores != 0, Errno::EINVAL)?;
                // A thread that pins itself must not change what the others see.
                if self.threads_of(self.pid).len() == 1 {
                    self.own_mut().cores = cores;
                }
                Ok(0)
            }
            SYS_sched_getaffinity => require(b >= 8, Errno::EINVAL)
                .and_then(|()| self.put(c, &words(&[self.own().cores])))
                .map(|_| 8),
            SYS_getcpu => self.put(a, &[0; 4]).and_then(|_| self.put(b, &[0; 4])),
            SYS_sched_getparam => self.put(b, &[0; 4]),
            SYS_getpriority => Ok((20 - self.own().niceness) as u64),
            SYS_setpriority => {
                self.own_mut().niceness = (c as i32).clamp(-20, 19);
                Ok(0)
            }
            SYS_sched_setparam | SYS_sched_setscheduler | SYS_sched_getscheduler => Ok(0),
            SYS_sched_yield | SYS_getgroups => Ok(0),
            // All kernels give the same answer.
            SYS_sched_get_priority_min | SYS_sched_get_priority_max => self.pass_on(),
            SYS_mlock | SYS_munlock | SYS_mlockall | SYS_munlockall => Ok(0),
            SYS_capget => self.put(b, &[0; 24]),
            SYS_getrusage => {
                self.put(b, &[0; size_of::<rusage>()])?;
                self.put_time(
                    b,
                    if a as i32 == RUSAGE_CHILDREN { 0 } else { self.process().cpu_ns },
                    1_000,
                )
            }
            SYS_times => self.put(a, &[0; size_of::<tms>()]).map(|_| self.now_ns / (SECOND / 100)),
            SYS_sysinfo => self.put(
                a,
                &words(&[
                    self.now_ns / SECOND,
                    0,
                    0,
                    0,
                    MEMORY_BYTES,
                    MEMORY_BYTES / 2,
                    0,
                    0,
                    0,
                    0,
                    1,
                    0,
                    0,
                    1,
                ]),
            ),
            SYS_getrlimit => self.change_limit(a as u32, 0, b),
            SYS_setrlimit => self.change_limit(a as u32, b, 0),
            SYS_prlimit64 if self.named(a)?.0 != self.pid => {
                decline(Errno::EPERM, "for another process")
            }
            SYS_prlimit64 => self.change_limit(b as u32, c, d),
            SYS_prctl => match a as i32 {
                PR_SET_NAME | PR_GET_NAME => self.pass_on(),
                PR_GET_AUXV | PR_SET_VMA => fail(Errno::EINVAL),
                PR_SET_PDEATHSIG => {
                    require(b <= 64, Errno::EINVAL)?;
                    self.process_mut().orphan_signal = b as i32;
                    Ok(0)
                }
                PR_SET_THP_DISABLE | PR_GET_THP_DISABLE | PR_SET_DUMPABLE | PR_SET_NO_NEW_PRIVS
                | PR_SET_TIMERSLACK => Ok(0),
                PR_CAPBSET_READ => require(b <= 40, Errno::EINVAL).map(|()| 1),
                option => decline(Errno::EINVAL, names::process_option(option)),
            },
            number if names::is_optional(number) => decline(Errno::ENOSYS, ""),
            _ => self.unsupported(""),
        }
    }

    pub(super) fn random_bytes(&mut self, len: u64) -> Vec<u8> {
        let len = len.min(32 << 20);
        let mut bytes = words(&Vec::from_iter((0..len.div_ceil(8)).map(|_| self.randomness.u64())));
        bytes.truncate(len as usize);
        bytes
    }

    /// The soft and the hard limit. Only those of descriptors and of files have an effect.
    pub(super) fn limit(&self, resource: u32) -> [u64; 2] {
        self.own().limits.get(&resource).copied().unwrap_or(match resource {
            RLIMIT_NOFILE => [1_024, 524_288],
            RLIMIT_STACK => [8 << 20; 2],
            _ => [RLIM_INFINITY; 2],
        })
    }

    fn change_limit(&mut self, resource: u32, new: u64, old: u64) -> Answer {
        require(resource <= RLIMIT_RTTIME, Errno::EINVAL)?;
        let before = self.limit(resource);
        if new != 0 {
            let [soft, hard] = self.guest().read_words(new)?;
            require(soft <= hard, Errno::EINVAL)?;
            require(hard <= before[1], Errno::EPERM)?;
            self.own_mut().limits.insert(resource, [soft, hard]);
        }
        self.put(old, &words(&before))
    }

    /// The content of a file that describes the machine.
    pub(super) fn made_up_file(&self, path: &str) -> Option<Vec<u8>> {
        let text = match path {
            "/etc/hosts" => {
                let mut hosts = "127.0.0.1 localhost\n".to_owned();
                for node in 1..=self.network.nodes {
                    let _ = writeln!(hosts, "{} {} nodes", address_of(node), name_of(node));
                }
                if self.host.starts_with("client") {
                    format!("{hosts}{} {}\n", self.network.address, self.host)
                } else {
                    hosts
                }
            }
            "/etc/hostname" | "/proc/sys/kernel/hostname" => format!("{}\n", self.host),
            "/etc/host.conf" => "multi on\n".to_owned(),
            "/etc/nsswitch.conf" => "hosts: files\npasswd: files\ngroup: files\n".to_owned(),
            "/etc/resolv.conf" => String::new(),
            "/etc/passwd" => format!("root:x:0:0::/:\nsquall:x:{USER}:{USER}::{HOME}:/bin/sh\n"),
            "/etc/group" => format!("root:x:0:\nsquall:x:{USER}:\n"),
            "/sys/devices/system/cpu/online" | "/sys/devices/system/cpu/possible" => {
                "0-1\n".to_owned()
            }
            "/proc/cpuinfo" => "processor\t: 0\n\nprocessor\t: 1\n\n".to_owned(),
            "/proc/meminfo" => {
                format!(
                    "MemTotal: {} kB\nMemFree: {1} kB\nMemAvailable: {1} kB\n",
                    MEMORY_BYTES >> 10,
                    MEMORY_BYTES >> 11
                )
            }
            "/proc/self/maps" => self.guest().stack_mapping(),
            "/proc/uptime" => format!("{}.00 0.00\n", self.now_ns / SECOND),
            "/proc/stat" => {
                let cores = ["cpu ", "cpu0", "cpu1"].map(|it| format!("{it}{}\n", " 0".repeat(10)));
                format!("{}btime {}\n", cores.concat(), self.wall_offset_ns / SECOND)
            }
            "/proc/sys/net/core/somaxconn" => format!("{}\n", super::net::BACKLOG_MAX),
            "/proc/self/auxv" => return Some(self.guest().auxiliary_vector()),
            _ => return None,
        };
        Some(text.into_bytes())
    }
}
