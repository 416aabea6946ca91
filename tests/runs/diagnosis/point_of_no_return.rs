//! Tests the search for the point at which a failure became inevitable.

use std::ops::ControlFlow;

use tribunal::trial::point_of_no_return::{point_of_no_return, point_of_no_return_with_jobs};
use tribunal::{Scenario, Status, run};

use crate::diagnosis::group_failures::LOST_CONVERSION;

const CONTINUATIONS: u64 = 8;
/// A scenario in which brokers crash at random and the producer does not wait for followers.
const RANDOM_CRASHES: &str = r#"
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
#[ignore = "slow"]
fn random_loss_becomes_inevitable_during_run() {
    let scenario = Scenario::read(RANDOM_CRASHES, "luck.toml").expect("the scenario is valid");
    let loses = |seed: &u64| {
        run(&scenario, *seed)
            .check("any-ack-durable")
            .is_some_and(|check| check.status == Status::Violated)
    };
    let seed = (0..100).find(loses).expect("some seed loses a record");
    let analysis = point_of_no_return(&scenario, seed, "any-ack-durable", CONTINUATIONS)
        .expect("the seed fails the check");
    let failing: Vec<u64> = analysis.moments.iter().map(|probe| probe.failing).collect();
    // At the last fork point the failure has already happened, so every forked run fails.
    assert_eq!(failing.last(), Some(&CONTINUATIONS), "{failing:?}");
    assert!(failing.first() < Some(&(CONTINUATIONS - 1)), "{failing:?}");
    let (last_avoidable, first_inevitable) =
        analysis.decided.expect("the failure was avoidable at first");
    assert!(
        last_avoidable <= first_inevitable
            && first_inevitable
                <= analysis.moments.last().expect("the analysis has fork points").step
    );
    assert_eq!(point_of_no_return(&scenario, seed, "no-such-check", CONTINUATIONS), None);
}

#[test]
#[ignore = "slow"]
fn forks_of_short_scenario_run_long_enough_to_reproduce_failure() {
    let scenario = Scenario::read(LOST_CONVERSION, "test.toml").expect("the scenario is valid");
    let analysis =
        point_of_no_return(&scenario, 1, "converges", 4).expect("the group does not converge");
    let stuck: Vec<_> = analysis.moments.iter().filter(|probe| probe.at.0 > 2_907_000).collect();
    assert!(stuck.len() > 10 && stuck.iter().all(|probe| probe.failing == 4), "{analysis:?}");
    assert!(
        analysis.decided.is_none_or(|(_, first_inevitable)| stuck
            .iter()
            .all(|probe| first_inevitable < probe.step)),
        "{analysis:?}"
    );
}

#[test]
fn result_does_not_depend_on_number_of_jobs() {
    let scenario = Scenario::embedded("06-lost-ack")
        .expect("the scenario is built in")
        .expect("the scenario is valid");
    let [one_job, three_jobs] = [1, 3].map(|jobs| {
        point_of_no_return_with_jobs(
            &scenario,
            scenario.seed,
            "any-ack-durable",
            4,
            jobs,
            &mut |_| ControlFlow::Continue(()),
        )
    });
    assert!(one_job.is_some() && one_job == three_jobs, "{one_job:?}, {three_jobs:?}");
}
