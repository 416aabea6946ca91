//! The checks for share groups, and the state that they share.
//!
//! A broker that has been replaced as the leader keeps serving a share partition until it learns of the election. The share
//! coordinator fences its writes but not its deliveries, so two brokers can briefly deliver the same record. The checks therefore
//! track each broker's view of a share partition separately, and compare a view with the stored state from which it was loaded.

pub(super) mod completes;
pub(super) mod no_redelivery;
pub(super) mod one_holder;
pub(super) mod start_offset;

use super::counts::Counts;
use super::finding::ClaimPromise;
use super::list::RunEnd;
use super::shared::ledger::PartitionLedger;
use super::shared::ranges::Ranges;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{Event, FailureAction, GroupId, MemberId, SHARE_STATE_TOPIC, SettleReason, ShareFact};
use tribunal_model::ids::{LeaderEpoch, Offset, ProcessId, TopicPartition};
use tribunal_model::protocol::{RecordState, StateBatch};
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::{Duration, Instant};

/// Returns the offsets from `first` to `last`, inclusive.
fn offsets(first: Offset, last: Offset) -> impl Iterator<Item = Offset> {
    (first.0..=last.0).map(Offset)
}

fn terminal_offsets(batches: &[StateBatch]) -> impl Iterator<Item = Offset> {
    batches.iter().filter(|batch| batch.state.is_terminal()).flat_map(|batch| offsets(batch.first, batch.last))
}

/// Returns whether the stored state of share partitions is guaranteed to survive. A run without share groups does not depend on that
/// state.
fn state_is_kept(end: &RunEnd<'_>) -> ClaimPromise {
    let is_used = end.names.topics().any(|(_, name)| name == SHARE_STATE_TOPIC);
    if is_used { end.promises.copies_are_kept() } else { ClaimPromise::MADE }
}

/// The lock on one record.
#[derive(Clone, Debug)]
struct ObservedLock {
    member: MemberId,
    client: ProcessId,
    /// The time of the acquisition or of the latest renewal.
    since: Instant,
    duration: Duration,
    /// Whether a write that changes the state of the record is in flight.
    is_settling: bool,
    /// Whether the latest write was sent after a newer leader had loaded the share partition.
    is_write_stale: bool,
}

/// One broker's in-memory state for a share partition.
#[derive(Clone, Debug)]
struct LeaderView {
    epoch: LeaderEpoch,
    start: Offset,
    /// The offsets that this broker has loaded or marked as acknowledged or archived.
    terminal: Ranges,
    /// The offsets whose terminal state had been stored when this broker loaded the share partition.
    stored_at_load: Ranges,
    locks: SortedMap<Offset, ObservedLock>,
    /// Whether the broker has learned that the share coordinator fences its writes.
    is_fenced: bool,
    /// The delivery count of each offset in flight.
    deliveries: SortedMap<Offset, u16>,
}

impl LeaderView {
    fn set_settling(&mut self, batches: &[StateBatch], is_settling: bool, newest_epoch: LeaderEpoch) {
        for offset in batches.iter().flat_map(|batch| offsets(batch.first, batch.last)) {
            if let Some(lock) = self.locks.get_mut(&offset) {
                (lock.is_settling, lock.is_write_stale) = (is_settling, self.epoch < newest_epoch);
            }
        }
    }
}

