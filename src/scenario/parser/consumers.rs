//! Parses `[[consumers]]`. The `applications` module parses the behavior of each consumer's
//! application.

use crate::changes::overlay::{GroupedSettings, OverrideSpec, TableOverlay, time};
use crate::changes::settings::{AppliedConfig, KeyValue, configure};
use crate::error::ParseResult;
use crate::format::client_tables::CONSUMER;
use crate::format::document::{KeyItem, ValidatedTable};
use crate::model::types::ConsumerSpec;
use crate::parser::applications::{
    AutoCommitSource, application, commands, default_guarantee, seek_to,
};
use crate::parser::client_names::{TableMember, explicit_number, members_of};
use crate::parser::clients::ClientParser;
use crate::parser::releases::release;
use crate::parser::scope::NamesInScope;
use crate::parser::share_consumers::{SHARE_GROUPS_RELEASE, UNSUPPORTED_KEYS, check_group};
use tribunal_kafka::client::application::CommitMode;
use tribunal_kafka::client::consumer::{ConsumerSetup, StartFrom};
use tribunal_model::config::{
    AutoOffsetReset, BrokerConfig, ConfigError, ConsumerConfig, GroupProtocol, Owner, Release,
    Value,
};
use tribunal_model::context::{Command, ConsumerCommand};
use tribunal_model::ids::PartitionIndex;
use tribunal_model::pattern::Pattern;
use tribunal_model::time::{Duration, Instant};

const OVERRIDES: OverrideSpec = OverrideSpec {
    prefix: "consumer",
    spec: &CONSUMER,
    direct_keys: &["start", "start-every", "stop", "from", "user", "kafka"],
    nested: &["processing"],
    kafka_keys: &[("group", "group.id"), ("instance", "group.instance.id")],
};

/// The first Kafka release that supports the consumer rebalance protocol (KIP-848).
pub(super) const CONSUMER_PROTOCOL: &str = "4.0";

impl ClientParser<'_, '_> {
    pub(crate) fn consumers(
        &mut self,
        scope: &NamesInScope,
        broker: &BrokerConfig,
    ) -> ParseResult<Vec<ConsumerSpec>> {
        let mut parsed = Vec::new();
        for table in self.root.tables("consumers", &CONSUMER)? {
            for member in members_of(&table)? {
                let consumer = self.consumer(&table, scope, &member)?;
                check_group(&table, &consumer, &parsed, broker)?;
                parsed.push(consumer);
            }
            table.assert_all_read();
        }
        Ok(parsed)
    }

