//! The client of the distributed log, within a member or in another process.

use std::fmt;
use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use squall_raft::server::cluster::{Addresses, Who};
use squall_raft::server::env::Env;
use squall_raft::server::network::Standard;
use squall_raft::status::Kind;
use squall_raft::{ClusterClient, Failure, NodeId, Raft};

use super::command::check_batch;
use super::{Answer, Command, CommitLog, Consumer, Error, Position, Usage};
use crate::commit_log::Record;
use crate::compiled::Boxed;
use crate::link::{Link, other_answer};
use crate::mutants::mutant;

/// A client of the distributed log. Clones are cheap, and share their connections.
///
/// Each change takes effect exactly once. A call has a [time limit](Self::within), and its future
/// may be dropped at any time.
#[derive(Clone)]
pub struct DistributedLog<E: Env = Standard> {
    pub(super) link: Link<CommitLog, E>,
}

/// A member of a distributed log.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Server {
    /// Its id.
    pub id: NodeId,
    /// The address at which it is reached.
    pub address: String,
    /// True if it leads.
    pub is_leader: bool,
    /// False for a learner, which has the records and no vote.
    pub is_voter: bool,
}

/// Some records in their order, and the offsets of all records at the member that has answered.
pub(super) type Page = (Vec<Record>, Range<u64>);

impl DistributedLog {
    /// Connects over TCP to the cluster of the first address at which a member answers.
    /// [`Self::over`] takes any other network.
    ///
    /// # Errors
    /// The trouble at each address, if no member answers.
    pub async fn connect(addresses: impl Addresses) -> Result<Self, Error> {
        Ok(Self { link: Link::connect(addresses).await? })
    }
}

/// Connecting.
impl<E: Env> DistributedLog<E> {
    /// The log through a member in this process. It keeps that member running, as a clone of the
    /// handle does.
    ///
    /// # Errors
    /// The reason why the member has ended.
    pub fn at(member: &Raft<CommitLog, E>) -> Result<Self, Error> {
        Ok(Self { link: Link::at(member)? })
    }

    /// The log through a client, which may use TLS or [another way to
    /// read](ClusterClient::reading).
    #[must_use]
    pub const fn over(client: ClusterClient<E>) -> Self {
        Self { link: Link::over(client) }
    }

    /// The same log with another time limit for each request. Default 10 s.
    #[must_use]
    pub fn within(&self, limit: Duration) -> Self {
        Self { link: self.link.within(limit) }
    }

    /// The underlying client, for admin requests.
    #[must_use]
    pub const fn cluster(&self) -> &ClusterClient<E> {
        &self.link.client
    }
}

/// Records. Each call fails with an [`Error`] that says whether it may have taken effect.
impl<E: Env> DistributedLog<E> {
    /// Appends a record, and returns its offset. It is durable at a majority then.
    pub async fn append(&self, record: impl AsRef<[u8]>) -> Result<u64, Error> {
        Ok(self.append_batch(&[record.as_ref()]).await?.start)
    }

    /// Appends all of some records or none, and returns their offsets. No other record comes
    /// between them.
    pub async fn append_batch(&self, records: &[impl AsRef<[u8]>]) -> Result<Range<u64>, Error> {
        check_batch(records)?;
        let command = Command::Append(
            records.iter().map(|record| Bytes::copy_from_slice(record.as_ref())).collect(),
        );
        loop {
            match self.link.apply_if_room(command.clone()).await {
                Err(Failure::Unknown(_)) if mutant!(UnknownAppendIsRepeated) => {}
                answer => {
                    return if let Answer::Appended(offsets) = answer?.ok_or(Error::Full)?? {
                        Ok(offsets)
                    } else {
                        Err(other_answer())
                    };
                }
            }
        }
    }

    /// The record at an offset. The read is linearizable: it finds each record whose append has
    /// returned, to any client.
    pub async fn read(&self, offset: u64) -> Result<Bytes, Error> {
        only_record(offset, self.read_page(offset, 1).await?)
    }

    /// The record at an offset, from the member in this process or else from any. It needs no
    /// leader, and the newest records may still be out of range.
    pub async fn read_relaxed(&self, offset: u64) -> Result<Bytes, Error> {
        let done = self
            .link
            .running()?
            .read_local::<CommitLog>(Command::Read { from: offset, records_max: 1 })
            .await?;
        only_record(offset, self.page_of(offset, 1, done.answer).await?)
    }

