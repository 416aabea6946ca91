//! Handles ListOffsets requests.
//!
//! A client can ask a partition's leader for the earliest offset, the latest offset, or the first
//! offset at or after a timestamp. Consumers use this request to reset their position, and
//! followers use it after an out-of-range fetch.
//!
//! Source: KIP-207, KIP-320; Kafka's `KafkaApis.handleListOffsetRequest`.

use super::Broker;
use super::partition_errors::emit_rejection;
use crate::handler::Handler;
use tribunal_model::context::{Context, ReplyTo};
use tribunal_model::event::ApiKey;
use tribunal_model::protocol::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsResponse, ListedOffset,
};

impl Handler<ListOffsetsRequest> for Broker {
    fn handle(&mut self, request: ListOffsetsRequest, reply_to: ReplyTo, cx: &mut Context<'_>) {
        let partitions = request.partitions.iter().map(|item| self.list_offset(item, cx)).collect();
        cx.reply(reply_to, ListOffsetsResponse { partitions }.into());
    }
}

impl Broker {
    fn list_offset(&self, item: &ListOffsetsPartition, cx: &mut Context<'_>) -> ListedOffset {
        let partition = item.partition;
        let replica = self
            .core
            .partitions
            .get(partition)
            .ok_or_else(|| self.missing_replica_error(partition));
        match replica
            .and_then(|replica| replica.list_offset(item.current_leader_epoch, item.spec, cx))
        {
            Ok(listed) => ListedOffset {
                partition,
                error: None,
                offset: listed.offset,
                timestamp: listed.timestamp,
                leader_epoch: listed.epoch,
            },
            Err(code) => {
                emit_rejection(ApiKey::ListOffsets, partition, code, cx);
                ListedOffset {
                    partition,
                    error: Some(code),
                    offset: None,
                    timestamp: None,
                    leader_epoch: None,
                }
            }
        }
    }
}
