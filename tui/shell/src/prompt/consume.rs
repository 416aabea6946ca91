//! `consume` and `kafka-console-consumer.sh`: reads a topic up to its current end.
//!
//! Kafka differs: Kafka's console consumer waits for more records until it is stopped, and it
//! creates the topic if the topic does not exist.

use tribunal_core::config::Owner;
use tribunal_core::error::ErrorCode;
use tribunal_core::event::counted;
use tribunal_core::event::{ClientFact, Event, Fact, ReadRecord};
use tribunal_core::ids::{Offset, PartitionIndex, ProcessId, TopicPartition};
use tribunal_core::live::{ConsumerOptions, Live};
use tribunal_core::sorted::SortedMap;
use tribunal_core::time::Duration;

use super::admin::{self, TopicBounds};
use super::client_config::{ClientConfig, reject_both};
use super::cluster::{PromptCluster, push_unique};
use super::commands::{LineAction, usage_error};
use super::error::CommandError;
use super::formatter::{Formatter, RecordSource};
use super::members;
use super::options::{AllowedOptions, Options};
use tribunal_core::scenario::file::{LogEnd, Position, PositionTable, Word};

/// The time limit for a consumer to reach the end of a topic. This limit exceeds the session
/// timeouts of brokers and group members, so the consumer has time to find a new leader or take
/// over a failed member's partitions.
const READ_TIMEOUT: Duration = Duration::from_secs(60);

pub(super) const OPTIONS: AllowedOptions = AllowedOptions {
    valued: "group partition offset max-messages isolation-level",
    flags: "from-beginning",
    ..AllowedOptions::NONE
};

/// The records to consume and the format in which to print them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ConsumeRequest {
    pub(super) topic: String,
    pub(super) group: Option<String>,
    pub(super) from_beginning: bool,
    pub(super) partition: Option<u32>,
    /// The starting position in `partition`: an offset, `earliest` or `latest`.
    pub(super) offset: Option<String>,
    pub(super) max_messages: Option<usize>,
    /// The time to wait for more records after reaching the end of the topic.
    pub(super) idle_timeout: Option<Duration>,
    /// The consumer's configuration.
    pub(super) config: Vec<(String, String)>,
    pub(super) formatter: Formatter,
}

pub(super) fn read(options: &mut Options) -> Result<LineAction, CommandError> {
    let [topic] = options.words()[..] else { return Err(usage_error("consume")) };
    let level = options
        .get("isolation-level")
        .map(|level| ("isolation.level".to_owned(), level.to_owned()));
    let config = level.into_iter().collect();
    let request = ConsumeRequest {
        topic: topic.to_owned(),
        group: options.get("group").map(str::to_owned),
        from_beginning: options.has("from-beginning"),
        partition: options.number("partition")?,
        offset: options.get("offset").map(str::to_owned),
        max_messages: options.number("max-messages")?,
        idle_timeout: None,
        config,
        formatter: Formatter::Location,
    };
    run(options, request)
}

pub(super) const TOOL_OPTIONS: AllowedOptions = AllowedOptions {
    valued: "\
        topic group partition offset max-messages timeout-ms isolation-level formatter \
             formatter-config consumer.config command-config key-deserializer value-deserializer",
    repeated: "property formatter-property consumer-property command-property",
    flags: "from-beginning skip-message-on-error",
    unsupported: "include enable-systest-events",
    ..AllowedOptions::NONE
};

/// The renamed options. A command can use either the old name or the new name, but not both.
const RENAMED: [[&str; 2]; 3] = [
    ["property", "formatter-property"],
    ["consumer-property", "command-property"],
    ["consumer.config", "command-config"],
];

pub(super) fn parse_tool(options: &mut Options) -> Result<LineAction, CommandError> {
    let request = tool_request(options)?;
    run(options, request)
}

/// Returns the action that runs the consumer, in the background if the line ends with `&`.
fn run(options: &Options, request: ConsumeRequest) -> Result<LineAction, CommandError> {
    if options.in_background {
        return LineAction::run(move |cluster| members::start(cluster, None, &request));
    }
    LineAction::run(move |cluster| consume(cluster, &request))
}

