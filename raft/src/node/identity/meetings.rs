//! The exchange of greetings, and what a node knows about the others in its present boot.
//!
//! ```text
//!   A starts                              B runs
//!     | -- asks ------------------------->|  judges A, remembers it
//!     |<-- answers, with its opinion of A-|
//!   judges B; halts if B objects          |
//!     | -- tells, while it has news ----->|  answers only with an objection
//! ```
//!
//! A lost greeting costs little: a node asks whenever it drops a message of a start that it has not judged.
//! Not here: the judgement ([`super::verdict`], [`super::founding`]).

use super::Context;
use super::files::Files;
use super::founding::{self, Relation};
use super::record::{Record, is_tag};
use super::verdict::{self, Standing, Verdict};
use crate::applier::StateMachine;
use crate::core::Core;
use crate::core::role::Role;
use crate::greeting::{Founding, Greeting, Objection, Opinion, Position, Purpose};
use crate::membership::Configuration;
use crate::message::{Body, Claim, Envelope, Message};
use crate::observation::{Observation, Refusal};
use crate::process::Effect;
use crate::store::{Output, wal::Wal};
use crate::types::{BootNumber, Incarnation, LocalTime, LogId, LogIndex, NodeId, Peer, Term};

/// A node that has never had a greeting asks a member so often. Then it concludes that its transport carries none.
const ASKED_IN_VAIN: u32 = 8;

/// A leader repeats a lost renewal after so many longest election timeouts. An operator may have started the member first.
const RENEWAL_PATIENCE: u64 = 10;

/// The identity of a running node, and its knowledge of the others.
#[derive(Clone, Debug)]
pub(in crate::node) struct Identity {
    pub(super) record: Record,
    pub(super) files: Files,
    /// The members whose messages all count, with their tags.
    counting: Vec<(NodeId, BootNumber)>,
    contacts: Vec<Contact>,
    /// The time of the next news.
    due: LocalTime,
    /// The index of the members by which the greetings were judged, and the term then. `None` asks for another look.
    judged_by: Option<(LogIndex, Term)>,
    /// The incarnation that this node has claimed last.
    claimed: Incarnation,
    /// True until it is reported that the settings name other first members than the folder.
    is_edited: bool,
    /// True until a founding that was taken over is durable. Entries of that cluster must not reach the disk before it.
    awaits_disk: bool,
}

/// Another node, as far as this boot has met it.
#[derive(Clone, Debug, Default)]
struct Contact {
    node: NodeId,
    /// Its last greeting that was not refused, the incarnation that it claimed, and the time of its first such claim.
    heard: Option<(Box<Greeting>, Incarnation, LocalTime)>,
    /// The start that is heard.
    admitted: Option<BootNumber>,
    /// The last start that was reported as refused or as waiting.
    reported: Option<BootNumber>,
    /// True if it has answered since this node's claims changed last.
    has_answered: bool,
    /// The news that it was told last.
    told: (Position, Option<(LogIndex, u64)>),
    /// The time of the last question to it, and the number of its messages that have led to one.
    asked: Option<(LocalTime, u32)>,
}

impl Identity {
    pub(super) fn new(record: Record, files: Files, is_edited: bool) -> Self {
        let (counting, contacts, due, claimed) = Default::default();
        Self { record, files, counting, contacts, due, judged_by: None, claimed, is_edited, awaits_disk: false }
    }

    /// The tag of this start.
    pub fn tag(&self) -> BootNumber {
        self.record.history.present().tag
    }

    /// Returns whether an operation writes an identity file.
    pub fn is_writing(&self, op: crate::process::OpId) -> bool {
        self.files.is_writing(op)
    }

    #[inline]
    pub(super) fn counts(&self, node: NodeId, tag: BootNumber) -> bool {
        self.counting.contains(&(node, tag))
    }

    #[inline]
    pub(super) fn is_due(&self, now: LocalTime, core: &Core) -> bool {
        now >= self.due || self.judged_by != Some((core.present_members().0, core.hard_state().term))
    }

    /// Takes the end of a write. A failed one is repeated with the next news.
    /// Returns whether it shows that the disk works for the log.
    pub(super) fn written(&mut self, now: LocalTime, is_ok: bool, store: &mut Wal, out: &mut impl Output) -> bool {
        let works = self.files.written(now, is_ok, store);
        if self.awaits_disk && self.files.is_saved() {
            (self.awaits_disk, self.due) = (false, LocalTime(0));
        }
        if is_ok && (self.awaits_disk || self.record.refused.is_some()) {
            self.files.save(now, &mut self.record, store, out);
        }
        works
    }

