//! Handshakes with the wrong certificate or without TLS. The side that dials learns the cause, and
//! the server logs it.

use std::sync::Arc;
use std::time::Duration;

use rcgen::ExtendedKeyUsagePurpose;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, ClientConnection, RootCertStore};
use squall_raft::server::dialling::Trouble;
use squall_raft::server::network::{
    Accept, Connection, Denial, Flaw, MemNetwork, Network, Operation, Tcp, Tls, TlsMode, Tunnel,
};
use tokio::io::AsyncReadExt as _;
use tokio_rustls::TlsConnector;

use super::{Authority, Issued, denial};
use crate::kit::{Log, until};
use crate::networks::voters::{Cluster, write_and_read};

/// The settings of a TLS client that is not ours.
fn foreign(authority: &Authority, issued: Option<&Issued>) -> Arc<ClientConfig> {
    let mut roots = RootCertStore::empty();
    roots.add(authority.0.der().clone()).expect("an authority");
    #[expect(deprecated, reason = "ring is the only provider here")]
    let provider = Arc::new(rustls::crypto::ring::default_provider());

    let builder = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .expect("TLS 1.3");
    let builder = builder.with_root_certificates(roots);
    let Some(Issued { certificate, key }) = issued else {
        return Arc::new(builder.with_no_client_auth());
    };

    let certificate = CertificateDer::from_pem_slice(certificate.as_bytes()).expect("PEM");
    Arc::new(
        builder
            .with_client_auth_cert(
                vec![certificate],
                PrivateKeyDer::from_pem_slice(key.as_bytes()).expect("PEM"),
            )
            .expect("a key"),
    )
}

/// The first message of such a client.
pub(super) fn foreign_hello(authority: &Authority) -> Vec<u8> {
    let (mut bytes, name) = (Vec::new(), "a.test".try_into().expect("a name"));
    ClientConnection::new(foreign(authority, None), name)
        .expect("a client")
        .write_tls(&mut bytes)
        .expect("room");
    bytes
}

/// Dials with such a client. `Tls` itself cannot be made without a certificate that states a role.
fn dialling(config: Arc<ClientConfig>) -> Tunnel {
    Tunnel::new(move |address| {
        let connector = TlsConnector::from(Arc::clone(&config));
        async move {
            Ok(Connection::new(
                connector
                    .connect(
                        "a.test".try_into().expect("a name"),
                        Tcp::default().dial(&address).await?,
                    )
                    .await?,
            ))
        }
    })
}

/// Listens with any certificate, like a member whose certificate has expired since its start.
struct Unchecked {
    plain: Arc<dyn Network>,
    tls: Arc<dyn Network>,
}

impl Unchecked {
    fn new(tls: &Tls, plain: Arc<dyn Network>) -> Self {
        Self { tls: tls.over(Arc::clone(&plain)), plain }
    }
}

impl Network for Unchecked {
    fn listen<'a>(&'a self, address: &'a str) -> Operation<'a, Box<dyn Accept>> {
        self.plain.listen(address)
    }

    fn dial<'a>(&'a self, address: &'a str) -> Operation<'a, Connection> {
        self.tls.dial(address)
    }

    fn admit(&self, accepted: Connection) -> Operation<'_, Option<Connection>> {
        self.tls.admit(accepted)
    }
}

#[tokio::test]
async fn a_refused_client_learns_the_cause_and_the_server_logs_it_once() {
    let (log, ours) = (Log::listen(), Authority::new("ours"));
    let named = ours.issue_with("member:a", |params| {
        params.subject_alt_names.push(rcgen::SanType::DnsName("a.test".try_into().unwrap()))
    });
    let (cluster, node) =
        Cluster::single("tls-refused", "127.0.0.1:0", ours.trusted_by(&named).over(Tcp::default()))
            .await;
    let showing = |issued: Issued| ours.trusted_by(&issued).over(Tcp::default());
    let for_servers = ours.issue_with("client:shop", |params| {
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth]
    });
    let cases: [(Arc<dyn Network>, Flaw); 6] = [
        (showing(ours.issue_expired("client:shop")), Flaw::Expired),
        (showing(Authority::new("other").issue("client:shop")), Flaw::UnknownAuthority),
        (showing(Authority::new("ours").issue("client:shop")), Flaw::UnknownAuthority),
        (showing(for_servers), Flaw::Invalid),
        (Arc::new(dialling(foreign(&ours, None))), Flaw::Missing),
        (Arc::new(dialling(foreign(&ours, Some(&ours.issue("guest:eve"))))), Flaw::WrongRole),
    ];
    for (network, flaw) in cases {
        assert_eq!(denial(network, node.address()).await, Denial::Ours(flaw));
        log.until(&[&format!("failed: its certificate {flaw}")]).await;
    }
    for _ in 0..5 {
        assert_eq!(denial(Tcp::default(), node.address()).await, Denial::DemandsTls);
    }
    log.until(&["failed: it speaks no TLS"]).await;
    assert_eq!((log.count(&["the handshake of 127.0.0.1:"]), node.stats().sessions), (6, 0));

    let plain = cluster.client(Tcp::default());
    until("a failed handshake", || {
        plain.troubles().values().any(|trouble| trouble.to_string().contains("TLS"))
    })
    .await;
    let failure =
        plain.within(Duration::from_millis(1)).command("any").await.unwrap_err().to_string();
    assert!(failure.contains("no effect") && failure.contains("it demands TLS"), "{failure}");
    write_and_read(&cluster.client(showing(ours.issue("client:shop"))), "undisturbed").await;
}

