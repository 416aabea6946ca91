//! Parses `[[producers]]`, as well as the producers that consumer applications use to write output records.

use std::sync::Arc;

use bytes::Bytes;

use crate::changes::overlay::{Settable, SortedSettings, TableOverlay, rate, time};
use crate::changes::settings::{Given, Settings, configure};
use crate::error::Read;
use crate::format::client_tables::{CONSUMED_OFFSETS, HEADER, LOAD, PRODUCER, SEND, TRANSACTION_COMMAND, TRANSACTIONS, WRITES};
use crate::format::document::{KeyItem, ReadTable};
use crate::format::tables::PARTITIONS_MAX;
use crate::parts::model::{Load, ProducerSpec};
use crate::parts::releases::MixedReleases;
use crate::reader::amount;
use crate::reader::applications::WRITING;
use crate::reader::client_names::{TableMember, members_of, number_of};
use crate::reader::releases::release;
use crate::reader::scope::NamesInScope;
use tribunal_kafka::client::application::WriteSetup;
use tribunal_kafka::client::calls::TransactionPlan;
use tribunal_kafka::client::producer::ProducerSetup;
use tribunal_model::config::{Lookup, Owner, ProducerConfig, Profile, Release, Variants, nearest};
use tribunal_model::context::{ConsumedOffsets, NewRecord};
use tribunal_model::event::{Acks, GroupId, TransactionCall};
use tribunal_model::ids::{Offset, PartitionIndex};
use tribunal_model::protocol::{NamedPartition, OffsetToCommit};
use tribunal_model::time::{Instant, Timestamp};

const SETTABLE: Settable =
    Settable { word: "producer", spec: &PRODUCER, own: &["start", "user", "kafka"], within: Some("load"), kafkas: &[] };

/// The shared state for parsing all clients.
pub(crate) struct Clients<'r, 'a> {
    pub root: &'r ReadTable<'a>,
    pub profile: Profile,
    pub release: Option<Release>,
    pub mixed: &'r MixedReleases,
    pub edition: u32,
    pub variants: Variants,
    pub settings: &'r Settings<'a>,
    pub no_effect: &'r mut Vec<String>,
}

