//! A file in the memory of the tracer, which children can map or execute. It is on no real disk.

use std::fs::File;
use std::ops::Range;
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::FileExt as _;

use rustix::fs::{MemfdFlags, SeekFrom, memfd_create, seek};

use crate::Exit;

pub(crate) struct MemoryFile(File);

fn refused(error: impl std::fmt::Display) -> Exit {
    Exit::Unsupported(format!("needs shared memory that the real machine refuses: {error}"))
}

impl MemoryFile {
    pub fn new(len: u64, bytes: &[u8]) -> Result<Self, Exit> {
        let file = Self(memfd_create("squall", MemfdFlags::CLOEXEC).map_err(refused)?.into());
        file.set_len(len).and_then(|()| file.write(0, bytes)).map(|()| file)
    }

    /// The path by which a child opens it.
    pub fn path(&self) -> String {
        format!("/proc/{}/fd/{}", nix::unistd::getpid(), self.0.as_raw_fd())
    }

    pub fn set_len(&self, len: u64) -> Result<(), Exit> {
        self.0.set_len(len).map_err(refused)
    }

    pub fn write(&self, offset: u64, bytes: &[u8]) -> Result<(), Exit> {
        self.0.write_all_at(bytes, offset).map_err(refused)
    }

    pub fn read(&self, range: Range<u64>) -> Result<Vec<u8>, Exit> {
        let mut bytes = vec![0; (range.end - range.start) as usize];
        self.0.read_exact_at(&mut bytes, range.start).map(|()| bytes).map_err(refused)
    }

    /// The first place from an offset on that may hold other bytes than zeros.
    pub fn next_data(&self, offset: u64) -> u64 {
        seek(&self.0, SeekFrom::Data(offset)).unwrap_or(u64::MAX)
    }
}
