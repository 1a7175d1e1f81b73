//! Tests of the encoding. ciborium stands for the oldest release, which wrote and read with it.

mod depth;
mod fingerprints;
mod model;
mod skipped;
mod types;

use core::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::collections::BTreeMap;
use std::fmt::Debug;

use serde::{Deserialize, Deserializer, Serializer};

use super::Format::{First, Second};
use super::*;

const HOME: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

/// Derives the traits that the tests need.
macro_rules! values {
    ($($item:item)*) => {$(
        #[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
        $item
    )*};
}
use values;

values! {
    struct Unit;
    struct Newtype<T>(T);
    struct Field<T> { value: T }
    struct Flat<T> { id: u8, #[serde(flatten)] rest: T }
    #[serde(tag = "type")]
    enum Tagged<T> { Empty, Full { value: T } }
    #[serde(tag = "type", content = "content")]
    enum Adjacent<T> { Empty, One(T), Two(T, u8) }
    #[serde(untagged)]
    enum Either<A, B> { Left(A), Right(B) }
}

fn old_bytes(value: &impl Serialize) -> Vec<u8> {
    let mut bytes = Vec::new();
    ciborium::into_writer(value, &mut bytes).unwrap();
    bytes
}

fn old_value<T: DeserializeOwned>(mut bytes: &[u8]) -> Option<T> {
    ciborium::from_reader(&mut bytes).ok().filter(|_| bytes.is_empty())
}

/// Checks that a value comes back, in the old bytes if and only if those bring it back. Returns its
/// format.
#[track_caller]
fn arrives<T: Serialize + DeserializeOwned + PartialEq + Debug>(value: &T) -> Format {
    let bytes = encode(value, vec![7]).unwrap();
    assert_eq!(encode_checked(value, vec![7]).unwrap(), bytes);
    let (bytes, old) = (bytes.strip_prefix(&[7]).unwrap(), old_bytes(value));
    assert_eq!(decode_strictly::<T>(bytes).as_ref(), Ok(value));
    assert_eq!(encode_as(First, value, Vec::new()).unwrap(), old);
    assert_eq!(encoded_len(First, value), Ok(old.len()));
    assert_eq!(decode_strictly::<T>(&old).ok(), old_value(&old));
    if old_value::<T>(&old).as_ref() == Some(value) {
        assert_eq!(bytes, old);
    } else {
        assert_eq!(old_value::<T>(bytes), None);
    }
    Format::of(bytes)
}

#[test]
fn a_state_that_the_oldest_release_could_not_read_back_opens_unless_a_guess_would_change_it() {
    fn rescued<T: Serialize + DeserializeOwned + PartialEq>(value: T) -> Result<bool, String> {
        let (state, mut bytes) = ((HOME, Flat { id: 1, rest: Tagged::Full { value } }), Vec::new());
        ciborium::into_writer(&state, &mut bytes).expect("it is written");
        assert!(decode::<(IpAddr, Flat<Tagged<T>>)>(&bytes).is_err());
        rescue::decode_state(&bytes, &|_| ()).map(|copy| state == copy)
    }
    assert_eq!(
        rescued((HOME, SocketAddr::from(([1_u16; 8], 7)), [1_u8; 4], (), None::<u8>)),
        Ok(true)
    );
    assert_eq!(rescued((Ipv4Addr::LOCALHOST, [1_u8; 5])), Ok(true));
    assert!(rescued((Ipv4Addr::LOCALHOST, Either::<String, _>::Right([1_u8; 4]))).is_err());
}

#[test]
fn a_field_that_a_state_drops_is_named() {
    values! {
        struct Old { kept: u8, quantity: u8 }
        struct Renamed { kept: u8, #[serde(default)] count: u8 }
        struct Aliased { kept: u8, #[serde(alias = "quantity")] count: u8 }
    }
    fn dropped<T: Serialize + DeserializeOwned>() -> Vec<u8> {
        let (bytes, name) = (
            encode(&vec![Old { kept: 1, quantity: 2 }], Vec::new()).unwrap(),
            std::cell::Cell::default(),
        );
        rescue::decode_state::<Vec<T>>(&bytes, &|field| name.set(field.to_vec())).unwrap();
        name.take()
    }

    assert_eq!(
        [dropped::<Old>(), dropped::<Renamed>(), dropped::<Aliased>()],
        [&b""[..], b"quantity", b""]
    );
}
