//! Converts random faults and generated records into scenario tables, so that shrinking can remove
//! or move each of them and users can read it.
//!
//! Invariant: the scripted faults produce the same events as the random faults, apart from the
//! events that announce the faults.

use super::edits::truncate_at;
use crate::choice::Pin;
use crate::event::{ClientFact, Event, Fact};
use crate::ids::ProcessId;
use crate::scenario::{Document, FaultSpec, Scenario};
use crate::sim::host::{RunOptions, Session};
use crate::sorted::SortedMap;
use crate::time::{Duration, Instant};
use tribunal_scenario::internal::Fault;

/// The most records that become entries of `send`.
const SENDS_MAX: usize = 64;
/// The size of the largest value that becomes part of a scenario's text.
const VALUE_BYTES_MAX: usize = 64;

/// The random faults, choices and records of a run.
pub(super) struct RandomEvents {
    pub(super) faults: Vec<FaultSpec>,
    pub(super) choices: Vec<Pin>,
    sends: Vec<Event>,
}

impl RandomEvents {
    /// Runs a scenario to its end, or else until `end`.
    pub(super) fn collect(scenario: &Scenario, end: Option<Duration>) -> Self {
        let mut session = Session::new(scenario, &RunOptions::from_seed(scenario.seed));
        session.world_mut().record_choices();
        let mut sends = Vec::new();
        let mut observe = |event: &Event, _| {
            if let Fact::Client(ClientFact::SendInvoked { .. }) = event.fact
                && sends.len() <= SENDS_MAX
            {
                sends.push(event.clone());
            }
        };
        session
            .run_to_time(Instant::ZERO.plus(end.unwrap_or(Duration(u64::MAX / 2))), &mut observe);
        let world = session.world();
        Self { faults: world.random_faults(), choices: world.recorded_choices(), sends }
    }
}

/// Replaces each `load` of `keys` with the records that it generates, if they are few. `scenario`
/// has been resolved from those keys.
pub(super) fn with_scripted_sends(keys: &Document, scenario: &Scenario) -> Option<Document> {
    if !keys.tables("producers").any(|producer| producer.has("load")) {
        return None;
    }
    let sends =
        Some(RandomEvents::collect(scenario, None).sends).filter(|it| it.len() <= SENDS_MAX)?;
    let mut keys = keys.clone();
    for (process, name) in scenario.processes() {
        let own = sends.iter().filter(|event| event.process == process);
        let Some(entries) = own.map(send_entry).collect::<Option<Vec<_>>>() else { continue };
        keys.edit_tables("producers", |producer| {
            if producer.string("id") == Some(&name) && producer.has("load") {
                producer.remove("load");
                producer.set_list("send", entries.clone());
            }
        });
    }
    Some(keys)
}

fn send_entry(event: &Event) -> Option<Document> {
    let Fact::Client(ClientFact::SendInvoked { partition, record, .. }) = &event.fact else {
        return None;
    };
    let mut entry = Document::from_entry("at", event.at.since(Instant::ZERO));
    for (name, bytes) in [("key", &record.key), ("value", &record.value)] {
        if let Some(bytes) = bytes {
            let text = std::str::from_utf8(bytes).ok().filter(|it| it.len() <= VALUE_BYTES_MAX)?;
            entry.set(name, text.trim_end_matches('.'));
        }
    }
    Some(entry.with("partition", partition.partition.0))
}

/// Replaces the `[chaos]` table of `keys` with the faults that it generates, and ends the run at
/// `end`, if there is one. `scenario` has been resolved from those keys.
pub(super) fn with_scripted_faults(
    keys: &Document,
    scenario: &Scenario,
    end: Option<Duration>,
) -> Option<Document> {
    let mut keys = keys.clone();
    keys.remove("chaos");
    if scenario.skips_tail(scenario.seed) {
        keys = truncate_at(&keys, scenario.for_seed(scenario.seed).duration);
    }
    let names: SortedMap<ProcessId, String> = scenario.processes().into_iter().collect();
    let name =
        |process: ProcessId| names.get(&process).cloned().unwrap_or_else(|| process.to_string());
    let mut faults = Vec::new();
    for fault in RandomEvents::collect(scenario, end).faults {
        let table = scripted(&fault, &name)?
            .with_some("bounded", scenario.strategy.overlap.is_none().then_some(true));
        faults.push(table);
    }
    keys.append("faults", faults);
    Some(match end {
        Some(end) => truncate_at(&keys, end),
        None => keys,
    })
}

/// Converts a fault to a scenario table. Returns `None` if the scenario format cannot express the
/// fault.
#[doc(hidden)]
pub fn scripted(fault: &FaultSpec, name: &dyn Fn(ProcessId) -> String) -> Option<Document> {
    Fault::from_spec(fault).to_keys(name)
}
