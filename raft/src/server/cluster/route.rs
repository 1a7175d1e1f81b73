//! The choice of the member to ask next: the leader if it is known, or else one member after the
//! other.
//!
//! A member that could not help is not asked for a while, which grows each time. While no leader is
//! known, one request searches for it and the others wait for the result. So members that are down,
//! or that are electing a leader, are not overloaded, even by many requests.
//!
//! Not here: the meaning of an answer for the caller ([`super::retry`]).

use crate::node::request::{Refused, Reply};
use crate::server::client::Unanswered;
use crate::server::connecting::backoff::Backoff;
use crate::types::{LocalTime, NodeId};

const MS: u64 = 1_000_000;

/// The shortest and the longest rest of a member, during which it is not asked.
const REST_NS: (u64, u64) = (10 * MS, 500 * MS);

/// The time for which a search for the leader keeps other requests from searching.
const SEARCH_NS: u64 = 200 * MS;

/// The known facts about the members.
#[derive(Debug)]
pub(super) struct Route {
    members: Vec<Member>,
    leader: Option<usize>,
    /// The position of the member to ask next while no leader is known.
    turn: usize,
    searching_until: LocalTime,
}

#[derive(Debug)]
struct Member {
    id: NodeId,
    rests: Backoff,
    rests_until: LocalTime,
    heard_at: Option<LocalTime>,
    refused: Option<Refused>,
}

impl Member {
    fn new(id: NodeId, entropy: u64) -> Self {
        let rests = Backoff::new(REST_NS.0, REST_NS.1, entropy);
        Self { id, rests, rests_until: LocalTime(0), heard_at: None, refused: None }
    }
}

/// The next step of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Next {
    /// Ask the member at this position.
    Ask(usize),
    /// Check again at this time, or as soon as an answer has arrived.
    Wait(LocalTime),
}

impl Route {
    /// A route before the first request. The first member is drawn at random, so that clients
    /// spread.
    pub(super) fn new(
        members: impl IntoIterator<Item = NodeId>,
        mut entropy: impl FnMut() -> u64,
    ) -> Self {
        let members: Vec<Member> =
            members.into_iter().map(|id| Member::new(id, entropy())).collect();
        let turn = usize::try_from(entropy() % (members.len() as u64).max(1)).unwrap_or(0);
        Self { members, leader: None, turn, searching_until: LocalTime(0) }
    }

    /// Adds a member at the last position, which is said to lead.
    pub(super) fn add_leader(&mut self, id: NodeId, entropy: u64) {
        self.leader = Some(self.members.len());
        self.members.push(Member::new(id, entropy));
    }

    /// The member to ask now, or the time to wait for.
    pub(super) fn next(&mut self, now: LocalTime) -> Next {
        if let Some(leader) = self.leader {
            let rests_until = self.members[leader].rests_until;
            return if now >= rests_until { Next::Ask(leader) } else { Next::Wait(rests_until) };
        }
        if now < self.searching_until {
            return Next::Wait(self.searching_until);
        }

        let count = self.members.len();
        let rested = (0..count)
            .map(|step| (self.turn + step) % count)
            .find(|at| now >= self.members[*at].rests_until);
        let Some(at) = rested else {
            let earliest = self.members.iter().map(|member| member.rests_until).min();
            return Next::Wait(earliest.unwrap_or(LocalTime(u64::MAX)));
        };

        self.turn = at + 1;
        self.searching_until = now.plus_ns(SEARCH_NS);
        self.rest(at, now);
        Next::Ask(at)
    }

