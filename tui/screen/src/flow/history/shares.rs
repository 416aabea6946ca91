//! Indexes the members of each share group and the delivery state of its records.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_core::event::{Event, GroupId, MemberId, SettleReason, ShareFact};
use tribunal_core::ids::{Offset, ProcessId, Step, TopicPartition};
use tribunal_core::protocol::{RecordState, StateBatch};
use tribunal_core::sorted::SortedMap;

use super::{Kept, OFFSETS_RETAINED, TimeSeries};

/// The state of one record in a share group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::flow) enum Delivery {
    /// The record can be acquired, and it has been delivered this many times.
    Available(u16),
    /// The client holds the record, which has this delivery count.
    Acquired(ProcessId, u16),
    Accepted,
    Archived,
    /// The offset has no record for the application.
    Skipped,
}

impl Delivery {
    fn from_batch(batch: &StateBatch, reason: Option<SettleReason>) -> Self {
        match (batch.state, reason) {
            (_, Some(SettleReason::Gap | SettleReason::Aborted)) => Self::Skipped,
            (RecordState::Acknowledged, _) => Self::Accepted,
            (RecordState::Archived, _) => Self::Archived,
            (RecordState::Available | RecordState::Acquired, _) => {
                Self::Available(batch.delivery_count)
            }
        }
    }

    pub fn is_open(self) -> bool {
        matches!(self, Self::Available(_) | Self::Acquired(..))
    }
}

/// One partition as a share group sees it.
#[derive(Clone, Debug, Default)]
pub(in crate::flow) struct ShareTrack {
    /// The broker that loaded the share partition last. The events of a former leader are ignored.
    leader: Option<ProcessId>,
    pub start: TimeSeries<Offset>,
    /// The offset after the last record that was delivered.
    end: TimeSeries<Offset>,
    records: BTreeMap<Offset, TimeSeries<Delivery>>,
}

impl ShareTrack {
    pub fn delivery(&self, offset: Offset, step: Step) -> Option<Delivery> {
        self.records.get(&offset)?.at(step).copied()
    }

    /// Returns the records from the start offset to the last delivered record.
    pub fn window(&self, step: Step) -> impl Iterator<Item = (Offset, Delivery)> {
        let [start, end] =
            [&self.start, &self.end].map(|offset| offset.at(step).copied().unwrap_or_default());
        self.records
            .range(start..end.max(start))
            .filter_map(move |(offset, states)| Some((*offset, *states.at(step)?)))
    }

    fn set(&mut self, step: Step, (first, last): (Offset, Offset), delivery: Delivery) {
        (first.0..=last.0)
            .for_each(|offset| self.records.entry(Offset(offset)).or_default().set(step, delivery));
        if self.end.last().is_none_or(|end| *end <= last) {
            self.end.set(step, last.next());
        }
    }

    /// Replaces the window with the stored state, which has no locks.
    fn load(&mut self, event: &Event, start: Offset, batches: &[StateBatch]) {
        self.leader = Some(event.process);
        self.start.set(event.step, start);
        let skipped: BTreeSet<Offset> = self
            .window(event.step)
            .filter(|(_, delivery)| *delivery == Delivery::Skipped)
            .map(|(offset, _)| offset)
            .collect();
        self.records
            .range_mut(start..)
            .for_each(|(_, states)| states.set(event.step, Delivery::Available(0)));
        batches.iter().for_each(|batch| {
            self.set(event.step, (batch.first, batch.last), Delivery::from_batch(batch, None));
        });
        skipped
            .into_iter()
            .for_each(|offset| self.set(event.step, (offset, offset), Delivery::Skipped));
    }
}

#[derive(Clone, Debug, Default)]
pub(in crate::flow) struct ShareHistory {
    members: BTreeSet<MemberId>,
    pub size: TimeSeries<u64>,
    pub accepted: TimeSeries<u64>,
    /// The number of records that were rejected or that reached the delivery count limit.
    pub archived: TimeSeries<u64>,
    pub tracks: BTreeMap<TopicPartition, ShareTrack>,
}

impl ShareHistory {
    pub(super) fn observe(groups: &mut SortedMap<GroupId, Self>, event: &Event, fact: &ShareFact) {
        let Some(group) = fact.group().map(|group| groups.entry(group.clone()).or_default()) else {
            return;
        };
        let has_changed = match fact {
            ShareFact::ShareMemberJoined { member, .. } => {
                group.members.insert(member.member.clone())
            }
            ShareFact::ShareMemberLeft { member, .. } => group.members.remove(member),
            _ => return group.observe_records(event, fact),
        };
        if has_changed {
            group.size.set(event.step, group.members.len() as u64);
        }
    }

    fn observe_records(&mut self, event: &Event, fact: &ShareFact) {
        let Some((_, partition)) = fact.share_partition() else { return };
        let (track, step) = (self.tracks.entry(partition).or_default(), event.step);
        match fact {
            ShareFact::SharePartitionLoaded { start, batches, .. } => {
                track.load(event, *start, batches);
            }
            _ if track.leader != Some(event.process) => {}
            ShareFact::ShareStartOffsetAdvanced { offset, .. } => track.start.set(step, *offset),
            ShareFact::RecordsAcquired { client, records, .. } => {
                records.iter().for_each(|it| {
                    track.set(
                        step,
                        (it.first, it.last),
                        Delivery::Acquired(*client, it.delivery_count),
                    );
                });
            }
            ShareFact::RecordsSettled { why: reason, batches, .. } => {
                for batch in batches.iter() {
                    let (delivery, count) = (
                        Delivery::from_batch(batch, Some(*reason)),
                        batch.last.next().since(batch.first),
                    );
                    track.set(step, (batch.first, batch.last), delivery);
                    match delivery {
                        Delivery::Accepted => self.accepted.add(step, count),
                        Delivery::Archived => self.archived.add(step, count),
                        _ => {}
                    }
                }
            }
            _ => {}
        }
    }

    /// Drops the details that only a frame before `step` would need.
    pub(super) fn thin(&mut self, kept: Kept<'_>) {
        [&mut self.size, &mut self.accepted, &mut self.archived]
            .into_iter()
            .for_each(|timeline| timeline.thin(kept));
        for track in self.tracks.values_mut() {
            [&mut track.start, &mut track.end].into_iter().for_each(|timeline| timeline.thin(kept));
            let start = track.start.at(kept.from).copied().unwrap_or_default();
            track.records =
                track.records.split_off(&Offset(start.0.saturating_sub(OFFSETS_RETAINED as u64)));
        }
    }
}
