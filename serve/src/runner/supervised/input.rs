//! The input that `tribunal test` writes for an application.
//!
//! A tenth of the records exists before the application starts. Most of the rest arrives in small
//! bursts once the application reads. The last tenth waits until the faults have ended, so that the
//! test shows whether the application has recovered.

use std::collections::VecDeque;

use serde::de::IgnoredAny;
use tribunal_core::live::Live;
use tribunal_core::time::{Duration, Instant};
use tribunal_files::{read_text, with_line_feeds};
use xxhash_rust::xxh64::xxh64;

use super::{Purpose, SupervisedTest, record_file};
use crate::SetupError;
use crate::control::{ClusterControl, ControlError, InputRecord};

const RECORDS_MAX: usize = 100_000;
const FILE_MAX: u64 = 64 << 20;
const BURST_MAX: u64 = 5;
/// The time between two records of the first baseline, and the longest time for all of them.
const SLOW_INTERVAL: Duration = Duration::from_millis(300);
const SLOW_TIME_MAX: Duration = Duration::from_secs(60);

/// The records for one topic, such as `orders=100` or `orders=orders.txt`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicInput {
    pub topic: String,
    pub records: Vec<InputRecord>,
}

impl TopicInput {
    /// Returns records with the keys `key-0`, `key-1` and so on, and values such as `{"id": 0}`.
    #[must_use]
    pub fn generated(topic: &str, count: usize) -> Self {
        let record = |id| {
            InputRecord::new(
                Some(format!("key-{id}").as_bytes()),
                format!("{{\"id\": {id}}}").as_bytes(),
            )
        };
        Self { topic: topic.to_owned(), records: (0..count).map(record).collect() }
    }

    /// Parses `TOPIC=COUNT` or `TOPIC=FILE`. Each line of a file is a value, or a key and a value
    /// separated by a tab.
    pub fn read(text: &str) -> Result<Self, SetupError> {
        let help = "use TOPIC=RECORDS or TOPIC=FILE, as in orders=100 or orders=orders.txt";
        let invalid = |reason| SetupError::with_help(format!("--input {text}: {reason}"), help);
        let (topic, source) = split(text).map_err(invalid)?;
        if source.bytes().all(|byte| byte.is_ascii_digit()) {
            let count = source.parse().ok().filter(|count| *count <= RECORDS_MAX);
            return count
                .map(|count| Self::generated(topic, count))
                .ok_or_else(|| invalid(too_many()));
        }
        let record = |line: &str| {
            Ok(match line.split_once('\t') {
                Some((key, value)) => InputRecord::new(Some(key.as_bytes()), value.as_bytes()),
                None => InputRecord::new(None, line.as_bytes()),
            })
        };
        Self::from_file((topic, source), record).map_err(invalid)
    }

    /// Parses `TOPIC=FILE`. Each line of the file is a JSON object that describes a record.
    pub fn read_records(text: &str) -> Result<Self, SetupError> {
        let help = r#"each line must look like {"key": "a", "value": "b", "headers": {"c": "d"}}"#;
        let input = split(text).and_then(|parts| Self::from_file(parts, record_file::parse));
        input.map_err(|reason| {
            SetupError::with_help(format!("--input-records {text}: {reason}"), help)
        })
    }

    fn from_file(
        (topic, file): (&str, &str),
        parse: fn(&str) -> Result<InputRecord, String>,
    ) -> Result<Self, String> {
        let text = std::fs::File::open(file).and_then(|file| read_text(file, FILE_MAX));
        let text = text.map_err(|error| error.to_string())?;
        let text = with_line_feeds(&text);
        reject_json_document(&text)?;
        let lines = (1..).zip(text.lines()).filter(|(_, line)| !line.trim().is_empty());
        let mut records = Vec::new();
        for (number, line) in lines.take(RECORDS_MAX + 1) {
            records.push(parse(line).map_err(|reason| format!("line {number}: {reason}"))?);
        }
        match records.len() {
            0 => Err("the file has no records".to_owned()),
            1..=RECORDS_MAX => Ok(Self { topic: topic.to_owned(), records }),
            _ => Err(too_many()),
        }
    }
}

/// Rejects JSON whose lines would not be the records that its author means.
fn reject_json_document(text: &str) -> Result<(), String> {
    let mut values = serde_json::Deserializer::from_str(text).into_iter::<IgnoredAny>();
    let Some(Ok(_)) = values.next() else { return Ok(()) };
    let (first, rest) = text.split_at(values.byte_offset());
    let first = first.trim();
    if first.starts_with('[') && rest.trim().is_empty() {
        return Err("the file is a JSON array, but each record must be one line; convert it with \
                    `jq -c '.[]'`"
            .to_owned());
    }
    if first.contains('\n') {
        return Err("a JSON value spans several lines, but each record must be one line; convert \
                    the file with `jq -c .`"
            .to_owned());
    }
    Ok(())
}

