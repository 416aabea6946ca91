//! Describes the brokers, the partitions and the records of a served cluster.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tribunal_core::event::is_internal;
use tribunal_core::ids::{BrokerId, Offset, ProcessId, TopicPartition};
use tribunal_core::live::Live;
use tribunal_core::log::PartitionLog;
use tribunal_core::time::Duration;

use super::{ClusterControl, ControlError, ControlErrorKind, suggestion};

/// The longest time that a healthy follower takes to fetch a record, with the default
/// `replica.fetch.wait.max.ms`.
const REPLICATION_TIMEOUT: Duration = Duration::from_millis(510);

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct BrokerDescription {
    pub id: u16,
    /// The name by which faults refer to the broker, such as `b1`.
    pub name: String,
    /// The advertised host and port.
    pub address: String,
    /// Whether the broker's process is running. A paused broker counts as running.
    pub up: bool,
    /// Whether the controller has fenced the broker. A crashed broker is fenced when its session
    /// expires.
    pub fenced: bool,
}

/// A partition as the controller's committed metadata describes it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct PartitionDescription {
    pub partition: u32,
    pub leader: Option<u16>,
    pub leader_epoch: u32,
    pub replicas: Vec<u16>,
    pub isr: Vec<u16>,
    /// The log start offset, or `None` if no in-sync replica is running.
    pub start_offset: Option<u64>,
    /// The high watermark, or `None` if no in-sync replica is running.
    pub high_watermark: Option<u64>,
}

/// A record with the bytes that its producer sent.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct TopicRecord {
    pub partition: u32,
    pub offset: u64,
    /// The timestamp in milliseconds since 1970.
    pub timestamp: i64,
    pub key: Option<Bytes>,
    /// The value, or `None` for a tombstone.
    pub value: Option<Bytes>,
    /// The headers in order. A key can occur more than once.
    pub headers: Vec<(String, Option<Bytes>)>,
}

/// A consumer's `isolation.level`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Isolation {
    /// Omits the records of aborted transactions, and stops at the first open transaction.
    #[default]
    ReadCommitted,
    ReadUncommitted,
}

/// The log of a running in-sync replica.
struct CommittedLog<'l> {
    broker: BrokerId,
    log: &'l PartitionLog,
    high_watermark: Offset,
}

impl ClusterControl {
    #[must_use]
    pub fn brokers(&self, live: &Live) -> Vec<BrokerDescription> {
        let describe = |(server, up): (ProcessId, bool)| {
            let ProcessId::Broker(id) = server else { return None };
            let address = self.monitor.endpoints.bootstrap([id].into_iter());
            Some(BrokerDescription {
                id: id.0,
                name: server.to_string(),
                address,
                up,
                fenced: !live.is_unfenced(id),
            })
        };
        live.servers().filter_map(describe).collect()
    }

    /// Returns the names of all topics except the internal ones, in alphabetical order.
    #[must_use]
    pub fn topics(&self, live: &Live) -> Vec<String> {
        let observations = self.observations().borrow();
        let first =
            observations.applications.partitions().filter(|partition| partition.partition.0 == 0);
        let mut names: Vec<String> =
            first.map(|partition| live.names().topic(partition.topic).into_owned()).collect();
        names.retain(|name| !is_internal(name));
        names.sort();
        names
    }

    /// Returns an error if the topic does not exist.
    pub fn partitions(
        &self,
        live: &Live,
        topic: &str,
    ) -> Result<Vec<PartitionDescription>, ControlError> {
        Ok(self
            .find_partitions(live, topic, None)?
            .into_iter()
            .filter_map(|partition| self.describe(live, partition))
            .collect())
    }

    pub(super) fn describe(
        &self,
        live: &Live,
        partition: TopicPartition,
    ) -> Option<PartitionDescription> {
        let observations = self.observations().borrow();
        let (metadata, log) = (
            observations.applications.checks().state().metadata(partition)?,
            self.committed_log(live, partition),
        );
        let ids = |brokers: &[BrokerId]| brokers.iter().map(|broker| broker.0).collect();
        Some(PartitionDescription {
            partition: partition.partition.0,
            leader: metadata.leader.map(|leader| leader.0),
            leader_epoch: metadata.epoch.0,
            replicas: ids(&metadata.replicas),
            isr: ids(&live.isr_in_order(partition, &metadata.replicas, metadata.isr)),
            start_offset: log.as_ref().map(|it| it.log.start_offset().0),
            high_watermark: log.map(|it| it.high_watermark.0),
        })
    }

