//! One deployment has one cluster.
