//! Operator errors with real folders and sockets.
//!
//! Not here: the many cases of who is refused (`engine/identity`).

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use squall_raft::applier::erased::AnyMachine;
use squall_raft::server::Server;
use squall_raft::server::native::Native;
use squall_raft::types::NodeId;
use squall_raft::{Configuration, Node};

use crate::kit::{Setup, addresses, folder, in_time, leads, until};

fn voters(node: &Node<AnyMachine>) -> Option<Vec<NodeId>> {
    node.core().map(|core| core.membership().voters().to_vec())
}

async fn start(me: u64, addresses: &[String], root: &Path) -> Server<AnyMachine, Native> {
    Setup::voter(me, addresses).start(&root.join(me.to_string())).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_server_with_an_emptied_folder_halts_and_names_the_remedy() {
    let (root, addresses) = (folder("emptied"), addresses::<2>());
    let [first, second] = [start(1, &addresses, &root).await, start(2, &addresses, &root).await];
    until("a first commit", || first.look(|node| node.applied().0 > 0)).await;
    in_time("a shutdown", second.shutdown()).await;
    fs::remove_dir_all(root.join("2")).expect("the folder is there");
    let second = start(2, &addresses, &root).await;
    in_time("a halt", second.until_halted()).await;
    let why = second.why_halted().expect("it has halted").to_string();
    assert!(
        why.contains("another folder")
            && why.contains("Change::renewed")
            && !why.contains("initialize"),
        "{why}"
    );
    assert!(first.why_halted().is_none());
}

/// The running member leads, and its settings do not name the new nodes.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_servers_with_the_future_members_take_the_founding_of_the_running_one() {
    let (root, addresses) = (folder("future-members"), addresses::<3>());
    let mut alone = Setup { peers: BTreeMap::new(), ..Setup::voter(1, &addresses) };
    alone.raft.membership = Configuration::of_voters([NodeId(1)]).expect("one voter");
    let first = alone.start(&root.join("1")).await;
    leads(&first, 1).await;
    for server in [start(2, &addresses, &root).await, start(3, &addresses, &root).await] {
        until("the first members of node 1", || server.look(voters) == Some(vec![NodeId(1)])).await;
    }
}
