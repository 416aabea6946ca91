//! Limits the records that a consumer skips or repeats when its position moves without a seek.
//! `fetched-offset` covers the remaining case, in which the consumer resumes at a committed offset.

use crate::check::ViolationKind;
use crate::check::finding::{CheckContext, Finding};
use crate::check::list::Shared;
use crate::check::shared::ledger::PartitionLedger;
use tribunal_model::config::{AutoOffsetReset, Switch};
use tribunal_model::event::{ClientFact, Fact, PositionReason};
use tribunal_model::ids::{LeaderEpoch, Offset};

pub(super) fn evaluate(ctx: CheckContext<'_>, shared: Shared<'_>, finding: &mut Finding) {
    let Fact::Client(ClientFact::PositionSet { partition, offset, epoch, why }) = ctx.event.fact
    else {
        return;
    };
    let Some(policy) = shared.tolerances.bounds.reset_policies.get(&ctx.event.process) else {
        return;
    };
    let Some(ledger) = shared.ledger.partition(partition) else { return };
    // A position belongs to a topic's name, so it may refer to the log of a deleted topic.
    if ledger.is_deleted || shared.recreated_topics.contains_key(&partition.topic) {
        return;
    }
    let violation = match why {
        PositionReason::NoCommit => wrong_reset(ledger, *policy, offset),
        PositionReason::Reset => {
            wrong_reset(ledger, *policy, offset).or_else(|| needless_reset(shared, ledger, offset))
        }
        PositionReason::Truncation => excessive_rewind(shared, ledger, offset, epoch),
        _ => return,
    };
    finding.count_case();
    if let Some((kind, reason)) = violation {
        let detail = format!(
            "{} reset its position to {}, although {reason}",
            ctx.names.process(ctx.event.process),
            ctx.names.location(partition, offset)
        );
        finding.violate(ctx, kind, Some(ledger.position(offset)), detail);
    }
}

/// Detects a reset that skips more records than `auto.offset.reset` permits.
fn wrong_reset(
    ledger: &PartitionLedger,
    policy: AutoOffsetReset,
    offset: Offset,
) -> Option<(ViolationKind, String)> {
    let start = ledger.highest_start;
    let high_watermarks = ledger.replicas().iter().map(|replica| replica.high_watermark);
    let end = high_watermarks.fold(ledger.committed_end().max(start), Offset::max);
    let reason = match policy {
        AutoOffsetReset::None => "auto.offset.reset is none".to_owned(),
        // The response may describe the log as it was before the loss.
        _ if ledger.has_lost_committed => return None,
        AutoOffsetReset::Earliest if offset > start => {
            format!("auto.offset.reset is earliest and the log starts at offset {start}")
        }
        _ if offset > end => format!("the high watermark is {end}"),
        _ => return None,
    };
    Some((ViolationKind("wrong-reset"), reason))
}

/// Detects a reset that repeats records although the position was valid. `no-poll-skip` reports such
/// a reset if it moves the position forward.
fn needless_reset(
    shared: Shared<'_>,
    ledger: &PartitionLedger,
    offset: Offset,
) -> Option<(ViolationKind, String)> {
    let old = shared.evidence.as_ref()?.positions.replaced?;
    let trusts_followers = shared.guarantees.variants.out_of_range_asks_leader == Switch::Off;
    if offset >= old.offset || trusts_followers || old.may_be_out_of_range(shared, ledger) {
        return None;
    }
    Some((ViolationKind("needless-reset"), format!("offset {} was in range", old.offset)))
}

/// Detects a consumer that moves back further than the log was truncated. A leader epoch ends where
/// the log of a later leader ended when that leader took over (KIP-320).
fn excessive_rewind(
    shared: Shared<'_>,
    ledger: &PartitionLedger,
    offset: Offset,
    epoch: Option<LeaderEpoch>,
) -> Option<(ViolationKind, String)> {
    let epoch = epoch?;
    let history = shared.history.logs.partition(ledger.partition)?;
    // A leader that restarts in the same epoch counts as a later leader.
    let began = history.leaderships.iter().find(|it| it.epoch == epoch).map(|it| it.since.step);
    let later =
        history.leaderships.iter().filter(|it| it.epoch >= epoch && Some(it.since.step) != began);
    let mut ends = later.map(|it| history.log_end_at(it.leader, it.since.step));
    if ends.any(|end| end <= offset) {
        return None;
    }
    Some((ViolationKind("excessive-rewind"), "no leader's log was truncated that far".to_owned()))
}
