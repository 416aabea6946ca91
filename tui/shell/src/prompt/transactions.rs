//! `transactions` and `kafka-transactions.sh`: lists, describes and ends transactions, and finds
//! hanging transactions.
//!
//! Kafka differs: Kafka's tool waits a minute for a topic that does not exist and then reports a
//! timeout.

use tribunal_core::error::ErrorCode;
use tribunal_core::event::keys::one_line;
use tribunal_core::event::{TransactionCall, TransactionFacts, TransactionState};
use tribunal_core::ids::{
    BrokerId, Offset, PartitionIndex, ProducerEpoch, ProducerId, ProducerIdentity, TopicPartition,
};
use tribunal_core::live::{Live, TransactionCallOutcome};
use tribunal_core::pattern::Pattern;
use tribunal_core::protocol::{DescribedProducer, MetadataTopic};
use tribunal_core::sorted::SortedMap;
use tribunal_core::time::Timestamp;

use super::admin;
use super::cluster::{OpenProducer, PromptCluster};
use super::commands::{LineAction, usage_error};
use super::error::CommandError;
use super::options::{AllowedOptions, Options};

pub(super) fn read(options: &mut Options) -> Result<LineAction, CommandError> {
    match options.words()[..] {
        ["list"] => {
            LineAction::run(|cluster| list(&mut cluster.live, &TransactionFilter::default()))
        }
        ["describe", id] => {
            let id = id.to_owned();
            LineAction::run(move |cluster| describe(&mut cluster.live, &id))
        }
        ["commit", id] => end(id, TransactionCall::Commit),
        ["abort", id] => end(id, TransactionCall::Abort),
        _ => Err(usage_error("transactions")),
    }
}

/// Returns the action that commits or aborts a transaction. `id` is the transactional ID of one of
/// this session's producers.
fn end(id: &str, call: TransactionCall) -> Result<LineAction, CommandError> {
    let id = id.to_owned();
    LineAction::run(move |cluster| {
        let Some(producer) = cluster.transactional.get(&id).cloned() else {
            let error_message =
                format!("no producer in this session has the transactional ID {id}");
            return Err(CommandError::new(ErrorCode::TransactionalIdNotFound, error_message));
        };
        transact(cluster, &id, &producer, call)?;
        Ok(format!(
            "{id} {}\n",
            if call == TransactionCall::Commit { "committed" } else { "aborted" }
        ))
    })
}

/// Returns the configuration for a producer with the transactional ID `id`.
pub(super) fn producer_config(id: &str) -> Vec<(String, String)> {
    vec![("transactional.id".to_owned(), id.to_owned())]
}

/// Ensures that the producer with the transactional ID `id` has an open transaction in which it can
/// send records to `topic`.
pub(super) fn begin(
    cluster: &mut PromptCluster,
    id: &str,
    topic: &str,
) -> Result<(), CommandError> {
    admin::check_transactional_id(id)?;
    let existing = cluster.transactional.get(id).cloned();
    if let Some(existing) = existing.as_ref().filter(|existing| existing.topic != topic) {
        let error_message =
            format!("the producer with transactional ID {id} already sends to {}", existing.topic);
        return Err(CommandError::invalid(format!(
            "{error_message}, and a producer in the shell can use only one topic"
        )));
    }
    let mut producer = existing.unwrap_or_else(|| OpenProducer {
        topic: topic.to_owned(),
        is_ready: false,
        is_open: false,
    });
    if !producer.is_ready {
        transact(cluster, id, &producer, TransactionCall::Init)?;
        producer.is_ready = true;
    }
    if producer.is_open { Ok(()) } else { transact(cluster, id, &producer, TransactionCall::Begin) }
}

