//! The production driver in its real environment: loopback sockets, the tokio runtime, and folders of the file system.
//!
//! No test measures time. The tests wait as long as a busy machine may need. To prove a time bound, they raise every other
//! timeout to hours.
//!
//! Not here: the driver under faults (`squall-sim` runs it on simulated machines), and single operations on a folder
//! (`files/folder.rs`). Read next: `setup`.

mod setup;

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