fn tool_request(options: &mut Options) -> Result<ConsumeRequest, CommandError> {
    reject_both(options, &RENAMED)?;
    check_combination(options)?;
    let formatter = Formatter::read(options)?;
    let mut config =
        ClientConfig::read(Owner::Consumer, options, ["consumer.config", "consumer-property"])?;
    if let Some(level) = options.get("isolation-level") {
        config.set("isolation.level", level);
    }
    let group = match (options.get("group"), config.take("group.id")) {
        (Some(group), Some(other)) if group != other => {
            let error_message =
                "The group ids provided in different places do not match. Detected group ids";
            return Err(CommandError::invalid(format!("{error_message}: '{group}', '{other}'")));
        }
        (group, other) => group.map(str::to_owned).or(other),
    };
    let from_beginning = options.has("from-beginning");
    let reset = config.take("auto.offset.reset");
    match reset.as_deref() {
        None | Some("earliest") => {}
        Some(reset) if from_beginning => {
            let error_message = format!(
                "Can't simultaneously specify --from-beginning and 'auto.offset.reset={reset}', \
                 please remove one option"
            );
            return Err(CommandError::invalid(error_message));
        }
        Some("latest") => {}
        Some(other) => config.set("auto.offset.reset", other),
    }
    let partition = options.number("partition")?;
    // -1 means no limit. With any other negative number, Kafka's tool reads no records.
    let max_messages = options.number::<i64>("max-messages")?.filter(|max| *max != -1);
    Ok(ConsumeRequest {
        topic: options.required("topic")?.to_owned(),
        group,
        // With `--partition`, Kafka's tool starts at the end of the log and ignores
        // `auto.offset.reset`.
        from_beginning: from_beginning
            || (partition.is_none() && reset.as_deref() == Some("earliest")),
        partition,
        offset: options.get("offset").map(str::to_owned),
        max_messages: max_messages.map(|max| usize::try_from(max).unwrap_or(0)),
        idle_timeout: options.number("timeout-ms")?.map(Duration::from_millis),
        config: config.validated(options)?,
        formatter,
    })
}

/// Rejects options that cannot be combined, and deserializers that are not supported.
fn check_combination(options: &Options) -> Result<(), CommandError> {
    let both = |a: &str, b: &str| options.has(a) && options.has(b);
    let is_text = |class: &str| class.rsplit('.').next() == Some("StringDeserializer");
    let error_message = if both("from-beginning", "offset") {
        "Options from-beginning and offset cannot be specified together."
    } else if !["key-deserializer", "value-deserializer"]
        .iter()
        .filter_map(|name| options.get(name))
        .all(is_text)
    {
        "only StringDeserializer is supported, because the simulator prints keys and values as text"
    } else if both("group", "partition") {
        "Options group and partition cannot be specified together."
    } else if options.has("offset") && !options.has("partition") {
        "The partition is required when offset is specified."
    } else {
        return Ok(());
    };
    Err(CommandError::invalid(error_message))
}

/// Runs a consumer until it reaches the topic's current end offsets or has read `max_messages`
/// records.
fn consume(cluster: &mut PromptCluster, request: &ConsumeRequest) -> Result<String, CommandError> {
    let topic = &request.topic;
    if let Some(group) = &request.group {
        push_unique(&mut cluster.groups, group);
        admin::check_group_id(group)?;
    }
    let live = &mut cluster.live;
    // Capture the end offsets before the consumer starts. Otherwise, the consumer would never reach
    // the end of a growing topic.
    let mut bounds = admin::bounds(live, topic)?;
    if let Some(selected) = request.partition {
        bounds.partitions.retain(|partition, _| partition.0 == selected);
        if bounds.partitions.is_empty() {
            return Err(CommandError::from_code(
                ErrorCode::UnknownTopicOrPartition,
                &format!("{topic}-{selected}"),
            ));
        }
    }
    if request
        .config
        .iter()
        .any(|(key, value)| key == "isolation.level" && value == "read_committed")
    {
        end_at_open_transactions(live, topic, &mut bounds)?;
    }
    let consumer = consumer(request, &bounds)?;
    let timestamp_type = request.formatter.timestamp_type(live, topic)?;
    let invalid = |error| CommandError::from_scenario_error(ErrorCode::InvalidRequest, &error);
    let (id, process) = live.start_consumer(&consumer).map_err(invalid)?;
    let max = request.max_messages.unwrap_or(usize::MAX);
    let mut progress = ConsumeProgress::default();
    let mut is_complete = live.run_for(READ_TIMEOUT, |event| {
        progress.observe(event, process, &bounds);
        progress.is_finished(&bounds) || progress.records.len() >= max
    });
    is_complete &= progress.error.is_none();
    let mut idle = None;
    // Kafka's console consumer keeps printing new records and exits only if no record arrives
    // within this timeout.
    while let Some(timeout) = request
        .idle_timeout
        .filter(|_| is_complete && idle.is_none() && progress.records.len() < max)
    {
        let count = progress.records.len();
        let has_more = live.run_for(timeout, |event| {
            progress.observe(event, process, &bounds);
            progress.records.len() > count
        });
        idle = (!has_more).then_some(timeout);
    }
    live.stop_consumer(&id, process, request.group.is_some()).map_err(invalid)?;
    // The last poll may have returned more records than `--max-messages` allows.
    progress.records.truncate(max);
    let mut text = String::new();
    for (partition, record) in &progress.records {
        let partition = TopicPartition::new(bounds.topic, *partition);
        let from = RecordSource { topic, partition, timestamp_type: &timestamp_type };
        text += &request.formatter.format(live, &from, record);
    }
    if !text.is_empty() && !text.ends_with('\n') {
        text.push('\n');
    }
    text += &idle
        .map(|timeout| format!("note: no more records arrived within {timeout} (--timeout-ms)\n"))
        .unwrap_or_default();
    text += &summary(request, progress.records.len(), &id);
    let has_no_reset =
        request.config.iter().any(|(key, value)| key == "auto.offset.reset" && value == "none");
    match (is_complete, progress.error) {
        (true, _) => Ok(text),
        (false, Some(ErrorCode::OffsetOutOfRange)) if has_no_reset => {
            Err(undefined_offset(topic).with_output(&text))
        }
        (false, Some(code)) => Err(CommandError::from_code(code, topic).with_output(&text)),
        (false, None) => {
            Err(CommandError::new(ErrorCode::RequestTimedOut, progress.missing(&bounds, topic))
                .with_output(&text))
        }
    }
}

