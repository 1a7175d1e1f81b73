//! The CPU time of processes and of their threads, as Linux counts it.

use std::fs;

use crate::{Processes, Result};

/// The unit of a whole process's time.
const TICK_NS: u128 = 10_000_000;

/// The names of the statistics of [`layers_ns`]. Only Squall's members have the last two.
pub const LAYERS: [&str; 5] =
    ["client", "members", "their network and consensus", "their disks", "their state machines"];

/// The time of this process, of all members, and of the members' layers. Snapshots count for the
/// state machines.
pub fn layers_ns(members: &Processes) -> Result<[u128; 5]> {
    let sum = |of: &dyn Fn(&str) -> Result<u128>| {
        members.0.iter().map(|it| of(&it.id().to_string())).sum::<Result<u128>>()
    };
    let (all, runtime, disk) = (
        sum(&whole_ns)?,
        sum(&|it| threads_ns(it, "tokio"))?,
        sum(&|it| threads_ns(it, "squall-disk"))?,
    );
    Ok([
        whole_ns("self")?,
        all,
        runtime,
        disk,
        if disk > 0 { all.saturating_sub(runtime + disk) } else { 0 },
    ])
}

/// The time of the threads that run now, and whose name begins with these letters.
pub fn threads_ns(process: &str, name: &str) -> Result<u128> {
    let threads = fs::read_dir(format!("/proc/{process}/task"))?
        .filter_map(|thread| Some(thread.ok()?.path()));
    let named = threads.filter(|thread| {
        fs::read_to_string(thread.join("comm")).is_ok_and(|found| found.starts_with(name))
    });
    let texts = named.filter_map(|thread| fs::read_to_string(thread.join("schedstat")).ok());
    texts.map(|text| Ok(text.split(' ').next().unwrap_or_default().parse::<u128>()?)).sum()
}

/// Includes the threads that have ended.
fn whole_ns(process: &str) -> Result<u128> {
    let stat = fs::read_to_string(format!("/proc/{process}/stat"))?;
    let fields = stat.rsplit(')').next().unwrap_or_default().split_whitespace();
    fields.skip(11).take(2).map(|ticks| Ok(ticks.parse::<u128>()? * TICK_NS)).sum()
}
