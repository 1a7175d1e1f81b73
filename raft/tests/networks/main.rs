//! Servers and clients over each network: in memory, TCP, a shared port, a tunnel, and TLS (feature `tls`).
//!
//! No test measures time. Not here: the driver's other limits (`tests/server`). Read next: `setup`.

mod setup;

mod log;

mod memory;

mod one_port;

mod rights;

mod handshakes;

#[cfg(feature = "tls")]
mod tls;
