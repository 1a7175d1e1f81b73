//! A state machine of any type behind one type, so that the code around it is compiled once.

use std::any::Any;

use bytes::Bytes;

use super::snapshot::{Part, RestoreError};
use super::{Applying, Epoch, StateMachine};

/// A [`StateMachine`] that passes each call on to another one.
pub struct AnyMachine(Box<dyn Erased>);

impl AnyMachine {
    /// Erases the type of a state machine.
    #[inline(never)]
    pub fn new(machine: impl StateMachine + Send + 'static) -> Self {
        Self(Box::new(machine))
    }

    /// The state machine inside, or one that it wraps, if it has this type.
    #[must_use]
    pub fn downcast_ref<S: Any>(&self) -> Option<&S> {
        (&*self.0 as &dyn Any).downcast_ref().or_else(|| self.0.wrapped()?.downcast_ref())
    }
}

impl Clone for AnyMachine {
    fn clone(&self) -> Self {
        self.0.copy()
    }
}

/// Declares the trait object, and passes each method into it and out of it.
macro_rules! erase {
    (
        changing { $(fn $change:ident($($input:ident: $input_type:ty),*) $(-> $outcome:ty)?;)* }
        reading { $(fn $read:ident($($question:ident: $question_type:ty),*) -> $answer:ty;)* }
        making { $(fn $make:ident();)* }
    ) => {
        trait Erased: Any + Send {
            $(fn $change(&mut self, $($input: $input_type),*) $(-> $outcome)?;)*
            $(fn $read(&self, $($question: $question_type),*) -> $answer;)*
            $(fn $make(&self) -> AnyMachine;)*
            fn copy(&self) -> AnyMachine;
        }

        impl<S: StateMachine + Send + 'static> Erased for S {
            $(
                fn $change(&mut self, $($input: $input_type),*) $(-> $outcome)? {
                    StateMachine::$change(self, $($input),*)
                }
            )*
            $(
                fn $read(&self, $($question: $question_type),*) -> $answer {
                    StateMachine::$read(self, $($question),*)
                }
            )*
            $(fn $make(&self) -> AnyMachine { AnyMachine::new(StateMachine::$make(self)) })*
            fn copy(&self) -> AnyMachine { AnyMachine::new(self.clone()) }
        }

        #[
            deny(
                clippy::missing_trait_methods,
                reason = "a default would hide the method of the state machine inside"
            )
        ]
        impl StateMachine for AnyMachine {
            $(
                #[inline] fn $change(
                    &mut self, $($input: $input_type),*
                ) $(-> $outcome)? { self.0.$change($($input),*) }
            )*
            $(
                #[inline] fn $read(
                    &self, $($question: $question_type),*
                ) -> $answer { self.0.$read($($question),*) }
            )*
            $(fn $make(&self) -> Self { self.0.$make() })*
        }
    };
}

erase! {
    changing {
        fn apply(command: &[u8]) -> Bytes;
        fn apply_at(at: &Applying, command: &[u8]) -> Bytes;
        fn restore(part: &[u8]) -> Result<(), RestoreError>;
        fn skip_parts() -> Vec<u64>;
        fn persist(note: &dyn Fn() -> Vec<u8>);
    }
    reading {
        fn failure() -> Option<&str>;
        fn query(query: &[u8]) -> Bytes;
        fn digest() -> u64;
        fn is_quick() -> bool;
        fn has_slow_work(until: crate::types::LogIndex) -> bool;
        fn save(from: Option<&[u8]>) -> Option<Part>;
        fn persisted() -> Option<Bytes>;
        fn has_light_snapshots() -> bool;
        fn wants_snapshot() -> bool;
        fn streams_snapshots() -> bool;
        fn after_restore(epoch: &Epoch) -> Option<Bytes>;
        fn wrapped() -> Option<&AnyMachine>;
    }
    making {
        fn view();
        fn fresh();
    }
}
