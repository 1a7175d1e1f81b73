//! The disk of all tests here. [`Files`] are its content as a process sees it, and [`Disk`] adds
//! failed syncs and power losses.

mod volatile;

use std::collections::BTreeMap;

use bytes::Bytes;
use squall_raft::process::{DiskError, DiskOp, DiskReply, FileName};

pub use self::volatile::{Disk, Draws, Lies};

pub type Files = BTreeMap<FileName, Vec<u8>>;

/// Carries out an operation on files that lose nothing.
pub fn carry_out(files: &mut Files, op: &DiskOp) -> Result<DiskReply, DiskError> {
    match op {
        DiskOp::Create { file } if files.contains_key(file) => return Err(DiskError::Exists),
        DiskOp::Create { file } => _ = files.insert(file.clone(), Vec::new()),
        DiskOp::Rename { from, to } => {
            let content = files.remove(from).ok_or(DiskError::NotFound)?;
            files.insert(to.clone(), content);
        }
        DiskOp::Remove { file } => _ = files.remove(file).ok_or(DiskError::NotFound)?,
        DiskOp::Write { file, offset, bytes } | DiskOp::WriteSync { file, offset, bytes } => {
            put(content(files, file)?, small(*offset), bytes);
        }
        DiskOp::Allocate { file, len } => grow(content(files, file)?, small(*len)),
        DiskOp::Truncate { file, len } => resize(content(files, file)?, small(*len)),
        DiskOp::Read { file, offset, len } => {
            let rest = content(files, file)?.get(small(*offset)..).unwrap_or_default();
            return Ok(DiskReply::Bytes(Bytes::copy_from_slice(
                &rest[..small(*len).min(rest.len())],
            )));
        }
        DiskOp::Sync { file } => _ = content(files, file)?,
        DiskOp::SyncDir => {}
        DiskOp::List => {
            return Ok(DiskReply::Files(
                files.iter().map(|(name, content)| (name.clone(), content.len() as u64)).collect(),
            ));
        }
    }
    Ok(DiskReply::Done)
}

fn content<'a>(files: &'a mut Files, name: &FileName) -> Result<&'a mut Vec<u8>, DiskError> {
    files.get_mut(name).ok_or(DiskError::NotFound)
}

fn put(content: &mut Vec<u8>, offset: usize, bytes: &[u8]) {
    if !bytes.is_empty() {
        grow(content, offset + bytes.len());
        content[offset..][..bytes.len()].copy_from_slice(bytes);
    }
}

fn resize(content: &mut Vec<u8>, len: usize) {
    content.truncate(len);
    grow(content, len);
}

/// Appends zeros up to a length. Without optimisation, `Vec::resize` writes them one by one.
fn grow(content: &mut Vec<u8>, len: usize) {
    if content.len() < len {
        content.append(&mut vec![0; len - content.len()]);
    }
}

fn small(number: u64) -> usize {
    usize::try_from(number).expect("files in tests fit into memory")
}