fn transact(
    cluster: &mut PromptCluster,
    id: &str,
    producer: &OpenProducer,
    call: TransactionCall,
) -> Result<(), CommandError> {
    let result = cluster.live.transact(&producer.topic, &producer_config(id), call);
    let result = result
        .map_err(|error| CommandError::from_scenario_error(ErrorCode::InvalidRequest, &error))?;
    let is_ended = matches!(call, TransactionCall::Commit | TransactionCall::Abort);
    let mut now = producer.clone();
    now.is_ready |= call == TransactionCall::Init && result == TransactionCallOutcome::Done;
    // A failed commit leaves the transaction open, so the application has to abort it.
    now.is_open = if result == TransactionCallOutcome::Done {
        !is_ended && call != TransactionCall::Init
    } else {
        producer.is_open
    };
    cluster.transactional.insert(id.to_owned(), now);
    match result {
        TransactionCallOutcome::Done => Ok(()),
        TransactionCallOutcome::Failed(code) => {
            Err(CommandError::new(code, format!("{} failed for {id}", call.text())))
        }
        TransactionCallOutcome::Refused(state) => {
            let error_message = format!(
                "cannot call {} now: the producer with transactional ID {id} {}",
                call.text(),
                state.text()
            );
            Err(CommandError::new(ErrorCode::InvalidTxnState, error_message))
        }
    }
}

pub(super) const TOOL_OPTIONS: AllowedOptions = AllowedOptions {
    valued: "\
        transactional-id transactionalId topic partition broker-id max-transaction-timeout \
             start-offset producer-id producer-epoch coordinator-epoch duration-filter \
             transactional-id-pattern command-config",
    ..AllowedOptions::NONE
};

/// The tool's subcommands and their options. The options before `|` are required.
const TOOL_COMMANDS: [(&str, &str); 6] = [
    ("list", "| duration-filter transactional-id-pattern"),
    ("describe", "transactional-id |"),
    ("describe-producers", "topic partition | broker-id"),
    ("abort", "topic partition | start-offset producer-id producer-epoch coordinator-epoch"),
    ("find-hanging", "| broker-id max-transaction-timeout topic partition"),
    ("forceTerminateTransaction", "transactionalId |"),
];

pub(super) fn parse_tool(options: &mut Options) -> Result<LineAction, CommandError> {
    let [command] = options.words()[..] else {
        return Err(CommandError::invalid(match options.words.get(1) {
            None => "too few arguments: specify a command, such as list or describe".to_owned(),
            Some(word) => format!("unrecognized arguments: '{word}'"),
        }));
    };
    let Some((command, accepted)) =
        TOOL_COMMANDS.iter().copied().find(|(name, _)| *name == command)
    else {
        let names = TOOL_COMMANDS.map(|(name, _)| format!("'{name}'")).join(", ");
        return Err(CommandError::invalid(format!(
            "invalid choice: '{command}' (choose from {names})"
        )));
    };
    let (required, others) = accepted.split_once('|').unwrap_or((accepted, ""));
    let is_known = |name: &str| {
        required
            .split_whitespace()
            .chain(others.split_whitespace())
            .any(|accepted| accepted == name)
    };
    let names = TOOL_OPTIONS.effective().filter(|name| *name != "command-config");
    if let Some(name) = names.filter(|name| !is_known(name)).find(|name| options.has(name)) {
        return Err(CommandError::invalid(format!("unrecognized arguments: '--{name}'")));
    }
    if let Some(name) = required.split_whitespace().find(|name| !options.has(name)) {
        return Err(CommandError::invalid(format!("argument --{name} is required")));
    }
    match command {
        "list" => {
            let filter = TransactionFilter::read(options)?;
            LineAction::run(move |cluster| list(&mut cluster.live, &filter))
        }
        "describe" => {
            let id = options.required("transactional-id")?.to_owned();
            LineAction::run(move |cluster| describe(&mut cluster.live, &id))
        }
        "describe-producers" => {
            let (partition_name, broker) =
                (TopicAndIndex::read(options)?, options.number("broker-id")?.map(BrokerId));
            LineAction::run(move |cluster| {
                describe_producers(&mut cluster.live, &partition_name, broker)
            })
        }
        "abort" => {
            let (partition_name, target) =
                (TopicAndIndex::read(options)?, AbortTarget::read(options)?);
            LineAction::run(move |cluster| abort(&mut cluster.live, &partition_name, &target))
        }
        "find-hanging" => {
            let scope = SearchScope::read(options)?;
            LineAction::run(move |cluster| find_hanging(&mut cluster.live, &scope))
        }
        _ => {
            let id = options.required("transactionalId")?.to_owned();
            LineAction::run(move |cluster| {
                admin::terminate_transaction(&mut cluster.live, &id).map(|()| String::new())
            })
        }
    }
}

