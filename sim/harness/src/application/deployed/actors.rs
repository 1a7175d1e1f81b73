//! A user's async code around the handle, without its types.
//!
//! Not here: the moments at which it runs ([`super`]).

use squall_raft::{ClusterClient, Failure, Raft};

use super::context::Context;
use super::facts::Rule;
use crate::application::{Testable, value};
use crate::handle::host::Sim;
use crate::handle::service::{Member, Task};

/// The future of a user's function. It need not be `Send`.
pub trait Work<T = ()>: Future<Output = Result<T, Failure>> + 'static {}

impl<T, F: Future<Output = Result<T, Failure>> + 'static> Work<T> for F {}

type Begin<On, T = ()> =
    Box<dyn Fn(On, Context) -> Task<'static, Result<T, Failure>> + Send + Sync>;

/// All async code of one version.
#[derive(Default)]
#[doc(hidden)]
pub struct Actors {
    pub(super) tasks: Vec<(String, Begin<Member>)>,
    pub(super) clients: Vec<(String, Begin<Member>)>,
    pub(super) remote_clients: Vec<(String, Begin<ClusterClient<Sim>>)>,
    /// It takes the text of a command, and returns that of its answer.
    pub(super) service: Option<Begin<(Member, String), String>>,
    pub(super) rules: Vec<Rule>,
}

fn typed<M: Testable, W: Work>(
    begin: impl Fn(Raft<M, Sim>, Context) -> W + Send + Sync + 'static,
) -> Begin<Member> {
    Box::new(move |member, cx| Box::pin(begin(member.retyped(), cx)))
}

/// The methods of `Storm` with the same names have the docs.
impl Actors {
    pub fn task<M: Testable, W: Work>(
        &mut self,
        name: &str,
        task: impl Fn(Raft<M, Sim>, Context) -> W + Send + Sync + 'static,
    ) {
        self.tasks.push((name.to_owned(), typed(task)));
    }

    pub fn client<M: Testable, W: Work>(
        &mut self,
        name: &str,
        run: impl Fn(Raft<M, Sim>, Context) -> W + Send + Sync + 'static,
    ) {
        self.clients.push((name.to_owned(), typed(run)));
    }

    pub fn remote_client<W: Work>(
        &mut self,
        name: &str,
        run: impl Fn(ClusterClient<Sim>, Context) -> W + Send + Sync + 'static,
    ) {
        self.remote_clients
            .push((name.to_owned(), Box::new(move |client, cx| Box::pin(run(client, cx)))));
    }

    pub fn service<M: Testable, W: Work<M::Answer>>(
        &mut self,
        serve: impl Fn(Raft<M, Sim>, M::Command, Context) -> W + Send + Sync + 'static,
    ) {
        self.service = Some(Box::new(move |(member, command), cx| {
            let work = value::parse(&command).map(|command| serve(member.retyped(), command, cx));
            Box::pin(async { Ok(value::text(&work.map_err(Failure::Invalid)?.await?)) })
        }));
    }

    pub fn rule<F: 'static>(
        &mut self,
        name: &str,
        holds: impl Fn(&[F]) -> bool + Send + Sync + 'static,
    ) {
        self.rules.push(Rule::new(name, holds));
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.tasks.is_empty()
            && self.clients.is_empty()
            && self.remote_clients.is_empty()
            && self.service.is_none()
    }
}

/// The item of a list that has this name.
pub(super) fn named<'a, T>(list: &'a [(String, T)], name: &str) -> Option<&'a T> {
    list.iter().find(|(known, _)| known == name).map(|(_, item)| item)
}
