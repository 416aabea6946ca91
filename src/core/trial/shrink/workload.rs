//! Shrinks the faults and the workload of a counterexample.
//!
//! Invariant: no setting changes and every fault still ends. Otherwise, the result could refute the
//! property for a different configuration or under a different fault model.

use std::ops::ControlFlow;

use super::Size;
use super::edits::{time_of, with_earlier_times, with_simpler_values, without_chunks};
use super::runner::Runner;
use super::search::{Attempt, Measurement, Search};
use crate::scenario::fault_kinds::Ending;
use crate::scenario::internal::{self, as_integer, resolve, same_values};
use crate::scenario::{Document, Literal, Scenario};
use crate::time::Duration;

/// The total number of events that shrinking may simulate.
const EVENTS_MAX: u64 = 1_500_000;

/// Returns the smallest scenario that was found to fail. `test` returns whether a scenario fails,
/// and the events that it simulated.
pub(in crate::trial) fn shrink_workload(
    scenario: &Scenario,
    test: &(dyn Fn(&Scenario) -> (bool, u64) + Sync),
) -> Option<Scenario> {
    // This search tries no other seeds.
    let evaluate = |Attempt { scenario: candidate, .. }: Attempt<'_>| {
        let (has_failed, events) =
            test(&Scenario { functions: scenario.functions, ..candidate.clone() });
        (has_failed.then(Measurement::default), events)
    };
    let keys = internal::keys(scenario)?;
    let start = evaluate(Attempt::new(&resolve(&keys, scenario, &[]).ok()?)).0?;
    let mut progress = |_: &Size| ControlFlow::Continue(());
    let runner = Runner::with_all_cores(EVENTS_MAX);
    let mut search = Search::new(scenario, (keys, start), &evaluate, runner, &mut progress);
    loop {
        let previous = search.best.clone();
        for list in ["faults", "consumers", "producers", "topics"] {
            search.sweep_halves(list, &without_chunks);
        }
        search.sweep(&|keys| with_changed_table(keys, "faults", &with_earlier_end));
        search.sweep(&|keys| with_changed_table(keys, "producers", &with_fewer_records));
        search.sweep(&with_earlier_times);
        search.sweep(&|keys| with_changed_table(keys, "faults", &with_round_times));
        if same_values(&search.best, &previous) {
            return Some(Scenario { functions: scenario.functions, ..search.best_scenario()? });
        }
    }
}

/// Returns candidate scenarios in which one table of `list` is replaced with one of its simpler
/// versions.
fn with_changed_table(
    keys: &Document,
    list: &str,
    simplify: &dyn Fn(&Document) -> Vec<Document>,
) -> Vec<Document> {
    let mut candidates = Vec::new();
    for (index, table) in keys.tables(list).enumerate() {
        for simpler in simplify(&table) {
            let mut candidate = keys.clone();
            candidate.edit_table_at(list, index, |table| *table = simpler);
            candidates.push(candidate);
        }
    }
    candidates
}

/// The size of a clock jump stays, because a rounded size could exceed the model's limit.
fn with_round_times(fault: &Document) -> Vec<Document> {
    let mut candidates = with_simpler_values(fault);
    candidates.retain(|candidate| candidate.table("clock-jump") == fault.table("clock-jump"));
    candidates
}

/// Shortens a fault, so that the run ends soon after the damage.
fn with_earlier_end(fault: &Document) -> Vec<Document> {
    let mut candidates = Vec::new();
    for key in Ending::KEYS {
        let millis = time_of(fault, key).unwrap_or_default().as_millis();
        for millis in
            [16, 4, 2].map(|part| millis / part / 100 * 100).into_iter().filter(|it| *it > 0)
        {
            candidates.push(fault.clone().with(key, Duration::from_millis(millis)));
        }
    }
    candidates
}

/// Returns versions of a producer with a shorter or slower load, or with fewer entries in `send`.
fn with_fewer_records(producer: &Document) -> Vec<Document> {
    let mut candidates = Vec::new();
    if let Some(load) = producer.table("load") {
        let [from, until] =
            ["from", "until"].map(|key| time_of(&load, key).unwrap_or_default().as_millis());
        let time = |ms: u64| Literal::from(Duration::from_millis(ms));
        let cuts = [2, 4, 8]
            .map(|part| until.saturating_sub(from) / part / 100 * 100)
            .into_iter()
            .filter(|cut| *cut > 0);
        let mut changes: Vec<_> = cuts.clone().map(|cut| ("until", time(until - cut))).collect();
        changes.extend(
            load.get("rate")
                .as_ref()
                .and_then(as_integer)
                .filter(|rate| *rate > 1)
                .map(|rate| ("rate", (rate / 2).into())),
        );
        changes.extend(cuts.map(|cut| ("from", time(from + cut))));
        candidates.extend(
            changes
                .into_iter()
                .map(|(key, value)| producer.clone().with("load", load.clone().with(key, value))),
        );
    }
    let sends = producer.list("send");
    let size = (sends.len() / 8).max(1);
    for chunk in 0..sends.len().div_ceil(size) {
        let rest = sends
            .iter()
            .enumerate()
            .filter(|(index, _)| index / size != chunk)
            .map(|(_, send)| send.clone());
        candidates.push(producer.clone().with("send", rest.collect::<Vec<_>>()));
    }
    candidates
}