impl<'a> Clients<'_, 'a> {
    /// Returns the default configuration values that differ between a client's Kafka release and the latest release. A client
    /// without a `kafka` key uses the release of its cluster.
    pub(crate) fn defaults(
        &self,
        owner: Owner,
        own: Option<Release>,
    ) -> impl Iterator<Item = (&'static str, &'static str)> + use<> {
        let profile = self.profile;
        own.or(self.release).into_iter().flat_map(move |release| release.defaults(owner, profile))
    }

    /// Returns the behavior of a client that has the release `own`, or the release of its cluster.
    pub(crate) fn variants_of(&self, own: Option<Release>) -> Variants {
        own.map_or(self.variants, |release| self.mixed.variants(release, self.variants))
    }

    /// Returns the settings for one of the clients that a table defines. The client's own settings come last, so that they override
    /// the settings for the entire table.
    pub(crate) fn settings_of(&self, owner: Owner, member: &TableMember<'_>) -> Vec<Given<'a>> {
        let mut settings = self.settings.of(owner, member.id);
        if member.crew.is_some() {
            settings.extend(self.settings.of(owner, &member.name));
        }
        settings
    }

    pub(crate) fn producers(&mut self, scope: &NamesInScope) -> Read<Vec<ProducerSpec>> {
        let mut all = Vec::new();
        for table in self.root.tables("producers", &PRODUCER)? {
            for member in members_of(&table)? {
                all.push(self.producer(&table, scope, &member)?);
            }
            table.close();
        }
        Ok(all)
    }

    fn producer(&mut self, table: &ReadTable<'_>, scope: &NamesInScope, member: &TableMember<'_>) -> Read<ProducerSpec> {
        let name = member.name.clone();
        let named = scope.process_named(&name).expect("the scope contains every client");
        // The client's process ID is already known. The `number` key is read again only so that `ReadTable::close` treats it as
        // used.
        let process = number_of(table)?.unwrap_or(named);
        let SortedSettings { own, within: of_load, kafkas } = SETTABLE.sort(self.settings_of(Owner::Producer, member))?;
        let over = TableOverlay::new(&PRODUCER, Some(table), "", &own)?;
        let own_release = over.get("kafka", release)?;
        let mut config = self.producer_config(Some(table), &format!("producer.{name}"), kafkas, own_release)?;
        // Producers that share a transactional ID would fence each other.
        if let (Some(id), Some(_)) = (&config.transactional_id, &member.crew) {
            config.transactional_id = Some(Arc::new(format!("{id}-{}", member.index + 1)));
        }
        config.first_sequence = first_sequence(table, &config)?;
        // The `security` module parses the `user` key. The key is read here only so that `ReadTable::close` sees it as used.
        table.get("user");
        let item = table.need("topic");
        let (topic, partition) = scope.topic_or_partition(&item)?;
        let mut sends = Vec::new();
        for send in table.tables("send", &SEND)? {
            sends.push(record(&send, scope, &topic, partition)?);
        }
        let mut calls = Vec::new();
        for call in table.tables("do", &TRANSACTION_COMMAND)? {
            calls.push(transaction_call(&call, scope)?);
        }
        let transactions = table.get("transactions").map(|item| transaction_plan(&item)).transpose()?;
        // Without a transactional ID, Kafka's producer throws an `IllegalStateException` for calls to the transaction API.
        if config.transactional_id.is_none()
            && let Some(item) = table.get("transactions").or(table.get("do"))
        {
            return Err(item
                .bad(format!("`{}` requires a transactional ID", item.key))
                .help("add a key such as config = { \"transactional.id\" = \"t1\" }"));
        }
        // An application without explicit transaction calls manages its transactions automatically.
        let transactions = transactions.or_else(|| calls.is_empty().then(TransactionPlan::default));
        let transactions = transactions.filter(|_| config.transactional_id.is_some());
        let load = load(table.get("load").as_ref(), &of_load, scope)?;
        let start = over.or("start", Instant::ZERO, |item| scope.moment(item))?;
        let is_disabled = table.or("disabled", false, KeyItem::truth)?;
        let (bootstrap, variants) = (scope.bootstrap.clone(), self.variants_of(own_release));
        let setup = ProducerSetup { process, name, bootstrap, config, topic, partition, transactions, variants };
        let mut producer = ProducerSpec { setup, start, sends, calls, load };
        if is_disabled {
            producer.disable(scope.end);
        }
        Ok(producer)
    }

    /// Parses the `writes` table of a consumer's application and applies any `--set` overrides. Returns `None` if the table is
    /// absent and there are no overrides.
    pub(crate) fn writes(
        &mut self,
        table: Option<&ReadTable<'_>>,
        settings: Vec<Given<'_>>,
        scope: &NamesInScope,
        (consumer, own_release): (&str, Option<Release>),
    ) -> Read<Option<WriteSetup>> {
        if table.is_none() && settings.is_empty() {
            return Ok(None);
        }
        let inner = |given: &Given<'_>| given.key.strip_prefix(WRITING).unwrap_or_default().to_owned();
        // A `--set` option may name either a key of the `writes` table or a producer configuration key. An unknown key that
        // resembles a key of the `writes` table is treated as a misspelling of that key.
        let is_own = |given: &Given<'_>| {
            let key = inner(given);
            let is_kafkas = !matches!(Owner::Producer.lookup(&key), Lookup::Unknown(_));
            !is_kafkas && nearest(&key, WRITES.keys.iter().map(|own| own.name)).is_some()
        };
        let (own, of_producer): (Vec<_>, Vec<_>) = settings.into_iter().partition(is_own);
        let over = TableOverlay::new(&WRITES, table, WRITING, &own)?;
        let target = over.get("topic", |item| scope.topic_or_partition(item))?;
        let above = over.get("above", |item| item.whole(i64::MIN, i64::MAX))?;
        let Some((topic, partition)) = target else {
            let given =
                own.first().or(of_producer.first()).expect("a `writes` setting must exist if the `writes` table is missing");
            let wrong = given.bad_key("`writes` requires a topic");
            return Err(wrong.help(format!("also set `{WRITING}topic`")));
        };
        let of_producer = of_producer.into_iter().map(|given| given.named(&inner(&given))).collect();
        let config = self.producer_config(table, &format!("consumer.{consumer}.processing.writes"), of_producer, own_release)?;
        Ok(Some(WriteSetup { topic, partition, above, config }))
    }

    /// Parses a producer's configuration. `path` identifies the producer in warnings.
    fn producer_config(
        &mut self,
        table: Option<&ReadTable<'_>>,
        path: &str,
        settings: Vec<Given<'_>>,
        own_release: Option<Release>,
    ) -> Read<ProducerConfig> {
        let mut config = ProducerConfig::of(self.profile);
        for (key, value) in self.defaults(Owner::Producer, own_release) {
            config.set(key, value).expect("a test verifies that every release default is valid");
        }
        // Scenario files that use edition 1 of the format predate support for idempotent producers, so idempotence is disabled for
        // them.
        config.enable_idempotence &= self.edition > 1;
        let item = table.and_then(|table| table.get("config"));
        let configured = configure(Owner::Producer, item.as_ref(), settings, |key, value| config.set(key, value), |_, _| Ok(()))?;
        // Kafka raises a default delivery timeout that is too low, but rejects an explicitly configured value that is too low
        // (`KafkaProducer.configureDeliveryTimeout`).
        let is_set = configured.has("delivery.timeout.ms");
        config.settle(is_set).map_err(|error| configured.refuse(table, &error))?;
        let is_lenient = own_release.or(self.release).is_some_and(|release| release.major < 4);
        // Before Kafka 3.0, the default is acks=1, but explicitly enabling idempotence changes it to acks=all.
        if is_lenient && config.enable_idempotence && !configured.has("acks") {
            config.acks = Acks::All;
        }
        config
            .settle_idempotence(configured.has("enable.idempotence"), is_lenient)
            .map_err(|error| configured.refuse(table, &error))?;
        self.no_effect.extend(configured.no_effect.iter().map(|key| format!("{path}.{key}")));
        Ok(config)
    }
}