#[tokio::test]
async fn a_client_talks_only_to_a_valid_member_in_either_mode() {
    let ours = Authority::new("ours");
    for (issued, flaw) in [
        (ours.issue_expired("member:a"), Flaw::Expired),
        (Authority::new("other").issue("member:a"), Flaw::UnknownAuthority),
        (ours.issue("operator:ada"), Flaw::WrongRole),
    ] {
        let network = MemNetwork::new();
        let server =
            Unchecked::new(&ours.trusted_by(&issued).with_mode(TlsMode::Optional), network.at("a"));
        let (_cluster, node) = Cluster::single(&format!("tls-server-{flaw:?}"), "a", server).await;
        for mode in [TlsMode::Required, TlsMode::Optional] {
            let client = ours.tls("client:shop").with_mode(mode).over(network.at("shop"));
            assert_eq!(denial(client, "a").await, Denial::Theirs(flaw));
        }
        assert_eq!(node.stats().sessions, 0);
    }
}

#[tokio::test]
async fn a_client_goes_without_tls_only_if_it_is_optional() {
    let (cluster, node) = Cluster::single("tls-absent", "127.0.0.1:0", Tcp::default()).await;
    let tls = Authority::new("ours").tls("client:shop");
    assert_eq!(denial(tls.over(Tcp::default()), node.address()).await, Denial::SpeaksNoTls);
    write_and_read(&cluster.client(tls.with_mode(TlsMode::Optional).over(Tcp::default())), "plain")
        .await;
}

#[tokio::test]
async fn a_node_without_a_valid_certificate_of_a_member_is_no_peer_and_logs_why() {
    let (log, ours) = (Log::listen(), Authority::new("ours"));
    for (case, (issued, cause)) in [
        (Some(ours.issue("operator:ada")), Denial::Ours(Flaw::WrongRole)),
        (Some(ours.issue_expired("member:b")), Denial::Ours(Flaw::Expired)),
        (Some(Authority::new("other").issue("member:b")), Denial::Ours(Flaw::UnknownAuthority)),
        (None, Denial::DemandsTls),
    ]
    .into_iter()
    .enumerate()
    {
        let (network, cluster) =
            (MemNetwork::new(), Cluster::new(&format!("tls-peer-{case}"), &["a", "b"]));
        let b: Arc<dyn Network> = match issued {
            Some(issued) => Arc::new(Unchecked::new(&ours.trusted_by(&issued), network.at("b"))),
            None => network.at("b"),
        };
        // The other member is down at first, and the cause must be logged nevertheless.
        let b = cluster.start(2, b).await;
        until("an outage", || b.stats().dial_failures > 3).await;
        let a = cluster.start(1, ours.tls("member:a").over(network.at("a"))).await;
        log.until(&[&format!("node 1 cannot be reached: the handshake with a failed: {cause}")])
            .await;
        until("a dial in the other direction", || a.stats().dial_failures > 0).await;
        assert_eq!([a.stats().connections, b.stats().connections], [0, 0]);
    }
}

#[tokio::test]
async fn a_call_outlasts_a_proxy_that_hangs_up_while_its_member_restarts() {
    let (network, ours, cluster) =
        (MemNetwork::new(), Authority::new("ours"), Cluster::new("tls-proxy", &["a"]));
    let mut proxy = network.at("a").listen("a").await.unwrap();
    let client = cluster.client(ours.tls("client:shop").over(network.at("shop")));
    let restart = async {
        for _ in 0..8 {
            drop(proxy.accept().await.unwrap().read_u8().await);
        }
        let troubles = client.troubles();
        assert!(
            troubles.values().all(|trouble| !matches!(trouble, Trouble::Denied { .. })),
            "{troubles:?}"
        );
        drop(proxy);
        cluster.start(1, ours.tls("member:a").over(network.at("a"))).await
    };
    tokio::join!(write_and_read(&client, "patient"), restart);
}
