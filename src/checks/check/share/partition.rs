//! The state of one share partition: what its leaders hold, what the share coordinator has stored,
//! and what the members have done.

use super::leader::LeaderView;
use super::members::MemberProgress;
use super::outcomes::Outcomes;
use super::{each_offset, offsets, terminal_offsets};
use crate::check::shared::ledger::PartitionLedger;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{Event, SettleReason, ShareFact};
use tribunal_model::expect::Counts;
use tribunal_model::ids::{LeaderEpoch, Offset, ProcessId, Step};
use tribunal_model::protocol::{RecordState, StateBatch};
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::Instant;
use tribunal_trace::history::Ranges;

/// The states that writes contain, summarized for each offset.
#[derive(Clone, Debug, Default)]
pub(super) struct RecordStates {
    pub(super) terminal: Ranges,
    /// The highest delivery count with which each offset was made available again.
    pub(super) released: SortedMap<Offset, u16>,
}

impl RecordStates {
    fn add(&mut self, batches: &[StateBatch]) {
        for (offset, batch) in each_offset(batches) {
            if batch.state.is_terminal() {
                self.terminal.insert(offset);
            } else {
                let count = self.released.entry(offset).or_default();
                *count = batch.delivery_count.max(*count);
            }
        }
    }

    /// Returns whether the states include the state that `batch` gives to `offset`, or a release
    /// with a higher delivery count.
    pub(super) fn includes(&self, offset: Offset, batch: &StateBatch) -> bool {
        if batch.state.is_terminal() {
            self.terminal.contains(offset)
        } else {
            self.released.get(&offset).is_some_and(|count| *count >= batch.delivery_count)
        }
    }
}

/// The reason why the share coordinator initializes a share partition that already has state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Reinitialization {
    /// Every request was made before the group used the partition, so one of those requests must
    /// have arrived late.
    #[default]
    Late,
    /// The group coordinator requested the initialization although the group was already using the
    /// partition.
    Unjustified,
    /// An operator has started to reset or delete the state.
    ByOperator,
}

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct ObservedSharePartition {
    pub(super) leaders: SortedMap<ProcessId, LeaderView>,
    /// The latest leader epoch in which each broker has become a follower.
    followers: SortedMap<ProcessId, LeaderEpoch>,
    /// The simulated consumers that have acquired records.
    pub(super) members: SortedMap<ProcessId, MemberProgress>,
    /// The states that leaders have sent to the share coordinator.
    pub(super) written: RecordStates,
    /// The highest leader epoch in which the share partition was loaded.
    pub(super) epoch: LeaderEpoch,
    /// The states that the share coordinator has committed.
    pub(super) stored: RecordStates,
    /// The delivery count of each offset whose terminal state is stored, but which no leader has
    /// applied yet.
    unconfirmed: SortedMap<Offset, u16>,
    /// The start offset that the share coordinator committed last.
    pub(super) stored_start: Option<Offset>,
    /// The offsets over which a write has moved the stored start offset backward, each with the
    /// step of that write.
    pub(in crate::check) rewound: SortedMap<Offset, Step>,
    /// The offsets whose stored state a late initialization has discarded, each with the step of
    /// that initialization.
    pub(in crate::check) discarded: SortedMap<Offset, Step>,
    /// The step at which a late initialization discarded a stored start offset.
    pub(in crate::check) lost_start: Option<Step>,
    /// The step at which a leader first loaded the share partition.
    pub(in crate::check) first_load: Option<Step>,
    reinitialization: Reinitialization,
    /// The highest start offset that any broker has had, or `None` until a broker loads the share
    /// partition.
    pub(in crate::check) start: Option<Offset>,
    /// The time of the latest acquisition or change of state.
    pub(super) changed_at: Instant,
    pub(in crate::check) outcomes: Outcomes,
}

