//! One run of a plan: its [`subject`], its [`Options`] and its [outcome](finish::Outcome).

#[doc(hidden)]
pub use squall_core::run::*;
#[doc(inline)]
pub use squall_core::run::{Options, finish};

/// The bundled [`Subject`](crate::Subject), and the history of any subject.
pub mod subject {
    #[doc(hidden)]
    pub use squall_core::run::subject::*;
    #[doc(inline)]
    pub use squall_core::run::subject::{HistoryOf, KvSubject};
}

/// The reasons why a run cannot start.
pub mod settings {
    #[doc(inline)]
    pub use squall_core::run::settings::SettingsError;
    #[doc(hidden)]
    pub use squall_core::run::settings::*;
}

/// The random decisions during a run.
pub mod tape {
    #[doc(hidden)]
    pub use squall_core::run::tape::*;
    #[doc(inline)]
    pub use squall_core::run::tape::{Decision, Line, MessageName};
}
