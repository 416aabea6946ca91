//! Computes consumer lag.
//!
//! For a consumer group, this is the lag that `kafka-consumer-groups.sh` reports. Until the first
//! commit, the group's start position stands for the committed offset. For any other consumer, the
//! lag is measured from its position. The lag of a share group is the number of offsets from its start
//! offset that are neither acknowledged nor archived.

use tribunal_core::ids::Step;
use tribunal_core::trace::View;
use tribunal_core::trace::internal::end_offset;
use tribunal_core::trace::view::PartitionView;

use super::history::{ConsumerProgress, History};
use super::participants::{Participants, Subscriber};

impl History {
    /// Returns the lag of a consumer or a group in one partition.
    pub fn lag(
        &self,
        participants: &Participants,
        view: &View,
        (subscriber, partition_row): (usize, usize),
        step: Step,
    ) -> u64 {
        let partition = participants
            .partition_rows
            .get(partition_row)
            .and_then(|partition_row| view.partition(partition_row.id));
        let entry = participants.subscribers.get(subscriber).zip(partition);
        entry.map_or(0, |(entry, partition)| {
            self.lag_in(entry, partition, self.tracks.get(&(subscriber, partition_row)), step)
        })
    }

    /// Returns the lag of a consumer or a group in all of its partitions.
    pub fn total_lag(
        &self,
        participants: &Participants,
        view: &View,
        subscriber: usize,
        step: Step,
    ) -> u64 {
        let Some(entry) = participants.subscribers.get(subscriber) else { return 0 };
        // All three sequences are sorted by partition. Searching for each of thousands of
        // partitions would take most of a frame's time.
        let mut partitions = view.partitions().peekable();
        let mut tracks = self.tracks.range((subscriber, 0)..=(subscriber, usize::MAX)).peekable();
        let partition_lag = |index: &usize| {
            let id = participants.partition_rows.get(*index)?.id;
            while partitions.next_if(|partition| partition.partition < id).is_some() {}
            while tracks.next_if(|((_, partition_row), _)| partition_row < index).is_some() {}
            let track = tracks
                .next_if(|((_, partition_row), _)| partition_row == index)
                .map(|(_, track)| track);
            Some(self.lag_in(
                entry,
                partitions.next_if(|partition| partition.partition == id)?,
                track,
                step,
            ))
        };
        entry.partition_rows.iter().filter_map(partition_lag).sum()
    }

    fn lag_in(
        &self,
        subscriber: &Subscriber,
        partition: &PartitionView,
        track: Option<&ConsumerProgress>,
        step: Step,
    ) -> u64 {
        if !subscriber.is_share_group {
            return consumer_lag(subscriber, partition, track, step);
        }
        // The start offset is unknown until a leader has applied `share.auto.offset.reset`.
        let share_track = self
            .share_track(subscriber, partition.partition)
            .and_then(|track| Some((track, track.start.at(step)?)));
        share_track.map_or(0, |(track, start)| {
            let finished =
                track.window(step).filter(|(_, delivery)| !delivery.is_open()).count() as u64;
            partition.committed_end().0.saturating_sub(start.0 + finished)
        })
    }
}

fn consumer_lag(
    subscriber: &Subscriber,
    partition: &PartitionView,
    track: Option<&ConsumerProgress>,
    step: Step,
) -> u64 {
    let committed = subscriber.group().and_then(|group| partition.committed_by(group));
    let position = || {
        track
            .and_then(|track| {
                if subscriber.group().is_some() {
                    track.floor.at(step)
                } else {
                    track.position.at(step)
                }
            })
            .copied()
    };
    let from = committed.or_else(position).unwrap_or_else(|| partition.start());
    end_offset(partition).0.saturating_sub(from.0)
}
