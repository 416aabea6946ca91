//! Writes the input of a test, which no fault targets.

use bytes::Bytes;
use tribunal_core::client::partitioner::murmur2;
use tribunal_core::ids::TopicPartition;
use tribunal_core::live::Live;
use tribunal_core::live::external_clients::TEST_INPUT;
use tribunal_core::time::Duration;

use super::{ClusterControl, ControlError, ControlErrorKind};

/// A record of a test's input.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct InputRecord {
    pub key: Option<Bytes>,
    /// The value, or `None` for a tombstone.
    pub value: Option<Bytes>,
    pub headers: Vec<(String, Option<Bytes>)>,
    /// The partition. By default, keys are partitioned as in the Java client, and records without a
    /// key take turns.
    pub partition: Option<u32>,
}

impl InputRecord {
    #[must_use]
    pub fn new(key: Option<&[u8]>, value: &[u8]) -> Self {
        Self {
            key: key.map(Bytes::copy_from_slice),
            value: Some(Bytes::copy_from_slice(value)),
            ..Self::default()
        }
    }
}

impl ClusterControl {
    /// Writes records with a producer that starts no outage and is exempt from response faults and
    /// random faults. Returns the partition and the offset of each record.
    ///
    /// Returns an error if the topic or a partition does not exist, a broker rejects a record, or
    /// `timeout` elapses.
    pub fn produce(
        &mut self,
        live: &mut Live,
        topic: &str,
        records: Vec<InputRecord>,
        timeout: Duration,
    ) -> Result<Vec<(u32, u64)>, ControlError> {
        let partitions = self.enqueue_input(live, topic, records)?;
        let is_complete = self
            .serve_until(live, timeout, &|control| control.monitor.shared.input.borrow().is_done());
        let outcome = self.check_input(topic);
        let mut writer = self.monitor.shared.input.borrow_mut();
        let offsets: Vec<u64> =
            writer.outcomes.iter().filter_map(|outcome| Some((*outcome)?.ok()?.0)).collect();
        writer.reset();
        outcome?;
        if !is_complete {
            return Err(ControlErrorKind::Timeout.error(format!(
                "only {} of {} records were written to `{topic}` within {timeout}; a partition \
                 has no leader or too few in-sync replicas",
                offsets.len(),
                partitions.len()
            )));
        }
        Ok(partitions.into_iter().map(|partition| partition.partition.0).zip(offsets).collect())
    }

    /// Starts to write records, and returns their partitions.
    pub(crate) fn enqueue_input(
        &mut self,
        live: &mut Live,
        topic: &str,
        records: Vec<InputRecord>,
    ) -> Result<Vec<TopicPartition>, ControlError> {
        let (all, mut partitions) = (self.find_partitions(live, topic, None)?, Vec::new());
        for record in &records {
            let index = match (record.partition, &record.key) {
                (Some(index), _) => index as usize,
                (None, Some(key)) => (murmur2(key) & 0x7fff_ffff) as usize % all.len(),
                (None, None) => {
                    self.keyless_inputs += 1;
                    (self.keyless_inputs - 1) % all.len()
                }
            };
            match all.get(index) {
                Some(partition) => partitions.push(*partition),
                None => drop(self.find_partitions(live, topic, record.partition)?),
            }
        }
        let is_full = || ControlErrorKind::Rejected.error("the cluster cannot hold another client");
        let process = live.application_process(TEST_INPUT).ok_or_else(is_full)?;
        let mut writer = self.monitor.shared.input.borrow_mut();
        partitions
            .iter()
            .zip(records)
            .for_each(|(partition, record)| writer.add(process, *partition, record));
        Ok(partitions)
    }

    /// Returns an error if a broker has rejected a record of the input.
    pub(crate) fn check_input(&self, topic: &str) -> Result<(), ControlError> {
        let error = self
            .monitor
            .shared
            .input
            .borrow()
            .outcomes
            .iter()
            .find_map(|outcome| (*outcome)?.err());
        error.map_or(Ok(()), |code| {
            Err(ControlErrorKind::Rejected
                .error(format!("a broker rejected a record for `{topic}` with {}", code.name())))
        })
    }
}
