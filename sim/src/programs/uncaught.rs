//! Recognises an uncaught error of Rust, Python, Go, Java or Node.js in the lines that a process
//! prints.
//!
//! A logger prints the same stack trace for an error that was caught. So each rule needs words that
//! only the runtime adds, or the end of the process. Not here: whether the error fails the run
//! (`judge`).

/// The lines before the traceback of a Python task or callback that has died.
const PYTHON_HEADS: [&str; 3] = [
    "Task exception was never retrieved",
    "Exception in callback ",
    "Unhandled exception in client_connected_cb",
];

/// That of a handler of `socketserver`. Its own code also meets the errors of a connection, which
/// no handler can catch.
const HANDLER_HEAD: &str = "Exception occurred during processing of request";

/// Words by which the usual libraries describe an error of a connection, in lower case.
const CONNECTION_WORDS: [&str; 19] = [
    "connect",
    "broken pipe",
    "brokenpipe",
    "timed out",
    "timedout",
    "i/o timeout",
    "socket.timeout",
    ": timeout",
    "wouldblock",
    "deadline exceeded",
    "deadlineexceeded",
    "deadline has elapsed",
    "elapsed(",
    "eof",
    "hostunreachable",
    "unavailable",
    "reset by peer",
    "incompletemessage",
    "transport",
];

/// An error that has ended a thread or a task.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Uncaught {
    /// A panic of Rust or Go, with the words after "panics". These languages state their assertions
    /// in that way.
    Panic(String),
    /// An exception, with its class and message.
    Exception(String),
}

impl Uncaught {
    /// Completes the sentence "The program ...".
    pub fn words(&self) -> String {
        match self {
            Self::Panic(rest) => format!("panics {rest}"),
            Self::Exception(message) => format!("does not catch {message}"),
        }
    }

    /// Returns whether a client has found something wrong. A half-read response raises exceptions
    /// of any other class.
    pub fn is_assertion(&self) -> bool {
        match self {
            Self::Panic(rest) => {
                // The place of a panic may have any words.
                let message = rest.split_once(": ").map_or(&**rest, |(_, message)| message);
                // Rust quotes an error after a colon. A plain sentence is that of an assertion,
                // even if it speaks of a timeout.
                let quotes_error = rest.starts_with("with: ") || message.contains([':', '(']);
                message.starts_with("assertion") || !quotes_error || !names_connection(message)
            }
            Self::Exception(message) => class_of(message).contains("Assertion"),
        }
    }

    /// The class of an exception that is no error of a connection. It may be a bug of its client.
    pub fn unusual_class(&self) -> Option<&str> {
        let Self::Exception(message) = self else { return None };
        (!names_connection(message)).then(|| class_of(message))
    }

    /// Go turns a SIGSEGV into a panic.
    pub fn is_memory_fault(&self) -> bool {
        matches!(self, Self::Panic(rest) if rest.contains("invalid memory address"))
    }
}

fn class_of(exception: &str) -> &str {
    exception.split_once(':').map_or(exception, |(class, _)| class)
}

fn names_connection(message: &str) -> bool {
    // A capital letter shows a class or a variant. The plain word may be that of an assertion about
    // a lease.
    let lower = message.to_lowercase();
    message.contains("Timeout")
        || lower == "timeout"
        || CONNECTION_WORDS.iter().any(|word| lower.contains(word))
}

/// The report of an error, as far as it was printed.
#[derive(Clone, Debug, Default)]
pub(super) struct Reader {
    awaited: Awaited,
    /// The Python code whose end the runtime has announced, until its message.
    dying: Option<Dying>,
    /// An error that counts only if the process now ends with this code, and its time.
    suspect: Option<(Uncaught, u8, u64)>,
}

/// The message that one of the next lines has.
#[derive(Clone, Debug, Default)]
enum Awaited {
    #[default]
    Nothing,
    /// That of a panic at this place.
    Rust(String),
    Python,
    NodeJs,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Dying {
    Thread,
    Handler,
}

/// A runtime exits within this time after its report, even if its thread is stalled.
const EXIT_NS_MAX: u64 = 1_000_000_000;

impl Reader {
    /// Takes a line, and returns the error that it completes.
    pub fn printed(&mut self, line: &str, at_ns: u64) -> Option<Uncaught> {
        let is_indented = line.is_empty() || line.starts_with([' ', '\t']);
        match std::mem::take(&mut self.awaited) {
            Awaited::Rust(place) => return Some(Uncaught::Panic(format!("at {place} {line}"))),
            awaited @ (Awaited::Python | Awaited::NodeJs) if is_indented => self.awaited = awaited,
            // Another thread has printed it.
            Awaited::Python
                if !class_of(line)
                    .chars()
                    .all(|sign| sign.is_alphanumeric() || "._<>".contains(sign))
                    || !class_of(line).contains(char::is_lowercase) =>
            {
                self.awaited = Awaited::Python;
            }
            Awaited::Python if self.dying.is_some() => {
                let is_routine =
                    self.dying.take() == Some(Dying::Handler) && names_connection(class_of(line));
                return (!is_routine).then(|| Uncaught::Exception(line.to_owned()));
            }
            Awaited::Python | Awaited::NodeJs => {
                self.suspect = Some((Uncaught::Exception(line.to_owned()), 1, at_ns))
            }
            Awaited::Nothing => return self.begin(line, at_ns),
        }
        None
    }