fn split(text: &str) -> Result<(&str, &str), String> {
    let parts =
        text.split_once('=').filter(|(topic, source)| !topic.is_empty() && !source.is_empty());
    parts.ok_or_else(|| "a topic and a source are required".to_owned())
}

fn too_many() -> String {
    format!("an input can have at most {RECORDS_MAX} records")
}

/// The records of one topic that have not been written yet.
pub(super) struct InputFeed {
    topic: String,
    waiting: VecDeque<InputRecord>,
    /// The number of records that wait for the end of the faults.
    reserve: usize,
    /// The mean time between two records.
    interval: Duration,
    /// The size of the first burst, if it replaces the records that precede the application.
    first_burst: Option<usize>,
    burst_max: u64,
    next_burst: Instant,
    seed: u64,
}

impl InputFeed {
    /// Returns the feed, and the records that are written before the application starts.
    pub fn new(input: &TopicInput, test: &SupervisedTest, seed: u64) -> (Self, Vec<InputRecord>) {
        let mut waiting: VecDeque<InputRecord> = input.records.iter().cloned().collect();
        let tenth = waiting.len().div_ceil(10);
        let first = if test.input_time == Duration::ZERO { waiting.len() } else { tenth };
        let initial = waiting.drain(..if test.waits_for_group { 0 } else { first }).collect();
        let per_record = |time: Duration| Duration(time.0 / (waiting.len() as u64).max(1));
        let (interval, first_burst, burst_max) = match test.purpose {
            Purpose::SlowBaseline if test.is_simulated && test.duration.is_none() => {
                (per_record(SLOW_TIME_MAX).min(SLOW_INTERVAL), None, 1)
            }
            Purpose::FastBaseline => (Duration::ZERO, None, BURST_MAX),
            _ => (per_record(test.input_time), test.waits_for_group.then_some(first), BURST_MAX),
        };
        (
            Self {
                topic: input.topic.clone(),
                reserve: tenth.min(waiting.len() / 2),
                waiting,
                interval,
                first_burst,
                burst_max,
                next_burst: Instant::ZERO,
                seed,
            },
            initial,
        )
    }

    pub fn len(&self) -> usize {
        self.waiting.len()
    }

    pub fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Writes the bursts that are due. `is_calm` is set if no fault is active.
    pub fn write_due(
        &mut self,
        is_calm: bool,
        control: &mut ClusterControl,
        live: &mut Live,
    ) -> Result<(), ControlError> {
        let mut due = Vec::new();
        // The bursts of at most one tick are caught up.
        self.next_burst = self.next_burst.max(Instant(live.now().0.saturating_sub(super::TICK.0)));
        while self.next_burst <= live.now() {
            let available =
                self.waiting.len().saturating_sub(if is_calm { 0 } else { self.reserve });
            let size =
                1 + xxh64(&(self.waiting.len() as u64).to_le_bytes(), self.seed) % self.burst_max;
            let size = available
                .min(self.first_burst.take().unwrap_or(usize::try_from(size).unwrap_or(1)));
            if size == 0 {
                break;
            }
            due.extend(self.waiting.drain(..size));
            self.next_burst = self.next_burst.plus(Duration(self.interval.0 * size as u64));
        }
        if due.is_empty() {
            Ok(())
        } else {
            control.enqueue_input(live, &self.topic, due).map(drop)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn line_ends_and_blank_lines_change_no_record() {
        for text in ["a\nb c", "a\r\nb c\r\n", "a\rb c\r", "a\rb c\n", "\na\r\r\n \t\nb c\n  "] {
            let file = tempfile::NamedTempFile::new().expect("a temporary file can be created");
            std::fs::write(&file, text).expect("the file is writable");
            let parse = |line: &str| Ok(InputRecord::new(None, line.as_bytes()));
            let input = TopicInput::from_file(("t", &file.path().to_string_lossy()), parse);
            let expected = ["a", "b c"].map(parse).into_iter().collect();
            assert_eq!(input.map(|input| input.records), expected, "{text:?}");
        }
    }

    #[test]
    fn json_document_is_rejected_unless_each_value_has_one_line() {
        for (text, cause) in
            [("[\n{},\n{}\n]\n", "array"), ("[1, 2]", "array"), ("{\n\"a\": 1}", "spans")]
        {
            assert!(reject_json_document(text).is_err_and(|it| it.contains(cause)));
        }
        for text in ["[1]\n[2]", "{}\n{}", "[INFO] started", "1\t[2]"] {
            assert_eq!(reject_json_document(text), Ok(()));
        }
    }
}
