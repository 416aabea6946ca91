//! Parses `[[consumers]]`. The `applications` module parses the behavior of each consumer's application.

use crate::changes::overlay::{Settable, SortedSettings, TableOverlay, time};
use crate::changes::settings::{Configured, Given, configure};
use crate::error::Read;
use crate::format::client_tables::CONSUMER;
use crate::format::document::{KeyItem, ReadTable};
use crate::parts::model::ConsumerSpec;
use crate::reader::applications::{application, commands, default_promise, seek_to};
use crate::reader::client_names::{TableMember, members_of, number_of};
use crate::reader::clients::Clients;
use crate::reader::releases::release;
use crate::reader::scope::NamesInScope;
use crate::reader::share_consumers::{SHARE_GROUPS, UNSUPPORTED_KEYS, check_group};
use tribunal_kafka::client::consumer::{ConsumerSetup, StartFrom};
use tribunal_model::config::{AutoOffsetReset, BrokerConfig, ConfigError, ConsumerConfig, GroupProtocol, Owner, Release, Value};
use tribunal_model::context::{Command, ConsumerCommand};
use tribunal_model::ids::PartitionIndex;
use tribunal_model::pattern::Pattern;
use tribunal_model::time::{Duration, Instant};

const SETTABLE: Settable = Settable {
    word: "consumer",
    spec: &CONSUMER,
    own: &["start", "start-every", "stop", "from", "user", "kafka"],
    within: Some("processing"),
    kafkas: &[("group", "group.id"), ("instance", "group.instance.id")],
};

/// The first Kafka release that supports the consumer rebalance protocol (KIP-848).
pub(super) const CONSUMER_PROTOCOL: &str = "4.0";

impl Clients<'_, '_> {
    pub(crate) fn consumers(&mut self, scope: &NamesInScope, broker: &BrokerConfig) -> Read<Vec<ConsumerSpec>> {
        let mut all = Vec::new();
        for table in self.root.tables("consumers", &CONSUMER)? {
            for member in members_of(&table)? {
                let consumer = self.consumer(&table, scope, &member)?;
                check_group(&table, &consumer, &all, broker)?;
                all.push(consumer);
            }
            table.close();
        }
        Ok(all)
    }

    fn consumer(&mut self, table: &ReadTable<'_>, scope: &NamesInScope, member: &TableMember<'_>) -> Read<ConsumerSpec> {
        let name = member.name.clone();
        let named = scope.process_named(&name).expect("the scope contains every client");
        // The client's process ID is already known. The `number` key is read again only so that `ReadTable::close` treats it as
        // used.
        let process = number_of(table)?.unwrap_or(named);
        let SortedSettings { own, within: of_application, kafkas } = SETTABLE.sort(self.settings_of(Owner::Consumer, member))?;
        let over = TableOverlay::new(&CONSUMER, Some(table), "", &own)?;
        let own_release = over.get("kafka", release)?;
        let (mut config, says_auto_commit) = self.consumer_config(table, member, kafkas, own_release)?;
        let writes = |table: Option<&ReadTable<'_>>, settings: Vec<Given<'_>>| {
            self.writes(table, settings, scope, (&member.name, own_release))
        };
        let super::applications::Processing { application, promise, fails_on, share } =
            application(&member.name, table, &of_application, &mut config, says_auto_commit, writes)?;
        // The `security` module parses the `user` key. The key is read here only so that `ReadTable::close` sees it as used.
        table.get("user");
        let reads = Reads::read(table, scope)?;
        let group = config.group_id.clone();
        // `KafkaConsumer.subscribe` throws an InvalidGroupIdException without `group.id` (KIP-289).
        if let Some(item) = reads.needs_group.as_ref().filter(|_| group.is_none() && share.is_none()) {
            let wrong = item.bad(format!("`{}` requires a consumer group", item.key));
            return Err(wrong.help("set `group`, or list partitions in `assign`"));
        }
        let start = over.or("start", Instant::ZERO, |item| scope.moment(item))?;
        let each = over.or("start-every", Duration::ZERO, time)?;
        let start = start.plus(Duration(each.0.saturating_mul(member.index)));
        let stop = over.get("stop", |item| match scope.moment(item)? {
            at if at <= start => Err(item.bad(format!("`stop` must be later than the start of `{name}`"))),
            at => Ok(at),
        })?;
        let mut commands = commands(table, scope, group.is_some())?;
        commands.extend(stop.map(|at| (at, Command::Consume(ConsumerCommand::Close))));
        let promise = promise.unwrap_or_else(|| default_promise(&application, &config, &commands));
        let from = match over.get("from", |item| start_from(item, &reads))? {
            Some(from) => from,
            None => Self::default_start(table, &config, &reads, &name)?,
        };
        let setup = ConsumerSetup {
            process,
            name,
            bootstrap: scope.bootstrap.clone(),
            config,
            assign: reads.assign,
            from,
            subscribe: reads.topics,
            pattern: reads.pattern,
            application,
            fails_on,
            share,
            variants: self.variants_of(own_release),
        };
        let mut consumer = ConsumerSpec { setup, start, commands, crew: member.crew.clone(), promise };
        if table.or("disabled", false, KeyItem::truth)? {
            consumer.disable(scope.end);
        }
        Ok(consumer)
    }

