//! `offsets`: resets and deletes a consumer group's committed offsets. This module also implements
//! `--reset-offsets` and `--delete-offsets` for `kafka-consumer-groups.sh`.

use std::time::UNIX_EPOCH;

use toml::value::{Datetime, Offset as ZoneOffset, Time};
use tribunal_core::config::iso_duration;
use tribunal_core::error::ErrorCode;
use tribunal_core::ids::{Offset, PartitionIndex};
use tribunal_core::internal::AdminCall;
use tribunal_core::live::Live;
use tribunal_core::sorted::{SortedMap, SortedSet};
use tribunal_core::time::{Duration, Timestamp};

use super::admin;
use super::commands::{LineAction, usage_error};
use super::error::CommandError;
use super::options::{AllowedOptions, Options, split_list};

pub(super) const OPTIONS: AllowedOptions = AllowedOptions {
    valued: "topic to-offset shift-by to-datetime by-duration",
    flags: "to-earliest to-latest to-current dry-run execute",
    ..AllowedOptions::NONE
};

pub(super) fn read(options: &mut Options) -> Result<LineAction, CommandError> {
    let (action, group, topic) = match options.words()[..] {
        [action, group] => (action, group.to_owned(), options.required("topic")?),
        [action, group, topic] => (action, group.to_owned(), topic),
        _ => return Err(usage_error("offsets")),
    };
    let topics = vec![TopicPartitions::read(topic)?];
    match action {
        "reset" => {
            let mode = if options.has("dry-run") { ResetMode::DryRun } else { ResetMode::Execute };
            let reset = Reset { group, topics, to: ResetTarget::read(options)?, mode };
            LineAction::run(move |cluster| self::reset(&mut cluster.live, &reset))
        }
        "delete" => {
            options.accept_only("offsets delete", &["topic", "execute"])?;
            LineAction::run(move |cluster| delete(&mut cluster.live, &group, &topics))
        }
        _ => Err(usage_error("offsets")),
    }
}

/// A whole topic (`orders`) or some of its partitions (`orders:0,2`).
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct TopicPartitions {
    topic: String,
    /// The selected partitions. An empty list selects all partitions.
    partitions: Vec<u32>,
}

