//! Parses `[[producers]]`, as well as the producers that consumer applications use to write output
//! records.

use std::sync::Arc;

use bytes::Bytes;

use crate::changes::overlay::{GroupedSettings, OverrideSpec, TableOverlay, rate, time};
use crate::changes::settings::{KeyValue, Settings, configure};
use crate::error::ParseResult;
use crate::format::client_tables::{
    CONSUMED_OFFSETS, HEADER, LOAD, PRODUCER, SEND, TRANSACTION_COMMAND, TRANSACTIONS, WRITES,
};
use crate::format::document::{KeyItem, ValidatedTable};
use crate::format::tables::PARTITIONS_MAX;
use crate::model::releases::MixedReleases;
use crate::model::types::{Load, ProducerSpec};
use crate::parser::applications::WRITES_PREFIX;
use crate::parser::client_names::{TableMember, explicit_number, members_of};
use crate::parser::kafka_rules::accepts_invalid_settings;
use crate::parser::releases::release;
use crate::parser::scope::NamesInScope;
use crate::parser::units;
use tribunal_kafka::client::application::WriteSetup;
use tribunal_kafka::client::calls::TransactionPlan;
use tribunal_kafka::client::producer::ProducerSetup;
use tribunal_model::config::{Lookup, Owner, ProducerConfig, Profile, Release, Variants, nearest};
use tribunal_model::context::{ConsumedOffsets, NewRecord};
use tribunal_model::event::{Acks, GroupId, TransactionCall};
use tribunal_model::ids::{Offset, PartitionIndex};
use tribunal_model::protocol::{NamedPartition, OffsetToCommit};
use tribunal_model::time::{Instant, Timestamp};

const OVERRIDES: OverrideSpec = OverrideSpec {
    prefix: "producer",
    spec: &PRODUCER,
    direct_keys: &["start", "user", "kafka"],
    nested: &["load", "transactions"],
    kafka_keys: &[],
};

/// The shared state for parsing all clients.
pub(crate) struct ClientParser<'r, 'a> {
    pub root: &'r ValidatedTable<'a>,
    pub profile: Profile,
    pub release: Option<Release>,
    pub mixed_releases: &'r MixedReleases,
    pub variants: Variants,
    pub settings: &'r Settings<'a>,
    pub ignored_keys: &'r mut Vec<String>,
}

