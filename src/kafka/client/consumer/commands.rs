//! Implements the consumer calls other than poll and commit, such as subscribe, assign, seek, pause
//! and unsubscribe.
//!
//! Source: Kafka's `Consumer` interface.
//!
//! Kafka differs: in Kafka, a subscribed consumer must unsubscribe before it calls `assign`. In the
//! simulator, `assign` unsubscribes automatically.

use std::sync::Arc;

use super::{KafkaConsumer, StartFrom};
use crate::client::connection::{ClientTimer, GroupTimer};
use crate::client::membership::classic::JoinState;
use tribunal_model::context::{ConsumerCommand, Context, SeekTo};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::ClientFact;
use tribunal_model::ids::{Offset, TopicPartition};
use tribunal_model::protocol::NamedPartition;
use tribunal_model::time::Duration;

/// The default timeout of `close`.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(30);

impl KafkaConsumer {
    /// Executes a call from the application. The commit and close commands are handled by the
    /// calling application, not by this method.
    pub(in crate::client) fn handle_command(
        &mut self,
        command: ConsumerCommand,
        cx: &mut Context<'_>,
    ) {
        match command {
            ConsumerCommand::Subscribe(topics) => self.subscribe(topics, cx),
            ConsumerCommand::SubscribePattern(pattern) => self.subscribe_to_pattern(pattern, cx),
            ConsumerCommand::Assign(partitions) => self.assign(&partitions, cx),
            ConsumerCommand::Unsubscribe => {
                self.unsubscribe(cx);
            }
            ConsumerCommand::Seek(partition, to) => self.seek(partition.as_ref(), to, cx),
            ConsumerCommand::Pause(partitions) => self.pause(&partitions, true, cx),
            ConsumerCommand::Resume(partitions) => self.pause(&partitions, false, cx),
            ConsumerCommand::Commit | ConsumerCommand::Close => {}
        }
    }

    /// Replaces the assignment with the given partitions. Partitions that were already assigned
    /// keep their positions.
    fn assign(&mut self, partitions: &[NamedPartition], cx: &mut Context<'_>) {
        if self.is_subscribed() {
            self.unsubscribe(cx);
        } else {
            // Unless a commit is due, the positions of the removed partitions are never committed.
            self.auto_commit(cx);
        }
        let is_removed = |named_partition: Option<NamedPartition>| {
            named_partition.is_none_or(|named_partition| !partitions.contains(&named_partition))
        };
        let removed = self.local_ids_where(|assigned| is_removed(self.name_of(assigned)));
        self.remove(&removed);
        let owned = self.owned_names();
        for named_partition in
            partitions.iter().filter(|named_partition| !owned.contains(named_partition))
        {
            self.add(&named_partition.topic, named_partition.partition, StartFrom::Configured, cx);
        }
    }

    pub(super) fn seek(
        &mut self,
        selection: Option<&NamedPartition>,
        to: SeekTo,
        cx: &mut Context<'_>,
    ) {
        let local_ids = match selection {
            Some(named_partition) => self.find(std::slice::from_ref(named_partition), cx),
            None => self.local_ids_where(|_| true),
        };
        let should_validate = self.validates_positions();
        for local_id in local_ids {
            let Some(assigned) = self.assigned.get_mut(&local_id) else { continue };
            assigned.handle_seek(to, cx);
            // Attach the current leader to the new position. The position has no leader epoch, so
            // it is not validated.
            assigned.update_leader(
                self.metadata.leader(assigned.topic, assigned.index),
                should_validate,
            );
        }
    }

    fn pause(&mut self, selection: &[NamedPartition], is_paused: bool, cx: &mut Context<'_>) {
        let local_ids = if selection.is_empty() {
            self.local_ids_where(|_| true)
        } else {
            self.find(selection, cx)
        };
        let mut changed = Vec::new();
        for local_id in local_ids {
            let Some(assigned) =
                self.assigned.get_mut(&local_id).filter(|assigned| assigned.is_paused != is_paused)
            else {
                continue;
            };
            assigned.is_paused = is_paused;
            changed.extend(assigned.partition);
        }
        if changed.is_empty() {
            return;
        }
        let partitions = Arc::new(changed);
        cx.emit(if is_paused {
            ClientFact::PartitionsPaused { partitions }
        } else {
            ClientFact::PartitionsResumed { partitions }
        });
    }

    /// Returns the local IDs of the given partitions. Reports an error for any partition that is
    /// not assigned to the consumer (Kafka's `IllegalStateException`).
    fn find(&self, selection: &[NamedPartition], cx: &mut Context<'_>) -> Vec<u32> {
        let mut found = Vec::new();
        for named_partition in selection {
            let local_ids = self.local_ids_where(|assigned| {
                self.name_of(assigned).as_ref() == Some(named_partition)
            });
            if let Some(topic) =
                self.metadata.id_of(&named_partition.topic).filter(|_| local_ids.is_empty())
            {
                let partition = TopicPartition::new(topic, named_partition.partition);
                cx.emit(ClientFact::ReadFailed {
                    partition,
                    offset: Offset::ZERO,
                    code: ErrorCode::InvalidRequest,
                });
            }
            found.extend(local_ids);
        }
        found
    }

    /// Leaves the group and exits the process once the coordinator has responded.
    pub(in crate::client) fn leave_and_exit(&mut self, cx: &mut Context<'_>) {
        self.exits_after_leave = true;
        self.abandon_commits(cx);
        let is_joining = self.deferred_response.is_none()
            && self.classic().is_some_and(|member| member.state == JoinState::Joining);
        if self.unsubscribe(cx) {
            return;
        }
        if is_joining {
            let deadline = cx.mono().plus(self.setup.config.request_timeout.min(CLOSE_TIMEOUT));
            self.timers.set(ClientTimer::Group(GroupTimer::Close), deadline, cx.causal_context());
        } else {
            cx.exit();
        }
    }

    pub(super) fn awaits_join_to_exit(&self) -> bool {
        self.timers.due(&ClientTimer::Group(GroupTimer::Close)).is_some()
    }

    /// Called when the request to leave the group has completed or been lost.
    pub(super) fn on_leave_complete(&mut self, cx: &mut Context<'_>) {
        if self.exits_after_leave {
            cx.exit();
        }
    }
}
