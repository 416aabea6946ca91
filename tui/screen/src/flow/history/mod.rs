//! Indexes the facts that the trace view does not keep, such as how often a record was consumed and
//! how long a producer has waited.
//!
//! Invariant: every query takes a step and ignores later events, so a frame never reveals what
//! happens next.

mod activity;
mod builder;
mod shares;
mod writes;

use std::sync::Arc;
use tribunal_core::sorted::{SortedMap, SortedSet};

use bytes::Bytes;
use tribunal_core::check::{Harm, Impact};
use tribunal_core::event::{
    ApiKey, ClientFact, DiskFault, Event, Fact, FaultIndex, GroupId, Names, SentRecord, ShareFact,
    WorldFact,
};
use tribunal_core::ids::{BrokerSet, Digest, Offset, ProcessId, Sequence, Step, TopicPartition};
use tribunal_core::time::{Duration, Instant};
use tribunal_core::trace::View;
use tribunal_core::trace::history::{Acknowledgment, History as RecordHistory, TrackedSend};

use super::participants::{Participants, Subscriber};
pub(super) use activity::{RECENT_RECORDS, RecordStatus};
pub(super) use builder::{BuilderState, HistoryBuilder};
pub(super) use shares::{Delivery, ShareHistory, ShareTrack};

/// The number of times at which each reader's lag is sampled.
const LAG_SAMPLES: u64 = 96;
/// The number of sends, and the number of consumed offsets in each partition, that
/// [`History::thin`] keeps.
const SENDS_RETAINED: usize = 2_000;
const OFFSETS_RETAINED: usize = 500;
/// The minimum time between a send and its acknowledgment that a caption calls a wait.
pub(super) const SLOW_ACK: Duration = Duration::from_millis(250);

/// The steps of which a frame can still be drawn after [`History::thin`].
#[derive(Clone, Copy, Debug)]
pub(super) struct Kept<'a> {
    /// Every step from this one on is kept.
    pub from: Step,
    /// The earlier steps that are kept, in order.
    pub earlier: &'a [Step],
}

/// A value that changes during the run.
#[derive(Clone, Debug)]
pub(super) struct TimeSeries<T>(Vec<(Step, T)>);

impl<T> Default for TimeSeries<T> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<T> TimeSeries<T> {
    fn set(&mut self, step: Step, value: T) {
        self.0.push((step, value));
    }

    /// Returns the entries up to and including `step`.
    pub fn until(&self, step: Step) -> &[(Step, T)] {
        self.0.get(..self.0.partition_point(|(at, _)| *at <= step)).unwrap_or_default()
    }

    pub fn at(&self, step: Step) -> Option<&T> {
        self.until(step).last().map(|(_, value)| value)
    }

    /// Drops the values that apply at none of the kept steps.
    fn thin(&mut self, kept: Kept<'_>) {
        let old = self.until(kept.from).len().saturating_sub(1);
        let applying =
            kept.earlier.iter().filter_map(|step| self.until(*step).len().checked_sub(1));
        let applying = SortedSet::from_iter(applying);
        let mut indexes = 0..;
        self.0.retain(|_| {
            indexes.next().is_some_and(|index| index >= old || applying.contains(&index))
        });
    }

    fn last(&self) -> Option<&T> {
        self.0.last().map(|(_, value)| value)
    }
}

/// A running total.
impl TimeSeries<u64> {
    fn add(&mut self, step: Step, count: u64) {
        self.set(step, self.last().copied().unwrap_or(0) + count);
    }

    pub fn total(&self, step: Step) -> u64 {
        self.at(step).copied().unwrap_or(0)
    }
}

/// A record that an application has sent.
#[derive(Clone, Debug)]
pub(super) struct RecordSends {
    pub record: Arc<SentRecord>,
    pub producer: ProcessId,
    /// The step of the latest send, and the number of times that an application sent the same key
    /// and value.
    step: Step,
    sends: usize,
    /// The position of the record among those with its key, starting at 1.
    pub number: u32,
    /// The offsets at which a leader appended the record, and the time of the first append.
    pub stored: Vec<(TopicPartition, Offset)>,
    pub first_stored: Option<Instant>,
    /// The step of the first append, and the base sequence of its batch.
    pub batch: Option<(Step, Option<Sequence>)>,
    /// The steps at which the producer sent the record again.
    pub retries: Vec<Step>,
}

