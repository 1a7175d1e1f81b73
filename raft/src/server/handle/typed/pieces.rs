//! A state in [pieces](Machine::pieces) on its way into a snapshot.
//!
//! No piece is written before all of them were decoded and merged. A handle does that on a thread
//! of its own, so neither commands nor the node wait for it. If the merged pieces differ from the
//! state, the member does without pieces from then on.

use std::sync::{Arc, Mutex, OnceLock};

use crate::server::env::tasks::lock;
use crate::server::handle::Machine;
use crate::server::handle::encoding::depth::on_drop_stack;
use crate::server::handle::encoding::{
    Format, decode, encode, encode_as, encode_checked, fingerprint,
};
use crate::server::handle::survey::Board;

/// Commands wait for the fingerprint of the whole state at each snapshot, until that has taken
/// longer than this.
const QUICK_NS: u64 = 25_000_000;

/// A member's experience with the pieces of its state, since its start.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Trust {
    /// The pieces are compared with the state at each snapshot.
    #[default]
    Compared,
    /// The pieces were right when the state became too large to compare them each time.
    Proven,
    /// The pieces have differed from the state.
    Lost,
}

/// The locks only make the pieces `Sync`.
pub(super) struct Pieces<M> {
    pieces: Mutex<Vec<M>>,
    /// The same pieces, which the merge uses up. They share their data with the state, whereas
    /// decoded pieces would double it.
    spare: Mutex<Vec<M>>,
    /// The fingerprint of the state, and the trust that the pieces earn if they have it, too.
    expected: Option<(u64, Trust)>,
    trust: Arc<Mutex<Trust>>,
    merge: OnceLock<Result<(), String>>,
    /// The result of the check: the format in which each piece comes back.
    formats: OnceLock<Result<Vec<Format>, String>>,
}

impl<M: Machine> Pieces<M> {
    /// Returns `None` if the state must be encoded as a whole.
    pub fn of(state: &M, trust: &Arc<Mutex<Trust>>, board: &Board) -> Option<Self> {
        let before = Some(*lock(trust)).filter(|trust| *trust != Trust::Lost)?;
        let pieces = Some(state.pieces()).filter(|pieces| !pieces.is_empty())?.into();
        // Without a handle there is no comparison, because a simulator should show the harm of
        // wrong pieces.
        let timed =
            if before == Trust::Compared { board.timed(|| fingerprint(state).ok()) } else { None };
        let expected = timed.and_then(|(whole, took_ns)| {
            Some((whole?, if took_ns > QUICK_NS { Trust::Proven } else { before }))
        });
        let (spare, merge, formats) = (state.pieces().into(), OnceLock::new(), OnceLock::new());
        let pieces = Self { pieces, spare, expected, trust: Arc::clone(trust), merge, formats };
        // A small state is merged at once, so that even this snapshot can do without pieces.
        let fails = matches!(expected, Some((_, Trust::Compared))) && pieces.merge().is_err();
        (!fails || *lock(trust) != Trust::Lost).then_some(pieces)
    }

    /// Merges the pieces and compares the result, at its first call.
    fn merge(&self) -> Result<(), String> {
        let merge = || {
            let spare =
                Some(std::mem::take(&mut *lock(&self.spare))).filter(|spare| !spare.is_empty());
            let state = merged(spare.ok_or("`Machine::merge` has panicked")?)?;
            let Some((whole, earned)) = self.expected else { return Ok(()) };
            let is_same = fingerprint(&state)? == whole || mutant!(SnapshotLosesField);
            *lock(&self.trust) = if is_same { earned } else { Trust::Lost };
            if is_same {
                return Ok(());
            }
            let why = "its merged pieces differ from the state";
            tracing::warn!(target: "squall", "{why}, so this member encodes the whole state; \
                                              correct `Machine::pieces` and `merge`");
            Err(why.to_owned())
        };
        self.merge.get_or_init(|| on_drop_stack(merge)).clone()
    }

    /// Checks the pieces at its first call. Returns the format of each.
    pub fn check(&self) -> Result<&[Format], String> {
        self.merge()?;
        let check = || {
            lock(&self.pieces)
                .iter()
                .map(|piece| Ok(Format::of(&encode_checked(piece, Vec::new())?)))
                .collect()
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
        merged(
            lock(&self.pieces)
                .iter()
                .map(|piece| decode(&encode(piece, Vec::new())?))
                .collect::<Result<_, _>>()?,
        )
    }
}

pub(super) fn merged<M: Machine>(pieces: Vec<M>) -> Result<M, String> {
    pieces.into_iter().try_fold(M::default(), |mut state, piece| state.merge(piece).map(|()| state))
}
