//! The kernel's part of TCP: listeners, retransmissions and resets.
//!
//! A killed process sends nothing, so its connections stay half open. The other end learns of it
//! only when it sends.
//!
//! Not here: the bytes of a connection ([`super::stream`]).

use std::collections::VecDeque;
use std::future::poll_fn;
use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::task::{Poll, Waker};

use squall_raft::server::env;

use super::directory::{is_local, split};
use super::packet::{Kind, Packet};
use super::stream::{End, Stream};
use super::{Host, MS, Out, lock};

/// The least time until a packet that has not arrived is sent again. It doubles with each attempt.
const RETRANSMIT_NS: u64 = 40 * MS;

/// The longest such time is this many times the first. A closed end gives up there.
const RETRANSMIT_FACTOR_MAX: u64 = 8;

/// The latency between two ends on one machine.
const LOOPBACK_NS: u64 = 50_000;

/// The ports that the kernel picks from.
pub(super) const FREE_PORTS: std::ops::Range<u16> = 32_768..61_000;

/// The packets of a process that are not settled yet.
#[derive(Default)]
pub(super) struct Sockets {
    /// The longest round trip without faults. A real kernel measures it.
    pub round_trip_ns: u64,
    flights: Vec<Flight>,
    /// The ends that must answer a packet with a reset.
    refusals: Vec<End>,
    /// The packets to this machine itself, with their times of arrival.
    loopback: VecDeque<(u64, Packet)>,
}

/// A packet that may have to be sent again.
struct Flight {
    from: End,
    number: u64,
    due_ns: u64,
    pause_ns: u64,
}

impl Flight {
    fn is_missing(&self) -> bool {
        self.from.delivered() < self.number
    }
}

impl Sockets {
    pub(super) fn receive(&mut self, host: &Arc<Host>, Packet { to, kind, number, .. }: Packet) {
        if kind == Kind::Reset {
            return self.reset(&to);
        }
        let is_taken = if to.is_new() { accept(host, &to, number) } else { to.take(kind, number) };
        if !is_taken && number > to.arrived() {
            self.reset(&to);
            self.refusals.push(to);
        }
    }

    fn reset(&mut self, end: &End) {
        end.reset();
        self.flights.retain(|flight| flight.from != *end);
    }

    /// Sends all that an end has written.
    pub(super) fn flush(&mut self, host: &Host, from: End, out: &mut dyn FnMut(Out)) {
        if let Some(packet) = from.flush() {
            self.watch(host, from, packet.number, self.first_pause_ns());
            self.send(host, packet, out);
        }
    }

    fn first_pause_ns(&self) -> u64 {
        RETRANSMIT_NS.max(self.round_trip_ns)
    }

    fn watch(&mut self, host: &Host, from: End, number: u64, pause_ns: u64) {
        self.flights.push(Flight {
            from,
            number,
            due_ns: host.now_ns().saturating_add(pause_ns),
            pause_ns,
        });
    }

    fn send(&mut self, host: &Host, packet: Packet, out: &mut dyn FnMut(Out)) {
        match packet.to.machine() {
            to if to == host.me => {
                self.loopback.push_back((host.now_ns().saturating_add(LOOPBACK_NS), packet))
            }
            to => out(Out::Send { to, packet }),
        }
    }

    /// Sends the packets that no task has asked for.
    pub(super) fn send_due(&mut self, host: &Arc<Host>, out: &mut dyn FnMut(Out)) {
        let now_ns = host.now_ns();
        while let Some((_, packet)) = self.loopback.pop_front_if(|(due_ns, _)| *due_ns <= now_ns) {
            self.receive(host, packet);
        }
        while let Some(end) = self.refusals.pop() {
            self.send(host, end.signal(Kind::Reset), out);
        }
        self.flights.retain(Flight::is_missing);
        while let Some(flight) = self.flights.iter().find(|flight| flight.due_ns <= now_ns) {
            self.retransmit(host, flight.from.clone(), flight.pause_ns, out);
        }
    }

