//! Requests and answers of a protocol's own types.
//!
//! A plan keeps each request as text, as it keeps the commands of a state machine. Not here:
//! drawing them (`application::operations`).

use std::any::Any;
use std::fmt::Debug;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::erased::{Context, Value};
use super::{Id, Io, Protocol};
use crate::application::commands::{Commands, Drawn};
use crate::application::{operations, value};
use crate::plan::Operation;

/// A protocol with its own requests and answers, in place of those of a key-value store.
#[expect(unused_variables, reason = "the names of the arguments describe them")]
pub trait Serves: Protocol {
    /// A request of a client. Its variants are the operations, and their fields are drawn from the
    /// seed.
    type Request: Clone + Debug + Serialize + DeserializeOwned + 'static;

    /// An answer to a request. Traces show its `Debug` text, and the trace hash covers that text.
    type Answer: Clone + Debug + 'static;

    /// Handles a client's request. [`Io::reply`] answers it, in this call or a later one.
    fn serve(&mut self, id: Id, request: Self::Request, io: &mut Io<'_, Self>);

    /// Returns whether a request changes nothing. A client repeats such a request if it gets no
    /// answer.
    fn is_read(request: &Self::Request) -> bool {
        false
    }
}

type Serve = fn(&mut dyn Any, &OwnRequest, &mut Context);

/// A request of a user's type, with the function that gives it to a node.
#[derive(Clone, Debug)]
pub struct OwnRequest {
    pub(super) id: Id,
    pub(super) value: Value,
    pub(super) serve: Serve,
}

/// The requests of one protocol.
pub struct Requests<Q> {
    /// The ways to draw them.
    pub commands: Commands<Q>,
    is_read: fn(&Q) -> bool,
    serve: Serve,
}

impl<Q: Any + Clone> Requests<Q> {
    /// All requests that a protocol serves.
    #[must_use]
    pub fn of<P: Serves<Request = Q>>() -> Self {
        let serve: Serve = |node, request, context| {
            let node: &mut P = node.downcast_mut().expect("all nodes run the same protocol");
            node.serve(request.id, request.value.get::<Q>().clone(), &mut Io::new(context));
        };
        Self { commands: Commands::default(), is_read: P::is_read, serve }
    }
}

/// [`Requests`] without their type.
pub(super) trait AnyRequests: Send + Sync {
    fn commands(&self) -> &dyn Drawn;

    /// Reads the text of a request, and returns whether it is a read.
    fn is_read(&self, text: &str) -> Result<bool, String>;

    /// The request of a planned operation, and whether it is a read.
    fn request(&self, id: Id, planned: &Operation) -> (OwnRequest, bool);
}

impl<Q: Any + Debug + Serialize + DeserializeOwned> AnyRequests for Requests<Q> {
    fn commands(&self) -> &dyn Drawn {
        &self.commands
    }

    fn is_read(&self, text: &str) -> Result<bool, String> {
        value::parse(text).map(|request| (self.is_read)(&request))
    }

    fn request(&self, id: Id, planned: &Operation) -> (OwnRequest, bool) {
        let text = operations::command(planned);
        let request: Q =
            value::parse(text).unwrap_or_else(|why| panic!("{text} cannot be read back: {why}"));
        let is_read = (self.is_read)(&request);
        (OwnRequest { id, value: Value::of(request), serve: self.serve }, is_read)
    }
}