/// What a share group did with the records of one partition, regardless of which broker served them.
#[derive(Clone, Debug, Default)]
pub(in crate::check) struct Outcomes {
    pub(in crate::check) delivered: Ranges,
    /// The offsets that were delivered but are neither acknowledged nor archived. The value is `true` if the last holder released
    /// the record, which shows that it did not process the record.
    pub(in crate::check) open: SortedMap<Offset, bool>,
    /// The offsets that were delivered again although the previous holder had not released them.
    pub(in crate::check) repeated: Ranges,
    pub(in crate::check) accepted: Ranges,
    pub(in crate::check) rejected: Ranges,
    /// The offsets that were archived at the delivery count limit.
    pub(in crate::check) exhausted: Ranges,
    /// The offsets that a leader passed because they had been deleted from the log.
    pub(in crate::check) deleted: Ranges,
    /// The reason for each offset that a leader has started to archive, until the new state takes effect.
    archiving: SortedMap<Offset, SettleReason>,
    pub(in crate::check) processed: Ranges,
    pub(in crate::check) processed_again: Ranges,
}

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct ObservedSharePartition {
    leaders: SortedMap<ProcessId, LeaderView>,
    /// The highest leader epoch in which the share partition was loaded.
    epoch: LeaderEpoch,
    /// The offsets whose terminal state the share coordinator has committed.
    stored: Ranges,
    /// The delivery count of each offset in `stored` whose terminal state no leader has applied yet.
    unconfirmed: SortedMap<Offset, u16>,
    /// The start offset that the share coordinator committed last.
    stored_start: Option<Offset>,
    /// The offsets over which a write has moved the stored start offset backward.
    forgotten: Ranges,
    /// The highest start offset that any broker has had, or `None` until a broker loads the share partition.
    pub(in crate::check) start: Option<Offset>,
    /// The time of the latest acquisition or change of state.
    changed_at: Instant,
    pub(in crate::check) outcomes: Outcomes,
}

/// A simulated share consumer.
#[derive(Clone, Debug)]
pub(in crate::check) struct Subscriber {
    pub(in crate::check) group: GroupId,
    topics: Vec<String>,
    /// The number of records of the current poll that the application has not processed yet.
    unprocessed: u32,
    /// The time at which the application last processed a record.
    worked_at: Instant,
}

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct ObservedShares {
    pub(in crate::check) partitions: SortedMap<(GroupId, TopicPartition), ObservedSharePartition>,
    /// The share consumers that are running.
    subscribers: SortedMap<ProcessId, Subscriber>,
    /// The replication factor of `__share_group_state` and the number of brokers, while too few brokers prevent its creation.
    pub(in crate::check) too_small: Option<(u32, u32)>,
}

impl ObservedShares {
    fn partition(&self, group: &GroupId, partition: TopicPartition) -> Option<&ObservedSharePartition> {
        self.partitions.get(&(group.clone(), partition))
    }

    fn leader(&self, group: &GroupId, partition: TopicPartition, broker: ProcessId) -> Option<&LeaderView> {
        self.partition(group, partition)?.leaders.get(&broker)
    }

    pub(in crate::check) fn end_process(&mut self, process: ProcessId) {
        self.subscribers.remove(&process);
    }

    /// Applies an event from a share consumer or a broker.
    pub(in crate::check) fn apply(&mut self, event: &Event, fact: &ShareFact, counts: &mut Counts) {
        match fact {
            ShareFact::ShareStateTopicUnavailable { replication_factor, brokers } => {
                self.too_small = Some((*replication_factor, *brokers));
            }
            ShareFact::ShareCoordinatorLoaded { .. } => self.too_small = None,
            ShareFact::ShareSubscribed { group, topics } => {
                let subscriber = Subscriber { group: group.clone(), topics: topics.to_vec(), unprocessed: 0, worked_at: event.at };
                self.subscribers.insert(event.process, subscriber);
            }
            _ => {}
        }
        if let Some(subscriber) = self.subscribers.get_mut(&event.process) {
            subscriber.apply(event, fact);
        }
        if let Some((group, partition)) = fact.share_partition() {
            self.partitions.entry((group.clone(), partition)).or_default().apply(event, fact, counts);
        }
    }
}

impl Subscriber {
    fn apply(&mut self, event: &Event, fact: &ShareFact) {
        self.unprocessed = match fact {
            ShareFact::ShareRecordsPolled { records, .. } => *records,
            ShareFact::ShareRecordFailed { action: FailureAction::Restart, .. } => 0,
            ShareFact::ShareRecordProcessed { .. } | ShareFact::ShareRecordFailed { .. } => self.unprocessed.saturating_sub(1),
            _ => return,
        };
        self.worked_at = event.at;
    }
}

