//! Adds events to the [`History`].

use std::sync::Arc;

use tribunal_core::error::ErrorCode;
use tribunal_core::event::{
    ApiKey, BatchFacts, ClientFact, ControllerFact, DiskFault, Event, Fact, FaultFact, FaultIndex,
    GroupFact, LogFact, NetworkFact, PositionReason, Purpose, ReplicaFact, WorldFact, event_at,
};
use tribunal_core::ids::{Digest, Offset, ProcessId, Step, TopicPartition};
use tribunal_core::sorted::SortedMap;
use tribunal_core::time::Duration;
use tribunal_core::trace::View;

use super::{Anomaly, History, Key, RecordSends, RecordStatus, SendState, ShareHistory};
use crate::flow::frame::COLORS;
use crate::flow::participants::Participants;
use crate::flow::subject::include;

/// The maximum number of keys in a consumer's table.
const TABLE_MAX: usize = 16;

/// The state that is needed only to add further events.
#[derive(Clone, Debug, Default)]
pub(in crate::flow) struct BuilderState {
    /// The cluster after the last event that was added.
    pub view: View,
    /// The latest send of each producer that a partition has stored.
    newest: SortedMap<(ProcessId, TopicPartition), (Step, Digest)>,
    /// The latest fault that has hit each process.
    latest_faults: SortedMap<ProcessId, FaultIndex>,
}

pub(in crate::flow) struct HistoryBuilder<'a> {
    pub history: &'a mut History,
    pub state: &'a mut BuilderState,
    pub events: &'a [Event],
    pub participants: &'a Participants,
}

