//! The interface to the file `peers`. Not here: its format and its real place (`files/peers.rs`).

use std::io;
use std::path::Path;

/// The place of the file: a real folder, or a simulator's.
pub trait PeersPlace: Send + Sync {
    /// The path for messages.
    fn path(&self) -> &Path;
    /// Reads the whole file.
    fn read(&self) -> io::Result<Vec<u8>>;
    /// Replaces the file atomically.
    fn replace(&self, text: String) -> io::Result<()>;
    /// Begins work that may block on the file.
    fn begin(&self, work: Box<dyn FnOnce() + Send>);
}
