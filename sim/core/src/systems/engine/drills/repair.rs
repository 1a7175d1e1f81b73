//! The planner of `squall wal repair` must judge a folder as a start does, and its changes must
//! bring the log that it forecasts.

use squall_raft::log_view::View;
use squall_raft::process::DiskOp;
use squall_raft::store::Recovered;
use squall_raft::store::recovery::Forecast;
use squall_raft::store::repair::{Change, Next, Plan, Planner};

use super::copy::DiskCopy;
use super::same;

/// A disk after its repair and a start.
pub(super) struct Repaired {
    pub disk: DiskCopy,
    pub plan: Plan,
    pub recovered: Recovered,
}

/// Repairs a disk, if it needs that, and starts from it. `None` if there is no repair.
pub(super) fn judge(mut disk: DiskCopy) -> Result<Option<Repaired>, String> {
    let (mut planner, mut op) = Planner::start(disk.options.identity);
    let plan = loop {
        match planner.step(disk.demand(&op)?) {
            Next::Do(next) => op = next,
            Next::Plan(plan) => break plan,
            Next::Hopeless(error) => {
                return same("the error of a start", disk.start().err(), Some(error))
                    .map(|()| None);
            }
        }
    };

    if let Some(remedy) = plan.remedies.first() {
        same("the error of a start", disk.start().err().as_ref(), Some(&remedy.against))?;
    }
    for change in plan.changes() {
        let ops = match change {
            Change::SetAside { file } => vec![DiskOp::Remove { file }],
            change => change.ops(disk.read(change.file()).len() as u64),
        };
        ops.iter().try_for_each(|op| disk.demand(op).map(drop))?;
    }

    let recovered =
        disk.start().map_err(|error| format!("a start refuses the repaired log: {error}"))?;
    compare(&plan.forecast, &recovered)?;
    Ok(Some(Repaired { disk, plan, recovered }))
}

fn compare(forecast: &Forecast, recovered: &Recovered) -> Result<(), String> {
    let log = &recovered.log;
    let damaged =
        log.iter().filter(|(_, payload)| matches!(payload, View::Damaged(_))).map(|(id, _)| id);
    same("the forecast of term and vote", forecast.hard_state, recovered.hard_state)?;
    same(
        "the forecast of the log's ends",
        (forecast.purged, forecast.last),
        (recovered.purged, log.last().index),
    )?;
    same("the forecast of the number of entries", forecast.entries, log.iter().count() as u64)?;
    same("the forecast of the damaged entries", &forecast.damaged, &damaged.collect())?;
    same("the forecast of the snapshot", &forecast.published, &recovered.published)?;
    same("the forecast of the torn bytes", forecast.torn_bytes, recovered.torn_bytes)
}
