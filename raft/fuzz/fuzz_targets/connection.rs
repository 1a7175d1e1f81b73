//! Arbitrary bytes on a connection: no panic, the same messages however the bytes are cut, and each
//! message can be encoded again.
//!
//! The properties are those of `raft/tests/engine/wire/hostile.rs`, which `cargo test` checks with
//! fewer inputs.

#![no_main]

use libfuzzer_sys::fuzz_target;

#[path = "../../tests/engine/wire/hostile.rs"]
mod hostile;

fuzz_target!(|data: &[u8]| hostile::check(data));
