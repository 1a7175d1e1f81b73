//! The messages of etcd's interface, as far as they are used here. None of their numbers is
//! negative.

#![cfg_attr(not(test), allow(dead_code, reason = "only the test sends transactions and leases"))]

use bytes::Bytes;

/// Declares messages. Each field has its tag, its name, its type, and the words by which prost
/// knows that type.
macro_rules! messages {
    ($($name:ident { $($tag:tt $field:ident: $type:ty [$($words:tt)*]),* })*) => {$(
        #[derive(Clone, PartialEq, prost::Message)]
        pub struct $name {
            $(#[prost($($words)*, tag = $tag)] pub $field: $type),*
        }
    )*};
}

messages! {
    Header { "2" member: u64 [uint64], "3" revision: u64 [uint64] }
    Status { "1" header: Option<Header> [message, optional], "4" leader: u64 [uint64] }
    KeyValue {
        "1" key: Bytes [bytes = "bytes"],
        "2" created: u64 [uint64],
        "3" modified: u64 [uint64],
        "4" version: u64 [uint64],
        "5" value: Bytes [bytes = "bytes"], "6" lease: u64 [uint64]
    }
    Put {
        "1" key: Bytes [bytes = "bytes"],
        "2" value: Bytes [bytes = "bytes"],
        "3" lease: u64 [uint64],
        "4" with_previous: bool [bool]
    }
    PutResponse { "2" previous: Option<KeyValue> [message, optional] }
    Range {
        "1" key: Bytes [bytes = "bytes"], "2" end: Bytes [bytes = "bytes"], "3" limit: u64 [uint64],
        "4" revision: u64 [uint64], "5" order: u64 [uint64], "8" keys_only: bool [bool],
        "9" count_only: bool [bool]
    }
    RangeResponse {
        "2" items: Vec<KeyValue> [message, repeated], "3" more: bool [bool], "4" count: u64 [uint64]
    }
    Delete {
        "1" key: Bytes [bytes = "bytes"],
        "2" end: Bytes [bytes = "bytes"],
        "3" with_previous: bool [bool]
    }
    DeleteResponse { "2" count: u64 [uint64], "3" previous: Vec<KeyValue> [message, repeated] }
    Op {
        "1" range: Option<Range> [message, optional], "2" put: Option<Put> [message, optional],
        "3" delete: Option<Delete> [message, optional]
    }
    OpResponse {
        "1" range: Option<RangeResponse> [message, optional],
        "2" put: Option<PutResponse> [message, optional],
        "3" delete: Option<DeleteResponse> [message, optional]
    }
    Compare {
        "1" relation: u64 [uint64], "2" target: u64 [uint64], "3" key: Bytes [bytes = "bytes"],
        "4" version: Option<u64> [uint64, optional], "5" created: Option<u64> [uint64, optional],
        "6" modified: Option<u64> [uint64, optional],
        "7" value: Option<Bytes> [bytes = "bytes", optional],
        "8" lease: Option<u64> [uint64, optional], "64" end: Bytes [bytes = "bytes"]
    }
    Txn {
        "1" when: Vec<Compare> [message, repeated], "2" then: Vec<Op> [message, repeated],
        "3" otherwise: Vec<Op> [message, repeated]
    }
    TxnResponse {
        "1" header: Option<Header> [message, optional], "2" succeeded: bool [bool],
        "3" outcomes: Vec<OpResponse> [message, repeated]
    }
    Number { "1" number: u64 [uint64] }
    Grant { "1" seconds: u64 [uint64], "2" id: u64 [uint64] }
    Done { "1" header: Option<Header> [message, optional] }
    WatchRequest { "1" create: Option<WatchCreate> [message, optional] }
    WatchCreate {
        "1" key: Bytes [bytes = "bytes"], "2" end: Bytes [bytes = "bytes"], "3" from: u64 [uint64],
        "6" with_previous: bool [bool]
    }
    WatchResponse { "5" compacted: u64 [uint64], "11" events: Vec<Event> [message, repeated] }
    Event {
        "1" is_deletion: bool [bool], "2" item: Option<KeyValue> [message, optional],
        "3" previous: Option<KeyValue> [message, optional]
    }
}
