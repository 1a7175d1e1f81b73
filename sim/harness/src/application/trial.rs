//! The state that the runs of one plan share, and the copy of the state machine that judges them.

use std::collections::BTreeMap;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, OnceLock};

use bytes::Bytes;
use squall_checkers::violation::{Property, Violation};
use squall_raft::applier::erased::AnyMachine;
use squall_raft::{Applying, StateMachine as _};

use super::lock;
use super::review::Step;
use super::system::App;
use super::typed::{Code, Judge, NO_ANSWER};
use super::value::Value;
use crate::guard::Guard;
use crate::handle::service::{Broken, Reference};
use crate::runner::verdict::Failure;
use crate::system::{Caught, Cause, HISTORY, Symptom};

const IN_RULES: &str = "in its model, a check, an invariant or a mark";

pub(super) struct Trial {
    pub app: Arc<App>,
    pub guard: Arc<Guard>,
    /// Set if the states of replicas are looked at after each command, which is slow.
    pub is_thorough: AtomicBool,
    /// Set if the model or a check has failed after a command that the user has left out.
    pub is_beyond_model: AtomicBool,
    /// The first difference between two replicas, in words.
    pub difference: OnceLock<String>,
    /// The name of the rule that the history breaks. The released `Violation` has no field for it.
    broken: OnceLock<String>,
    /// The texts of planned commands. A state machine with files cannot tell them from their bytes.
    texts: Mutex<BTreeMap<Bytes, String>>,
    /// The commands that replicas have begun to apply. A run that fails early leaves no other log.
    applied: Mutex<Vec<(Applying, Bytes)>>,
}

impl Trial {
    pub fn new(app: &Arc<App>) -> Arc<Self> {
        let (is_thorough, is_beyond_model, difference, broken, texts, applied) = Default::default();
        Arc::new(Self {
            app: Arc::clone(app),
            guard: Guard::new(&app.name),
            is_thorough,
            is_beyond_model,
            difference,
            broken,
            texts,
            applied,
        })
    }

    pub fn code(&self) -> &Arc<dyn Code> {
        &self.app.new.code
    }

    /// The bytes of a command, and whether it is a query. A command that the old version lacks has
    /// the bytes of the new one.
    pub fn encode(&self, command: &str, is_old: bool) -> (Bytes, bool) {
        let encoded = self.guard.call("while a command is encoded and tried as a query", || {
            let encoded = self
                .app
                .version(is_old)
                .code
                .encode(command)
                .or_else(|_| self.code().encode(command));
            encoded.unwrap_or_else(|why| panic!("{command} cannot be read back from RON: {why}"))
        });
        lock(&self.texts).insert(encoded.0.clone(), command.to_owned());
        encoded
    }

    pub fn command_text(&self, command: &[u8]) -> String {
        let planned = lock(&self.texts).get(command).cloned();
        planned
            .or_else(|| self.code().command(command))
            .unwrap_or_else(|| format!("a command of {} bytes", command.len()))
    }

    fn is_left_out(&self, command: &[u8], text: &str) -> bool {
        let names = &self.code().commands().values().left_out;
        let is_unplanned = !names.is_empty() && !lock(&self.texts).contains_key(command);
        is_unplanned
            && Value::parse(text)
                .map_or(true, |command| names.iter().any(|name| name == command.operation()))
    }

    pub fn answer_text(&self, answer: Bytes, is_query: bool) -> String {
        self.guard.call("while an answer is decoded", || self.code().decode(answer, is_query))
    }

    pub fn note_applying(&self, at: &Applying, command: &[u8]) {
        let applied = &mut *lock(&self.applied);
        if applied.last().is_none_or(|(last, _)| last.index < at.index) {
            applied.push((*at, Bytes::copy_from_slice(command)));
        }
    }

    /// Gives those commands to the review, without their answers.
    pub fn keep_applied(&self) {
        let step = |(at, bytes): (_, Bytes)| Step {
            entry: Some(at),
            command: self.command_text(&bytes),
            bytes,
            answer: String::new(),
        };
        self.guard.keep_log(lock(&self.applied).drain(..).map(step).collect());
    }

