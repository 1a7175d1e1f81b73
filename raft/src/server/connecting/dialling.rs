//! Connects to a member by its name. The addresses of the name race, and the first one with a
//! correct handshake wins (as in RFC 8305).
//!
//! Each address has its own time limit. The next one is tried when the one before has failed, or
//! after a quarter of that limit. Connections are made in parallel, but their handshakes follow one
//! after the other. The reason is that a member keeps only the latest connection of its peer.
//!
//! Not here: the content of a handshake (`handshake`, [`crate::server::client`]), and the time of
//! the next attempt ([`crate::server::backoff`]).

use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::task::Poll;

use thiserror::Error;

use crate::server::env::Env;
use crate::server::env::denial::Denial;
use crate::types::LocalTime;

/// The longest time before the next address is tried.
pub(in crate::server) const HEAD_START_MAX_NS: u64 = 250_000_000;

/// The reason why a member cannot be reached.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum Trouble {
    /// No address of the name is known.
    #[error("found no address of {name}: {error}")]
    Name {
        /// The name.
        name: String,
        /// The resolver's error.
        error: String,
    },
    /// No connection to the address can be made.
    #[error("cannot connect to {address}: {error}")]
    Connect {
        /// The address.
        address: String,
        /// The system's error.
        error: String,
    },
    /// The other side accepts the connection and sends nothing, for example because its process is
    /// stopped.
    #[error("{address} took the connection and said nothing, expected a handshake")]
    Silent {
        /// The address.
        address: String,
    },
    /// The other side closes the connection without an answer. A member does that while it ends. A
    /// member of an earlier release also does it if another member was meant.
    #[error("{address} hung up at the handshake, expected the member that was meant")]
    HungUp {
        /// The address.
        address: String,
    },
    /// Another member or program uses the address, and waiting does not help.
    #[error("{address}: {found}")]
    Stranger {
        /// The address.
        address: String,
        /// The side that was found, and the member that was expected.
        found: String,
    },
    /// One side does not trust the other, or only one of them has TLS.
    #[error("the handshake with {address} failed: {cause}")]
    Denied {
        /// The address.
        address: String,
        /// The cause.
        cause: Denial,
    },
    /// The member has as many clients as it may have.
    #[error("{address} has reached its limit of clients")]
    Full {
        /// The address.
        address: String,
    },
}

/// The result of a handshake.
pub(in crate::server) enum Handshake<T> {
    /// The expected member has answered.
    Right(T),
    /// Another member or program has answered.
    Wrong(String),
    /// One side does not trust the other.
    Denied(Denial),
    /// The expected member has no place for this client.
    Full,
    /// The connection ended without an answer.
    End,
}

impl<T> Handshake<T> {
    /// The result of a handshake that has ended with this error.
    pub(in crate::server) fn failed(error: &io::Error) -> Self {
        Denial::of_error(error).map_or(Self::End, Self::Denied)
    }
}

impl Trouble {
    /// The progress of the attempt before it failed. A larger number means that it got further.
    const fn progress(&self) -> u8 {
        match self {
            Self::Name { .. } => 0,
            Self::Connect { .. } => 1,
            Self::Silent { .. } => 2,
            Self::HungUp { .. } => 3,
            Self::Stranger { .. } => 4,
            Self::Denied { .. } => 5,
            Self::Full { .. } => 6,
        }
    }

    /// The cause, if the handshake was denied.
    pub(in crate::server) const fn denial(&self) -> Option<Denial> {
        if let Self::Denied { cause, .. } = self { Some(*cause) } else { None }
    }
}

/// Connects to the member that is expected at a name. The lookup, connecting to an address, and the
/// handshake there may take `span_ns` each.
///
/// # Errors
/// The error of the address that got furthest.
pub(in crate::server) async fn reach<E, T, G>(
    env: &E,
    name: &str,
    span_ns: u64,
    do_handshake: impl Fn(E::Stream) -> G,
) -> Result<T, Trouble>
where
    E: Env,
    G: Future<Output = Handshake<T>> + Send,
{
    reach_among(env, look_up(env, name, span_ns).await?, span_ns, do_handshake).await
}

/// The addresses of a name. There is at least one.
pub(in crate::server) async fn look_up<E: Env>(
    env: &E,
    name: &str,
    span_ns: u64,
) -> Result<Vec<String>, Trouble> {
    let error = match in_time(env, span_ns, env.addresses(name)).await.and_then(|found| found) {
        Ok(addresses) if addresses.is_empty() => "the name has no address".to_owned(),
        Ok(addresses) => return Ok(addresses),
        Err(error) => error.to_string(),
    };
    Err(Trouble::Name { name: name.to_owned(), error })
}

