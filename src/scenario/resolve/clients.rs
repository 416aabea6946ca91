//! Resolves `[[producers]]`, as well as the producers that consumer applications use to write output
//! records.

use crate::file::{
    Config, ConsumerEntry, LoadTable, OffsetsTable, ProducerCall, ProducerEntry, SendEntry,
    TimeOffsets, TransactionsTable, WritesTable,
};
use crate::problem::{At, Checked, Location, given, key};
use std::sync::Arc;

use bytes::Bytes;

use crate::file;
use crate::model::releases::MixedReleases;
use crate::model::types::{Load, ProducerSpec};
use crate::resolve::config::configure;
use crate::resolve::members::Member;
use crate::resolve::scope::NamesInScope;
use crate::resolve::units;
use tribunal_kafka::client::application::WriteSetup;
use tribunal_kafka::client::calls::TransactionPlan;
use tribunal_kafka::client::producer::ProducerSetup;
use tribunal_model::config::{Owner, ProducerConfig, Profile, Release, Variants};
use tribunal_model::context::{ConsumedOffsets, NewRecord};
use tribunal_model::event::{Acks, GroupId, TransactionCall};
use tribunal_model::ids::{Offset, PartitionIndex};
use tribunal_model::protocol::{NamedPartition, OffsetToCommit};
use tribunal_model::time::{Instant, Timestamp};

/// The shared state for resolving all clients.
pub(crate) struct ClientResolver<'r> {
    pub scope: &'r NamesInScope,
    pub profile: Profile,
    pub accepts_invalid_settings: bool,
    pub mixed_releases: &'r MixedReleases,
    pub variants: Variants,
    pub ignored_keys: &'r mut Vec<String>,
}