impl ObservedSharePartition {
    fn apply(&mut self, event: &Event, fact: &ShareFact, counts: &mut Counts) {
        match fact {
            // A broker may still serve the old state until its next write is fenced.
            ShareFact::ShareStateInitialized { start, .. } => {
                *self = Self { leaders: std::mem::take(&mut self.leaders), stored_start: *start, ..Self::default() };
            }
            ShareFact::ShareStateDeleted { .. } => *self = Self { leaders: std::mem::take(&mut self.leaders), ..Self::default() },
            ShareFact::ShareStateStored { start, batches, .. } => {
                self.stored_start = Some(*start);
                for batch in batches.iter().filter(|batch| batch.state.is_terminal()) {
                    for offset in offsets(batch.first, batch.last).filter(|offset| !self.stored.contains(*offset)) {
                        self.unconfirmed.insert(offset, batch.delivery_count);
                    }
                }
                self.store(batches, counts);
            }
            ShareFact::ShareStartOffsetMovedBack { from, to, .. } => {
                (to.0..from.0).for_each(|offset| _ = self.forgotten.insert(Offset(offset)));
            }
            ShareFact::SharePartitionLoaded { epoch, start, batches, .. } => {
                self.load(event, *epoch, *start, batches);
                // No event reports a write that was committed after its coordinator had resigned, so the loaded state may be newer.
                self.store(batches, counts);
            }
            ShareFact::SharePartitionUnloaded { .. } => _ = self.leaders.remove(&event.process),
            ShareFact::ShareRecordProcessed { offset, .. } => {
                if !self.outcomes.processed.insert(*offset) {
                    self.outcomes.processed_again.insert(*offset);
                }
            }
            _ => self.apply_to_leader(event, fact, counts),
        }
    }

    /// Records the outcome of each record that is stored as terminal. The leader that wrote the state may never see the response.
    fn store(&mut self, batches: &[StateBatch], counts: &mut Counts) {
        for (offset, state) in batches.iter().flat_map(|it| offsets(it.first, it.last).map(|at| (at, it.state))) {
            if !(state.is_terminal() && self.stored.insert(offset)) {
                continue;
            }
            let accepted = (state == RecordState::Acknowledged).then_some(SettleReason::Accepted);
            if let Some(why) = accepted.or_else(|| self.outcomes.archiving.get(&offset).copied()) {
                self.outcomes.settle(offset, state, why, counts);
            }
        }
    }

    fn load(&mut self, event: &Event, epoch: LeaderEpoch, start: Offset, batches: &[StateBatch]) {
        let mut terminal = Ranges::default();
        terminal_offsets(batches).for_each(|offset| _ = terminal.insert(offset));
        let available = batches.iter().filter(|batch| batch.state == RecordState::Available);
        let deliveries: SortedMap<Offset, u16> =
            available.flat_map(|batch| offsets(batch.first, batch.last).map(|at| (at, batch.delivery_count))).collect();
        // A response that was delayed until after the next leader's load cannot contain what that leader has stored.
        let mut stored_at_load = if epoch >= self.epoch { self.stored.clone() } else { Ranges::default() };
        // If a write was stored but reported as failed, its leader delivers the record again, and that delivery replaces the state.
        let is_replaced = |offset: &Offset| self.unconfirmed.get(offset).is_some_and(|count| deliveries.get(offset) > Some(count));
        if deliveries.keys().any(is_replaced) {
            let all = std::mem::take(&mut stored_at_load);
            all.iter().filter(|offset| !is_replaced(offset)).for_each(|offset| _ = stored_at_load.insert(offset));
        }
        terminal.iter().for_each(|offset| _ = self.unconfirmed.remove(&offset));
        self.leaders.insert(
            event.process,
            LeaderView { epoch, start, terminal, stored_at_load, locks: SortedMap::new(), is_fenced: false, deliveries },
        );
        (self.epoch, self.start, self.changed_at) = (self.epoch.max(epoch), self.start.max(Some(start)), event.at);
    }

