//! `share-one-holder`: a partition leader never locks a record for a member of a share group while another lock on it is in effect.
//!
//! That guarantee is useful only if locks begin and end correctly, so the check also requires the following:
//!
//! * Each delivery increments the record's delivery count by one.
//! * A leader delivers no record after it has learned that its writes are fenced.
//! * Only the holder can renew or end a lock, and a lock ends only once.
//! * A lock does not expire early. The check allows for the fastest clock drift that has occurred in the run.
//! * The new state of a record matches the reason for the change. A released record is archived if and only if it has reached the
//!   delivery count limit.
//!
//! The check fails at the event that breaks one of these rules. The check is not exercised if no record was acquired.

use super::super::finding::{CheckContext, ClaimPromise, Finding};
use super::super::list::{Check, RunEnd, Shared};
use super::super::{CheckResult, Claim, Place, ViolationKind};
use super::{LeaderView, ObservedLock, offsets};
use tribunal_model::event::{Fact, MemberId, SettleReason, ShareFact, WorldFact};
use tribunal_model::ids::Offset;
use tribunal_model::protocol::{RecordState, StateBatch};
use tribunal_model::time::Instant;

/// The denominator for clock drift, which is measured in parts per million.
const MILLION: u128 = 1_000_000;
/// The allowance for rounding in the conversion between clocks, in microseconds.
const ROUNDING_US: u128 = 1_000;

/// The kind of a violation, and a description of what happened to the record.
type Problem = (&'static str, String);

#[derive(Clone, Debug, Default)]
pub(in super::super) struct ShareOneHolder {
    finding: Finding,
    fastest_drift_ppm: u32,
}

impl Check for ShareOneHolder {
    const CLAIM: Claim = Claim {
        name: "share-one-holder",
        sentence: "A leader locks a record for one member of a share group at a time, ends each lock correctly, and counts every delivery.",
        needs: "records acquired",
        unexercised: "no share group acquired a record",
        advisory: false,
    };

    fn precedes(fact: &Fact) -> bool {
        use ShareFact::{LocksRenewed, RecordsAcquired, RecordsSettled, SettlingStarted};
        matches!(
            fact,
            Fact::Share(RecordsAcquired { .. } | LocksRenewed { .. } | SettlingStarted { .. } | RecordsSettled { .. })
                | Fact::World(WorldFact::ClockSet { .. })
        )
    }

    fn before(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        if let Fact::World(WorldFact::ClockSet { drift_ppm, .. }) = ctx.event.fact {
            self.fastest_drift_ppm = self.fastest_drift_ppm.max(u32::try_from(drift_ppm).unwrap_or(0));
        }
        let Fact::Share(fact) = &ctx.event.fact else { return };
        let Some((group, partition)) = fact.share_partition() else { return };
        let Some(leader) = shared.shares.leader(group, partition, ctx.event.process) else { return };
        let found = match fact {
            ShareFact::RecordsAcquired { member, records, .. } => {
                self.finding.judge_cases(records.iter().map(|range| range.last.next().since(range.first)).sum());
                let problem = |offset, count| check_delivery(leader, member, offset, count);
                records.iter().find_map(|it| first_problem(it.first, it.last, |offset| problem(offset, it.delivery_count)))
            }
            ShareFact::LocksRenewed { member, first, last, .. } => {
                first_problem(*first, *last, |offset| lock_of(leader, member, offset, "renewal").map(drop))
            }
            ShareFact::SettlingStarted { member, why, delivery_limit, batches, .. } => batches.iter().find_map(|batch| {
                first_problem(batch.first, batch.last, |offset| {
                    self.check_lock_end(lock_of(leader, member, offset, why.text())?, *why, ctx.event.at)?;
                    check_new_state(batch, *why, *delivery_limit)
                })
            }),
            ShareFact::RecordsSettled { member, why, batches, .. } if !member.is_empty() => batches.iter().find_map(|batch| {
                first_problem(batch.first, batch.last, |offset| lock_of(leader, member, offset, why.text()).map(drop))
            }),
            _ => None,
        };
        if let Some((offset, (kind, what))) = found {
            let detail = format!("in share group {group}, {} {what}", ctx.names.place(partition, offset));
            self.finding.violate(ctx, ViolationKind(kind), Some(Place::new(partition, offset)), detail);
        }
    }

    fn finish(self, end: &RunEnd<'_>) -> CheckResult {
        self.finding.result(&Self::CLAIM, ClaimPromise::MADE, end)
    }
}

impl ShareOneHolder {
    fn check_lock_end(&self, lock: &ObservedLock, why: SettleReason, now: Instant) -> Result<(), Problem> {
        if lock.is_settling {
            return Err(("lock-ended-twice", format!("changed its state ({}) while another change was being stored", why.text())));
        }
        let held = now.since(lock.since);
        let longest_on_any_clock = u128::from(held.0) * (MILLION + u128::from(self.fastest_drift_ppm)) / MILLION + ROUNDING_US;
        if why == SettleReason::LockExpired && longest_on_any_clock < u128::from(lock.duration.0) {
            return Err(("early-expiry", format!("lost its lock after {held} instead of {}", lock.duration)));
        }
        Ok(())
    }
}

fn first_problem(first: Offset, last: Offset, check: impl Fn(Offset) -> Result<(), Problem>) -> Option<(Offset, Problem)> {
    offsets(first, last).find_map(|offset| Some((offset, check(offset).err()?)))
}

fn lock_of<'a>(leader: &'a LeaderView, member: &MemberId, offset: Offset, change: &str) -> Result<&'a ObservedLock, Problem> {
    let lock = leader.locks.get(&offset).filter(|lock| lock.member == *member);
    lock.ok_or_else(|| ("not-the-holder", format!("was changed ({change}) for {member}, which did not hold it")))
}

fn check_delivery(leader: &LeaderView, member: &MemberId, offset: Offset, count: u16) -> Result<(), Problem> {
    let expected = leader.deliveries.get(&offset).map_or(1, |previous| previous.saturating_add(1));
    if let Some(lock) = leader.locks.get(&offset) {
        Err(("two-holders", format!("was locked for {member} while {} held it", lock.member)))
    } else if leader.is_fenced {
        Err(("fenced-leader", format!("was locked for {member} by a broker that had been fenced")))
    } else if count != expected && !leader.terminal.contains(offset) {
        Err(("delivery-count", format!("was delivered with count {count} instead of {expected}")))
    } else {
        Ok(())
    }
}

fn check_new_state(batch: &StateBatch, why: SettleReason, delivery_limit: u16) -> Result<(), Problem> {
    let expected = match why {
        SettleReason::Accepted => RecordState::Acknowledged,
        _ if why.is_release() && batch.delivery_count < delivery_limit => RecordState::Available,
        _ => RecordState::Archived,
    };
    if batch.state == expected {
        return Ok(());
    }
    let (state, expected, count) = (batch.state.text(), expected.text(), batch.delivery_count);
    Err((
        "wrong-state",
        format!("became {state} instead of {expected} after delivery {count} of {delivery_limit} ({})", why.text()),
    ))
}
