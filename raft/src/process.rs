//! The interface of everything that a world can run.
//!
//! A [`Process`] owns no clock, disk or socket. It receives inputs and its local time, and it emits
//! [`Effect`]s. A driver (a simulated world or a real server) carries them out and feeds the
//! results back. The process may crash between any two effects.
//! Read next: [`crate::message`] and [`crate::node`] for the process that is Raft.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;

#[doc(inline)]
pub use crate::hash_encoding::{HashEncode, Sink};
use crate::types::{BootNumber, LocalTime, NodeId};

/// A deterministic state machine that takes part in a distributed system.
pub trait Process: Clone {
    /// The settings that it is built from.
    type Config: Clone;
    /// The messages to its peers.
    type Message: Clone + fmt::Debug + Label + HashEncode;
    /// The requests of its clients.
    type Request: Clone + fmt::Debug + HashEncode;
    /// The answers to its clients.
    type Reply: Clone + fmt::Debug + HashEncode;
    /// The reports about itself, for observers and checkers.
    type Observation: Clone + fmt::Debug + HashEncode;

    /// Starts a process with the present content of its disk.
    fn boot(config: Self::Config, boot: Boot, out: &mut Effects<Self>) -> Self;

    /// Takes one input. `now` never runs backwards within a boot.
    fn handle(&mut self, now: LocalTime, input: Input<Self>, out: &mut Effects<Self>);

    /// The time at which the process wants an [`Input::Timer`]. Nothing polls it earlier.
    fn deadline(&self) -> Option<LocalTime>;
}

/// The values that differ between two starts of the same process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Boot {
    /// Its clock at the start. The origin is arbitrary.
    pub now: LocalTime,
    /// 64 random bits, all the randomness that this boot gets.
    pub entropy: u64,
    /// Larger than that of every earlier boot of this node.
    pub number: BootNumber,
}

/// An event that a process reacts to.
#[derive(Clone, Debug)]
pub enum Input<P: Process> {
    /// Its deadline has come.
    Timer,
    /// A peer's message arrived. `from` is the sender according to the transport.
    Message {
        /// The sending peer.
        from: NodeId,
        /// The message.
        message: P::Message,
    },
    /// A client's request arrived. The answer must carry the same id.
    Request {
        /// Chosen by the driver; unique within a boot.
        id: RequestId,
        /// The request.
        request: P::Request,
    },
    /// Requests of several clients, which arrived while the process was busy. Each gets its own
    /// answer: one that was also possible if they had arrived one by one in this order. A process
    /// may serve them together.
    Requests(Vec<(RequestId, P::Request)>),
    /// A disk operation of this boot ended.
    DiskDone {
        /// The operation.
        op: OpId,
        /// The result.
        result: Result<DiskReply, DiskError>,
    },
}

/// An action that a process asks for. Effects are carried out in the order in which they were
/// pushed.
#[derive(Clone, Debug)]
pub enum Effect<P: Process> {
    /// Send to a peer; may be lost, delayed, duplicated, reordered.
    Send {
        /// The receiver.
        to: NodeId,
        /// The message.
        message: P::Message,
    },
    /// Start a disk operation. Operations of one node start in this order.
    Disk {
        /// The id that the completion will carry.
        op: OpId,
        /// The operation.
        what: DiskOp,
    },
    /// Answer a client.
    Reply {
        /// The request's id.
        to: RequestId,
        /// The answer.
        reply: P::Reply,
    },
    /// Tell observers. Has no effect on the system.
    Observe(P::Observation),
    /// The process cannot continue (its disk failed): stop it. Nothing after this is carried out.
    Halt {
        /// The reason, for people to read.
        reason: &'static str,
    },
}

/// Collects effects; reused between inputs so that a steady state allocates nothing.
#[derive(Clone, Debug)]
pub struct Effects<P: Process> {
    list: Vec<Effect<P>>,
}

impl<P: Process> Default for Effects<P> {
    fn default() -> Self {
        Self { list: Vec::new() }
    }
}

