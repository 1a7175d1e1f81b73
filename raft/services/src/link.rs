//! The way from a service's client to its cluster, within a member or from another process.

use std::time::Duration;

use squall_raft::node::request::Refused;
use squall_raft::server::cluster::Addresses;
use squall_raft::server::env::Env;
use squall_raft::server::handle::Replicated;
use squall_raft::server::network::{Standard, Tcp};
use squall_raft::{ClusterClient, Failure, Native, Raft};

/// The pauses before a command without room is repeated. A full leader may transfer leadership
/// meanwhile, or learn of new room.
const FULL_PAUSES_MS: [u64; 5] = [10, 20, 40, 80, 160];

pub(crate) struct Link<M: Replicated, E: Env> {
    pub client: ClusterClient<E>,
    /// The member in this process. Calls fail when it has ended.
    pub member: Option<Raft<M, E>>,
}

impl<M: Replicated, E: Env> Clone for Link<M, E> {
    fn clone(&self) -> Self {
        Self { client: self.client.clone(), member: self.member.clone() }
    }
}

impl<M: Replicated> Link<M, Standard> {
    pub async fn connect(addresses: impl Addresses) -> Result<Self, Failure> {
        ClusterClient::connect(Standard::new(Native::without_disk(), Tcp::default()), addresses)
            .await
            .map(Self::over)
    }
}

impl<M: Replicated, E: Env> Link<M, E> {
    pub fn at(member: &Raft<M, E>) -> Result<Self, Failure> {
        Ok(Self { client: member.client()?.clone(), member: Some(member.clone()) })
    }

    pub const fn over(client: ClusterClient<E>) -> Self {
        Self { client, member: None }
    }

    pub fn within(&self, limit: Duration) -> Self {
        Self {
            client: self.client.within(limit),
            member: self.member.as_ref().map(|member| member.within(limit)),
        }
    }

    /// The client, or the reason why the member has ended.
    pub fn running(&self) -> Result<&ClusterClient<E>, Failure> {
        self.member.as_ref().map(Raft::client).transpose().map(|_| &self.client)
    }

    pub async fn apply(&self, command: M::Command) -> Result<M::Answer, Failure> {
        Ok(self.running()?.apply::<M>(command).await?.answer)
    }

    /// Like [`Self::apply`], for a command that needs room. Returns `None` if the cluster has none.
    pub async fn apply_if_room(&self, command: M::Command) -> Result<Option<M::Answer>, Failure> {
        let (command, env, mut pauses) =
            (M::encode(command)?, self.client.env(), FULL_PAUSES_MS.into_iter());
        loop {
            env.submits(&command);
            match (self.running()?.command_at(command.clone()).await, pauses.next()) {
                (Err(Failure::Refused(Refused::NoRoom)), Some(ms)) => {
                    env.pause_until(env.now().plus_ns(ms * 1_000_000)).await
                }
                (Err(Failure::Refused(Refused::NoRoom)), None) => return Ok(None),
                (answer, _) => return M::decode(answer?.1).map(Some).map_err(Failure::Answer),
            }
        }
    }

    pub async fn read(&self, query: M::Command) -> Result<M::Answer, Failure> {
        self.running()?.read::<M>(query).await
    }

    /// Waits until the member has ended. Without one, it waits for ever.
    pub async fn ended(&self) -> Failure {
        match &self.member {
            Some(member) => member.ended().await,
            None => std::future::pending().await,
        }
    }
}

/// The error for an answer that no member gives.
pub(crate) fn other_answer<T: From<Failure>>() -> T {
    Failure::Answer("its answer is that of another request".to_owned()).into()
}
