//! The number by which an incident is compared with a rerun.
//!
//! An incident that explains an entry of the run's [`Impact`] is measured by that entry, so a remedy
//! has the numbers that its own report would show. Any other incident is measured by the incidents
//! of its kind.
//!
//! Invariant: a measure depends only on what happened to the incident's subject, never on a cause.

use std::fmt;

use super::period::{MIN_WAIT, Period};
use super::run::{Run, seconds};
use super::transactions::MIN_OPEN;
use super::{Incident, symptoms};
use crate::check::{ClientImpact, Harm, Impact, ImpactEntry};
use crate::ids::ProcessId;
use crate::scenario::Scenario;
use crate::time::Duration;
use crate::trace::Trace;
use crate::trial::claims::{Bound, Checker, Claim};
use crate::trial::verdict::{Standing, Verdict};

/// A harm without and with a remedy, for the seed and the faults of its run.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Measurement {
    /// A phrase such as `Longest wait of p1`.
    pub name: String,
    /// Whether the values are in microseconds. A wait that is too short for an incident counts as 0.
    pub is_time: bool,
    pub before: u64,
    pub after: u64,
    shortest: Duration,
    /// Whether the values only say if a check was violated.
    pub(crate) is_violation: bool,
}

impl Measurement {
    /// Compares an incident of the first run with the harm that its subject has in the second run.
    /// `all` lists the incidents of the first run. A violation is measured by its harm, if it has one.
    pub(crate) fn between(
        incident: &Incident,
        all: &[Incident],
        runs @ [(original, _), _]: [(&Scenario, &Trace); 2],
    ) -> Self {
        let measure = Measure::new(incident, all, original);
        let mut harm = None;
        let [(before, old), (after, new)] = runs.map(|(scenario, trace)| {
            let (verdict, checks, summary) = Verdict::from_trace(scenario, trace);
            let sampled = scenario.for_seed(trace.run().map_or(scenario.seed, |run| run.seed));
            let mut run = Run::new(&sampled, trace, (&verdict, &checks, &summary));
            run.is_measured = true;
            harm.get_or_insert_with(|| measure.harm_of_violation(&run));
            (measure.read(&run), verdict.impact().clone())
        });
        let measurement = measure.compare(&before, &after);
        let entries = old.entries();
        let entry = entries.iter().find(|entry| Some(Some(entry.kind)) == harm);
        let Some(ImpactEntry { client, kind, amount, .. }) = entry else { return measurement };
        let left = measure.read_entry(&new, (client, *kind), &[]);
        // This kind of harm can also have causes that violate nothing.
        if measurement.after < measurement.before && left >= *amount {
            return measurement;
        }
        Self::for_entry(client, *kind, [*amount, left])
    }

    pub(super) fn for_entry(client: &ClientImpact, kind: Harm, values: [u64; 2]) -> Self {
        let [before, after] = values;
        let (name, is_time) = (client.measure(kind), kind.is_time());
        Self { name, is_time, before, after, shortest: MIN_WAIT, is_violation: false }
    }

    pub(crate) fn values(&self) -> [String; 2] {
        [self.before, self.after].map(|value| match value {
            _ if !self.is_time => value.to_string(),
            0 if (1..self.shortest.0).contains(&self.before) => "none".to_owned(),
            0 => format!("under {}", seconds(self.shortest)),
            _ => seconds(Duration(value)),
        })
    }
}

impl fmt::Display for Measurement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.values() {
            [before, after] if before == after => write!(f, "{}: still {after}", self.name),
            [before, after] => write!(f, "{}: {before} → {after}", self.name),
        }
    }
}

/// What one run shows of an incident's harm.
#[derive(Clone, Debug)]
pub(super) struct Reading {
    pub value: u64,
    /// The claims behind the value, each with whether it holds in that run.
    pub claims: Vec<(Claim, bool)>,
    /// The amount of the harm at the time of the incident, and at all other times.
    here: u64,
    elsewhere: u64,
    /// Whether a value is the longest of several times, and not a sum.
    is_time: bool,
}

impl Reading {
    /// Returns whether the run has at least half of the original's harm, at the same time.
    pub fn repeats(&self, original: &Self) -> bool {
        self.here > 0 && self.here * 2 >= original.here
    }

    /// Returns whether the run has such harm at any time. A wait must be at least half as long.
    pub fn resembles(&self, original: &Self) -> bool {
        self.here + self.elsewhere > 0
            && self.value > if self.is_time { original.value / 2 } else { 0 }
    }

