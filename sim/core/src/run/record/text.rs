//! Events as lines of text: `replay --trace`, and the last events of a failure.
//!
//! The text is for people, and no program reads it. Not here: the events themselves
//! ([`crate::world::WorldEvent`]).

use std::fmt::{self, Write};

use squall_checkers::printable::cut;
use squall_raft::process::{DiskOp, Label as _};

#[expect(deprecated, reason = "it stays for those who use it")]
pub use crate::deprecated::Reported;
use crate::disk::words;
use crate::plan::Plan;
use crate::system::Described;
pub use crate::systems::engine::words::{line, name};
use crate::world::{ClientId, DropReason, WorldEvent};

/// The maximum number of characters of a payload that are shown.
const PAYLOAD_SHOWN: usize = 48;

/// A virtual time as seconds with nine digits.
#[derive(Clone, Copy, Debug)]
pub struct Seconds(pub u64);

impl fmt::Display for Seconds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{:09}s", self.0 / 1_000_000_000, self.0 % 1_000_000_000)
    }
}

/// The numbers of a plan's clients. Histories name clients by them, but an arena counts its clients
/// from 0.
#[derive(Clone, Debug, Default)]
pub struct Clients(Vec<u64>);

impl Clients {
    /// The clients of a plan.
    #[must_use]
    pub fn of(plan: &Plan) -> Self {
        Self(plan.clients.iter().map(|client| client.id).collect())
    }

    /// The line of an event. `None` if the event only repeats another line in other words.
    pub(crate) fn line_of<P: Described>(
        &self,
        at_ns: u64,
        number: u64,
        event: &WorldEvent<'_, P>,
    ) -> Option<String> {
        let (line, importance) = self.any_line(at_ns, number, event);
        (importance == Ok(Importance::Main)).then_some(line)
    }

    /// The line of an event, even if others have none.
    pub(crate) fn line_anyway<P: Described>(
        &self,
        at_ns: u64,
        number: u64,
        event: &WorldEvent<'_, P>,
    ) -> String {
        self.any_line(at_ns, number, event).0
    }

    /// An event in words, without its time and number.
    pub(crate) fn words<P: Described>(&self, event: &WorldEvent<'_, P>) -> String {
        let mut words = String::new();
        let _ = describe(&mut words, event, self);
        words
    }

    fn any_line<P: Described>(
        &self,
        at_ns: u64,
        number: u64,
        event: &WorldEvent<'_, P>,
    ) -> (String, Result<Importance, fmt::Error>) {
        let mut line = format!("{} #{number:<6} ", Seconds(at_ns));
        // Writing into a string cannot fail.
        let importance = describe(&mut line, event, self);
        (line, importance)
    }

    fn number(&self, client: ClientId) -> u64 {
        usize::try_from(client.0)
            .ok()
            .and_then(|place| self.0.get(place))
            .copied()
            .unwrap_or(client.0.into())
    }
}

/// An event in words, even if it has no line of its own.
pub(crate) fn name_of<P: Described>(event: &WorldEvent<'_, P>) -> String {
    Clients::default().words(event)
}

/// The importance of an event to a reader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Importance {
    /// The event has a line.
    Main,
    /// The event follows from another one, or repeats it.
    Aside,
}

