//! The claims of a node must agree with its own state and with that of the others.

use squall_checkers::raft::{Claim, Observation, Refusal, Role};
use squall_checkers::violation::Property::{
    AcknowledgedDurable, ElectionSafety, LeaderCompleteness, Linearizability, Liveness, Monotone,
    StateMachineSafety,
};

use super::story::Story;

fn candidate(node: u64, term: u64) -> Observation {
    Observation::Role { node, term, role: Role::Candidate }
}

#[test]
fn only_the_leader_of_a_term_speaks_as_one() {
    let mut story = Story::of(3);
    let elected = story.elect(1, 4, &[2]);
    let follows = story.ok(Observation::Term { node: 3, term: 4 });
    let append = |node, term| Claim::Append { node, to: 2, term, commit: 0 };
    story.is_true(append(1, 4));
    let message = "node 3 sends a message as leader of term 4, which it does not lead";
    story.is_false(append(3, 4), ElectionSafety, message, &[follows]);
    let heartbeat = Claim::Heartbeat { node: 1, to: 2, term: 4, commit: 0 };
    story.ok(Observation::Term { node: 1, term: 5 });
    let message = "node 1 sends a message as leader of term 4, which it does not lead";
    story.is_false(heartbeat, ElectionSafety, message, &[elected]);
}

#[test]
fn a_leader_has_committed_what_it_says() {
    let mut story = Story::with_entries(2);
    story.append_durably(1, 1);
    let committed = story.commit(1, 1, 2);
    let append = |commit| Claim::Append { node: 1, to: 2, term: 1, commit };
    story.is_true(append(2));
    let message =
        "node 1 says that it has committed up to index 3, and has committed up to index 2";
    story.is_false(append(3), Monotone, message, &[committed]);
}

#[test]
fn a_heartbeat_commits_only_what_its_receiver_has_acknowledged() {
    let mut story = Story::with_entries(2);
    story.append_durably(1, 1);
    story.follow(2, 1, 1);
    story.commit(1, 1, 3);
    let acked = story.ok(Observation::AckSent { node: 3, term: 1, index: 2 });
    let heartbeat = |to, commit| Claim::Heartbeat { node: 1, to, term: 1, commit };
    story.is_true(heartbeat(2, 3));
    story.is_true(heartbeat(3, 2));
    let message = "node 1 lets node 3 commit up to index 3 in term 1, in which node 3 has \
                   acknowledged index 2 only";
    story.is_false(heartbeat(3, 3), StateMachineSafety, message, &[acked]);
    // An acknowledgement in a later term hides how much it had acknowledged in this one.
    story.ok(Observation::Term { node: 3, term: 2 });
    story.ok(Observation::DurableVote { node: 3, term: 2, vote: None });
    story.ok(Observation::AckSent { node: 3, term: 2, index: 1 });
    story.is_true(heartbeat(3, 3));
}

#[test]
fn a_new_leader_knows_nothing_of_earlier_acknowledgements() {
    let mut story = Story::with_entries(2);
    let acked = story.ok(Observation::AckSent { node: 3, term: 1, index: 2 });
    story.elect(2, 2, &[3]);
    let heartbeat = |commit| Claim::Heartbeat { node: 2, to: 3, term: 2, commit };
    story.is_true(heartbeat(0));
    let message = "node 2 lets node 3 commit up to index 2 in term 2, in which node 3 has \
                   acknowledged index 0 only";
    story.is_false(heartbeat(2), StateMachineSafety, message, &[acked]);
}

#[test]
fn who_asks_for_votes_names_the_end_of_its_log() {
    let mut story = Story::of(3);
    let first = story.append(2, 1);
    let pre_vote = |last_index| Claim::PreVoteRequest { node: 2, to: 3, last_term: 1, last_index };
    let vote = |last_term, last_index| Claim::VoteRequest {
        node: 2,
        to: 3,
        term: 2,
        last_term,
        last_index,
    };

    story.is_true(pre_vote(1));
    let message = "node 2 asks for votes with a log that ends at index 2 of term 1, and its log \
                   ended at index 1 of term 1";
    story.is_false(pre_vote(2), LeaderCompleteness, message, &[first]);
    story.ok(candidate(2, 2));

    // The request waits for the disk. The candidate has lost the election meanwhile, and follows
    // the leader.
    story.append(2, 2);
    story.is_true(vote(1, 1));

    let message = "node 2 asks for votes with a log that ends at index 1 of term 2, and its log \
                   ended at index 1 of term 1";
    story.is_false(vote(2, 1), LeaderCompleteness, message, &[first]);
}

