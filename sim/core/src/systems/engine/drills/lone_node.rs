//! A whole node on a copy of a disk, without a cluster and without time. Its disk and its state
//! machine work in a drawn order.
//!
//! One operation may meet a mishap. The node then starts again, if it must. Not here: the messages
//! that it gets ([`super::catch_ups`]).

use std::mem::{Discriminant, discriminant};

use squall_raft::applier::StateMachine;
use squall_raft::config::Config;
use squall_raft::node::{Job, Node, NodeConfig};
use squall_raft::observation::Observation;
use squall_raft::process::{
    Boot, DiskError, DiskOp, DiskReply, Effect, Effects, Input, Process as _,
};
use squall_raft::store::names::Owner;
use squall_raft::types::{BootNumber, LocalTime};

use super::copy::FIRST_BOOT;
use crate::disk::device::{Completed, Device};
use crate::disk::{Disk, DiskFault, Kinds};
use crate::entropy::v1::mix;

/// The maximum number of steps until a node has nothing left to do.
pub(super) const STEPS_MAX: u64 = 1 << 20;

/// The clock stands still, so no timeout ends.
const NOW: LocalTime = LocalTime(0);

/// The kind of an operation, and whether it is one of a snapshot.
pub(super) type OpKind = (Discriminant<DiskOp>, bool);

/// Something that goes wrong once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mishap {
    Error,
    /// A read gives a wrong byte, and the medium is intact. A start takes that for rot if it reads
    /// the log, so those reads are spared.
    WrongRead,
    Kill,
    PowerLoss,
}

/// The time at which the state machine works.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Jobs {
    /// A job runs at a drawn step.
    Run,
    /// A job begins, and takes as long as anything else happens.
    Last,
    /// A job waits in the node as long as anything else happens.
    Wait,
}

/// The node, its disk, and all that it has told.
pub(super) struct LoneNode<'a, M: StateMachine> {
    pub node: Node<M>,
    /// Its messages and answers that nobody has taken yet.
    pub told: Vec<Effect<Node<M>>>,
    /// The operations that have ended, in all boots.
    pub operations: Vec<OpKind>,
    /// A mishap that is still to come, and the number of operations before it.
    pub mishap: Option<(usize, Mishap)>,
    pub jobs: Jobs,
    pub boots: u32,
    config: &'a Config,
    machine: &'a dyn Fn() -> M,
    device: Device,
    effects: Effects<Node<M>>,
    job: Option<Job<M>>,
    /// True if an operation of this boot has failed.
    may_halt: bool,
    /// The last boot that may halt, once the disk is full.
    full_until_boot: Option<u32>,
    /// True if a failed operation was a sync of the folder. The kernel may have dropped any new
    /// name, and no later sync would tell.
    must_halt: bool,
    key: u64,
    draws: u64,
}

impl<'a, M: StateMachine> LoneNode<'a, M> {
    /// Boots a node. `machine` makes an empty state machine.
    pub fn boot(disk: &Disk, config: &'a Config, machine: &'a dyn Fn() -> M, key: u64) -> Self {
        let (mut device, mut effects) = (Device::with_copy_of(disk, key), Effects::default());
        device.inflict(0, DiskFault::Reorder);
        let node = boot(
            &mut device,
            NodeConfig { raft: config.clone(), machine: machine() },
            1,
            &mut effects,
        );
        let (told, operations) = (Vec::new(), Vec::new());
        Self {
            node,
            told,
            operations,
            mishap: None,
            jobs: Jobs::Run,
            boots: 1,
            config,
            machine,
            device,
            effects,
            job: None,
            may_halt: false,
            full_until_boot: None,
            must_halt: false,
            key,
            draws: 0,
        }
    }

    pub fn disk(&self) -> &Disk {
        self.device.disk()
    }

    /// Lets others take the rest of the disk. The node may halt this many times.
    pub fn fill_disk(&mut self, halts_max: u32) {
        self.device.inflict(2, DiskFault::Full { free_bytes: 0 });
        self.full_until_boot = Some(self.boots + halts_max - 1);
    }

    /// Draws a number below a bound.
    pub fn draw(&mut self, bound: u64) -> u64 {
        self.draws += 1;
        mix(self.key, self.draws, 0, 0, 0) % bound
    }

    /// Ends the process, and boots the next one.
    pub fn restart(&mut self, loses_power: bool) {
        self.device.crash();
        if loses_power {
            self.device.lose_power();
        }
        (self.boots, self.job, self.effects) = (self.boots + 1, None, Effects::default());
        (self.may_halt, self.must_halt) = (false, false);
        let config = NodeConfig { raft: self.config.clone(), machine: (self.machine)() };
        self.node = boot(&mut self.device, config, self.boots, &mut self.effects);
    }