fn describe<P: Described>(
    out: &mut String,
    event: &WorldEvent<'_, P>,
    clients: &Clients,
) -> Result<Importance, fmt::Error> {
    match event {
        WorldEvent::Sent { from, to, message, fate, .. } => {
            write!(out, "n{from} -> n{to} {}", P::message(message))?;
            let lost = match (fate.cut, fate.lost) {
                (true, _) => " (cut)",
                (false, true) => " (lost)",
                (false, false) => "",
            };
            let late = if fate.reordered { " (held back)" } else { "" };
            let twice = if fate.copy_delay_ns.is_some() { " (twice)" } else { "" };
            write!(out, "{lost}{late}{twice}")?;
        }
        WorldEvent::Delivered { from, to, message, sent, copy } => {
            write!(
                out,
                "n{to} <- n{from} {} (#{sent}{})",
                message.label().kind,
                if *copy { ", copy" } else { "" }
            )?;
        }
        WorldEvent::Dropped { from, to, message, sent, why } => {
            write!(
                out,
                "n{to} <- n{from} {} (#{sent}) dropped: {}",
                message.label().kind,
                reason(*why)
            )?;
        }
        WorldEvent::Observed { node, observation } => {
            write!(out, "n{node} {}", P::observation(observation))?
        }
        WorldEvent::DiskStarted { node, what, .. } => {
            write!(out, "n{node} disk: {}", DiskOpText(what))?
        }
        WorldEvent::DiskDone { node, what, result, .. } => match result {
            Ok(_) => write!(out, "n{node} disk: {} done", DiskOpText(what))?,
            Err(error) => write!(out, "n{node} disk: {} failed: {error}", DiskOpText(what))?,
        },
        WorldEvent::Requested { client, handle, to, request, .. } => {
            write!(
                out,
                "c{} -> n{to} request {} {}",
                clients.number(*client),
                handle.0,
                P::request(request)
            )?;
        }
        WorldEvent::Replied { client, handle, from, reply, .. } => {
            write!(
                out,
                "n{from} -> c{} answer {} {}",
                clients.number(*client),
                handle.0,
                P::reply(reply)
            )?;
        }
        WorldEvent::RequestDropped { client, handle, to, why, .. } => {
            write!(
                out,
                "c{} -> n{to} request {} dropped: {}",
                clients.number(*client),
                handle.0,
                reason(*why)
            )?;
        }
        WorldEvent::Booted { node, boot } => write!(out, "n{node} starts (boot {})", boot.number)?,
        WorldEvent::Killed { node, .. } => write!(out, "n{node} is killed")?,
        WorldEvent::PowerLost { node, loss, disk, .. }
            if disk.has_tree() && loss.changes.iter().any(|(_, is_kept)| !is_kept) =>
        {
            let (bytes, names) =
                (loss.lost_bytes, loss.changes.iter().filter(|(_, is_kept)| !is_kept).count());
            write!(
                out,
                "n{node} loses power, {bytes} unsynced bytes, and {names} creations, renames or \
                 removals in unsynced folders"
            )?;
        }
        WorldEvent::PowerLost { node, loss, .. } => {
            write!(out, "n{node} loses power and {} unsynced bytes", loss.lost_bytes)?
        }
        WorldEvent::Halted { node, reason, .. } => write!(out, "n{node} halts: {reason}")?,
        WorldEvent::Paused { node } => write!(out, "n{node} is paused")?,
        WorldEvent::Resumed { node, waiting } => {
            write!(out, "n{node} continues, {waiting} inputs waiting")?
        }
        WorldEvent::CutChanged { from, to, cuts: 0 } => write!(out, "link n{from} -> n{to} works")?,
        WorldEvent::CutChanged { from, to, .. } => write!(out, "link n{from} -> n{to} is cut")?,
        WorldEvent::ConnectionReset { one, other, in_flight } => {
            write!(
                out,
                "connections between n{one} and n{other} are reset, {in_flight} messages under way \
                 are lost"
            )?;
        }
        WorldEvent::LinkWeatherSet { from, to, weather } => write!(
            out,
            "link n{from} -> n{to} weather: loss {} ppm, duplicates {} ppm, reordered {} ppm",
            weather.loss_ppm, weather.duplicate_ppm, weather.reorder_ppm
        )?,
        WorldEvent::DiskWeatherSet { node, weather } if weather.stalled => {
            write!(out, "n{node} disk is stalled")?
        }
        WorldEvent::DiskWeatherSet { node, weather } => {
            write!(
                out,
                "n{node} disk weather: fsync {} to {}",
                Seconds(weather.fsync_min_ns),
                Seconds(weather.fsync_max_ns)
            )?;
        }
        WorldEvent::DiskTouched { node, touch, .. } => {
            write!(out, "n{node} disk {}", words::anomaly(*touch))?
        }
        WorldEvent::DiskFaulted { node, fault, dealt, .. } => {
            write!(out, "n{node} disk {}", words::fault(fault, *dealt))?
        }
        WorldEvent::DiskRelieved { node, .. } => {
            write!(out, "n{node} disk is relieved of a fault")?
        }
        WorldEvent::ClockRateSet { node, rate_ppm } => {
            write!(out, "n{node} clock runs at {rate_ppm} ppm")?
        }
        WorldEvent::ClockShifted { node, by_ns } => {
            write!(out, "n{node} clock jumps by {}", Seconds(*by_ns))?
        }
        // The events below have no line: they belong to another event, or say little to people.
        WorldEvent::Held { node, waiting } => {
            return aside(write!(out, "n{node} is paused, {waiting} inputs wait"));
        }
        WorldEvent::RequestDelivered { client, to, handle, .. } => {
            return aside(write!(
                out,
                "n{to} takes request {} of c{}",
                handle.0,
                clients.number(*client)
            ));
        }
        WorldEvent::RepliedToNobody { from, id, .. } => {
            return aside(write!(out, "n{from} answers {} to nobody", id.0));
        }
        WorldEvent::ReplyDelivered { client, from, handle, reply, .. } => {
            let (client, handle) = (clients.number(*client), handle.0);
            return aside(write!(
                out,
                "c{client} takes answer {handle} of n{from}: {}",
                P::reply(reply)
            ));
        }
        WorldEvent::ReplyDropped { client, from, handle, .. } => {
            return aside(write!(
                out,
                "answer {} of n{from} to c{} dropped",
                handle.0,
                clients.number(*client)
            ));
        }
        WorldEvent::TimerFired { node, local } => {
            return aside(write!(out, "n{node} timer at local {local}"));
        }
        WorldEvent::ClientCutChanged { client, node, cuts } => {
            return aside(write!(
                out,
                "{cuts} cuts between c{} and n{node}",
                clients.number(*client)
            ));
        }
        WorldEvent::ClientWeatherSet { client, .. } => {
            return aside(write!(out, "other weather for c{}", clients.number(*client)));
        }
        WorldEvent::Reconfigured { node } => {
            return aside(write!(out, "n{node} has another configuration from its next start on"));
        }
        WorldEvent::ClockOffsetSet { node, offset_ns } => {
            return aside(write!(out, "n{node} clock begins {} later", Seconds(*offset_ns)));
        }
        WorldEvent::WakeSet { at_ns, token } => {
            return aside(write!(out, "alarm {token:x} set for {}", Seconds(*at_ns)));
        }
        WorldEvent::Woken { token } => return aside(write!(out, "alarm {token:x}")),
    }
    Ok(Importance::Main)
}

