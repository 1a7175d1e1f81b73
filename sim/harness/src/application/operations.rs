//! The user's operations: their weights in scenario files, and their commands in plans.
//!
//! A plan keeps each command as RON text in an [`Op::Put`]. So a record can be read and edited, and
//! it replays the same commands after the user has changed how they are drawn.

use std::collections::BTreeMap;
use std::io::{self, Write as _};
use std::sync::{Arc, Once};

use super::commands::Drawn;
use super::draw::{Draw, Samples, Spread};
use super::reuse::{self, Links};
use crate::entropy::{Entropy, Owner};
use crate::extras::ScenarioExtras;
use crate::guard::Guard;
use crate::plan::{Client, Op, Operation, Plan, Value};
use crate::scenario::error::{suggest, without_bom};
use crate::scenario::text::{Kind, Text, blanked};
use crate::scenario::{Expect, Invalid, Mark, Path, ScenarioError, Source};

/// The commands of each operation that are drawn at the start, in order to find mistakes early.
const SAMPLES: usize = 20;

/// Sets the streams for commands apart from those that draw the clients' times.
const STREAMS: u64 = 1 << 32;

const CLIENT_SEED_MAX: u64 = 999_999;

const WEIGHT_MAX: u64 = 1_000_000;

/// The choices with references in one planned text.
const CHOICES_MAX: usize = 3;

/// Reads the text of a command, and returns whether it is a query.
pub(crate) type IsQuery<'a> = &'a dyn Fn(&str) -> Result<bool, String>;

#[derive(Clone)]
pub(crate) struct Operations {
    /// Their names, each with whether its commands are queries.
    all: Vec<(String, bool)>,
    samples: Arc<Samples>,
    /// A type that needs an example, though each operation can do without it.
    undrawn: Option<&'static str>,
}

