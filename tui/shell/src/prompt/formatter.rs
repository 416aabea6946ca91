//! Formats consumed records, either in the shell's own format or like one of the formatters of
//! Kafka's console consumer.

use tribunal_core::coordinator::records::GroupRecord;
use tribunal_core::event::ReadRecord;
use tribunal_core::ids::TopicPartition;
use tribunal_core::live::Live;
use tribunal_core::protocol::NamedPartition;
use tribunal_core::record::Record;

use super::admin;
use super::client_config::{Properties, properties_file};
use super::configs::ConfigEntity;
use super::error::CommandError;
use super::options::Options;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) enum Formatter {
    /// The shell's own format, such as `orders-0 @3  key: value`.
    #[default]
    Location,
    /// Kafka's `DefaultMessageFormatter`.
    Default(DefaultFormat),
    /// Kafka's `NoOpMessageFormatter`.
    NoOp,
    /// Kafka's `OffsetsMessageFormatter`, which prints the committed offsets in
    /// `__consumer_offsets` as JSON.
    Offsets,
}

/// The properties of `DefaultMessageFormatter`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct DefaultFormat {
    parts: Vec<PrintedPart>,
    separator: String,
    headers_separator: String,
    line_end: String,
    null: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PrintedPart {
    Timestamp,
    Partition,
    Offset,
    Epoch,
    Headers,
    Key,
    Value,
}

/// The parts of a record, in the order in which Kafka prints them. Each part is listed with the
/// property that enables it and the property's default value.
const PARTS: [(PrintedPart, &str, bool); 7] = [
    (PrintedPart::Timestamp, "print.timestamp", false),
    (PrintedPart::Partition, "print.partition", false),
    (PrintedPart::Offset, "print.offset", false),
    (PrintedPart::Epoch, "print.epoch", false),
    (PrintedPart::Headers, "print.headers", false),
    (PrintedPart::Key, "print.key", false),
    (PrintedPart::Value, "print.value", true),
];

const DEFAULT_FORMATTER: &str = "org.apache.kafka.tools.consumer.DefaultMessageFormatter";

impl Formatter {
    /// Reads `--formatter` and its properties.
    pub(super) fn read(options: &mut Options) -> Result<Self, CommandError> {
        let mut properties = Properties::read(options, &["property", "formatter-property"])?;
        if let Some(file) = options.get("formatter-config") {
            properties.add_defaults(properties_file(file)?);
        }
        let formatter = match options.get("formatter").unwrap_or(DEFAULT_FORMATTER) {
            DEFAULT_FORMATTER => {
                let parts = PARTS
                    .into_iter()
                    .filter(|(_, name, default)| properties.take_bool(name, *default));
                Self::Default(DefaultFormat {
                    parts: parts.map(|(part, ..)| part).collect(),
                    separator: properties.take_or("key.separator", "\t"),
                    headers_separator: properties.take_or("headers.separator", ","),
                    line_end: properties.take_or("line.separator", "\n"),
                    null: properties.take_or("null.literal", "null"),
                })
            }
            "org.apache.kafka.tools.consumer.NoOpMessageFormatter" => Self::NoOp,
            "org.apache.kafka.tools.consumer.OffsetsMessageFormatter" => Self::Offsets,
            class if class.starts_with("org.apache.kafka.tools.consumer.") => {
                return Err(CommandError::invalid(format!(
                    "the simulator does not support the formatter {class}"
                )));
            }
            // Kafka's tool prints only the class name.
            class => return Err(CommandError::invalid(format!("ClassNotFoundException: {class}"))),
        };
        properties.note_unused(options);
        Ok(formatter)
    }

    /// Returns the topic's timestamp type as Kafka prints it, or an empty string if this format
    /// prints no timestamps.
    pub(super) fn timestamp_type(
        &self,
        live: &mut Live,
        topic: &str,
    ) -> Result<String, CommandError> {
        if !matches!(self, Self::Default(format) if format.parts.contains(&PrintedPart::Timestamp))
        {
            return Ok(String::new());
        }
        let configs = admin::configs(live, &ConfigEntity::Topic(topic.to_owned()))?;
        let config = configs.into_iter().find(|config| config.key == "message.timestamp.type");
        Ok(config.map_or_else(|| "CreateTime".to_owned(), |config| config.value))
    }

