//! Parses times, percentages, rates and timestamps into integers.

use crate::error::ParseResult;
use crate::format::document::KeyItem;
use tribunal_model::time::{Duration, Timestamp};

/// The supported time units and their lengths in microseconds.
const UNITS: [(&str, u64); 7] = [
    ("us", 1),
    ("ms", 1_000),
    ("s", 1_000_000),
    ("min", 60_000_000),
    ("m", 60_000_000),
    ("h", 3_600_000_000),
    ("d", 86_400_000_000),
];

/// The longest duration that a scenario can specify, which is about 100 years.
const TIME_MAX: u64 = 36_525 * 86_400_000_000;

/// The description of a valid time, for use in error messages.
pub(crate) const TIME_SYNTAX: &str = "a time such as \"400ms\" or \"1.284s\"";

/// Parses a time such as `250us`, `1.5ms`, `1.284s`, `3min`, `2h` or `1d`. Units can be combined
/// with the largest unit first, as in `1m30s`. Returns an error message if the text is invalid.
#[doc(hidden)]
pub fn time(text: &str) -> Result<Duration, String> {
    let (mut rest, mut sum, mut previous_unit) = (text, 0_u64, u64::MAX);
    // The second loop condition ensures that empty input produces the same error as any other input
    // that lacks a number.
    while !rest.is_empty() || sum == 0 && previous_unit == u64::MAX {
        let end = rest.find(|ch: char| !ch.is_ascii_digit() && ch != '.').unwrap_or(rest.len());
        let (number, after) = rest.split_at(end);
        if number.is_empty() {
            return Err(format!("`{text}` is not {TIME_SYNTAX}"));
        }
        let after = after.trim_start();
        let (unit, after) =
            after.split_at(after.find(|ch: char| !ch.is_ascii_alphabetic()).unwrap_or(after.len()));
        let Some((_, unit_us)) = UNITS.iter().find(|(name, _)| *name == unit) else {
            let units: Vec<_> = UNITS.iter().map(|(name, _)| *name).collect();
            return Err(format!(
                "`{text}` has no valid time unit: expected one of {}",
                units.join(", ")
            ));
        };
        if *unit_us >= previous_unit {
            return Err(format!(
                "`{text}` is not {TIME_SYNTAX}: units must be ordered from largest to smallest"
            ));
        }
        let us = decimal(number, *unit_us)
            .ok_or_else(|| format!("`{text}` is not a whole number of microseconds"))?;
        sum = sum.saturating_add(us);
        (rest, previous_unit) = (after.trim_start(), *unit_us);
    }
    if sum <= TIME_MAX {
        Ok(Duration(sum))
    } else {
        Err(format!("`{text}` exceeds the maximum of 36525d"))
    }
}

/// Formats a time so that [`time`] parses it back to the same value.
#[doc(hidden)]
pub fn format_time(span: Duration) -> String {
    let digits = format!("{}.{:06}", span.0 / 1_000_000, span.0 % 1_000_000);
    format!("{}s", digits.trim_end_matches('0').trim_end_matches('.'))
}

/// The maximum send rate of a producer. The limit is one record per microsecond, which is the
/// resolution of the simulated clock.
pub(crate) const RATE_MAX: u64 = 1_000_000;

/// Parses a rate in records per second, such as `200` or `0.5`, and returns it in records per
/// million seconds. Returns an error message if the text is invalid.
pub(crate) fn rate(text: &str) -> Result<u64, String> {
    let rate = decimal(&text.replace('_', ""), 1_000_000)
        .filter(|rate| (1..=RATE_MAX * 1_000_000).contains(rate));
    rate.ok_or_else(|| format!("`{text}` is not {RATE_SYNTAX}"))
}

/// The description of a valid rate, for use in error messages.
pub(crate) const RATE_SYNTAX: &str =
    "a number of records per second from 0.000001 to 1000000, such as 200 or 0.5";

/// Parses a time that may be negative, and returns it in microseconds. The errors are the same as
/// for [`time`].
pub fn signed_time(text: &str) -> Result<i64, String> {
    let (sign, rest) = match text.strip_prefix('-') {
        Some(rest) => (-1, rest),
        None => (1, text.strip_prefix('+').unwrap_or(text)),
    };
    let span = time(rest)?;
    Ok(sign * i64::try_from(span.0).expect("the maximum time fits in an i64"))
}

/// Parses a percentage such as `5` or `0.25`, and returns it in parts per million. Returns an error
/// message if the text is invalid.
pub(crate) fn percent(text: &str) -> Result<u32, String> {
    let ppm = decimal(text, 10_000)
        .and_then(|ppm| u32::try_from(ppm).ok())
        .filter(|ppm| *ppm <= 1_000_000);
    ppm.ok_or_else(|| {
        format!("`{text}` is not a percentage from 0 to 100 with at most four decimal places")
    })
}

/// Converts a time relative to the start of the run to a wall-clock timestamp.
pub(crate) fn since_start(shift_us: i64) -> Timestamp {
    Timestamp(Timestamp::RUN_START.0 + shift_us.div_euclid(1_000))
}

