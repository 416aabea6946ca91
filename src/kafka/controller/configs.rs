//! Dynamic configuration of topics, brokers (KIP-226), consumer groups (KIP-848) and client quotas
//! (KIP-546).
//!
//! An operator changes configuration with an IncrementalAlterConfigs request (KIP-339). The
//! controller validates the changes and writes one metadata record per key. The changes to a single
//! resource are applied atomically.
//!
//! For a topic, the controller accepts any topic-level configuration key. For a broker, the
//! controller accepts only the settings that Kafka can change without a restart. In the simulator,
//! most of those broker settings are topic defaults. Valid Kafka configuration keys that have no
//! effect in the simulator are still accepted and stored. Changing `min.insync.replicas` clears the
//! eligible leader replicas of the affected partitions.
//!
//! See Kafka's `ConfigurationControlManager`, `ControllerConfigurationValidator` and
//! `DynamicBrokerConfig`.
//!
//! The simulator does not model policies, client configurations, or the APPEND and SUBTRACT
//! operations on list values.

use tribunal_model::internal::Rule;
use tribunal_model::sorted::{SortedMap, SortedSet};

use super::admin::ItemDecision;
use super::context::DecisionContext;
use super::elr;
use super::image::set_topic_default;
use super::records::{ConfigRecord, MetadataRecord};
use super::server::Controller;
use crate::handler::Handler;
use tribunal_model::config::{
    ConfigError, ExtraBrokerConfig, GroupTimings, Lookup, Owner, Synonym, TopicConfig, known,
};
use tribunal_model::context::{Context, ReplyTo};
use tribunal_model::error::ErrorCode;
use tribunal_model::protocol::{
    ConfigChange, ConfigResource, IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse,
};

const MIN_ISR: &str = "min.insync.replicas";

/// The maximum length of a configuration value, in UTF-16 code units as in Java
/// (`ConfigurationControlManager.validateAlterConfig`).
const MAX_VALUE_LENGTH: usize = 32_767;

/// The broker configuration keys that can be changed without a restart. The list contains the keys
/// from Kafka's `LogCleaner.RECONFIGURABLE_CONFIGS` and `QuotaConfig` that the simulator models.
const DYNAMIC_KEYS: [&str; 5] = [
    "follower.replication.throttled.rate",
    "log.cleaner.backoff.ms",
    "log.cleaner.dedupe.buffer.size",
    "log.cleaner.io.buffer.load.factor",
    "log.cleaner.io.buffer.size",
];

impl Handler<IncrementalAlterConfigsRequest> for Controller {
    fn handle(
        &mut self,
        mut request: IncrementalAlterConfigsRequest,
        reply_to: ReplyTo,
        cx: &mut Context<'_>,
    ) {
        if cx.follows(Rule::NormalizeConfigValues) {
            request.changes.iter_mut().for_each(use_standard_spelling);
        }
        let mut items = decide_changes(&self.decision_context(), &request);
        if cx.follows(Rule::ConfigConstraints)
            && let Some(server) = cx.rule_setup().server
        {
            for (change, item) in request.changes.iter().zip(&mut items) {
                if item.result.is_ok()
                    && !is_within_bounds(
                        &self.decision_context(),
                        server,
                        &change.resource,
                        &request,
                    )
                {
                    item.result = Err(ErrorCode::InvalidConfig);
                }
            }
        }
        // Kafka writes no record if a topic already has the value, so the topic keeps its eligible
        // leader replicas.
        let is_unchanged = |change: &ConfigChange| {
            let current = self
                .image()
                .config_of(&change.resource)
                .find(|(key, _)| *key == change.key)
                .map(|(_, value)| value);
            matches!(change.resource, ConfigResource::Topic(_))
                && current == change.value.as_deref()
        };
        let changed = request.changes.iter().zip(&items);
        let changed = changed.filter(|(change, item)| {
            change.key == MIN_ISR && item.result.is_ok() && !is_unchanged(change)
        });
        let changed: Vec<ConfigResource> =
            changed.map(|(change, _)| change.resource.clone()).collect();
        self.write_items(
            items,
            &request,
            reply_to,
            |results| IncrementalAlterConfigsResponse(results).into(),
            cx,
        );
        if !changed.is_empty() && self.decision_context().variants().elr.is_on() {
            let records = elr::clear(self.image(), &changed);
            self.write(records, None, cx);
        }
    }
}

fn use_standard_spelling(change: &mut ConfigChange) {
    let owner = if matches!(change.resource, ConfigResource::Topic(_)) {
        Owner::Topic
    } else {
        Owner::Broker
    };
    change.value = change.value.as_deref().map(|value| owner.standard_spelling(&change.key, value));
}

