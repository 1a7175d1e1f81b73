//! Checks, and lists of them.
//!
//! Not here: the facts that checks judge, which each system defines.

use squall_checkers::violation::Violation;

/// The moment and the node of a fact.
#[derive(Clone, Copy, Debug)]
pub struct At {
    /// The virtual time.
    pub ns: u64,
    /// The number of the event in the trace.
    pub event: u64,
    /// The node at which it happened.
    pub node: u64,
}

/// Judges the facts of a run in their order. `K` is the knowledge that the checks of one list
/// share.
pub trait Check<F, K> {
    /// Notes a fact, and returns the violation that it reveals.
    fn judge(&mut self, at: At, fact: F, known: &K) -> Option<Box<Violation>>;
}

/// Defines a list of checks. Each one is named after its field, and the first violation counts.
macro_rules! checks {
    (
        $(#[$doc:meta])* $list:ident judge $fact:ty,
        knowing $known:ty { $($name:ident: $check:ty,)+ }
    ) => {
        $(#[$doc])*
        #[derive(Clone, Debug)]
        pub struct $list {
            $(pub $name: $check,)+
        }

        impl $list {
            // The caller knows the kind of the fact, so only the checks that care for it remain.
            #[inline(always)]
            pub fn judge(
                &mut self,
                at: $crate::system::At,
                fact: $fact,
                known: &$known,
            ) -> Option<Box<$crate::system::Caught>> {
                $(if let Some(violation) = $crate::system::Check::judge(
                    &mut self.$name, at, fact, known
                ) {
                    return Some($crate::system::Caught::by(stringify!($name), violation));
                })+
                None
            }
        }
    };
}
pub(crate) use checks;

#[cfg(test)]
mod tests {
    use squall_checkers::violation::Property;

    use super::*;

    #[derive(Clone, Debug)]
    pub struct Below(u64);

    impl Check<u64, ()> for Below {
        fn judge(&mut self, _: At, fact: u64, (): &()) -> Option<Box<Violation>> {
            (fact >= self.0)
                .then(|| Violation::new(Property::Bounded, format!("found {fact}: too much")))
        }
    }

    checks! { Both judge u64, knowing () { below_nine: Below, below_five: Below, } }

    #[test]
    fn the_first_check_that_finds_something_is_named() {
        let mut list = Both { below_nine: Below(9), below_five: Below(5) };
        let mut caught = |fact| list.judge(At { ns: 0, event: 1, node: 1 }, fact, &());
        assert!(caught(4).is_none());
        assert_eq!(
            caught(5).expect("a violation").violation.message,
            "check below-five: found 5: too much"
        );
        assert_eq!(caught(9).expect("a violation").cause.check.as_deref(), Some("below-nine"));
    }
}
