//! The former names of renamed methods and constants, kept so that existing programs still compile.
//! Do not use them in new code.

use crate::broker::Broker;
use crate::controller::image::MetadataImage;
use crate::controller::records::PartitionChange;
use crate::controller::{Controller, ControllerSetup};
use crate::coordinator::assignor::Assignor;
use crate::coordinator::context::CoordinatorContext;
use crate::coordinator::group::consumer::{ConsumerGroup, CurrentAssignment, Decision};
use crate::coordinator::producer_ids::ProducerIds;
use crate::coordinator::records::GroupRecord;
use crate::coordinator::transaction::state::Transaction;
use crate::coordinator::transaction::{MarkerToSend, TransactionCoordinator};
use crate::log::{Candidate, LogLocation, PartitionLog, RetentionView};
use crate::node::NodeSetup;
use crate::raft::{CommittedMetadata, Observer, RaftNode, RaftNotification};
use crate::replica::leader::Leader;
use crate::replica::{
    DelayedDelete, DelayedFetch, DelayedProduce, FetchOrigin, Membership, Partition, Partitions,
    Proposal, ProposalOutcome, Purgatory, ReplicaSetup, TruncationProtocol,
};
use std::cmp::Ordering;
use tribunal_model::config::Switch;
use tribunal_model::context::Context;
use tribunal_model::error::{ErrorCode, StorageError};
use tribunal_model::event::MemberId;
use tribunal_model::files::DirectoryPath;
use tribunal_model::ids::{
    BrokerId, BrokerSet, LeaderEpoch, Offset, ProcessId, ProducerIdentity, Step, TopicPartition,
};
use tribunal_model::protocol::{AlteredState, NewTopic};
use tribunal_model::time::{Duration, Instant};

#[doc(hidden)]
impl Broker {
    pub fn topic_by_default(&self, name: &str) -> NewTopic {
        self.topic_with_defaults(name)
    }

    pub fn take_metadata(
        &mut self,
        drained: CommittedMetadata,
        end: Offset,
        leader: Option<ProcessId>,
        cx: &mut Context<'_>,
    ) {
        self.apply_local_metadata(drained, end, leader, cx);
    }
}

#[doc(hidden)]
impl Controller {
    pub fn hand_out(&mut self, from: Offset, cx: &mut Context<'_>) -> Option<CommittedMetadata> {
        self.read_committed_metadata(from, cx)
    }
}

#[doc(hidden)]
impl MetadataImage {
    pub fn displaced(&self) -> impl Iterator<Item = TopicPartition> {
        self.imbalanced()
    }

    pub fn leads_anything(&self, broker: BrokerId) -> bool {
        self.has_leaderships(broker)
    }
}

#[doc(hidden)]
impl PartitionChange {
    pub fn nothing(partition: TopicPartition) -> Self {
        Self::empty(partition)
    }
}

#[doc(hidden)]
impl Assignor {
    pub fn named(name: &str) -> Option<Self> {
        Self::from_name(name)
    }
}

#[doc(hidden)]
impl CurrentAssignment {
    pub fn dated(self, before: &Self) -> Self {
        self.with_assignment_epochs(before)
    }
}

#[doc(hidden)]
impl<A> Decision<A> {
    pub fn only(response: A) -> Self {
        Self::from_response(response)
    }

    pub fn answering<B>(self, response: B) -> Decision<B> {
        self.with_response(response)
    }
}

#[doc(hidden)]
impl ConsumerGroup {
    pub fn note_metadata_seen(&mut self, version: u64) {
        self.set_metadata_version(version);
    }

    pub fn note_assigned(&mut self, at: Instant) {
        self.set_assigned_at(at);
    }

    pub fn note_reported(&mut self, member: &MemberId, owned: &[TopicPartition]) {
        self.set_reported_partitions(member, owned);
    }
}

#[doc(hidden)]
impl ProducerIds {
    pub fn is_used_up(&self) -> bool {
        self.is_exhausted()
    }
}

#[doc(hidden)]
impl GroupRecord {
    pub fn value_words(&self) -> Option<String> {
        self.format_value()
    }
}

#[doc(hidden)]
impl TransactionCoordinator {
    pub fn handle_marker_answer(
        &mut self,
        sent: &MarkerToSend,
        results: &[(TopicPartition, Option<ErrorCode>)],
        ctx: &mut CoordinatorContext<'_, '_>,
    ) {
        self.handle_marker_response(sent, results, ctx);
    }
}