/// Returns `number` × `scale`, or `None` if the product is not an integer that fits in 64 bits.
fn decimal(number: &str, scale: u64) -> Option<u64> {
    // Avoid floating-point arithmetic, so that 1.1ms is exactly 1,100 µs on every platform.
    let (integer, fraction) = number.split_once('.').unwrap_or((number, "0"));
    if !is_digits(integer) || !is_digits(fraction) {
        return None;
    }
    let fraction = fraction.trim_end_matches('0');
    let mut sum = integer.parse::<u64>().ok()?.checked_mul(scale)?;
    let mut unit = scale;
    for digit in fraction.bytes() {
        if !unit.is_multiple_of(10) {
            return None;
        }
        unit /= 10;
        sum = sum.checked_add(u64::from(digit - b'0').checked_mul(unit)?)?;
    }
    Some(sum)
}

fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// The description of a size, for error messages.
pub(crate) const SIZE_SYNTAX: &str = "a number of bytes, or a size such as \"64KiB\" or \"10MB\"";

/// Parses a number of bytes, or a number with a decimal or binary unit.
pub(crate) fn size(item: &KeyItem<'_>) -> ParseResult<u64> {
    if !item.is_text() {
        return item.number(0, i64::MAX);
    }
    let text = item.text()?;
    size_in_bytes(text).ok_or_else(|| {
        item.error(format!("`{text}` is not a size")).help(format!("expected {SIZE_SYNTAX}"))
    })
}

/// Parses a size such as `1.5GB`, `64KiB` or Kubernetes' `100Gi`, and rounds it down to whole
/// bytes.
fn size_in_bytes(text: &str) -> Option<u64> {
    let (number, unit) = text.split_at(text.find(|ch: char| !ch.is_ascii_digit() && ch != '.')?);
    let factor: u128 = match unit.trim().to_ascii_lowercase().as_str() {
        "b" => 1,
        "kb" => 1_000,
        "mb" => 1_000_000,
        "gb" => 1_000_000_000,
        "tb" => 1_000_000_000_000,
        "kib" | "ki" => 1 << 10,
        "mib" | "mi" => 1 << 20,
        "gib" | "gi" => 1 << 30,
        "tib" | "ti" => 1 << 40,
        _ => return None,
    };
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let digits: u128 = format!("{whole}{fraction}").parse().ok()?;
    let divisor = 10_u128.checked_pow(u32::try_from(fraction.len()).ok()?)?;
    u64::try_from(digits.checked_mul(factor)? / divisor).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_fractional_and_kubernetes_sizes() {
        assert_eq!(
            ["1.5GB", "100Gi", "0.5 KiB"].map(size_in_bytes),
            [Some(1_500_000_000), Some(100 << 30), Some(512)]
        );
        assert_eq!(["GB", "1.2.3MB", "1G", "-1MB", "99999999999TB"].map(size_in_bytes), [None; 5]);
    }

    #[test]
    fn parses_times_exactly() {
        assert_eq!(time("250us"), Ok(Duration(250)));
        assert_eq!(time("1.5ms"), Ok(Duration(1_500)));
        assert_eq!(time("1.284s"), Ok(Duration(1_284_000)));
        assert_eq!(time("1.000000s"), Ok(Duration(1_000_000)));
        assert_eq!(time("3min"), Ok(Duration(180_000_000)));
        assert_eq!(time("2h"), Ok(Duration(7_200_000_000)));
        assert_eq!(time("1m30s"), Ok(Duration(90_000_000)));
        assert_eq!(time("1h 2min 0.5s"), Ok(Duration(3_720_500_000)));
        assert_eq!(signed_time("-2h"), Ok(-7_200_000_000));
        for invalid in [
            "",
            "5",
            "s",
            "1.s",
            ".5s",
            "1.2.3s",
            "0.0001ms",
            "-1s",
            "1 year",
            "99999999999999999999s",
            "9999999d",
            "1e3s",
            "30s1m",
            "1s1s",
            "1m30",
        ] {
            assert!(time(invalid).is_err(), "{invalid}");
        }
    }

    #[test]
    fn formatted_time_round_trips() {
        for (us, formatted) in [
            (0, "0s"),
            (1, "0.000001s"),
            (1_284_000, "1.284s"),
            (10_000_000, "10s"),
            (20_000_100, "20.0001s"),
        ] {
            assert_eq!(
                (format_time(Duration(us)).as_str(), time(formatted)),
                (formatted, Ok(Duration(us)))
            );
        }
    }

    #[test]
    fn parses_fractional_rates() {
        assert_eq!(
            (rate("200"), rate("0.5"), rate("1_000")),
            (Ok(200_000_000), Ok(500_000), Ok(1_000_000_000))
        );
        for invalid in ["0", "-1", "1000001", "0.0000001", "1e3", ""] {
            assert!(rate(invalid).is_err(), "{invalid}");
        }
    }

    #[test]
    fn percentages_are_parts_per_million() {
        assert_eq!(percent("5"), Ok(50_000));
        assert_eq!(percent("0.25"), Ok(2_500));
        assert_eq!(percent("100"), Ok(1_000_000));
        for invalid in ["101", "-1", "0.00001", "x", ""] {
            assert!(percent(invalid).is_err(), "{invalid}");
        }
    }
}
