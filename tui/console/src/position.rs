//! Parses a position in a run, which users write as a step, a time or a record.

use tribunal_core::event::Event;
use tribunal_core::ids::Step;
use tribunal_core::time::{Duration, Instant};
use tribunal_core::trace::Trace;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RunPosition {
    Step(Step),
    Time(Instant),
}

/// Parses a position such as `412`, `#412`, `1.284s`, `1284ms` or `1284000us`. Returns `None` if
/// the text is not a step or a time.
#[must_use]
pub fn read_position(text: &str) -> Option<RunPosition> {
    let text = text.trim();
    let number = text.trim_end_matches(|ch: char| ch.is_ascii_alphabetic());
    let unit = text.get(number.len()..)?;
    let scale: u64 = match unit {
        "" if number.contains('.') => 1_000_000,
        "" => {
            return number
                .trim_start_matches('#')
                .parse()
                .ok()
                .map(|step| RunPosition::Step(Step(step)));
        }
        "us" => 1,
        "ms" => 1_000,
        "s" => 1_000_000,
        "min" => 60_000_000,
        "h" => 3_600_000_000,
        "d" => 86_400_000_000,
        _ => return None,
    };
    let (integer, fraction) = number.trim().split_once('.').unwrap_or((number.trim(), ""));
    let mut us = integer.parse::<u64>().ok()?.checked_mul(scale)?;
    let mut digit_weight = scale;
    for digit in fraction.chars() {
        digit_weight /= 10;
        us = us.checked_add(u64::from(digit.to_digit(10)?).checked_mul(digit_weight)?)?;
    }
    Some(RunPosition::Time(Instant(us)))
}

/// Resolves a position to a step. A time resolves to the last event that satisfies `predicate` and
/// occurs no later than that time. Returns an error message if the text is invalid or the step does
/// not exist.
pub fn find_step(trace: &Trace, text: &str, predicate: fn(&Event) -> bool) -> Result<Step, String> {
    let last = trace.last().ok_or("the trace contains no events")?;
    let time = match read_position(text) {
        Some(RunPosition::Step(step)) if step <= last => return Ok(step),
        Some(RunPosition::Step(step)) => {
            return Err(format!("there is no step {}: the last step is {}", step.0, last.0));
        }
        Some(RunPosition::Time(time)) => time,
        None => {
            return Err(format!(
                "`{text}` is not a step or a time: expected a value such as 412 or 1.284s"
            ));
        }
    };
    // Times are printed in whole milliseconds, so a printed time covers every event up to the end
    // of that millisecond.
    let end = Instant(time.0 / 1_000 * 1_000).plus(Duration::from_millis(1));
    let found = trace.events.iter().rev().find(|event| event.at < end && predicate(event));
    Ok(found.map_or(Step(0), |event| event.step))
}

/// Parses a time such as `1.284s`.
pub fn read_time(text: &str) -> Result<Instant, String> {
    match read_position(text) {
        Some(RunPosition::Time(time)) => Ok(time),
        _ => Err(format!("invalid time `{text}`: expected a time such as 1.284s")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_steps_and_times() {
        assert_eq!(read_position("412"), Some(RunPosition::Step(Step(412))));
        assert_eq!(read_position(" #412 "), Some(RunPosition::Step(Step(412))));
        for time in ["1.284s", "1284ms", "1284000us", "1.284"] {
            assert_eq!(read_position(time), Some(RunPosition::Time(Instant(1_284_000))), "{time}");
        }
        assert_eq!(read_position("2min"), Some(RunPosition::Time(Instant(120_000_000))));
        for invalid in ["", "x", "1.x s", "12w", "-3", "99999999999999999999s"] {
            assert_eq!(read_position(invalid), None, "{invalid}");
        }
    }
}
