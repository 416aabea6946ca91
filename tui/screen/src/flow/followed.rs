//! Follows one record: chooses a record that is worth following, and the steps that show its way
//! through the cluster.

use tribunal_core::event::{ClientFact, Event, Fact, LogFact};
use tribunal_core::ids::{Digest, Offset, Step, TopicPartition};

use tribunal_core::sorted::SortedSet;
use tribunal_core::time::{Duration, Instant};
use tribunal_core::trace::narration::{join_names, plural};
use tribunal_core::trace::record_history::{at_offset, record_history};
use tribunal_core::trace::view::{TransactionOutcome, TransactionRole};
use tribunal_core::trace::{Names, View};

use super::{Flow, FlowStep, StepKind, Walkthrough};

/// The maximum number of faults, elections and truncations that accompany a record's own steps.
const CONTEXT_STEPS: usize = 12;
/// The maximum number of offsets at which a followed record is looked up. Only a retry stores a
/// record more than once.
const COPIES_MAX: usize = 4;
/// The time within which a new leader takes over after its election.
const ELECTION_DELAY: Duration = Duration::from_millis(50);

/// A record as its producer sent it. Unlike an offset, this identifies the record in any run of the
/// same scenario.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct SentRecord {
    pub partition: TopicPartition,
    pub digest: Digest,
}

impl SentRecord {
    #[must_use]
    pub fn new(partition: TopicPartition, digest: Digest) -> Self {
        Self { partition, digest }
    }

    fn sent_by(event: &Event) -> Option<Self> {
        let Fact::Client(ClientFact::SendInvoked { partition, record, .. }) = &event.fact else {
            return None;
        };
        Some(Self::new(*partition, record.digest))
    }

    /// Returns every record that a producer sends, in order.
    pub fn all(events: &[Event]) -> impl Iterator<Item = Self> {
        events.iter().filter_map(Self::sent_by)
    }

    /// Returns the event in which a producer sends this record.
    #[must_use]
    pub fn send(self, events: &[Event]) -> Option<&Event> {
        events.iter().find(|event| Self::sent_by(event) == Some(self))
    }

    /// Returns the previous record that the same producer sent to the same partition.
    #[must_use]
    pub fn previous(self, events: &[Event]) -> Option<Self> {
        let send = self.send(events)?;
        let earlier = events
            .iter()
            .take_while(|event| event.step < send.step)
            .filter(|event| event.process == send.process);
        earlier.filter_map(Self::sent_by).filter(|record| record.partition == self.partition).last()
    }

    /// Returns the steps and offsets at which a leader appends this record.
    pub fn appends(self, events: &[Event]) -> impl Iterator<Item = (Step, Offset)> {
        events.iter().filter_map(move |event| match &event.fact {
            Fact::Log(LogFact::RecordsAppended { partition, batch })
                if *partition == self.partition =>
            {
                Some((
                    event.step,
                    batch.records.iter().find(|record| record.digest == self.digest)?.offset,
                ))
            }
            _ => None,
        })
    }
}

impl Walkthrough {
    pub(crate) fn for_record(record: SentRecord, events: &[Event], names: &Names) -> Self {
        let offsets: Vec<Offset> =
            record.appends(events).take(COPIES_MAX).map(|(_, offset)| offset).collect();
        let mut steps: SortedSet<Step> =
            record.send(events).map(|send| send.step).into_iter().collect();
        for offset in &offsets {
            for copy in at_offset(events, record.partition, *offset)
                .into_iter()
                .filter(|copy| copy.digest == record.digest)
            {
                steps.extend(
                    record_history(events, copy, names).into_iter().map(|entry| entry.step),
                );
            }
        }
        // The previous record shows the normal case.
        if let Some(previous) = record.previous(events) {
            steps.extend(previous.appends(events).next().map(|(step, _)| step));
            let is_replicated = |event: &&Event| {
                matches!(&event.fact, Fact::Log(LogFact::RecordsReplicated { partition, batch, .. })
                if *partition == record.partition && batch.records.iter().any(
                    |it| it.digest == previous.digest
                ))
            };
            steps.extend(events.iter().find(is_replicated).map(|event| event.step));
        }
        Self {
            events: steps,
            partition: Some(record.partition),
            offset: offsets.first().copied(),

            record: Some((record, offsets)),
            ..Self::default()
        }
    }
}

impl Flow {
    /// Returns the record with the most notable history in the partitions that `is_match` accepts:
    /// in this order of preference, a record that is lost, duplicated, consumed twice or skipped,
    /// never committed, or retried, and else the first record.
    #[must_use]
    pub fn notable_record(
        &self,
        events: &[Event],
        is_match: impl Fn(TopicPartition) -> bool,
    ) -> Option<SentRecord> {
        let history = &self.history;
        let lost: SortedSet<Digest> =
            history.index.logs.losses().map(|loss| loss.ack.digest).collect();
        let duplicated: SortedSet<Digest> =
            history.index.logs.duplicates(Step(u32::MAX)).map(|it| it.send.digest).collect();
        let retries = events
            .iter()
            .filter(|event| matches!(event.fact, Fact::Client(ClientFact::SendRetried { .. })));
        let retried: SortedSet<Digest> =
            retries.filter_map(|event| Some(history.outcomes.get(&event.step)?.0)).collect();
        let (misread, mut end) = (self.misread_records(), View::new());
        events.iter().for_each(|event| end.apply(event));
        let unfinished = self.unfinished_records(&end);
        let sent = SentRecord::all(events).filter(|record| is_match(record.partition));
        sent.min_by_key(|record| {
            [&lost, &duplicated, &misread, &unfinished, &retried]
                .map(|digests| !digests.contains(&record.digest))
        })
    }

