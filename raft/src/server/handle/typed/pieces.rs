//! A state in [pieces](Machine::pieces) on its way into a snapshot.
//!
//! No piece is written before all of them were decoded and merged. A handle does that on a thread of its own, so neither commands
//! nor the node wait for it.

use std::sync::{Mutex, OnceLock};

use crate::server::handle::Machine;
use crate::server::handle::encoding::depth::on_large_stack;
use crate::server::handle::encoding::{Format, decode, encode, encode_as, encode_checked};
use crate::server::tasks::lock;

/// The locks only make the pieces `Sync`.
pub(super) struct Pieces<M> {
    pieces: Mutex<Vec<M>>,
    /// The same pieces, which the check uses up. They share their data with the state, whereas decoded pieces would double it.
    spare: Mutex<Vec<M>>,
    /// The result of the check: the format in which each piece comes back.
    formats: OnceLock<Result<Vec<Format>, String>>,
}

impl<M: Machine> Pieces<M> {
    /// Returns `None` for a state without pieces.
    pub fn of(state: &M) -> Option<Self> {
        let pieces = Some(state.pieces()).filter(|pieces| !pieces.is_empty())?;
        Some(Self { pieces: pieces.into(), spare: state.pieces().into(), formats: OnceLock::new() })
    }

    /// Checks the pieces at its first call. Returns the format of each.
    pub fn check(&self) -> Result<&[Format], String> {
        let check = || {
            let spare = std::mem::take(&mut *lock(&self.spare));
            if spare.is_empty() {
                return Err("the check of its pieces has panicked".to_owned());
            }
            on_large_stack(|| merged(spare).map(drop))?;
            lock(&self.pieces).iter().map(|piece| Ok(Format::of(&encode_checked(piece, Vec::new())?))).collect()
        };
        self.formats.get_or_init(check).as_deref().map_err(Clone::clone)
    }

    /// The bytes of a piece, and whether another one follows.
    pub fn encode(&self, at: usize) -> Result<(Vec<u8>, bool), String> {
        let (formats, pieces) = (self.check()?, lock(&self.pieces));
        let (format, piece) = formats.get(at).zip(pieces.get(at)).ok_or("found no such piece")?;
        Ok((encode_as(*format, piece, Vec::new())?, at + 1 < pieces.len()))
    }

    /// A copy of the whole state.
    pub fn state(&self) -> Result<M, String> {
        merged(lock(&self.pieces).iter().map(|piece| decode(&encode(piece, Vec::new())?)).collect::<Result<_, _>>()?)
    }
}

pub(super) fn merged<M: Machine>(pieces: Vec<M>) -> Result<M, String> {
    pieces.into_iter().try_fold(M::default(), |mut state, piece| state.merge(piece).map(|()| state))
}
