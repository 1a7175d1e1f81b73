//! Tells the state machine of a restored cluster that a new epoch begins.
//!
//! It learns that by a command of its own, so later members and replays need nothing new. Clients
//! and nodes that want to join are refused until then (`server/shared_node/gate.rs`).

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;

use crate::applier::Epoch;
use crate::node::request::Refused;
use crate::server::cluster::Failure;
use crate::server::env::Env;
use crate::server::handle::untyped::Untyped;
use crate::server::handle::{BuildError, Consistency};

impl<E: Env> Untyped<E> {
    /// Does nothing unless this is the first member of a restored cluster.
    pub(in crate::server::handle) async fn begin_epoch(
        &self,
        within_ns: u64,
    ) -> Result<(), BuildError> {
        let Ok(awaits) =
            self.inner.running().map(|shared| Arc::clone(&shared.profile().awaits_epoch))
        else {
            return Ok(());
        };

        // Another member proves that an earlier start has got further.
        if awaits.load(Ordering::Acquire) && self.inner.status().members.len() == 1 {
            self.within(Duration::from_nanos(within_ns)).announce_epoch().await.map_err(
                |failure| match self.inner.hub.view() {
                    Err(Failure::Halted(halted)) => BuildError::Halted(halted),
                    _ => BuildError::Join(format!(
                        "the state machine has not learned of its restore: {failure}"
                    )),
                },
            )?;
        }
        awaits.store(false, Ordering::Release);
        Ok(())
    }

    async fn announce_epoch(&self) -> Result<(), Failure> {
        let (env, until, after_restore) =
            (&self.inner.env, self.client.deadline(), self.inner.hooks.after_restore);
        let epoch = Epoch::new(self.inner.status().cluster, env.wall_time());
        let made = self
            .read(
                Consistency::Local,
                Box::new(move |machine| Some(Box::new(after_restore(machine, &epoch)))),
            )
            .await?;
        let Ok(Some(command)) = made.downcast::<Option<Bytes>>().map(|command| *command) else {
            return Ok(());
        };

        env.submits(&command);
        loop {
            match self.client.command(command.clone()).await {
                // The member may not have noticed yet that it is alone, and may use its newest
                // version.
                Err(Failure::Refused(Refused::Unreadable))
                    if env.now() < until && (self.inner.hooks.can_read)(&command) => {}
                result => return result.map(drop),
            }
        }
    }
}
