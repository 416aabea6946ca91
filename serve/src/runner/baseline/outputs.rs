//! Reads the input and the output of a run from its cluster.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use tribunal_core::event::{ClientFact, Fact};
use tribunal_core::ids::{Offset, TopicPartition};
use tribunal_core::live::Live;
use tribunal_core::sorted::StableSort;

use crate::control::{ClusterControl, Isolation, TopicRecord};
use crate::runner::supervised::TopicInput;

#[derive(Debug, Default)]
pub(in crate::runner) struct RunRecords {
    /// Each input record with its topic.
    pub inputs: Vec<(String, TopicRecord)>,
    /// The application's committed records, in the order in which they were written.
    pub outputs: BTreeMap<String, Vec<TopicRecord>>,
    pub partitions: BTreeMap<String, Vec<TopicPartition>>,
    /// Whether retention or compaction has removed a record, whose headers are then unknown.
    pub(super) lacks_headers: bool,
    /// The records that were sent, even in vain, and their topics. Only a diagnosis needs them.
    pub(super) sent: Vec<(String, TopicRecord)>,
}

pub(super) fn record(key: Option<Bytes>, value: Option<Bytes>) -> TopicRecord {
    TopicRecord { partition: 0, offset: 0, timestamp: 0, key, value, headers: Vec::new() }
}

impl RunRecords {
    pub fn read(control: &ClusterControl, live: &mut Live, inputs: &[TopicInput]) -> Self {
        let mut result = Self::default();
        let written: BTreeSet<_> = inputs
            .iter()
            .flat_map(|input| input.records.iter().map(|it| (&input.topic, &it.key, &it.value)))
            .collect();
        for topic in control.topics(live) {
            let readable = control.records(live, &topic, None, Isolation::ReadCommitted);
            let mut readable: BTreeMap<_, _> =
                readable.into_iter().flatten().map(|it| ((it.partition, it.offset), it)).collect();
            let history =
                control.observations().borrow().applications.stored_records(live.names(), &topic);
            let (mut outputs, mut latest) = (Vec::new(), BTreeMap::new());
            for stored in history {
                let (partition, offset) = (stored.partition, stored.offset);
                let record = readable.remove(&(partition, offset)).unwrap_or_else(|| {
                    result.lacks_headers = true;
                    TopicRecord {
                        partition,
                        offset,
                        ..record(stored.key.map(Bytes::from), stored.value.map(Bytes::from))
                    }
                });
                // The timestamps merge the partitions, but must not change the order within one.
                let time = latest.entry(partition).or_insert(i64::MIN);
                *time = record.timestamp.max(*time);
                if written.contains(&(&topic, &record.key, &record.value)) {
                    result.inputs.push((topic.clone(), record));
                } else {
                    outputs.push(((*time, offset), record));
                }
            }
            outputs.stable_sort_by_key(|(order, _)| *order);
            if !outputs.is_empty() {
                result.outputs.insert(topic.clone(), outputs.into_iter().map(|it| it.1).collect());
            }
            let partitions = control.find_partitions(live, &topic, None).unwrap_or_default();
            result.partitions.insert(topic, partitions);
        }
        result
    }

    pub fn add_sends(&mut self, live: &mut Live) {
        let Ok((_, trace)) = live.recording() else { return };
        for event in &trace.events {
            if let Fact::Client(ClientFact::SendInvoked { partition, record: sent, .. }) =
                &event.fact
            {
                let topic = live.names().topic(partition.topic).into_owned();
                self.sent.push((topic, record(sent.key.clone(), sent.value.clone())));
            }
        }
    }

    pub(super) fn of(&self, topic: &str) -> &[TopicRecord] {
        self.outputs.get(topic).map_or(&[], Vec::as_slice)
    }

    /// Returns the position that an input of another run has in this run.
    pub(super) fn position(
        &self,
        (topic, input): &(String, TopicRecord),
    ) -> Option<(TopicPartition, Offset)> {
        let equal = self
            .inputs
            .iter()
            .filter(|(name, it)| (name, &it.key, &it.value) == (topic, &input.key, &input.value));
        let (_, found) = equal
            .min_by_key(|(_, it)| (it.partition, it.offset) != (input.partition, input.offset))?;
        Some((*self.partitions.get(topic)?.get(found.partition as usize)?, Offset(found.offset)))
    }
}
