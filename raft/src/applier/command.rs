//! The format of a command in a log entry: a registration, or a session with its numbers and the
//! user's bytes.
//!
//! The format is stored in logs, so existing kinds never change and new ones may only be added.

use bytes::{Bytes, BytesMut};

use crate::types::SessionId;

/// A command for the applier.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Command<B = Bytes> {
    /// Open a session; the entry's index becomes its id.
    Register,
    /// A command of a session.
    Session {
        /// The session.
        session: SessionId,
        /// The command's sequence number, counted from 1.
        sequence: u64,
        /// The lowest sequence number whose answer the client still waits for.
        first_outstanding: u64,
        /// The user's command.
        command: B,
    },
    /// Advance the log's time, and close the sessions that were not used for long. Only leaders
    /// propose it.
    Time {
        /// Nanoseconds since the last such entry or the leader's election, on the leader's clock.
        passed_ns: u64,
        /// The time after which an unused session is closed.
        expiry_ns: u64,
    },
}

const REGISTER: u8 = 1;
const SESSION: u8 = 2;
const TIME: u8 = 3;
/// The bytes before the user's command.
pub(crate) const HEADER: usize = 1 + 3 * 8;

impl<B: AsRef<[u8]>> Command<B> {
    /// Encodes into an entry's payload.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let mut bytes = Vec::with_capacity(self.encoded_len());
        self.write(|piece| bytes.extend_from_slice(piece));
        bytes.into()
    }

    /// Like [`Self::encode`], in the spare room of a buffer that the commands of a batch share.
    pub(crate) fn encode_in(&self, shared: &mut BytesMut) -> Bytes {
        if self.encoded_len() > shared.capacity() {
            return self.encode();
        }
        self.write(|piece| shared.extend_from_slice(piece));
        shared.split().freeze()
    }

    fn encoded_len(&self) -> usize {
        let mut len = 0;
        self.write(|piece| len += piece.len());
        len
    }

    #[inline]
    fn write(&self, mut put: impl FnMut(&[u8])) {
        match self {
            Self::Register => put(&[REGISTER]),
            Self::Session { session, sequence, first_outstanding, command } => {
                put(&[SESSION]);
                put([session.0, *sequence, *first_outstanding]
                    .map(u64::to_le_bytes)
                    .as_flattened());
                put(command.as_ref());
            }
            Self::Time { passed_ns, expiry_ns } => {
                put(&[TIME]);
                put([*passed_ns, *expiry_ns].map(u64::to_le_bytes).as_flattened());
            }
        }
    }
}

impl<'a> Command<&'a [u8]> {
    /// Reads an entry's payload; `None` if it is not a command. The user's bytes are borrowed,
    /// because sharing them would cost two atomic operations per entry.
    #[must_use]
    pub fn decode(bytes: &'a [u8]) -> Option<Self> {
        match bytes.split_first()? {
            (&REGISTER, []) => Some(Self::Register),
            (&SESSION, rest) if rest.len() >= HEADER - 1 => Some(Self::Session {
                session: SessionId(word(bytes, 1)?),
                sequence: word(bytes, 9)?,
                first_outstanding: word(bytes, 17)?,
                command: &bytes[HEADER..],
            }),
            (&TIME, rest) if rest.len() == 2 * 8 => {
                Some(Self::Time { passed_ns: word(bytes, 1)?, expiry_ns: word(bytes, 9)? })
            }
            _ => None,
        }
    }
}

fn word(bytes: &[u8], at: usize) -> Option<u64> {
    bytes.get(at..at + 8)?.try_into().ok().map(u64::from_le_bytes)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Logs hold these bytes.
    #[test]
    fn the_format_stays() {
        let session = Command::Session {
            session: SessionId(1),
            sequence: 2,
            first_outstanding: 3,
            command: b"x",
        };
        let time = Command::<&[u8]>::Time { passed_ns: 4, expiry_ns: 5 };
        assert_eq!(Command::<&[u8]>::Register.encode(), [1][..]);
        assert_eq!(
            session.encode(),
            [2, 1, 0, 0, 0, 0, 0, 0, 0, 2, 0, 0, 0, 0, 0, 0, 0, 3, 0, 0, 0, 0, 0, 0, 0, b'x'][..]
        );
        assert_eq!(time.encode(), [3, 4, 0, 0, 0, 0, 0, 0, 0, 5, 0, 0, 0, 0, 0, 0, 0][..]);
    }

    proptest! {
        #![proptest_config(squall_effort::cases(256))]

        #[test]
        fn round_trip(session: u64, sequence: u64, first_outstanding: u64, command: Vec<u8>) {
            let command = Command::Session {
                session: SessionId(session), sequence, first_outstanding, command: &command[..]
            };
            let encoded = command.encode();
            prop_assert_eq!(Command::decode(&encoded), Some(command));
            let time = Command::Time { passed_ns: sequence, expiry_ns: first_outstanding };
            let encoded = time.encode();
            prop_assert_eq!(Command::decode(&encoded), Some(time));
        }

        #[test]
        fn arbitrary_bytes_never_panic(bytes: Vec<u8>) {
            if let Some(command) = Command::decode(&bytes) {
                prop_assert_eq!(command.encode(), bytes);
            }
        }
    }
}
