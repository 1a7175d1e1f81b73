//! A network in memory, whose links a test can cut.
//!
//! Not here: delays, losses and other faults, which the simulator has.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::pin::Pin;
use std::sync::{Arc, Mutex, Weak};
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite, DuplexStream, ReadBuf};

use super::backlog::Backlog;
use super::{Accept, Connection, Network, Operation};
use crate::server::env::tasks::lock;

/// Bytes that may be on their way in each direction of a connection.
const PIPE_BYTES: usize = 256 << 10;

/// A network within one process. Any text is an address, but a membership change takes only the
/// form `host:port`. Clones are the same network.
///
/// All links work at first. A cut breaks the open connections of a link in both directions, and
/// refuses new ones. An address can always reach itself.
#[derive(Clone, Debug, Default)]
pub struct MemNetwork(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    listeners: BTreeMap<String, Backlog>,
    cuts: Cuts,
    /// Both ends of each connection.
    ends: Vec<(Link, Weak<Pipe>)>,
}

/// Two addresses, the smaller one first.
type Link = [String; 2];

fn link(a: &str, b: &str) -> Link {
    [a.min(b).to_owned(), a.max(b).to_owned()]
}

#[derive(Debug, Default)]
struct Cuts {
    all: bool,
    isolated: BTreeSet<String>,
    /// Links with a setting of their own, which overrides the other fields. True means that the
    /// link is cut.
    links: BTreeMap<Link, bool>,
}

impl Cuts {
    fn is_cut(&self, link: &Link) -> bool {
        let with_others = || self.all || link.iter().any(|address| self.isolated.contains(address));
        link[0] != link[1] && self.links.get(link).copied().unwrap_or_else(with_others)
    }
}

impl MemNetwork {
    /// A network in which nobody listens yet.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// The network as the node or client at this address sees it. A server listens at this address,
    /// whichever one its settings name.
    #[must_use]
    pub fn at(&self, address: impl AsRef<str>) -> Arc<dyn Network> {
        Arc::new(View { network: self.clone(), address: address.as_ref().to_owned() })
    }

    /// Cuts the link between two addresses.
    pub fn disconnect(&self, a: impl AsRef<str>, b: impl AsRef<str>) {
        self.change(|cuts| _ = cuts.links.insert(link(a.as_ref(), b.as_ref()), true));
    }

    /// Restores the link between two addresses, whichever call has cut it.
    pub fn connect(&self, a: impl AsRef<str>, b: impl AsRef<str>) {
        self.change(|cuts| _ = cuts.links.insert(link(a.as_ref(), b.as_ref()), false));
    }

    /// Cuts all links of an address, also those to addresses that come later.
    pub fn isolate(&self, address: impl AsRef<str>) {
        let address = address.as_ref().to_owned();
        self.change(|cuts| {
            cuts.links.retain(|link, _| !link.contains(&address));
            cuts.isolated.insert(address);
        });
    }

    /// Cuts every link.
    pub fn disconnect_all(&self) {
        self.change(|cuts| *cuts = Cuts { all: true, ..Cuts::default() });
    }

    /// Restores every link.
    pub fn connect_all(&self) {
        self.change(|cuts| *cuts = Cuts::default());
    }

    fn change(&self, change: impl FnOnce(&mut Cuts)) {
        let state = &mut *lock(&self.0);
        change(&mut state.cuts);
        let cut = state.ends.extract_if(.., |(link, _)| state.cuts.is_cut(link));
        // Dropping one end wakes the tasks that wait at the other one.
        cut.filter_map(|(_, end)| end.upgrade()).for_each(|end| *lock(&end) = None);
    }

    fn open(&self, from: &str, to: &str) -> io::Result<Connection> {
        let (state, link) = (&mut *lock(&self.0), link(from, to));
        if state.cuts.is_cut(&link) {
            return Err(cut());
        }
        let (ours, theirs) = tokio::io::duplex(PIPE_BYTES);
        let [ours, theirs] = [ours, theirs].map(|end| Arc::new(Mutex::new(Some(end))));
        state.ends.retain(|(_, end)| end.strong_count() > 0);
        state.ends.extend([&ours, &theirs].map(|end| (link.clone(), Arc::downgrade(end))));
        state
            .listeners
            .get(to)
            .unwrap_or(&Backlog::default())
            .push(Connection::new(End(theirs)).with_remote(from))?;
        Ok(Connection::new(End(ours)).with_remote(to))
    }
}

fn cut() -> io::Error {
    io::Error::new(ErrorKind::ConnectionReset, "the link is cut")
}

struct View {
    network: MemNetwork,
    address: String,
}

impl Network for View {
    fn listen<'a>(&'a self, _address: &'a str) -> Operation<'a, Box<dyn Accept>> {
        Box::pin(async move {
            lock(&self.network.0)
                .listeners
                .entry(self.address.clone())
                .or_default()
                .listen(&self.address)
        })
    }

    fn dial<'a>(&'a self, address: &'a str) -> Operation<'a, Connection> {
        Box::pin(async move { self.network.open(&self.address, address) })
    }
}

/// `None` after a cut.
type Pipe = Mutex<Option<DuplexStream>>;

/// One end of a connection.
struct End(Arc<Pipe>);

impl End {
    fn poll<T>(
        &self,
        poll: impl FnOnce(Pin<&mut DuplexStream>) -> Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        lock(&self.0).as_mut().map_or_else(|| Poll::Ready(Err(cut())), |pipe| poll(Pin::new(pipe)))
    }
}

impl AsyncRead for End {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.poll(|pipe| pipe.poll_read(context, into))
    }
}

impl AsyncWrite for End {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll(|pipe| pipe.poll_write(context, bytes))
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll(|pipe| pipe.poll_flush(context))
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll(|pipe| pipe.poll_shutdown(context))
    }
}
