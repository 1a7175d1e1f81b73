//! Each change of a type that `docs/types.md` calls safe, in commands and states, across a restart
//! and beside an old member.

use std::fmt::Debug;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize, Serializer};
use squall_raft::{Applying, Failure, Machine, Raft};

use crate::handle::hosts::{Host, LONG, assert_says, hosts};

/// Keeps the commands of any type.
#[derive(Serialize, Deserialize)]
struct Till<C, const V: u32 = 1> {
    sales: Vec<C>,
}

impl<C, const V: u32> Default for Till<C, V> {
    fn default() -> Self {
        Self { sales: Vec::new() }
    }
}

impl<C: Serialize + DeserializeOwned + Send + 'static, const V: u32> Machine for Till<C, V> {
    type Command = C;
    type Answer = usize;
    const VERSION: u32 = V;

    fn apply(&mut self, sale: C, _: &Applying) -> usize {
        self.sales.push(sale);
        self.sales.len()
    }

    fn query(&self, _: C) -> Option<usize> {
        Some(self.sales.len())
    }
}

#[derive(Serialize, Deserialize)]
enum Old {
    Sell { quantity: u8, price: f32, note: Option<String> },
}

const SALE: Old = Old::Sell { quantity: 1, price: 0.1, note: None };

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Extended {
    Close,
    Sell {
        note: Option<String>,
        #[serde(default)]
        discount: u8,
        price: f32,
        quantity: u8,
    },
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Price(f64);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Widened {
    Sell { quantity: Option<u64>, price: Price, note: Option<String> },
}

/// It writes fewer bytes than it reads.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Shortened {
    Sell {
        #[serde(alias = "quantity")]
        count: u8,
        price: f32,
        #[serde(skip_serializing_if = "Option::is_none")]
        note: Option<String>,
    },
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Removed {
    Sell { quantity: u8, price: f32 },
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Skipped {
    Sell {
        quantity: u8,
        price: f32,
        #[serde(skip)]
        note: Option<String>,
    },
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Line {
    quantity: u8,
    price: f32,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Flattened {
    Sell {
        #[serde(flatten)]
        line: Line,
        note: Option<String>,
    },
}

/// A leader with one sale in its snapshot, and one in its log.
async fn after_two_sales<M: Machine<Command = Old>>(host: &Host) -> Raft<M> {
    let raft = host
        .builder::<M>()
        .tune(|config| config.snapshots.trailing_entries = 0)
        .start()
        .await
        .unwrap()
        .within(LONG);
    raft.apply(SALE).await.unwrap();
    raft.snapshot().await.unwrap();
    raft.apply(SALE).await.unwrap();
    raft
}

async fn learner<M: Machine>(host: &Host) -> Raft<M> {
    host.builder().join("a:1").learner().start().await.unwrap().within(LONG)
}

/// A new learner reads the sales of an old leader. Then the leader is upgraded, and reads them from
/// its own folder.
async fn reads_old_sales<C, const V: u32>(expected: C)
where
    C: Serialize + DeserializeOwned + Clone + Debug + PartialEq + Send + 'static,
{
    let ([a, b], expected) = (hosts(), Ok(vec![expected; 2]));
    let old = after_two_sales::<Till<Old>>(&a).await;
    let new = learner::<Till<C, V>>(&b).await;
    assert_eq!(new.read(|till| till.sales.clone()).await, expected);

    old.shutdown().await.unwrap();
    assert_eq!(a.start::<Till<C, V>>(&[]).await.read(|till| till.sales.clone()).await, expected);
}

#[tokio::test]
async fn variants_and_fields_are_added_and_reordered() {
    reads_old_sales::<_, 1>(Extended::Sell { note: None, discount: 0, price: 0.1, quantity: 1 })
        .await;
}

#[tokio::test]
async fn fields_get_wider_types() {
    reads_old_sales::<_, 1>(Widened::Sell {
        quantity: Some(1),
        price: Price(0.1_f32.into()),
        note: None,
    })
    .await;
}

#[tokio::test]
async fn fields_are_renamed_or_left_out_when_empty() {
    reads_old_sales::<_, 1>(Shortened::Sell { count: 1, price: 0.1, note: None }).await;
}

#[tokio::test]
async fn fields_move_into_a_flattened_struct() {
    reads_old_sales::<_, 1>(Flattened::Sell { line: Line { quantity: 1, price: 0.1 }, note: None })
        .await;
}

/// States with a flattened field, which hides their name from serde.
mod flat {
    use super::{Applying, Deserialize, Machine, Old, Serialize};

    macro_rules! states {
        ($($(#[$attribute:meta])* $name:ident),*) => {$(
            #[derive(Default, Serialize, Deserialize)]
            $(#[$attribute])*
            pub(super) struct $name {
                #[serde(flatten)]
                inner: super::Till<Old>,
            }

            impl Machine for $name {
                type Command = Old;
                type Answer = usize;

                fn apply(&mut self, sale: Old, at: &Applying) -> usize {
                    self.inner.apply(sale, at)
                }
            }
        )*};
    }
    states!(
        Till,
        Stranger,
        #[serde(expecting = "struct Till")]
        Renamed
    );
}

#[tokio::test]
async fn a_state_that_gets_a_flattened_field_keeps_the_name_of_its_cluster() {
    let [a, b, c] = hosts();
    let leader = after_two_sales::<Till<Old>>(&a).await;
    assert_eq!(a.client().await.read::<flat::Till>(SALE).await, Ok(2));
    let (new, old) = tokio::join!(learner::<flat::Till>(&b), learner::<Till<Old>>(&c));
    assert_eq!(new.apply(SALE).await.unwrap().answer, 3);

    leader.shutdown().await.unwrap();
    assert_says(
        a.builder::<flat::Stranger>().start().await.unwrap_err(),
        r#"add `#[serde(expecting = "struct Till")]`"#,
    );
    let leader = a.start::<flat::Renamed>(&[]).await;
    assert_eq!(leader.apply(SALE).await.unwrap().answer, 4);
    assert_eq!(a.client().await.apply::<flat::Till>(SALE).await.unwrap().answer, 5);
    assert_eq!(old.read(|till| till.sales.len()).await, Ok(5));

    leader.snapshot().await.unwrap();
    leader.shutdown().await.unwrap();
    assert_eq!(a.start::<Till<Old>>(&[]).await.apply(SALE).await.unwrap().answer, 6);
}

/// Members of 0.1.3 know no other name for it. Neither does the stranger.
#[tokio::test]
async fn a_cluster_that_begins_with_a_flattened_field_stays_unnamed() {
    let [a, b] = hosts();
    let leader = after_two_sales::<flat::Till>(&a).await;
    assert_eq!(leader.status().machine.as_deref(), Some("Machine"));
    a.client().await.apply::<Till<Old>>(SALE).await.unwrap_err();
    let stranger = learner::<flat::Stranger>(&b).await;
    assert_eq!(stranger.read(|_| ()).await, Ok(()));
}

#[tokio::test]
async fn a_field_is_removed_or_skipped_only_with_a_higher_version() {
    tokio::join!(
        reads_old_sales::<_, 2>(Removed::Sell { quantity: 1, price: 0.1 }),
        reads_old_sales::<_, 2>(Skipped::Sell { quantity: 1, price: 0.1, note: None }),
    );

    let [host] = hosts();
    let old = host.start::<Till<Old>>(&[]).await;
    old.apply(SALE).await.unwrap();
    old.shutdown().await.unwrap();
    let halt = match host.builder::<Till<Removed>>().start().await {
        Ok(new) => new.ended().await.to_string(),
        Err(error) => error.to_string(),
    };
    assert_says(
        halt,
        r#"it has the unknown field "note"; a release that adds or removes a field needs a higher `VERSION`"#,
    );
}

/// A local time, as a machine in Paris or in London writes it.
#[derive(Deserialize)]
struct Time<const IN_PARIS: bool>(
    #[expect(dead_code, reason = "each zone writes its own form")] String,
);

impl<const IN_PARIS: bool> Serialize for Time<IN_PARIS> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_str(if IN_PARIS { "13:00+01:00" } else { "12:00Z" })
    }
}

#[tokio::test]
async fn a_member_that_would_write_a_command_shorter_carries_it_out() {
    let [a, b] = hosts();
    let paris = a.start::<Till<Time<true>>>(&[]).await;
    let london = learner::<Till<Time<false>>>(&b).await;
    paris.apply(Time(String::new())).await.unwrap();
    assert_eq!(london.read(|till| till.sales.len()).await, Ok(1));
}

/// A member of 0.1.3 would halt at it.
#[tokio::test]
async fn a_leader_refuses_a_new_command_that_it_would_write_shorter() {
    #[derive(Serialize, Deserialize)]
    struct Cached(#[serde(deserialize_with = "forget")] String);

    fn forget<'de, D: serde::Deserializer<'de>>(from: D) -> Result<String, D::Error> {
        String::deserialize(from).map(|_| String::new())
    }

    let [host] = hosts();
    let _leader = host.start::<Till<Cached>>(&[]).await;
    let refused = host.client().await.apply::<Till<Cached>>(Cached("filled".to_owned())).await;
    let Err(Failure::Invalid(why)) = refused else {
        panic!("found {refused:?}, expected a refusal")
    };
    assert_says(why, "gets shorter when it is decoded and encoded again");
}