#[derive(Clone, Debug)]
pub(super) struct Key {
    pub color: u8,
    /// The number of distinct values that were sent with the key.
    pub values: u32,
    /// The producer that last wrote the key, and the partition that it wrote to.
    partition: Option<(ProcessId, TopicPartition)>,
}

/// Something unusual about an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Anomaly {
    /// A leader stored a record that its log already contained.
    Duplicate,
    /// A record was stored or processed after this record, which was sent later.
    Reordered(Digest),
    /// The record's key was last written to this other partition.
    KeyMoved(TopicPartition),
    /// A record was consumed again.
    Reprocessed,
    /// A consumer's new position is this many records behind the records that were already
    /// consumed.
    Rewound(u64),
    /// A consumer's new position is past this many records that were never consumed.
    Skipped(u64),
}

/// The state of a producer's sends.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct SendState {
    /// The time at which the oldest unacknowledged record was sent.
    pub pending_since: Option<Instant>,
    pub acknowledged: u64,
    pub failed: u64,
    /// The time that the latest acknowledgment took.
    pub latency: Duration,
}

/// The progress of one reader in one partition.
#[derive(Clone, Debug, Default)]
pub(super) struct ConsumerProgress {
    pub position: TimeSeries<Offset>,
    /// The latest offset to which the position was set explicitly. An unconsumed record below it
    /// has been skipped.
    pub floor: TimeSeries<Offset>,
    /// The offsets that the application was still processing at a reset, which are not skipped.
    pub delivered: TimeSeries<(Offset, Offset)>,

    /// The steps at which each offset was consumed. The digest is unknown for external consumers.
    consumed: SortedMap<Offset, Vec<(Step, Option<Digest>)>>,
    /// The offset below which [`History::thin`] has dropped the entries of `consumed`.
    /// Those records count as consumed once.
    evicted_below: Offset,
}

impl ConsumerProgress {
    /// Returns how often a record was consumed up to `step`. If `digest` is `None`, any record at
    /// the offset counts.
    pub fn times_consumed(&self, offset: Offset, digest: Option<Digest>, step: Step) -> usize {
        let is_match = |(at, seen): &&(Step, Option<Digest>)| {
            *at <= step && seen.zip(digest).is_none_or(|(a, b)| a == b)
        };
        self.consumed.get(&offset).map_or(0, |times| times.iter().filter(is_match).count())
            + usize::from(offset < self.evicted_below)
    }
}

/// The totals of one reader over all of its partitions.
#[derive(Clone, Debug, Default)]
pub(super) struct Consumption {
    pub consumed: TimeSeries<u64>,
    pub repeated: TimeSeries<u64>,
    pub skipped: TimeSeries<u64>,
    /// The records that compaction removed before the reader got them, which only the end of a run shows.
    pub compacted: TimeSeries<u64>,
    pub revoked: TimeSeries<u64>,
    pub lag: TimeSeries<u64>,
    /// The latest record of each key, as the consumer has seen it.
    pub table: SortedMap<Bytes, TimeSeries<Digest>>,
    /// The record of each key that was sent last, among those that were consumed.
    newest: SortedMap<Bytes, (Step, Digest)>,
}

/// The links or the disk that a fault has affected.
#[derive(Clone, Debug, Default)]
pub(super) struct FaultScope {
    /// The one-way links that the fault has cut, on which it has dropped messages, and on which it
    /// has delayed messages.
    pub cut: SortedSet<(ProcessId, ProcessId)>,
    pub lossy: SortedSet<(ProcessId, ProcessId)>,
    pub slow: SortedSet<(ProcessId, ProcessId)>,
    pub delay: Duration,
    /// The APIs of the dropped and the delayed messages.
    pub apis: Vec<ApiKey>,
    /// The server whose disk the fault has affected, and the way in which the disk failed.
    pub disk: Option<(ProcessId, DiskFault)>,
}