/// Lowers each partition's end to its last stable offset, where the first open transaction starts.
/// A `read_committed` consumer cannot read beyond that offset.
fn end_at_open_transactions(
    live: &mut Live,
    topic: &str,
    bounds: &mut TopicBounds,
) -> Result<(), CommandError> {
    for (partition, log) in &mut bounds.partitions {
        let producers = admin::producers(live, &format!("{topic}-{partition}"), None)?;
        log.end =
            producers.iter().filter_map(|producer| producer.open_since).fold(log.end, Offset::min);
    }
    Ok(())
}

/// Builds the scenario definition of the consumer for a request.
pub(super) fn consumer(
    request: &ConsumeRequest,
    bounds: &TopicBounds,
) -> Result<ConsumerOptions, CommandError> {
    if request.from_beginning && request.offset.is_some() {
        return Err(CommandError::invalid(
            "Options from-beginning and offset cannot be specified together.",
        ));
    }
    let start = match (request.offset.as_deref(), request.from_beginning) {
        (Some("earliest"), _) | (None, true) => Position::End(Word(LogEnd::Beginning)),
        (Some("latest"), _) | (None, false) => Position::End(Word(LogEnd::End)),
        (Some(offset), _) => {
            let valid = "Valid values are 'earliest', 'latest', or a non-negative long.";
            let error_message = |_| {
                CommandError::invalid(format!(
                    "The provided offset value '{offset}' is incorrect. {valid}"
                ))
            };
            let offset: u64 = offset.parse().map_err(error_message)?;
            let offset = Some(i64::try_from(offset).unwrap_or(i64::MAX));
            if request.partition.is_none() {
                return Err(CommandError::invalid("--offset requires --partition"));
            }
            Position::At(PositionTable { offset, timestamp: None })
        }
    };
    let has_group = request.group.is_some();
    if has_group && (request.partition.is_some() || request.offset.is_some()) {
        return Err(CommandError::invalid(
            "--partition and --offset cannot be used with --group, because the group assigns the \
             partitions",
        ));
    }
    let mut config = request.config.clone();
    let reset =
        config.iter().find(|(key, _)| key == "auto.offset.reset").map(|(_, value)| value.clone());
    // Set `auto.offset.reset` as Kafka's console consumer does. The setting applies only to
    // partitions for which the group has no committed offset.
    if has_group && reset.is_none() {
        let reset = if request.from_beginning { "earliest" } else { "latest" };
        config.push(("auto.offset.reset".to_owned(), reset.to_owned()));
    }
    // A group member commits every record that it has polled, so a consumer with a record limit
    // must not poll more records than it prints. Kafka's tool instead seeks back to the first
    // record that it has not printed.
    let is_slow = has_group && request.max_messages.is_some();
    if is_slow {
        config.retain(|(key, _)| key != "max.poll.records");
        config.push(("max.poll.records".to_owned(), "1".to_owned()));
    }
    // Without a group, `auto.offset.reset` applies only if the command does not specify a starting
    // position.
    let reset =
        reset.filter(|_| !has_group && request.partition.is_none() && !request.from_beginning);
    let from = match reset.as_deref() {
        Some("none") => return Err(undefined_offset(&request.topic)),
        Some(reset) if reset.starts_with("by_duration") => None,
        _ => (!has_group).then_some(start),
    };
    let partitions = bounds.partitions.keys().map(|partition| partition.0).collect();
    Ok(ConsumerOptions {
        group: request.group.clone(),
        topic: request.topic.clone(),
        partitions,
        from,
        config,
        is_slow,
    })
}

