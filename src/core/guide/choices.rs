//! Builds the multiple-choice options for a quiz question. The options are brokers, group members,
//! or numbers close to the answer.
//!
//! Invariant: the options include both the correct answer and the value at the time the question is
//! asked. The options are distinct and sorted.

use super::gauge::GaugeValue;
use crate::ids::{BrokerId, BrokerSet, ProcessId};
use crate::scenario::{Measure, Scenario};
use crate::sorted::StableSort;

/// The maximum number of processes offered as options.
const PROCESS_OPTIONS_MAX: usize = 6;
/// The number of options offered when the answer is a number or a set of brokers.
const OPTION_COUNT: usize = 4;

/// Returns the options for a question. `correct` is the correct answer, `initial` is the value when
/// the question is asked, and `distractor` is a plausible wrong answer.
pub(super) fn choices(
    measure: &Measure,
    scenario: &Scenario,
    correct: GaugeValue,
    initial: GaugeValue,
    distractor: Option<u64>,
) -> Vec<GaugeValue> {
    let brokers = || scenario.cluster.broker_ids();
    match measure {
        Measure::Record(..) | Measure::Key(..) | Measure::Topic(_) | Measure::Violation(_) => {
            vec![GaugeValue::Bool(true), GaugeValue::Bool(false)]
        }
        Measure::Leader(_) => {
            processes(brokers().map(ProcessId::Broker).collect(), correct, initial)
        }
        Measure::Controller => processes(scenario.cluster.controllers(), correct, initial),
        Measure::Owner(_, group) => processes(group.consumers.clone(), correct, initial),
        Measure::Isr(_) => sets(&brokers().collect::<Vec<_>>(), correct, initial),
        Measure::Stopped(_) => {
            let consuming = distractor.unwrap_or(0);
            let singletons = (0..u64::BITS).map(|bit| consuming & (1 << bit));
            first_distinct(
                [correct, initial]
                    .into_iter()
                    .chain([consuming].into_iter().chain(singletons).map(GaugeValue::Members))
                    .collect(),
                OPTION_COUNT,
            )
        }
        Measure::Acknowledged(producer) => {
            // A producer without a load cannot have more acknowledgments than records.
            let spec = scenario.producers.iter().find(|it| it.setup.process == *producer);
            let most = spec.filter(|it| it.load.is_none()).map(|it| it.sends.len() as u64);
            let mut options = numbers(correct, initial, distractor);
            options
                .retain(|it| *it == correct || most.is_none_or(|n| *it <= GaugeValue::Number(n)));
            options
        }
        Measure::Revoked(_)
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
        | Measure::Generation(_) => numbers(correct, initial, distractor),
    }
}

/// Returns the candidate processes as answer options, plus the option "none". If there are too many
/// candidates, the options always include the correct answer (`correct`) and the value when the
/// question is asked (`initial`), and the first candidates fill the remaining slots.
fn processes(
    candidates: Vec<ProcessId>,
    correct: GaugeValue,
    initial: GaugeValue,
) -> Vec<GaugeValue> {
    let mut options = vec![correct, initial, GaugeValue::None];
    options.extend(candidates.into_iter().map(GaugeValue::Process));
    first_distinct(options, PROCESS_OPTIONS_MAX + 1)
}

/// Returns sets of brokers to offer as answer options. The correct answer (`correct`) is chosen
/// first, followed by the value when the question is asked (`initial`), the set of all brokers, and
/// the sets that omit one broker.
fn sets(brokers: &[BrokerId], correct: GaugeValue, initial: GaugeValue) -> Vec<GaugeValue> {
    let all: BrokerSet = brokers.iter().copied().collect();
    let all_but_one = brokers.iter().rev().map(|broker| GaugeValue::Brokers(all.without(*broker)));
    let singletons =
        brokers.iter().map(|broker| GaugeValue::Brokers(BrokerSet::EMPTY.with(*broker)));
    let mut options = vec![correct, initial, GaugeValue::Brokers(all)];
    options.extend(all_but_one.chain(singletons));
    let mut options = first_distinct(options, OPTION_COUNT);
    // List the largest sets first, which is the order that learners expect.
    options.stable_sort_by_key(|value| {
        if let GaugeValue::Brokers(set) = value {
            (usize::MAX - set.len(), set.0)
        } else {
            (usize::MAX, 0)
        }
    });
    options
}

/// Returns numbers close to the correct answer. The spacing between the options grows with the size
/// of the correct answer.
fn numbers(correct: GaugeValue, initial: GaugeValue, distractor: Option<u64>) -> Vec<GaugeValue> {
    let mut options = vec![correct, initial];
    options.extend(distractor.map(GaugeValue::Number));
    let middle = if let GaugeValue::Number(number) = correct { number } else { 0 };
    let spacing = (middle / 12).max(1);
    // Vary the number of options on each side of the answer, so that its position is not
    // predictable.
    let (near, far) = if middle % 2 == 0 { (1, 2) } else { (2, 1) };
    let above = (1..=near).map(|steps| middle.saturating_add(spacing.saturating_mul(steps)));
    let below = (1..=far).filter_map(|steps| middle.checked_sub(spacing.checked_mul(steps)?));
    let beyond = (near + 1..).map(|steps| middle.saturating_add(spacing.saturating_mul(steps)));
    options.extend(above.chain(below).chain(beyond.take(OPTION_COUNT)).map(GaugeValue::Number));
    first_distinct(options, OPTION_COUNT)
}

/// Returns the first `count` distinct values, sorted.
fn first_distinct(values: Vec<GaugeValue>, count: usize) -> Vec<GaugeValue> {
    let mut options: Vec<GaugeValue> = Vec::new();
    for value in values {
        if options.len() < count && !options.contains(&value) {
            options.push(value);
        }
    }
    options.sort_unstable();
    options
}
