//! Drills of the driver among mocks. Each runs on an executor of its own, and none is a part of the trace.
//!
//! A run seldom has a rare answer just before a deadline, or a client that reads slowly. A mock does such things all the time.
//!
//! Read next: `env`, then `client` with its mock members in `cluster`, or `servers` with its mock clients in `caller`.

mod env;

mod cluster;

mod client;

mod echo;

mod caller;

mod servers;

use madsim::runtime::Runtime;
use madsim::time::sleep;
use squall_checkers::violation::Verdict;

use self::env::MockEnv;
use super::BURIAL;

const MS: u64 = 1_000_000;

/// Lets the client of the whole cluster meet mock members.
pub(super) fn judge_client(key: u64) -> Verdict {
    hold(key, client::drill)
}

/// Lets servers meet mock clients and narrow links.
pub(super) fn judge_servers(key: u64) -> Verdict {
    hold(key, servers::drill)
}

fn hold<F: Future<Output = Verdict> + Send + 'static>(key: u64, drill: fn(MockEnv) -> F) -> Verdict {
    let runtime = Runtime::with_seed_and_config(key, madsim::Config::default());
    let machine = runtime.create_node().build();
    let verdict = runtime.block_on(machine.spawn(drill(MockEnv::new(key))));
    // Tasks that are pending when the runtime is dropped are never freed.
    runtime.handle().kill(machine.id());
    runtime.block_on(async { sleep(BURIAL).await });
    verdict.expect("nobody aborts it")
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_client_passes_with_many_keys() {
        for key in 0..20 {
            assert_eq!(super::judge_client(key), Ok(()), "key {key}");
        }
    }

    #[test]
    fn the_servers_pass_with_many_keys() {
        for key in 0..20 {
            assert_eq!(super::judge_servers(key), Ok(()), "key {key}");
        }
    }
}
