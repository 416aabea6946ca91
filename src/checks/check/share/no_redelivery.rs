//! `share-no-redelivery`: a share group never receives a record again after its acknowledgment was
//! stored.
//!
//! The rule covers accepted, rejected and archived records, and it must hold across failovers of
//! the partition leader and of the share coordinator. A leader must not apply an acknowledgment,
//! and a simulated member must not receive a successful response for it, before the share
//! coordinator has stored it. A write from a replaced leader must fail once its successor has
//! loaded the state.
//!
//! A record also must not be delivered more often than its limit allows. A new leader must
//! therefore load the delivery counts that were stored. In addition, a record that a simulated
//! member has accepted or rejected must not be released instead.
//!
//! A write can be stored although the leader reports it as failed, for example after a timeout. The
//! member then receives an error, and the check allows that leader to deliver the record again.
//!
//! The check fails at the event that breaks one of these rules. The check is not exercised unless
//! records were acquired after an acknowledgment had been stored. The rule does not apply to a
//! former leader that has not learned of its replacement yet.

use super::super::finding::{CheckContext, Finding};
use super::super::list::{Check, RunEnd, Shared};
use super::super::{CheckText, LogPosition, ViolationKind};
use super::{ObservedSharePartition, each_offset, offsets, terminal_offsets};
use crate::check::violation::Particulars;
use tribunal_model::event::{Fact, SettleReason, ShareFact};
use tribunal_model::ids::Offset;
use tribunal_model::protocol::StateBatch;

#[derive(Clone, Debug, Default)]
pub(in super::super) struct ShareNoRedelivery {
    finding: Finding,
}

impl Check for ShareNoRedelivery {
    const INFO: CheckText = CheckText {
        sentence: "A share group never receives a record again after its acknowledgment was \
                   stored.",
        needs: "acquisitions after a stored acknowledgment",
        unexercised: "no share group acquired a record after an acknowledgment had been stored",
        advisory: false,
    };

    fn observes_before(fact: &Fact) -> bool {
        use ShareFact::{
            RecordsAcquired, RecordsSettled, SettlingStarted, ShareAcknowledgmentSucceeded,
            SharePartitionLoaded,
        };
        matches!(
            fact,
            Fact::Share(
                RecordsAcquired { .. }
                    | RecordsSettled { .. }
                    | SettlingStarted { .. }
                    | ShareAcknowledgmentSucceeded { .. }
                    | SharePartitionLoaded { .. }
            )
        )
    }