impl ObservedSharePartition {
    pub(super) fn apply(&mut self, event: &Event, fact: &ShareFact, counts: &mut Counts) {
        if let Some(member) = self.members.get_mut(&event.process) {
            member.apply(event, fact);
        }
        match fact {
            ShareFact::ShareStateRequested { is_by_operator: true, .. } => {
                self.reinitialization = Reinitialization::ByOperator;
            }
            ShareFact::ShareStateRequested { .. } if self.start.is_some() => {
                self.reinitialization = self.reinitialization.max(Reinitialization::Unjustified);
            }
            ShareFact::ShareStateInitialized { start: None, .. } => match self.reinitialization {
                Reinitialization::Late => self.discard(event.step),
                Reinitialization::Unjustified => {}
                Reinitialization::ByOperator => self.reset(None),
            },
            ShareFact::ShareStateInitialized { start, .. } => self.reset(*start),
            ShareFact::ShareStateDeleted { .. } => self.reset(None),
            ShareFact::ShareStateStored { start, batches, .. } => {
                self.stored_start = Some(*start);
                for (offset, batch) in each_offset(batches) {
                    if batch.state.is_terminal() && !self.stored.terminal.contains(offset) {
                        self.unconfirmed.insert(offset, batch.delivery_count);
                    }
                }
                self.store(batches, counts);
            }
            ShareFact::ShareStartOffsetMovedBack { from, to, .. } => {
                (to.0..from.0)
                    .for_each(|offset| _ = self.rewound.insert(Offset(offset), event.step));
            }
            ShareFact::SharePartitionLoaded { epoch, start, batches, .. } => {
                self.load(event, *epoch, *start, batches);
                // No event reports a write that was committed after its coordinator had resigned,
                // so the loaded state may be newer.
                self.store(batches, counts);
            }
            ShareFact::SharePartitionUnloaded { .. } => _ = self.leaders.remove(&event.process),
            ShareFact::ShareRecordProcessed { offset, .. } => {
                if !self.outcomes.processed.insert(*offset) {
                    self.outcomes.reprocessed.insert(*offset);
                }
            }
            _ => self.apply_to_leader(event, fact, counts),
        }
    }

    /// Discards the stored state. A broker may still serve the old state until its next write is
    /// fenced.
    fn reset(&mut self, stored_start: Option<Offset>) {
        let Self { leaders, followers, members, written, .. } = std::mem::take(self);
        *self = Self { leaders, followers, members, written, stored_start, ..Self::default() };
    }

    /// Notes which state a late initialization has discarded. The checks still require that state.
    fn discard(&mut self, step: Step) {
        self.lost_start = self.stored_start.take().map(|_| step).or(self.lost_start);
        let written = self.written.terminal.iter().chain(self.written.released.keys().copied());
        written.for_each(|offset| _ = self.discarded.insert(offset, step));
    }

    /// Notes that a broker has become a follower in `epoch`, so it must not serve any state that it
    /// has loaded as an earlier leader.
    pub(super) fn become_follower(&mut self, broker: ProcessId, epoch: LeaderEpoch) {
        self.followers.insert(broker, epoch);
        if let Some(leader) = self.leaders.get_mut(&broker) {
            leader.is_fenced = true;
        }
    }

    /// Records the outcome of each record that is stored as terminal. The leader that wrote the
    /// state may never see the response.
    fn store(&mut self, batches: &[StateBatch], counts: &mut Counts) {
        for (offset, batch) in each_offset(batches) {
            if !batch.state.is_terminal() || self.stored.terminal.contains(offset) {
                continue;
            }
            let accepted =
                (batch.state == RecordState::Acknowledged).then_some(SettleReason::Accepted);
            if let Some(reason) = accepted.or_else(|| self.outcomes.archiving.get(&offset).copied())
            {
                self.outcomes.record_outcome(offset, batch.state, reason, counts);
            }
        }
        self.stored.add(batches);
    }

    fn load(&mut self, event: &Event, epoch: LeaderEpoch, start: Offset, batches: &[StateBatch]) {
        self.first_load.get_or_insert(event.step);
        let mut terminal = Ranges::default();
        terminal_offsets(batches).for_each(|offset| _ = terminal.insert(offset));
        let available = batches.iter().filter(|batch| batch.state == RecordState::Available);
        let deliveries: SortedMap<Offset, u16> = available
            .flat_map(|batch| offsets(batch.first, batch.last).map(|at| (at, batch.delivery_count)))
            .collect();
        // A response that was delayed until after the next leader's load cannot contain what that
        // leader has stored.
        let mut stored_at_load =
            if epoch >= self.epoch { self.stored.terminal.clone() } else { Ranges::default() };
        // If a write was stored but reported as failed, its leader delivers the record again, and
        // that delivery replaces the state.
        let is_replaced = |offset: &Offset| {
            self.unconfirmed.get(offset).is_some_and(|count| deliveries.get(offset) > Some(count))
        };
        if deliveries.keys().any(is_replaced) {
            let all = std::mem::take(&mut stored_at_load);
            all.iter()
                .filter(|offset| !is_replaced(offset))
                .for_each(|offset| _ = stored_at_load.insert(offset));
        }
        terminal.iter().for_each(|offset| _ = self.unconfirmed.remove(&offset));
        if self.start.is_none() && self.stored_start.is_none() {
            self.outcomes.first_start = start;
        }
        if let (Some(previous), None) = (self.start, self.stored_start) {
            (previous.0..start.0)
                .for_each(|offset| _ = self.outcomes.skipped.insert(Offset(offset)));
        }
        let is_fenced = self.followers.get(&event.process).is_some_and(|later| *later > epoch);
        self.leaders.insert(
            event.process,
            LeaderView {
                epoch,
                start,
                terminal,
                stored_at_load,
                locks: SortedMap::new(),
                is_fenced,
                delivery_counts: deliveries,
            },
        );
        (self.epoch, self.start, self.changed_at) =
            (self.epoch.max(epoch), self.start.max(Some(start)), event.at);
    }

