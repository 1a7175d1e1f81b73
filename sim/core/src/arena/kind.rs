//! The arenas by name, and their capabilities.
//!
//! The command line, records and campaigns use only these names. [`crate::runner::single`] turns a
//! kind into a type when it starts a run.

use std::fmt;

use squall_checkers::violation::Need;

use crate::entropy::v1::mix;
use crate::scenario::Capability;
use crate::scenario::Scenario;

/// An arena, by name.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum ArenaKind {
    /// State machines in a discrete-event loop.
    #[default]
    World,
    /// The driver and the transport of production on a simulated executor.
    Madsim,
}

impl ArenaKind {
    /// All kinds, built in or not.
    pub const ALL: [Self; 2] = [Self::World, Self::Madsim];

    /// The stable name: recorded seeds and the command line use it.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::World => "world",
            Self::Madsim => "madsim",
        }
    }

    /// The arena of that name.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.name() == name)
    }

    /// Checks that this build has the arena.
    ///
    /// # Errors
    /// If this build does not have it. The error says how to build it in.
    pub const fn built(self) -> Result<(), NotBuilt> {
        match self {
            Self::World => Ok(()),
            Self::Madsim if cfg!(madsim) => Ok(()),
            Self::Madsim => Err(NotBuilt(self)),
        }
    }

    /// The information that its observers receive.
    #[must_use]
    pub const fn provides(self) -> &'static [Need] {
        match self {
            Self::World => super::world::PROVIDES,
            #[cfg(madsim)]
            Self::Madsim => super::madsim::PROVIDES,
            #[cfg(not(madsim))]
            Self::Madsim => &[],
        }
    }

    /// The capabilities that it lacks.
    #[must_use]
    pub const fn cannot(self) -> &'static [Capability] {
        match self {
            Self::World => &[],
            #[cfg(madsim)]
            Self::Madsim => super::madsim::CANNOT,
            #[cfg(not(madsim))]
            Self::Madsim => &[],
        }
    }
}

/// The arenas of many runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Arenas {
    /// All runs are in one arena.
    One(ArenaKind),
    /// One of [`MADSIM_ONE_IN`] runs is in the arena `madsim`, whose runs take several times as
    /// long. The others are in `world`.
    Both,
}

/// See [`Arenas::Both`].
pub const MADSIM_ONE_IN: u64 = 8;

impl Arenas {
    /// All that this build has.
    #[must_use]
    pub const fn all_built() -> Self {
        if ArenaKind::Madsim.built().is_ok() { Self::Both } else { Self::One(ArenaKind::World) }
    }

    /// The stable name.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::One(arena) => arena.name(),
            Self::Both => "both",
        }
    }

    /// The arenas of that name.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        if name == Self::Both.name() {
            Some(Self::Both)
        } else {
            ArenaKind::from_name(name).map(Self::One)
        }
    }

    /// The arena of a scenario's run. If every run of it has older members or a tight driver, most
    /// have the driver. Handles run only in the world.
    #[must_use]
    pub fn of_run(self, scenario: &Scenario, seed: u64) -> ArenaKind {
        let needs_driver = self == Self::Both
            && (scenario.engine.older_nodes.low > 0 || scenario.engine.tight_driver.low);
        match self.of_seed(seed) {
            _ if scenario.has_handles() => ArenaKind::World,
            ArenaKind::World if needs_driver => ArenaKind::Madsim,
            ArenaKind::Madsim if needs_driver => ArenaKind::World,
            arena => arena,
        }
    }

    /// The arena of the run with this seed, in any other scenario.
    #[must_use]
    pub fn of_seed(self, seed: u64) -> ArenaKind {
        match self {
            Self::One(arena) => arena,
            // Seeds that follow each other in any steps are spread evenly.
            Self::Both if mix(seed, 0, 0, 0, 0).is_multiple_of(MADSIM_ONE_IN) => ArenaKind::Madsim,
            Self::Both => ArenaKind::World,
        }
    }
}

impl fmt::Display for ArenaKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// This build has no such arena.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the arena {0} is not in this build: build or install again with RUSTFLAGS=\"--cfg {0}\"")]
pub struct NotBuilt(pub ArenaKind);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_lead_back_to_their_arena() {
        for kind in ArenaKind::ALL {
            assert_eq!(ArenaKind::from_name(kind.name()), Some(kind));
            assert_eq!(Arenas::from_name(kind.name()), Some(Arenas::One(kind)));
        }
        assert_eq!(ArenaKind::from_name("moon"), None);
    }

    #[test]
    fn a_few_of_many_runs_are_in_the_slower_arena_whatever_their_steps() {
        assert_eq!(Arenas::from_name(Arenas::all_built().name()), Some(Arenas::Both));
        for step in [1, 2, 8, 64] {
            let slow = (0..8_000)
                .filter(|run| Arenas::Both.of_seed(run * step) == ArenaKind::Madsim)
                .count();
            assert!((900..1_100).contains(&slow), "{slow} of 8,000 in steps of {step}");
        }
    }

    /// The workspace sets the cfg for every build. This test fails if the setting is lost or an
    /// outer RUSTFLAGS replaces it.
    #[test]
    fn every_arena_is_in_this_build() {
        for kind in ArenaKind::ALL {
            assert_eq!(kind.built(), Ok(()), "{}", NotBuilt(kind));
        }
    }

    #[test]
    fn what_is_not_built_says_how_to_build_it() {
        let text = NotBuilt(ArenaKind::Madsim).to_string();
        assert!(text.ends_with("build or install again with RUSTFLAGS=\"--cfg madsim\""), "{text}");
    }

    #[test]
    fn every_checker_runs_in_every_arena_but_those_of_streams_which_the_world_has_not() {
        use squall_checkers::violation::Property;
        let missing = |kind: ArenaKind| Property::judged_by(kind.provides()).1;
        assert_eq!(missing(ArenaKind::World), [Property::Transport]);
        assert_eq!(missing(ArenaKind::Madsim), []);
    }
}
