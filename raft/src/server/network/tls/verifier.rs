//! Checks of certificates: the role that one states, whether it is a member's, and the cause of a
//! refusal.
//!
//! Not here: signatures and periods of validity, which rustls checks.

use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};

use crate::server::network::{Identity, Role};

const EXPECTED: &str = "expected one subject alternative name `URI:squall:ROLE:NAME`, where ROLE \
                        is member, operator or client";

/// The role and name that a certificate states. Does not check who has signed it.
pub(super) fn identity(certificate: &CertificateDer<'_>) -> Result<Identity, String> {
    let parsed = webpki::EndEntityCert::try_from(certificate);
    let parsed = parsed.map_err(|error| {
        format!("found an invalid certificate ({error}), expected X.509 version 3")
    })?;
    let stated: Vec<&str> =
        parsed.valid_uri_names().filter_map(|uri| uri.strip_prefix("squall:")).collect();
    let [stated] = stated[..] else {
        return Err(format!("found {} roles, {EXPECTED}", stated.len()));
    };
    let named = |role: Role| {
        let name = stated.strip_prefix(&format!("{role}:"))?;
        (!name.is_empty() && name.bytes().all(|byte| byte.is_ascii_graphic()))
            .then(|| Identity::new(role, name))
    };
    let identity = [Role::Member, Role::Operator, Role::Client].into_iter().find_map(named);
    identity.ok_or_else(|| format!("found `squall:{}`, {EXPECTED}", stated.escape_default()))
}

/// The check of the side that was dialled: it must be a member, under any host name.
#[derive(Debug)]
pub(super) struct MembersOnly {
    pub(super) roots: Arc<RootCertStore>,
    pub(super) algorithms: WebPkiSupportedAlgorithms,
}

impl MembersOnly {
    pub(super) fn check(
        &self,
        theirs: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), Error> {
        verify_server_cert_signed_by_trust_anchor(
            &ParsedCertificate::try_from(theirs)?,
            &self.roots,
            chain,
            now,
            self.algorithms.all,
        )?;
        let is_member = identity(theirs).is_ok_and(|identity| identity.role() == Role::Member);
        if is_member {
            Ok(())
        } else {
            Err(CertificateError::ApplicationVerificationFailure.into())
        }
    }
}

impl ServerCertVerifier for MembersOnly {
    fn verify_server_cert(
        &self,
        theirs: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _name: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.check(theirs, intermediates, now).map(|()| ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        theirs: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, theirs, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        theirs: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, theirs, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
