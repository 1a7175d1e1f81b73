//! Records that other members have given for damaged ones. Each patch is a file of its own, so no
//! whole record is overwritten.

use std::ops::Range;

use bytes::Bytes;
use squall_raft::process::FileName;

use super::generations::Prefixed;
use crate::commit_log::local::{Io, seal, unseal};
use crate::commit_log::{LogError, decode, encode};

const MAGIC: &[u8; 8] = b"SQUALFIX";

pub(super) struct Patches(pub Io<Prefixed>);

impl Patches {
    fn list(&mut self) -> Result<Vec<(Range<u64>, FileName)>, LogError> {
        let parse = |(file, _): (FileName, u64)| {
            let (first, end) = file.0.strip_suffix(".patch")?.split_once('-')?;
            Some((first.parse().ok()?..end.parse().ok()?, file))
        };
        Ok(self.0.list()?.into_iter().filter_map(parse).collect())
    }

    /// The records from an offset on, as far as one whole patch has them. `log` is the identity of
    /// their log.
    pub fn read(&mut self, log: u64, from: u64) -> Option<Vec<Bytes>> {
        self.list().ok()?.into_iter().filter(|(offsets, _)| offsets.contains(&from)).find_map(
            |(offsets, file)| {
                let bytes = self.0.read(&file, 0, u32::MAX.into()).ok()??;
                let (_, records) = unseal(MAGIC, &bytes)
                    .filter(|(place, _)| *place == [log, offsets.start, offsets.end])?;
                Some(
                    decode::<Vec<Bytes>>(records)?
                        .split_off(usize::try_from(from - offsets.start).ok()?),
                )
            },
        )
    }

    pub fn write(&mut self, log: u64, first: u64, records: &[Bytes]) -> Result<(), LogError> {
        let end = first + records.len() as u64;
        let file = FileName(format!("{first:020}-{end}.patch").into());
        self.0.create(&file)?;
        self.0.write(&file, 0, seal(MAGIC, [log, first, end], &encode(&records, Vec::new())))?;
        self.0.sync(&file)?;
        self.0.sync_folder()
    }

    pub fn remove_before(&mut self, lowest: u64) -> Result<(), LogError> {
        self.list()?
            .into_iter()
            .filter(|(offsets, _)| offsets.end <= lowest)
            .try_for_each(|(_, file)| self.0.remove(&file))
    }
}
