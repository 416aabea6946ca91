//! Tests that a run which starts from a fork has the same events as a run from time zero.

use tribunal::event::Event;
use tribunal::scenario::{MUSEUM, builtin_scenarios};
use tribunal::sim::host::{RunOptions, Session};
use tribunal::trial::shrink::script_random_faults;
use tribunal::{Duration, Instant, Scenario};
use tribunal_sim::internal::Forks;
use tribunal_tests::sample;

fn assert_same_run(forks: &Forks, scenario: &Scenario, seed: u64) {
    let (mut whole, mut resumed) = (Vec::<Event>::new(), Vec::new());
    let expected = Session::new(scenario, &RunOptions::from_seed(seed))
        .run_to_end(&mut |event, _| whole.push(event.clone()));
    let mut session = forks.start(scenario, seed, &mut |event, _| resumed.push(event.clone()));
    let summary = session.run_to_end(&mut |event, _| resumed.push(event.clone()));
    let difference = whole.iter().zip(&resumed).find(|(first, second)| first != second);
    assert_eq!(difference, None, "{}", scenario.name);
    assert_eq!(summary, expected, "{}", scenario.name);
}

fn built_in(name: &str) -> Scenario {
    Scenario::embedded(name).expect("the scenario is built in").expect("the scenario is valid")
}

#[test]
fn removing_or_restoring_a_fault_gives_the_run_from_time_zero() {
    let names = ["safe-settings", "late-commits", "quorum", "operators", "transactions-aimed"];
    let random = sample(names, 5)
        .map(|name| script_random_faults(&built_in(name), 7).expect("the scenario is text"));
    let scripted =
        sample(builtin_scenarios().chain(MUSEUM.iter().copied()), 25).map(|it| built_in(it.0));
    for scenario in random.chain(scripted.filter(|it| it.faults.len() > 1)) {
        let (forks, count) = (Forks::default(), scenario.faults.len());
        for removed in [count - 1, count, count / 2, 0] {
            let mut candidate = scenario.clone();
            candidate.faults.drain(removed..count.min(removed + 1));
            assert_same_run(&forks, &candidate, scenario.seed);
        }
    }
}

fn two_crashes(duration: &str, second: &str) -> Scenario {
    let text = format!(
        r#"
        name = "forks"
        duration = "{duration}"
        cluster = {{ brokers = 3 }}
        topics = [{{ name = "orders", replication-factor = 3 }}]
        producers = [{{ id = "shop", topic = "orders", load = {{ rate = 1 }} }}]
        faults = [{{ at = "2s", crash = "b1", restart-after = "1s" }}, {{ {second}, crash = "b2" }}]
        "#
    );
    Scenario::read(&text, "forks.toml").expect("the scenario is valid")
}

#[test]
fn another_duration_seed_or_condition_gives_the_run_from_time_zero() {
    let forks = Forks::default();
    for (duration, second, seed) in [
        ("9s", r#"at = "8900ms""#, 1),
        ("20s", r#"at = "8900ms""#, 1),
        ("8950ms", r#"at = "8900ms""#, 1),
        ("5s", r#"at = "4s""#, 1),
        ("20s", r#"at = "1s""#, 1),
        ("20s", r#"after = "1 records in orders""#, 1),
        ("20s", r#"at = "8900ms""#, 2),
    ] {
        assert_same_run(&forks, &two_crashes(duration, second), seed);
    }
}

#[test]
fn a_later_run_does_not_repeat_the_common_part() {
    let forks = Forks::default();
    let first_fault = Instant::ZERO.plus(Duration::from_secs(2));
    // A stored event keeps its address.
    let addresses = |second| {
        let mut addresses = Vec::new();
        forks.start(&two_crashes("9s", second), 1, &mut |event, _| {
            if event.at > Instant::ZERO && event.at < first_fault {
                addresses.push(std::ptr::from_ref(event));
            }
        });
        addresses
    };
    let stored = addresses(r#"at = "4s""#);
    assert!(stored.len() > 100);
    assert_eq!(addresses(r#"at = "5s""#), stored);
}
