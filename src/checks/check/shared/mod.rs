//! The state that all checks share. This module contains no checks.
//!
//! * [`state`] applies each event and is the only module that modifies the state. [`run_state`] is
//!   the read-only view for custom checks.
//! * [`ledger`] stores each partition's committed log, and [`replica_log`] stores each replica's
//!   difference from that log.
//! * [`liveness`], [`quiet_period`], [`electable`] and [`convergence`] track which processes are
//!   running and how long the cluster has been free of faults.
//! * [`comparison`] compares replicas. [`digests`] is a collection of records.

pub(super) mod admin_script;
pub(super) mod comparison;
pub(super) mod convergence;
pub(super) mod digests;
pub(super) mod disruptions;
pub(super) mod electable;
pub(super) mod ledger;
pub(super) mod liveness;
pub(super) mod quiet_period;
pub(super) mod replica_log;
pub(super) mod run_state;
pub(super) mod stalls;
pub(super) mod state;
