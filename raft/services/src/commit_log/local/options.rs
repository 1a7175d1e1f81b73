//! The settings of the local log.

/// The settings of a [`Log`](super::Log). They may differ from one start to the next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogOptions {
    pub(crate) segment_bytes: u64,
    pub(super) record_bytes_max: u64,
    pub(crate) identity: Option<u64>,
    pub(crate) accepts_damage: bool,
}

impl Default for LogOptions {
    fn default() -> Self {
        Self::new()
    }
}

impl LogOptions {
    /// Segments of 64 MiB, and records of at most 16 MiB.
    #[must_use]
    pub const fn new() -> Self {
        Self {
            segment_bytes: 64 << 20,
            record_bytes_max: 16 << 20,
            identity: None,
            accepts_damage: false,
        }
    }

    /// A segment of this length takes no further batch. A start reads the newest segment, and
    /// truncation frees whole segments.
    #[must_use]
    pub const fn segment_bytes(self, segment_bytes: u64) -> Self {
        Self { segment_bytes, ..self }
    }

    /// The length of the largest record that may be appended. A value above 1 GiB counts as 1 GiB.
    #[must_use]
    pub fn record_bytes_max(self, bytes: u64) -> Self {
        Self { record_bytes_max: bytes.min(1 << 30), ..self }
    }

    /// The number by which a new log tells its files from those of other logs. An existing log
    /// keeps its own. By default a log in a real folder draws one, and a log on another disk has 0.
    #[must_use]
    pub const fn identity(self, identity: u64) -> Self {
        Self { identity: Some(identity), ..self }
    }

    /// Opens a log although segments are damaged. Their lost records keep their offsets, and
    /// reading them is an error.
    #[must_use]
    pub const fn accept_damage(self) -> Self {
        Self { accepts_damage: true, ..self }
    }

    /// The length of the largest record that may be appended.
    #[must_use]
    pub const fn record_limit(&self) -> u64 {
        self.record_bytes_max
    }
}