    fn save<S: StateMachine>(&mut self, context: &mut Context<'_, S>) {
        self.files.save(context.now, &mut self.record, context.sink.store, context.sink.out);
    }

    fn contact(&mut self, node: NodeId) -> &mut Contact {
        let at = self.contacts.iter().position(|contact| contact.node == node).unwrap_or_else(|| {
            self.contacts.push(Contact { node, ..Contact::default() });
            self.contacts.len() - 1
        });
        &mut self.contacts[at]
    }

    /// Follows the log, and sends the news if they are due. Returns a member whose renewal this leader should repeat.
    pub(super) fn refresh<S: StateMachine>(&mut self, context: &mut Context<'_, S>) -> Option<NodeId> {
        let mut is_due = context.now >= self.due;
        if std::mem::take(&mut self.is_edited) && context.core.present_members().0 == LogIndex(0) {
            context.sink.out.observe(Observation::FirstMembersKept);
        }
        if self.settle_founding(context.core) | (self.claimed != context.core.own_incarnation()) {
            self.claimed = context.core.own_incarnation();
            self.contacts.iter_mut().for_each(|contact| contact.has_answered = false);
            is_due = true;
        }
        self.note_renewals(context.core);
        for at in 0..self.contacts.len() {
            if let Some((greeting, claimed, _)) = self.contacts[at].heard.clone() {
                // A refused node hears the objection when it greets again.
                _ = self.judge(Peer { node: self.contacts[at].node, incarnation: claimed }, &greeting, context);
            }
        }
        let is_settled = !matches!(self.record.founding, Founding::Proposed(_));
        self.judged_by = is_settled.then(|| (context.core.present_members().0, context.core.hard_state().term));
        if !is_due {
            return None;
        }
        self.due = context.now.plus_ns(context.config.timing.election_timeout_max_ns);
        if self.files.has_rested(context.now) || self.awaits_disk {
            self.save(context);
        }
        self.send_news(context);
        self.lost_renewal(context)
    }

    /// Fixes the founding of a node that has got its first entries. Returns whether it has changed.
    fn settle_founding(&mut self, core: &Core) -> bool {
        match &mut self.record.founding {
            Founding::Proposed(first) if core.log().last().index > LogIndex(0) => {
                // A leader that is heard with a proposal has the same one. A leader of an older release does not tell.
                let agrees = |contact: &Contact| {
                    let theirs = contact.heard.as_ref().map(|(greeting, ..)| &greeting.founding);
                    Some(contact.node) == core.leader() && matches!(theirs, Some(Founding::Proposed(_)))
                };
                let is_known = matches!(core.role(), Role::Leader(_)) || self.contacts.iter().any(agrees);
                let members = if is_known { first.clone() } else { core.membership().clone() };
                self.record.founding = if is_known { Founding::Founded(members) } else { Founding::Unknown(members) };
                self.files.is_behind = true;
                true
            }
            Founding::Unknown(members) if members != core.membership() => {
                *members = core.membership().clone();
                true
            }
            Founding::Proposed(_) | Founding::Founded(_) | Founding::Unknown(_) => false,
        }
    }

    /// Marks the folders of members that the log renews. The mark outlives the entry, unless the entry is taken back.
    fn note_renewals(&mut self, core: &Core) {
        let first_is_true = matches!(&self.record.founding, Founding::Founded(first) if *first == self.record.first);
        for known in &mut self.record.known {
            let members = core.membership();
            let is_taken_back = members.contains(known.node) && members.incarnation(known.node) <= known.incarnation;
            let is_renewed =
                !is_taken_back && (known.is_renewed || core.has_renewed(known.node, known.incarnation, first_is_true));
            self.files.is_behind |= std::mem::replace(&mut known.is_renewed, is_renewed) != is_renewed;
        }
    }

    fn send_news<S: StateMachine>(&mut self, context: &mut Context<'_, S>) {
        let news = (position(context), context.digests.last());
        let (me, members) = (context.config.me.node, context.core.membership().members());
        if !members.contains(&me) {
            return; // The members ask when they need this node.
        }
        for member in members {
            if member == me || context.older.contains(&member) {
                continue;
            }
            let contact = self.contact(member);
            if !contact.has_answered {
                self.ask(member, context);
            } else if contact.told != news {
                self.greet(member, Purpose::Tells, None, context);
            }
        }
    }

