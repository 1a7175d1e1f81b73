//! The macro `mutant!`, which marks the place of a deliberate bug. Readers of the engine can skip
//! each use.
//!
//! | form | while the mutant is active | otherwise |
//! | --- | --- | --- |
//! | `mutant!(config, Name)` | `true` | `false` |
//! | `mutant!(config, Name, variable = value);` | shadows the variable | nothing |
//! | `mutant!(config, Name, expression);` | evaluates the expression | nothing |
//!
//! `config` is any value whose field `bug` has the active mutant. Handles and clients have no such
//! value, so their `mutant!(Name)` asks the thread. Without the feature `mutants`, no faulty value
//! or expression is compiled.
//! Not here: the names (`mutants.rs`).

#[cfg(feature = "mutants")]
macro_rules! mutant {
    ($name:ident) => {
        $crate::server::mutants::is_active($crate::mutants::Mutant::$name)
    };
    ($config:expr, $($name:ident)|+) => {
        matches!($config.bug, Some($($crate::mutants::Mutant::$name)|+))
    };
    ($config:expr, $($name:ident)|+, $variable:ident = $value:expr) => {
        let $variable = if mutant!($config, $($name)|+) { $value } else { $variable };
    };
    ($config:expr, $($name:ident)|+, $faulty:expr) => {
        if mutant!($config, $($name)|+) {
            $faulty;
        }
    };
}

#[cfg(not(feature = "mutants"))]
macro_rules! mutant {
    ($name:ident) => {
        false
    };
    ($config:expr, $($name:ident)|+) => {
        false
    };
    ($config:expr, $($name:ident)|+, $faulty:expr) => {};
}
