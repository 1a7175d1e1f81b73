//! Models with another initial state than usual. Their operations are spelled as usual; the initial
//! state is parsed here.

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

/// Gives a model the initial state in this text, or else its usual one.
pub(in super::super) fn with_initial<M: Spelling + Model<Key = Bytes>>(
    model: M,
    text: Option<&Bytes>,
) -> Result<WithInitial<M>, Wrong> {
    let usual = model.init();
    let mut model = WithInitial::new(model, usual);
    if let Some(text) = text {
        each_state(text, M::STATE, &mut |key, state| {
            model.state(state).map(|state| model.set(key, state))
        })?;
    }
    Ok(model)
}

/// Takes the state of one key, or that of all.
type SetState<'a> = dyn FnMut(Option<Bytes>, &Value) -> Result<(), Wrong> + 'a;

/// Reads JSON, or else a string without quotes. An object gives the states of single keys.
fn each_state(text: &Bytes, expected: &str, set: &mut SetState<'_>) -> Result<(), Wrong> {
    let spelled = std::str::from_utf8(text).ok().and_then(|text| Value::parse_json(text).ok());
    let read = match spelled.unwrap_or_else(|| Value::Text(text.clone())) {
        Value::Map(pairs) => pairs
            .iter()
            .try_for_each(|(key, state)| key.bytes().map_or(Ok(()), |key| set(Some(key), state))),
        state => set(None, &state),
    };
    let example = "or an object that says it for some keys, such as {\"k\":..}";
    read.map_err(|wrong| Wrong::new(wrong.found, format!("{expected}; {example}")))
}
