//! A [`Status`] as bytes, in the fields of [`crate::greeting::fields`]. A later release may add
//! fields at the end.

use std::time::Duration;

use bytes::Bytes;

use super::message::MEMBERS_MAX;
use crate::greeting::fields::{Reader, Writer};
use crate::observation::RoleKind;
use crate::status::{Breaker, Gossip, Kind, Member, Problem, ProblemKind, Status};
use crate::types::{ClusterId, LogIndex, NodeId, Term};

/// The order gives the numbers on the wire.
const ROLES: [RoleKind; 4] =
    [RoleKind::Follower, RoleKind::PreCandidate, RoleKind::Candidate, RoleKind::Leader];
const KINDS: [Kind; 3] = [Kind::Voter, Kind::Learner, Kind::Witness];
const BREAKERS: [Breaker; 3] = [Breaker::Closed, Breaker::Open, Breaker::HalfOpen];

/// More than any release has kinds of problems.
const PROBLEMS_MAX: usize = 256;

pub(super) fn encode(status: &Status) -> Bytes {
    let number = |to: &mut Writer, number: Option<u64>| {
        to.optional(number, |to, number| _ = to.number(number))
    };
    let text = |to: &mut Writer, text: &Option<String>| to.optional(text.as_deref(), Writer::text);
    let mut fields = Writer::default();
    let to = &mut fields;
    to.number(status.cluster.0)
        .number(status.id.0)
        .number(status.term.0)
        .number(status.is_removed.into())
        .id(status.snapshot);
    to.number(status.first_index.0)
        .number(status.last_index.0)
        .number(status.commit_index.0)
        .number(status.applied_index.0);
    number(to, status.role.map(|role| role as u64));
    number(to, status.leader.map(|leader| leader.0));
    number(to, status.snapshot_bytes_done);
    [&status.name, &status.machine, &status.halted].into_iter().for_each(|field| text(to, field));
    to.list(&status.members, |to, member| {
        to.number(member.id.0).number(member.kind as u64);
        text(to, &member.address);
        number(to, member.lag);
        number(
            to,
            member.last_contact.map(|span| u64::try_from(span.as_nanos()).unwrap_or(u64::MAX)),
        );
        number(to, member.breaker.map(|breaker| breaker as u64));
        number(to, member.differs_at.map(|index| index.0));
    });

    to.list(&status.problems, |to, problem| to.number(problem.kind as u64).text(&problem.text));
    for field in [
        status.version.map(u64::from),
        status.cluster_version.map(u64::from),
        status.origin,
        status.start,
    ] {
        number(to, field);
    }

    to.number(status.gossip.writes_second_format.into());
    number(to, status.gossip.compare_at.map(|index| index.0));
    to.optional(status.gossip.sample, |to, (index, fingerprint)| {
        _ = to.number(index.0).number(fingerprint)
    });
    if let Some(voters) = status.gossip.voters {
        number(to, Some(voters as u64));
    }
    fields.into_bytes().into()
}

/// Returns `None` if the bytes are no status.
pub(super) fn decode(bytes: Bytes) -> Option<Status> {
    let from = &mut Reader::of(bytes);
    let mut count = 0;
    let status = Status {
        cluster: ClusterId(from.number()?),
        id: NodeId(from.number()?),
        term: Term(from.number()?),
        is_removed: from.number()? != 0,
        snapshot: from.id()?,
        first_index: LogIndex(from.number()?),
        last_index: LogIndex(from.number()?),
        commit_index: LogIndex(from.number()?),
        applied_index: LogIndex(from.number()?),
        role: from.optional(|from| one_of(from, &ROLES))?,
        leader: from.optional(Reader::number)?.map(NodeId),
        snapshot_bytes_done: from.optional(Reader::number)?,
        name: from.optional(Reader::text)?,
        machine: from.optional(Reader::text)?,
        halted: from.optional(Reader::text)?,
        members: from.list(|from| {
            count += 1;
            // Voters, outgoing voters and learners have this limit each.
            decode_member(from).filter(|_| count <= 3 * MEMBERS_MAX)
        })?,
        ..Status::default()
    };
    // The status of an older release ends here.
    if from.is_at_end() { Some(status) } else { decode_rest(from, status) }
}

