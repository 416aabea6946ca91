//! Share groups on a broker (KIP-932).
//!
//! The members of a share group consume the same partitions, so the partition leader decides which
//! member gets which record. A ShareFetch request *acquires* records, which locks them for the
//! member. The member then accepts, releases or rejects each record. If the member does none of
//! these in time, the lock expires and the record is delivered again.
//!
//! Three roles cooperate, and each can fail over independently:
//!
//! * The **group coordinator** tracks the members and assigns partitions to them.
//! * The **partition leader** keeps a *share partition* for each group in memory, with the state of
//!   every record in flight.
//! * The **share coordinator** stores that state in `__share_group_state`, from which a new leader
//!   reads it.
//!
//! Locks and acquisitions are never stored. After a leader failover, the records that were locked
//! are therefore delivered again, and the interrupted delivery is missing from their delivery
//! counts.
//!
//! Invariant: a member's acknowledgment succeeds only after the share coordinator has committed it.
//!
//! Source: Kafka's `SharePartitionManager` and `KafkaApis`.
//!
//! Not modeled: fetch quotas for share groups, and tiered storage.
//!
//! Tests: `tests/runs/clients/share_groups.rs`; the results of real Kafka in `tests/clients/share`.

mod acquire;
mod calls;
mod fetch;
mod partitions;
mod persister;
mod sessions;
mod window;

use std::sync::Arc;

use super::Broker;
use super::coordination::is_partition_of;
use super::core::BrokerCore;
use crate::coordinator::share::ShareCoordinator;
use crate::coordinator::share_tasks::ShareTask;
use crate::replica::Partition;
use calls::ShareCall;
use partitions::SharePartitions;
use persister::{FinishedJob, JobOwner, Persister};
use sessions::ShareSessions;
use tribunal_model::config::ShareGroupConfig;
use tribunal_model::context::{Context, IdleSkip, ReplyTo};
use tribunal_model::event::{ConnectionNumber, GroupId, SHARE_STATE_TOPIC, ShareFact};
use tribunal_model::ids::{CorrelationId, ProcessId, TopicId, TopicPartition};
use tribunal_model::protocol::{ConfigResource, Request, Response};
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::Instant;

/// A broker's state for share groups. A broker creates this state when it first needs it.
#[derive(Clone, Debug, Default)]
pub(super) struct ShareManager {
    pub(super) coordinator: ShareCoordinator,
    persister: Persister,
    partitions: SharePartitions,
    sessions: ShareSessions,
    /// The ShareFetch and ShareAcknowledge requests that have no response yet, keyed by IDs that
    /// increase in arrival order.
    calls: SortedMap<u64, ShareCall>,
    next_call: u64,
    /// Whether the broker has reported that the cluster is too small for `__share_group_state`.
    has_reported_size: bool,
}

impl ShareManager {
    pub(super) fn next_deadline(&self) -> Option<Instant> {
        let deadlines = [
            self.coordinator.next_deadline(),
            self.persister.next_deadline(),
            self.partitions.next_deadline(),
        ];
        deadlines
            .into_iter()
            .flatten()
            .chain(self.calls.values().filter_map(ShareCall::deadline))
            .min()
    }

    pub(crate) fn skip_idle(&mut self, skip: &mut IdleSkip) {
        skip.require(self.coordinator.next_deadline().or(self.persister.next_deadline()).is_none());
        for fetch in self.calls.values_mut().filter_map(|call| call.fetch.as_mut()) {
            skip.postpone_fetch(&mut fetch.deadline, fetch.max_wait);
        }
    }
}

impl BrokerCore {
    fn share_config(&self, group: &GroupId) -> ShareGroupConfig {
        let mut config = ShareGroupConfig::new(
            &self.setup.config,
            self.image.config_of(&ConfigResource::Group(Arc::clone(group))),
        );
        config.throttles = self.setup.variants.share_throttling.is_on();
        config
    }
}

