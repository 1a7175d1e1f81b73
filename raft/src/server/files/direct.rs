//! Durable writes that bypass the page cache.
//!
//! The device reads the bytes from one place. The page cache would make new pages for them, look
//! for these pages at the sync, and push out pages that are still read. Nobody reads the new bytes
//! soon, since the newest entries are in memory. A batch of 1 MiB takes 760 us instead of 910.
//! Short writes gain nothing. Long ones stay with the page cache, which writes one part while the
//! next is copied.
//!
//! Not every file system supports this, and some refuse certain places in a file. Neither is known
//! beforehand. The page cache takes the bytes in these cases.

use std::fs::File;
use std::io::{self, ErrorKind};
use std::ops::RangeInclusive;
use std::os::unix::fs::FileExt as _;

use memmap2::MmapMut;
#[cfg(target_os = "linux")]
use rustix::fs::{OFlags, fcntl_setfl};

/// The lengths of writes that gain from this, in bytes.
const LENGTHS: RangeInclusive<usize> = 64 << 10..=LARGE_PAGE_BYTES;

/// After this many refusals in a row no further attempt is made, because each one costs a copy.
const REFUSALS_MAX: u32 = 8;

/// The length of a large page.
const LARGE_PAGE_BYTES: usize = 2 << 20;

/// Writes bytes and bypasses the page cache.
#[derive(Debug, Default)]
pub(super) struct Direct {
    /// The buffer to which each write is copied first. It is a large page if there is one, because
    /// a device reads that in one piece. It exists from the first write on.
    memory: Option<MmapMut>,
    /// Refusals since the last success.
    refusals: u32,
}

impl Direct {
    /// Writes the bytes if the file system can do it. If it returns false, any bytes may be in
    /// their place, and all of them must be written in another way.
    ///
    /// # Errors
    /// The operating system's errors, except for places that it refuses.
    pub(super) fn write(&mut self, file: &File, offset: u64, bytes: &[u8]) -> io::Result<bool> {
        if self.refusals >= REFUSALS_MAX
            || !LENGTHS.contains(&bytes.len())
            || !set_direct(file, true)?
        {
            return Ok(false);
        }

        let written = self.copied(bytes).map(|copied| file.write_all_at(copied, offset));
        set_direct(file, false)?;
        let written = written.unwrap_or(Err(ErrorKind::InvalidInput.into()));
        match written {
            Err(error)
                if matches!(error.kind(), ErrorKind::InvalidInput | ErrorKind::Unsupported) =>
            {
                self.refusals += 1;
                Ok(false)
            }
            other => {
                self.refusals = 0;
                other.map(|()| true)
            }
        }
    }

    /// Copies the bytes to the buffer; `None` if there is no memory for it.
    fn copied(&mut self, bytes: &[u8]) -> Option<&[u8]> {
        if self.memory.is_none() {
            self.memory = allocate().ok();
        }
        let memory = self.memory.as_mut()?;
        let begin = memory.as_ptr().align_offset(LARGE_PAGE_BYTES) % LARGE_PAGE_BYTES;
        let place = &mut memory[begin..][..bytes.len()];
        place.copy_from_slice(bytes);
        Some(place)
    }
}

/// Allocates memory that contains a whole large page.
fn allocate() -> io::Result<MmapMut> {
    let memory = MmapMut::map_anon(2 * LARGE_PAGE_BYTES)?;
    #[cfg(target_os = "linux")]
    {
        // The program around the server may fork during a direct write. If the child shared these
        // pages, the file could get other bytes than were copied here (open(2), `O_DIRECT`).
        memory.advise(memmap2::Advice::DontFork)?;
        let _ = memory.advise(memmap2::Advice::HugePage); // only a hint
    }
    Ok(memory)
}

