//! The path of a request through a server, up to the node and back.
//!
//! 1. `connection` reads it from a client, and checks the client's rights.
//! 2. `intake` accepts it, also from this process.
//! 3. `status` answers it if it needs no log.
//! 4. `admission` refuses a command that a member could not read, and `newcomers` a new member that
//!    is too old.
//! 5. It waits in the [queues](super::queues) until the node is free.
//! 6. `writer` sends the response.
//!
//! Not here: the node's own checks (`node/intake.rs`), and the state machine's work
//! ([`super::shared_node`]).

pub(super) mod connection;

mod intake;

pub(super) mod status;

mod admission;

mod writer;

mod newcomers;
