//! Standard output and standard error, either of which may be closed or full.
//!
//! The macros of the standard library panic in that case. The programs replace them by macros that
//! call this module, so that a command finishes its work even if its output fails. It is no error
//! if the reader of a pipe has left. Any other error of standard output is reported at the end
//! ([`exit_code`]), with exit code 2 instead of 0. Not here: the escaping of names ([`shown`]).

use std::fmt::Arguments;
use std::io::{self, Write as _};
use std::sync::OnceLock;

use super::shown;

/// The first error of standard output. Nothing is written after it.
static FAILED: OnceLock<io::Error> = OnceLock::new();

/// Writes to standard output.
pub fn out(text: Arguments<'_>) {
    if FAILED.get().is_none() {
        keep(io::stdout().lock().write_all(shown::text(text).as_bytes()));
    }
}

/// Writes to standard error, in one piece. If that fails, there is no place left to report it.
pub fn err(text: Arguments<'_>) {
    let _ = io::stderr().lock().write_all(shown::text(text).as_bytes());
}

/// Keeps the error of a write to standard output that did not use these macros.
pub fn keep(written: io::Result<()>) {
    if let Err(error) = written {
        let _ = FAILED.set(error);
    }
}

/// The reason why a part of standard output is lost. `None` if all was written, or if the reader
/// had left.
fn lost() -> Option<&'static io::Error> {
    if FAILED.get().is_none() {
        keep(io::stdout().lock().flush());
    }
    FAILED.get().filter(|error| error.kind() != io::ErrorKind::BrokenPipe)
}

/// The exit code of a command that has ended with `code`. Reports a part of standard output that is
/// lost.
#[must_use]
pub fn exit_code(code: u8) -> u8 {
    let Some(error) = lost() else { return code };
    err(format_args!("standard output: {error}\n"));
    if code == 0 { 2 } else { code }
}

/// The same error for the escaped arguments. An error quotes the arguments, so they must be
/// printable.
#[must_use]
pub fn escaped_error<P: clap::Parser>(
    error: clap::Error,
    arguments: impl IntoIterator<Item = std::ffi::OsString>,
) -> clap::Error {
    let arguments =
        arguments.into_iter().map(|argument| shown::name(&argument.to_string_lossy()).into_owned());
    P::try_parse_from(arguments).err().unwrap_or(error)
}
