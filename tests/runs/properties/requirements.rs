//! Tests that no requirement of a test is dropped, and that every failure can be replayed.

use std::panic::{AssertUnwindSafe, catch_unwind};

use proptest::prelude::*;
use tribunal::scenario::ChaosKind;
use tribunal::{
    Acks, CustomCheck, Duration, Event, Fact, FaultModel, RunState, Scenario, ScenarioBuilder,
    Trial, VerdictStatus, WorldFact, testing,
};

use super::panic_message;

fn shop(acks: &str) -> ScenarioBuilder {
    Scenario::builder("shop")
        .toml("profile = 'fast'")
        .duration(Duration::from_secs(5))
        .topic("orders", |topic| topic.replication_factor(3).config("min.insync.replicas", 2))
        .producer("till", "orders", |till| till.config("acks", acks).records_per_second(20))
        .must_hold("any-ack-durable")
}

fn outage(acks: &str) -> Scenario {
    let seconds = Duration::from_secs;
    let shop = shop(acks).fault(|fault| {
        fault.at(seconds(1)).cut("leader(orders-0)", "followers(orders-0)").heal_after(seconds(2))
    });
    shop.fault(|fault| fault.at(seconds(2)).power_off("leader(orders-0)").restart_after(seconds(2)))
        .build()
        .expect("the scenario is valid")
}

/// Calls a function at each crash.
struct AtCrash(fn() -> Result<(), String>, u64);

impl CustomCheck for AtCrash {
    fn name(&self) -> &'static str {
        "at-crash"
    }
    fn after(&mut self, event: &Event, _: RunState<'_>) -> Result<(), String> {
        let Fact::World(WorldFact::ProcessCrashed { .. }) = event.fact else { return Ok(()) };
        self.1 += 1;
        self.0()
    }
    fn cases(&self) -> u64 {
        self.1
    }
}

fn fails(test: impl FnOnce()) -> bool {
    catch_unwind(AssertUnwindSafe(test)).is_err()
}

#[test]
fn violations_fail() {
    assert!(testing::check_seeds(&outage("1"), 0..1).is_err());
    assert!(
        testing::check_seeds_with(&outage("all"), 0..1, || AtCrash(|| Err("wrong".into()), 0))
            .is_err()
    );
}

#[test]
fn must_hold_survives_with_settings() {
    let scenario = outage("all")
        .with_settings(&[("producer.till.acks".into(), "1".into())])
        .expect("the scenario is valid");
    assert!(tribunal::run(&scenario, 0).lost_records > 0);
    assert!(testing::check_seeds(&scenario, 0..1).is_err());
}

#[test]
fn a_second_check_does_not_replace_the_first() {
    let scenario = outage("all");
    let trial = Trial::new(&scenario)
        .with_check(|| AtCrash(|| Err("wrong".into()), 0))
        .with_check(|| AtCrash(|| Ok(()), 0));
    assert_eq!(trial.run_seeds(0..1).failed, 1);
}

#[test]
fn requested_power_failures_are_generated_or_refused() {
    let base = shop("1").topic("unrelated", |topic| topic).build().expect("the scenario is valid");
    assert!(fails(|| proptest!(
        config(256),
        |(
            s in testing::faults_of(&base, &[ChaosKind::Power])
        )| prop_assert!(s.faults.is_empty())
    )));
}

#[test]
fn an_empty_seed_range_does_not_pass() {
    assert!(fails(|| assert_eq!(tribunal::run_seeds(&outage("1"), 0..0).failures, [])));
}

#[test]
fn a_true_check_about_crashes_passes_under_generated_crashes() {
    let base = shop("all").build().expect("the scenario is valid");
    proptest!(config(10), |(scenario in testing::faults_of(&base, &[ChaosKind::Crash]))| {
        testing::check_seeds_with(&scenario, 0..1, || AtCrash(|| Ok(()), 0))?;
    });
}

#[test]
fn a_panic_in_a_check_is_reported_with_its_seed() {
    let failure =
        testing::check_seeds_with(&outage("all"), 7..8, || AtCrash(|| panic!("wrong"), 0))
            .expect_err("the check fails");
    assert_eq!(failure.failure().seed, 7);
}

fn config(cases: u32) -> ProptestConfig {
    ProptestConfig { failure_persistence: None, ..testing::config(cases) }
}

#[test]
fn check_must_be_exercised_in_one_case_of_the_test() {
    let base = shop("all").build().expect("the scenario is valid");
    let test = |kinds: &[ChaosKind]| {
        proptest!(config(8), |(scenario in testing::faults_of(&base, kinds))| {
            testing::check_seeds_with(&scenario, 0..=0, || AtCrash(|| Ok(()), 0))?;
        });
    };
    test(&[ChaosKind::Pause, ChaosKind::Cut, ChaosKind::Crash]);
    assert!(panic_message(|| test(&[ChaosKind::Pause])).contains("at-crash: no case exercised"));
}