    #[cold]
    fn retransmit(&mut self, host: &Host, from: End, pause_ns: u64, out: &mut dyn FnMut(Out)) {
        let packet = from.signal(Kind::Retransmit);
        let pause_max_ns = self.first_pause_ns().saturating_mul(RETRANSMIT_FACTOR_MAX);
        let gives_up = from.is_gone()
            && (pause_ns == pause_max_ns || packet.to.is_new() || packet.to.is_gone());
        // The world drops packets for a machine without a process, so its kernel's reset comes from
        // here.
        if gives_up || host.directory.is_refusing(packet.to.machine()) {
            return self.reset(&from);
        }
        self.flights.retain(|flight| flight.from != from);
        self.watch(host, from, packet.number, (2 * pause_ns).min(pause_max_ns));
        self.send(host, packet, out);
    }

    /// The time at which a packet is due, if that is before `latest_ns`.
    pub(super) fn deadline_ns(&self, latest_ns: u64) -> u64 {
        let missing =
            self.flights.iter().filter(|flight| flight.is_missing()).map(|flight| flight.due_ns);
        missing.chain(self.loopback.front().map(|(due_ns, _)| *due_ns)).fold(latest_ns, u64::min)
    }
}

/// Passes a new connection to the listener at its port. Returns false if there is none.
fn accept(host: &Arc<Host>, end: &End, number: u64) -> bool {
    let ports = &mut *lock(&host.ports);
    let Some(port) = ports.iter_mut().find(|port| port.number == split(&end.connection.address).1)
    else {
        return false;
    };
    let is_taken = !end.other().is_gone() && end.take(Kind::Retransmit, number);
    if is_taken {
        port.backlog.push_back(Stream::open(host, end.clone()));
        port.acceptor.wake_by_ref();
    }
    is_taken
}

/// A port with a listener.
pub(super) struct Port {
    number: String,
    backlog: VecDeque<Stream>,
    acceptor: Waker,
}

/// Takes the connections to one port, at all addresses of its machine.
pub struct Listener {
    host: Arc<Host>,
    ip: String,
    port: String,
}

impl Listener {
    pub(super) fn bind(host: &Arc<Host>, address: &str) -> io::Result<Self> {
        let address = host.directory.look_up(address)?.swap_remove(0);
        if !is_local(&address) && host.directory.machine_at(&address) != Some(host.me) {
            return Err(ErrorKind::AddrNotAvailable.into());
        }

        let (ports, (ip, port)) = (&mut *lock(&host.ports), split(&address));
        let is_free = |number: &String| ports.iter().all(|port| port.number != *number);
        let port = match port {
            "0" => FREE_PORTS.map(|port| port.to_string()).find(is_free),
            _ => Some(port.to_owned()).filter(is_free),
        };
        let port = port.ok_or(ErrorKind::AddrInUse)?;
        ports.push(Port {
            number: port.clone(),
            backlog: VecDeque::new(),
            acceptor: Waker::noop().clone(),
        });
        Ok(Self { host: Arc::clone(host), ip: ip.to_owned(), port })
    }
}

impl env::Listener for Listener {
    type Stream = Stream;

    fn accept(&mut self) -> impl Future<Output = io::Result<Stream>> + Send {
        poll_fn(|context| {
            let ports = &mut *lock(&self.host.ports);
            let port = ports
                .iter_mut()
                .find(|port| port.number == self.port)
                .expect("a listener keeps its port");
            port.acceptor.clone_from(context.waker());
            port.backlog.pop_front().map_or(Poll::Pending, |stream| Poll::Ready(Ok(stream)))
        })
    }

    fn address(&self) -> String {
        format!("{}:{}", self.ip, self.port)
    }
}

impl Drop for Listener {
    fn drop(&mut self) {
        lock(&self.host.ports).retain(|port| port.number != self.port);
    }
}
