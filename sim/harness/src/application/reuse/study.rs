//! Finds out which fields of commands take values of answers, by trials on one copy of the state
//! machine.
//!
//! Names and types do not tell: `Ack(u64)` may want the id of a job or its receipt. So a trial
//! sends a command with forged values, and then with those of an answer. The state machine knows
//! the values if it reacts in another way. The seed is fixed.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::discriminant;
use std::sync::Arc;

use squall_raft::Applying;
use squall_raft::types::{LogIndex, Term};

use super::links::{Link, Links, has_same_name};
use super::memory::{Choice, Memory, Which};
use super::{Leaf, is_sent, leaves, operation_of, word};
use crate::application::draw::Draw;
use crate::application::operations::Operations;
use crate::application::solo::Solo;
use crate::application::typed::Code;
use crate::application::value::Value;
use crate::guard::Guard;
use crate::runner::apart::Ended;

/// The commands that one copy gets between its trials. A fresh copy follows, so that the state
/// stays small.
const STEPS: u64 = 64;
const COPIES_PER_OPERATION: usize = 3;
const TRIALS_PER_ANSWER: usize = 4;

/// The links of a state machine. One that hangs has none, and its runs name the call.
pub fn study(operations: &Operations, code: &Arc<dyn Code>) -> Links {
    let (operations, code, guard) = (operations.clone(), Arc::clone(code), Guard::new(""));
    if let Ended::Done(links) = Arc::clone(&guard).apart(move || find(&operations, &*code, &guard))
    {
        links
    } else {
        Links::default()
    }
}

fn find(operations: &Operations, code: &dyn Code, guard: &Guard) -> Links {
    let (commands, mut draw, mut tried) =
        (code.commands(), operations.draw(Draw::fixed()), Vec::new());
    let names = Vec::from_iter(
        operations
            .names()
            .filter(|name| commands.values().clients.iter().all(|client| client != name)),
    );
    let has_fields = |name: &&str| {
        let mut drawn = (0..8).filter_map(|_| commands.draw(name, &mut draw).ok());
        !commands.is_given(name)
            && drawn.any(|command| leaves(&command, None).iter().any(Leaf::is_data))
    };
    let consumers = Vec::from_iter(names.iter().copied().filter(has_fields));
    let (mut kinds, mut paths) = (BTreeMap::new(), BTreeSet::new());
    for _ in (0..COPIES_PER_OPERATION * names.len()).filter(|_| !consumers.is_empty()) {
        let (links, solo, memory) =
            (Links::best_of(&tried, false), Solo::new(code, guard), Memory::default());
        let mut study = Study {
            code,
            solo,
            memory,
            draw: &mut draw,
            tried: &mut tried,
            kinds: &mut kinds,
            index: 200,
        };
        for _ in 0..STEPS {
            let producer = study.draw.pick(&names);
            study.step(producer, &consumers, &links);
            paths.extend(study.memory.newest().map(|leaf| leaf.path.clone()));
        }
    }

    let mut links = Links::best_of(&tried, !commands.values().are_small);
    links.paths = paths;
    links
}

struct Study<'a> {
    code: &'a dyn Code,
    solo: Solo<'a>,
    memory: Memory,
    draw: &'a mut Draw,
    tried: &'a mut Vec<Link>,
    /// The kinds of answers of each operation.
    kinds: &'a mut BTreeMap<String, BTreeSet<String>>,
    /// Trials share one index, so that no lease ends during them.
    index: u64,
}

