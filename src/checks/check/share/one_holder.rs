//! `share-one-holder`: a partition leader never locks a record for a member of a share group while
//! another lock on it is in effect.
//!
//! That guarantee is useful only if locks begin and end correctly, so the check also requires the
//! following:
//!
//! * Each delivery increments the record's delivery count by one, and the last delivery of a record
//!   contains only that record.
//! * A leader delivers no record after it has learned that it was replaced.
//! * A simulated member handles only the records that were locked for it, and a poll does not
//!   exceed a strict record limit.
//! * Only the holder can renew or end a lock, and the leader does not reject the holder's
//!   acknowledgment as invalid.
//! * A lock ends only once, and the leader sends the new state to the share coordinator.
//! * A lock expires on time (see `lock_time`), and it ends immediately if its share session closes.
//! * The new state of a record matches the reason for the change. A released record is archived if
//!   and only if it has reached the delivery count limit.
//! * The lock duration and the delivery count limit are those of the group's configuration.
//!
//! The check fails at the event that breaks one of these rules. The check is not exercised if no
//! record was acquired.

use super::super::change::ObservedChange;
use super::super::finding::{CheckContext, Finding};
use super::super::list::{Check, RunEnd, Shared};
use super::super::{CheckText, LogPosition, ViolationKind};
use super::leader::{LeaderView, ObservedLock};
use super::lock_time::LockTime;
use super::members::handled_delivery;
use super::settings::AppliedSettings;
use super::{Problem, offsets, settings_of};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{Event, Fact, MemberId, SettleReason, ShareFact, WorldFact};
use tribunal_model::ids::Offset;
use tribunal_model::protocol::{AcquiredRecords, RecordState, StateBatch};
use tribunal_model::time::Duration;

const DELIVERY_LIMIT: &str = "share.delivery.count.limit";
const LOCK_DURATION: &str = "share.record.lock.duration.ms";

#[derive(Clone, Debug, Default)]
pub(in super::super) struct ShareOneHolder {
    finding: Finding,
    time: LockTime,
}

impl Check for ShareOneHolder {
    const INFO: CheckText = CheckText {
        sentence: "A leader locks a record for one member of a share group at a time, ends each \
                   lock correctly, and counts every delivery.",
        needs: "records acquired",
        unexercised: "no share group acquired a record",
        advisory: false,
    };

    fn observes_before(fact: &Fact) -> bool {
        matches!(
            fact,
            Fact::Share(_) | Fact::World(WorldFact::ClockSet { .. } | WorldFact::ProcessResumed {})
        )
    }

    fn before(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        match &ctx.event.fact {
            Fact::World(WorldFact::ClockSet { drift_ppm, .. }) => self.time.drift(*drift_ppm),
            Fact::Share(ShareFact::ShareRecordsPolled { group, records }) => {
                let limit = shared
                    .shares
                    .subscribers
                    .get(&ctx.event.process)
                    .and_then(|subscriber| subscriber.record_limit);
                if let Some(limit) = limit.filter(|limit| records > limit) {
                    let detail = format!(
                        "in share group {group}, a poll returned {records} records, but its limit \
                         is {limit}"
                    );
                    self.finding.violate(ctx, ViolationKind("record-limit"), None, detail);
                }
            }
            Fact::Share(fact) => self.check_share_partition(ctx, shared, fact),
            _ => self.time.resume(ctx.event),
        }
    }

    #[inline(always)]
    fn on_change(
        &mut self,
        ctx: CheckContext<'_>,
        _shared: Shared<'_>,
        change: ObservedChange<'_>,
    ) {
        if matches!(change, ObservedChange::DiskResumed) {
            self.time.resume(ctx.event);
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.finding
    }
}

impl ShareOneHolder {
    fn check_share_partition(
        &mut self,
        ctx: CheckContext<'_>,
        shared: Shared<'_>,
        fact: &ShareFact,
    ) {
        let Some((group, partition)) = fact.share_partition() else { return };
        let Some(share_partition) = shared.shares.partition(group, partition) else { return };
        let found = if let Some(leader) = share_partition.leaders.get(&ctx.event.process) {
            self.check_leader(
                ctx.event,
                shared,
                leader,
                settings_of(shared, group, ctx.event.process),
            )
        } else {
            let work = share_partition.members.get(&ctx.event.process);
            handled_delivery(fact)
                .filter(|key| !work.is_some_and(|work| work.was_delivered(*key)))
                .map(|(offset, count)| {
                    (
                        offset,
                        (
                            "not-the-holder",
                            format!(
                                "reached the application of a member that had not acquired \
                                 delivery {count}"
                            ),
                        ),
                    )
                })
        };
        if let Some((offset, (kind, description))) = found {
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
        }
    }

