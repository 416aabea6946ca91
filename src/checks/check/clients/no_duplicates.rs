//! `no-duplicates`: a record is stored only once, unless it was retried without idempotence.
//!
//! The committed log must not contain a record more often than the application sent it. If an
//! application sends the same key and value several times, each send is counted.
//!
//! The check fails at the `HighWatermarkAdvanced` or `ProduceCommitted` event that commits the
//! duplicate.
//!
//! The check is not exercised if no record was committed.

use crate::check::change::ObservedChange;
use crate::check::finding::{CheckContext, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::violation::Detection;
use crate::check::{CheckText, LogPosition, Violation, ViolationKind};
use tribunal_model::event::counted;

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct NoDuplicates {
    finding: Finding,
}

impl NoDuplicates {
    /// Returns whether a duplicate was committed at a position, whether or not it has an excuse.
    pub(in crate::check) fn is_duplicate(&self, position: LogPosition) -> bool {
        self.finding.violations().any(|Violation { subject, .. }| {
            subject.partition == Some(position.partition)
                && subject.offsets.as_ref().is_some_and(|range| range.contains(&position.offset))
        })
    }
}

impl Check for NoDuplicates {
    const INFO: CheckText = CheckText {
        sentence: "A record that is sent once is stored once, unless it is retried without \
                   idempotence.",
        needs: "committed records covered by the guarantee",
        unexercised: "no committed record was covered by the guarantee",
        advisory: false,
    };

    #[inline(always)]
    fn on_change(
        &mut self,
        ctx: CheckContext<'_>,
        _shared: Shared<'_>,
        change: ObservedChange<'_>,
    ) {
        let ObservedChange::Committed { partition, stored: Some(stored), .. } = change else {
            return;
        };
        self.finding.count_cases(stored.records);
        self.finding.retried_cases += stored.resent;
        for duplicate in &stored.duplicates {
            let detail = format!(
                "a duplicate was stored at {}: the record was stored {} but sent {}",
                ctx.names.location(partition, duplicate.offset),
                counted(duplicate.stored, "time"),
                counted(duplicate.sent, "time")
            );
            self.finding.report(
                ctx,
                Detection::new(
                    ViolationKind("duplicate"),
                    Some(LogPosition::new(partition, duplicate.offset)),
                    detail,
                )
                .for_process(duplicate.producer),
            );
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.finding
    }
}
