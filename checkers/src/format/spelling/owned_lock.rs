//! The operations in files of a lock that records its owner.
//!
//! The owner is the client, unless the operation names another one. Tests of Hazelcast's locks
//! return a map that has the token as `:fence`.

use super::lock::token;
use super::{Asked, Named, Shape, Spelling, Value, Wrong, present};
use crate::model::owned_lock::{Action, Holder, Input, Output, OwnedLock, State};
use bytes::Bytes;

impl Spelling for OwnedLock {
    const OPERATIONS: &'static [Named] = &[
        Named::new("acquire", &["lock"], Shape::Read),
        Named::new("release", &["unlock"], Shape::Read),
    ];
    const STATE: &'static str = "who holds the lock, or null";

    fn input(&self, asked: &Asked) -> Result<Input, Wrong> {
        let action = if asked.f == "release" { Action::Release } else { Action::Acquire };
        Ok(Input { key: asked.key(), owner: asked.argument()?, action })
    }

    fn input_of(&self, client: u64, asked: &Asked) -> Result<Input, Wrong> {
        match asked.a {
            Value::Null => {
                self.input(&asked.clone().with(Value::Text(Bytes::from(client.to_string()))))
            }
            _ => self.input(asked),
        }
    }

    fn output(&self, input: &Input, answer: Option<&Value>) -> Result<Output, Wrong> {
        let answer = answer.unwrap_or(&Value::Null);
        match (input.action, answer) {
            (Action::Acquire, Value::Bool(false)) => Ok(Output::Busy),
            (Action::Acquire, Value::Null | Value::Bool(true)) => Ok(Output::Acquired(None)),
            (Action::Acquire, Value::Map(_)) => {
                token(answer.get("fence").unwrap_or(&Value::Null)).map(Output::Acquired)
            }
            (Action::Acquire, answer) => token(answer).map(Output::Acquired),
            (Action::Release, Value::Bool(false)) => Ok(Output::NotHeld),
            (Action::Release, Value::Null | Value::Bool(true) | Value::Map(_)) => {
                Ok(Output::Released)
            }
            (Action::Release, answer) => Err(Wrong::value(answer, "true or false")),
        }
    }

    fn spell_input(&self, input: &Input) -> Asked {
        let f = match input.action {
            Action::Acquire => "acquire",
            Action::Release => "release",
        };
        Asked::new(f).on(&input.key).with(Value::Text(input.owner.clone()))
    }

    fn spell_output(&self, output: &Output) -> Option<Value> {
        match output {
            Output::Acquired(token) => {
                Some(token.map_or(Value::Null, |token| Value::Int(token.into())))
            }
            Output::Busy | Output::NotHeld => Some(Value::Bool(false)),
            Output::Released => None,
        }
    }

    fn state(&self, state: &Value) -> Result<State, Wrong> {
        let holder = match state {
            Value::Null => None,
            owner => Some(Holder { owner: present(owner)?, holds: 1, token: None }),
        };
        Ok(State { holder, next: 0 })
    }
}
