//! Names of machines and their addresses. Each name has one lookup at a time, which continues even
//! if its callers give up.
//!
//! A resolver takes many seconds if its first name server is dead, and an attempt to connect has
//! less time. So the answer is kept, and the next attempt finds it.
//!
//! A failed lookup does not delete known addresses, because the members of the cluster are still
//! there. If another program answers at such an address, the handshake detects it.
//!
//! Not here: the choice among the addresses ([`crate::server::dialling`]).

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Arc, LazyLock, Mutex};
use std::time::Duration;
use std::{fmt, io};

use tokio::net::lookup_host;
use tokio::sync::{Semaphore, watch};

use crate::server::env::tasks::lock;

/// The time to wait for a lookup if an earlier answer is known.
const TIMEOUT: Duration = Duration::from_millis(50);

/// The maximum number of names whose answers are kept.
const NAMES_MAX: usize = 1_024;

/// The maximum number of lookups of different names at the same time. Each holds a thread of the
/// runtime's pool for blocking work.
const LOOKUPS_MAX: usize = 32;

/// Looks names up, and remembers the answers.
///
/// [`Native`](crate::server::native::Native) uses the system's resolver by default. Another
/// resolver can take its place.
///
/// ```
/// use squall_raft::server::names::Names;
/// use squall_raft::server::native::Native;
///
/// let names = Names::new(|name: String| async move {
///     let port = name.strip_prefix("squall-1:").and_then(|port| port.parse().ok());
///     port.map(|port| vec![([127, 0, 0, 1], port).into()])
///         .ok_or(std::io::ErrorKind::NotFound.into())
/// });
/// # tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
/// let env = Native::without_disk().with_names(names);
/// # drop(env);
/// # });
/// ```
pub struct Names {
    resolve: Box<dyn Fn(String) -> Lookup + Send + Sync>,
    known: Mutex<BTreeMap<String, Known>>,
    places: Semaphore,
}

type Lookup = Pin<Box<dyn Future<Output = io::Result<Vec<SocketAddr>>> + Send>>;

/// The known facts about a name.
#[derive(Default)]
struct Known {
    /// The addresses of the last successful lookup.
    addresses: Option<Vec<SocketAddr>>,
    /// The result of the lookup in flight, if there is one.
    in_flight: Option<watch::Receiver<Option<LookupResult>>>,
}

type LookupResult = Result<Vec<SocketAddr>, Failed>;

/// An error that can be given to several callers.
#[derive(Clone)]
struct Failed(io::ErrorKind, String);

impl From<Failed> for io::Error {
    fn from(Failed(kind, text): Failed) -> Self {
        Self::new(kind, text)
    }
}

impl fmt::Debug for Names {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Names").field(&lock(&self.known).keys()).finish()
    }
}