/// Like [`reach`], for addresses that were looked up.
pub(in crate::server) async fn reach_among<E, T, G>(
    env: &E,
    addresses: Vec<String>,
    span_ns: u64,
    do_handshake: impl Fn(E::Stream) -> G,
) -> Result<T, Trouble>
where
    E: Env,
    G: Future<Output = Handshake<T>> + Send,
{
    let mut race = Race::new(env, addresses, span_ns);
    // The trouble of any address replaces this one.
    let mut trouble = Trouble::Name { name: String::new(), error: String::new() };
    while let Some((address, connected)) = race.next().await {
        let found = match connected {
            Ok(stream) => match in_time(env, span_ns, do_handshake(stream)).await {
                Ok(Handshake::Right(identified)) => return Ok(identified),
                Ok(Handshake::Wrong(found)) => Trouble::Stranger { address, found },
                Ok(Handshake::Denied(cause)) => Trouble::Denied { address, cause },
                Ok(Handshake::Full) => Trouble::Full { address },
                Ok(Handshake::End) => Trouble::HungUp { address },
                Err(_) => Trouble::Silent { address },
            },
            Err(error) => match Denial::of_error(&error) {
                Some(cause) => Trouble::Denied { address, cause },
                None if is_hang_up(&error) => Trouble::HungUp { address },
                None => Trouble::Connect { address, error: error.to_string() },
            },
        };

        if found.progress() >= trouble.progress() {
            trouble = found;
        }
    }
    Err(trouble)
}

/// Returns whether the other side has ended the handshake of TLS, which is a part of the dial. A
/// reset with words of its own is the network's refusal to connect.
fn is_hang_up(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::UnexpectedEof
        || error.kind() == io::ErrorKind::ConnectionReset && error.get_ref().is_none()
}

/// Connects to the first of these addresses that accepts a connection.
///
/// # Errors
/// The error of the last address that failed.
pub(in crate::server) async fn connect<E: Env>(
    env: &E,
    addresses: Vec<String>,
    span_ns: u64,
) -> io::Result<E::Stream> {
    let mut race = Race::new(env, addresses, span_ns);
    let mut failed = io::Error::new(io::ErrorKind::NotFound, "the name has no address");
    while let Some((_, connected)) = race.next().await {
        match connected {
            Ok(stream) => return Ok(stream),
            Err(error) => failed = error,
        }
    }
    Err(failed)
}

type Dial<'a, S> = Pin<Box<dyn Future<Output = (String, io::Result<S>)> + Send + 'a>>;

/// Connections to several addresses, in the order in which they succeed or fail.
struct Race<'a, E: Env> {
    env: &'a E,
    span_ns: u64,
    waiting: std::vec::IntoIter<String>,
    /// The time at which the next address is tried, even if others are in flight.
    next_at: LocalTime,
    in_flight: Vec<Dial<'a, E::Stream>>,
}

impl<'a, E: Env> Race<'a, E> {
    fn new(env: &'a E, addresses: Vec<String>, span_ns: u64) -> Self {
        Self {
            env,
            span_ns,
            waiting: addresses.into_iter(),
            next_at: env.now(),
            in_flight: Vec::new(),
        }
    }

    /// The next result, with its address; `None` if all addresses have been tried.
    async fn next(&mut self) -> Option<(String, io::Result<E::Stream>)> {
        loop {
            let now = self.env.now();
            if now >= self.next_at
                && let Some(address) = self.waiting.next()
            {
                self.next_at = now.plus_ns(HEAD_START_MAX_NS.min(self.span_ns / 4));
                self.in_flight.push(Box::pin(attempt(self.env, address, self.span_ns)));
            }
            if self.in_flight.is_empty() {
                return None;
            }

            let more = self.waiting.len() > 0;
            tokio::select! {
                biased;
                ended = first(&mut self.in_flight) => {
                    // A caller that asks again cannot use this connection, so the next address is
                    // tried at once.
                    self.next_at = self.env.now();
                    return Some(ended);
                }
                () = self.env.sleep_until(self.next_at), if more => {}
            }
        }
    }
}

async fn attempt<E: Env>(
    env: &E,
    address: String,
    span_ns: u64,
) -> (String, io::Result<E::Stream>) {
    let connected = in_time(env, span_ns, env.dial(&address)).await.and_then(|connected| connected);
    (address, connected)
}

/// Waits for the first attempt that ends, and removes it.
async fn first<S>(attempts: &mut Vec<Dial<'_, S>>) -> (String, io::Result<S>) {
    poll_fn(|context| {
        for at in 0..attempts.len() {
            if let Poll::Ready(ended) = attempts[at].as_mut().poll(context) {
                drop(attempts.remove(at));
                return Poll::Ready(ended);
            }
        }
        Poll::Pending
    })
    .await
}

/// Runs futures at the same time, and returns their results in their order.
pub(in crate::server) async fn all<F: Future>(futures: Vec<F>) -> Vec<F::Output> {
    let mut all = Vec::from_iter(futures.into_iter().map(|future| (Box::pin(future), None)));
    poll_fn(|context| {
        for (future, result) in all.iter_mut().filter(|(_, result)| result.is_none()) {
            if let Poll::Ready(ended) = future.as_mut().poll(context) {
                *result = Some(ended);
            }
        }
        if all.iter().all(|(_, result)| result.is_some()) { Poll::Ready(()) } else { Poll::Pending }
    })
    .await;
    all.into_iter().filter_map(|(_, result)| result).collect()
}

pub(in crate::server) async fn in_time<E: Env, T>(
    env: &E,
    span_ns: u64,
    future: impl Future<Output = T>,
) -> io::Result<T> {
    let deadline = env.now().plus_ns(span_ns);
    tokio::select! {
        biased;
        ended = future => Ok(ended),
        () = env.sleep_until(deadline) => {
            Err(
                io::Error::new(
                    io::ErrorKind::TimedOut,
                    format!("found no answer within {} ms", span_ns / 1_000_000)
                )
            )
        }
    }
}
