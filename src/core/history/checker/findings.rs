//! Collects the anomalies found so far, and counts the cases in which each kind of anomaly could
//! have occurred.

use super::policy::{ANOMALIES, Policy, Severity, WRITE_CYCLE, WRITE_CYCLE_REALTIME};
use crate::check::Harm;
use crate::history::Key;
use crate::sorted::StableSort;

/// The maximum number of examples kept per anomaly. Further occurrences are only counted.
const EXAMPLES_MAX: usize = 3;

/// An anomaly found in a history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Anomaly {
    /// Jepsen's name for the anomaly, without the leading colon.
    pub name: &'static str,
    /// A one-sentence description of the anomaly.
    pub sentence: &'static str,
    pub standing: Severity,
    /// The damage to records, if only the configuration of the run excuses the anomaly.
    pub damage: Option<Harm>,
    pub count: u64,
    /// Descriptions of the first few occurrences.
    pub examples: Vec<String>,
}

pub(super) struct Findings<'h> {
    policy: Policy<'h>,
    found: Vec<Anomaly>,
    cases: Vec<u64>,
}

impl<'h> Findings<'h> {
    pub(super) fn new(policy: Policy<'h>) -> Self {
        Self { policy, found: Vec::new(), cases: vec![0; ANOMALIES.len()] }
    }

    pub(super) fn severity(&self, anomaly: &str, key: Option<Key>) -> Severity {
        self.policy.severity(anomaly, key)
    }

    /// Increments the number of cases that were checked for the given anomaly.
    pub(super) fn count_case(&mut self, anomaly: &str) {
        let index = ANOMALIES.iter().position(|kind| kind.name == anomaly);
        if let Some(cases) = index.and_then(|index| self.cases.get_mut(index)) {
            *cases += 1;
        }
    }

    /// Records an occurrence of an anomaly. `example` is called only for the first few occurrences.
    pub(super) fn add(
        &mut self,
        anomaly: &'static str,
        key: Option<Key>,
        example: impl FnOnce() -> String,
    ) {
        let severity = self.policy.severity(anomaly, key);
        let existing = self
            .found
            .iter()
            .position(|existing| existing.name == anomaly && existing.standing == severity);
        let index = existing.unwrap_or_else(|| {
            let description =
                ANOMALIES.iter().find(|kind| kind.name == anomaly).map_or("", |kind| kind.sentence);
            self.found.push(Anomaly {
                name: anomaly,
                sentence: description,
                damage: self.policy.damage(anomaly, &severity),
                standing: severity,
                count: 0,
                examples: Vec::new(),
            });
            self.found.len() - 1
        });
        if let Some(found) = self.found.get_mut(index) {
            found.count += 1;
            if found.examples.len() < EXAMPLES_MAX {
                found.examples.push(example());
            }
        }
    }

    /// Returns the anomalies that were found, most severe first. Also returns the names of the
    /// anomalies that could not be tested with this history.
    pub(super) fn finish(mut self) -> (Vec<Anomaly>, Vec<&'static str>) {
        let rank = |name: &str| ANOMALIES.iter().position(|kind| kind.name == name);
        self.found.stable_sort_by(|left, right| {
            (&left.standing, rank(left.name)).cmp(&(&right.standing, rank(right.name)))
        });
        // Write cycles are checked only on request.
        let is_checked = |name: &str| {
            self.policy.uses_write_order || ![WRITE_CYCLE, WRITE_CYCLE_REALTIME].contains(&name)
        };
        let untested = ANOMALIES
            .iter()
            .zip(&self.cases)
            .filter(|(kind, cases)| **cases == 0 && is_checked(kind.name));
        let untested = untested.map(|(kind, _)| kind.name);
        (self.found, untested.collect())
    }
}
