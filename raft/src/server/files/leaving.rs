//! Folders of servers that ended during a disk operation. The next start in this process waits
//! until they are free.
//!
//! Another process finds such a folder locked, as if the server still ran.
//!
//! Not here: the lock itself (`real`), and the time of its release
//! ([`crate::server::native::disk_thread`]).

use std::path::{Path, PathBuf};
use std::sync::{Condvar, Mutex};
use std::time::Duration;

use crate::server::env::tasks::lock;

/// A start that waits longer reports the folder as locked, because the disk hangs.
const TIMEOUT: Duration = Duration::from_secs(30);

/// The folders of the logs. The list belongs to the process, because the locks do, too.
static FOLDERS: Mutex<Vec<PathBuf>> = Mutex::new(Vec::new());

/// Notified when a folder is free.
static FREED: Condvar = Condvar::new();

/// Marks a folder that is about to be free, as long as this value lives.
#[derive(Debug)]
pub(in crate::server) struct Leaving(PathBuf);

impl Leaving {
    pub(in crate::server) fn new(folder: &Path) -> Self {
        lock(&FOLDERS).push(folder.to_owned());
        Self(folder.to_owned())
    }
}

impl Drop for Leaving {
    fn drop(&mut self) {
        let mut folders = lock(&FOLDERS);
        if let Some(at) = folders.iter().position(|folder| *folder == self.0) {
            folders.swap_remove(at);
        }
        drop(folders);
        FREED.notify_all();
    }
}

/// Waits for a folder that is about to be free. Returns at once for any other folder.
pub(in crate::server) fn wait_for(folder: &Path) {
    let is_leaving = |folders: &mut Vec<PathBuf>| folders.iter().any(|leaving| leaving == folder);
    // After a timeout, the lock shows whether the folder is free.
    drop(FREED.wait_timeout_while(lock(&FOLDERS), TIMEOUT, is_leaving));
}
