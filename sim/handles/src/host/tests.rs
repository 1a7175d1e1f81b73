//! The cases that runs rarely meet, or in which they would hide a mistake: a full window, a leak, a
//! broken contract.

use std::cell::RefCell;
use std::io::{self, ErrorKind};
use std::rc::Rc;

use squall_raft::server::env::{Env as _, Listener as _};
use squall_raft::server::stores::{check_log_store, check_snapshot_store};
use squall_raft::types::BootNumber;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::*;

const SERVER: &str = "10.0.0.1:7000";

/// A client on machine 0 and a server on machine 1. Their link loses, doubles and reorders packets.
struct Pair {
    machines: [Runtime; 2],
    packets: Vec<Packet>,
    now_ns: u64,
}

fn boot(machine: u64, entropy: u64, directory: &Directory) -> Runtime {
    Runtime::new(
        NodeId(machine),
        Boot { now: LocalTime(0), entropy, number: BootNumber(1) },
        directory.clone(),
    )
}

impl Pair {
    /// The server echoes one connection, after a pause.
    fn new(seed: u64) -> Self {
        let directory = Directory::default();
        directory.bind(SERVER, NodeId(1));
        let mut machines = [0, 1].map(|machine| boot(machine, seed + machine, &directory));
        let env = machines[1].env();
        machines[1].spawn_local(async move {
            let stream = env.listen(SERVER).await.unwrap().accept().await.unwrap();
            let (mut from, mut to) = tokio::io::split(stream);
            env.sleep(5_000 * MS).await;
            drop(tokio::io::copy(&mut from, &mut to).await);
            drop(to.shutdown().await);
            std::future::pending::<()>().await;
        });
        Self { machines, packets: Vec::new(), now_ns: 0 }
    }

    /// Runs both machines until the client's task has ended.
    fn client<T: 'static>(
        &mut self,
        task: impl AsyncFnOnce(Sim) -> io::Result<T> + 'static,
    ) -> Result<T, ErrorKind> {
        let (result, env) = (Rc::new(RefCell::new(None)), self.machines[0].env());
        let place = Rc::clone(&result);
        self.machines[0].spawn_local(async move { drop(place.replace(Some(task(env).await))) });
        loop {
            for machine in &mut self.machines {
                machine.run(LocalTime(self.now_ns), &mut |out| {
                    let Out::Send { packet, .. } = out else { unreachable!("the tasks only send") };
                    self.packets.push(packet);
                });
            }
            match result.take() {
                Some(result) => return result.map_err(|error| error.kind()),
                None => self.step(),
            }
        }
    }

    fn step(&mut self) {
        if self.packets.is_empty() {
            self.now_ns = self
                .machines
                .iter()
                .filter_map(Runtime::deadline)
                .min()
                .expect("no task waits for ever")
                .0;
            return;
        }

        let bits = self.machines[0].host.draw(Draw::Entropy);
        let packet = self.packets.swap_remove(position(bits, self.packets.len()));
        self.packets.extend((bits % 4 == 1).then(|| packet.clone()));
        if !bits.is_multiple_of(4) {
            self.machines[usize::from(packet.to.machine().0 == 1)]
                .packet(packet.to.other().machine(), packet);
        }
    }
}

#[test]
fn bytes_arrive_once_and_in_order_and_a_slow_reader_holds_the_writer_back() {
    let sent: Rc<[u8]> = (0..=250).cycle().take(700_000).collect();
    for seed in 0..30 {
        let bytes = Rc::clone(&sent);
        let echo = Pair::new(seed).client(async move |env| {
            let ((mut from, mut to), mut echo) =
                (tokio::io::split(env.dial(SERVER).await?), Vec::new());
            let write = async {
                for part in bytes.chunks(30_000) {
                    to.write_all(part).await?;
                    env.sleep(MS).await;
                }
                assert!(env.now().0 > 5_000 * MS);
                to.shutdown().await
            };
            tokio::try_join!(biased; write, from.read_to_end(&mut echo))?;
            Ok(echo)
        });
        assert!(echo.as_deref() == Ok(&*sent), "seed {seed}");
    }
}

#[test]
fn a_killed_process_leaks_nothing_and_its_successor_resets_and_refuses() {
    for seed in 0..30 {
        let mut pair = Pair::new(seed);
        let mut stream = pair.client(async |env| env.dial(SERVER).await).unwrap();
        let killed = Arc::downgrade(&pair.machines[1].host);
        pair.machines[1] = boot(1, seed, &pair.machines[0].host.directory);
        assert_eq!(killed.strong_count(), 0);
        let read = pair.client(async move |_| stream.write_u8(1).await.and(stream.read_u8().await));
        assert_eq!(read, Err(ErrorKind::ConnectionReset));
        assert_eq!(
            pair.client(async |env| env.dial(SERVER).await.map(drop)),
            Err(ErrorKind::ConnectionRefused)
        );
        assert_eq!(
            pair.client(async |env| env.dial("10.0.0.9:1").await.map(drop)),
            Err(ErrorKind::HostUnreachable)
        );
    }
}

#[test]
fn the_stores_keep_their_contracts() {
    let machine = boot(1, 1, &Directory::default());
    let store = stores::Store::new(Arc::clone(&machine.host), Default::default());
    check_log_store(|| Ok(store.clone())).unwrap();
    check_snapshot_store(|| Ok(store.clone())).unwrap();
}
