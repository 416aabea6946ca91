//! `kafka-get-offsets.sh`, which prints the start and end offsets of logs, and
//! `kafka-delete-records.sh`, which deletes the records before an offset.

use std::path::{Path, PathBuf};

use serde_json::Value;
use tribunal_core::error::ErrorCode;
use tribunal_core::event::is_internal;
use tribunal_core::ids::{Offset, PartitionIndex};
use tribunal_core::internal::AdminCall;
use tribunal_core::live::Live;
use tribunal_core::protocol::{MetadataTopic, Response};
use tribunal_core::sorted::SortedMap;
use tribunal_core::time::Timestamp;

use super::admin;
use super::commands::LineAction;
use super::error::CommandError;
use super::options::{AllowedOptions, Options, split_list};
use super::topics::TopicFilter;

pub(super) const TOOL_OPTIONS: AllowedOptions = AllowedOptions {
    valued: "topic partitions topic-partitions time command-config",
    flags: "exclude-internal-topics",
    ..AllowedOptions::NONE
};

pub(super) fn parse_tool(options: &mut Options) -> Result<LineAction, CommandError> {
    let (spec, filters) =
        (OffsetQuery::read(options.get("time"))?, PartitionFilter::read(options)?);
    let hide_internal = options.has("exclude-internal-topics");
    LineAction::run(move |cluster| offsets(&mut cluster.live, &filters, spec, hide_internal))
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum OffsetQuery {
    Earliest,
    Latest,
    /// The first record at or after this timestamp.
    Time(Timestamp),
}

impl OffsetQuery {
    fn read(time: Option<&str>) -> Result<Self, CommandError> {
        match time {
            None | Some("-1" | "latest") => Ok(Self::Latest),
            // Without tiered storage, the earliest local offset is also the earliest offset
            // overall.
            Some("-2" | "earliest" | "-4" | "earliest-local") => Ok(Self::Earliest),
            Some(time @ ("-3" | "max-timestamp" | "-5" | "latest-tiered")) => {
                Err(CommandError::invalid(format!(
                    "Kafka's option --time {time} is not supported by the simulator"
                )))
            }
            Some(time) => time
                .parse()
                .ok()
                .filter(|ms| *ms >= 0)
                .map(|ms| Self::Time(Timestamp(ms)))
                .ok_or_else(|| {
                    let error_message = format!(
                        "Malformed time argument {time}. Please use -1 or latest / -2 or \
                         earliest, or ms since 1970"
                    );
                    CommandError::invalid(error_message)
                }),
        }
    }
}

/// Selects a range of partitions in the matching topics, or in all topics.
struct PartitionFilter {
    topics: Option<TopicFilter>,
    partitions: PartitionRange,
}

/// A range of partition numbers with an exclusive `end`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct PartitionRange {
    start: u32,
    end: u32,
}

impl PartitionRange {
    const ALL: Self = Self { start: 0, end: u32::MAX };

    fn single(partition: u32) -> Self {
        Self { start: partition, end: partition.saturating_add(1) }
    }

    /// Parses `3`, `0-2`, `2-` or `-2`. As in Kafka, the end of a range is exclusive.
    fn read(text: &str) -> Result<Self, CommandError> {
        let error_message = || {
            CommandError::invalid(format!(
                "`{text}` is not a partition number or a partition range such as 0-2"
            ))
        };
        let number = |text: &str, default: u32| {
            if text.is_empty() { Ok(default) } else { text.parse().map_err(|_| error_message()) }
        };
        match text.split_once('-') {
            Some((start, end)) => {
                Ok(Self { start: number(start, 0)?, end: number(end, u32::MAX)? })
            }
            None => text.parse().map(Self::single).map_err(|_| error_message()),
        }
    }
}

impl PartitionFilter {
    fn matches(&self, topic: &str, partition: PartitionIndex) -> bool {
        let PartitionRange { start, end } = self.partitions;
        (start..end).contains(&partition.0)
            && self.topics.as_ref().is_none_or(|topics| topics.matches(topic))
    }

