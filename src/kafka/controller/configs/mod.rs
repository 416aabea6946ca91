//! Dynamic configuration of topics, brokers (KIP-226), consumer groups (KIP-848) and client quotas
//! (KIP-546).
//!
//! An operator changes configuration with an IncrementalAlterConfigs request (KIP-339). The
//! controller validates the changes and writes one metadata record per key. The changes to a single
//! resource are applied atomically.
//!
//! `validation` decides which changes are valid. Valid Kafka configuration keys that have no effect
//! in the simulator are still accepted and stored. Changing `min.insync.replicas` clears the
//! eligible leader replicas of the affected partitions.
//!
//! See Kafka's `ConfigurationControlManager`, `ControllerConfigurationValidator` and
//! `DynamicBrokerConfig`.
//!
//! The simulator does not model policies, client configurations, or the APPEND and SUBTRACT
//! operations on list values.
//!
//! Tests: `tests/machines/golden/controller/configuration_changes.script`; the subject `admin` in
//! `tests/differential`.

pub(crate) mod validation;

use tribunal_model::sorted::SortedMap;

use super::admin::ItemDecision;
use super::context::DecisionContext;
use super::elr;
use super::records::{ConfigRecord, MetadataRecord};
use super::server::Controller;
use crate::handler::Handler;
use tribunal_model::context::{Context, ReplyTo};
use tribunal_model::error::ErrorCode;
use tribunal_model::protocol::{
    ConfigChange, ConfigResource, IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse,
    NewTopic, QuotaEntity,
};
use validation::{ConfigValidator, MIN_ISR, stored_value};

impl Handler<IncrementalAlterConfigsRequest> for Controller {
    fn handle(
        &mut self,
        request: IncrementalAlterConfigsRequest,
        reply_to: ReplyTo,
        cx: &mut Context<'_>,
    ) {
        let context = self.decision_context();
        let items = decide_changes(&context, &request);
        // Kafka writes no record if a topic already has the value, so the topic keeps its eligible
        // leader replicas.
        let is_unchanged = |change: &ConfigChange| {
            let current = self
                .image()
                .config_of(&change.resource)
                .find(|(key, _)| *key == change.key)
                .map(|(_, value)| value);
            matches!(change.resource, ConfigResource::Topic(_))
                && current == new_value(change).as_deref()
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

/// Accepts or rejects all changes to each resource as a unit, because a partial update could
/// produce an unintended configuration.
pub(super) fn decide_changes(
    context: &DecisionContext<'_>,
    request: &IncrementalAlterConfigsRequest,
) -> Vec<ItemDecision> {
    let mut results: SortedMap<&ConfigResource, Result<(), ErrorCode>> = SortedMap::new();
    let mut items = Vec::with_capacity(request.changes.len());
    for change in &request.changes {
        let ConfigChange { resource, key, .. } = change;
        let result = results.entry(resource).or_insert_with(|| {
            let changes = request.changes.iter().filter(|other| other.resource == *resource);
            validate_changes(context, resource, &changes.collect::<Vec<_>>())
        });
        let result = result.map(|()| {
            let value = new_value(change);
            let record = ConfigRecord { resource: resource.clone(), key: key.clone(), value };
            vec![MetadataRecord::Config(record)]
        });
        items.push(ItemDecision { name: key.clone(), result });
    }
    items
}

fn new_value(change: &ConfigChange) -> Option<String> {
    Some(stored_value(&change.resource, &change.key, change.value.as_deref()?))
}

fn validate_changes(
    context: &DecisionContext<'_>,
    resource: &ConfigResource,
    changes: &[&ConfigChange],
) -> Result<(), ErrorCode> {
    let values: Vec<_> = changes.iter().map(|it| (it.key.as_str(), it.value.as_deref())).collect();
    let validator = ConfigValidator::for_controller(context);
    validator.validate_forwarded(resource, &values).map_err(|rejection| rejection.code)?;
    match resource {
        ConfigResource::Topic(name) if context.image.topic_by_name(name).is_none() => {
            Err(ErrorCode::UnknownTopicOrPartition)
        }
        ConfigResource::Broker(broker) if !context.is_configurable(*broker) => {
            Err(ErrorCode::BrokerIdNotRegistered)
        }
        ConfigResource::Quota(entity) => {
            changes.iter().try_for_each(|change| validate_quota(entity, change))
        }
        _ => Ok(()),
    }
}

fn validate_quota(entity: &QuotaEntity, change: &ConfigChange) -> Result<(), ErrorCode> {
    // Any key can be removed.
    let Some(value) = &change.value else { return Ok(()) };
    let value = value.parse().map_err(|_| ErrorCode::InvalidRequest)?;
    entity.check(&change.key, value).map_err(|_| ErrorCode::InvalidRequest)
}

/// Returns the configuration to store for a new topic, or INVALID_CONFIG.
pub(super) fn decide_topic_config(
    context: &DecisionContext<'_>,
    topic: &NewTopic,
) -> Result<Vec<(String, String)>, ErrorCode> {
    let validator = ConfigValidator::for_controller(context);
    validator.validate_new_topic(topic).map_err(|rejection| rejection.code)?;
    let resource = ConfigResource::Topic(topic.name.clone());
    let stored =
        |(key, value): &(String, String)| (key.clone(), stored_value(&resource, key, value));
    Ok(topic.config.iter().map(stored).collect())
}
