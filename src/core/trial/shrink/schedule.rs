//! Writes the faults and sends that were added to a running simulation into its scenario.
//!
//! Invariant: the new scenario produces the same events as the simulation, apart from the
//! scenario's text in the first event.

use std::sync::Arc;

use super::edits::truncate_at;
use super::start::keys_for_seed;
use crate::ids::{PartitionIndex, ProcessId};
use crate::scenario::fault_kinds::{duration_key, missing_duration_key};
use crate::scenario::internal::{self, resolve};
use crate::scenario::{Document, Scenario};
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
    pub keys: Option<Arc<Document>>,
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
        let mut keys = keys_for_seed(base, self.seed, &["services"])?;
        keys.set("expect", expectation(base, &internal::keys(base)?));
        if base.chaos.is_none() {
            keys.remove("chaos");
        }
        let names: SortedMap<ProcessId, String> = base.processes().into_iter().collect();
        let mut end = self.end.since(Instant::ZERO);
        for fault in &self.faults {
            let generated =
                || fault.spec.to_keys(&|process| names.get(&process).cloned().unwrap_or_default());
            let mut table = fault.keys.as_deref().cloned().or_else(generated)?;
            if let Some((key, lasts)) = duration_key(&table).zip(fault.lasts) {
                table.set(key, lasts);
            } else if missing_duration_key(&table).is_some() {
                table.set("heal", "never");
            }
            let start = fault.spec.when.time().unwrap_or_default().since(Instant::ZERO);
            end = end.max(start.plus(fault.lasts.unwrap_or(Duration(1))));
            keys.append("faults", [table]);
        }
        keys.edit_tables("producers", |producer| {
            producer.edit_existing_table("load", |load| {
                load.set_default("until", base.duration.min(end));
            });
            let id = producer.string("id").map(str::to_owned);
            let sends = self.sends.iter().filter(|send| names.get(&send.producer) == id.as_ref());
            producer.append("send", sends.map(AddedSend::to_document));
        });
        keys.set("duration", end);
        // Truncating also removes whatever the scenario schedules after the end of this run.
        replay_of(base, &keys).or_else(|| replay_of(base, &truncate_at(&keys, end)))
    }
}

impl AddedSend {
    fn to_document(&self) -> Document {
        Document::from_entry("at", self.at.since(Instant::ZERO))
            .with("key", &self.key)
            .with("value", &self.value)
            .with_some("partition", self.partition.map(|partition| partition.0))
    }
}

/// Resolves keys with the custom functions of `base` and with the order of its topic settings.
fn replay_of(base: &Scenario, keys: &Document) -> Option<Scenario> {
    Some(Scenario { functions: base.functions, ..resolve(keys, base, &base.topics).ok()? })
}

/// Returns the `[expect]` table that applies to a scenario with its current settings.
fn expectation(scenario: &Scenario, keys: &Document) -> Document {
    let rule = scenario.rule().and_then(|rule| keys.find_table("rules", "name", &rule.name));
    let mut table = rule.or_else(|| keys.table("expect")).unwrap_or_default();
    let is_expected = scenario.expectation().is_some();
    table.retain(|key| {
        if is_expected {
            !["name", "set"].contains(&key)
        } else {
            ["holds", "custom", "allow"].contains(&key)
        }
    });
    table
}

/// Notes the failure of a property in a scenario, so that a run without the test does not pass.
pub(in crate::trial) fn with_failed_property(
    scenario: &Scenario,
    failure: &Failure,
    guarantee: Option<&GuaranteeResult>,
) -> Option<Scenario> {
    let mut keys = internal::keys(scenario)?;

    match guarantee {
        Some(result) => keys.set("require", vec![result.requirement.as_str()]),
        None => keys.edit_table("expect", |expect| expect.set("custom", vec![failure.check])),
    }
    let story = format!("This run violates {}: {}", failure.check, failure.detail);
    let with_story = replay_of(scenario, &keys.clone().with("story", story));
    Some(scenario.copy_edits_to(with_story.or_else(|| replay_of(scenario, &keys))?))
}

/// Returns the scenario without anything that follows `end`.
pub(in crate::trial) fn ending_at(scenario: &Scenario, end: Duration) -> Option<Scenario> {
    replay_of(scenario, &truncate_at(&internal::keys(scenario)?, end))
}

pub(in crate::trial) fn with_first_faults(scenario: &Scenario, count: usize) -> Option<Scenario> {
    let mut keys = internal::keys(scenario)?;
    keys.set_list("faults", keys.tables("faults").take(count).collect());
    replay_of(scenario, &keys)
}