/// A partition, identified by its topic name and index.
#[derive(Clone, Debug, PartialEq, Eq)]
struct TopicAndIndex {
    topic: String,
    partition: PartitionIndex,
}

impl TopicAndIndex {
    fn read(options: &Options) -> Result<Self, CommandError> {
        let partition = options.number("partition")?.unwrap_or(0);
        Ok(Self {
            topic: options.required("topic")?.to_owned(),
            partition: PartitionIndex(partition),
        })
    }
}

impl std::fmt::Display for TopicAndIndex {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}-{}", self.topic, self.partition)
    }
}

/// The filter for the transactions that `list` prints.
#[derive(Default)]
struct TransactionFilter {
    /// If set, only transactions that have been open for longer than this many milliseconds are
    /// listed.
    duration: Option<i64>,
    pattern: Option<Pattern>,
}

impl TransactionFilter {
    fn read(options: &Options) -> Result<Self, CommandError> {
        let pattern = options.get("transactional-id-pattern").filter(|pattern| !pattern.is_empty());
        let error_message = |text: &str| {
            CommandError::invalid(format!(
                "the transactional ID pattern `{text}` is not a regular expression"
            ))
        };
        let pattern = pattern
            .map(|text| Pattern::compile(text).map_err(|_| error_message(text)))
            .transpose()?;
        Ok(Self { duration: options.number("duration-filter")?.filter(|ms| *ms >= 0), pattern })
    }
}

fn list(live: &mut Live, filter: &TransactionFilter) -> Result<String, CommandError> {
    let mut table =
        AlignedTable::new(&["TransactionalId", "Coordinator", "ProducerId", "TransactionState"]);
    let now = live.wall_time();
    for id in admin::transactional_ids(live)? {
        if filter.pattern.as_ref().is_some_and(|pattern| !pattern.matches(&id)) {
            continue;
        }
        // A transactional ID can expire after it is listed and before it is described.
        let Ok((coordinator, metadata)) = admin::transaction(live, &id) else { continue };
        // Kafka measures the duration from the start of this transactional ID's last transaction,
        // even if that transaction has ended. If the ID has never been used for a transaction, the
        // start time is -1.
        if filter
            .duration
            .is_some_and(|min| now.0 - metadata.started.unwrap_or(Timestamp::NONE).0 <= min)
        {
            continue;
        }
        let (coordinator, producer) =
            (or_none(coordinator.map(|broker| broker.0)), metadata.producer.id.to_string());
        table.row([id, coordinator, producer, metadata.state.text().to_owned()]);
    }
    Ok(table.text())
}

fn describe(live: &mut Live, id: &str) -> Result<String, CommandError> {
    let (coordinator, metadata) = admin::transaction(live, id)?;
    let topics = admin::topics(live)?;
    let mut table = AlignedTable::new(&[
        "CoordinatorId",
        "TransactionalId",
        "ProducerId",
        "ProducerEpoch",
        "TransactionState",
        "TransactionTimeoutMs",
        "CurrentTransactionStartTimeMs",
        "TransactionDurationMs",
        "TopicPartitions",
    ]);
    let partitions: Vec<_> =
        metadata.partitions.iter().map(|partition| name_of(*partition, &topics)).collect();
    table.row([
        or_none(coordinator.map(|broker| broker.0)),
        id.to_owned(),
        metadata.producer.id.to_string(),
        metadata.producer.epoch.to_string(),
        metadata.state.text().to_owned(),
        (metadata.timeout.0 / 1_000).to_string(),
        or_none(metadata.started.map(|started| started.0)),
        or_none(metadata.started.map(|started| live.wall_time().0 - started.0)),
        partitions.join(","),
    ]);
    Ok(table.text())
}

