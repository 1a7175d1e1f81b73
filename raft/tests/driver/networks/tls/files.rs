//! Certificates that are renewed, expire or cannot be used. Each error names the file and the
//! cause, and a running member keeps its old ones.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use rcgen::{ExtendedKeyUsagePurpose, date_time_ymd};
use rustls::pki_types::UnixTime;
use squall_raft::server::network::{Denial, Flaw, MemNetwork, Network, Role, SharedPort, Tls};

use super::{Authority, Issued, denial};
use crate::kit::folder;
use crate::networks::voters::{Cluster, write_and_read};

#[test]
fn name_and_role_come_from_the_certificate_however_an_editor_saved_it() {
    let authority = Authority::new("ours");
    let saved = |text: &str| format!("\u{feff}{}", text.replace('\n', "\r\n"));
    for role in [Role::Member, Role::Operator, Role::Client] {
        let Issued { certificate, key } = authority.issue(&format!("{role}:db-1.example:7"));
        let tls = Tls::from_pem(
            saved(&authority.pem()),
            saved(&certificate),
            saved(&(certificate + &key)),
        )
        .unwrap();
        assert_eq!((tls.role(), tls.name()), (role, "db-1.example:7"));
    }
}

#[test]
fn a_bad_file_is_named_with_the_cause() {
    let (folder, authority) = (folder("tls-files"), Authority::new("ours"));
    let Issued { certificate, key } = authority.issue("member:a");
    let paths = ["authority", "certificate", "key"].map(|name| folder.join(name));
    let no_der = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
    let two_roles =
        authority.issue_with("member:a", |params| params.subject_alt_names.extend_from_within(..));
    for (at, content, cause) in [
        (0, None, "cannot be read"),
        (0, Some(String::new()), "expected PEM with `BEGIN CERTIFICATE`"),
        (0, Some(no_der.to_owned()), "found an invalid certificate"),
        (0, Some("x".repeat(2 << 20)), "found more than 1048576 bytes"),
        (1, Some(key.clone()), "expected PEM with `BEGIN CERTIFICATE`"),
        (1, Some(certificate[..200].to_owned()), "found a section without its end"),
        (1, Some(no_der.replace("AAAA", "A?")), "found a damaged section"),
        (1, Some(no_der.to_owned()), "found an invalid certificate"),
        (
            1,
            Some(authority.pem()),
            "found 0 roles, expected one subject alternative name `URI:squall:ROLE:NAME`",
        ),
        (1, Some(two_roles.certificate), "found 2 roles"),
        (1, Some(authority.issue("admin:a").certificate), "found `squall:admin:a`"),
        (1, Some(authority.issue("member:").certificate), "found `squall:member:`"),
        (2, None, "cannot be read"),
        (2, Some(certificate.clone()), "expected PEM with `BEGIN PRIVATE KEY`"),
        (2, Some(key.replace("PRIVATE", "ENCRYPTED PRIVATE")), "and no password"),
        (2, Some(authority.issue("member:a").key), "found another key, expected that of member a"),
    ] {
        paths
            .iter()
            .zip([&authority.pem(), &certificate, &key])
            .for_each(|(path, content)| fs::write(path, content).unwrap());
        content
            .map_or_else(|| fs::remove_file(&paths[at]), |content| fs::write(&paths[at], content))
            .unwrap();
        let error = Tls::from_files(&paths[0], &paths[1], &paths[2]).unwrap_err().to_string();
        assert!(
            error.contains(&format!("{}: ", paths[at].display())) && error.contains(cause),
            "{error}, expected {cause}"
        );
    }
}

/// Certificates that other members would refuse, and the cause of each.
fn unfit(authority: &Authority) -> [(Issued, &'static str); 4] {
    let for_servers = authority.issue_with("member:a", |params| {
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth]
    });
    [
        (authority.issue_expired("member:a"), "has expired"),
        (Authority::new("other").issue("member:a"), "comes from an unknown CA"),
        (authority.issue("client:a"), "found client a, expected"),
        (for_servers, "client authentication"),
    ]
}

#[tokio::test]
async fn a_server_does_not_start_with_a_certificate_that_members_refuse() {
    let (network, authority) = (MemNetwork::new(), Authority::new("ours"));
    for (case, (issued, cause)) in unfit(&authority).into_iter().enumerate() {
        let cluster = Cluster::new(&format!("tls-start-{case}"), &["a"]);
        let error = cluster
            .try_start(1, authority.trusted_by(&issued).over(network.at("a")))
            .await
            .err()
            .unwrap()
            .to_string();
        assert!(
            error.contains("TLS certificate: ") && error.contains(cause),
            "{error}, expected {cause}"
        );
    }
}