/// Turns direct writes on or off. Returns whether the file system supports that. Only one operation
/// at a time uses a file, so no other one is affected.
#[cfg(target_os = "linux")]
fn set_direct(file: &File, is_direct: bool) -> io::Result<bool> {
    match fcntl_setfl(file, if is_direct { OFlags::DIRECT } else { OFlags::empty() }) {
        Ok(()) => Ok(true),
        Err(_) if is_direct => Ok(false),
        Err(error) => Err(error.into()),
    }
}

/// Other systems have no such setting.
#[cfg(not(target_os = "linux"))]
fn set_direct(_: &File, _: bool) -> io::Result<bool> {
    Ok(false)
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use rustix::fs::fcntl_getfl;

    use super::*;

    const SHORTEST: usize = 64 << 10;
    const LONGEST: usize = 2 << 20;

    /// An empty file without a name.
    fn scratch() -> File {
        let mut paths =
            (0..100).map(|number| std::env::temp_dir().join(format!("squall-direct-{number}")));
        let (file, path) =
            paths.find_map(|path| Some((File::create_new(&path).ok()?, path))).expect("a new file");
        std::fs::remove_file(path).expect("it was just made");
        file
    }

    /// Returns whether this file system takes a direct write at an offset.
    fn is_supported(offset: u64) -> bool {
        let (file, aligned) = (scratch(), MmapMut::map_anon(SHORTEST).expect("memory"));
        fcntl_setfl(&file, OFlags::DIRECT).is_ok() && file.write_all_at(&aligned, offset).is_ok()
    }

    fn write(direct: &mut Direct, offset: u64, len: usize) -> bool {
        let (file, bytes) = (scratch(), (0..251).cycle().take(len).collect::<Vec<u8>>());
        let is_written = direct.write(&file, offset, &bytes).expect("a refusal is no error");
        assert!(
            !fcntl_getfl(&file).expect("flags").contains(OFlags::DIRECT),
            "later operations need the page cache"
        );
        if is_written {
            let mut found = vec![0; len];
            file.read_exact_at(&mut found, offset).expect("it was written");
            assert!(found == bytes, "{len} bytes at {offset}");
        }
        is_written
    }

    #[test]
    fn writes_of_middle_length_bypass_the_page_cache_where_that_is_possible() {
        let mut direct = Direct::default();
        for (len, gains) in
            [(SHORTEST - 4096, false), (SHORTEST, true), (LONGEST, true), (LONGEST + 4096, false)]
        {
            assert_eq!(write(&mut direct, 4096, len), gains && is_supported(4096), "{len} bytes");
        }
    }

    #[test]
    fn a_child_process_does_not_inherit_the_buffer() {
        let memory = allocate().expect("memory");
        let has_it = |line: &str| {
            let (from, to) = line.split(' ').next()?.split_once('-')?;
            Some(
                (usize::from_str_radix(from, 16).ok()?..usize::from_str_radix(to, 16).ok()?)
                    .contains(&memory.as_ptr().addr()),
            )
        };

        let maps =
            std::fs::read_to_string("/proc/self/smaps").expect("the mappings of this process");
        let mut lines = maps.lines().skip_while(|line| has_it(line) != Some(true));
        let flags =
            lines.find(|line| line.starts_with("VmFlags:")).expect("the flags of the buffer");
        assert!(
            flags.split(' ').any(|flag| flag == "dc"),
            "found {flags}, expected `dc`: do not copy on fork"
        );
    }

    /// Most file systems refuse an odd offset.
    #[test]
    fn only_refusals_in_a_row_end_the_attempts() {
        let mut direct = Direct::default();
        let (takes_aligned, takes_odd) = (is_supported(0), is_supported(1));
        for (refusals, continues) in [
            (REFUSALS_MAX - 1, takes_aligned),
            (REFUSALS_MAX - 1, takes_aligned),
            (REFUSALS_MAX, takes_odd),
        ] {
            (0..refusals).for_each(|_| assert_eq!(write(&mut direct, 1, SHORTEST), takes_odd));
            assert_eq!(write(&mut direct, 0, SHORTEST), continues, "after {refusals} refusals");
        }
    }
}
