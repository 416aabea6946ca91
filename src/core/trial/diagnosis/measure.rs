//! The number by which an incident is compared with a rerun.
//!
//! Invariant: a measure depends only on what happened to the incident's subject, never on a cause.

use std::fmt;

use super::period::{MIN_WAIT, Period};
use super::rules::CauseRule;
use super::run::{Run, seconds};
use super::transactions::MIN_OPEN;
use super::{Incident, IncidentKind, symptoms};
use crate::check::Harm;
use crate::client::application::CommitMode;
use crate::ids::ProcessId;
use crate::scenario::Scenario;
use crate::time::Duration;
use crate::trace::Trace;
use crate::trial::claims::{Bound, Checker, Claim};
use crate::trial::verdict::{Standing, Verdict};

/// The harm of an incident without and with a remedy, for the seed and the faults of its run.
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
}

impl Measurement {
    /// Compares an incident of the first run with the harm that its subject has in the second run.
    /// `all` lists the incidents of the first run.
    pub(crate) fn between(
        incident: &Incident,
        all: &[Incident],
        runs @ [(original, _), _]: [(&Scenario, &Trace); 2],
    ) -> Self {
        let measure = Measure::new(incident, all, original);
        let [before, after] = runs.map(|(scenario, trace)| {
            let (verdict, checks, summary) = Verdict::from_trace(scenario, trace);
            let sampled = scenario.for_seed(trace.run().map_or(scenario.seed, |run| run.seed));
            let mut run = Run::new(&sampled, trace, (&verdict, &checks, &summary));
            run.is_measured = true;
            measure.read(&run)
        });
        measure.compare(&before, &after)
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
        let [before, after] = self.values();
        write!(f, "{}: {before} → {after}", self.name)
    }
}

/// What one run shows of an incident's harm.
#[derive(Clone, Debug)]
pub(super) struct Reading {
    pub value: u64,
    /// The claims behind the value, each with whether it holds in that run.
    pub claims: Vec<(Claim, bool)>,
    /// Whether the same subject has the same harm at the same time.
    pub is_reproduced: bool,
    /// Whether the subject has such harm at any time. A wait must be at least half as long.
    pub is_similar: bool,
}

pub(super) struct Measure {
    pub incident: Incident,
    /// The period to which the measure is limited, because the subject has a longer wait elsewhere.
    window: Option<Period>,
    /// Whether the subject also skipped records before it had started, which are not measured.
    omits_start: bool,
    /// The consumers of the subject, whose harm still counts if a remedy changes their group.
    members: Vec<ProcessId>,
}

impl Measure {
    pub fn new(incident: &Incident, all: &[Incident], scenario: &Scenario) -> Self {
        let setups = scenario.consumers.iter().map(|spec| &spec.setup);
        let members = setups
            .filter(|it| it.config.group_id.as_deref() == Some(&incident.subject))
            .map(|it| it.process)
            .collect();
        let is_start = |it: &Incident| {
            it.kind == IncidentKind::Skipped && it.is_minor && it.subject == incident.subject
        };
        let omits_start = !incident.is_minor && all.iter().any(is_start);
        let mut measure = Self { incident: incident.clone(), window: None, omits_start, members };
        if measure.is_time() && all.iter().any(|it| measure.counts(it) && it.size > incident.size) {
            measure.window = Some(incident.period);
        }
        measure
    }

    fn is_time(&self) -> bool {
        self.incident.kind.is_measured_in_time() && self.incident.occurrences.is_none()
    }

    fn counts(&self, other: &Incident) -> bool {
        let own = &self.incident;
        let is_any_subject =
            matches!(own.kind, IncidentKind::NoLeader | IncidentKind::HangingTransaction);
        other.kind == own.kind
            && other.occurrences.is_some() == own.occurrences.is_some()
            && (is_any_subject || other.subject == own.subject)
            // The records before a new group's start are counted separately.
            && (own.kind != IncidentKind::Skipped || own.is_minor || !other.is_minor)
            && self.window.is_none_or(|it| it.intersection(other.period).is_some())
    }