impl Names {
    /// Uses this resolver, which maps a name with its port to addresses, the best first.
    #[must_use]
    pub fn new<F>(resolve: impl Fn(String) -> F + Send + Sync + 'static) -> Arc<Self>
    where
        F: Future<Output = io::Result<Vec<SocketAddr>>> + Send + 'static,
    {
        let resolve = Box::new(move |name| Box::pin(resolve(name)) as Lookup);
        Arc::new(Self { resolve, known: Mutex::default(), places: Semaphore::new(LOOKUPS_MAX) })
    }

    /// Uses the system's resolver. All callers of this function share their lookups.
    #[must_use]
    pub fn system() -> Arc<Self> {
        static SYSTEM: LazyLock<Arc<Names>> = LazyLock::new(|| {
            Names::new(|name: String| async move { Ok(lookup_host(name).await?.collect()) })
        });
        Arc::clone(&SYSTEM)
    }

    /// The addresses of a name, with IPv4 and IPv6 in turns. If one family leads nowhere, the other
    /// one is tried second.
    ///
    /// # Errors
    /// If the name cannot be looked up, and no earlier lookup succeeded.
    pub async fn addresses(self: &Arc<Self>, name: &str) -> io::Result<Vec<SocketAddr>> {
        let (known, mut in_flight) = self.look_up(name);
        let answer = async {
            match in_flight.wait_for(Option::is_some).await.as_deref() {
                Ok(Some(answer)) => answer.clone(),
                // The runtime that began the lookup has ended.
                _ => Err(Failed(io::ErrorKind::Interrupted, "the lookup was given up".to_owned())),
            }
        };
        let Some(known) = known else { return Ok(answer.await?) };
        Ok(tokio::time::timeout(TIMEOUT, answer).await.ok().and_then(Result::ok).unwrap_or(known))
    }

    /// The known addresses, and the lookup in flight. A new lookup begins if there is none.
    fn look_up(
        self: &Arc<Self>,
        name: &str,
    ) -> (Option<Vec<SocketAddr>>, watch::Receiver<Option<LookupResult>>) {
        let mut all = lock(&self.known);
        if all.len() >= NAMES_MAX && !all.contains_key(name) {
            all.retain(|_, known| known.in_flight.is_some());
        }
        let known = all.entry(name.to_owned()).or_default();
        // A lookup removes its entry when it ends. If its runtime ended first, the entry stays and
        // its channel is closed.
        if let Some(in_flight) =
            known.in_flight.as_ref().filter(|in_flight| in_flight.has_changed().is_ok())
        {
            return (known.addresses.clone(), in_flight.clone());
        }
        let (told, in_flight) = watch::channel(None);
        known.in_flight = Some(in_flight.clone());
        tokio::spawn(Arc::clone(self).resolve(name.to_owned(), told));
        (known.addresses.clone(), in_flight)
    }

    async fn resolve(self: Arc<Self>, name: String, told: watch::Sender<Option<LookupResult>>) {
        // The semaphore is never closed.
        let place = self.places.acquire().await;
        let found = (self.resolve)(name.clone()).await;
        drop(place);

        let answer = match found {
            Ok(addresses) if addresses.is_empty() => {
                Err(Failed(io::ErrorKind::NotFound, "the name has no address".to_owned()))
            }
            Ok(addresses) => Ok(in_turns(addresses)),
            Err(error) => Err(Failed(error.kind(), error.to_string())),
        };

        if let Some(known) = lock(&self.known).get_mut(&name) {
            known.in_flight = None;
            if let Ok(addresses) = &answer {
                known.addresses = Some(addresses.clone());
            }
        }
        told.send_replace(Some(answer));
    }
}

/// Puts the families in turns, beginning with that of the best address.
fn in_turns(addresses: Vec<SocketAddr>) -> Vec<SocketAddr> {
    let is_v4 = addresses.first().is_some_and(SocketAddr::is_ipv4);
    let (best, other): (Vec<_>, Vec<_>) =
        addresses.into_iter().partition(|at| at.is_ipv4() == is_v4);
    let (mut best, mut other) = (best.into_iter(), other.into_iter());
    let mut turns = Vec::new();
    while best.len() + other.len() > 0 {
        turns.extend(best.next().into_iter().chain(other.next()));
    }
    turns
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn families_take_turns() {
        let all = |texts: &[&str]| {
            texts.iter().map(|text| text.parse().unwrap()).collect::<Vec<SocketAddr>>()
        };
        let resolved = all(&["[::1]:7", "[::2]:7", "[::3]:7", "1.1.1.1:7", "1.1.1.2:7"]);
        assert_eq!(
            in_turns(resolved),
            all(&["[::1]:7", "1.1.1.1:7", "[::2]:7", "1.1.1.2:7", "[::3]:7"])
        );
        assert_eq!(in_turns(all(&["1.1.1.1:7", "1.1.1.2:7"])), all(&["1.1.1.1:7", "1.1.1.2:7"]));
        assert_eq!(in_turns(Vec::new()), []);
    }

    #[test]
    fn no_address_is_lost_whichever_family_has_more() {
        let [a, b, c] = [1, 2, 3].map(|port| SocketAddr::from(([127, 0, 0, 1], port)));
        let [x, y] = [1, 2].map(|port| SocketAddr::from((std::net::Ipv6Addr::LOCALHOST, port)));
        assert_eq!(in_turns(vec![x, a]), [x, a]);
        assert_eq!(in_turns(vec![a, b, x, y]), [a, x, b, y]);
        assert_eq!(in_turns(vec![x, a, b, c, y]), [x, a, y, b, c]);
    }
}
