//! Mutual TLS 1.3 over any network, by rustls.
//!
//! Each side shows a certificate of a trusted CA that states its role. The side that dials accepts
//! only members. It does not compare host names, because members may move, and Raft's own handshake
//! checks which member has answered.
//!
//! Read next: `material` for the files, `credentials` for their checks, `renewal` for new files,
//! `layer` for the handshakes.

mod material;

mod credentials;

mod verifier;

mod expiry;

mod renewal;

mod layer;

use std::fmt;
use std::panic::AssertUnwindSafe;
use std::path::Path;
use std::sync::{Arc, Mutex};

use self::credentials::Credentials;
use self::layer::Layer;
pub use self::material::TlsError;
use self::material::{Material, Paths};
use self::renewal::{Refusal, Watched};
use super::{Identity, Network, Role};
use crate::server::env::tasks::lock;

/// The treatment of members and clients that have no TLS.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum TlsMode {
    /// They are refused.
    #[default]
    Required,
    /// They are accepted with every right, and dialled without TLS. This protects nothing. It is
    /// the first step to turn TLS on in a running cluster.
    Optional,
}

/// The certificate and key of a member, an operator or a client, and the CAs that it trusts.
///
/// The certificate states role and name in one subject alternative name: `URI:squall:member:NAME`,
/// `URI:squall:operator:NAME` or `URI:squall:client:NAME`. Clones share their certificates, so
/// [`Self::reload`] on one of them has effect on all.
#[derive(Clone)]
pub struct Tls {
    shared: Arc<Shared>,
    mode: TlsMode,
}

struct Shared {
    identity: Identity,
    paths: Option<Paths>,
    credentials: Mutex<Arc<Credentials>>,
    /// The files to watch. They change by one assignment, so a panic leaves them consistent.
    watched: AssertUnwindSafe<Option<Arc<tokio::sync::Mutex<Watched>>>>,
    refusal: Mutex<Option<Refusal>>,
}

impl Tls {
    /// Reads three PEM files. `authority` may hold several certificates. `certificate` may continue
    /// with intermediate ones.
    ///
    /// Renewed files are picked up before the next handshake. Until all three fit together, the
    /// previous ones stay in use.
    ///
    /// # Errors
    /// If a file cannot be read or has the wrong content, the key is that of another certificate,
    /// or the certificate states no role.
    pub fn from_files(
        authority: impl AsRef<Path>,
        certificate: impl AsRef<Path>,
        key: impl AsRef<Path>,
    ) -> Result<Self, TlsError> {
        let paths = [authority.as_ref(), certificate.as_ref(), key.as_ref()].map(Path::to_owned);
        Self::new(Material::read(&paths)?, Some(paths))
    }

    /// Like [`Self::from_files`], with the contents of the files.
    ///
    /// # Errors
    /// See [`Self::from_files`].
    pub fn from_pem(
        authority: impl AsRef<[u8]>,
        certificate: impl AsRef<[u8]>,
        key: impl AsRef<[u8]>,
    ) -> Result<Self, TlsError> {
        Self::new(Material::given(authority.as_ref(), certificate.as_ref(), key.as_ref()), None)
    }

    fn new(material: Material, paths: Option<Paths>) -> Result<Self, TlsError> {
        let credentials = Credentials::new(&material)?;
        let watched = paths.as_ref().and_then(|paths| Watched::new(paths, material));
        let shared = Shared {
            identity: credentials.identity.clone(),
            paths,
            credentials: Mutex::new(Arc::new(credentials)),
            watched: AssertUnwindSafe(watched.map(|watched| Arc::new(watched.into()))),
            refusal: Mutex::default(),
        };
        Ok(Self { shared: Arc::new(shared), mode: TlsMode::default() })
    }

    /// The same certificates with another mode, for networks that are made afterwards.
    #[must_use]
    pub fn with_mode(self, mode: TlsMode) -> Self {
        Self { mode, ..self }
    }

    /// Its mode.
    #[must_use]
    pub const fn mode(&self) -> TlsMode {
        self.mode
    }

    /// The name in the certificate.
    #[must_use]
    pub fn name(&self) -> &str {
        self.shared.identity.name()
    }

    /// The role in the certificate.
    #[must_use]
    pub fn role(&self) -> Role {
        self.shared.identity.role()
    }

    /// This network with TLS on every connection. Listening fails unless other members would accept
    /// the certificate.
    #[must_use]
    pub fn over(&self, network: impl Network) -> Arc<dyn Network> {
        Arc::new(Layer { tls: self.clone(), below: Box::new(network) })
    }

    /// Reads the files now, and tells whether they can be used. Handshakes pick them up without
    /// this call, too. Open connections stay.
    ///
    /// # Errors
    /// As [`Self::replace`], and if there are no files because the certificates were given as
    /// bytes.
    pub fn reload(&self) -> Result<(), TlsError> {
        let no_files = || {
            self.credentials().error("it was not read from a file, so only `replace` can change it")
        };
        self.successor(&Material::read(self.shared.paths.as_ref().ok_or_else(no_files)?)?)
            .map(|new| self.switch(new))
    }

    /// Uses these PEM contents for all later handshakes. Open connections stay.
    ///
    /// # Errors
    /// As [`Self::from_files`]; if role or name would change; or if other members would refuse this
    /// member. The old certificates then stay in use.
    pub fn replace(
        &self,
        authority: impl AsRef<[u8]>,
        certificate: impl AsRef<[u8]>,
        key: impl AsRef<[u8]>,
    ) -> Result<(), TlsError> {
        self.successor(&Material::given(authority.as_ref(), certificate.as_ref(), key.as_ref()))
            .map(|new| self.switch(new))
    }

    /// Credentials that may replace the present ones.
    fn successor(&self, material: &Material) -> Result<Credentials, TlsError> {
        let (new, identity) = (Credentials::new(material)?, &self.shared.identity);
        if new.identity != *identity {
            return Err(new.error(format!("found {}, expected {identity} as before", new.identity)));
        }
        if identity.role() == Role::Member {
            new.check_member()?;
        }
        Ok(new)
    }

    fn switch(&self, new: Credentials) {
        *lock(&self.shared.credentials) = Arc::new(new);
        tracing::info!(
            target: "squall", "the certificates of {} are replaced", self.shared.identity
        );
    }

    fn credentials(&self) -> Arc<Credentials> {
        Arc::clone(&lock(&self.shared.credentials))
    }
}

impl fmt::Debug for Tls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Tls")
            .field("identity", &self.shared.identity)
            .field("mode", &self.mode)
            .finish_non_exhaustive()
    }
}
