//! Handles the admin requests for the offsets of a share group.
//!
//! The offsets can be changed only while the group has no members. To describe them, the group
//! coordinator reads the stored state from the share coordinators, and then the high watermarks
//! from the partition leaders (KIP-1226).
//!
//! Source: Kafka's `GroupCoordinatorService`.

use super::GroupCoordinator;
use super::context::CoordinatorContext;
use super::requests::TryHandler;
use super::runtime::PendingReply;
use super::share::key_of;
use super::share_tasks::ShareTask;
use tribunal_model::context::ReplyTo;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::GroupId;
use tribunal_model::ids::TopicPartition;
use tribunal_model::protocol::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse, DeleteShareGroupOffsetsRequest,
    DeleteShareGroupOffsetsResponse, DescribeShareGroupOffsetsRequest,
    DescribeShareGroupOffsetsResponse, ListOffsetsPartition, ListOffsetsRequest, NamedPartition,
    OffsetSpec, ReadShareGroupStateSummaryRequest, Request, Response, ShareOffset,
    SharePartitionKey,
};
use tribunal_model::sorted::{SortedMap, SortedSet};

fn resolve_partition(
    named: &NamedPartition,
    ctx: &CoordinatorContext<'_, '_>,
) -> Option<TopicPartition> {
    ctx.topics
        .partition(&named.topic, named.partition)
        .filter(|partition| ctx.image.partition(*partition).is_some())
}

impl TryHandler<AlterShareGroupOffsetsRequest> for GroupCoordinator {
    fn try_handle(
        &mut self,
        request: &AlterShareGroupOffsetsRequest,
        reply_to: ReplyTo,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<(), ErrorCode> {
        let shard_id = self.shard_of(&request.group, ctx)?;
        let group = self.share_group(shard_id, &request.group, true)?;
        if !group.members.is_empty() {
            return Err(ErrorCode::NonEmptyGroup);
        }
        let starts = request
            .partitions
            .iter()
            .filter_map(|(named, start)| Some((resolve_partition(named, ctx)?, *start)))
            .collect();
        let error = |named: &NamedPartition| {
            resolve_partition(named, ctx).is_none().then_some(ErrorCode::UnknownTopicOrPartition)
        };
        let partitions =
            request.partitions.iter().map(|(named, _)| (named.clone(), error(named))).collect();
        let response = AlterShareGroupOffsetsResponse { error: None, partitions }.into();
        let reply = PendingReply { reply_to, response, request: request.clone().into() };
        self.initialize_share_state(shard_id, (&request.group, group), starts, Some(reply), ctx)
    }
}

impl TryHandler<DeleteShareGroupOffsetsRequest> for GroupCoordinator {
    fn try_handle(
        &mut self,
        request: &DeleteShareGroupOffsetsRequest,
        reply_to: ReplyTo,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<(), ErrorCode> {
        let shard_id = self.shard_of(&request.group, ctx)?;
        let group = self.share_group(shard_id, &request.group, false)?;
        if !group.members.is_empty() {
            return Err(ErrorCode::NonEmptyGroup);
        }
        let consumed: SortedSet<_> =
            group.partitions.keys().map(|partition| partition.topic).collect();
        let id_of = |name: &String| {
            ctx.topics.topic(name).map(|(topic, _)| topic).filter(|topic| consumed.contains(topic))
        };
        let selected: SortedSet<_> = request.topics.iter().filter_map(id_of).collect();
        let topics = request.topics.iter().map(|name| {
            (name.clone(), id_of(name).is_none().then_some(ErrorCode::UnknownTopicOrPartition))
        });
        let response =
            DeleteShareGroupOffsetsResponse { error: None, topics: topics.collect() }.into();
        let reply = PendingReply { reply_to, response, request: request.clone().into() };
        self.delete_share_state(
            shard_id,
            (&request.group, group),
            |partition| selected.contains(&partition.topic),
            reply,
            ctx,
        )
    }
}

impl TryHandler<DescribeShareGroupOffsetsRequest> for GroupCoordinator {
    fn try_handle(
        &mut self,
        request: &DescribeShareGroupOffsetsRequest,
        reply_to: ReplyTo,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<(), ErrorCode> {
        let shard_id = self.shard_of(&request.group, ctx)?;
        let named = request.partitions.clone().unwrap_or_else(|| {
            let group = self.share_group(shard_id, &request.group, false).unwrap_or_default();
            let initialized =
                group.partitions.keys().filter(|partition| group.is_initialized(partition));
            initialized.filter_map(|partition| ctx.topics.named(*partition)).collect()
        });
        let partitions: SortedSet<_> =
            named.iter().filter_map(|named| resolve_partition(named, ctx)).collect();
        let keys = partitions
            .into_iter()
            .map(|partition| SharePartitionKey { group: request.group.clone(), partition });
        let requests = keys.map(|key| ReadShareGroupStateSummaryRequest { key }.into()).collect();
        let partitions =
            named.into_iter().map(|named| (named, Ok(ShareOffset::default()))).collect();
        let response = DescribeShareGroupOffsetsResponse { error: None, partitions }.into();
        self.send_or_respond(
            &request.group,
            requests,
            PendingReply { reply_to, response, request: request.clone().into() },
            ctx,
        );
        Ok(())
    }
}

impl GroupCoordinator {
    fn send_or_respond(
        &mut self,
        group: &GroupId,
        requests: Vec<Request>,
        reply: PendingReply,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) {
        if requests.is_empty() {
            ctx.reply(reply.reply_to, reply.response);
        } else {
            self.share_tasks.push(ShareTask { requests, group: group.clone(), reply: Some(reply) });
        }
    }

