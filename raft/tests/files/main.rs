//! Folders of the real file system: opening and locking them, foreign files in them, and every
//! state in which a power loss or a killed process can leave them.
//!
//! Not here: single operations (`sim/tests/library/disk_conformance` compares them with the
//! simulated disk), the same damage on a disk in memory (`engine/store`).
//!
//! These tests are apart from `driver`, because `kill` starts hundreds of processes. Each holds all
//! open ports for a moment.

mod draws;

mod folder;

mod foreign;

mod folder_damage;

mod place;

mod obstacles;

mod crash_images;

mod kill;
