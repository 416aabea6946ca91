//! Writes the faults and sends that were added to a running simulation into its scenario.
//!
//! Invariant: the new scenario produces the same events as the simulation, apart from the
//! scenario's text in the first event.

use std::sync::Arc;

use super::edits::timeline::remove_calls_from;
use super::start::keys_for_seed;
use super::start::replay_of;
use crate::ids::{PartitionIndex, ProcessId};
use crate::scenario::file::{
    ConsumerEntry, ExpectTable, FaultEntry, Never, ProducerEntry, SendEntry, Time, Word,
};
use crate::scenario::{Scenario, ScenarioFile};
use crate::sorted::SortedMap;
use crate::time::{Duration, Instant};
use crate::trial::batch::Failure;
use tribunal_checks::internal::GuaranteeResult;
use tribunal_scenario::internal::Fault;

/// The faults and sends that were added to a run.
#[derive(Clone, Debug, Default)]
pub(in crate::trial) struct Schedule {
    pub faults: Vec<AddedFault>,
    pub sends: Vec<AddedSend>,
    pub seed: u64,
    pub end: Instant,
}

#[derive(Clone, Debug)]
pub(in crate::trial) struct AddedFault {
    pub spec: Arc<Fault>,
    /// The keys of a fault that a test has defined.
    pub keys: Option<Arc<FaultEntry>>,
    /// The duration, once the end of the fault has been decided.
    pub lasts: Option<Duration>,
    /// Whether this is a restart or the second step of an action, rather than another fault.
    pub is_follow_up: bool,
}

#[derive(Clone, Debug)]
pub(in crate::trial) struct AddedSend {
    pub producer: ProcessId,
    pub at: Instant,
    pub key: String,
    pub value: String,
    pub partition: Option<PartitionIndex>,
}

impl Schedule {
    /// Returns the number of faults, without their follow-ups.
    pub fn fault_count(&self) -> usize {
        self.faults.iter().filter(|fault| !fault.is_follow_up).count()
    }

    /// Returns the scenario that replays the run, or `None` if the scenario format cannot express
    /// it.
    pub fn add_to(&self, base: &Scenario) -> Option<Scenario> {
        let mut keys = keys_for_seed(base, self.seed)?;
        keys.expect = Some(expectation(base));
        keys.chaos.take_if(|_| base.chaos.is_none());
        let names: SortedMap<ProcessId, String> = base.processes().into_iter().collect();
        let mut end = self.end.since(Instant::ZERO);
        for fault in &self.faults {
            let generated =
                || fault.spec.to_entry(&|process| names.get(&process).cloned().unwrap_or_default());
            let mut table = fault.keys.as_deref().cloned().or_else(generated)?;
            if fault.lasts.is_some() {
                table.set_duration(fault.lasts);
            } else if table.lacks_duration() {
                table.heal = Some(Word(Never::Never));
            }
            let start = fault.spec.when.time().unwrap_or_default().since(Instant::ZERO);
            end = end.max(start.plus(fault.lasts.unwrap_or(Duration(1))));
            keys.faults.push(table);
        }
        for producer in &mut keys.producers {
            if let Some(load) = &mut producer.load {
                load.until.get_or_insert(Time(base.duration.min(end)));
            }
            let sends =
                self.sends.iter().filter(|send| names.get(&send.producer) == Some(&producer.id));
            producer.send.extend(sends.map(AddedSend::to_entry));
        }
        keys.duration = Time(end);
        // Truncating also removes whatever the scenario schedules after the end of this run.
        replay_of(base, &keys).or_else(|| replay_of(base, &truncate_at(&keys, end)))
    }
}

impl AddedSend {
    fn to_entry(&self) -> SendEntry {
        SendEntry {
            at: self.at.into(),
            key: Some(self.key.clone()),
            value: Some(self.value.clone()),
            partition: self.partition.map(|partition| partition.0),
            ..SendEntry::default()
        }
    }
}

/// Returns the `[expect]` table that applies to a scenario with its current settings.
fn expectation(scenario: &Scenario) -> ExpectTable {
    let table = |expectation| Option::<ExpectTable>::from(expectation).unwrap_or_default();
    scenario.expectation().map(table).unwrap_or_else(|| {
        let ExpectTable { holds, custom, allow, .. } = table(&scenario.expect);
        ExpectTable { holds, custom, allow, ..ExpectTable::default() }
    })
}

/// Notes the failure of a property in a scenario, so that a run without the test does not pass.
pub(in crate::trial) fn with_failed_property(
    scenario: &Scenario,
    failure: &Failure,
    guarantee: Option<&GuaranteeResult>,
) -> Option<Scenario> {
    let mut keys = scenario.value().ok()?;
    match guarantee {
        Some(result) => keys.require = vec![result.requirement.as_str().to_owned()],
        None => keys.expect.get_or_insert_default().custom = vec![failure.check.to_owned()],
    }
    let story = format!("This run violates {}: {}", failure.check, failure.detail);
    let with_story = replay_of(scenario, &ScenarioFile { story: Some(story), ..keys.clone() });
    Some(scenario.copy_edits_to(with_story.or_else(|| replay_of(scenario, &keys))?))
}

/// Describes a run that has stopped at `end`, so a fault that was still active then never ends.
pub(super) fn truncate_at(keys: &ScenarioFile, end: Duration) -> ScenarioFile {
    let end = Time(end);
    let mut shortened = ScenarioFile { duration: end, ..keys.clone() };
    shortened.faults.retain(|fault| fault.at < Some(end));
    for fault in &mut shortened.faults {
        let start = fault.at.unwrap_or_default().0;
        if fault.duration().is_some_and(|lasts| start.plus(lasts) >= end.0) {
            fault.set_duration(None);
            fault.heal = fault.ending().is_required().then_some(Word(Never::Never));
        }
    }
    for producer in shortened.producers.iter_mut().filter(|producer| producer.start >= Some(end)) {
        let ProducerEntry { id, number, count, topic, .. } = producer.clone();
        *producer = ProducerEntry {
            id,
            number,
            count,
            topic,
            disabled: Some(true),
            ..ProducerEntry::default()
        };
    }
    for consumer in shortened.consumers.iter_mut().filter(|consumer| consumer.start >= Some(end)) {
        *consumer =
            ConsumerEntry { start: None, stop: None, disabled: Some(true), ..consumer.clone() };
    }
    remove_calls_from(&mut shortened, end);
    let loads = shortened.producers.iter_mut().flat_map(|producer| &mut producer.load);
    for until in
        loads.map(|load| &mut load.until).chain(shortened.chaos.iter_mut().map(|it| &mut it.until))
    {
        *until = until.map(|until| until.min(end));
    }
    shortened
}
