//! Writes the faults and sends that were added to a running simulation into its scenario.
//!
//! Invariant: the new scenario produces the same events as the simulation, apart from the
//! scenario's text in the first event.

use std::sync::Arc;

use toml::{Table, Value};

use super::draft::Draft;
use crate::ids::{PartitionIndex, ProcessId};
use crate::scenario::fault_kinds::{duration_key, missing_duration_key};
use crate::scenario::{Document, Scenario, format_time};
use crate::sorted::SortedMap;
use crate::time::{Duration, Instant};
use crate::trial::batch::Failure;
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
        let mut draft = Draft::for_seed(base, self.seed)?;
        let Draft(original) = Draft::parse(base)?;
        draft.0.extend(
            original.get("services").map(|services| ("services".to_owned(), services.clone())),
        );
        draft.0.insert("expect".to_owned(), expectation(base, &original).into());
        if base.chaos.is_none() {
            draft.0.remove("chaos");
        }
        let names: SortedMap<ProcessId, String> = base.processes().into_iter().collect();
        let mut end = self.end.since(Instant::ZERO);
        for fault in &self.faults {
            let generated =
                || fault.spec.to_keys(&|process| names.get(&process).cloned().unwrap_or_default());
            let mut keys = fault.keys.as_deref().cloned().or_else(generated)?;
            if let Some((key, lasts)) = duration_key(&keys).zip(fault.lasts) {
                keys.set(key, lasts);
            } else if missing_duration_key(&keys).is_some() {
                keys.set("heal", "never");
            }
            let start = fault.spec.when.time().unwrap_or_default().since(Instant::ZERO);
            end = end.max(start.plus(fault.lasts.unwrap_or(Duration(1))));
            draft.list("faults").push(keys.to_table()?.into());
        }
        let producers =
            draft.0.get_mut("producers").and_then(Value::as_array_mut).into_iter().flatten();
        for producer in producers.filter_map(Value::as_table_mut) {
            if let Some(load) = producer.get_mut("load").and_then(Value::as_table_mut) {
                load.entry("until").or_insert(format_time(base.duration.min(end)).into());
            }
            let id = producer.get("id").and_then(Value::as_str).map(str::to_owned);
            for send in self.sends.iter().filter(|send| names.get(&send.producer) == id.as_ref()) {
                let keys = Document::from_entry("at", send.at.since(Instant::ZERO))
                    .with("key", &send.key)
                    .with("value", &send.value);
                let keys = keys.with_some("partition", send.partition.map(|partition| partition.0));
                producer
                    .entry("send")
                    .or_insert(Value::Array(Vec::new()))
                    .as_array_mut()?
                    .push(keys.to_table()?.into());
            }
        }
        // Truncating also removes whatever the scenario schedules after the end of this run.
        draft.0.insert("duration".to_owned(), format_time(end).into());
        let truncated = || super::edits::truncate_at(&draft, end).to_scenario_ordered(&base.topics);
        let scenario = draft.to_scenario_ordered(&base.topics).or_else(truncated)?;
        Some(Scenario { functions: base.functions, ..scenario })
    }
}

/// Returns the `[expect]` table that applies to a scenario with its current settings.
fn expectation(scenario: &Scenario, keys: &Table) -> Table {
    let mut rules = keys.get("rules").and_then(Value::as_array).into_iter().flatten();
    let rule = scenario.rule().and_then(|rule| {
        rules.find(|table| table.get("name").and_then(Value::as_str) == Some(&rule.name))
    });
    let mut table =
        rule.or(keys.get("expect")).and_then(Value::as_table).cloned().unwrap_or_default();
    let is_expected = scenario.expectation().is_some();
    table.retain(|key, _| {
        if is_expected {
            !["name", "set"].contains(&key)
        } else {
            ["holds", "custom", "allow"].contains(&key)
        }
    });
    table
}

/// Notes the failure of a custom check in a scenario, so that a run without that check does not
/// appear to pass.
pub(in crate::trial) fn with_custom_check(
    scenario: &Scenario,
    failure: &Failure,
) -> Option<Scenario> {
    let mut draft = Draft::parse(scenario)?;
    // `Draft::parse` replaces a seed that exceeds the range of TOML's integers.
    if i64::try_from(scenario.seed).is_err() {
        draft.0.insert("seed".to_owned(), format!("{:#x}", scenario.seed).into());
    }
    draft
        .0
        .entry("expect")
        .or_insert(Table::new().into())
        .as_table_mut()?
        .insert("custom".to_owned(), vec![failure.check].into());
    let without_story = draft.to_scenario_ordered(&scenario.topics);
    draft.0.insert(
        "story".to_owned(),
        format!("This run violates {}: {}", failure.check, failure.detail).into(),
    );
    draft
        .to_scenario_ordered(&scenario.topics)
        .or(without_story)
        .map(|marked| scenario.copy_edits_to(marked))
}

/// Returns the scenario without anything that follows `end`.
pub(in crate::trial) fn ending_at(scenario: &Scenario, end: Duration) -> Option<Scenario> {
    let draft = super::edits::truncate_at(&Draft::parse(scenario)?, end);
    Some(Scenario { functions: scenario.functions, ..draft.to_scenario_ordered(&scenario.topics)? })
}

pub(in crate::trial) fn with_first_faults(scenario: &Scenario, count: usize) -> Option<Scenario> {
    let mut draft = Draft::parse(scenario)?;
    draft.list("faults").truncate(count);
    if count == 0 {
        draft.0.remove("faults");
    }
    Some(Scenario { functions: scenario.functions, ..draft.to_scenario_ordered(&scenario.topics)? })
}
