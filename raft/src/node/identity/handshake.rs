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
//! A lost greeting costs little: a node asks whenever it drops a message of a start that it has not
//! judged.
//! Not here: the judgement ([`super::verdict`], [`super::bootstrap`]).

use super::bootstrap::Relation;
use super::files::Files;
use super::record::{Record, is_tag};
use super::verdict::{self, Standing, Verdict};
use super::{Context, bootstrap};
use crate::applier::StateMachine;
use crate::core::Core;
use crate::greeting::{Bootstrap, Greeting, Objection, Opinion, Position, Purpose};
use crate::message::{Body, Claim, Envelope, Message};
use crate::observation::{Observation, Refusal};
use crate::process::Effect;
use crate::store::Output;
use crate::store::wal::Wal;
use crate::types::{BootNumber, Incarnation, LocalTime, LogId, LogIndex, NodeId, Peer, Term};

/// A node that has never had a greeting asks a member so often. Then it concludes that its
/// transport carries none.
const ASKED_IN_VAIN: u32 = 8;

/// The identity of a running node, and its knowledge of the others.
#[derive(Clone, Debug)]
pub(in crate::node) struct Identity {
    pub(super) record: Record,
    pub(super) files: Files,
    /// The members whose messages all count, with their tags.
    counting: Vec<(NodeId, BootNumber)>,
    pub(super) contacts: Vec<Contact>,
    /// The time of the next update.
    due: LocalTime,
    /// The index of the members by which the greetings were judged, and the term then. `None` asks
    /// for another look.
    pub(super) judged_by: Option<(LogIndex, Term)>,
    /// The incarnation that this node has claimed last.
    claimed: Incarnation,
    /// True until it is reported that the settings name other first members than the folder.
    is_edited: bool,
    /// True until a bootstrap that was taken over is durable. Entries of that cluster must not
    /// reach the disk before it.
    pub(super) awaits_disk: bool,
}

/// Another node, as far as this boot has met it.
#[derive(Clone, Debug, Default)]
pub(super) struct Contact {
    pub(super) node: NodeId,
    /// Its last greeting that was not refused, the incarnation that it claimed, and the time of its
    /// first such claim.
    pub(super) heard: Option<(Box<Greeting>, Incarnation, LocalTime)>,
    /// The start that is heard.
    admitted: Option<BootNumber>,
    /// The last start that was reported as refused or as waiting.
    pub(super) reported: Option<BootNumber>,
    /// True if it has answered since this node's claims changed last.
    pub(super) has_answered: bool,
    /// The last update that was sent to it.
    told: (Position, Option<(LogIndex, u64)>),
    /// The time of the last question to it, and the number of its messages that have led to one.
    asked: Option<(LocalTime, u32)>,
}

impl Identity {
    pub(super) fn new(record: Record, files: Files, is_edited: bool) -> Self {
        let (counting, contacts, due, claimed) = Default::default();
        Self {
            record,
            files,
            counting,
            contacts,
            due,
            judged_by: None,
            claimed,
            is_edited,
            awaits_disk: false,
        }
    }

    /// The tag of this start.
    pub fn tag(&self) -> BootNumber {
        self.record.history.present().tag
    }

    /// Returns whether an operation writes an identity file.
    pub fn is_writing(&self, op: crate::process::OpId) -> bool {
        self.files.is_writing(op)
    }

    /// Lets the next write replace a damaged identity file.
    #[cfg(feature = "driver")]
    pub fn write_again(&mut self, file: &crate::process::FileName) {
        self.files.write_again(file);
    }

    #[inline]
    pub(super) fn counts(&self, node: NodeId, tag: BootNumber) -> bool {
        self.counting.contains(&(node, tag))
    }

    #[inline]
    pub(super) fn is_due(&self, now: LocalTime, core: &Core) -> bool {
        now >= self.due
            || self.judged_by != Some((core.present_members().0, core.hard_state().term))
    }

    /// Handles the completion of a write. A failed one is repeated with the next update. Returns
    /// whether it shows that the disk works for the log.
    pub(super) fn written(
        &mut self,
        now: LocalTime,
        is_ok: bool,
        store: &mut Wal,
        out: &mut impl Output,
    ) -> bool {
        let works = self.files.written(now, is_ok, store);
        if self.awaits_disk && self.files.is_saved() {
            (self.awaits_disk, self.due) = (false, LocalTime(0));
        }
        if is_ok && (self.awaits_disk || self.record.refused.is_some()) {
            self.files.save(now, &mut self.record, store, out);
        }
        works
    }

    pub(super) fn save<S: StateMachine>(&mut self, context: &mut Context<'_, S>) {
        self.files.save(context.now, &mut self.record, context.sink.store, context.sink.out);
    }

    fn contact(&mut self, node: NodeId) -> &mut Contact {
        let at =
            self.contacts.iter().position(|contact| contact.node == node).unwrap_or_else(|| {
                self.contacts.push(Contact { node, ..Contact::default() });
                self.contacts.len() - 1
            });
        &mut self.contacts[at]
    }

