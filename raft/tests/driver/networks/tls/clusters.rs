//! Clusters under TLS: at work, while it is turned on, and while their certificates change.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use squall_raft::server::names::Names;
use squall_raft::server::network::{
    Denial, Flaw, Identity, MemNetwork, Role, SharedPort, Tcp, TlsMode,
};

use super::{Authority, denial};
use crate::networks::handshakes::a_crowd_keeps_no_client_out;
use crate::networks::one_port::reaches_the_user;
use crate::networks::rights::only_the_operator_operates;
use crate::networks::voters::{Cluster, connect, replicates, write_and_read};

const MEMBERS: [(u64, &str); 3] = [(1, "a"), (2, "b"), (3, "c")];

#[tokio::test]
async fn members_replicate_over_tls_and_tcp_under_any_host_name() {
    let ports: Arc<Mutex<BTreeMap<String, SocketAddr>>> = Arc::default();
    let known = Arc::clone(&ports);
    let look_up = move |name| {
        std::future::ready(
            known.lock().unwrap().get(&name).map(|at| vec![*at]).ok_or(ErrorKind::NotFound.into()),
        )
    };
    let (tcp, authority) = (Tcp::default().with_names(Names::new(look_up)), Authority::new("ours"));
    let (mut cluster, mut nodes) =
        (Cluster::new("tls-tcp", &["host-a", "host-b", "host-c"]), Vec::new());
    cluster.listen = Some("127.0.0.1:0");
    for (id, name) in MEMBERS {
        let node =
            cluster.start(id, authority.tls(&format!("member:{name}")).over(tcp.clone())).await;
        ports.lock().unwrap().insert(format!("host-{name}"), node.address().parse().unwrap());
        nodes.push(node);
    }

    let client = cluster.client(authority.tls("client:shop").over(tcp));
    replicates(&client, &nodes, "short").await;
    replicates(&client, &nodes, &"long".repeat(100_000)).await;
}

#[tokio::test]
async fn the_role_in_the_certificate_decides() {
    let (network, authority) = (MemNetwork::new(), Authority::new("ours"));
    let over = |who: &str| authority.tls(who).over(network.at(who));
    let (cluster, node) = Cluster::single("tls-roles", "member:a", over("member:a")).await;
    write_and_read(&cluster.client(over("client:shop")), "allowed").await;
    let [client, operator] =
        ["client:shop", "operator:ada"].map(|who| connect(over(who), node.address()));
    only_the_operator_operates(&node, &client, &operator).await;
}

#[tokio::test]
async fn tls_is_turned_on_node_by_node() {
    let (network, authority, cluster) =
        (MemNetwork::new(), Authority::new("ours"), Cluster::new("tls-on", &["a", "b", "c"]));
    let mut nodes = Vec::new();
    for (id, name) in MEMBERS {
        nodes.push(cluster.start(id, network.at(name)).await);
    }

    let mut client = cluster.client(network.at("client"));
    replicates(&client, &nodes, "plain").await;
    for mode in [TlsMode::Optional, TlsMode::Required] {
        for (id, name) in MEMBERS {
            nodes.remove(0).shutdown().await;
            nodes.push(
                cluster
                    .start(
                        id,
                        authority
                            .tls(&format!("member:{name}"))
                            .with_mode(mode)
                            .over(network.at(name)),
                    )
                    .await,
            );
            replicates(&client, &nodes, &format!("{name} is {mode:?}")).await;
        }
        client = cluster.client(authority.tls("client:shop").over(network.at("client")));
    }
    assert_eq!(denial(network.at("client"), "a").await, Denial::DemandsTls);
}

#[tokio::test]
async fn the_authority_is_replaced_while_the_cluster_runs() {
    let (network, cluster) = (MemNetwork::new(), Cluster::new("tls-replaced", &["a", "b", "c"]));
    let (old, new) = (Authority::new("old"), Authority::new("new"));
    let all = ["member:a", "member:b", "member:c", "client:shop"].map(|who| (who, old.tls(who)));
    let mut nodes = Vec::new();
    for ((id, name), (_, tls)) in MEMBERS.into_iter().zip(&all) {
        nodes.push(cluster.start(id, tls.over(network.at(name))).await);
    }

    let (client, both) =
        (cluster.client(all[3].1.over(network.at("client"))), old.pem() + &new.pem());
    for (trusted, issuer) in [(&both, &old), (&both, &new), (&new.pem(), &new)] {
        for (at, (who, tls)) in all.iter().enumerate() {
            let issued = issuer.issue(who);
            tls.replace(trusted, issued.certificate, issued.key).unwrap();
            if at == 1 {
                // Half of them have taken the step, and all must shake hands again.
                network.disconnect_all();
                network.connect_all();
                replicates(&client, &nodes, "halfway").await;
            }
        }
    }
    let left_behind = new.trusted_by(&old.issue("client:shop")).over(network.at("client"));
    assert_eq!(denial(left_behind, "a").await, Denial::Ours(Flaw::UnknownAuthority));
}

#[tokio::test]
async fn a_shared_port_below_tls_passes_other_protocols_on_untouched() {
    let (authority, (port, mut others)) = (Authority::new("ours"), SharedPort::new(Tcp::default()));
    let (cluster, node) =
        Cluster::single("tls-over-port", "127.0.0.1:0", authority.tls("member:a").over(port)).await;
    write_and_read(&cluster.client(authority.tls("client:shop").over(Tcp::default())), "encrypted")
        .await;
    for bytes in [&b"GET /"[..], &super::denials::foreign_hello(&authority)] {
        assert_eq!(
            reaches_the_user(Tcp::default(), node.address(), &mut others, bytes).await.identity(),
            None
        );
    }
    assert_eq!(denial(Tcp::default(), node.address()).await, Denial::DemandsTls);
}

#[tokio::test]
async fn a_shared_port_above_tls_passes_other_protocols_on_with_their_identity() {
    let authority = Authority::new("ours");
    let (port, mut others) = SharedPort::new(authority.tls("member:a").over(Tcp::default()));
    let (cluster, node) = Cluster::single("port-over-tls", "127.0.0.1:0", port).await;
    let shop = authority.tls("client:shop").over(Tcp::default());
    write_and_read(&cluster.client(Arc::clone(&shop)), "encrypted").await;
    let accepted = reaches_the_user(shop, node.address(), &mut others, b"GET /").await;
    assert_eq!(accepted.identity(), Some(&Identity::new(Role::Client, "shop")));
}

#[tokio::test]
async fn clients_that_stall_in_the_tls_handshake_keep_nobody_out() {
    let (network, authority) = (MemNetwork::new(), Authority::new("ours"));
    let (server, client) = (
        authority.tls("member:a").over(network.at("a")),
        authority.tls("client:shop").over(network.at("shop")),
    );
    a_crowd_keeps_no_client_out(
        "tls-crowd",
        &network,
        server,
        client,
        &super::denials::foreign_hello(&authority),
    )
    .await;
}
