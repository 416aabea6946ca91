//! Runs one museum exhibit (a reproduced Kafka failure) and compares each run with the expectations
//! in the scenario file.

use std::ops::{ControlFlow, Range};

use serde_json::{Value, json};
use tribunal_core::Finding;
use tribunal_core::check::Harm;
use tribunal_core::check::{CheckResult, Status};
use tribunal_core::choice::Randomness;
use tribunal_core::event::counted;
use tribunal_core::internal::fingerprint;
use tribunal_core::scenario::{CountSpec, Expectation, Scenario};
use tribunal_core::trace::internal::{RunReference, Verb};
use tribunal_core::trial::explore::{Plan, explore};
use tribunal_core::trial::{Outcome, Trial};

use crate::problem::Problem;

pub struct Exhibit {
    /// The name of the exhibit's scenario file.
    pub name: &'static str,
    /// The original scenario, without the settings of any `[[rules]]` alternative.
    pub scenario: Scenario,
    /// The original run, followed by one run for each alternative in `[[rules]]`.
    pub shown: Vec<ExhibitRun>,
}

pub struct ExhibitRun {
    /// The name of the alternative, or `None` for the original run.
    pub rule: Option<String>,
    /// The scenario with the alternative's settings applied.
    pub scenario: Scenario,
    /// The outcome of the run, including its trace.
    pub outcome: Outcome,
    /// The results across many seeds, if `--seeds` was given.
    pub many: Option<SeedResults>,
}

/// The results of one scenario across many seeds.
pub struct SeedResults {
    /// The number of seeds with which a fault did not fire or a required check was not exercised.
    /// Such a seed neither passes nor contradicts the exhibit.
    untested: u64,
    pub seeds: u64,
    /// The number of seeds that met the expectations.
    pub met: u64,
    /// The lowest seed that did not meet the expectations, and the reason.
    pub first_unmet: Option<(u64, String)>,
}

impl Exhibit {
    /// Runs the original scenario and each of its alternatives. If `seeds` is given, each run is
    /// also repeated with those seeds.
    pub fn run(
        name: &'static str,
        text: &'static str,
        seeds: Option<&Range<u64>>,
    ) -> Result<Self, Problem> {
        let scenario = Scenario::read(text, &format!("{name}.toml"))?;
        let mut runs = vec![ExhibitRun::run(None, scenario.clone(), seeds)?];
        for alternative in &scenario.rules {
            runs.push(ExhibitRun::run(
                Some(alternative.name.clone()),
                scenario.with_settings(&alternative.set)?,
                seeds,
            )?);
        }
        Ok(Self { name, scenario, shown: runs })
    }

    /// Returns whether every run met its expectations.
    pub fn meets_expectations(&self) -> bool {
        self.shown.iter().all(|run| run.differences().is_empty())
    }

    /// Returns the first sentence of the exhibit's description.
    pub fn headline(&self) -> &str {
        let description = self.scenario.story.trim();
        description.split_once(". ").map_or(description, |(first, _)| first).trim_end_matches('.')
    }
}

impl ExhibitRun {
    fn run(
        alternative: Option<String>,
        scenario: Scenario,
        seeds: Option<&Range<u64>>,
    ) -> Result<Self, Problem> {
        let outcome = Trial::new(&scenario).run(scenario.seed);
        let seed_results = seeds.map(|seeds| SeedResults::run(&scenario, seeds)).transpose()?;
        Ok(Self { rule: alternative, scenario, outcome, many: seed_results })
    }

    /// Returns the violated checks that affect the verdict.
    pub fn violated(&self) -> Vec<&CheckResult> {
        self.outcome.checks.iter().filter(|check| is_violated(check) && check.decides).collect()
    }

    /// Returns the result in one line, starting with the violation that the scenario expects.
    pub fn result(&self) -> String {
        let violated = self.violated();
        let expected = self
            .expectation()
            .map(|expectation| expectation.violated.as_slice())
            .unwrap_or_default();
        let counts = self.format_counts();
        let mut text =
            match violated.iter().find(|check| expected.iter().any(|name| name == check.name)) {
                Some(check) => {
                    let others = violated.len() - 1;
                    let more =
                        if others == 0 { String::new() } else { format!(" and {others} more") };
                    format!("violated: {}{}{more}", check.name, self.violation_location(check))
                }
                None if !counts.is_empty() => counts,
                None => self.alternative_result(&violated),
            };
        if let Some(seed_results) = self.seed_summary() {
            text += &format!(" · {seed_results}");
        }
        text
    }

    /// Describes how many seeds met the expectations. Returns `None` unless `--seeds` was given.
    pub fn seed_summary(&self) -> Option<String> {
        let description = if self.rule.is_some() { "passed" } else { "reproduced" };
        self.many.as_ref().map(|seed_results| {
            let untested = if seed_results.untested > 0 {
                format!(" ({} did not reach the situation)", seed_results.untested)
            } else {
                String::new()
            };
            format!(
                "{description} with {} of {}{untested}",
                seed_results.met,
                counted(seed_results.seeds, "seed")
            )
        })
    }

    /// Formats the counters that have an expected value in the scenario.
    pub fn format_counts(&self) -> String {
        let expected =
            self.expectation().map(|expectation| expectation.counts.as_slice()).unwrap_or_default();
        let count = |spec: &CountSpec| {
            format!("{} {}", spec.count, self.outcome.counts.by_name(&spec.count).unwrap_or(0))
        };
        expected.iter().map(count).collect::<Vec<_>>().join(", ")
    }

