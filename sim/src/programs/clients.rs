//! Finds out whether each client command has ever worked. One that fails at each start tests
//! nothing, whatever the others do.

use std::collections::{BTreeMap, BTreeSet};

use squall_checkers::violation::Evidence;

/// A client that prints no operations has worked if it outlives its first response by this time. A
/// stall of its thread is shorter.
const SURVIVAL_NS: u64 = 200_000_000;

#[derive(Clone, Default)]
pub(super) struct ClientRecords {
    /// By the number of a client.
    records: BTreeMap<u8, Record>,
    worked: BTreeSet<u8>,
    /// True once a client has received data, or has printed a success.
    pub has_answer: bool,
    /// By node: the last success of a client that it has answered, and the last time that a client
    /// has turned to it.
    served_ns: BTreeMap<u64, u64>,
    pub asked_ns: BTreeMap<u64, u64>,
    /// True once a node has received data from a client.
    pub has_reached_node: bool,
}

#[derive(Clone, Default)]
struct Record {
    prints_operations: bool,
    /// The node from which it has last received data.
    server: Option<u64>,
    /// The time at which its present process has first received data.
    response_ns: Option<u64>,
    /// The time at which any of its processes has last received data.
    last_response_ns: Option<u64>,
    /// Its failed ends since its last success.
    failures: u32,
    last_failure: Option<LastWords>,
}

/// The end of a process in one sentence, and its last lines.
pub(super) type LastWords = (String, Vec<Evidence>);

impl ClientRecords {
    pub fn received(&mut self, client: u8, server: u64, at_ns: u64) {
        self.record(client).server = Some(server);
        self.has_answer = true;
        self.record(client).response_ns.get_or_insert(at_ns);
        self.record(client).last_response_ns = Some(at_ns);
    }

    /// Returns whether a client gets responses, and its present process has had none. It may exit
    /// with 0 all the same.
    pub fn lacks_response(&self, client: u8) -> bool {
        self.records
            .get(&client)
            .is_some_and(|record| record.last_response_ns.is_some() && record.response_ns.is_none())
    }

    /// Returns whether a client has got responses for this long without an end, and one of them
    /// after a time.
    pub fn keeps_talking(&self, span_ns: u64, since_ns: u64) -> bool {
        let mut spans = self
            .records
            .values()
            .filter_map(|record| record.response_ns.zip(record.last_response_ns));
        spans.any(|(first_ns, last_ns)| last_ns > since_ns && last_ns - first_ns >= span_ns)
    }

    pub fn printed_operation(&mut self, client: u8) {
        self.record(client).prints_operations = true;
    }

    /// A node that has served before a time but not after it, although a client has turned to it
    /// after a second time.
    pub fn silent_node(&self, since_ns: u64, asked_since_ns: u64) -> Option<u64> {
        let silent = self.served_ns.iter().filter(|(_, at_ns)| **at_ns <= since_ns);
        silent.map(|(node, _)| *node).find(|node| self.asked_ns.get(node) > Some(&asked_since_ns))
    }

    /// Credits a success to the node that has last answered a client.
    pub fn served(&mut self, client: u8, at_ns: u64) {
        let server = self.record(client).server;
        self.served_ns.extend(server.map(|node| (node, at_ns)));
    }

    pub fn succeeded(&mut self, client: u8, at_ns: u64) {
        self.served(client, at_ns);
        self.has_answer = true;
        self.worked.insert(client);
        self.record(client).failures = 0;
    }

    /// Notes the end of a process, and returns the number of its client's failures in a row.
    pub fn ended(&mut self, client: u8, failure: Option<LastWords>) -> u32 {
        let record = self.record(client);
        let has_worked = failure.is_none() && !record.prints_operations;
        (record.response_ns, record.failures) =
            (None, if failure.is_some() { record.failures + 1 } else { 0 });
        record.last_failure = failure;

        let failures = record.failures;
        self.worked.extend(has_worked.then_some(client));
        failures
    }

    /// Counts the silent clients that still run after a response.
    pub fn look(&mut self, now_ns: u64) {
        let survives = |record: &Record| {
            !record.prints_operations
                && record.response_ns.is_some_and(|at_ns| now_ns >= at_ns + SURVIVAL_NS)
        };
        self.worked.extend(
            self.records.iter().filter(|(_, record)| survives(record)).map(|(client, _)| *client),
        );
    }

    /// Returns whether any client with one of this many commands has worked. Clients take turns
    /// among the commands.
    pub fn has_worked(&self, command: usize, commands: usize) -> bool {
        self.worked.iter().any(|client| usize::from(client - 1) % commands == command)
    }

    pub fn last_failure(&self, client: u8) -> Option<&LastWords> {
        self.records.get(&client)?.last_failure.as_ref()
    }

    fn record(&mut self, client: u8) -> &mut Record {
        self.records.entry(client).or_default()
    }
}
