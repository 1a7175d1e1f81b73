//! A replicated store of keys and typed objects, with the data model of etcd.
