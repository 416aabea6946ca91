//! Resolves `[[consumers]]`. The `applications` module parses the behavior of each consumer's
//! application.

use crate::file::{ConsumerEntry, Position, ProcessingTable};
use crate::model::types::ConsumerSpec;
use crate::problem::{At, Checked, Location, Text, given, key};
use crate::resolve::applications::command;
use crate::resolve::applications::{application, default_guarantee, seek_to};
use crate::resolve::clients::ClientResolver;
use crate::resolve::config::{AppliedConfig, KeyValue, configure};
use crate::resolve::members::Member;
use crate::resolve::scope::NamesInScope;
use crate::resolve::share_consumers::share_setup;
use crate::resolve::share_consumers::{SHARE_GROUPS_RELEASE, UNSUPPORTED_KEYS};
use tribunal_kafka::client::consumer::{ConsumerSetup, StartFrom};
use tribunal_model::config::{
    AutoOffsetReset, ConfigError, ConsumerConfig, GroupProtocol, Owner, Release, Value,
};
use tribunal_model::context::{Command, ConsumerCommand};
use tribunal_model::ids::PartitionIndex;
use tribunal_model::pattern::Pattern;
use tribunal_model::time::Duration;

/// The first Kafka release that supports the consumer rebalance protocol (KIP-848).
pub(crate) const CONSUMER_PROTOCOL: &str = "4.0";

impl ClientResolver<'_> {
    pub(crate) fn consumer(&mut self, member: &Member<'_, ConsumerEntry>) -> Checked<ConsumerSpec> {
        let (entry, scope, name) = (member.entry, self.scope, member.name.clone());
        let process = scope.process_named(&name).expect("the scope contains every client");
        let mut config = self.consumer_config(member)?;
        let default = ProcessingTable::default();
        let table = key!(entry.processing?).unwrap_or_else(|| entry.part(&default));
        let share = share_setup(entry, table, &config)?;
        let writes = key!(table.writes?).map(|writes| self.writes(writes, member)).transpose()?;
        let application = application(member, table, writes, &mut config)?;
        let inputs = InputSpec::new(entry, scope)?;
        let has_group = config.group_id.is_some();
        // `KafkaConsumer.subscribe` throws an InvalidGroupIdException without `group.id` (KIP-289).
        if let Some(key) = inputs.needs_group.filter(|_| !has_group && share.is_none()) {
            let error = key.error(format!("`{}` requires a consumer group", key.key()));
            return Err(error.help("set `group`, or list partitions in `assign`"));
        }
        let stagger = entry.start_every.unwrap_or_default().0;
        let start = scope.start_or_zero(key!(entry.start?))?;
        let start = start.plus(Duration(stagger.0.saturating_mul(member.index)));
        let calls = key!(entry.r#do?).into_iter().flat_map(|calls| calls.items());
        let mut commands =
            calls.map(|call| command(call, scope, has_group)).collect::<Checked<Vec<_>>>()?;
        if let Some(stop) = key!(entry.stop?) {
            if scope.start_time(stop)? <= start {
                return Err(stop.error(format!("`stop` must be later than the start of `{name}`")));
            }
            commands.push((stop.instant(), Command::Consume(ConsumerCommand::Close)));
        }
        let promise = match table.promise {
            Some(promise) => promise.0,
            None => default_guarantee(&application, &config, &commands),
        };
        let states_reset = entry.config.contains_key("auto.offset.reset");
        let share_reset = entry.group_config.as_ref().and_then(|it| it.auto_offset_reset.as_ref());
        let states_start = entry.from.is_some()
            || (states_reset && config.auto_offset_reset != AutoOffsetReset::Earliest)
            || share_reset.is_some_and(|reset| reset != "earliest");
        let from = match key!(entry.from?) {
            Some(from) => start_from(from, &inputs)?,
            None => Self::default_start(entry, &config, &inputs, &name)?,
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
            fails_on: table.fails_on.clone().map(bytes::Bytes::from),
            crashes_at_failure: share.is_none() && table.on_failure.is_some(),
            commits_finished: application.hands_over && table.commits_finished == Some(true),
            application,
            share,
            variants: self.variants_for(entry.kafka.map(|release| release.0)),
        };
        let crew = entry.count.map(|_| entry.id.clone());
        let mut consumer = ConsumerSpec { setup, start, commands, crew, promise, states_start };
        if entry.disabled == Some(true) {
            consumer.disable(scope.end);
        }
        Ok(consumer)
    }

    fn consumer_config(&mut self, member: &Member<'_, ConsumerEntry>) -> Checked<ConsumerConfig> {
        let entry = member.entry;
        let release = entry.kafka.map(|release| release.0);
        let mut config = ConsumerConfig::of(self.profile);
        for (key, value) in self.defaults(Owner::Consumer, release) {
            config.set(key, value).expect("a test verifies that every release default is valid");
        }
        for (id, key) in
            [(key!(entry.group?), "group.id"), (key!(entry.instance?), "group.instance.id")]
        {
            let Some(id) = id else { continue };
            if id.is_empty() {
                return Err(id.error(format!("`{}` must not be empty", id.key())));
            }
            config.set(key, &id).expect("any string is a valid ID");
        }
        let set = |key: &str, value: &str| config.set(key, value);
        let configured = configure(Owner::Consumer, key!(entry.config), set, |_, _| Ok(()))?;
        let name = &member.name;
        self.ignored_keys
            .extend(configured.ignored_keys.iter().map(|key| format!("consumer.{name}.{key}")));
        let is_before = |first: &str| {
            let mut releases = release.into_iter().chain(self.scope.cluster.release);
            releases.any(|release| Release::from_name(first).is_some_and(|first| release < first))
        };
        if let Some(protocol) = configured.get("group.protocol")
            && config.group_protocol == GroupProtocol::Consumer
            && is_before(CONSUMER_PROTOCOL)
        {
            let error = protocol
                .value_error("this Kafka release does not support the consumer rebalance protocol");
            return Err(
                error.help(format!("KIP-848 requires kafka = \"{CONSUMER_PROTOCOL}\" or later"))
            );
        }
        if let Some(group) = key!(entry.share_group?) {
            if is_before(SHARE_GROUPS_RELEASE) {
                return Err(group.error(format!(
                    "share groups require kafka = \"{SHARE_GROUPS_RELEASE}\" or later"
                )));
            }
            if let Some(pair) =
                configured.pairs.iter().find(|pair| UNSUPPORTED_KEYS.contains(&pair.key))
            {
                let error = pair
                    .key_error(format!("`{}` cannot be set when using a share group", pair.key));
                return Err(error.help(
                    "configure the group instead, as in group-config = { \
                     \"share.auto.offset.reset\" = \"earliest\" }",
                ));
            }
        }
        validate_consumer_config(&configured, &config, entry.location)?;
        // Two members of a group cannot share a static member ID.
        if let (Some(instance), Some(_)) = (&config.group_instance_id, entry.count) {
            let instance_id = format!("{instance}-{}", member.index + 1);
            config.group_instance_id =
                Value::parse(&instance_id).expect("any string is a valid ID");
        }
        Ok(config)
    }

    /// Returns the initial position of a consumer that does not set `from`. Group members start at
    /// the group's committed offsets.
    fn default_start(
        table: At<'_, ConsumerEntry>,
        config: &ConsumerConfig,
        inputs: &InputSpec<'_>,
        name: &str,
    ) -> Checked<StartFrom> {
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
    needs_group: Option<Location<'a>>,
}

impl<'a> InputSpec<'a> {
    fn new(entry: At<'a, ConsumerEntry>, scope: &NamesInScope) -> Checked<Self> {
        // Kafka also treats manual assignment, topic subscription and pattern subscription as
        // mutually exclusive (`SubscriptionState`).
        match Vec::from_iter(given!(entry: assign, topics, pattern))[..] {
            [first, second, ..] => {
                return Err(second.error(format!(
                    "`assign`, `topics` and `pattern` are mutually exclusive, but this consumer \
                     already has `{}`",
                    first.key()
                )));
            }
            [] if entry.r#do.is_none() => {
                return Err(entry.error("this consumer has nothing to read").help(
                    "add assign = [\"orders-0\"], or add group = \"g1\" and topics = [\"orders\"]",
                ));
            }
            _ => {}
        }
        Ok(Self {
            assign: key!(entry.assign?).map_or(Ok(Vec::new()), |list| partitions(list, scope))?,
            topics: key!(entry.topics?).map_or(Ok(Vec::new()), |list| topic_names(list, scope))?,
            pattern: key!(entry.pattern?).map(|pattern| pattern_text(&pattern)).transpose()?,
            needs_group: given!(entry: topics, pattern).next(),
        })
    }
}

