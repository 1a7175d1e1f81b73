//! The names of segments and snapshots: a prefix, two numbers of 16 hexadecimal digits each, and an
//! ending.
//!
//! Starts and simulated runs handle many such names, so they avoid the general formatting and
//! parsing of numbers.

use crate::process::FileName;

const DIGITS: usize = 16;

pub(super) fn name(prefix: &str, [first, second]: [u64; 2], ending: &str) -> FileName {
    let digit = |number: u64, place: usize| {
        char::from(b"0123456789abcdef"[((number >> (4 * place)) & 15) as usize])
    };
    let digits = |number| (0..DIGITS).rev().map(move |place| digit(number, place));
    let mut name = String::with_capacity(prefix.len() + 2 * DIGITS + 1 + ending.len());
    name.push_str(prefix);
    name.extend(digits(first).chain(['-']).chain(digits(second)));
    name.push_str(ending);
    FileName(name.into())
}

/// The numbers of a name. `None` if it is not exactly one that [`name`] gives.
#[inline]
pub(super) fn parse(prefix: &str, name: &FileName, ending: &str) -> Option<[u64; 2]> {
    let numbers = name.0.strip_suffix(ending)?.strip_prefix(prefix)?.as_bytes();
    let (first, [b'-', second @ ..]) = numbers.split_first_chunk()? else { return None };
    Some([number(first)?, number(second.try_into().ok()?)?])
}

fn number(digits: &[u8; DIGITS]) -> Option<u64> {
    let is_valid =
        digits.iter().fold(true, |all, digit| all & matches!(digit, b'0'..=b'9' | b'a'..=b'f'));
    // Bit 6 is set in letters only, and the low bits of `a` are 1.
    is_valid.then(|| {
        digits.iter().fold(0, |sum, digit| sum << 4 | u64::from((digit & 15) + 9 * (digit >> 6)))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_exact_name_is_read() {
        let numbers = [0x0123_4567_89ab_cdef, u64::MAX];
        let exact = name("wal-", numbers, ".log");
        assert_eq!(&*exact.0, "wal-0123456789abcdef-ffffffffffffffff.log");
        assert_eq!(parse("wal-", &exact, ".log"), Some(numbers));

        for (from, to) in [
            ("ab", "AB"),
            ("01", "+1"),
            ("01", "1"),
            ("f.", "ff."),
            ("f-", "f_"),
            ("cd", "cg"),
            ("ef", "é"),
        ] {
            assert_eq!(
                parse("wal-", &exact.0.replace(from, to).as_str().into(), ".log"),
                None,
                "{to}"
            );
        }
    }
}
