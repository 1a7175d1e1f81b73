//! The bounded queues between the node and the tasks around it. None of them knows the node's lock
//! or a connection.
//!
//! | direction | modules |
//! | --- | --- |
//! | requests, to the node | `waiting`, `fence` |
//! | responses, to clients | `answers`, `due` |
//! | messages, to peers | `lanes`, `breaker` |
//! | the applied index, to readers | `progress` |

pub(super) mod answers;
pub mod breaker;
pub(super) mod due;
pub(super) mod fence;
pub(super) mod lanes;
pub(super) mod progress;
pub(super) mod waiting;
