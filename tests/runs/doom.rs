//! Tests the search for the point at which a failure became inevitable.

use std::ops::ControlFlow;

use tribunal::trial::doom::{doom, doom_with_jobs};
use tribunal::{Scenario, Status, run};

use crate::group_failures::LOST_CONVERSION;

const FUTURES: u64 = 8;
/// A scenario in which brokers crash at random and the producer does not wait for followers.
const LUCK: &str = r#"
name = "luck"
duration = "4s"
profile = "fast"

[cluster]
brokers = 3

[[topics]]
name = "orders"
replication-factor = 3

[[producers]]
id = "p1"
topic = "orders"
config = { acks = "1" }
load = { rate = 50 }

[chaos]
from = "1s"
until = "3s"
every = "400ms"
lasts = ["200ms", "500ms"]
kinds = ["crash", "power-off", "cut"]
"#;

#[test]
fn a_loss_by_luck_is_open_at_first_and_decided_before_its_end() {
    let scenario = Scenario::read(LUCK, "luck.toml").expect("a good scenario");
    let loses = |seed: &u64| run(&scenario, *seed).check("any-ack-durable").is_some_and(|check| check.status == Status::Violated);
    let seed = (0..100).find(loses).expect("some seed loses a record");
    let way = doom(&scenario, seed, "any-ack-durable", FUTURES).expect("this one does");
    let failing: Vec<u64> = way.moments.iter().map(|moment| moment.failing).collect();
    // At the last fork point the failure has already happened, so every forked run fails.
    assert_eq!(failing.last(), Some(&FUTURES), "{failing:?}");
    assert!(failing.first() < Some(&(FUTURES - 1)), "{failing:?}");
    let (open, decided) = way.decided.expect("it was open");
    assert!(open <= decided && decided <= way.moments.last().expect("there are some").step);
    assert_eq!(doom(&scenario, seed, "no-such-check", FUTURES), None);
}

#[test]
fn a_scenario_that_ends_right_after_its_failure_leaves_the_futures_time_to_fail() {
    let scenario = Scenario::read(LOST_CONVERSION, "test.toml").expect("the scenario is valid");
    let way = doom(&scenario, 1, "converges", 4).expect("the group does not converge");
    let stuck: Vec<_> = way.moments.iter().filter(|moment| moment.at.0 > 2_907_000).collect();
    assert!(stuck.len() > 10 && stuck.iter().all(|moment| moment.failing == 4), "{way:?}");
    assert!(way.decided.is_none_or(|(_, decided)| stuck.iter().all(|moment| decided < moment.step)), "{way:?}");
}

#[test]
fn the_result_does_not_depend_on_the_number_of_jobs() {
    let scenario = Scenario::embedded("06-lost-ack").expect("the scenario is built in").expect("the scenario is valid");
    let [one, three] =
        [1, 3].map(|jobs| doom_with_jobs(&scenario, scenario.seed, "any-ack-durable", 4, jobs, &mut |_| ControlFlow::Continue(())));
    assert!(one.is_some() && one == three, "{one:?}, {three:?}");
}