fn decode_rest(from: &mut Reader, status: Status) -> Option<Status> {
    let (version, mut count) = (|from: &mut Reader| from.number()?.try_into().ok(), 0);
    Some(Status {
        problems: from.list(|from| {
            count += 1;
            let kind = one_of(from, ProblemKind::ALL).unwrap_or(ProblemKind::Other);
            Some(Problem { kind, text: from.text()? }).filter(|_| count <= PROBLEMS_MAX)
        })?,
        version: from.optional(version)?,
        cluster_version: from.optional(version)?,
        origin: from.optional(Reader::number)?,
        start: from.optional(Reader::number)?,
        gossip: Gossip {
            writes_second_format: from.number()? != 0,
            compare_at: from.optional(Reader::number)?.map(LogIndex),
            sample: from.optional(|from| Some((LogIndex(from.number()?), from.number()?)))?,
            voters: if from.is_at_end() {
                None
            } else {
                from.optional(|from| from.number()?.try_into().ok())?
            },
        },
        ..status
    })
}

fn decode_member(from: &mut Reader) -> Option<Member> {
    Some(Member {
        id: NodeId(from.number()?),
        kind: one_of(from, &KINDS)?,
        address: from.optional(Reader::text)?,
        lag: from.optional(Reader::number)?,
        last_contact: from.optional(Reader::number)?.map(Duration::from_nanos),
        breaker: from.optional(|from| one_of(from, &BREAKERS))?,
        differs_at: from.optional(Reader::number)?.map(LogIndex),
    })
}

fn one_of<T: Copy>(from: &mut Reader, all: &[T]) -> Option<T> {
    all.get(usize::try_from(from.number()?).ok()?).copied()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::LogId;

    #[test]
    fn a_status_comes_back_whole_and_only_the_part_of_an_older_release_is_one_too() {
        let member = |(at, (kind, breaker)): (usize, (Kind, Breaker))| Member {
            id: NodeId(at as u64),
            kind,
            address: Some(format!("höst:{at}")),
            lag: Some(11),
            last_contact: Some(Duration::from_nanos(12)),
            breaker: Some(breaker),
            differs_at: Some(LogIndex(13)),
        };

        for role in ROLES {
            let older = Status {
                cluster: ClusterId(1),
                id: NodeId(2),
                name: Some("name".into()),
                machine: Some("machine".into()),
                role: Some(role),
                term: Term(3),
                leader: Some(NodeId(4)),
                first_index: LogIndex(5),
                last_index: LogIndex(6),
                commit_index: LogIndex(7),
                applied_index: LogIndex(8),
                snapshot: LogId::new(9, 10),
                snapshot_bytes_done: Some(14),
                members: KINDS.into_iter().zip(BREAKERS).enumerate().map(member).collect(),
                is_removed: true,
                halted: Some("halted".into()),
                ..Status::default()
            };

            let mut status = Status {
                problems: ProblemKind::ALL
                    .iter()
                    .map(|&kind| Problem { kind, text: kind.name().into() })
                    .collect(),
                version: Some(15),
                cluster_version: Some(16),
                origin: Some(17),
                start: Some(18),
                gossip: Gossip {
                    writes_second_format: true,
                    compare_at: Some(LogIndex(19)),
                    sample: Some((LogIndex(20), 21)),
                    voters: None,
                },
                ..older.clone()
            };

            let bytes = encode(&status);
            assert_eq!(
                Vec::from_iter((0..bytes.len()).filter_map(|len| decode(bytes.slice(..len)))),
                [older]
            );
            assert_eq!(decode(bytes).as_ref(), Some(&status));
            status.gossip.voters = Some(22);
            assert_eq!(decode(encode(&status)), Some(status));
        }
    }
}
