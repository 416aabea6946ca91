//! What all checks share. It judges nothing.
//!
//! * [`state`] takes each event up, and is the only writer; [`run_state`] is the part of it that a user's check may read.
//! * [`ledger`]: the committed log of each partition. [`log_copy`]: how one replica's log differs from it.
//! * [`liveness`], [`quiet`], [`standing`], `unsettled`: which processes run, and since when nothing has gone wrong.
//! * [`comparison`], [`digests`], [`ranges`]: comparisons of replicas, and sets of records and offsets.

pub(super) mod comparison;
pub(super) mod digests;
pub(super) mod ledger;
pub(super) mod liveness;
pub(super) mod log_copy;
pub(super) mod quiet;
pub(super) mod ranges;
pub(super) mod run_state;
pub(super) mod standing;
pub(super) mod state;
mod unsettled;