#[test]
fn repeated_actions_are_kept_or_rejected() {
    let second = std::time::Duration::from_secs(1);
    let crashes = shop("all")
        .fault(|fault| fault.at(second).crash("b1").crash("b2").crash("b3"))
        .build()
        .expect("the scenario is valid");
    assert_eq!(
        crashes.faults.iter().map(|fault| fault.action.victims().len()).collect::<Vec<_>>(),
        [3]
    );
    let delays = shop("all").fault(|fault| {
        fault.at(second).delay("b1", "b2", second).delay("b2", "b3", second).heal_after(second)
    });
    assert!(
        delays
            .build()
            .expect_err("a fault has one action")
            .to_string()
            .contains("already has `delay`")
    );
}

#[test]
fn property_that_was_never_exercised_fails() {
    let shop = super::shop(|till| till);
    let check = |trial: Trial<'_>| {
        trial
            .cases(4)
            .check_random(&FaultModel::new([ChaosKind::Crash]))
            .map_err(|error| error.to_string())
    };
    let misspelled =
        check(Trial::new(&shop).at_end("typo", |run| run.stored("ordres").all(|_| false)));
    assert!(misspelled.is_err_and(|error| error.contains("the topic `ordres` does not exist")));
    let isr_size = |run: RunState<'_>| run.isr("orders", 0).map(|isr| isr.len());
    assert!(check(Trial::new(&shop).sometimes("grows", |run| isr_size(run) == Some(4))).is_err());
    check(Trial::new(&shop).sometimes("shrinks", |run| isr_size(run) == Some(2)))
        .expect("a crash shrinks the ISR");
}

#[test]
fn panic_in_property_has_shrunk_scenario_and_trace() {
    let shop = super::shop(|till| till.acks(Acks::All));
    let trial = Trial::new(&shop).always("full-isr", |run| {
        assert!(run.isr("orders", 0).is_none_or(|isr| isr.len() == 3), "too small");
    });
    let failure = trial
        .save_regressions(false)
        .check_random(&FaultModel::default())
        .expect_err("the property is false");
    assert!(
        failure.failure().detail.contains("panicked: too small")
            && failure.scenario().faults.len() == 1,
        "{failure}"
    );
    let command = failure
        .command()
        .and_then(|command| command.strip_prefix("tribunal watch ")?.split_once(" --at "));
    let (file, step) = command
        .map(|(file, step)| (file.trim_matches('\''), step))
        .expect("the command has a step");
    let trace = tribunal::Trace::from_file(file).expect("the trace was saved");
    let event = trace.events.iter().find(|event| event.step.0.to_string() == step);
    assert_eq!(event.map(|event| event.fact.name()), Some("PartitionChanged"));
    let saved =
        Scenario::from_file(file.replace(".trace", ".toml")).expect("the scenario was saved");
    let outcome = tribunal::run(&saved, saved.seed);
    assert!(
        outcome.verdict.status() == VerdictStatus::NoVerdict && outcome.counts.sends < 20,
        "{failure}"
    );
}

/// The next test runs this test with different environment variables.
#[test]
#[ignore = "this test is meant to fail"]
fn false_property() -> Result<(), testing::TestFailure> {
    super::durable(&super::shop(|till| till.acks(Acks::Leader)))
        .shrink_failures(false)
        .check_random(&FaultModel::default())
        .map(drop)
}

#[test]
fn saved_case_runs_first_and_variables_select_the_others() {
    let package = tempfile::tempdir().expect("a temporary directory can be created");
    let run = |cases: &str, seed: &str| {
        let mut test =
            std::process::Command::new(std::env::current_exe().expect("the test has a path"));
        test.args(["--ignored", "--nocapture", "requirements::false_property"])
            .env("CARGO_MANIFEST_DIR", package.path());
        let output = test
            .env("PROPTEST_CASES", cases)
            .env("PROPTEST_RNG_SEED", seed)
            .output()
            .expect("the test starts");
        String::from_utf8_lossy(&output.stderr).into_owned()
    };
    assert!(run("0", "0").contains("the number of cases must be from 1"));
    assert!(run("77", "5").contains("with a single fault failed"));
    assert!(run("1", "6").contains("Case 1 of 2 failed"));

    let file = package.path().join("proptest-regressions/requirements.cases");
    let saved = std::fs::read_to_string(&file).expect("the case was saved");
    let (header, _) = saved.split_once(" [").expect("the line has faults");
    let with_faults = |faults: &str| {
        std::fs::write(&file, format!("{header} {faults}")).expect("the file exists");
        run("1", "6")
    };
    let outage = "[{ at = '2.345s', replace-disk = ['b1', 'b2', 'b3'], restart-after = '1s' }]";
    assert!(with_faults(outage).contains("2.345s"));
    assert!(with_faults("[{ at = '1s', crash = 'b9' }]").contains("do not fit the scenario"));

    let (unnamed, revision) = header.rsplit_once("+sim.").expect("the line has a revision");
    assert_eq!(revision, tribunal::trace::REVISION.to_string());
    for suffix in ["", "+sim.5", "+sim.9999"] {
        std::fs::write(&file, format!("{unnamed}{suffix} {outage}")).expect("the file exists");
        assert!(run("1", "6").contains("2.345s"), "{suffix}");
    }

    // Earlier releases saved only the seed and the test.
    let seeds = String::from_iter((0..20).map(|seed| seed.to_string() + " main\n"));
    std::fs::write(&file, seeds).expect("the file exists");
    assert!(run("1", "6").contains(" of 21 failed"));
}