impl Operations {
    /// Tries each operation.
    pub fn of(commands: &dyn Drawn, is_query: IsQuery<'_>) -> Result<Self, String> {
        let (draw, examples) = (&mut Draw::fixed(), &commands.values().examples);
        draw.samples = Arc::new(Samples::new(examples, &[]));
        let (mut all, mut written) = (Vec::new(), Vec::new());
        for name in commands.names(draw)? {
            let mut are_queries = true;
            for _ in 0..SAMPLES {
                let command = commands.draw(&name, draw).map_err(|why| {
                    format!(
                        "the operation {name} cannot be drawn ({why}); one example is enough: add \
                         `.example(value)`, or else `.operation({name:?}, |draw| ...)` or \
                         `.without({name:?})`"
                    )
                })?;
                let unreadable = |why| {
                    format!(
                        "found the command `{command}`, expected one that its type reads back \
                         ({why})"
                    )
                };
                are_queries &= is_query(&command.to_string()).map_err(unreadable)?;
                written.push(command);
            }
            all.push((name, are_queries));
        }

        for name in &commands.values().clients {
            if all.iter().any(|(known, _)| known == name) {
                return Err(format!(
                    "found the client {name:?}, expected a name that no other operation has"
                ));
            }
            all.push((name.clone(), false));
        }

        if all.iter().all(|(_, is_query)| *is_query) {
            return Err(
                "found no operation that changes the state, expected at least one".to_owned()
            );
        }

        Ok(Self {
            all,
            undrawn: draw.samples.missing(),
            samples: Arc::new(Samples::new(examples, &written)),
        })
    }

    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.all.iter().map(|(name, _)| name.as_str())
    }

    /// Gives a draw the user's examples.
    pub fn draw(&self, mut draw: Draw) -> Draw {
        draw.samples = Arc::clone(&self.samples);
        draw
    }

    /// The weight of each operation in one seed. A third of the seeds leave some out, because one
    /// often undoes another.
    fn weights(&self, given: &BTreeMap<String, u64>, draw: &mut Draw) -> Vec<u64> {
        let all = Vec::from_iter(
            self.names().map(|name| given.get(name).copied().unwrap_or(given.is_empty().into())),
        );
        let writes = |weights: &Vec<u64>| {
            weights.iter().zip(&self.all).any(|(weight, (_, is_query))| *weight > 0 && !is_query)
        };
        let tries = if draw.below(3) == 0 { 8 } else { 0 };
        (0..tries)
            .map(|_| all.iter().map(|weight| weight * draw.between(0, 1)).collect())
            .find(writes)
            .unwrap_or(all)
    }

    /// Replaces the operations of a plan. Without weights, a planned read becomes a query, and a
    /// planned write becomes a command.
    pub fn fill(
        &self,
        plan: &mut Plan,
        given: &BTreeMap<String, u64>,
        commands: &dyn Drawn,
        links: &Links,
        guard: &Guard,
    ) {
        static NOTE: Once = Once::new();
        if let Some(name) = self.undrawn {
            let remedy = "so some values are never drawn; add one by `.example(value)`";
            NOTE.call_once(|| {
                drop(writeln!(
                    io::stderr(),
                    "note: serde cannot describe all of `{name}`, {remedy}"
                ))
            });
        }

        let entropy = Entropy::new(plan.seed);
        let of_seed = &mut Draw::new(entropy.stream(Owner::Client, STREAMS - 1), 0);
        let spreads = [
            Spread::Small,
            Spread::Small,
            Spread::Small,
            Spread::Wide,
            Spread::Extreme,
            Spread::Extreme,
        ];

        let spread =
            if commands.values().are_small { Spread::Small } else { of_seed.pick(&spreads) };
        let weighted = Vec::from_iter(
            self.all.iter().zip(self.weights(given, of_seed)).filter(|(_, weight)| *weight > 0),
        );

        // Answers may only repeat what commands have sent. If each command reused one, a field
        // would keep its first value.
        let often_keeps_drawn_values = of_seed.below(4) == 0;
        let has_queries = weighted.iter().any(|((_, is_query), _)| *is_query);
        let pick = |is_read: bool, draw: &mut Draw| {
            let mut fitting = weighted.iter().filter(|((_, is_query), _)| {
                !given.is_empty() || *is_query == (is_read && has_queries)
            });
            let mut left = draw.between(1, fitting.clone().map(|(_, weight)| weight).sum());
            let hit = fitting.find(|(_, weight)| {
                left = left.saturating_sub(*weight);
                left == 0
            });
            hit.map(|((name, _), _)| name.as_str()).expect("the weights add up")
        };

        for client in &mut plan.clients {
            let draw = &mut self
                .draw(Draw::new(entropy.stream(Owner::Client, STREAMS + client.id), client.id));
            draw.spread = spread;
            for operation in &mut client.operations {
                let (mut name, mut text) = (pick(operation.op == Op::Get, draw), String::new());
                for choices in 0..=CHOICES_MAX {
                    if commands.values().clients.iter().any(|client| client == name) {
                        text = format!("@{name} {}", draw.between(0, CLIENT_SEED_MAX));
                        break;
                    }

                    let drawn = || commands.draw(name, draw).unwrap_or_else(|why| panic!("{why}"));
                    let command = guard.call("while a command is drawn", drawn);
                    let reuses = choices < CHOICES_MAX && !commands.is_given(name);
                    let (choice, producer) =
                        reuses.then(|| links.choice(&command, draw)).flatten().unwrap_or_default();
                    let keeps_drawn_values =
                        producer.is_some() && often_keeps_drawn_values && draw.below(2) == 0;
                    let (choice, producer) =
                        if keeps_drawn_values { Default::default() } else { (choice, producer) };
                    text += &choice;

                    // A command that needs an answer brings its producer back into a seed, but not
                    // into a scenario.
                    let Some(producer) = producer.filter(|name| {
                        given.is_empty() || given.get(*name).is_some_and(|weight| *weight > 0)
                    }) else {
                        text += &command.to_string();
                        break;
                    };
                    name = producer;
                }
                (operation.key, operation.op) = (1, Op::Put(Value::sized(text, 0)));
            }
        }
    }
}

