//! Runs one museum exhibit (a reproduced Kafka failure) and compares each run with the expectations in the scenario file.

use std::ops::{ControlFlow, Range};

use serde_json::{Value, json};
use tribunal::check::{CheckResult, Status};
use tribunal::choice::Luck;
use tribunal::event::counted;
use tribunal::scenario::Allowance;
use tribunal::scenario::{CountSpec, Expectation, Scenario};
use tribunal::trial::explore::{Plan, explore};
use tribunal::trial::{Outcome, Trial};
use tribunal::{FailureKind, FailureReason};

use crate::problem::Problem;

pub struct Exhibit {
    /// The name of the exhibit's scenario file.
    pub name: &'static str,
    /// The original scenario, without the settings of any `[[rules]]` alternative.
    pub scenario: Scenario,
    /// The original run, followed by one run for each alternative in `[[rules]]`.
    pub shown: Vec<ShownRule>,
}

pub struct ShownRule {
    /// The name of the alternative, or `None` for the original run.
    pub rule: Option<String>,
    /// The scenario with the alternative's settings applied.
    pub scenario: Scenario,
    /// The outcome of the run, including its trace.
    pub outcome: Outcome,
    /// The results across many seeds, if `--seeds` was given.
    pub many: Option<Many>,
}

/// The results of one scenario across many seeds.
pub struct Many {
    /// The number of seeds with which a fault did not fire or a required check was not exercised. Such a seed neither passes nor
    /// contradicts the exhibit.
    untested: u64,
    pub seeds: u64,
    /// The number of seeds that met the expectations.
    pub met: u64,
    /// The lowest seed that did not meet the expectations, and the reason.
    pub first_unmet: Option<(u64, String)>,
}

impl Exhibit {
    /// Runs the original scenario and each of its alternatives. If `seeds` is given, each run is also repeated with those seeds.
    pub fn run(name: &'static str, text: &'static str, seeds: Option<&Range<u64>>) -> Result<Self, Problem> {
        let scenario = Scenario::read(text, &format!("{name}.toml"))?;
        let mut shown = vec![ShownRule::of(None, scenario.clone(), seeds)?];
        for rule in &scenario.rules {
            shown.push(ShownRule::of(Some(rule.name.clone()), scenario.with_settings(&rule.set)?, seeds)?);
        }
        Ok(Self { name, scenario, shown })
    }

    /// Returns whether every run met its expectations.
    pub fn behaves(&self) -> bool {
        self.shown.iter().all(|shown| shown.differences().is_empty())
    }

    /// Returns the first sentence of the exhibit's description.
    pub fn headline(&self) -> &str {
        let story = self.scenario.story.trim();
        story.split_once(". ").map_or(story, |(first, _)| first).trim_end_matches('.')
    }
}

impl ShownRule {
    fn of(rule: Option<String>, scenario: Scenario, seeds: Option<&Range<u64>>) -> Result<Self, Problem> {
        let outcome = Trial::of(&scenario).run(scenario.seed);
        let many = seeds.map(|seeds| Many::of(&scenario, seeds)).transpose()?;
        Ok(Self { rule, scenario, outcome, many })
    }

    /// Returns the violated checks that affect the verdict.
    pub fn violated(&self) -> Vec<&CheckResult> {
        self.outcome.checks.iter().filter(|check| is_violated(check) && check.decides).collect()
    }

    /// Returns the result in one line, starting with the violation that the scenario expects.
    pub fn result(&self) -> String {
        let violated = self.violated();
        let named = self.expectation().map(|expectation| expectation.violated.as_slice()).unwrap_or_default();
        let measured = self.measured();
        let mut text = match violated.iter().find(|check| named.iter().any(|name| name == check.name)) {
            Some(check) => {
                let others = violated.len() - 1;
                let more = if others == 0 { String::new() } else { format!(" and {others} more") };
                format!("violated: {}{}{more}", check.name, self.place(check))
            }
            None if !measured.is_empty() => measured,
            None => self.rule_result(&violated),
        };
        if let Some(many) = self.many_result() {
            text += &format!(" · {many}");
        }
        text
    }

    /// Describes how many seeds met the expectations. Returns `None` unless `--seeds` was given.
    pub fn many_result(&self) -> Option<String> {
        let what = if self.rule.is_some() { "passed" } else { "reproduced" };
        self.many.as_ref().map(|many| {
            let untested =
                if many.untested > 0 { format!(" ({} did not reach the situation)", many.untested) } else { String::new() };
            format!("{what} with {} of {}{untested}", many.met, counted(many.seeds, "seed"))
        })
    }

    /// Formats the counters that have an expected value in the scenario.
    pub fn measured(&self) -> String {
        let expected = self.expectation().map(|expectation| expectation.counts.as_slice()).unwrap_or_default();
        let count = |spec: &CountSpec| format!("{} {}", spec.count, self.outcome.counts.by_name(&spec.count).unwrap_or(0));
        expected.iter().map(count).collect::<Vec<_>>().join(", ")
    }

