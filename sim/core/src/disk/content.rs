//! The bytes of a file in pages that clones share until one of them writes.
//!
//! A clone costs one pointer for each page that was written, and a copy of the last one; the first
//! write after a clone copies the one page that it touches. Pages that were never written hold no
//! memory.
//!
//! Not here: durability ([`super`]).

use std::sync::Arc;

use squall_raft::store::zeros::last_nonzero;

/// The maximum length of a file. A write at an absurd offset is refused, so it allocates no memory.
pub(super) const FILE_LEN_MAX: u64 = 1 << 30;

const PAGE: usize = 16 * 1024;

/// Up to [`PAGE`] bytes; those after its end are zero. A log grows at its end, so its pages need
/// not be filled with zeros before they are written.
type ContentPage = Vec<u8>;

/// A file's length and bytes. Bytes that were never written are zero.
#[derive(Clone, Debug, Default)]
pub struct Content {
    /// Bytes after `len` are zero in every page, so that growing needs no write. The list itself is
    /// not shared between clones. Clones are rare, and a check for sharing at each write would cost
    /// as much as the write.
    pages: Vec<Option<Arc<ContentPage>>>,
    /// The page after `pages`. It is not shared either, because a log writes only there.
    last: ContentPage,
    len: u64,
}

impl Content {
    /// The length in bytes.
    #[must_use]
    pub fn len(&self) -> u64 {
        self.len
    }

    /// True if the length is 0.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Copies bytes from an offset on and returns how many there were before the end of the file.
    pub fn read(&self, offset: u64, into: &mut [u8]) -> usize {
        let there =
            usize::try_from(self.len.saturating_sub(offset)).unwrap_or(usize::MAX).min(into.len());
        let mut rest = &mut into[..there];
        let mut position = offset;
        while !rest.is_empty() {
            let (page, within) = split(position);
            let (now, later) = rest.split_at_mut(rest.len().min(PAGE - within));
            match self.page(page) {
                Some(page) => read_page(page, within, now),
                None => now.fill(0),
            }
            position += now.len() as u64;
            rest = later;
        }
        there
    }

    /// Puts bytes at an offset; the file grows as needed. The caller keeps within `FILE_LEN_MAX`.
    #[inline]
    pub(super) fn write(&mut self, offset: u64, bytes: &[u8]) {
        if bytes.is_empty() {
            return;
        }
        let mut rest = bytes;
        let mut position = offset;
        while !rest.is_empty() {
            let (page, within) = split(position);
            let (now, later) = rest.split_at(rest.len().min(PAGE - within));
            if is_zero(now) {
                self.clear(page, within, now.len());
            } else {
                write_page(self.page_mut(page), within, now);
            }
            position += now.len() as u64;
            rest = later;
        }
        self.len = self.len.max(position);
    }

    /// True if the file already has these bytes at this offset.
    pub(super) fn holds(&self, offset: u64, bytes: &[u8]) -> bool {
        let (mut position, mut rest) = (offset, bytes);
        while !rest.is_empty() {
            let (page, within) = split(position);
            let (now, later) = rest.split_at(rest.len().min(PAGE - within));
            let there = self.page(page).and_then(|page| page.get(within..)).unwrap_or_default();
            let (written, never) = now.split_at(there.len().min(now.len()));
            if *written != there[..written.len()] || !never.is_empty() && !is_zero(never) {
                return false;
            }
            position += now.len() as u64;
            rest = later;
        }
        position <= self.len
    }

    /// Flips bits of a byte. Positions after the end are ignored.
    pub(super) fn flip(&mut self, position: u64, mask: u8) {
        if position < self.len {
            let mut byte = [0];
            self.read(position, &mut byte);
            self.write(position, &[byte[0] ^ mask]);
        }
    }

