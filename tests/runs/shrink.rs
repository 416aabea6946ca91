//! Tests the shrinking of failing runs.

use std::ops::ControlFlow;

use tribunal::trial::shrink::{Goal, ShrinkError, shrink};
use tribunal::{Scenario, Status, run, run_seeds};

fn embedded(name: &str) -> Scenario {
    Scenario::embedded(name).expect("a story of the program").expect("a good scenario")
}

#[test]
fn a_storm_that_loses_a_record_becomes_a_scenario_for_people() {
    let storm = embedded("storm").with_settings(&[("truncation".to_owned(), "high-watermark".to_owned())]).expect("an old rule");
    let batch = run_seeds(&storm, 1..2);
    let failure = batch.failures.iter().find(|failure| failure.check == "acks-all-durable").expect("this seed loses a record");
    let small = failure.shrink(&storm).expect("it fails");
    assert!(small.size.events * 20 < small.before, "{:?}", small.size);
    assert!(small.size.faults <= 4 && small.size.clients == 1, "{}", small.scenario.text);
    // The shrunk scenario's text must be enough to reproduce the failure.
    let again = Scenario::read(&small.scenario.text, "small.toml").expect("its own text");
    let outcome = run(&again, again.seed);
    assert_eq!(outcome.check("acks-all-durable").map(|check| check.status), Some(Status::Violated));
    assert_eq!(outcome.met, Some(true));
    assert_eq!(outcome.summary.events, small.size.events);
}

#[test]
fn what_no_guarantee_covers_can_be_made_small_as_well() {
    let story = embedded("06-lost-ack");
    let small = shrink(&story, story.seed, &Goal::lost(), &mut |_| ControlFlow::Continue(())).expect("it loses a record");
    assert!(small.size.events * 2 < small.before && small.size.faults <= 2, "{}", small.scenario.text);
    let waits = Goal::Waited(tribunal::Duration::from_secs(1));
    let outage = embedded("05-two-seconds");
    let small = shrink(&outage, outage.seed, &waits, &mut |_| ControlFlow::Continue(())).expect("a producer waits");
    assert!(small.size.events < small.before, "{}", small.scenario.text);
}

#[test]
fn a_run_without_a_failure_is_refused_and_a_stopped_search_keeps_its_best() {
    let calm = embedded("01-one-log");
    let wanted = Goal::Violated("acks-all-durable".to_owned());
    let refused = shrink(&calm, calm.seed, &wanted, &mut |_| ControlFlow::Continue(()));
    assert!(matches!(refused, Err(ShrinkError::NotShown { .. })), "{refused:?}");

    let story = embedded("06-lost-ack");
    let mut left = 3;
    let small = shrink(&story, story.seed, &Goal::lost(), &mut |_| {
        left -= 1;
        if left == 0 { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    });
    let small = small.expect("it loses a record");
    let outcome = run(&small.scenario, small.scenario.seed);
    assert_eq!(outcome.check("any-ack-durable").map(|check| check.status), Some(Status::Violated));
}