impl HistoryBuilder<'_> {
    pub fn add(&mut self, event: &Event) {
        self.record_changes(event);
        self.state.view.apply(event);
        if !self.history.is_index_full {
            self.history.index.observe(event);
        }
        self.history.activity.observe(event);
        self.observe(event);
    }

    /// Notes what an event changes. The view does not include the event yet.
    fn record_changes(&mut self, event: &Event) {
        match &event.fact {
            Fact::Controller(ControllerFact::PartitionChanged { partition, now }) => {
                let before = self
                    .state
                    .view
                    .partition(*partition)
                    .and_then(|partition| partition.committed.as_ref());
                let before =
                    before.filter(|before| before.leader == now.leader && before.isr != now.isr);
                self.history.isr_changes.extend(before.map(|before| (event.step, before.isr)));
            }
            Fact::Controller(ControllerFact::TopicCreated { topic }) => {
                self.history.reloads.extend(
                    self.state
                        .view
                        .topics()
                        .iter()
                        .any(|existing| existing.id == topic.id)
                        .then_some(event.step),
                );
            }
            Fact::Group(GroupFact::OffsetCommitted { group, partition, offset, .. }) => {
                let before = self
                    .state
                    .view
                    .partition(*partition)
                    .and_then(|partition| partition.committed_by(group));
                self.history
                    .new_commits
                    .extend((before.unwrap_or_default() != *offset).then_some(event.step));
            }
            Fact::Log(LogFact::LogRecovered { recovery }) => {
                let replicas = self
                    .state
                    .view
                    .partition(recovery.partition)
                    .into_iter()
                    .flat_map(|partition| &partition.replicas);
                let before = replicas
                    .filter(|log| ProcessId::Broker(log.broker) == event.process)
                    .map(|log| log.end)
                    .max();
                self.history
                    .recovery_truncations
                    .extend(before.filter(|end| *end > recovery.end).map(|end| (event.step, end)));
            }
            Fact::Fault(FaultFact::FaultStruck { fault, target: Some(target) }) => {
                _ = self.state.latest_faults.insert(*target, *fault);
            }
            _ => {}
        }
    }

    fn observe(&mut self, event: &Event) {
        let (step, history) = (event.step, &mut *self.history);
        match &event.fact {
            Fact::Client(fact) => {
                self.observe_producer(event, fact);
                self.observe_consumer(event, fact);
            }
            Fact::Network(fact) => self.observe_network(event, fact),
            Fact::Share(fact) => ShareHistory::observe(&mut history.share_groups, event, fact),
            Fact::Log(LogFact::RecordsAppended { partition, batch }) => {
                self.observe_append(event, *partition, batch);
            }
            Fact::Log(LogFact::LogTruncated { partition, .. })
            | Fact::Replica(ReplicaFact::BecameLeader { partition, .. }) => {
                history.reveal_losses(*partition, step, matches!(event.fact, Fact::Replica(_)));
            }
            Fact::Controller(ControllerFact::TopicCreated { topic }) => {
                for (key, value) in &topic.config {
                    history
                        .configs
                        .entry((topic.name.clone(), key.clone()))
                        .or_default()
                        .set(step, Some(value.clone()));
                }
            }
            Fact::Controller(ControllerFact::ConfigChanged { change }) => {
                history
                    .configs
                    .entry((change.resource.clone(), change.key.clone()))
                    .or_default()
                    .set(step, change.value.clone());
            }
            Fact::Fault(FaultFact::LinkCut { fault, from, to }) => {
                _ = history.faults.entry(*fault).or_default().cut.insert((*from, *to));
            }
            Fact::World(WorldFact::ClockJumped { .. }) => history.has_clock_skew = true,
            Fact::World(WorldFact::ClockSet { offset_us, .. }) => {
                history.has_clock_skew |= *offset_us != history.correct_clock_offset * 1_000;
            }
            Fact::World(WorldFact::DiskFaulted { fault: disk_fault, .. }) => {
                history.has_slow_disks |= *disk_fault == DiskFault::Stalled;
                if let Some(fault) = self.state.latest_faults.get(&event.process) {
                    history.faults.entry(*fault).or_default().disk =
                        Some((event.process, *disk_fault));
                }
            }
            Fact::World(fact)
                if fact.is_end_of_process() && history.send_state.contains_key(&event.process) =>
            {
                self.update_send_state(event, |_| {});
            }
            _ => {}
        }
    }

    fn observe_producer(&mut self, event: &Event, fact: &ClientFact) {
        match fact {
            ClientFact::SendInvoked { record, .. } => {
                let (history, step) = (&mut *self.history, event.step);
                let sent = history.sent.entry(record.digest).or_insert_with(|| {
                    if let Some(key) = &record.key {
                        let color =
                            u8::try_from(history.keys.len() % usize::from(COLORS)).unwrap_or(0);
                        history
                            .keys
                            .entry(key.clone())
                            .or_insert(Key { color, values: 0, partition: None })
                            .values += 1;
                    }
                    let known = record.key.as_ref().and_then(|key| history.keys.get(key));
                    RecordSends {
                        number: known.map_or(1, |it| it.values),
                        record: Arc::clone(record),
                        producer: event.process,
                        step,
                        sends: 0,
                        stored: Vec::new(),
                        first_stored: None,
                        batch: None,
                        retries: Vec::new(),
                    }
                });
                (sent.step, sent.sends, sent.producer) = (step, sent.sends + 1, event.process);
                self.update_send_state(event, |_| {});
            }
            ClientFact::SendAcknowledged { digest, .. } => {
                let send = self.history.index.sends.completed_at(event.step);
                let waited = send.map_or(Duration::ZERO, |send| event.at.since(send.sent.at));
                self.history.outcomes.insert(event.step, (*digest, waited));
                self.update_send_state(event, |now| {
                    (now.acknowledged, now.latency) = (now.acknowledged + 1, waited);
                });
                self.set_problem(event.process, event.step, "");
            }
            ClientFact::SendUnknown { .. } | ClientFact::SendFailed { .. } => {
                self.update_send_state(event, |now| now.failed += 1);
            }
            ClientFact::SendRetried { partition, first, records, .. } => {
                let History { index, outcomes, activity, sent, .. } = &mut *self.history;
                let batch =
                    index.sends.pending(event.process, *partition).skip_while(|it| it.id != *first);
                for send in batch.take(*records as usize) {
                    sent.get_mut(&send.digest)
                        .into_iter()
                        .for_each(|it| it.retries.push(event.step));
                }
                let mut pending = index.sends.pending(event.process, *partition);
                if let Some(send) = pending.find(|send| send.id == *first) {
                    outcomes.insert(event.step, (send.digest, event.at.since(send.sent.at)));
                    activity.add_record(event, send.digest, RecordStatus::Retried);
                }
            }
            ClientFact::TransactionReturned {
                code: Some(ErrorCode::ProducerFenced | ErrorCode::InvalidProducerEpoch),
                ..
            } => {
                self.set_problem(event.process, event.step, "fenced");
            }
            _ => {}
        }
    }

    fn update_send_state(&mut self, event: &Event, change: impl FnOnce(&mut SendState)) {
        let timeline = self.history.send_state.entry(event.process).or_default();
        let mut now = timeline.last().copied().unwrap_or_default();
        let pending = self.history.index.sends.pending_since(event.process);
        now.pending_since = pending.filter(|_| !self.history.is_index_full);
        change(&mut now);
        timeline.set(event.step, now);
    }

    fn set_problem(&mut self, process: ProcessId, step: Step, problem: &'static str) {
        let timeline = self.history.problems.entry(process).or_default();
        if timeline.last().copied().unwrap_or_default() != problem {
            timeline.set(step, problem);
        }
    }

    fn observe_append(&mut self, event: &Event, partition: TopicPartition, batch: &BatchFacts) {
        let Some(partition_row) = self.participants.partition_row(partition) else { return };
        let (history, mut written) = (&mut *self.history, 0);
        history.writes.add(partition, event.at, batch.records.len());
        // Two producers can send identical records, so the request is a better witness than the
        // record.
        let sender = match event
            .trail
            .origin
            .to_option()
            .and_then(|step| event_at(self.events, step))
            .map(|request| &request.fact)
        {
            Some(Fact::Network(NetworkFact::MessageDelivered {
                from: client @ ProcessId::Client(_),
                ..
            })) => Some(*client),
            _ => None,
        };
        for record in &batch.records {
            let Some(sent) = history.sent.get_mut(&record.digest) else { continue };
            written += 1;
            let producer = *history
                .batch_producers
                .entry(event.step)
                .or_insert(sender.unwrap_or(sent.producer));
            let is_duplicate =
                history.index.logs.is_duplicate(partition, record.offset, batch.leader_epoch);
            sent.stored.push((partition, record.offset));
            sent.first_stored.get_or_insert(event.at);
            sent.batch.get_or_insert((event.step, batch.producer.map(|it| it.base_sequence)));
            let newest = self
                .state
                .newest
                .entry((producer, partition))
                .or_insert((sent.step, record.digest));
            let reordered = (newest.0 > sent.step).then_some(Anomaly::Reordered(newest.1));
            *newest = (*newest).max((sent.step, record.digest));
            let key = record.key.as_ref().and_then(|key| history.keys.get_mut(key));
            let before = key.and_then(|key| key.partition.replace((producer, partition)));
            let before = before.filter(|(writer, _)| *writer == producer).map(|(_, before)| before);
            let moved = before
                .filter(|before| before.topic == partition.topic && *before != partition)
                .map(Anomaly::KeyMoved);
            history.anomalies.extend(
                is_duplicate
                    .then_some(Anomaly::Duplicate)
                    .or(reordered)
                    .or(moved)
                    .map(|it| (event.step, it)),
            );
        }
        if written > 0 {
            history
                .written
                .entry(partition_row.topic.clone())
                .or_default()
                .add(event.step, written);
        }
    }

    fn observe_consumer(&mut self, event: &Event, fact: &ClientFact) {
        let Some((index, subscriber)) = self
            .participants
            .subscriber_of(event)
            .and_then(|index| Some((index, self.participants.subscribers.get(index)?)))
        else {
            return;
        };
        match fact {
            ClientFact::PositionSet { partition, offset, why, .. } => {
                self.set_position(event.step, index, (*partition, *offset), *why);
            }
            ClientFact::PollReturned { poll } => {
                self.advance(event.step, index, poll.partition, poll.position);
                if !poll.records.is_empty() {
                    self.set_problem(event.process, event.step, "");
                }
                for record in poll.records.iter().filter(|_| !subscriber.reports_processing) {
                    self.consume(
                        event.step,
                        index,
                        (poll.partition, record.offset),
                        Some(record.digest),
                    );
                    self.history.activity.add_record(event, record.digest, RecordStatus::Consumed);
                }
            }
            ClientFact::RecordProcessed { partition, offset, digest } => {
                self.consume(event.step, index, (*partition, *offset), Some(*digest));
                self.history.activity.add_record(event, *digest, RecordStatus::Consumed);
            }
            ClientFact::RecordsFetched { partition, from, to, .. } => {
                self.advance(event.step, index, *partition, *to);
                let end = self
                    .participants
                    .partition_row(*partition)
                    .map_or(0, |partition_row| partition_row.end)
                    .min(to.0);
                (from.0..end).for_each(|offset| {
                    self.consume(event.step, index, (*partition, Offset(offset)), None);
                });
            }
            ClientFact::PartitionsRevoked { partitions, .. }
            | ClientFact::PartitionsLost { partitions, .. } => {
                self.history
                    .consumption
                    .get_mut(index)
                    .into_iter()
                    .for_each(|it| it.revoked.add(event.step, partitions.len() as u64));
            }
            ClientFact::RecordFailed { .. } => self.set_problem(event.process, event.step, "stuck"),
            ClientFact::PollOverdue { .. } => {
                self.set_problem(event.process, event.step, "too slow");
            }
            ClientFact::GroupJoined { .. } => self.set_problem(event.process, event.step, ""),
            _ => {}
        }
    }

    fn advance(
        &mut self,
        step: Step,
        subscriber: usize,
        partition: TopicPartition,
        position: Offset,
    ) {
        let Some(partition_row) = self.participants.partition_row_index(partition) else { return };
        let track = self.history.tracks.entry((subscriber, partition_row)).or_default();
        if track.position.last() != Some(&position) {
            track.position.set(step, position);
        }
    }

    fn set_position(
        &mut self,
        step: Step,
        subscriber: usize,
        (partition, offset): (TopicPartition, Offset),
        why: PositionReason,
    ) {
        let tracks = &self.history.tracks;
        let polled = self
            .participants
            .partition_row_index(partition)
            .and_then(|row| tracks.get(&(subscriber, row))?.position.last());
        // A reset does not take back the records that poll() has returned, so the application still
        // processes them.
        let delivered =
            polled.copied().filter(|_| why == PositionReason::Reset).unwrap_or_default();
        self.advance(step, subscriber, partition, offset);
        let Some((index, partition_row)) = self
            .participants
            .partition_row_index(partition)
            .zip(self.participants.partition_row(partition))
        else {
            return;
        };
        let track = self.history.tracks.entry((subscriber, index)).or_default();
        let next = track.consumed.last_key_value().map_or(Offset::ZERO, |(last, _)| last.next());
        let unread = offset.0.saturating_sub(
            next.max(delivered).max(track.floor.last().copied().unwrap_or_default()).0,
        );
        let first = next.max(track.floor.last().copied().unwrap_or_default());
        if first < delivered {
            track.delivered.set(step, (first, delivered));
        }
        track.floor.set(step, offset);
        // A consumer never receives markers, aborted records or compacted records, so such a gap
        // need not be a skip.
        if unread > 0 && !partition_row.has_transactions && !partition_row.is_compacted {
            self.history.anomalies.insert(step, Anomaly::Skipped(unread));
            self.history
                .consumption
                .get_mut(subscriber)
                .into_iter()
                .for_each(|it| it.skipped.add(step, unread));
        } else if offset < next {
            self.history
                .anomalies
                .insert(step, Anomaly::Rewound(track.consumed.range(offset..).count() as u64));
        }
    }

    fn consume(
        &mut self,
        step: Step,
        subscriber: usize,
        (partition, offset): (TopicPartition, Offset),
        digest: Option<Digest>,
    ) {
        let history = &mut *self.history;
        let (Some(partition_row), Some(totals)) = (
            self.participants.partition_row_index(partition),
            history.consumption.get_mut(subscriber),
        ) else {
            return;
        };
        let track = history.tracks.entry((subscriber, partition_row)).or_default();
        let is_repeated = offset < track.evicted_below
            || track
                .consumed
                .get(&offset)
                .is_some_and(|times| times.iter().any(|(_, seen)| *seen == digest));
        track.consumed.entry(offset).or_default().push((step, digest));
        totals.consumed.add(step, 1);
        if is_repeated {
            totals.repeated.add(step, 1);
            history.anomalies.insert(step, Anomaly::Reprocessed);
        }
        let Some((digest, sent)) =
            digest.and_then(|digest| Some((digest, history.sent.get(&digest)?)))
        else {
            return;
        };
        let Some(key) = &sent.record.key else { return };
        if totals.table.len() < TABLE_MAX || totals.table.contains_key(key) {
            totals.table.entry(key.clone()).or_default().set(step, digest);
        }
        let newest = totals.newest.entry(key.clone()).or_insert((sent.step, digest));
        let is_same_producer =
            history.sent.get(&newest.1).is_some_and(|other| other.producer == sent.producer);
        if newest.0 > sent.step && !is_repeated && sent.sends == 1 && is_same_producer {
            history.anomalies.insert(step, Anomaly::Reordered(newest.1));
        }
        *newest = (*newest).max((sent.step, digest));
    }

    fn observe_network(&mut self, event: &Event, fact: &NetworkFact) {
        let link = |sent: Step| match event_at(self.events, sent) {
            Some(Event {
                process,
                fact: Fact::Network(NetworkFact::MessageSent { to, .. }),
                ..
            }) => Some((*process, *to)),
            _ => None,
        };
        if let NetworkFact::MessageHeld { sent, fault: Some(fault), .. }
        | NetworkFact::MessageDropped { sent, fault: Some(fault), .. }
        | NetworkFact::MessageDelayed { sent, fault: Some(fault), .. } = fact
            && let Some(Fact::Network(NetworkFact::MessageSent { message, .. })) =
                event_at(self.events, *sent).map(|sent| &sent.fact)
        {
            include(&mut self.history.faults.entry(*fault).or_default().apis, [message.api]);
        }
        match fact {
            NetworkFact::MessageHeld { sent, fault: Some(fault), .. }
            | NetworkFact::MessageDropped { sent, fault: Some(fault), .. } => {
                self.history.faults.entry(*fault).or_default().lossy.extend(link(*sent));
            }
            NetworkFact::MessageDelayed { sent, by_us, fault: Some(fault) } => {
                let effect = self.history.faults.entry(*fault).or_default();
                effect.slow.extend(link(*sent));
                effect.delay = effect.delay.max(Duration(*by_us));
            }
            NetworkFact::MessageSent { message, .. }
                if message.is_response
                    && (message.api, message.purpose) == (ApiKey::Fetch, Purpose::Fetcher) =>
            {
                if let Some(request) =
                    event.trail.origin.to_option().and_then(|step| event_at(self.events, step))
                {
                    self.history
                        .fetch_times
                        .entry(event.process)
                        .or_default()
                        .set(event.step, event.at.since(request.at));
                }
            }
            NetworkFact::AccessDenied { client, .. } => {
                self.set_problem(*client, event.step, "denied");
            }
            NetworkFact::LoginRefused { client, .. } | NetworkFact::TokenRefused { client, .. } => {
                self.set_problem(*client, event.step, "rejected");
            }
            _ => {}
        }
    }

    pub fn sample(&mut self, step: Step) {
        for index in 0..self.participants.subscribers.len() {
            let lag = self.history.total_lag(self.participants, &self.state.view, index, step);
            self.history
                .consumption
                .get_mut(index)
                .into_iter()
                .for_each(|totals| totals.lag.set(step, lag));
        }
    }
}
