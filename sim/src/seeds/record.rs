//! One record: its file format, reading and writing.

use std::borrow::Cow;
use std::fmt::Write as _;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use squall_checkers::printable::printable;
use squall_raft::hash_encoding::Sink as _;

use super::FINGERPRINT;
use super::folder::write_whole;
use crate::arena::ArenaKind;
use crate::campaign::single::Judged;
use crate::entropy::v1::Fold;
use crate::plan::short::{ShortPlan, unless_default};
use crate::plan::text::{field, line, list};
use crate::plan::written;
use crate::plan::{Op, Plan};
use crate::run::tape::Line;
use crate::scenario::error::{parse_own, read_file, without_bom};
use crate::scenario::text::{Text, blanked};
use crate::scenario::{Invalid, Mark, Path as FieldPath, ScenarioError};

/// The format that this build writes. It leaves out all that is calm or empty, which format 1
/// spells out.
pub const FORMAT: u32 = 2;

/// The field of a file that names a user's system. It is no field of [`Record`], which cannot grow.
const SYSTEM: &str = "system";

/// A person's decision about a record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum Status {
    /// No person has looked at it yet.
    New,
    /// It fails, for this known and accepted reason.
    Open(String),
    /// It must pass.
    Fixed,
}

/// A failed run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Record {
    /// The file's format.
    pub format: u32,
    /// A person's decision about the record.
    pub status: Status,
    /// The arena of the run.
    pub arena: String,
    /// The id of the mutant that was active. A build without mutants runs the record without it.
    #[serde(default)]
    pub bug: Option<String>,
    /// The name of the violated property.
    pub property: String,
    /// A description in one sentence.
    pub message: String,
    /// The trace hash, in hexadecimal.
    pub trace_hash: String,
    /// The fingerprint of the sources that ran it.
    pub fingerprint: String,
    /// The hash of the recorded plan. A plan with another hash was edited. The hash is replaced
    /// when a file of an earlier release is read.
    pub plan_hash: String,
    /// Marks that the scenario asks for and that were reached. Without them a replay is another
    /// run.
    pub marks: Vec<Mark>,
    /// Tape lines beyond the limit.
    #[serde(default)]
    pub tape_dropped: u64,
    /// The decisions before the run.
    pub plan: Plan,
    /// The random decisions during the run.
    #[serde(default)]
    pub tape: Vec<Line>,
}

/// A file of format 2.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename = "Record")]
struct ShortRecord {
    format: u32,
    status: Status,
    arena: String,
    #[serde(default)]
    bug: Option<String>,
    property: String,
    message: String,
    trace_hash: String,
    fingerprint: String,
    /// The hash of the plan's short text, which later settings do not change.
    plan_hash: String,
    #[serde(default)]
    marks: Vec<Mark>,
    #[serde(default)]
    tape_dropped: u64,
    plan: ShortPlan,
    #[serde(default)]
    tape: Vec<Line>,
}

impl ShortRecord {
    fn into_record(self) -> Result<Record, Invalid> {
        let Self {
            format,
            status,
            arena,
            bug,
            property,
            message,
            trace_hash,
            fingerprint,
            marks,
            tape_dropped,
            tape,
            ..
        } = self;

        let plan = self.plan.into_plan().map_err(|invalid| invalid.within("plan"))?;
        let is_as_recorded =
            self.plan_hash == hex(written::by_blocks(plan.to_short_ron().as_bytes()));
        let plan_hash = if is_as_recorded { hex(plan.content_hash()) } else { self.plan_hash };
        Ok(Record {
            format,
            status,
            arena,
            bug,
            property,
            message,
            trace_hash,
            fingerprint,
            plan_hash,
            marks,
            tape_dropped,
            plan,
            tape,
        })
    }
}

#[derive(Deserialize)]
struct FormatOnly {
    format: u32,
}

/// Refuses a file of a newer build. Its other fields may be unknown here, so this comes first.
pub(crate) fn check_format(
    file: &str,
    text: &str,
    newest: u32,
    what: &str,
) -> Result<(), ScenarioError> {
    match ron::from_str(without_bom(text)) {
        Ok(FormatOnly { format }) if !(1..=newest).contains(&format) => {
            let path = FieldPath::new().field("format");
            let expected = format!("a format from 1 to {newest}: {what} is of a newer build");
            Err(ScenarioError::locate(
                file,
                text,
                &Invalid { path, found: format.to_string(), expected },
            ))
        }
        _ => Ok(()),
    }
}