/// The values of `call`, in the order of [`CALLS`].
pub(crate) const CALL_WORDS: &[&str] = &["init", "begin", "commit", "abort", "send-offsets"];
const CALLS: [TransactionCall; 5] =
    [TransactionCall::Init, TransactionCall::Begin, TransactionCall::Commit, TransactionCall::Abort, TransactionCall::SendOffsets];

/// Parses an entry of a producer's `do` list.
fn transaction_call(table: &ReadTable<'_>, scope: &NamesInScope) -> Read<(Instant, TransactionCall, Option<Box<ConsumedOffsets>>)> {
    let at = scope.moment(&table.need("at"))?;
    let call = table.need("call");
    let index = CALL_WORDS.iter().position(|word| *word == call.written());
    let called = index.and_then(|index| CALLS.get(index).copied()).expect("the value was already validated against the schema");
    let offsets = table.get("offsets").map(|item| consumed_offsets(&item, scope)).transpose()?;
    if offsets.is_some() != (called == TransactionCall::SendOffsets) {
        let help = "`send-offsets` takes a key such as offsets = { group = \"g1\", partition = \"orders-0\", offset = 5 }";
        return Err(call.bad("`offsets` is required for `send-offsets` and is not allowed for other calls").help(help));
    }
    table.close();
    Ok((at, called, offsets.map(Box::new)))
}

fn consumed_offsets(item: &KeyItem<'_>, scope: &NamesInScope) -> Read<ConsumedOffsets> {
    let table = item.table(&CONSUMED_OFFSETS)?;
    let group = GroupId::new(table.need("group").text()?.to_owned());
    let (topic, partition) = scope.partition(&table.need("partition"))?;
    let offset = Offset(table.need("offset").number(0, i64::MAX)?);
    table.close();
    let partition = NamedPartition { topic, partition };
    let partitions = vec![OffsetToCommit { partition, offset, leader_epoch: None, metadata: String::new() }];
    Ok(ConsumedOffsets { group, epoch: -1, partitions, ..ConsumedOffsets::default() })
}

fn transaction_plan(item: &KeyItem<'_>) -> Read<TransactionPlan> {
    let table = item.table(&TRANSACTIONS)?;
    let default = TransactionPlan::default();
    let count = |key: &str, default: u32| table.get(key).map_or(Ok(default), |item| item.number(1, i64::from(u32::MAX)));
    let plan = TransactionPlan {
        every: table.get("every").map_or(Ok(default.every), |item| time(&item))?,
        records: count("records", default.records)?,
        abort_every: count("abort-every", default.abort_every)?,
    };
    table.close();
    Ok(plan)
}