impl Broker {
    /// Changes the share state, and then completes the requests and the coordinator tasks that the
    /// change has unblocked.
    fn with_shares(
        &mut self,
        cx: &mut Context<'_>,
        change: impl FnOnce(&mut ShareManager, &BrokerCore, &mut Context<'_>),
    ) {
        let (shares, core) = (self.shares.get_or_insert_default(), &self.core);
        change(shares, core, cx);
        let mut tasks = Vec::new();
        while let Some(FinishedJob { owner, responses }) = shares.persister.pop_finished() {
            match owner {
                JobOwner::Coordinator(task) => tasks.push((task, responses)),
                JobOwner::Load(key, id) => shares.finish_load(&key, id, responses, core, cx),
                JobOwner::Write { key, write, call } => {
                    shares.finish_write(&key, (write, call), &responses, core, cx);
                }
            }
        }
        shares.complete_calls(core, cx);
        shares.end_closed_connections(core, cx);
        if shares.persister.send_queued(core, cx) {
            self.create_share_state_topic(cx);
        }
        for (task, responses) in tasks {
            self.with_group_coordinator(cx, |coordinator, ctx| {
                coordinator.finish_share_task(*task, &responses, ctx);
            });
        }
    }

    fn create_share_state_topic(&mut self, cx: &mut Context<'_>) {
        let replication_factor = self.core.setup.config.share_topic_replication;
        let brokers = u32::try_from(self.core.image.alive().len()).unwrap_or(u32::MAX);
        if brokers >= replication_factor {
            return self.create_topics_on_demand([SHARE_STATE_TOPIC].into_iter(), cx);
        }
        if !std::mem::replace(&mut self.shares.get_or_insert_default().has_reported_size, true) {
            cx.emit(ShareFact::ShareStateTopicUnavailable { replication_factor, brokers });
        }
    }

    /// Sends the requests that the group coordinator needs from share coordinators and partition
    /// leaders.
    pub(super) fn start_share_tasks(&mut self, tasks: Vec<ShareTask>, cx: &mut Context<'_>) {
        self.with_shares(cx, |shares, _, _| {
            for task in tasks {
                shares
                    .persister
                    .start(task.requests.clone(), JobOwner::Coordinator(Box::new(task)));
            }
        });
    }

    pub(super) fn handle_share_state_request(
        &mut self,
        reply_to: ReplyTo,
        request: &Request,
        cx: &mut Context<'_>,
    ) {
        self.with_share_coordinator(cx, |coordinator, ctx| {
            coordinator.handle(request, reply_to, ctx);
        });
    }

    pub(super) fn handle_share_state_response(
        &mut self,
        correlation: CorrelationId,
        response: Response,
        cx: &mut Context<'_>,
    ) {
        self.with_shares(cx, |shares, core, cx| {
            shares.persister.handle_response(correlation, response, core, cx);
        });
    }

    pub(super) fn handle_share_state_disconnect(&mut self, from: ProcessId, cx: &mut Context<'_>) {
        self.with_shares(cx, |shares, core, cx| shares.persister.handle_disconnect(from, core, cx));
    }

    pub(super) fn handle_closed_connection(
        &mut self,
        connection: ConnectionNumber,
        cx: &mut Context<'_>,
    ) {
        self.with_shares(cx, |shares, _, _| shares.sessions.mark_closed(connection));
    }

    #[inline]
    pub(super) fn handle_share_deadline(&mut self, cx: &mut Context<'_>) {
        if self
            .shares
            .as_ref()
            .and_then(|shares| shares.next_deadline())
            .is_some_and(|at| at <= cx.mono())
        {
            self.with_share_coordinator(cx, ShareCoordinator::handle_deadline);
            self.with_shares(cx, |shares, core, cx| {
                shares.persister.handle_deadline(core, cx);
                shares.expire_locks(core, cx);
            });
        }
    }

    /// Completes the share coordinator's writes and the waiting ShareFetch requests after a high
    /// watermark has advanced.
    #[inline]
    pub(super) fn complete_share_operations(
        &mut self,
        partition: TopicPartition,
        cx: &mut Context<'_>,
    ) {
        let Some(shares) = &self.shares else { return };
        if shares.calls.values().any(|call| call.waits_for(partition)) {
            self.with_shares(cx, |_, _, _| {});
        }
        if is_partition_of(SHARE_STATE_TOPIC, &self.core.image, partition) {
            self.with_share_coordinator(cx, |coordinator, ctx| {
                coordinator.complete_committed_writes(partition, ctx);
            });
        }
    }

    /// Updates the share coordinator and the share partitions after the broker's role for a
    /// partition may have changed.
    pub(super) fn update_share_role(&mut self, partition: TopicPartition, cx: &mut Context<'_>) {
        let epoch = self
            .core
            .partitions
            .get(partition)
            .filter(|replica| replica.is_leader())
            .and_then(Partition::epoch);
        if is_partition_of(SHARE_STATE_TOPIC, &self.core.image, partition) {
            self.with_share_coordinator(cx, |coordinator, ctx| match epoch {
                Some(epoch) => coordinator.become_leader(partition, epoch, ctx),
                None => coordinator.resign(partition, ctx),
            });
        }
        if epoch.is_none() && self.shares.is_some() {
            self.with_shares(cx, |shares, _, cx| {
                shares.partitions.unload(|key| key.partition == partition, cx);
            });
        }
    }

    pub(super) fn delete_topic_share_state(&mut self, topic: TopicId, cx: &mut Context<'_>) {
        if self.shares.is_some() {
            self.with_share_coordinator(cx, |coordinator, ctx| {
                coordinator.delete_topic(topic, ctx);
            });
        }
    }
}
