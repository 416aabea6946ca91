//! Parses the lines after a producer command as records. The input ends at an empty line, at a line
//! that invokes a Kafka tool, or at the delimiter of a here-document (`<<EOF`).
//!
//! Invariant: a producer's input is never executed as commands. If the producer command was
//! rejected or stopped at an invalid line, the rest of its input is skipped.

use tribunal_core::event::counted;

use super::commands;
use super::error::CommandError;

/// A record to send.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ProducerRecord {
    pub(super) topic: String,
    pub(super) key: Option<String>,
    /// The record's value, or `None` for a tombstone.
    pub(super) value: Option<String>,
    pub(super) partition: Option<u32>,
    pub(super) headers: Vec<(String, String)>,
}

/// The rules for splitting a line into headers, a key and a value, based on Kafka's
/// `LineMessageReader`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct LineFormat {
    /// The header format, or `None` if lines have no headers.
    pub(super) headers: Option<HeaderFormat>,
    /// The separator between the key and the value, or `None` if lines have no key.
    pub(super) key_separator: Option<String>,
    /// The text that represents a null key, value or header list.
    pub(super) null_marker: Option<String>,
    /// Whether to accept a line with a missing separator by treating that part as absent.
    pub(super) ignore_error: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct HeaderFormat {
    /// The separator between the headers and the rest of the line.
    pub(super) delimiter: String,
    /// The separator between two headers.
    pub(super) separator: String,
    /// The separator between a header's key and its value.
    pub(super) key_separator: String,
}

impl LineFormat {
    /// Parses a line as a record. `number` is the 1-based line number for error messages. Returns
    /// an error if a separator is missing.
    fn read(&self, topic: &str, line: &str, number: usize) -> Result<ProducerRecord, CommandError> {
        let missing = |name: &str, separator: &str| {
            let separator = separator.escape_debug();
            CommandError::invalid(format!(
                "No {name} found on line number {number}: '{line}' (expected `{separator}`)"
            ))
        };
        let delimiter = self.headers.as_ref().map(|format| format.delimiter.as_str());
        let (headers, rest) = self
            .split(line, delimiter)
            .map_err(|delimiter| missing("headers delimiter", delimiter))?;
        let (key, value) = self
            .split(rest, self.key_separator.as_deref())
            .map_err(|separator| missing("key separator", separator))?;
        let is_null = |text: &str| self.null_marker.as_deref() == Some(text);
        let headers = match (&self.headers, headers.filter(|headers| !is_null(headers))) {
            (Some(format), Some(headers)) => format.read(headers)?,
            _ => Vec::new(),
        };
        Ok(ProducerRecord {
            topic: topic.to_owned(),
            key: key.filter(|key| !is_null(key)).map(str::to_owned),
            value: Some(value).filter(|value| !is_null(value)).map(str::to_owned),
            headers,
            partition: None,
        })
    }

    /// Splits a line at `separator`, or leaves the line whole if `separator` is `None`. If the line
    /// does not contain the separator, returns the separator as the error unless `ignore_error` is
    /// set.
    fn split<'l, 's>(
        &self,
        line: &'l str,
        separator: Option<&'s str>,
    ) -> Result<(Option<&'l str>, &'l str), &'s str> {
        let Some(separator) = separator else { return Ok((None, line)) };
        match line.split_once(separator) {
            Some((part, rest)) => Ok((Some(part), rest)),
            None if self.ignore_error => Ok((None, line)),
            None => Err(separator),
        }
    }
}

impl HeaderFormat {
    fn read(&self, headers: &str) -> Result<Vec<(String, String)>, CommandError> {
        let header = |pair: &str| match pair.split_once(self.key_separator.as_str()) {
            Some((key, value)) => Ok((key.to_owned(), value.to_owned())),
            None => Err(CommandError::invalid(format!(
                "missing `{}` in the header `{pair}`",
                self.key_separator
            ))),
        };
        headers.split(self.separator.as_str()).map(header).collect()
    }
}

/// A producer that sends each input line as a record.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct LineProducer {
    pub(super) topic: String,
    pub(super) format: LineFormat,
    /// The producer's configuration.
    pub(super) config: Vec<(String, String)>,
    /// Whether the producer stops at the first invalid line, as Kafka's console producer does.
    pub(super) stops_at_error: bool,
}

/// The parsing state for a producer's input lines.
#[derive(Debug)]
pub(super) struct ProducerInput {
    producer: Option<LineProducer>,
    /// Whether lines are being skipped because the producer was rejected or has stopped.
    is_skipping: bool,
    /// The delimiter of a here-document.
    delimiter: Option<String>,
    lines: usize,
    sent: usize,
    skipped: usize,
}

