//! Applies the configuration rules that depend on the release or on several keys, after every value
//! has been parsed on its own.
//!
//! A scenario is invalid if Kafka would reject its settings. The `fast` profile is exempt,
//! because its defaults are already outside Kafka's bounds.
//!
//! Tests: `tests/runs/parity/setting_validity.rs`.

use crate::changes::settings::{AppliedConfig, KeyValue, Settings};
use crate::error::{ParseResult, ScenarioError};
use crate::format::client_tables::{CONSUMER, PRODUCER};
use crate::format::document::ValidatedTable;
use crate::format::tables::{CLUSTER, SERVER, TOPIC};
use crate::model::types::Scenario;
use crate::parser::client_names::members_of;
use crate::parser::scope::NamesInScope;
use tribunal_model::config::{
    BrokerConfig, ConfigError, ConsumerConfig, GroupProtocol, Owner, Profile, TopicConfig,
};
use tribunal_model::time::Duration;

const TIMESTAMP_DIFFERENCE: &str = "message.timestamp.difference.max.ms";
const TIMESTAMP_LIMITS: [&str; 2] =
    ["message.timestamp.before.max.ms", "message.timestamp.after.max.ms"];
const ASSIGNOR_CLASSES: [(&str, &str); 2] = [
    ("uniform", "org.apache.kafka.coordinator.group.assignor.UniformAssignor"),
    ("range", "org.apache.kafka.coordinator.group.assignor.RangeAssignor"),
];

/// Returns whether a key sets both timestamp limits, as it did before Kafka 4.0 (KIP-937).
pub(crate) fn is_timestamp_difference(owner: Owner, key: &str) -> bool {
    matches!(
        (owner, key.strip_suffix(TIMESTAMP_DIFFERENCE)),
        (Owner::Broker, Some("log.")) | (Owner::Topic, Some(""))
    )
}

/// The explicit values of one server, topic or client.
struct Stated<'a> {
    table: ValidatedTable<'a>,
    config: AppliedConfig<'a>,
}

impl<'a> Stated<'a> {
    fn new(table: ValidatedTable<'a>, settings: Vec<KeyValue<'a>>) -> ParseResult<Self> {
        let entries = table.get("config").map_or(Ok(Vec::new()), |item| item.entries())?;
        let mut pairs =
            entries.into_iter().map(KeyValue::from_entry).collect::<ParseResult<Vec<_>>>()?;
        let file_entry_count = pairs.len();
        pairs.extend(settings);
        Ok(Self {
            table,
            config: AppliedConfig { pairs, file_entry_count, ignored_keys: Vec::new() },
        })
    }

    fn get(&self, key: &str) -> Option<&KeyValue<'a>> {
        self.config.pairs.iter().rfind(|pair| pair.key == key)
    }

    /// Returns an error if `key` is set and its value does not satisfy `is_valid`.
    fn require(&self, key: &str, is_valid: impl Fn(&str) -> bool, reason: &str) -> ParseResult<()> {
        self.get(key)
            .filter(|pair| !is_valid(pair.value.trim()))
            .map_or(Ok(()), |pair| Err(invalid(pair, reason)))
    }

    fn reject(&self, error: &ConfigError) -> ScenarioError {
        self.config.reject(Some(&self.table), error)
    }

    /// Returns the topic keys and values that replace `message.timestamp.difference.max.ms`.
    /// `prefix` is `log.` for a server.
    fn timestamp_limits(
        &self,
        prefix: &str,
        scenario: &Scenario,
    ) -> ParseResult<Vec<(String, String)>> {
        let Some(pair) = self.get(&format!("{prefix}{TIMESTAMP_DIFFERENCE}")) else {
            return Ok(Vec::new());
        };
        if scenario.cluster_release().major >= 4 {
            let [before, after] = TIMESTAMP_LIMITS;
            let error = pair.key_error(format!("`{}` was removed in Kafka 4.0", pair.key));
            return Err(error.help(format!("use `{prefix}{before}` and `{prefix}{after}`")));
        }
        self.require(
            &pair.key,
            |value| value.parse::<i64>().is_ok_and(|ms| ms >= 0),
            "expected a non-negative integer",
        )?;
        let unset =
            TIMESTAMP_LIMITS.into_iter().filter(|key| !self.config.has(&format!("{prefix}{key}")));
        Ok(unset.map(|key| (key.to_owned(), pair.value.trim().to_owned())).collect())
    }
}

fn invalid(pair: &KeyValue<'_>, reason: &str) -> ScenarioError {
    pair.value_error(format!("`{}` cannot be `{}`: {reason}", pair.key, pair.value))
}

