//! `share-start-offset`: the start offset of a share partition never passes a record that is
//! neither acknowledged nor archived.
//!
//! A record below the start offset is never delivered again, so a start offset that moves too far
//! loses records. The start offset may pass records that were deleted from the log. The check also
//! detects other ways of skipping a record:
//!
//! * A leader or a simulated member marks a readable record as aborted or missing.
//! * A record is accepted or rejected for a simulated member whose application did not make that
//!   decision.
//! * A leader stores a start offset that it has not reached, or loads a final state that no leader
//!   has written.
//! * A leader delivers an uncommitted record, which the next leader can replace with another record
//!   at the same offset.
//!
//! The first start offset of a simulated group must match `share.auto.offset.reset`, if that is
//! `earliest` or `latest`.
//!
//! The result of `share.auto.offset.reset` is not stored until the first acknowledgment. If the
//! leader fails before then, its successor applies the policy again, and `latest` skips the records
//! in between. That violation has the kind `reset-again`.
//!
//! The check fails at the event that skips the record. The check is not exercised if no start
//! offset advanced.

use super::super::finding::{CheckContext, Finding};
use super::super::list::{Check, RunEnd, Shared};
use super::super::{CheckText, LogPosition, ViolationKind};
use super::{ObservedSharePartition, ObservedShares, settings_of, terminal_offsets};
use crate::check::shared::ledger::PartitionLedger;
use crate::check::violation::Particulars;
use tribunal_model::event::{Fact, SettleReason, ShareFact};
use tribunal_model::ids::{Offset, ProcessId};

const RESET_KEY: &str = "share.auto.offset.reset";

#[derive(Clone, Debug, Default)]
pub(in super::super) struct ShareStartOffset {
    finding: Finding,
}

impl Check for ShareStartOffset {
    const INFO: CheckText = CheckText {
        sentence: "The start offset of a share partition never passes a record that is neither \
                   acknowledged nor archived.",
        needs: "changes of a start offset",
        unexercised: "no share group advanced its start offset",
        advisory: false,
    };

    fn observes_before(fact: &Fact) -> bool {
        use ShareFact::{
            RecordsAcquired, RecordsSettled, SettlingStarted, SharePartitionLoaded,
            ShareStartOffsetAdvanced,
        };
        matches!(
            fact,
            Fact::Share(
                ShareStartOffsetAdvanced { .. }
                    | SharePartitionLoaded { .. }
                    | ShareFact::ShareStateStored { .. }
                    | RecordsAcquired { .. }
                    | SettlingStarted { .. }
                    | RecordsSettled { .. }
            )
        )
    }

    fn before(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        let Fact::Share(fact) = &ctx.event.fact else { return };
        let Some((group, partition)) = fact.share_partition() else { return };
        let (Some(share_partition), Some(ledger)) =
            (shared.shares.partition(group, partition), shared.ledger.partition(partition))
        else {
            return;
        };
        let mut violate = |kind, found: Option<(Offset, &str)>| {
            let Some((offset, description)) = found else { return };
            let detail = format!(
                "in share group {group}, {} {description}",
                ctx.names.location(partition, offset)
            );
            self.finding.violate(
                ctx,
                ViolationKind(kind),
                Some(LogPosition::new(partition, offset)),
                detail,
            );
        };
        violate(
            "skipped-record",
            find_skipped(fact, ctx.event.process, &shared.shares, share_partition, ledger),
        );
        // If a share coordinator fails while an operator sets the offsets of an external group, no
        // event may report the new offsets.
        if let (ShareFact::SharePartitionLoaded { start, .. }, None, None) =
            (fact, share_partition.start, share_partition.stored_start)
            && shared.shares.subscribers.values().any(|subscriber| subscriber.group == *group)
        {
            let settings = settings_of(shared, group, ctx.event.process);
            let policy = settings.get(RESET_KEY).unwrap_or(if settings.was_ever_set(RESET_KEY) {
                "unknown"
            } else {
                "latest"
            });
            violate("wrong-reset", check_first_start(*start, policy, ctx.event.process, ledger));
        }
        let (start, skipped, is_reset) =
            match (fact, share_partition.leaders.get(&ctx.event.process), share_partition.start) {
                (ShareFact::ShareStartOffsetAdvanced { offset, .. }, Some(leader), _) => {
                    self.finding.count_case();
                    let mut skipped =
                        (leader.start.max(ledger.highest_start).0..offset.0).map(Offset);
                    (offset, skipped.find(|offset| !leader.terminal.contains(*offset)), false)
                }
                (ShareFact::SharePartitionLoaded { start, .. }, _, Some(previous)) => {
                    let mut skipped = (previous.max(ledger.highest_start).0..start.0).map(Offset);
                    (
                        start,
                        skipped.find(|offset| ledger.is_readable(*offset)),
                        share_partition.stored_start.is_none(),
                    )
                }
                _ => return,
            };
        let Some(offset) = skipped else { return };
        let record = ctx.names.location(partition, offset);
        let detail = format!(
            "the start offset of share group {group} moved to {start}, but {record} was neither \
             acknowledged nor archived"
        );
        let location = LogPosition::new(partition, offset);
        let kind = ViolationKind(if is_reset && share_partition.lost_start.is_none() {
            "reset-again"
        } else {
            "skipped-record"
        });
        let particulars = if is_reset { Particulars::LoadedState } else { Particulars::None };
        self.finding.report(
            ctx,
            ctx.detection(kind, Some(location), detail).up_to(*start).with(particulars),
        );
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.finding
    }
}

