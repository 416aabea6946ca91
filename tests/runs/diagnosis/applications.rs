//! Tests the diagnosis of applications with a simulated consumer that the scenario does not
//! declare, which looks like a service.

use tribunal::check::client_summary::applications::Applications;
use tribunal::trial::diagnosis::Diagnosis;
use tribunal::trial::verdict::{ApplicationEvidence, Requirements, Verdict};
use tribunal_tests::{parse_valid, run_text};

fn diagnose(commit: &str, fault: &str) -> Diagnosis {
    let text = format!(
        "name = 'shop'
        duration = '20s'
        profile = 'fast'
        cluster = {{ brokers = 3 }}
        topics = [{{ name = 'orders' }}, {{ name = 'parcels' }}]
        producers = [{{ id = 'p1', topic = 'orders', config = {{ 'enable.idempotence' = false }}, load = {{ from = '1s', until = '2s', rate = \
         10, keys = 100000 }} }}]
        faults = [{{ {fault} }}]
        [[consumers]]
        id = 'packer'
        start = '3s'
        group = 'g'
        topics = ['orders']
        config = {{ 'auto.offset.reset' = 'earliest', 'session.timeout.ms' = 6000 }}
        processing = {{ per-record = '200ms', commit = '{commit}', writes = {{ topic = 'parcels' \
         }} }}"
    );
    let (mut scenario, trace) =
        (parse_valid(&text), run_text(&text, 1).trace.expect("the run keeps its trace"));
    scenario.consumers.clear();
    let (applications, names) = (Applications::default(), trace.names());
    let requirements = Requirements::default().each("orders", "parcels");
    Diagnosis::from_test(
        &scenario,
        &trace,
        &Verdict::from_applications(
            &ApplicationEvidence::new(&applications, &names, ""),
            &requirements,
        ),
    )
}

#[test]
fn order_of_commit_and_output_decides_cause() {
    let crash = "after = '4 records in parcels', delay-after = '100ms', crash = 'packer', \
                 restart-after = '1s'";
    for (commit, fault, expected) in [
        ("before", crash, Some("commit-before-output")),
        ("after", crash, Some("stopped-before-commit")),
        ("before", "at = '15s', crash = 'packer'", None),
    ] {
        let diagnosis = diagnose(commit, fault);
        let worst = diagnosis.incidents.first().filter(|worst| worst.kind.concerns_records());
        let rule = worst
            .map(|worst| worst.mechanism.as_ref().map_or("unknown", |mechanism| mechanism.rule));
        assert_eq!(rule, expected, "{commit}: {diagnosis}");
    }
}