    fn apply_to_leader(&mut self, event: &Event, fact: &ShareFact, counts: &mut Counts) {
        let (Some(leader), outcomes) = (self.leaders.get_mut(&event.process), &mut self.outcomes)
        else {
            return;
        };
        match fact {
            ShareFact::RecordsAcquired { member, client, records, lock, .. } => {
                records
                    .iter()
                    .for_each(|range| leader.lock(range, (member, *client), *lock, event));
                for offset in records.iter().flat_map(|range| offsets(range.first, range.last)) {
                    let was_released = outcomes.in_flight.insert(offset, false) == Some(true);
                    if !outcomes.delivered.insert(offset) && !was_released {
                        outcomes.redelivered.insert(offset);
                    }
                }
            }
            ShareFact::LocksRenewed { first, last, lock: duration, .. } => {
                for offset in offsets(*first, *last) {
                    if let Some(lock) = leader.locks.get_mut(&offset) {
                        (lock.acquired_at, lock.duration) = (event.at, *duration);
                    }
                }
                return;
            }
            ShareFact::SettlingStarted { why: reason, batches, .. } => {
                if !matches!(reason, SettleReason::Accepted | SettleReason::Gap) {
                    outcomes
                        .archiving
                        .extend(terminal_offsets(batches).map(|offset| (offset, *reason)));
                }
                self.written.add(batches);
                return leader.set_write_pending(batches, true, self.epoch, event.at);
            }
            ShareFact::SettlingFailed { code, batches, .. } => {
                leader.is_fenced |= *code == ErrorCode::NotLeaderOrFollower;
                return leader.set_write_pending(batches, false, self.epoch, event.at);
            }
            ShareFact::ShareSessionClosed { member, .. } => return leader.close_session(member),
            ShareFact::RecordsSettled { why: reason, batches, .. } => {
                for (offset, state) in
                    each_offset(batches).map(|(offset, batch)| (offset, batch.state))
                {
                    leader.locks.remove(&offset);
                    outcomes.record_outcome(offset, state, *reason, counts);
                    if state.is_terminal() {
                        // An expired lock takes effect before its write, so it confirms nothing.
                        if *reason != SettleReason::LockExpired {
                            self.unconfirmed.remove(&offset);
                        }
                        leader.terminal.insert(offset);
                        leader.delivery_counts.remove(&offset);
                    }
                }
            }
            ShareFact::ShareStartOffsetAdvanced { offset, .. } => {
                let skipped = (self.start.unwrap_or(leader.start).0..offset.0).map(Offset);
                skipped
                    .filter(|at| !leader.terminal.contains(*at))
                    .for_each(|at| _ = outcomes.deleted.insert(at));
                (leader.start, leader.locks) = (*offset, leader.locks.split_off(offset));
                self.start = self.start.max(Some(*offset));
            }
            _ => return,
        }
        self.changed_at = event.at;
    }

    /// Returns the latest decision about a record, and its delivery count at that time, if a
    /// simulated member holds the record.
    pub(super) fn holder_decision(
        &self,
        leader: &LeaderView,
        offset: Offset,
    ) -> Option<(SettleReason, u16)> {
        self.members.get(&leader.locks.get(&offset)?.client)?.decision(offset)
    }

    /// Returns the readable offsets that the group has neither delivered nor passed.
    pub(in crate::check) fn undelivered<'a>(
        &'a self,
        ledger: &'a PartitionLedger,
    ) -> impl Iterator<Item = Offset> {
        let all =
            (self.start.unwrap_or(ledger.committed_end()).0..ledger.committed_end().0).map(Offset);
        all.filter(|offset| {
            ledger.is_readable(*offset) && !self.outcomes.delivered.contains(*offset)
        })
    }

    /// Returns the readable offsets that were delivered but are neither acknowledged nor archived.
    pub(in crate::check) fn unacknowledged<'a>(
        &'a self,
        ledger: &'a PartitionLedger,
    ) -> impl Iterator<Item = Offset> {
        self.outcomes
            .in_flight
            .keys()
            .copied()
            .filter(|offset| ledger.is_readable(*offset) && !self.stored.terminal.contains(*offset))
    }
}