    /// Evaluates the answer of a member. Returns whether waiting requests should check again.
    pub(super) fn on_response(
        &mut self,
        at: usize,
        asked_at: LocalTime,
        now: LocalTime,
        answer: &Result<Reply, Unanswered>,
    ) -> bool {
        if self.leader.is_none() {
            self.searching_until = now;
        }
        match answer {
            // The member has answered other requests since, so it is alive and only this answer is
            // slow.
            Err(Unanswered::Unknown)
                if self.members[at].heard_at.is_some_and(|heard_at| heard_at > asked_at) =>
            {
                return false;
            }
            Err(_) => self.dismiss(at, now),
            Ok(reply) => {
                self.members[at].heard_at = Some(now);
                match reply {
                    // The size of the request and the rights of its sender say nothing about the
                    // member.
                    Reply::Refused(Refused::TooLarge | Refused::NotAllowed) => return false,
                    Reply::Refused(Refused::Unreadable | Refused::NoRoom) => {
                        return self.on_leader_response(at, now);
                    }
                    Reply::Refused(refused) => self.on_refusal(at, now, *refused),
                    Reply::Unknown => self.dismiss(at, now),
                    _ => return self.on_leader_response(at, now),
                }
            }
        }
        true
    }

    fn on_leader_response(&mut self, at: usize, now: LocalTime) -> bool {
        if self.leader == Some(at) && self.members[at].refused.is_none() {
            return false;
        }
        self.leader = Some(at);
        for member in &mut self.members {
            member.rests.reset();
            member.rests_until = now;
            member.refused = None;
        }
        true
    }

    fn on_refusal(&mut self, at: usize, now: LocalTime, refused: Refused) {
        self.members[at].refused = Some(refused);
        match refused {
            // The member leads, and has too much to do.
            Refused::Busy => self.rest(at, now),
            Refused::NotLeader { leader } => {
                self.dismiss(at, now);
                let named = self.members.iter().position(|member| Some(member.id) == leader);
                // A resting member was asked a moment ago. It does not lead, although others say
                // so.
                if self.leader.is_none() {
                    self.leader = named.filter(|named| now >= self.members[*named].rests_until);
                }
            }
            Refused::NotReady
            | Refused::TooLarge
            | Refused::MayNotCampaign
            | Refused::NoSnapshot
            | Refused::NotAllowed
            | Refused::Unreadable
            | Refused::NoRoom => self.dismiss(at, now),
        }
    }

    /// Notes that a member does not lead, as far as is known, and lets it rest.
    fn dismiss(&mut self, at: usize, now: LocalTime) {
        if self.leader == Some(at) {
            self.leader = None;
        }
        self.rest(at, now);
    }

    /// Lets a member rest. Several failures at the same time cause only one rest.
    fn rest(&mut self, at: usize, now: LocalTime) {
        let member = &mut self.members[at];
        if now >= member.rests_until {
            member.rests_until = now.plus_ns(member.rests.next_delay_ns());
        }
    }

    /// The member that answered last, or that is said to lead.
    pub(super) fn leader(&self) -> Option<NodeId> {
        self.leader.map(|at| self.members[at].id)
    }

    /// The last refusal of a member. All refusals are forgotten when a leader is found.
    pub(super) fn refusal(&self, at: usize) -> Option<Refused> {
        self.members[at].refused
    }

