//! Readiness: epoll, poll and select. The bits of poll equal those of epoll.

use nix::errno::Errno;
use nix::libc::*;

use super::descriptors::{Id, Kind};
use super::files::Node;
use super::{Answer, Kernel, Wait, fail, known_flags, require};
use crate::tracer::field;

/// The events that nobody needs to ask for.
const ALWAYS: i32 = EPOLLERR | EPOLLHUP;

/// The number of times that an object has got input, and room for output. Edge-triggered interests
/// compare them.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Edges {
    pub input: u64,
    pub output: u64,
}

#[derive(Clone, Copy)]
pub(super) struct Interest {
    descriptor: u32,
    object: Id,
    events: i32,
    token: u64,
    /// The edges at its last report.
    seen: Option<Edges>,
}

/// The events, if a condition holds.
pub(super) const fn when(holds: bool, events: i32) -> i32 {
    if holds { events } else { 0 }
}

impl Kernel {
    /// Notes that an object may have become ready for these events.
    pub(super) fn changed(&mut self, id: Id, events: i32) {
        if let Some(object) = self.objects.all.get_mut(&id) {
            object.edges.input += u64::from(events & EPOLLIN != 0);
            object.edges.output += u64::from(events & EPOLLOUT != 0);
            self.wake(Wait::Change);
        }
    }

    pub(super) fn readiness(&self, id: Id) -> Option<(i32, Edges)> {
        let object = self.objects.all.get(&id)?;
        let mut edges = object.edges;
        let events = match &object.kind {
            Kind::File(Node::Terminal(_)) => EPOLLOUT,
            Kind::File(_) => EPOLLIN | EPOLLOUT,
            Kind::Socket(socket) => self.network.readiness(*socket, &mut edges),
            Kind::Counter { value, .. } => {
                when(*value > 0, EPOLLIN) | when(*value < u64::MAX - 1, EPOLLOUT)
            }
            Kind::Timer => when(self.objects.timers[&id].expiries > 0, EPOLLIN),
            Kind::Local(end) => end.readiness(&mut edges),
            Kind::Signals(set) => {
                edges.input += self.process().signals;
                when(self.pending_in(*set).is_some(), EPOLLIN)
            }
            Kind::Epoll(interests) => {
                interests.iter().filter_map(|it| self.news(it)).fold(0, |all, (events, its)| {
                    edges.input += its.input + its.output;
                    all | when(events != 0, EPOLLIN)
                })
            }
        };

        Some((
            events
                | when(events & EPOLLIN != 0, EPOLLRDNORM)
                | when(events & EPOLLOUT != 0, EPOLLWRNORM),
            edges,
        ))
    }

    /// The events that an interest has to report, and its edges. `None` if its object is gone.
    fn news(&self, interest: &Interest) -> Option<(i32, Edges)> {
        let (events, edges) = self.readiness(interest.object)?;
        let events = events & interest.events;
        let is_new = |seen: Edges| {
            let changed = when(seen.input != edges.input, !(EPOLLOUT | EPOLLWRNORM));
            events & (changed | when(seen.output != edges.output, EPOLLOUT | EPOLLWRNORM)) != 0
        };
        Some((
            when(interest.events & EPOLLET == 0 || interest.seen.is_none_or(is_new), events),
            edges,
        ))
    }

    /// Returns whether an object is an epoll that watches another one, perhaps through further
    /// ones.
    fn watches(&self, outer: Id, inner: Id) -> bool {
        let Some(Kind::Epoll(interests)) = self.objects.all.get(&outer).map(|it| &it.kind) else {
            return false;
        };
        interests.iter().any(|it| it.object == inner || self.watches(it.object, inner))
    }

    fn events_of(&self, descriptor: u64) -> Answer<i32> {
        Ok(self.readiness(self.id(descriptor)?).map_or(0, |(events, _)| events))
    }

    pub(super) fn new_epoll(&mut self, flags: u64) -> Answer {
        self.install(Kind::Epoll(Vec::new()), O_RDWR | known_flags(flags, O_CLOEXEC)?)
    }

    fn interests(&mut self, epoll: u64) -> Answer<&mut Vec<Interest>> {
        if let Kind::Epoll(interests) = &mut self.object(epoll)?.kind {
            Ok(interests)
        } else {
            fail(Errno::EINVAL)
        }
    }

