//! Values keep their meaning in commands, answers and snapshots.