    /// A violation of one of the user's rules during a run.
    pub fn broken_rule(&self, rule: &str, what: &str) -> Box<Caught> {
        let (property, message) =
            (Property::StateMachineSafety, format!("check {rule:?}: in {}, {what}", self.app.name));
        Box::new(Caught {
            violation: Violation::new(property, message),
            cause: Cause::new(property, Symptom::Own(rule.to_owned())),
        })
    }

    pub fn note_broken(&self, rule: &str) {
        self.broken.get_or_init(|| rule.to_owned());
    }

    /// Gives a failure of the history the name of the system, and that of its rule.
    pub fn name(&self, failure: Option<&mut Failure>, cause: Option<&mut Cause>) {
        let Some((failure, cause)) = failure.zip(cause).filter(|(_, cause)| cause.is_in_history())
        else {
            return;
        };
        let check =
            self.broken.get().map_or_else(|| HISTORY.to_owned(), |rule| format!("{rule:?}"));
        failure.message = failure.message.replacen(
            &format!("{HISTORY}:"),
            &format!("{check}: in {},", self.app.name),
            1,
        );
        if let Some(rule) = self.broken.get() {
            *cause = Cause::new(cause.property, Symptom::Own(rule.clone()));
        }
    }
}

/// A copy of the newest version that meets no faults. It leaves its log with the guard, for the
/// review.
pub(super) struct Copy<'a> {
    pub trial: &'a Trial,
    judge: Box<dyn Judge + 'a>,
    log: Vec<Step>,
    /// True once the log has a command that the user has left out.
    has_left_out: bool,
}

impl<'a> Copy<'a> {
    pub fn new(trial: &'a Trial) -> Self {
        Self {
            trial,
            judge: trial.guard.call(IN_RULES, || trial.code().fresh()),
            log: Vec::new(),
            has_left_out: false,
        }
    }

    pub fn machine(&self) -> &AnyMachine {
        self.judge.machine()
    }

    /// Carries out a command at its entry, or else a query. Returns the right answer.
    pub fn step(&mut self, entry: Option<Applying>, bytes: &[u8]) -> Result<String, Broken> {
        let (guard, command) = (&self.trial.guard, self.trial.command_text(bytes));
        self.has_left_out |= self.trial.is_left_out(bytes, &command);
        // It stays set if the call panics.
        self.trial.is_beyond_model.store(self.has_left_out, Relaxed);

        let (answer, breach) =
            guard.call(IN_RULES, || self.judge.step(entry, bytes, &command, &mut guard.marks()));
        self.trial
            .is_beyond_model
            .fetch_and(matches!(breach, Some((_, (Property::Linearizability, _)))), Relaxed);
        self.log.push(Step {
            entry,
            bytes: Bytes::copy_from_slice(bytes),
            command,
            answer: answer.clone(),
        });
        let Some((rule, broken)) = breach else { return Ok(answer) };
        rule.into_iter().for_each(|rule| self.trial.note_broken(&rule));
        Err(broken)
    }
}

impl Drop for Copy<'_> {
    fn drop(&mut self) {
        self.trial.guard.keep_log(std::mem::take(&mut self.log));
    }
}

impl Reference for Copy<'_> {
    fn apply(&mut self, at: &Applying, command: &[u8]) -> Result<String, Broken> {
        self.step(Some(*at), command)
    }

    fn query(&mut self, query: &[u8]) -> String {
        self.trial
            .answer_text(self.trial.guard.call("in `query`", || self.machine().query(query)), true)
    }

    fn is_too_new(&self, query: &[u8], answer: &str) -> bool {
        answer == NO_ANSWER
            && self.trial.app.old.as_ref().is_some_and(|old| old.code.command(query).is_none())
    }

    fn read(&mut self, query: &[u8]) -> Result<(), Broken> {
        self.step(None, query).map(drop)
    }

    fn state_text(&self) -> Option<String> {
        self.trial.code().state(self.machine())
    }

    fn command_text(&self, command: &[u8]) -> String {
        self.trial.command_text(command)
    }
}