    /// True if length and bytes are equal.
    #[must_use]
    pub fn same(&self, other: &Self) -> bool {
        self.len == other.len
            && (0..=self.pages.len().max(other.pages.len())).all(|at| {
                match (self.page(at), other.page(at)) {
                    (Some(one), Some(two)) => {
                        std::ptr::eq(one, two) || without_zeros(one) == without_zeros(two)
                    }
                    (Some(page), None) | (None, Some(page)) => without_zeros(page).is_empty(),
                    (None, None) => true,
                }
            })
    }

    /// Returns whether nothing was ever written from an offset on.
    pub(super) fn is_unwritten_from(&self, offset: u64) -> bool {
        offset >= (self.pages.len() * PAGE + self.last.len()) as u64
    }

    /// The memory that its bytes take.
    pub(super) fn stored_bytes(&self) -> u64 {
        (self.pages.iter().flatten().map(|page| page.len()).sum::<usize>() + self.last.len()) as u64
    }

    /// The length without the zeros at the end.
    #[must_use]
    pub fn data_len(&self) -> u64 {
        let last = (0..=self.pages.len()).rev().find_map(|at| {
            let bytes = without_zeros(self.page(at)?).len();
            (bytes > 0).then_some((at * PAGE + bytes) as u64)
        });
        last.unwrap_or(0)
    }

    /// Cuts the file, or extends it with zeros.
    pub(super) fn truncate(&mut self, len: u64) {
        if len < self.len {
            let (page, within) = split(len);
            if let Some(cut) = self.pages.get_mut(page) {
                self.last = cut.take().map(Arc::unwrap_or_clone).unwrap_or_default();
                self.pages.truncate(page);
            }
            if page == self.pages.len() {
                self.last.truncate(within);
            }
        }
        self.len = len;
    }

    #[inline]
    fn page(&self, at: usize) -> Option<&ContentPage> {
        if at == self.pages.len() { Some(&self.last) } else { self.pages.get(at)?.as_deref() }
    }

    #[inline]
    fn page_mut(&mut self, at: usize) -> &mut ContentPage {
        if at < self.pages.len() {
            return Arc::make_mut(self.pages[at].get_or_insert_default());
        }
        if at > self.pages.len() {
            self.begin_page(at);
        }
        &mut self.last
    }

    /// Zeros part of a page. A page that was never written stays unallocated, so zeros ahead of a
    /// log are cheap.
    #[cold]
    fn clear(&mut self, page: usize, within: usize, len: usize) {
        let there = self.page(page).map_or(0, Vec::len);
        if within < there {
            self.page_mut(page)[within..there.min(within + len)].fill(0);
        }
    }

    #[cold]
    fn begin_page(&mut self, at: usize) {
        let full = std::mem::replace(&mut self.last, Vec::with_capacity(PAGE));
        self.pages.push((!full.is_empty()).then(|| Arc::new(full)));
        self.pages.resize(at, None);
    }
}

#[inline]
fn is_zero(bytes: &[u8]) -> bool {
    bytes[0] == 0 && last_nonzero(bytes).is_none()
}

fn split(position: u64) -> (usize, usize) {
    let position = usize::try_from(position).expect("files are shorter than 1 GiB");
    (position / PAGE, position % PAGE)
}

fn read_page(page: &ContentPage, at: usize, into: &mut [u8]) {
    let there = page.get(at..).unwrap_or_default();
    let (written, never) = into.split_at_mut(there.len().min(into.len()));
    written.copy_from_slice(&there[..written.len()]);
    never.fill(0);
}

#[inline]
fn write_page(page: &mut ContentPage, at: usize, bytes: &[u8]) {
    if page.len() < at {
        page.resize(at, 0);
    }
    let (over, following) = bytes.split_at(bytes.len().min(page.len() - at));
    page[at..at + over.len()].copy_from_slice(over);
    page.extend_from_slice(following);
}