fn describe_producers(
    live: &mut Live,
    partition_name: &TopicAndIndex,
    broker: Option<BrokerId>,
) -> Result<String, CommandError> {
    let active_producers =
        admin::producers(live, &partition_name.to_string(), broker).map_err(|error| {
            let replica_name =
                broker.map_or_else(|| "leader".to_owned(), |broker| format!("broker {}", broker.0));
            error.with_context(&format!(
                "Failed to describe producers for partition {partition_name} on {replica_name}"
            ))
        })?;
    let mut table = AlignedTable::new(&[
        "ProducerId",
        "ProducerEpoch",
        "LatestCoordinatorEpoch",
        "LastSequence",
        "LastTimestamp",
        "CurrentTransactionStartOffset",
    ]);
    for active_producers in active_producers {
        table.row([
            active_producers.producer.id.to_string(),
            active_producers.producer.epoch.to_string(),
            active_producers.coordinator_epoch.to_string(),
            active_producers
                .last_sequence
                .map_or_else(|| "-1".to_owned(), |sequence| sequence.0.to_string()),
            active_producers.last_timestamp.0.to_string(),
            or_none(active_producers.open_since),
        ]);
    }
    Ok(table.text())
}

/// The transaction that `abort` ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum AbortTarget {
    StartOffset(Offset),
    Producer { producer: ProducerIdentity, coordinator_epoch: i32 },
}

impl AbortTarget {
    fn read(options: &Options) -> Result<Self, CommandError> {
        if let Some(offset) = options.number("start-offset")? {
            return Ok(Self::StartOffset(Offset(offset)));
        }
        let Some(id) = options.number("producer-id")? else {
            return Err(CommandError::invalid(
                "The transaction to abort must be identified either with --start-offset (for \
                 brokers on 3.0 or above) or with --producer-id, --producer-epoch, and \
                 --coordinator-epoch (for older brokers)",
            ));
        };
        let missing =
            |name: &str| CommandError::invalid(format!("Missing required argument --{name}"));
        let epoch = options.number("producer-epoch")?.ok_or_else(|| missing("producer-epoch"))?;
        let coordinator_epoch =
            options.number("coordinator-epoch")?.ok_or_else(|| missing("coordinator-epoch"))?;
        Ok(Self::Producer {
            producer: ProducerIdentity { id: ProducerId(id), epoch: ProducerEpoch(epoch) },
            coordinator_epoch,
        })
    }
}

fn abort(
    live: &mut Live,
    partition_name: &TopicAndIndex,
    target: &AbortTarget,
) -> Result<String, CommandError> {
    let (producer, coordinator_epoch) = match *target {
        AbortTarget::Producer { producer, coordinator_epoch } => (producer, coordinator_epoch),
        AbortTarget::StartOffset(offset) => {
            let active_producers = admin::producers(live, &partition_name.to_string(), None)?;
            let Some(found) = active_producers
                .iter()
                .find(|active_producers| active_producers.open_since == Some(offset))
            else {
                let error_message = format!(
                    "Could not find any open transactions starting at offset {offset} on \
                     partition {partition_name}"
                );
                return Err(CommandError::invalid(error_message));
            };
            (found.producer, found.coordinator_epoch)
        }
    };
    // The coordinator epoch is -1 until the first transaction marker is written for the producer.
    admin::abort_transaction(live, &partition_name.to_string(), producer, coordinator_epoch.max(0))
        .map(|()| String::new())
}

/// The partitions that `find-hanging` searches.
#[derive(Clone, Debug, PartialEq, Eq)]
struct SearchScope {
    broker: Option<BrokerId>,
    topic: Option<String>,
    partition: Option<PartitionIndex>,
    /// The maximum transaction timeout in milliseconds. A transaction that stays open beyond this
    /// timeout may be hanging.
    max_timeout_ms: i64,
}

impl SearchScope {
    fn read(options: &Options) -> Result<Self, CommandError> {
        let (broker, partition) = (
            options.number("broker-id")?.map(BrokerId),
            options.number("partition")?.map(PartitionIndex),
        );
        let topic = options.get("topic").map(str::to_owned);
        if topic.is_none() && broker.is_none() {
            let error_message = "The `find-hanging` command requires either --topic or \
                                 --broker-id to limit the scope of the search";
            return Err(CommandError::invalid(error_message));
        }
        if topic.is_none() && partition.is_some() {
            return Err(CommandError::invalid(
                "The --partition argument requires --topic to be provided",
            ));
        }
        let minutes: i64 = options.number("max-transaction-timeout")?.unwrap_or(15);
        Ok(Self { broker, topic, partition, max_timeout_ms: minutes.saturating_mul(60_000) })
    }

