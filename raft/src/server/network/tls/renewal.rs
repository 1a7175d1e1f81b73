//! Picks up renewed certificate files.
//!
//! Certificates matter only in handshakes, so the files are read before each one, and no task has
//! to watch them. Their contents are compared, because times and inodes do not show every swap of a
//! link. Files that cannot be used, such as a new certificate beside the old key, are tried again
//! the next time.

use std::sync::Arc;
use std::time::Duration;

use rustls::pki_types::UnixTime;

use super::material::{Material, Paths};
use super::{Tls, TlsError};
use crate::server::env::tasks::lock;

/// The longest wait for the files. A volume that hangs must not stop handshakes.
const TIMEOUT: Duration = Duration::from_millis(50);

/// The time for which a renewal may be half done before that is a problem.
const GRACE_S: u64 = 5;

/// The files, and their contents when they were last taken.
pub(super) struct Watched {
    paths: Paths,
    taken: Material,
}

/// The reason why the present files are not used.
pub(super) struct Refusal {
    error: TlsError,
    since_s: u64,
}

impl Watched {
    /// `None` if a file cannot be read twice, as the pipe of a shell.
    pub(super) fn new(paths: &Paths, taken: Material) -> Option<Self> {
        // The working directory may change later.
        let [authority, certificate, key] = paths
            .each_ref()
            .map(|path| std::path::absolute(path).ok().filter(|path| path.is_file()));
        Some(Self { paths: [authority?, certificate?, key?], taken })
    }

    /// Unchanged files are left alone, so that they do not undo [`Tls::replace`].
    fn take_if_changed(&mut self, tls: &Tls) -> Result<(), TlsError> {
        let found = Material::read(&self.paths)?;
        if found.texts() != self.taken.texts() {
            let new = tls.successor(&found)?;
            new.check_period()?;
            tls.switch(new);
            self.taken = found;
        }
        Ok(())
    }
}

impl Tls {
    /// Takes the files if they have changed. At most one thread reads them at a time.
    pub(super) async fn renew(&self) {
        let Some(watched) = &*self.shared.watched else { return };
        let look = async {
            let (mut watched, tls) = (Arc::clone(watched).lock_owned().await, self.clone());
            tokio::task::spawn_blocking(move || {
                tls.note_refusal(watched.take_if_changed(&tls).err())
            })
            .await
        };
        // A read that ends late serves the next handshake.
        drop(tokio::time::timeout(TIMEOUT, look).await);
    }

    fn note_refusal(&self, error: Option<TlsError>) {
        let mut refusal = lock(&self.shared.refusal);
        if let (None, Some(error)) = (&*refusal, &error) {
            tracing::warn!(target: "squall", "{error}; the previous certificates stay in use");
        }
        let since_s =
            refusal.as_ref().map_or_else(|| UnixTime::now().as_secs(), |refusal| refusal.since_s);
        *refusal = error.map(|error| Refusal { error, since_s });
    }

    /// Names the certificates that soon expire, and files with which a restart would fail.
    pub(super) fn problem(&self) -> Option<String> {
        let now_s = UnixTime::now().as_secs();
        let mut problems = self.credentials().warnings(now_s);
        if let Some(Refusal { error, since_s }) = &*lock(&self.shared.refusal)
            && now_s.abs_diff(*since_s) >= GRACE_S
        {
            problems.push(format!("{error}; the previous certificates stay in use"));
        }
        (!problems.is_empty()).then(|| problems.join("; "))
    }
}