    fn consumer(
        &mut self,
        table: &ValidatedTable<'_>,
        scope: &NamesInScope,
        member: &TableMember<'_>,
    ) -> ParseResult<ConsumerSpec> {
        let name = member.name.clone();
        let resolved = scope.process_named(&name).expect("the scope contains every client");
        // The client's process ID is already known. The `number` key is read again only so that
        // `ValidatedTable::assert_all_read` treats it as used.
        let process = explicit_number(table)?.unwrap_or(resolved);
        let GroupedSettings {
            direct: instance_id,
            nested: application_settings,
            kafka_keys: kafkas,
        } = OVERRIDES.group(self.settings_for(Owner::Consumer, member))?;
        let overlay = TableOverlay::new(&CONSUMER, Some(table), "", &instance_id)?;
        let client_release = overlay.get("kafka", release)?;
        let (mut config, auto_commit, states_reset) =
            self.consumer_config(table, member, kafkas, client_release)?;
        let writes = |table: Option<&ValidatedTable<'_>>, settings: Vec<KeyValue<'_>>| {
            self.writes(table, settings, scope, (&member.name, client_release))
        };
        let super::applications::Processing {
            application,
            guarantee,
            fails_on,
            share,
            restarts,
            commits_finished,
        } = application(
            &member.name,
            table,
            &application_settings,
            &mut config,
            auto_commit,
            writes,
        )?;
        let is_idempotence_off = |setting: &KeyValue<'_>| {
            setting.key == "processing.writes.enable.idempotence" && setting.value == "false"
        };
        // A transactional producer is always idempotent.
        if application.commit == CommitMode::Transaction
            && application_settings.iter().any(is_idempotence_off)
        {
            self.ignored_keys
                .push(format!("consumer.{}.processing.writes.enable.idempotence", member.name));
        }
        // The `security` module parses the `user` key. The key is read here only so that
        // `ValidatedTable::assert_all_read` sees it as used.
        table.get("user");
        let inputs = InputSpec::parse(table, scope)?;
        let group = config.group_id.clone();
        // `KafkaConsumer.subscribe` throws an InvalidGroupIdException without `group.id` (KIP-289).
        if let Some(item) =
            inputs.needs_group.as_ref().filter(|_| group.is_none() && share.is_none())
        {
            let error = item.error(format!("`{}` requires a consumer group", item.key));
            return Err(error.help("set `group`, or list partitions in `assign`"));
        }
        let start = overlay.get_or("start", Instant::ZERO, |item| scope.start_time(item))?;
        let stagger = overlay.get_or("start-every", Duration::ZERO, time)?;
        let start = start.plus(Duration(stagger.0.saturating_mul(member.index)));
        let stop = overlay.get("stop", |item| match scope.start_time(item)? {
            at if at <= start => {
                Err(item.error(format!("`stop` must be later than the start of `{name}`")))
            }
            at => Ok(at),
        })?;
        let mut commands = commands(table, scope, group.is_some())?;
        commands.extend(stop.map(|at| (at, Command::Consume(ConsumerCommand::Close))));
        let guarantee =
            guarantee.unwrap_or_else(|| default_guarantee(&application, &config, &commands));
        let from = overlay.get("from", |item| start_from(item, &inputs))?;
        let mut share_settings = share.iter().flat_map(|share| &share.group_config);
        let states_start = from.is_some()
            || (states_reset && config.auto_offset_reset != AutoOffsetReset::Earliest)
            || share_settings
                .any(|(key, value)| key == "share.auto.offset.reset" && value != "earliest");
        let from = match from {
            Some(from) => from,
            None => Self::default_start(table, &config, &inputs, &name)?,
        };
        let setup = ConsumerSetup {
            process,
            name,
            bootstrap: scope.bootstrap.clone(),
            config,
            assign: inputs.assign,
            from,
            subscribe: inputs.topics,
            pattern: inputs.pattern,
            application,
            fails_on,
            crashes_at_failure: restarts,
            commits_finished,
            share,
            variants: self.variants_for(client_release),
        };
        let mut consumer = ConsumerSpec {
            setup,
            start,
            commands,
            crew: member.table_id.clone(),
            promise: guarantee,
            states_start,
        };
        if table.get_or("disabled", false, KeyItem::boolean)? {
            consumer.disable(scope.end);
        }
        Ok(consumer)
    }

    /// Returns the consumer's configuration, the source of its `enable.auto.commit`, and whether it
    /// sets `auto.offset.reset`.
    fn consumer_config(
        &mut self,
        table: &ValidatedTable<'_>,
        member: &TableMember<'_>,
        settings: Vec<KeyValue<'_>>,
        client_release: Option<Release>,
    ) -> ParseResult<(ConsumerConfig, AutoCommitSource, bool)> {
        let mut config = ConsumerConfig::of(self.profile);
        for (key, value) in self.defaults(Owner::Consumer, client_release) {
            config.set(key, value).expect("a test verifies that every release default is valid");
        }
        for (token, key) in [("group", "group.id"), ("instance", "group.instance.id")] {
            let Some(item) = table.get(token) else { continue };
            if item.text()?.is_empty() {
                return Err(item.error(format!("`{token}` must not be empty")));
            }
            config.set(key, item.text()?).expect("any string is a valid ID");
        }
        let item = table.get("config");
        let configured = configure(
            Owner::Consumer,
            item.as_ref(),
            settings,
            |key, value| config.set(key, value),
            |_, _| Ok(()),
        )?;
        let name = &member.name;
        self.ignored_keys
            .extend(configured.ignored_keys.iter().map(|key| format!("consumer.{name}.{key}")));
        if let Some(setting) =
            configured.pairs.iter().rev().find(|setting| setting.key == "group.protocol")
        {
            let is_old = client_release.into_iter().chain(self.release).any(|release| {
                Release::from_name(CONSUMER_PROTOCOL).is_some_and(|first| release < first)
            });
            if is_old && config.group_protocol == GroupProtocol::Consumer {
                let error = setting.value_error(
                    "this Kafka release does not support the consumer rebalance protocol",
                );
                return Err(error
                    .help(format!("KIP-848 requires kafka = \"{CONSUMER_PROTOCOL}\" or later")));
            }
        }
        if let Some(item) = table.get("share-group") {
            if client_release.into_iter().chain(self.release).any(|release| {
                Release::from_name(SHARE_GROUPS_RELEASE).is_some_and(|first| release < first)
            }) {
                return Err(item.error(format!(
                    "share groups require kafka = \"{SHARE_GROUPS_RELEASE}\" or later"
                )));
            }
            if let Some(setting) = configured
                .pairs
                .iter()
                .find(|setting| UNSUPPORTED_KEYS.contains(&setting.key.as_str()))
            {
                let error = setting
                    .key_error(format!("`{}` cannot be set when using a share group", setting.key));
                return Err(error.help(
                    "configure the group instead, as in group-config = { \
                     \"share.auto.offset.reset\" = \"earliest\" }",
                ));
            }
        }
        validate_consumer_config(&configured, &config, table)?;
        // Two members of a group cannot share a static member ID.
        if let (Some(instance), Some(_)) = (&config.group_instance_id, &member.table_id) {
            let instance_id = format!("{instance}-{}", member.index + 1);
            config.group_instance_id =
                Value::parse(&instance_id).expect("any string is a valid ID");
        }
        let auto_commit = if configured.overrides("enable.auto.commit") {
            AutoCommitSource::Setting
        } else if configured.has("enable.auto.commit") {
            AutoCommitSource::File
        } else {
            AutoCommitSource::Default
        };
        Ok((config, auto_commit, configured.has("auto.offset.reset")))
    }

    /// Returns the initial position of a consumer that does not set `from`. Group members start at
    /// the group's committed offsets.
    fn default_start(
        table: &ValidatedTable<'_>,
        config: &ConsumerConfig,
        inputs: &InputSpec<'_>,
        name: &str,
    ) -> ParseResult<StartFrom> {
        match config.auto_offset_reset {
            _ if config.group_id.is_some() || inputs.assign.is_empty() => Ok(StartFrom::Configured),
            AutoOffsetReset::Earliest => Ok(StartFrom::Beginning),
            AutoOffsetReset::Latest => Ok(StartFrom::End),
            AutoOffsetReset::ByDuration(_) => Ok(StartFrom::Configured),
            // Without an initial position, the consumer's first poll would throw a
            // NoOffsetForPartitionException.
            AutoOffsetReset::None => {
                let error = table.error(format!("consumer `{name}` has no initial position"));
                Err(error.help("set `from`, which is required with auto.offset.reset = \"none\""))
            }
        }
    }
}

