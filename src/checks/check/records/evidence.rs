//! What a property reports besides its message, so that a diagnosis can explain its violation.

use super::Record;
use super::queries::{CONSUMPTION, REPLICAS, SENDS};
use crate::check::recovery::recovery_state;
use crate::check::{Checks, RunState, Subject};
use tribunal_model::error::StorageError;
use tribunal_model::event::canonical::{Field, record_fields};
use tribunal_model::ids::{Offset, Step, TopicPartition};

/// What a property may object to in a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[doc(hidden)]
pub enum Objection {
    Lost,
    Deleted,
    Compacted,
    Aborted,
    /// The send failed, or its producer stopped first.
    Unacknowledged,
    Duplicated,
    Reordered,
    Reprocessed,
    Unprocessed,
    Unreplicated,
    Delayed,
}

impl Objection {
    /// Traces store the position in this list.
    const ALL: [Self; 11] = [
        Self::Lost,
        Self::Deleted,
        Self::Compacted,
        Self::Aborted,
        Self::Unacknowledged,
        Self::Duplicated,
        Self::Reordered,
        Self::Reprocessed,
        Self::Unprocessed,
        Self::Unreplicated,
        Self::Delayed,
    ];
}

impl Field for Objection {
    fn put(&self, out: &mut Vec<u8>) {
        (*self as u8).put(out);
    }

    fn take(input: &mut &[u8]) -> Result<Self, StorageError> {
        Ok(Self::ALL.get(usize::from(u8::take(input)?)).copied().unwrap_or(Self::Delayed))
    }
}

/// The records and the events that violate a property.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
#[doc(hidden)]
pub struct Evidence {
    pub check: String,
    /// What happened to the first record, starting with what the property most likely objects to.
    pub fates: Vec<Objection>,
    /// The partition of each record, and the offsets at which it was appended.
    pub records: Vec<(TopicPartition, Vec<Offset>)>,
    /// Whether the property itself has listed the records. Otherwise, the only record is the last
    /// one that the property looked up.
    pub is_complete: bool,
    /// The offending events, or else the send and the later stages of the first record.
    pub steps: Vec<Step>,
}

record_fields!(Evidence { check, fates, records, is_complete, steps });

impl Evidence {
    pub fn subjects(&self) -> impl Iterator<Item = Subject> {
        self.records.iter().map(|(partition, offsets)| {
            let bounds = offsets.iter().min().zip(offsets.iter().max());
            Subject {
                offsets: bounds.map(|(first, last)| *first..last.next()),
                ..(*partition).into()
            }
        })
    }
}