    fn apply_to_leader(&mut self, event: &Event, fact: &ShareFact, counts: &mut Counts) {
        let (Some(leader), outcomes) = (self.leaders.get_mut(&event.process), &mut self.outcomes) else { return };
        match fact {
            ShareFact::RecordsAcquired { member, client, records, lock, .. } => {
                for (offset, count) in records.iter().flat_map(|it| offsets(it.first, it.last).map(|at| (at, it.delivery_count))) {
                    leader.locks.insert(
                        offset,
                        ObservedLock {
                            member: member.clone(),
                            client: *client,
                            since: event.at,
                            duration: *lock,
                            is_settling: false,
                            is_write_stale: false,
                        },
                    );
                    leader.deliveries.insert(offset, count);
                    let was_released = outcomes.open.insert(offset, false) == Some(true);
                    if !outcomes.delivered.insert(offset) && !was_released {
                        outcomes.repeated.insert(offset);
                    }
                }
            }
            ShareFact::LocksRenewed { first, last, lock: duration, .. } => {
                for offset in offsets(*first, *last) {
                    if let Some(lock) = leader.locks.get_mut(&offset) {
                        (lock.since, lock.duration) = (event.at, *duration);
                    }
                }
                return;
            }
            ShareFact::SettlingStarted { why, batches, .. } => {
                if !matches!(why, SettleReason::Accepted | SettleReason::Gap) {
                    outcomes.archiving.extend(terminal_offsets(batches).map(|offset| (offset, *why)));
                }
                return leader.set_settling(batches, true, self.epoch);
            }
            ShareFact::SettlingFailed { code, batches, .. } => {
                leader.is_fenced |= *code == ErrorCode::NotLeaderOrFollower;
                return leader.set_settling(batches, false, self.epoch);
            }
            ShareFact::RecordsSettled { why, batches, .. } => {
                for (offset, state) in batches.iter().flat_map(|it| offsets(it.first, it.last).map(|at| (at, it.state))) {
                    leader.locks.remove(&offset);
                    outcomes.settle(offset, state, *why, counts);
                    if state.is_terminal() {
                        // An expired lock takes effect before its write, so it confirms nothing.
                        if *why != SettleReason::LockExpired {
                            self.unconfirmed.remove(&offset);
                        }
                        leader.terminal.insert(offset);
                        leader.deliveries.remove(&offset);
                    }
                }
            }
            ShareFact::ShareStartOffsetAdvanced { offset, .. } => {
                let passed = (self.start.unwrap_or(leader.start).0..offset.0).map(Offset);
                passed.filter(|at| !leader.terminal.contains(*at)).for_each(|at| _ = outcomes.deleted.insert(at));
                (leader.start, leader.locks) = (*offset, leader.locks.split_off(offset));
                self.start = self.start.max(Some(*offset));
            }
            _ => return,
        }
        self.changed_at = event.at;
    }

    /// Returns the readable offsets that the group has neither delivered nor passed.
    pub(in crate::check) fn undelivered<'a>(&'a self, ledger: &'a PartitionLedger) -> impl Iterator<Item = Offset> {
        let all = (self.start.unwrap_or(ledger.committed_end()).0..ledger.committed_end().0).map(Offset);
        all.filter(|offset| ledger.is_readable(*offset) && !self.outcomes.delivered.contains(*offset))
    }

    /// Returns the readable offsets that were delivered but are neither acknowledged nor archived.
    pub(in crate::check) fn unacknowledged<'a>(&'a self, ledger: &'a PartitionLedger) -> impl Iterator<Item = Offset> {
        self.outcomes.open.keys().copied().filter(|offset| ledger.is_readable(*offset) && !self.stored.contains(*offset))
    }
}

impl Outcomes {
    fn settle(&mut self, offset: Offset, state: RecordState, why: SettleReason, counts: &mut Counts) {
        if !state.is_terminal() {
            self.open.insert(offset, why == SettleReason::Released);
            return;
        }
        self.open.remove(&offset);
        self.archiving.remove(&offset);
        let (offsets, count) = match why {
            SettleReason::Accepted => (&mut self.accepted, &mut counts.share_accepted),
            SettleReason::Rejected => (&mut self.rejected, &mut counts.share_rejected),
            _ if why.is_release() => (&mut self.exhausted, &mut counts.share_exhausted),
            _ => return,
        };
        *count += u64::from(offsets.insert(offset));
    }
}
