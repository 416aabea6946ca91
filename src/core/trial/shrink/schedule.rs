//! Writes the faults and sends that were added to a running simulation into its scenario.
//!
//! Invariant: the new scenario produces the same events as the simulation, apart from the
//! scenario's text in the first event.

use std::sync::Arc;

use super::edits::timeline::time_of;
use super::start::keys_for_seed;
use crate::ids::{PartitionIndex, ProcessId};
use crate::scenario::fault_kinds::{Ending, FaultKind, duration_key, missing_duration_key};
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

/// Describes a run that has stopped at `end`, so a fault that was still active then never ends.
pub(super) fn truncate_at(keys: &Document, end: Duration) -> Document {
    let mut shortened = keys.clone().with("duration", end);
    for list in ["faults", "admin"] {
        let in_time =
            keys.tables(list).filter(|table| time_of(table, "at").is_none_or(|at| at < end));
        shortened.set_list(list, in_time.collect());
    }
    shortened.edit_tables("faults", |fault| remove_late_ending(fault, end));
    for list in ["producers", "consumers"] {
        shortened.edit_tables(list, |client| end_client_at(client, end));
    }
    let clamp = |table: &mut Document| {
        if time_of(table, "until").is_some_and(|until| until > end) {
            table.set("until", end);
        }
    };
    shortened.edit_existing_table("chaos", clamp);
    shortened.edit_tables("producers", |producer| producer.edit_existing_table("load", clamp));
    shortened
}

fn remove_late_ending(fault: &mut Document, end: Duration) {
    let start = time_of(fault, "at").unwrap_or_default();
    for key in Ending::KEYS {
        if time_of(fault, key).is_some_and(|after| start.plus(after) >= end) {
            fault.remove(key);
            // Except for a crash or a clock jump, a fault that never ends requires `heal =
            // "never"`.
            let ending = FaultKind::from_document(fault).map(|kind| kind.ending);
            if !matches!(ending, Some(Ending::Restart | Ending::Undo)) {
                fault.set("heal", "never");
            }
        }
    }
}

/// Removes the parts of a client's table that would start at or after `end`.
fn end_client_at(client: &mut Document, end: Duration) {
    let is_late = |table: &Document, key| time_of(table, key).is_some_and(|at| at >= end);
    if is_late(client, "start") {
        client.retain(|key| {
            ["id", "number", "count", "topic", "topics", "pattern", "assign", "group"]
                .contains(&key)
        });
        return client.set("disabled", true);
    }
    if is_late(client, "stop") {
        client.remove("stop");
    }
    if client.table("load").is_some_and(|load| is_late(&load, "from")) {
        client.remove("load");
    }
    for list in ["send", "do"] {
        client.retain_tables(list, |entry| !is_late(entry, "at"));
    }
}
