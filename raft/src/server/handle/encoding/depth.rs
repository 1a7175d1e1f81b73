//! The limit of nesting, and a stack that is large enough for it.
//!
//! The stack cannot grow level by level, because serde recurses over the buffered content of tagged
//! and flattened types without calling the format. So work that turns out to be deep starts again
//! on one large stack.

use serde::de::Error as _;

use super::Error;

/// The limit for each kind of [`Level`].
pub(super) const LEVELS_MAX: usize = 4096;
/// The limit on the caller's stack.
const SHALLOW_LEVELS_MAX: usize = 32;
/// This is address space. Only the pages that are used take memory.
const STACK_BYTES: usize = LEVELS_MAX * (64 << 10);
/// No level begins with less stack than this.
const SPARE_STACK_BYTES: usize = 8 << 20;
/// A level of a drop or a merge needs far less stack than one of serde.
const DROP_STACK_BYTES: usize = LEVELS_MAX * (4 << 10);

/// The kinds of nesting, which are counted separately.
#[derive(Clone, Copy)]
pub(super) enum Level {
    /// A sequence, tuple, map, struct or variant.
    Container,
    /// A `Some` or a newtype. It may take no byte, but it takes stack.
    Wrapper,
}

/// The levels that are open.
#[derive(Default)]
pub(super) struct Depth {
    open: [usize; 2],
    on_large_stack: bool,
    /// A flag as well as an error, because a type may swallow errors.
    exceeded: bool,
}

impl Depth {
    #[inline]
    pub(super) fn enter(&mut self, level: Level) -> Result<(), Error> {
        if self.open[level as usize] >= SHALLOW_LEVELS_MAX {
            self.check(level)?;
        }
        self.open[level as usize] += 1;
        Ok(())
    }

    #[inline]
    pub(super) fn leave(&mut self, level: Level) {
        self.open[level as usize] -= 1;
    }

    #[inline]
    pub(super) fn containers(&self) -> usize {
        self.open[Level::Container as usize]
    }

    #[inline]
    pub(super) fn is_deep(&self) -> bool {
        self.on_large_stack
    }

    #[cold]
    fn check(&mut self, level: Level) -> Result<(), Error> {
        self.exceeded |= !self.on_large_stack
            || self.open[level as usize] >= LEVELS_MAX
            || stacker::remaining_stack().is_some_and(|bytes| bytes < SPARE_STACK_BYTES);
        if self.exceeded { Err(Error::custom("it is nested too deeply")) } else { Ok(()) }
    }
}

/// Runs some work on the caller's stack, and again on a large one if it is deep.
pub(super) fn with_enough_stack<R>(
    mut work: impl FnMut(&mut Depth) -> Result<R, Error>,
) -> Result<R, String> {
    let mut attempt = |on_large_stack| {
        let mut depth = Depth { on_large_stack, ..Depth::default() };
        let result = work(&mut depth);
        (!depth.exceeded).then_some(result)
    };
    match attempt(false).or_else(|| on_large_stack(|| attempt(true))) {
        Some(result) => result.map_err(|why| why.to_string()),
        None => Err(format!(
            "it is nested too deeply: expected at most {LEVELS_MAX} levels, in {} MiB of stack",
            STACK_BYTES >> 20
        )),
    }
}

/// Runs some work on a stack that holds the deepest value. It costs a few system calls.
pub(super) fn on_large_stack<R>(work: impl FnOnce() -> R) -> R {
    stacker::grow(STACK_BYTES, work)
}

/// Runs some work on a stack on which the deepest value can be dropped.
pub(in super::super) fn on_drop_stack<R>(work: impl FnOnce() -> R) -> R {
    stacker::grow(DROP_STACK_BYTES, work)
}
