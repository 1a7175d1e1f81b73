//! The calls of operators: the status of members, membership changes, leadership transfers and
//! snapshots.
//!
//! Each call finds the leader, waits for a change that is in flight, and repeats itself if that is
//! safe.
//! Not here: the steps of a change ([`crate::core::membership`]).

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;

use super::member::{Attempts, Link, Member};
use super::retry::{Retry, Verdict};
use super::{ClusterClient, Failure, Standing};
use crate::core::handover::HandoverError;
use crate::membership::{Change, ChangeError, Configuration};
use crate::node::request::{Refused, Reply, Request};
use crate::server::client::probe::{Invitation, Respondent, probe};
use crate::server::connecting::backoff::Backoff;
use crate::server::env::Env;
use crate::server::env::tasks::{Boxed, lock};
use crate::server::requests::status::NO_SESSION;
use crate::status::{self, Status};
use crate::types::{LocalTime, LogId, LogIndex, NodeId};

/// The shortest and the longest pause before a call is repeated.
const PAUSE_NS: (u64, u64) = (10_000_000, 300_000_000);

/// Time limit for the status of one member.
const STATUS_NS: u64 = 2_000_000_000;

/// The id and the address of each member, and its status.
type Statuses = Vec<(NodeId, String, Result<Status, Failure>)>;

/// A member that leads, and its status if it tells one.
type Confirmed<E> = (Arc<Member<E>>, Option<Status>);

/// A member, named by its id or its address. A text of digits is an id.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Who {
    /// The member with this id.
    Id(NodeId),
    /// The member that the cluster knows at this address.
    Address(String),
}

impl From<NodeId> for Who {
    fn from(id: NodeId) -> Self {
        Self::Id(id)
    }
}

impl From<&str> for Who {
    fn from(text: &str) -> Self {
        text.parse().map_or_else(|_| Self::Address(text.to_owned()), |id| Self::Id(NodeId(id)))
    }
}

impl From<&String> for Who {
    fn from(text: &String) -> Self {
        text.as_str().into()
    }
}

impl fmt::Display for Who {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Id(id) => id.fmt(f),
            Self::Address(address) => address.fmt(f),
        }
    }
}

impl Who {
    /// Finds the one member that is meant.
    fn among<'a>(
        &self,
        members: impl Iterator<Item = (NodeId, Option<&'a str>)> + Clone,
    ) -> Result<NodeId, Failure> {
        let is_meant = |(id, address): &(NodeId, Option<&str>)| match self {
            Self::Id(meant) => meant == id,
            Self::Address(meant) => Some(meant.as_str()) == *address,
        };
        let found = match Vec::from_iter(members.clone().filter(is_meant))[..] {
            [(id, _)] => return Ok(id),
            [] => "no member",
            _ => "several members at",
        };
        let all = Vec::from_iter(
            members.map(|(id, address)| format!("{id} ({})", address.unwrap_or("no address"))),
        );
        Err(Failure::UnknownMember(format!(
            "found {found} {self}, expected one of {}",
            all.join(", ")
        )))
    }
}

/// The answer to a request for a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Snapshot {
    /// The member has taken a snapshot up to this entry.
    Taken(LogIndex),
    /// Its snapshot up to this entry already covers all that it has applied.
    NothingNew(LogIndex),
}

/// The answer to [`ClusterClient::campaign_unless_leader`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Campaign {
    /// The member campaigns. It may lose.
    Started,
    /// The member is the leader already.
    IsLeader,
}

impl<E: Env> ClusterClient<E> {
    /// Waits until the leader has applied every command that it had accepted before this call. It
    /// writes an empty entry.
    ///
    /// # Errors
    /// [`Failure::OutOfTime`] without a leader and a quorum.
    pub async fn barrier(&self) -> Result<(), Failure> {
        self.pass_barrier(self.deadline()).await.map(drop)
    }

    /// The member that leads, as a quorum has confirmed during this call.
    ///
    /// # Errors
    /// As [`Self::barrier`].
    pub async fn verify_leader(&self) -> Result<NodeId, Failure> {
        Ok(self.confirmed_leader(self.deadline()).await?.0.options.node)
    }