impl ClientResolver<'_> {
    /// Returns the default configuration values that differ between a client's Kafka release and
    /// the latest release. A client without a `kafka` key uses the release of its cluster.
    pub(crate) fn defaults(
        &self,
        owner: Owner,
        client_release: Option<Release>,
    ) -> impl Iterator<Item = (&'static str, &'static str)> + use<> {
        let profile = self.profile;
        client_release
            .or(self.scope.cluster.release)
            .into_iter()
            .flat_map(move |release| release.defaults(owner, profile))
    }

    /// Returns the behavior of a client that has the release `client_release`, or the release of
    /// its cluster.
    pub(crate) fn variants_for(&self, client_release: Option<Release>) -> Variants {
        client_release
            .map_or(self.variants, |release| self.mixed_releases.variants(release, self.variants))
    }

    pub(crate) fn producer(&mut self, member: &Member<'_, ProducerEntry>) -> Checked<ProducerSpec> {
        let (entry, scope, name) = (member.entry, self.scope, member.name.clone());
        let process = scope.process_named(&name).expect("the scope contains every client");
        let release = entry.kafka.map(|release| release.0);
        let path = format!("producer.{name}");
        let mut config =
            self.producer_config(key!(entry.config), entry.location, &path, release)?;
        // Producers that share a transactional ID would fence each other.
        if let (Some(id), Some(_)) = (&config.transactional_id, entry.count) {
            config.transactional_id = Some(Arc::new(format!("{id}-{}", member.index + 1)));
        }
        config.first_sequence = first_sequence(entry, &config)?;
        let (topic, partition) = scope.topic_or_partition(&key!(entry.topic))?;
        let sends = key!(entry.send).items().map(|send| record(send, scope, &topic, partition));
        let sends = sends.collect::<Checked<_>>()?;
        let calls = key!(entry.r#do).items().map(|call| transaction_call(call, scope));
        let calls: Vec<_> = calls.collect::<Checked<_>>()?;
        // Without a transactional ID, Kafka's producer throws an `IllegalStateException` for calls
        // to the transaction API.
        let calls_key = Some(key!(entry.r#do).location).filter(|_| !calls.is_empty());
        if config.transactional_id.is_none()
            && let Some(key) = given!(entry: transactions).next().or(calls_key)
        {
            return Err(key
                .error(format!("`{}` requires a transactional ID", key.key()))
                .help("add a key such as config = { \"transactional.id\" = \"t1\" }"));
        }
        // An application without explicit transaction calls manages its transactions automatically.
        let transactions = entry.transactions.as_ref().map(transaction_plan);
        let transactions = transactions.or_else(|| calls.is_empty().then(TransactionPlan::default));
        let transactions = transactions.filter(|_| config.transactional_id.is_some());
        let load = key!(entry.load?).map(|table| load(table, scope)).transpose()?;
        let start = scope.start_or_zero(key!(entry.start?))?;
        let (bootstrap, variants) = (scope.bootstrap.clone(), self.variants_for(release));
        let setup = ProducerSetup {
            process,
            name,
            bootstrap,
            config,
            topic,
            partition,
            transactions,
            variants,
        };
        let mut producer = ProducerSpec { setup, start, sends, calls, load };
        if entry.disabled == Some(true) {
            producer.disable(scope.end);
        }
        Ok(producer)
    }

    /// Resolves the `writes` table of a consumer's application.
    pub(crate) fn writes(
        &mut self,
        table: At<'_, WritesTable>,
        member: &Member<'_, ConsumerEntry>,
    ) -> Checked<WriteSetup> {
        let (topic, partition) = self.scope.topic_or_partition(&key!(table.topic))?;
        let path = format!("consumer.{}.processing.writes", member.name);
        let release = member.entry.kafka.map(|release| release.0);
        let mut config =
            self.producer_config(key!(table.config), table.location, &path, release)?;
        // Instances that share a transactional ID would fence each other.
        if let (Some(id), Some(_)) = (&config.transactional_id, member.entry.count)
            && !member.has_own(&key!(table.config).location.path(), "transactional.id")
        {
            config.transactional_id = Some(Arc::new(format!("{id}-{}", member.index + 1)));
        }
        Ok(WriteSetup { topic, partition, above: table.above, config })
    }

    /// Parses a producer's configuration. `path` identifies the producer in warnings.
    fn producer_config(
        &mut self,
        keys: At<'_, Config>,
        table: Location<'_>,
        path: &str,
        client_release: Option<Release>,
    ) -> Checked<ProducerConfig> {
        let mut config = ProducerConfig::of(self.profile);
        for (key, value) in self.defaults(Owner::Producer, client_release) {
            config.set(key, value).expect("a test verifies that every release default is valid");
        }
        let set = |key: &str, value: &str| config.set(key, value);
        let configured = configure(Owner::Producer, keys, set, |_, _| Ok(()))?;
        // Kafka raises a default delivery timeout that is too low, but rejects an explicitly
        // configured value that is too low (`KafkaProducer.configureDeliveryTimeout`).
        let is_set = configured.has("delivery.timeout.ms");
        config
            .resolve_delivery_timeout(is_set)
            .map_err(|error| configured.reject(table, &error))?;
        let is_lenient =
            client_release.or(self.scope.cluster.release).is_some_and(|release| release.major < 4);
        // Before Kafka 3.0, the default is acks=1, but explicitly enabling idempotence changes it
        // to acks=all.
        if is_lenient && config.enable_idempotence && !configured.has("acks") {
            config.acks = Acks::All;
        }
        // The Java client checks the requests in flight even if `acks` or `retries` then disables
        // idempotence.
        if !is_lenient && !self.accepts_invalid_settings {
            ProducerConfig { acks: Acks::All, retries: 1, ..config.clone() }
                .resolve_idempotence(configured.has("enable.idempotence"), false)
                .map_err(|error| configured.reject(table, &error))?;
        }
        config
            .resolve_idempotence(configured.has("enable.idempotence"), is_lenient)
            .map_err(|error| configured.reject(table, &error))?;
        self.ignored_keys.extend(configured.ignored_keys.iter().map(|key| format!("{path}.{key}")));
        Ok(config)
    }
}

fn transaction_call(
    entry: At<'_, ProducerCall>,
    scope: &NamesInScope,
) -> Checked<(Instant, TransactionCall, Option<Box<ConsumedOffsets>>)> {
    let at = scope.start_time(key!(entry.at))?;
    let offsets = key!(entry.offsets?).map(|table| consumed_offsets(table, scope)).transpose()?;
    if offsets.is_some() != (entry.call.0 == TransactionCall::SendOffsets) {
        let help = "`send-offsets` takes a key such as offsets = { group = \"g1\", partition = \
                    \"orders-0\", offset = 5 }";
        return Err(key!(entry.call)
            .error("`offsets` is required for `send-offsets` and is not allowed for other calls")
            .help(help));
    }
    Ok((at, entry.call.0, offsets.map(Box::new)))
}

fn consumed_offsets(table: At<'_, OffsetsTable>, scope: &NamesInScope) -> Checked<ConsumedOffsets> {
    let (topic, partition) = scope.partition(&key!(table.partition))?;
    let partitions = vec![OffsetToCommit {
        partition: NamedPartition { topic, partition },
        offset: Offset(table.offset.unsigned_abs()),
        leader_epoch: None,
        metadata: String::new(),
    }];
    let group = GroupId::new(table.group.clone());
    Ok(ConsumedOffsets { group, epoch: -1, partitions, ..ConsumedOffsets::default() })
}

fn transaction_plan(table: &TransactionsTable) -> TransactionPlan {
    let default = TransactionPlan::default();
    TransactionPlan {
        every: table.every.map_or(default.every, |every| every.0),
        records: table.records.unwrap_or(default.records),
        abort_every: table.abort_every.unwrap_or(default.abort_every),
    }
}

fn record(
    send: At<'_, SendEntry>,
    scope: &NamesInScope,
    topic: &str,
    default_partition: Option<PartitionIndex>,
) -> Checked<(Instant, NewRecord)> {
    let at = scope.start_time(key!(send.at))?;
    if let Some(number) = key!(send.partition?) {
        if default_partition.is_some() {
            return Err(number.error(
                "`partition` cannot be set, because the producer's `topic` already names a partition",
            ));
        }
        let name = format!("{topic}-{}", *number);
        scope.partition(&number.part(&name))?;
    }
    let bytes = |text: &Option<String>| text.clone().map(Bytes::from);
    let record = NewRecord {
        key: bytes(&send.value.key),
        value: bytes(&send.value.value),
        headers: send
            .headers
            .iter()
            .map(|header| (header.key.clone(), bytes(&header.value)))
            .collect(),
        partition: send.partition.map(PartitionIndex),
        timestamp: send.timestamp.map(timestamp),
    };
    Ok((at, record))
}

/// The maximum send rate, in records per million seconds. A simulated process needs 5 µs to handle
/// each input, which limits how fast it can send.
const RATE_MAX: u64 = 200_000 * 1_000_000;

fn load(table: At<'_, LoadTable>, scope: &NamesInScope) -> Checked<Load> {
    let rate = table.rate.0;
    if rate > RATE_MAX {
        let error = key!(table.rate).error("a producer can send at most 200000 records per second");
        return Err(error.help(
            "a simulated process needs 5 µs per record, so use several producers for a higher rate",
        ));
    }
    let timestamps = match table.timestamps {
        None => None,
        Some(TimeOffsets::Fixed(offset)) => Some((offset.0, offset.0)),
        Some(TimeOffsets::Range([min, max])) if min <= max => Some((min.0, max.0)),
        Some(TimeOffsets::Range(_)) => {
            let message = "the first value of `timestamps` must not be greater than the second";
            return Err(key!(table.timestamps).error(message));
        }
    };
    let load = Load {
        from: scope.start_or_zero(key!(table.from?))?,
        until: key!(table.until?).map_or(Ok(scope.end), |until| scope.end_time(until))?,
        tombstones: table.tombstones.unwrap_or(0),
        timestamps,
        rate: u32::try_from(rate / 1_000_000).unwrap_or(u32::MAX),
        rate_ppm: rate,
        keys: table.keys.unwrap_or(16),
        value_bytes: table.value_bytes.unwrap_or(0),
    };
    if load.from >= load.until {
        return Err(table.error("a load's `until` must be later than its `from`"));
    }
    // A tombstone needs a key to delete, and a compacted topic rejects records without a key.
    if load.tombstones > 0 && load.keys == 0 {
        return Err(table.error("tombstones require keys, but `keys` is 0"));
    }
    Ok(load)
}

/// A transactional producer starts at 0 in every epoch, so `first-sequence` does not apply to it.
fn first_sequence(entry: At<'_, ProducerEntry>, config: &ProducerConfig) -> Checked<u32> {
    let Some(first) = key!(entry.first_sequence?) else { return Ok(0) };
    if !config.enable_idempotence || config.transactional_id.is_some() {
        let error = first
            .error("`first-sequence` requires an idempotent producer without a transactional ID");
        return Err(error.help(
            "set enable.idempotence = true and remove transactional.id, or remove this key",
        ));
    }
    Ok(*first)
}

pub(crate) fn timestamp(stated: file::Timestamp) -> Timestamp {
    match stated {
        file::Timestamp::SinceEpoch(millis) => Timestamp(millis),
        file::Timestamp::SinceStart(shift) => units::since_start(shift.0),
    }
}