const fn reason(why: DropReason) -> &'static str {
    match why {
        DropReason::Cut => "the link is cut",
        DropReason::Down => "the receiver is down",
        DropReason::NoSuchNode => "there is no such node",
        DropReason::Reset => "the connection was reset",
    }
}

/// Bytes of a client as text. Long ones lose their middle, because their ends tell values apart.
#[doc(hidden)]
pub fn quoted(bytes: impl AsRef<[u8]>) -> String {
    format!(
        "\"{}\"",
        cut(&without_padding(&bytes.as_ref().escape_ascii().to_string()), PAYLOAD_SHOWN)
    )
}

/// Writes the padding of values as plans do: `c2-17.....` becomes `c2-17+5`.
#[doc(hidden)]
#[must_use]
pub fn without_padding(mut text: &str) -> String {
    let mut out = String::new();
    while let Some(at) = text.find("....") {
        let rest = text[at..].trim_start_matches(['.', '…']);
        let (before, dots) = (&text[..at], &text[at..text.len() - rest.len()]);
        out += before;
        match before.ends_with(|c: char| c.is_ascii_digit()) {
            // The text was cut here, so the length is not known.
            _ if dots.contains('…') || before.ends_with('…') => out += "+…",
            true => _ = write!(out, "+{}", dots.len()),
            false => out += dots,
        }
        text = rest;
    }
    out + text
}

fn aside(written: fmt::Result) -> Result<Importance, fmt::Error> {
    written.map(|()| Importance::Aside)
}

