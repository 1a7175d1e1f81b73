//! One file under the model `linux`: its unsynced pages and lengths, and its blocks.
//!
//! Linux writes back whole pages, at any time and in any order. So each write leaves a *version* of
//! its pages, and a power loss keeps any one version of each page. Lengths and new blocks are
//! metadata, which survives only with the journal.
//!
//! Not here: the journal's order among files and names (`journal`).

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;

use super::content::Content;
use super::device::Field;
use super::journal::Chances;
use super::{PowerLoss, SECTOR, Stamp, WriteFate};

const PAGE: u64 = 4_096;

#[derive(Clone, Debug)]
enum Unsynced {
    Page(Version),
    Length(u64),
}

/// A page after a write, up to the end of its file.
#[derive(Clone, Debug)]
struct Version {
    start: u64,
    bytes: Bytes,
    /// The number of its bytes that the write has brought.
    written: u64,
    is_append: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) struct PageCache {
    /// The length that a process sees.
    pub len: u64,
    /// The oldest change comes first.
    unsynced: Vec<(Stamp, Unsynced)>,
    /// By their start: the pages that differ from the medium. After a failed sync, some of them are
    /// clean, which means that they have no version in `unsynced`.
    pages: BTreeMap<u64, Bytes>,
    /// The shortest unsynced length. The medium's bytes after it are gone for a process.
    cut: Option<u64>,
    /// For each page, the bytes that it takes from the free space. A hole takes none.
    blocks: Vec<u64>,
}

impl Version {
    fn end(&self) -> u64 {
        self.start + self.bytes.len() as u64
    }

    /// Returns whether it reaches the medium without a change of metadata. A page of zeros counts
    /// as a new block.
    fn is_overwrite(&self, media: &Content) -> bool {
        let old = media.len().saturating_sub(self.start).min(PAGE);
        old > 0 && !media.holds(self.start, &[0; at(PAGE)][..at(old)])
    }
}

impl PageCache {
    pub fn read(&self, media: &Content, offset: u64, len: u64) -> Vec<u8> {
        let len = len.min(self.len.saturating_sub(offset));
        let mut buffer = vec![0; at(len)];
        let uncut = self.cut.map_or(len, |cut| len.min(cut.saturating_sub(offset)));
        media.read(offset, &mut buffer[..at(uncut)]);
        for (start, page) in self.pages.range(page_of(offset)..offset + len) {
            overlay(&mut buffer, offset, page, *start);
        }
        buffer
    }

    pub fn write(&mut self, media: &Content, stamp: Stamp, offset: u64, bytes: &[u8]) {
        let (end, old_len) = (offset + bytes.len() as u64, self.len);
        self.reserve(offset..end);
        self.len = old_len.max(end);

        for start in pages_in(offset..end) {
            let mut page = self.read(media, start, PAGE);
            let written = overlay(&mut page, start, bytes, offset);
            let is_append = start + page.len() as u64 > old_len;
            let version = Version { start, bytes: page.into(), written, is_append };
            self.pages.insert(start, version.bytes.clone());
            self.unsynced.push((stamp, Unsynced::Page(version)));
        }
    }

    pub fn set_len(&mut self, stamp: Stamp, len: u64) {
        if len <= self.len {
            self.blocks.truncate(at(len.div_ceil(PAGE)));
        }
        if len != self.len {
            self.show_len(len);
            self.unsynced.push((stamp, Unsynced::Length(len)));
        }
    }

    fn show_len(&mut self, len: u64) {
        self.pages.split_off(&len);
        self.pages.entry(page_of(len)).and_modify(|page| page.truncate(at(len % PAGE)));
        (self.len, self.cut) = (len, Some(self.cut.map_or(len, |cut| cut.min(len))));
    }

    /// The free space that a write needs, for each of its pages. An append pays by the byte, so
    /// that a short run also meets a full disk.
    pub fn costs(&self, range: Range<u64>) -> impl Iterator<Item = (u64, u64)> {
        let len = self.len.max(range.end);
        pages_in(range).map(move |start| {
            let (end, has) = (len.min(start + PAGE), self.blocks.get(at(start / PAGE)));
            match has.copied().unwrap_or(0) {
                1.. if end <= self.len => (start, 0),
                has => (start, (end - start).saturating_sub(has)),
            }
        })
    }

    pub fn reserve(&mut self, range: Range<u64>) {
        self.blocks.resize(self.blocks.len().max(at(range.end.div_ceil(PAGE))), 0);
        for (start, cost) in Vec::from_iter(self.costs(range)) {
            self.blocks[at(start / PAGE)] += cost;
        }
    }

    pub fn used_bytes(&self) -> u64 {
        self.blocks.iter().sum()
    }

    /// The memory that a write-back would free, at most.
    pub fn unsynced_bytes(&self) -> u64 {
        self.unsynced.len() as u64 * PAGE
    }

    /// The end of its last page in memory.
    pub fn data_len(&self) -> u64 {
        self.pages.last_key_value().map_or(0, |(start, page)| start + page.len() as u64)
    }

    /// The stamps of its entries in the journal.
    pub fn new_lengths(&self) -> impl Iterator<Item = Stamp> {
        let lengths = self.unsynced.iter().filter(|(_, it)| matches!(it, Unsynced::Length(_)));
        lengths.map(|(stamp, _)| *stamp)
    }

    /// Returns whether a sync of these bytes has to commit the journal.
    pub fn needs_journal(&self, media: &Content, range: &Range<u64>) -> bool {
        self.unsynced.iter().any(|(_, change)| match change {
            Unsynced::Length(_) => true,
            Unsynced::Page(page) => {
                touches(range, page.start) && (page.is_append || !page.is_overwrite(media))
            }
        })
    }

