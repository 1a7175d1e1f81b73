//! The log lines of one test, whose runtime must have one thread.

use std::cell::RefCell;
use std::io;
use std::sync::Once;

use super::until;

thread_local! {
    /// The lines of this thread. The subscriber is global, because `tracing` may ignore one that
    /// only one thread has.
    static LINES: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

pub struct Log(());

impl Log {
    pub fn listen() -> Self {
        static ONCE: Once = Once::new();
        ONCE.call_once(|| {
            tracing_subscriber::fmt().with_ansi(false).with_writer(|| Self(())).init()
        });
        Self(())
    }

    /// The number of lines that have all these words.
    pub fn count(&self, words: &[&str]) -> usize {
        let has_all = |line: &&str| words.iter().all(|word| line.contains(word));
        LINES.with_borrow(|lines| String::from_utf8_lossy(lines).lines().filter(has_all).count())
    }

    pub async fn until(&self, words: &[&str]) {
        until(&format!("a line with {words:?}"), || self.count(words) > 0).await;
    }
}

impl io::Write for Log {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        // A thread may still log while it ends.
        LINES.try_with(|lines| lines.borrow_mut().write(bytes)).unwrap_or(Ok(bytes.len()))
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