    /// Formats a record from the data that the broker sent, because the consumer's event contains
    /// only part of the value.
    pub(super) fn format(
        &self,
        live: &mut Live,
        source: &RecordSource<'_>,
        record: &ReadRecord,
    ) -> String {
        let RecordSource { topic, partition, timestamp_type } = *source;
        let Some(fetched) = live.fetched(partition, record.offset).cloned() else {
            return with_location(live, topic, partition, record.offset);
        };
        let text = |bytes: &[u8]| printable(&String::from_utf8_lossy(bytes));
        let (key, value) = (fetched.key.as_deref().map(text), fetched.value.as_deref().map(text));
        let format = match self {
            Self::Location => return with_location(live, topic, partition, record.offset),
            Self::NoOp => return String::new(),
            Self::Offsets => return committed_offset(live, &fetched).unwrap_or_default(),
            Self::Default(format) => format,
        };
        let or_null = |text: Option<String>| text.unwrap_or_else(|| format.null.clone());
        let part = |part: &PrintedPart| match part {
            PrintedPart::Timestamp => format!("{timestamp_type}:{}", record.timestamp.0),
            PrintedPart::Partition => format!("Partition:{}", partition.partition.0),
            PrintedPart::Offset => format!("Offset:{}", record.offset),
            // The console consumer does not pass the epoch to its formatter.
            PrintedPart::Epoch => "Epoch:NOT_PRESENT".to_owned(),
            PrintedPart::Headers if fetched.headers.is_empty() => "NO_HEADERS".to_owned(),
            PrintedPart::Headers => {
                let headers = fetched.headers.iter().map(|(key, value)| {
                    format!("{}:{}", text(key), or_null(value.as_deref().map(text)))
                });
                headers.collect::<Vec<_>>().join(&format.headers_separator)
            }
            PrintedPart::Key => or_null(key.clone()),
            PrintedPart::Value => or_null(value.clone()),
        };
        format.parts.iter().map(part).collect::<Vec<_>>().join(&format.separator) + &format.line_end
    }
}

/// The partition from which a record was read.
pub(super) struct RecordSource<'t> {
    pub(super) topic: &'t str,
    pub(super) partition: TopicPartition,
    /// See [`Formatter::timestamp_type`].
    pub(super) timestamp_type: &'t str,
}

/// Formats a record as a line with its partition, offset, key and value.
pub(super) fn with_location(
    live: &Live,
    topic: &str,
    partition: TopicPartition,
    offset: tribunal_core::ids::Offset,
) -> String {
    let text = |bytes: &[u8]| printable(&String::from_utf8_lossy(bytes));
    let content = live.fetched(partition, offset).map(|record| {
        let key = record.key.as_deref().map(|key| format!("{}: ", text(key))).unwrap_or_default();
        key + &record.value.as_deref().map_or_else(|| "null".to_owned(), text)
    });
    format!(
        "{topic}-{} @{offset}  {}\n",
        partition.partition.0,
        content.as_deref().unwrap_or("(cannot read the record's batch)")
    )
}

/// Escapes all control characters except tabs, so that a record cannot send commands to the
/// terminal.
fn printable(text: &str) -> String {
    let is_plain = |ch: char| !ch.is_control() || ch == '\t';
    text.chars()
        .map(|ch| if is_plain(ch) { ch.to_string() } else { ch.escape_default().to_string() })
        .collect()
}

/// Formats a committed offset or its tombstone as JSON. Returns `None` for any other kind of record
/// in `__consumer_offsets`.
fn committed_offset(live: &mut Live, record: &Record) -> Option<String> {
    let GroupRecord::Offset(group, NamedPartition { topic, partition }, value) =
        GroupRecord::decode(record.key.as_ref()?, record.value.as_ref()).ok()?
    else {
        return None;
    };
    let text = |text: &str| serde_json::Value::from(text).to_string();
    let value = value.map(|stored| {
        let id = admin::topic(live, &topic).map(|topic| topic.id.to_string()).unwrap_or_default();
        let epoch = stored.leader_epoch.map_or(-1, |epoch| i64::from(epoch.0));
        format!(
            "{{\"version\":4,\"data\":{{\"offset\":{},\"leaderEpoch\":{epoch},\"metadata\":{},\"\
             commitTimestamp\":{},\"topicId\":{}}}}}",
            stored.offset,
            text(&stored.metadata),
            stored.committed_at.0,
            text(&id)
        )
    });
    let key = format!(
        "{{\"group\":{},\"topic\":{},\"partition\":{}}}",
        text(&group),
        text(&topic),
        partition.0
    );
    Some(format!(
        "{{\"key\":{{\"type\":1,\"data\":{key}}},\"value\":{}}}\n",
        value.unwrap_or_else(|| "null".to_owned())
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn properties_select_printed_fields() {
        let parts = |line: &str| {
            let words = super::super::tokenizer::split(line).expect("the line can be tokenized");
            let mut options = Options::read(&words, &super::super::consume::TOOL_OPTIONS)
                .expect("the options are valid");
            match Formatter::read(&mut options).expect("the properties are valid") {
                Formatter::Default(format) => format.parts,
                other => panic!("expected the default formatter, got {other:?}"),
            }
        };
        assert_eq!(parts(""), [PrintedPart::Value]);
        let line =
            "--property print.value=false --property print.key=true --property print.offset=TRUE";
        assert_eq!(parts(line), [PrintedPart::Offset, PrintedPart::Key]);
        assert_eq!(
            parts("--property print.headers=true"),
            [PrintedPart::Headers, PrintedPart::Value]
        );
    }
}
