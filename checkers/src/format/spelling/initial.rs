//! Models with another initial state than usual. Their operations are spelled as usual; the initial state is parsed here.

use super::{Asked, Named, Spelling, Value, Wrong};
use crate::model::Model;
use crate::model::initial::WithInitial;
use bytes::Bytes;

impl<M: Spelling> Spelling for WithInitial<M> {
    const OPERATIONS: &'static [Named] = M::OPERATIONS;
    const EMPTY_IS_ABSENT: bool = M::EMPTY_IS_ABSENT;
    const STATE: &'static str = M::STATE;

    fn input(&self, asked: &Asked) -> Result<M::Input, Wrong> {
        self.model().input(asked)
    }

    fn input_of(&self, client: u64, asked: &Asked) -> Result<M::Input, Wrong> {
        self.model().input_of(client, asked)
    }

    fn output(&self, input: &M::Input, answer: Option<&Value>) -> Result<M::Output, Wrong> {
        self.model().output(input, answer)
    }

    fn spell_input(&self, input: &M::Input) -> Asked {
        self.model().spell_input(input)
    }

    fn spell_output(&self, output: &M::Output) -> Option<Value> {
        self.model().spell_output(output)
    }

    fn state(&self, state: &Value) -> Result<M::State, Wrong> {
        self.model().state(state)
    }
}

/// Gives a model the initial state in this text: JSON, or else a string without quotes. An object gives the states of
/// single keys.
pub(in super::super) fn with_initial<M: Spelling + Model<Key = Bytes>>(model: M, text: &Bytes) -> Result<WithInitial<M>, Wrong> {
    let spelled = std::str::from_utf8(text).ok().and_then(|text| Value::parse_json(text).ok());
    let spelled = spelled.unwrap_or_else(|| Value::Text(text.clone()));
    let example = "or an object that says it for some keys, such as {\"k\":..}";
    let read = |value: &Value| model.state(value).map_err(|wrong| Wrong::new(wrong.found, format!("{}; {example}", M::STATE)));
    let Value::Map(pairs) = spelled else {
        let state = read(&spelled)?;
        return Ok(WithInitial::new(model, state));
    };
    let by_key = pairs.iter().filter_map(|(key, value)| Some((key.bytes()?, value)));
    let by_key = by_key.map(|(key, value)| Ok((key, read(value)?))).collect::<Result<Vec<_>, Wrong>>()?;
    let usual = model.init();
    Ok(by_key.into_iter().fold(WithInitial::new(model, usual), |model, (key, state)| model.key(key, state)))
}
