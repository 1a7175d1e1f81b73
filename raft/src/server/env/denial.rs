//! The causes for which two sides do not trust each other, and how the refused side learns of them.
//!
//! A server refuses with the bytes of a TLS alert, also where there is no TLS. No frame begins like
//! one, so a side that has no TLS compiled in can tell the cause, too.
//!
//! Not here: the log of a server ([`crate::server::network::failures`]).

use std::io;

use thiserror::Error;

/// The header of a TLS record with an alert, and the level *fatal*. The alert's number follows.
const ALERT: [u8; 6] = [0x15, 3, 3, 0, 2, 2];
const ACCESS_DENIED: u8 = 49;

/// The first byte of a TLS handshake.
pub(in crate::server) const TLS_HANDSHAKE: u8 = 0x16;

/// The protocol that Raft's TLS handshakes name (ALPN). A shared port tells them from others by it.
pub(in crate::server) const PROTOCOL: &[u8] = b"squall/1";

/// The reason why a handshake failed, although the other side was reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Error)]
#[non_exhaustive]
pub enum Denial {
    /// The other side refuses the certificate of this side.
    #[error("our certificate {0}")]
    Ours(Flaw),
    /// This side refuses the certificate of the other side.
    #[error("its certificate {0}")]
    Theirs(Flaw),
    /// This side requires TLS. The other side has sent something else.
    #[error("it speaks no TLS, and TLS is required here")]
    SpeaksNoTls,
    /// The other side requires TLS, and this side has none.
    #[error("it demands TLS, and TLS is off here")]
    DemandsTls,
}

/// The reason why a certificate is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Error)]
#[non_exhaustive]
pub enum Flaw {
    /// None was shown.
    #[error("is missing")]
    Missing,
    /// The clock of the side that checks it is outside of its period of validity.
    #[error("has expired, or is not valid yet")]
    Expired,
    /// No trusted CA has signed it.
    #[doc(alias = "UnknownCA")]
    #[error("comes from an unknown CA")]
    UnknownAuthority,
    /// It states no role, or another one than *member* where a member is needed.
    #[error("has the wrong role, or none")]
    WrongRole,
    /// It is malformed, or not meant for this use.
    #[error("is invalid")]
    Invalid,
}

impl Denial {
    /// The answer to a side whose role is wrong.
    pub(in crate::server) const WRONG_ROLE: [u8; 7] = alert(ACCESS_DENIED);

    /// The answer to a side that speaks no TLS: the alert *insufficient security*.
    #[cfg(feature = "tls")]
    pub(in crate::server) const NEEDS_TLS: [u8; 7] = alert(71);

    /// The denial that a server has sent instead of its handshake, if these bytes are one.
    pub(in crate::server) fn in_answer(received: &[u8]) -> Option<Self> {
        let is_alert = received.len() > ALERT.len() && received.starts_with(&ALERT[..2]);
        is_alert.then(|| {
            if received.starts_with(&Self::WRONG_ROLE) {
                Self::Ours(Flaw::WrongRole)
            } else {
                Self::DemandsTls
            }
        })
    }

    /// Returns whether these bytes begin a TLS handshake.
    pub(in crate::server) fn is_tls(received: &[u8]) -> bool {
        received.starts_with(&[TLS_HANDSHAKE, 3])
    }

    /// The denial that has caused an error of a dial or a read, if there is one.
    pub(in crate::server) fn of_error(error: &io::Error) -> Option<Self> {
        let inner = error.get_ref()?;
        #[cfg(feature = "tls")]
        if let Some(error) = inner.downcast_ref() {
            return of_tls(error);
        }
        inner.downcast_ref().copied()
    }
}

/// The denial that an error of rustls stands for, if it is about a certificate.
///
/// A bad signature counts as an unknown CA, because its usual cause is a CA that was made anew
/// under its old name.
#[cfg(feature = "tls")]
pub(in crate::server) fn of_tls(error: &rustls::Error) -> Option<Denial> {
    use rustls::{AlertDescription as Alert, CertificateError as Invalid, Error};
    Some(match error {
        Error::NoCertificatesPresented => Denial::Theirs(Flaw::Missing),
        Error::InvalidCertificate(found) => Denial::Theirs(match found {
            Invalid::Expired
            | Invalid::ExpiredContext { .. }
            | Invalid::NotValidYet
            | Invalid::NotValidYetContext { .. } => Flaw::Expired,
            Invalid::UnknownIssuer | Invalid::BadSignature => Flaw::UnknownAuthority,
            Invalid::ApplicationVerificationFailure => Flaw::WrongRole,
            _ => Flaw::Invalid,
        }),
        Error::AlertReceived(alert) => Denial::Ours(match alert {
            Alert::CertificateRequired => Flaw::Missing,
            Alert::CertificateExpired => Flaw::Expired,
            Alert::UnknownCA | Alert::DecryptError => Flaw::UnknownAuthority,
            Alert::AccessDenied => Flaw::WrongRole,
            Alert::BadCertificate | Alert::UnsupportedCertificate | Alert::CertificateUnknown => {
                Flaw::Invalid
            }
            _ => return None,
        }),
        _ => return None,
    })
}

const fn alert(number: u8) -> [u8; 7] {
    let [a, b, c, d, e, f] = ALERT;
    [a, b, c, d, e, f, number]
}

impl From<Denial> for io::Error {
    fn from(denial: Denial) -> Self {
        Self::new(io::ErrorKind::PermissionDenied, denial)
    }
}
