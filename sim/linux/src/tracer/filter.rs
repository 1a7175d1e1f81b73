//! The seccomp filter, which decides whether the tracer sees a call.

use nix::libc::*;

use super::{SCRATCH, words};

/// The calls that go to Linux unseen. They concern only the memory of the process and its handlers
/// of signals.
const UNSEEN: [i64; 6] =
    [SYS_madvise, SYS_brk, SYS_rt_sigaction, SYS_rt_sigreturn, SYS_sigaltstack, SYS_arch_prctl];

/// The calls that fail with `ENOSYS`, and are not listed. Standard libraries try them in nearly
/// each program, and have another way.
const ABSENT: [i64; 3] = [SYS_statx, SYS_clone3, SYS_rseq];

const AUDIT_ARCH_X86_64: u32 = 0xc000_003e;
const X32_SYSCALL_BIT: u32 = 0x4000_0000;

/// The offsets of `seccomp_data`.
const NUMBER: u32 = 0;
const ARCHITECTURE: u32 = 4;
const THIRD_ARGUMENT: u32 = 32;
const FOURTH_ARGUMENT: u32 = 40;

/// A `sock_fprog` with its instructions, to be put at [`SCRATCH`].
pub(super) fn program() -> Vec<u8> {
    let op = |code: u32, [yes, no]: [u64; 2], value: u32| {
        u64::from(code) | yes << 16 | no << 24 | u64::from(value) << 32
    };
    let (load, answer) = (|at| op(BPF_LD | BPF_ABS, [0, 0], at), |it| op(BPF_RET, [0, 0], it));

    // The calls of i386 and x32 have other numbers. There, that of `brk` means `chdir`.
    let mut code = vec![
        load(ARCHITECTURE),
        op(BPF_JMP | BPF_JEQ, [0, 2], AUDIT_ARCH_X86_64),
        load(NUMBER),
        op(BPF_JMP | BPF_JSET, [0, 1], X32_SYSCALL_BIT),
        answer(SECCOMP_RET_TRAP),
    ];
    for (calls, result) in
        [(&UNSEEN[..], SECCOMP_RET_ALLOW), (&ABSENT, SECCOMP_RET_ERRNO | ENOSYS as u32)]
    {
        code.extend(
            calls
                .iter()
                .flat_map(|call| [op(BPF_JMP | BPF_JEQ, [0, 1], *call as u32), answer(result)]),
        );
    }

    // Private anonymous memory is unseen too, and so is a protection that allows no stores.
    code.extend([
        op(BPF_JMP | BPF_JEQ, [0, 2], SYS_mprotect as u32),
        load(THIRD_ARGUMENT),
        op(BPF_JMP | BPF_JSET, [4, 5], PROT_WRITE as u32),
        op(BPF_JMP | BPF_JEQ, [0, 3], SYS_mmap as u32),
        load(FOURTH_ARGUMENT),
        op(BPF_JMP | BPF_JSET, [1, 0], MAP_SHARED as u32),
        op(BPF_JMP | BPF_JSET, [1, 0], MAP_ANONYMOUS as u32),
        answer(SECCOMP_RET_TRACE),
        answer(SECCOMP_RET_ALLOW),
    ]);
    [words(&[code.len() as u64, SCRATCH + 16]), words(&code)].concat()
}
