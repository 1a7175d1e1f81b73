//! A log of records: on one machine, replicated by Raft, or copied from other servers.