#[doc(hidden)]
impl Transaction {
    pub fn knows(&self, expected: ProducerIdentity) -> bool {
        self.is_valid_producer_id(expected)
    }

    pub fn after_end(&self) -> ProducerIdentity {
        self.next_producer()
    }
}

#[doc(hidden)]
impl Candidate {
    pub fn compare_dirt(&self, other: &Self) -> Ordering {
        self.compare_dirty_ratio(other)
    }
}

#[doc(hidden)]
impl LogLocation {
    pub fn folder(&self) -> DirectoryPath {
        self.partition_dir()
    }
}

#[doc(hidden)]
impl PartitionLog {
    pub fn remove_set_aside(&mut self, cx: &mut Context<'_>) -> Result<(), StorageError> {
        self.delete_removed_segments(cx)
    }

    pub fn delete_due_segments(
        &mut self,
        view: RetentionView,
        cx: &mut Context<'_>,
    ) -> Result<bool, StorageError> {
        self.delete_expired_segments(view, cx)
    }

    pub fn end_if_cut_at(&self, to: Offset) -> Offset {
        self.end_after_truncation(to)
    }
}

#[doc(hidden)]
impl NodeSetup {
    pub fn of_controller(&self) -> ControllerSetup {
        self.controller_setup()
    }
}

#[doc(hidden)]
impl RaftNode {
    pub fn take_news(&mut self) -> Option<RaftNotification> {
        self.take_notification()
    }

    pub fn release_fetches(&mut self, cause: Step, cx: &mut Context<'_>) {
        self.complete_delayed_fetches(cause, cx);
    }

    pub fn wants_snapshot(&self) -> bool {
        self.needs_snapshot()
    }
}

#[doc(hidden)]
impl Observer {
    pub fn handed_out(&self) -> Offset {
        self.delivered_end()
    }
}

#[doc(hidden)]
impl Partition {
    pub fn epoch_to_ask_about(&self) -> Option<LeaderEpoch> {
        self.epoch_to_query()
    }

    pub fn handle_proposal_answer(
        &mut self,
        proposal: &Proposal,
        response: Result<AlteredState, ErrorCode>,
        members: &Membership,
        cx: &mut Context<'_>,
    ) -> ProposalOutcome {
        self.handle_proposal_response(proposal, response, members, cx)
    }

    pub fn delete_due_segments(&mut self, by_record_time: Switch, cx: &mut Context<'_>) -> bool {
        self.delete_expired_segments(by_record_time, cx)
    }

    pub fn remove_set_aside(&mut self, cx: &mut Context<'_>) {
        self.delete_removed_segments(cx);
    }

    pub fn commitment(&self, required: Offset) -> Option<Result<BrokerSet, ErrorCode>> {
        self.check_enough_replicas(required)
    }

    pub fn leading(&self, leader_epoch: Option<LeaderEpoch>) -> Result<&Leader, ErrorCode> {
        self.leader_state(leader_epoch)
    }

    pub fn check_reader(
        &self,
        leader_epoch: Option<LeaderEpoch>,
        origin: FetchOrigin,
    ) -> Result<(), ErrorCode> {
        self.check_fetch_origin(leader_epoch, origin)
    }
}

#[doc(hidden)]
impl ReplicaSetup {
    pub fn is_fencing(&self) -> bool {
        self.validates_leader_epoch()
    }

    pub fn alignment(&self) -> TruncationProtocol {
        self.truncation_protocol()
    }
}

#[doc(hidden)]
impl Purgatory {
    pub fn park_fetch(
        &mut self,
        fetch: DelayedFetch,
        partitions: &mut Partitions,
        cx: &Context<'_>,
    ) {
        self.delay_fetch(fetch, partitions, cx);
    }

    pub fn park_produce(
        &mut self,
        produce: DelayedProduce,
        timeout: Duration,
        partitions: &mut Partitions,
        cx: &Context<'_>,
    ) {
        self.delay_produce(produce, timeout, partitions, cx);
    }

    pub fn park_delete(
        &mut self,
        delete: DelayedDelete,
        timeout: Duration,
        partitions: &mut Partitions,
        cx: &Context<'_>,
    ) {
        self.delay_delete(delete, timeout, partitions, cx);
    }
}
