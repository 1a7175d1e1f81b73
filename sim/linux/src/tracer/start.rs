//! Starts a child that is traced and filtered from its first instruction on.
//!
//! Code between `fork` and `exec` would need `unsafe`. So the child begins as a shell that waits
//! for its input, and the tracer makes the necessary calls in it. If the storm dies before it has
//! attached, that input ends, and so does the shell.

use std::collections::BTreeMap;
use std::fs::File;
use std::os::unix::process::CommandExt as _;
use std::process::Stdio;

use nix::errno::Errno;
use nix::libc::*;
use nix::sys::ptrace::{self, Options};
use nix::unistd::Pid;

use super::watch::{Pinned, Watched};
use super::{Guest, MAIN, PAGE, SCRATCH, Thread, succeeded, words};
use crate::{Command, HOME};

const SHELL: &str = "/bin/sh";

/// The calls that go to Linux unseen. They concern only the memory of the process and its handlers
/// of signals.
const UNSEEN: [i64; 8] = [
    SYS_mprotect,
    SYS_madvise,
    SYS_brk,
    SYS_rt_sigaction,
    SYS_rt_sigreturn,
    SYS_sigaltstack,
    SYS_arch_prctl,
    SYS_set_robust_list,
];

/// The calls that fail with `ENOSYS`. Older kernels lack them, so libraries have another way.
const ABSENT: [i64; 11] = [
    SYS_statx,
    SYS_clone3,
    SYS_rseq,
    SYS_pkey_alloc,
    SYS_openat2,
    SYS_close_range,
    SYS_membarrier,
    SYS_pidfd_open,
    SYS_get_mempolicy,
    SYS_mbind,
    SYS_copy_file_range,
];

const ENVIRONMENT: [&str; 7] = [
    "PATH=/usr/local/bin:/usr/bin:/bin",
    "USER=squall",
    "LANG=C.UTF-8",
    "TERM=dumb",
    "NO_COLOR=1",
    // With more processors, Go waits for other threads in loops without calls.
    "GOMAXPROCS=1",
    // OpenSSL and its forks would take randomness from RDRAND and RDSEED, which cannot be trapped.
    "OPENSSL_ia32cap=~0x4000000000000000:~0x40000",
];

/// The code segment of 64-bit programs.
const LONG_MODE: u64 = 0x33;

