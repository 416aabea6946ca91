//! Measures an incident in a rerun, and compares the whole impact of that rerun with a run without
//! the remedy.

use super::Incident;
use super::measure::{Measure, Measurement, Reading};
use super::period::MIN_WAIT;
use super::rules::CauseRule;
use super::run::{Run, seconds};
use crate::check::{ClientImpact, ClientRole, Harm, Impact, ImpactEntry};
use crate::scenario::Scenario;
use crate::sorted::SortedSet;
use crate::time::Duration;
use crate::trial::Outcome;
use crate::trial::verdict::{RecoveryStatus, Standing, describe_failure};

use tribunal_sim::internal::Forks;

/// The number of entries that the result of a remedy lists, apart from those that it makes worse.
const EFFECTS_MAX: usize = 2;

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
    /// The checks and rules that fail the run. An expected result that a remedy removes does not
    /// count.
    pub failures: SortedSet<&'static str>,
    impact: Impact,
    is_stuck: bool,
    pub events: u64,
}

/// The harm for which a remedy swaps an incident.
pub(super) struct SideEffect {
    /// A clause that describes the harm.
    pub text: String,
    /// Whether the harm is at least as large as the incident.
    pub is_serious: bool,
    /// Whether the harm is one of the [effects](Observation::effects).
    pub is_measured: bool,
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
        let failing = run.findings.iter().filter(|finding| {
            finding.standing < Standing::Expected
                && !finding.is_about_test()
                && !finding.harm.is_unmet()
        });
        Self {
            harm: measure.read(&run),
            failures: failing.flat_map(|finding| finding.checks.clone()).collect(),
            impact: outcome.verdict.impact().clone(),
            is_stuck: outcome.verdict.recovery.status == RecoveryStatus::Stuck,
            events: outcome.summary.events,
        }
    }

    /// Returns whether a remedy has removed at least a quarter of the harm, and the clients still work.
    pub fn is_better_than(&self, baseline: &Self, incident: &Incident) -> bool {
        let has_stopped = baseline.impact.clients.iter().any(|earlier| {
            let lost = earlier.amount(Harm::Lost) + earlier.amount(Harm::Dropped);
            let now = self.counterpart(earlier);
            earlier.completed > lost && now.is_some_and(|now| now.completed == 0)
        });
        // A send that is still pending at the end has not been saved.
        let [pending, earlier] = [self, baseline].map(|run| run.impact.total(Harm::Unread));
        let is_hanging = incident.kind == Harm::FailedSends && pending > earlier;
        let is_newly_stuck = self.is_stuck && !baseline.is_stuck;
        // Fewer or shorter rebalances are no gain if the group waits longer.
        let worsens_own_entry =
            self.worse_than(baseline).iter().any(|entry| incident.explains(entry));
        !(has_stopped || is_hanging || is_newly_stuck || worsens_own_entry)
            && self.harm.value * 4 <= baseline.harm.value * 3
    }

    fn counterpart(&self, client: &ClientImpact) -> Option<&ClientImpact> {
        self.impact.client(&client.name, client.role == ClientRole::Producer)
    }

    /// Returns this run's amount for an entry of another run. A client that a remedy has created,
    /// such as a separate group, is compared with all others.
    fn amount(&self, entry: &ImpactEntry<'_>) -> u64 {
        let amount = |kind| match self.counterpart(entry.client) {
            Some(client) => client.amount(kind),
            None => self.impact.total(kind),
        };
        match entry.kind {
            // A lag is listed only if it exceeds the longest wait.
            Harm::Lag => amount(Harm::Lag).max(amount(Harm::Wait)),
            kind => amount(kind),
        }
    }

    /// Returns the entries that have grown by more than half, starting with the largest. Any change
    /// shifts the timing of a run, so harm that was already there varies by chance.
    fn worse_than(&self, baseline: &Self) -> Vec<ImpactEntry<'_>> {
        let mut entries = self.impact.entries();
        entries.retain(|entry| {
            let least = if entry.kind.is_time() { MIN_WAIT.0 } else { 0 };
            let before = baseline.amount(entry).max(least);
            entry.amount > before + before / 2
        });
        entries
    }

    /// Compares the entries apart from the measure: the largest ones without the remedy, and all
    /// that the remedy makes worse.
    pub fn effects(&self, baseline: &Self, measure: &Measure) -> Vec<Measurement> {
        let worse = self.worse_than(baseline);
        let is_measure =
            |entry: &ImpactEntry<'_>| measure.entry().is_some() && measure.incident.explains(entry);
        let mut largest = baseline.impact.entries();
        largest.retain(|entry| !entry.kind.is_minor());
        largest.truncate(EFFECTS_MAX);
        largest.retain(|entry| !is_measure(entry));
        let compare = |entry: &ImpactEntry<'_>| {
            let values = [baseline.amount(entry), self.amount(entry)];
            Measurement::for_entry(entry.client, entry.kind, values)
        };
        let mut effects = Vec::from_iter(largest.iter().map(compare));
        for effect in worse.iter().map(compare) {
            if effects.iter().all(|known| known.name != effect.name) {
                effects.push(effect);
            }
        }
        effects
    }
}

/// Describes a broken guarantee or a much larger harm, if a remedy causes one. Each pair has a run
/// without and with the remedy, and the first pair is the user's own run.
pub(super) fn side_effect(
    incident: &Incident,
    pairs: &[(Observation, Observation)],
) -> Option<SideEffect> {
    let known = SortedSet::from_iter(pairs.iter().flat_map(|(before, _)| &before.failures));
    let mut failures = pairs.iter().flat_map(|(_, after)| &after.failures);
    if let Some(check) = failures.find(|check| !known.contains(check)) {
        let text = format!("in a rerun, {}", describe_failure(check));
        return Some(SideEffect { text, is_serious: true, is_measured: false });
    }
    let (before, after) = pairs.first()?;
    if let Some(entry) = after.worse_than(before).first() {
        let is_serious = match incident.entry(&before.impact) {
            Some(own) => entry.rank() <= own.rank(),
            // A violation matters more than anything but damaged data.
            None => incident.kind != Harm::Inconsistent || entry.kind <= Harm::Skipped,
        };
        return Some(SideEffect {
            text: format!("in a rerun, {entry}"),
            is_serious,
            is_measured: true,
        });
    }
    // A longer timeout turns the failed sends of an outage into a wait, and leaves the outage.
    let is_timeout = incident.kind == Harm::FailedSends
        && (incident.has_rule(CauseRule::MaxBlock)
            || incident.has_rule(CauseRule::DeliveryTimeout))
        && !incident.has_rule(CauseRule::ProducerQueue);
    let wait = Duration(after.impact.total(Harm::Wait));
    (is_timeout && wait >= MIN_WAIT).then(|| SideEffect {
        text: format!("a client still waits for {}", seconds(wait)),
        is_serious: true,
        is_measured: false,
    })
}