    /// Returns whether this member is one that can be asked.
    pub(super) fn knows(&self, id: NodeId) -> bool {
        self.members.iter().any(|member| member.id == id)
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::types::LogIndex;

    type Answer = Result<Reply, Unanswered>;

    fn route(members: u64) -> Route {
        // With this entropy, the first member is asked first.
        Route::new((1..=members).map(NodeId), || 0)
    }

    fn answer() -> Answer {
        Ok(Reply::Applied { index: LogIndex(1), output: Bytes::new() })
    }

    fn follows(leader: Option<u64>) -> Answer {
        Ok(Reply::Refused(Refused::NotLeader { leader: leader.map(NodeId) }))
    }

    fn at(ms: u64) -> LocalTime {
        LocalTime(ms * MS)
    }

    /// The number of times that each member is asked within ten seconds, if a request comes every
    /// millisecond.
    fn asked(route: &mut Route, answers: impl Fn(usize) -> Answer) -> Vec<u32> {
        let mut asked = vec![0; route.members.len()];
        for ms in 0..10_000 {
            while let Next::Ask(member) = route.next(at(ms)) {
                asked[member] += 1;
                route.on_response(member, at(ms), at(ms), &answers(member));
                if route.leader() == Some(route.members[member].id) {
                    break;
                }
            }
        }
        asked
    }

    #[test]
    fn hints_lead_to_the_leader_and_everybody_stays_with_it() {
        let mut route = route(5);
        let asked =
            asked(&mut route, |member| if member == 3 { answer() } else { follows(Some(4)) });
        assert_eq!(asked, [1, 0, 0, 10_000, 0]);
        assert_eq!(route.leader(), Some(NodeId(4)));
    }

    /// The cases: no leader, two members that name each other, an unknown leader, a dead leader,
    /// and a busy one.
    #[test]
    fn members_that_cannot_help_are_not_hammered() {
        type Answers = fn(usize) -> Answer;
        let cases: [Answers; 5] = [
            |_| follows(None),
            |member| follows(Some(2 - member.min(1) as u64)),
            |_| follows(Some(9)),
            |member| if member == 0 { Err(Unanswered::NeverSent) } else { follows(Some(1)) },
            |_| Ok(Reply::Refused(Refused::Busy)),
        ];
        for (case, answers) in cases.into_iter().enumerate() {
            let asked = asked(&mut route(3), answers);
            // Once a member has failed six times, each rest takes at least half of the longest
            // rest.
            let most = asked.iter().max().copied().unwrap_or(0);
            assert!(most <= 6 + 40, "case {case}: {asked:?}");
            assert!(case == 4 || asked.iter().all(|asked| *asked >= 20), "case {case}: {asked:?}");
        }
    }

    #[test]
    fn one_searches_and_the_others_wait_but_not_for_a_dead_one() {
        let mut route = route(3);
        assert_eq!(route.next(at(0)), Next::Ask(0));
        assert_eq!(route.next(at(1)), Next::Wait(at(200)));
        assert_eq!(route.next(at(200)), Next::Ask(1));
        assert!(route.on_response(1, at(200), at(201), &answer()));
        assert_eq!(route.next(at(201)), Next::Ask(1));
        // The late result of the first member changes nothing.
        route.on_response(0, at(0), at(500), &Err(Unanswered::Unknown));
        assert_eq!(route.next(at(500)), Next::Ask(1));
    }

    #[test]
    fn a_leader_is_left_when_it_is_silent_and_not_when_it_is_slow() {
        let mut route = route(3);
        route.on_response(0, at(0), at(1), &answer());
        assert!(!route.on_response(0, at(0), at(500), &Err(Unanswered::Unknown)));
        assert_eq!(route.leader(), Some(NodeId(1)));
        assert!(route.on_response(0, at(2), at(502), &Err(Unanswered::Unknown)));
        assert_eq!(route.leader(), None);
        assert_eq!(route.next(at(502)), Next::Ask(1));
    }

    #[test]
    fn a_busy_leader_is_waited_for() {
        let mut route = route(3);
        route.on_response(0, at(0), at(1), &answer());
        route.on_response(0, at(1), at(2), &Ok(Reply::Refused(Refused::Busy)));
        let Next::Wait(until) = route.next(at(2)) else { panic!("expected a rest") };
        assert_eq!(route.next(until), Next::Ask(0));
        assert!(route.on_response(0, until, until, &answer()), "others wait for it");
    }

    #[test]
    fn a_leader_is_not_left_for_a_request_without_the_right() {
        let mut route = route(3);
        route.on_response(0, at(0), at(1), &answer());
        assert!(!route.on_response(0, at(1), at(2), &Ok(Reply::Refused(Refused::NotAllowed))));
        assert_eq!(route.next(at(2)), Next::Ask(0));
    }

    #[test]
    fn clients_begin_with_different_members() {
        let first = |entropy: u64| Route::new((1..=3).map(NodeId), || entropy).next(at(0));
        assert_eq!([0, 1, 2].map(first), [0, 1, 2].map(Next::Ask));
    }
}
