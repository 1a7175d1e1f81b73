//! The command lines of programs with their placeholders, and the files of a new disk. Both are
//! checked before anything runs.

use std::io::Read as _;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use squall_core::disk::Disk;
use squall_core::disk::mount::Model;
use squall_linux::{Command, HOME, address_of, interpreter_in, name_of};

use super::Options;
use crate::scenario::error::suggest;

pub(super) const PORT: u16 = 7_000;

const COPIED_BYTES_MAX: u64 = 256 << 20;

/// The placeholders by which a node can tell itself from others, and all the rest.
const OF_CLUSTERS: [&str; 6] = ["addresses", "peers", "hosts", "id", "index", "nodes"];
const OTHERS: [&str; 6] = ["address", "host", "ip", "port", "client", "seed"];

/// The values that placeholders depend on.
#[derive(Clone, Copy)]
pub(super) struct Seat {
    /// The number of a node or of a client, from 1.
    pub id: u64,
    pub nodes: u64,
    /// The number of a client's start among those of all clients.
    pub start: u64,
    pub seed: u64,
}

/// A command with placeholders.
#[derive(Clone)]
pub(super) struct Template {
    command: Command,
    /// The name of its executable or script.
    pub name: String,
    /// A script below the working folder is copied, so that it finds the other files beside itself.
    copied: Option<String>,
}

impl Seat {
    fn values(self, placeholder: &str) -> Vec<String> {
        let (node, address) =
            ((self.id - 1) % self.nodes + 1, |node| format!("{}:{PORT}", address_of(node)));
        vec![match placeholder {
            "addresses" => return (1..=self.nodes).map(address).collect(),
            "peers" => {
                return (1..=self.nodes).filter(|other| *other != node).map(address).collect();
            }
            "hosts" => return (1..=self.nodes).map(name_of).collect(),
            "id" => self.id.to_string(),
            "index" => (self.id - 1).to_string(),
            "nodes" => self.nodes.to_string(),
            "address" => address(node),
            "host" => name_of(node),
            "ip" => address_of(node).to_string(),
            "port" => PORT.to_string(),
            "client" => self.start.to_string(),
            _ => self.seed.to_string(),
        }]
    }

    /// A list that stands alone gives a word for each item. Anywhere else, and as `{list,}`, it is
    /// joined by commas.
    fn fill(self, word: &str) -> Vec<String> {
        let mut filled = word.to_owned();
        for placeholder in placeholders(word).filter(|it| is_known(it)) {
            let (values, braced) =
                (self.values(placeholder.trim_end_matches(',')), format!("{{{placeholder}}}"));
            if word == braced && !placeholder.ends_with(',') {
                return values;
            }
            filled = filled.replace(&braced, &values.join(","));
        }
        vec![filled]
    }
}

/// The lower-case words in braces. Other braces, such as those of JSON, are plain text.
fn placeholders(word: &str) -> impl Iterator<Item = &str> {
    let is_name = |name: &&str| {
        name.len() > 1 && name.trim_end_matches(',').bytes().all(|byte| byte.is_ascii_lowercase())
    };
    word.split('{').skip(1).filter_map(|rest| Some(rest.split_once('}')?.0)).filter(is_name)
}

fn known() -> impl Iterator<Item = &'static str> {
    OF_CLUSTERS.into_iter().chain(OTHERS)
}

fn is_known(placeholder: &str) -> bool {
    known().any(|name| name == placeholder.trim_end_matches(','))
}

pub(super) fn check_placeholders(text: &str) -> Result<(), String> {
    // A shell's `${name}` is no mistake.
    let is_unknown = |found: &&str| !is_known(found) && !text.contains(&format!("${{{found}}}"));
    let Some(found) = placeholders(text).find(is_unknown) else { return Ok(()) };
    let (all, nearest) = (Vec::from_iter(known()).join(", "), suggest(found, known()));
    Err(format!("found {{{found}}}, expected one of {all}{nearest}"))
}

impl Template {
    /// Stands for the client of a workload, which is no program.
    pub fn built_in(name: &str) -> Self {
        Self { command: Command::default(), name: name.to_owned(), copied: None }
    }

    pub fn new(line: &str, options: &Options) -> Result<Self, String> {
        let refuse = |why: &str| format!("`{line}`: {why}");
        let mut arguments =
            shlex::split(line).ok_or_else(|| refuse("found an open quote, expected its end"))?;

        check_placeholders(line).map_err(|why| refuse(&why))?;

        if let Some(found) = arguments
            .iter()
            .find(|word| ["|", "&", "&&", ";", "<", ">", ">>", "2>&1"].contains(&word.as_str()))
        {
            return Err(refuse(&format!(
                "found `{found}`, expected one program with its arguments, because no shell runs \
                 it; `sh -c '...'` starts one"
            )));
        }

        let variables = arguments
            .iter()
            .take_while(|word| word.split_once('=').is_some_and(|(name, _)| !name.contains('/')))
            .count();
        let environment = arguments.drain(..variables).collect();
        let script = executable(arguments.first().map_or("", String::as_str), options)
            .map_err(|why| refuse(&why))?;
        let (name, mut shared) =
            (text(Path::new(script.file_name().unwrap_or_default())), files_of(&script));
        let (given, mut copied) = (std::mem::replace(&mut arguments[0], text(&script)), None);
        if let Some(interpreter) = interpreter_of(&script).map_err(|why| refuse(&why))? {
            shared.extend(files_of(Path::new(&interpreter[0])));
            if given.contains('/') && !given.starts_with('/') && !given.contains("..") {
                (arguments[0], copied) = (given.clone(), Some(given));
            }
            arguments.splice(..0, interpreter);
        }

        for folder in &options.share {
            shared.push(text(
                &std::fs::metadata(options.find(folder))
                    .and(std::path::absolute(options.find(folder)))
                    .map_err(|error| format!("--share {folder}: {error}"))?,
            ));
        }

        let command = Command { path: arguments[0].clone(), arguments, environment, shared };
        command.probe().map_err(|why| format!("`{line}` {why}"))?;
        Ok(Self { command, name, copied })
    }