    fn before(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        let Fact::Share(fact) = &ctx.event.fact else { return };
        let Some((group, partition)) = fact.share_partition() else { return };
        let Some(share_partition) = shared.shares.partition(group, partition) else { return };
        let report = |finding: &mut Finding, (offset, kind, description), particulars| {
            let detail = format!(
                "in share group {group}, {} {description}",
                ctx.names.location(partition, offset)
            );
            finding.report(
                ctx,
                ctx.detection(
                    ViolationKind(kind),
                    Some(LogPosition::new(partition, offset)),
                    detail,
                )
                .with(particulars),
            );
        };
        let found = match (fact, share_partition.leaders.get(&ctx.event.process)) {
            // A leader ignores an acknowledgment below its start offset.
            (ShareFact::ShareAcknowledgmentSucceeded { ranges, .. }, _) => {
                let mut acknowledged =
                    ranges.iter().flat_map(|(first, last)| offsets(*first, *last));
                let lost = acknowledged.find(|offset| {
                    share_partition.start.is_some_and(|start| *offset >= start)
                        && !share_partition.stored.terminal.contains(*offset)
                });
                lost.map(|offset| {
                    (
                        offset,
                        "not-stored",
                        "was reported as acknowledged, but the share coordinator had not stored \
                         the change",
                    )
                })
            }
            (ShareFact::RecordsAcquired { records, .. }, Some(leader)) => {
                self.finding
                    .count_cases(u64::from(share_partition.stored.terminal.first().is_some()));
                for offset in records.iter().flat_map(|range| offsets(range.first, range.last)) {
                    let found = (
                        offset,
                        "redelivered",
                        "was delivered again after it had been acknowledged or archived",
                    );
                    if leader.terminal.contains(offset) {
                        report(&mut self.finding, found, Particulars::None);
                    } else if leader.stored_at_load.contains(offset) {
                        report(&mut self.finding, found, Particulars::LoadedState);
                    }
                }
                None
            }
            // A reset discards the stored state, possibly while the response to a write is still in
            // flight.
            (ShareFact::RecordsSettled { member, why: reason, batches, .. }, Some(leader))
                if share_partition.start.is_some()
                    && !member.is_empty()
                    && *reason != SettleReason::LockExpired =>
            {
                let unstored = each_offset(batches)
                    .find(|(at, batch)| !share_partition.stored.includes(*at, batch))
                    .map(|(at, _)| at);
                let stale = terminal_offsets(batches).find(|offset| {
                    leader.locks.get(offset).is_some_and(|lock| lock.is_write_stale)
                });
                unstored
                    .map(|offset| {
                        (
                            offset,
                            "not-stored",
                            "changed its state before the share coordinator had stored the change",
                        )
                    })
                    .or(stale.map(|offset| {
                        (
                            offset,
                            "not-fenced",
                            "was acknowledged by a replaced leader after its successor had loaded \
                             the state",
                        )
                    }))
            }
            (
                ShareFact::SettlingStarted { why: SettleReason::Released, batches, .. },
                Some(leader),
            ) => {
                let is_finished = |(offset, batch): &(Offset, &StateBatch)| {
                    let decision = share_partition.holder_decision(leader, *offset);
                    decision.is_some_and(|(reason, count)| {
                        count == batch.delivery_count && reason != SettleReason::Released
                    })
                };
                let description = "was released, although its holder had accepted or rejected it";
                each_offset(batches)
                    .find(is_finished)
                    .map(|(offset, _)| (offset, "wrong-acknowledgment", description))
            }
            (ShareFact::SharePartitionLoaded { epoch, start, batches, .. }, _) => {
                let never_written = each_offset(batches).find(|(at, batch)| {
                    !batch.state.is_terminal() && !share_partition.written.includes(*at, batch)
                });
                let never_written = never_written.map(|(at, _)| {
                    (
                        at,
                        "delivery-count",
                        "was loaded with a delivery count that no leader had written",
                    )
                });
                // Only a read in a new leader epoch is ordered after all earlier writes.
                for offset in lost_delivery_counts(share_partition, *start, batches)
                    .into_iter()
                    .filter(|_| *epoch > share_partition.epoch)
                {
                    let found = (
                        offset,
                        "delivery-count",
                        "was loaded with a lower delivery count than the stored one",
                    );
                    report(&mut self.finding, found, Particulars::LoadedState);
                }
                never_written
            }
            _ => None,
        };
        if let Some(found) = found {
            report(&mut self.finding, found, Particulars::None);
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.finding
    }
}

/// Returns the offsets whose stored delivery counts are missing from the state that a leader has
/// loaded.
fn lost_delivery_counts(
    share_partition: &ObservedSharePartition,
    start: Offset,
    loaded: &[StateBatch],
) -> Vec<Offset> {
    let is_preserved = |offset: Offset, count: u16| {
        let batch = loaded
            .get(loaded.partition_point(|batch| batch.last < offset))
            .filter(|batch| batch.first <= offset);
        batch.is_some_and(|batch| batch.state.is_terminal() || batch.delivery_count >= count)
    };
    let stored =
        share_partition.stored.released.range(start..).map(|(offset, count)| (*offset, *count));
    stored
        .filter(|(offset, count)| !is_preserved(*offset, *count))
        .map(|(offset, _)| offset)
        .collect()
}