    /// Finds a member that runs in a new incarnation, which the log does not have. The entry of its renewal was lost with a leader.
    fn lost_renewal<S: StateMachine>(&mut self, context: &mut Context<'_, S>) -> Option<NodeId> {
        let (now, members) = (context.now, context.core.membership());
        let Role::Leader(leader) = context.core.role() else { return None };
        let patience_ns = context.config.timing.election_timeout_max_ns.saturating_mul(RENEWAL_PATIENCE);
        let waits = |contact: &&mut Contact| {
            let is_silent =
                leader.progress(contact.node).is_some_and(|progress| !progress.heard_at.is_within_ns(patience_ns, now));
            contact.heard.as_ref().is_some_and(|(_, claimed, since)| {
                is_silent && *claimed > members.incarnation(contact.node) && !since.is_within_ns(patience_ns, now)
            })
        };
        let contact = self.contacts.iter_mut().find(waits)?;
        let (greeting, incarnation, _) = contact.heard.as_ref()?;
        let tag = greeting.history.present().tag;
        if contact.reported.replace(tag) != Some(tag) {
            context.sink.out.observe(Observation::RenewalMissing { member: contact.node, incarnation: *incarnation });
        }
        // A higher number cannot stem from one lost renewal. It may be a mistake in the settings.
        let is_next = incarnation.0 <= members.latest_incarnation().0.saturating_add(1);
        (is_next && leader.plan.is_none() && members.contains(contact.node)).then_some(contact.node)
    }

    /// Asks a member for its greeting.
    pub(super) fn ask<S: StateMachine>(&mut self, member: NodeId, context: &mut Context<'_, S>) {
        self.greet(member, Purpose::Asks, None, context);
    }

    /// Sends a greeting. Its opinion is about the start that was heard last, unless it is an `objection` to another one.
    fn greet<S: StateMachine>(
        &mut self,
        member: NodeId,
        purpose: Purpose,
        objection: Option<(BootNumber, Objection)>,
        context: &mut Context<'_, S>,
    ) {
        let (position, applied) = (position(context), context.digests.last());
        let known = self.record.known(member).copied();
        let contact = self.contact(member);
        contact.told = (position, applied);
        let heard = contact.heard.as_ref().map(|(greeting, ..)| greeting.history.present().tag);
        let opinion = objection.map(|(start, _)| start).or(heard).map(|start| Opinion {
            start,
            objection: objection.map(|(_, objection)| objection),
            committed: known
                .filter(|known| known.start.tag == start)
                .map_or_else(LogId::default, |known| known.position.committed),
            differs_at: context.digests.differing().iter().find(|(node, _)| *node == member).map_or(LogIndex(0), |(_, at)| *at),
        });
        let (history, founding) = (self.record.history.clone(), self.record.founding.clone());
        let envelope = Envelope {
            cluster: context.config.cluster,
            from: Peer { node: context.config.me.node, incarnation: context.core.own_incarnation() },
            to: Peer { node: member, incarnation: context.core.membership().incarnation(member) },
            boot: self.tag(),
            ..Envelope::default()
        };
        let body = Body::Greeting { greeting: Box::new(Greeting { purpose, history, position, founding, applied, opinion }) };
        context.sink.out.push(Effect::Send { to: member, message: Message { envelope, body } });
    }

    /// Takes a greeting, or a message of a start that does not count in full. Returns whether the message is for the core.
    pub(super) fn examine<S: StateMachine>(&mut self, from: NodeId, message: &Message, context: &mut Context<'_, S>) -> bool {
        let (Message { envelope, body }, me) = (message, context.config.me.node);
        if envelope.cluster != context.config.cluster || envelope.to.node != me || envelope.from.node != from || from == me {
            return true; // The core refuses it, and says why.
        }
        if let Body::Greeting { greeting } = body {
            self.on_greeting(envelope.from, greeting, context);
            return false;
        }
        let (tag, has_met_anybody) =
            (envelope.boot, !self.record.known.is_empty() || self.contacts.iter().any(|met| met.heard.is_some()));
        if tag == self.tag() {
            return true; // A stand-in for a member, as in a test, answers with the envelope that it got.
        }
        let greets = is_tag(tag) && !context.older.contains(&from);
        let contact = self.contact(from);
        let asked = contact.asked.map_or(0, |(_, count)| count);
        if !greets || !has_met_anybody && asked >= ASKED_IN_VAIN {
            contact.heard = None;
            self.admit(from, Some((tag, true)), context);
            return true;
        }
        if contact.admitted == Some(tag) {
            let vouches = matches!(body.claim(envelope), Claim::Sent(_) | Claim::AskedForVote { .. });
            if vouches {
                context.sink.out.observe(Observation::Refused { reason: Refusal::UnknownSender });
            }
            return !vouches;
        }
        if contact.asked.is_none_or(|(at, _)| !at.is_within_ns(context.config.timing.heartbeat_interval_ns, context.now)) {
            contact.asked = Some((context.now, asked.saturating_add(1)));
            self.ask(from, context);
        }
        false
    }

