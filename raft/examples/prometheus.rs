//! Serves the metrics of a member to Prometheus, and logs its changes of the leader.
//!
//! ```sh
//! cargo run -p squall-raft --features metrics --example prometheus -- data/a 127.0.0.1:7001
//! curl 127.0.0.1:7001/metrics
//! ```
//!
//! The metrics share Raft's port here. The exporter's feature `http-listener` gives them a port of
//! their own instead.

use metrics_exporter_prometheus::PrometheusBuilder;
use serde::{Deserialize, Serialize};
use squall_raft::server::network::{SharedPort, Tcp};
use squall_raft::{Applying, Machine, Raft};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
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
    // The recorder must be installed before the member starts.
    let metrics = PrometheusBuilder::new().install_recorder()?;
    let (network, mut scrapes) = SharedPort::new(Tcp::default());
    tokio::spawn(async move {
        while let Some(mut scrape) = scrapes.accept().await {
            let text = metrics.render();
            tokio::spawn(async move {
                // Each request gets the same answer, whatever its path.
                let _request_bytes = scrape.read(&mut [0; 4096]).await?;
                let head = format!(
                    "HTTP/1.0 200 OK\r\n\
                     Content-Type: text/plain; version=0.0.4\r\n\
                     Content-Length: {}\r\n\r\n",
                    text.len()
                );
                scrape.write_all((head + &text).as_bytes()).await
            });
        }
    });
    let raft = Raft::<Counter>::builder(folder)
        .network(network)
        .listen(address)
        .join(members)
        .start()
        .await?;
    raft.apply(1).await?;
    let mut leadership = raft.leadership();
    let mut terminate = signal(SignalKind::terminate())?;
    loop {
        tokio::select! {
            biased;
            _ = terminate.recv() => return Ok(raft.shutdown().await?),
            now = leadership.next() => match now {
                Some(now) => println!("term {}: leader {:?}", now.term, now.leader),
                None => return Err(raft.ended().await.into()),
            },
        }
    }
}
