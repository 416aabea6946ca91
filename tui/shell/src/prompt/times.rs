//! Parses durations such as `500ms`, `1.5s` and `1m30s`.

use tribunal_core::time::Duration;

use super::error::CommandError;

/// The maximum duration that `wait` accepts.
const DAY: Duration = Duration::from_secs(86_400);

/// Parses a positive duration of at most one day.
pub(super) fn parse(text: &str) -> Result<Duration, CommandError> {
    match micros(text) {
        Some(us) if us > u128::from(DAY.0) => {
            Err(CommandError::invalid(format!("{text} is too long; the maximum is one day")))
        }
        None if is_plain_number(text) => Err(CommandError::invalid(format!(
            "`{text}` has no time unit; write {text}s or {text}ms"
        ))),
        Some(us) if us > 0 => Ok(Duration(u64::try_from(us).unwrap_or(DAY.0))),
        _ => Err(CommandError::invalid(format!(
            "invalid duration `{text}`: expected a value greater than zero, such as 500ms or 1m30s"
        ))),
    }
}

/// Returns whether `text` is a positive number without a unit.
fn is_plain_number(text: &str) -> bool {
    text.chars().all(|ch| ch.is_ascii_digit() || ch == '.')
        && text.parse::<f64>().is_ok_and(|number| number > 0.0)
}

/// Converts a duration with several units to a single unit, because scenarios accept only one unit.
/// The sign is preserved, and any other text is returned unchanged.
pub(super) fn in_one_unit(text: &str) -> String {
    let (sign, time) = text.split_at(text.len() - text.trim_start_matches(['+', '-']).len());
    let units =
        time.split(|ch: char| ch.is_ascii_digit() || ch == '.').filter(|unit| !unit.is_empty());
    match micros(time).filter(|_| units.count() > 1) {
        Some(us) => format!("{sign}{us}us"),
        None => text.to_owned(),
    }
}

/// Parses a sequence of numbers with units and returns the total in microseconds.
fn micros(text: &str) -> Option<u128> {
    let mut rest = text;
    let mut sum: u128 = 0;
    while !rest.is_empty() {
        let (number, tail) =
            rest.split_at(rest.find(|ch: char| !ch.is_ascii_digit() && ch != '.')?);
        let (unit, tail) =
            tail.split_at(tail.find(|ch: char| ch.is_ascii_digit()).unwrap_or(tail.len()));
        let unit = match unit {
            "us" => 1,
            "ms" => 1_000,
            "s" => 1_000_000,
            "min" | "m" => 60_000_000,
            "h" => 3_600_000_000,
            "d" => 86_400_000_000,
            _ => return None,
        };
        sum = sum.checked_add(scaled(number, unit)?)?;
        rest = tail;
    }
    (!text.is_empty()).then_some(sum)
}

/// Multiplies a decimal number by `unit` and rounds down. A number above `u64::MAX` saturates to
/// that value, which exceeds every limit.
fn scaled(number: &str, unit: u128) -> Option<u128> {
    let (integer, decimals) = number.split_once('.').unwrap_or((number, ""));
    let is_number = !integer.is_empty() && decimals.chars().all(|digit| digit.is_ascii_digit());
    if !is_number || number.ends_with('.') || decimals.len() > 9 {
        return None;
    }
    let integer = integer.parse::<u64>().unwrap_or(u64::MAX);
    let scale = 10_u128.pow(u32::try_from(decimals.len()).ok()?);
    let fraction =
        if decimals.is_empty() { 0 } else { decimals.parse::<u128>().ok()? * unit / scale };
    Some(u128::from(integer) * unit + fraction)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_multi_unit_durations() {
        let micros = |text| parse(text).ok().map(|duration| duration.0);
        assert_eq!(micros("500ms"), Some(500_000));
        assert_eq!(micros("1m30s"), Some(90_000_000));
        assert_eq!(micros("1h1min1.5s"), Some(3_661_500_000));
        assert_eq!(micros("24h"), Some(86_400_000_000));
        for invalid in ["", "5", "s", "1x", "1.s", ".5s", "1..5s", "-1s", "0s", "1m30"] {
            assert_eq!(micros(invalid), None, "{invalid}");
        }
        let error = |text| {
            parse(text).map_err(|error| error.to_string()).expect_err("the text is not a duration")
        };
        assert!(error("10").contains("`10` has no time unit; write 10s or 10ms"));
        assert!(error("0").contains("greater than zero"));
        for long in ["25h", "999999999999999999999999h"] {
            assert!(
                parse(long).is_err_and(|error| error.to_string().contains("too long")),
                "{long}"
            );
        }
    }

    #[test]
    fn rewrites_only_multi_unit_durations() {
        assert_eq!(in_one_unit("+1m30s"), "+90000000us");
        assert_eq!(in_one_unit("50ms"), "50ms");
        assert_eq!(in_one_unit("nonsense"), "nonsense");
    }
}
