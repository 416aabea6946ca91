//! Builds the multiple-choice options for a quiz question. The options are brokers, group members, or numbers close to the answer.
//!
//! Invariant: the options include both the correct answer and the value at the time the question is asked.
//! The options are distinct and sorted.

use super::gauge::GaugeValue;
use crate::ids::{BrokerId, BrokerSet, ProcessId};
use crate::scenario::{Measure, Scenario};

/// The maximum number of processes offered as options.
const PROCESSES: usize = 6;
/// The number of options offered when the answer is a number or a set of brokers.
const OTHERS: usize = 4;

/// Returns the options for a question. `right` is the correct answer, `then` is the value when the question is asked, and `other`
/// is a plausible wrong answer.
pub(super) fn choices(
    measure: &Measure,
    scenario: &Scenario,
    right: GaugeValue,
    then: GaugeValue,
    other: Option<u64>,
) -> Vec<GaugeValue> {
    let brokers = || scenario.cluster.broker_ids();
    match measure {
        Measure::Record(..) | Measure::Key(..) | Measure::Topic(_) | Measure::Violation(_) => {
            vec![GaugeValue::Truth(true), GaugeValue::Truth(false)]
        }
        Measure::Leader(_) => processes(brokers().map(ProcessId::Broker).collect(), right, then),
        Measure::Controller => processes(scenario.cluster.controllers(), right, then),
        Measure::Owner(_, group) => processes(group.consumers.clone(), right, then),
        Measure::Isr(_) => sets(&brokers().collect::<Vec<_>>(), right, then),
        Measure::Stopped(_) => {
            let consuming = other.unwrap_or(0);
            let alone = (0..u64::BITS).map(|bit| consuming & (1 << bit));
            first([right, then].into_iter().chain([consuming].into_iter().chain(alone).map(GaugeValue::Members)).collect(), OTHERS)
        }
        Measure::Acknowledged(_)
        | Measure::Revoked(_)
        | Measure::Read(_)
        | Measure::Processed(_)
        | Measure::LogStart(..)
        | Measure::LogEnd(..)
        | Measure::HighWatermark(..)
        | Measure::KeyOffset(..)
        | Measure::Lost(_)
        | Measure::TimesProcessed(..)
        | Measure::Committed(..)
        | Measure::Position(..)
        | Measure::Generation(_) => numbers(right, then, other),
    }
}

/// Returns the candidate processes as answer options, plus the option "none". If there are too many candidates, the options always
/// include the correct answer (`right`) and the value when the question is asked (`then`), and the first candidates fill the
/// remaining slots.
fn processes(candidates: Vec<ProcessId>, right: GaugeValue, then: GaugeValue) -> Vec<GaugeValue> {
    let mut chosen = vec![right, then, GaugeValue::Nothing];
    chosen.extend(candidates.into_iter().map(GaugeValue::Process));
    first(chosen, PROCESSES + 1)
}

/// Returns sets of brokers to offer as answer options. The correct answer (`right`) is chosen first, followed by the value when the
/// question is asked (`then`), the set of all brokers, and the sets that omit one broker.
fn sets(brokers: &[BrokerId], right: GaugeValue, then: GaugeValue) -> Vec<GaugeValue> {
    let all: BrokerSet = brokers.iter().copied().collect();
    let without = brokers.iter().rev().map(|broker| GaugeValue::Brokers(all.without(*broker)));
    let alone = brokers.iter().map(|broker| GaugeValue::Brokers(BrokerSet::EMPTY.with(*broker)));
    let mut chosen = vec![right, then, GaugeValue::Brokers(all)];
    chosen.extend(without.chain(alone));
    let mut chosen = first(chosen, OTHERS);
    // List the largest sets first, which is the order that learners expect.
    chosen
        .sort_by_key(|value| if let GaugeValue::Brokers(set) = value { (usize::MAX - set.len(), set.0) } else { (usize::MAX, 0) });
    chosen
}

/// Returns numbers close to the correct answer. The spacing between the options grows with the size of the correct answer.
fn numbers(right: GaugeValue, then: GaugeValue, other: Option<u64>) -> Vec<GaugeValue> {
    let mut chosen = vec![right, then];
    chosen.extend(other.map(GaugeValue::Number));
    let middle = if let GaugeValue::Number(number) = right { number } else { 0 };
    let apart = (middle / 12).max(1);
    // Vary the number of options on each side of the answer, so that its position is not predictable.
    let (near, far) = if middle % 2 == 0 { (1, 2) } else { (2, 1) };
    let above = (1..=near).map(|steps| middle.saturating_add(apart.saturating_mul(steps)));
    let below = (1..=far).filter_map(|steps| middle.checked_sub(apart.checked_mul(steps)?));
    let beyond = (near + 1..).map(|steps| middle.saturating_add(apart.saturating_mul(steps)));
    chosen.extend(above.chain(below).chain(beyond.take(OTHERS)).map(GaugeValue::Number));
    first(chosen, OTHERS)
}

/// Returns the first `count` distinct values, sorted.
fn first(values: Vec<GaugeValue>, count: usize) -> Vec<GaugeValue> {
    let mut chosen: Vec<GaugeValue> = Vec::new();
    for value in values {
        if chosen.len() < count && !chosen.contains(&value) {
            chosen.push(value);
        }
    }
    chosen.sort_unstable();
    chosen
}
