//! A system as a RON file. Each field stands for a flag, so both have the same checks.
//!
//! Only `needs` and `build` concern the real machine. They come before anything is simulated.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use clap::CommandFactory as _;
use serde::Deserialize;
use squall_ctl::shell::quoted;

use super::commands::Template;
use super::{LINUX, Options};
use crate::scenario::error::{parse_ron, read_file, suggest};
use crate::scenario::{Invalid, Path as FieldPath, ScenarioError};

/// The folder for what `build` makes, with a subfolder for each system.
const BUILT: &str = "target/squall-systems";

#[derive(Default, Deserialize)]
#[serde(rename = "System", default, deny_unknown_fields)]
struct SystemFile {
    /// Real paths, each with the package of Debian that has it.
    needs: BTreeMap<String, String>,
    build: Values,
    node: Values,
    older_node: Values,
    set_up: Values,
    client: Values,
    maelstrom: Values,
    model: Values,
    initial: Values,
    nodes: Values,
    clients: Values,
    file: Values,
    write: BTreeMap<String, String>,
    share: Values,
    file_system: Values,
    may_exit: Values,
    leader_text: Values,
    fail_text: Values,
    date: Values,
    time_scale_percent: Values,
    warm_up: Values,
    only_leaders_answer: Values,
    client_faults: Values,
    crashes: Values,
}

/// The values of a flag: a string, a number, `true` or `false`, or a list of these.
#[derive(Default, Deserialize)]
#[serde(from = "ron::Value")]
struct Values(Vec<Option<String>>);

impl From<ron::Value> for Values {
    fn from(value: ron::Value) -> Self {
        let word = |value| match value {
            ron::Value::String(text) => Some(text.replace("\r\n", "\n")),
            ron::Value::Bool(_) | ron::Value::Number(_) => ron::to_string(&value).ok(),
            _ => None,
        };
        Self(if let ron::Value::Seq(all) = value {
            all.into_iter().map(word).collect()
        } else {
            vec![word(value)]
        })
    }
}

/// A mistake in a value of a field.
fn invalid(
    field: &'static str,
    at: usize,
    found: impl Into<String>,
    expected: impl Into<String>,
) -> Invalid {
    Invalid {
        path: FieldPath::new().field(field).item(at),
        found: found.into(),
        expected: expected.into(),
    }
}

impl SystemFile {
    /// Each value with its field, and its place in that.
    fn values(&self) -> Result<Vec<(&'static str, usize, String)>, Invalid> {
        macro_rules! fields {
            ($($name:ident)*) => { [$((stringify!($name), &self.$name)),*] };
        }
        let fields = fields!(build node older_node set_up client maelstrom model initial nodes
            clients file share file_system may_exit leader_text fail_text date time_scale_percent
            warm_up only_leaders_answer client_faults crashes);

        let mut all = Vec::new();
        for (field, Values(values)) in fields {
            for (at, value) in values.iter().cloned().enumerate() {
                let expected = "a string in quotes, a number, true or false";
                all.push((
                    field,
                    at,
                    value.ok_or_else(|| invalid(field, at, "of another type", expected))?,
                ));
            }
        }
        let texts =
            self.write.iter().map(|(path, text)| format!("{path}={}", text.replace("\r\n", "\n")));
        all.extend(texts.map(|text| ("write", 0, text)));
        all.iter().try_for_each(|(field, at, value)| check(field, *at, value))?;

        let lacks = |values: &Values| values.0.is_empty();
        match () {
            () if lacks(&self.node) => {
                Err(invalid("node", 0, "missing", "the command of a server"))
            }
            () if lacks(&self.model) && !lacks(&self.initial) => {
                Err(invalid("initial", 0, "alone", "also `model`"))
            }
            () if lacks(&self.client) && lacks(&self.maelstrom) && !lacks(&self.clients) => {
                Err(invalid("clients", 0, "alone", "also `client`"))
            }
            () => Ok(all),
        }
    }

    fn check_needs(&self) -> Result<(), Invalid> {
        let missing = self.needs.iter().filter(|(path, _)| !Path::new(path).exists());
        let (paths, packages): (Vec<_>, Vec<_>) =
            missing.map(|(path, package)| (&**path, &**package)).unzip();
        let expected = format!("their packages: sudo apt-get install {}", packages.join(" "));
        if paths.is_empty() {
            Ok(())
        } else {
            Err(invalid("needs", 0, format!("without {}", paths.join(", ")), expected))
        }
    }
}

