//! `squall hunt`: explores scenarios until a budget is spent.
//!
//! This file turns the arguments into a new or an earlier state. Read next: [`explore`], which
//! continues from there.

mod arguments;
mod explore;
mod merge;
mod state;
mod summary;

use std::path::Path;

use squall_checkers::printable::counted;
use squall_raft::hash_encoding::Sink as _;

pub(super) use self::arguments::Hunt;
use self::explore::Explorer;
use self::state::{HuntState, StateFile};
use self::summary::HuntSummary;
use super::loaded::Scenarios;
use super::smoke::smoke_run;
use super::{Refused, output, run};
use crate::arena::ArenaKind;
use crate::arena::kind::Arenas;
use crate::campaign::exploration::{Exploration, Explored};
use crate::entropy::v1::Fold;
use crate::scenario::{Path as FieldPath, ScenarioError};
use crate::seeds::record::hex;

pub(super) fn hunt(arguments: &Hunt) -> Result<u8, Refused> {
    if !arguments.merge.is_empty() {
        return merge::merge(arguments);
    }
    let (scenarios, explored) = load(arguments)?;
    let state = match arguments.state.as_deref().filter(|path| path.exists()) {
        Some(path) => resumed(path, arguments, explored)?,
        None => {
            let base_seed = arguments.seed.map_or_else(run::default_seed, Ok)?;
            let exploration =
                Exploration::new(base_seed, arguments.shard.unwrap_or_default(), explored);
            let all = match super::program::program().system.support().arenas {
                [only] => Arenas::One(*only),
                _ => Arenas::all_built(),
            };
            HuntState::new(arguments.arena.map_or(all, Arenas::One), exploration)
        }
    };
    if let Arenas::One(arena) = state.arenas() {
        arena.built()?;
    }
    let exploration = &state.exploration;
    let (base_seed, runs, count) =
        (exploration.base_seed, exploration.runs(), exploration.scenarios.len());
    let before =
        if runs == 0 { String::new() } else { format!(", after {}", counted(runs, "earlier run")) };
    let smoke = smoke_run(&scenarios, base_seed)?;
    if let Some(failure) = smoke.as_ref().filter(|failure| failure.is_of_set_up) {
        if arguments.json {
            output::json(&HuntSummary::new(&state).with_smoke_failure(failure))?;
        }
        return Ok(failure.tell());
    }

    let explorer = Explorer::new(scenarios, state, arguments)?;
    eprintln!("base seed {base_seed}: a hunt in {}{before}", counted(count, "scenario"));
    let code = explorer.run(arguments);
    // A bug of the smoke run may be a known one, and else the hunt may have missed it.
    Ok(smoke
        .filter(|_| code == 0 && !explorer.has_failures())
        .map_or(code, |failure| failure.tell()))
}

/// Loads the scenarios, for running them and for deciding about them.
fn load(arguments: &Hunt) -> Result<(Scenarios, Vec<Explored>), Refused> {
    let (scenarios, mut explored) = (run::load(&arguments.scenarios)?, Vec::new());
    for (named, source) in scenarios.named.iter().zip(&scenarios.sources) {
        let mut fold = Fold::new();
        fold.bytes(source.text.as_bytes());
        // Only the world can reach every mark.
        let has_world = arguments.arena.is_none_or(|arena| arena == ArenaKind::World);
        let sought = if has_world { named.scenario.sometimes.clone() } else { Vec::new() };
        explored.push(Explored {
            sought,
            ..Explored::new(named.name.clone(), hex(fold.value()), named.scenario.swarm)
        });
    }
    Ok((scenarios, explored))
}

/// The state of a file. Options that are not given have the values of the file. The others must
/// agree with it.
fn resumed(
    path: &Path,
    arguments: &Hunt,
    scenarios: Vec<Explored>,
) -> Result<HuntState, ScenarioError> {
    let file = StateFile::read(path)?;
    let found = &file.state.exploration;
    let (base_seed, shard) =
        (arguments.seed.unwrap_or(found.base_seed), arguments.shard.unwrap_or(found.shard));
    let arenas = arguments.arena.map_or(file.state.arenas(), Arenas::One);
    file.belongs_to(
        &HuntState::new(arenas, Exploration::new(base_seed, shard, scenarios)),
        "this command",
    )?;
    if found.shard != shard {
        let path = FieldPath::new().field("exploration").field("shard");
        return Err(file.invalid(
            path,
            found.shard.to_string(),
            format!("{shard}, as in this command"),
        ));
    }
    Ok(file.state)
}
