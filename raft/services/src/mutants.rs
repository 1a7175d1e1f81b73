//! The switch for mutants: deliberate bugs that the storm must find. Without the feature `mutants`,
//! none can be active.
//!
//! The variable `SQUALL_MUTANT` has the id of the active one: `objects/timer-ignores-drift` for
//! `mutant!(TimerIgnoresDrift)`. `ci/service-mutants` finds the uses of the macro, and runs the
//! storm of each mutant's service.

/// Returns whether the mutant of this name is active.
macro_rules! mutant {
    ($name:ident) => {
        $crate::mutants::is_active(stringify!($name))
    };
}
pub(crate) use mutant;

#[cfg(feature = "mutants")]
pub(crate) fn is_active(name: &str) -> bool {
    static ACTIVE: std::sync::LazyLock<Option<String>> = std::sync::LazyLock::new(|| {
        let id = std::env::var("SQUALL_MUTANT").ok()?;
        Some(id.rsplit('/').next()?.replace('-', ""))
    });
    ACTIVE.as_ref().is_some_and(|active| active.eq_ignore_ascii_case(name))
}

#[cfg(not(feature = "mutants"))]
pub(crate) const fn is_active(_name: &str) -> bool {
    false
}
