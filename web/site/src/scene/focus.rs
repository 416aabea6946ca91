//! Selects the record that an animation follows.

use tribunal_core::event::is_internal;
use tribunal_core::ids::TopicPartition;
use tribunal_core::scenario::Scenario;
use tribunal_core::sorted::SortedSet;
use tribunal_core::trace::Trace;
use tribunal_core::trace::record_history::at_offset;
use tribunal_screen::flow::{Flow, FlowInput, SentRecord};
use tribunal_screen::screen::{Model, Recording};

use super::{Focus, RecordSelector, SceneError, animation_model};

impl Focus {
    /// Selects a record to follow. The producer's previous record in the same partition is also
    /// selected, to show the normal case.
    ///
    /// # Errors
    ///
    /// Returns an error if no record matches `selector`.
    pub fn from_trace(trace: &Trace, selector: RecordSelector<'_>) -> Result<Self, SceneError> {
        let (events, names) = (&trace.events, &trace.names());
        let flow = Flow::new(FlowInput {
            events,
            names,
            scenario: None,
            violations: &[],
            is_as_written: false,
            is_brief: true,
        });
        let in_topic = |topic: &str| {
            flow.notable_record(events, |partition| names.topic(partition.topic) == topic)
        };
        let main = match selector {
            RecordSelector::Any => flow.notable_record(events, |_| true),
            RecordSelector::Topic(topic) => in_topic(topic),
            RecordSelector::Partition(selected) => {
                flow.notable_record(events, |partition| partition == selected)
            }
            RecordSelector::Record(partition, offset) => {
                let mut stored = at_offset(events, partition, offset)
                    .into_iter()
                    .map(|it| SentRecord::new(partition, it.digest));
                Some(
                    stored
                        .find(|record| record.send(events).is_some())
                        .ok_or(SceneError::NoOffset(offset))?,
                )
            }
        };
        let main = main.ok_or(SceneError::NoRecord)?;
        let records: Vec<SentRecord> = main.previous(events).into_iter().chain([main]).collect();
        let written: SortedSet<_> =
            SentRecord::all(events).map(|record| record.partition.topic).collect();
        let topics = names
            .topics()
            .filter(|(topic, _)| written.contains(topic))
            .map(|(_, name)| name.to_owned())
            .collect();
        Ok(Self {
            followed: records.len() - 1,
            records,
            topics,
            topic: names.topic(main.partition.topic).into_owned(),
        })
    }

    /// Returns a `Focus` that follows the record at the given 0-based index, or `None` if the index
    /// is out of range.
    #[must_use]
    pub fn following(self, followed: usize) -> Option<Self> {
        (followed < self.records.len()).then_some(Self { followed, ..self })
    }

    #[must_use]
    pub fn followed(&self) -> usize {
        self.followed
    }

    pub(crate) fn record(&self) -> Option<SentRecord> {
        self.records.get(self.followed).copied()
    }

    pub(super) fn model(&self, trace: &Trace) -> Result<Model, SceneError> {
        let record = self
            .record()
            .filter(|record| record.send(&trace.events).is_some())
            .ok_or(SceneError::NoRecord)?;
        let recording =
            match trace.run().and_then(|run| Scenario::from_run(run, trace.revision()).ok()) {
                Some(scenario) => Recording::from_run(trace.clone(), scenario, None),
                None => Recording::new(trace.clone(), &[], Vec::new()),
            };
        Ok(animation_model(recording, false, Some(record)))
    }

    /// Returns a note if the run has other partitions than that of the followed record.
    pub(super) fn omitted(&self, recording: &Recording) -> String {
        let shown: Option<TopicPartition> = self.record().map(|record| record.partition);
        let is_partial =
            recording.partitions.iter().any(|other| other.id != shown && !is_internal(&other.name));
        let note = |id| {
            format!("The animation shows only part of the run ({}).", recording.names.partition(id))
        };
        shown.filter(|_| is_partial).map(note).unwrap_or_default()
    }
}
