//! Programs, as campaigns and records know them.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use squall_checkers::violation::Property;
use squall_core::disk::mount::Model;
use squall_core::run::record::course::Steering;
use squall_core::runner::crashpoints::{Part, Walk};
use squall_core::runner::probes::{Followed, Follower};
use squall_core::runner::single::{Accounted, Ran, start};
use squall_core::runner::system::{AnySystem, Named, Support};
use squall_ctl::{shell, terminal};
use squall_language::extras::ScenarioExtras;

use super::commands::Template;
use super::images::Images;
use super::options::ECHO;
use super::system::{Programs, Spec};
use super::{Options, pace};
use crate::arena::ArenaKind;
use crate::plan::Client;
use crate::run::settings::SettingsError;
use crate::scenario::error::without_bom;
use crate::scenario::text::{Text, blanked};
use crate::scenario::vocabulary::Vocabulary;
use crate::scenario::{Mark, ScenarioError, Source};
use crate::system::SystemKind;
use crate::{How, Plan};

/// The runs on the default disk after which a failure is blamed on a weaker one.
const OTHER_DISKS: u64 = 12;

const KEPT_FAILURES: usize = 32;

struct Target {
    spec: Arc<Spec>,
    /// The number of nodes, unless the scenario decides.
    nodes: Option<u64>,
    /// The time of the first success in a run without faults.
    first_success_ns: OnceLock<Option<u64>>,
    /// The last failures. The work on their records would run each of them twice more.
    failures: Mutex<VecDeque<(How, Accounted)>>,
}

/// Checks the options. The scenarios of this process then take the words of programs.
pub(crate) fn system(mut options: Options) -> Result<Box<dyn AnySystem>, String> {
    let templates = |lines: &[String]| {
        lines.iter().map(|line| Template::new(line, &options)).collect::<Result<Vec<_>, _>>()
    };
    let (servers, mut clients) = (templates(&options.node)?, templates(&options.client)?);
    let (older_servers, set_up) =
        (templates(&options.older_node)?, templates(options.set_up.as_slice())?.pop());
    if let Some(workload) = &options.maelstrom {
        (options.client, clients) = (vec![workload.clone()], vec![Template::built_in(workload)]);
        options.model = (workload != ECHO).then(|| "kv".to_owned());
    }

    let nodes = match (&servers[..], options.nodes) {
        ([], _) => return Err("found no program for the nodes, expected at least one".to_owned()),
        ([_], nodes) if options.maelstrom.is_some() => nodes,
        ([only], nodes) => nodes.or((!only.knows_other_nodes(&options)).then_some(1)),
        (each, Some(nodes)) if nodes != each.len() as u64 => {
            return Err(format!(
                "found {} commands for {nodes} nodes, expected one, or one for each",
                each.len()
            ));
        }
        (each, _) => Some(each.len() as u64),
    };

    Vocabulary { kinds: &[], marks: &[], events: &[], has_programs: true }.install();
    let of_crashes =
        ["short", "recoveries", "disks"].into_iter().filter(|_| !options.has_crashes());
    super::UNFIT_SCENARIOS
        .get_or_init(|| of_crashes.chain(older_servers.is_empty().then_some("upgrade")).collect());

    let images = Images::new(options.disk_model()).into();
    let spec = Arc::new(Spec { options, servers, clients, older_servers, set_up, images });
    spec.image(0, 1).map_err(|(_, why)| why)?;
    Ok(Box::new(Target {
        spec,
        nodes,
        first_success_ns: OnceLock::new(),
        failures: Mutex::default(),
    }))
}

impl Target {
    /// Makes one run with a fixed seed, so that each command draws the same plans.
    fn measure_first_success(&self) -> Option<u64> {
        let (named, extras) =
            (self as &dyn AnySystem).read(&super::smoke(self.nodes.unwrap_or(3), 3), false).ok()?;
        let (programs, plan) = (self.programs(), Arc::new(self.plan(&named, &extras, 0)));
        programs.judge(plan, How::default(), &|_| ()).ok()?;
        programs.notes().first_success_ns
    }

    fn programs(&self) -> Programs {
        Programs { spec: Arc::clone(&self.spec), notes: Arc::default() }
    }
}

