//! Handles OffsetForLeaderEpoch requests.
//!
//! The leader returns the offset at which a given leader epoch ends in its log. A consumer or
//! follower compares that offset with its own position to detect that the log has been truncated.
//!
//! Source: KIP-101, KIP-279, KIP-320; Kafka's `ReplicaManager.lastOffsetForLeaderEpoch`.

use super::Broker;
use super::partition_errors::emit_rejection;
use crate::handler::Handler;
use tribunal_model::context::{Context, ReplyTo};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::ApiKey;
use tribunal_model::protocol::{
    DivergingEpoch, EndOffset, OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse,
    OffsetForLeaderPartition,
};

impl Handler<OffsetForLeaderEpochRequest> for Broker {
    fn handle(
        &mut self,
        request: OffsetForLeaderEpochRequest,
        reply_to: ReplyTo,
        cx: &mut Context<'_>,
    ) {
        let partitions =
            request.partitions.iter().map(|item| self.end_offset_for_epoch(item, cx)).collect();
        cx.reply(reply_to, OffsetForLeaderEpochResponse { partitions }.into());
    }
}

impl Broker {
    fn end_offset_for_epoch(
        &self,
        item: &OffsetForLeaderPartition,
        cx: &mut Context<'_>,
    ) -> EndOffset {
        let partition = item.partition;
        match self.look_up_epoch(item) {
            Ok(found) => EndOffset {
                partition,
                error: None,
                leader_epoch: found.map(|epoch_end| epoch_end.epoch),
                end_offset: found.map(|epoch_end| epoch_end.end_offset),
            },
            Err(code) => {
                emit_rejection(ApiKey::OffsetForLeaderEpoch, partition, code, cx);
                EndOffset { partition, error: Some(code), leader_epoch: None, end_offset: None }
            }
        }
    }

    fn look_up_epoch(
        &self,
        item: &OffsetForLeaderPartition,
    ) -> Result<Option<DivergingEpoch>, ErrorCode> {
        let replica = self
            .core
            .partitions
            .get(item.partition)
            .ok_or_else(|| self.missing_replica_error(item.partition))?;
        // Respond only if this replica is the leader in the epoch that the client expects, because
        // another replica's log may contain different epochs (KIP-320).
        replica.leader_state(item.current_leader_epoch)?;
        Ok(replica.end_of_epoch(item.leader_epoch))
    }
}