#[tokio::test]
async fn a_reload_takes_good_files_and_keeps_the_old_ones_after_bad_files() {
    let (network, folder, old, new) = (
        MemNetwork::new(),
        folder("tls-reload-files"),
        Authority::new("old"),
        Authority::new("new"),
    );
    let paths = ["authority", "certificate", "key"].map(|name| folder.join(name));
    let save = |authority: &Authority, Issued { certificate, key }| {
        paths
            .iter()
            .zip([authority.pem(), certificate, key])
            .for_each(|(path, content)| fs::write(path, content).unwrap());
    };
    save(&old, old.issue("member:a"));
    let tls = Tls::from_files(&paths[0], &paths[1], &paths[2]).unwrap();
    let (cluster, _node) = Cluster::single("tls-reload", "a", tls.over(network.at("a"))).await;
    let shop = |authority: &Authority| authority.tls("client:shop").over(network.at("shop"));

    let half_written = Issued { key: new.issue("member:a").key, ..new.issue("member:a") };
    let others = [
        (new.issue("member:b"), "found member b, expected member a"),
        (half_written, "found another key"),
    ];
    for (issued, cause) in unfit(&new).into_iter().chain(others) {
        save(&new, issued);
        let error = tls.reload().unwrap_err().to_string();
        assert!(
            error.contains(&folder.display().to_string()) && error.contains(cause),
            "{error}, expected {cause}"
        );
    }
    write_and_read(&cluster.client(shop(&old)), "old").await;

    save(&new, new.issue("member:a"));
    tls.reload().unwrap();
    write_and_read(&cluster.client(shop(&new)), "new").await;
    assert_eq!(denial(shop(&old), "a").await, Denial::Theirs(Flaw::UnknownAuthority));
    assert!(old.tls("member:a").reload().unwrap_err().to_string().contains("not read from a file"));
}

/// Files as Kubernetes mounts a secret: each path leads through one link, which is swapped.
struct Secret(PathBuf, u32);

impl Secret {
    fn mount(name: &str, authority: &Authority, issued: &Issued) -> (Self, Tls) {
        let mut secret = Self(folder(name), 0);
        secret.swap(authority, issued);
        let [authority, certificate, key] =
            ["authority", "certificate", "key"].map(|name| secret.0.join("data").join(name));
        (secret, Tls::from_files(authority, certificate, key).expect("valid files"))
    }

    fn swap(&mut self, authority: &Authority, Issued { certificate, key }: &Issued) {
        self.1 += 1;
        let (next, link) = (self.0.join(self.1.to_string()), self.0.join("link"));
        fs::create_dir(&next).expect("a folder");
        for (name, text) in
            [("authority", &authority.pem()), ("certificate", certificate), ("key", key)]
        {
            fs::write(next.join(name), text).expect("a file");
        }
        symlink(next, &link).and_then(|()| fs::rename(link, self.0.join("data"))).expect("a link");
    }
}

/// Waits until a network names a problem with these words, or none.
async fn until_problem(network: &impl Network, words: Option<&str>) {
    let mut found = None;
    for _ in 0..3_000 {
        found = network.certificate_problem().await.expect("no error");
        if words.map_or(found.is_none(), |words| {
            found.as_ref().is_some_and(|found| found.contains(words))
        }) {
            return;
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    panic!("found {found:?}, expected {words:?}");
}

#[tokio::test]
async fn a_server_and_a_client_pick_up_renewed_files_without_a_call() {
    let (network, old, new) = (MemNetwork::new(), Authority::new("old"), Authority::new("new"));
    let (mut of_server, server) = Secret::mount("tls-renew-server", &old, &old.issue("member:a"));
    let (mut of_client, client) =
        Secret::mount("tls-renew-client", &old, &old.issue("client:shop"));
    let (cluster, _node) = Cluster::single("tls-renew", "a", server.over(network.at("a"))).await;
    of_server.swap(&new, &new.issue("member:a"));
    of_client.swap(&new, &new.issue("client:shop"));
    for tls in [new.tls("client:shop"), client] {
        let network = tls.over(network.at("shop"));
        // On a busy machine, the files may be read too late for the first handshake.
        let dial = async { while network.dial("a").await.is_err() {} };
        tokio::time::timeout(Duration::from_secs(60), dial).await.unwrap();
        write_and_read(&cluster.client(network), "new").await;
    }
}

#[tokio::test]
async fn files_that_cannot_be_used_are_named_and_tried_again() {
    let (network, ours) = (MemNetwork::new(), Authority::new("ours"));
    let (mut secret, tls) = Secret::mount("tls-half-files", &ours, &ours.issue("client:shop"));
    let (cluster, _node) =
        Cluster::single("tls-half", "a", ours.tls("member:a").over(network.at("a"))).await;
    let (shop, Issued { certificate, key }) =
        (tls.over(network.at("shop")), ours.issue("client:shop"));
    let early =
        ours.issue_with("client:shop", |params| params.not_before = date_time_ymd(4000, 1, 1));
    for (issued, words) in [
        (early, "not valid yet"),
        (Issued { certificate, key: key[..60].to_owned() }, "without its end"),
    ] {
        secret.swap(&ours, &issued);
        until_problem(&shop, Some(words)).await;
        write_and_read(&cluster.client(Arc::clone(&shop)), words).await;
    }
    fs::write(secret.0.join("data/key"), key).unwrap();
    until_problem(&shop, None).await;
}

#[tokio::test]
async fn only_the_authority_that_has_signed_is_named_before_its_end() {
    let end =
        date_time_ymd(1970, 1, 1) + Duration::from_secs(UnixTime::now().as_secs() + 60 * 3_600);
    let (old, new) =
        (Authority::with("ours", |params| params.not_after = end), Authority::new("ours"));
    let (_secret, tls) = Secret::mount("tls-authority-ends", &old, &old.issue("member:a"));
    let (network, _others) = SharedPort::new(tls.over(MemNetwork::new().at("a")));
    until_problem(
        &network,
        Some("data/authority: the CA certificate of member a expires within 3 days"),
    )
    .await;
    for (signer, words) in [(&old, Some("the CA certificate")), (&new, None)] {
        let Issued { certificate, key } = signer.issue("member:a");
        tls.replace(old.pem() + &new.pem(), certificate, key).unwrap();
        until_problem(&network, words).await;
    }
}