    fn read(options: &Options) -> Result<Vec<Self>, CommandError> {
        let topics = options.get("topic").map(TopicFilter::pattern).transpose()?;
        match (&topics, options.get("partitions"), options.get("topic-partitions")) {
            (None, None, Some(list)) => {
                let filter = |text: &str| {
                    let (topic, partitions) = match text.rsplit_once(':') {
                        Some((topic, partitions)) => (topic, PartitionRange::read(partitions)?),
                        None => (text, PartitionRange::ALL),
                    };
                    let topics =
                        if topic.is_empty() { None } else { Some(TopicFilter::pattern(topic)?) };
                    Ok(Self { topics, partitions })
                };
                split_list(list).into_iter().map(filter).collect()
            }
            (_, _, Some(_)) => Err(CommandError::invalid(
                "--topic-partitions cannot be used with --topic or --partitions",
            )),
            (_, Some(list), None) => {
                let error_message = "--partitions expects a comma separated list of numeric \
                                     partition ids, but received";
                let number = |text: &str| {
                    text.parse()
                        .map_err(|_| CommandError::invalid(format!("{error_message}: {list}")))
                };
                let numbers =
                    split_list(list).into_iter().map(number).collect::<Result<Vec<_>, _>>()?;
                Ok(numbers
                    .into_iter()
                    .map(|range| Self {
                        topics: topics.clone(),
                        partitions: PartitionRange::single(range),
                    })
                    .collect())
            }
            (_, None, None) => Ok(vec![Self { topics, partitions: PartitionRange::ALL }]),
        }
    }
}

/// Prints `topic:partition:offset` for each selected partition. A timestamp lookup omits partitions
/// that have no record at or after the timestamp.
fn offsets(
    live: &mut Live,
    filters: &[PartitionFilter],
    spec: OffsetQuery,
    hide_internal: bool,
) -> Result<String, CommandError> {
    let mut text = String::new();
    let mut has_match = false;
    for MetadataTopic { name: topic, partitions, .. } in admin::topics(live)? {
        let is_selected = |partition: PartitionIndex| {
            filters.iter().any(|filter| filter.matches(&topic, partition))
        };
        if (hide_internal && is_internal(&topic))
            || !partitions.iter().any(|it| is_selected(it.partition))
        {
            continue;
        }
        has_match = true;
        let offsets = topic_offsets(live, &topic, spec)?
            .into_iter()
            .filter(|(partition, _)| is_selected(*partition));
        text.extend(
            offsets.map(|(partition, offset)| format!("{topic}:{}:{offset}\n", partition.0)),
        );
    }
    if has_match {
        Ok(text)
    } else {
        Err(CommandError::invalid(
            "Could not match any topic-partitions with the specified filters",
        ))
    }
}

fn topic_offsets(
    live: &mut Live,
    topic: &str,
    spec: OffsetQuery,
) -> Result<SortedMap<PartitionIndex, Offset>, CommandError> {
    if let OffsetQuery::Time(at) = spec {
        return admin::offsets_for_time(live, topic, at);
    }
    let partitions = admin::bounds(live, topic)?.partitions.into_iter();
    Ok(partitions
        .map(|(partition, log)| {
            (partition, if spec == OffsetQuery::Earliest { log.start } else { log.end })
        })
        .collect())
}

pub(super) const DELETE_OPTIONS: AllowedOptions =
    AllowedOptions { valued: "offset-json-file command-config", ..AllowedOptions::NONE };

pub(super) fn read_delete_tool(options: &mut Options) -> Result<LineAction, CommandError> {
    let file = PathBuf::from(options.required("offset-json-file")?);
    LineAction::run(move |cluster| delete_records(&mut cluster.live, &file))
}

/// The records to delete from one partition.
struct DeletionItem {
    topic: String,
    partition: u64,
    /// The offset before which records are deleted, or `None` to delete all records.
    before: Option<u64>,
}