    fn partitions(&self, topics: &[MetadataTopic]) -> Vec<(TopicAndIndex, TopicPartition)> {
        let mut found = Vec::new();
        for topic in
            topics.iter().filter(|topic| self.topic.as_ref().is_none_or(|name| *name == topic.name))
        {
            for partition_info in &topic.partitions {
                let is_on_broker =
                    self.broker.is_none_or(|broker| partition_info.replicas.contains(&broker));
                if is_on_broker
                    && self.partition.is_none_or(|partition| partition == partition_info.partition)
                {
                    let partition_name = TopicAndIndex {
                        topic: topic.name.clone(),
                        partition: partition_info.partition,
                    };
                    found.push((
                        partition_name,
                        TopicPartition::new(topic.id, partition_info.partition),
                    ));
                }
            }
        }
        found
    }
}

/// Prints the hanging transactions. A transaction is hanging if it has been open in a partition for
/// longer than the maximum timeout and is unknown to its coordinator.
fn find_hanging(live: &mut Live, scope: &SearchScope) -> Result<String, CommandError> {
    let mut table = AlignedTable::new(&[
        "Topic",
        "Partition",
        "ProducerId",
        "ProducerEpoch",
        "CoordinatorEpoch",
        "StartOffset",
        "LastTimestamp",
        "Duration(min)",
    ]);
    let topics = admin::topics(live)?;
    let mut open = Vec::new();
    for (partition_name, partition) in scope.partitions(&topics) {
        let now = live.wall_time();
        let active_producers = admin::producers(live, &partition_name.to_string(), scope.broker)?;
        let is_old = |active_producers: &DescribedProducer| {
            active_producers.open_since.is_some()
                && now.0 - active_producers.last_timestamp.0 > scope.max_timeout_ms
        };
        open.extend(
            active_producers
                .into_iter()
                .filter(is_old)
                .map(|active_producers| (partition_name.clone(), partition, active_producers)),
        );
    }
    let mut transactions = SortedMap::new();
    if !open.is_empty() {
        for id in admin::transactional_ids(live)? {
            if let Ok((_, metadata)) = admin::transaction(live, &id) {
                transactions.insert(metadata.producer.id, metadata);
            }
        }
    }
    for (partition_name, _, active_producers) in
        open.iter().filter(|(_, partition, active_producers)| {
            is_hanging(active_producers, *partition, &transactions)
        })
    {
        table.row([
            partition_name.topic.clone(),
            partition_name.partition.to_string(),
            active_producers.producer.id.to_string(),
            active_producers.producer.epoch.to_string(),
            active_producers.coordinator_epoch.to_string(),
            or_none(active_producers.open_since),
            active_producers.last_timestamp.0.to_string(),
            ((live.wall_time().0 - active_producers.last_timestamp.0) / 60_000).to_string(),
        ]);
    }
    Ok(table.text())
}

/// Returns whether a transaction that is open in a partition will never be ended by a coordinator.
/// The logic follows Kafka's `TransactionsCommand`.
fn is_hanging(
    open: &DescribedProducer,
    partition: TopicPartition,
    transactions: &SortedMap<ProducerId, TransactionFacts>,
) -> bool {
    let is_ended = |metadata: &TransactionFacts| {
        !metadata.partitions.contains(&partition) || metadata.state == TransactionState::Empty
    };
    transactions.get(&open.producer.id).is_none_or(is_ended)
}

/// Returns a partition's name, such as `orders-0`, even if its topic has been deleted.
fn name_of(partition: TopicPartition, topics: &[MetadataTopic]) -> String {
    let topic = topics.iter().find(|topic| topic.id == partition.topic);
    topic.map_or_else(
        || partition.to_string(),
        |topic| format!("{}-{}", topic.name, partition.partition),
    )
}