/// A consumer's initial assignment or subscription.
struct InputSpec<'a> {
    assign: Vec<(String, PartitionIndex)>,
    topics: Vec<String>,
    pattern: Option<String>,
    /// The `topics` or `pattern` entry, if present. A consumer that sets `topics` or `pattern` must
    /// belong to a consumer group.
    needs_group: Option<KeyItem<'a>>,
}

impl<'a> InputSpec<'a> {
    fn parse(table: &ValidatedTable<'a>, scope: &NamesInScope) -> ParseResult<Self> {
        let (assign, topics, pattern) =
            (table.get("assign"), table.get("topics"), table.get("pattern"));
        let specified: Vec<_> = [&assign, &topics, &pattern].into_iter().flatten().collect();
        // Kafka also treats manual assignment, topic subscription and pattern subscription as
        // mutually exclusive (`SubscriptionState`).
        if let [first, second, ..] = specified[..] {
            return Err(second.error(format!(
                "`assign`, `topics` and `pattern` are mutually exclusive, but this consumer \
                 already has `{}`",
                first.key
            )));
        }
        if specified.is_empty() && !table.has("do") {
            let error = table.error("this consumer has nothing to read");
            return Err(error.help(
                "add assign = [\"orders-0\"], or add group = \"g1\" and topics = [\"orders\"]",
            ));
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

pub(crate) fn partitions(
    item: &KeyItem<'_>,
    scope: &NamesInScope,
) -> ParseResult<Vec<(String, PartitionIndex)>> {
    let mut parsed: Vec<(String, PartitionIndex)> = Vec::new();
    for item in item.items()? {
        let partition = scope.partition(&item)?;
        if parsed.contains(&partition) {
            return Err(item.error(format!("`{}` is assigned twice", item.raw_text())));
        }
        parsed.push(partition);
    }
    Ok(parsed)
}

pub(crate) fn topic_names(item: &KeyItem<'_>, scope: &NamesInScope) -> ParseResult<Vec<String>> {
    let mut parsed: Vec<String> = Vec::new();
    for item in item.items()? {
        let topic = scope.topic(&item)?;
        if parsed.contains(&topic) {
            return Err(item.error(format!("`{topic}` is listed twice")));
        }
        parsed.push(topic);
    }
    if parsed.is_empty() {
        return Err(item.error(format!("`{}` must not be empty", item.key)));
    }
    Ok(parsed)
}

pub(crate) fn pattern_text(item: &KeyItem<'_>) -> ParseResult<String> {
    let text = item.text()?;
    Pattern::compile(text)
        .map_err(|code| item.error(format!("`{text}` is not a valid pattern: {code}")))?;
    Ok(text.to_owned())
}

fn start_from(item: &KeyItem<'_>, inputs: &InputSpec<'_>) -> ParseResult<StartFrom> {
    if inputs.needs_group.is_some() {
        let error = item.error(
            "`from` requires `assign`, because a group member starts at its committed offset",
        );
        return Err(error.help(
            "use `auto.offset.reset` to choose the position when there is no committed offset",
        ));
    }
    Ok(seek_to(item)?.into())
}

/// The keys that are invalid with the consumer rebalance protocol, because the coordinator controls
/// these values.
const CLASSIC_ONLY_KEYS: [&str; 3] =
    ["partition.assignment.strategy", "heartbeat.interval.ms", "session.timeout.ms"];

/// Rejects the configurations that the `KafkaConsumer` constructor rejects (see
/// `ConsumerConfig.postProcessParsedConfig` and the validators in `ConsumerConfig`).
///
/// A `--set` option can remove values that the file sets. An empty string clears an ID, and
/// `group.protocol=consumer` removes the classic protocol's configuration keys.
fn validate_consumer_config(
    configured: &AppliedConfig<'_>,
    config: &ConsumerConfig,
    table: &ValidatedTable<'_>,
) -> ParseResult<()> {
    let is_blank = |setting: &&KeyValue<'_>| {
        setting.key.starts_with("group.")
            && setting.key.ends_with("id")
            && setting.value.trim().is_empty()
    };
    if let Some(setting) = configured.pairs.iter().take(configured.file_entry_count).find(is_blank)
    {
        return Err(setting.value_error(format!("`{}` cannot be empty or blank", setting.key)));
    }
    if config.group_protocol == GroupProtocol::Consumer {
        let protocol = configured.pairs.iter().rposition(|setting| setting.key == "group.protocol");
        let is_from_file = protocol.is_some_and(|index| index < configured.file_entry_count);
        let classic = configured.pairs.iter().enumerate().find(|(index, setting)| {
            CLASSIC_ONLY_KEYS.contains(&setting.key.as_str())
                && (is_from_file || *index >= configured.file_entry_count)
        });
        return classic.map_or(Ok(()), |(_, setting)| {
            let invalid = setting
                .key_error(format!("`{}` cannot be set when group.protocol=consumer", setting.key));
            Err(invalid.help(
                "the group coordinator controls this value, so set the corresponding \
                 `group.consumer.*` key in the broker configuration",
            ))
        });
    }
    // Only group members send heartbeats, so Kafka compares the heartbeat interval with the session
    // timeout only if the consumer has a group (`Heartbeat`).
    if config.group_id.is_some() && config.heartbeat_interval >= config.session_timeout {
        let error = ConfigError::BadValue {
            key: "heartbeat.interval.ms",
            value: config.heartbeat_interval.as_millis().to_string(),
            why: format!(
                "the value must be less than session.timeout.ms, which is {}",
                config.session_timeout.as_millis()
            ),
        };
        return Err(configured.reject(Some(table), &error));
    }
    Ok(())
}
