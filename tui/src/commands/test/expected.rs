//! The optional expectations of a test, in addition to the default checks: `--count`, `--each`, `--expect` and `--within`.

use std::path::{Path, PathBuf};
use std::time::Duration as Wait;

use serde_json::{Value, json};
use tribunal::encoding::read_text;
use tribunal::event::{Names, counted};
use tribunal::time::Duration;
use tribunal_serve::application::{Applications, Compared, Contents, Findings};

use crate::commands::output::in_line;
use crate::commands::problem::Problem;

/// The maximum number of mismatched record keys that a failure message lists.
const NAMED: usize = 3;
/// The maximum size of an `--expect` file, in bytes.
const FILE_MAX: u64 = 1 << 30;

/// The expected number of records in a topic, such as `orders=400`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Count {
    pub(super) topic: String,
    records: u64,
}

/// The expectation that each record in one topic produces one record in another topic, such as `orders=parcels`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Each {
    pub(super) from: String,
    pub(super) to: String,
}

/// A topic and a file that lists the expected last value of each key, such as `stock=stock.txt`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct LastValues {
    pub(super) topic: String,
    pub(super) file: PathBuf,
}

/// The expected last values of a topic's keys, loaded from the file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Wanted {
    topic: String,
    values: Contents,
}

/// The result of evaluating one expectation.
pub(super) struct Judged {
    /// A description of the expectation, such as `orders has 400 records`.
    pub(super) expected: String,
    /// The failure message, or `None` if the expectation passed.
    pub(super) instead: Option<String>,
}

impl Count {
    pub(super) fn read(text: &str) -> Result<Self, String> {
        let parts = text.split_once('=').and_then(|(topic, count)| Some((topic, count.parse().ok()?)));
        let (topic, records) = parts.filter(|(topic, _)| !topic.is_empty()).ok_or("expected TOPIC=RECORDS, such as orders=400")?;
        Ok(Self { topic: topic.to_owned(), records })
    }

    pub(super) fn judge(&self, applications: &Applications, names: &Names) -> Judged {
        let found = applications.count(names, &self.topic);
        Judged {
            expected: format!("{} has {}", self.topic, counted(self.records, "record")),
            instead: (found != self.records)
                .then(|| format!("{} has {} instead of {}", self.topic, counted(found, "record"), self.records)),
        }
    }
}

impl Each {
    pub(super) fn read(text: &str) -> Result<Self, String> {
        let parts = text.split_once('=').filter(|(from, to)| !from.is_empty() && !to.is_empty() && from != to);
        let (from, to) = parts.ok_or("expected TOPIC=TOPIC with two different topics, such as orders=parcels")?;
        Ok(Self { from: from.to_owned(), to: to.to_owned() })
    }

    /// Evaluates the expectation. If `may_repeat` is set, an input record may produce several output records (at-least-once
    /// processing).
    pub(super) fn judge(&self, applications: &Applications, names: &Names, may_repeat: bool) -> Judged {
        self.judge_compared(&applications.compare(names, &self.from, &self.to), may_repeat)
    }

    pub(super) fn judge_compared(&self, compared: &Compared, may_repeat: bool) -> Judged {
        let Self { from, to } = self;
        let one = if may_repeat { "at least one" } else { "one" };
        let instead = match compared.read {
            // An empty input topic tests nothing, so the expectation must fail.
            0 => Some(format!("{from} has no records, so there is nothing to compare with {to}")),
            _ if compared.is_one_each(may_repeat) => None,
            _ => {
                let differences = compared.differences(may_repeat).join("; ");
                Some(format!("expected {one} record in {to} for each record in {from}, but found {}", in_line(&differences)))
            }
        };
        Judged {
            expected: format!("{to} has {one} record for each of the {} in {from}", counted(compared.read, "record")),
            instead,
        }
    }
}

impl LastValues {
    pub(super) fn read(text: &str) -> Result<Self, String> {
        let parts = text.split_once('=').filter(|(topic, file)| !topic.is_empty() && !file.is_empty());
        let (topic, file) = parts.ok_or("expected TOPIC=FILE, such as stock=stock.txt, or TOPIC=- for standard input")?;
        Ok(Self { topic: topic.to_owned(), file: PathBuf::from(file) })
    }

    /// Returns whether the expected values are read from standard input. If they come from a file, the application inherits
    /// standard input.
    pub(super) fn is_standard_input(&self) -> bool {
        self.file == Path::new("-")
    }

    /// Reads the expected values. Returns an error if the file cannot be read or a line has no value.
    pub(super) fn open(&self) -> Result<Wanted, Problem> {
        let name = self.file.display();
        let text = if self.is_standard_input() {
            read_text(std::io::stdin(), FILE_MAX)
        } else {
            std::fs::File::open(&self.file).and_then(|file| read_text(file, FILE_MAX))
        };
        let text = text.map_err(|error| Problem::new(format!("{name}: {error}")))?;
        let mut values = Contents::new();
        for (number, line) in
            (1..).zip(text.lines().map(|line| line.trim_end_matches('\r'))).filter(|(_, line)| !line.trim().is_empty())
        {
            // Try a tab as the separator first, because Kafka's console consumer prints tabs and a record key may contain `=`. A
            // tab at either end of a KEY=VALUE line is only whitespace.
            let is_tab_separated = line.trim().contains('\t') || !line.contains('=');
            let pair = line.split_once(if is_tab_separated { '\t' } else { '=' });
            let (key, value) = pair.ok_or_else(|| {
                let help = "each line must be KEY=VALUE, or a key and a value separated by a tab, as printed by \
                 kafka-console-consumer.sh";
                Problem::with_help(format!("{name}:{number}: missing value for `{line}`"), help)
            })?;
            if values.insert(key.into(), value.into()).is_some() {
                return Err(Problem::new(format!("{name}:{number}: duplicate key `{key}`")));
            }
        }
        Ok(Wanted { topic: self.topic.clone(), values })
    }
}

