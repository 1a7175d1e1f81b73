//! The production driver in its real environment: loopback sockets, the tokio runtime, and folders
//! of the file system.
//!
//! Not here: single operations on a folder (`files/folder.rs`).

mod raw;

mod single;

mod boot;

mod shutdown;

mod hostile;

mod strangers;

mod piped;

mod lanes;

mod dropped;

mod descriptors;

mod slow_readers;

mod slow_commands;

mod slow_queries;

mod other_threads;

mod expiry;

mod busy;

mod quiet;

mod cluster;

mod identity;

mod members;

mod dial;

mod names;

mod redial;

mod client;

mod silent;

mod cluster_client;

mod slow_members;

mod together;

mod reasons;
