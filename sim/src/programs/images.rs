//! The first disk of each server. It is made once, and all runs begin with a copy.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use squall_core::disk::mount::Model;
use squall_linux::{Exit, Image};

use super::commands::{Seat, first_disk};
use super::judge::{LAST_LINES, hint_at_files};
use super::system::Spec;
use crate::cli::{UNSUPPORTED, USAGE};

/// An exit code with its reason.
pub(super) type Refusal = (u8, String);

pub(super) struct Images {
    model: Model,
    /// By a node and the number of nodes. Node 0 stands for the clients.
    made: Mutex<BTreeMap<[u64; 2], Result<Image, Refusal>>>,
}

impl Images {
    pub fn new(model: Model) -> Self {
        Self { model, made: Mutex::default() }
    }
}

impl Spec {
    pub fn image(&self, node: u64, nodes: u64) -> Result<Image, Refusal> {
        let are_alike = self.set_up.is_none() && self.options.write.is_empty();
        let mut made = self.images.made.lock().unwrap_or_else(PoisonError::into_inner);
        made.entry(if are_alike { [0; 2] } else { [node, nodes] })
            .or_insert_with(|| self.make(node, nodes))
            .clone()
    }

    fn make(&self, node: u64, nodes: u64) -> Result<Image, Refusal> {
        let seat = Seat { id: node.max(1), nodes, start: 0, seed: 0 };
        let templates = [&self.servers, &self.older_servers, &self.clients, self.set_up.as_slice()];
        let disk = first_disk(&self.options, &templates, self.images.model, seat)
            .map_err(|why| (USAGE, why))?;
        let Some(set_up) = self.set_up.as_ref().filter(|_| node > 0) else {
            return Ok(Image { disk, ..Image::default() });
        };

        Image::set_up(disk, set_up.fill(seat), [node, nodes, self.options.date]).map_err(
            |(ending, lines)| {
                let code =
                    if matches!(ending.exit, Exit::Unsupported(_)) { UNSUPPORTED } else { USAGE };
                let last = lines[lines.len().saturating_sub(LAST_LINES)..].iter();
                let last = String::from_iter(last.map(|line| format!("\n  it printed: {line}")));
                let (name, hint) = (&set_up.name, hint_at_files(&ending.missed));
                (code, format!("{name}, the set-up of n{node}, {}{last}{hint}", ending.exit))
            },
        )
    }
}