    /// The members as the leader sees them, with their addresses, lags and last contacts.
    ///
    /// # Errors
    /// As [`Self::barrier`]. [`Self::statuses`] needs no leader.
    pub async fn members(&self) -> Result<Vec<status::Member>, Failure> {
        Ok(self.status_of_leader(self.deadline()).await?.members)
    }

    /// The status of one member. It needs no leader.
    ///
    /// # Errors
    /// If there is no such member, or it does not answer.
    pub async fn status(&self, who: impl Into<Who>) -> Result<Status, Failure> {
        self.status_of(&*self.member(&who.into())?, self.deadline()).await
    }

    /// The status of each member that this client knows, or the reason why it has none. It needs no
    /// leader. The time limit counts for each member.
    pub async fn statuses(&self) -> Vec<(NodeId, String, Result<Status, Failure>)> {
        self.ask_for_statuses().await
    }

    #[inline(never)]
    fn ask_for_statuses(&self) -> Boxed<'_, Statuses> {
        Box::pin(async move {
            let mut all = Vec::new();
            for member in self.shared.present() {
                all.push((
                    member.options.node,
                    member.options.address.clone(),
                    self.status_of(&member, self.deadline()).await,
                ));
            }
            all.sort_by_key(|(node, ..)| *node);
            all
        })
    }

    /// Makes the node at an address a voter, and returns its id when it has caught up. The node is
    /// a learner, or [waits to be added](crate::Builder::wait_until_added), or is a
    /// [`Server`](crate::Server) with an empty folder.
    ///
    /// # Errors
    /// [`Failure::Address`] if no such node is there, [`ChangeError::Nothing`] if it votes already,
    /// and those of [`Self::change`].
    pub async fn add(&self, address: &str) -> Result<NodeId, Failure> {
        let until = self.deadline();
        let node = self.newcomer(address, until).await?;
        self.change_until(Change::default().voter(node).at(node, address), until)
            .await
            .map(|()| node)
    }

    /// Like [`Self::add`], for a member without a vote. A voter loses its vote.
    ///
    /// # Errors
    /// As [`Self::add`].
    pub async fn add_learner(&self, address: &str) -> Result<NodeId, Failure> {
        let until = self.deadline();
        let node = self.newcomer(address, until).await?;
        self.change_until(Change::default().learner(node).at(node, address), until)
            .await
            .map(|()| node)
    }

    /// Removes a member, and returns its id. A leader transfers leadership when it is removed.
    ///
    /// # Errors
    /// [`Failure::UnknownMember`], [`ChangeError::Silent`] if the members that answer would be no
    /// quorum, and those of [`Self::change`].
    pub async fn remove(&self, who: impl Into<Who>) -> Result<NodeId, Failure> {
        let until = self.deadline();
        let node = self.resolve(&who.into()).await?;
        self.change_until(Change::default().without(node), until).await.map(|()| node)
    }

    /// Puts the node at an address in place of a member, in one change, and returns the new id.
    ///
    /// # Errors
    /// Those of [`Self::add`] and [`Self::remove`].
    pub async fn replace(&self, old: impl Into<Who>, address: &str) -> Result<NodeId, Failure> {
        let until = self.deadline();
        let old = self.resolve(&old.into()).await?;
        let (new, members) =
            (self.newcomer(address, until).await?, self.configuration(until).await?);
        let change = match (members.is_witness(old), members.is_voter(old)) {
            (true, _) => Change::default().witness(new),
            (false, true) => Change::default().voter(new),
            (false, false) => Change::default().learner(new),
        };
        self.change_until(change.at(new, address).without(old), until).await.map(|()| new)
    }

    /// Carries out any membership change.
    ///
    /// # Errors
    /// [`Failure::Change`] if the members stay as they are. After [`Failure::Unknown`] the change
    /// may be done in part, or continue.
    pub async fn change(&self, change: Change) -> Result<(), Failure> {
        self.change_until(change, self.deadline()).await
    }

    #[inline(never)]
    fn change_until(&self, mut change: Change, until: LocalTime) -> Boxed<'_, Result<(), Failure>> {
        Box::pin(async move {
            let before = self.configuration(until).await?;
            change.apply_to(&before).map_err(Failure::Change)?;
            if !change.renewed.is_empty() {
                // A repetition would begin one more incarnation.
                change.only_if.get_or_insert(before);
            }
            let (mut retry, mut pauses) = (Retry::for_change(), self.pauses());
            loop {
                let request = || Request::Change(change.clone());
                let why = match self
                    .shared
                    .ask_with(&mut retry, until, &request, &mut Attempts::new())
                    .await?
                {
                    Verdict::Done(Reply::Changed { .. }) => return Ok(()),
                    Verdict::Done(Reply::NotChanged(why)) => why,
                    _ => return Err(Failure::Unknown(self.shared.standing())),
                };
                if why == ChangeError::Replaced {
                    retry.doubt();
                }
                if matches!(why, ChangeError::UnderWay | ChangeError::Replaced)
                    && self.pause(&mut pauses, until).await
                {
                    continue;
                }
                if !retry.is_uncertain() {
                    return Err(Failure::Change(why));
                }
                // An earlier attempt may have done it, and its last step may not be committed yet.
                // The barrier of a second look commits what the first one has shown.
                let mut was_done = false;
                while self.pause(&mut pauses, until).await {
                    match self.configuration(until).await {
                        Ok(members) if members.is_joint() => {}
                        Ok(members) if is_done(&change, &members) && was_done => return Ok(()),
                        Ok(members) if is_done(&change, &members) => was_done = true,
                        _ => break,
                    }
                }
                let leader = self.leader().unwrap_or_default();
                return Err(Failure::Unknown(Standing(
                    [(leader, format!("answers a repetition of the change: {why}"))].into(),
                )));
            }
        })
    }

    /// Transfers leadership to the first voter that is ready, and returns its id.
    ///
    /// # Errors
    /// [`Failure::Handover`] if the transfer fails.
    #[doc(alias = "transfer_leadership")]
    pub async fn hand_over(&self) -> Result<NodeId, Failure> {
        self.pass_leadership(None, self.deadline()).await
    }

    /// Transfers leadership to one member, and returns its id. Nothing happens if it leads already.
    ///
    /// # Errors
    /// [`Failure::Handover`] if the transfer fails.
    #[doc(alias("transfer_leadership", "transfer_leader"))]
    pub async fn hand_over_to(&self, who: impl Into<Who>) -> Result<NodeId, Failure> {
        let until = self.deadline();
        self.pass_leadership(Some(self.resolve(&who.into()).await?), until).await
    }

    /// Lets a member campaign now. It never disturbs a working leader; [`Self::hand_over_to`] does
    /// that.
    ///
    /// # Errors
    /// [`Refused::MayNotCampaign`] if the member leads, hears a leader, or has no vote.
    pub async fn campaign(&self, who: impl Into<Who>) -> Result<(), Failure> {
        self.order(&*self.member(&who.into())?, Request::Campaign, self.deadline()).await.map(drop)
    }

    /// Like [`Self::campaign`], but succeeds if the member is the leader already. It asks for the
    /// role after the refusal.
    ///
    /// # Errors
    /// [`Refused::MayNotCampaign`] if the member hears another leader, or cannot be elected.
    pub async fn campaign_unless_leader(&self, who: impl Into<Who>) -> Result<Campaign, Failure> {
        let (member, until) = (self.member(&who.into())?, self.deadline());
        match self.order(&member, Request::Campaign, until).await {
            Err(refusal @ Failure::Refused(Refused::MayNotCampaign)) => {
                match self.order(&member, Request::Status, until).await? {
                    Reply::Status(status) if status.is_leader() => Ok(Campaign::IsLeader),
                    _ => Err(refusal),
                }
            }
            other => other.map(|_| Campaign::Started),
        }
    }

    /// Lets a member take a snapshot, and shorten its log.
    ///
    /// # Errors
    /// [`Refused::NoSnapshot`] if its disk or its state machine refuses.
    pub async fn snapshot(&self, who: impl Into<Who>) -> Result<Snapshot, Failure> {
        match self.order(&*self.member(&who.into())?, Request::Snapshot, self.deadline()).await? {
            Reply::SnapshotTaken { index } => Ok(Snapshot::Taken(index)),
            Reply::NothingNew { index } => Ok(Snapshot::NothingNew(index)),
            _ => Err(Failure::Unknown(self.shared.standing())),
        }
    }

    /// The next bytes of a member's snapshot; none after its end.
    #[inline(never)]
    pub(in crate::server) fn read_snapshot(
        &self,
        node: NodeId,
        last: LogId,
        offset: u64,
    ) -> Boxed<'_, Result<Bytes, Failure>> {
        Box::pin(async move {
            let (member, until, mut pauses) =
                (self.member(&node.into())?, self.deadline(), self.pauses());
            loop {
                match self.order(&member, Request::ReadSnapshot { last, offset }, until).await {
                    Ok(Reply::SnapshotBytes(bytes)) => return Ok(bytes),
                    Err(Failure::Refused(Refused::NoSnapshot)) => {
                        return Err(Failure::Refused(Refused::NoSnapshot));
                    }
                    _ if self.pause(&mut pauses, until).await => {}
                    Ok(_) | Err(Failure::Unknown(_)) => {
                        return Err(Failure::OutOfTime(self.shared.standing()));
                    }
                    Err(failure) => return Err(failure),
                }
            }
        })
    }

    #[inline(never)]
    fn pass_leadership(
        &self,
        to: Option<NodeId>,
        until: LocalTime,
    ) -> Boxed<'_, Result<NodeId, Failure>> {
        Box::pin(async move {
            let mut pauses = self.pauses();
            loop {
                let (leader, _) = self.confirmed_leader(until).await?;
                if let Some(to) = to.filter(|to| *to == leader.options.node) {
                    return Ok(to);
                }
                // The leader gives up first, so that its reason arrives.
                let within_ns = until.0.saturating_sub(self.shared.env.now().0) / 2;
                match self.order(&leader, Request::HandOver { to, within_ns }, until).await {
                    Ok(Reply::HandedOver { .. }) => {
                        let (next, _) = self
                            .confirmed_leader(until)
                            .await
                            .map_err(|_| Failure::Unknown(self.shared.standing()))?;
                        // Another member may have won the election.
                        if to.is_none() && next.options.node != leader.options.node {
                            return Ok(next.options.node);
                        }
                    }
                    Ok(Reply::NotHandedOver(HandoverError::UnderWay))
                    | Err(Failure::Refused(Refused::NotLeader { .. }))
                        if self.pause(&mut pauses, until).await => {}
                    Ok(Reply::NotHandedOver(why)) => return Err(Failure::Handover(why)),
                    Ok(_) => return Err(Failure::Unknown(self.shared.standing())),
                    Err(failure) => return Err(failure),
                }
            }
        })
    }

    /// A command without a session. A follower that forwards it must not mistake an earlier barrier
    /// for this one, so its sequence number is random.
    fn new_barrier(&self) -> Request {
        let sequence =
            if mutant!(BarriersShareNumber) { 1 } else { (self.shared.env.entropy() >> 16) + 1 };
        Request::Command {
            session: NO_SESSION,
            sequence,
            first_outstanding: sequence,
            command: Bytes::new(),
        }
    }

    /// Sends a barrier through the log, and returns a member that has applied it: the leader, or a
    /// follower that forwards commands.
    #[inline(never)]
    fn pass_barrier(&self, until: LocalTime) -> Boxed<'_, Result<Arc<Member<E>>, Failure>> {
        Box::pin(async move {
            let (mut retry, barrier) = (Retry::for_barrier(), || self.new_barrier());
            // A barrier has no session, so its success is the answer that its session has expired.
            while self.shared.ask_with(&mut retry, until, &barrier, &mut Attempts::new()).await?
                != Verdict::Reopen
            {}
            Ok(Arc::clone(&lock(&self.shared.members)[retry.asked]))
        })
    }

    /// A member that has applied a barrier, and leads afterwards. Its status is missing if it tells
    /// none, as the first releases do.
    #[inline(never)]
    fn confirmed_leader(&self, until: LocalTime) -> Boxed<'_, Result<Confirmed<E>, Failure>> {
        Box::pin(async move {
            let (mut pauses, mut member) = (self.pauses(), self.pass_barrier(until).await?);
            loop {
                let named = match self.status_of(&member, until).await {
                    Ok(status) if !status.is_leader() && !mutant!(ForwarderTakenForLeader) => {
                        status.leader
                    }
                    // A follower that forwards commands passes a barrier, too.
                    Err(_) if self.is_handle(&member) => None,
                    status => return Ok((member, status.ok())),
                };
                // The route stays with a follower as long as that forwards, so the leader is asked
                // directly.
                if let Some(named) = named {
                    self.shared.find(named, &member, until).await;
                    if let Ok(leader) = self.member(&named.into())
                        && self.order(&leader, self.new_barrier(), self.soon(until)).await
                            == Ok(Reply::SessionExpired)
                    {
                        member = leader;
                        continue;
                    }
                }
                self.pause_or_give_up(&mut pauses, until).await?;
                member = self.pass_barrier(until).await?;
            }
        })
    }

    /// Returns whether a member is known to have a handle, and so to report its status.
    fn is_handle(&self, member: &Member<E>) -> bool {
        matches!(member.link, Link::Local(..))
            || self.shared.cluster_pin.has_announced_address(member.options.node)
    }

    /// The members, with every change that was committed before this call.
    #[inline(never)]
    pub(in crate::server) fn configuration(
        &self,
        until: LocalTime,
    ) -> Boxed<'_, Result<Configuration, Failure>> {
        Box::pin(async move {
            let mut pauses = self.pauses();
            loop {
                match self
                    .order(&*self.pass_barrier(until).await?, Request::Members, self.soon(until))
                    .await
                {
                    Ok(Reply::Members { members, .. }) => return Ok(members),
                    _ => self.pause_or_give_up(&mut pauses, until).await?,
                }
            }
        })
    }

    #[inline(never)]
    pub(in crate::server) fn status_of_leader(
        &self,
        until: LocalTime,
    ) -> Boxed<'_, Result<Status, Failure>> {
        Box::pin(async move {
            let mut pauses = self.pauses();
            loop {
                if let (leader, Some(status)) = self.confirmed_leader(until).await? {
                    self.shared.follow(&status, Some(&leader.options.address));
                    return Ok(status);
                }
                self.pause_or_give_up(&mut pauses, until).await?;
            }
        })
    }

    /// The status of the latest member that takes itself for the leader. It needs no barrier, which
    /// a busy state machine holds up.
    pub(in crate::server) async fn presumed_leader(&self) -> Option<Status> {
        let statuses = self.statuses().await.into_iter().filter_map(|(.., status)| status.ok());
        statuses.filter(Status::is_leader).max_by_key(|status| status.term)
    }

    /// The deadline of a question that a member answers at once.
    fn soon(&self, until: LocalTime) -> LocalTime {
        self.shared.env.now().plus_ns(self.pace().of_attempts().ns(STATUS_NS)).min(until)
    }

    #[inline(never)]
    fn status_of<'a>(
        &'a self,
        member: &'a Member<E>,
        until: LocalTime,
    ) -> Boxed<'a, Result<Status, Failure>> {
        Box::pin(async move {
            match self.order(member, Request::Status, self.soon(until)).await {
                Ok(Reply::Status(status)) => Ok(*status),
                Ok(_) | Err(Failure::Unknown(_)) => Err(Failure::Address(format!(
                    "{}: found no status in time, or an older release",
                    member.options.address
                ))),
                Err(failure) => Err(failure),
            }
        })
    }

    /// Sends one member a request, once.
    #[inline(never)]
    fn order<'a>(
        &'a self,
        member: &'a Member<E>,
        request: Request,
        until: LocalTime,
    ) -> Boxed<'a, Result<Reply, Failure>> {
        Box::pin(async move {
            let timeout_ns = until.0.saturating_sub(self.shared.env.now().0);
            let standing = |said: &str| Standing([(member.options.node, said.to_owned())].into());
            match member.ask(request, timeout_ns, &mut Attempts::new()).await {
                Ok(Reply::Refused(refused)) => Err(Failure::Refused(refused)),
                Ok(Reply::Unknown) | Err(crate::server::client::Unanswered::Unknown) => {
                    Err(Failure::Unknown(standing("gave no answer")))
                }
                Ok(reply) => Ok(reply),
                Err(_) => Err(Failure::Address(member.trouble().map_or_else(
                    || format!("found no connection to {}", member.options.address),
                    |why| why.to_string(),
                ))),
            }
        })
    }

    /// A member that this client knows.
    #[inline(never)]
    fn member(&self, who: &Who) -> Result<Arc<Member<E>>, Failure> {
        let members = self.shared.present();
        let node = who.among(
            members
                .iter()
                .map(|member| (member.options.node, Some(member.options.address.as_str()))),
        )?;
        members.into_iter().find(|member| member.options.node == node).ok_or(Failure::Stopped)
    }

    /// A member that the leader knows.
    #[inline(never)]
    fn resolve<'a>(&'a self, who: &'a Who) -> Boxed<'a, Result<NodeId, Failure>> {
        Box::pin(async move {
            let members = self.members().await?;
            who.among(members.iter().map(|member| (member.id, member.address.as_deref())))
        })
    }

    /// The id of the node at an address. A node that waits for a cluster is told of this one first.
    #[inline(never)]
    fn newcomer<'a>(
        &'a self,
        address: &'a str,
        until: LocalTime,
    ) -> Boxed<'a, Result<NodeId, Failure>> {
        Box::pin(async move {
            let mut pauses = self.pauses();
            let status = self.status_of_leader(until).await?;
            let invitation = Invitation {
                cluster: status.cluster,
                address: status.leader_address().map(str::to_owned),
            };
            let mut is_invited = false;
            loop {
                let question =
                    probe(&self.shared.env, address, Some(&invitation), self.pace().of_attempts());
                let answer = self.shared.in_time(until, question).await;
                let found = match answer
                    .map_err(|_| Failure::Address(format!("{address}: found no answer in time")))?
                {
                    Ok(Respondent { cluster: Some(cluster), node })
                        if cluster == status.cluster =>
                    {
                        return Ok(node);
                    }
                    Ok(Respondent { cluster: Some(cluster), .. }) => {
                        let found = format!(
                            "{address}: found a member of cluster {cluster}, expected a node that \
                             belongs to none yet"
                        );
                        return Err(Failure::Address(found));
                    }
                    Ok(Respondent { cluster: None, .. }) => {
                        format!(
                            "{address}: the node there has not come to this cluster; see its log"
                        )
                    }
                    Err(trouble) if is_invited => trouble.to_string(),
                    Err(trouble) => return Err(Failure::Address(trouble.to_string())),
                };
                is_invited = true;
                if !self.pause(&mut pauses, until).await {
                    return Err(Failure::Address(found));
                }
            }
        })
    }

    fn pauses(&self) -> Backoff {
        Backoff::new(PAUSE_NS.0, PAUSE_NS.1, self.shared.env.entropy())
    }

    async fn pause_or_give_up(
        &self,
        pauses: &mut Backoff,
        until: LocalTime,
    ) -> Result<(), Failure> {
        if self.pause(pauses, until).await {
            Ok(())
        } else {
            Err(Failure::OutOfTime(self.shared.standing()))
        }
    }

    /// Waits before a repetition. Returns false at once if no time would be left for it.
    async fn pause(&self, pauses: &mut Backoff, until: LocalTime) -> bool {
        let end = self.shared.env.now().plus_ns(pauses.next_delay_ns());
        if end < until {
            self.shared.env.sleep_until(end).await;
        }
        end < until
    }
}

/// Returns whether the members are as a change wants them.
fn is_done(change: &Change, members: &Configuration) -> bool {
    let mut rest = change.clone();
    rest.only_if = None;
    rest.gone.retain(|node| members.contains(*node));
    rest.apply_to(members) == Err(ChangeError::Nothing)
}
