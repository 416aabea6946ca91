//! Partition reassignment, which moves replicas between brokers (KIP-455).
//!
//! The controller first adds the new replicas to the partition's assignment, and the new replicas
//! start fetching from the leader. Once the target replicas are in sync, the controller removes the
//! old replicas. On every partition change, the controller checks whether a reassignment can
//! complete (see [`super::elections`]).
//!
//! Invariant: during a reassignment, the partition has both the old and the new replicas. `adding`
//! lists the replicas being added, and `removing` lists the replicas being removed. Canceling a
//! reassignment restores the original replicas.
//!
//! See Kafka's `ReplicationControlManager.alterPartitionReassignments`,
//! `PartitionReassignmentReplicas` and `PartitionReassignmentRevert`.
//!
//! Replication throttling is implemented by the replicator, not by the controller. The simulator
//! does not model moving a replica between the log directories of one broker.

use tribunal_model::sorted::SortedSet;

use super::admin::ItemDecision;
use super::context::DecisionContext;
use super::elections::{ElectionKind, LeaderElector, TargetState};
use super::records::MetadataRecord;
use super::server::Controller;
use crate::handler::Handler;
use tribunal_model::context::{Context, ReplyTo};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::PartitionFacts;
use tribunal_model::ids::{BrokerId, BrokerSet, TopicPartition};
use tribunal_model::protocol::{
    AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse, Reassignment,
};

impl Handler<AlterPartitionReassignmentsRequest> for Controller {
    fn handle(
        &mut self,
        request: AlterPartitionReassignmentsRequest,
        reply_to: ReplyTo,
        cx: &mut Context<'_>,
    ) {
        let items = decide_reassignments(&self.decision_context(), &request);
        self.write_items(
            items,
            &request,
            reply_to,
            |results| AlterPartitionReassignmentsResponse(results).into(),
            cx,
        );
    }
}

/// Evaluates the reassignment of each partition independently.
///
/// A partition can fail with UNKNOWN_TOPIC_OR_PARTITION, with NO_REASSIGNMENT_IN_PROGRESS, or with
/// INVALID_REQUEST if it is listed twice. The error is INVALID_REPLICA_ASSIGNMENT if the replica
/// list is empty, has a duplicate or includes an unknown broker, or if a cancellation would leave
/// no replica in sync.
fn decide_reassignments(
    context: &DecisionContext<'_>,
    request: &AlterPartitionReassignmentsRequest,
) -> Vec<ItemDecision> {
    let mut elector = LeaderElector::new(context);
    let mut seen = SortedSet::new();
    let mut items = Vec::with_capacity(request.partitions.len());
    for item in &request.partitions {
        let is_first = seen.insert(&item.partition);
        let result = if is_first {
            decide_reassignment(context, &mut elector, item)
        } else {
            Err(ErrorCode::InvalidRequest)
        };
        items.push(ItemDecision { name: item.partition.to_string(), result });
    }
    items
}

fn decide_reassignment(
    context: &DecisionContext<'_>,
    elector: &mut LeaderElector<'_>,
    item: &Reassignment,
) -> Result<Vec<MetadataRecord>, ErrorCode> {
    let (partition, partition_state) = context.named_partition(&item.partition)?;
    let (target, election) = match &item.replicas {
        Some(replicas) => {
            (start_reassignment(context, partition_state, replicas)?, ElectionKind::Any)
        }
        None => revert(elector, partition, partition_state)?,
    };
    let change = elector.partition_change(partition, partition_state, target, election);
    // A removed replica that is still eligible would lead with an empty log. Kafka fails instead,
    // because it finds no log directory for that replica (`PartitionRegistration.directory`).
    let leader = change.as_ref().and_then(|change| change.applied_to(partition_state).leader);
    if leader.is_some_and(|leader| !partition_state.replicas.contains(&leader)) {
        return Err(ErrorCode::UnknownServerError);
    }
    Ok(change.map(MetadataRecord::PartitionChange).into_iter().collect())
}

/// Starts a reassignment. The new assignment lists the target replicas first, followed by the
/// replicas to be removed.
fn start_reassignment(
    context: &DecisionContext<'_>,
    partition_state: &PartitionFacts,
    requested: &[BrokerId],
) -> Result<TargetState, ErrorCode> {
    let target: BrokerSet = context.validate_replicas(requested)?;
    let current = partition_state.replica_set();
    let adding: BrokerSet = target.iter().filter(|broker| !current.contains(*broker)).collect();
    let removing: BrokerSet = current.iter().filter(|broker| !target.contains(*broker)).collect();
    let replicas = requested.iter().copied().chain(removing.iter()).collect();
    // If an earlier request started the same reassignment, the new replicas are already in the
    // assignment. The repeated request then adds no replicas. Keep the previous `adding` list in
    // that case, as Kafka does, so that a cancellation can still identify the new replicas.
    let unless_empty = |new: BrokerSet, old: BrokerSet| if new.is_empty() { old } else { new };
    let (adding, removing) = (
        unless_empty(adding, partition_state.adding),
        unless_empty(removing, partition_state.removing),
    );
    Ok(TargetState { isr: partition_state.isr, replicas, adding, removing })
}

/// Returns the partition state after canceling a reassignment. If none of the original replicas is
/// in sync, the first original replica is forced into the ISR. Forcing a replica into the ISR can
/// lose records, so the topic must allow unclean elections.
fn revert(
    elector: &mut LeaderElector<'_>,
    partition: TopicPartition,
    partition_state: &PartitionFacts,
) -> Result<(TargetState, ElectionKind), ErrorCode> {
    if !partition_state.is_reassigning() {
        return Err(ErrorCode::NoReassignmentInProgress);
    }
    let is_retained = |broker: &BrokerId| !partition_state.adding.contains(*broker);
    let replicas: Vec<BrokerId> =
        partition_state.replicas.iter().copied().filter(is_retained).collect();
    let mut isr: BrokerSet = partition_state.isr.iter().filter(is_retained).collect();
    let election = elector.default_election(partition.topic);
    if isr.is_empty() {
        // With no replica in sync, any new leader may be missing committed records.
        if election != ElectionKind::Unclean {
            return Err(ErrorCode::InvalidReplicaAssignment);
        }
        isr = replicas.iter().copied().take(1).collect();
    }
    Ok((
        TargetState { isr, replicas, adding: BrokerSet::EMPTY, removing: BrokerSet::EMPTY },
        election,
    ))
}