    /// Returns the records that never reached a log, or whose transaction is open or aborted at the
    /// `end` of the run.
    fn unfinished_records(&self, end: &View) -> SortedSet<Digest> {
        let is_uncommitted = |(partition, offset): &(TopicPartition, Offset)| {
            let role = end.partition(*partition).and_then(|it| {
                it.transactions_of(it.leader()?).role(&it.leader()?.record(*offset)?)
            });
            matches!(
                role,
                Some(TransactionRole::Record(
                    TransactionOutcome::Open | TransactionOutcome::Aborted
                ))
            )
        };
        self.history
            .sent
            .iter()
            .filter(|(_, sends)| sends.stored.iter().all(is_uncommitted))
            .map(|(digest, _)| *digest)
            .collect()
    }

    /// Returns the records that a consumer has skipped or has consumed more than once by the end of
    /// the run.
    fn misread_records(&self) -> SortedSet<Digest> {
        let end = Step(u32::MAX);
        let is_misread = |digest: Digest, (partition, offset): (TopicPartition, Offset)| {
            let Some(row) = self.participants.partition_row_index(partition) else { return false };
            let mut tracks = (0..self.participants.subscribers.len())
                .filter_map(|reader| self.history.tracks.get(&(reader, row)));
            tracks.any(|track| match track.times_consumed(offset, Some(digest), end) {
                0 => track.floor.at(end).is_some_and(|floor| offset < *floor),
                times => times > 1,
            })
        };
        let sent = self.history.sent.iter();
        sent.filter(|(digest, sends)| sends.stored.iter().any(|at| is_misread(**digest, *at)))
            .map(|(digest, _)| *digest)
            .collect()
    }

    /// Returns the key of a record as the diagram shows it.
    #[must_use]
    pub fn key_label(&self, record: SentRecord) -> Option<String> {
        Some(super::participants::label(
            self.history.sent.get(&record.digest)?.record.key.as_ref()?,
        ))
    }

    pub(crate) fn followed(&self) -> Option<&(SentRecord, Vec<Offset>)> {
        self.walkthrough.as_ref()?.record.as_ref()
    }

    /// Names the followed record, as in `Bob’s order`.
    #[must_use]
    pub fn followed_name(&self) -> Option<String> {
        self.followed().map(|(record, _)| {
            self.name_records(&[record.digest]).unwrap_or_else(|| "the record".to_owned())
        })
    }

    /// Names records as a walkthrough that follows one of them does. Returns `None` if a record has
    /// no key.
    pub(super) fn name_records(&self, digests: &[Digest]) -> Option<String> {
        let (followed, _) = self.followed()?;
        let keys: Vec<String> = digests
            .iter()
            .map(|digest| self.key_label(SentRecord { digest: *digest, ..*followed }))
            .collect::<Option<_>>()?;
        let are_orders = self.names.topic(followed.partition.topic) == "orders";
        Some(name_by_keys(&keys, if are_orders { "order" } else { "record" }))
    }

    /// Marks the steps of the followed record, and the failures and recoveries that surround them.
    pub(super) fn mark_followed_steps(&mut self) {
        use StepKind as Kind;
        let Some(Walkthrough { events, partition, .. }) = &self.walkthrough else { return };
        let is_random = self.scenario.as_ref().is_some_and(|scenario| scenario.chaos.is_some());
        let is_during = |step: &FlowStep| {
            events.first() <= Some(&step.step) && Some(&step.step) <= events.last()
        };
        // The step of a loss also names the new leader.
        let losses: Vec<Instant> =
            self.steps.iter().filter(|step| step.kind == Kind::Loss).map(|step| step.at).collect();
        let precedes_loss = |step: &FlowStep| {
            losses.iter().any(|loss| *loss >= step.at && loss.since(step.at) < ELECTION_DELAY)
        };
        let mut context = 0;
        for step in &mut self.steps {
            let is_context = matches!(
                step.kind,
                Kind::Fault
                    | Kind::Down
                    | Kind::Up
                    | Kind::Election
                    | Kind::Loss
                    | Kind::Truncate
                    | Kind::Recover
            ) && step.partition.is_none_or(|own| Some(own) == *partition)
                && (!is_random || is_during(step))
                && context < CONTEXT_STEPS;
            context += usize::from(is_context);
            let is_own = step.kind != Kind::HighWatermark
                && step.events.iter().any(|event| events.contains(event));
            let is_repeated = step.kind == Kind::Election && precedes_loss(step);
            step.matters = ((is_context || is_own) && !is_repeated) || step.kind == Kind::Result;
        }
    }
}

/// Names records by their keys, as in `Alice’s and Bob’s orders`. If a key is not a person's name,
/// the form is `order E`.
fn name_by_keys(keys: &[String], noun: &str) -> String {
    let noun = if keys.len() == 1 { noun.to_owned() } else { plural(noun) };
    let is_name = |key: &String| {
        key.len() > 2 && key.starts_with(char::is_uppercase) && key.chars().all(char::is_alphabetic)
    };
    if keys.iter().all(is_name) {
        let owners: Vec<String> = keys.iter().map(|key| format!("{key}’s")).collect();
        format!("{} {noun}", join_names(&owners))
    } else {
        format!("{noun} {}", join_names(keys))
    }
}
