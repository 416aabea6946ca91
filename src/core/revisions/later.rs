//! Finds the corrections of later revisions that would change a replayed run.

use std::fmt;

use tribunal_model::internal::Rule;

use crate::scenario::Scenario;
use crate::scenario::internal::{revision, rules, with_revision, with_rule};
use crate::sim::host::{self, RunOptions};
use crate::trace::{REVISION, Recorder};

/// The note that a run depends on behavior that has since been corrected.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct LaterCorrections {
    /// The revision whose rules the run follows.
    pub revision: u32,
    /// The later rules that change the run.
    pub rules: Vec<Rule>,
}

impl LaterCorrections {
    /// Compares the result of `run` for a scenario with its results under later rules. Runs nothing
    /// if the scenario already follows the latest rules.
    pub fn find<T: PartialEq>(scenario: &Scenario, run: impl Fn(&Scenario) -> T) -> Option<Self> {
        let revision = revision(scenario)?;
        let latest = with_revision(scenario, REVISION);
        let later: Vec<Rule> = rules(&latest).without(rules(scenario)).iter().collect();
        if later.is_empty() {
            return None;
        }
        let original = run(scenario);
        if run(&latest) == original {
            return None;
        }
        let mut relevant = later.clone();
        relevant.retain(|rule| run(&with_rule(scenario, *rule, true)) != original);
        // If no rule changes the run alone, they do so together.
        Some(Self { revision, rules: if relevant.is_empty() { later } else { relevant } })
    }
}

impl fmt::Display for LaterCorrections {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "This run follows the rules of simulator revision {}, and the latest rules give a \
             different run.",
            self.revision
        )?;
        for rule in &self.rules {
            let revision = rule.info().revision;
            write!(
                f,
                " Before revision {revision}, {} ({}).",
                rule.former_behavior(),
                rule.name()
            )?;
        }
        Ok(())
    }
}

/// Returns a sentence that names the revision of a scenario, if later revisions have other rules for
/// it. Unlike [`later_corrections`], this function runs nothing.
#[must_use]
pub fn earlier_rules(scenario: &Scenario) -> Option<String> {
    let revision = revision(scenario).filter(|revision| *revision != REVISION)?;
    (rules(&with_revision(scenario, REVISION)) != rules(scenario))
        .then(|| format!("This run follows the rules of simulator revision {revision}."))
}

/// Returns the later corrections that change any event of a run. Each later rule costs one run.
#[must_use]
pub fn later_corrections(scenario: &Scenario, seed: u64) -> Option<LaterCorrections> {
    LaterCorrections::find(scenario, |scenario| {
        let mut recorder = Recorder::new(false);
        host::run(scenario, &RunOptions::from_seed(seed), &mut |event, source| {
            recorder.observe(event, source);
        });
        recorder.hash()
    })
}