    pub(super) fn change_epoll(
        &mut self,
        epoll: u64,
        operation: i32,
        descriptor: u64,
        event: u64,
    ) -> Answer {
        let event =
            if operation == EPOLL_CTL_DEL { vec![0; 12] } else { self.guest().read(event, 12)? };
        require(self.id(epoll)? != self.id(descriptor)?, Errno::EINVAL)?;
        require(!self.watches(self.id(descriptor)?, self.id(epoll)?), Errno::ELOOP)?;
        if let Kind::File(node) = &self.object(descriptor)?.kind {
            require(matches!(node, Node::Terminal(_)), Errno::EPERM)?;
        }

        let (object, descriptor) = (self.id(descriptor)?, descriptor as u32);
        let new = Interest {
            descriptor,
            object,
            events: field(&event, 0, 4) as i32 | ALWAYS,
            token: field(&event, 4, 8),
            seen: None,
        };

        let interests = self.interests(epoll)?;
        match (
            operation,
            interests.iter().position(|it| (it.descriptor, it.object) == (descriptor, object)),
        ) {
            (EPOLL_CTL_ADD, None) => interests.push(new),
            (EPOLL_CTL_ADD, Some(_)) => return fail(Errno::EEXIST),
            (EPOLL_CTL_MOD, Some(at)) => interests[at] = new,
            (EPOLL_CTL_DEL, Some(at)) => drop(interests.remove(at)),
            (EPOLL_CTL_MOD | EPOLL_CTL_DEL, None) => return fail(Errno::ENOENT),
            _ => return fail(Errno::EINVAL),
        }
        self.wake(Wait::Change);
        Ok(0)
    }

    pub(super) fn wait_on_epoll(
        &mut self,
        epoll: u64,
        to: u64,
        most: i32,
        until_ns: u64,
    ) -> Answer {
        require(most > 0, Errno::EINVAL)?;
        let (mut interests, mut reported, mut bytes) =
            (std::mem::take(self.interests(epoll)?), Vec::new(), Vec::new());
        interests.retain(|interest| {
            let Some((events, edges)) = self.news(interest) else { return false };
            if events == 0 || reported.len() == most as usize {
                return true;
            }
            bytes.extend_from_slice(&events.to_le_bytes());
            bytes.extend_from_slice(&interest.token.to_le_bytes());
            reported.push(Interest {
                events: when(interest.events & EPOLLONESHOT == 0, interest.events),
                seen: Some(edges),
                ..*interest
            });
            false
        });

        // Those that were reported go to the end, so that none starves.
        interests.extend_from_slice(&reported);
        *self.interests(epoll)? = interests;
        if reported.is_empty() {
            return self.wait_until(Wait::Change, until_ns).map(|()| 0);
        }
        self.put(to, &bytes).map(|_| reported.len() as u64)
    }

    pub(super) fn poll(&mut self, at: u64, count: u64, until_ns: u64) -> Answer {
        require(count <= self.limit(RLIMIT_NOFILE)[0], Errno::EINVAL)?;
        let (mut entries, mut ready) = (self.guest().read(at, 8 * count)?, 0);
        for entry in entries.chunks_mut(8) {
            let events = match field(entry, 0, 4) {
                descriptor if (descriptor as i32) < 0 => 0,
                descriptor if self.id(descriptor).is_err() => POLLNVAL,
                descriptor => {
                    (self.events_of(descriptor)? & (field(entry, 4, 2) as i32 | ALWAYS)) as i16
                }
            };
            entry[6..].copy_from_slice(&events.to_le_bytes());
            ready += u64::from(events != 0);
        }

        if ready == 0 {
            self.wait_until(Wait::Change, until_ns)?;
        }
        self.put(at, &entries).map(|_| ready)
    }

    pub(super) fn select(
        &mut self,
        count: u64,
        sets: [u64; 3],
        timeout: u64,
        unit_ns: u64,
    ) -> Answer {
        require(count as i32 >= 0, Errno::EINVAL)?;
        let (count, until_ns) = (
            u64::from(count as u32).min(self.limit(RLIMIT_NOFILE)[0]),
            self.after(timeout, unit_ns)?,
        );
        let (mut results, mut ready) = (Vec::new(), 0);
        for (at, events) in sets
            .into_iter()
            .zip([EPOLLIN | ALWAYS, EPOLLOUT | EPOLLERR, EPOLLPRI])
            .filter(|(at, _)| *at != 0)
        {
            let asked = self.guest().read(at, count.div_ceil(8))?;
            let mut found = vec![0; asked.len()];
            for descriptor in (0..count as usize).filter(|it| asked[it / 8] >> (it % 8) & 1 == 1) {
                if self.events_of(descriptor as u64)? & events != 0 {
                    found[descriptor / 8] |= 1 << (descriptor % 8);
                    ready += 1;
                }
            }
            results.push((at, found));
        }

        if ready == 0 {
            self.wait_until(Wait::Change, until_ns)?;
        }
        results.iter().try_for_each(|(at, found)| self.guest().write(*at, found))?;

        // Linux also ignores a timeout that it cannot write.
        let _ = self.put_time(timeout, until_ns.saturating_sub(self.now_ns), unit_ns);
        Ok(ready)
    }
}
