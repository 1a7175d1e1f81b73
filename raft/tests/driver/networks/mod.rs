//! Servers and clients over each network: in memory, TCP, a shared port, a tunnel, and TLS.
//!
//! Not here: the driver's other limits (`server`).

mod voters;

mod memory;

mod one_port;

mod own;

mod rights;

mod handshakes;

mod tls;
