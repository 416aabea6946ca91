//! What the function of a guarantee reads, and what it reports.

use super::{EVIDENCE_WAIT_MAX, RequiredGuarantee};
use crate::check::records::evidence::describe_records;
use crate::check::{Harm, Objection, Record, RunState};
use tribunal_model::event::is_internal;
use tribunal_model::ids::Step;
use tribunal_model::plan::EvidenceWait;
use tribunal_model::sorted::SortedSet;
use tribunal_model::time::Instant;

/// A required guarantee in one run.
#[derive(Clone, Copy)]
pub(super) struct Test<'a> {
    pub run: RunState<'a>,
    pub required: &'a RequiredGuarantee,
}

impl<'a> Test<'a> {
    /// Returns the named topic, or else every topic to which a record was sent.
    pub fn topics(self) -> Vec<&'a str> {
        if let Some(topic) = &self.required.topic {
            return vec![topic];
        }
        let topics = self.run.stages().sent.iter().map(Record::topic);
        SortedSet::from_iter(topics).into_iter().filter(|topic| !is_internal(topic)).collect()
    }

    pub fn fate(self, record: &Record) -> Option<Objection> {
        self.run.removal(record).map(|(fate, _)| fate)
    }

    /// Returns the records that their application considers written, in the order of their
    /// acknowledgments.
    pub fn confirmed(self, topic: &str) -> Vec<&'a Record> {
        let is_committed =
            |record: &&Record| self.run.transaction_of(record).is_none_or(|it| it.is_committed);
        self.run.acknowledged(topic).filter(is_committed).collect()
    }

    /// Returns the committed log as it would be without retention and compaction.
    pub fn logged(self, topic: &str) -> Vec<&'a Record> {
        self.run.written(topic).filter(|record| !self.run.is_aborted(record)).collect()
    }
}

/// One way in which a guarantee can be violated.
#[derive(Clone, Copy)]
pub(super) struct BreachKind {
    /// The name that results files store and that shrinking preserves.
    pub name: &'static str,
    pub harm: Harm,
}

pub(super) struct Breach {
    pub kind: BreachKind,
    pub detail: String,
    pub records: Vec<Record>,
    pub events: Vec<Step>,
}

#[derive(Default)]
pub(super) struct Examination {
    /// The first violation.
    pub breach: Option<Breach>,
    /// The reason why the run cannot decide the guarantee.
    pub undecided: Option<String>,
    /// The group or the consumer that the violation concerns.
    pub reader: Option<String>,
    /// The number of records, keys or commits for which the run has all evidence.
    pub cases: usize,
    /// The number of events of the guarantee's [`Stress`](super::Stress).
    pub stress: usize,
    pub has_fault: bool,
    /// One clause for each subject that lacks evidence, which also says how to supply it.
    pub missing: Vec<String>,
    /// The related things that a pass says nothing about.
    pub limits: Vec<String>,
    pub waits: Vec<EvidenceWait>,
}

impl Examination {
    /// Attributes the next violation to a consumer or group, unless there already is one.
    pub fn turn_to(&mut self, reader: &str) {
        if self.breach.is_none() {
            self.reader = Some(reader.to_owned());
        }
    }

    /// Reports records, if there are any. `problem` completes a sentence about one record.
    pub fn reject(
        &mut self,
        kind: BreachKind,
        problem: &str,
        records: &mut dyn Iterator<Item = &Record>,
    ) {
        let records = Vec::from_iter(records.cloned());
        if let Some(detail) = describe_records(problem, &records) {
            self.breach.get_or_insert(Breach { kind, detail, records, events: Vec::new() });
        }
    }

    /// Returns whether a topic has acknowledged records, and notes their absence.
    pub fn has_records(&mut self, topic: &str, records: &[&Record]) -> bool {
        if records.is_empty() {
            self.missing.push(format!(
                "no record of {topic} was acknowledged; add a producer that can write to it"
            ));
        }
        !records.is_empty()
    }

    /// Returns whether the run has reached a time, and asks it to wait otherwise.
    pub fn has_reached(&mut self, test: Test<'_>, until: Instant) -> bool {
        let state = &test.run.0.state;
        let workload_end = test.run.stages().sent.iter().rfind(|it| !it.is_probe()).map(|it| it.at);
        if until > state.now && until.since(workload_end.unwrap_or_default()) <= EVIDENCE_WAIT_MAX {
            self.waits.push(EvidenceWait { until, writes: None });
        }
        until <= state.now
    }
}