fn record(table: &ReadTable<'_>, scope: &NamesInScope, topic: &str, named: Option<PartitionIndex>) -> Read<(Instant, NewRecord)> {
    let at = scope.moment(&table.need("at"))?;
    let text = |key: &str| table.get(key).map(|item| Ok(Bytes::copy_from_slice(item.text()?.as_bytes()))).transpose();
    let mut headers = Vec::new();
    for header in table.tables("headers", &HEADER)? {
        let value = header.get("value").map(|item| Ok(Bytes::copy_from_slice(item.text()?.as_bytes()))).transpose()?;
        headers.push((header.need("key").text()?.to_owned(), value));
        header.close();
    }
    let partition = match table.get("partition") {
        None => None,
        Some(item) if named.is_some() => {
            return Err(item.bad("`partition` cannot be set, because the producer's `topic` already names a partition"));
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
    table.close();
    Ok((at, record))
}

/// The maximum send rate, in records per million seconds. A simulated process needs 5 µs to handle each input, which limits how
/// fast it can send.
const RATE_MAX: u64 = 200_000 * 1_000_000;

/// Parses a producer's `load` table and applies any `--set` overrides. Returns `None` if the table is absent and there are no
/// overrides.
fn load(item: Option<&KeyItem<'_>>, settings: &[Given<'_>], scope: &NamesInScope) -> Read<Option<Load>> {
    let table = item.map(|item| item.table(&LOAD)).transpose()?;
    let over = TableOverlay::new(&LOAD, table.as_ref(), "load.", settings)?;
    let wrong = |why: &str| match (settings.first(), item) {
        (Some(given), _) => given.bad_key(why),
        (None, item) => item.expect("the `load` table must exist if there is no `load` setting").bad(why),
    };
    let Some(rate) = over.get("rate", rate)? else {
        return if settings.is_empty() { Ok(None) } else { Err(wrong("`load` requires `rate`").help("also set `load.rate`")) };
    };
    if rate > RATE_MAX {
        let help = "a simulated process needs 5 µs per record, so use several producers for a higher rate";
        return Err(wrong("a producer can send at most 200000 records per second").help(help));
    }
    let load = Load {
        from: over.or("from", Instant::ZERO, |item| scope.moment(item))?,
        until: over.or("until", scope.end, |item| scope.until(item))?,
        tombstones: over.or("tombstones", 0, |item| item.number(0, 1_000))?,
        timestamps: over.get("timestamps", shifts)?,
        rate: u32::try_from(rate / 1_000_000).unwrap_or(u32::MAX),
        rate_ppm: rate,
        keys: over.or("keys", 16, |item| item.number(0, i64::from(u32::MAX)))?,
        value_bytes: over.or("value-bytes", 0, |item| item.number(0, i64::from(u32::MAX)))?,
    };
    if let Some(table) = &table {
        table.close();
    }
    if load.from >= load.until {
        return Err(wrong("a load's `until` must be later than its `from`"));
    }
    // Tombstones require record keys. A tombstone needs a key to delete, and a compacted topic rejects records without a key.
    if load.tombstones > 0 && load.keys == 0 {
        return Err(wrong("tombstones require keys, but `keys` is 0"));
    }
    Ok(Some(load))
}

/// Parses the difference between a record's CreateTime and its send time, given as one value or as a range. Returns the bounds in
/// microseconds.
fn shifts(item: &KeyItem<'_>) -> Read<(i64, i64)> {
    if item.is_text() {
        return item.shift().map(|shift| (shift, shift));
    }
    let bounds = item.items()?.iter().map(KeyItem::shift).collect::<Read<Vec<_>>>()?;
    match bounds[..] {
        [least, most] if least <= most => Ok((least, most)),
        _ => Err(item.bad("the first value of `timestamps` must not be greater than the second")),
    }
}

/// Parses `first-sequence`. A transactional producer starts at 0 in every epoch, so the key does not apply to it.
fn first_sequence(table: &ReadTable<'_>, config: &ProducerConfig) -> Read<u32> {
    let Some(item) = table.get("first-sequence") else { return Ok(0) };
    if !config.enable_idempotence || config.transactional_id.is_some() {
        let wrong = item.bad("`first-sequence` requires an idempotent producer without a transactional ID");
        return Err(wrong.help("set enable.idempotence = true and remove transactional.id, or remove this key"));
    }
    item.number(0, i64::from(i32::MAX))
}

/// Parses a timestamp, given in milliseconds since the Unix epoch or as a time relative to the start of the run.
pub(crate) fn timestamp(item: &KeyItem<'_>) -> Read<Timestamp> {
    match item.text() {
        Ok(_) => Ok(amount::since_start(item.shift()?)),
        Err(_) => item.whole(0, i64::MAX).map(Timestamp),
    }
}
