//! The start of a node whose log is in a [`LogStore`](super::LogStore). It is a state machine with
//! one operation at a time.
//!
//! ```text
//! list the folder -> read the state -+- none, and a log may begin -> write the first state -+-> tidy the folder -> recovered
//!                                    +- one of this node --------> read all records --------+
//! ```
//!
//! The folder and the store belong together. The [marker](MARKER) is made after the first state and
//! before any other batch. So a marker proves that there was a state, and a batch proves that there
//! was a marker. A start that is refused changes nothing.

use std::collections::VecDeque;
use std::io;

use bytes::Bytes;

use super::format::{PLACE, State, decode_records};
use super::log::OutsideLog;
use super::{Answer, Call, LogBatch, LogOp, LogReply, MARKER, Stop};
use crate::log_view::LogView;
use crate::process::{DiskOp, DiskReply, FileName};
use crate::store::names::Owner;
use crate::store::snapshot::{SnapshotHeader, aside_name, file_name};
use crate::store::{Identity, Options, Recovered, StoreError};
use crate::types::LogId;

/// A start in progress.
#[derive(Clone, Debug)]
pub(in crate::store) struct Opening {
    options: Options,
    /// The operation in flight, for messages.
    pub doing: &'static str,
    files: Vec<(FileName, u64)>,
    state: State,
    recovered: Recovered,
    /// The changes of the folder that are left.
    changes: VecDeque<DiskOp>,
}

/// The next step of a start.
pub(in crate::store) enum Next {
    Disk(DiskOp),
    Store(LogOp),
    Done(Box<(OutsideLog, Recovered)>),
}

impl Opening {
    /// The first operation is [`DiskOp::List`].
    pub fn new(options: Options) -> Self {
        let state = State { owner: options.identity, ..State::default() };
        let (files, recovered, changes) = Default::default();
        Self { options, doing: "listing the folder", files, state, recovered, changes }
    }

    pub fn disk_done(&mut self, reply: DiskReply) -> Result<Next, Stop> {
        match reply {
            DiskReply::Files(files) => self.listed(files),
            DiskReply::Done => Ok(self.change()),
            DiskReply::Bytes(_) => Err(StoreError::UnexpectedReply { doing: self.doing }.into()),
        }
    }

    pub fn store_done(&mut self, result: io::Result<LogReply>) -> Result<Next, Stop> {
        match result.map_err(|error| Stop::failed(self.doing, &error))?.0 {
            Answer::State(None) => self.begin(),
            Answer::State(Some(state)) => self.take_state(&state),
            Answer::Records(records) => self.take_records(&records),
            Answer::Written => Ok(self.read_on()),
        }
    }

    fn listed(&mut self, files: Vec<(FileName, u64)>) -> Result<Next, Stop> {
        for (file, _) in &files {
            match Owner::of(file) {
                Owner::Segment(_) => {
                    let cause = format!(
                        "found {file}, expected no segment beside a log store; start the node \
                         without the store"
                    );
                    return Err(Stop::new("the folder was used with the built-in log", cause));
                }
                Owner::Unknown if &*file.0 != MARKER => {
                    return Err(StoreError::UnknownFile { file: file.clone() }.into());
                }
                _ => {}
            }
        }
        (self.files, self.doing) = (files, "reading the state");
        Ok(Next::Store(LogOp(Call::State)))
    }

    fn has(&self, name: &FileName) -> bool {
        self.files.iter().any(|(file, _)| file == name)
    }

    /// Begins a log in an empty store.
    fn begin(&mut self) -> Result<Next, Stop> {
        let Identity { cluster, me } = self.options.identity;
        let missing = Stop::from(StoreError::NoLog { cluster, me });
        let is_of_a_log = |file: &FileName| {
            matches!(Owner::of(file), Owner::Snapshot(_) | Owner::SnapshotAside(_) | Owner::Unknown)
        };
        if let Some((file, _)) = self.files.iter().find(|(file, _)| is_of_a_log(file)) {
            let cause =
                format!("found an empty log store, expected the log that belongs to {file}");
            return Err(Stop { cause, ..missing });
        }

        if !self.options.initialize {
            let cause = format!(
                "{PLACE} is empty: found no log, expected that of node {} of cluster {cluster}, or \
                 a first start",
                me.node
            );
            return Err(Stop { cause, ..missing });
        }

        self.doing = "writing the first state";
        Ok(Next::Store(LogOp(Call::Write(LogBatch {
            records: Vec::new(),
            state: self.state.encode(),
            kept: self.state.kept(),
        }))))
    }

