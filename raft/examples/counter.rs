//! A replicated counter. Each start adds one.
//!
//! ```sh
//! cargo run -p squall-raft --features server --example counter -- data/a 127.0.0.1:7001
//! cargo run -p squall-raft --features server --example counter -- data/b 127.0.0.1:7002 127.0.0.1:7001
//! ```

use serde::{Deserialize, Serialize};
use squall_raft::{Applying, Machine, Raft};
use tokio::signal::unix::{SignalKind, signal};

#[derive(Default, Serialize, Deserialize)]
struct Counter(u64);

impl Machine for Counter {
    type Command = u64;
    type Answer = u64;
    fn apply(&mut self, add: u64, _: &Applying) -> u64 {
        self.0 = self.0.wrapping_add(add);
        self.0
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let [folder, address, members @ ..] = &args[..] else {
        return Err("usage: FOLDER ADDRESS [MEMBER]...".into());
    };
    let raft = Raft::<Counter>::builder(folder).listen(address).join(members).start().await?;
    let done = raft.apply(1).await?; // at any member, exactly once
    println!(
        "{} at entry {}, now {}",
        done.answer,
        done.index,
        raft.read(|counter| counter.0).await?
    );
    let mut terminate = signal(SignalKind::terminate())?; // from systemd or Kubernetes
    tokio::select! { biased; _ = terminate.recv() => {}, _ = tokio::signal::ctrl_c() => {} }
    Ok(raft.shutdown().await?) // a leader transfers leadership first
}
