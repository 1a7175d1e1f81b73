//! The store on a failing disk: crashes at every operation, damage to every byte, foreign files.
//!
//! Read in this order: [the disk](crate::disk), the model of permitted losses, then the tests.

mod model;

mod crash;

mod failed_syncs;

mod damage;

mod folder;

mod folders;

mod golden;

mod golden_folders;

mod inspect;

mod payload_repair;

mod reading;

mod repair;

mod revival;