/// Returns whether a resource meets Kafka's constraints between keys after the request's changes.
fn is_within_bounds(
    context: &DecisionContext<'_>,
    server: &ExtraBrokerConfig,
    resource: &ConfigResource,
    request: &IncrementalAlterConfigsRequest,
) -> bool {
    let changes = || request.changes.iter().filter(|change| change.resource == *resource);
    let unchanged = context
        .image
        .config_of(resource)
        .filter(|(key, _)| changes().all(|change| change.key != *key));
    let values: Vec<_> = unchanged
        .chain(changes().filter_map(|change| Some((change.key.as_str(), change.value.as_deref()?))))
        .collect();
    match resource {
        ConfigResource::Group(_) => {
            let timings = GroupTimings::new(&context.setup.config, values.iter().copied());
            timings.heartbeat_interval < timings.session_timeout
                && values.iter().all(|(key, value)| server.allows_group_value(key, value))
        }
        ConfigResource::Topic(_) => {
            let mut config = context.topic_defaults();
            values.iter().for_each(|(key, value)| _ = config.set(key, value));
            config.min_compaction_lag <= config.max_compaction_lag
        }
        ConfigResource::Broker(_) | ConfigResource::Cluster => {
            !values.contains(&("log.retention.ms", "0"))
        }
        ConfigResource::Quota(_) => true,
    }
}

/// Accepts or rejects all changes to each resource as a unit.
///
/// An unknown resource causes UNKNOWN_TOPIC_OR_PARTITION or BROKER_ID_NOT_REGISTERED. An unknown
/// key or an invalid value causes INVALID_CONFIG. With `elr` enabled, an attempt to set
/// `min.insync.replicas` on a single broker or to remove the cluster-wide value also causes
/// INVALID_CONFIG. A duplicate key or a broker key that requires a restart causes INVALID_REQUEST.
pub(super) fn decide_changes(
    context: &DecisionContext<'_>,
    request: &IncrementalAlterConfigsRequest,
) -> Vec<ItemDecision> {
    let mut rejected: SortedMap<&ConfigResource, ErrorCode> = SortedMap::new();
    for (index, change) in request.changes.iter().enumerate() {
        let before = request.changes.iter().take(index);
        // A request that sets the same key twice is ambiguous (`ConfigAdminManager.preprocess`).
        let is_duplicate = before
            .into_iter()
            .any(|other| other.resource == change.resource && other.key == change.key);
        let valid = if is_duplicate {
            Err(ErrorCode::InvalidRequest)
        } else {
            validate_change(context, change)
        };
        if let Err(code) = valid {
            // If one change is invalid, reject all changes to the resource, because a partial
            // update could produce an unintended configuration.
            rejected.entry(&change.resource).or_insert(code);
        }
    }
    let groups: SortedSet<&ConfigResource> = request
        .changes
        .iter()
        .map(|change| &change.resource)
        .filter(|resource| matches!(resource, ConfigResource::Group(_)))
        .collect();
    for group in groups.iter().copied() {
        let changes = request.changes.iter().filter(|change| change.resource == *group);
        let changes = changes.map(|change| (change.key.as_str(), change.value.as_deref()));
        if context.image.check_share_config(group, changes, &context.setup.config).is_err() {
            rejected.entry(group).or_insert(ErrorCode::InvalidConfig);
        }
    }
    let decide = |change: &ConfigChange| {
        let ConfigChange { resource, key, value } = change.clone();
        let result = match rejected.get(&resource) {
            Some(code) => Err(*code),
            None => {
                Ok(vec![MetadataRecord::Config(ConfigRecord { resource, key: key.clone(), value })])
            }
        };
        ItemDecision { name: key, result }
    };
    request.changes.iter().map(decide).collect()
}

fn validate_change(context: &DecisionContext<'_>, change: &ConfigChange) -> Result<(), ErrorCode> {
    let ConfigChange { resource, key, value } = change;
    let is_too_long = |value: &str| value.encode_utf16().count() > MAX_VALUE_LENGTH;
    if context.follows(Rule::LimitConfigValueLength) && value.as_deref().is_some_and(is_too_long) {
        return Err(ErrorCode::InvalidConfig);
    }
    match resource {
        ConfigResource::Topic(name) => {
            context.image.topic_by_name(name).ok_or(ErrorCode::UnknownTopicOrPartition)?;
            validate_topic_key(&mut context.topic_defaults(), key, value.as_deref())
        }
        ConfigResource::Broker(broker) => {
            if !context.is_configurable(*broker) {
                return Err(ErrorCode::BrokerIdNotRegistered);
            }
            // The controller computes eligible leader replicas from the cluster-wide value, so a
            // per-broker override would conflict with that computation (KIP-966).
            if key == MIN_ISR && context.variants().elr.is_on() {
                return Err(ErrorCode::InvalidConfig);
            }
            validate_server_key(context, key, value.as_deref())
        }
        // The cluster-wide `min.insync.replicas` cannot be removed, because the controller needs it
        // to compute eligible leader replicas.
        ConfigResource::Cluster
            if key == MIN_ISR && value.is_none() && context.variants().elr.is_on() =>
        {
            Err(ErrorCode::InvalidConfig)
        }
        ConfigResource::Cluster => validate_server_key(context, key, value.as_deref()),
        ConfigResource::Group(_) => validate_group_key(key, value.as_deref()),
        ConfigResource::Quota(entity) => {
            let value = value
                .as_deref()
                .map(str::parse)
                .transpose()
                .map_err(|_| ErrorCode::InvalidRequest)?;
            // Any key can be removed.
            value
                .map_or(Ok(()), |value| entity.check(key, value))
                .map_err(|_| ErrorCode::InvalidRequest)
        }
    }
}

