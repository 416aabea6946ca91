//! Runs the table of verdict rules through services and `tribunal::testing`, and tests the rules
//! that only services have.

#![allow(clippy::indexing_slicing, reason = "a test may panic")]

use std::time::Duration as Wait;

use rdkafka::config::ClientConfig;
use rdkafka::consumer::{CommitMode, Consumer as _, StreamConsumer};
use rdkafka::error::KafkaResult;
use rdkafka::producer::{FutureProducer, FutureRecord};
use tribunal::service::{Env, service};
use tribunal::{
    Batch, ClientFact, Duration, Fact, LogFact, ProcessId, Scenario, Trace, Verdict, testing,
};

use crate::verdict_rules::{Clients, Rule, Workload, rules_for};
use tribunal::check::Harm;

fn consumer(offset_reset: &str) -> KafkaResult<StreamConsumer> {
    // The session must expire while the service is down, so that the admin client can delete the
    // group.
    let mut config = ClientConfig::new();
    config.set("session.timeout.ms", "2000").set("heartbeat.interval.ms", "500");
    let consumer: StreamConsumer =
        config.set("group.id", "packers").set("auto.offset.reset", offset_reset).create()?;
    consumer.subscribe(&["orders"])?;
    Ok(consumer)
}

async fn packer(rule: &Rule) -> KafkaResult<()> {
    let orders = consumer(rule.offset_reset())?;
    loop {
        let order = orders.recv().await?;
        if rule.workload == Workload::Panic {
            tokio::spawn(async { panic!("the order is invalid") });
        }
        orders.commit_message(&order, CommitMode::Sync)?;
    }
}

fn build_scenario(rule: &Rule, clients: Clients) -> Scenario {
    Scenario::read(&rule.scenario(clients), "test.toml").expect("the scenario is valid")
}

fn baseline_rule() -> &'static Rule {
    rules_for(Clients::Service).next().expect("the first row is the control")
}

fn kinds(batch: &Batch) -> Vec<&'static str> {
    batch.failures_with_kinds().filter_map(|(_, kind)| Some(kind?.name())).collect()
}

#[test]
fn service_tests_detect_every_kind_of_run_failure() {
    for rule in rules_for(Clients::Service) {
        // The idle row's only record is due when the run ends, so that run must not continue.
        let trial = service("packer", |_| packer(rule)).settling(Duration::ZERO);
        let scenario = build_scenario(rule, Clients::Service);
        let result = trial.run(&scenario, 1);
        rule.assert_kinds(
            "ServiceTrial::run",
            &result.failure_kinds.iter().map(|harm| harm.failure_name()).collect::<Vec<_>>(),
        );
        assert_eq!(result.outcome.met, Some(rule.failure.is_none()), "{}", rule.name);
        rule.assert_kinds("ServiceTrial::run_seeds", &kinds(&trial.run_seeds(&scenario, 1..2)));
        assert_eq!(
            trial.check_seeds(&scenario, 1..2).is_ok(),
            rule.failure.is_none(),
            "{}",
            rule.name
        );
        let (recorded, ..) =
            Verdict::from_trace(&scenario, &result.outcome.trace.expect("the trace was kept"));
        assert_eq!(recorded.is_passed(), rule.failure.is_none(), "{}: {recorded}", rule.name);
    }
}

#[test]
fn check_seeds_detects_every_kind_of_run_failure() {
    for rule in rules_for(Clients::Simulated) {
        let result = testing::check_seeds(&build_scenario(rule, Clients::Simulated), 1..3);
        assert_eq!(result.is_ok(), rule.failure.is_none(), "{}: {result:?}", rule.name);
    }
}

#[test]
fn fails_if_service_name_differs_from_fault_target() {
    let crash = Rule {
        tables: "[[faults]]\nat = \"5s\"\ncrash = \"packer\"\nrestart-after = \"1s\"",
        ..*baseline_rule()
    };
    let scenario = build_scenario(&crash, Clients::Service);
    let misspelled = service("paker", |_| packer(baseline_rule())).run(&scenario, 1).failure_kinds;
    assert!(
        misspelled.starts_with(&[Harm::UndeclaredService, Harm::ServiceWithoutFunction]),
        "{misspelled:?}"
    );
    let additional = service("packer", |_| packer(baseline_rule()))
        .and("audit", |_| packer(baseline_rule()))
        .run(&scenario, 1)
        .failure_kinds;
    assert!(additional.contains(&Harm::UndeclaredService), "{additional:?}");
}

#[test]
#[should_panic(expected = "every fault ended before the first record")]
fn fails_if_service_restarts_before_first_record() {
    let crash = Rule {
        tables: "[[faults]]\nat = \"1s\"\ncrash = \"packer\"\nrestart-after = \"100ms\"",
        ..*baseline_rule()
    };
    service("packer", |_| packer(baseline_rule()))
        .assert_passed(&build_scenario(&crash, Clients::Service), 1..2);
}

#[test]
#[should_panic(expected = "a topic that does not exist")]
fn fails_if_service_ignores_write_errors() {
    let trial = service("packer", async |_| {
        let producer: FutureProducer = ClientConfig::new().create()?;
        tokio::spawn(async move {
            producer
                .send(FutureRecord::to("parcles").key("a").payload(""), Wait::ZERO)
                .await
                .is_ok()
        });
        packer(baseline_rule()).await
    });
    trial.assert_passed(&build_scenario(baseline_rule(), Clients::Service), 1..2);
}

