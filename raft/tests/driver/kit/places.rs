//! Folders and addresses that only one test uses.

use std::cell::RefCell;
use std::io;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};

/// A path at which nothing is. It is below the name of the test, so two tests may choose the same
/// `name`.
pub fn unused_path(name: &str) -> PathBuf {
    let path = Path::new(env!("CARGO_TARGET_TMPDIR"))
        .join("driver")
        .join(test_name().replace("::", "/"))
        .join(name);
    if let Err(error) = std::fs::remove_dir_all(&path) {
        assert_eq!(error.kind(), io::ErrorKind::NotFound, "{}: {error}", path.display());
    }
    USED.with_borrow_mut(|used| used.0.push(path.clone()));
    path
}

/// The folders of a test, which are removed when its thread ends. Each log reserves a segment, and
/// all of them take 13 GB. `SQUALL_KEEP=1` leaves them for a look.
struct Used(Vec<PathBuf>);

impl Drop for Used {
    fn drop(&mut self) {
        if std::env::var_os("SQUALL_KEEP").is_none() {
            self.0.iter().for_each(|path| drop(std::fs::remove_dir_all(path)));
        }
    }
}

thread_local! {
    static USED: RefCell<Used> = const { RefCell::new(Used(Vec::new())) };
}

/// An empty folder at an [`unused_path`].
pub fn folder(name: &str) -> PathBuf {
    let path = unused_path(name);
    std::fs::create_dir_all(&path).expect("a folder of tests");
    path
}

/// The full name of the test that runs on this thread.
#[expect(clippy::disallowed_methods, reason = "each test has a thread")]
pub fn test_name() -> String {
    std::thread::current().name().expect("the test's name").to_owned()
}

/// Free addresses. Another program may take one before the test does; `Setup::start` waits for it.
///
/// They are below the ports that the system gives out. Otherwise a server of the same test could
/// get one, and keep it.
pub fn addresses<const N: usize>() -> [String; N] {
    static GIVEN: AtomicU32 = AtomicU32::new(0);
    #[expect(
        clippy::disallowed_methods,
        reason = "two runs of the tests on one machine need different ports"
    )]
    let first = 10_000 + std::process::id() % 60 * 300;
    let mut all = std::iter::repeat_with(|| {
        format!("127.0.0.1:{}", first + GIVEN.fetch_add(1, Ordering::Relaxed))
    })
    .take(1_000);
    std::array::from_fn(|_| {
        all.find(|address| TcpListener::bind(address).is_ok()).expect("a free port")
    })
}
