//! Hand-made streams that each break one invariant of Raft, beside the most similar legal stream.
//!
//! The violation must name the property and contain the sentence, the nodes, terms and indexes, and
//! the earlier events that led to it. Read next: [`story`], which builds the streams.

mod acknowledged_durable;
mod arbitrary;
mod clones;
mod election_safety;
mod exactly_once;
mod honesty;
mod leader_append_only;
mod leader_completeness;
mod log_matching;
mod monotone;
mod recovery;
mod state_machine_safety;
mod story;
