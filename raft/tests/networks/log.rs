//! The log lines of one test, whose runtime must have one thread.

use std::io;
use std::sync::{Mutex, Once};

use crate::setup::until;

/// The lines of all tests, because `tracing` may ignore a subscriber that only one thread has.
static LINES: Mutex<Vec<u8>> = Mutex::new(Vec::new());

struct Lines;

impl io::Write for Lines {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        LINES.lock().expect("nobody panicked").write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

pub struct Log {
    thread: String,
}

impl Log {
    #[expect(clippy::disallowed_methods, reason = "each test has a thread")]
    pub fn listen() -> Self {
        static ONCE: Once = Once::new();
        ONCE.call_once(|| tracing_subscriber::fmt().with_ansi(false).with_thread_names(true).with_writer(|| Lines).init());
        Self { thread: std::thread::current().name().expect("the test's name").to_owned() }
    }

    pub fn count(&self, text: &str) -> usize {
        let lines = LINES.lock().expect("nobody panicked");
        String::from_utf8_lossy(&lines).lines().filter(|line| line.contains(&self.thread) && line.contains(text)).count()
    }

    pub async fn until(&self, text: &str) {
        until(&format!("a line with {text:?}"), || self.count(text) > 0).await;
    }
}
