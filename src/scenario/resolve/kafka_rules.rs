//! Applies the configuration rules that depend on the release or on several keys, after every value
//! has been parsed on its own.
//!
//! A scenario is invalid if Kafka would reject its settings. The `fast` profile is exempt,
//! because its defaults are already outside Kafka's bounds.
//!
//! Tests: `tests/runs/parity/setting_validity.rs`.

use crate::file::{Config, ConsumerEntry, InvalidSettings, ScenarioFile, Word};
use crate::model::types::Scenario;
use crate::problem::{At, Checked, Location, Problems, key};
use crate::resolve::config::AppliedConfig;
use crate::resolve::config::invalid_value;
use crate::resolve::members::Members;
use crate::resolve::scope::NamesInScope;
use std::collections::BTreeMap;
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

impl AppliedConfig<'_> {
    /// Returns the topic keys and values that replace `message.timestamp.difference.max.ms`.
    /// `prefix` is `log.` for a server.
    fn timestamp_limits(
        &self,
        prefix: &str,
        scenario: &Scenario,
    ) -> Checked<Vec<(String, String)>> {
        let Some(pair) = self.get(&format!("{prefix}{TIMESTAMP_DIFFERENCE}")) else {
            return Ok(Vec::new());
        };
        if scenario.cluster_release().major >= 4 {
            let [before, after] = TIMESTAMP_LIMITS;
            let error = pair.key_error(format!("`{}` was removed in Kafka 4.0", pair.key));
            return Err(error.help(format!("use `{prefix}{before}` and `{prefix}{after}`")));
        }
        self.require(
            pair.key,
            |value| value.parse::<i64>().is_ok_and(|ms| ms >= 0),
            "expected a non-negative integer",
        )?;
        let unset = TIMESTAMP_LIMITS.into_iter().filter(|key| !self.has(&format!("{prefix}{key}")));
        Ok(unset.map(|key| (key.to_owned(), pair.value.trim().to_owned())).collect())
    }
}

pub(super) fn apply(
    file: At<'_, ScenarioFile>,
    members: &Members,
    scope: &NamesInScope,
    scenario: &mut Scenario,
    problems: &mut Problems,
) {
    let table = key!(file.cluster);
    let cluster = AppliedConfig::stated(key!(table.config));
    for (key, value) in
        problems.keep(cluster.timestamp_limits("log.", scenario)).unwrap_or_default()
    {
        let result = scenario.cluster.topic_defaults.set(&key, &value);
        problems.keep(result.map_err(|error| cluster.reject(table.location, &error)));
    }
    scenario.no_effect.retain(|key| !is_timestamp_difference(Owner::Broker, key));
    let mut rejected = Problems::default();
    for (index, entry) in key!(file.topics).items().enumerate() {
        let stated = AppliedConfig::stated(key!(entry.config));
        let limits = problems.keep(stated.timestamp_limits("", scenario)).unwrap_or_default();
        if stated.has(TIMESTAMP_DIFFERENCE) {
            scenario
                .no_effect
                .retain(|key| *key != format!("topic.{}.{TIMESTAMP_DIFFERENCE}", entry.name));
        }
        let Some(topic) = scenario.topics.get_mut(index) else { continue };
        topic.config.extend(limits);
        let mut config = scenario.cluster.topic_defaults.clone();
        topic.config.iter().for_each(|(key, value)| _ = config.set(key, value));
        rejected.keep(check_compaction_lags(&stated, &config));
    }
    set_default_flush_interval(&cluster, scenario);
    shorten_assignor_names(scenario);
    if scenario.profile != Profile::Kafka {
        return;
    }
    rejected.keep(check_servers(file, scope, scenario));
    rejected.keep(check_topic_defaults(&cluster, &scenario.cluster.topic_defaults));
    check_clients(file, members, scenario, &mut rejected);
    if file.invalid_settings == Some(Word(InvalidSettings::Warn)) {
        scenario.invalid_setting = rejected.0.into_iter().next().map(|problem| problem.message);
    } else {
        problems.0.append(&mut rejected.0);
    }
}

