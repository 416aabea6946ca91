//! Items that only Tribunal's own crates use. This module is no API, and can change in any release.

use tribunal_model::ids::LeaderEpoch;
use tribunal_model::protocol::ConsumerGroupHeartbeatRequest;
use tribunal_model::time::Instant;

pub use crate::broker::unused_files::unused_file;
pub use crate::broker::waits::BrokerWaits;
use crate::client::consumer::Consumer;
pub use crate::client::fetcher::decode_fetched;
use crate::client::producer::Producer;
pub use crate::controller::configs::validation::{ConfigValidator, config_level};
use crate::controller::image::MetadataImage;
pub use crate::controller::recorded::{ControllerInput, ControllerWrite};
pub use crate::coordinator::group::consumer::patterns::PATTERN_REFRESH_INTERVAL;
use crate::coordinator::group::consumer::{ConsumerGroup, Decision, Environment};
pub use crate::coordinator::pattern_record::{PatternRecord, ResolvedPattern};
use crate::node::Node;
pub use crate::replica::recorded::{LeaderInput, LeaderStep};
pub use crate::waits::{
    ConsumerWaits, GroupWait, HeldRequest, MemberWait, ProducerWaits, ReadWait, TransactionWait,
    TransactionalWait,
};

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
