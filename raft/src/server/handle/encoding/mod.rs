//! The bytes of commands, answers and states.
