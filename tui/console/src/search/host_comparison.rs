//! Repeats a failing run on madsim's `nodes` host before a search reports it.
//!
//! A search uses the plain loop, which cannot notice that a run depends on anything but its seed.
//! madsim replaces the system's clock and randomness, so such a run has a different hash there.

use serde::Serialize;
use tribunal_core::check::Harm;
use tribunal_core::event::counted;
use tribunal_core::internal::scripted_trial;
use tribunal_core::sim::host::HostKind;
use tribunal_core::sorted::SortedMap;
use tribunal_core::{Finding, Scenario};

#[derive(Debug)]
struct Hashes {
    plain: u64,
    nodes: u64,
}

/// The trace hashes of the repeated runs, by seed.
#[derive(Debug, Default)]
pub(super) struct HostComparison(SortedMap<u64, Hashes>);

#[derive(Serialize)]
pub struct HashesJson {
    seed: u64,
    plain: String,
    nodes: String,
}

impl HostComparison {
    pub fn for_run(scenario: &Scenario, seed: u64) -> Self {
        let mut comparison = Self::default();
        comparison.repeat(scenario, seed);
        comparison
    }

    /// Repeats a run once on each host, because a search computes no hashes. Does nothing in a build
    /// without madsim.
    pub fn repeat(&mut self, scenario: &Scenario, seed: u64) {
        let Ok(nodes) = HostKind::Nodes.available() else { return };
        let hash = |host| scripted_trial(scenario).host(host).keep_trace(false).run(seed).hash;
        self.0
            .entry(seed)
            .or_insert_with(|| Hashes { plain: hash(HostKind::Plain), nodes: hash(nodes) });
    }

    /// Returns a failure for the first run whose hashes differ.
    pub fn failure(&self) -> Option<Finding> {
        let (seed, Hashes { plain, nodes }) = self.0.iter().find(|(_, it)| it.plain != it.nodes)?;
        let summary = format!(
            "seed {seed:#x} has the hash {plain:016x}, but {nodes:016x} on madsim's nodes host, \
             which is a bug in Tribunal"
        );
        Some(Finding::new("replay", Harm::ReplayDiverged, summary))
    }

    /// Returns the result as a sentence, or `None` if no run was repeated.
    pub fn summary(&self) -> Option<String> {
        if let Some(failure) = self.failure() {
            return Some(format!("The failure may not repeat: {}.", failure.summary));
        }
        let runs = counted(self.0.len(), "failing run");
        (!self.0.is_empty())
            .then(|| format!("Repeated {runs} on madsim's nodes host, with identical hashes."))
    }

    /// Like [`HostComparison::summary`], but a short report mentions only a difference.
    pub(super) fn summary_for(&self, is_long: bool) -> Option<String> {
        self.summary().filter(|_| is_long || self.failure().is_some())
    }

    pub fn json(&self) -> Vec<HashesJson> {
        let entries = self.0.iter().map(|(&seed, Hashes { plain, nodes })| HashesJson {
            seed,
            plain: format!("{plain:016x}"),
            nodes: format!("{nodes:016x}"),
        });
        entries.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn different_hashes_fail_the_search() {
        let mut comparison = HostComparison::default();
        assert_eq!(comparison.summary(), None);
        comparison.0.insert(1, Hashes { plain: 5, nodes: 5 });
        assert_eq!(comparison.failure(), None);
        comparison.0.insert(2, Hashes { plain: 5, nodes: 6 });
        assert!(comparison.failure().is_some_and(|failure| failure.harm == Harm::ReplayDiverged));
        assert!(comparison.summary().is_some_and(|it| it.contains("not repeat: seed 0x2 ")));
    }
}