pub(crate) struct DiskOpText<'a>(pub &'a DiskOp);

impl fmt::Display for DiskOpText<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            DiskOp::Create { file } => write!(f, "create {file}"),
            // A completed write has no bytes any more, because the disk has taken them.
            DiskOp::Write { file, offset, bytes } if bytes.is_empty() => {
                write!(f, "write {file} at {offset}")
            }
            DiskOp::Write { file, offset, bytes } => {
                write!(f, "write {file} at {offset}, {} bytes", bytes.len())
            }
            DiskOp::WriteSync { file, offset, bytes } if bytes.is_empty() => {
                write!(f, "write and sync {file} at {offset}")
            }
            DiskOp::WriteSync { file, offset, bytes } => {
                write!(f, "write and sync {file} at {offset}, {} bytes", bytes.len())
            }
            DiskOp::Allocate { file, len } => write!(f, "allocate {file} up to {len}"),
            DiskOp::Read { file, offset, len } => write!(f, "read {file} at {offset}, {len} bytes"),
            DiskOp::Sync { file } => write!(f, "sync {file}"),
            DiskOp::SyncDir => f.write_str("sync the folder"),
            DiskOp::Rename { from, to } => write!(f, "rename {from} to {to}"),
            DiskOp::Remove { file } => write!(f, "remove {file}"),
            DiskOp::Truncate { file, len } => write!(f, "truncate {file} to {len}"),
            DiskOp::List => f.write_str("list"),
        }
    }
}

/// The nodes that an event is about, and its kind. A message is about both of its ends.
#[doc(hidden)]
pub fn about<P: Described>(event: &WorldEvent<'_, P>) -> ([Option<u64>; 2], &'static str) {
    let (one, other, kind) = match event {
        WorldEvent::Sent { from, to, message, .. }
        | WorldEvent::Delivered { from, to, message, .. }
        | WorldEvent::Dropped { from, to, message, .. } => {
            (Some(from), Some(to), message.label().kind)
        }
        WorldEvent::DiskStarted { node, .. }
        | WorldEvent::DiskDone { node, .. }
        | WorldEvent::DiskTouched { node, .. }
        | WorldEvent::DiskFaulted { node, .. }
        | WorldEvent::DiskRelieved { node, .. }
        | WorldEvent::DiskWeatherSet { node, .. } => (Some(node), None, "disk"),
        WorldEvent::Requested { to: node, .. }
        | WorldEvent::RequestDelivered { to: node, .. }
        | WorldEvent::RequestDropped { to: node, .. }
        | WorldEvent::Replied { from: node, .. }
        | WorldEvent::RepliedToNobody { from: node, .. }
        | WorldEvent::ReplyDelivered { from: node, .. }
        | WorldEvent::ReplyDropped { from: node, .. }
        | WorldEvent::ClientCutChanged { node, .. } => (Some(node), None, "client"),
        WorldEvent::ClientWeatherSet { .. } => (None, None, "client"),
        WorldEvent::Observed { node, .. }
        | WorldEvent::Held { node, .. }
        | WorldEvent::TimerFired { node, .. } => (Some(node), None, "node"),
        WorldEvent::Booted { node, .. }
        | WorldEvent::Killed { node, .. }
        | WorldEvent::PowerLost { node, .. }
        | WorldEvent::Halted { node, .. }
        | WorldEvent::Paused { node }
        | WorldEvent::Resumed { node, .. }
        | WorldEvent::Reconfigured { node }
        | WorldEvent::ClockRateSet { node, .. }
        | WorldEvent::ClockShifted { node, .. }
        | WorldEvent::ClockOffsetSet { node, .. } => (Some(node), None, "fault"),
        WorldEvent::CutChanged { from: one, to: other, .. }
        | WorldEvent::LinkWeatherSet { from: one, to: other, .. }
        | WorldEvent::ConnectionReset { one, other, .. } => (Some(one), Some(other), "fault"),
        WorldEvent::WakeSet { .. } | WorldEvent::Woken { .. } => (None, None, "fault"),
    };
    ([one, other].map(|end| end.map(|node| node.0)), kind)
}
