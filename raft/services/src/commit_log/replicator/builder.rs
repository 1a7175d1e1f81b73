//! The settings of a replicator, and its start.

use core::net::SocketAddr;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use squall_raft::Native;
use squall_raft::server::env::{Env, Listener as _};
use squall_raft::server::files::Disk;
use squall_raft::server::network::{Network, Standard, Tcp};
use tokio::sync::{oneshot, watch};

use super::ledger::{AnyDisk, Ledger};
use super::tasks::Shared;
use super::{Owner, Replicator, ReplicatorError, check_name};
use crate::commit_log::local::open_folder;
use crate::commit_log::{Log, LogOptions};
use crate::compiled::Boxed;

/// The settings of a [`Replicator`].
#[must_use = "a builder does nothing until it is started"]
pub struct ReplicatorBuilder {
    folder: PathBuf,
    name: String,
    listen: Option<String>,
    options: LogOptions,
    network: Option<Arc<dyn Network>>,
    disk: Option<Box<dyn Disk + Send>>,
}

impl Replicator {
    /// The settings of a server that keeps a [local log](Log) in this folder. The folder keeps the
    /// name, and refuses another one.
    pub fn builder(folder: impl Into<PathBuf>, name: impl Into<String>) -> ReplicatorBuilder {
        let (folder, name) = (folder.into(), name.into());
        ReplicatorBuilder {
            folder,
            name,
            listen: None,
            options: LogOptions::new(),
            network: None,
            disk: None,
        }
    }
}

impl ReplicatorBuilder {
    /// The host and port at which others can follow this server. By default nobody can. A host
    /// other than loopback needs [`Self::network`] or [`Self::trust_the_network`].
    pub fn listen(self, address: impl Into<String>) -> Self {
        Self { listen: Some(address.into()), ..self }
    }

    /// Uses another network than plain TCP, such as TLS. Everybody whom it admits can read all
    /// records.
    pub fn network(self, network: impl Network) -> Self {
        Self { network: Some(Arc::new(network)), ..self }
    }

    /// Listens beyond loopback without TLS. Anybody who reaches the port can then read all records.
    pub fn trust_the_network(mut self) -> Self {
        self.network.get_or_insert_with(|| Arc::new(Tcp::default()));
        self
    }

    /// The settings of the local log.
    pub fn options(self, options: LogOptions) -> Self {
        Self { options, ..self }
    }

    /// Keeps the log on another disk than the folder, such as one in memory.
    pub fn disk(self, disk: impl Disk + Send + 'static) -> Self {
        Self { disk: Some(Box::new(disk)), ..self }
    }

    /// Starts the replicator on the present tokio runtime. It keeps following the servers that it
    /// followed before.
    ///
    /// # Errors
    /// If a setting is wrong, the address is in use, or the log cannot be opened.
    pub async fn start(self) -> Result<Replicator, ReplicatorError> {
        self.open().await
    }

    #[inline(never)]
    fn open(mut self) -> Boxed<'static, Result<Replicator, ReplicatorError>> {
        let is_loopback_only = self.network.is_none();
        let env = Standard::new(
            Native::without_disk(),
            self.network.take().unwrap_or_else(|| Arc::new(Tcp::default())),
        );
        self.open_in(env, is_loopback_only)
    }

    /// Like [`Self::start`], in another environment, such as a simulator's. Its network replaces
    /// this builder's, and is trusted.
    ///
    /// # Errors
    /// As [`Self::start`].
    pub async fn start_in<E: Env>(self, env: E) -> Result<Replicator<E>, ReplicatorError> {
        self.open_in(env, false).await
    }

    fn open_in<E: Env>(
        self,
        env: E,
        is_loopback_only: bool,
    ) -> Boxed<'static, Result<Replicator<E>, ReplicatorError>> {
        Box::pin(async move {
            let Self { folder, name, listen, mut options, disk, .. } = self;
            check_name(&name)?;
            let listener = match listen {
                Some(at) => Some(env.listen(&at).await.map_err(|why| {
                    ReplicatorError::Settings(format!("cannot listen at {at:?}: {why}"))
                })?),
                None => None,
            };
            let address = listener.as_ref().map(|listener| listener.address());
            let bound = address.as_ref().and_then(|address| address.parse::<SocketAddr>().ok());
            if let Some(bound) = bound.filter(|bound| is_loopback_only && !bound.ip().is_loopback())
            {
                return Err(ReplicatorError::Settings(format!(
                    "listen: found {bound}, where anybody could read the records; expected a \
                     loopback address, a `network` with TLS, or `trust_the_network`"
                )));
            }

            let (own_name, origin, (sender, opened)) =
                (name.clone(), env.entropy(), oneshot::channel());
            let identity = env.entropy();
            let open = move || {
                let disk = match disk {
                    Some(disk) => disk,
                    None => Box::new(open_folder(&folder, &mut options)?),
                };
                options.identity.get_or_insert(identity);
                Ledger::open(Log::open_on(AnyDisk(disk), options)?, &own_name, origin)
            };
            env.work(0..0, move || drop(sender.send(open())));
            let ledger = opened.await.or(Err(ReplicatorError::Closed))??;

            let (sources, durable) =
                (ledger.sources().clone(), watch::Sender::new(Some(ledger.log.durable())));
            let shared = Arc::new(Shared {
                env,
                name,
                ledger: Mutex::new(Some(ledger)),
                durable,
                following: Mutex::default(),
            });
            sources.iter().for_each(|(name, source)| shared.begin_following(name, &source.address));
            let listening = watch::Sender::new(());
            if let Some(listener) = listener {
                shared.spawn(Arc::clone(&shared).listen((listener, listening.subscribe())));
            }
            Ok(Replicator(Arc::new(Owner { shared, address, listening })))
        })
    }
}
