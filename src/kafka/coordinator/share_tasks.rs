//! The group coordinator's operations that need the share coordinator: initializing and deleting
//! the state of share partitions.
//!
//! An operation has three steps. The group coordinator first commits a record that marks the
//! partitions as not initialized. It then passes a [`ShareTask`] to the broker, which sends the
//! requests. Finally, it records the outcome. If the group coordinator fails in between, its
//! successor knows which partitions may have state.
//!
//! Source: Kafka's `GroupCoordinatorService.persisterInitialize` and
//! `persisterDeleteToGroupIdErrorMap`.

use std::sync::Arc;

use super::GroupCoordinator;
use super::context::CoordinatorContext;
use super::group::share::ShareGroup;
use super::runtime::PendingReply;
use super::share::key_of;
use super::writes::OnCommit;
use crate::replica::Partition;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{GroupId, ShareFact};
use tribunal_model::ids::{Offset, TopicPartition};
use tribunal_model::protocol::{
    DeleteShareGroupStateRequest, InitializeShareGroupStateRequest, NamedPartition, Request,
    Response, SharePartitionKey,
};

/// Requests that the broker sends on behalf of its group coordinator.
#[derive(Clone, Debug)]
pub struct ShareTask {
    pub requests: Vec<Request>,
    pub(super) group: GroupId,
    /// The admin request that is waiting for the task, with the response that it receives if the
    /// task succeeds.
    pub(super) reply: Option<PendingReply>,
}

impl GroupCoordinator {
    /// Returns the tasks whose requests the broker must send. The broker passes each task to
    /// [`GroupCoordinator::finish_share_task`] when all of its requests have a response.
    pub fn take_share_tasks(&mut self) -> Vec<ShareTask> {
        std::mem::take(&mut self.share_tasks)
    }

