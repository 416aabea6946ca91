//! Reconciliation, which moves a member from its current assignment to its target assignment by one
//! step per heartbeat (KIP-848).
//!
//! If a member owns partitions that are not in its target assignment, the member stays at its old
//! epoch until it reports that it has revoked them. The member then advances to the target epoch
//! and receives each new partition as soon as no other member holds it.
//!
//! ```text
//!            the target removes partitions                              all revoked
//!   Stable ──────────────────────────────────────────▶ Unrevoked ─────────────────────────┐
//!     ▲  │ the target has partitions that others hold                                     │
//!     │  └────────────────▶ Unreleased ◀──────────────────────────────────────────────────┤
//!     └──────────────────────── all free ◀────────────────────────────────────────────────┘
//! ```
//!
//! Invariant: no partition is ever owned by two members. The coordinator assigns a partition only
//! if no member holds it, and a member holds a partition until it reports the revocation.
//!
//! Source: Kafka's `CurrentAssignmentBuilder`.

use std::sync::Arc;

use super::member::{CurrentAssignment, Member, MemberState};
use tribunal_model::ids::{TopicId, TopicPartition};
use tribunal_model::sorted::StableSort;

/// The inputs to a member's next reconciliation step.
#[derive(Clone, Copy)]
pub(super) struct ReconcileInputs<'a> {
    /// The target epoch.
    pub(super) epoch: i32,
    /// The member's target assignment, in sorted order.
    pub(super) target: &'a [TopicPartition],
    /// The partitions that the member reports owning, in sorted order. If the request does not list
    /// the owned partitions, the member is assumed to have revoked nothing.
    pub(super) owned: Option<&'a [TopicPartition]>,
}

/// Returns the member's assignment after one reconciliation step. The assignment is unchanged if
/// the member must wait. `new_topics` is the subscription if it has just changed, and `is_held`
/// reports whether another member holds a given partition.
pub(super) fn step(
    member: &Member,
    inputs: ReconcileInputs<'_>,
    new_topics: Option<&[TopicId]>,
    is_held: impl Fn(TopicPartition) -> bool,
) -> Arc<CurrentAssignment> {
    let current = &member.current;
    let must_wait = match current.state {
        MemberState::Stable => current.epoch == inputs.epoch,
        // The member keeps its epoch and receives no new partitions until it has completed its
        // revocations.
        MemberState::Unrevoked => inputs.still_owns(&current.revoking),
        // Check on every heartbeat whether the other members have released the partitions that this
        // member is waiting for.
        MemberState::Unreleased => false,
    };
    if must_wait {
        let revoked = new_topics.and_then(|topics| revoke_unsubscribed(current, topics, inputs));
        return revoked.map_or_else(|| Arc::clone(current), Arc::new);
    }
    let next = next(current, inputs, &is_held);
    if next == **current {
        return Arc::clone(current);
    }
    assert_step(current, &next, inputs, is_held);
    Arc::new(next)
}

/// Takes the partitions of all other topics from a member without waiting for the next target.
/// Returns `None` if the member has no such partition.
fn revoke_unsubscribed(
    current: &CurrentAssignment,
    topics: &[TopicId],
    inputs: ReconcileInputs<'_>,
) -> Option<CurrentAssignment> {
    let (assigned, mut revoking): (Vec<TopicPartition>, Vec<_>) =
        current.assigned.iter().partition(|partition| topics.contains(&partition.topic));
    if revoking.is_empty() {
        return None;
    }
    revoking.extend(&current.revoking);
    revoking.stable_sort();
    let mut next = CurrentAssignment { previous_epoch: current.epoch, assigned, ..current.clone() };
    if inputs.still_owns(&revoking) {
        next.state = MemberState::Unrevoked;
        next.revoking = revoking;
    }
    Some(next.with_assignment_epochs(current))
}

// ANCHOR: reconcile
fn next(
    current: &CurrentAssignment,
    inputs: ReconcileInputs<'_>,
    is_held: impl Fn(TopicPartition) -> bool,
) -> CurrentAssignment {
    let (mut assigned, revoking): (Vec<_>, Vec<_>) = current
        .assigned
        .iter()
        .copied()
        .partition(|partition| inputs.target.binary_search(partition).is_ok());
    if inputs.still_owns(&revoking) {
        // Keep the old epoch, because advancing it would imply that the member has completed its
        // revocations.
        return CurrentAssignment {
            epoch: current.epoch,
            previous_epoch: current.epoch,
            state: MemberState::Unrevoked,
            assigned,
            revoking,
            since: Vec::new(),
        }
        .with_assignment_epochs(current);
    }
    // The member receives each new partition as soon as its previous owner has released it.
    let (free, unreleased): (Vec<_>, Vec<_>) = (inputs.target.iter().copied())
        .filter(|partition| assigned.binary_search(partition).is_err())
        .partition(|partition| !is_held(*partition));
    assigned.extend(free);
    assigned.stable_sort();
    let state = if unreleased.is_empty() { MemberState::Stable } else { MemberState::Unreleased };
    CurrentAssignment {
        epoch: inputs.epoch,
        previous_epoch: current.epoch,
        state,
        assigned,
        ..CurrentAssignment::default()
    }
    .with_assignment_epochs(current)
}
// ANCHOR_END: reconcile

impl ReconcileInputs<'_> {
    /// Returns whether the member may still own any of the given partitions.
    fn still_owns(&self, revoking: &[TopicPartition]) -> bool {
        match self.owned {
            None => !revoking.is_empty(),
            Some(owned) => owned.iter().any(|partition| revoking.binary_search(partition).is_ok()),
        }
    }
}

/// Verifies that a change of a member's assignment approaches the target and takes no partition
/// from another member.
fn assert_step(
    current: &CurrentAssignment,
    next: &CurrentAssignment,
    inputs: ReconcileInputs<'_>,
    is_held: impl Fn(TopicPartition) -> bool,
) {
    let is_revoking = next.state == MemberState::Unrevoked;
    assert!(is_revoking != next.revoking.is_empty(), "a member's state must show its revocations");
    assert!(
        next.epoch == if is_revoking { current.epoch } else { inputs.epoch },
        "a member must reach the target epoch exactly when it has nothing left to revoke"
    );
    for partition in &next.assigned {
        assert!(
            inputs.target.binary_search(partition).is_ok(),
            "an assigned partition must be in the member's target"
        );
        if current.assigned.binary_search(partition).is_err() {
            assert!(!is_held(*partition), "a partition must be released before it is reassigned");
            assert!(!is_revoking, "a member must revoke partitions before it receives new ones");
        }
    }
    assert!(
        next.state != MemberState::Stable
            || inputs.target.iter().all(|partition| next.assigned.binary_search(partition).is_ok()),
        "a stable member must have its whole target"
    );
}
