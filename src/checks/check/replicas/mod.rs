//! Checks that a partition's replicas have consistent logs, leader epochs and high watermarks,
//! including after recovery.

pub(super) mod epoch_cache;
pub(super) mod epoch_model;
pub(super) mod epochs_monotone;
pub(super) mod fenced_not_in_isr;
pub(super) mod high_watermark_monotone;
pub(super) mod index_matches_scan;
pub(super) mod log_matching;
pub(super) mod offset_bounds;
pub(super) mod recovery_prefix;
pub(super) mod single_leader_per_epoch;
