//! Reads times and decimal numbers exactly.

use crate::time::Duration;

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
pub const TIME_SYNTAX: &str = "a time such as \"400ms\" or \"1.284s\"";

/// Parses a time such as `250us`, `1.5ms`, `1.284s`, `3min`, `2h` or `1d`. Units can be combined
/// with the largest unit first, as in `1m30s`. Returns an error message if the text is invalid.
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

/// Returns `number` × `scale`, or `None` if the product is not an integer that fits in 64 bits.
#[must_use]
pub fn decimal(number: &str, scale: u64) -> Option<u64> {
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