/// Returns a record that an event of `broker` skips without moving the start offset, and a
/// description of what happened.
fn find_skipped(
    fact: &ShareFact,
    broker: ProcessId,
    shares: &ObservedShares,
    share_partition: &ObservedSharePartition,
    ledger: &PartitionLedger,
) -> Option<(Offset, &'static str)> {
    let is_simulated = |offset: &Offset| {
        let lock = share_partition.leaders.get(&broker).and_then(|leader| leader.locks.get(offset));
        lock.is_some_and(|lock| shares.subscribers.contains_key(&lock.client))
    };
    match fact {
        ShareFact::RecordsAcquired { records, .. } => {
            let uncommitted = records
                .iter()
                .map(|range| range.last)
                .find(|offset| *offset >= ledger.committed_end())?;
            Some((uncommitted, "was delivered before it was committed"))
        }
        ShareFact::RecordsSettled { member, batches, .. } if member.is_empty() => {
            let readable = terminal_offsets(batches).find(|offset| ledger.is_readable(*offset))?;
            Some((readable, "was skipped by the leader, although the record is readable"))
        }
        ShareFact::SettlingStarted { why: SettleReason::Gap, batches, .. } => {
            let readable = terminal_offsets(batches)
                .filter(is_simulated)
                .find(|offset| ledger.is_readable(*offset))?;
            Some((
                readable,
                "was reported as missing by its holder, although the record is readable",
            ))
        }
        ShareFact::SettlingStarted {
            why: reason @ (SettleReason::Accepted | SettleReason::Rejected),
            batches,
            ..
        } => {
            let leader = share_partition.leaders.get(&broker)?;
            let is_undecided = |offset: &Offset| {
                share_partition
                    .holder_decision(leader, *offset)
                    .is_none_or(|(decision, _)| decision != *reason)
            };
            let undecided = terminal_offsets(batches).filter(is_simulated).find(is_undecided)?;
            let description = if *reason == SettleReason::Accepted {
                "was accepted, although its holder had not processed it"
            } else {
                "was rejected, although its holder had not decided to reject it"
            };
            Some((undecided, description))
        }
        ShareFact::ShareStateStored { start, .. } => {
            let skipped = (share_partition.start?.0..start.0)
                .map(Offset)
                .find(|offset| ledger.is_readable(*offset))?;
            Some((
                skipped,
                "was passed by the stored start offset, although no leader had passed it",
            ))
        }
        ShareFact::SharePartitionLoaded { batches, .. } => {
            let is_never_written = |offset: &Offset| {
                !share_partition.written.terminal.contains(*offset) && ledger.is_readable(*offset)
            };
            let never_written = terminal_offsets(batches).find(is_never_written)?;
            Some((
                never_written,
                "was loaded as acknowledged or archived, although no leader had written that state",
            ))
        }
        _ => None,
    }
}

/// Returns a record that contradicts the result of `share.auto.offset.reset`, and a description of
/// what happened.
fn check_first_start(
    start: Offset,
    policy: &str,
    broker: ProcessId,
    ledger: &PartitionLedger,
) -> Option<(Offset, &'static str)> {
    let first_readable = |from: Offset, to: Offset| {
        (from.0..to.0).map(Offset).find(|offset| ledger.is_readable(*offset))
    };
    match policy {
        "earliest" => Some((
            first_readable(ledger.highest_start, start)?,
            "was skipped, although share.auto.offset.reset is earliest",
        )),
        "latest" => {
            let old = first_readable(start, ledger.replica(broker)?.high_watermark)?;
            Some((
                old,
                "was committed before the group started, but share.auto.offset.reset=latest did \
                 not skip it",
            ))
        }
        _ => None,
    }
}