impl<'a> ClientParser<'_, 'a> {
    /// Returns the default configuration values that differ between a client's Kafka release and
    /// the latest release. A client without a `kafka` key uses the release of its cluster.
    pub(crate) fn defaults(
        &self,
        owner: Owner,
        client_release: Option<Release>,
    ) -> impl Iterator<Item = (&'static str, &'static str)> + use<> {
        let profile = self.profile;
        client_release
            .or(self.release)
            .into_iter()
            .flat_map(move |release| release.defaults(owner, profile))
    }

    /// Returns the behavior of a client that has the release `client_release`, or the release of
    /// its cluster.
    pub(crate) fn variants_for(&self, client_release: Option<Release>) -> Variants {
        client_release
            .map_or(self.variants, |release| self.mixed_releases.variants(release, self.variants))
    }

    /// Returns the settings for one of the clients that a table defines. The client's own settings
    /// come last, so that they override the settings for the entire table.
    pub(crate) fn settings_for(&self, owner: Owner, member: &TableMember<'_>) -> Vec<KeyValue<'a>> {
        let mut settings = self.settings.for_owner(owner, member.id);
        if member.table_id.is_some() {
            settings.extend(self.settings.for_owner(owner, &member.name));
        }
        settings
    }

    pub(crate) fn producers(&mut self, scope: &NamesInScope) -> ParseResult<Vec<ProducerSpec>> {
        let mut specs = Vec::new();
        for table in self.root.tables("producers", &PRODUCER)? {
            for member in members_of(&table)? {
                specs.push(self.producer(&table, scope, &member)?);
            }
            table.assert_all_read();
        }
        Ok(specs)
    }

    fn producer(
        &mut self,
        table: &ValidatedTable<'_>,
        scope: &NamesInScope,
        member: &TableMember<'_>,
    ) -> ParseResult<ProducerSpec> {
        let name = member.name.clone();
        let resolved = scope.process_named(&name).expect("the scope contains every client");
        // The client's process ID is already known. The `number` key is read again only so that
        // `ValidatedTable::assert_all_read` treats it as used.
        let process = explicit_number(table)?.unwrap_or(resolved);
        let GroupedSettings { direct: client_release, nested, kafka_keys: kafkas } =
            OVERRIDES.group(self.settings_for(Owner::Producer, member))?;
        let (load_settings, transaction_settings): (Vec<_>, Vec<_>) =
            nested.into_iter().partition(|setting| setting.key.starts_with("load."));
        let overlay = TableOverlay::new(&PRODUCER, Some(table), "", &client_release)?;
        let client_release = overlay.get("kafka", release)?;
        let mut config =
            self.producer_config(Some(table), &format!("producer.{name}"), kafkas, client_release)?;
        // Producers that share a transactional ID would fence each other.
        if let (Some(id), Some(_)) = (&config.transactional_id, &member.table_id) {
            config.transactional_id = Some(Arc::new(format!("{id}-{}", member.index + 1)));
        }
        config.first_sequence = first_sequence(table, &config)?;
        // The `security` module parses the `user` key. The key is read here only so that
        // `ValidatedTable::assert_all_read` sees it as used.
        table.get("user");
        let item = table.required("topic");
        let (topic, partition) = scope.topic_or_partition(&item)?;
        let mut sends = Vec::new();
        for send in table.tables("send", &SEND)? {
            sends.push(record(&send, scope, &topic, partition)?);
        }
        let mut calls = Vec::new();
        for call in table.tables("do", &TRANSACTION_COMMAND)? {
            calls.push(transaction_call(&call, scope)?);
        }
        let transactions =
            transaction_plan(table.get("transactions").as_ref(), &transaction_settings)?;
        if let Some(setting) =
            transaction_settings.first().filter(|_| config.transactional_id.is_none())
        {
            return Err(setting.key_error("`transactions` requires a transactional ID"));
        }
        // Without a transactional ID, Kafka's producer throws an `IllegalStateException` for calls
        // to the transaction API.
        if config.transactional_id.is_none()
            && let Some(item) = table.get("transactions").or(table.get("do"))
        {
            return Err(item
                .error(format!("`{}` requires a transactional ID", item.key))
                .help("add a key such as config = { \"transactional.id\" = \"t1\" }"));
        }
        // An application without explicit transaction calls manages its transactions automatically.
        let transactions = transactions.or_else(|| calls.is_empty().then(TransactionPlan::default));
        let transactions = transactions.filter(|_| config.transactional_id.is_some());
        let load = load(table.get("load").as_ref(), &load_settings, scope)?;
        let start = overlay.get_or("start", Instant::ZERO, |item| scope.start_time(item))?;
        let is_disabled = table.get_or("disabled", false, KeyItem::boolean)?;
        let (bootstrap, variants) = (scope.bootstrap.clone(), self.variants_for(client_release));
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
        if is_disabled {
            producer.disable(scope.end);
        }
        Ok(producer)
    }

    /// Parses the `writes` table of a consumer's application and applies any `--set` overrides.
    /// Returns `None` if the table is absent and there are no overrides.
    pub(crate) fn writes(
        &mut self,
        table: Option<&ValidatedTable<'_>>,
        settings: Vec<KeyValue<'_>>,
        scope: &NamesInScope,
        (consumer, client_release): (&str, Option<Release>),
    ) -> ParseResult<Option<WriteSetup>> {
        if table.is_none() && settings.is_empty() {
            return Ok(None);
        }
        let inner = |setting: &KeyValue<'_>| {
            setting.key.strip_prefix(WRITES_PREFIX).unwrap_or_default().to_owned()
        };
        // A `--set` option may name either a key of the `writes` table or a producer configuration
        // key. An unknown key that resembles a key of the `writes` table is treated as a
        // misspelling of that key.
        let is_scenario_key = |setting: &KeyValue<'_>| {
            let key = inner(setting);
            let is_kafka_key = !matches!(Owner::Producer.lookup(&key), Lookup::Unknown(_));
            !is_kafka_key
                && nearest(&key, WRITES.keys.iter().map(|key_spec| key_spec.name)).is_some()
        };
        let (key_spec, producer_settings): (Vec<_>, Vec<_>) =
            settings.into_iter().partition(is_scenario_key);
        let overlay = TableOverlay::new(&WRITES, table, WRITES_PREFIX, &key_spec)?;
        let target = overlay.get("topic", |item| scope.topic_or_partition(item))?;
        let above = overlay.get("above", |item| item.integer(i64::MIN, i64::MAX))?;
        let Some((topic, partition)) = target else {
            let setting = key_spec
                .first()
                .or(producer_settings.first())
                .expect("a `writes` setting must exist if the `writes` table is missing");
            let error = setting.key_error("`writes` requires a topic");
            return Err(error.help(format!("also set `{WRITES_PREFIX}topic`")));
        };
        let producer_settings = producer_settings
            .into_iter()
            .map(|setting| setting.with_key(&inner(&setting)))
            .collect();
        let config = self.producer_config(
            table,
            &format!("consumer.{consumer}.processing.writes"),
            producer_settings,
            client_release,
        )?;
        Ok(Some(WriteSetup { topic, partition, above, config }))
    }

    /// Parses a producer's configuration. `path` identifies the producer in warnings.
    fn producer_config(
        &mut self,
        table: Option<&ValidatedTable<'_>>,
        path: &str,
        settings: Vec<KeyValue<'_>>,
        client_release: Option<Release>,
    ) -> ParseResult<ProducerConfig> {
        let mut config = ProducerConfig::of(self.profile);
        for (key, value) in self.defaults(Owner::Producer, client_release) {
            config.set(key, value).expect("a test verifies that every release default is valid");
        }
        let item = table.and_then(|table| table.get("config"));
        let configured = configure(
            Owner::Producer,
            item.as_ref(),
            settings,
            |key, value| config.set(key, value),
            |_, _| Ok(()),
        )?;
        // A `--set` option that makes a producer transactional also overrides the file's
        // `enable.idempotence`.
        if configured.overrides("transactional.id") && !configured.overrides("enable.idempotence") {
            config.enable_idempotence |= config.transactional_id.is_some();
        }
        // Kafka raises a default delivery timeout that is too low, but rejects an explicitly
        // configured value that is too low (`KafkaProducer.configureDeliveryTimeout`).
        let is_set = configured.has("delivery.timeout.ms");
        config
            .resolve_delivery_timeout(is_set)
            .map_err(|error| configured.reject(table, &error))?;
        let is_lenient = client_release.or(self.release).is_some_and(|release| release.major < 4);
        // Before Kafka 3.0, the default is acks=1, but explicitly enabling idempotence changes it
        // to acks=all.
        if is_lenient && config.enable_idempotence && !configured.has("acks") {
            config.acks = Acks::All;
        }
        // The Java client checks the requests in flight even if `acks` or `retries` then disables
        // idempotence.
        if !is_lenient && !accepts_invalid_settings(self.root) {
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

/// The values of `call`, in the order of [`CALLS`].
pub(crate) const CALL_NAMES: &[&str] = &["init", "begin", "commit", "abort", "send-offsets"];
const CALLS: [TransactionCall; 5] = [
    TransactionCall::Init,
    TransactionCall::Begin,
    TransactionCall::Commit,
    TransactionCall::Abort,
    TransactionCall::SendOffsets,
];

/// Parses an entry of a producer's `do` list.
fn transaction_call(
    table: &ValidatedTable<'_>,
    scope: &NamesInScope,
) -> ParseResult<(Instant, TransactionCall, Option<Box<ConsumedOffsets>>)> {
    let at = scope.start_time(&table.required("at"))?;
    let call = table.required("call");
    let index = CALL_NAMES.iter().position(|token| *token == call.raw_text());
    let parsed_call = index
        .and_then(|index| CALLS.get(index).copied())
        .expect("the value was already validated against the schema");
    let offsets = table.get("offsets").map(|item| consumed_offsets(&item, scope)).transpose()?;
    if offsets.is_some() != (parsed_call == TransactionCall::SendOffsets) {
        let help = "`send-offsets` takes a key such as offsets = { group = \"g1\", partition = \
                    \"orders-0\", offset = 5 }";
        return Err(call
            .error("`offsets` is required for `send-offsets` and is not allowed for other calls")
            .help(help));
    }
    table.assert_all_read();
    Ok((at, parsed_call, offsets.map(Box::new)))
}

fn consumed_offsets(item: &KeyItem<'_>, scope: &NamesInScope) -> ParseResult<ConsumedOffsets> {
    let table = item.table(&CONSUMED_OFFSETS)?;
    let group = GroupId::new(table.required("group").text()?.to_owned());
    let (topic, partition) = scope.partition(&table.required("partition"))?;
    let offset = Offset(table.required("offset").number(0, i64::MAX)?);
    table.assert_all_read();
    let partition = NamedPartition { topic, partition };
    let partitions =
        vec![OffsetToCommit { partition, offset, leader_epoch: None, metadata: String::new() }];
    Ok(ConsumedOffsets { group, epoch: -1, partitions, ..ConsumedOffsets::default() })
}

fn transaction_plan(
    item: Option<&KeyItem<'_>>,
    settings: &[KeyValue<'_>],
) -> ParseResult<Option<TransactionPlan>> {
    if item.is_none() && settings.is_empty() {
        return Ok(None);
    }
    let table = item.map(|item| item.table(&TRANSACTIONS)).transpose()?;
    let overlay = TableOverlay::new(&TRANSACTIONS, table.as_ref(), "transactions.", settings)?;
    let default = TransactionPlan::default();
    let count =
        |key, default| overlay.get_or(key, default, |item| item.number(1, i64::from(u32::MAX)));
    let plan = TransactionPlan {
        every: overlay.get_or("every", default.every, time)?,
        records: count("records", default.records)?,
        abort_every: count("abort-every", default.abort_every)?,
    };
    table.iter().for_each(ValidatedTable::assert_all_read);
    Ok(Some(plan))
}

fn record(
    table: &ValidatedTable<'_>,
    scope: &NamesInScope,
    topic: &str,
    default_partition: Option<PartitionIndex>,
) -> ParseResult<(Instant, NewRecord)> {
    let at = scope.start_time(&table.required("at"))?;
    let text = |key: &str| {
        table.get(key).map(|item| Ok(Bytes::copy_from_slice(item.text()?.as_bytes()))).transpose()
    };
    let mut headers = Vec::new();
    for header in table.tables("headers", &HEADER)? {
        let value = header
            .get("value")
            .map(|item| Ok(Bytes::copy_from_slice(item.text()?.as_bytes())))
            .transpose()?;
        headers.push((header.required("key").text()?.to_owned(), value));
        header.assert_all_read();
    }
    let partition = match table.get("partition") {
        None => None,
        Some(item) if default_partition.is_some() => {
            return Err(item.error(
                "`partition` cannot be set, because the producer's `topic` already names a \
                 partition",
            ));
        }
        Some(item) => {
            let number: u32 = item.number(0, PARTITIONS_MAX)?;
            scope.partition_in(&item, &format!("{topic}-{number}"))?;
            Some(PartitionIndex(number))
        }
    };
    let record = NewRecord {
        key: text("key")?,
        value: text("value")?,
        headers,
        partition,
        timestamp: table.get("timestamp").map(|item| timestamp(&item)).transpose()?,
    };
    table.assert_all_read();
    Ok((at, record))
}

/// The maximum send rate, in records per million seconds. A simulated process needs 5 µs to handle
/// each input, which limits how fast it can send.
const RATE_MAX: u64 = 200_000 * 1_000_000;

/// Parses a producer's `load` table and applies any `--set` overrides. Returns `None` if the table
/// is absent and there are no overrides.
fn load(
    item: Option<&KeyItem<'_>>,
    settings: &[KeyValue<'_>],
    scope: &NamesInScope,
) -> ParseResult<Option<Load>> {
    let table = item.map(|item| item.table(&LOAD)).transpose()?;
    let overlay = TableOverlay::new(&LOAD, table.as_ref(), "load.", settings)?;
    let error = |reason: &str| match (settings.first(), item) {
        (Some(setting), _) => setting.key_error(reason),
        (None, item) => {
            item.expect("the `load` table must exist if there is no `load` setting").error(reason)
        }
    };
    let Some(rate) = overlay.get("rate", rate)? else {
        return if settings.is_empty() {
            Ok(None)
        } else {
            Err(error("`load` requires `rate`").help("also set `load.rate`"))
        };
    };
    if rate > RATE_MAX {
        let help =
            "a simulated process needs 5 µs per record, so use several producers for a higher rate";
        return Err(error("a producer can send at most 200000 records per second").help(help));
    }
    let load = Load {
        from: overlay.get_or("from", Instant::ZERO, |item| scope.start_time(item))?,
        until: overlay.get_or("until", scope.end, |item| scope.end_time(item))?,
        tombstones: overlay.get_or("tombstones", 0, |item| item.number(0, 1_000))?,
        timestamps: overlay.get("timestamps", timestamp_offsets)?,
        rate: u32::try_from(rate / 1_000_000).unwrap_or(u32::MAX),
        rate_ppm: rate,
        keys: overlay.get_or("keys", 16, |item| item.number(0, i64::from(u32::MAX)))?,
        value_bytes: overlay
            .get_or("value-bytes", 0, |item| item.number(0, i64::from(u32::MAX)))?,
    };
    if let Some(table) = &table {
        table.assert_all_read();
    }
    if load.from >= load.until {
        return Err(error("a load's `until` must be later than its `from`"));
    }
    // Tombstones require record keys. A tombstone needs a key to delete, and a compacted topic
    // rejects records without a key.
    if load.tombstones > 0 && load.keys == 0 {
        return Err(error("tombstones require keys, but `keys` is 0"));
    }
    Ok(Some(load))
}

/// Parses the difference between a record's CreateTime and its send time, given as one value or as
/// a range. Returns the bounds in microseconds.
fn timestamp_offsets(item: &KeyItem<'_>) -> ParseResult<(i64, i64)> {
    if item.is_text() {
        return item.signed_duration().map(|shift| (shift, shift));
    }
    let bounds =
        item.items()?.iter().map(KeyItem::signed_duration).collect::<ParseResult<Vec<_>>>()?;
    match bounds[..] {
        [min, max] if min <= max => Ok((min, max)),
        _ => Err(item.error("the first value of `timestamps` must not be greater than the second")),
    }
}

/// Parses `first-sequence`. A transactional producer starts at 0 in every epoch, so the key does
/// not apply to it.
fn first_sequence(table: &ValidatedTable<'_>, config: &ProducerConfig) -> ParseResult<u32> {
    let Some(item) = table.get("first-sequence") else { return Ok(0) };
    if !config.enable_idempotence || config.transactional_id.is_some() {
        let error = item
            .error("`first-sequence` requires an idempotent producer without a transactional ID");
        return Err(error.help(
            "set enable.idempotence = true and remove transactional.id, or remove this key",
        ));
    }
    item.number(0, i64::from(i32::MAX))
}

/// Parses a timestamp, given in milliseconds since the Unix epoch or as a time relative to the
/// start of the run.
pub(crate) fn timestamp(item: &KeyItem<'_>) -> ParseResult<Timestamp> {
    match item.text() {
        Ok(_) => Ok(units::since_start(item.signed_duration()?)),
        Err(_) => item.integer(0, i64::MAX).map(Timestamp),
    }
}