    /// Returns the consumer's configuration, and whether it sets `enable.auto.commit` explicitly.
    fn consumer_config(
        &mut self,
        table: &ReadTable<'_>,
        member: &TableMember<'_>,
        settings: Vec<Given<'_>>,
        own_release: Option<Release>,
    ) -> Read<(ConsumerConfig, bool)> {
        let mut config = ConsumerConfig::of(self.profile);
        for (key, value) in self.defaults(Owner::Consumer, own_release) {
            config.set(key, value).expect("a test verifies that every release default is valid");
        }
        for (word, key) in [("group", "group.id"), ("instance", "group.instance.id")] {
            let Some(item) = table.get(word) else { continue };
            if item.text()?.is_empty() {
                return Err(item.bad(format!("`{word}` must not be empty")));
            }
            config.set(key, item.text()?).expect("any string is a valid ID");
        }
        let item = table.get("config");
        let configured = configure(Owner::Consumer, item.as_ref(), settings, |key, value| config.set(key, value), |_, _| Ok(()))?;
        let name = &member.name;
        self.no_effect.extend(configured.no_effect.iter().map(|key| format!("consumer.{name}.{key}")));
        if let Some(given) = configured.given.iter().rev().find(|given| given.key == "group.protocol") {
            let is_old = own_release
                .into_iter()
                .chain(self.release)
                .any(|release| Release::named(CONSUMER_PROTOCOL).is_some_and(|first| release < first));
            if is_old && config.group_protocol == GroupProtocol::Consumer {
                let wrong = given.bad_value("this Kafka release does not support the consumer rebalance protocol");
                return Err(wrong.help(format!("KIP-848 requires kafka = \"{CONSUMER_PROTOCOL}\" or later")));
            }
        }
        if let Some(item) = table.get("share-group") {
            if own_release
                .into_iter()
                .chain(self.release)
                .any(|release| Release::named(SHARE_GROUPS).is_some_and(|first| release < first))
            {
                return Err(item.bad(format!("share groups require kafka = \"{SHARE_GROUPS}\" or later")));
            }
            if let Some(given) = configured.given.iter().find(|given| UNSUPPORTED_KEYS.contains(&given.key.as_str())) {
                let wrong = given.bad_key(format!("`{}` cannot be set when using a share group", given.key));
                return Err(
                    wrong.help("configure the group instead, as in group-config = { \"share.auto.offset.reset\" = \"earliest\" }")
                );
            }
        }
        refuse_as_kafka(&configured, &config, table)?;
        // Two members of a group cannot share a static member ID.
        if let (Some(instance), Some(_)) = (&config.group_instance_id, &member.crew) {
            let own = format!("{instance}-{}", member.index + 1);
            config.group_instance_id = Value::parse(&own).expect("any string is a valid ID");
        }
        Ok((config, configured.has("enable.auto.commit")))
    }

    /// Returns the initial position of a consumer that does not set `from`. Group members start at the group's committed offsets.
    fn default_start(table: &ReadTable<'_>, config: &ConsumerConfig, reads: &Reads<'_>, name: &str) -> Read<StartFrom> {
        match config.auto_offset_reset {
            _ if config.group_id.is_some() || reads.assign.is_empty() => Ok(StartFrom::Configured),
            AutoOffsetReset::Earliest => Ok(StartFrom::Beginning),
            AutoOffsetReset::Latest => Ok(StartFrom::End),
            AutoOffsetReset::ByDuration(_) => Ok(StartFrom::Configured),
            // Without an initial position, the consumer's first poll would throw a NoOffsetForPartitionException.
            AutoOffsetReset::None => {
                let wrong = table.bad(format!("consumer `{name}` has no initial position"));
                Err(wrong.help("set `from`, which is required with auto.offset.reset = \"none\""))
            }
        }
    }
}

/// A consumer's initial assignment or subscription.
struct Reads<'a> {
    assign: Vec<(String, PartitionIndex)>,
    topics: Vec<String>,
    pattern: Option<String>,
    /// The `topics` or `pattern` entry, if present. A consumer that sets `topics` or `pattern` must belong to a consumer group.
    needs_group: Option<KeyItem<'a>>,
}