#[test]
fn a_panic_in_a_blocking_closure_fails_the_run_even_with_a_custom_panic_hook() {
    let trial = service("packer", async |_| {
        drop(tokio::task::spawn_blocking(|| panic!("the disk is full")));
        packer(baseline_rule()).await
    });
    let scenario = build_scenario(baseline_rule(), Clients::Service);
    assert_eq!(trial.run(&scenario, 1).failure_kinds.first(), Some(&Harm::ServicePanicked));
    // Other tests of this process need the hook at all times, so only a separate process can
    // replace it.
    if std::env::var_os("TRIBUNAL_TEST_REPLACES_HOOK").is_some() {
        std::panic::set_hook(Box::new(|_| {}));
        return assert_eq!(
            trial.run(&scenario, 1).failure_kinds.first(),
            Some(&Harm::ServicePanicked)
        );
    }
    let mut rerun =
        std::process::Command::new(std::env::current_exe().expect("the test has an executable"));
    let output = rerun
        .arg("a_panic_in_a_blocking_closure")
        .env("TRIBUNAL_TEST_REPLACES_HOOK", "1")
        .output()
        .expect("the test executable starts");
    assert!(
        output.status.success() && String::from_utf8_lossy(&output.stdout).contains("1 passed"),
        "{output:?}"
    );
}

#[test]
fn undeclared_service_works_with_randomized_settings() {
    let scenario = Scenario::builder("vary")
        .toml("profile = 'fast'")
        .duration(Duration::from_secs(5))
        .topic("orders", |topic| topic)
        .producer("shop", "orders", |shop| shop.records_per_second(4))
        .toml("vary = [{ setting = \"producer.shop.linger.ms\", values = [\"0\", \"50\"] }]")
        .build()
        .expect("the scenario is valid");
    let result = service("packer", |_| packer(baseline_rule())).run(&scenario, 1);
    assert_eq!(
        (result.failures, result.outcome.summary.simulated),
        (Vec::new(), Duration::from_secs(15))
    );
}

/// Sends one record without waiting for its acknowledgment, and then keeps running.
async fn send_one(env: Env) -> KafkaResult<()> {
    let producer: FutureProducer = ClientConfig::new().create()?;
    if env.incarnation() == 1 {
        producer
            .send(FutureRecord::to("orders").key("first").payload(""), Wait::ZERO)
            .await
            .map_err(|(error, _)| error)?;
        tokio::time::sleep(Wait::from_secs(2)).await;
    }
    let key = format!("incarnation {}", env.incarnation());
    producer
        .send(FutureRecord::to("orders").key(&key).payload(""), Wait::ZERO)
        .await
        .map_err(|(error, _)| error)?;
    std::future::pending().await
}

#[test]
fn records_may_be_reordered_across_service_restart() {
    // The network delays the last record of the first incarnation until the second incarnation has
    // written its own record.
    let faults = r#"faults = [
        { at = "1.5s", delay = { from = "shop", to = "b1", by = "3s" }, heal-after = "1.5s" },
        { at = "3s", crash = "shop", restart-after = "100ms" },
    ]"#;
    let scenario = Scenario::builder("late")
        .toml("profile = 'fast'")
        .duration(Duration::from_secs(6))
        .service("shop");
    let scenario = scenario
        .toml("topics = [{ name = \"orders\", assignment = [[1]] }]")
        .toml(faults)
        .build()
        .expect("the scenario is valid");
    let result = service("shop", send_one).run(&scenario, 1);
    let appended = result.outcome.events().iter().filter_map(|event| match &event.fact {
        Fact::Log(LogFact::RecordsAppended { batch, .. })
            if matches!(event.process, ProcessId::Broker(_)) =>
        {
            batch.records.first()?.key.clone()
        }
        _ => None,
    });
    assert_eq!(appended.collect::<Vec<_>>(), ["first", "incarnation 2", "incarnation 1"]);
    assert_eq!(result.failures, []);
}

/// Returns the trace file and the step in the `tribunal watch` command of the first failure.
fn watch_target(batch: &Batch) -> (String, usize) {
    let (_, command) =
        batch.failures[0].detail.split_once("tribunal watch ").expect("the failure has a command");
    let (file, step) =
        command.split_once(" --at ").expect("the command opens the trace at the failure");
    (file.to_owned(), step.parse().expect("the step is a number"))
}

#[test]
fn each_failed_run_writes_separate_trace_that_opens_at_failing_event() {
    let scenario = build_scenario(baseline_rule(), Clients::Service);
    let never_commits = service("packer", async |_| -> KafkaResult<()> {
        let orders: StreamConsumer = ClientConfig::new()
            .set("group.id", "packers")
            .set("enable.auto.commit", "false")
            .create()?;
        orders.subscribe(&["orders"])?;
        loop {
            orders.recv().await?;
        }
    });
    let first = never_commits.run_seeds(&scenario, 1..2);
    let second = never_commits.run_seeds(&scenario, 1..2);
    assert!(
        first.failures[0].detail.contains("value `order at 4s` at offset 0 of orders-0"),
        "{:?}",
        first.failures
    );
    let ((file, step), (other_file, _)) = (watch_target(&first), watch_target(&second));
    assert_ne!(file, other_file);
    let trace = Trace::read(file.as_ref()).expect("the trace was written");
    assert!(matches!(trace.events[step].fact, Fact::Client(ClientFact::SendInvoked { .. })));
}
