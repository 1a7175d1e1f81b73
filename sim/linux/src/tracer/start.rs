//! Starts a child that is traced and filtered from its first instruction on.
//!
//! Code between `fork` and `exec` would need `unsafe`. So the child begins as a shell that waits
//! for its input, and the tracer makes the necessary calls in it. If the storm dies before it has
//! attached, that input ends, and so does the shell.

use std::os::unix::process::CommandExt as _;
use std::process::Stdio;

use nix::errno::Errno;
use nix::libc::*;
use nix::sys::ptrace::{self, Options};
use nix::unistd::Pid;

use super::watch::Pinned;
use super::{Guest, Masks, MemoryFile, PAGE, SCRATCH, Thread, ThreadId, bit, succeeded, words};
use crate::text::to_bytes;

const SHELL: &str = "/bin/sh";

/// The step that fails if the executable is at fault, and not this machine.
pub(crate) const EXECVE: &str = "execve";

/// The code segment of 64-bit programs.
const LONG_MODE: u64 = 0x33;

/// A step that has failed.
type Failed = (&'static str, Errno);

pub(crate) enum Executable {
    Real(String),
    /// A copy of a file on the simulated disk.
    Copy(MemoryFile),
}

/// The arguments of an `execve`, and the signals that stay blocked or ignored.
pub(crate) struct Launch {
    pub executable: Executable,
    pub arguments: Vec<String>,
    pub environment: Vec<String>,
    pub masks: Masks,
}

/// The rest of the sentence "The program ...".
pub(crate) fn explain((step, error): Failed) -> String {
    let error = error.desc();
    match step {
        SHELL => format!("cannot start, because {SHELL} does not: {error}"),
        EXECVE => format!(
            "cannot start ({error}); expected an executable for Linux on x86-64, or a script with \
             `#!`"
        ),
        _ => format!(
            "cannot be traced, because this machine refuses {step} ({error}); a container needs \
             `--security-opt seccomp=unconfined`, and no debugger may follow the children of squall"
        ),
    }
}

impl Guest {
    /// Returns the child before its first instruction. `random` is the seed of its C library.
    pub fn start(launch: &Launch, first: ThreadId, random: [u64; 2]) -> Result<Self, Failed> {
        let (pinned, mut shell) = (Pinned::new(), std::process::Command::new(SHELL));
        // With a group of its own, the child does not get the terminal's Ctrl-C.
        shell
            .env_clear()
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .process_group(0);

        let child =
            shell.spawn().map_err(|error| (SHELL, error.try_into().unwrap_or(Errno::EIO)))?;
        let mut guest = Self::new(Pid::from_raw(child.id() as i32), first, pinned);
        guest.attach().map_err(|error| ("ptrace", error))?;
        guest.execute(launch)?;
        guest.confine(&launch.executable, random).map(|()| guest)
    }

    /// Stops the shell at the entry of any call.
    fn attach(&mut self) -> Result<(), Errno> {
        // Without the stop at its exit, the wait for a first thread that was killed from outside
        // would never end.
        let stops = Options::PTRACE_O_TRACESECCOMP
            | Options::PTRACE_O_TRACECLONE
            | Options::PTRACE_O_TRACEFORK
            | Options::PTRACE_O_TRACEEXIT;
        ptrace::seize(
            self.pid,
            stops | Options::PTRACE_O_TRACESYSGOOD | Options::PTRACE_O_EXITKILL,
        )?;
        ptrace::interrupt(self.pid)?;
        self.wait(self.pid)?;
        self.run_to_edge(self.pid)?;
        let registers = ptrace::getregs(self.pid)?;
        self.gate = registers.rip - 2;
        self.threads.insert(self.first, Thread { id: self.pid, registers, is_at_entry: true });
        Ok(())
    }

    /// Makes a call that must succeed, with some data at [`SCRATCH`].
    fn must(
        &mut self,
        name: &'static str,
        number: i64,
        arguments: &[u64],
        data: &[u8],
    ) -> Result<(), Failed> {
        self.write(SCRATCH, data).map_err(|error| ("process_vm_writev", error))?;
        self.call(self.first, number, arguments)
            .and_then(succeeded)
            .map(drop)
            .map_err(|error| (name, error))
    }

    fn map_page(&mut self, len: u64) -> Result<(), Failed> {
        let (access, flags) = (PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED);
        self.must(
            "mmap",
            SYS_mmap,
            &[PAGE, len + 8_192, access as u64, flags as u64, u64::MAX],
            &[],
        )
    }

    /// Resets all that the shell has inherited, and replaces it by the program.
    fn execute(&mut self, launch: &Launch) -> Result<(), Failed> {
        let (block, pointers) = argument_block(launch);
        self.map_page(block.len() as u64)?;
        if let Executable::Copy(file) = &launch.executable {
            let copy =
                self.open(self.first, &file.path(), O_RDONLY).map_err(|error| ("/proc", error))?;
            self.must("dup2", SYS_dup2, &[copy, 0], &[])?;
        }

        self.must("personality", SYS_personality, &[ADDR_NO_RANDOMIZE as u64], &[])?;
        self.must(
            "a stack of 8 MiB",
            SYS_setrlimit,
            &[RLIMIT_STACK.into(), SCRATCH],
            &words(&[8 << 20; 2]),
        )?;
        self.must("prctl", SYS_prctl, &[PR_SET_NO_NEW_PRIVS as u64, 1], &[])?;

        self.must(
            "sigprocmask",
            SYS_rt_sigprocmask,
            &[SIG_SETMASK as u64, SCRATCH, 0, 8],
            &words(&[launch.masks.blocked]),
        )?;

        let ignored = self.masks(self.first).map_err(|error| ("/proc", error))?.ignored;
        for signal in (1..=64).filter(|signal| (ignored ^ launch.masks.ignored) & bit(*signal) != 0)
        {
            let action = words(&[(ignored & bit(signal) == 0).into(), 0, 0, 0]);
            self.must("sigaction", SYS_rt_sigaction, &[signal as u64, SCRATCH, 0, 8], &action)?;
        }
        self.must(EXECVE, SYS_execve, &pointers, &block)
    }

    /// Takes the real clocks and all real calls away.
    fn confine(&mut self, executable: &Executable, random: [u64; 2]) -> Result<(), Failed> {
        let registers = ptrace::getregs(self.pid).map_err(|error| ("ptrace", error))?;
        if registers.cs != LONG_MODE {
            return Err((EXECVE, Errno::ENOEXEC));
        }
        self.thread(self.first).registers = registers;
        self.replace_auxiliaries(executable, random)
            .map_err(|error| ("a change of the vDSO", error))?;
        self.map_page(0)?;
        self.must("PR_SET_TSC", SYS_prctl, &[PR_SET_TSC as u64, PR_TSC_SIGSEGV as u64], &[])?;
        self.must(
            "seccomp",
            SYS_seccomp,
            &[SECCOMP_SET_MODE_FILTER.into(), SECCOMP_FILTER_FLAG_SPEC_ALLOW, SCRATCH],
            &super::filter::program(),
        )
    }

    fn replace_auxiliaries(
        &mut self,
        executable: &Executable,
        random: [u64; 2],
    ) -> Result<(), Errno> {
        let vector = self.auxiliary_vector();
        let value = |key| {
            let pair = vector.chunks_exact(16).find(|pair| super::field(pair, 0, 8) == key);
            pair.map(|pair| super::field(pair, 8, 8)).ok_or(Errno::ENOENT)
        };
        self.write(value(AT_RANDOM)?, &words(&random))?;
        match executable {
            Executable::Real(path) => self.patch_executable(path, value(AT_ENTRY)?)?,
            Executable::Copy(file) => self.patch_executable(&file.path(), value(AT_ENTRY)?)?,
        }
        self.replace_vdso(value(AT_SYSINFO_EHDR)?)
    }
}

/// The data for `execve`, to be put at [`SCRATCH`], and its three arguments.
fn argument_block(launch: &Launch) -> (Vec<u8>, [u64; 3]) {
    // The path stands on the program's stack, so it must not contain a real process id.
    let path =
        if let Executable::Real(path) = &launch.executable { path } else { "/proc/self/fd/0" };
    let mut block = Vec::new();
    let mut put = |bytes: &[u8]| {
        let at = SCRATCH + block.len() as u64;
        // These zeros end a text, and also a list.
        block.extend([bytes, &[0; 8]].concat());
        at
    };
    let [arguments, variables] = [&launch.arguments, &launch.environment]
        .map(|list| words(&Vec::from_iter(list.iter().map(|text| put(&to_bytes(text))))));
    let pointers = [put(path.as_bytes()), put(&arguments), put(&variables)];
    (block, pointers)
}