impl<P: Process> Effects<P> {
    /// Adds an effect at the end.
    pub fn push(&mut self, effect: Effect<P>) {
        self.list.push(effect);
    }

    /// Like [`Self::push`], but builds the effect directly in its final place. An effect that is
    /// built before and then moved is written word by word and read in pairs of words, which stalls
    /// the processor.
    #[inline]
    pub fn push_with(&mut self, make: impl FnOnce() -> Effect<P>) {
        self.list.extend(std::iter::once_with(make));
    }

    /// Adds an observation.
    pub fn observe(&mut self, observation: P::Observation) {
        self.push_with(|| Effect::Observe(observation));
    }

    /// Removes all effects, in the order in which they were pushed, and keeps the allocated space.
    pub fn drain(&mut self) -> std::vec::Drain<'_, Effect<P>> {
        self.list.drain(..)
    }

    /// True if there are no effects.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.list.is_empty()
    }
}

/// Identifies a client's request within one boot of one node.
///
/// A [`Node`](crate::node::Node) uses `u64::MAX` for its own entries. A request with that id may
/// get no answer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct RequestId(pub u64);

/// Identifies a disk operation: the boot that started it and a counter within that boot.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct OpId {
    /// The boot that issued it.
    pub boot: BootNumber,
    /// Counts from 1.
    pub seq: u64,
}

/// A file's name inside the node's one folder.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FileName(pub Arc<str>);

impl FileName {
    /// True if a file in a folder can have this name: 1 to 255 bytes, no `/` and no NUL, neither
    /// `.` nor `..`.
    ///
    /// A disk refuses to create a file with any other name, or to rename a file to one
    /// ([`DiskError::Io`]). So no operation can leave the folder.
    #[must_use]
    pub fn is_plain(&self) -> bool {
        !matches!(&*self.0, "" | "." | "..") && self.0.len() <= 255 && !self.0.contains(['/', '\0'])
    }
}

impl From<&str> for FileName {
    fn from(name: &str) -> Self {
        Self(name.into())
    }
}

impl fmt::Display for FileName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// A disk operation as a value. All files are stored in one folder.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DiskOp {
    /// Make an empty file; it must not exist. Durable only after [`DiskOp::SyncDir`].
    Create {
        /// The new file.
        file: FileName,
    },
    /// Write bytes at an offset, growing the file (a gap reads as zeros). Durable only after
    /// [`DiskOp::Sync`].
    Write {
        /// The file to write to.
        file: FileName,
        /// Position of the first byte.
        offset: u64,
        /// The bytes to write.
        bytes: Bytes,
    },
    /// A [`DiskOp::Write`] and, if that succeeded, a [`DiskOp::Sync`], as one operation with one
    /// completion. Each batch of a log is written this way. After a failure, some of the bytes may
    /// be in the file, and it is unknown which are durable.
    WriteSync {
        /// The file to write to.
        file: FileName,
        /// Position of the first byte.
        offset: u64,
        /// The bytes to write.
        bytes: Bytes,
    },
    /// Reserve space for the first `len` bytes of a file, and extend the file to that length if it
    /// is shorter. New bytes read as zeros. A full device is reported now, and not by a later write
    /// to this range. Durable only after [`DiskOp::Sync`].
    Allocate {
        /// The file.
        file: FileName,
        /// The number of bytes.
        len: u64,
    },
    /// Read up to `len` bytes from an offset; fewer come back at the end of the file.
    Read {
        /// The file to read from.
        file: FileName,
        /// Position of the first byte.
        offset: u64,
        /// The largest number of bytes to read.
        len: u64,
    },
    /// Make a file's content and length durable (fsync).
    Sync {
        /// The file.
        file: FileName,
    },
    /// Make creations, renames and removals durable (fsync of the folder).
    SyncDir,
    /// Give a file another name. A file that had that name is replaced.
    Rename {
        /// Old name.
        from: FileName,
        /// New name.
        to: FileName,
    },
    /// Remove a file.
    Remove {
        /// The file.
        file: FileName,
    },
    /// Cut or zero-extend a file to a length. Durable only after [`DiskOp::Sync`].
    Truncate {
        /// The file.
        file: FileName,
        /// New length in bytes.
        len: u64,
    },
    /// List the folder, in ascending order of names.
    List,
}