/// The meaning of one input line.
pub(super) enum InputLine {
    Record(ProducerRecord),
    Invalid(CommandError),
    Skipped,
    /// The end of the input.
    End,
    /// A command, which also ends the input.
    Command,
}

impl ProducerInput {
    /// Creates the input state for a producer. If `producer` is `None`, every input line is
    /// discarded.
    pub(super) fn new(producer: Option<LineProducer>, delimiter: Option<String>) -> Self {
        Self { is_skipping: producer.is_none(), producer, delimiter, lines: 0, sent: 0, skipped: 0 }
    }

    /// Returns whether lines are skipped until the end of the pasted or piped input.
    pub(super) fn skips_to_end(&self) -> bool {
        self.is_skipping && self.delimiter.is_none()
    }

    pub(super) fn config(&self) -> &[(String, String)] {
        self.producer.as_ref().map_or(&[], |producer| &producer.config)
    }

    pub(super) fn read(&mut self, line: &str) -> InputLine {
        match &self.delimiter {
            // `<<-` removes leading tabs.
            Some(delimiter) if line.trim_start_matches('\t') == delimiter => return InputLine::End,
            // Kafka's console producer sends an empty line as a record and exits on Ctrl-D. A
            // script cannot contain Ctrl-D, so an empty line ends the input instead.
            None if line.is_empty() => return InputLine::End,
            // Tutorials stop the producer with Ctrl-C or Ctrl-D before they run the next tool. A
            // script cannot contain Ctrl-C or Ctrl-D, so a line that invokes a Kafka tool ends the
            // producer's input.
            None if commands::find_tool(line).is_some() => return InputLine::Command,
            _ => {}
        }
        self.lines += 1;
        let Some(producer) = self.producer.as_ref().filter(|_| !self.is_skipping) else {
            self.skipped += 1;
            return InputLine::Skipped;
        };
        // Lines that are copied from tutorials often start with the console producer's prompt.
        let text =
            if self.delimiter.is_none() { line.strip_prefix('>').unwrap_or(line) } else { line };
        match producer.format.read(&producer.topic, text, self.lines) {
            Ok(record) => InputLine::Record(record),
            Err(error) => {
                self.is_skipping = producer.stops_at_error;
                self.skipped += 1;
                InputLine::Invalid(error)
            }
        }
    }

    /// Skips all remaining lines.
    pub(super) fn stop_producer(&mut self) {
        self.is_skipping = true;
    }

    /// Skips and counts a line that is not valid text.
    pub(super) fn skip_line(&mut self) {
        self.lines += 1;
        self.skipped += 1;
    }

    pub(super) fn count_record(&mut self, is_sent: bool) {
        let count = if is_sent { &mut self.sent } else { &mut self.skipped };
        *count += 1;
    }

    /// Returns a summary such as `2 records sent to orders, 1 line not sent`.
    pub(super) fn summary(&self) -> String {
        let sent = self
            .producer
            .as_ref()
            .map(|to| format!("{} sent to {}", counted(self.sent, "record"), to.topic));
        let skipped =
            (self.skipped > 0).then(|| format!("{} not sent", counted(self.skipped, "line")));
        sent.into_iter().chain(skipped).collect::<Vec<_>>().join(", ")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn format() -> LineFormat {
        let headers = HeaderFormat {
            delimiter: "\t".to_owned(),
            separator: ",".to_owned(),
            key_separator: ":".to_owned(),
        };
        let (key_separator, null_marker) = (Some("=".to_owned()), Some("NIL".to_owned()));
        LineFormat { headers: Some(headers), key_separator, null_marker, ignore_error: false }
    }

    #[test]
    fn splits_line_into_headers_key_and_value() {
        let record = format().read("t", "a:1,b:2\tk=v=w", 1).expect("the line has all separators");
        let header = |key: &str, value: &str| (key.to_owned(), value.to_owned());
        assert_eq!(record.headers, [header("a", "1"), header("b", "2")]);
        assert_eq!((record.key.as_deref(), record.value.as_deref()), (Some("k"), Some("v=w")));
    }

    #[test]
    fn null_marker_applies_to_every_field() {
        let record = format().read("t", "NIL\tNIL=NIL", 1).expect("the line has all separators");
        assert_eq!((record.headers.len(), record.key, record.value), (0, None, None));
    }

    #[test]
    fn missing_separator_fails_unless_ignored() {
        let error = |line: &str, number: usize| {
            format().read("t", line, number).expect_err("the line is invalid").to_string()
        };
        assert!(error("k=v", 3).contains("No headers delimiter found on line number 3: 'k=v'"));
        assert!(error("a\tk=v", 1).contains("in the header `a`"));
        let record = LineFormat { ignore_error: true, ..format() }
            .read("t", "plain", 1)
            .expect("the whole line becomes the value");
        assert_eq!((record.key, record.value.as_deref()), (None, Some("plain")));
    }
}
