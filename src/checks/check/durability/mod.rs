//! Checks that acknowledged and committed records survive, and that the in-sync replicas store
//! them.

pub(super) mod ack_on_min_isr;
pub(super) mod acked;
pub(super) mod acks_all_durable;
pub(super) mod any_ack_durable;
pub(super) mod committed_kept;
pub(super) mod leader_completeness;
pub(super) mod strong_isr;
pub(super) mod weak_isr;