impl FaultScope {
    /// Describes a fault that has affected only one kind of request, other than those that carry
    /// records. Its links keep working.
    pub fn selective_label(&self) -> Option<String> {
        let [api] = self.apis.as_slice() else { return None };
        let effect = if self.lossy.is_empty() { "delayed" } else { "blocked" };
        let is_control = ![ApiKey::Produce, ApiKey::Fetch].contains(api);
        (self.cut.is_empty() && is_control).then(|| format!("{api:?} {effect}"))
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct History {
    pub index: RecordHistory,
    pub activity: activity::Activity,
    pub sent: SortedMap<Digest, RecordSends>,
    pub keys: SortedMap<Bytes, Key>,
    pub anomalies: SortedMap<Step, Anomaly>,
    /// The producer of each appended batch.
    pub batch_producers: SortedMap<Step, ProcessId>,
    /// The steps at which a controller that reloads its log reports an existing topic as created.
    pub reloads: SortedSet<Step>,
    /// The record and the time since its send, for each acknowledgment and retry.
    pub outcomes: SortedMap<Step, (Digest, Duration)>,
    /// The losses of the index in the same order, each with the step that presents it: an election,
    /// a truncation or the end of the run.
    pub losses: SortedMap<TopicPartition, TimeSeries<(Offset, Digest)>>,
    pub send_state: SortedMap<ProcessId, TimeSeries<SendState>>,
    /// A word or two about a client's current problem, or an empty string.
    pub problems: SortedMap<ProcessId, TimeSeries<&'static str>>,
    /// The progress of each reader in each partition, by their indexes.
    pub tracks: SortedMap<(usize, usize), ConsumerProgress>,
    pub consumption: Vec<Consumption>,
    pub share_groups: SortedMap<GroupId, ShareHistory>,
    /// The number of records appended to each topic, by topic name.
    pub written: SortedMap<String, TimeSeries<u64>>,
    pub writes: writes::Writes,
    /// Whether a live run has outgrown the history, which then receives no more events.
    pub is_index_full: bool,
    pub configs: SortedMap<(String, String), TimeSeries<Option<String>>>,
    /// The faults that have affected a link or a disk.
    pub faults: SortedMap<FaultIndex, FaultScope>,
    /// The former ISR at each step at which the controller changed an ISR but kept the leader.
    pub isr_changes: SortedMap<Step, BrokerSet>,
    /// The former log end offset at each step at which a restarted broker recovered a shorter log.
    pub recovery_truncations: SortedMap<Step, Offset>,
    /// The commits that changed a committed offset. Auto-commit also repeats unchanged offsets.
    pub new_commits: SortedSet<Step>,
    /// The time that each broker took to respond to its followers' fetch requests.
    pub fetch_times: SortedMap<ProcessId, TimeSeries<Duration>>,
    /// The offset of a correct clock in milliseconds. It is zero except in a served cluster, whose
    /// clocks show the real time.
    pub correct_clock_offset: i64,
    pub has_clock_skew: bool,
    pub has_slow_disks: bool,

    /// The times of the first send and of the last record that was appended or consumed.
    pub traffic: Option<(Instant, Instant)>,
}

impl History {
    /// Returns the error of a process's wall clock in milliseconds. A positive error means that the
    /// clock is ahead.
    pub fn clock_error(&self, view: &View, process: ProcessId) -> i64 {
        super::phrases::clock_offset(view, process).saturating_sub(self.correct_clock_offset)
    }

    pub fn from_events(
        events: &[Event],
        participants: &Participants,
        names: &Names,
        skips_tail: bool,
    ) -> Self {
        let is_send =
            |event: &&Event| matches!(event.fact, Fact::Client(ClientFact::SendInvoked { .. }));
        let is_traffic = |event: &&Event| match &event.fact {
            Fact::Client(ClientFact::PollReturned { poll }) => !poll.records.is_empty(),
            Fact::Share(ShareFact::RecordsSettled { .. }) => true,
            Fact::Client(fact) => {
                matches!(
                    fact,
                    ClientFact::SendInvoked { .. }
                        | ClientFact::RecordProcessed { .. }
                        | ClientFact::RecordsFetched { .. }
                )
            }
            _ => false,
        };
        let traffic = events
            .iter()
            .find(is_send)
            .zip(events.iter().rfind(is_traffic))
            .map(|(first, last)| (first.at, last.at));
        // A served cluster shifts every clock to the real time. No fault moves the clock of its
        // admin client.
        let admin_clock = events.iter().take_while(|event| event.at == Instant::ZERO).find_map(
            |event| match event.fact {
                Fact::World(WorldFact::ClockSet { offset_us, .. })
                    if names.process(event.process) == "admin" =>
                {
                    Some(offset_us / 1_000)
                }
                _ => None,
            },
        );
        let (consumption, correct_clock_offset) = (
            vec![Consumption::default(); participants.subscribers.len()],
            admin_clock.unwrap_or(0),
        );
        let mut history = Self { traffic, consumption, correct_clock_offset, ..Self::default() };
        let mut builder = HistoryBuilder {
            history: &mut history,
            state: &mut BuilderState::default(),
            events,
            participants,
        };
        let samples = traffic
            .zip(events.last())
            .map(|((from, _), last)| (from, last.at))
            .into_iter()
            .flat_map(|(from, to)| {
                (0..LAG_SAMPLES).map(move |index| from.0 + to.since(from).0 / LAG_SAMPLES * index)
            });
        let mut samples = samples.map(Instant).peekable();
        for event in events {
            builder.add(event);
            while samples.next_if(|at| *at <= event.at).is_some() {
                builder.sample(event.step);
            }
        }
        // A loss that no election or truncation revealed is still found at the end of the run.
        if let Some(last) = events.last() {
            history.index.logs.spares_disks = skips_tail;
            history.index.logs.finish(last.step);
            for partition_row in &participants.partition_rows {
                history.reveal_losses(partition_row.id, last.step, false);
            }
        }
        history
    }

    fn reveal_losses(&mut self, id: TopicPartition, step: Step, is_election: bool) {
        let Some(partition) = self.index.logs.partition(id) else { return };
        if partition.losses.is_empty() {
            return;
        }
        let revealed = self.losses.entry(id).or_default();
        let new = partition.losses.iter().skip(revealed.0.len());
        // What a former leader acknowledged after an earlier loss is no harm of a later election.
        let is_earlier = new.clone().all(|loss| loss.since <= loss.ack.time.step);
        if is_election && is_earlier && !revealed.0.is_empty() {
            return;
        }
        for loss in new {
            revealed.set(step, (loss.ack.offset, loss.ack.digest));
        }
    }

    /// Replaces the running counts of skipped records with those of the client summary, from `step`
    /// on. Only the end of a run shows whether a skipped record was read later or was lost.
    pub fn settle_skips(&mut self, participants: &Participants, impact: &Impact, step: Step) {
        let readers = &participants.subscribers;
        for (subscriber, totals) in readers.iter().zip(&mut self.consumption) {
            let Some(reader) = impact.client(&subscriber.name, false) else { continue };
            let mut rows = subscriber
                .partition_rows
                .iter()
                .filter_map(|row| participants.partition_rows.get(*row));
            let mut missed = reader.amount(Harm::Skipped);
            // A reader of a compacted topic is not meant to get the older records of a key.
            if !rows.any(|row| row.is_compacted) {
                missed += reader.amount(Harm::BeforeStart);
            }
            totals.skipped.0.retain(|(at, _)| *at < step);
            totals.skipped.set(step, missed.saturating_sub(reader.compacted));
            totals.compacted.set(step, reader.compacted);
        }
    }

    /// Drops the details that only frames before the view `from` need, so that the history of an
    /// endless run stays small. The tables of the `earlier` views stay correct.
    pub fn thin<'v>(&mut self, from: &View, earlier: impl Iterator<Item = &'v View>) {
        let (mut steps, mut times): (Vec<Step>, Vec<Instant>) =
            earlier.filter_map(|view| Some((view.step()?, view.at()))).unzip();
        steps.sort_unstable();
        times.sort_unstable();
        let step = from.step().unwrap_or_default();
        let kept = Kept { from: step, earlier: &steps };
        self.writes.thin(from.at(), &times);
        let mut sends: Vec<Step> = self.sent.values().map(|sent| sent.step).collect();
        sends.sort_unstable();
        let oldest =
            sends.iter().rev().nth(SENDS_RETAINED).map_or(Step(0), |oldest| step.min(*oldest));
        let lost: SortedSet<Digest> =
            self.index.logs.losses().map(|loss| loss.ack.digest).collect();
        self.sent.retain(|digest, sent| sent.step >= oldest || lost.contains(digest));
        if self.keys.len() > 2 * SENDS_RETAINED {
            let used: SortedSet<&Bytes> =
                self.sent.values().filter_map(|sent| sent.record.key.as_ref()).collect();
            self.keys.retain(|key, _| used.contains(key));
            self.consumption
                .iter_mut()
                .for_each(|totals| totals.newest.retain(|key, _| used.contains(key)));
        }
        self.activity.thin(kept);
        self.anomalies = self.anomalies.split_off(&step);
        self.batch_producers = self.batch_producers.split_off(&step);
        self.outcomes = self.outcomes.split_off(&step);
        self.new_commits = self.new_commits.split_off(&step);
        self.send_state.values_mut().for_each(|timeline| timeline.thin(kept));
        self.written.values_mut().for_each(|timeline| timeline.thin(kept));
        self.fetch_times.values_mut().for_each(|timeline| timeline.thin(kept));
        self.share_groups.values_mut().for_each(|group| group.thin(kept));
        for track in self.tracks.values_mut() {
            track.position.thin(kept);
            while track.consumed.len() > OFFSETS_RETAINED
                && let Some((offset, reads)) = track.consumed.first_key_value()
                && reads.iter().all(|(at, _)| *at < step)
            {
                track.evicted_below = track.evicted_below.max(offset.next());
                track.consumed.pop_first();
            }
        }
        for totals in &mut self.consumption {
            [&mut totals.consumed, &mut totals.repeated, &mut totals.lag]
                .into_iter()
                .for_each(|timeline| timeline.thin(kept));
            totals.table.values_mut().for_each(|timeline| timeline.thin(kept));
        }
    }

    pub fn sends_until(&self, step: Step) -> &[TrackedSend] {
        let all = self.index.sends.all();
        all.get(..all.partition_point(|send| send.sent.step <= step)).unwrap_or_default()
    }

    /// Returns the history of a reader that is a share group.
    pub fn share_group(&self, subscriber: &Subscriber) -> Option<&ShareHistory> {
        self.share_groups.get(subscriber.group().filter(|_| subscriber.is_share_group)?)
    }

    pub fn share_track(
        &self,
        subscriber: &Subscriber,
        partition: TopicPartition,
    ) -> Option<&ShareTrack> {
        self.share_group(subscriber)?.tracks.get(&partition)
    }

    pub fn config(&self, topic: &str, key: &str, step: Step) -> Option<&str> {
        self.configs.get(&(topic.to_owned(), key.to_owned()))?.at(step)?.as_deref()
    }

    /// Returns the acknowledged records that a partition lacks at the step of `view`.
    pub fn lost<'a>(
        &'a self,
        view: &'a View,
        id: TopicPartition,
    ) -> impl Iterator<Item = &'a Acknowledgment> + 'a {
        let step = view.step().unwrap_or_default();
        // A former leader can keep acknowledging records after the step that has revealed the first
        // loss. Those records count immediately.
        let is_revealed = self.losses.get(&id).is_some_and(|losses| losses.at(step).is_some());
        let history = self.index.logs.partition(id).filter(|_| is_revealed);
        let losses = history.into_iter().flat_map(|history| &history.losses);
        losses.filter(move |loss| loss.includes(step)).map(|loss| &loss.ack)
    }
}
