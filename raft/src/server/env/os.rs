//! The wall clock and the entropy of the operating system. No simulated run calls them.

use std::time::Duration;

#[expect(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "simulations have their own Env"
)]
pub(in crate::server) fn wall_time() -> Duration {
    std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap_or_default()
}

pub(in crate::server) fn entropy() -> u64 {
    use std::hash::{BuildHasher as _, Hasher as _};
    #[expect(
        clippy::disallowed_types,
        reason = "production draws from the operating system; simulations have their own Env"
    )]
    let state = std::hash::RandomState::new();
    state.build_hasher().finish()
}