impl<'a> Reads<'a> {
    fn read(table: &ReadTable<'a>, scope: &NamesInScope) -> Read<Self> {
        let (assign, topics, pattern) = (table.get("assign"), table.get("topics"), table.get("pattern"));
        let given: Vec<_> = [&assign, &topics, &pattern].into_iter().flatten().collect();
        // Kafka also treats manual assignment, topic subscription and pattern subscription as mutually exclusive
        // (`SubscriptionState`).
        if let [first, second, ..] = given[..] {
            return Err(second.bad(format!(
                "`assign`, `topics` and `pattern` are mutually exclusive, but this consumer already has `{}`",
                first.key
            )));
        }
        if given.is_empty() && !table.has("do") {
            let wrong = table.bad("this consumer has nothing to read");
            return Err(wrong.help("add assign = [\"orders-0\"], or add group = \"g1\" and topics = [\"orders\"]"));
        }
        let needs_group = topics.clone().or_else(|| pattern.clone());
        Ok(Self {
            assign: assign.map_or(Ok(Vec::new()), |item| partitions(&item, scope))?,
            topics: topics.map_or(Ok(Vec::new()), |item| topic_names(&item, scope))?,
            pattern: pattern.map(|item| pattern_text(&item)).transpose()?,
            needs_group,
        })
    }
}

pub(crate) fn partitions(item: &KeyItem<'_>, scope: &NamesInScope) -> Read<Vec<(String, PartitionIndex)>> {
    let mut all: Vec<(String, PartitionIndex)> = Vec::new();
    for item in item.items()? {
        let partition = scope.partition(&item)?;
        if all.contains(&partition) {
            return Err(item.bad(format!("`{}` is assigned twice", item.written())));
        }
        all.push(partition);
    }
    Ok(all)
}

pub(crate) fn topic_names(item: &KeyItem<'_>, scope: &NamesInScope) -> Read<Vec<String>> {
    let mut all: Vec<String> = Vec::new();
    for item in item.items()? {
        let topic = scope.topic(&item)?;
        if all.contains(&topic) {
            return Err(item.bad(format!("`{topic}` is listed twice")));
        }
        all.push(topic);
    }
    if all.is_empty() {
        return Err(item.bad(format!("`{}` must not be empty", item.key)));
    }
    Ok(all)
}

pub(crate) fn pattern_text(item: &KeyItem<'_>) -> Read<String> {
    let text = item.text()?;
    Pattern::read(text).map_err(|code| item.bad(format!("`{text}` is not a valid pattern: {code}")))?;
    Ok(text.to_owned())
}

fn start_from(item: &KeyItem<'_>, reads: &Reads<'_>) -> Read<StartFrom> {
    if reads.needs_group.is_some() {
        let wrong = item.bad("`from` requires `assign`, because a group member starts at its committed offset");
        return Err(wrong.help("use `auto.offset.reset` to choose the position when there is no committed offset"));
    }
    Ok(seek_to(item)?.into())
}

/// The keys that are invalid with the consumer rebalance protocol, because the coordinator controls these values.
const OF_THE_CLASSIC_PROTOCOL: [&str; 3] = ["partition.assignment.strategy", "heartbeat.interval.ms", "session.timeout.ms"];

/// Rejects the configurations that the `KafkaConsumer` constructor rejects (see `ConsumerConfig.postProcessParsedConfig` and the
/// validators in `ConsumerConfig`).
///
/// A `--set` option can remove values that the file sets. An empty string clears an ID, and `group.protocol=consumer` removes the
/// classic protocol's configuration keys.
fn refuse_as_kafka(configured: &Configured<'_>, config: &ConsumerConfig, table: &ReadTable<'_>) -> Read<()> {
    let is_blank =
        |given: &&Given<'_>| given.key.starts_with("group.") && given.key.ends_with("id") && given.value.trim().is_empty();
    if let Some(given) = configured.given.iter().take(configured.in_file).find(is_blank) {
        return Err(given.bad_value(format!("`{}` cannot be empty or blank", given.key)));
    }
    if config.group_protocol == GroupProtocol::Consumer {
        let protocol = configured.given.iter().rposition(|given| given.key == "group.protocol");
        let is_from_file = protocol.is_some_and(|index| index < configured.in_file);
        let classic = configured.given.iter().enumerate().find(|(index, given)| {
            OF_THE_CLASSIC_PROTOCOL.contains(&given.key.as_str()) && (is_from_file || *index >= configured.in_file)
        });
        return classic.map_or(Ok(()), |(_, given)| {
            let wrong = given.bad_key(format!("`{}` cannot be set when group.protocol=consumer", given.key));
            Err(wrong.help(
                "the group coordinator controls this value, so set the corresponding `group.consumer.*` key in the broker \
                 configuration",
            ))
        });
    }
    // Only group members send heartbeats, so Kafka compares the heartbeat interval with the session timeout only if the consumer
    // has a group (`Heartbeat`).
    if config.group_id.is_some() && config.heartbeat_interval >= config.session_timeout {
        let error = ConfigError::BadValue {
            key: "heartbeat.interval.ms",
            value: config.heartbeat_interval.as_millis().to_string(),
            why: format!("the value must be less than session.timeout.ms, which is {}", config.session_timeout.as_millis()),
        };
        return Err(configured.refuse(Some(table), &error));
    }
    Ok(())
}
