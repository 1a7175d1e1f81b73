//! The first actions of each kind of fault.
//!
//! Not here: the times at which faults begin and end ([`super`]).

use std::collections::BTreeSet;

use super::links::Chosen;
use super::{Faults, Hit, Spans, Weather, disks, operators};
use crate::disk::DiskFault;
use crate::entropy::Stream;
use crate::network::Trap;
use crate::plan::Fault;
use crate::run::cluster::Cluster;
use crate::run::faults::actions::{Action, Outputs, RotPlace, Slip};
use crate::run::faults::targets::{Links, directed, links_of, resolve_many};
use crate::scenario::{Cut, Target, What};

impl Faults {
    /// Resolves the target and outputs the immediate actions. Nothing happens if no node matches.
    pub(super) fn hit_targets(
        &mut self,
        (i, fault): (u32, &Fault),
        what: &What,
        cluster: &Cluster,
        stream: &mut Stream,
        outputs: &mut Outputs,
    ) -> (Hit, Vec<u64>) {
        let outside_atlas = fault.outside_atlas;
        let mut hit = |target: &Target| resolve_many(target, cluster, stream);
        #[deny(clippy::wildcard_enum_match_arm)]
        match what {
            // Processes.
            What::Kill(who) => self.take_down(hit(who), Action::Kill, outputs),
            What::PowerLoss(who) => self.take_down(hit(who), Action::PowerLoss, outputs),
            What::Pause(who) => {
                let nodes = hit(who);
                self.pause(i, &nodes, outputs);
                (Hit::Paused(nodes.clone()), nodes)
            }
            What::Suspend(who) => {
                let nodes = hit(who);
                self.pause(i, &nodes, outputs);
                (Hit::Suspended(nodes.clone()), nodes)
            }
            What::Slow { who, stops, runs } => {
                let nodes = hit(who);
                self.pause(i, &nodes, outputs);
                let spans = Spans { down: *stops, up: *runs };
                (Hit::Slowed { nodes: nodes.clone(), spans, stopped: true }, nodes)
            }

            // The network.
            What::Cut(cut) => {
                let (links, nodes) = cut_links(cut, cluster, stream, outputs);
                (Hit::Links(links), nodes)
            }
            What::Flap { cut, down, up } => {
                let (links, nodes) = cut_links(cut, cluster, stream, outputs);
                let spans = Spans { down: *down, up: *up };
                (Hit::Flapping { links, spans, cut: true, turns: 0 }, nodes)
            }
            What::Link { from, to, latency, loss_ppm, duplicate_ppm, reorder_ppm } => {
                let (links, nodes) = directed(from, to, cluster, stream);
                let [loss_ppm, duplicate_ppm, reorder_ppm] =
                    [loss_ppm, duplicate_ppm, reorder_ppm].map(|rate| rate.map(|rate| rate.low));
                let weather = Weather { latency: *latency, loss_ppm, duplicate_ppm, reorder_ppm };
                (Hit::Weather(links, weather), nodes)
            }
            What::Messages { from, to, kinds, latency, loss_ppm } => {
                let (links, nodes) = directed(from, to, cluster, stream);
                let loss_ppm = loss_ppm.map(|rate| rate.low);
                let chosen = Chosen { kinds: kinds.clone(), latency: *latency, loss_ppm };
                (Hit::Messages(links, chosen), nodes)
            }
            What::Message { from, to, kind, skip, fate } => {
                let (links, nodes) = directed(from, to, cluster, stream);
                let trap = Trap { kind: kind.clone(), skip: skip.low, fate: *fate };
                outputs.actions.extend(links.into_iter().map(|(from, to)| Action::Trap {
                    from,
                    to,
                    trap: trap.clone(),
                }));
                (Hit::Nothing, nodes)
            }
            What::Bandwidth { from, to, bytes_per_second } => {
                let (links, nodes) = directed(from, to, cluster, stream);
                (Hit::Bandwidth(links, bytes_per_second.low), nodes)
            }
            What::Garble { from, to, ppm } => {
                let (links, nodes) = directed(from, to, cluster, stream);
                (Hit::Garbled(links, ppm.low), nodes)
            }
            What::Reset { from, to } => {
                let (links, nodes) = directed(from, to, cluster, stream);
                // A connection carries both directions, but `All` to `All` names both links.
                let pairs: BTreeSet<_> =
                    links.iter().map(|&(from, to)| (from.min(to), from.max(to))).collect();
                outputs
                    .actions
                    .extend(pairs.into_iter().map(|(one, other)| Action::Reset { one, other }));
                (Hit::Nothing, nodes)
            }

            // Disks.
            What::ReorderDisk(who) => inflict((i, fault), hit(who), DiskFault::Reorder, outputs),
            What::SlowFsync { who, fsync } => {
                let nodes = hit(who);
                (Hit::Syncs(nodes.clone(), *fsync), nodes)
            }
            What::StallDisk(who) => {
                let nodes = hit(who);
                (Hit::Stalled(nodes.clone()), nodes)
            }
            What::DiskErrors { who, on, error, times } => {
                let (on, error) = (disks::kinds(on), disks::failure(*error));
                let disk = DiskFault::Errors {
                    on,
                    error,
                    times: times.map(|times| times.low),
                    outside_atlas,
                };
                inflict((i, fault), hit(who), disk, outputs)
            }
            What::FullDisk { who, free } => {
                inflict((i, fault), hit(who), DiskFault::Full { free_bytes: free.low }, outputs)
            }
            What::LyingFsync(who) => {
                inflict((i, fault), hit(who), DiskFault::Lying { outside_atlas }, outputs)
            }
            What::BitRot { who, bits, within_ppm } => {
                let within_ppm = (within_ppm.low, within_ppm.high);
                let disk =
                    DiskFault::Rot { key: fault.key(), bits: bits.low, within_ppm, outside_atlas };
                let (_, nodes) = inflict((i, fault), hit(who), disk, outputs);
                (Hit::Nothing, nodes)
            }
            What::RotAt { who, bits, segment, entry } => {
                let nodes = hit(who);
                let places = [
                    segment.map(|nth| RotPlace::Segment(nth.low)),
                    entry.map(|index| RotPlace::Entry(index.low)),
                ];
                for (node, place) in nodes
                    .iter()
                    .flat_map(|node| places.into_iter().flatten().map(|place| (*node, place)))
                {
                    let (key, bits) = (fault.key(), bits.low);
                    outputs.actions.push(Action::Rot {
                        node,
                        fault: i,
                        key,
                        bits,
                        place,
                        outside_atlas,
                    });
                }
                (Hit::Nothing, nodes)
            }
            What::Misdirect { who, reads, writes } => {
                let disk =
                    DiskFault::Misdirect { reads: reads.low, writes: writes.low, outside_atlas };
                inflict((i, fault), hit(who), disk, outputs)
            }
            What::WipeDisk(who) | What::Renew(who) => {
                let nodes = hit(who);
                for &node in &nodes {
                    self.take_down(vec![node], Action::PowerLoss, outputs);
                    inflict((i, fault), vec![node], DiskFault::Wipe, outputs);
                    outputs
                        .actions
                        .extend(matches!(what, What::Renew(_)).then_some(Action::Renew(node)));
                }
                (Hit::Down(nodes.clone()), nodes)
            }

            // Operator errors.
            What::LoseTail(who) => self.operator_error(i, hit(who), &Slip::LostTail, outputs),
            What::RestoreBackup { who, age } => {
                self.operator_error(i, hit(who), &Slip::Backup(age.low), outputs)
            }
            What::Reinitialize(who) => {
                self.operator_error(i, hit(who), &Slip::EmptyFolder, outputs)
            }
            What::FirstMembers { who, voters } => match (hit(who), hit(voters)) {
                (_, voters) if voters.is_empty() => (Hit::Nothing, voters),
                (nodes, voters) => {
                    self.operator_error(i, nodes, &Slip::FirstMembers(voters), outputs)
                }
            },
            What::CloneMachine { who, age } => {
                let nodes = hit(who);
                self.swap(i, &nodes, &Slip::Clone(age.low), outputs);
                (Hit::Cloned(nodes.clone()), nodes)
            }

            // Clocks.
            What::ClockRate { who, rate_ppm } => {
                let nodes = hit(who);
                (Hit::ClockRate(nodes.clone(), rate_ppm.low), nodes)
            }
            What::ClockJump { who, by } => {
                let nodes = hit(who);
                for node in &nodes {
                    let by_ns = stream.between(by.low.0, by.high.0);
                    outputs.actions.push(Action::ClockJump { node: *node, by_ns });
                }
                (Hit::Nothing, nodes)
            }

            // Admin requests.
            What::HandOver(_)
            | What::Members(_)
            | What::Change { .. }
            | What::Campaign(_)
            | What::Snapshot(_) => {
                (Hit::Nothing, operators::admin_request(i, what, None, cluster, stream, outputs))
            }
            What::Ask { who, order } => {
                let asked = hit(who);
                let nodes = asked.into_iter().flat_map(|to| {
                    operators::admin_request(i, order, Some(to), cluster, stream, outputs)
                });
                (Hit::Nothing, nodes.collect())
            }

            // Deployments.
            What::Scale { .. } => operators::deployment(i, what, hit(&Target::All), outputs),
            What::Replace { who, .. }
            | What::Restart(who)
            | What::Move { who, .. }
            | What::Upgrade(who)
            | What::Rollback(who)
            | What::Restore(who)
            | What::Revive(who)
            | What::Defect { who, .. }
            | What::Unmount(who)
            | What::Stranger(who) => operators::deployment(i, what, hit(who), outputs),
            What::CutClients(who) => operators::cut_outside(hit(who), cluster, outputs),

            // Settings in the form of a fault.
            What::Deploy { .. } => (Hit::Nothing, Vec::new()),
            What::QuietHealing(_) | What::LightSnapshots { .. } => {
                (Hit::Nothing, cluster.ids().collect())
            }

            What::Anything(_) => unreachable!("found {what:?} in a plan, expected a drawn fault"),
            _ => unreachable!("clippy demands an arm for each variant"),
        }
    }
}

/// Outputs the injection of a disk fault, which the atlas may still forbid.
fn inflict(
    (i, fault): (u32, &Fault),
    nodes: Vec<u64>,
    what: DiskFault,
    outputs: &mut Outputs,
) -> (Hit, Vec<u64>) {
    let outside_atlas = fault.outside_atlas;
    outputs.actions.extend(nodes.iter().map(|node| Action::Inflict {
        node: *node,
        fault: i,
        what,
        outside_atlas,
    }));
    (Hit::Storage(nodes.clone()), nodes)
}

/// Outputs the cuts of links. If there is no link to cut, no node is hit.
fn cut_links(
    cut: &Cut,
    cluster: &Cluster,
    stream: &mut Stream,
    outputs: &mut Outputs,
) -> (Links, Vec<u64>) {
    let (links, nodes) = links_of(cut, cluster, stream);
    outputs.actions.extend(links.iter().map(|&(from, to)| Action::Cut { from, to }));
    (links, nodes)
}
