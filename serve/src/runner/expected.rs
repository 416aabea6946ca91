//! Parses the options that add requirements to a test: `--count`, `--each` and `--expect`.

use std::path::{Path, PathBuf};

use tribunal_files::{read_text, with_line_feeds};

use crate::SetupError;
use crate::application::Contents;

/// The maximum size of an `--expect` file, in bytes.
const FILE_MAX: u64 = 1 << 30;

/// The expected number of records in a topic, such as `orders=400`.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ExpectedCount {
    pub topic: String,
    pub records: u64,
}

/// The expectation that each record in one topic produces one record in another topic, such as
/// `orders=parcels`.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ExpectedPairs {
    pub from: String,
    pub to: String,
}

/// A topic and a file that lists the expected last value of each key, such as `stock=stock.txt`.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct LastValues {
    pub topic: String,
    pub file: PathBuf,
}

/// The expected last values of a topic's keys, loaded from the file.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ExpectedValues {
    pub topic: String,
    pub values: Contents,
}

impl ExpectedCount {
    pub fn read(text: &str) -> Result<Self, String> {
        let parts =
            text.split_once('=').and_then(|(topic, count)| Some((topic, count.parse().ok()?)));
        let (topic, records) = parts
            .filter(|(topic, _)| !topic.is_empty())
            .ok_or("expected TOPIC=RECORDS, such as orders=400")?;
        Ok(Self { topic: topic.to_owned(), records })
    }
}

impl ExpectedPairs {
    pub fn new(from: &str, to: &str) -> Self {
        Self { from: from.to_owned(), to: to.to_owned() }
    }

    pub fn read(text: &str) -> Result<Self, String> {
        let parts = text
            .split_once('=')
            .filter(|(from, to)| !from.is_empty() && !to.is_empty() && from != to);
        let (from, to) = parts
            .ok_or("expected TOPIC=TOPIC with two different topics, such as orders=parcels")?;
        Ok(Self::new(from, to))
    }
}

impl LastValues {
    pub fn read(text: &str) -> Result<Self, String> {
        let parts =
            text.split_once('=').filter(|(topic, file)| !topic.is_empty() && !file.is_empty());
        let (topic, file) = parts
            .ok_or("expected TOPIC=FILE, such as stock=stock.txt, or TOPIC=- for standard input")?;
        Ok(Self { topic: topic.to_owned(), file: PathBuf::from(file) })
    }

    /// Returns whether the expected values are read from standard input. If they come from a file,
    /// the application inherits standard input.
    pub fn is_standard_input(&self) -> bool {
        self.file == Path::new("-")
    }

    /// Reads the expected values. Returns an error if the file cannot be read or a line has no
    /// value.
    pub fn open(&self) -> Result<ExpectedValues, SetupError> {
        let name = self.file.display();
        let text = if self.is_standard_input() {
            read_text(std::io::stdin(), FILE_MAX)
        } else {
            std::fs::File::open(&self.file).and_then(|file| read_text(file, FILE_MAX))
        };
        let text = text.map_err(|error| SetupError::new(format!("{name}: {error}")))?;
        let mut values = Contents::new();
        for (number, line) in
            (1..).zip(with_line_feeds(&text).lines()).filter(|(_, line)| !line.trim().is_empty())
        {
            // Try a tab as the separator first, because Kafka's console consumer prints tabs and a
            // record key may contain `=`. A tab at either end of a KEY=VALUE line is only
            // whitespace.
            let is_tab_separated = line.trim().contains('\t') || !line.contains('=');
            let pair = line.split_once(if is_tab_separated { '\t' } else { '=' });
            let (key, value) = pair.ok_or_else(|| {
                let help = "each line must be KEY=VALUE, or a key and a value separated by a tab, \
                            as printed by kafka-console-consumer.sh";
                SetupError::with_help(format!("{name}:{number}: the line has no value"), help)
            })?;
            if values.insert(key.into(), value.into()).is_some() {
                return Err(SetupError::new(format!("{name}:{number}: duplicate key `{key}`")));
            }
        }
        Ok(ExpectedValues { topic: self.topic.clone(), values })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_expectation_arguments_and_rejects_malformed_ones() {
        assert_eq!(
            ExpectedCount::read("orders=400"),
            Ok(ExpectedCount { topic: "orders".to_owned(), records: 400 })
        );
        assert!(
            ExpectedCount::read("orders").is_err()
                && ExpectedCount::read("=4").is_err()
                && ExpectedCount::read("orders=many").is_err()
        );
        assert!(
            LastValues::read("stock=").is_err()
                && LastValues::read("stock=-")
                    .is_ok_and(|expected_values| expected_values.is_standard_input())
        );
        assert!(
            ExpectedPairs::read("orders=parcels").is_ok()
                && ExpectedPairs::read("orders=orders").is_err()
                && ExpectedPairs::read("orders").is_err()
        );
    }

    fn contents(pairs: &[(&str, &str)]) -> Contents {
        pairs.iter().map(|(key, value)| ((*key).into(), (*value).into())).collect()
    }

    #[test]
    fn expect_file_allows_bom_blank_lines_and_spaces() {
        let text = "\u{feff}pans = 3\r\n \r\n\tpots=12\t\r\na=b\t7\r\n padded = 1\r\n";
        let utf16: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        // The verdict ignores the remaining whitespace, unless the topic has it too.
        let values =
            contents(&[("pans ", " 3"), ("\tpots", "12\t"), ("a=b", "7"), (" padded ", " 1")]);
        for bytes in [text.as_bytes(), &utf16] {
            let file = tempfile::NamedTempFile::new().expect("a temporary file can be created");
            std::fs::write(&file, bytes).expect("the file is writable");
            let expected_values =
                LastValues { topic: "stock".to_owned(), file: file.path().to_owned() }
                    .open()
                    .expect("the file is valid");
            assert_eq!(expected_values.values, values);
        }
    }
}