    /// Stores a share group, and initializes the state of the given partitions with the given start
    /// offsets.
    pub(super) fn initialize_share_state(
        &mut self,
        shard_id: TopicPartition,
        (id, group): (&GroupId, ShareGroup),
        partitions: Vec<(TopicPartition, Option<Offset>)>,
        reply: Option<PendingReply>,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<(), ErrorCode> {
        let state_epoch = group.metadata.epoch;
        let request = |(partition, start)| {
            InitializeShareGroupStateRequest {
                key: SharePartitionKey { group: id.clone(), partition },
                state_epoch,
                start,
            }
            .into()
        };
        let requests = partitions.into_iter().map(request).collect();
        self.begin_share_task(
            shard_id,
            group,
            ShareTask { requests, group: id.clone(), reply },
            ctx,
        )
    }

    /// Deletes the state of the partitions of a share group that `is_selected` accepts.
    pub(super) fn delete_share_state(
        &mut self,
        shard_id: TopicPartition,
        (id, group): (&GroupId, ShareGroup),
        is_selected: impl Fn(&TopicPartition) -> bool,
        reply: PendingReply,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<(), ErrorCode> {
        let keys = group
            .partitions
            .keys()
            .copied()
            .filter(is_selected)
            .map(|partition| SharePartitionKey { group: id.clone(), partition });
        let requests = keys.map(|key| DeleteShareGroupStateRequest { key }.into()).collect();
        self.begin_share_task(
            shard_id,
            group,
            ShareTask { requests, group: id.clone(), reply: Some(reply) },
            ctx,
        )
    }

    fn begin_share_task(
        &mut self,
        shard_id: TopicPartition,
        mut group: ShareGroup,
        task: ShareTask,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<(), ErrorCode> {
        for key in task.requests.iter().filter_map(key_of) {
            Arc::make_mut(&mut group.partitions).insert(key.partition, false);
            group.requested_at.insert(key.partition, ctx.mono());
        }
        self.store_share_group(shard_id, &task.group, group, ctx)?;
        if !task.requests.is_empty() {
            // An uncommitted group epoch must not become a state epoch, because it would fence the
            // next group coordinator.
            let end = ctx
                .partitions
                .get(shard_id)
                .map(Partition::log)
                .ok_or(ErrorCode::NotCoordinator)?
                .end_offset();
            self.delay_until_committed(shard_id, end, OnCommit::ShareTask(Box::new(task)), ctx);
        } else if let Some(reply) = task.reply {
            self.reply_when_committed(shard_id, reply, ctx);
        }
        Ok(())
    }

    /// Passes a task that changes the state of share partitions to the broker, after the group's
    /// records have been committed.
    pub(super) fn queue_share_task(
        &mut self,
        task: ShareTask,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) {
        for SharePartitionKey { group, partition } in
            task.requests.iter().filter_map(key_of).cloned()
        {
            ctx.emit(ShareFact::ShareStateRequested {
                group,
                partition,
                is_by_operator: task.reply.is_some(),
            });
        }
        self.share_tasks.push(task);
    }

    /// Continues the operation that started a task. `responses` has one entry for each request of
    /// the task.
    pub fn finish_share_task(
        &mut self,
        task: ShareTask,
        responses: &[Response],
        ctx: &mut CoordinatorContext<'_, '_>,
    ) {
        let ShareTask { requests, group, reply } = task;
        if let Some(reply) = reply
            .clone()
            .filter(|reply| matches!(reply.request, Request::DescribeShareGroupOffsets(_)))
        {
            return self.continue_describe_offsets(&group, &requests, responses, reply, ctx);
        }
        let stored = self.record_outcome(&group, &requests, responses, ctx);
        let Some(mut reply) = reply else { return };
        let shard_id = match stored {
            Ok(shard_id) => shard_id,
            Err(code) => return ctx.reply(reply.reply_to, reply.request.refused(code)),
        };
        for (key, response) in requests.iter().filter_map(key_of).zip(responses) {
            if let Some(code) = response.facts().error {
                add_error(
                    &mut reply.response,
                    &group,
                    ctx.topics.named(key.partition).as_ref(),
                    code,
                );
            }
        }
        match (&reply.request, reply.response.clone()) {
            (Request::DeleteGroups(request), Response::DeleteGroups(failed)) => {
                self.delete_groups(request, &failed.groups, reply.reply_to, ctx);
            }
            _ => self.reply_when_committed(shard_id, reply, ctx),
        }
    }

    fn record_outcome(
        &mut self,
        id: &GroupId,
        requests: &[Request],
        responses: &[Response],
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<TopicPartition, ErrorCode> {
        let shard_id = self.shard_of(id, ctx)?;
        let mut group = self.share_group(shard_id, id, false)?;
        for (key, response) in requests.iter().filter_map(key_of).zip(responses) {
            group.requested_at.remove(&key.partition);
            let partitions = Arc::make_mut(&mut group.partitions);
            match response {
                _ if response.facts().error.is_some() => {}
                Response::InitializeShareGroupState(_) => {
                    partitions.insert(key.partition, true);
                }
                _ => drop(partitions.remove(&key.partition)),
            }
        }
        self.store_share_group(shard_id, id, group, ctx)?;
        Ok(shard_id)
    }
}

/// Adds the error for one share partition to the response of an admin request.
fn add_error(
    response: &mut Response,
    group: &GroupId,
    partition: Option<&NamedPartition>,
    code: ErrorCode,
) {
    match response {
        Response::AlterShareGroupOffsets(altered) => {
            let items = altered.partitions.iter_mut().filter(|(named, _)| Some(named) == partition);
            items.for_each(|(_, error)| *error = Some(code));
        }
        Response::DeleteShareGroupOffsets(deleted) => {
            let items = deleted
                .topics
                .iter_mut()
                .filter(|(topic, _)| partition.is_some_and(|named| named.topic == *topic));
            items.for_each(|(_, error)| *error = Some(code));
        }
        Response::DeleteGroups(failed) => failed.groups.push((group.clone(), Some(code))),
        _ => {}
    }
}
