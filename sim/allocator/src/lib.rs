//! The allocator of the `squall` program. Only a binary that names this crate gets it.
//!
//! Each allocation passes through code of the crate that declares the allocator. The program is not
//! optimised, and this crate is.

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
