//! Tracks the producer snapshot from which each replica has last loaded its producer state.

use tribunal_model::ids::{Offset, ProcessId, Step, TopicPartition};
use tribunal_model::sorted::SortedMap;

type Replica = (ProcessId, TopicPartition);

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct ProducerSnapshots(SortedMap<Replica, ReplicaSnapshots>);

#[derive(Clone, Debug, Default)]
struct ReplicaSnapshots {
    /// The offsets at which the replica has rolled a segment or recovered its log.
    offsets: Vec<Offset>,
    loaded: Option<(Step, Offset)>,
}

impl ProducerSnapshots {
    pub(in crate::check) fn take(&mut self, replica: Replica, offset: Offset) {
        self.0.entry(replica).or_default().offsets.push(offset);
    }

    /// Loads the latest snapshot of a log that now ends at `end`.
    pub(in crate::check) fn load(&mut self, replica: Replica, end: Offset, step: Step) {
        let Some(snapshots) = self.0.get_mut(&replica) else { return };
        snapshots.offsets.retain(|offset| *offset <= end);
        snapshots.loaded = snapshots.offsets.last().map(|offset| (step, *offset));
    }

    /// Returns the step at which a snapshot was last loaded, and the snapshot's offset.
    pub(super) fn loaded(&self, replica: Replica) -> Option<(Step, Offset)> {
        self.0.get(&replica)?.loaded
    }
}
