//! Items that only Tribunal's own crates use. This module is no API, and can change in any release.

use tribunal_model::error::ErrorCode;
use tribunal_model::event::GroupId;
use tribunal_model::internal::Rules;
use tribunal_model::protocol::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse};

pub use crate::client::fetcher::decode_fetched;
use crate::coordinator::group::consumer::{ClassicHandover, ConsumerGroup, Decision, Environment};

/// Like [`ConsumerGroup::new`], for a group that follows `rules` without a coordinator.
#[must_use]
pub fn new_consumer_group(id: GroupId, rules: Rules) -> ConsumerGroup {
    let mut group = ConsumerGroup::new(id);
    group.rules = rules;
    group
}

/// Like [`ConsumerGroup::upgrade`], for a group that follows `rules` without a coordinator.
pub fn upgrade_consumer_group(
    id: &GroupId,
    classic: &ClassicHandover,
    request: &ConsumerGroupHeartbeatRequest,
    environment: Environment<'_>,
    rules: Rules,
) -> Result<Decision<ConsumerGroupHeartbeatResponse>, ErrorCode> {
    ConsumerGroup::upgrade_with(id, classic, request, environment, rules)
}
