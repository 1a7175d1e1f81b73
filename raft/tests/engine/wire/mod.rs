//! The wire format: pinned by golden files, and distinguished from all other input.
//!
//! `SQUALL_GOLDEN=rewrite cargo test -p squall-raft-tests --test engine wire` rewrites the golden
//! files, but never in CI: peers of other releases read these bytes.
//! Not here: which messages are allowed at which time. Read next: `hostile` and `fed`, which the
//! fuzzer shares.

mod hostile;

mod fed;

mod samples;

mod golden;

mod damage;

mod parts;

mod protobuf;

mod refused;

mod round_trip;

mod single;
