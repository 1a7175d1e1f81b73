//! Each change of a command's type that `docs/types.md` calls safe, across a restart and beside an old member.

use std::marker::PhantomData;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize, Serializer};
use squall_raft::{Applying, Failure, Machine};

use crate::handle::hosts::{LONG, assert_says, hosts};

/// Counts the commands of any type.
#[derive(Serialize, Deserialize)]
struct Till<C, const V: u32 = 1>(u64, #[serde(skip)] PhantomData<fn() -> C>);

impl<C, const V: u32> Default for Till<C, V> {
    fn default() -> Self {
        Self(0, PhantomData)
    }
}

impl<C: Serialize + DeserializeOwned + Send + Sync + 'static, const V: u32> Machine for Till<C, V> {
    type Command = C;
    type Answer = ();
    const VERSION: u32 = V;

    fn apply(&mut self, _: C, _: &Applying) {
        self.0 += 1;
    }
}

#[derive(Serialize, Deserialize)]
enum Old {
    Sell { quantity: u8, price: f32, note: Option<String> },
}

const SALE: Old = Old::Sell { quantity: 1, price: 0.1, note: None };

#[derive(Serialize, Deserialize)]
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

#[derive(Serialize, Deserialize)]
struct Price(f64);

#[derive(Serialize, Deserialize)]
enum Widened {
    Sell { quantity: Option<u64>, price: Price, note: Option<String> },
}

/// It writes fewer bytes than it reads.
#[derive(Serialize, Deserialize)]
enum Shortened {
    Sell {
        #[serde(alias = "quantity")]
        count: u8,
        price: f32,
        #[serde(skip_serializing_if = "Option::is_none")]
        note: Option<String>,
    },
}

#[derive(Serialize, Deserialize)]
enum Removed {
    Sell { quantity: u8, price: f32 },
}

/// An old leader writes a command, which a new learner reads. Then the leader is upgraded, and reads it from its own log.
async fn reads_old_commands<M: Machine>(count: fn(&M) -> u64) {
    let [a, b] = hosts();
    let old = a.start::<Till<Old>>(&[]).await;
    let new = b.builder::<M>().join("a:1").learner().start().await.unwrap().within(LONG);
    old.apply(SALE).await.unwrap();
    assert_eq!(new.read(count).await, Ok(1));

    old.shutdown().await.unwrap();
    assert_eq!(a.start::<M>(&[]).await.read(count).await, Ok(1));
}

#[tokio::test]
async fn variants_and_fields_are_added_and_reordered() {
    reads_old_commands::<Till<Extended>>(|till| till.0).await;
}

#[tokio::test]
async fn fields_get_wider_types() {
    reads_old_commands::<Till<Widened>>(|till| till.0).await;
}

#[tokio::test]
async fn fields_are_renamed_or_left_out_when_empty() {
    reads_old_commands::<Till<Shortened>>(|till| till.0).await;
}

#[tokio::test]
async fn a_field_is_removed_only_with_a_higher_version() {
    reads_old_commands::<Till<Removed, 2>>(|till| till.0).await;

    let [host] = hosts();
    let old = host.start::<Till<Old>>(&[]).await;
    old.apply(SALE).await.unwrap();
    old.shutdown().await.unwrap();
    let halt = match host.builder::<Till<Removed>>().start().await {
        Ok(new) => new.ended().await.to_string(),
        Err(error) => error.to_string(),
    };
    assert_says(halt, r#"it has the unknown field "note"; a release that adds or removes a field needs a higher `VERSION`"#);
}

/// A local time, as a machine in Paris or in London writes it.
#[derive(Deserialize)]
struct Time<const IN_PARIS: bool>(#[expect(dead_code, reason = "each zone writes its own form")] String);

impl<const IN_PARIS: bool> Serialize for Time<IN_PARIS> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_str(if IN_PARIS { "13:00+01:00" } else { "12:00Z" })
    }
}

#[tokio::test]
async fn a_member_that_would_write_a_command_shorter_carries_it_out() {
    let [a, b] = hosts();
    let paris = a.start::<Till<Time<true>>>(&[]).await;
    let london = b.builder::<Till<Time<false>>>().join("a:1").learner().start().await.unwrap().within(LONG);
    paris.apply(Time(String::new())).await.unwrap();
    assert_eq!(london.read(|till| till.0).await, Ok(1));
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
    let Err(Failure::Invalid(why)) = refused else { panic!("found {refused:?}, expected a refusal") };
    assert_says(why, "gets shorter when it is decoded and encoded again");
}
