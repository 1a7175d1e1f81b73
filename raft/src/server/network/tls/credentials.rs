//! The settings of rustls for one certificate, its key and the trusted CAs.
//!
//! Sessions are never resumed, so each handshake checks the certificates against the present time
//! and CAs.
//!
//! Not here: the checks of a certificate ([`super::verifier`]).

use std::fmt::Display;
use std::sync::Arc;

use rustls::client::Resumption;
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::version::TLS13;
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use webpki::{EndEntityCert, KeyUsage, anchor_from_trusted_cert};

use super::expiry::Period;
use super::material::{Material, Origin, TlsError};
use super::verifier::{self, MembersOnly};
use crate::server::env::denial::{self, PROTOCOL};
use crate::server::network::{Denial, Flaw, Identity, Role};

pub(super) struct Credentials {
    pub(super) identity: Identity,
    pub(super) accepting: Arc<ServerConfig>,
    pub(super) dialling: Arc<ClientConfig>,
    /// Our certificate, and then the intermediate ones.
    chain: Vec<CertificateDer<'static>>,
    origin: Origin,
    /// The trusted CA that vouches for our certificate, and its file.
    authority: (Option<Period>, Origin),
    of_dialled: Arc<MembersOnly>,
    of_accepted: Arc<dyn ClientCertVerifier>,
}

impl Credentials {
    pub(super) fn new(
        Material { authority, certificate, key }: &Material,
    ) -> Result<Self, TlsError> {
        #[expect(
            deprecated,
            reason = "ring lacks post-quantum algorithms, but it is a small build beside aws-lc"
        )]
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let mut roots = RootCertStore::empty();
        for root in authority.certificates()? {
            roots.add(root).map_err(|error| {
                authority.origin.error(format!("found an invalid certificate ({error})"))
            })?;
        }
        let roots = Arc::new(roots);
        let of_accepted =
            WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), Arc::clone(&provider))
                .build();
        let of_accepted = of_accepted.map_err(|error| authority.origin.error(error))?;
        let of_dialled =
            Arc::new(MembersOnly { roots, algorithms: provider.signature_verification_algorithms });

        let (chain, origin) = (certificate.certificates()?, certificate.origin.clone());
        let identity = verifier::identity(&chain[0]).map_err(|cause| origin.error(cause))?;
        let signer =
            CertifiedKey::from_der(chain.clone(), key.key()?, &provider).map_err(|error| {
                match error {
                    rustls::Error::InconsistentKeys(_) => {
                        key.origin.error(format!("found another key, expected that of {identity}"))
                    }
                    error => key.origin.error(error),
                }
            })?;
        let signer = Arc::new(SingleCertAndKey::from(signer));

        let accepting = ServerConfig::builder_with_provider(Arc::clone(&provider))
            .with_protocol_versions(&[&TLS13]);
        let accepting = accepting
            .map_err(|error| origin.error(error))?
            .with_client_cert_verifier(Arc::clone(&of_accepted));
        let mut accepting = accepting.with_cert_resolver(Arc::clone(&signer) as _);
        accepting.session_storage = Arc::new(NoServerSessionStorage {});
        accepting.send_tls13_tickets = 0;

        let dialling =
            ClientConfig::builder_with_provider(provider).with_protocol_versions(&[&TLS13]);
        let dialling = dialling.map_err(|error| origin.error(error))?.dangerous();
        let mut dialling = dialling
            .with_custom_certificate_verifier(Arc::clone(&of_dialled) as _)
            .with_client_cert_resolver(signer);
        dialling.resumption = Resumption::disabled();
        dialling.enable_sni = false;
        dialling.alpn_protocols = vec![PROTOCOL.to_vec()];

        Ok(Self {
            identity,
            authority: (
                period_of_signer(&authority.certificates()?, &chain, of_dialled.algorithms),
                authority.origin.clone(),
            ),
            accepting: Arc::new(accepting),
            dialling: Arc::new(dialling),
            chain,
            origin,
            of_dialled,
            of_accepted,
        })
    }

    /// Checks that members with the same CAs accept our certificate now, whichever side dials.
    pub(super) fn check_member(&self) -> Result<(), TlsError> {
        if self.identity.role() != Role::Member {
            return Err(self
                .error(format!("found {}, expected the role member for a server", self.identity)));
        }
        let (ours, intermediates, now) = (&self.chain[0], &self.chain[1..], UnixTime::now());
        let checked = self.of_dialled.check(ours, intermediates, now);
        let checked = checked
            .and_then(|()| self.of_accepted.verify_client_cert(ours, intermediates, now).map(drop));
        checked.map_err(|error| match denial::of_tls(&error) {
            Some(Denial::Theirs(flaw)) => self.error(format!("it {flaw} ({error})")),
            _ => self.error(error),
        })
    }

    /// Checks that our certificate is valid now.
    pub(super) fn check_period(&self) -> Result<(), TlsError> {
        let is_valid =
            |period: Period| (period.first_s..=period.last_s).contains(&UnixTime::now().as_secs());
        if Period::of(&self.chain[0]).is_none_or(is_valid) {
            Ok(())
        } else {
            Err(self.error(format!("it {}", Flaw::Expired)))
        }
    }

    /// A line for each certificate that soon expires, from ours up to its CA.
    pub(super) fn warnings(&self, now_s: u64) -> Vec<String> {
        let ours = [("the certificate", Period::of(&self.chain[0]), &self.origin)];
        let intermediates = self.chain[1..]
            .iter()
            .map(|one| ("an intermediate certificate", Period::of(one), &self.origin));
        let all = ours.into_iter().chain(intermediates).chain([(
            "the CA certificate",
            self.authority.0,
            &self.authority.1,
        )]);
        all.filter_map(|(which, period, origin)| {
            Some(
                origin
                    .error(format!(
                        "{which} of {} {}, so renew it",
                        self.identity,
                        period?.warning(now_s)?
                    ))
                    .to_string(),
            )
        })
        .collect()
    }

    /// An error about our certificate.
    pub(super) fn error(&self, cause: impl Display) -> TlsError {
        self.origin.error(cause)
    }
}

/// The period of the CA that vouches longest for a chain. The others may be left from a rotation,
/// and their end does no harm.
fn period_of_signer(
    cas: &[CertificateDer<'_>],
    chain: &[CertificateDer<'_>],
    algorithms: WebPkiSupportedAlgorithms,
) -> Option<Period> {
    let (ours, now) = (EndEntityCert::try_from(&chain[0]).ok()?, UnixTime::now());
    let has_signed = |authority: &&CertificateDer<'_>| {
        anchor_from_trusted_cert(authority).is_ok_and(|anchor| {
            ours.verify_for_usage(
                algorithms.all,
                &[anchor],
                &chain[1..],
                now,
                KeyUsage::client_auth(),
                None,
                None,
            )
            .is_ok()
        })
    };
    cas.iter().filter(has_signed).filter_map(Period::of).max_by_key(|period| period.last_s)
}