    pub fn knows_other_nodes(&self, options: &Options) -> bool {
        let words = self
            .command
            .arguments
            .iter()
            .chain(&self.command.environment)
            .chain(&options.write)
            .chain(&options.set_up);
        words
            .flat_map(|word| placeholders(word))
            .any(|name| OF_CLUSTERS.contains(&name.trim_end_matches(',')))
    }

    pub fn fill(&self, seat: Seat) -> Command {
        let fill = |words: &[String]| words.iter().flat_map(|word| seat.fill(word)).collect();
        Command {
            arguments: fill(&self.command.arguments),
            environment: fill(&self.command.environment),
            ..self.command.clone()
        }
    }
}

fn text(path: &Path) -> String {
    path.display().to_string()
}

/// The real files that an executable may read. An interpreter in `bin` has its libraries beside
/// that folder, and finds them by its own path.
fn files_of(path: &Path) -> Vec<String> {
    let paths = [path.to_owned(), path.canonicalize().unwrap_or_else(|_| path.to_owned())];
    let prefixes =
        paths.iter().filter_map(|it| it.parent().filter(|bin| bin.ends_with("bin"))?.parent());
    let beside =
        prefixes.flat_map(|prefix| ["bin", "lib", "conf", "pyvenv.cfg"].map(|it| prefix.join(it)));
    paths.iter().cloned().chain(beside).map(|path| text(&path)).collect()
}

/// The words of the line `#!`, if the file is a script.
fn interpreter_of(script: &Path) -> Result<Option<Vec<String>>, String> {
    let mut head = Vec::new();
    // An executable need not be readable.
    let _ = std::fs::File::open(script).and_then(|file| file.take(256).read_to_end(&mut head));
    let (Some(words), script) = (interpreter_in(&head), script.display()) else { return Ok(None) };
    if words.iter().any(|word| word.ends_with('\r')) {
        return Err(format!(
            "{script}:1: found a line that ends with CR LF, expected LF, as Linux does"
        ));
    }
    if !words[0].starts_with('/') || !Path::new(&words[0]).is_file() {
        return Err(format!(
            "{script}:1: found no interpreter {:?}, expected its absolute path",
            words[0]
        ));
    }
    Ok(Some(words))
}

/// Finds an executable as a shell does.
fn executable(name: &str, options: &Options) -> Result<PathBuf, String> {
    let (found, place) = match name.contains('/') {
        true => (Some(options.find(name)).filter(|path| path.is_file()), ""),
        false => (
            std::env::split_paths(&std::env::var_os("PATH").unwrap_or_default())
                .map(|it| it.join(name))
                .find(|it| it.is_file()),
            " in PATH",
        ),
    };

    let found = found.and_then(|path| std::path::absolute(path).ok());
    found.ok_or_else(|| {
        format!(
            "found no file {name:?}{place}, expected an executable, such as ./target/debug/NAME"
        )
    })
}

/// The disk with which each program begins.
pub(super) fn first_disk(
    options: &Options,
    templates: &[&[Template]],
    model: Model,
    seat: Seat,
) -> Result<Disk, String> {
    let templates = templates.concat();
    let folders = templates.iter().flat_map(|it| it.command.first_folders());
    let mut files = Vec::from_iter(folders.map(|folder| (folder, Bytes::new())));
    for file in options.file.iter().chain(templates.iter().flat_map(|it| &it.copied)) {
        let (from, to) = file.split_once('=').unwrap_or((file, file));
        copy(&options.find(from), &place_on_disk(to), &mut files)
            .map_err(|error| format!("--file {from}: {error}"))?;
    }
    for file in &options.write {
        let (to, content) = file
            .split_once('=')
            .ok_or_else(|| format!("--write: found {file:?}, expected PATH=TEXT"))?;
        check_placeholders(content).map_err(|why| format!("--write {to}: {why}"))?;
        files.push((text(&place_on_disk(to)), seat.fill(content).join(",").into()));
    }

    files.sort();
    files.dedup();
    Disk::mounted(model, &files)
        .map_err(|_| "--file: found two files for one path, expected one".to_owned())
}

fn place_on_disk(path: &str) -> PathBuf {
    let mut place = PathBuf::from(if path.starts_with('/') { "/" } else { HOME });
    for name in path.split('/').filter(|name| !["", "."].contains(name)) {
        if name == ".." { _ = place.pop() } else { place.push(name) }
    }
    place
}

fn copy(from: &Path, to: &Path, files: &mut Vec<(String, Bytes)>) -> std::io::Result<()> {
    let about = std::fs::metadata(from)?;
    if files.iter().map(|(_, bytes)| bytes.len() as u64 + 65_536).sum::<u64>() + about.len()
        > COPIED_BYTES_MAX
    {
        return Err(std::io::Error::other(
            "found too much, expected at most 256 MiB or 4,000 files; --share copies nothing",
        ));
    }

    if about.is_dir() {
        files.push((text(&to.join("")), Bytes::new()));
        for entry in std::fs::read_dir(from)? {
            let name = entry?.file_name();
            copy(&from.join(&name), &to.join(name), files)?;
        }
    } else if about.is_file() {
        files.push((text(to), std::fs::read(from)?.into()));
    }
    Ok(())
}