/// Checks a value as its flag does.
fn check(field: &'static str, at: usize, value: &str) -> Result<(), Invalid> {
    let all = Options::command();
    let Some(flag) = all.get_arguments().find(|flag| flag.get_id() == field) else { return Ok(()) };
    if at > 0 && !matches!(flag.get_action(), clap::ArgAction::Append) {
        return Err(invalid(field, at, "with several values", "one"));
    }

    let alone = clap::Command::new("")
        .arg(clap::Arg::new("it").value_parser(flag.get_value_parser().clone()));
    let Err(error) = alone.try_get_matches_from(["", "--", value]) else { return Ok(()) };
    let choices = flag.get_possible_values();
    let choices = Vec::from_iter(choices.iter().map(clap::builder::PossibleValue::get_name));
    let expected = match std::error::Error::source(&error) {
        Some(why) => format!("another value ({why})"),
        None => format!("one of {}{}", choices.join(", "), suggest(value, choices.iter().copied())),
    };
    Err(invalid(field, at, format!("{value:?}"), expected))
}

/// Runs the commands that build a system's programs, unless its folder is as at the last time.
fn build(commands: &[(usize, &str)], folder: &Path, out: &Path) -> Result<(), Invalid> {
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    let times = entries.filter_map(|it| {
        Some((it.path(), it.metadata().ok().filter(|it| it.is_file())?.modified().ok()?))
    });
    let (state, stamp) = (format!("{:?}", BTreeMap::from_iter(times)), out.join(".built"));
    if commands.is_empty() || std::fs::read_to_string(&stamp).is_ok_and(|last| last == state) {
        return Ok(());
    }

    let unwritable = |error| {
        invalid("build", 0, format!("with an error ({error})"), format!("to write to {BUILT}"))
    };
    std::fs::create_dir_all(out).map_err(unwritable)?;
    for (at, command) in commands {
        squall_ctl::terminal::err(format_args!("building: {command}\n"));
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", &command.replace("{out}", &quoted(out).to_string())]).current_dir(folder);
        let status =
            shell.stdin(Stdio::null()).stdout(std::io::stderr()).status().map_err(unwritable)?;
        if !status.success() {
            return Err(invalid(
                "build",
                *at,
                format!("with a command that fails ({status})"),
                "the exit code 0",
            ));
        }
    }
    std::fs::write(stamp, state).map_err(unwritable)
}

/// The options of a system file. The given flags replace its fields.
pub(super) fn read(path: &Path, given: &[String]) -> Result<Options, String> {
    let (name, text) = (path.display().to_string(), read_file(path).map_err(|it| it.to_string())?);
    let locate = |invalid| ScenarioError::locate(&name, &text, &invalid);
    let file: SystemFile = parse_ron(&name, &text, "a system").map_err(|it| it.to_string())?;
    let values = file
        .values()
        .and_then(|all| file.check_needs().map(|()| all))
        .map_err(|it| locate(it).to_string())?;

    let absolute =
        |path: PathBuf| std::path::absolute(path).map_err(|error| format!("{name}: {error}"));
    let folder = absolute(path.to_owned())?.with_file_name("");
    let out = absolute(Path::new(BUILT).join(path.file_stem().unwrap_or_default()))?;
    let (builds, mut values): (Vec<_>, Vec<_>) = values.into_iter().partition(|it| it.0 == "build");
    let builds = Vec::from_iter(builds.iter().map(|(_, at, command)| (*at, &**command)));
    build(&builds, &folder, &out).map_err(|it| locate(it).to_string())?;

    let flag = |field: &str| format!("--{}", field.replace('_', "-"));
    values.retain(|(field, ..)| {
        given.iter().all(|word| word.split('=').next() != Some(&flag(field)))
    });
    let words = values.iter().map(|(field, _, value)| format!("{}={value}", flag(field)));
    let mut options = Options::of_flags(&Vec::from_iter(words.chain(given.iter().cloned())))?;
    options.file_system.get_or_insert_with(|| LINUX.to_owned());
    options.folders = builds.first().map(|_| out).into_iter().chain([folder]).collect();

    for (field, at, value) in values {
        let checked = match field {
            "node" | "older_node" | "set_up" | "client" => {
                Template::new(&value, &options).map(drop)
            }
            "write" => super::commands::check_placeholders(&value),
            "file" | "share" => {
                let path = value.split('=').next().unwrap_or_default();
                std::fs::metadata(options.find(path))
                    .map(drop)
                    .map_err(|error| format!("{path}: {error}"))
            }
            _ => Ok(()),
        };
        if let Err(why) = checked {
            let ScenarioError { line, column, .. } = locate(invalid(field, at, "", ""));
            return Err(format!("{name}:{line}:{column}: {why}"));
        }
    }
    Ok(options)
}
