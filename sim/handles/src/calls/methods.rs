//! The table of the calls that are drawn. A test compares it with the public methods of `Raft` and
//! `ClusterClient`.
//!
//! A new row needs an arm in [`super::making`], and its promise a rule in [`super::checks`].

/// The promise of a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Promise {
    Command,
    /// A read that has every command that was answered before.
    Fresh,
    /// A read that has the entry with an index.
    AtLeast,
    /// A read of any state.
    Local,
    Barrier,
    VerifyLeader,
    WaitForLeader,
    WaitApplied,
    Status,
    Members,
    HandOver,
    Campaign,
    Snapshot,
    Backup,
}

/// A row of the table.
#[derive(Debug)]
pub struct Row {
    pub method: Method,
    pub name: &'static str,
    pub promise: Promise,
    pub weight: u64,
}

macro_rules! methods {
    ($($method:ident = $name:literal, $promise:ident, $weight:literal;)*) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Method {
            $($method,)*
        }

        pub static ROWS: &[Row] = &[
            $(
                Row {
                    method: Method::$method,
                    name: $name,
                    promise: Promise::$promise,
                    weight: $weight
                },
            )*
        ];
    };
}

methods! {
    Apply = "Raft::apply", Command, 8;
    Read = "Raft::read", Fresh, 6;
    ReadLease = "Raft::read_with(Lease)", Fresh, 8;
    ReadAtLeast = "Raft::read_with(AtLeast)", AtLeast, 4;
    ReadLocal = "Raft::read_with(Local)", Local, 2;
    Barrier = "Raft::barrier", Barrier, 4;
    VerifyLeader = "Raft::verify_leader", VerifyLeader, 6;
    WaitForLeader = "Raft::wait_for_leader", WaitForLeader, 2;
    WaitApplied = "Raft::wait_applied", WaitApplied, 3;
    Status = "Raft::status", Status, 2;
    Members = "Raft::members", Members, 1;
    HandOver = "Raft::hand_over", HandOver, 1;
    HandOverTo = "Raft::hand_over_to", HandOver, 1;
    Campaign = "Raft::campaign", Campaign, 1;
    Snapshot = "Raft::snapshot", Snapshot, 2;

    ClientApply = "ClusterClient::apply", Command, 3;
    Command = "ClusterClient::command", Command, 1;
    CommandAt = "ClusterClient::command_at", Command, 1;
    ClientRead = "ClusterClient::read", Fresh, 2;
    Query = "ClusterClient::query", Fresh, 2;
    QueryAt = "ClusterClient::query_at", Fresh, 2;
    ClientReadAtLeast = "ClusterClient::read_at_least", AtLeast, 1;
    QueryAtLeast = "ClusterClient::query_at_least", AtLeast, 1;
    ClientReadLocal = "ClusterClient::read_local", Local, 1;
    LocalQuery = "ClusterClient::local_query", Local, 1;
    ClientBarrier = "ClusterClient::barrier", Barrier, 2;
    ClientVerifyLeader = "ClusterClient::verify_leader", VerifyLeader, 2;
    ClientWaitApplied = "ClusterClient::wait_applied", WaitApplied, 2;
    ClientStatus = "ClusterClient::status", Status, 1;
    Statuses = "ClusterClient::statuses", Status, 1;
    StatusesAt = "ClusterClient::statuses_at", Status, 1;
    Leader = "ClusterClient::leader", Status, 1;
    Troubles = "ClusterClient::troubles", Status, 1;
    ClientMembers = "ClusterClient::members", Members, 2;
    ClientHandOver = "ClusterClient::hand_over", HandOver, 1;
    ClientHandOverTo = "ClusterClient::hand_over_to", HandOver, 1;
    ClientCampaign = "ClusterClient::campaign", Campaign, 1;
    ClientSnapshot = "ClusterClient::snapshot", Snapshot, 1;
    Backup = "ClusterClient::backup", Backup, 3;

    AsLeaderOf = "Raft::as_leader_of", Command, 6;
    WithoutForwarding = "Raft::without_forwarding", Command, 2;
}