pub(super) fn apply<'a>(
    root: &ValidatedTable<'a>,
    settings: &Settings<'a>,
    scope: &NamesInScope,
    scenario: &mut Scenario,
) -> ParseResult<()> {
    let accepts_invalid = accepts_invalid_settings(root);
    let cluster = Stated::new(
        root.required("cluster").table(&CLUSTER)?,
        settings.for_owner(Owner::Broker, ""),
    )?;
    for (key, value) in cluster.timestamp_limits("log.", scenario)? {
        scenario
            .cluster
            .topic_defaults
            .set(&key, &value)
            .map_err(|error| cluster.reject(&error))?;
    }
    scenario.no_effect.retain(|key| !is_timestamp_difference(Owner::Broker, key));
    let mut validity = Ok(());
    for (index, table) in root.tables("topics", &TOPIC)?.into_iter().enumerate() {
        let name = table.required("name").text()?.to_owned();
        let stated = Stated::new(table, settings.for_owner(Owner::Topic, &name))?;
        let limits = stated.timestamp_limits("", scenario)?;
        if stated.config.has(TIMESTAMP_DIFFERENCE) {
            scenario.no_effect.retain(|key| *key != format!("topic.{name}.{TIMESTAMP_DIFFERENCE}"));
        }
        let Some(topic) = scenario.topics.get_mut(index) else { continue };
        topic.config.extend(limits);
        let mut config = scenario.cluster.topic_defaults.clone();
        topic.config.iter().for_each(|(key, value)| _ = config.set(key, value));
        validity = validity.and_then(|()| check_compaction_lags(&stated, &config));
    }
    set_default_flush_interval(&cluster, scenario);
    shorten_assignor_names(scenario);
    if scenario.profile != Profile::Kafka {
        return Ok(());
    }
    let result = check_servers(root, &cluster, scope, scenario)
        .and(validity)
        .and_then(|()| check_topic_defaults(&cluster, &scenario.cluster.topic_defaults))
        .and_then(|()| check_clients(root, settings, scenario));
    if !accepts_invalid {
        return result;
    }
    scenario.invalid_setting = result.err().map(|error| error.message);
    Ok(())
}

pub(super) fn accepts_invalid_settings(root: &ValidatedTable<'_>) -> bool {
    root.get("invalid-settings").is_some_and(|item| item.raw_text() == "warn")
}

impl Scenario {
    /// Returns the warning for a setting that Kafka rejects and that `invalid-settings` accepts.
    #[must_use]
    pub fn invalid_setting_warnings(&self) -> Vec<String> {
        let reasons = self.invalid_setting.iter();
        reasons.map(|reason| format!("Kafka rejects this setting: {reason}")).collect()
    }
}

fn set_default_flush_interval(stated: &Stated<'_>, scenario: &mut Scenario) {
    let cluster = &mut scenario.cluster;
    // The scheduler's interval is also the default of `flush.ms`
    // (`KafkaConfig.logFlushIntervalMs`).
    if !stated.config.has("log.flush.interval.ms") {
        let configs = cluster.servers.iter().map(|server| &server.config).chain([&cluster.config]);
        // Topic defaults are shared by all servers. A server with a longer interval still flushes
        // only when its scheduler runs.
        cluster.topic_defaults.flush_interval =
            configs.map(|config| config.flush_scheduler_interval).min().unwrap_or(Duration::MAX);
    }
}

/// Kafka also accepts an assignor's class name (`GroupCoordinatorConfig.consumerGroupAssignors`).
fn shorten_assignor_names(scenario: &mut Scenario) {
    let cluster = &mut scenario.cluster;
    for config in
        cluster.servers.iter_mut().map(|server| &mut server.config).chain([&mut cluster.config])
    {
        for assignor in &mut config.group_consumer_assignors.0 {
            if let Some((name, _)) =
                ASSIGNOR_CLASSES.into_iter().find(|(_, class)| class == assignor)
            {
                name.clone_into(assignor);
            }
        }
    }
}

/// Validates the configuration of the cluster and of each entry in `[[servers]]`.
fn check_servers(
    root: &ValidatedTable<'_>,
    shared: &Stated<'_>,
    scope: &NamesInScope,
    scenario: &Scenario,
) -> ParseResult<()> {
    let cluster = &scenario.cluster;
    let has_groups = cluster.has_consumer_protocol();
    check_server(shared, &cluster.config, has_groups)?;
    for table in root.tables("servers", &SERVER)? {
        let server = scope.process(&table.required("id"))?;
        let config = cluster.spec_of(server).map_or(&cluster.config, |spec| &spec.config);
        check_server(&Stated::new(table, Vec::new())?, config, has_groups)?;
    }
    Ok(())
}

