//! The former names of renamed items, kept so that existing programs still compile. Do not use them
//! in new code.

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
use tribunal_model::renamed_methods;
use tribunal_model::time::{Duration, Instant};

tribunal_model::renamed_items! {
    broker { release = delayed_operations, upkeep = periodic_tasks }
    broker::periodic_tasks { Upkeep = PeriodicTasks }
    log { Known = LoadState, LogPlace }
    log::dump { RestDump = TrailingBytesDump }
    raft { Drained = CommittedMetadata, RaftNews = RaftNotification }
    raft::observer { Drained = CommittedMetadata }
    raft::quorum { LogLength = EpochAndOffset, held_by_majority = majority_end_offset }
    replica {
        Alignment = TruncationProtocol,
        Answered = ProposalOutcome,
        Found = ReadResult,
        OpenDelete = PendingDelete,
        ParkedDelete = DelayedDelete,
        ParkedFetch = DelayedFetch,
        ParkedId = DelayedId,
        ParkedProduce = DelayedProduce,
        Reader = FetchOrigin,
        Waiting = Watchers,
    }
    replica::isr { Answered = ProposalOutcome }
    replica::purgatory {
        OpenDelete = PendingDelete,
        OpenProduce = PendingProduce,
        ParkedDelete = DelayedDelete,
        ParkedFetch = DelayedFetch,
        ParkedId = DelayedId,
        ParkedProduce = DelayedProduce,
        Waiting = Watchers,
    }
    replica::read { Found = ReadResult, Listed = OffsetLookup, Reader = FetchOrigin }
}

#[doc(hidden)]
impl Broker {
    renamed_methods! {
        fn topic_by_default(&self, name: &str) -> NewTopic = topic_with_defaults;
        fn take_metadata(
            &mut self,
            drained: CommittedMetadata,
            end: Offset,
            leader: Option<ProcessId>,
            cx: &mut Context<'_>,
        ) = apply_local_metadata;
    }
}

#[doc(hidden)]
impl Controller {
    renamed_methods! {
        fn hand_out(
            &mut self, from: Offset, cx: &mut Context<'_>
        ) -> Option<CommittedMetadata> = read_committed_metadata;
    }
}

#[doc(hidden)]
impl MetadataImage {
    renamed_methods! {
        fn displaced(&self) -> impl Iterator<Item = TopicPartition> = imbalanced;
        fn leads_anything(&self, broker: BrokerId) -> bool = has_leaderships;
    }
}

#[doc(hidden)]
impl PartitionChange {
    renamed_methods! {
        fn nothing(partition: TopicPartition) -> Self = empty;
    }
}

#[doc(hidden)]
impl Assignor {
    renamed_methods! {
        fn named(name: &str) -> Option<Self> = from_name;
    }
}

#[doc(hidden)]
impl CurrentAssignment {
    renamed_methods! {
        fn dated(self, before: &Self) -> Self = with_assignment_epochs;
    }
}

#[doc(hidden)]
impl<A> Decision<A> {
    renamed_methods! {
        fn only(response: A) -> Self = from_response;
    }

    pub fn answering<B>(self, response: B) -> Decision<B> {
        self.with_response(response)
    }
}

#[doc(hidden)]
impl ConsumerGroup {
    renamed_methods! {
        fn note_metadata_seen(&mut self, version: u64) = set_metadata_version;
        fn note_assigned(&mut self, at: Instant) = set_assigned_at;
        fn note_reported(
            &mut self, member: &MemberId, owned: &[TopicPartition]
        ) = set_reported_partitions;
    }
}

#[doc(hidden)]
impl ProducerIds {
    renamed_methods! {
        fn is_used_up(&self) -> bool = is_exhausted;
    }
}

#[doc(hidden)]
impl GroupRecord {
    renamed_methods! {
        fn value_words(&self) -> Option<String> = format_value;
    }
}

#[doc(hidden)]
impl TransactionCoordinator {
    renamed_methods! {
        fn handle_marker_answer(
            &mut self,
            sent: &MarkerToSend,
            results: &[(TopicPartition, Option<ErrorCode>)],
            ctx: &mut CoordinatorContext<'_, '_>,
        ) = handle_marker_response;
    }
}

