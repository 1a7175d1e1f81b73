//! The driver among mocks, on madsim's executor.
//!
//! A run seldom has a rare answer just before a deadline, or a client that reads slowly. A mock
//! does such things all the time.
//!
//! Read next: `env`, then `client` with its mock members in `cluster`, or `servers` with its mock
//! clients in `caller`.

mod caller;
mod client;
mod cluster;
mod echo;
mod env;
mod servers;

use std::sync::{Mutex, MutexGuard};

use madsim::runtime::Runtime;
use squall_checkers::violation::Verdict;

use self::env::MockEnv;

const MS: u64 = 1_000_000;

#[test]
fn the_client_of_the_whole_cluster_keeps_its_promises_among_mock_members() {
    with_keys(100, client::judge);
}

#[test]
fn servers_keep_their_promises_among_mock_clients_and_on_narrow_links() {
    with_keys(40, servers::judge);
}

fn with_keys<F: Future<Output = Verdict> + Send + 'static>(keys: u64, judge: fn(MockEnv) -> F) {
    for key in 0..squall_effort::pick(keys / 8, keys) {
        let runtime = Runtime::with_seed_and_config(key, madsim::Config::default());
        let verdict =
            runtime.block_on(runtime.create_node().build().spawn(judge(MockEnv::new(key))));
        assert_eq!(verdict.expect("nobody aborts it"), Ok(()), "key {key}");
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().expect("no task has panicked")
}