fn or_none(value: Option<impl ToString>) -> String {
    value.map_or_else(|| "None".to_owned(), |value| value.to_string())
}

/// A table in the format of Kafka's `ToolsUtils.prettyPrintTable`. Each column is as wide as its
/// longest value and is followed by a tab.
struct AlignedTable {
    rows: Vec<Vec<String>>,
}

impl AlignedTable {
    fn new(header: &[&str]) -> Self {
        Self { rows: vec![header.iter().map(|name| (*name).to_owned()).collect()] }
    }

    fn row<const N: usize>(&mut self, values: [String; N]) {
        self.rows.push(values.map(|value| one_line(value).into_owned()).into());
    }

    fn text(&self) -> String {
        let width = |column: usize| {
            self.rows.iter().filter_map(|row| row.get(column)).map(String::len).max().unwrap_or(0)
        };
        let line = |row: &Vec<String>| {
            let cells = row
                .iter()
                .enumerate()
                .map(|(column, value)| format!("{value:<0$}\t", width(column)));
            cells.collect::<String>() + "\n"
        };
        self.rows.iter().map(line).collect()
    }
}

#[cfg(test)]
mod tests {
    use tribunal_core::ids::{Sequence, TopicId};
    use tribunal_core::time::Duration;

    use super::*;

    #[test]
    fn detects_hanging_transactions() {
        let producer = ProducerIdentity { id: ProducerId(7), epoch: ProducerEpoch(3) };
        let [first, other] =
            [0, 1].map(|index| TopicPartition::new(TopicId(1), PartitionIndex(index)));
        let open = DescribedProducer {
            producer,
            last_sequence: Some(Sequence(0)),
            last_timestamp: Timestamp(0),
            coordinator_epoch: -1,
            open_since: Some(Offset(4)),
        };
        let transactions = |state, partitions: &[TopicPartition]| {
            let (partitions, timeout) = (partitions.to_vec(), Duration::from_secs(60));
            SortedMap::from([(
                producer.id,
                TransactionFacts { producer, state, partitions, timeout, started: None },
            )])
        };
        assert!(!is_hanging(
            &open,
            first,
            &transactions(TransactionState::Ongoing, &[first, other])
        ));
        assert!(!is_hanging(&open, first, &transactions(TransactionState::PrepareAbort, &[first])));
        assert!(is_hanging(&open, first, &transactions(TransactionState::Ongoing, &[other])));
        assert!(is_hanging(&open, first, &transactions(TransactionState::CompleteAbort, &[])));
        assert!(
            is_hanging(&open, first, &SortedMap::new()),
            "a transaction whose ID has expired is hanging"
        );
    }

    #[test]
    fn invalid_arguments_return_kafka_errors() {
        for (line, phrase) in [
            ("", "too few arguments"),
            ("frobnicate", "invalid choice: 'frobnicate'"),
            ("list more", "unrecognized arguments: 'more'"),
            ("describe", "argument --transactional-id is required"),
            ("describe --transactional-id t --topic t", "unrecognized arguments: '--topic'"),
            ("describe-producers --topic t", "argument --partition is required"),
            ("describe-producers --topic t --partition x", "Cannot parse argument 'x'"),
            ("abort --topic t --partition 0", "must be identified either with --start-offset"),
            (
                "abort --topic t --partition 0 --producer-id 1",
                "Missing required argument --producer-epoch",
            ),
            (
                "abort --topic t --partition 0 --producer-id 1 --producer-epoch 70000",
                "out of range",
            ),
            ("find-hanging --partition 0", "requires either --topic or --broker-id"),
            (
                "find-hanging --broker-id 1 --partition 0",
                "The --partition argument requires --topic",
            ),
            ("list --transactional-id-pattern (", "not a regular expression"),
        ] {
            let words = super::super::tokenizer::split(line).expect("the quotes are balanced");
            let read = Options::read(&words, &TOOL_OPTIONS)
                .and_then(|mut options| parse_tool(&mut options));
            let error = read.err().expect("the command line is invalid").to_string();
            assert!(error.contains(phrase), "{line}: {error}");
        }
    }
}
