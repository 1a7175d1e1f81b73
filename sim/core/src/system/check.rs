//! Checks, and lists of them. The message of a violation begins with the name of the check that found it.
//!
//! Not here: the facts that checks judge, which each system defines.

use squall_checkers::violation::Violation;

/// The beginning of a message that names its check.
const PREFIX: &str = "check ";

/// The moment and the node of a fact.
#[derive(Clone, Copy, Debug)]
pub(crate) struct At {
    pub ns: u64,
    /// The number of the event in the trace.
    pub event: u64,
    pub node: u64,
}

/// Judges the facts of a run in their order. `K` is the knowledge that the checks of one list share.
pub(crate) trait Check<F, K> {
    /// Notes a fact, and returns the violation that it reveals.
    fn judge(&mut self, at: At, fact: F, known: &K) -> Option<Box<Violation>>;
}

/// Defines a list of checks, which is a check itself. Each one is named after its field, and the first violation counts.
macro_rules! checks {
    ($(#[$doc:meta])* $list:ident judge $fact:ty, knowing $known:ty { $($name:ident: $check:ty,)+ }) => {
        $(#[$doc])*
        #[derive(Clone, Debug)]
        pub(crate) struct $list {
            $(pub $name: $check,)+
        }

        impl $crate::system::Check<$fact, $known> for $list {
            #[inline(always)] // The caller knows the kind of the fact, so only the checks that care for it remain.
            fn judge(
                &mut self,
                at: $crate::system::At,
                fact: $fact,
                known: &$known,
            ) -> Option<Box<squall_checkers::violation::Violation>> {
                $(if let Some(violation) = $crate::system::Check::judge(&mut self.$name, at, fact, known) {
                    return Some($crate::system::found_by(stringify!($name), violation));
                })+
                None
            }
        }
    };
}
pub(crate) use checks;

/// Puts the name of a check in front of a violation's message, unless one stands there.
#[cold]
pub(crate) fn found_by(check: &str, mut violation: Box<Violation>) -> Box<Violation> {
    if check_of(&violation.message).is_none() {
        violation.message = format!("{PREFIX}{}: {}", check.replace('_', "-"), violation.message);
    }
    violation
}

/// Splits a message into the name of its check and the rest.
pub fn check_of(message: &str) -> Option<(&str, &str)> {
    message.strip_prefix(PREFIX)?.split_once(": ").filter(|(name, _)| !name.contains(' '))
}

#[cfg(test)]
mod tests {
    use squall_checkers::violation::Property;

    use super::*;

    #[derive(Clone, Debug)]
    pub struct Below(u64);

    impl Check<u64, ()> for Below {
        fn judge(&mut self, _: At, fact: u64, (): &()) -> Option<Box<Violation>> {
            (fact >= self.0).then(|| Violation::new(Property::Bounded, format!("found {fact}: too much")))
        }
    }

    checks! { Inner judge u64, knowing () { below_five: Below, } }
    checks! { Outer judge u64, knowing () { below_nine: Below, inner: Inner, } }

    #[test]
    fn the_first_check_that_finds_something_is_named_once() {
        let mut list = Outer { below_nine: Below(9), inner: Inner { below_five: Below(5) } };
        let mut message = |fact| list.judge(At { ns: 0, event: 1, node: 1 }, fact, &()).map(|violation| violation.message);
        assert_eq!(message(4), None);
        assert_eq!(message(5).as_deref(), Some("check below-five: found 5: too much"));
        assert_eq!(check_of(&message(9).expect("a violation")), Some(("below-nine", "found 9: too much")));
        assert_eq!(check_of("check the disk: it is full"), None);
    }
}
