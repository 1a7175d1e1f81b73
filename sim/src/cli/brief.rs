//! Shortens the times in a failure's text to three digits. Traces and records keep the exact ones.

/// The units of times in messages, with their nanoseconds. Longer names come first.
const UNITS: [(&str, u128); 5] =
    [(" ns", 1), ("ns", 1), ("us", 1_000), ("ms", 1_000_000), ("s", 1_000_000_000)];

/// The words before the time at which the checker of histories lists the possible states.
const BEFORE: &str = "just before ";

/// Rounds each time in a text: seconds to three decimals, and shorter spans to three digits. Quoted
/// texts lose only their padding.
pub(crate) fn times(text: &str) -> String {
    let text = crate::run::text::without_padding(text);
    let (mut out, mut rest) = (String::new(), text.as_str());
    while let Some(first) = rest.chars().next() {
        if let Some((words, following)) = interval(rest) {
            out += &format!(", {words})");
            rest = following;
            continue;
        }
        if let Some((ns, following)) = instant(rest) {
            out += &format!("{BEFORE}{} ", seconds(ns));
            rest = following;
            continue;
        }

        let is_of_word = |c: char| c.is_alphanumeric() || "._/-".contains(c);
        let len = match time(rest) {
            Some((ns, len)) if !rest[len..].starts_with(char::is_alphanumeric) => {
                // The time of an event stays in seconds, so that the lines of a trace keep their
                // columns.
                let is_of_event =
                    rest[..len].find('.').is_some_and(|at| len - at == ".123456789s".len());
                out += &if is_of_event { seconds(ns) } else { rounded(ns) };
                rest = &rest[len..];
                continue;
            }
            _ if first == '"' || first == '`' => rest[1..].find(first).map_or(1, |at| at + 2),
            _ if is_of_word(first) => rest.find(|c| !is_of_word(c)).unwrap_or(rest.len()),
            _ => first.len_utf8(),
        };
        out += &rest[..len];
        rest = &rest[len..];
    }
    out
}

/// The time with which a text begins, in nanoseconds, and the length of its text.
fn time(text: &str) -> Option<(u128, usize)> {
    let (number, rest) = text.split_at(text.find(|c: char| !c.is_ascii_digit() && c != '.')?);
    let (unit, unit_ns) = UNITS.into_iter().find(|(unit, _)| rest.starts_with(unit))?;
    let (whole, decimals) = number.split_once('.').unwrap_or((number, ""));
    let digits = u128::from(format!("{whole}{decimals}").parse::<u64>().ok()?);
    Some((
        digits * unit_ns / 10_u128.checked_pow(decimals.len().try_into().ok()?)?,
        number.len() + unit.len(),
    ))
}

/// The times with which the checker of histories ends an operation, as in
/// `, 925384302..1256976472)`, and the text after them.
fn interval(text: &str) -> Option<(String, &str)> {
    let (times, following) = text.strip_prefix(", ")?.split_once(')')?;
    let (from, until) = times.split_once("..")?;
    let (from_ns, is_time) = (from.parse::<u64>().ok()?, |ns: &u64| *ns >= 1_000_000);
    if until.is_empty() && is_time(&from_ns) {
        return Some((format!("since {}", seconds(from_ns.into())), following));
    }
    Some((
        format!(
            "{} to {}",
            seconds(from_ns.into()),
            seconds(until.parse().ok().filter(is_time)?.into())
        ),
        following,
    ))
}

/// The time after [`BEFORE`], and the text after it.
fn instant(text: &str) -> Option<(u128, &str)> {
    let (ns, following) = text.strip_prefix(BEFORE)?.split_once(' ')?;
    Some((ns.parse::<u64>().ok()?.into(), following))
}

fn seconds(ns: u128) -> String {
    let ms = (ns + 500_000) / 1_000_000;
    format!("{}.{:03}s", ms / 1_000, ms % 1_000)
}

fn rounded(ns: u128) -> String {
    let step = if ns >= 1_000_000_000 {
        1_000_000
    } else {
        10_u128.pow(ns.max(1).ilog10().saturating_sub(2))
    };
    crate::scenario::Nanos(u64::try_from((ns + step / 2) / step * step).unwrap_or(u64::MAX))
        .to_string()
}

#[cfg(test)]
mod tests {
    #[test]
    fn times_get_three_digits_and_all_else_stays() {
        for (text, brief) in [
            ("since 9359305899 ns, for 1234567 ns.", "since 9.359s, for 1.23ms."),
            ("9.466960067s #12797  n2 (999999 ns)", "9.467s #12797  n2 (1ms)"),
            (
                "(get -> \"c1-2......c3-4..…...\", 925384302..1256976472)",
                "(get -> \"c1-2+6c3-4..…...\", 0.925s to 1.257s)",
            ),
            ("c1-2.....…..... (wait...., 1..5)", "c1-2+… (wait...., 1..5)"),
            ("(unknown, 70000000..)", "(unknown, since 0.070s)"),
            ("just before 1543068808 the value", "just before 1.543s the value"),
            ("2.000000000s and 0.175627563s", "2.000s and 0.176s"),
            ("latency 312.345us to 10ms, 0 ns", "latency 312us to 10ms, 0s"),
        ] {
            assert_eq!(super::times(text), brief);
        }

        for text in [
            "seeds/a-12345678s.ron",
            "put \"12345678 ns\" and `1234567ns`",
            "12345678 nsx",
            "1.2.3s, ü 7",
            "12345 syncs",
        ] {
            assert_eq!(super::times(text), text);
        }
    }
}
