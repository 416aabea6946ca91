//! The input that `tribunal test` writes for an application.
//!
//! A tenth of the records exists before the application starts. Most of the rest arrives in small
//! bursts once the application reads. The last tenth waits until the faults have ended, so that the
//! test shows whether the application has recovered.

use std::collections::VecDeque;
use std::path::Path;

use tribunal_core::encoding::read_text;
use tribunal_core::live::Live;
use tribunal_core::time::{Duration, Instant};
use xxhash_rust::xxh64::xxh64;

use crate::SetupError;
use crate::control::{ClusterControl, ControlError, InputRecord};

const RECORDS_MAX: usize = 100_000;
const FILE_MAX: u64 = 64 << 20;
const BURST_MAX: u64 = 5;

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
        let invalid = |reason: &str| {
            SetupError::with_help(
                format!("--input {text}: {reason}"),
                "use TOPIC=RECORDS or TOPIC=FILE, as in orders=100 or orders=orders.txt",
            )
        };
        let too_many = || invalid(&format!("an input can have at most {RECORDS_MAX} records"));
        let parts =
            text.split_once('=').filter(|(topic, source)| !topic.is_empty() && !source.is_empty());
        let (topic, source) = parts.ok_or_else(|| invalid("a topic and a source are required"))?;
        if source.bytes().all(|byte| byte.is_ascii_digit()) {
            return source
                .parse()
                .ok()
                .filter(|count| *count <= RECORDS_MAX)
                .map(|count| Self::generated(topic, count))
                .ok_or_else(too_many);
        }
        let lines =
            std::fs::File::open(Path::new(source)).and_then(|file| read_text(file, FILE_MAX));
        let lines = lines.map_err(|error| invalid(&error.to_string()))?;
        let record = |line: &str| match line.split_once('\t') {
            Some((key, value)) => InputRecord::new(Some(key.as_bytes()), value.as_bytes()),
            None => InputRecord::new(None, line.as_bytes()),
        };
        let records: Vec<InputRecord> = lines
            .lines()
            .filter(|line| !line.is_empty())
            .take(RECORDS_MAX + 1)
            .map(record)
            .collect();
        match records.len() {
            0 => Err(invalid("the file has no records")),
            1..=RECORDS_MAX => Ok(Self { topic: topic.to_owned(), records }),
            _ => Err(too_many()),
        }
    }
}

/// The records of one topic that have not been written yet.
pub(super) struct InputFeed {
    topic: String,
    waiting: VecDeque<InputRecord>,
    /// The number of records that wait for the end of the faults.
    reserve: usize,
    /// The mean time between two records.
    interval: Duration,
    next_burst: Instant,
    seed: u64,
}

impl InputFeed {
    /// Returns the feed, and the records that are written before the application starts.
    pub fn new(input: &TopicInput, time: Duration, seed: u64) -> (Self, Vec<InputRecord>) {
        let mut waiting: VecDeque<InputRecord> = input.records.iter().cloned().collect();
        let tenth = waiting.len().div_ceil(10);
        let initial =
            waiting.drain(..if time == Duration::ZERO { waiting.len() } else { tenth }).collect();
        let interval = Duration(time.0 / (waiting.len() as u64).max(1));
        (
            Self {
                topic: input.topic.clone(),
                reserve: tenth.min(waiting.len() / 2),
                waiting,
                interval,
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
            let size = 1 + xxh64(&(self.waiting.len() as u64).to_le_bytes(), self.seed) % BURST_MAX;
            let size = available.min(usize::try_from(size).unwrap_or(1));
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
