//! Tests the parts into which the recorded reasons divide a wait.

use tribunal::scenario::Scenario;

use tribunal::check::Harm;
use tribunal::trial::Trial;
use tribunal::trial::diagnosis::{Diagnosis, Incident};
use tribunal_core::internal::annotate;

/// Faults that overlap the wait without touching the producer or the replicas of its partition.
const HARMLESS: &str = r#"
    { at = "19s", pause = "b4", resume-after = "5s" },
    { at = "19.5s", cut = ["reader", ["b4"]], heal-after = "40s" },
    { at = "21s", crash = "reader", restart-after = "3s" },"#;

fn scenario(fault: &str, min_isr: u32) -> Scenario {
    let text = format!(
        r#"name = "wait"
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
    incidents.find(|it| it.kind == Harm::StalledWrites).expect("the producer waited")
}

#[test]
fn largest_part_leads_to_the_harmful_fault_and_to_no_other() {
    for (fault, min_isr, reason, origin) in [
        (
            r#"cut = ["b1", ["app", "b2", "b3", "k1"]], heal-after = "40s""#,
            2,
            "for a response from b1; request.timeout.ms=30000 expired once",
            "the network partition at 20.000s held up the messages between app and b1",
        ),
        (
            r#"crash = "b1", restart-after = "30s""#,
            2,
            "to retry after NETWORK_EXCEPTION",
            "the controller had not fenced b1 yet (broker.session.timeout.ms=9000), and b1 was down",
        ),
        (
            r#"pause = "b2", resume-after = "6s""#,
            2,
            "for a response from b1",
            "b2 was paused from 20.000s",
        ),
        (
            r#"shutdown = "b3", restart-after = "30s""#,
            3,
            "to retry after NOT_ENOUGH_REPLICAS",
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
            largest.origins.join(" ").replace(". In turn,", ", and").contains(origin),
            "{fault}: {incident}"
        );
        let all = largest.origins.concat();
        assert!(!all.contains("b4") && !all.contains("reader"), "{fault}: {incident}");
    }
}

#[test]
fn saved_trace_keeps_its_reasons_and_another_gets_only_what_its_events_show() {
    let recorded = scenario(r#"pause = "b1", resume-after = "6s""#, 2);
    let mut trace = Trial::new(&recorded).run(1).trace.expect("the run was recorded");
    let reason = |scenario: &Scenario, trace: &_| {
        stall(&Diagnosis::from_trace(scenario, trace))
            .waited
            .first()
            .and_then(|it| it.reason.clone())
    };
    assert_eq!(reason(&recorded, &trace).as_deref(), Some("for a response from b1"));

    // A replay of this scenario has other events, so only the leader's pause is known.
    let other = scenario(r#"pause = "b2", resume-after = "6s""#, 2);
    assert!(
        reason(&other, &trace)
            .is_some_and(|it| it.starts_with("while the controller had not fenced b1"))
    );

    let hash = trace.hash;
    annotate(&mut trace, &recorded);
    let directory = tempfile::tempdir().expect("the directory is created");
    let file = directory.path().join("run.trace");
    trace.write(&file).expect("the file is written");
    let saved = tribunal::Trace::read(&file).expect("the file is read");
    assert_eq!(
        (saved.hash, reason(&other, &saved).as_deref()),
        (hash, Some("for a response from b1"))
    );
}
