//! Collects the anomalies found so far, and counts the cases in which each kind of anomaly could have occurred.

use super::policy::{ANOMALIES, Policy, Standing, WRITE_CYCLE, WRITE_CYCLE_REALTIME};
use crate::history::Key;

/// The maximum number of examples kept per anomaly. Further occurrences are only counted.
const EXAMPLES: usize = 3;

/// An anomaly found in a history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Anomaly {
    /// Jepsen's name for the anomaly, without the leading colon.
    pub name: &'static str,
    /// A one-sentence description of the anomaly.
    pub sentence: &'static str,
    pub standing: Standing,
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

    pub(super) fn standing(&self, anomaly: &str, key: Option<Key>) -> Standing {
        self.policy.standing(anomaly, key)
    }

    /// Increments the number of cases that were checked for the given anomaly.
    pub(super) fn count_case(&mut self, anomaly: &str) {
        let index = ANOMALIES.iter().position(|kind| kind.name == anomaly);
        if let Some(cases) = index.and_then(|index| self.cases.get_mut(index)) {
            *cases += 1;
        }
    }

    /// Records an occurrence of an anomaly. `example` is called only for the first few occurrences.
    pub(super) fn add(&mut self, anomaly: &'static str, key: Option<Key>, example: impl FnOnce() -> String) {
        let standing = self.policy.standing(anomaly, key);
        let known = self.found.iter().position(|known| known.name == anomaly && known.standing == standing);
        let index = known.unwrap_or_else(|| {
            let sentence = ANOMALIES.iter().find(|kind| kind.name == anomaly).map_or("", |kind| kind.sentence);
            self.found.push(Anomaly { name: anomaly, sentence, standing, count: 0, examples: Vec::new() });
            self.found.len() - 1
        });
        if let Some(found) = self.found.get_mut(index) {
            found.count += 1;
            if found.examples.len() < EXAMPLES {
                found.examples.push(example());
            }
        }
    }

    /// Returns the anomalies that were found, most severe first. Also returns the names of the anomalies that could not be tested
    /// with this history.
    pub(super) fn finish(mut self) -> (Vec<Anomaly>, Vec<&'static str>) {
        let rank = |name: &str| ANOMALIES.iter().position(|kind| kind.name == name);
        self.found.sort_by(|left, right| (&left.standing, rank(left.name)).cmp(&(&right.standing, rank(right.name))));
        // Write cycles are checked only on request.
        let is_wanted = |name: &str| self.policy.uses_write_order || ![WRITE_CYCLE, WRITE_CYCLE_REALTIME].contains(&name);
        let untested = ANOMALIES.iter().zip(&self.cases).filter(|(kind, cases)| **cases == 0 && is_wanted(kind.name));
        let untested = untested.map(|(kind, _)| kind.name);
        (self.found, untested.collect())
    }
}
