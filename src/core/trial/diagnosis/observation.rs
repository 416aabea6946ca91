//! Measures an incident in a rerun, and compares the rest of that rerun with a run without the
//! remedy.

use super::period::MIN_WAIT;
use super::run::Run;
use super::{Incident, IncidentKind};
use crate::check::Harm;
use crate::event::counted;
use crate::ids::ProcessId;
use crate::scenario::Scenario;
use crate::sorted::SortedSet;
use crate::time::Duration;

use super::measure::{Measure, Reading};
use super::rules::CauseRule;
use crate::trial::Outcome;
use crate::trial::verdict::{Finding, Standing, damage_phrase};
use tribunal_sim::internal::Forks;

/// Runs a scenario with a seed, and keeps its events and its client summary. The run may start from
/// one of the forks.
pub(in crate::trial) type Rerun<'a> = dyn Fn(&Scenario, u64, Option<&Forks>) -> Outcome + Sync + 'a;

/// The measure of the incident that is being tested, and the way to repeat its run.
pub(super) struct Original<'a> {
    pub measure: Measure,
    pub rerun: &'a Rerun<'a>,
}

/// What one run shows about the incident that is being tested.
#[derive(Clone, Debug)]
pub(super) struct Observation {
    pub harm: Reading,
    findings: Vec<Finding>,
    failed_sends: u64,
    pending_sends: u64,
    /// The longest wait of any client, in microseconds.
    longest_wait: u64,
    /// The numbers of acknowledged and of received records.
    progress: [u64; 2],
    pub events: u64,
}

impl Observation {
    pub fn new(scenario: &Scenario, seed: u64, forks: Option<&Forks>, of: &Original<'_>) -> Self {
        let Original { measure, rerun } = of;
        let mut outcome = rerun(scenario, seed, forks);
        let summary = outcome.account.take().unwrap_or_default();
        let results = (&outcome.verdict, outcome.checks.as_slice(), &summary);
        let trace = outcome.trace.as_ref().expect("a rerun keeps its events");
        let sampled = scenario.for_seed(seed);
        let mut run = Run::new(&sampled, trace, results);
        run.is_measured = true;
        let counts = &outcome.counts;
        let reads = summary.readers.iter().map(|reader| reader.without_reads);
        let waits = reads
            .chain(summary.producers.iter().flat_map(|it| [it.longest_send, it.without_sends]));
        Self {
            harm: measure.read(&run),
            findings: run.findings,
            failed_sends: summary.failed_sends(),
            pending_sends: counts
                .sends
                .saturating_sub(counts.acked + counts.unknown + counts.failed),
            longest_wait: waits.map(|wait| wait.length.0).max().unwrap_or(0),
            progress: [outcome.counts.acked, summary.readers.iter().map(|it| it.received).sum()],
            events: outcome.summary.events,
        }
    }

    /// Returns whether a remedy has removed at least a quarter of the harm, and the clients still work.
    pub fn is_better_than(&self, baseline: &Self, incident: &Incident) -> bool {
        let missing = baseline.records(&|it| it.harm <= Harm::Skipped);
        let mut progress = self.progress.iter().zip(baseline.progress);
        let has_stopped = progress.any(|(now, earlier)| *now == 0 && earlier > missing);
        // A send that is still pending at the end has not been saved.
        let [now, earlier] = [self, baseline].map(|run| run.progress[0]);
        let is_hanging = incident.kind == IncidentKind::FailedSends
            && self.pending_sends > baseline.pending_sends
            && now <= earlier;
        !has_stopped && !is_hanging && self.harm.value * 4 <= baseline.harm.value * 3
    }

