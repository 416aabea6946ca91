//! Tests the parts into which the recorded reasons divide a producer's wait.

use tribunal::scenario::Scenario;
use tribunal::time::Duration;
use tribunal::trial::Trial;
use tribunal::trial::diagnosis::{Diagnosis, Incident, IncidentKind};
use tribunal_tests::quick_or;

/// Faults that overlap the wait without touching the producer or the replicas of its partition.
const HARMLESS: &str = r#"
    { at = "19s", pause = "b4", resume-after = "5s" },
    { at = "19.5s", cut = ["reader", ["b4"]], heal-after = "40s" },
    { at = "21s", crash = "reader", restart-after = "3s" },"#;

fn scenario(fault: &str, min_isr: u32) -> Scenario {
    let text = format!(
        r#"name = "wait"
        edition = 3
        duration = "90s"
        cluster = {{ brokers = 4 }}
        topics = [{{ name = "t", assignment = [[1, 2, 3]], config = {{ "min.insync.replicas" = {min_isr} }} }}]
        producers = [{{ id = "app", topic = "t", load = {{ from = "5s", until = "80s", rate = 2 }} }}]
        consumers = [{{ id = "reader", assign = ["t-0"], from = "beginning" }}]
        faults = [{HARMLESS} {{ at = "20s", {fault} }}]"#
    );
    Scenario::read(&text, "wait.toml").unwrap_or_else(|error| panic!("{error}"))
}

fn stall(diagnosis: &Diagnosis) -> &Incident {
    let mut incidents = diagnosis.incidents.iter();
    incidents.find(|it| it.kind == IncidentKind::StalledWrites).expect("the producer waited")
}

#[test]
fn largest_part_leads_to_the_harmful_fault_and_to_no_other() {
    for (fault, min_isr, reason, origin) in [
        (
            r#"cut = ["b1", ["app", "b2", "b3", "k1"]], heal-after = "40s""#,
            2,
            "for a response from b1, until request.timeout.ms=30000 expired",
            "the network partition at 20.000s held up the messages between app and b1",
        ),
        (
            r#"crash = "b1", restart-after = "30s""#,
            2,
            "in backoff after NETWORK_EXCEPTION",
            "k1 kept b1 as the leader of t-0 (broker.session.timeout.ms=9000), and b1 was down",
        ),
        (
            r#"pause = "b2", resume-after = "6s""#,
            2,
            "for a response from b1",
            "b1 waited for b2 to replicate t-0, and b2 was paused from 20.000s",
        ),
        (
            r#"shutdown = "b3", restart-after = "30s""#,
            3,
            "in backoff after NOT_ENOUGH_REPLICAS",
            "b1 had 2 in-sync replicas of t-0 but needed 3 (min.insync.replicas), and b3 was down",
        ),
        (
            r#"delay = { from = "app", to = "b1", by = "4s" }, heal-after = "2s""#,
            2,
            "for a response from b1",
            "the fault at 20.000s delayed the messages between app and b1",
        ),
        (
            r#"response = "Produce=5s,times=1""#,
            2,
            "for a response from b1",
            "the fault at 20.000s delayed the messages between app and b1",
        ),
    ] {
        let diagnosis = Diagnosis::from_seed(&scenario(fault, min_isr), 1);
        let incident = stall(&diagnosis);
        let largest = incident.waited.first().unwrap_or_else(|| panic!("{incident}"));
        assert_eq!(largest.reason.as_deref(), Some(reason), "{fault}: {incident}");
        assert!(
            largest.origins.first().is_some_and(|it| it.contains(origin)),
            "{fault}: {incident}"
        );
        let all = largest.origins.concat();
        assert!(!all.contains("b4") && !all.contains("reader"), "{fault}: {incident}");
    }
}

#[test]
fn trace_of_another_run_gets_only_what_its_events_show() {
    let recorded = scenario(r#"pause = "b1", resume-after = "6s""#, 2);
    let trace = Trial::new(&recorded).keep_trace(true).run(1).trace.expect("the run was recorded");
    assert!(!stall(&Diagnosis::from_trace(&recorded, &trace)).waited.is_empty());
    let other = scenario(r#"pause = "b2", resume-after = "6s""#, 2);
    assert_eq!(stall(&Diagnosis::from_trace(&other, &trace)).waited, []);
}

#[test]
fn parts_add_up_and_nearly_all_of_the_time_has_a_reason() {
    let (mut waits, mut total, mut recorded, mut followed) = (0, 0, 0, 0);
    for name in ["safe-settings", "elections", "squall"].into_iter().take(quick_or(1, 3)) {
        let scenario = Scenario::embedded(name).expect("the scenario exists").expect("it is valid");
        for seed in 7_000..7_000 + quick_or(4, 20) {
            for incident in Diagnosis::from_seed(&scenario, seed).incidents {
                if !incident.symptom.contains("received no acknowledgment") {
                    continue;
                }
                let sum =
                    incident.waited.iter().fold(Duration::ZERO, |sum, it| sum.plus(it.length));
                assert_eq!(sum.0, incident.size(), "{name} --seed {seed}: {incident}");
                let known = incident.waited.iter().filter(|it| it.reason.is_some());
                recorded += known.map(|it| it.length.0).sum::<u64>();
                followed +=
                    u32::from(incident.waited.first().is_some_and(|it| !it.origins.is_empty()));
                (waits, total) = (waits + 1, total + sum.0);
            }
        }
    }
    println!("{waits} waits, {followed} with an origin; {recorded} of {total} µs have a reason");
    assert!(waits > 0 && recorded * 100 >= total * 95, "{recorded} of {total} µs have a reason");
}