    fn take_state(&mut self, bytes: &Bytes) -> Result<Next, Stop> {
        let state = State::decode(bytes)?;
        let (file, found, expected) = (PLACE.into(), state.owner, self.options.identity);
        if found.cluster != expected.cluster {
            return Err(StoreError::WrongCluster {
                file,
                found: found.cluster,
                expected: expected.cluster,
            }
            .into());
        }

        if found.me != expected.me {
            return Err(
                StoreError::WrongNode { file, found: found.me, expected: expected.me }.into()
            );
        }
        if state.batches > 0 && !self.has(&MARKER.into()) {
            let cause = format!(
                "found a log store in use and a folder without {MARKER}, expected the folder that \
                 was used with it"
            );
            return Err(Stop::new("the folder does not belong to the log store", cause));
        }

        let published = SnapshotHeader::decode(&state.snapshot)
            .ok()
            .filter(|header| header.last.index >= state.purged.index);
        self.recovered = Recovered {
            hard_state: state.hard_state,
            purged: state.purged,
            published: published.map(Box::new),
            log: LogView::behind(state.purged),
            ..Recovered::default()
        };
        (self.state, self.doing) = (state, "reading the log");
        Ok(self.read_on())
    }

    fn take_records(&mut self, records: &[Bytes]) -> Result<Next, Stop> {
        let log = &mut self.recovered.log;
        for entry in decode_records(log.last().index.0 + 1..self.state.kept().end, records)? {
            let (LogId { term, index }, before) = (entry.id, log.last().term);
            if term < before {
                return Err(Stop::damaged(format!(
                    "found term {term} at index {index}, expected at least {before}"
                )));
            }
            log.take(entry);
            log.evict(index, self.options.cache_bytes);
        }
        Ok(self.read_on())
    }

    fn read_on(&mut self) -> Next {
        let unread = self.recovered.log.last().index.0 + 1..self.state.kept().end;
        if !unread.is_empty() {
            return Next::Store(LogOp::read(unread));
        }
        self.plan_changes();
        self.doing = "putting the folder in order";
        self.change()
    }

    /// Removes unfinished files, and makes the names of the others durable, as a
    /// [recovery](crate::store::recovery) does.
    fn plan_changes(&mut self) {
        let certain = self.recovered.published.as_ref().map(|header| header.last);
        let bring_back = |last| DiskOp::Rename { from: aside_name(last), to: file_name(last) };
        for (file, bytes) in self.files.clone() {
            match Owner::of(&file) {
                Owner::Snapshot(last) => {
                    self.recovered.snapshots.push((last, bytes));
                    if Some(last) > certain {
                        self.changes.extend([
                            DiskOp::Rename { from: file, to: aside_name(last) },
                            bring_back(last),
                        ]);
                    }
                }
                Owner::SnapshotAside(last) if !self.has(&file_name(last)) => {
                    self.recovered.snapshots.push((last, bytes));
                    self.changes.push_back(bring_back(last));
                }
                Owner::PartOfSnapshot(last) => self.recovered.snapshot_parts.push((last, bytes)),
                Owner::Unfinished(_)
                | Owner::Reserve
                | Owner::UnfinishedSnapshot(_)
                | Owner::SnapshotAside(_) => {
                    self.changes.push_front(DiskOp::Remove { file });
                }
                Owner::Segment(_)
                | Owner::Foreign
                | Owner::Hidden
                | Owner::Identity
                | Owner::Unknown => {}
            }
        }

        if self.state.batches == 0 {
            // An earlier start may have failed to sync the marker's name, and then no later sync
            // makes it durable.
            if self.has(&MARKER.into()) {
                self.changes.push_back(DiskOp::Remove { file: MARKER.into() });
            }
            self.changes.push_back(DiskOp::Create { file: MARKER.into() });
        }
        self.changes.push_back(DiskOp::SyncDir);
    }

    fn change(&mut self) -> Next {
        let done = || {
            Next::Done(Box::new((
                OutsideLog::new(std::mem::take(&mut self.state)),
                std::mem::take(&mut self.recovered),
            )))
        };
        self.changes.pop_front().map_or_else(done, Next::Disk)
    }
}