    pub fn has_new_length(&self) -> bool {
        self.cut.is_some()
    }

    /// Makes the lengths durable that were set before an operation.
    pub fn commit(&mut self, media: &mut Content, before: Stamp) {
        for (stamp, change) in std::mem::take(&mut self.unsynced) {
            match change {
                Unsynced::Length(len) if stamp < before => {
                    media.truncate(len);
                    self.unsynced.retain_mut(|(_, earlier)| {
                        let Unsynced::Page(page) = earlier else { return true };
                        page.bytes.truncate(at(len.saturating_sub(page.start)));
                        page.is_append = false;
                        page.start < len
                    });
                }
                _ => self.unsynced.push((stamp, change)),
            }
        }
        self.cut = self.cut.filter(|_| self.new_lengths().next().is_some());
    }

    /// Writes the dirty pages in a range to the medium. Its lengths must be committed.
    pub fn sync(&mut self, media: &mut Content, range: &Range<u64>) {
        self.unsynced.retain(|(_, change)| match change {
            Unsynced::Page(Version { start, .. }) if touches(range, *start) => {
                self.pages.remove(start).inspect(|newest| media.write(*start, newest));
                false
            }
            _ => true,
        });
    }

    /// Writes a drawn part of the dirty pages to the medium, and marks all of them clean. The
    /// journal has lost its entries from `lost_from` on.
    pub fn write_some(
        &mut self,
        media: &mut Content,
        lost_from: Stamp,
        chances: &Chances<'_>,
        loss: &mut PowerLoss,
    ) {
        let unsynced = std::mem::take(&mut self.unsynced);
        let Some(&(first, _)) = unsynced.first() else { return };
        let appends = unsynced.iter().filter(|(stamp, change)| {
            *stamp < lost_from && matches!(change, Unsynced::Page(Version { is_append: true, .. }))
        });
        let mut appends = chances.prefix(first, 1, appends.count());

        // A version contains the earlier writes of its page. They are lost only if no later one
        // survives.
        let (mut cut, mut lost) = (u64::MAX, BTreeMap::<u64, Vec<(Stamp, u64)>>::new());
        for (stamp, change) in unsynced {
            let page = match change {
                Unsynced::Page(page) => page,
                // Later writes after this length went to blocks that the file now never had.
                Unsynced::Length(len) => {
                    cut = cut.min(len);
                    loss.writes.push((stamp, WriteFate::Lost));
                    continue;
                }
            };

            let is_whole = if page.is_append && appends > 0 {
                appends -= 1;
                media.write(page.start, &page.bytes);
                true
            } else {
                (stamp < lost_from || page.is_overwrite(media))
                    && chances.keeps(first, page.start)
                    && write_in_place(
                        media,
                        &page,
                        cut,
                        chances.bits(stamp, page.start, Field::Sector),
                    )
            };
            let missing = lost.entry(page.start).or_default();
            if is_whole { missing.clear() } else { missing.push((stamp, page.written)) }
        }

        let mut writes = BTreeMap::new();
        for (stamp, bytes) in lost.into_values().flatten() {
            loss.lost_bytes += bytes;
            writes.insert(stamp, WriteFate::Lost);
        }
        loss.writes.extend(writes);
    }

    /// Drops the clean pages, so that a process sees the medium in their place.
    pub fn evict(&mut self, media: &Content) {
        let old_len = self.len;
        (self.len, self.pages, self.cut) = (media.len(), BTreeMap::new(), None);
        for (_, change) in self.unsynced.clone() {
            match change {
                Unsynced::Length(len) => self.show_len(len),
                Unsynced::Page(page) => {
                    self.len = self.len.max(page.end());
                    self.pages.insert(page.start, page.bytes);
                }
            }
        }

        // A truncation that was lost has freed nothing.
        self.reserve(old_len..media.data_len().min(self.len));
    }
}

/// Writes a version without a change of the length. A quarter are skipped, and a quarter are torn
/// between sectors. Returns whether the medium has all of it.
fn write_in_place(media: &mut Content, page: &Version, cut: u64, bits: u64) -> bool {
    let sectors = [0, bits >> 2, u64::MAX, u64::MAX][at(bits & 3)];
    let len = page.end().min(cut).min(media.len()).saturating_sub(page.start);
    for (bytes, sector) in page.bytes[..at(len)].chunks(at(SECTOR)).zip(0..) {
        if sectors >> sector & 1 == 1 {
            media.write(page.start + sector * SECTOR, bytes);
        }
    }
    media.holds(page.start, &page.bytes)
}

/// Copies the bytes that two windows of a file have in common, and returns their number.
fn overlay(to: &mut [u8], to_start: u64, from: &[u8], from_start: u64) -> u64 {
    let start = to_start.max(from_start);
    let end = (to_start + to.len() as u64).min(from_start + from.len() as u64);
    if start < end {
        to[at(start - to_start)..at(end - to_start)]
            .copy_from_slice(&from[at(start - from_start)..at(end - from_start)]);
    }
    end.saturating_sub(start)
}

const fn page_of(offset: u64) -> u64 {
    offset - offset % PAGE
}

fn pages_in(range: Range<u64>) -> impl Iterator<Item = u64> {
    (page_of(range.start)..if range.is_empty() { 0 } else { range.end }).step_by(at(PAGE))
}

fn touches(range: &Range<u64>, page: u64) -> bool {
    (page_of(range.start)..range.end).contains(&page)
}

#[expect(clippy::cast_possible_truncation, reason = "files are shorter than 1 GiB")]
const fn at(offset: u64) -> usize {
    offset as usize
}