    fn check_leader(
        &mut self,
        event: &Event,
        shared: Shared<'_>,
        leader: &LeaderView,
        settings: AppliedSettings<'_>,
    ) -> Option<(Offset, Problem)> {
        let Fact::Share(fact) = &event.fact else { return None };
        match fact {
            ShareFact::RecordsAcquired { member, records, lock, .. } => {
                self.finding.count_cases(count(records));
                let limit = settings
                    .number(DELIVERY_LIMIT)
                    .filter(|_| shared.guarantees.variants.share_throttling.is_on());
                let delivered = records.iter().find_map(|range| {
                    first_problem(range.first, range.last, |offset| {
                        check_delivery(leader, member, offset, range.delivery_count)
                    })
                    .or_else(|| {
                        Some((range.first, check_last_delivery(range, records, limit).err()?))
                    })
                });
                // The record at the front of the window is the one that holds back the start
                // offset.
                let check_first_lock = || {
                    leader.locks.first_key_value().and_then(|(at, first_lock)| {
                        Some((*at, self.time.check_age(first_lock, event).err()?))
                    })
                };
                delivered.or_else(check_first_lock).or_else(|| {
                    Some((records.first()?.first, check_duration(*lock, settings).err()?))
                })
            }
            ShareFact::LocksRenewed { member, first, last, lock, .. } => {
                first_problem(*first, *last, |offset| {
                    self.time.check_age(lock_of(leader, member, offset, "renewal")?, event)?;
                    check_duration(*lock, settings)
                })
            }
            ShareFact::SettlingStarted { member, why: reason, delivery_limit, batches, .. } => {
                let limit = settings.number(DELIVERY_LIMIT).unwrap_or(*delivery_limit);
                batches.iter().find_map(|batch| {
                    first_problem(batch.first, batch.last, |offset| {
                        self.check_lock_end(
                            lock_of(leader, member, offset, reason.text())?,
                            *reason,
                            event,
                        )?;
                        check_new_state(
                            batch,
                            leader.delivery_counts.get(&offset).copied(),
                            *reason,
                            limit,
                        )
                    })
                })
            }
            ShareFact::RecordsSettled { member, why: reason, batches, .. }
                if !member.is_empty() =>
            {
                batches.iter().find_map(|batch| {
                    first_problem(batch.first, batch.last, |offset| {
                        let is_written =
                            lock_of(leader, member, offset, reason.text())?.is_write_pending;
                        let description = || {
                            format!(
                                "changed its state ({}) without a write to the share coordinator",
                                reason.text()
                            )
                        };
                        if is_written { Ok(()) } else { Err(("not-written", description())) }
                    })
                })
            }
            ShareFact::AcknowledgmentRefused { member, code, ranges, .. } => {
                let may_be_disabled = settings.was_ever_set("share.renew.acknowledge.enable");
                // An external client can send a malformed request.
                let is_simulated = |offset| {
                    leader.locks.get(offset).is_some_and(|first_lock| {
                        shared.shares.subscribers.contains_key(&first_lock.client)
                    })
                };
                let offset = first_if_all_held(leader, member, ranges)?;
                let is_invalid =
                    matches!(code, ErrorCode::InvalidRecordState | ErrorCode::InvalidRequest);
                (is_invalid && !may_be_disabled && is_simulated(&offset)).then(|| {
                    (
                        offset,
                        (
                            "holder-rejected",
                            format!(
                                "was held by {member}, but its acknowledgment failed with {code}"
                            ),
                        ),
                    )
                })
            }
            _ => None,
        }
    }