    /// Returns whether the original's harm is gone, and has not merely moved to another time.
    pub fn lacks(&self, original: &Self) -> bool {
        // A wait that remains is usually short, and has a different cause.
        let is_gone = if self.is_time { self.here * 4 <= original.here } else { self.here == 0 };
        let is_lower = self.value < original.value || original.elsewhere >= original.here;
        let allowed = original.elsewhere + original.elsewhere / 2;
        is_gone && is_lower && self.elsewhere <= allowed.max(self.here)
    }
}

pub(super) struct Measure {
    pub incident: Incident,
    /// Whether the subject has a longer wait elsewhere, so that only the incident's period counts.
    is_limited: bool,
    /// The consumers of the subject, whose harm still counts if a remedy changes their group.
    members: Vec<ProcessId>,
}

impl Measure {
    pub fn new(incident: &Incident, all: &[Incident], scenario: &Scenario) -> Self {
        let setups = scenario.consumers.iter().map(|spec| &spec.setup);
        let members = setups
            .filter(|setup| setup.config.group_id.as_deref() == Some(&incident.subject))
            .map(|setup| setup.process)
            .collect();
        let mut measure = Self { incident: incident.clone(), is_limited: false, members };
        measure.is_limited = measure.is_time()
            && all.iter().any(|other| measure.counts(other) && other.size > incident.size);
        measure
    }

    fn is_time(&self) -> bool {
        self.incident.kind.is_time() && self.incident.occurrences.is_none()
    }

    /// Returns the client and the kind of the entry that is the measure, if any. A rebalance is only
    /// one of the causes of a group's wait.
    pub fn entry(&self) -> Option<(&ClientImpact, Harm)> {
        let (client, kind) = self.incident.entry.as_ref()?;
        (!self.is_limited && self.incident.kind != Harm::Rebalances).then_some((client, *kind))
    }

