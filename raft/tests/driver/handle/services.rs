//! The features of a handle for larger services: reads that wait, states in pieces, and work beside
//! the state machine.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use squall_raft::server::env::Env;
use squall_raft::{Applying, Failure, Machine, Raft};

use crate::handle::hosts::{LIST, LONG, Notes, SHORT, hosts, three, write};

#[tokio::test]
async fn reads_wait_for_an_entry_beside_a_member_that_is_cut_off() {
    let hosts = hosts::<3>();
    let members = three::<Notes>(&hosts).await;
    let client = hosts[0].client().await;
    for cut in 0..3 {
        let others = [1, 2].map(|behind| (cut + behind) % 3);
        others.iter().for_each(|other| hosts[cut].network.disconnect(LIST[cut], LIST[*other]));
        let writer = &members[others[0]];
        let last = writer.apply("first".to_owned()).await.unwrap();

        // They are more than a connection has places for.
        let read = |_| {
            let client = client.clone();
            tokio::spawn(async move {
                client.read_at_least::<Notes>(last.index.next(), "count".to_owned()).await
            })
        };

        let reads = Vec::from_iter((0..300).map(read));
        client.apply::<Notes>("second".to_owned()).await.unwrap();
        for read in reads {
            let done = read.await.unwrap().unwrap();
            assert!(done.index > last.index && done.answer.0 >= last.answer.0, "{done:?}");
        }
        others.iter().for_each(|other| hosts[cut].network.connect(LIST[cut], LIST[*other]));
    }

    let far = squall_raft::LogIndex(1 << 40);
    assert!(matches!(client.within(SHORT).wait_applied(far).await, Err(Failure::OutOfTime(_))));
    assert_eq!(write(&members[0], "last").await, 7);
}

/// Each note is a piece. Each start of a member adds one.
#[derive(Default, Serialize, Deserialize)]
struct Pages(Vec<String>, #[serde(skip)] Arc<()>);

impl Machine for Pages {
    type Command = String;
    type Answer = ();

    fn apply(&mut self, page: String, _: &Applying) {
        self.0.push(page);
    }

    fn pieces(&self) -> Vec<Self> {
        self.0.iter().map(|page| Self(vec![page.clone()], Arc::default())).collect()
    }

    fn merge(&mut self, piece: Self) -> Result<(), String> {
        assert_eq!(piece.0.len(), 1, "the whole state is never encoded");
        self.0.extend(piece.0);
        Ok(())
    }

    async fn tend<E: Env>(raft: Raft<Self, E>) {
        raft.within(LONG).apply(format!("start of {}", raft.address())).await.unwrap();
        let _held = raft.read(|pages| Arc::clone(&pages.1)).await;
        std::future::pending().await
    }
}

#[tokio::test]
async fn a_state_in_pieces_is_restored_and_the_work_beside_it_ends_with_its_member() {
    let [a, b] = hosts();
    let pages = async |raft: &Raft<Pages>, count| loop {
        let pages = raft.read(|pages| pages.0.clone()).await.unwrap();
        if pages.len() == count {
            return pages.join(", ");
        }
    };
    let first = a
        .builder::<Pages>()
        .tune(|config| config.snapshots.trailing_entries = 0)
        .start()
        .await
        .unwrap()
        .within(LONG);
    pages(&first, 1).await;
    first.apply("note".to_owned()).await.unwrap();
    first.snapshot().await.unwrap();
    let held = first.read(|pages| Arc::downgrade(&pages.1)).await.unwrap();
    drop(first);
    crate::kit::until("that the work is dropped", || held.strong_count() == 0).await;

    let first = a.start::<Pages>(&[]).await;
    assert_eq!(pages(&first, 3).await, "start of a:1, note, start of a:1");
    let second = b.start::<Pages>(&["a:1"]).await;
    assert_eq!(pages(&second, 4).await, "start of a:1, note, start of a:1, start of b:1");
}
