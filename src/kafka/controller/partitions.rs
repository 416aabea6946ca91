//! Handles the AlterPartition requests that partition leaders send to shrink or expand the ISR.
//!
//! The controller accepts a proposal only if it is based on the partition's current state and comes
//! from the current leader with its current broker epoch. Every proposed ISR member must also be
//! eligible. Depending on the `isr-eligibility` feature, the controller accepts any replica, only
//! replicas on active brokers (KIP-841), or only replicas on active brokers that fetch with their
//! current broker epoch (KIP-903). If a proposal completes a reassignment that removes the leader,
//! the controller responds with NEW_LEADER_ELECTED.
//!
//! See KIP-497 and Kafka's `ReplicationControlManager.alterPartition`.

use super::activation::DeferredReply;
use super::context::DecisionContext;
use super::elections::{LeaderElector, TargetState};
use super::image::MetadataImage;
use super::records::{MetadataRecord, PartitionChange};
use super::server::Controller;
use crate::handler::Handler;
use tribunal_model::config::IsrEligibility;
use tribunal_model::context::{Context, ReplyTo};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ControllerFact, PartitionFacts};
use tribunal_model::ids::{BrokerId, BrokerSet};
use tribunal_model::internal::Repair;
use tribunal_model::protocol::{
    AlterPartitionItem, AlterPartitionRequest, AlterPartitionResponse, AlteredPartition,
    AlteredState, IsrMember,
};

impl Handler<AlterPartitionRequest> for Controller {
    fn handle(&mut self, request: AlterPartitionRequest, reply_to: ReplyTo, cx: &mut Context<'_>) {
        let leader = request.broker;
        let decision =
            if cx.is_repaired(Repair::RejectLateIsrChange) && self.is_late(&request, reply_to) {
                Err(ErrorCode::InvalidUpdateVersion)
            } else {
                decide_alter_partition(&self.decision_context(), &request)
            };
        match decision {
            Err(code) => {
                for item in &request.partitions {
                    cx.emit(ControllerFact::AlterPartitionRefused {
                        partition: item.partition,
                        leader,
                        code,
                    });
                }
                cx.reply(
                    reply_to,
                    AlterPartitionResponse { error: Some(code), partitions: Vec::new() }.into(),
                );
            }
            Ok((records, partitions)) => {
                for (partition, code) in
                    partitions.iter().filter_map(|item| Some((item.partition, item.result.err()?)))
                {
                    cx.emit(ControllerFact::AlterPartitionRefused { partition, leader, code });
                }
                let response = AlterPartitionResponse { error: None, partitions };
                self.write(records, Some(DeferredReply::new(&request, reply_to, response)), cx);
            }
        }
    }
}

impl Controller {
    /// Notes a request, and returns whether a later one from the same broker has already arrived.
    fn is_late(&mut self, request: &AlterPartitionRequest, reply_to: ReplyTo) -> bool {
        let position = (request.broker_epoch, reply_to.correlation);
        let latest = self.latest_isr_requests.entry(request.broker).or_insert(position);
        *latest = position.max(*latest);
        position < *latest
    }
}

/// Evaluates each ISR proposal independently.
///
/// The whole request fails with STALE_BROKER_EPOCH if the sender's broker epoch is not current.
fn decide_alter_partition(
    context: &DecisionContext<'_>,
    request: &AlterPartitionRequest,
) -> Result<(Vec<MetadataRecord>, Vec<AlteredPartition>), ErrorCode> {
    if context.image.broker_epoch(request.broker) != Some(request.broker_epoch) {
        return Err(ErrorCode::StaleBrokerEpoch);
    }
    let mut changes: Vec<PartitionChange> = Vec::new();
    let mut responses = Vec::with_capacity(request.partitions.len());
    let mut elector = LeaderElector::new(context);
    let eligibility = context.variants().isr_eligibility;
    for item in &request.partitions {
        let partition = item.partition;
        // A second proposal for the same partition is stale, because the first proposal has just
        // incremented the partition epoch.
        let is_duplicate = changes.iter().any(|change| change.partition == partition);
        let decision = if is_duplicate {
            Err(ErrorCode::InvalidUpdateVersion)
        } else {
            validate_proposal(context.image, request.broker, item, eligibility)
        };
        let result = decision.and_then(|partition_state| {
            assert!(
                partition_state.leader == Some(request.broker),
                "only the leader may change the ISR"
            );
            assert!(
                item.leader_epoch == partition_state.epoch
                    && item.partition_epoch == partition_state.partition_epoch,
                "an ISR change must be based on the current partition state"
            );
            let isr = item.new_isr.iter().map(|member| member.broker).collect();
            let election = elector.default_election(partition.topic);
            let change = elector.partition_change(
                partition,
                partition_state,
                TargetState { isr, ..TargetState::from_current(partition_state) },
                election,
            );
            let now = change.as_ref().map_or_else(
                || state(partition_state),
                |change| state(&change.applied_to(partition_state)),
            );
            // If the ISR change removes the sender as leader, the controller still writes the
            // change but responds with NEW_LEADER_ELECTED. The error makes the former leader read
            // the new metadata before it sends another proposal
            // (`ReplicationControlManager.alterPartition`).
            let loses_leadership = change.is_some() && now.leader != Some(request.broker);
            changes.extend(change);
            if loses_leadership { Err(ErrorCode::NewLeaderElected) } else { Ok(now) }
        });
        responses.push(AlteredPartition { partition, result });
    }
    Ok((changes.into_iter().map(MetadataRecord::PartitionChange).collect(), responses))
}

