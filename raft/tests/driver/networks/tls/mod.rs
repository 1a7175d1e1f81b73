//! TLS, with certificates that the tests make.
//!
//! Read next: `clusters` for TLS at work, `denials` for failed handshakes, `files` for bad
//! certificates.

mod clusters;

mod denials;

mod files;

use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair, SanType,
    date_time_ymd,
};
use squall_raft::server::dialling::Trouble;
use squall_raft::server::network::{Denial, Network, Tls};

use crate::kit::eventually;
use crate::networks::voters::connect;

struct Authority(CertifiedIssuer<'static, KeyPair>);

/// A certificate and its key, in PEM.
struct Issued {
    certificate: String,
    key: String,
}

impl Authority {
    fn new(name: &str) -> Self {
        Self::with(name, |_| {})
    }

    fn with(name: &str, change: impl FnOnce(&mut CertificateParams)) -> Self {
        let mut params = CertificateParams::default();
        change(&mut params);
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        Self(
            CertifiedIssuer::self_signed(params, KeyPair::generate().expect("a key"))
                .expect("an authority"),
        )
    }

    fn pem(&self) -> String {
        self.0.pem()
    }

    /// A certificate for `who`, such as `member:a`.
    fn issue(&self, who: &str) -> Issued {
        self.issue_with(who, |_| {})
    }

    fn issue_expired(&self, who: &str) -> Issued {
        self.issue_with(who, |params| params.not_after = date_time_ymd(2001, 1, 1))
    }

    fn issue_with(&self, who: &str, change: impl FnOnce(&mut CertificateParams)) -> Issued {
        let (mut params, key) = (CertificateParams::default(), KeyPair::generate().expect("a key"));
        params
            .subject_alt_names
            .push(SanType::URI(format!("squall:{who}").try_into().expect("ASCII")));
        change(&mut params);
        Issued {
            certificate: params.signed_by(&key, &self.0).expect("a certificate").pem(),
            key: key.serialize_pem(),
        }
    }

    /// Trusts this CA, and shows that certificate.
    fn trusted_by(&self, issued: &Issued) -> Tls {
        Tls::from_pem(self.pem(), &issued.certificate, &issued.key).expect("valid PEM")
    }

    fn tls(&self, who: &str) -> Tls {
        self.trusted_by(&self.issue(who))
    }
}

/// The cause for which a client of member 1 is refused.
async fn denial(network: impl Network, address: &str) -> Denial {
    let client = connect(network, address);
    match eventually("a failed handshake", || client.trouble()).await {
        Trouble::Denied { cause, .. } => cause,
        trouble => panic!("found {trouble:?}, expected a denial"),
    }
}