fn validate_group_key(key: &str, value: Option<&str>) -> Result<(), ErrorCode> {
    if known::GROUP.contains(&key) {
        return Ok(());
    }
    let is_valid = value.is_none_or(|value| value.parse::<i32>().is_ok_and(|ms| ms > 0));
    if GroupTimings::KEYS.contains(&key) && is_valid {
        Ok(())
    } else {
        Err(ErrorCode::InvalidConfig)
    }
}

/// Validates the configuration of a new topic. Returns INVALID_CONFIG if a key or value is invalid.
pub(super) fn validate_topic_config(
    defaults: &TopicConfig,
    config: &[(String, String)],
) -> Result<(), ErrorCode> {
    let mut effective = defaults.clone();
    config.iter().try_for_each(|(key, value)| validate_topic_key(&mut effective, key, Some(value)))
}

/// Checks that `key` is a valid Kafka topic configuration key. The value is validated only if the
/// simulator models that setting.
fn validate_topic_key(
    config: &mut TopicConfig,
    key: &str,
    value: Option<&str>,
) -> Result<(), ErrorCode> {
    // Allow any configuration key to be removed, because another release may have set a key that
    // this release does not recognize.
    let Some(value) = value else { return Ok(()) };
    // Simulated brokers have no tiered storage, and Kafka rejects this setting when tiered storage
    // is disabled (`LogConfig.validateRemoteStorageOnlyIfSystemEnabled`).
    if key == "remote.storage.enable" && value == "true" {
        return Err(ErrorCode::InvalidConfig);
    }
    match config.set(key, value) {
        Ok(()) => {}
        // The configuration key is valid in Kafka but has no effect in the simulator.
        Err(ConfigError::UnknownKey(key)) if known::TOPIC.contains(&key.as_str()) => {}
        Err(ConfigError::UnknownKey(_) | ConfigError::BadValue { .. }) => {
            return Err(ErrorCode::InvalidConfig);
        }
    }
    Owner::Topic.check_range(key, value).map_err(|_| ErrorCode::InvalidConfig)
}

fn validate_server_key(
    context: &DecisionContext<'_>,
    key: &str,
    value: Option<&str>,
) -> Result<(), ErrorCode> {
    match Owner::Broker.lookup(key) {
        // The configuration key has no effect in the simulator, so any value is accepted.
        Lookup::Known => Ok(()),
        Lookup::Modelled(broker_key) if DYNAMIC_KEYS.contains(&broker_key.name) => {
            validate_broker_value(context, key, value)
        }
        Lookup::Modelled(broker_key) if known::AUTHORIZER.contains(&broker_key.name) => Ok(()),
        // A running broker would ignore the new value until it restarts.
        Lookup::Modelled(_) => Err(ErrorCode::InvalidRequest),
        // Kafka accepts unknown broker configuration keys, because plugins can define their own
        // settings.
        Lookup::Unknown(_) => Ok(()),
        Lookup::TopicDefault(synonym) => validate_topic_default(context, synonym, value),
    }
}

fn validate_broker_value(
    context: &DecisionContext<'_>,
    key: &str,
    value: Option<&str>,
) -> Result<(), ErrorCode> {
    let Some(value) = value else { return Ok(()) };
    context.setup.config.clone().set(key, value).map_err(|_| ErrorCode::InvalidConfig)?;
    Owner::Broker.check_range(key, value).map_err(|_| ErrorCode::InvalidConfig)
}

fn validate_topic_default(
    context: &DecisionContext<'_>,
    synonym: &Synonym,
    value: Option<&str>,
) -> Result<(), ErrorCode> {
    let Some(value) = value else { return Ok(()) };
    let mut config = context.topic_defaults();
    set_topic_default(&mut config, synonym.server, value).map_err(|_| ErrorCode::InvalidConfig)?;
    // Skip the range check if the broker setting and the corresponding topic setting use different
    // units.
    if synonym.factor > 1 {
        return Ok(());
    }
    Owner::Topic.check_range(synonym.topic, value).map_err(|_| ErrorCode::InvalidConfig)
}
