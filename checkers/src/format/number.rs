//! Decimal numbers, read from their digits. No float is used, because it would round long numbers.

/// Numbers that would need more zeros than this are printed with an exponent.
const ZEROS_MAX: u32 = 40;

/// A number of the form `digits` times 10 to the power of `exponent`.
pub(super) struct Decimal {
    is_negative: bool,
    /// Without zeros at either end, so zero has no digits.
    digits: String,
    exponent: i64,
}

impl Decimal {
    /// Parses a number of JSON or EDN, such as `-1.50`, `15e-1` or `1.5M`.
    pub fn parse(text: &str) -> Option<Self> {
        let text = text.strip_suffix(['M', 'N']).unwrap_or(text);
        let unsigned = text.strip_prefix(['-', '+']).unwrap_or(text);
        let (mantissa, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, "0"));
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        if whole.is_empty()
            || !whole.bytes().chain(fraction.bytes()).all(|byte| byte.is_ascii_digit())
        {
            return None;
        }

        let all = [whole, fraction].concat();
        let kept = all.trim_end_matches('0');
        let shift = i64::try_from(kept.len()).ok()? - i64::try_from(whole.len()).ok()?;
        let exponent = i64::from(exponent.parse::<i32>().ok()?) - shift;
        let digits = kept.trim_start_matches('0').to_owned();
        let is_zero = digits.is_empty();
        Some(Self {
            is_negative: text.starts_with('-') && !is_zero,
            digits,
            exponent: if is_zero { 0 } else { exponent },
        })
    }

    /// Returns the number if it is whole and fits.
    pub fn whole(&self) -> Option<i128> {
        self.scaled(0).filter(|_| 0 <= self.exponent)
    }

    /// Returns the number times 10 to the power of `places`, without the fraction that remains.
    pub fn scaled(&self, places: i64) -> Option<i128> {
        let exponent = self.exponent + places;
        let dropped = usize::try_from(-exponent).unwrap_or(0);
        let digits = &self.digits[..self.digits.len().saturating_sub(dropped)];
        let number: i128 = if digits.is_empty() { 0 } else { digits.parse().ok()? };
        let number =
            number.checked_mul(10_i128.checked_pow(u32::try_from(exponent.max(0)).ok()?)?)?;
        Some(if self.is_negative { -number } else { number })
    }

    /// Returns the same text for all spellings of the number.
    pub fn text(&self) -> String {
        let (sign, digits) = (if self.is_negative { "-" } else { "" }, &self.digits);
        let places = usize::try_from(self.exponent.unsigned_abs()).unwrap_or(usize::MAX);
        if digits.len() + (ZEROS_MAX as usize) < places {
            return format!("{sign}{digits}e{}", self.exponent);
        }
        if 0 <= self.exponent {
            return format!("{sign}{digits:0>1}{}", "0".repeat(places));
        }
        let (whole, fraction) = digits.split_at(digits.len().saturating_sub(places));
        format!("{sign}{whole:0>1}.{}{fraction}", "0".repeat(places - fraction.len()))
    }
}
