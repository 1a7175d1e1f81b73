//! Turns the times of a file into the whole numbers that a history has.
//!
//! A verdict needs only the order of times. So if a file has a fraction, a negative number or a
//! date among its times, each time is replaced by its rank.
//! Not here: whether times agree with the order of lines (`clocks`).

use super::number::Decimal;
use super::value::Value;

/// The kinds of times, for messages.
pub(super) const EXPECTED: &str = "a number, or a date such as \"2026-01-31T12:00:00.25Z\"";

/// Times that differ only after this many decimal places count as equal, and so as concurrent.
const PLACES: u32 = 18;

/// The times of a file.
pub(super) enum Times {
    /// All are whole numbers of 64 bits, and stay as they are.
    Whole,
    /// All different times, in ascending order.
    Ranked(Vec<i128>),
}

impl Times {
    /// `all` lists the times of the file. Values that are no times are ignored here, and refused
    /// when they are read.
    pub fn of<I: Iterator<Item = Value>>(all: impl Fn() -> I) -> Self {
        if all().all(|time| whole(&time).is_some() || exact(&time).is_none()) {
            return Self::Whole;
        }
        let mut times: Vec<i128> = all().filter_map(|time| exact(&time)).collect();
        times.sort_unstable();
        times.dedup();
        Self::Ranked(times)
    }

    /// Returns the number that stands for a time; `None` if the value is no time.
    pub fn number(&self, time: &Value) -> Option<u64> {
        match self {
            Self::Whole => whole(time),
            Self::Ranked(times) => times.binary_search(&exact(time)?).ok().map(|rank| rank as u64),
        }
    }

    /// Describes the time that a number stands for. A date is given in seconds since 1970.
    pub fn describe(&self, number: u64) -> String {
        let Self::Ranked(times) = self else { return number.to_string() };
        let time = usize::try_from(number).ok().and_then(|rank| times.get(rank));
        time.and_then(|time| Decimal::parse(&format!("{time}e-{PLACES}")))
            .map(|time| time.text())
            .unwrap_or_default()
    }
}

fn whole(time: &Value) -> Option<u64> {
    let Value::Int(number) = time else { return None };
    u64::try_from(*number).ok()
}

/// Returns a time with [`PLACES`] decimal places.
fn exact(time: &Value) -> Option<i128> {
    match time {
        Value::Int(number) => number.checked_mul(10_i128.pow(PLACES)),
        Value::Other(text) => fixed(text),
        Value::Text(text) => {
            std::str::from_utf8(text).ok().and_then(|text| fixed(text).or_else(|| date(text)))
        }
        _ => None,
    }
}

fn fixed(text: &str) -> Option<i128> {
    Decimal::parse(text)?.scaled(PLACES.into())
}

/// Parses a date of RFC 3339 into the time since 1970. Without a zone it is taken as UTC.
fn date(text: &str) -> Option<i128> {
    let (day, rest) = text.split_once(['T', 't', ' '])?;
    let (clock, zone) = rest.split_at(rest.find(['Z', 'z', '+', '-']).unwrap_or(rest.len()));
    let (clock, seconds) = clock.trim_end().rsplit_once(':')?;
    let ([year, month, day], [hour, minute]) = (numbers(day, '-')?, numbers(clock, ':')?);
    let seconds =
        fixed(&seconds.replace(',', ".")).filter(|seconds| *seconds < 61 * 10_i128.pow(PLACES))?;
    if !(1..=12).contains(&month) || !(1..=31).contains(&day) || 23 < hour || 59 < minute {
        return None;
    }

    let ahead = match zone {
        "" | "Z" | "z" => 0,
        zone => {
            let hours_and_minutes =
                i128::from(format!("{:0<5}", zone.replace(':', "")).parse::<i16>().ok()?);
            hours_and_minutes / 100 * 60 + hours_and_minutes % 100
        }
    };

    // Years begin in March here, so that the leap day is their last.
    let (year, month) = if month < 3 { (year - 1, month + 9) } else { (year, month - 3) };
    let days =
        365 * year + year / 4 - year / 100 + year / 400 + (153 * month + 2) / 5 + day - 719_469;
    Some(((days * 24 + hour) * 60 + minute - ahead) * 60 * 10_i128.pow(PLACES) + seconds)
}

fn numbers<const N: usize>(text: &str, between: char) -> Option<[i128; N]> {
    let numbers: Option<Vec<i128>> =
        text.split(between).map(|number| number.parse::<u16>().ok().map(i128::from)).collect();
    numbers?.try_into().ok()
}