    fn on_greeting<S: StateMachine>(&mut self, from: Peer, greeting: &Greeting, context: &mut Context<'_, S>) {
        let (node, tag) = (from.node, greeting.history.present().tag);
        let before = self.record.known(node).map(|known| known.start);
        let is_genuine = match self.judge(from, greeting, context) {
            Ok(is_genuine) => is_genuine,
            // Two nodes that refuse each other would never stop saying so.
            Err(_) if greeting.opinion.is_some_and(|opinion| opinion.objection.is_some()) => return,
            Err(objection) => return self.greet(node, Purpose::Answers, Some((tag, objection)), context),
        };
        if before != self.record.known(node).map(|known| known.start) {
            self.save(context);
        }
        let opinion = greeting.opinion.filter(|opinion| opinion.start == self.tag());
        let contact = self.contact(node);
        let is_new = contact.heard.as_ref().is_none_or(|(heard, ..)| heard.history.present().tag != tag);
        let since = contact.heard.as_ref().filter(|(_, claimed, _)| !is_new && *claimed == from.incarnation);
        contact.heard = Some((Box::new(greeting.clone()), from.incarnation, since.map_or(context.now, |(.., since)| *since)));
        contact.has_answered |= greeting.purpose == Purpose::Answers && opinion.is_some();
        if is_new {
            context.digests.forget(node);
        }
        self.guard_founding(context);
        if is_genuine {
            self.take_news(node, greeting, opinion, context);
        }
        if greeting.purpose == Purpose::Asks && self.record.refused.is_none() {
            self.greet(node, Purpose::Answers, None, context);
        }
    }

    /// Draws the conclusions from a greeting of a node that is what it says. No other node's word counts.
    fn take_news<S: StateMachine>(
        &mut self,
        from: NodeId,
        greeting: &Greeting,
        opinion: Option<Opinion>,
        context: &mut Context<'_, S>,
    ) {
        let Context { core, digests, sink, .. } = context;
        if let Some(Opinion { objection, committed, differs_at, .. }) = opinion {
            if let Some(objection) = objection.filter(|objection| *objection != Objection::OtherFounding) {
                (self.record.refused, self.files.is_behind) = (Some(objection), true);
                return;
            }
            core.know_own_past(committed, sink);
            if differs_at > LogIndex(0) {
                digests.note_difference(from, differs_at, |alarm| sink.out.observe(alarm));
            }
        }
        if core.log().last().index == LogIndex(0) {
            // This node founds nothing, even if its settings make it a quorum.
            core.know_committed(greeting.position.committed);
        }
        if let Some(sample) = greeting.applied {
            digests.offer(from, sample, |alarm| sink.out.observe(alarm));
        }
    }

