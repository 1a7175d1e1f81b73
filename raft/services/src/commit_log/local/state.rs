//! The list of segments, and its two files. Each change but an append takes effect when the new
//! state is written.
//!
//! Both files are overwritten in place, one after the other. So one is always whole, a flipped bit
//! in either loses nothing, and a full disk does not prevent a truncation.

use bytes::{Buf as _, BufMut as _, Bytes};
use squall_raft::process::FileName;
use squall_raft::server::files::Disk;

use super::format::{self, Point, SECTOR_BYTES, Segment};
use super::io::Io;
use super::{Damage, DamageKind, LogError};

const MAGIC: &[u8; 8] = b"SQUALLOG";
pub(super) const NAMES: [&str; 2] = ["state.0", "state.1"];
const DRAFT: &str = "state.new";

/// The files grow in steps of this length.
const ROOM_BYTES: u64 = 4096;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct State {
    pub log: u64,
    pub lowest: u64,
    /// The payload bytes before `lowest`.
    pub dropped: u64,
    /// The number of the next segment.
    pub number: u64,
    /// The newest segment takes appends, and may hold more than its `end` in the files says.
    pub is_open: bool,
    /// A removal has begun.
    pub is_removed: bool,
    pub segments: Vec<Segment>,
    /// The replicator's bytes. The records before `noted` are the same as when it wrote them.
    pub note: Bytes,
    pub noted: u64,
}

impl State {
    /// The start of a segment that would follow all records.
    pub fn end(&self) -> Point {
        let (offset, payload) = self
            .segments
            .last()
            .map_or((self.lowest, self.dropped), |it| (it.end.offset, it.end.payload));
        Point { offset, position: SECTOR_BYTES, payload }
    }

    fn encode(&self, turn: u64) -> Vec<u8> {
        let mut rest = Vec::new();
        for segment in &self.segments {
            rest.put_u64_le(segment.number);
            segment.start.put(&mut rest);
            segment.end.put(&mut rest);
        }
        rest.extend_from_slice(&self.note);
        let flags = u64::from(self.is_open) | u64::from(self.is_removed) << 1;
        let count = self.segments.len() as u64;
        format::seal(
            MAGIC,
            [turn, self.log, self.lowest, self.dropped, self.number, flags, self.noted, count],
            &rest,
        )
    }

    fn decode(bytes: &[u8]) -> Option<(u64, Self)> {
        let ([turn, log, lowest, dropped, number, flags, noted, count], mut rest) =
            format::unseal(MAGIC, bytes)?;
        let segment = |_| {
            Some(Segment {
                log,
                number: rest.try_get_u64_le().ok()?,
                start: Point::get(&mut rest)?,
                end: Point::get(&mut rest)?,
            })
        };

        let segments = (0..count).map(segment).collect::<Option<_>>()?;
        let (is_open, is_removed, note) =
            (flags & 1 != 0, flags & 2 != 0, Bytes::copy_from_slice(rest));
        Some((
            turn,
            Self { log, lowest, dropped, number, is_open, is_removed, segments, note, noted },
        ))
    }
}

/// The two files.
#[derive(Clone, Debug)]
pub(super) struct StateFiles {
    /// The two state files, in the order of writing. While the first is written, the second is
    /// known to be durable.
    files: [FileName; 2],
    /// The length of each, or `None` if it is missing.
    room: [Option<u64>; 2],
    /// Counts the writes of a file.
    turn: u64,
}

impl StateFiles {
    /// Reads the newest state. Returns `None` if neither file is there.
    pub fn read<D: Disk>(io: &mut Io<D>) -> Result<Option<(Self, State)>, LogError> {
        let mut found = Vec::new();
        for file in NAMES.map(FileName::from) {
            let bytes = io.read(&file, 0, u32::MAX.into())?;
            format::check_version(&file, MAGIC, bytes.as_deref().unwrap_or_default())?;
            found.push((
                file,
                bytes.as_ref().map(|bytes| bytes.len() as u64),
                bytes.and_then(|bytes| State::decode(&bytes)),
            ));
        }

        // The file that was written last may be in the page cache only, so it is written first
        // again. So is a torn one.
        found.sort_by_key(|(_, _, state)| {
            std::cmp::Reverse(state.as_ref().map_or(u64::MAX, |(turn, _)| *turn))
        });

        let mut states = found.iter().filter_map(|(_, _, state)| state.as_ref());
        let Some((turn, state)) = states.next() else {
            let damaged = found.iter().find(|(_, room, _)| room.is_some());
            return damaged.map_or(Ok(None), |(file, ..)| {
                Err(Damage::new(file, 0, 0..0, DamageKind::Flipped).into())
            });
        };
        if states.any(|(_, other)| other.log != state.log) {
            return Err(Damage::new(&NAMES.join(" or "), 0, 0..0, DamageKind::Foreign).into());
        }

        let files = Self {
            files: [0, 1].map(|at| found[at].0.clone()),
            room: [0, 1].map(|at| found[at].1),
            turn: *turn,
        };
        Ok(Some((files, state.clone())))
    }

    /// Makes the first file. It is whole before it has its name, so damage is never taken for an
    /// unfinished start.
    pub fn create<D: Disk>(io: &mut Io<D>, state: &State) -> Result<Self, LogError> {
        let (draft, [first, second]) = (FileName::from(DRAFT), NAMES.map(FileName::from));
        io.create(&draft)?;
        io.write(&draft, 0, state.encode(0))?;
        io.sync(&draft)?;
        io.rename(&draft, &first)?;
        io.sync_folder()?;
        Ok(Self { files: [second, first], room: [None, Some(0)], turn: 0 })
    }

    /// The damage of a folder that has segments and no state.
    pub fn missing() -> Damage {
        Damage::new(&NAMES[0], 0, 0..0, DamageKind::Missing)
    }

    /// Reserves the space for a state. A failure changes nothing that counts.
    pub fn reserve<D: Disk>(&mut self, io: &mut Io<D>, state: &State) -> Result<(), LogError> {
        let needed = (state.encode(0).len() as u64).next_multiple_of(ROOM_BYTES);
        for (file, room) in self.files.iter().zip(&mut self.room) {
            if room.is_none() {
                io.create(file)?;
                io.sync_folder()?;
            }
            if *room.get_or_insert(0) < needed {
                io.allocate(file, needed)?;
                *room = Some(needed);
            }
        }
        Ok(())
    }

    /// Writes both files. After a failure it is unknown which state a start will find.
    pub fn write<D: Disk>(&mut self, io: &mut Io<D>, state: &State) -> Result<(), LogError> {
        self.files.iter().try_for_each(|file| {
            self.turn += 1;
            io.write(file, 0, state.encode(self.turn))?;
            io.sync(file)
        })
    }

    pub fn remove<D: Disk>(&self, io: &mut Io<D>) -> Result<(), LogError> {
        self.files.iter().try_for_each(|file| io.remove(file))?;
        io.sync_folder()
    }
}

/// Checks that a start would find the state of a log.
pub(crate) fn check_state(disk: impl Disk) -> Result<(), LogError> {
    StateFiles::read(&mut Io(disk))?.map(drop).ok_or_else(|| StateFiles::missing().into())
}