    /// Follows the log, and sends an update if one is due. Returns a member whose renewal this
    /// leader should repeat.
    pub(super) fn refresh<S: StateMachine>(
        &mut self,
        context: &mut Context<'_, S>,
    ) -> Option<NodeId> {
        let mut is_due = context.now >= self.due;
        if std::mem::take(&mut self.is_edited) && context.core.present_members().0 == LogIndex(0) {
            context.sink.out.observe(Observation::FirstMembersKept);
        }

        if self.settle_bootstrap(context.core) | (self.claimed != context.core.own_incarnation()) {
            self.claimed = context.core.own_incarnation();
            self.contacts.iter_mut().for_each(|contact| contact.has_answered = false);
            is_due = true;
        }
        self.note_renewals(context.core);

        for at in 0..self.contacts.len() {
            if let Some((greeting, claimed, _)) = self.contacts[at].heard.clone() {
                // A refused node hears the objection when it greets again.
                _ = self.judge(
                    Peer { node: self.contacts[at].node, incarnation: claimed },
                    &greeting,
                    context,
                );
            }
        }

        let is_settled = !matches!(self.record.bootstrap, Bootstrap::Proposed(_));
        self.judged_by =
            is_settled.then(|| (context.core.present_members().0, context.core.hard_state().term));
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

    /// Asks a member for its greeting.
    pub(super) fn ask<S: StateMachine>(&mut self, member: NodeId, context: &mut Context<'_, S>) {
        self.greet(member, Purpose::Asks, None, context);
    }

    /// Sends a greeting. Its opinion is about the start that was heard last, unless it is an
    /// `objection` to another one.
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
            differs_at: context
                .digests
                .differing()
                .iter()
                .find(|(node, _)| *node == member)
                .map_or(LogIndex(0), |(_, at)| *at),
        });

        let (history, bootstrap) = (self.record.history.clone(), self.record.bootstrap.clone());
        let envelope = Envelope {
            cluster: context.config.cluster,
            from: Peer {
                node: context.config.me.node,
                incarnation: context.core.own_incarnation(),
            },
            to: Peer { node: member, incarnation: context.core.membership().incarnation(member) },
            boot: self.tag(),
            ..Envelope::default()
        };

        let body = Body::Greeting {
            greeting: Box::new(Greeting {
                purpose,
                history,
                position,
                bootstrap,
                applied,
                opinion,
            }),
        };
        context.sink.out.push(Effect::Send { to: member, message: Message { envelope, body } });
    }

    /// Takes a greeting, or a message of a start that does not count in full. Returns whether the
    /// message is for the core.
    pub(super) fn examine<S: StateMachine>(
        &mut self,
        from: NodeId,
        message: &Message,
        context: &mut Context<'_, S>,
    ) -> bool {
        let (Message { envelope, body }, me) = (message, context.config.me.node);
        if envelope.cluster != context.config.cluster
            || envelope.to.node != me
            || envelope.from.node != from
            || from == me
        {
            return true; // The core refuses it, and says why.
        }

        if let Body::Greeting { greeting } = body {
            self.on_greeting(envelope.from, greeting, context);
            return false;
        }

        let (tag, has_met_anybody) = (
            envelope.boot,
            !self.record.known.is_empty() || self.contacts.iter().any(|met| met.heard.is_some()),
        );
        if tag == self.tag() {
            // A stand-in for a member, as in a test, answers with the envelope that it got.
            return true;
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
            let vouches =
                matches!(body.claim(envelope), Claim::Sent(_) | Claim::AskedForVote { .. });
            if vouches {
                context.sink.out.observe(Observation::Refused { reason: Refusal::UnknownSender });
            }
            return !vouches;
        }

        if contact.asked.is_none_or(|(at, _)| {
            !at.is_within_ns(context.config.timing.heartbeat_interval_ns, context.now)
        }) {
            contact.asked = Some((context.now, asked.saturating_add(1)));
            self.ask(from, context);
        }
        false
    }

    fn on_greeting<S: StateMachine>(
        &mut self,
        from: Peer,
        greeting: &Greeting,
        context: &mut Context<'_, S>,
    ) {
        let (node, tag) = (from.node, greeting.history.present().tag);
        let before = self.record.known(node).map(|known| known.start);
        let is_genuine = match self.judge(from, greeting, context) {
            Ok(is_genuine) => is_genuine,
            // Two nodes that refuse each other would never stop saying so.
            Err(_) if greeting.opinion.is_some_and(|opinion| opinion.objection.is_some()) => return,
            Err(objection) => {
                return self.greet(node, Purpose::Answers, Some((tag, objection)), context);
            }
        };

        if before != self.record.known(node).map(|known| known.start) {
            self.save(context);
        }
        let opinion = greeting.opinion.filter(|opinion| opinion.start == self.tag());
        let contact = self.contact(node);
        let is_new =
            contact.heard.as_ref().is_none_or(|(heard, ..)| heard.history.present().tag != tag);
        let since = contact
            .heard
            .as_ref()
            .filter(|(_, claimed, _)| !is_new && *claimed == from.incarnation);
        contact.heard = Some((
            Box::new(greeting.clone()),
            from.incarnation,
            since.map_or(context.now, |(.., since)| *since),
        ));
        contact.has_answered |= greeting.purpose == Purpose::Answers && opinion.is_some();
        if is_new {
            context.digests.forget(node);
        }
        self.guard_bootstrap(context);
        if is_genuine {
            self.take_news(node, greeting, opinion, context);
        }

        if greeting.purpose == Purpose::Asks && self.record.refused.is_none() {
            self.greet(node, Purpose::Answers, None, context);
        }
    }

    /// Draws the conclusions from a greeting of a node that is what it says. No other node's word
    /// counts.
    fn take_news<S: StateMachine>(
        &mut self,
        from: NodeId,
        greeting: &Greeting,
        opinion: Option<Opinion>,
        context: &mut Context<'_, S>,
    ) {
        let Context { core, digests, sink, .. } = context;
        if let Some(Opinion { objection, committed, differs_at, .. }) = opinion {
            if let Some(objection) =
                objection.filter(|objection| *objection != Objection::OtherFounding)
            {
                (self.record.refused, self.files.is_behind) = (Some(objection), true);
                return;
            }
            core.know_own_past(committed, sink);
            if differs_at > LogIndex(0) {
                digests.note_difference(from, differs_at, |alarm| sink.out.observe(alarm));
            }
        }

        if core.log().last().index == LogIndex(0) {
            // This node bootstraps nothing, even if its settings make it a quorum.
            core.know_committed(greeting.position.committed);
        }

        if let Some(sample) = greeting.applied {
            digests.offer(from, sample, |alarm| sink.out.observe(alarm));
        }
    }

    /// Decides whether a start is heard, and remembers it. Returns false while the two nodes do not
    /// agree on a bootstrap.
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
        let relation =
            bootstrap::compare((me, &self.record.bootstrap), (from, &greeting.bootstrap));
        let members = context.core.membership();
        let present = members.contains(node).then(|| members.incarnation(node));
        let incarnation_at = |index| context.core.members_at(index).incarnation(node);
        let committed = incarnation_at(context.core.commit_index());
        let (verdict, known) = match relation {
            Relation::Apart => (Verdict::Refused(Objection::OtherFounding), None),
            Relation::Undecided => return Ok(false),
            Relation::Same | Relation::Learns(_) => {
                let known = self.record.known(node);
                #[cfg(feature = "mutants")]
                let mistaken = known.and_then(|known| {
                    verdict::mistaken(context.config.bug, known, &greeting.history)
                });
                #[cfg(feature = "mutants")]
                let known = mistaken.as_ref().or(known);
                let stored =
                    known.map_or(committed, |known| incarnation_at(known.position.committed.index));
                verdict::judge(
                    (node, from.incarnation),
                    greeting,
                    known,
                    Standing { present, committed, stored },
                )
            }
        };
        mutant!(
            context.config,
            EmptiedFolderAccepted | OlderCopyAccepted,
            verdict = verdict.overlooked_by(context.config.bug)
        );

        if let Verdict::Refused(objection) = verdict {
            let contact = self.contact(node);
            let is_earlier = |heard: &Greeting| {
                heard.history.starts.iter().rev().skip(1).any(|start| start.tag == tag)
            };
            // A late greeting of an earlier start is not worth a warning. If that start still runs,
            // it says why it halts.
            if !contact.heard.as_ref().is_some_and(|(heard, ..)| is_earlier(heard))
                && contact.reported.replace(tag) != Some(tag)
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
            self.learn_bootstrap(node, first, context);
        }
        self.files.is_behind |= known.is_some_and(|known| self.record.remember(known));
        self.admit(node, (!self.awaits_disk).then_some((tag, verdict == Verdict::Counts)), context);
        Ok(true)
    }

    /// Accepts the messages of one start of a node from now on, or of none. The flag says whether
    /// its votes and acknowledgements count.
    pub(super) fn admit<S: StateMachine>(
        &mut self,
        node: NodeId,
        start: Option<(BootNumber, bool)>,
        context: &mut Context<'_, S>,
    ) {
        self.counting.retain(|(known, _)| *known != node);
        self.counting.extend(start.filter(|(_, counts)| *counts).map(|(tag, _)| (node, tag)));
        let tag = start.map(|(tag, _)| tag);
        if std::mem::replace(&mut self.contact(node).admitted, tag) != tag {
            context.sink.out.observe(Observation::Admitted { member: node, start: tag });
        }
    }
}

/// The progress of this node's folder.
fn position<S: StateMachine>(context: &Context<'_, S>) -> Position {
    let core = &*context.core;
    let committed =
        core.log().id_at(core.commit_index().min(core.durable_log().index)).unwrap_or_default();
    Position { batches: context.sink.store.batches(), committed }
}