impl Scenario {
    /// Returns the warning for a setting that Kafka rejects and that `invalid-settings` accepts.
    #[must_use]
    pub fn invalid_setting_warnings(&self) -> Vec<String> {
        let reasons = self.invalid_setting.iter();
        reasons.map(|reason| format!("Kafka rejects this setting: {reason}")).collect()
    }
}

fn set_default_flush_interval(stated: &AppliedConfig<'_>, scenario: &mut Scenario) {
    let cluster = &mut scenario.cluster;
    // The scheduler's interval is also the default of `flush.ms`
    // (`KafkaConfig.logFlushIntervalMs`).
    if !stated.has("log.flush.interval.ms") {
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
    file: At<'_, ScenarioFile>,
    scope: &NamesInScope,
    scenario: &Scenario,
) -> Checked<()> {
    let cluster = &scenario.cluster;
    let has_groups = cluster.has_consumer_protocol();
    let table = key!(file.cluster);
    check_server(key!(table.config), table.location, &cluster.config, has_groups)?;
    for entry in key!(file.servers).items() {
        if let Some(server) = scope.process_named(&entry.id).and_then(|id| cluster.spec_of(id)) {
            check_server(key!(entry.config), entry.location, &server.config, has_groups)?;
        }
    }
    Ok(())
}

fn check_server(
    keys: At<'_, Config>,
    table: Location<'_>,
    config: &BrokerConfig,
    has_groups: bool,
) -> Checked<()> {
    let stated = AppliedConfig::stated(keys);
    config
        .check_bounds(has_groups)
        .map_err(|error| stated.reject(table, &error).help("change one of the two settings"))?;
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

fn check_topic_defaults(cluster: &AppliedConfig<'_>, defaults: &TopicConfig) -> Checked<()> {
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

fn check_compaction_lags(stated: &AppliedConfig<'_>, config: &TopicConfig) -> Checked<()> {
    match stated.pairs.iter().rfind(|pair| pair.key.ends_with(".compaction.lag.ms")) {
        Some(pair) if config.min_compaction_lag > config.max_compaction_lag => {
            Err(invalid_value(pair, "min.compaction.lag.ms must be at most max.compaction.lag.ms"))
        }
        _ => Ok(()),
    }
}

fn check_clients(
    file: At<'_, ScenarioFile>,
    members: &Members,
    scenario: &Scenario,
    rejected: &mut Problems,
) {
    rejected.each(key!(file.producers).items(), |entry| {
        let stated = AppliedConfig::stated(key!(entry.config));
        stated.require("transactional.id", |id| !id.is_empty(), "the ID must not be blank")
    });
    let setups = scenario
        .consumers
        .iter()
        .map(|consumer| &consumer.setup)
        .filter(|setup| setup.share.is_none());
    let configs = BTreeMap::from_iter(setups.map(|setup| (&setup.name, &setup.config)));
    for member in key!(file.consumers).items().flat_map(|entry| members.consumers(entry)) {
        if let Some(config) = configs.get(&member.name) {
            rejected.keep(
                check_consumer(member.entry, config).map_err(|problem| member.blame(problem)),
            );
        }
    }
}

/// Source: Kafka's `ConsumerConfig.postProcessParsedConfig`.
fn check_consumer(entry: At<'_, ConsumerEntry>, config: &ConsumerConfig) -> Checked<()> {
    let stated = AppliedConfig::stated(key!(entry.config));
    for key in ["share.acknowledgement.mode", "share.acquire.mode"] {
        stated.require(key, str::is_empty, "only a member of a share group can set this key")?;
    }
    if config.group_protocol == GroupProtocol::Classic {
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
    Err(stated.reject(
        entry.location,
        &ConfigError::BadValue { key: "group.instance.id", value: id.to_owned(), why },
    ))
}
