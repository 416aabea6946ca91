//! Tests that the report of a failed property explains that property.

use tribunal::prelude::*;
use tribunal::trial::diagnosis::{Diagnosis, Trigger};
use tribunal_tests::generated::without_expectations;
use tribunal_tests::parse_valid;

use super::{durable, panic_message, shop};

#[test]
fn trigger_and_fix_are_confirmed_and_the_trace_keeps_the_property() -> TestResult {
    let shop = shop(|till| till.acks(Acks::Leader));
    let failure = durable(&shop)
        .save_regressions(false)
        .check_random(&FaultModel::default().overlap(1))
        .expect_err("the property is false");
    let incident = failure.diagnosis().for_check("durable").expect("the property has an incident");
    assert!(
        matches!(&incident.trigger, Trigger::Minimal(faults) if faults.len() == 1),
        "{failure}"
    );
    assert!(
        incident
            .fix
            .as_ref()
            .is_some_and(|fix| fix.seeds > 0 && fix.settings == ["producer.till.acks=all"]),
        "{failure}"
    );

    let file =
        failure.command().and_then(|it| it.strip_prefix("tribunal watch ")).unwrap_or_default();
    let replayed = Diagnosis::from_trace(
        failure.scenario(),
        &tribunal::Trace::from_file(file.trim_matches('\''))?,
    );
    assert_eq!(
        replayed.leading().map(|it| (&it.symptom, it.cause())),
        Some((&incident.symptom, incident.cause()))
    );
    Ok(())
}

#[test]
fn run_ends_soon_after_an_invariant_is_violated() {
    let shop = shop(|till| till);
    let trial = Trial::new(&shop)
        .always("full-isr", |run| run.isr("orders", 0).is_none_or(|isr| isr.len() == 3));
    let failure = trial
        .save_regressions(false)
        .check_random(&FaultModel::new([ChaosKind::Crash]))
        .expect_err("the ISR shrinks");
    let incident = failure.diagnosis().for_check("full-isr").expect("the property has an incident");
    assert!(
        failure.scenario().duration.0 <= incident.at.0 + 200_000
            && incident.cause().contains("crash"),
        "{failure}"
    );
}

#[test]
fn known_bug_is_accepted_only_by_its_name_and_for_its_records() {
    let (_, text) =
        tribunal::scenario::embedded("found/idempotent-duplicates").expect("the scenario exists");
    let scenario = parse_valid(&without_expectations(text).to_string());
    let topic = &scenario.topics.first().expect("the scenario has a topic").name;
    let trial = || Trial::new(&scenario).require(Property::no_duplicates(topic));
    let result =
        |trial: Trial<'_>| trial.start(scenario.seed).finish().map_err(|it| it.to_string());
    assert!(
        result(trial())
            .is_err_and(|text| text.contains("accept_known_bug(\"idempotent-duplicates\")"))
    );
    for name in ["idempotent-duplicates", "found/idempotent-duplicates"] {
        assert_eq!(result(trial().accept_known_bug(name)), Ok(()));
    }
    assert!(result(trial().accept_known_bug("sixth-batch-first")).is_err());
    let all = trial().at_end("empty", |run| Offenders::records("exists", run.stored(topic)));
    assert!(result(all.accept_known_bug("idempotent-duplicates")).is_err());
    assert!(panic_message(|| trial().accept_known_bug("typo")).contains("idempotent-duplicates"));
}

#[test]
fn note_on_slow_builds_has_the_documented_lines() {
    let page = include_str!("../../../book/src/manual/installation.md");
    assert!(page.contains(tribunal::trial::test_output::FAST_PROFILE));
}

#[test]
#[ignore = "slow"]
fn late_record_is_explained_by_the_wait_of_its_group() -> TestResult {
    let shop = Scenario::builder("late")
        .topic("orders", |topic| topic)
        .producer("till", "orders", |till| till.records_per_second(2))
        .consumer("clerk", |clerk| {
            clerk.group("billing").subscribe(["orders"]).read_from_earliest()
        })
        .build()?;
    let trial = Trial::new(&shop).at_end("prompt", |run| {
        let late = run
            .processed("orders")
            .filter(|it| it.time().as_secs() > 30 && run.times_processed(it) == 1);
        Offenders::records("was late", late)
    });
    let failure = trial
        .save_regressions(false)
        .check_random(
            &FaultModel::new([ChaosKind::ClientCrash]).lasting_up_to(Duration::from_secs(2)),
        )
        .expect_err("a session lasts 45 s");
    assert!(
        failure
            .diagnosis()
            .for_check("prompt")
            .is_some_and(|it| it.cause().contains("session.timeout.ms")),
        "{failure}"
    );
    Ok(())
}
