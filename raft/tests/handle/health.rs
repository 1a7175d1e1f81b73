//! Problems show in the status and in metrics.
