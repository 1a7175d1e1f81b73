//! The work of servers' machines for which the world has no place: TCP while a program is down,
//! stores through mappings, and write-back.

use std::collections::BTreeMap;

use squall_core::disk::Disk;
use squall_core::disk::mount::Note;
use squall_core::system::Context;
use squall_linux::{Remains, Segment, too_much_data};
use squall_raft::types::NodeId;

use super::system::{Programs, RETRANSMIT};

/// Something that the judge has seen, and that needs the arena.
#[derive(Clone)]
pub(super) enum Chore {
    /// The server's first process has ended.
    Exited(Box<Remains>),
    /// A segment has arrived while the server is down.
    Segment(Segment),
    /// A disk operation has begun.
    Disk,
}

/// The machines whose servers are down.
#[derive(Clone, Default)]
pub(super) struct Hosts(BTreeMap<NodeId, Host>);

#[derive(Clone)]
struct Host {
    remains: Remains,
    /// The world's time of those remains, and that of their last alarm.
    now_ns: u64,
    alarm_ns: u64,
}

impl Hosts {
    pub fn work(&mut self, cx: &mut Context<'_, Programs>, node: NodeId, chore: Chore) {
        match chore {
            Chore::Exited(remains) => self.keep(cx, node, *remains),
            Chore::Segment(segment) => self.advance(cx, node, Some(&segment)),
            Chore::Disk => pass_notes(cx, node, false),
        }
    }

    /// Ends a server's processes, just before the arena ends its node.
    pub fn crash(&mut self, cx: &mut Context<'_, Programs>, node: NodeId, loses_power: bool) {
        let killed = cx.local_now(node).and_then(|now| cx.with_process(node, |it| it.kill(now))?);
        if let Some(mut remains) = killed.or_else(|| self.take(cx, node)) {
            if loses_power {
                remains.lose_power();
            }
            self.keep(cx, node, remains);
        }
    }

    fn keep(&mut self, cx: &mut Context<'_, Programs>, node: NodeId, mut remains: Remains) {
        remains.notes.drain(..).for_each(|note| cx.tell_disk(node, note));
        if let Some(exit) = remains.refusal.take() {
            cx.judge.cannot_simulate((node.0, 0), &exit);
        }
        self.0.insert(node, Host { remains, now_ns: cx.now_ns(), alarm_ns: 0 });
        self.advance(cx, node, None);
    }

    pub fn advance(
        &mut self,
        cx: &mut Context<'_, Programs>,
        node: NodeId,
        segment: Option<&Segment>,
    ) {
        let (Some(host), now_ns) = (self.0.get_mut(&node), cx.now_ns()) else { return };
        for sent in
            host.remains.advance(now_ns - std::mem::replace(&mut host.now_ns, now_ns), segment)
        {
            cx.send_for(node, sent.node(cx.plan.nodes), sent);
        }
        if let Some(due_ns) = host.remains.wait_ns().map(|wait_ns| now_ns + wait_ns)
            && !(now_ns + 1..=due_ns).contains(&host.alarm_ns)
        {
            host.alarm_ns = due_ns;
            cx.wake(due_ns, RETRANSMIT, u32::try_from(node.0).unwrap_or_default());
        }
    }

    /// Gives a machine to its next start.
    pub fn take(&mut self, cx: &mut Context<'_, Programs>, node: NodeId) -> Option<Remains> {
        self.advance(cx, node, None);
        Some(self.0.remove(&node)?.remains)
    }
}

/// Lets each disk write back what is old enough.
pub(super) fn tick(cx: &mut Context<'_, Programs>) {
    for node in cx.node_ids() {
        pass_notes(cx, node, true);
        cx.tell_disk(node, Note::Tick);
    }
}

fn pass_notes(cx: &mut Context<'_, Programs>, node: NodeId, with_all_stores: bool) {
    for note in cx.with_process(node, |it| it.take_notes(with_all_stores)).unwrap_or_default() {
        cx.tell_disk(node, note);
    }
    if cx.with_disk(node, Disk::is_too_large) == Some(true) {
        cx.judge.cannot_simulate((node.0, 0), &too_much_data());
    }
}
