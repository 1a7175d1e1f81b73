//! The library's own copy of the driver, the handle and the clients, so that a user's crate
//! generates none.
//!
//! Generic code is generated in the crate that uses it, and the body of any `async fn` in the crate
//! that polls it. But the compiler takes a function with `#[inline(never)]` from a dependency that
//! has the same instance, at each level of optimisation. So every public call is a thin shell
//! around such functions, which return boxed futures. This file uses each of them once. Other
//! environments get their own instances, and only of the calls that they use.
//!
//! Not here: the erased state machine ([`crate::applier::erased`]).

#[cfg(feature = "server")]
#[expect(dead_code, reason = "the code behind a static is generated although nothing reads it")]
mod instances {
    use crate::applier::erased::AnyMachine;
    use crate::server::env::Env;
    use crate::server::env::tasks::Boxed;
    use crate::server::network::Standard;
    use crate::{ClusterClient, LogIndex, Native, Raft, Raw};

    type Calls<T> = fn(T) -> Boxed<'static, Option<()>>;

    static HANDLE: Calls<AnyMachine> = |machine| Box::pin(handle(machine));
    static CLIENT: Calls<Standard> = |env| Box::pin(client(env));
    static NATIVE_CLIENT: Calls<Native> = |env| Box::pin(client(env));

    async fn handle(machine: AnyMachine) -> Option<()> {
        let raft = Raft::builder_for("", "", machine).start().await.ok()?;
        _ = raft.barrier().await;
        _ = raft.verify_leader().await;
        _ = raft.wait_for_leader().await;
        _ = raft.wait_applied(LogIndex(0)).await;
        raft.shutdown().await.ok()
    }

    async fn client<E: Env>(env: E) -> Option<()> {
        ClusterClient::statuses_at(env.clone(), "").await;
        let client = ClusterClient::connect(env, "").await.ok()?;
        _ = client.apply::<Raw<AnyMachine>>("".into()).await;
        _ = client.query("").await;
        _ = client.query_at_least(LogIndex(0), "").await;
        _ = client.replace("", "").await;
        _ = client.hand_over().await;
        client.backup().await.ok()?.next().await.ok().map(drop)
    }
}