    /// Adds either the stored states or the high watermarks to a DescribeShareGroupOffsets
    /// response. Between the two steps, the `lag` field holds the number of offsets above the start
    /// offset that are already acknowledged or archived.
    pub(super) fn continue_describe_offsets(
        &mut self,
        group: &GroupId,
        requests: &[Request],
        responses: &[Response],
        mut reply: PendingReply,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) {
        let Response::DescribeShareGroupOffsets(described) = &mut reply.response else { return };
        let partitions = requests.iter().filter_map(|request| {
            key_of(request).map(|key| key.partition).or(request.facts().partition)
        });
        let responses: SortedMap<TopicPartition, &Response> = partitions.zip(responses).collect();
        let mut next = Vec::new();
        for (named, result) in &mut described.partitions {
            let Some(partition) = resolve_partition(named, ctx) else { continue };
            match (responses.get(&partition), *result) {
                (Some(Response::ReadShareGroupStateSummary(summary)), _) => {
                    // Kafka reports a partition whose state cannot be read as having no start
                    // offset.
                    let Ok(state) = &summary.result else { continue };
                    let lag = state.start.map(|_| state.delivery_complete);
                    *result = Ok(ShareOffset {
                        start: state.start,
                        leader_epoch: state.leader_epoch,
                        lag,
                    });
                    let item = ListOffsetsPartition {
                        partition,
                        current_leader_epoch: None,
                        spec: OffsetSpec::Latest,
                    };
                    next.extend(
                        state.start.map(|_| ListOffsetsRequest { partitions: vec![item] }.into()),
                    );
                }
                (
                    Some(Response::ListOffsets(listed)),
                    Ok(offset @ ShareOffset { start: Some(start), lag: Some(complete), .. }),
                ) => {
                    let Some(listed) = listed.partitions.first() else { continue };
                    let lag = listed.offset.map(|end| end.since(start).saturating_sub(complete));
                    *result = listed.error.map_or(Ok(ShareOffset { lag, ..offset }), Err);
                }
                _ => {}
            }
        }
        self.send_or_respond(group, next, reply, ctx);
    }
}