impl Method {
    pub fn row(self) -> &'static Row {
        &ROWS[self as usize]
    }

    pub const fn names_member(self) -> bool {
        matches!(
            self,
            Self::HandOverTo
                | Self::ClientHandOverTo
                | Self::ClientStatus
                | Self::ClientCampaign
                | Self::ClientSnapshot
        )
    }

    /// Returns whether it is a method of `Raft`.
    pub const fn is_of_handle(self) -> bool {
        (self as usize) < Self::ClientApply as usize || self.is_fenced()
    }

    /// Returns whether only its own member may append its command.
    pub const fn is_fenced(self) -> bool {
        matches!(self, Self::AsLeaderOf | Self::WithoutForwarding)
    }
}

impl Promise {
    pub const fn is_read(self) -> bool {
        matches!(self, Self::Fresh | Self::AtLeast | Self::Local)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::fs;
    use std::path::Path;

    use super::ROWS;

    /// The calls without a row, by their type, with the folder that makes them.
    const ELSEWHERE: &[(&str, &str, &str)] = &[
        ("Raft", "within client id leadership observe ended stats address", "calls"),
        ("Raft", "builder env", "store"),
        ("Raft", "add add_learner remove replace change shutdown", "operator"),
        ("ClusterClient", "connect new with_connections within reading env", "calls"),
        ("ClusterClient", "connect_as_operator add add_learner remove replace change", "operator"),
    ];

    /// The calls that bundled scenarios never make, with the reason.
    const EXCUSED: &[(&str, &str)] = &[
        ("Raft::builder_with", "it starts state machines of bytes, as a user's `Storm` does"),
        ("Raft::builder_for", "it only calls `builder_with`"),
        ("Raft::cluster_in_memory", "it brings an environment of its own"),
        ("Raft::campaign_unless_leader", "it only makes the requests of `campaign` and `status`"),
        ("ClusterClient::campaign_unless_leader", "the same"),
        ("Raft::retyped", "it is hidden"),
        ("ClusterClient::of_one", "it is hidden"),
        ("ClusterClient::pace", "it is hidden"),
        ("ClusterClient::statuses_with_pace", "it is hidden"),
        ("Raft::report", "the storm of the commit log calls it"),
        ("Raft::space", "the storm of the object store calls it"),
        ("ClusterClient::cluster", "the storm of the commit log calls it"),
    ];

    fn sources(path: &Path) -> String {
        match fs::read_dir(path) {
            Ok(entries) => entries.map(|entry| sources(&entry.expect("an entry").path())).collect(),
            Err(_) => fs::read_to_string(path).expect("a source"),
        }
    }

    fn public_calls(sources: &str) -> BTreeSet<String> {
        let (mut calls, mut owner) = (BTreeSet::new(), None);
        for line in sources.lines() {
            if line.starts_with("impl") || line == "}" {
                owner = ["Raft", "ClusterClient"]
                    .into_iter()
                    .find(|name| line.contains(&format!(" {name}<")));
            }
            let name = line
                .strip_prefix("    pub ")
                .and_then(|rest| rest.split_once("fn ")?.1.split(['(', '<']).next());
            calls.extend(owner.zip(name).map(|(owner, name)| format!("{owner}::{name}")));
        }
        calls
    }

    #[test]
    fn each_public_call_is_drawn_or_excused() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR"))
            .ancestors()
            .find(|it| it.join("raft").is_dir())
            .expect("the workspace");
        let drawn =
            ROWS.iter().filter(|row| row.weight > 0).filter_map(|row| row.name.split('(').next());
        let mut known = BTreeSet::from_iter(
            drawn.chain(EXCUSED.iter().map(|(name, _)| *name)).map(str::to_owned),
        );

        for (owner, names, folder) in ELSEWHERE {
            let code = sources(&root.join("sim/handles/src").join(folder));
            for name in names.split(' ') {
                assert!(
                    [".", "::"].iter().any(|before| code.contains(&format!("{before}{name}("))),
                    "{folder} lacks {name}"
                );
                known.insert(format!("{owner}::{name}"));
            }
        }

        let public = public_calls(&sources(&root.join("raft/src/server")));
        let odd = Vec::from_iter(public.symmetric_difference(&known));
        assert!(
            odd.is_empty(),
            "found {odd:?} on one side only, expected a row or an excuse for each public call"
        );
    }
}
