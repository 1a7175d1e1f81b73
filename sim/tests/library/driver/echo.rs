//! A state machine whose answers are as long as its clients wish.

use bytes::Bytes;
use squall_raft::applier::StateMachine;
use squall_raft::applier::snapshot::{Part, RestoreError};

/// It has no state. A request begins with the length of its answer.
#[derive(Clone)]
pub(super) struct Echo;

impl Echo {
    /// A command or query with `padding` further bytes, whose answer has this length.
    pub fn request(answer_bytes: u64, padding: u64) -> Bytes {
        [&answer_bytes.to_le_bytes()[..], &zeros(padding)].concat().into()
    }
}

fn zeros(len: u64) -> Vec<u8> {
    vec![0; usize::try_from(len).expect("it fits into memory")]
}

impl StateMachine for Echo {
    fn apply(&mut self, command: &[u8]) -> Bytes {
        self.query(command)
    }

    fn query(&self, query: &[u8]) -> Bytes {
        zeros(query.first_chunk().copied().map_or(0, u64::from_le_bytes)).into()
    }

    fn digest(&self) -> u64 {
        0
    }

    fn save(&self, _from: Option<&[u8]>) -> Option<Part> {
        Some(Part { bytes: Bytes::new(), next: None })
    }

    fn restore(&mut self, _part: &[u8]) -> Result<(), RestoreError> {
        Ok(())
    }
}