    pub fn handle(&mut self, input: Input<Node<M>>) -> Result<(), String> {
        self.node.handle(NOW, input, &mut self.effects);
        self.carry_out()
    }

    /// Works until nothing is left to do.
    pub fn settle(&mut self) -> Result<(), String> {
        if self.work(STEPS_MAX)? {
            return Err("never comes to rest".to_owned());
        }
        if self.must_halt {
            Err("continues after a sync of its folder has failed".to_owned())
        } else {
            self.node.audit()
        }
    }

    /// Takes this many steps. Returns whether there was work for all of them.
    pub fn work(&mut self, steps: u64) -> Result<bool, String> {
        self.carry_out()?;
        for _ in 0..steps {
            if self.job.is_none() && self.jobs != Jobs::Wait {
                self.job = self.node.take_job();
            }
            let is_busy = self.device.head_latency().is_some();
            let ends_job = self.jobs == Jobs::Run && (!is_busy || self.draw(16) == 0);
            match self.job.take_if(|_| ends_job) {
                Some(mut job) => {
                    job.run(|| true);
                    self.node.finish(NOW, job, &mut self.effects);
                }
                None if is_busy => self.end_operation(),
                None => return Ok(false),
            }
            self.carry_out()?;
        }
        Ok(true)
    }

    fn end_operation(&mut self) {
        let mishap = self
            .mishap
            .take_if(|(before, _)| *before == self.operations.len())
            .map(|(_, mishap)| mishap);
        match mishap {
            Some(Mishap::Kill | Mishap::PowerLoss) => {
                return self.restart(mishap == Some(Mishap::PowerLoss));
            }
            Some(Mishap::Error) => {
                let error = DiskError::Io;
                self.device.inflict(
                    1,
                    DiskFault::Errors {
                        on: Kinds::ALL,
                        error,
                        times: Some(1),
                        outside_atlas: false,
                    },
                );
                self.may_halt = true;
            }
            Some(Mishap::WrongRead) | None => {}
        }

        let Some(Completed { issued, mut result, .. }) = self.device.complete() else { return };
        self.must_halt |= result.is_err() && issued.what == DiskOp::SyncDir;
        self.operations.push((discriminant(&issued.what), self.node.is_of_snapshot(issued.op)));
        if let (Some(Mishap::WrongRead), DiskOp::Read { file, .. }, Ok(DiskReply::Bytes(bytes))) =
            (mishap, &issued.what, &mut result)
            && (self.node.core().is_some() || matches!(Owner::of(file), Owner::Snapshot(_)))
        {
            let mut wrong = bytes.to_vec();
            wrong
                .iter_mut()
                .skip(usize::try_from(self.draw(128)).unwrap_or(0))
                .take(1)
                .for_each(|byte| *byte ^= 1);
            *bytes = wrong.into();
        }
        self.node.handle(NOW, Input::DiskDone { op: issued.op, result }, &mut self.effects);
    }

    fn carry_out(&mut self) -> Result<(), String> {
        let mut halt = None;
        for effect in self.effects.drain() {
            match effect {
                Effect::Disk { what: DiskOp::Create { file }, .. }
                    if matches!(Owner::of(&file), Owner::UnfinishedSnapshot(_))
                        && !self.may_halt
                        && self
                            .device
                            .disk()
                            .names()
                            .any(|file| Owner::of(file) == Owner::Reserve) =>
                {
                    return Err(
                        "begins a snapshot beside the room that was set aside for it, so a full \
                         disk would stop it"
                            .to_owned(),
                    );
                }
                Effect::Disk { op, what } => _ = self.device.issue(op, what),
                Effect::Halt { reason } => halt = Some(reason),
                Effect::Observe(Observation::StateLost { .. }) => {
                    return Err("loses its state".to_owned());
                }
                Effect::Observe(Observation::RotFound { id }) => {
                    return Err(format!("takes the intact entry {id} for rotten"));
                }
                Effect::Observe(_) => {}
                effect => self.told.push(effect),
            }
        }

        match halt {
            None => Ok(()),
            Some(reason) if !self.may_halt && self.full_until_boot < Some(self.boots) => Err(self
                .node
                .store_error()
                .map_or_else(|| format!("halts: {reason}"), |error| format!("halts: {error}"))),
            Some(_) => {
                let loses_power = self.draw(2) == 0;
                self.restart(loses_power);
                self.carry_out()
            }
        }
    }
}

fn boot<M: StateMachine>(
    device: &mut Device,
    config: NodeConfig<M>,
    count: u32,
    effects: &mut Effects<Node<M>>,
) -> Node<M> {
    let number = BootNumber(FIRST_BOOT + count);
    device.begin_boot(number.0);
    let lends_machine = config.raft.apply_time_ns.1 > 0;
    let mut node = Node::boot(config, Boot { now: NOW, entropy: 0, number }, effects);
    if lends_machine {
        node.apply_when_asked();
    }
    node
}
