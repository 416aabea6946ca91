//! Finds the simulation step at which each stop of a lesson's guide occurs.

use crate::event::{ControllerFact, Event, Fact};
use crate::ids::{PartitionIndex, ProcessId, Step, TopicId, TopicPartition};
use crate::scenario::{ActionCounter, GuideStepSpec, RecordCounter, Trigger, When};
use crate::sorted::SortedMap;

/// Returns the simulation step of each guide stop, or `None` for a stop whose triggering event does
/// not occur in the run.
///
/// A stop that is scheduled for a specific time maps to the last event at or before that time. If a
/// network partition starts at exactly that time, the learner therefore already sees it when the
/// guide pauses.
pub(super) fn trigger_steps(guide: &[GuideStepSpec], events: &[Event]) -> Vec<Option<Step>> {
    let mut trigger_steps: Vec<Option<Step>> = vec![None; guide.len()];
    let mut waiting: Vec<(usize, &Trigger)> = Vec::new();
    for (index, guide_step) in guide.iter().enumerate() {
        match &guide_step.when {
            When::At(at) | When::Bounded(at) => {
                let until = events.partition_point(|event| event.at <= *at);
                let last = events.get(..until).and_then(<[Event]>::last);
                if let Some(step) = trigger_steps.get_mut(index) {
                    *step = Some(last.map_or(Step(0), |event| event.step));
                }
            }
            When::After(trigger, _) => waiting.push((index, trigger)),
        }
    }
    let mut topics: SortedMap<String, TopicId> = SortedMap::new();
    let mut counters: SortedMap<ProcessId, ActionCounter> = SortedMap::new();
    let mut records = RecordCounter::default();
    for event in events {
        if waiting.is_empty() {
            break;
        }
        match &event.fact {
            Fact::Controller(ControllerFact::TopicCreated { topic }) => {
                topics.insert(topic.name.clone(), topic.id);
            }
            Fact::Controller(ControllerFact::TopicDeleted { topic }) => {
                topics.retain(|_, existing| existing != topic);
            }
            _ => {}
        }
        records.observe(&event.fact);
        let done = match &event.fact {
            Fact::Client(fact) => counters.entry(event.process).or_default().count(event.at, fact),
            _ => None,
        };
        let is_partition = |topic: &str, partition: PartitionIndex| {
            topics.get(topic).map(|topic| TopicPartition { topic: *topic, partition })
        };
        waiting.retain(|(index, trigger)| {
            let is_triggered =
                trigger.matches(event.process, done, &records, &event.fact, is_partition);
            if let Some(step) = trigger_steps.get_mut(*index).filter(|_| is_triggered) {
                *step = Some(event.step);
            }
            !is_triggered
        });
    }
    trigger_steps
}