#[derive(Clone, Debug)]
#[non_exhaustive]
#[doc(hidden)]
pub enum PropertyNote {
    Violated(Evidence),
    /// The property with this name cannot be decided, for the given reason.
    Undecided(&'static str, String),
    /// The property with this name listed records, but looked up none of them.
    Superficial(&'static str),
}

#[doc(hidden)]
impl Checks {
    pub fn property_notes(&self) -> Vec<PropertyNote> {
        self.records.iter().flat_map(|queries| queries.log.lock().notes.clone()).collect()
    }
}

#[doc(hidden)]
impl RunState<'_> {
    /// Notes why the latest queries cannot decide a property, and returns whether that is the case.
    pub fn note_obstacle(self, check: &'static str) -> bool {
        let mut log = self.queries().log.lock();
        let Some(reason) = log.obstacle.take() else { return false };
        log.notes.push(PropertyNote::Undecided(check, reason));
        true
    }

    /// Notes that a property about the end cannot be decided if the recovery phase has left work
    /// undone.
    pub fn note_undone_work(self, check: &'static str) {
        let recovery = recovery_state(self.0);
        let is_done = recovery.stuck().is_empty() && recovery.is_drained();
        if !is_done && !self.0.state.phase.is_scripted() {
            let note = PropertyNote::Undecided(check, "the cluster did not settle".to_owned());
            self.queries().log.lock().notes.push(note);
        }
    }

    /// Notes a violation. `fate` is what the property objects to, if it says so.
    pub fn note_violation(
        self,
        check: &str,
        (records, events): (&[Record], &[Step]),
        fate: Option<Objection>,
    ) {
        let evidence = self.evidence(check, (records, events), fate);
        self.queries().log.lock().notes.push(PropertyNote::Violated(evidence));
    }

    pub(super) fn evidence(
        self,
        check: &str,
        (records, events): (&[Record], &[Step]),
        fate: Option<Objection>,
    ) -> Evidence {
        let stages = self.stages();
        let (mut queries, last) = {
            let log = self.queries().log.lock();
            (log.flags, log.last_record)
        };
        let last = last.and_then(|number| stages.sent.get(number)).filter(|_| events.is_empty());
        let is_complete = !records.is_empty();
        let records =
            if is_complete { records } else { last.map_or(&[][..], std::slice::from_ref) };
        // An intact output can violate a property because its input was processed twice.
        let is_intact =
            |record: &&Record| fate.is_none() && self.fates(record, queries).next().is_none();
        let input = records.first().filter(is_intact).and_then(|output| self.input_of(output));
        let input = input
            .filter(|it| self.fates(it, CONSUMPTION).any(|fate| fate == Objection::Reprocessed));
        let records = input.map_or(records, std::slice::from_ref);
        if input.is_some() {
            queries |= CONSUMPTION;
        }
        let is_complete = is_complete && input.is_none();
        let (mut fates, mut steps) = (Vec::from_iter(fate), events.to_vec());
        if let Some(first) = records.first() {
            fates.extend(self.fates(first, queries));
            let processed = stages.processed.iter().filter(|_| queries & CONSUMPTION != 0);
            let all = [&stages.sent, &stages.acknowledged, &stages.failed].into_iter().flatten();
            let all = all.chain(self.appends(first)).chain(processed);
            steps.extend(all.filter(|it| it.number() == first.number()).take(6).map(|it| it.step));
        }
        let position = |record: &Record| {
            (record.partition, self.appends(record).iter().filter_map(|it| it.offset).collect())
        };
        let records = records.iter().map(position).collect();
        Evidence { check: check.to_owned(), fates, records, is_complete, steps }
    }

    fn fates(self, record: &Record, queries: u8) -> impl Iterator<Item = Objection> {
        let written = self.appends(record).iter().filter(|it| self.is_committed(it)).count();
        let (is_acknowledged, is_consumed) =
            (self.is_acknowledged(record), queries & CONSUMPTION != 0);
        let processed = self.stages().processed.iter().filter(|it| it.number() == record.number());
        let mut seen = tribunal_model::sorted::SortedSet::new();
        let repetitions = processed.filter(|it| !seen.insert((it.reader(), it.offset))).count();
        // A consumer does not miss a record that is removed after it has been processed.
        let removal = self
            .removal(record)
            .map(|(fate, _)| fate)
            .filter(|fate| !is_consumed || seen.is_empty() || *fate == Objection::Aborted);
        [
            (queries & REPLICAS != 0).then_some(Objection::Unreplicated),
            (!is_acknowledged && (written == 0 || queries & SENDS != 0))
                .then_some(Objection::Unacknowledged),
            removal.filter(|_| is_acknowledged || written > 0),
            (is_consumed && repetitions > 0).then_some(Objection::Reprocessed),
            (written > 1).then_some(Objection::Duplicated),
            (is_consumed && seen.is_empty()).then_some(Objection::Unprocessed),
        ]
        .into_iter()
        .flatten()
    }
}

/// Describes the records that violate a property. `problem` completes a sentence about one record.
#[must_use]
pub fn describe_records(problem: &str, records: &[Record]) -> Option<String> {
    let first = records.first()?;
    let [key, value] = [first.key_bytes(), first.value_bytes()].map(Option::unwrap_or_default);
    let mut text = format!("the record {:?}", String::from_utf8_lossy(value));
    if first.key_bytes().is_some() {
        text += &format!(" with key {:?}", String::from_utf8_lossy(key));
    }
    let location = format!("{}-{}", first.topic(), first.partition());
    let offset = first.offset().map(|offset| format!(", offset {offset}")).unwrap_or_default();
    text += &format!(" ({location}{offset}) {problem}");
    if records.len() > 1 {
        text += &format!(". This applies to {} records", records.len());
    }
    Some(text)
}

/// Notes a property whose latest evaluation only listed the sent or the acknowledged records.
pub fn note_if_superficial(run: RunState<'_>, check: &'static str) {
    let mut log = run.queries().log.lock();
    if log.queries == 1 && log.lists == 1 {
        log.notes.push(PropertyNote::Superficial(check));
    }
}
