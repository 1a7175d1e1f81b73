//! Runs a story: one command per line, `# prose` between them.
//!
//! ```text
//! cluster 3                            empty disks; expected first
//! cluster 3 of 5                       nodes 4 and 5 are no members yet
//! limit batch 1 | inflight 2 | bytes 9 before anything happens
//! with pre-vote | with check-quorum    without, elections are as the paper has them
//! priority 2: 0                        node 2's, from 0 to 3; others have 3
//! log 2: 1 1 4                         node 2's disk: entries by their terms; `4?` payload
//!                                      still being read, `4!` lost to rot
//! hard 2: 7 | 7 vote 1                 node 2's term and vote, else its last entry's term
//!
//! campaign 1 | heartbeat 1             node 1's timer fires, and does that
//! ask 1                                node 1's timer fires, and it asks for pre-votes
//! order 1 o                            an operator wants node 1 to campaign
//! change 1 c +4 -2 learner=5           an operator wants node 1 to change the members: voters, removed, learners
//! hand-over 1->2 h within 300          an operator wants node 1 to hand over to node 2 in so many milliseconds
//! tick 1 | next                        node 1's timer fires; that of whoever is due first
//! wait 150                             so many milliseconds pass; no timer fires
//! deliver|drop|duplicate 1->2          the oldest message on a link; `#2` the second, `all`
//! deliver|drop all                     everything that is in flight now, in order
//! durable 2 3 | durable all            everything that was written is durable
//! durable 2 first 1                    only the oldest write
//! settle | settle 1 2                  deliver and sync (among these) until all is quiet
//! propose 1 x | read 1 r               requests, with names of their own
//! lease-read 1 r                       a read that may rely on the leader's lease
//! propose 1 x y z                      three proposals that come together
//! crash 3 | crash 3 keeping 1          unsynced writes are lost (but the first one)
//! restart 3
//! forge 1->2 append 3 behind 1.1 commit 4   an empty append of term 3 that no core has sent
//! show                                 every node in a line
//! expect ..                            see [`super::expectations`]
//! ```
//!
//! Each command prints its effects (`settle` prints only decisions). The invariants are checked
//! after each step of each command. The first violation ends the story.

use std::panic::{AssertUnwindSafe, catch_unwind};

use super::cluster::{Cluster, Setup};
use super::event::Event;
use super::{commands, render};

/// A story in progress.
#[derive(Debug)]
pub struct Story {
    setup: Setup,
    cluster: Option<Cluster>,
    /// The plot has begun, so settings are no longer accepted.
    begun: bool,
}

/// The place and the reason of a failure.
#[derive(Debug)]
pub struct Failure {
    /// The line number, counted from 1.
    pub line: usize,
    /// The found and the expected value.
    pub message: String,
    /// The last lines of the transcript before the failure.
    pub before: String,
}

/// The part of a command's effects that is printed.
pub enum Shown {
    /// All events.
    Events,
    /// Only the decisions of nodes.
    Decisions,
    /// This text.
    Text(String),
}

impl Story {
    /// A story that has not begun.
    pub const fn new(setup: Setup) -> Self {
        Self { setup, cluster: None, begun: false }
    }

    /// Runs all lines. The transcript contains every command with its effects.
    pub fn run(&mut self, text: &str) -> Result<String, Failure> {
        let mut transcript = String::new();
        for (line, number) in text.lines().zip(1..) {
            let command = line.trim();
            if command.is_empty() || command.starts_with('#') {
                continue;
            }
            match self.command(command) {
                Ok(caused) => transcript.push_str(&format!("{command}\n{caused}")),
                Err(found) => {
                    let message = format!("`{command}`: {found}");
                    return Err(Failure { line: number, message, before: last_lines(&transcript) });
                }
            }
        }
        Ok(transcript)
    }

    /// Runs one command and renders its effects. A panic of a core counts as a failure.
    pub fn command(&mut self, command: &str) -> Result<String, String> {
        let shown = catch_unwind(AssertUnwindSafe(|| commands::run(self, command)));
        let shown = shown.unwrap_or_else(|panic| Err(format!("panic: {}", panic_text(&*panic))))?;
        let Some(cluster) = &mut self.cluster else {
            return Ok(String::new());
        };
        let events = cluster.take_events();
        let line = |event: &Event| format!("  {}\n", render::event(cluster, event));
        Ok(match shown {
            Shown::Text(text) => text,
            Shown::Events => events.iter().map(line).collect(),
            Shown::Decisions => {
                events.iter().filter(|event| event.is_decision()).map(line).collect()
            }
        })
    }

    /// The cluster, for a command of the plot.
    pub fn play(&mut self) -> Result<&mut Cluster, String> {
        self.begun = true;
        self.cluster
            .as_mut()
            .ok_or_else(|| "found no cluster, expected `cluster N` before".to_owned())
    }

    /// The cluster, for a command of the setting.
    pub fn prepare(&mut self) -> Result<&mut Cluster, String> {
        if self.begun {
            return Err(
                "found a setting in the plot, expected it before anything happens".to_owned()
            );
        }
        self.cluster
            .as_mut()
            .ok_or_else(|| "found no cluster, expected `cluster N` before".to_owned())
    }

    /// The cluster, read-only.
    pub fn cluster(&self) -> Result<&Cluster, String> {
        self.cluster
            .as_ref()
            .ok_or_else(|| "found no cluster, expected `cluster N` before".to_owned())
    }

    /// Starts again with this many empty nodes, or with the same number under other settings.
    pub fn assemble(&mut self, size: u64, setup: Setup) -> Result<(), String> {
        if self.begun {
            return Err(
                "found a setting in the plot, expected it before anything happens".to_owned()
            );
        }
        self.setup = setup;
        self.cluster = Some(Cluster::new(size, setup)?);
        Ok(())
    }

    /// The settings that all nodes share.
    pub const fn setup(&self) -> Setup {
        self.setup
    }
}

fn last_lines(transcript: &str) -> String {
    let lines: Vec<&str> = transcript.lines().collect();
    lines[lines.len().saturating_sub(16)..].join("\n")
}

fn panic_text(panic: &(dyn std::any::Any + Send)) -> &str {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    text.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("without a message")
}
