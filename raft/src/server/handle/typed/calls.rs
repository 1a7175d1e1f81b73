//! Sends typed commands and queries under the name by which the cluster knows their state machine.
//!
//! A client outside of the members learns of a [former name](super::type_name) by one refusal,
//! which has no effect.

use std::time::Duration;

use bytes::Bytes;

use super::layout::{refuses_name, retagged, tag_of};
use crate::node::request::Refused;
use crate::server::cluster::{ClusterClient, Failure};
use crate::server::env::Env;
use crate::server::env::tasks::Boxed;
use crate::types::LogIndex;

/// The kinds of typed calls.
#[derive(Clone, Copy)]
pub(in super::super) enum Call {
    Command,
    Query,
    LocalQuery,
    QueryAtLeast(LogIndex),
}

type Answered = Result<(LogIndex, Bytes), Failure>;

impl<E: Env> ClusterClient<E> {
    /// Makes a call of a state machine that has a former name.
    #[inline(never)]
    pub(in super::super) fn call_by_either_name(
        &self,
        call: Call,
        bytes: Bytes,
        former: &str,
    ) -> Boxed<'_, Answered> {
        let (tag, until) = (tag_of(former), self.deadline());
        Box::pin(async move {
            if self.name_tag().get() != Some(&tag) {
                let answered = self.call_once(call, bytes.clone()).await;
                if !may_be_misnamed(&answered) {
                    return answered;
                }
            }

            let in_time =
                self.within(Duration::from_nanos(until.0.saturating_sub(self.env().now().0)));
            let answered = in_time.call_once(call, retagged(&bytes, tag)).await;
            if answered.is_ok() && !may_be_misnamed(&answered) {
                self.name_tag().get_or_init(|| tag);
            }
            answered
        })
    }

    pub(in super::super) async fn call_once(&self, call: Call, bytes: Bytes) -> Answered {
        match call {
            Call::Command => {
                self.env().submits(&bytes);
                self.command_at(bytes).await
            }
            Call::Query => self.query_at(bytes).await,
            Call::LocalQuery => self.local_query(bytes).await,
            Call::QueryAtLeast(index) => self.query_at_least(index, bytes).await,
        }
    }
}

fn may_be_misnamed(answered: &Answered) -> bool {
    match answered {
        Ok((_, answer)) => refuses_name(answer),
        Err(failure) => *failure == Failure::Refused(Refused::Unreadable),
    }
}