    /// Describes the result of running with an alternative's settings. These settings may prevent
    /// only some violations, so other checks can still fail.
    fn alternative_result(&self, violated: &[&CheckResult]) -> String {
        if violated.is_empty() {
            return "passed".to_owned();
        }
        let names: Vec<_> = violated.iter().map(|check| check.name).collect();
        let passing_checks =
            self.expectation().map(|expectation| expectation.holds.join(", ")).unwrap_or_default();
        if passing_checks.is_empty() {
            format!("violated: {}", names.join(", "))
        } else {
            format!("passed: {passing_checks}; violated: {}", names.join(", "))
        }
    }

    /// Describes where a check was first violated, for example ` at step 1432 (4.213s)`.
    pub fn violation_location(&self, check: &CheckResult) -> String {
        let Some(step) = check.step else { return String::new() };
        let at =
            self.outcome.trace.as_ref().and_then(|trace| trace.event(step)).map(|event| event.at);
        at.map_or_else(String::new, |at| format!(" at step {} ({at})", step.0))
    }

    /// Returns the ways in which the run differs from the scenario's expectations. With `--seeds`,
    /// an alternative must pass with every seed. The original failure does not have to occur with
    /// every seed, because random latencies may prevent it.
    pub fn differences(&self) -> Vec<String> {
        let mut mismatches = differences(&self.outcome);
        let missed = self
            .outcome
            .summary
            .faults
            .iter()
            .filter(|fault| !fault.is_random && fault.effect.was_missed);
        mismatches.extend(
            missed.map(|fault| {
                format!("the target of this fault matched no process: {}", fault.text)
            }),
        );
        if let Some(SeedResults { first_unmet: Some((seed, description)), .. }) =
            self.many.as_ref().filter(|_| self.rule.is_some())
        {
            mismatches.push(format!(
                "{description}; first failing run: {}",
                self.reference(*seed).command(Verb::Run)
            ));
        }
        mismatches
    }

    fn reference(&self, seed: u64) -> RunReference {
        let run = RunReference::new(&self.scenario.name)
            .with_seed(seed)
            .with_settings(&self.scenario.settings)
            .with_randomness(Randomness::Seeded);
        let Ok(scenario) = self.scenario.with_randomness(Randomness::Seeded) else { return run };
        let (outcome, digest) = Trial::new(&scenario).keep_trace(false).run_with_digest(seed);
        let failed = outcome
            .verdict
            .failures()
            .into_iter()
            .find(|failure| !failure.depends_on_seed)
            .map(|failure| failure.check);
        run.with_fingerprint(fingerprint(&scenario, seed, digest).with_check(failed))
    }

    fn expectation(&self) -> Option<&Expectation> {
        self.scenario.expectation()
    }

    pub fn as_json(&self) -> Value {
        let violated: Vec<_> = self
            .violated()
            .iter()
            .map(|check| {
                json!({
                    "check": check.name,
                    "step": check.step.map(|step| step.0),
                    "detail": check.detail
                })
            })
            .collect();
        let seed_results = self.many.as_ref().map(|seed_results| {
            let first = seed_results.first_unmet.as_ref().map(|(seed, _)| seed);
            json!({
                "seeds": seed_results.seeds,
                "met": seed_results.met,
                "untested": seed_results.untested,
                "first_unmet": first
            })
        });
        json!({
            "rule": self.rule,
            "settings": self.scenario.settings.iter()
                .map(|(key, value)| format!("{key}={value}"))
                .collect::<Vec<_>>(),
            "seed": self.outcome.seed,
            "hash": format!("{:016x}", self.outcome.hash),
            "met": self.outcome.met,
            "violated": violated,
            "differs": self.differences(),
            "many": seed_results,
        })
    }
}

impl SeedResults {
    /// Runs a scenario with many seeds on all cores.
    fn run(scenario: &Scenario, seeds: &Range<u64>) -> Result<Self, Problem> {
        let scenario = scenario.with_randomness(Randomness::Seeded)?;
        let run_seed = |seed| {
            let outcome = Trial::new(&scenario).keep_trace(false).run(seed);
            // A trigger can depend on a random choice, such as which controller is elected first.
            let failures = &outcome.verdict.failures();
            let is_untested = failures.iter().any(|failure| {
                failure.allowance() == Some(Harm::Unused) || failure.harm == Harm::NothingTested
            }) && !failures.iter().any(|failure| failure.is_violated_check());
            (is_untested, (outcome.met != Some(true)).then(|| differences(&outcome).join("; ")))
        };
        let mut seed_results = Self { seeds: 0, met: 0, untested: 0, first_unmet: None };
        explore(&Plan::from_seeds(seeds.clone()), run_seed, |seed, (is_untested, mismatch)| {
            seed_results.seeds += 1;
            match mismatch {
                _ if is_untested => seed_results.untested += 1,
                None => seed_results.met += 1,
                Some(description)
                    if seed_results.first_unmet.as_ref().is_none_or(|(first, _)| seed < *first) =>
                {
                    seed_results.first_unmet = Some((seed, description));
                }
                Some(_) => {}
            }
            ControlFlow::Continue(())
        });
        Ok(seed_results)
    }
}

fn differences(outcome: &Outcome) -> Vec<String> {
    let describe = |failure: &Finding| match failure.is_violated_check() {
        true => format!("{} was expected to pass: {}", failure.check, failure.detail),
        false => failure.summary.clone(),
    };
    outcome.verdict.failures().into_iter().map(describe).collect()
}

fn is_violated(check: &CheckResult) -> bool {
    check.status == Status::Violated
}