impl Record {
    /// The record of a failure; `None` if the run did what was expected.
    #[must_use]
    pub fn of(judged: &Judged, bug: Option<&str>) -> Option<Self> {
        let failure = judged.failure.as_ref()?;
        let plan = Plan::clone(&judged.plan);
        let reached = judged.outcome.as_ref().map(|outcome| &outcome.marks);
        let marks = plan
            .sometimes
            .iter()
            .copied()
            .filter(|mark| reached.is_some_and(|marks| marks.contains_key(mark)));
        Some(Self {
            format: FORMAT,
            status: if bug.is_some() { Status::Fixed } else { Status::New },
            arena: judged.arena.name().to_owned(),
            bug: bug.map(str::to_owned),
            property: failure.property.name().to_owned(),
            message: failure.message.clone(),
            trace_hash: hex(judged.outcome.as_ref().map_or(0, |outcome| outcome.hash)),
            fingerprint: FINGERPRINT.to_owned(),
            plan_hash: hex(plan.content_hash()),
            marks: marks.collect(),
            tape_dropped: judged.tape_dropped,
            tape: judged.tape.clone(),
            plan,
        })
    }

    /// The arena, or the default one for a name that the validation would have rejected.
    #[must_use]
    pub fn arena(&self) -> ArenaKind {
        ArenaKind::from_name(&self.arena).unwrap_or_default()
    }

    /// True if the plan was edited after it was recorded.
    #[must_use]
    pub fn is_edited(&self) -> bool {
        self.plan_hash != hex(self.plan.content_hash())
    }

    /// True if the trace hash can be compared: same sources, same plan.
    #[must_use]
    pub fn hash_is_comparable(&self) -> bool {
        self.fingerprint == FINGERPRINT && !self.is_edited()
    }

    /// Reads and checks a record.
    ///
    /// # Errors
    /// If the file is invalid. The error names the mistake, its place and the expected value.
    pub fn read(path: &Path) -> Result<Self, ScenarioError> {
        let file = path.display().to_string();
        Self::parse(&file, &read_file(path)?)
    }

    /// As [`Self::read`], from text; `file` is its name in errors.
    ///
    /// # Errors
    /// If the text is invalid, or is a record of a user's system. The error names the mistake, its
    /// place and the expected value.
    pub fn parse(file: &str, text: &str) -> Result<Self, ScenarioError> {
        Self::parse_of(None, file, text)
    }

    /// As [`Self::parse`], for a record of a user's system. `None` stands for the bundled key-value
    /// store.
    pub(crate) fn parse_of(
        system: Option<&str>,
        file: &str,
        text: &str,
    ) -> Result<Self, ScenarioError> {
        let (named, rest) = split_system(text).unzip();
        let (rest, scanned) = (rest.as_deref().unwrap_or(text), Text::new(without_bom(text)));
        let locate = |invalid| ScenarioError::locate(file, text, &invalid);
        let format = match scanned.value(&FieldPath::new().field("format"))[..] {
            [(_, format)] => ron::from_str(format).ok(),
            _ => None,
        };
        if !matches!(format, Some(1..=FORMAT)) {
            check_format(file, text, FORMAT, "this record")?;
        }

        let mut record: Self = match format {
            Some(1) => parse_own(file, rest, "a seed record")?,
            _ => parse_own::<ShortRecord>(file, rest, "a seed record")?
                .into_record()
                .map_err(locate)?,
        };

        if named.as_deref() != system {
            let say = |system: Option<&str>| {
                system.map_or("Squall's key-value store".to_owned(), |name| {
                    format!("the system {name}")
                })
            };
            let found = format!("a record of {}", say(named.as_deref()));
            let expected =
                format!("one of {}; only the program that wrote it can run it", say(system));
            return Err(ScenarioError::of_file(file, found, expected));
        }

        record.validate(system.is_some()).map_err(locate)?;
        let recorded = u64::from_str_radix(&record.plan_hash, 16).unwrap_or_default();
        if record.format == 1
            && written::has_hash(&scanned, &FieldPath::new().field("plan"), recorded)
        {
            // The plan is the same, but an earlier release wrote it in other words.
            record.plan_hash = hex(record.plan.content_hash());
        }
        Ok(record)
    }

    fn validate(&self, has_own_commands: bool) -> Result<(), Invalid> {
        let invalid = |name, found: &str, expected: &str| {
            let path = FieldPath::new().field(name);
            Err(Invalid { path, found: format!("{found:?}"), expected: expected.to_owned() })
        };
        if ArenaKind::from_name(&self.arena).is_none() {
            let names = ArenaKind::ALL.map(|kind| format!("{:?}", kind.name()));
            return invalid("arena", &self.arena, &names.join(" or "));
        }
        if squall_checkers::violation::Property::from_name(&self.property).is_none() {
            return invalid(
                "property",
                &self.property,
                "the name of a property (the guide lists them)",
            );
        }

        for (name, value) in [("trace_hash", &self.trace_hash), ("plan_hash", &self.plan_hash)] {
            if u64::from_str_radix(value, 16).is_err() || value.len() != 16 {
                return invalid(name, value, "16 hexadecimal digits");
            }
        }

        let mut plan = Cow::Borrowed(&self.plan);
        if has_own_commands {
            // The length of such a command's text says nothing about the length of its entry.
            let operations =
                plan.to_mut().clients.iter_mut().flat_map(|client| &mut client.operations);
            operations.for_each(|operation| operation.op = Op::Delete);
        }
        plan.validate().map_err(|invalid| invalid.within("plan"))
    }

