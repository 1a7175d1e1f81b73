//! The three PEM texts of TLS, and errors that say which of them is wrong.
//!
//! Not here: the meaning of their contents ([`super::credentials`]).

use std::fmt::Display;
use std::fs::File;
use std::io::Read as _;
use std::path::{Path, PathBuf};

use rustls::pki_types::pem::{self, PemObject as _};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use thiserror::Error;

/// The maximum number of bytes of one file. A wrong path may name a device or a database.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// Editors on Windows put this mark in front of a text.
const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

/// The reason why certificates cannot be used. It names the file and the cause.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("TLS {origin}: {cause}")]
pub struct TlsError {
    origin: String,
    cause: String,
}

/// The purpose of a text, and its file if it has one.
#[derive(Clone)]
pub(super) struct Origin(String);

impl Origin {
    pub(super) fn error(&self, cause: impl Display) -> TlsError {
        TlsError { origin: self.0.clone(), cause: cause.to_string() }
    }
}

/// The files of authority, certificate and key.
pub(super) type Paths = [PathBuf; 3];

pub(super) struct Material {
    pub(super) authority: Pem,
    pub(super) certificate: Pem,
    pub(super) key: Pem,
}

impl Material {
    pub(super) fn read([authority, certificate, key]: &Paths) -> Result<Self, TlsError> {
        Ok(Self {
            authority: Pem::read("authority", authority)?,
            certificate: Pem::read("certificate", certificate)?,
            key: Pem::read("key", key)?,
        })
    }

    pub(super) fn texts(&self) -> [&[u8]; 3] {
        [&self.authority, &self.certificate, &self.key].map(Pem::text)
    }

    pub(super) fn given(authority: &[u8], certificate: &[u8], key: &[u8]) -> Self {
        let pem = |purpose: &str, text: &[u8]| Pem {
            origin: Origin(purpose.to_owned()),
            text: text.to_vec(),
        };
        Self {
            authority: pem("authority", authority),
            certificate: pem("certificate", certificate),
            key: pem("key", key),
        }
    }
}

pub(super) struct Pem {
    pub(super) origin: Origin,
    text: Vec<u8>,
}

impl Pem {
    fn read(purpose: &str, path: &Path) -> Result<Self, TlsError> {
        let (origin, mut text) = (Origin(format!("{purpose} {}", path.display())), Vec::new());
        match File::open(path).and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut text))
        {
            Ok(len) if len as u64 <= FILE_BYTES_MAX => Ok(Self { origin, text }),
            Ok(_) => Err(origin
                .error(format!("found more than {FILE_BYTES_MAX} bytes, expected a PEM file"))),
            Err(error) => Err(origin.error(format!("cannot be read: {error}"))),
        }
    }

    /// All certificates in the text. There is at least one.
    pub(super) fn certificates(&self) -> Result<Vec<CertificateDer<'static>>, TlsError> {
        let all: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(self.text()).collect();
        let all = all
            .and_then(|all| if all.is_empty() { Err(pem::Error::NoItemsFound) } else { Ok(all) });
        all.map_err(|error| self.lacks("CERTIFICATE", &error))
    }

    pub(super) fn key(&self) -> Result<PrivateKeyDer<'static>, TlsError> {
        PrivateKeyDer::from_pem_slice(self.text())
            .map_err(|error| self.lacks("PRIVATE KEY", &error))
    }

    fn text(&self) -> &[u8] {
        self.text.strip_prefix(BYTE_ORDER_MARK).unwrap_or(&self.text)
    }

    /// The parser's own errors are not shown, because they may quote a line of a key.
    fn lacks(&self, section: &str, error: &pem::Error) -> TlsError {
        let found = match error {
            pem::Error::NoItemsFound => "no such section",
            pem::Error::MissingSectionEnd { .. } => "a section without its end",
            _ => "a damaged section",
        };
        self.origin
            .error(format!("expected PEM with `BEGIN {section}` and no password, found {found}"))
    }
}