pub(crate) fn partitions(
    item: At<'_, Vec<String>>,
    scope: &NamesInScope,
) -> Checked<Vec<(String, PartitionIndex)>> {
    let mut parsed: Vec<(String, PartitionIndex)> = Vec::new();
    for item in item.items() {
        let partition = scope.partition(&item)?;
        if parsed.contains(&partition) {
            return Err(item.error(format!("`{}` is assigned twice", item.as_str())));
        }
        parsed.push(partition);
    }
    Ok(parsed)
}

pub(crate) fn topic_names(item: At<'_, Vec<String>>, scope: &NamesInScope) -> Checked<Vec<String>> {
    let mut parsed: Vec<String> = Vec::new();
    for item in item.items() {
        let topic = scope.topic(&item)?;
        if parsed.contains(&topic) {
            return Err(item.error(format!("`{topic}` is listed twice")));
        }
        parsed.push(topic);
    }
    if parsed.is_empty() {
        return Err(item.error(format!("`{}` must not be empty", item.key())));
    }
    Ok(parsed)
}

pub(crate) fn pattern_text(item: &Text<'_>) -> Checked<String> {
    let text = item.value.as_str();
    Pattern::compile(text)
        .map_err(|code| item.error(format!("`{text}` is not a valid pattern: {code}")))?;
    Ok(text.to_owned())
}

fn start_from(item: At<'_, Position>, inputs: &InputSpec<'_>) -> Checked<StartFrom> {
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
pub(crate) const CLASSIC_ONLY_KEYS: [&str; 3] =
    ["partition.assignment.strategy", "heartbeat.interval.ms", "session.timeout.ms"];

/// Rejects the configurations that the `KafkaConsumer` constructor rejects (see
/// `ConsumerConfig.postProcessParsedConfig` and the validators in `ConsumerConfig`).
fn validate_consumer_config(
    configured: &AppliedConfig<'_>,
    config: &ConsumerConfig,
    table: Location<'_>,
) -> Checked<()> {
    let is_blank = |setting: &&KeyValue<'_>| {
        setting.key.starts_with("group.")
            && setting.key.ends_with("id")
            && setting.value.trim().is_empty()
    };
    if let Some(setting) = configured.pairs.iter().find(is_blank) {
        return Err(setting.value_error(format!("`{}` cannot be empty or blank", setting.key)));
    }
    if config.group_protocol == GroupProtocol::Consumer {
        let classic = configured.pairs.iter().find(|pair| CLASSIC_ONLY_KEYS.contains(&pair.key));
        return classic.map_or(Ok(()), |setting| {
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
        return Err(configured.reject(table, &error));
    }
    Ok(())
}
