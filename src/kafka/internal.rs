//! Items that only Tribunal's own crates use. This module is no API, and can change in any release.

use tribunal_model::event::GroupId;
use tribunal_model::ids::LeaderEpoch;
use tribunal_model::internal::Repairs;
use tribunal_model::time::{Instant, Timestamp};

pub use crate::broker::unused_files::unused_file;
pub use crate::broker::waits::BrokerWaits;
use crate::client::consumer::Consumer;
pub use crate::client::fetcher::decode_fetched;
use crate::client::producer::Producer;
pub use crate::controller::configs::validation::{ConfigValidator, config_level};
use crate::controller::image::MetadataImage;
pub use crate::controller::recorded::{ControllerInput, ControllerWrite};
pub use crate::coordinator::group::consumer::patterns::PATTERN_REFRESH_INTERVAL;
use crate::coordinator::group::consumer::{ConsumerGroup, Decision};
pub use crate::coordinator::pattern_record::{PatternRecord, ResolvedPattern};
use crate::coordinator::topics::TopicsView;
use crate::node::Node;
pub use crate::replica::recorded::{LeaderInput, LeaderStep};
pub use crate::waits::{
    ConsumerWaits, GroupWait, HeldRequest, MemberWait, ProducerWaits, ReadWait, TransactionWait,
    TransactionalWait,
};

/// Like [`ConsumerGroup::new`], for a group with `repairs` that has no coordinator.
#[must_use]
pub fn new_consumer_group(id: GroupId, repairs: Repairs) -> ConsumerGroup {
    let mut group = ConsumerGroup::new(id);
    group.repairs = repairs;
    group
}

/// Resolves the patterns of a group that has no coordinator, regardless of the time since the last
/// resolution. The caller applies the decision.
pub fn resolve_patterns(group: &mut ConsumerGroup, topics: &TopicsView) -> Decision<()> {
    let (decision, records) =
        group.refresh_matches(topics, None, Instant::ZERO, Timestamp::RUN_START);
    records.iter().for_each(|record| group.apply_pattern(record));
    decision
}

/// Returns the epoch and the committed metadata of a node that is an active controller.
#[must_use]
pub fn active_image(node: &Node) -> Option<(LeaderEpoch, &MetadataImage)> {
    node.controller()?.active_image()
}

impl<'a> ProducerWaits<'a> {
    #[must_use]
    pub fn new(producer: &'a Producer) -> Self {
        producer.waits()
    }
}

impl<'a> ConsumerWaits<'a> {
    /// `now` is the time by the consumer's clock.
    #[must_use]
    pub fn new(consumer: &'a Consumer, now: Instant) -> Self {
        consumer.waits(now)
    }
}