    fn check_lock_end(
        &self,
        lock: &ObservedLock,
        reason: SettleReason,
        event: &Event,
    ) -> Result<(), Problem> {
        if lock.is_write_pending {
            return Err((
                "lock-ended-twice",
                format!(
                    "changed its state ({}) while another change was being stored",
                    reason.text()
                ),
            ));
        }
        if lock.is_orphaned && reason != SettleReason::SessionClosed {
            return Err((
                "not-released",
                format!("stayed locked after the share session of {} had closed", lock.member),
            ));
        }
        if reason == SettleReason::LockExpired {
            self.time.check_expiry(lock, event)?;
        }
        self.time.check_age(lock, event)
    }
}

fn count(records: &[AcquiredRecords]) -> u64 {
    records.iter().map(|range| range.last.next().since(range.first)).sum()
}

/// Returns the first of the given offsets if `member` holds all of them. Offsets below the start
/// offset are ignored.
fn first_if_all_held(
    leader: &LeaderView,
    member: &MemberId,
    ranges: &[(Offset, Offset)],
) -> Option<Offset> {
    let all_offsets =
        || ranges.iter().flat_map(|(first, last)| offsets(leader.start.max(*first), *last));
    all_offsets().next().filter(|_| all_offsets().all(|offset| leader.is_held_by(member, offset)))
}

fn check_duration(lock: Duration, settings: AppliedSettings<'_>) -> Result<(), Problem> {
    match settings.number(LOCK_DURATION).map(Duration::from_millis) {
        Some(configured) if configured != lock => Err((
            "lock-duration",
            format!("was locked for {lock}, but {LOCK_DURATION} is {configured}"),
        )),
        _ => Ok(()),
    }
}

/// Checks one range of an acquisition. Kafka isolates the last delivery only if the limit is
/// above 2.
fn check_last_delivery(
    range: &AcquiredRecords,
    ranges: &[AcquiredRecords],
    limit: Option<u16>,
) -> Result<(), Problem> {
    if limit == Some(range.delivery_count) && range.delivery_count > 2 && count(ranges) > 1 {
        return Err((
            "last-delivery-shared",
            "was delivered for the last time together with other records".to_owned(),
        ));
    }
    Ok(())
}

fn first_problem(
    first: Offset,
    last: Offset,
    check: impl Fn(Offset) -> Result<(), Problem>,
) -> Option<(Offset, Problem)> {
    offsets(first, last).find_map(|offset| Some((offset, check(offset).err()?)))
}

fn lock_of<'a>(
    leader: &'a LeaderView,
    member: &MemberId,
    offset: Offset,
    change: &str,
) -> Result<&'a ObservedLock, Problem> {
    let lock = leader.locks.get(&offset).filter(|lock| lock.member == *member);
    lock.ok_or_else(|| {
        ("not-the-holder", format!("was changed ({change}) for {member}, which did not hold it"))
    })
}

fn check_delivery(
    leader: &LeaderView,
    member: &MemberId,
    offset: Offset,
    count: u16,
) -> Result<(), Problem> {
    let expected =
        leader.delivery_counts.get(&offset).map_or(1, |previous| previous.saturating_add(1));
    if let Some(lock) = leader.locks.get(&offset) {
        Err(("two-holders", format!("was locked for {member} while {} held it", lock.member)))
    } else if leader.is_fenced {
        Err((
            "fenced-leader",
            format!("was locked for {member} by a broker that had learned of its replacement"),
        ))
    } else if count != expected && !leader.terminal.contains(offset) {
        Err(("delivery-count", format!("was delivered with count {count} instead of {expected}")))
    } else {
        Ok(())
    }
}

fn check_new_state(
    batch: &StateBatch,
    deliveries: Option<u16>,
    reason: SettleReason,
    delivery_limit: u16,
) -> Result<(), Problem> {
    if let Some(count) = deliveries.filter(|count| *count != batch.delivery_count) {
        return Err((
            "delivery-count",
            format!("was written with delivery count {} instead of {count}", batch.delivery_count),
        ));
    }
    let expected = match reason {
        SettleReason::Accepted => RecordState::Acknowledged,
        _ if reason.is_release() && batch.delivery_count < delivery_limit => RecordState::Available,
        _ => RecordState::Archived,
    };
    if batch.state == expected {
        return Ok(());
    }
    let (state, expected, count) = (batch.state.text(), expected.text(), batch.delivery_count);
    Err((
        "wrong-state",
        format!(
            "became {state} instead of {expected} after delivery {count} of {delivery_limit} ({})",
            reason.text()
        ),
    ))
}