    /// The text of the file.
    #[must_use]
    pub fn to_ron(&self) -> String {
        self.to_ron_of(None, &[])
    }

    /// As [`Self::to_ron`], with the name of a user's system, and more lines of comments.
    pub(crate) fn to_ron_of(&self, system: Option<&str>, comments: &[String]) -> String {
        let title = format!("{}: {}", self.property, self.message.replace(['\n', '\r'], " "));
        let mut out = String::from_iter(
            [&title].into_iter().chain(comments).map(|line| format!("// {}\n", printable(line))),
        );
        out.push_str("(\n");
        field(&mut out, "format", &self.format);
        if let Some(system) = system {
            field(&mut out, SYSTEM, &system);
        }
        field(&mut out, "status", &self.status);
        field(&mut out, "arena", &self.arena);
        if self.bug.is_some() {
            field(&mut out, "bug", &self.bug);
        }
        field(&mut out, "property", &self.property);
        field(&mut out, "message", &self.message);
        field(&mut out, "trace_hash", &self.trace_hash);
        field(&mut out, "fingerprint", &self.fingerprint);

        let plan = if self.format == 1 { self.plan.to_ron() } else { self.plan.to_short_ron() };
        let plan_hash = if self.is_edited() {
            self.plan_hash.clone()
        } else {
            hex(written::by_blocks(plan.as_bytes()))
        };
        field(&mut out, "plan_hash", &plan_hash);
        if self.format == 1 || !self.marks.is_empty() {
            field(&mut out, "marks", &self.marks);
        }
        unless_default(&mut out, "tape_dropped", &self.tape_dropped);

        let _ = writeln!(out, "    plan: {},", plan.trim_end().replace('\n', "\n    "));
        list(&mut out, "tape", &self.tape);
        out.push_str(")\n");
        out
    }

    /// The file's name: the subject of the record, and a hash of its content.
    #[must_use]
    pub fn file_name(&self) -> String {
        let mut fold = Fold::new();
        fold.bytes(line(&self.bug).as_bytes());
        fold.bytes(self.property.as_bytes());
        fold.u64(self.plan.content_hash());
        if self.arena() != ArenaKind::default() {
            fold.bytes(self.arena.as_bytes());
        }
        let about = self.bug.as_deref().unwrap_or(&self.plan.scenario).to_lowercase();
        let slug: String =
            about.chars().map(|c| if c.is_ascii_alphanumeric() { c } else { '-' }).collect();
        format!("{slug}-{:08x}.ron", fold.value() >> 32)
    }

    /// Writes the record into a folder, which is made if it does not exist. An existing record
    /// stays unchanged, with everything that a person wrote into it. If that has changed its plan,
    /// this record gets a name with a number.
    ///
    /// # Errors
    /// If the folder or the file cannot be written.
    pub fn write(&self, folder: &Path) -> io::Result<PathBuf> {
        self.write_of(None, folder, &|_| true)
    }

    /// As [`Self::write`], with the name of a user's system. An existing record of this name may
    /// have been shrunk, so `stands_for_it` decides whether that one is enough.
    pub(crate) fn write_of(
        &self,
        system: Option<&str>,
        folder: &Path,
        stands_for_it: &dyn Fn(&Self) -> bool,
    ) -> io::Result<PathBuf> {
        fs::create_dir_all(folder)?;
        let name = self.file_name();
        let mut path = folder.join(&name);
        for number in 2_u64.. {
            if !path.exists() {
                break;
            }
            let known = read_file(&path).and_then(|text| Self::parse_of(system, "", &text));
            if known.is_ok_and(|known| !known.is_edited() && stands_for_it(&known)) {
                return Ok(path);
            }
            path = folder.join(format!("{}-{number}.ron", name.trim_end_matches(".ron")));
        }
        let partial = folder.join(format!(".{}.partial-{:016x}", self.file_name(), self.plan.seed));
        write_whole(&path, &partial, &self.to_ron_of(system, &[]))?;
        Ok(path)
    }
}

/// Tells a record from a scenario, by a field that no scenario has. So a record that was cut short
/// is still a record.
#[cfg(feature = "cli")]
pub(crate) fn is_record(text: &str) -> bool {
    text.lines()
        .any(|line| line.trim_start_matches(['\u{feff}', '(', ' ', '\t']).starts_with("format:"))
}

/// The name of the user's system that a record's text names, and the text without that field.
pub(crate) fn split_system(text: &str) -> Option<(String, String)> {
    // Most records name none, and some have megabytes.
    let text = text.contains(SYSTEM).then(|| without_bom(text))?;
    let scanned = Text::new(text);
    let field = scanned.field(SYSTEM).filter(|field| field.len() == 3)?;
    let name = ron::from_str(scanned.says(scanned.tokens()[field.end - 1])).ok()?;
    Some((name, blanked(text, &[scanned.with_comma(field)])))
}

/// The text of a hash, in the same form everywhere.
#[must_use]
pub fn hex(hash: u64) -> String {
    format!("{hash:016x}")
}
