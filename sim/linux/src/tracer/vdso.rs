//! The clock that a child reads without a call.
//!
//! Its private copy of the vDSO gets another `clock_gettime` and `gettimeofday`, and loses all
//! other functions. To hide the whole vDSO would not be enough, because some libraries ask Linux
//! for it. [`PAGE`] has the monotonic time, the wall time, and the number of readings. Each reading
//! adds a nanosecond, so that no two are equal.

use nix::errno::Errno;

use super::{Guest, PAGE, field, words};

/// The function, after `mov r8, PAGE`. Each 256th reading is a call, so that a thread which spins
/// on the clock gives way. So is each reading of CPU time.
const CODE: [&[u8]; 24] = [
    &[0x49, 0xff, 0x40, 0x10],       // inc qword [r8 + 16]
    &[0x49, 0x8b, 0x40, 0x10],       // mov rax, [r8 + 16]
    &[0x84, 0xc0],                   // test al, al
    &[0x74, 0x32],                   // jz call
    &[0x8d, 0x4f, 0xfe],             // lea ecx, [rdi - CLOCK_PROCESS_CPUTIME_ID]
    &[0x83, 0xf9, 0x01],             // cmp ecx, 1
    &[0x76, 0x2a],                   // jbe call
    &[0x83, 0xff, 0x07],             // cmp edi, CLOCK_BOOTTIME
    &[0x77, 0x25],                   // ja call
    &[0xb9, 0x21, 0x00, 0x00, 0x00], // mov ecx, 1 << CLOCK_REALTIME | 1 << CLOCK_REALTIME_COARSE
    &[0x31, 0xd2],                   // xor edx, edx
    &[0x0f, 0xa3, 0xf9],             // bt ecx, edi
    &[0x0f, 0x92, 0xc2],             // setc dl
    &[0x49, 0x03, 0x04, 0xd0],       // add rax, [r8 + 8 * rdx]
    &[0x31, 0xd2],                   // xor edx, edx
    &[0xb9, 0x00, 0xca, 0x9a, 0x3b], // mov ecx, 1_000_000_000
    &[0x48, 0xf7, 0xf1],             // div rcx
    &[0x48, 0x89, 0x06],             // mov [rsi], rax
    &[0x48, 0x89, 0x56, 0x08],       // mov [rsi + 8], rdx
    &[0x31, 0xc0],                   // xor eax, eax
    &[0xc3],                         // ret
    &[0xb8, 0xe4, 0x00, 0x00, 0x00], // call: mov eax, SYS_clock_gettime
    &[0x0f, 0x05],                   // syscall
    &[0xc3],                         // ret
];

/// `gettimeofday`, which stands just before that function.
const TIME_OF_DAY: [&[u8]; 15] = [
    &[0x48, 0x85, 0xf6],             // test rsi, rsi
    &[0x74, 0x04],                   // jz time
    &[0x48, 0x83, 0x26, 0x00],       // and qword [rsi], 0
    &[0x48, 0x85, 0xff],             // time: test rdi, rdi
    &[0x74, 0x19],                   // jz done
    &[0x48, 0x89, 0xfe],             // mov rsi, rdi
    &[0x31, 0xff],                   // xor edi, edi
    &[0xe8, 0x12, 0x00, 0x00, 0x00], // call clock_gettime
    &[0x8b, 0x46, 0x08],             // mov eax, [rsi + 8]
    &[0x31, 0xd2],                   // xor edx, edx
    &[0xb9, 0xe8, 0x03, 0x00, 0x00], // mov ecx, 1_000
    &[0xf7, 0xf1],                   // div ecx
    &[0x89, 0x46, 0x08],             // mov [rsi + 8], eax
    &[0x31, 0xc0],                   // done: xor eax, eax
    &[0xc3],                         // ret
];

/// Constants of ELF.
pub(super) const SHT_DYNSYM: usize = 11;
const SHF_EXECINSTR: usize = 4;
const STT_FUNC: u8 = 2;
pub(super) const SECTION_BYTES: usize = 64;
pub(super) const SYMBOL_BYTES: usize = 24;

impl Guest {
    /// Shows the monotonic time and the wall time.
    pub fn show_time(&mut self, times_ns: [u64; 2]) -> Result<(), Errno> {
        if std::mem::replace(&mut self.shown, times_ns) == times_ns {
            return Ok(());
        }
        self.write(PAGE, &words(&times_ns))
    }

    /// The time that readings have added so far.
    pub fn readings_ns(&self) -> Result<u64, Errno> {
        self.read_words(PAGE + 16).map(|[readings]| readings)
    }

    pub(super) fn replace_vdso(&mut self, base: u64) -> Result<(), Errno> {
        let header = self.read(base, 64)?;
        let (table, count) = (field(&header, 0x28, 8) as usize, field(&header, 0x3c, 2) as usize);
        let elf = self.read(base, (table + count * SECTION_BYTES) as u64)?;
        let number = |at, len| field(&elf, at, len) as usize;
        let (section, offset) = (|n| table + n * SECTION_BYTES, |section| number(section + 24, 8));
        let symbols = (0..count)
            .map(section)
            .find(|it| number(it + 4, 4) == SHT_DYNSYM)
            .ok_or(Errno::ENOENT)?;
        let text = (0..count)
            .map(section)
            .find(|it| number(it + 8, 8) & SHF_EXECINSTR != 0)
            .ok_or(Errno::ENOENT)?;
        let (text, names) = (offset(text) as u64, offset(section(number(symbols + 40, 4))));
        let (first, mut new) = (TIME_OF_DAY.concat(), elf.clone());
        let code = [&first[..], &[0x49, 0xb8], &PAGE.to_le_bytes(), &CODE.concat()].concat();
        let mut put = |at: usize, bytes: &[u8]| new[at..at + bytes.len()].copy_from_slice(bytes);
        put(text as usize, &code);
        self.gate = base + text + code.len() as u64 - 3;

        let symbols =
            (offset(symbols)..offset(symbols) + number(symbols + 32, 8)).step_by(SYMBOL_BYTES);
        for symbol in symbols.filter(|symbol| elf[symbol + 4] & 15 == STT_FUNC) {
            // The two functions get their new addresses, and all others get the empty name.
            match elf[names + number(symbol, 4)..].split(|byte| *byte == 0).next() {
                Some(b"__vdso_gettimeofday") => put(symbol + 8, &words(&[text])),
                Some(b"__vdso_clock_gettime") => {
                    put(symbol + 8, &words(&[text + first.len() as u64]))
                }
                _ => put(symbol, &[0; 4]),
            }
        }
        self.patch(base, &new)
    }
}
