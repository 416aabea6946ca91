//! Measures an incident in a rerun, and compares the rest of that rerun with a run without the
//! remedy.

use super::run::Run;
use super::waits::MIN_WAIT;
use super::{Incident, IncidentKind, symptoms};
use crate::check::Harm;
use crate::event::counted;
use crate::ids::ProcessId;
use crate::scenario::Scenario;
use crate::sorted::SortedSet;
use crate::time::Duration;

use crate::trial::Outcome;
use crate::trial::verdict::{Finding, Standing, damage_phrase};

/// Runs a scenario with a seed, and keeps its events and its client summary.
pub(in crate::trial) type Rerun<'a> = dyn Fn(&Scenario, u64) -> Outcome + Sync + 'a;

/// The incident that is being tested, as it was before any experiment.
pub(super) struct Original<'a> {
    pub incident: Incident,
    pub rerun: &'a Rerun<'a>,
}

/// What one run shows about the incident that is being tested.
#[derive(Clone, Debug)]
pub(super) struct Observation {
    pub is_reproduced: bool,
    /// Whether the incident was reproduced at about its original time.
    pub is_simultaneous: bool,
    /// The length of the longest wait with the incident's cause, or the number of such records.
    size: u64,
    /// Like `size`, for similar incidents with another cause.
    other_size: u64,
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
    pub fn new(
        scenario: &Scenario,
        seed: u64,
        Original { incident: original, rerun }: &Original<'_>,
    ) -> Self {
        let mut outcome = rerun(scenario, seed);
        let summary = outcome.account.take().unwrap_or_default();
        let results = (&outcome.verdict, outcome.checks.as_slice(), &summary);
        let run = Run::new(scenario, outcome.all_events(), results);
        let incidents = symptoms::incidents(&run, Some(original.kind));
        let (same, others): (Vec<_>, Vec<_>) = incidents
            .iter()
            .filter(|other| is_similar(original, other))
            .partition(|other| has_same_cause(original, other));
        let is_wait = original.kind.is_measured_in_time();
        let size = |incidents: &[&Incident]| {
            let sizes = incidents.iter().map(|incident| incident.size);
            if is_wait { sizes.max().unwrap_or(0) } else { sizes.sum() }
        };
        let window = original.period.widened(Duration(MIN_WAIT.0.max(original.at.0 / 20)));
        let mut repeated = same.iter().filter(|other| !is_wait || other.size * 2 >= original.size);
        let counts = &outcome.counts;
        let reads = summary.readers.iter().map(|reader| reader.without_reads);
        let waits = reads.chain(summary.producers.iter().map(|producer| producer.longest_send));
        Self {
            is_reproduced: repeated.clone().next().is_some(),
            is_simultaneous: repeated
                .any(|other| other.period.widened(Duration(1)).intersection(window).is_some()),
            size: size(&same),
            other_size: size(&others),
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

    /// Returns what a remedy has left of the incident, or `None` if the remedy does not work.
    pub fn remainder(&self, baseline: &Self, incident: &Incident) -> Option<u64> {
        let may_remain = incident.kind.is_measured_in_time()
            || matches!(incident.kind, IncidentKind::Reprocessed | IncidentKind::FailedSends)
            || (!incident.is_property()
                && incident.mechanism.as_ref().is_some_and(|found| found.rule == "delivery-limit"));
        // A symptom that returns for a new reason is no improvement.
        let has_moved = has_grown(baseline.other_size, self.other_size);
        let size = self.size.max(if has_moved { self.other_size } else { 0 });
        let missing = baseline.records(&|it| it.harm <= Harm::Skipped);
        let mut progress = self.progress.iter().zip(baseline.progress);
        let has_stopped = progress.any(|(now, earlier)| *now == 0 && earlier > missing);
        // A send that is still pending at the end has not been saved.
        let [now, earlier] = [self, baseline].map(|run| run.progress[0]);
        let is_hanging = incident.kind == IncidentKind::FailedSends
            && self.pending_sends > baseline.pending_sends
            && now <= earlier;
        (!has_stopped && !is_hanging && size <= if may_remain { baseline.size / 2 } else { 0 })
            .then_some(size)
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

fn is_similar(original: &Incident, other: &Incident) -> bool {
    let is_same_subject = match original.kind {
        IncidentKind::NoLeader | IncidentKind::HangingTransaction => true,
        // A remedy for this rule renames the group.
        IncidentKind::StalledReads if original.has_rule("unrelated-members") => {
            other.subjects.iter().any(|subject| original.subjects.contains(subject))
        }
        _ => other.subject == original.subject,
    };
    let is_intended = |it: &Incident| it.mechanism.as_ref().is_some_and(|it| it.intent.is_some());
    other.kind == original.kind
        && (is_intended(original) || !is_intended(other))
        && is_same_subject
        && (original.is_minor || !other.is_minor)
}

fn has_same_cause(original: &Incident, other: &Incident) -> bool {
    // A property must hold for a remedy to work, whatever else would violate it.
    if original.is_property() {
        return true;
    }
    let has_rule = match (&original.mechanism, &other.mechanism) {
        (Some(expected), Some(found)) => {
            found.has_rule(expected.rule) || expected.has_rule(found.rule)
        }
        (expected, _) => expected.is_none() || original.kind == IncidentKind::Violation,
    };
    // Allowed damage of the same kind does not reproduce a failure.
    let is_failure = |incident: &Incident| incident.standing < Standing::Expected;
    has_rule && (is_failure(other) || !is_failure(original))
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
    if !incident.kind.is_measured_in_time() {
        return None;
    }
    let sends = growth(&|run| run.failed_sends);
    let wait = growth(&|run| run.longest_wait).filter(|wait| *wait >= incident.size);
    let wait = wait.map(|wait| format!("a wait of {}", super::run::seconds(Duration(wait))));
    Some(format!("a rerun then has {}", sends.map(|count| counted(count, "failed send")).or(wait)?))
}