#[test]
fn a_vote_goes_to_a_log_that_misses_nothing() {
    let mut story = Story::of(3);
    story.append(2, 1);
    story.append(3, 1);
    story.append(3, 1);
    story.ok(candidate(2, 2));
    story.vote(1, 2, 2);

    let decided = story.vote(3, 2, 2);
    // The voter's log may grow while its vote waits for the disk.
    story.append(1, 1);
    story.append(1, 2);
    story.is_true(Claim::VoteGranted { node: 1, to: 2, term: 2 });

    let message = "node 3 votes for node 2 in term 2, whose log ends at index 1 of term 1, and its \
                   own log reached index 2 of term 1 already";
    story.is_false(
        Claim::VoteGranted { node: 3, to: 2, term: 2 },
        LeaderCompleteness,
        message,
        &[decided],
    );
}

#[test]
fn a_later_term_beats_a_longer_log() {
    let mut story = Story::of(3);
    story.append(2, 2);
    story.append(3, 1);
    story.append(3, 1);
    story.ok(candidate(2, 3));
    story.vote(3, 3, 2);
    story.is_true(Claim::VoteGranted { node: 3, to: 2, term: 3 });
}

/// Node 1 leads term 2, and node 3 still has an entry of term 1 where node 1 has one of term 2.
fn conflict() -> (Story, [u64; 2]) {
    let mut story = Story::of(3);
    let own = story.append(3, 1);
    story.elect(1, 2, &[2]);
    let theirs = story.append(1, 2);
    story.ok(Observation::Term { node: 3, term: 2 });
    (story, [own, theirs])
}

#[test]
fn logs_match_where_a_follower_says_so() {
    let (mut story, entries) = conflict();
    let matches = |index| Claim::LogsMatch { node: 3, to: 1, term: 2, index };
    story.is_true(matches(0));
    let (own, theirs) = (story.hash_at(3, 1), story.hash_at(1, 1));
    let message = format!(
        "node 3 says that its log equals that of the leader node 1 up to index 1, where it has \
         hash {own:016x} and the leader hash {theirs:016x}"
    );
    story.is_false(matches(1), AcknowledgedDurable, &message, &entries);
    // The acknowledgement is late: the node has moved on, and its log may have changed.
    let mut late = story.clone();
    late.ok(Observation::Term { node: 3, term: 3 });
    late.is_true(matches(1));
    story.follow(3, 1, 2);
    story.is_true(matches(1));
}

#[test]
fn logs_differ_where_a_follower_says_so() {
    let (mut story, [own, _]) = conflict();
    let differs = |hint_term, hint_index| Claim::LogsDiffer {
        node: 3,
        to: 1,
        term: 2,
        index: 1,
        hint_term,
        hint_index,
    };

    story.is_true(differs(0, 0));
    story.is_true(differs(1, 1));
    let message = "node 3 names index 1 of term 2 as an entry of its log, and has no such entry";
    story.is_false(differs(2, 1), Liveness, message, &[own]);

    let message = "node 3 names index 2 of term 1 as an entry of its log, and has no such entry";
    story.is_false(differs(1, 2), Liveness, message, &[]);
    story.truncate(3, 0);
    let (term, hash) = story.log(1)[0];
    let taken = story.ok(Observation::Append { node: 3, index: 1, term, hash });
    let message = "node 3 says that its log differs from that of the leader node 1 at index 1, and \
                   they are equal";
    story.is_false(differs(0, 0), Liveness, message, &[taken]);
}

