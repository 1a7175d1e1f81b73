//! All clients of a run, with their common records.
//!
//! Not here: carrying out their actions, which needs the arena ([`crate::run::Run`]).

use std::sync::Arc;

use squall_raft::types::NodeId;

use super::live::Live;
use super::{Client, ClientAction, ClientContext, HistoryOf, Source, Sources, Totals};
use crate::plan::Plan;
use crate::run::Phase;
use crate::system::{RequestOf, System};

/// The clients, in the order of the plan.
#[derive(Clone)]
pub struct Clients<S: System> {
    list: Vec<Client<S>>,
    history: HistoryOf<S>,
    sources: Option<Sources>,
    totals: Totals,
    pub(in crate::run) live: Option<Live<S::Spec>>,
    /// The nodes that they ask, in ascending order: all at first, and then the healthy quorum. A
    /// system may name others.
    #[doc(hidden)]
    pub asked: Vec<NodeId>,
}

impl<S: System> Clients<S> {
    /// The clients of a plan. Those with the ids `of_cluster` use the arena's client of the whole
    /// cluster.
    pub(in crate::run) fn new(
        plan: &Arc<Plan>,
        of_cluster: &[u64],
        sources: Option<Sources>,
        live: Option<Live<S::Spec>>,
    ) -> Self {
        let client = |at| {
            Client::new(Arc::clone(plan), at)
                .through_cluster_client(of_cluster.contains(&plan.clients[at].id))
        };
        let (list, asked) =
            ((0..plan.clients.len()).map(client).collect(), (1..=plan.nodes).map(NodeId).collect());
        Self {
            list,
            history: HistoryOf::<S>::default(),
            sources,
            totals: Totals::default(),
            live,
            asked,
        }
    }

    /// The clients, and a context in which they add their actions to `wishes`.
    #[inline]
    pub(in crate::run) fn lend<'a>(
        &'a mut self,
        subject: &'a S,
        now_ns: u64,
        phase: Phase,
        wishes: &'a mut Vec<ClientAction<RequestOf<S>>>,
    ) -> (&'a mut [Client<S>], ClientContext<'a, S>) {
        let context = ClientContext {
            now_ns,
            open: phase != Phase::Draining,
            may_give_up: phase == Phase::Safety,
            nodes: &self.asked,
            subject,
            history: &mut self.history,
            sources: self.sources.as_mut(),
            live: self.live.as_mut(),
            totals: &mut self.totals,
            wishes,
        };
        (&mut self.list, context)
    }

    /// Ends all operations that are in flight. Their outcomes are unknown.
    pub(in crate::run) fn close(&mut self, subject: &S, now_ns: u64) {
        let mut unheard = Vec::new();
        let (clients, mut context) = self.lend(subject, now_ns, Phase::Draining, &mut unheard);
        context.may_give_up = true;
        for client in clients {
            client.close(&mut context);
        }
    }

    #[doc(hidden)]
    pub fn iter(&self) -> impl Iterator<Item = &Client<S>> {
        self.list.iter()
    }

    /// The part of each client that its system defines.
    #[doc(hidden)]
    pub fn callers_mut(&mut self) -> impl Iterator<Item = &mut S::Caller> {
        self.list.iter_mut().map(|client| &mut client.shared.caller)
    }

    /// The finished operations.
    #[doc(hidden)]
    pub const fn history(&self) -> &HistoryOf<S> {
        &self.history
    }

    /// The place in the log of each finished operation, if the run keeps them.
    pub(crate) fn sources(&self) -> impl Iterator<Item = &Source> {
        self.sources.iter().flat_map(|sources| sources.iter())
    }

    #[doc(hidden)]
    pub const fn totals(&self) -> &Totals {
        &self.totals
    }
}
