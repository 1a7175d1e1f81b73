//! Errors that begin with a path to paste, and output that ignores errors of writing.

use std::io::{self, Write as _};
use std::path::Path;

use squall_raft::server::files::{Failure, OpenError};
use squall_raft::store::StoreError;

use super::around;
use crate::{Refused, shell, shown};

/// An error about a path.
pub(crate) fn about(path: &Path) -> impl FnOnce(io::Error) -> Refused {
    move |error| Refused(format!("{}: {error}", shell::quoted(path)))
}

/// Prints to standard output and ignores errors, because a repair must continue even if its output
/// fails.
pub(super) fn say(text: &str) {
    let _ = io::stdout().lock().write_all(shown::text(format_args!("{text}")).as_bytes());
}

/// Prints one line of JSON on standard output.
pub(super) fn json(value: &impl serde::Serialize) -> io::Result<()> {
    println!("{}", shown::json(value)?);
    Ok(())
}

/// Prints a warning to standard error, and ignores errors as well.
pub(super) fn warn(text: &str) {
    let _ = writeln!(io::stderr().lock(), "{}", shown::text(format_args!("{text}")));
}

/// An error that begins with a path. The path is quoted, so that it can be pasted.
pub(super) fn at(path: &Path, error: &str) -> String {
    let rest = error.strip_prefix(&path.display().to_string());
    rest.map_or_else(|| error.to_owned(), |rest| shell::quoted(path) + rest)
}

/// An error of the store.
pub(super) fn of_log(log: &Path, error: &StoreError) -> String {
    in_log(log, error.file().map(|file| &*file.0), &error.to_string())
}

/// An error about a log. It begins with the path of the log, or of the file in it that the error
/// names.
pub(super) fn in_log(log: &Path, file: Option<&str>, error: &str) -> String {
    let rest = file.and_then(|file| Some((file, error.strip_prefix(file)?)));
    rest.map_or_else(
        || format!("{}: {error}", shell::quoted(log)),
        |(file, rest)| shell::quoted(log.join(file)) + rest,
    )
}

/// The refusal of a folder that a server uses.
pub(super) fn running(dir: &Path) -> Refused {
    Refused(format!("{}: found a server running here, expected none", shell::quoted(dir)))
}

/// The reason why a folder cannot be used.
pub(super) fn refused(error: &OpenError) -> Refused {
    Refused(at(around::path_of(error), &error.to_string()))
}

/// An error of the operating system.
pub(super) fn failed(failure: &Failure) -> Refused {
    Refused(at(&failure.path, &failure.to_string()))
}
