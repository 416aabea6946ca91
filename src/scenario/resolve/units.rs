//! Parses percentages, rates, sizes and seeds into integers.

use tribunal_model::config::Release;
use tribunal_model::time::{Duration, Timestamp};
use tribunal_model::units::decimal;

/// Formats a time so that a scenario reads it back to the same value.
#[doc(hidden)]
pub fn format_time(span: Duration) -> String {
    let digits = format!("{}.{:06}", span.0 / 1_000_000, span.0 % 1_000_000);
    format!("{}s", digits.trim_end_matches('0').trim_end_matches('.'))
}

/// Formats a time as a person would, as in `1.5s` or `7d10s`.
pub(crate) fn readable_time(time: Duration) -> String {
    // From ten minutes on, a number of seconds is hard to read.
    if time < Duration::from_secs(600) {
        return format_time(time);
    }
    let (mut text, mut rest) = (String::new(), time.0);
    for (name, seconds) in [("d", 86_400), ("h", 3_600), ("min", 60)] {
        let unit = Duration::from_secs(seconds).0;
        if rest >= unit {
            text += &format!("{}{name}", rest / unit);
            rest %= unit;
        }
    }
    if rest > 0 {
        text += &format_time(Duration(rest));
    }
    text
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

/// The description of a size, for error messages.
pub(crate) const SIZE_SYNTAX: &str = "a number of bytes, or a size such as \"64KiB\" or \"10MB\"";

/// Parses a number of bytes, or a number with a decimal or binary unit.
pub(crate) fn size(text: &str) -> Result<u64, String> {
    let bytes = text.parse().ok().or_else(|| size_in_bytes(text));
    bytes.ok_or_else(|| format!("`{text}` is not a size: expected {SIZE_SYNTAX}"))
}

/// Parses a decimal seed, or a hexadecimal seed that starts with `x`.
pub(crate) fn seed(text: &str) -> Result<u64, String> {
    let seed =
        text.strip_prefix('x').map_or_else(|| text.parse(), |hex| u64::from_str_radix(hex, 16));
    seed.map_err(|error| error.to_string())
}

pub(crate) fn release(text: &str) -> Result<Release, String> {
    Release::from_name(text).ok_or_else(|| format!("unknown Kafka release `{text}`"))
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
    use tribunal_model::units::{signed_time, time};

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