    /// At most this many records from an offset on, or as many as fit into one response. It is
    /// linearizable, and empty at the end of the log.
    pub async fn read_batch(&self, from: u64, records_max: usize) -> Result<Vec<Record>, Error> {
        Ok(self.read_page(from, records_max).await?.0)
    }

    /// The records from an offset on, and then each new one. The offset may be the end of the log.
    #[must_use]
    pub fn follow(&self, from: u64) -> Consumer<E> {
        self.resume(self.position(from))
    }

    /// Like [`Self::follow`], from a position that a reader has saved. After a restore, the
    /// consumer fails with [`Error::Restored`].
    #[must_use]
    pub fn resume(&self, position: Position) -> Consumer<E> {
        Consumer::new(self.clone(), position)
    }

    /// The position of an offset that this client has got.
    #[must_use]
    pub fn position(&self, offset: u64) -> Position {
        Position::new(self.cluster().cluster().0, offset)
    }

    /// The offsets and the size of the log.
    pub async fn usage(&self) -> Result<Usage, Error> {
        usage_of(self.link.read(Command::Usage).await??)
    }

    /// Removes the records before an offset. An offset that is gone already changes nothing.
    pub async fn truncate(&self, lowest: u64) -> Result<Usage, Error> {
        usage_of(self.link.apply(Command::Truncate(lowest)).await??)
    }

    /// Limits the log to the newest records that fit into this many bytes. It is cut each time it
    /// has grown by a sixteenth of that. The cluster keeps the limit. `None`, the default, keeps
    /// all records.
    pub async fn retain(&self, bytes: Option<u64>) -> Result<Usage, Error> {
        usage_of(self.link.apply(Command::Retain(bytes)).await??)
    }

    pub(super) async fn read_page(&self, from: u64, records_max: usize) -> Result<Page, Error> {
        self.page_of(from, records_max, self.link.read(Command::Read { from, records_max }).await?)
            .await
    }

    /// The page in a member's answer. A record never changes, so any other member may stand in for
    /// one with a damaged disk.
    #[inline(never)]
    pub(super) fn page_of(
        &self,
        from: u64,
        records_max: usize,
        mut answer: Result<Answer, Error>,
    ) -> Boxed<'_, Result<Page, Error>> {
        Box::pin(async move {
            if matches!(answer, Err(Error::Unreadable(_))) {
                for (id, address, status) in self.cluster().statuses().await {
                    let Ok(member) = status.map(|_| self.cluster().of_one(id, &address)) else {
                        continue;
                    };
                    if let Ok(done) =
                        member.read_local::<CommitLog>(Command::Read { from, records_max }).await
                        && match &done.answer {
                            Ok(Answer::Records(records, _)) => !records.is_empty(),
                            Err(Error::OutOfRange { range, .. }) => from < range.start,
                            _ => false,
                        }
                    {
                        answer = done.answer;
                        break;
                    }
                }
            }
            let Answer::Records(records, all) = answer? else { return Err(other_answer()) };
            Ok((
                records
                    .into_iter()
                    .zip(from..)
                    .map(|(payload, offset)| Record { offset, payload, tag: None })
                    .collect(),
                all,
            ))
        })
    }
}

/// Servers. A new one joins by [its builder](CommitLog::builder).
impl<E: Env> DistributedLog<E> {
    /// The members as the leader sees them. It waits for a leader.
    pub async fn servers(&self) -> Result<Vec<Server>, Error> {
        let client = self.link.running()?;
        let (leader, members) = (client.verify_leader().await?, client.members().await?);
        let server = |member: squall_raft::status::Member| Server {
            id: member.id,
            address: member.address.unwrap_or_default(),
            is_leader: member.id == leader,
            is_voter: member.kind != Kind::Learner,
        };
        Ok(members.into_iter().map(server).collect())
    }

    /// Removes the member with an id or at an address. A leader transfers leadership first.
    pub async fn leave(&self, who: impl Into<Who>) -> Result<NodeId, Error> {
        Ok(self.link.running()?.remove(who).await?)
    }
}

impl<E: Env> fmt::Debug for DistributedLog<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("DistributedLog").field("member", &self.link.member).finish_non_exhaustive()
    }
}

fn only_record(offset: u64, (mut records, range): Page) -> Result<Bytes, Error> {
    records.pop().map(|record| record.payload).ok_or(Error::OutOfRange { offset, range })
}

fn usage_of(answer: Answer) -> Result<Usage, Error> {
    if let Answer::Usage(usage) = answer { Ok(usage) } else { Err(other_answer()) }
}
