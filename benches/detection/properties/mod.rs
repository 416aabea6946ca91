//! Pairs of a false property and its true twin, which `Trial::check_random` tests with the default
//! model and number of cases.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "the benchmark measures real time"
)]

mod set_1;
mod set_2;
mod set_3;
mod set_4;

use std::cell::OnceCell;
use std::time::Instant;

use tribunal::{FaultModel, ScenarioBuilder, Trial};

use crate::{Pair, Subject};

pub struct Property {
    pub name: &'static str,
    /// Returns the scenario in which the property is true or false, according to the argument.
    pub scenario: fn(bool) -> ScenarioBuilder,
    pub state: for<'a> fn(Trial<'a>) -> Trial<'a>,
}

fn refutation(property: &Property, is_true: bool) -> Option<String> {
    let scenario = (property.scenario)(is_true)
        .build()
        .unwrap_or_else(|error| panic!("{}: {error}", property.name));
    let (trial, start) = (
        (property.state)(Trial::new(&scenario)).save_regressions(false).shrink_failures(false),
        Instant::now(),
    );
    let failure = trial.check_random(&FaultModel::default()).err()?;
    // A test that fails without a counterexample has refuted nothing, but it is a false alarm for
    // the twin.
    let found = failure.failure();
    (is_true || failure.command().is_some()).then(|| {
        format!("{} in case {} after {:.1?}", found.check, found.seed + 1, start.elapsed())
    })
}

pub fn pairs() -> Vec<Pair> {
    let subject = |set: &str, property: &'static Property, is_true| {
        // A test chooses its own cases, so every attempt has the same result.
        let result = OnceCell::new();
        Subject {
            name: format!("{set}/{}", property.name),
            attempt: Box::new(move |_| {
                result.get_or_init(|| refutation(property, is_true)).clone()
            }),
        }
    };
    let mut pairs = Vec::new();
    for (set, properties) in [
        ("properties-1", set_1::PROPERTIES),
        ("properties-2", set_2::PROPERTIES),
        ("properties-3", set_3::PROPERTIES),
        ("properties-4", set_4::PROPERTIES),
    ] {
        for property in properties {
            let [unsafe_subject, safe_subject] =
                [false, true].map(|is_true| subject(set, property, is_true));
            pairs.push(Pair { family: "property tests", unsafe_subject, safe_subject });
        }
    }
    pairs
}