#[test]
fn who_hears_of_a_later_term_adopts_it() {
    let mut story = Story::of(3);
    let adopted = story.ok(Observation::Term { node: 2, term: 4 });
    let handled = |term| Claim::Handled { node: 2, from: 1, term, what: "heartbeat-ack" };
    story.is_true(handled(3));
    story.is_true(handled(4));
    let message = "node 2 has taken a message of term 5 from node 1, and stays in term 4";
    story.is_false(handled(5), Liveness, message, &[adopted]);
}

#[test]
fn nobody_refuses_what_honest_members_send() {
    let mut story = Story::of(3);
    let elected = story.elect(1, 4, &[2]);
    let refused = |node, from, why| Claim::Refused { node, from, term: 4, what: "append", why };
    let message = "node 2 refuses `append` of term 4 from node 1, as one that no member may send";
    story.is_false(refused(2, 1, Refusal::Impossible), Liveness, message, &[]);
    let message = "node 2 refuses `append` of term 4 from node 1, because it contradicts what is \
                   committed up to index 0";
    story.is_false(refused(2, 1, Refusal::ContradictsCommitted), LeaderCompleteness, message, &[]);
    let message = "node 1 refuses `append` of term 4 from node 2, though it leads this term";
    story.is_false(refused(1, 2, Refusal::ForTheLeader), Liveness, message, &[elected]);
    story.is_true(refused(3, 2, Refusal::ForTheLeader));
    // A leader may step down without a new term, and is still answered.
    story.ok(Observation::Role { node: 1, term: 4, role: Role::Follower });
    story.is_true(refused(1, 2, Refusal::ForTheLeader));
}

#[test]
fn an_answer_comes_from_a_state_that_the_node_has_and_that_is_new_enough() {
    let mut story = Story::with_entries(3);
    story.ok(Observation::Apply { node: 1, index: 1, digest: 1 });
    let applied = story.ok(Observation::Apply { node: 1, index: 2, digest: 2 });
    assert_eq!(story.checker.last_committed(), 3);
    let answered = |applied, due| Claim::Answered { node: 1, applied, due };
    story.is_true(answered(2, 2));
    story.is_true(answered(1, 0));
    let message = "node 1 answers from its state after index 3, and has applied index 2 only";
    story.is_false(answered(3, 3), Monotone, message, &[applied]);
    let message = "node 1 answers a read from its state after index 2, and index 3 was committed \
                   when it took the read";
    story.is_false(answered(2, 3), Linearizability, message, &[applied]);
}

#[test]
fn what_is_not_known_is_not_judged() {
    let (mut story, _) = conflict();
    story.ok(Observation::Stopped { node: 3 });
    story.ok(Observation::StartedDamaged { node: 3, boot: 2, term: 2, vote: None, last_index: 1 });
    story.is_true(Claim::LogsMatch { node: 3, to: 1, term: 2, index: 1 });
    story.is_true(Claim::LogsDiffer {
        node: 3,
        to: 1,
        term: 2,
        index: 1,
        hint_term: 2,
        hint_index: 1,
    });
    story.is_true(Claim::PreVoteRequest { node: 3, to: 1, last_term: 9, last_index: 9 });
    story.is_true(Claim::VoteGranted { node: 3, to: 2, term: 2 });
    story.is_true(Claim::Append { node: 9, to: 1, term: 2, commit: 7 });
}

/// Once a snapshot has replaced what was damaged, a log is judged as any other.
#[test]
fn a_repaired_log_is_judged_again() {
    let mut story = Story::with_entries(3);
    story.ok(Observation::Stopped { node: 3 });
    story.ok(Observation::StartedDamaged {
        node: 3,
        boot: 2,
        term: 1,
        vote: Some(1),
        last_index: 3,
    });

    let pre_vote = |last_index| Claim::PreVoteRequest { node: 3, to: 1, last_term: 1, last_index };
    story.is_true(pre_vote(9));
    let mut last = 0;
    for index in 2..=3 {
        let hash = story.hash_at(1, index);
        last = story.ok(Observation::Repaired { node: 3, index, term: 1, hash });
    }
    story.is_true(pre_vote(3));

    let message = "node 3 asks for votes with a log that ends at index 9 of term 1, and its log \
                   ended at index 3 of term 1";
    story.is_false(pre_vote(9), LeaderCompleteness, message, &[last]);
}