/// Returns the error for a partition that has no committed offset when `auto.offset.reset` is
/// `none`.
fn undefined_offset(topic: &str) -> CommandError {
    let error_message = format!(
        "Undefined offset with no reset policy for partitions of {topic} (auto.offset.reset=none)"
    );
    CommandError::new(ErrorCode::OffsetOutOfRange, error_message)
}

/// A consumer's positions and the records that it has read so far.
#[derive(Debug, Default)]
struct ConsumeProgress {
    positions: SortedMap<PartitionIndex, Offset>,
    records: Vec<(PartitionIndex, ReadRecord)>,
    error: Option<ErrorCode>,
}

impl ConsumeProgress {
    fn observe(&mut self, event: &Event, consumer: ProcessId, bounds: &TopicBounds) {
        let Fact::Client(fact) = &event.fact else { return };
        if event.process != consumer {
            return;
        }
        match fact {
            ClientFact::PositionSet { partition, offset, .. }
                if partition.topic == bounds.topic =>
            {
                self.positions.insert(partition.partition, *offset);
            }
            ClientFact::PollReturned { poll } if poll.partition.topic == bounds.topic => {
                let partition = poll.partition.partition;
                self.positions.insert(partition, poll.position);
                self.records.extend(poll.records.iter().map(|record| (partition, record.clone())));
            }
            ClientFact::ReadFailed { code, .. } => self.error = Some(*code),
            _ => {}
        }
    }

    fn is_finished(&self, bounds: &TopicBounds) -> bool {
        self.error.is_some() || self.unfinished(bounds).next().is_none()
    }

    /// Returns the partitions that have not been read to the end, each with the consumer's position
    /// and the end offset.
    fn unfinished<'b>(
        &self,
        bounds: &'b TopicBounds,
    ) -> impl Iterator<Item = (PartitionIndex, Option<Offset>, Offset)> + use<'_, 'b> {
        let partitions = bounds
            .partitions
            .iter()
            .map(|(partition, log)| (*partition, self.positions.get(partition).copied(), log.end));
        partitions.filter(|(_, position, end)| position.is_none_or(|position| position < *end))
    }

    fn missing(&self, bounds: &TopicBounds, topic: &str) -> String {
        let partition = |(partition, position, end): (PartitionIndex, Option<Offset>, Offset)| {
            let position = position.map_or_else(
                || "has no position".to_owned(),
                |position| format!("is at offset {position}"),
            );
            format!(
                "{topic}-{} (the consumer {position}, and the end offset is {end})",
                partition.0
            )
        };
        let partitions: Vec<_> = self.unfinished(bounds).map(partition).collect();
        format!(
            "the consumer did not reach the end of the log within {READ_TIMEOUT}: {}",
            partitions.join(", ")
        )
    }
}

fn summary(request: &ConsumeRequest, count: usize, id: &str) -> String {
    if request.formatter != Formatter::Location {
        return format!("Processed a total of {count} messages\n");
    }
    let hint = match (count, request.from_beginning, &request.group) {
        (0, false, None) => {
            "; the consumer started at the end of the log, so use --from-beginning to read \
             existing records"
        }
        (0, false, Some(_)) => {
            "; a group without committed offsets starts at the end of the log, so use \
             --from-beginning to read existing records"
        }
        (0, true, Some(_)) => "; the consumer resumed from the group's committed offsets",
        _ => "",
    };
    let end = if request.max_messages == Some(count) {
        "reached --max-messages"
    } else {
        "reached the end"
    };
    format!("{id} read {} and {end}{hint}\n", counted(count, "record"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(line: &str) -> Result<(ConsumeRequest, usize), CommandError> {
        let words = super::super::tokenizer::split(&format!("--topic t {line}"))?;
        let mut options = Options::read(&words, &TOOL_OPTIONS)?;
        Ok((tool_request(&mut options)?, options.notes.len()))
    }

    #[test]
    fn console_consumer_properties_set_config() {
        let (read, notes) =
            request("--consumer-property fetch.min.bytes=9").expect("the options are valid");
        let config = vec![("fetch.min.bytes".to_owned(), "9".to_owned())];
        assert_eq!((read.config, notes), (config, 1), "a note says that the option is deprecated");
        let line = "--consumer-property group.id=g --consumer-property auto.offset.reset=earliest";
        let (read, notes) = request(line).expect("the options are valid");
        assert_eq!((read.group.as_deref(), read.from_beginning, notes), (Some("g"), true, 1));
        assert!(request("--property print.key").is_err());
    }
}
