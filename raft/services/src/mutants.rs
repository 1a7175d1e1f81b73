//! The switch for planted bugs, which the storm must find. Without the feature `mutants`, no bug is compiled in.
//!
//! The variable `SQUALL_MUTANT` names the one bug that is active. `ci/service-mutants` finds the names in the calls of [`is_on`],
//! and runs the storm of each bug's service.

/// Returns whether the bug of this name is active.
#[cfg(feature = "mutants")]
pub(crate) fn is_on(name: &str) -> bool {
    static ACTIVE: std::sync::LazyLock<Option<String>> = std::sync::LazyLock::new(|| std::env::var("SQUALL_MUTANT").ok());
    ACTIVE.as_deref() == Some(name)
}

/// No bug is active.
#[cfg(not(feature = "mutants"))]
pub(crate) const fn is_on(_name: &str) -> bool {
    false
}
