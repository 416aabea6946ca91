//! What a test expects of the application's records besides that they are all there: `--count`, `--each`, `--expect` and `--within`.

use std::path::{Path, PathBuf};
use std::time::Duration as Wait;

use serde_json::{Value, json};
use tribunal::event::Names;
use tribunal::time::Duration;
use tribunal_serve::application::{Applications, Compared, Contents, Findings};

use crate::commands::output::in_line;
use crate::commands::problem::Problem;

/// How many keys a comparison names.
const NAMED: usize = 3;

/// A topic with so many records: `orders=400`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Count {
    pub(super) topic: String,
    records: u64,
}

/// Each record of a topic becomes one of another: `orders=parcels`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Each {
    pub(super) from: String,
    pub(super) to: String,
}

/// The last value of each key of a topic, in a file: `stock=stock.txt`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct LastValues {
    pub(super) topic: String,
    file: PathBuf,
}

/// The same, read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Wanted {
    topic: String,
    values: Contents,
}

/// What became of one expectation.
pub(super) struct Judged {
    /// As in `400 records in orders`.
    pub(super) expected: String,
    /// `None`: it holds.
    pub(super) instead: Option<String>,
}

impl Count {
    pub(super) fn read(text: &str) -> Result<Self, String> {
        let parts = text.split_once('=').and_then(|(topic, count)| Some((topic, count.parse().ok()?)));
        let (topic, records) = parts.filter(|(topic, _)| !topic.is_empty()).ok_or("it is TOPIC=RECORDS, as in orders=400")?;
        Ok(Self { topic: topic.to_owned(), records })
    }

    pub(super) fn judge(&self, applications: &Applications, names: &Names) -> Judged {
        let found = applications.count(names, &self.topic);
        Judged {
            expected: format!("{} records in {}", self.records, self.topic),
            instead: (found != self.records).then(|| format!("{} has {found} records, and not {}", self.topic, self.records)),
        }
    }
}

impl Each {
    pub(super) fn read(text: &str) -> Result<Self, String> {
        let parts = text.split_once('=').filter(|(from, to)| !from.is_empty() && !to.is_empty() && from != to);
        let (from, to) = parts.ok_or("it is TOPIC=TOPIC, as in orders=parcels")?;
        Ok(Self { from: from.to_owned(), to: to.to_owned() })
    }

    /// `may_repeat`: a record may have several results, as with "at least once".
    pub(super) fn judge(&self, applications: &Applications, names: &Names, may_repeat: bool) -> Judged {
        self.judge_compared(&applications.compare(names, &self.from, &self.to), may_repeat)
    }

    pub(super) fn judge_compared(&self, compared: &Compared, may_repeat: bool) -> Judged {
        let Self { from, to } = self;
        let one = if may_repeat { "at least one" } else { "one" };
        let instead = match compared.read {
            // Nothing was tried, and nothing may be praised.
            0 => Some(format!("{from} has no records, so nothing could become one of {to}")),
            _ if compared.is_one_each(may_repeat) => None,
            _ => {
                let differences = compared.differences(may_repeat).join("; ");
                Some(format!("{to} has not {one} record for each of {from}: {}", in_line(&differences)))
            }
        };
        Judged { expected: format!("{one} record in {to} for each of the {} in {from}", compared.read), instead }
    }
}

impl LastValues {
    pub(super) fn read(text: &str) -> Result<Self, String> {
        let parts = text.split_once('=').filter(|(topic, file)| !topic.is_empty() && !file.is_empty());
        let (topic, file) = parts.ok_or("it is TOPIC=FILE, as in stock=stock.txt, or TOPIC=- for standard input")?;
        Ok(Self { topic: topic.to_owned(), file: PathBuf::from(file) })
    }

    /// Whether it comes from standard input, which the command has else.
    pub(super) fn is_standard_input(&self) -> bool {
        self.file == Path::new("-")
    }

    /// Errors: the file cannot be read, or a line has no value.
    pub(super) fn open(&self) -> Result<Wanted, Problem> {
        let name = self.file.display();
        let text =
            if self.is_standard_input() { std::io::read_to_string(std::io::stdin()) } else { std::fs::read_to_string(&self.file) };
        let text = text.map_err(|error| Problem::new(format!("{name}: {error}")))?;
        let mut values = Contents::new();
        for (number, line) in (1..).zip(text.lines().map(|line| line.trim_end_matches('\r'))).filter(|(_, line)| !line.is_empty()) {
            // A tab first: it is what Kafka's console consumer prints, and a key may have a `=`.
            let pair = line.split_once('\t').or_else(|| line.split_once('='));
            let (key, value) = pair.ok_or_else(|| {
                let help = "a line is KEY=VALUE, or both with a tab between them, as kafka-console-consumer.sh prints them";
                Problem::with_help(format!("{name}:{number}: there is no value for `{line}`"), help)
            })?;
            if values.insert(key.into(), value.into()).is_some() {
                return Err(Problem::new(format!("{name}:{number}: the key `{key}` is there twice")));
            }
        }
        Ok(Wanted { topic: self.topic.clone(), values })
    }
}

impl Wanted {
    pub(super) fn judge(&self, applications: &Applications, names: &Names) -> Judged {
        let found = applications.contents(names, &self.topic);
        let text = |bytes: &[u8]| in_line(&String::from_utf8_lossy(bytes)).into_owned();
        let mut differences = Vec::new();
        for (key, value) in &self.values {
            match found.get(key) {
                Some(other) if other == value => {}
                Some(other) => differences.push(format!("{} is {} and not {}", text(key), text(other), text(value))),
                None => differences.push(format!("{} is missing", text(key))),
            }
        }
        let unknown = found.keys().filter(|key| !self.values.contains_key(*key));
        differences.extend(unknown.map(|key| format!("{} should not be there", text(key))));
        let without_key = applications.without_key(names, &self.topic);
        if without_key > 0 {
            differences.push(format!("{without_key} records have no key"));
        }
        let named = differences.iter().take(NAMED).map(String::as_str).collect::<Vec<_>>().join("; ");
        let more = differences.len().saturating_sub(NAMED);
        let more = if more > 0 { format!("; and {more} more") } else { String::new() };
        Judged {
            expected: format!("the last values of the {} keys in {}", self.values.len(), self.topic),
            instead: (!differences.is_empty()).then(|| format!("{} has other values: {named}{more}", self.topic)),
        }
    }
}

/// The longest wait for the answer to a write, or from a record to its commit.
pub(super) fn judge_waits(limit: Wait, findings: &Findings) -> Judged {
    let limit = Duration(u64::try_from(limit.as_micros()).unwrap_or(u64::MAX));
    let slowest = findings.slowest.iter().max_by_key(|(_, wait)| **wait).filter(|(_, wait)| **wait > limit);
    let instead = if findings.longest_wait > limit {
        Some(format!("a write waited {} for its answer", seconds(findings.longest_wait)))
    } else {
        slowest
            .map(|(group, wait)| format!("a record waited {} until the group {} had committed it", seconds(*wait), in_line(group)))
    };
    Judged { expected: format!("nothing waits longer than {}", seconds(limit)), instead }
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

    #[test]
    fn the_longest_wait_decides() {
        let findings = Findings { longest_wait: Duration::from_millis(3_300), ..Findings::default() };
        assert_eq!(judge_waits(Wait::from_secs(4), &findings).instead, None);
        assert_eq!(judge_waits(Wait::from_secs(3), &findings).instead, Some("a write waited 3.3 s for its answer".to_owned()));
    }
}