/// Deletes records. A failure for one partition does not affect the other partitions.
fn delete_records(live: &mut Live, file: &Path) -> Result<String, CommandError> {
    let mut text =
        "Executing records delete operation\nRecords delete operation completed:\n".to_owned();
    let mut has_failed = false;
    for DeletionItem { topic, partition, before } in read_deletions(file)? {
        admin::check_topic_name(&topic)?;
        let partition_name = format!("{topic}-{partition}");
        let call =
            AdminCall::DeleteRecords { partition: &partition_name, before: before.map(Offset) };
        text += &match admin::request(
            live,
            call,
            &partition_name,
            ErrorCode::UnknownTopicOrPartition,
        ) {
            Ok(responses) => format!(
                "partition: {partition_name}\tlow_watermark: {}\n",
                low_watermark(&responses)
            ),
            Err(error) => {
                has_failed = true;
                format!("partition: {partition_name}\terror: {}\n", error.summary())
            }
        };
    }
    if has_failed { Err(CommandError::partial(text)) } else { Ok(text) }
}

fn low_watermark(responses: &[Response]) -> String {
    let deleted = responses.iter().rev().find_map(|response| match response {
        Response::DeleteRecords(deleted) => {
            deleted.partitions.first().and_then(|(_, low)| low.ok())
        }
        _ => None,
    });
    deleted.map_or_else(|| "-".to_owned(), |low| low.to_string())
}

/// The maximum size of the file for `kafka-delete-records.sh`, in bytes.
const DELETIONS_BYTES_MAX: u64 = 16 << 20;

/// Reads a JSON file such as
/// `{"partitions": [{"topic": "orders", "partition": 0, "offset": 3}], "version": 1}`. The offset
/// -1 means the end of the log.
fn read_deletions(file: &Path) -> Result<Vec<DeletionItem>, CommandError> {
    let name = file.display();
    let text = std::fs::File::open(file)
        .and_then(|file| tribunal_files::read_text(file, DELETIONS_BYTES_MAX));
    let text =
        text.map_err(|error| CommandError::invalid(format!("cannot read {name}: {error}")))?;
    let json: Value = serde_json::from_str(&text)
        .map_err(|error| CommandError::invalid(format!("{name} is not valid JSON: {error}")))?;
    let partitions = json.get("partitions").and_then(Value::as_array);
    let partitions = partitions.ok_or_else(|| {
        CommandError::invalid(format!("{name} does not contain a `partitions` array"))
    })?;
    let deletion = |item: &Value| {
        let topic = item.get("topic").and_then(Value::as_str)?.to_owned();
        let partition = item.get("partition").and_then(Value::as_u64)?;
        let offset = item.get("offset").and_then(Value::as_i64).filter(|offset| *offset >= -1)?;
        Some(DeletionItem { topic, partition, before: u64::try_from(offset).ok() })
    };
    let error_message = |item: &Value| {
        CommandError::invalid(format!(
            "{name}: {item} must have a topic, a partition and an offset (-1 means the end of the \
             log)"
        ))
    };
    partitions.iter().map(|item| deletion(item).ok_or_else(|| error_message(item))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_partition_filters() {
        let filters = |line: &str| {
            let words = super::super::tokenizer::split(line)?;
            PartitionFilter::read(&Options::read(&words, &TOOL_OPTIONS)?)
        };
        let read = |line: &str| {
            let text = |filter: PartitionFilter| {
                let PartitionRange { start, end } = filter.partitions;
                let end = if end == u32::MAX { String::new() } else { end.to_string() };
                format!(
                    "{}:{start}-{end}",
                    filter.topics.map(|topics| topics.text).unwrap_or_default()
                )
            };
            filters(line).expect("the filters are valid").into_iter().map(text).collect::<Vec<_>>()
        };
        assert_eq!(read("--topic t"), ["t:0-"]);
        assert_eq!(read(""), [":0-"]);
        assert_eq!(read("--topic t --partitions 0,3"), ["t:0-1", "t:3-4"]);
        assert_eq!(
            read("--topic-partitions t:1,u,v:0-2,w:2-,:0"),
            ["t:1-2", "u:0-", "v:0-2", "w:2-", ":0-1"]
        );
        for invalid in [
            "--topic t --topic-partitions t:1",
            "--topic-partitions t:x",
            "--topic t --partitions one",
        ] {
            assert!(filters(invalid).is_err(), "{invalid}");
        }
        assert_eq!(
            OffsetQuery::read(Some("-2")).expect("the time is valid"),
            OffsetQuery::Earliest
        );
        assert!(OffsetQuery::read(Some("soon")).is_err());
    }
}
