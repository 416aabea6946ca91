//! Tests that the findings decide the verdict, and that a diagnosis explains the deciding finding.

use tribunal::check::Harm;
use tribunal::event::{ControllerFact, Fact};
use tribunal::trial::checks_for;
use tribunal::trial::diagnosis::Diagnosis;
use tribunal::trial::verdict::Standing;
use tribunal::{Scenario, Trial, Verdict, VerdictStatus};
use tribunal_tests::generated::bugs::Cause;
use tribunal_tests::generated::{cases, with_bug};
use tribunal_tests::parse_valid;

use super::{failed_checks, run, text_of, violations_after};

fn scenario(name: &str) -> Scenario {
    parse_valid(&text_of(name))
}

#[test]
fn diagnosis_begins_with_failure_among_allowed_damage() {
    for (name, seed, kind) in
        [("storm", 0x13a9, Harm::Reordered), ("squall", 7_101_009, Harm::Duplicated)]
    {
        // Without the evidence of a delayed request or a timeout, one violation has no excuse.
        let mut trace =
            tribunal::run(&scenario(name), seed).trace.expect("the run keeps its trace");
        for event in &mut trace.events {
            match event.fact.name() {
                "RecordsAppended" if kind == Harm::Reordered => {
                    event.trail.origin = event.step;
                }
                "SendUnknown" => event.at.0 -= 1,
                _ => {}
            }
        }
        let diagnosis = Diagnosis::from_trace(&scenario(name), &trace);
        let first = diagnosis.leading().expect("an incident explains the failure");
        assert_eq!((first.kind, &*first.subject, first.standing), (kind, "p1", Standing::Fails));
        let is_allowed =
            |it: &&tribunal::trial::diagnosis::Incident| it.standing == Standing::Allowed;
        assert!(diagnosis.incidents.iter().filter(is_allowed).any(|it| it.kind == kind));
        assert!(diagnosis.conclusion.starts_with("FAILED: "), "{}", diagnosis.conclusion);
    }
}

#[test]
fn one_loss_is_one_finding() {
    let findings = run(&scenario("07-truncate-hw")).verdict.findings();
    assert!(
        matches!(&findings[..], [loss] if loss.records == 1 && loss.checks.len() > 2),
        "{findings:#?}"
    );
}

#[test]
fn stuck_group_never_passes() {
    let text = text_of("stuck-broker-clock-back");
    let late_fault = "\n[[faults]]\nat = '21s'\nloss = { from = ['b1', 'b2', 'b3'], to = 'z-1', \
                      percent = 100 }\nheal = 'never'\n[[faults]]\nat = '22s'\npause = 'z-2'\n\
                      heal = 'never'";
    for (text, status) in [
        (text.clone(), VerdictStatus::Failed),
        (text.replace("process = \"b3\"", "process = \"z-1\""), VerdictStatus::Failed),
        (text.replace("\"30s\"", "\"1h\""), VerdictStatus::Failed),
        (text + late_fault, VerdictStatus::Failed),
    ] {
        let scenario = parse_valid(&text);
        assert_eq!(run(&scenario).verdict.status(), status, "{text}");
        assert_eq!(Verdict::from_batch(&tribunal::run_seeds(&scenario, 1..2)).status(), status);
    }
}

#[test]
fn predicted_stall_is_as_expected() {
    let fixed = text_of("c9")
        .replace("sync-timer = \"off\"", "")
        .replace("[\"converges\"]", "[]")
        .replace("\"= 0\"", "\">= 50\"");
    for (text, label) in [
        (fixed.replace("heal = \"never\"", "heal-after = \"39s\""), "PASSED"),
        (fixed, "AS EXPECTED"),
        (text_of("found/min-isr-lowered"), "AS EXPECTED"),
    ] {
        let conclusion = run(&parse_valid(&text)).verdict.conclusion();
        assert!(conclusion.starts_with(label), "{conclusion}");
    }
}

#[test]
fn deletion_before_first_read_is_one_finding() {
    let findings = run(&scenario("seconds-timestamp")).verdict.findings();
    let found = Vec::from_iter(findings.iter().map(|it| (it.standing, it.harm, it.records)));
    assert_eq!(found, [(Standing::Fails, Harm::Skipped, 1)]);
}

#[test]
fn later_deletion_does_not_hide_unprocessed_records() {
    let jump = "\n[[faults]]\nat = '2020ms'\nclock-jump = { process = 'b2', by = '5min' }";
    let outcome = run(&parse_valid(&(super::unexpecting("c1").text + jump)));
    let first = outcome.verdict.findings().first().map(|it| (it.standing, it.harm, it.records));
    assert!(outcome.counts.segments_deleted > 0);
    assert_eq!(first, Some((Standing::Fails, Harm::Skipped, 7)));
}

#[test]
fn last_line_names_allowed_damage() {
    let conclusion = |name| run(&scenario(name)).verdict.conclusion();
    let crash = conclusion("03-commit-crash");
    assert!(crash.contains("never processed 3 records"), "{crash}");
    assert!(crash.contains("processed 7 records again"), "{crash}");
    let stuck = conclusion("never-commits");
    assert!(stuck.starts_with("FAILED: a client could not finish its work"), "{stuck}");
    assert!(stuck.contains(" records again"), "{stuck}");
}

#[test]
fn own_aborts_and_long_transactions_are_one_note() {
    let diagnosis = Diagnosis::from_seed(&scenario("healthy-transactions"), 1);
    assert!(
        matches!(&diagnosis.incidents[..], [only] if only.standing == Standing::Note),
        "{diagnosis}"
    );
}

#[test]
fn rebalance_is_justified_only_by_change_of_racks() {
    let scenario = scenario("rack-rolling-restart");
    let outcome = run(&scenario);
    assert!(failed_checks(&outcome).is_empty(), "{}", outcome.verdict);
    let without_change = violations_after(checks_for(&scenario), &outcome, |event| {
        use ControllerFact::{BrokerFenced, BrokerUnfenced};
        !matches!(event.fact, Fact::Controller(BrokerFenced { .. } | BrokerUnfenced { .. }))
    });
    let unaware = parse_valid(&scenario.text.replace(", \"client.rack\" = \"A\"", ""));
    for violations in [without_change, violations_after(checks_for(&unaware), &outcome, |_| true)] {
        assert!(violations.iter().any(|violation| violation.kind.0 == "needless-rebalance"));
    }
}

/// The program cannot plant a bug, so its tests cover only the other generated cases.
#[test]
fn planted_bug_leads_the_diagnosis() {
    let mut failed = 0;
    for case in cases(10, 1_000) {
        let (text, Some(bug)) = with_bug(case) else { continue };
        let Cause::Planted(_) = bug.cause else { continue };
        let scenario = bug.add_to(&parse_valid(&text));
        let outcome = Trial::new(&scenario).with_client_summary().run(case);
        let trace = outcome.trace.as_ref().expect("the run keeps its trace");
        assert_eq!(Verdict::from_trace(&scenario, trace).0.findings(), outcome.verdict.findings());
        if !failed_checks(&outcome).is_empty() {
            failed += 1;
            let diagnosis = Diagnosis::from_outcome(&scenario, &outcome);
            // Skipped records also fail a run, and can come first.
            let skips = diagnosis.findings.iter().take_while(|it| it.checks == ["skipped"]).count();
            let first = if skips == 0 { diagnosis.leading() } else { diagnosis.for_finding(skips) };
            let check = first.and_then(|it| it.check);

            assert!(check.is_some_and(|it| failed_checks(&outcome).contains(&it)), "case {case}");
        }
    }
    println!("# {failed} runs with a planted bug failed");
}
