//! Computes consumer lag.
//!
//! For a group that commits offsets, this is the lag that `kafka-consumer-groups.sh` reports, and it is measured from the group's start
//! position until the first commit. For any other consumer, the lag is measured from its position. The lag of a share group is the
//! number of offsets from its start offset that are neither acknowledged nor archived.

use tribunal::ids::Step;
use tribunal::trace::View;
use tribunal::trace::view::PartitionView;

use super::cast::{Cast, Subscriber};
use super::history::{History, Track};

impl History {
    /// Returns the lag of a consumer or a group in one partition.
    pub fn lag(&self, cast: &Cast, view: &View, (reader, lane): (usize, usize), step: Step) -> u64 {
        let partition = cast.lanes.get(lane).and_then(|lane| view.partition(lane.id));
        let known = cast.readers.get(reader).zip(partition);
        known.map_or(0, |(known, partition)| self.lag_in(known, partition, self.tracks.get(&(reader, lane)), step))
    }

    /// Returns the lag of a consumer or a group in all of its partitions.
    pub fn total_lag(&self, cast: &Cast, view: &View, reader: usize, step: Step) -> u64 {
        let Some(known) = cast.readers.get(reader) else { return 0 };
        // All three sequences are sorted by partition. Searching for each of thousands of partitions would take most of a frame's time.
        let mut partitions = view.partitions().peekable();
        let mut tracks = self.tracks.range((reader, 0)..=(reader, usize::MAX)).peekable();
        let of_lane = |index: &usize| {
            let id = cast.lanes.get(*index)?.id;
            while partitions.next_if(|partition| partition.partition < id).is_some() {}
            while tracks.next_if(|((_, lane), _)| lane < index).is_some() {}
            let track = tracks.next_if(|((_, lane), _)| lane == index).map(|(_, track)| track);
            Some(self.lag_in(known, partitions.next_if(|partition| partition.partition == id)?, track, step))
        };
        known.lanes.iter().filter_map(of_lane).sum()
    }

    fn lag_in(&self, reader: &Subscriber, partition: &PartitionView, track: Option<&Track>, step: Step) -> u64 {
        if !reader.is_share_group {
            return consumer_lag(reader, partition, track, step);
        }
        // The start offset is unknown until a leader has applied `share.auto.offset.reset`.
        let known = self.share_track(reader, partition.partition).and_then(|track| Some((track, track.start.at(step)?)));
        known.map_or(0, |(track, start)| {
            let finished = track.window(step).filter(|(_, delivery)| !delivery.is_open()).count() as u64;
            partition.committed_end().0.saturating_sub(start.0 + finished)
        })
    }
}

fn consumer_lag(reader: &Subscriber, partition: &PartitionView, track: Option<&Track>, step: Step) -> u64 {
    let committed = reader.group().and_then(|group| partition.committed_by(group));
    let position = || track.and_then(|track| if track.commits { track.floor.at(step) } else { track.position.at(step) }).copied();
    partition.committed_end().0.saturating_sub(committed.or_else(position).unwrap_or_else(|| partition.start()).0)
}