impl DiskOp {
    /// True if the operation's success makes something durable.
    #[must_use]
    pub const fn is_sync(&self) -> bool {
        matches!(self, Self::WriteSync { .. } | Self::Sync { .. } | Self::SyncDir)
    }

    /// The file whose content becomes durable when the operation succeeds.
    #[must_use]
    pub const fn synced_file(&self) -> Option<&FileName> {
        match self {
            Self::WriteSync { file, .. } | Self::Sync { file } => Some(file),
            _ => None,
        }
    }
}

/// The result of a successful disk operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DiskReply {
    /// Done, without data to return.
    Done,
    /// The bytes that were read.
    Bytes(Bytes),
    /// The files in the folder: names and lengths in bytes.
    Files(Vec<(FileName, u64)>),
}

/// The reason why a disk operation failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DiskError {
    /// No file has that name.
    #[error("no such file")]
    NotFound,
    /// A file has that name already.
    #[error("file exists")]
    Exists,
    /// The device failed (EIO). After a failed sync it is unknown which bytes are durable.
    #[error("input/output error")]
    Io,
    /// The device is full (ENOSPC).
    #[error("no space left on device")]
    NoSpace,
}

/// The name of a message on tapes and in triggers. It stays the same when the engine is edited.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct MessageLabel {
    /// The kind's name, for example `append`.
    pub kind: &'static str,
    /// The sender's term, or 0.
    pub term: u64,
    /// The last log index that the message refers to, or 0.
    pub last_index: u64,
}

/// Two independent queues per link: bulk data never delays control.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Lane {
    /// Votes, heartbeats, acknowledgements.
    Control,
    /// Entries and snapshots.
    Bulk,
}

/// A message with a label and a queue.
pub trait Label {
    /// The message's name on tapes and in triggers.
    fn label(&self) -> MessageLabel;

    /// The queue it travels in.
    fn lane(&self) -> Lane;
}

impl HashEncode for DiskOp {
    fn encode<S: Sink>(&self, sink: &mut S) {
        match self {
            Self::Create { file } => tagged(sink, 0, file),
            Self::Write { file, offset, bytes } => {
                tagged(sink, 1, file);
                sink.u64(*offset);
                sink.bytes(bytes);
            }
            Self::Read { file, offset, len } => {
                tagged(sink, 2, file);
                sink.u64(*offset);
                sink.u64(*len);
            }
            Self::Sync { file } => tagged(sink, 3, file),
            Self::SyncDir => sink.u64(4),
            Self::Rename { from, to } => {
                tagged(sink, 5, from);
                sink.bytes(to.0.as_bytes());
            }
            Self::Remove { file } => tagged(sink, 6, file),
            Self::Truncate { file, len } => {
                tagged(sink, 7, file);
                sink.u64(*len);
            }
            Self::List => sink.u64(8),
            Self::WriteSync { file, offset, bytes } => {
                tagged(sink, 9, file);
                sink.u64(*offset);
                sink.bytes(bytes);
            }
            Self::Allocate { file, len } => {
                tagged(sink, 10, file);
                sink.u64(*len);
            }
        }
    }
}

fn tagged<S: Sink>(sink: &mut S, tag: u64, file: &FileName) {
    sink.u64(tag);
    sink.bytes(file.0.as_bytes());
}

impl HashEncode for Result<DiskReply, DiskError> {
    fn encode<S: Sink>(&self, sink: &mut S) {
        match self {
            Ok(DiskReply::Done) => sink.u64(0),
            Ok(DiskReply::Bytes(bytes)) => {
                sink.u64(1);
                sink.bytes(bytes);
            }
            Ok(DiskReply::Files(files)) => {
                sink.u64(2);
                sink.u64(files.len() as u64);
                for (name, len) in files {
                    sink.bytes(name.0.as_bytes());
                    sink.u64(*len);
                }
            }
            Err(error) => sink.u64(16 + *error as u64),
        }
    }
}
