//! A plan as the text of a scenario, with the same settings, faults and operations. Each seed gives
//! it other luck.

use std::fmt::Write as _;

use super::short::{CALM_ENGINE, clients_text, unless_default};
use super::text::{line, list};
use super::{Ends, Fault, Plan, When};
use crate::scenario::engine::EngineChanges;
use crate::scenario::{self, Range, Target};

impl Plan {
    /// The text of the scenario. It can only give a range for the priorities of the nodes.
    #[doc(hidden)]
    pub fn to_scenario(&self) -> String {
        let mut out = String::from("Scenario(\n");
        self.write_conditions(&mut out);
        // A scenario draws these settings, or derives them from others, unless it names them.
        let (mut changes, engine) =
            (EngineChanges::between(&CALM_ENGINE, &self.engine), self.engine);
        (changes.segment_bytes, changes.zero_ahead_bytes) =
            (Some(engine.segment_bytes), Some(engine.zero_ahead_bytes));
        (changes.piece_bytes, changes.disk_stall) =
            (Some(engine.piece_bytes), Some(engine.disk_stall));

        let priority = self.priorities.iter().min().zip(self.priorities.iter().max());
        let priority =
            priority.map_or_else(String::new, |(low, high)| format!("priority: ({low}, {high}), "));
        let _ = writeln!(out, "    engine: ({priority}{},", &line(&changes)[1..]);
        list(&mut out, "faults", &Vec::from_iter(self.faults.iter().cloned().map(fault)));

        let _ = writeln!(out, "    clients: [Kv(load: Script({}))],", clients_text(&self.clients));
        unless_default(&mut out, "never", &self.never);
        unless_default(&mut out, "expect", &self.expect);
        out + ")\n"
    }
}

fn fault(Fault { when, ends, outside_atlas, mut what, .. }: Fault) -> scenario::Fault {
    // A list in a plan may name a node twice, and one in a scenario may not.
    what.replace_whole_targets(|who| {
        if let Target::Each(items) = who {
            for item in std::mem::take(items) {
                if !(matches!(item, Target::Node(_) | Target::Leader) && items.contains(&item)) {
                    items.push(item);
                }
            }
        }
    });

    let when = match when {
        When::At(at) => scenario::When::At(at),
        When::On { event, who, nth, after, plus } => scenario::When::On {
            event,
            who,
            nth: Range::fixed(nth),
            after,
            plus: Range::fixed(plus),
            times: 1,
        },
        When::DiskOp { who, nth, after, executed } => {
            scenario::When::DiskOp { who, nth: Range::fixed(nth), after, executed, times: 1 }
        }
    };

    let (until, lasts) = match ends {
        Ends::At(end) => (Some(end), None),
        Ends::After(span) => (None, Some(Range::fixed(span))),
        Ends::WithPhase | Ends::Never => (None, None),
    };
    scenario::Fault {
        when,
        every: None,
        until,
        lasts,
        permanent: ends == Ends::Never,
        chance_ppm: None,
        outside_atlas,
        what,
    }
}