impl Wanted {
    /// Removes the whitespace around each expected key and value, unless the topic has the key or value with that whitespace.
    fn without_padding(&self, found: &Contents) -> Contents {
        let mut values = Contents::new();
        for (key, value) in &self.values {
            let trimmed = key.trim_ascii();
            // Two lines must not collapse into one, because one of their values would then be ignored.
            let is_exact = found.contains_key(key) || self.values.contains_key(trimmed) || values.contains_key(trimmed);
            let key = if is_exact { key } else { trimmed };
            let value = if found.get(key) == Some(value) { value } else { value.trim_ascii() };
            values.insert(key.to_vec(), value.to_vec());
        }
        values
    }

    pub(super) fn judge(&self, applications: &Applications, names: &Names) -> Judged {
        let found = applications.contents(names, &self.topic);
        let values = self.without_padding(&found);
        let text = |bytes: &[u8]| {
            let quote = if bytes.is_empty() || bytes.trim_ascii() != bytes { "\"" } else { "" };
            format!("{quote}{}{quote}", in_line(&String::from_utf8_lossy(bytes)))
        };
        let mut differences = Vec::new();
        for (key, value) in &values {
            match found.get(key) {
                Some(other) if other == value => {}
                Some(other) => differences.push(format!("{} is {} instead of {}", text(key), text(other), text(value))),
                None => differences.push(format!("{} is missing", text(key))),
            }
        }
        let unknown = found.keys().filter(|key| !values.contains_key(*key));
        differences.extend(unknown.map(|key| format!("{} is unexpected", text(key))));
        let without_key = applications.without_key(names, &self.topic);
        if without_key > 0 {
            differences.push(format!("found {} without a key", counted(without_key, "record")));
        }
        let named = differences.iter().take(NAMED).map(String::as_str).collect::<Vec<_>>().join("; ");
        let more = differences.len().saturating_sub(NAMED);
        let more = if more > 0 { format!("; and {more} more") } else { String::new() };
        Judged {
            expected: format!("the last values of {} in {} are as expected", counted(self.values.len(), "key"), self.topic),
            instead: (!differences.is_empty())
                .then(|| format!("the last values in {} are not as expected: {named}{more}", self.topic)),
        }
    }
}

/// Checks that no write waited longer than `limit` for its response, and that no record waited longer than `limit` for its offset
/// to be committed.
pub(super) fn judge_waits(limit: Wait, findings: &Findings) -> Judged {
    let limit = Duration(u64::try_from(limit.as_micros()).unwrap_or(u64::MAX));
    let slowest = findings.slowest.iter().max_by_key(|(_, wait)| **wait).filter(|(_, wait)| **wait > limit);
    let instead = if findings.longest_wait > limit {
        Some(format!("a write waited {} for its response", seconds(findings.longest_wait)))
    } else {
        slowest.map(|(group, wait)| format!("a record waited {} for group {} to commit its offset", seconds(*wait), in_line(group)))
    };
    Judged { expected: format!("no wait exceeded {}", seconds(limit)), instead }
}

pub(super) fn seconds(time: Duration) -> String {
    format!("{:.1} s", Wait::from_micros(time.0).as_secs_f64())
}

impl Judged {
    pub(super) fn json(&self) -> Value {
        json!({ "expected": self.expected, "met": self.instead.is_none(), "instead": self.instead })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn expectations_name_topics() {
        assert_eq!(Count::read("orders=400"), Ok(Count { topic: "orders".to_owned(), records: 400 }));
        assert!(Count::read("orders").is_err() && Count::read("=4").is_err() && Count::read("orders=many").is_err());
        assert!(LastValues::read("stock=").is_err() && LastValues::read("stock=-").is_ok_and(|wanted| wanted.is_standard_input()));
        assert!(Each::read("orders=parcels").is_ok() && Each::read("orders=orders").is_err() && Each::read("orders").is_err());
    }

    fn contents(pairs: &[(&str, &str)]) -> Contents {
        pairs.iter().map(|(key, value)| ((*key).into(), (*value).into())).collect()
    }

    #[test]
    fn an_expected_file_may_have_a_byte_order_mark_blank_lines_and_spaces() {
        let text = "\u{feff}pans = 3\r\n \r\n\tpots=12\t\r\na=b\t7\r\n padded = 1\r\n";
        let utf16: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        let found = contents(&[("pans", "3"), ("pots", "12"), ("a=b", "7"), (" padded ", " 1")]);
        for bytes in [text.as_bytes(), &utf16] {
            let file = tempfile::NamedTempFile::new().expect("a temporary file");
            std::fs::write(&file, bytes).expect("the file is writable");
            let wanted = LastValues { topic: "stock".to_owned(), file: file.path().to_owned() }.open().expect("the file is valid");
            assert_eq!(wanted.without_padding(&found), found);
        }
    }

    #[test]
    fn two_expected_keys_that_differ_only_in_spaces_are_both_compared() {
        let wanted = Wanted { topic: "stock".to_owned(), values: contents(&[("pans", "3"), ("pans ", "4")]) };
        assert_eq!(wanted.without_padding(&contents(&[("pans", "4")])), wanted.values);
    }

    #[test]
    fn the_longest_wait_decides() {
        let findings = Findings { longest_wait: Duration::from_millis(3_300), ..Findings::default() };
        assert_eq!(judge_waits(Wait::from_secs(4), &findings).instead, None);
        assert_eq!(judge_waits(Wait::from_secs(3), &findings).instead, Some("a write waited 3.3 s for its response".to_owned()));
    }
}