/// Takes `operations` and the user's marks out of a scenario's text. A key-value protocol has no
/// operations of its own.
pub(crate) fn split(
    source: &Source,
    is_bundled: bool,
    operations: Option<&Operations>,
    marks: &[&str],
) -> Result<(String, ScenarioExtras), ScenarioError> {
    let whole = without_bom(&source.text);
    let text = Text::new(whole);
    if is_bundled {
        // Its marks are tuned to the key-value store, and its expectations to our engine. A lost
        // quorum is the end of any system.
        let keeps_end = operations.is_some() || source.scenario()?.expect == Expect::Unavailable;
        let tuned: &[&str] =
            if keeps_end { &["sometimes"] } else { &["sometimes", "never", "expect"] };
        let fields = Vec::from_iter(
            tuned.iter().filter_map(|name| text.field(name)).map(|field| text.with_comma(field)),
        );
        // A protocol meets none of the damage that the atlas is about.
        let rest = blanked(whole, &fields);
        return Ok((
            if keeps_end { rest } else { rest.replace("outside_atlas: true,", "") },
            ScenarioExtras::default(),
        ));
    }

    let (tokens, mut extras, mut taken) = (text.tokens(), ScenarioExtras::default(), Vec::new());
    let refuse = |at: usize, expected: String| {
        let token = tokens.get(at).or(tokens.last()).copied().expect("the field was found");
        ScenarioError::at(
            &source.file,
            &text,
            token.start,
            format!("`{}`", text.show(token)),
            expected,
        )
    };

    if let Some((field, operations)) = text.field("operations").zip(operations) {
        let (open, names) = (field.start + 2, || operations.names());
        let example = format!("weights such as ({}: 3)", names().next().unwrap_or_default());
        if !matches!(text.punct(open), Some('(' | '{')) {
            return Err(refuse(open, example));
        }
        for item in text.items(open) {
            let name = text.says(tokens[item.start]).trim_matches('"');
            if !names().any(|known| known == name) {
                let all = Vec::from_iter(names()).join(", ");
                return Err(refuse(
                    item.start,
                    format!("one of the operations {all}{}", suggest(name, names())),
                ));
            }
            let is_pair = item.len() == 3 && text.punct(item.start + 1) == Some(':');
            let weight =
                is_pair.then(|| ron::from_str(text.says(tokens[item.end - 1])).ok()).flatten();
            let weight = weight.filter(|weight| *weight <= WEIGHT_MAX).ok_or_else(|| {
                refuse(
                    (item.start + 2).min(item.end - 1),
                    format!("a weight from 0 to {WEIGHT_MAX}, as in `{name}: 3`"),
                )
            })?;
            if extras.weights.insert(name.to_owned(), weight).is_some() {
                return Err(refuse(item.start, "each operation once".to_owned()));
            }
        }
        if extras.weights.values().all(|weight| *weight == 0) {
            return Err(refuse(open, example));
        }
        taken.push(text.with_comma(field));
    }

    if let Some(field) =
        text.field("sometimes").filter(|field| text.punct(field.start + 2) == Some('['))
    {
        for item in text.items(field.start + 2).into_iter().filter(|item| item.len() == 1) {
            let said = text.says(tokens[item.start]);
            let name = ron::from_str::<String>(said).unwrap_or_default();
            let hint = suggest(&name, marks.iter().copied());
            if marks.contains(&&*name) {
                extras.marks.push(name);
                taken.push(text.with_comma(item));
            } else if tokens[item.start].kind == Kind::Text
                && !marks.is_empty()
                && ron::from_str::<Mark>(said).is_err()
            {
                return Err(refuse(
                    item.start,
                    format!("a mark of the engine, or one of {}{hint}", marks.join(", ")),
                ));
            }
        }
    }
    Ok((blanked(whole, &taken), extras))
}

/// The text of a planned command.
pub(crate) fn command(operation: &Operation) -> &str {
    if let Op::Put(value) = &operation.op { value.tag() } else { "" }
}

/// The name and the seed of a planned call of an async client, such as `@Work 17`.
pub(super) fn client(planned: &str) -> Option<(&str, u64)> {
    let (name, seed) = planned.strip_prefix('@')?.rsplit_once(' ')?;
    Some((name, seed.parse().ok()?))
}

/// Checks that each operation of a record or a script is still a command of the state machine.
pub(crate) fn admit(
    clients: &[Client],
    path: &Path,
    is_query: IsQuery<'_>,
    name: &str,
) -> Result<(), Invalid> {
    for (at, client) in clients.iter().enumerate() {
        for (n, operation) in client.operations.iter().enumerate() {
            reuse::check(command(operation), is_query).map_err(|why| Invalid {
                path: path.item(at).field("operations").item(n).field("op"),
                found: format!("{:?}", command(operation)),
                expected: format!("a command of {name} ({why}); edit the file, or remove it"),
            })?;
        }
    }
    Ok(())
}
