//! The short phrases that both the diagram and the captions use.

use tribunal_core::ids::{Offset, ProcessId};
use tribunal_core::time::{Duration, Timestamp};
use tribunal_core::trace::View;
use tribunal_core::trace::narration::join_names;

/// Formats a duration as `35 ms`, `1.4 s`, `64 s`, `12 min`, `2 h` or `8 days`.
pub(super) fn format_duration(time: Duration) -> String {
    match time.as_millis() {
        ms @ ..1_000 => format!("{ms} ms"),
        ms @ 1_000..9_950 if (ms + 50) / 100 % 10 != 0 => {
            format!("{}.{} s", (ms + 50) / 1_000, (ms + 50) / 100 % 10)
        }
        ms @ ..180_000 => format!("{} s", (ms + 500) / 1_000),
        ms @ ..7_170_000 => format!("{} min", (ms + 30_000) / 60_000),
        ms @ ..259_200_000 => format!("{} h", (ms + 1_800_000) / 3_600_000),
        ms @ ..94_608_000_000 => format!("{} days", (ms + 43_200_000) / 86_400_000),
        ms => format!("{} years", ms / 31_557_600_000),
    }
}

/// Like [`format_duration`], but formats a duration below one second as `0.4 s`.
pub(super) fn format_tenths(time: Duration) -> String {
    match (time.as_millis() + 50) / 100 {
        0 => "0 s".to_owned(),
        tenths @ 1..10 => format!("0.{tenths} s"),
        tenths => format_duration(Duration::from_millis(tenths * 100)),
    }
}

/// Formats the time of day, in UTC.
pub(super) fn format_time_of_day(time: Timestamp) -> String {
    let seconds = time.0.div_euclid(1_000).rem_euclid(86_400);
    format!("{:02}:{:02}:{:02}", seconds / 3_600, seconds / 60 % 60, seconds % 60)
}

/// Returns how many milliseconds a process's wall clock is ahead of the wall clock of an ordinary
/// simulated run.
pub(super) fn clock_offset(view: &View, process: ProcessId) -> i64 {
    view.process(process).map_or(0, |process_view| process_view.clock_offset_us / 1_000)
}

/// Returns the time that a process's wall clock shows.
pub(super) fn wall_clock(view: &View, process: ProcessId) -> Timestamp {
    Timestamp(
        Timestamp::RUN_START
            .plus(Duration(view.at().0))
            .0
            .saturating_add(clock_offset(view, process)),
    )
}

/// Describes a clock error, such as `6 s ahead`.
pub(super) fn skew(error_ms: i64) -> String {
    format!(
        "{} {}",
        format_duration(Duration::from_millis(error_ms.unsigned_abs())),
        if error_ms < 0 { "behind" } else { "ahead" }
    )
}

/// Describes a range of offsets with an inclusive end, such as `offset 3` or `offsets 3 to 5`.
pub(super) fn offsets(first: Offset, last: Offset) -> String {
    match last.0.saturating_sub(first.0) {
        0 => format!("offset {first}"),
        1 => format!("offsets {first} and {last}"),
        _ => format!("offsets {first} to {last}"),
    }
}

/// Joins up to four names. A longer list is replaced with its length and `noun`.
pub(super) fn some<T: AsRef<str>>(names: &[T], noun: &str) -> String {
    if names.len() <= 4 {
        join_names(names)
    } else {
        tribunal_core::event::counted(names.len(), noun)
    }
}

/// Returns the form of a verb or a noun that agrees with `count`.
pub(super) fn inflect(count: usize, singular: &'static str, plural: &'static str) -> &'static str {
    if count == 1 { singular } else { plural }
}
