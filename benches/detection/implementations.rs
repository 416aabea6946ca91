//! Pairs of a Kafka with a bug and the current Kafka. The attempts take turns among the chaos
//! scenarios for that part of Kafka.

use tribunal::{Scenario, Trial};

use crate::bugs::{BUGS, Cause};
use crate::{Pair, Subject};

pub fn pairs() -> Vec<Pair> {
    let mut pairs = Vec::new();
    for bug in BUGS {
        let load = |name: &&str| {
            Scenario::embedded(name).and_then(Result::ok).expect("the chaos scenario is built in")
        };
        let correct: Vec<Scenario> = bug.scenarios.iter().map(load).collect();
        pairs.push(Pair {
            family: if matches!(bug.cause, Cause::Setting) {
                "historical rules"
            } else {
                "planted bugs"
            },
            unsafe_subject: subject(
                bug.name.to_owned(),
                correct.iter().map(|scenario| bug.add_to(scenario)).collect(),
            ),
            safe_subject: subject(bug.scenarios.join(","), correct),
        });
    }
    pairs
}

fn subject(name: String, scenarios: Vec<Scenario>) -> Subject {
    let attempt = move |seed: u64| {
        let scenario = scenarios.get(usize::try_from(seed % scenarios.len() as u64).ok()?)?;
        let verdict = Trial::new(scenario).keep_trace(false).run(seed).verdict;
        let violated =
            verdict.failures().into_iter().find(|failure| failure.is_violated_check())?;
        Some(format!("{} in {} with seed {seed}", violated.check, scenario.name))
    };
    Subject { name, attempt: Box::new(attempt) }
}
