//! The period in which a certificate is valid, and the warning before its end.
//!
//! Not here: which certificates matter ([`super::credentials`]).

use std::time::Duration;

use rustls::pki_types::{CertificateDer, UnixTime};
use webpki::{EndEntityCert, Error, KeyUsage};

const MINUTE_S: u64 = 60;
const HOUR_S: u64 = 60 * MINUTE_S;
const DAY_S: u64 = 24 * HOUR_S;

/// The first and the last second of a certificate, in Unix time.
#[derive(Clone, Copy, Debug)]
pub(super) struct Period {
    pub(super) first_s: u64,
    pub(super) last_s: u64,
}

impl Period {
    /// webpki has no getter for the dates. It checks them before anything else, and its errors name
    /// them.
    pub(super) fn of(certificate: &CertificateDer<'_>) -> Option<Self> {
        let parsed = EndEntityCert::try_from(certificate).ok()?;
        let limit_towards = |at_s| {
            let at = UnixTime::since_unix_epoch(Duration::from_secs(at_s));
            match parsed.verify_for_usage(&[], &[], &[], at, KeyUsage::server_auth(), None, None) {
                Err(
                    Error::CertNotValidYet { not_before: limit, .. }
                    | Error::CertExpired { not_after: limit, .. },
                ) => limit.as_secs(),
                _ => at_s,
            }
        };
        Some(Self { first_s: limit_towards(0), last_s: limit_towards(u64::MAX) })
    }

    /// The warning about an expiry that is near or past.
    ///
    /// The warning begins with the last quarter of the period, because automatic renewal usually
    /// comes after two thirds or earlier.
    pub(super) fn warning(self, now_s: u64) -> Option<String> {
        let Some(left_s) = self.last_s.checked_sub(now_s) else {
            return Some("has expired".to_owned());
        };
        let notice_s =
            (self.last_s.saturating_sub(self.first_s) / 4).clamp(10 * MINUTE_S, 30 * DAY_S);
        let units = [(DAY_S, "days"), (HOUR_S, "hours"), (MINUTE_S, "minutes")];
        (left_s <= notice_s).then(|| match units.into_iter().find(|(unit_s, _)| left_s > *unit_s) {
            Some((unit_s, unit)) => format!("expires within {} {unit}", left_s.div_ceil(unit_s)),
            None => "expires within a minute".to_owned(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_warning_begins_in_proportion_to_the_lifetime() {
        for (lifetime_s, notice_s, words) in [
            (365 * DAY_S, 30 * DAY_S, "30 days"),
            (90 * DAY_S, 540 * HOUR_S, "23 days"),
            (DAY_S, 6 * HOUR_S, "6 hours"),
            (HOUR_S, 15 * MINUTE_S, "15 minutes"),
            (20 * MINUTE_S, 10 * MINUTE_S, "10 minutes"),
        ] {
            let period = Period { first_s: DAY_S, last_s: DAY_S + lifetime_s };
            assert_eq!(period.warning(period.last_s - notice_s - 1), None);
            assert_eq!(
                period.warning(period.last_s - notice_s),
                Some(format!("expires within {words}"))
            );
            assert_eq!(period.warning(period.last_s).unwrap(), "expires within a minute");
            assert_eq!(period.warning(period.last_s + 1).unwrap(), "has expired");
        }
    }
}
