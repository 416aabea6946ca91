//! Checks that producers and consumers see each record once, in order and without gaps.

pub(super) mod healthy;
pub(super) mod late_responses;
pub(super) mod latest_offset;
pub(super) mod no_duplicates;
pub(super) mod no_foreign_values;
pub(super) mod no_poll_skip;
pub(super) mod offset_order;
pub(super) mod poll_order;
pub(super) mod producer_sequences;
pub(super) mod sends;
mod snapshots;
pub(super) mod stall;