fn check_server(stated: &Stated<'_>, config: &BrokerConfig, has_groups: bool) -> ParseResult<()> {
    config
        .check_bounds(has_groups)
        .map_err(|error| stated.reject(&error).help("change one of the two settings"))?;
    let threads = stated
        .get("log.cleaner.threads")
        .and_then(|pair| pair.value.parse::<u64>().ok())
        .unwrap_or(1)
        .max(1);
    let is_large_enough = |_: &str| config.cleaner_dedupe_buffer / threads > 1 << 20;
    stated.require(
        "log.cleaner.dedupe.buffer.size",
        is_large_enough,
        "each cleaner thread needs more than 1048576 bytes",
    )?;
    // A name with a package can be a custom assignor.
    let is_assignor = |name: &str| {
        name.contains('.') || ASSIGNOR_CLASSES.iter().any(|(short, _)| *short == name.trim())
    };
    stated.require(
        "group.consumer.assignors",
        |list| list.split(',').all(is_assignor),
        "expected `uniform`, `range` or both",
    )
}

fn check_topic_defaults(cluster: &Stated<'_>, defaults: &TopicConfig) -> ParseResult<()> {
    for key in ["log.roll.hours", "log.retention.hours", "log.retention.minutes"] {
        cluster.require(
            key,
            |value| value.parse::<i32>().is_ok(),
            "the value must fit in 32 bits",
        )?;
    }
    // Unlike a topic, a server cannot have a retention time of 0.
    for key in ["log.retention.ms", "log.retention.minutes", "log.retention.hours"] {
        cluster.require(
            key,
            |_| defaults.retention_ms > Duration::ZERO,
            "the value must be at least 1, or -1 for no limit",
        )?;
    }
    check_compaction_lags(cluster, defaults)
}

fn check_compaction_lags(stated: &Stated<'_>, config: &TopicConfig) -> ParseResult<()> {
    match stated.config.pairs.iter().rfind(|pair| pair.key.ends_with(".compaction.lag.ms")) {
        Some(pair) if config.min_compaction_lag > config.max_compaction_lag => {
            Err(invalid(pair, "min.compaction.lag.ms must be at most max.compaction.lag.ms"))
        }
        _ => Ok(()),
    }
}

fn check_clients<'a>(
    root: &ValidatedTable<'a>,
    settings: &Settings<'a>,
    scenario: &Scenario,
) -> ParseResult<()> {
    for table in root.tables("producers", &PRODUCER)? {
        // An empty `--set` value removes the ID, so only the file's value is checked.
        Stated::new(table, Vec::new())?.require(
            "transactional.id",
            |id| !id.is_empty(),
            "the ID must not be blank",
        )?;
    }
    let mut consumers = scenario.consumers.iter().map(|consumer| &consumer.setup);
    for table in root.tables("consumers", &CONSUMER)? {
        let names: Vec<[String; 2]> = members_of(&table)?
            .into_iter()
            .map(|member| [member.id.to_owned(), member.name])
            .collect();
        let mut stated = Stated::new(table, Vec::new())?;
        for (names, setup) in
            names.iter().zip(&mut consumers).filter(|(_, setup)| setup.share.is_none())
        {
            stated.config.pairs.truncate(stated.config.file_entry_count);
            stated
                .config
                .pairs
                .extend(names.iter().flat_map(|name| settings.for_owner(Owner::Consumer, name)));
            check_consumer(&stated, &setup.config)?;
        }
    }
    Ok(())
}

/// Source: Kafka's `ConsumerConfig.postProcessParsedConfig`.
fn check_consumer(stated: &Stated<'_>, config: &ConsumerConfig) -> ParseResult<()> {
    for key in ["share.acknowledgement.mode", "share.acquire.mode"] {
        stated.require(key, str::is_empty, "only a member of a share group can set this key")?;
    }
    // A `--set` option that selects the classic protocol also removes the file's assignor.
    if config.group_protocol == GroupProtocol::Classic
        && (stated.config.overrides("group.remote.assignor")
            || !stated.config.overrides("group.protocol"))
    {
        stated.require(
            "group.remote.assignor",
            str::is_empty,
            "this key requires group.protocol=consumer",
        )?;
    }
    let has_group = |_: &str| config.group_id.is_some() || !config.enable_auto_commit;
    stated.require(
        "enable.auto.commit",
        has_group,
        "a consumer without a group cannot commit offsets",
    )?;
    let Some(id) = config.group_instance_id.as_ref().map(|id| id.trim()) else { return Ok(()) };
    let is_legal = |ch: char| ch.is_ascii_alphanumeric() || matches!(ch, '.' | '_' | '-');
    if id.len() <= 249 && id.chars().all(is_legal) && !matches!(id, "" | "." | "..") {
        return Ok(());
    }
    let why = "expected a name of at most 249 letters, digits, `.`, `_` and `-`".to_owned();
    Err(stated.reject(&ConfigError::BadValue {
        key: "group.instance.id",
        value: id.to_owned(),
        why,
    }))
}
