//! Reduces an application's log to numbers that do not depend on exact timing.
//!
//! A line of the log is `MILLISECONDS CLIENT EVENT ARGUMENT`. Record `n` goes to partition `n % 2`.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use super::workload::{FIRST_SEND_MS, RECORDS, SEND_INTERVAL_MS};

/// A measure that is zero has no entry.
#[derive(Clone, Default)]
pub struct Measures(BTreeMap<String, u64>);

/// Returns whether two values are both zero, or both positive and within 3 plus a quarter.
pub fn is_similar(first: u64, second: u64) -> bool {
    (first == 0) == (second == 0) && first.abs_diff(second) <= 3 + first.max(second) / 4
}

impl Measures {
    pub fn from_log(log: &[String]) -> Self {
        let mut measures = Self::default();
        let mut records = BTreeMap::<&str, BTreeSet<u64>>::new();
        let mut longest_wait = 0;
        for line in log {
            let mut words = line.splitn(4, ' ');
            let [time, _, event, argument] = [(); 4].map(|()| words.next().unwrap_or_default());
            let number = || argument.parse::<u64>().expect("the event has a number");
            match event {
                "acknowledged" | "stored" | "processed" => {
                    let record = number();
                    let seen = records.entry(event).or_default();
                    if !seen.insert(record) {
                        measures.add(format!("{event} again"), 1);
                    } else if event != "stored" {
                        let time: u64 = time.parse().expect("a line starts with its time");
                        let sent = FIRST_SEND_MS + record * SEND_INTERVAL_MS;
                        longest_wait = longest_wait.max(time.saturating_sub(sent));
                    } else if seen.range(record + 1..).any(|later| later % 2 == record % 2) {
                        measures.add("stored out of order".to_owned(), 1);
                    }
                }
                "uncommitted" => measures.add(event.to_owned(), number()),
                _ => measures.add(format!("{event} {argument}").trim_end().to_owned(), 1),
            }
        }
        measures.add("longest wait in seconds".to_owned(), 1 + longest_wait / 1000);
        for (event, seen) in &records {
            measures.add(format!("not {event}"), RECORDS - seen.len() as u64);
            let has_recovered = seen.range(RECORDS - 2..).count() == 2;
            measures.add(format!("last records {event}"), has_recovered.into());
        }
        if let Some((acknowledged, stored)) = records.get("acknowledged").zip(records.get("stored"))
        {
            measures.add(
                "only acknowledged".to_owned(),
                acknowledged.difference(stored).count() as u64,
            );
        }
        measures
    }

    pub fn parse(text: &str) -> Self {
        let entries = text.split(", ").filter_map(|entry| entry.split_once('='));
        let number = |value: &str| value.parse().expect("a measure is a number");
        Self(entries.map(|(name, value)| (name.to_owned(), number(value))).collect())
    }

    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    pub fn get(&self, name: &str) -> u64 {
        self.0.get(name).copied().unwrap_or(0)
    }

    fn add(&mut self, name: String, amount: u64) {
        if amount > 0 {
            *self.0.entry(name).or_default() += amount;
        }
    }
}

impl fmt::Display for Measures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let entries = self.0.iter().map(|(name, value)| format!("{name}={value}"));
        f.write_str(&entries.collect::<Vec<_>>().join(", "))
    }
}