impl TopicPartitions {
    pub(super) fn read(text: &str) -> Result<Self, CommandError> {
        let (topic, list) = text.split_once(':').unwrap_or((text, ""));
        let number = |part: &str| {
            part.parse()
                .map_err(|_| CommandError::invalid(format!("`{part}` is not a partition number")))
        };
        let partitions = split_list(list).into_iter().map(number).collect::<Result<_, _>>()?;
        Ok(Self { topic: topic.to_owned(), partitions })
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Reset {
    group: String,
    /// The topics to reset. An empty list selects every topic for which the group has a committed
    /// offset.
    topics: Vec<TopicPartitions>,
    to: ResetTarget,
    mode: ResetMode,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ResetMode {
    Execute,
    DryRun,
    /// Neither `--execute` nor `--dry-run` was given, so the tool performs a dry run and prints a
    /// warning.
    Unspecified,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum ResetTarget {
    Earliest,
    Latest,
    Current,
    Offset(i64),
    Shift(i64),
    /// The first record at or after this timestamp.
    Time(Timestamp),
    /// The first record whose age is at most this duration.
    Before(Duration),
}

impl ResetTarget {
    fn read(options: &Options) -> Result<Self, CommandError> {
        let given = [
            options.has("to-earliest").then_some(Self::Earliest),
            options.has("to-latest").then_some(Self::Latest),
            options.has("to-current").then_some(Self::Current),
            options.number("to-offset")?.map(Self::Offset),
            options.number("shift-by")?.map(Self::Shift),
            options.get("to-datetime").map(datetime).transpose()?.map(Self::Time),
            options.get("by-duration").map(duration).transpose()?.map(Self::Before),
        ];
        let given: Vec<Self> = given.into_iter().flatten().collect();
        let [target] = <[Self; 1]>::try_from(given).map_err(|_| {
            CommandError::invalid(
                "specify exactly one of --to-earliest, --to-latest, --to-current, --to-offset N, \
                 --shift-by N, --to-datetime TIME or --by-duration PT1H",
            )
        })?;
        Ok(target)
    }
}

impl Reset {
    /// Reads the options of `kafka-consumer-groups.sh --reset-offsets`.
    pub(super) fn parse_tool(options: &Options, group: String) -> Result<Self, CommandError> {
        let mode = match (options.has("execute"), options.has("dry-run")) {
            (true, true) => {
                return Err(CommandError::invalid(
                    "--reset-offsets accepts only one of --dry-run and --execute",
                ));
            }
            (true, false) => ResetMode::Execute,
            (false, true) => ResetMode::DryRun,
            (false, false) => ResetMode::Unspecified,
        };
        let mut topics =
            options.all("topic").map(TopicPartitions::read).collect::<Result<Vec<_>, _>>()?;
        if options.has("all-topics") {
            topics.clear();
        } else if topics.is_empty() {
            return Err(CommandError::invalid(
                "One of the reset scopes should be defined: --all-topics, --topic.",
            ));
        }
        options.get("to-datetime").map_or(Ok(()), check_tool_datetime)?;
        Ok(Self { group, topics, to: ResetTarget::read(options)?, mode })
    }
}

/// Parses a timestamp such as `2026-01-01T00:00:01.500`. The timestamp may end with `Z` or with an
/// offset such as `+02:00`, and it defaults to UTC. The time of day, the seconds and the fractional
/// seconds are optional.
fn datetime(text: &str) -> Result<Timestamp, CommandError> {
    let error_message = || {
        CommandError::invalid(format!(
            "invalid timestamp `{text}`: expected a value such as 2026-01-01T00:00:01.500 (UTC)"
        ))
    };
    let read = text.parse::<Datetime>().map_err(|_| error_message())?;
    let date = read.date.ok_or_else(error_message)?;
    let time = read.time.unwrap_or(Time { hour: 0, minute: 0, second: None, nanosecond: None });
    let time = Time { second: Some(time.second.unwrap_or(0)), ..time };
    let in_utc =
        Datetime { date: Some(date), time: Some(time), offset: Some(ZoneOffset::Z) }.to_string();
    let since_1970 = humantime::parse_rfc3339(&in_utc)
        .ok()
        .and_then(|at| at.duration_since(UNIX_EPOCH).ok())
        .ok_or_else(error_message)?;
    let offset_minutes = match read.offset {
        Some(ZoneOffset::Custom { minutes }) => i64::from(minutes),
        Some(ZoneOffset::Z) | None => 0,
    };
    let ms = i64::try_from(since_1970.as_millis()).map_err(|_| error_message())?;
    Ok(Timestamp(ms - offset_minutes * 60_000))
}

/// Rejects a timestamp without milliseconds, as Kafka's tool does.
fn check_tool_datetime(text: &str) -> Result<(), CommandError> {
    let Some((_, time)) = text.split_once('T') else {
        let error_message =
            "Error parsing timestamp. It does not contain a 'T' according to ISO8601 format";
        return Err(CommandError::invalid(format!("{error_message}: `{text}`")));
    };
    if time.contains('.') {
        return Ok(());
    }
    let zone = if time.contains(['+', '-', 'Z']) { "" } else { "Z" };
    Err(CommandError::invalid(format!(
        "Unparseable date: \"{text}{zone}\" (include milliseconds, as in 2026-01-01T00:00:01.500)"
    )))
}

fn duration(text: &str) -> Result<Duration, CommandError> {
    iso_duration(text).ok_or_else(|| {
        CommandError::invalid(format!(
            "invalid or out-of-range duration `{text}`: expected an ISO 8601 duration such as \
             P1DT2H or PT0.5S"
        ))
    })
}

/// An offset to commit.
struct NewOffset {
    topic: String,
    partition: PartitionIndex,
    offset: Offset,
}

/// Resets a group's offsets, or only prints the new offsets in a dry run.
pub(super) fn reset(live: &mut Live, reset: &Reset) -> Result<String, CommandError> {
    let group = &reset.group;
    admin::check_group_id(group)?;
    let mut topics = reset.topics.clone();
    if topics.is_empty() {
        let committed: SortedSet<String> =
            admin::committed(live, group)?.into_keys().map(|(topic, _)| topic).collect();
        topics = committed
            .into_iter()
            .map(|topic| TopicPartitions { topic, partitions: Vec::new() })
            .collect();
    }
    // Compute all offsets before committing any, so that an error changes nothing.
    let mut text = String::new();
    let mut new = Vec::new();
    for topic in &topics {
        new.extend(new_offsets(live, reset, topic, &mut text)?);
    }
    if reset.mode == ResetMode::Execute {
        // The coordinator rejects this request while the group has members, because they would
        // continue from their own positions and overwrite the new offsets.
        for NewOffset { topic, partition, offset } in &new {
            let partition = &format!("{topic}-{}", partition.0);
            let call = AdminCall::ResetOffset { group, partition, to: *offset };
            admin::request(live, call, group, ErrorCode::InvalidRequest)?;
        }
    }
    if reset.mode == ResetMode::Unspecified {
        text += "WARN: No action will be performed as the --execute option is missing.\n";
    }
    text += &format!("{:<15} {:<15} {:<10} NEW-OFFSET\n", "GROUP", "TOPIC", "PARTITION");
    for NewOffset { topic, partition, offset } in new {
        text += &format!("{group:<15} {topic:<15} {:<10} {offset}\n", partition.0);
    }
    Ok(text)
}

/// Computes the new offsets for a topic. As in Kafka, an offset outside the log is clamped to the
/// log's start or end, with a warning.
fn new_offsets(
    live: &mut Live,
    reset: &Reset,
    topic: &TopicPartitions,
    warnings: &mut String,
) -> Result<Vec<NewOffset>, CommandError> {
    let (Reset { group, to, .. }, TopicPartitions { topic, partitions }) = (reset, topic);
    let mut bounds = admin::bounds(live, topic)?;
    if let Some(missing) =
        partitions.iter().find(|number| !bounds.partitions.contains_key(&PartitionIndex(**number)))
    {
        return Err(CommandError::from_code(
            ErrorCode::UnknownTopicOrPartition,
            &format!("{topic}-{missing}"),
        ));
    }
    bounds
        .partitions
        .retain(|partition, _| partitions.is_empty() || partitions.contains(&partition.0));
    let committed = admin::committed(live, group)?;
    let now = live.wall_time();
    let at_time = match to {
        ResetTarget::Time(at) => admin::offsets_for_time(live, topic, *at)?,
        ResetTarget::Before(duration) => {
            admin::offsets_for_time(live, topic, now.minus(*duration))?
        }
        _ => SortedMap::new(),
    };
    // Use signed offsets, because a shift can produce a negative value.
    let signed = |offset: Offset| i64::try_from(offset.0).unwrap_or(i64::MAX);
    let mut new = Vec::new();
    for (partition, log) in &bounds.partitions {
        let partition_name = format!("{topic}-{}", partition.0);
        let current = committed.get(&(topic.clone(), *partition)).map(|stored| stored.offset);
        let target = match to {
            ResetTarget::Earliest => signed(log.start),
            ResetTarget::Latest => signed(log.end),
            // If the group has no committed offset, Kafka's tool uses the end of the log.
            ResetTarget::Current => signed(current.unwrap_or(log.end)),
            ResetTarget::Offset(offset) => *offset,
            // If no record is at or after the timestamp, Kafka's tool uses the end of the log.
            ResetTarget::Time(_) | ResetTarget::Before(_) => {
                signed(at_time.get(partition).copied().unwrap_or(log.end))
            }
            ResetTarget::Shift(by) => match current {
                Some(current) => signed(current).saturating_add(*by),
                None => {
                    return Err(CommandError::invalid(format!(
                        "cannot shift the offset: {group} has no committed offset for \
                         {partition_name}"
                    )));
                }
            },
        };
        let (offset, side) = if target > signed(log.end) {
            (log.end, Some("higher than the latest"))
        } else if target < signed(log.start) {
            (log.start, Some("lower than the earliest"))
        } else {
            (Offset(u64::try_from(target).unwrap_or(0)), None)
        };
        if let Some(side) = side {
            *warnings += &format!(
                "WARN offset {target} is {side} offset of {partition_name}; using {offset} \
                 instead\n"
            );
        }
        new.push(NewOffset { topic: topic.clone(), partition: *partition, offset });
    }
    Ok(new)
}

/// Deletes a group's offsets for the given topics, and prints the result for each partition.
pub(super) fn delete(
    live: &mut Live,
    group: &str,
    topics: &[TopicPartitions],
) -> Result<String, CommandError> {
    admin::check_group_id(group)?;
    let mut table = format!("{:<15} {:<10} STATUS\n", "TOPIC", "PARTITION");
    let mut last_error = None;
    for TopicPartitions { topic, partitions } in topics {
        admin::check_topic_name(topic)?;
        let partitions = if partitions.is_empty() {
            admin::topic(live, topic)
                .map(|topic| topic.partitions.iter().map(|it| it.partition.0).collect())
        } else {
            Ok(partitions.clone())
        };
        let partitions = match partitions {
            Ok(partitions) => partitions,
            Err(error) => {
                table += &format!("{topic:<15} {:<10} Error: {}\n", "-", error.message());
                last_error = Some(error);
                continue;
            }
        };
        for partition in partitions {
            let partition_name = format!("{topic}-{partition}");
            let deleted = admin::request(
                live,
                AdminCall::DeleteOffset { group, partition: &partition_name },
                &partition_name,
                ErrorCode::InvalidRequest,
            );
            let status = match deleted {
                Ok(_) => "Successful".to_owned(),
                // This error applies to the whole group, so no other partition can succeed.
                Err(error) if error.is(ErrorCode::GroupIdNotFound) => {
                    return Err(CommandError::from_code(ErrorCode::GroupIdNotFound, group));
                }
                Err(error) => format!("Error: {}", last_error.insert(error).message()),
            };
            table += &format!("{topic:<15} {partition:<10} {status}\n");
        }
    }
    match last_error {
        None => {
            Ok(format!("Request succeeded for deleting offsets from group {group}.\n\n{table}"))
        }
        Some(error) => Err(error.with_output(&table)),
    }
}
