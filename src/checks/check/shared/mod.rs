//! The state that all checks share. This module contains no checks.
//!
//! * [`state`] applies each event and is the only module that modifies the state. [`run_state`] is the read-only view for custom
//!   checks.
//! * [`ledger`] stores each partition's committed log, and [`log_copy`] stores each replica's difference from that log.
//! * [`liveness`], [`quiet`], [`standing`] and [`unsettled`] track which processes are running and how long the cluster has been
//!   free of faults. [`elections`] recognizes deposed leaders.
//! * [`comparison`] compares replicas. [`digests`] and [`ranges`] are collections of records and offsets.

pub(super) mod comparison;
pub(super) mod digests;
pub(super) mod elections;
pub(super) mod ledger;
pub(super) mod liveness;
pub(super) mod log_copy;
pub(super) mod quiet;
pub(super) mod ranges;
pub(super) mod run_state;
pub(super) mod standing;
pub(super) mod state;
pub(super) mod unsettled;
