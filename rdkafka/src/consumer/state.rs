//! The part of a consumer that does not depend on its context: its queues and the partitions that
//! it consumes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};

use tribunal::context::{ClientCall, PartitionStatistics, SeekTo, StartAt};
use tribunal::protocol::NamedPartition;

use super::RebalanceProtocol;
use super::inbox::Inbox;
use crate::client::{Link, index, raw};
use crate::error::RDKafkaErrorCode;
use crate::statistics::{ConsumerGroup, Statistics};
use crate::topic_partition_list::{Offset, TopicPartitionList, named_partition};
use crate::types::RDKafkaRespErr;
use crate::util::locked;

pub(crate) struct ConsumerState {
    pub(super) link: Arc<Link>,
    pub(super) group: Option<String>,
    /// The protocol that the consumer uses once it has joined its group.
    protocol: RebalanceProtocol,
    pub(super) inbox: Mutex<Inbox>,
    partitions: Mutex<Partitions>,
}

#[derive(Default)]
pub(super) struct Partitions {
    pub(super) subscription: Vec<String>,
    pub(super) assigned: BTreeMap<NamedPartition, AssignedPartition>,
    /// The paused partitions, which stay paused if they are revoked and assigned again.
    paused: BTreeSet<NamedPartition>,
    /// The number of rebalance callbacks so far.
    pub(super) rebalances: i64,
    /// The number of records and bytes that polls have returned.
    pub(super) received: (i64, i64),
}

#[derive(Clone, Copy)]
pub(super) struct AssignedPartition {
    /// The offset with which the partition was assigned.
    pub(super) start: Offset,
    /// The offset after the last record that a poll returned.
    pub(super) position: Option<i64>,
}

impl ConsumerState {
    pub(super) fn new(
        link: Arc<Link>,
        group: Option<String>,
        protocol: RebalanceProtocol,
    ) -> Arc<Self> {
        let state = Arc::new(Self {
            link,
            group,
            protocol,
            inbox: Mutex::default(),
            partitions: Mutex::default(),
        });
        // The main queue always exists.
        locked(&state.inbox).set_callback(&None, None);
        let weak = Arc::downgrade(&state);
        state
            .link
            .kafka
            .set_listener(move || weak.upgrade().iter().for_each(|state| state.drain_replies()));
        state
    }

    /// Collects the simulated consumer's replies, and wakes the tasks that wait for them.
    pub(super) fn drain_replies(&self) {
        let wakeups = locked(&self.inbox).drain_replies(&self.link);
        wakeups.call();
    }