/// Ends this process if the programs cannot be judged. Other seeds would only say the same, and
/// some would take long to.
fn leave_if_refused(programs: &Programs, plan: &Arc<Plan>) {
    static FIRST: Mutex<()> = Mutex::new(());
    let Some((code, why)) = programs.notes().refusal.take() else { return };
    let _first = FIRST.lock();
    let what = if code == crate::cli::UNSUPPORTED { "not supported: " } else { "" };
    terminal::err(format_args!(
        "\n{what}{why}\n  in {} seed {}\n",
        shell::quoted(&plan.scenario),
        plan.seed
    ));
    crate::cli::leave(code, &why, plan)
}

impl AnySystem for Target {
    fn split(
        &self,
        source: &Source,
        is_bundled: bool,
    ) -> Result<(String, ScenarioExtras), ScenarioError> {
        let whole = without_bom(&source.text);
        let (text, mut extras, mut taken) =
            (Text::new(whole), ScenarioExtras::default(), Vec::new());
        if is_bundled {
            // These are tuned to our engine.
            taken.extend(
                ["sometimes", "never", "expect"].into_iter().filter_map(|name| text.field(name)),
            );
        } else if let Some(field) =
            text.field("sometimes").filter(|field| text.punct(field.start + 2) == Some('['))
        {
            for item in text.items(field.start + 2).into_iter().filter(|item| item.len() == 1) {
                let said = text.says(text.tokens()[item.start]);
                if let (Ok(name), Err(_)) = (ron::from_str(said), ron::from_str::<Mark>(said)) {
                    extras.marks.push(name);
                    taken.push(item);
                }
            }
        }

        let rest =
            blanked(whole, &Vec::from_iter(taken.into_iter().map(|part| text.with_comma(part))));
        Ok((if is_bundled { rest.replace("outside_atlas: true,", "") } else { rest }, extras))
    }

    fn plan(&self, named: &Named, _: &ScenarioExtras, seed: u64) -> Plan {
        let mut plan = Plan::draw(&named.name, &named.scenario, seed);
        plan.clients.iter_mut().for_each(|client| client.operations.clear());
        let options = &self.spec.options;
        // Each node needs a client if each one has to answer.
        let enough = self.nodes.unwrap_or(plan.nodes).max(plan.clients.len() as u64);
        let clients = options.clients.or(options.demands_each_node().then_some(enough));
        let clients = if self.spec.clients.is_empty() { Some(0) } else { clients };
        if let Some((count, first)) = clients.zip(plan.clients.first().cloned()) {
            plan.clients = (1..=count).map(|id| Client { id, ..first.clone() }).collect();
        }

        if let Some(nodes) = self.nodes {
            (nodes + 1..=plan.nodes)
                .rev()
                .for_each(|node| crate::shrink::removals::remove_node(&mut plan, node));
            (plan.nodes, plan.priorities) = (nodes, Vec::new());
            // A cut between two nodes, for example, has no place in a cluster of one.
            let (mut faults, bare) = (std::mem::take(&mut plan.faults), plan.clone());
            if (Plan { faults: faults.clone(), ..bare.clone() }).validate().is_err() {
                faults.retain(|fault| {
                    Plan { faults: vec![fault.clone()], ..bare.clone() }.validate().is_ok()
                });
            }
            plan.faults = faults;
        }

        if !options.has_crashes() {
            pace::spare_memory(&mut plan);
        }
        let measure = || *self.first_success_ns.get_or_init(|| self.measure_first_success());
        let first_success_ns =
            if options.warms_up() && !plan.faults.is_empty() { measure() } else { None };
        pace::fit(&mut plan, options.time_scale_percent, first_success_ns);
        plan
    }

    fn support(&self) -> Support {
        Support {
            arenas: &[ArenaKind::World],
            cannot: SystemKind::Programs.row().cannot,
            has_listed_kinds: false,
            shows_leaders: true,
            surveys_log: false,
        }
    }

    fn has_programs(&self) -> bool {
        true
    }

    fn remark_on(&self, plan: &Arc<Plan>) -> Option<String> {
        let kind = self.spec.options.file_system.as_ref().filter(|kind| *kind != super::LINUX)?;
        // Each of these runs equals the failing one until a disk loses something.
        for salt in 0..OTHER_DISKS {
            let images = Images::new(Model::Linux { salt }).into();
            let programs = Programs {
                spec: Spec { images, ..(*self.spec).clone() }.into(),
                notes: Arc::default(),
            };
            let ran = programs.judge(Arc::clone(plan), How::default(), &|_| ()).ok()?;
            ran.judged.failure.is_none().then_some(())?;
        }
        Some(format!(
            "this failure probably needs the weaker promises of `--file-system {kind}`: on ext4 or \
             XFS (`linux`), the run passes with {OTHER_DISKS} draws of what the disks lose"
        ))
    }

