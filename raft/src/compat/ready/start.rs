//! The settings of a node and the number of its starts, as bytes for a storage.
//!
//! The bytes are two [records](crate::store::snapshot::put_record): lines of `name=number`, and the
//! first members. A later release may add lines, and takes the default for a missing one.

use std::fmt::Write as _;
use std::io;

use bytes::Bytes;

use crate::config::{Config, Elections, Limits, Log, Snapshots, Timing};
use crate::store::configuration::{decode_configuration, encode_configuration};
use crate::store::snapshot::{Records, put_record};
use crate::types::{BootNumber, ClusterId, NodeId};

/// The content of [`Write::Start`](super::Write::Start). With it, a node is restarted without its
/// original arguments.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Start {
    /// The settings.
    pub config: Config,
    /// Counts from 1.
    pub boot: BootNumber,
}

impl Start {
    /// The bytes to store, with checksums.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let (mut text, mut members, mut bytes) = (String::new(), Vec::new(), Vec::new());
        for (name, number) in self.clone().numbers() {
            let _ = writeln!(text, "{name}={}", number.get()); // A string takes everything.
        }
        encode_configuration(&self.config.membership, &mut members);
        put_record(text.as_bytes(), &mut bytes);
        put_record(&members, &mut bytes);
        bytes.into()
    }

    /// Reads the output of [`Self::encode`].
    ///
    /// # Errors
    /// If the bytes are damaged, or have a setting that this release does not know.
    pub fn decode(bytes: &[u8]) -> io::Result<Self> {
        let invalid = |found: &str| {
            io::Error::new(
                io::ErrorKind::InvalidData,
                format!("found {found}, expected a node's settings"),
            )
        };
        let mut records = Records::default();
        records.add(bytes);

        let mut record =
            || records.take_record().ok().flatten().ok_or_else(|| invalid("damaged bytes"));
        let text = record()?;
        let members =
            decode_configuration(&record()?, 0).map_err(|_| invalid("damaged members"))?;
        let mut start =
            Self { config: Config::new(ClusterId(0), NodeId(0), members), boot: BootNumber(0) };
        let mut numbers = start.numbers();
        for line in String::from_utf8_lossy(&text).lines() {
            let set = |(name, value): (&str, &str)| {
                numbers.iter_mut().find(|(known, _)| *known == name)?.1.set(value.parse().ok()?)
            };
            line.split_once('=')
                .and_then(set)
                .ok_or_else(|| invalid(&format!("the unknown line {line:?}")))?;
        }
        Ok(start)
    }

    /// All settings but the members. The patterns name every field, so a new one cannot be
    /// forgotten.
    fn numbers(&mut self) -> Vec<(&'static str, &mut dyn Number)> {
        let Config {
            cluster: ClusterId(cluster),
            me,
            membership: _,
            timing:
                Timing {
                    election_timeout_min_ns,
                    election_timeout_max_ns,
                    heartbeat_interval_ns,
                    disk_stall_ns,
                },
            elections: Elections { pre_vote, check_quorum, priority },
            forward_proposals,
            limits,
            log: Log { segment_bytes, preallocate, zero_ahead_bytes },
            snapshots:
                Snapshots {
                    entries: snapshot_entries,
                    bytes: snapshot_bytes,
                    trailing_entries,
                    retained,
                },
            initialize,
            session_expiry_ns,
            clock_drift_ppm,
            piece_bytes,
            apply_time_ns: (apply_min_ns, apply_max_ns),
            #[cfg(feature = "mutants")]
                bug: _,
        } = &mut self.config;

        let (boot, node, incarnation) = (&mut self.boot.0, &mut me.node.0, &mut me.incarnation.0);
        let mut numbers = named!(
            boot cluster node incarnation election_timeout_min_ns election_timeout_max_ns
            heartbeat_interval_ns disk_stall_ns
            pre_vote check_quorum priority forward_proposals segment_bytes preallocate
            zero_ahead_bytes snapshot_entries
            snapshot_bytes trailing_entries retained initialize session_expiry_ns clock_drift_ppm
            piece_bytes apply_min_ns
            apply_max_ns
        );
        numbers.extend(numbers_of(limits));
        numbers
    }
}

macro_rules! named {
    ($($name:ident)*) => { vec![$((stringify!($name), $name as &mut dyn Number)),*] };
}
use named;

macro_rules! numbers_of_limits {
    (
        $(
            $(#[$doc:meta])* $field:ident: $type:ty = $default:expr,
            $least:literal to $most:expr,
            off $off:expr; $limit:ident: $bound:literal,
        )*
    ) => {
        fn numbers_of(Limits { $($field),* }: &mut Limits) -> Vec<(&'static str, &mut dyn Number)> {
            named!($($field)*)
        }
    };
}
crate::with_limits!(numbers_of_limits);

/// A setting of any width.
trait Number {
    fn get(&self) -> u64;
    /// Returns `None` if the value does not fit.
    fn set(&mut self, value: u64) -> Option<()>;
}

impl<T: Copy + Into<u64> + TryFrom<u64>> Number for T {
    fn get(&self) -> u64 {
        (*self).into()
    }

    fn set(&mut self, value: u64) -> Option<()> {
        T::try_from(value).ok().map(|value| *self = value)
    }
}
