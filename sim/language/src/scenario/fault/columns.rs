//! The columns of the table of faults. Not here: its rows ([`super::What`]).

/// Defines the kinds of faults, and one function for each column of the table.
///
/// A new kind also needs its effect (`strike` in `run/faults`) and a row in the guide. If no arena
/// supports the effect yet, it needs a `Capability`, too. The column `general` makes it a part of
/// the general scenario.
macro_rules! faults {
    ($(
        $(#[$doc:meta])*
        $name:ident $body:tt = [$($kind:literal),+] in $family:ident {
            $pattern:pat => {
                kind: $is:expr,
                is_instant: $instant:literal,
                is_in_atlas: $atlas:literal,
                asks_for: $capabilities:expr,
                general: [$($general:literal),* $(,)?],
                fields($fields:ident): $visit:expr,
            }
        }
    )*) => {
        /// The effect of a fault.
        #[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
        #[serde(deny_unknown_fields)]
        #[non_exhaustive]
        pub enum What {
            $($(#[$doc])* $name $body,)*
        }

        #[expect(unused_variables, reason = "a column needs some of the fields")]
        impl What {
            /// The names of all kinds, as [`Self::kind`] returns them.
            pub const KINDS: [&'static str; [$($($kind,)+)*].len()] = [$($($kind,)+)*];

            /// The forms that [`Self::Anything`] draws from. `Met` stands for its target.
            pub(crate) const GENERAL: &'static [&'static str] = &[$($($general,)*)*];

            /// The stable name of its kind. Swarms switch off whole kinds, and summaries count by
            /// kind.
            #[must_use]
            pub const fn kind(&self) -> &'static str {
                match self { $($pattern => $is,)* }
            }

            /// The part of the system that it hits.
            #[must_use]
            pub const fn family(&self) -> Family {
                match self { $($pattern => Family::$family,)* }
            }

            /// True if it has no duration, and therefore no end.
            #[must_use]
            pub const fn is_instant(&self) -> bool {
                match self { $($pattern => $instant,)* }
            }

            /// True if the atlas covers it, so that a scenario may place it outside.
            #[must_use]
            pub const fn is_in_atlas(&self) -> bool {
                match self { $($pattern => $atlas,)* }
            }

            /// The capabilities that it uses, at least one. It takes effect if the arena has any of
            /// them.
            #[must_use]
            pub fn asks_for(&self) -> Vec<Capability> {
                match self { $($pattern => Vec::from($capabilities),)* }
            }

            /// Visits its fields in their order.
            #[doc(hidden)]
            pub fn visit(&mut self, visitor: &mut impl Fields) {
                match self { $($pattern => { let $fields = visitor; $visit })* }
            }
        }
    };
}
pub(super) use faults;
