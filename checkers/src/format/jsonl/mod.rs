//! JSON: one operation a line, in any order, or Jepsen's events.
//!
//! The first line may be `{"meta":{..}}`. Another such line begins another run, on an empty system.
//! All other lines are operations, one object each:
//!
//! | field | |
//! | --- | --- |
//! | `i` | the operation's id, unique in the file |
//! | `c` | its client; a client has one operation at a time |
//! | `f` | the operation's name, see [`super::spelling`] |
//! | `k` | the key; required for `kv`, optional for models of a single object |
//! | `a`, `b` | the arguments: the written value, or the expected and the new value of a compare-and-set |
//! | `t0` | the time of the invocation: a number, or a date of RFC 3339 |
//! | `t1` | the time of the return; `null` if there was none and the outcome is unknown |
//! | `out` | the answer, unless the operation only reports that it is done |
//! | `fail` | `true` if the operation had no effect |
//! | `w` | the witness: the operation's place in the order in which the system applied operations; optional |
//!
//! Times are ranks, nanoseconds or anything else that has an order; equal times are concurrent.
//! Keys and values may be of any kind but null. Bytes that are not UTF-8 are `{"hex":"00ff"}`.
//! Lines that begin with `#`, `//` or `;` are comments.
//!
//! `meta` may have these fields. `ops` is the number of operations; it reveals a file that is cut
//! off between lines. `model` is the name of the model. `absent` concerns files of `kv`: an empty
//! string means that there is nothing, unless this field is `"null"`. All other fields are for
//! people.
//!
//! The objects may also stand in an array, or span several lines each. Objects with a `process` and
//! a `type` are events, with the fields that [`super::edn`] has as keywords:
//!
//! ```json
//! {"process":0,"type":"invoke","f":"write","value":1}
//! {"process":0,"type":"ok","f":"write","value":1}
//! ```
//!
//! ```
//! use squall_checkers::format::{self, jsonl};
//! use squall_checkers::model::queue::Queue;
//!
//! let file = r#"{"meta":{"model":"queue","ops":3}}
//! {"i":0,"c":0,"f":"enqueue","a":"x","t0":0,"t1":3}
//! {"i":1,"c":1,"f":"dequeue","t0":1,"t1":null}
//! {"i":2,"c":0,"f":"dequeue","t0":4,"t1":5,"out":null}
//! "#;
//! let recorded = format::read(&Queue, "queue.jsonl", file.as_bytes(), None)?;
//! let written = jsonl::write(&Queue, "queue", &recorded.history, &recorded.witness);
//! assert_eq!(
//!     format::read(&Queue, "again.jsonl", written.as_bytes(), None)?.history, recorded.history
//! );
//! # Ok::<(), squall_checkers::format::FormatError>(())
//! ```

mod line;
mod meta;
mod objects;
mod reader;
mod writer;

pub(super) use reader::read;
pub(super) use writer::json;
pub use writer::write;

/// Returns the name of the model in the meta line of a file, if there is one.
#[doc(hidden)]
pub fn model(text: &str) -> Option<String> {
    let (text, _) = objects::without_comments(text);
    meta::Meta::parse(objects::objects(&text).next()?.ok()?.1, 1).ok().flatten()?.model
}