    pub(super) fn partitions(&self) -> MutexGuard<'_, Partitions> {
        locked(&self.partitions)
    }

    pub(super) fn protocol(&self) -> RebalanceProtocol {
        if self.partitions().rebalances > 0 { self.protocol } else { RebalanceProtocol::None }
    }

    /// Returns an error if the consumer has no `group.id`, which librdkafka requires even for a
    /// manual assignment.
    pub(super) fn require_group(&self) -> Result<&str, RDKafkaErrorCode> {
        self.group.as_deref().ok_or(RDKafkaErrorCode::UnknownGroup)
    }

    /// Makes a call and waits until it has taken effect. Any record that the call has made obsolete
    /// is then in the inbox.
    pub(super) fn perform(&self, call: ClientCall) {
        self.link.kafka.call(call).wait(None);
        self.drain_replies();
    }

    /// Returns the assigned partitions, each with an offset that is derived from its state.
    pub(super) fn list(
        &self,
        offset: impl Fn(AssignedPartition) -> Offset,
    ) -> Result<TopicPartitionList, RDKafkaErrorCode> {
        self.require_group()?;
        let partitions = self.partitions();
        Ok(partitions
            .assigned
            .iter()
            .map(|(topic_partition, assigned)| {
                (topic_partition.topic.clone(), index(topic_partition.partition), offset(*assigned))
            })
            .collect())
    }

    /// Returns an error if the list has duplicates, or if the group's rebalance protocol forbids
    /// this kind of change.
    fn check(
        &self,
        list: &TopicPartitionList,
        forbidden_in: RebalanceProtocol,
    ) -> Result<(), RDKafkaErrorCode> {
        self.require_group()?;
        if self.protocol() == forbidden_in {
            return Err(RDKafkaErrorCode::State);
        }
        if list.named_partitions().into_iter().collect::<BTreeSet<_>>().len() < list.count() {
            return Err(RDKafkaErrorCode::InvalidArgument);
        }
        Ok(())
    }

    pub(super) fn assign(&self, list: &TopicPartitionList) -> Result<(), RDKafkaErrorCode> {
        self.check(list, RebalanceProtocol::Cooperative)?;
        self.stop_all();
        self.start(list);
        Ok(())
    }

    pub(super) fn incremental_assign(
        &self,
        list: &TopicPartitionList,
    ) -> Result<(), RDKafkaErrorCode> {
        self.check(list, RebalanceProtocol::Eager)?;
        if list
            .named_partitions()
            .iter()
            .any(|topic_partition| self.partitions().assigned.contains_key(topic_partition))
        {
            return Err(RDKafkaErrorCode::Conflict);
        }
        self.start(list);
        Ok(())
    }

    pub(super) fn incremental_unassign(
        &self,
        list: &TopicPartitionList,
    ) -> Result<(), RDKafkaErrorCode> {
        self.check(list, RebalanceProtocol::Eager)?;
        if !list
            .named_partitions()
            .iter()
            .all(|topic_partition| self.partitions().assigned.contains_key(topic_partition))
        {
            return Err(RDKafkaErrorCode::InvalidArgument);
        }
        self.stop(list.named_partitions());
        Ok(())
    }

    /// Applies a rebalance in the way that its protocol requires, as the default rebalance callback
    /// does.
    pub(crate) fn apply_rebalance(&self, code: RDKafkaRespErr, list: &TopicPartitionList) {
        // The default callback ignores errors, such as that of a partition that the application has
        // already assigned.
        let _ =
            match (code == RDKafkaRespErr::RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS, self.protocol()) {
                (true, RebalanceProtocol::Cooperative) => self.incremental_assign(list),
                (false, RebalanceProtocol::Cooperative) => self.incremental_unassign(list),
                (true, _) => self.assign(list),
                (false, _) => self.assign(&TopicPartitionList::new()),
            };
    }

    fn start(&self, list: &TopicPartitionList) {
        if list.count() == 0 {
            return;
        }
        let mut partitions = self.partitions();
        let mut starts = Vec::new();
        for element in list.elements() {
            let start = Some(element.offset())
                .filter(|offset| *offset != Offset::Invalid)
                .unwrap_or(Offset::Stored);
            let partition = named_partition(element.topic(), element.partition());
            partitions
                .assigned
                .insert(partition.clone(), AssignedPartition { start, position: None });
            starts.push((partition, start.start().unwrap_or(StartAt::Committed)));
        }
        let paused: Vec<_> = list
            .named_partitions()
            .into_iter()
            .filter(|topic_partition| partitions.paused.contains(topic_partition))
            .collect();
        drop(partitions);
        self.link.kafka.call_one_way(ClientCall::StartConsuming(starts));
        if !paused.is_empty() {
            self.link.kafka.call_one_way(ClientCall::Pause(paused));
        }
    }

    fn stop_all(&self) {
        let all = self.partitions().assigned.keys().cloned().collect();
        self.stop(all);
    }

    fn stop(&self, stopped: Vec<NamedPartition>) {
        if stopped.is_empty() {
            return;
        }
        self.partitions().assigned.retain(|topic_partition, _| !stopped.contains(topic_partition));
        self.perform(ClientCall::StopConsuming(stopped.clone()));
        stopped.iter().for_each(|topic_partition| _ = locked(&self.inbox).discard(topic_partition));
    }

    pub(super) fn seek(
        &self,
        partition: &NamedPartition,
        start: StartAt,
    ) -> Result<(), RDKafkaErrorCode> {
        self.partitions()
            .assigned
            .get_mut(partition)
            .ok_or(RDKafkaErrorCode::UnknownPartition)?
            .position = None;
        self.perform(ClientCall::SeekStart(partition.clone(), start));
        locked(&self.inbox).discard(partition);
        Ok(())
    }

    pub(super) fn set_paused(&self, list: &TopicPartitionList, is_paused: bool) {
        let mut partitions = self.partitions();
        let mut changed = list.named_partitions();
        changed.retain(|topic_partition| {
            partitions.assigned.contains_key(topic_partition)
                || (!is_paused && partitions.paused.contains(topic_partition))
        });
        for topic_partition in &changed {
            _ = if is_paused {
                partitions.paused.insert(topic_partition.clone())
            } else {
                partitions.paused.remove(topic_partition)
            };
        }
        changed.retain(|topic_partition| partitions.assigned.contains_key(topic_partition));
        drop(partitions);
        // The simulated consumer would apply an empty list to all partitions.
        if changed.is_empty() {
            return;
        }
        if !is_paused {
            return self.link.kafka.call_one_way(ClientCall::Resume(changed));
        }
        self.perform(ClientCall::Pause(changed.clone()));
        for topic_partition in changed {
            // A record that was already on its way must be fetched again after the partition is
            // resumed.
            let discarded = locked(&self.inbox).discard(&topic_partition);
            if let Some(offset) = discarded {
                self.link.kafka.call_one_way(ClientCall::SeekStart(
                    topic_partition,
                    StartAt::Position(SeekTo::Offset(offset)),
                ));
            }
        }
    }

    pub(super) fn statistics(&self, fetched: Vec<PartitionStatistics>) -> Box<Statistics> {
        const UNKNOWN: i64 = -1_001;
        let (mut statistics, partitions) = (self.link.statistics(), self.partitions());
        (statistics.rxmsgs, statistics.rxmsg_bytes) = partitions.received;
        statistics.cgrp = self.group.as_ref().map(|_| ConsumerGroup {
            rebalance_cnt: partitions.rebalances,
            assignment_size: i32::try_from(partitions.assigned.len()).unwrap_or(i32::MAX),
            ..ConsumerGroup::default()
        });
        for PartitionStatistics { partition, leader, watermarks, stored, committed, buffered } in
            fetched
        {
            let entry = statistics.partition(&partition.topic, index(partition.partition), leader);
            let lag = |from: Option<tribunal::Offset>| {
                watermarks.zip(from).map_or(-1, |((_, high), from)| (raw(high) - raw(from)).max(0))
            };
            (entry.desired, entry.fetchq_cnt) = (true, buffered.cast_signed());
            (entry.lo_offset, entry.hi_offset) =
                watermarks.map_or((UNKNOWN, UNKNOWN), |(low, high)| (raw(low), raw(high)));
            entry.app_offset = partitions
                .assigned
                .get(&partition)
                .and_then(|assigned| assigned.position)
                .unwrap_or(UNKNOWN);
            (entry.stored_offset, entry.committed_offset) =
                (stored.map_or(UNKNOWN, raw), committed.map_or(UNKNOWN, raw));
            (entry.consumer_lag, entry.consumer_lag_stored) = (lag(committed), lag(stored));
        }
        statistics
    }
}
