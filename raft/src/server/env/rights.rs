//! Roles, and the requests that each of them may send.
//!
//! Not here: how a certificate states a role (`tls`). The handshake checks that a peer is a member
//! (`server::listener`).

use std::fmt;

use crate::node::request::Request;

/// The rights of the other side of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Role {
    /// May open sessions, send commands and queries, and ask for the members and the status.
    Client,
    /// May send every request, such as a membership change.
    Operator,
    /// May send every request, and take part in Raft.
    Member,
}

impl Role {
    /// Returns whether this role may send the request.
    #[must_use]
    pub const fn may_send(self, request: &Request) -> bool {
        // A new kind of request is for operators until it is listed here.
        let is_for_clients = matches!(
            request,
            Request::Register
                | Request::Command { .. }
                | Request::Query { .. }
                | Request::LeaseQuery { .. }
                | Request::FollowerQuery { .. }
                | Request::LocalQuery { .. }
                | Request::Members
                | Request::Status
                | Request::WaitApplied { .. }
        );
        is_for_clients || matches!(self, Self::Operator | Self::Member)
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Client => "client",
            Self::Operator => "operator",
            Self::Member => "member",
        })
    }
}

/// The role and the name that one side of a connection has proved, for example by a certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    role: Role,
    name: String,
}

impl Identity {
    /// The identity with this role and name.
    #[must_use]
    pub fn new(role: Role, name: impl Into<String>) -> Self {
        Self { role, name: name.into() }
    }

    /// Its role.
    #[must_use]
    pub const fn role(&self) -> Role {
        self.role
    }

    /// Its name.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }
}

impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.role, self.name)
    }
}