    /// Returns the records below the high watermark of one partition or of all partitions, ordered
    /// by partition and offset. If a leader has records that are not replicated yet or a
    /// transaction is completing, the method first waits up to half a second.
    ///
    /// Returns an error if the partition does not exist, none of its in-sync replicas is running,
    /// or its log is damaged.
    pub fn records(
        &self,
        live: &mut Live,
        topic: &str,
        partition: Option<u32>,
        isolation: Isolation,
    ) -> Result<Vec<TopicRecord>, ControlError> {
        let partitions = self.find_partitions(live, topic, partition)?;
        // A record that was just acknowledged with `acks=1` is committed a moment later, and a test
        // expects to see it.
        let deadline = live.now().plus(REPLICATION_TIMEOUT);
        let is_behind = |live: &Live, partition| {
            self.committed_log(live, partition)
                .is_some_and(|it| it.high_watermark < it.log.end_offset())
        };
        let is_pending = |live: &Live| {
            self.has_pending_markers()
                || partitions.iter().any(|partition| is_behind(live, *partition))
        };
        while is_pending(live) && live.now() < deadline && !live.is_over() {
            live.wait(Duration::ZERO);
        }
        let mut records = Vec::new();
        for partition in partitions {
            let CommittedLog { broker, log, high_watermark } =
                self.readable_log(live, partition)?;
            let disk = live.disk(ProcessId::Broker(broker));
            let stored = log
                .inspect_records(high_watermark, isolation == Isolation::ReadCommitted, disk)
                .map_err(|error| {
                    let name = live.names().partition(partition);
                    ControlErrorKind::Unavailable.error(format!(
                        "the log of {name} on b{} cannot be read: {error}",
                        broker.0
                    ))
                })?;
            records.extend(stored.into_iter().map(|record| {
                TopicRecord {
                    partition: partition.partition.0,
                    offset: record.offset.0,
                    timestamp: record.timestamp.0,
                    key: record.key,
                    value: record.value,
                    headers: record
                        .headers
                        .into_iter()
                        .map(|(key, value)| (String::from_utf8_lossy(&key).into_owned(), value))
                        .collect(),
                }
            }));
        }
        Ok(records)
    }

    /// Returns the number of records that a `read_committed` consumer can read in a topic, without
    /// decoding them.
    pub(super) fn count_records(&self, live: &Live, topic: &str) -> Result<u64, ControlError> {
        let count = |partition| {
            let CommittedLog { log, high_watermark, .. } = self.readable_log(live, partition)?;
            let offsets = log.start_offset()..log.last_stable_offset(high_watermark);
            Ok(self.observations().borrow().applications.readable_count(partition, offsets))
        };
        self.find_partitions(live, topic, None)?.into_iter().map(count).sum()
    }

    /// Returns the partition of a topic with the given index, or all of its partitions. The result
    /// is never empty.
    pub(crate) fn find_partitions(
        &self,
        live: &Live,
        topic: &str,
        index: Option<u32>,
    ) -> Result<Vec<TopicPartition>, ControlError> {
        // A name belongs to several IDs if the topic was recreated.
        let ids: Vec<_> =
            live.names().topics().filter(|(_, name)| *name == topic).map(|(id, _)| id).collect();
        let mut found: Vec<_> = self
            .observations()
            .borrow()
            .applications
            .partitions()
            .filter(|it| ids.contains(&it.topic))
            .collect();
        found.sort();
        let Some(last) = found.last().map(|last| last.partition.0) else {
            let hint = suggestion(topic, &self.topics(live));
            return Err(
                ControlErrorKind::UnknownTopic.error(format!("there is no topic `{topic}`{hint}"))
            );
        };
        found.retain(|partition| index.is_none_or(|index| partition.partition.0 == index));
        match index {
            Some(index) if found.is_empty() => Err(ControlErrorKind::UnknownTopic.error(format!(
                "there is no partition `{topic}-{index}` (the last partition is `{topic}-{last}`)"
            ))),
            _ => Ok(found),
        }
    }

    fn readable_log<'l>(
        &self,
        live: &'l Live,
        partition: TopicPartition,
    ) -> Result<CommittedLog<'l>, ControlError> {
        self.committed_log(live, partition).ok_or_else(|| {
            let name = live.names().partition(partition);
            ControlErrorKind::Unavailable.error(format!(
                "no in-sync replica of {name} is running; restart its brokers first"
            ))
        })
    }

    /// Returns the leader's log. If the leader is down, another in-sync replica has the same
    /// committed records.
    fn committed_log<'l>(
        &self,
        live: &'l Live,
        partition: TopicPartition,
    ) -> Option<CommittedLog<'l>> {
        let observations = self.observations().borrow();
        let state = observations.applications.checks().state();
        let metadata = state.metadata(partition)?;
        metadata.leader.into_iter().chain(metadata.isr.iter()).find_map(|broker| {
            let log = live
                .world()
                .node(ProcessId::Broker(broker))?
                .broker()?
                .partitions()
                .get(partition)?
                .log();
            Some(CommittedLog {
                broker,
                log,
                high_watermark: state.committed_end(partition).min(log.end_offset()),
            })
        })
    }
}
