//! Single runs of any system that are looked into. Shrinking, traces, stories and pages build on
//! them.

use std::any::Any;
use std::io::Write;
use std::sync::Arc;

use super::single::{Carried, How, Probe, taken_back};
use super::system::AnySystem;
use crate::plan::Plan;
use crate::run::record::course::Steering;
use crate::run::record::state_at::{Glance, StateAt, StepCount};
use crate::run::record::trace::Tracer;
use crate::run::settings::SettingsError;
use crate::story::chronicle::Chronicler;
use crate::system::Described;

macro_rules! followers {
    ($($variant:ident($observer:ty): $doc:literal,)+) => {
        /// An observer that can follow a run of any system.
        pub enum Follower {
            $(#[doc = $doc] $variant(Box<$observer>),)+
        }

        impl Follower {
            pub(super) fn of_process<P: Described>(self) -> Box<dyn Carried<P>> {
                match self { $(Self::$variant(observer) => observer,)+ }
            }
        }

        $(impl From<$observer> for Follower {
            fn from(observer: $observer) -> Self {
                Self::$variant(Box::new(observer))
            }
        })+
    };
}

followers! {
    Nobody(()): "Sees nothing.",
    Chronicle(Chronicler): "Writes a chronicle.",
    Trace(Tracer<Box<dyn Write + Send>>): "Writes a trace to any destination.",
    Text(Tracer<Vec<u8>>): "Keeps a trace in memory.",
    Count(StepCount): "Counts the steps up to a time.",
    Glance(Glance): "Looks at all nodes after a number of steps.",
}

impl Follower {
    /// Returns whether it shows the states of nodes.
    #[doc(hidden)]
    pub fn wants_states(&self) -> bool {
        matches!(self, Self::Glance(_))
            || matches!(self, Self::Chronicle(chronicler) if chronicler.with_states)
    }
}

/// A run with the observer that has followed it. `None` if the run hangs.
pub type Followed = Option<(Probe, Box<dyn Any + Send>)>;

impl dyn AnySystem + '_ {
    /// Runs a plan once. `None` if the system rejects the plan, or the run hangs.
    pub fn probe(&self, plan: &Arc<Plan>, how: How, steering: Steering) -> Option<Probe> {
        Some(self.follow(plan, how, Some(steering), ().into()).ok()??.0)
    }

    /// Runs a plan for an observer, and returns the observer. `None` if the run hangs.
    pub fn watch<O: Into<Follower> + Any>(
        &self,
        plan: &Arc<Plan>,
        how: How,
        observer: O,
    ) -> Result<Option<O>, SettingsError> {
        Ok(self.follow(plan, how, None, observer.into())?.map(|(_, observer)| taken_back(observer)))
    }

    /// The state of all nodes at a time. `None` if the run hangs.
    pub fn state_at(
        &self,
        plan: &Arc<Plan>,
        how: How,
        at_ns: u64,
    ) -> Result<Option<StateAt>, SettingsError> {
        let Some(counted) = self.watch(plan, how, StepCount::until(at_ns))? else {
            return Ok(None);
        };
        Ok(self.watch(plan, how, Glance::after(counted))?.and_then(Glance::seen))
    }
}

impl Probe {
    /// Stops a similar run that has not failed long after this one has.
    pub const fn patience(&self) -> Steering {
        Steering {
            until_ns: Some(self.course.end_ns + self.course.end_ns / 4 + 700_000_000),
            branch: None,
        }
    }
}