    /// Decides whether a start is heard, and remembers it. Returns false while the two nodes do not agree on a founding.
    ///
    /// # Errors
    /// The objection to the start.
    fn judge<S: StateMachine>(
        &mut self,
        from: Peer,
        greeting: &Greeting,
        context: &mut Context<'_, S>,
    ) -> Result<bool, Objection> {
        let (node, tag) = (from.node, greeting.history.present().tag);
        let me = Peer { node: context.config.me.node, incarnation: context.core.own_incarnation() };
        let relation = founding::compare((me, &self.record.founding), (from, &greeting.founding));
        #[cfg(feature = "mutants")]
        let relation = if context.config.bug == Some(crate::mutants::Mutant::I04) { Relation::Same } else { relation };
        let members = context.core.membership();
        let present = members.contains(node).then(|| members.incarnation(node));
        let committed = context.core.members_at(context.core.commit_index()).incarnation(node);
        let (verdict, known) = match relation {
            Relation::Apart => (Verdict::Refused(Objection::OtherFounding), None),
            Relation::Undecided => return Ok(false),
            Relation::Same | Relation::Learns(_) => {
                verdict::judge((node, from.incarnation), greeting, self.record.known(node), Standing { present, committed })
            }
        };
        #[cfg(feature = "mutants")]
        let verdict = verdict.overlooked_by(context.config.bug);
        if let Verdict::Refused(objection) = verdict {
            let contact = self.contact(node);
            let is_earlier = |heard: &Greeting| heard.history.starts.iter().rev().skip(1).any(|start| start.tag == tag);
            // A late greeting of an earlier start is no news for an operator. If that start still runs, it says why it halts.
            if !contact.heard.as_ref().is_some_and(|(heard, ..)| is_earlier(heard)) && contact.reported.replace(tag) != Some(tag)
            {
                context.sink.out.observe(Observation::MemberRefused { member: node, objection });
            }
            contact.heard.take_if(|(heard, ..)| heard.history.present().tag == tag);
            if contact.admitted == Some(tag) {
                self.admit(node, None, context);
            }
            return Err(objection);
        }
        if let Relation::Learns(first) = relation {
            self.learn_founding(node, first, context);
        }
        self.files.is_behind |= known.is_some_and(|known| self.record.remember(known));
        self.admit(node, (!self.awaits_disk).then_some((tag, verdict == Verdict::Counts)), context);
        Ok(true)
    }

    /// Hears a start of a node from now on, or none. The flag says whether its votes and acknowledgements count.
    fn admit<S: StateMachine>(&mut self, node: NodeId, start: Option<(BootNumber, bool)>, context: &mut Context<'_, S>) {
        self.counting.retain(|(known, _)| *known != node);
        self.counting.extend(start.filter(|(_, counts)| *counts).map(|(tag, _)| (node, tag)));
        let tag = start.map(|(tag, _)| tag);
        if std::mem::replace(&mut self.contact(node).admitted, tag) != tag {
            context.sink.out.observe(Observation::Admitted { member: node, start: tag });
        }
    }

    /// Takes the founding of a cluster that another node belongs to.
    fn learn_founding<S: StateMachine>(&mut self, from: NodeId, first: &Configuration, context: &mut Context<'_, S>) {
        let before = std::mem::replace(&mut self.record.founding, Founding::Founded(first.clone()));
        (self.files.is_behind, self.judged_by) = (true, None);
        self.contacts.iter_mut().for_each(|contact| contact.has_answered = false);
        if matches!(before, Founding::Proposed(proposed) if proposed != *first) {
            // A node that joins acts by the members of its settings, which give it no vote.
            if self.record.first.contains(context.config.me.node) {
                self.record.first = first.clone();
                context.core.replace_first_members(context.now, first, &mut context.sink);
                context.sink.out.observe(Observation::FoundingTakenOver { from });
            }
            self.awaits_disk = true;
            self.contacts
                .iter()
                .map(|contact| contact.node)
                .collect::<Vec<_>>()
                .into_iter()
                .for_each(|node| self.admit(node, None, context));
            self.save(context);
        }
    }

    /// Keeps this node from founding a cluster beside another one, and reports nodes that propose other first members.
    fn guard_founding<S: StateMachine>(&mut self, context: &mut Context<'_, S>) {
        let mut has_rival = false;
        if let Founding::Proposed(proposed) = &self.record.founding
            && proposed.contains(context.config.me.node)
        {
            for contact in &mut self.contacts {
                let Some((greeting, ..)) = &contact.heard else { continue };
                let is_rival = founding::is_rival(proposed, contact.node, &greeting.founding);
                let differs = matches!(&greeting.founding, Founding::Proposed(theirs) if theirs != proposed);
                let tag = greeting.history.present().tag;
                if (is_rival || differs) && contact.reported.replace(tag) != Some(tag) {
                    context.sink.out.observe(Observation::OtherFirstMembers { member: contact.node });
                }
                has_rival |= is_rival;
            }
        }
        #[cfg(feature = "mutants")]
        let has_rival = has_rival && context.config.bug != Some(crate::mutants::Mutant::I04);
        context.core.forbid_founding(has_rival);
    }
}

/// The progress of this node's folder.
fn position<S: StateMachine>(context: &Context<'_, S>) -> Position {
    let core = &*context.core;
    let committed = core.log().id_at(core.commit_index().min(core.durable_log().index)).unwrap_or_default();
    Position { batches: context.sink.store.batches(), committed }
}