    /// Describes the result of running with an alternative's settings. These settings may prevent only some violations, so other
    /// checks can still fail.
    fn rule_result(&self, violated: &[&CheckResult]) -> String {
        if violated.is_empty() {
            return "passed".to_owned();
        }
        let names: Vec<_> = violated.iter().map(|check| check.name).collect();
        let kept = self.expectation().map(|expectation| expectation.holds.join(", ")).unwrap_or_default();
        if kept.is_empty() {
            format!("violated: {}", names.join(", "))
        } else {
            format!("passed: {kept}; violated: {}", names.join(", "))
        }
    }

    /// Describes where a check was first violated, for example ` at step 1432 (4.213s)`.
    pub fn place(&self, check: &CheckResult) -> String {
        let Some(step) = check.step else { return String::new() };
        let at = self.outcome.trace.as_ref().and_then(|trace| trace.event(step)).map(|event| event.at);
        at.map_or_else(String::new, |at| format!(" at step {} ({at})", step.0))
    }

    /// Returns the ways in which the run differs from the scenario's expectations. With `--seeds`, an alternative must pass with
    /// every seed. The original failure does not have to occur with every seed, because random latencies may prevent it.
    pub fn differences(&self) -> Vec<String> {
        let mut wrong = differences(&self.outcome);
        let missed = self.outcome.summary.faults.iter().filter(|fault| !fault.is_random && fault.effect.was_missed);
        wrong.extend(missed.map(|fault| format!("the target of this fault matched no process: {}", fault.text)));
        if let Some(Many { first_unmet: Some((seed, what)), .. }) = self.many.as_ref().filter(|_| self.rule.is_some()) {
            wrong.push(format!("{what}; first failing run: {}", self.command(*seed)));
        }
        wrong
    }

    /// Returns the command that reproduces the run with `seed`.
    fn command(&self, seed: u64) -> String {
        let mut text = format!("tribunal run {} --seed {seed:#x} --randomness seeded", self.scenario.name);
        for (key, value) in &self.scenario.settings {
            text += &format!(" --set {key}={value}");
        }
        text
    }

    fn expectation(&self) -> Option<&Expectation> {
        self.scenario.expectation()
    }

    pub fn as_json(&self) -> Value {
        let violated: Vec<_> = self
            .violated()
            .iter()
            .map(|check| json!({ "check": check.name, "step": check.step.map(|step| step.0), "detail": check.detail }))
            .collect();
        let many = self.many.as_ref().map(|many| {
            let first = many.first_unmet.as_ref().map(|(seed, _)| seed);
            json!({ "seeds": many.seeds, "met": many.met, "untested": many.untested, "first_unmet": first })
        });
        json!({
            "rule": self.rule,
            "settings": self.scenario.settings.iter().map(|(key, value)| format!("{key}={value}")).collect::<Vec<_>>(),
            "seed": self.outcome.seed,
            "hash": format!("{:016x}", self.outcome.hash),
            "met": self.outcome.met,
            "violated": violated,
            "differs": self.differences(),
            "many": many,
        })
    }
}

impl Many {
    /// Runs a scenario with many seeds on all cores.
    fn of(scenario: &Scenario, seeds: &Range<u64>) -> Result<Self, Problem> {
        let scenario = scenario.with_randomness(Luck::Seeded)?;
        let one = |seed| {
            let outcome = Trial::of(&scenario).keep_trace(false).run(seed);
            // A trigger can depend on a random choice, such as which controller is elected first.
            let failures = &outcome.verdict.failures;
            let is_untested = failures
                .iter()
                .any(|failure| failure.allowance() == Some(Allowance::Unused) || failure.kind == FailureKind::NothingTested)
                && !failures.iter().any(FailureReason::is_violated_check);
            (is_untested, (outcome.met != Some(true)).then(|| differences(&outcome).join("; ")))
        };
        let mut many = Self { seeds: 0, met: 0, untested: 0, first_unmet: None };
        explore(&Plan::of(seeds.clone()), one, |seed, (is_untested, unmet)| {
            many.seeds += 1;
            match unmet {
                _ if is_untested => many.untested += 1,
                None => many.met += 1,
                Some(what) if many.first_unmet.as_ref().is_none_or(|(first, _)| seed < *first) => {
                    many.first_unmet = Some((seed, what));
                }
                Some(_) => {}
            }
            ControlFlow::Continue(())
        });
        Ok(many)
    }
}

fn differences(outcome: &Outcome) -> Vec<String> {
    let describe = |failure: &FailureReason| match failure.is_violated_check() {
        true => format!("{} was expected to pass: {}", failure.check, failure.detail),
        false => failure.summary.clone(),
    };
    outcome.verdict.failures.iter().map(describe).collect()
}

fn is_violated(check: &CheckResult) -> bool {
    check.status == Status::Violated
}
