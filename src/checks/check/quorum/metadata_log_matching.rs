//! `metadata-log-matching`: if two replicas of the metadata log have the same epoch at an offset,
//! they are identical up to that offset.
//!
//! This check applies `log-matching` to the metadata log on voters, observers and brokers. A log
//! that starts with a snapshot is compared from the end of the snapshot.
//!
//! The check runs whenever a node appends to its metadata log or recovers it. If an epoch had two
//! leaders, `election-safety` and `single-vote-per-epoch` may also fail.
//!
//! The check is not exercised if no two nodes wrote the same offset.

use crate::check::CheckText;
use crate::check::change::ObservedChange;
use crate::check::finding::{CheckContext, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::replicas::log_matching::LogMatching;

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct MetadataLogMatching(LogMatching);

impl Check for MetadataLogMatching {
    const INFO: CheckText = CheckText {
        sentence: "If two metadata logs have the same epoch at an offset, they are identical up \
                   to that offset.",
        needs: "metadata batches replicated to a second node",
        unexercised: "no metadata batch was replicated to a second node",
        advisory: false,
    };

    #[inline(always)]
    fn on_change(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        if change.is_metadata_change() {
            self.0.evaluate_change(ctx, &shared.ledger, change);
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.0.into_finding()
    }
}