    /// Returns the checks and rules that fail the run. An expected result that a remedy removes
    /// does not count.
    pub fn failures(&self) -> SortedSet<&'static str> {
        let failing = self.findings.iter().filter(|it| it.standing < Standing::Expected);
        failing.filter(|it| it.harm != Harm::Unmet).flat_map(|it| it.checks.clone()).collect()
    }

    fn records(&self, is_counted: &dyn Fn(&Finding) -> bool) -> u64 {
        self.findings.iter().filter(|it| is_counted(it)).map(|it| it.records).sum()
    }
}

/// Any change shifts the timing of a run, so damage that was already there varies by chance.
fn has_grown(before: u64, after: u64) -> bool {
    after > before + before / 2
}

/// Describes a broken guarantee, or a harm that is at least as bad as the incident, if a remedy
/// causes one. Each pair has a run without and with the remedy. `bystanders` are the producers
/// whose records the remedy cannot affect.
pub(super) fn side_effect(
    incident: &Incident,
    pairs: &[(Observation, Observation)],
    bystanders: &[ProcessId],
) -> Option<String> {
    let known = SortedSet::from_iter(pairs.iter().flat_map(|(before, _)| before.failures()));
    let mut failures = pairs.iter().flat_map(|(_, after)| after.failures());
    if let Some(check) = failures.find(|check| !known.contains(check)) {
        return Some(format!("a rerun then fails {check}"));
    }
    let growth = |measure: &dyn Fn(&Observation) -> u64| {
        let (before, after): (Vec<u64>, Vec<u64>) =
            pairs.iter().map(|(before, after)| (measure(before), measure(after))).unzip();
        let worst = after.iter().copied().max()?;
        has_grown(before.iter().sum(), after.iter().sum()).then_some(worst)
    };
    let own = match incident.kind {
        IncidentKind::Violation => incident.check.map_or(Harm::Inconsistent, Harm::from_check),
        kind if kind <= IncidentKind::Skipped => Harm::Skipped,
        IncidentKind::Duplicated | IncidentKind::Reordered => Harm::Reordered,
        IncidentKind::Reprocessed => Harm::Reprocessed,
        _ => Harm::Stalled,
    };
    // Allowed damage is less bad than a failure, unless the run had no such damage.
    let is_failure = incident.standing < Standing::Expected;
    let harms = [Harm::Lost, Harm::Dropped, Harm::Skipped, Harm::Duplicated, Harm::Reprocessed];
    for harm in harms.into_iter().filter(|harm| *harm <= own) {
        let is_counted = |it: &Finding| {
            it.harm == harm && it.subject.process.is_none_or(|it| !bystanders.contains(&it))
        };
        let is_new = pairs.iter().all(|(before, _)| before.records(&is_counted) == 0);
        if let Some(records) = growth(&|run| run.records(&is_counted))
            && (is_new || !is_failure)
        {
            return Some(format!("a rerun then has {}", damage_phrase(harm, records)));
        }
    }
    // A longer timeout turns the failed sends of an outage into a wait, and leaves the outage.
    if incident.kind == IncidentKind::FailedSends
        && (incident.has_rule(CauseRule::MaxBlock) || incident.has_rule(CauseRule::DeliveryTimeout))
    {
        let wait =
            pairs.first().map(|(_, after)| after.longest_wait).filter(|it| *it >= MIN_WAIT.0)?;
        return Some(format!(
            "a client still waits for at least {}",
            super::run::seconds(Duration(wait))
        ));
    }
    let sends = growth(&|run| run.failed_sends);
    if !incident.kind.is_measured_in_time() {
        let sends = sends.filter(|_| {
            matches!(incident.kind, IncidentKind::Duplicated | IncidentKind::Reordered)
        })?;
        return Some(format!("a rerun then has {}", counted(sends, "failed send")));
    }
    let wait = growth(&|run| run.longest_wait).filter(|wait| *wait >= incident.size);
    let wait =
        wait.map(|wait| format!("a wait of at least {}", super::run::seconds(Duration(wait))));
    Some(format!("a rerun then has {}", sends.map(|count| counted(count, "failed send")).or(wait)?))
}