impl Study<'_> {
    /// Sends one command, and tries the values of its answer.
    fn step(&mut self, producer: &str, consumers: &[&str], links: &Links) -> Option<()> {
        let code = self.code;
        let drawn = code.commands().draw(producer, self.draw).ok()?;
        let choice = links.choice(&drawn, self.draw).map(|(choice, _)| choice).unwrap_or_default();
        let command =
            Value::parse(&self.memory.resolve(0, &format!("{choice}{drawn}"), &|_| true)).ok()?;
        self.index += 1;

        let answer = self.send(&command)?;
        self.index += 1;
        self.memory.note(0, &command, &answer).then_some(())?;
        for _ in 0..TRIALS_PER_ANSWER.min(consumers.len() + 1) {
            let consumer = code.commands().draw(self.draw.pick(consumers), self.draw).ok()?;
            let slots = leaves(&consumer, None);
            let Some(link) = self.choose(producer, &word(command.operation()), &slots) else {
                continue;
            };
            if self.trial(link, &consumer, &slots) == Some(true) {
                break;
            }
        }
        Some(())
    }

    fn send(&mut self, command: &Value) -> Option<Value> {
        let answer =
            self.solo.send(&command.to_string(), &Applying::new(LogIndex(self.index), Term(1)))?;
        // A panic is a reaction, too. Runs must reach it.
        let answer = Value::parse(&answer).unwrap_or_else(|_| Value::Word("?".to_owned()));
        self.kinds.entry(command.operation().to_owned()).or_default().insert(answer.kind());
        Some(answer)
    }

    /// The link for the next trial: the most promising one, or a new one.
    fn choose(&mut self, producer: &str, operation: &str, slots: &[Leaf]) -> Option<usize> {
        let offered = Vec::from_iter(self.memory.newest());
        let is_offered =
            |(_, source): &(String, String)| offered.iter().any(|leaf| leaf.path == *source);
        let fits = |link: &Link| {
            link.producer == producer && link.fits(slots) && link.fields.iter().all(is_offered)
        };
        let best = self
            .tried
            .iter()
            .enumerate()
            .filter(|(_, link)| (link.known > 0 || link.trials == 0) && fits(link));
        let best = best.max_by_key(|(_, link)| link.score(true));
        if let Some((at, _)) = best.filter(|(_, link)| self.draw.below(120) < link.score(true)) {
            return Some(at);
        }

        // A link that works at times may lack one field.
        let (base, mut fields) =
            (best.filter(|_| self.draw.below(2) == 0), Vec::<(String, String)>::new());
        for slot in slots {
            if fields.iter().any(|(field, _)| {
                slot.path == *field || slot.path.starts_with(&format!("{field}."))
            }) {
                continue;
            }
            let kept =
                base.and_then(|(_, link)| link.fields.iter().find(|it| it.0 == slot.path)).cloned();
            let fresh = source(slot, &offered, operation, &fields, self.draw)
                .map(|source| (slot.path.clone(), source));
            fields.extend(kept.filter(|_| self.draw.below(4) > 0).or(fresh));
        }
        self.add(producer, fields, operation)
    }

    /// Returns the number of a link, unless it takes nothing from the answers of this operation.
    fn add(
        &mut self,
        producer: &str,
        fields: Vec<(String, String)>,
        operation: &str,
    ) -> Option<usize> {
        fields.iter().find(|(_, source)| !is_sent(source) && operation_of(source) == operation)?;
        self.tried
            .iter()
            .position(|link| link.producer == producer && link.fields == fields)
            .or_else(|| {
                self.tried.push(Link { producer: producer.to_owned(), fields, ..Link::default() });
                Some(self.tried.len() - 1)
            })
    }

    /// Returns whether the values are used up.
    fn trial(&mut self, at: usize, drawn: &Value, slots: &[Leaf]) -> Option<bool> {
        self.tried[at].trials += 1;
        let (command, answered) = self.tried[at].bind(drawn, slots);
        let real = self.memory.fill(0, Choice { command, spends: false, which: Which::Own })?;
        let (mut forged, mut plain) = (real.clone(), real.clone());
        for slot in slots.iter().filter(|slot| answered.contains(&slot.place)) {
            forge(forged.at(&slot.place), &slot.value);
            plain.at(&slot.place).clone_from(&slot.value);
        }

        let mut state = self.solo.state();
        let mut react = |command: &Value| {
            let kind = self.send(command)?.kind();
            let changes = std::mem::replace(&mut state, self.solo.state()) != state;
            Some((kind, changes))
        };
        let (refusal, usual, reaction) = (react(&forged), react(&plain)?, react(&real)?);
        let refusal = refusal.unwrap_or_else(|| usual.clone());
        let again = (reaction != refusal).then(|| react(&real))??;

        // An operation with one kind of answer reacts only by a change of the state.
        let is_mute = self.kinds.get(drawn.operation())?.len() == 1;
        let [is_known, is_needed, is_spent] =
            [&refusal, &usual, &again].map(|it| it.0 != reaction.0 || is_mute && *it != reaction);
        is_known.then_some(())?;

        let link = &mut self.tried[at];
        link.known += 1;
        link.effective += usize::from(is_spent || reaction.1 && !refusal.1);
        link.spent += usize::from(is_spent);
        link.needed += usize::from(is_needed);
        if link.known == 2 {
            let Link { producer, fields, .. } = link.clone();
            for left_out in 0..fields.len() {
                self.add(
                    &producer,
                    [&fields[..left_out], &fields[left_out + 1..]].concat(),
                    &word(&producer),
                );
            }
        }
        Some(is_spent)
    }
}

/// Draws the path of a value for a field, or none. It prefers the same name, the newest answer, and
/// a value that is not taken.
fn source(
    slot: &Leaf,
    offered: &[&Leaf],
    operation: &str,
    taken: &[(String, String)],
    draw: &mut Draw,
) -> Option<String> {
    let mut lots = vec![None; 4];
    for leaf in offered.iter().filter(|leaf| leaf.entries.iter().all(|entry| *entry == 0)) {
        let (is_newest, is_named) =
            (operation_of(&leaf.path) == operation, has_same_name(&slot.path, &leaf.path));
        let is_tag = slot.value.operation() == operation_of(&slot.path);
        let fits = discriminant(&leaf.value) == discriminant(&slot.value)
            && (leaf.is_data() || is_named && !is_tag);
        let weight = match is_newest {
            true if taken.iter().any(|(_, source)| *source == leaf.path) => 2,
            true => 8,
            false => usize::from(!is_sent(&leaf.path)),
        };
        lots.extend(std::iter::repeat_n(
            Some(&leaf.path),
            usize::from(fits) * weight * if is_named { 8 } else { 1 },
        ));
    }
    draw.pick(&lots).cloned()
}

/// Changes a value into one that nobody has handed out, and that the type of the drawn value
/// probably accepts.
fn forge(value: &mut Value, drawn: &Value) {
    match value {
        Value::Number(digits, _) => {
            let mask = if matches!(drawn, Value::Number(_, "u8" | "i8")) { 0x55 } else { 0x1555 };
            *digits = (digits.parse().unwrap_or(0_u128) ^ mask).to_string();
        }
        Value::Text(text) => {
            let last = if text.pop() == Some('f') { 'e' } else { 'f' };
            text.push(last);
        }
        Value::Bytes(bytes) => bytes.iter_mut().for_each(|byte| *byte ^= 0x55),
        Value::Group(_, _, items) => {
            items.iter_mut().for_each(|item| forge(item, &Value::of(&0_u8)))
        }
        Value::Word(_) | Value::Reference(_) | Value::Hole => {}
    }
}