    fn properties(&self, _: ArenaKind) -> (Vec<Property>, Vec<Property>) {
        let mut properties = SystemKind::Programs.row().properties;
        properties.retain(|property| {
            self.spec.options.model.is_some() || *property != Property::Linearizability
        });
        (properties, Vec::new())
    }

    fn is_of_user(&self) -> bool {
        true
    }

    fn judge_with_account(
        &self,
        plan: Arc<Plan>,
        how: How,
        failed: &dyn Fn(&Ran),
    ) -> Result<Accounted, SettingsError> {
        let key = How { twice: false, apart: false, ..how };
        let failures = || self.failures.lock().unwrap_or_else(PoisonError::into_inner);
        let known = failures()
            .iter()
            .find(|(how, (ran, _))| *how == key && ran.judged.plan == plan)
            .cloned();
        if let Some((_, known)) = known {
            failed(&known.0);
            return Ok(known);
        }

        let programs = self.programs();
        let (mut ran, account) = programs.judge_with_account(
            Arc::clone(&plan),
            How { apart: false, ..how },
            &|ran| {
                leave_if_refused(&programs, &plan);
                failed(ran);
            },
        )?;
        leave_if_refused(&programs, &plan);
        if let Some((failure, declined)) =
            ran.judged.failure.as_mut().zip(super::describe_declined(&account.declined_calls))
        {
            failure.message.extend(["\n  ", &declined]);
        }
        ran.own_marks = std::mem::take(&mut programs.notes().marks);

        if ran.judged.failure.is_some() {
            failures().truncate(KEPT_FAILURES - 1);
            failures().push_front((key, (ran.clone(), account.clone())));
        }
        Ok((ran, account))
    }

    fn follow(
        &self,
        plan: &Arc<Plan>,
        how: How,
        steering: Option<Steering>,
        follower: Follower,
    ) -> Result<Followed, SettingsError> {
        // Shrinking must not take away a node that the commands name.
        if steering.is_some() && self.nodes.is_some_and(|nodes| nodes != plan.nodes) {
            return Ok(None);
        }
        // The tracer ends a program that hangs.
        self.programs().follow(plan, How { apart: false, ..how }, steering, follower)
    }

    fn walk(
        &self,
        plan: &Arc<Plan>,
        how: How,
        part: Part,
        told: &mut dyn FnMut(u64, &Walk),
    ) -> Result<Walk, SettingsError> {
        let programs = self.programs();
        let walk = programs.walk(plan, how, part, &mut |at_ns, walk| {
            leave_if_refused(&programs, plan);
            told(at_ns, walk);
        });
        leave_if_refused(&programs, plan);
        walk
    }

    fn stop_before(
        &self,
        plan: &Arc<Plan>,
        event: u64,
        wait: fn(&[(String, i32)]),
    ) -> Result<(), String> {
        let run_until = |steps: u64| {
            let (mut run, mut taken) = (
                start(plan, &self.programs(), How::default(), &mut ())
                    .map_err(|it| it.to_string())?,
                0,
            );
            while taken < steps && run.arena().events() < event && !run.is_over() {
                run.step(&mut ());
                taken += 1;
            }
            Ok::<_, String>((run, taken))
        };

        let (run, steps) = run_until(u64::MAX)?;
        if run.arena().events() < event {
            return Err(format!(
                "found event {event}, expected at most {}, with which the run ends",
                run.arena().events()
            ));
        }

        drop(run);
        let (run, _) = run_until(steps.saturating_sub(1))?;
        let mut stopped = Vec::new();
        for (node, machine) in
            run.arena().nodes().filter_map(|node| Some((node, run.arena().process(node)?)))
        {
            for (client, child, pid) in machine.release() {
                let name =
                    if client == 0 { format!("n{node}") } else { format!("client {client}") };
                stopped.push((name + &child.map(|it| format!(" {it}")).unwrap_or_default(), pid));
            }
        }
        wait(&stopped);
        Ok(())
    }
}