fn state(partition_state: &PartitionFacts) -> AlteredState {
    AlteredState {
        leader: partition_state.leader,
        leader_epoch: partition_state.epoch,
        isr: partition_state.isr,
        partition_epoch: partition_state.partition_epoch,
    }
}

/// Validates an ISR proposal. The checks run in the same order as in Kafka, because the first
/// failing check determines the error code.
fn validate_proposal<'a>(
    image: &'a MetadataImage,
    sender: BrokerId,
    item: &AlterPartitionItem,
    eligibility: IsrEligibility,
) -> Result<&'a PartitionFacts, ErrorCode> {
    image.topic(item.partition.topic).ok_or(ErrorCode::UnknownTopicId)?;
    let partition_state =
        image.partition(item.partition).ok_or(ErrorCode::UnknownTopicOrPartition)?;
    if item.leader_epoch > partition_state.epoch
        || item.partition_epoch > partition_state.partition_epoch
    {
        // The leader has seen changes that this controller did not make, so another controller must
        // be active.
        return Err(ErrorCode::NotController);
    }
    if item.leader_epoch < partition_state.epoch {
        return Err(ErrorCode::FencedLeaderEpoch);
    }
    // Only the leader may propose an ISR, because only the leader knows the followers' progress.
    if partition_state.leader != Some(sender) {
        return Err(ErrorCode::InvalidRequest);
    }
    // Another change to the partition was applied before this proposal. The leader will see that
    // change in the metadata log and can then send a new proposal.
    if item.partition_epoch < partition_state.partition_epoch {
        return Err(ErrorCode::InvalidUpdateVersion);
    }
    if !is_valid_isr(partition_state, sender, &item.new_isr) {
        return Err(ErrorCode::InvalidRequest);
    }
    let may_join = |member: &IsrMember| {
        // A replica on a failed disk cannot lead or store records (KIP-858).
        !image.is_offline(member.broker, item.partition)
            && match eligibility {
                IsrEligibility::Any => true,
                IsrEligibility::NotFenced => image.active().contains(member.broker),
                IsrEligibility::BrokerEpoch => {
                    image.active().contains(member.broker) && has_current_epoch(image, member)
                }
            }
    };
    // INELIGIBLE_REPLICA guarantees that nothing was changed, so the leader can safely revert its
    // proposal.
    if item.new_isr.iter().all(may_join) {
        Ok(partition_state)
    } else {
        Err(ErrorCode::IneligibleReplica)
    }
}

/// Returns whether the proposed ISR contains only assigned replicas, has no duplicates and includes
/// the leader.
fn is_valid_isr(partition_state: &PartitionFacts, leader: BrokerId, members: &[IsrMember]) -> bool {
    if members.iter().any(|member| !partition_state.replicas.contains(&member.broker)) {
        return false;
    }
    let isr: BrokerSet = members.iter().map(|member| member.broker).collect();
    isr.len() == members.len() && isr.contains(leader)
}

/// Returns whether an ISR member is fetching with its current broker epoch (KIP-903).
fn has_current_epoch(image: &MetadataImage, member: &IsrMember) -> bool {
    member.broker_epoch.is_none_or(|epoch| image.broker_epoch(member.broker) == Some(epoch))
}