fn without_zeros(page: &ContentPage) -> &[u8] {
    &page[..last_nonzero(page).map_or(0, |last| last + 1)]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_what_was_written_across_pages() {
        let mut content = Content::default();
        let bytes: Vec<u8> = (0..=255).cycle().take(40_000).collect();
        content.write(10_000, &bytes);
        let mut read = vec![9; 60_000];
        assert_eq!(content.read(0, &mut read), 50_000);
        assert!(read[..10_000].iter().all(|byte| *byte == 0));
        assert_eq!(read[10_000..50_000], bytes);
        assert_eq!(content.read(50_000, &mut read), 0);
        assert_eq!(content.read(u64::MAX, &mut read), 0);
    }

    #[test]
    fn zeros_take_no_memory_where_nothing_was_written_and_overwrite_what_was() {
        let mut content = Content::default();
        content.write(0, &[7; PAGE + 100]);
        content.write(PAGE as u64 - 10, &[0; 3 * PAGE]);
        assert_eq!((content.len(), content.data_len()), (4 * PAGE as u64 - 10, PAGE as u64 - 10));
        assert_eq!((content.pages.len(), content.last.len()), (1, 100));

        let mut read = vec![9; 2 * PAGE];
        assert_eq!(content.read(0, &mut read), 2 * PAGE);
        assert!(
            read[..PAGE - 10].iter().all(|byte| *byte == 7)
                && read[PAGE - 10..].iter().all(|byte| *byte == 0)
        );

        // Bytes that begin with zeros and end with a 1 are written.
        content.write(2 * PAGE as u64, &[0, 0, 1]);
        assert_eq!(content.data_len(), 2 * PAGE as u64 + 3);
        let len = content.len();
        assert!(content.holds(2 * PAGE as u64 + 3, &[0; PAGE]));
        assert!(
            content.holds(len - 1, &[0]) && !content.holds(len - 1, &[0, 0]),
            "the file would grow"
        );
        assert!(!content.holds(2 * PAGE as u64 + 2, &[0; PAGE]), "there is a 1");
        assert!(
            content.holds(2 * PAGE as u64, &[0, 0, 1])
                && content.holds(0, &[7; PAGE - 10])
                && content.holds(len, &[])
        );
        assert!(
            !content.holds(2 * PAGE as u64 + 3, &[0, 0, 1]) && !content.holds(1, &[7; PAGE - 10])
        );

        let clone = content.clone();
        content.write(0, &[0; PAGE]);
        assert_eq!(
            (content.data_len(), clone.data_len()),
            (2 * PAGE as u64 + 3, 2 * PAGE as u64 + 3)
        );
        assert_eq!(clone.read(0, &mut read[..1]), 1);
        assert_eq!(read[0], 7, "the clone has kept its page");
    }

    #[test]
    fn what_was_cut_off_comes_back_as_zeros() {
        for len in [0, 1, PAGE as u64, PAGE as u64 + 1] {
            let mut content = Content::default();
            content.write(0, &[7; 2 * PAGE]);
            content.truncate(len);
            content.truncate(2 * PAGE as u64);
            let mut read = vec![9; 2 * PAGE];
            assert_eq!(content.read(0, &mut read), 2 * PAGE);
            let sevens = read.iter().take_while(|byte| **byte == 7).count();
            assert_eq!(sevens as u64, len);
            assert!(read[sevens..].iter().all(|byte| *byte == 0));
        }
    }

    #[test]
    fn clones_part_when_one_writes() {
        let mut original = Content::default();
        original.write(0, &[1; 4 * PAGE]);
        let clone = original.clone();
        original.write(5, &[2]);
        let mut read = [0; 10];
        clone.read(0, &mut read);
        assert_eq!(read, [1; 10]);
        original.read(0, &mut read);
        assert_eq!(read[5], 2);
        let shared = (0..3).filter(|at| {
            Arc::ptr_eq(original.pages[*at].as_ref().unwrap(), clone.pages[*at].as_ref().unwrap())
        });
        assert_eq!(shared.count(), 2);
    }
}