#[doc(hidden)]
impl Transaction {
    renamed_methods! {
        fn knows(&self, expected: ProducerIdentity) -> bool = is_valid_producer_id;
        fn after_end(&self) -> ProducerIdentity = next_producer;
    }
}

#[doc(hidden)]
impl Candidate {
    renamed_methods! {
        fn compare_dirt(&self, other: &Self) -> Ordering = compare_dirty_ratio;
    }
}

#[doc(hidden)]
impl LogLocation {
    renamed_methods! {
        fn folder(&self) -> DirectoryPath = partition_dir;
    }
}

#[doc(hidden)]
impl PartitionLog {
    renamed_methods! {
        fn remove_set_aside(
            &mut self, cx: &mut Context<'_>
        ) -> Result<(), StorageError> = delete_removed_segments;
        fn delete_due_segments(
            &mut self, view: RetentionView, cx: &mut Context<'_>
        ) -> Result<bool, StorageError> = delete_expired_segments;
        fn end_if_cut_at(&self, to: Offset) -> Offset = end_after_truncation;
    }
}

#[doc(hidden)]
impl NodeSetup {
    renamed_methods! {
        fn of_controller(&self) -> ControllerSetup = controller_setup;
    }
}

#[doc(hidden)]
impl RaftNode {
    renamed_methods! {
        fn take_news(&mut self) -> Option<RaftNotification> = take_notification;
        fn release_fetches(&mut self, cause: Step, cx: &mut Context<'_>) = complete_delayed_fetches;
        fn wants_snapshot(&self) -> bool = needs_snapshot;
    }
}

#[doc(hidden)]
impl Observer {
    renamed_methods! {
        fn handed_out(&self) -> Offset = delivered_end;
    }
}

#[doc(hidden)]
impl Partition {
    renamed_methods! {
        fn epoch_to_ask_about(&self) -> Option<LeaderEpoch> = epoch_to_query;
        fn handle_proposal_answer(
            &mut self,
            proposal: &Proposal,
            response: Result<AlteredState, ErrorCode>,
            members: &Membership,
            cx: &mut Context<'_>,
        ) -> ProposalOutcome = handle_proposal_response;
        fn delete_due_segments(
            &mut self, by_record_time: Switch, cx: &mut Context<'_>
        ) -> bool = delete_expired_segments;
        fn remove_set_aside(&mut self, cx: &mut Context<'_>) = delete_removed_segments;
        fn commitment(
            &self, required: Offset
        ) -> Option<Result<BrokerSet, ErrorCode>> = check_enough_replicas;
        fn leading(
            &self, leader_epoch: Option<LeaderEpoch>
        ) -> Result<&Leader, ErrorCode> = leader_state;
        fn check_reader(
            &self, leader_epoch: Option<LeaderEpoch>, origin: FetchOrigin
        ) -> Result<(), ErrorCode> = check_fetch_origin;
    }
}

#[doc(hidden)]
impl ReplicaSetup {
    renamed_methods! {
        fn is_fencing(&self) -> bool = validates_leader_epoch;
        fn alignment(&self) -> TruncationProtocol = truncation_protocol;
    }
}

#[doc(hidden)]
impl Purgatory {
    renamed_methods! {
        fn park_fetch(
            &mut self, fetch: DelayedFetch, partitions: &mut Partitions, cx: &Context<'_>
        ) = delay_fetch;
        fn park_produce(
            &mut self,
            produce: DelayedProduce,
            timeout: Duration,
            partitions: &mut Partitions,
            cx: &Context<'_>,
        ) = delay_produce;
        fn park_delete(
            &mut self,
            delete: DelayedDelete,
            timeout: Duration,
            partitions: &mut Partitions,
            cx: &Context<'_>,
        ) = delay_delete;
    }
}

#[deprecated(note = "renamed to `LogLocation`")]
#[doc(hidden)]
pub type LogPlace = LogLocation;
