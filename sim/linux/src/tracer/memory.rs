//! Reads and writes the memory of a child. A wrong address is an error, as for Linux.

use std::io::{IoSlice, IoSliceMut};
use std::os::unix::fs::FileExt as _;

use nix::errno::Errno;
use nix::sys::uio::{RemoteIoVec, process_vm_readv, process_vm_writev};

use super::Guest;

/// The number in some bytes of a structure.
pub(crate) fn field(bytes: &[u8], at: usize, len: usize) -> u64 {
    let mut word = [0; 8];
    word[..len].copy_from_slice(&bytes[at..at + len]);
    u64::from_le_bytes(word)
}

/// The bytes of a structure whose fields have 64 bits.
pub(crate) fn words(fields: &[u64]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(8 * fields.len());
    fields.iter().for_each(|field| bytes.extend_from_slice(&field.to_le_bytes()));
    bytes
}

impl Guest {
    pub fn read(&self, at: u64, len: u64) -> Result<Vec<u8>, Errno> {
        let (mut bytes, theirs) =
            (vec![0; len as usize], RemoteIoVec { base: at as usize, len: len as usize });
        let read = process_vm_readv(self.pid, &mut [IoSliceMut::new(&mut bytes)], &[theirs])?;
        if read == bytes.len() { Ok(bytes) } else { Err(Errno::EFAULT) }
    }

    pub fn read_words<const N: usize>(&self, at: u64) -> Result<[u64; N], Errno> {
        let bytes = self.read(at, 8 * N as u64)?;
        Ok(std::array::from_fn(|n| field(&bytes, 8 * n, 8)))
    }

    pub fn read_int(&self, at: u64) -> Result<i32, Errno> {
        Ok(field(&self.read(at, 4)?, 0, 4) as i32)
    }

    /// Reads up to a zero. It goes in pieces that end with their page, because the next page may
    /// not exist.
    pub fn read_text(&self, mut at: u64, most: usize) -> Result<String, Errno> {
        let mut text = Vec::new();
        while text.len() < most {
            let piece = self.read(at, 256 - at % 256)?;
            if let Ok(last) = std::ffi::CStr::from_bytes_until_nul(&piece) {
                return Ok(crate::text::from_bytes(&[&text, last.to_bytes()].concat()));
            }
            at += piece.len() as u64;
            text.extend(piece);
        }
        Err(Errno::ENAMETOOLONG)
    }

    pub fn write(&self, at: u64, bytes: &[u8]) -> Result<(), Errno> {
        let written = process_vm_writev(
            self.pid,
            &[IoSlice::new(bytes)],
            &[RemoteIoVec { base: at as usize, len: bytes.len() }],
        )?;
        if written == bytes.len() { Ok(()) } else { Err(Errno::EFAULT) }
    }

    /// Writes even to memory that the child may only read.
    pub(super) fn patch(&self, at: u64, bytes: &[u8]) -> Result<(), Errno> {
        let memory = std::fs::File::options().write(true).open(format!("/proc/{}/mem", self.pid));
        memory.and_then(|memory| memory.write_all_at(bytes, at)).map_err(|_| Errno::EACCES)
    }

    /// The auxiliary vector that Linux gave to the child.
    pub fn auxiliary_vector(&self) -> Vec<u8> {
        std::fs::read(format!("/proc/{}/auxv", self.pid)).unwrap_or_default()
    }

    fn mappings(&self) -> String {
        std::fs::read_to_string(format!("/proc/{}/maps", self.pid)).unwrap_or_default()
    }

    /// The line of `/proc/self/maps` in which the C library looks for its stack.
    pub fn stack_mapping(&self) -> String {
        self.mappings().split_inclusive('\n').filter(|line| line.contains("[stack]")).collect()
    }

    /// An address of code, as the command that names its function.
    pub(super) fn place_of(&self, address: u64) -> String {
        let mappings = self.mappings();
        let mut files = mappings.lines().filter_map(|line| {
            Some((u64::from_str_radix(line.split('-').next()?, 16).ok()?, &line[line.find('/')?..]))
        });
        let file = files.clone().rfind(|(start, _)| *start <= address).map(|(_, file)| file);
        // Only an executable with fixed addresses has low ones.
        match files.find(|(_, other)| Some(*other) == file) {
            Some((base, file)) => {
                format!(
                    "`addr2line -Cfe {file} {:#x}`",
                    if base > u32::MAX.into() { address - base } else { address }
                )
            }
            None => format!("{address:#x}"),
        }
    }
}
