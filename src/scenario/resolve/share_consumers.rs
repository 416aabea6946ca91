//! Resolves the keys of a `[[consumers]]` table that make the consumer a member of a share group.

use crate::file::{Config, ConsumerEntry, ProcessingTable};
use crate::problem::{At, Checked, Location, given, key};
use std::sync::Arc;

use crate::model::types::ConsumerSpec;
use crate::text::{from_tree, to_tree};
use tribunal_kafka::client::share::ShareSetup;
use tribunal_model::config::{AcknowledgmentMode, BrokerConfig, ConsumerConfig, ShareGroupConfig};
use tribunal_model::event::FailureAction;
use tribunal_model::time::Duration;

/// The first Kafka release in which share groups are enabled by default.
pub(super) const SHARE_GROUPS_RELEASE: &str = "4.2";

/// The consumer configuration keys that a share consumer rejects (`ShareConsumerConfig`).
pub(super) const UNSUPPORTED_KEYS: [&str; 9] = [
    "auto.offset.reset",
    "enable.auto.commit",
    "group.instance.id",
    "isolation.level",
    "partition.assignment.strategy",
    "session.timeout.ms",
    "heartbeat.interval.ms",
    "group.protocol",
    "group.remote.assignor",
];

const RENEW_INTERVAL_MIN: Duration = Duration::from_millis(1);

/// Resolves `share-group` and the keys that depend on it. Returns `None` for a consumer that is not
/// a share consumer.
pub(super) fn share_setup(
    entry: At<'_, ConsumerEntry>,
    processing: At<'_, ProcessingTable>,
    config: &ConsumerConfig,
) -> Checked<Option<ShareSetup>> {
    let Some(group) = key!(entry.share_group?) else {
        let key = given!(processing: renew_every).chain(given!(entry: group_config)).next();
        return key.map_or(Ok(None), |key| {
            Err(key.error(format!("`{}` requires `share-group`", key.key())))
        });
    };
    if group.trim().is_empty() {
        return Err(group.error("`share-group` must not be empty"));
    }
    let unsupported =
        |key: Location<'_>| key.error(format!("a share consumer does not support `{}`", key.key()));
    if let Some(key) = given!(entry: group, instance, pattern, assign, from, r#do).next() {
        return Err(
            unsupported(key).help("a share consumer subscribes to `topics` and has no positions")
        );
    }
    if config.group_id.is_some() {
        return Err(group.error("a consumer cannot have both `share-group` and `group.id`"));
    }
    if let Some(key) =
        given!(processing: commit, writes, hands_over, commits_finished, promise).next()
    {
        return Err(unsupported(key));
    }
    let is_explicit = config.share_acknowledgment_mode == AcknowledgmentMode::Explicit;
    let needs_explicit = |key: Location<'_>, name: &str| {
        let error = key.error(format!("`{name}` requires explicit acknowledgment"));
        Err(error.help("add config = { \"share.acknowledgement.mode\" = \"explicit\" }"))
    };
    let mut setup = ShareSetup::new(Arc::new(group.to_string()));
    setup.on_failure = match key!(processing.on_failure?) {
        Some(action) if is_explicit || action.0 == FailureAction::Restart => action.0,
        Some(action) => return needs_explicit(action.location, action.text()),
        None if is_explicit => FailureAction::Release,
        None => FailureAction::Restart,
    };
    setup.renew_every = match key!(processing.renew_every?) {
        Some(every) if !is_explicit => return needs_explicit(every.location, "renew-every"),
        Some(every) if every.0 < RENEW_INTERVAL_MIN => {
            return Err(every.error("`renew-every` must be at least 1ms"));
        }
        every => every.map(|every| every.0),
    };
    if let Some(table) = &entry.group_config {
        let keys: Config = from_tree(to_tree(table))?;
        setup.group_config =
            keys.into_iter().map(|(key, value)| (key, value.to_string())).collect();
    }
    Ok(Some(setup))
}

/// Validates the share group of the consumer `new` against the brokers' bounds and against the
/// consumers that precede it.
pub(super) fn check_group(
    table: At<'_, ConsumerEntry>,
    new: &ConsumerSpec,
    earlier: &[ConsumerSpec],
    broker: &BrokerConfig,
) -> Checked<()> {
    let conflict = |a: &ConsumerSpec, other: &ConsumerSpec| {
        a.setup
            .share
            .as_ref()
            .map(|share| share.group.clone())
            .filter(|group| other.setup.config.group_id.as_ref() == Some(group))
    };
    // The members of a large group have the same conflicts as the first of them.
    let groups = |it: &ConsumerSpec| {
        (it.setup.config.group_id.clone(), it.setup.share.as_ref().map(|it| it.group.clone()))
    };
    let is_repeated =
        earlier.last().is_some_and(|it| groups(it) == groups(new) && conflict(it, new).is_none());
    let others = if is_repeated { &[] } else { earlier };
    if let Some(group) =
        others.iter().find_map(|other| conflict(new, other).or_else(|| conflict(other, new)))
    {
        return Err(table
            .error(format!("`{group}` is the ID of both a consumer group and a share group"))
            .help("rename one of the groups"));
    }
    let (Some(share), Some(item)) = (&new.setup.share, key!(table.group_config?)) else {
        return Ok(());
    };
    let others = earlier
        .iter()
        .filter_map(|other| other.setup.share.as_ref())
        .filter(|other| other.group == share.group);
    if others
        .into_iter()
        .any(|other| !other.group_config.is_empty() && other.group_config != share.group_config)
    {
        let error = item
            .error(format!("share group `{}` already has a different `group-config`", share.group));
        return Err(error.help("set `group-config` on only one of the group's consumers"));
    }
    let values = share.group_config.iter().map(|(key, value)| (key.as_str(), value.as_str()));
    ShareGroupConfig::check(broker, values).map_err(|message| item.error(message))
}