    /// Reads the measure from a run whose `is_measured` is set.
    pub fn read(&self, run: &Run<'_>) -> Reading {
        let own = &self.incident;
        let is_failure = own.standing < Standing::Expected;
        if let (IncidentKind::Violation, Some(check)) = (own.kind, own.check) {
            let found = Vec::from_iter(run.findings.iter().filter(|it| {
                it.checks.contains(&check) && (it.violation.is_some() || own.is_property())
            }));
            // A run that did not test the guarantee shows neither the harm nor its removal.
            let is_reproduced = found.iter().any(|it| {
                it.harm != Harm::Unmet && (!is_failure || it.standing < Standing::Expected)
            });
            return Reading {
                value: u64::from(!found.is_empty()),
                claims: Vec::new(),
                is_reproduced,
                is_similar: is_reproduced,
            };
        }
        let mut found = symptoms::incidents(run, Some(own.kind));
        let groups = Vec::from_iter(
            self.members
                .iter()
                .filter_map(|it| run.consumer(*it)?.setup.config.group_id.as_deref()),
        );
        for moved in found.iter_mut().filter(|it| groups.contains(&&it.subject)) {
            moved.subject.clone_from(&own.subject);
        }
        found.retain(|it| self.counts(it));
        let is_harmless = own.kind == IncidentKind::Reprocessed
            && !own.has_rule(CauseRule::TransactionTimeout)
            && is_transactional(run, &own.subject);
        if is_harmless {
            found.clear();
        }
        let sizes = found.iter().map(|it| it.occurrences.unwrap_or(it.size));
        let value = if self.is_time() { sizes.max().unwrap_or(0) } else { sizes.sum() };
        let parts = found.iter().filter_map(|it| self.figure(it)).collect();
        let mut claims = vec![Claim::Measure { value, is_time: self.is_time(), parts }];
        // The checker also looks for the harm that the rerun is said not to have.
        let counted = own.counted.clone().filter(|it| it.is_exact() && !is_harmless);
        claims.extend(counted.map(|it| it.in_total(Bound::AtMost(value))));
        let no_waits = Default::default();
        let checker = Checker::new(run.scenario, run.events, &no_waits);
        Reading {
            value,
            claims: claims.into_iter().map(|it| (it.clone(), checker.holds(&it))).collect(),
            is_similar: value > if self.is_time() { own.size / 2 } else { 0 },
            is_reproduced: found.iter().any(|other| self.is_repeated_by(other)),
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

    /// Removing a fault shifts the timing of a run, so the times need not be exactly the same.
    fn is_repeated_by(&self, other: &Incident) -> bool {
        let own = &self.incident;
        if !self.is_time() {
            let window = own.period.widened(Duration(MIN_WAIT.0.max(own.at.0 / 20)));
            return other.period.widened(Duration(1)).intersection(window).is_some();
        }
        let common = own.period.intersection(other.period).map_or(0, |it| it.length().0);
        let is_same_partition = own.subjects.first().is_none_or(|it| other.subjects.contains(it));
        let is_late = other.at.since(own.at).0 > MIN_WAIT.0.max(own.size / 10);
        is_same_partition && !is_late && common * 3 >= own.size * 2
    }

    pub fn compare(&self, before: &Reading, after: &Reading) -> Measurement {
        use IncidentKind as Kind;
        let Incident { kind, subject, .. } = &self.incident;
        let name = match kind {
            Kind::Lost => format!("Lost records of {subject}"),
            Kind::DeletedEarly => format!("Records of {subject} deleted early"),
            Kind::Skipped if self.omits_start => {
                format!("Records that {subject} skipped after its start")
            }
            Kind::Skipped => format!("Records that {subject} skipped"),
            Kind::Duplicated => format!("Duplicate records of {subject}"),
            Kind::Reordered => format!("Reordered records of {subject}"),
            Kind::Reprocessed => format!("Records that {subject} repeated"),
            Kind::Violation => format!("Runs that violate {subject}"),
            Kind::FailedSends => format!("Failed sends and calls of {subject}"),
            Kind::StalledWrites | Kind::StalledReads => format!("Longest wait of {subject}"),
            Kind::HangingTransaction => "Longest open transaction".to_owned(),
            Kind::Rebalances if self.is_time() => format!("Longest rebalance of {subject}"),
            Kind::Rebalances => format!("Rebalances of {subject} in close succession"),
            Kind::Lag => format!("Longest lag of {subject}"),
            Kind::NoLeader => "Longest time without a leader".to_owned(),
            Kind::NoController => "Longest unplanned time without a controller".to_owned(),
            Kind::UnderReplicated => format!("Time that {subject} was overdue in an ISR"),
            Kind::Skew => format!("Records of {subject} in an overloaded partition"),
            Kind::AbortedReads => format!("Aborted records that {subject} received"),
            _ => format!("Such incidents of {subject}"),
        };
        let window = self.window.map(|it| format!(" between {} and {}", it.from, it.to));
        Measurement {
            name: name + &window.unwrap_or_default(),
            is_time: self.is_time(),
            before: before.value,
            after: after.value,
            shortest: if *kind == Kind::HangingTransaction { MIN_OPEN } else { MIN_WAIT },
        }
    }
}

/// A group that commits in transactions has no effect twice, however often it receives a record.
fn is_transactional(run: &Run<'_>, group: &str) -> bool {
    let mut setups = run.scenario.consumers.iter().map(|spec| &spec.setup);
    setups.any(|it| {
        it.config.group_id.as_deref().is_some_and(|id| id == group)
            && it.application.commit == CommitMode::Transaction
    })
}
