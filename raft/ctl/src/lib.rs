//! `squallctl`, the program for operators. It talks to any embedder's cluster, and links no
//! simulator.
//!
//! The manual is `raft/docs/operating.md`. This library is no interface for other programs: it is
//! what `squallctl` and `squall` share, which is the command [`wal`] and the way to print.

#![doc(hidden)]

pub mod terminal;

/// Like the standard library's macro, through [`terminal`].
macro_rules! print {
    ($($text:tt)*) => { $crate::terminal::out(format_args!($($text)*)) };
}

/// Likewise.
macro_rules! println {
    ($($text:tt)*) => { $crate::terminal::out(format_args!("{}\n", format_args!($($text)*))) };
}

pub mod help;
#[cfg(feature = "program")]
pub mod program;
pub mod shell;
pub mod shown;
pub mod wal;

/// The reason why a command cannot continue, as a message for people. Names in it are escaped by
/// [`shown`].
#[derive(Debug)]
pub struct Refused(pub String);

impl<E: std::error::Error> From<E> for Refused {
    fn from(error: E) -> Self {
        Self(shown::name(&error.to_string()).into_owned())
    }
}
