//! The disk with which a server begins, and the command that prepares it.

use squall_core::disk::mount::{Details, Note};
use squall_core::disk::{Disk, Stamp};
use squall_raft::process::DiskOp;

use crate::kernel::{Kernel, Output, SECOND, Start};
use crate::machine::serve_disk;
use crate::{Command, Ending, Exit, Remains, address_of, name_of, too_much_data};

const SET_UP_SECONDS_MAX: u64 = 600;

/// A disk, with the attributes of its files.
#[derive(Clone, Default)]
pub struct Image {
    /// The files.
    pub disk: Disk,
    /// Their attributes.
    pub remains: Remains,
}

impl Image {
    /// Runs a command to its end, as one of some nodes, without faults and without a network. All
    /// that it writes is durable, and is older than the wall time.
    ///
    /// # Errors
    /// Its end and its printed lines, unless it exits with 0.
    pub fn set_up(
        mut disk: Disk,
        command: Command,
        [node, nodes, wall_ns]: [u64; 3],
    ) -> Result<Self, (Box<Ending>, Vec<String>)> {
        let start = Start {
            host: name_of(node),
            address: address_of(node),
            nodes,
            entropy: node,
            now_ns: SECOND,
            wall_ns: wall_ns - SET_UP_SECONDS_MAX * SECOND,
            stormy_ns: 0,
            listing: disk.listing(),
            remains: Remains::default(),
        };
        let mut kernel =
            Kernel::new(command, start).map_err(|exit| (Box::new(exit.into()), Vec::new()))?;
        let mut lines = Vec::new();
        match run_alone(&mut kernel, &mut disk, &mut lines) {
            Exit::Code(0) => {}
            exit => {
                return Err((
                    Ending { missed: kernel.missed_paths(), ..exit.into() }.into(),
                    lines,
                ));
            }
        }

        let mut remains = kernel.into_remains().switched_off();
        let notes = remains.notes.drain(..).chain([Note::Details(Details::default())]);
        notes.for_each(|note| disk.take_note(note));
        let syncs = Vec::from_iter(disk.names().map(|file| DiskOp::Sync { file: file.clone() }));
        for sync in [DiskOp::SyncDir].iter().chain(&syncs) {
            disk.execute(sync, Stamp::default())
                .expect("a disk without faults syncs its own files");
        }
        Ok(Self { disk, remains })
    }
}

fn run_alone(kernel: &mut Kernel, disk: &mut Disk, lines: &mut Vec<String>) -> Exit {
    while kernel.now_ns < SET_UP_SECONDS_MAX * SECOND {
        kernel.run();
        for output in std::mem::take(&mut kernel.outputs) {
            match output {
                Output::Disk(..) if disk.is_too_large() => return too_much_data(),
                Output::Disk(..) => serve_disk(disk, kernel, output),
                Output::Line(_, line) => lines.push(line),
                Output::Exit(exit) => return exit,
                _ => {}
            }
        }
        kernel.now_ns = kernel.deadline_ns().max(kernel.now_ns + 10_000);
    }
    Exit::Unsupported(format!("has not ended after {SET_UP_SECONDS_MAX} virtual seconds"))
}
