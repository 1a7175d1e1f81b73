//! The engine from outside: its core, its store and its wire format, without sockets or real files.
//! All tests share one binary, because each binary compiles the engine again.
//!
//! Not here: the driver (`driver/`), real files and killed processes (`files/`).

mod core_leaves;

mod core_messages;

mod core_cluster;

mod core_batches;

mod costs;

mod election_timers;

mod stories;

mod disk;

mod group;

mod member;

mod applying;

mod identity;
mod jobs;

mod light;
mod log_time;

mod snapshot_transfers;

mod lost_entries;

mod narrow_links;

mod slow_disk;

mod follower_reads;

mod forwarding;

mod leases;

mod handover;

mod membership;

mod renewal;

mod witnesses;

mod repair;

mod persisted;

mod snapshots;

mod late_snapshots;

mod starts;

mod full_disk;

mod folder_syncs;

mod compat_ready;

mod store;

mod wire;