    /// Returns the groups to which the subject's consumers belong in a run.
    fn groups<'a>(&self, run: &Run<'a>) -> Vec<&'a String> {
        let specs = self.members.iter().filter_map(|member| run.consumer(*member));
        specs.filter_map(|spec| spec.setup.config.group_id.as_deref()).collect()
    }

    fn counts(&self, other: &Incident) -> bool {
        let own = &self.incident;
        let is_any_subject = matches!(own.kind, Harm::Leaderless | Harm::Open);
        other.kind == own.kind
            && other.impact_kind == own.impact_kind
            && other.occurrences.is_some() == own.occurrences.is_some()
            && (is_any_subject || other.subject == own.subject)
    }

    /// Removing a fault shifts the timing of a run, so the times need not be exactly the same.
    fn is_simultaneous(&self, other: &Incident) -> bool {
        let own = &self.incident;
        let margin = if self.is_time() { 0 } else { MIN_WAIT.0.max(own.at.0 / 20) };
        let window: Period = own.period.widened(Duration(margin));
        other.period.widened(Duration(1)).intersection(window).is_some()
    }

    fn combine(&self, amounts: impl Iterator<Item = u64>) -> u64 {
        if self.is_time() { amounts.max().unwrap_or(0) } else { amounts.sum() }
    }

    /// Reads the measure from a run whose `is_measured` is set.
    pub fn read(&self, run: &Run<'_>) -> Reading {
        let own = &self.incident;
        if let (Harm::Inconsistent, Some(check)) = (own.kind, own.check) {
            return self.read_violation(run, check);
        }
        let groups = self.groups(run);
        let mut found = symptoms::incidents(run, Some(own.kind));
        for moved in found.iter_mut().filter(|other| groups.contains(&&other.subject)) {
            moved.subject.clone_from(&own.subject);
        }
        found.retain(|other| self.counts(other));
        let (here, elsewhere): (Vec<_>, Vec<_>) =
            found.iter().partition(|other| self.is_simultaneous(other));
        let amount = |incidents: &[&Incident]| {
            self.combine(incidents.iter().map(|other| other.occurrences.unwrap_or(other.size)))
        };
        let measured = if self.is_limited { here.clone() } else { found.iter().collect() };
        let mut value = amount(&measured);
        let parts = measured.iter().filter_map(|other| self.figure(other)).collect();
        let mut claims = vec![Claim::Measure { value, is_time: self.is_time(), parts }];
        // The checker also looks for the harm that the rerun is said not to have.
        let counted = own.counted.clone().filter(crate::trial::claims::Counted::is_exact);
        claims.extend(counted.map(|counted| counted.in_total(Bound::AtMost(value))));
        if let Some((client, kind)) = self.entry() {
            value = self.read_entry(run.verdict.impact(), (client, kind), &groups);
        }
        let no_waits = Default::default();
        let checker = Checker::new(run.scenario, run.trace, &no_waits);
        Reading {
            value,
            claims: claims
                .into_iter()
                .map(|claim| (claim.clone(), checker.holds(&claim)))
                .collect(),
            here: amount(&here),
            elsewhere: amount(&elsewhere),
            is_time: self.is_time(),
        }
    }

    fn read_entry(
        &self,
        impact: &Impact,
        (own, kind): (&ClientImpact, Harm),
        groups: &[&String],
    ) -> u64 {
        let is_own = |client: &&ClientImpact| {
            client.role == own.role && (client.name == own.name || groups.contains(&&client.name))
        };
        // A lag that has become a stall is not gone.
        let amount = |client: &ClientImpact| match kind {
            Harm::Lag => client.amount(kind).max(client.amount(Harm::Wait)),
            _ => client.amount(kind),
        };
        self.combine(impact.clients.iter().filter(is_own).map(amount))
    }

    /// Returns the kind of harm that a violation does to clients, if the incident is such a violation.
    fn harm_of_violation(&self, run: &Run<'_>) -> Option<Harm> {
        let check = self.incident.check.filter(|_| self.incident.kind == Harm::Inconsistent)?;
        let finding = run.findings.iter().find(|finding| finding.checks.contains(&check))?;
        finding.harm.client_name().map(|_| finding.harm)
    }

    fn read_violation(&self, run: &Run<'_>, check: &'static str) -> Reading {
        let own = &self.incident;
        let found = Vec::from_iter(run.findings.iter().filter(|finding| {
            finding.checks.contains(&check) && (finding.violation.is_some() || own.is_property())
        }));
        // A run that did not test the guarantee shows neither the harm nor its removal.
        let is_failure = own.standing < Standing::Expected;
        let is_violated = found.iter().any(|finding| {
            !finding.harm.is_unmet() && (!is_failure || finding.standing < Standing::Expected)
        });
        Reading {
            value: u64::from(!found.is_empty()),
            claims: Vec::new(),
            here: u64::from(is_violated),
            elsewhere: 0,
            is_time: false,
        }
    }

    /// Returns the claim that states the size of an incident.
    fn figure(&self, incident: &Incident) -> Option<Claim> {
        let claims = incident.statement.claims();
        let is_size = |claim: &&Claim| match claim {
            Claim::Gap { .. } => self.is_time(),
            Claim::Count { .. } => !self.is_time(),
            _ => false,
        };
        // An incident without a count, such as a loss of metadata, has the size 1.
        claims.iter().find(is_size).or(claims.first()).cloned()
    }

    pub fn compare(&self, before: &Reading, after: &Reading) -> Measurement {
        if let Some((client, kind)) = self.entry() {
            return Measurement::for_entry(client, kind, [before.value, after.value]);
        }
        let Incident { kind, subject, period, .. } = &self.incident;
        let mut name = match kind {
            Harm::Lost => format!("Lost records of {subject}"),
            Harm::DeletedEarly => format!("Records of {subject} deleted early"),
            Harm::Reprocessed => format!("Records that {subject} received again"),
            Harm::Inconsistent => format!("Runs that violate {subject}"),
            Harm::StalledWrites | Harm::StalledReads => format!("Longest wait of {subject}"),
            Harm::Open => "Longest open transaction".to_owned(),
            Harm::Rebalances if self.is_time() => format!("Longest rebalance of {subject}"),
            Harm::Rebalances => format!("Rebalances of {subject} in close succession"),
            Harm::Lag => format!("Longest lag of {subject}"),
            Harm::Leaderless => "Longest time without a leader".to_owned(),
            Harm::NoController => "Longest unplanned time without a controller".to_owned(),
            Harm::UnderReplicated => format!("Time that {subject} was overdue in an ISR"),
            Harm::Skew => format!("Records of {subject} in an overloaded partition"),
            Harm::AbortedReads => format!("Aborted records that {subject} received"),
            _ => format!("Affected records of {subject}"),
        };
        if self.is_limited {
            name += &format!(" between {} and {}", period.from, period.to);
        }
        Measurement {
            name,
            is_time: self.is_time(),
            before: before.value,
            after: after.value,
            shortest: if *kind == Harm::Open { MIN_OPEN } else { MIN_WAIT },
            is_violation: *kind == Harm::Inconsistent,
        }
    }
}