    fn begin(&mut self, line: &str, at_ns: u64) -> Option<Uncaught> {
        if let Some(of_java) = line.strip_prefix("Exception in thread \"") {
            return of_java
                .split_once("\" ")
                .map(|(_, message)| Uncaught::Exception(message.to_owned()));
        }
        // Go's HTTP server survives the panic of a handler, as tokio does.
        if let Some((_, of_handler)) = line.split_once("http: panic serving ") {
            return of_handler
                .split_once(": ")
                .map(|(_, message)| Uncaught::Panic(format!("with: {message}")));
        }

        if let Some((_, place)) =
            line.split_once(" panicked at ").filter(|_| line.starts_with("thread '"))
        {
            self.awaited = Awaited::Rust(place.to_owned());
        } else if let Some(of_go) =
            line.strip_prefix("panic: ").or_else(|| line.strip_prefix("fatal error: "))
        {
            self.suspect = Some((Uncaught::Panic(format!("with: {of_go}")), 2, at_ns));
        } else if line == "Traceback (most recent call last):" {
            self.awaited = Awaited::Python;
        } else if line.contains('^') && line.chars().all(|sign| matches!(sign, '^' | ' ' | '\t')) {
            // It points to the statement that has thrown.
            self.awaited = Awaited::NodeJs;
        } else if line.starts_with(HANDLER_HEAD) {
            self.dying = Some(Dying::Handler);
        } else if line.starts_with("Exception in thread ") && line.ends_with(':')
            || PYTHON_HEADS.iter().any(|head| line.contains(head))
        {
            self.dying = Some(Dying::Thread);
        }
        None
    }

    /// The error at which the process has exited, if there is one.
    pub fn exited(&mut self, code: u8, at_ns: u64) -> Option<Uncaught> {
        let (error, its_code, printed_ns) = self.suspect.take()?;
        (code == its_code && at_ns - printed_ns <= EXIT_NS_MAX).then_some(error)
    }
}

/// Removes the codes for colours, which runtimes and loggers print at a terminal.
pub(super) fn without_colours(line: &str) -> String {
    let mut parts = line.split("\x1b[");
    let first = parts.next();
    first
        .into_iter()
        .chain(parts.map(|part| {
            part.split_once(|sign: char| sign.is_ascii_alphabetic()).map_or(part, |(_, text)| text)
        }))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const TRACEBACK: &str =
        "Traceback (most recent call last):\n  File \"a.py\", line 1\n    f()\n    ^^^\n";

    fn read(text: &str, code: u8) -> Option<Uncaught> {
        let mut reader = Reader::default();
        text.lines()
            .find_map(|line| reader.printed(&without_colours(line), 0))
            .or_else(|| reader.exited(code, 0))
    }

    #[test]
    fn each_runtime_has_its_message_and_a_caught_error_has_none() {
        let cases = [
            ("thread 'a' panicked at a.rs:1:2:\nwhy", 0, "panics at a.rs:1:2: why"),
            (
                &format!("Exception in thread Thread-1:\n{TRACEBACK}KeyError: 'k'"),
                0,
                "does not catch KeyError: 'k'",
            ),
            (
                &format!("Task exception was never retrieved\nfuture: <Task>\n{TRACEBACK}OSError"),
                0,
                "does not catch OSError",
            ),
            (
                &format!("{TRACEBACK}OSError\n\nDuring it\n\n{TRACEBACK}\x1b[1;35mKeyError\x1b[0m"),
                1,
                "does not catch KeyError",
            ),
            (&format!("ERROR:root:retrying\n{TRACEBACK}OSError"), 0, ""),
            (&format!("ERROR:root:Exception in thread pool\n{TRACEBACK}OSError"), 0, ""),
            (
                &format!("{HANDLER_HEAD}\n{TRACEBACK}GET / 200\nINFO:a:b\nKeyError"),
                0,
                "does not catch KeyError",
            ),
            (&format!("{HANDLER_HEAD}\n{TRACEBACK}BrokenPipeError: 32"), 0, ""),
            (
                "panic: no leader\n\ngoroutine 1 [running]:\n\tmain.go:127 +0x33f",
                2,
                "panics with: no leader",
            ),
            ("12:00 http: panic serving 127.1.1.1:9: no leader", 0, "panics with: no leader"),
            (
                "Exception in thread \"w-1\" java.lang.Error: why\n\tat A.b",
                0,
                "does not catch java.lang.Error: why",
            ),
            ("java.io.IOException: retrying\n\tat A.b", 1, ""),
            (
                "a.js:1\n  throw e;\n  ^\n\nTypeError: why\n    at f\n\nNode.js v20.1.0",
                1,
                "does not catch TypeError: why",
            ),
        ];

        for (text, code, words) in cases {
            assert_eq!(
                read(text, code).map(|error| error.words()).unwrap_or_default(),
                words,
                "{text}"
            );
        }
    }

    #[test]
    fn an_error_of_a_connection_is_no_assertion() {
        let of_rust = |message| {
            read(&format!("thread 'a' panicked at connect.rs:1:2:\n{message}"), 0)
                .unwrap()
                .is_assertion()
        };
        assert_eq!(
            [
                "Os { kind: ConnectionRefused }",
                "locked after its timeout",
                "assertion failed: connected"
            ]
            .map(of_rust),
            [false, true, true]
        );

        let of_go = |message| read(&format!("panic: {message}"), 2).unwrap().is_assertion();
        assert_eq!(
            ["read tcp: i/o timeout", "nats: timeout", "broken: lease timeout is negative"]
                .map(of_go),
            [false, false, true]
        );

        let of_python = |message| read(&format!("{TRACEBACK}{message}"), 1).unwrap().is_assertion();
        assert_eq!(
            ["ConnectionResetError", "ValueError: Assertion", "AssertionError: timeout"]
                .map(of_python),
            [false, false, true]
        );
    }
}