/// A step that has failed.
type Failed = (&'static str, Errno);

/// Checks that this machine can trace an executable.
///
/// # Errors
/// The rest of the sentence "The program ...".
pub fn probe(command: &Command) -> Result<(), String> {
    Guest::start(command, [0; 2]).map(drop)
}

impl Guest {
    /// Returns the child before its first instruction. `random` is the seed of its C library.
    pub fn start(command: &Command, random: [u64; 2]) -> Result<Self, String> {
        let (pinned, mut shell) = (Pinned::new(), std::process::Command::new(SHELL));
        // With a group of its own, the child does not get the terminal's Ctrl-C.
        shell
            .env_clear()
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .process_group(0);

        let child = shell
            .spawn()
            .map_err(|error| format!("cannot start, because {SHELL} does not: {error}"))?;
        let pid = Pid::from_raw(child.id() as i32);
        let mut guest = Self {
            pid,
            threads: BTreeMap::new(),
            gate: 0,
            memory: None,
            watched: Watched::new(pid),
            _pinned: pinned,
        };

        let attached = guest.attach().map_err(|error| ("ptrace", error));
        match attached.and_then(|()| guest.execute(command)).and_then(|()| guest.confine(random)) {
            Ok(()) => Ok(guest),
            Err(("execve", error)) => Err(format!(
                "cannot start ({}); expected an executable for Linux on x86-64",
                error.desc()
            )),
            Err((step, error)) => Err(format!(
                "cannot be traced, because this machine refuses {step} ({}); a container needs \
                 `--security-opt seccomp=unconfined`, and no debugger may follow the children of \
                 squall",
                error.desc()
            )),
        }
    }

    /// Stops the shell at the entry of any call.
    fn attach(&mut self) -> Result<(), Errno> {
        // Without the stop at its exit, the wait for a first thread that was killed from outside
        // would never end.
        let stops = Options::PTRACE_O_TRACESECCOMP
            | Options::PTRACE_O_TRACECLONE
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
        self.threads.insert(MAIN, Thread { id: self.pid, registers, is_at_entry: true });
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
        self.call(MAIN, number, arguments)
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
    fn execute(&mut self, command: &Command) -> Result<(), Failed> {
        let (block, pointers) = argument_block(command);
        self.map_page(block.len() as u64)?;
        self.must("personality", SYS_personality, &[ADDR_NO_RANDOMIZE as u64], &[])?;
        self.must(
            "a stack of 8 MiB",
            SYS_setrlimit,
            &[RLIMIT_STACK.into(), SCRATCH],
            &words(&[8 << 20; 2]),
        )?;
        self.must("prctl", SYS_prctl, &[PR_SET_NO_NEW_PRIVS as u64, 1], &[])?;
        self.must("prctl", SYS_prctl, &[PR_SET_PDEATHSIG as u64, SIGKILL as u64], &[])?;
        self.must(
            "sigprocmask",
            SYS_rt_sigprocmask,
            &[SIG_SETMASK as u64, SCRATCH, 0, 8],
            &[0; 8],
        )?;

        let ignored = self.masks(MAIN).map_err(|error| ("/proc", error))?.ignored;
        for signal in (1..32).filter(|signal| ignored >> (signal - 1) & 1 == 1) {
            self.must("sigaction", SYS_rt_sigaction, &[signal, SCRATCH, 0, 8], &[0; 32])?;
        }
        self.must("execve", SYS_execve, &pointers, &block)
    }

    /// Takes the real clocks and all real calls away.
    fn confine(&mut self, random: [u64; 2]) -> Result<(), Failed> {
        let registers = ptrace::getregs(self.pid).map_err(|error| ("ptrace", error))?;
        if registers.cs != LONG_MODE {
            return Err(("execve", Errno::ENOEXEC));
        }
        self.thread(MAIN).registers = registers;
        self.memory = File::options().write(true).open(format!("/proc/{}/mem", self.pid)).ok();
        self.replace_auxiliaries(random).map_err(|error| ("a change of the vDSO", error))?;
        self.map_page(0)?;
        self.must("PR_SET_TSC", SYS_prctl, &[PR_SET_TSC as u64, PR_TSC_SIGSEGV as u64], &[])?;
        self.must(
            "seccomp",
            SYS_seccomp,
            &[SECCOMP_SET_MODE_FILTER.into(), SECCOMP_FILTER_FLAG_SPEC_ALLOW, SCRATCH],
            &filter(),
        )
    }

    fn replace_auxiliaries(&mut self, random: [u64; 2]) -> Result<(), Errno> {
        let vector = self.auxiliary_vector();
        let value = |key| {
            let pair = vector.chunks_exact(16).find(|pair| super::field(pair, 0, 8) == key);
            pair.map(|pair| super::field(pair, 8, 8)).ok_or(Errno::ENOENT)
        };
        self.write(value(AT_RANDOM)?, &words(&random))?;
        self.replace_vdso(value(AT_SYSINFO_EHDR)?)
    }
}

/// The data for `execve`, to be put at [`SCRATCH`], and its three arguments.
fn argument_block(command: &Command) -> (Vec<u8>, [u64; 3]) {
    let home = format!("HOME={HOME}");
    let variables = ENVIRONMENT
        .into_iter()
        .chain([&*home])
        .chain(command.environment.iter().map(String::as_str));
    let variables =
        BTreeMap::from_iter(variables.map(|variable| (variable.split('=').next(), variable)));
    let mut block = Vec::new();
    let mut put = |bytes: &[u8]| {
        let at = SCRATCH + block.len() as u64;
        // These zeros end a text, and also a list.
        block.extend([bytes, &[0; 8]].concat());
        at
    };
    let arguments =
        Vec::from_iter(command.arguments.iter().map(|argument| put(argument.as_bytes())));
    let variables = Vec::from_iter(variables.values().map(|variable| put(variable.as_bytes())));
    let pointers = [put(command.path.as_bytes()), put(&words(&arguments)), put(&words(&variables))];
    (block, pointers)
}

/// A `sock_fprog` with its instructions, to be put at [`SCRATCH`].
fn filter() -> Vec<u8> {
    // The offsets of `seccomp_data`.
    const NUMBER: u32 = 0;
    const FOURTH_ARGUMENT: u32 = 40;
    let op = |code: u32, [yes, no]: [usize; 2], value: u32| {
        u64::from(code) | (yes << 16 | no << 24) as u64 | u64::from(value) << 32
    };
    let mut code = vec![op(BPF_LD | BPF_ABS, [0, 0], NUMBER)];
    let answers = UNSEEN
        .map(|call| (call, SECCOMP_RET_ALLOW))
        .into_iter()
        .chain(ABSENT.map(|call| (call, SECCOMP_RET_ERRNO | ENOSYS as u32)));
    code.extend(answers.flat_map(|(call, answer)| {
        [op(BPF_JMP | BPF_JEQ, [0, 1], call as u32), op(BPF_RET, [0, 0], answer)]
    }));
    code.extend([
        op(BPF_JMP | BPF_JEQ, [0, 2], SYS_mmap as u32),
        op(BPF_LD | BPF_ABS, [0, 0], FOURTH_ARGUMENT),
        op(BPF_JMP | BPF_JSET, [1, 0], MAP_ANONYMOUS as u32),
        op(BPF_RET, [0, 0], SECCOMP_RET_TRACE),
        op(BPF_RET, [0, 0], SECCOMP_RET_ALLOW),
    ]);
    [words(&[code.len() as u64, SCRATCH + 16]), words(&code)].concat()
}
