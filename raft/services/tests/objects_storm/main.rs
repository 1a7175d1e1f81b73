//! The object store under the storm: its state machine, its timers, and its public client within
//! members and outside.
//!
//! `commands` and `model` judge the log. The other modules are clients, which judge what they see.
//! Those of `leases` rely on the manual's bound for clocks, so a scenario must keep to it.

mod commands;
mod leases;
mod limits;
mod model;
mod released;
mod restores;
mod tables;
mod watches;

use std::process::ExitCode;
use std::time::Duration;

use squall_raft::node::request::Refused;
use squall_raft::{Failure, Machine as _, Status};
use squall_services::objects::{Error, Objects};
use squall_sim::{Context, Sim, Storm};

use self::released::Released;

type Store = squall_services::objects::Store<Sim>;
type Ended = Result<(), Error>;

fn main() -> ExitCode {
    let Storms(new, old) = Storms(commands::add(Storm::new()), Storm::new())
        .client("Watch", watches::follow)
        .client("Lock", leases::lock)
        .client("Abandon", leases::abandon)
        .client("Write", tables::write)
        .client("Find", tables::find)
        .client("Read", tables::read);

    new.remote_client("Resume", |client, cx| end(restores::resume(Store::over(client), cx)))
        .remote_client("Sweep", |client, cx| end(limits::sweep(Store::over(client), cx)))
        .remote_client("Fill", |client, cx| end(limits::fill(Store::over(client), cx)))
        .remote_client("Bulk", |client, cx| end(watches::bulk(Store::over(client), cx)))
        .remote_client("Idle", |client, cx| end(leases::idle(Store::over(client), cx)))
        .rule("a lock has one holder", |acts: &[leases::Acts]| acts.is_sorted())
        .upgrade_from(old)
        .scenarios("tests/objects_storm/scenarios")
        .seeds(squall_effort::seeds(3, 20))
        .main()
}

struct Storms(Storm<Objects>, Storm<Released>);

impl Storms {
    /// Adds the operation `NAME` within members of both versions, and `RemoteNAME` outside.
    fn client<F: Future<Output = Ended> + 'static>(
        self,
        name: &str,
        run: fn(Store, Context) -> F,
    ) -> Self {
        let new = self
            .0
            .client(name, move |member, cx| end(async move { run(Store::at(&member)?, cx).await }));
        Self(
            new.remote_client(&format!("Remote{name}"), move |client, cx| {
                end(run(Store::over(client), cx))
            }),
            self.1.client(name, move |member, cx| {
                end(async move { run(Store::over(member.client()?.clone()), cx).await })
            }),
        )
    }
}

/// Fails the run for an error that neither a fault nor another client explains.
async fn end(client: impl Future<Output = Ended>) -> Result<(), Failure> {
    match client.await {
        Ok(()) | Err(Error::Compacted { .. } | Error::Quota { .. }) => Ok(()),
        Err(Error::Cluster(failure))
            if !matches!(
                failure,
                Failure::Invalid(_) | Failure::Answer(_) | Failure::Refused(Refused::Unreadable)
            ) =>
        {
            Err(failure)
        }
        Err(error) => panic!("a client gets an error without a cause: {error}"),
    }
}

fn millis(cx: &Context, low: u64, high: u64) -> Duration {
    Duration::from_millis(cx.draw().between(low, high))
}

fn one_in(cx: &Context, count: u64) -> bool {
    cx.draw().between(1, count) == 1
}

/// The status of each member, if all of them answer and have finished their upgrade.
async fn upgraded(store: &Store) -> Option<Vec<Status>> {
    let statuses = store.cluster().within(Duration::from_millis(100)).statuses().await;
    let is_upgraded = |status: &Status| {
        status.cluster_version == Some(Objects::VERSION) && status.members.len() == statuses.len()
    };
    statuses
        .iter()
        .map(|(.., status)| status.clone().ok().filter(is_upgraded))
        .collect::<Option<Vec<_>>>()
        .filter(|all| !all.is_empty())
}
