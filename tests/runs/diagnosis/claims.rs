//! Tests that the claims of reports hold, and that the checker rejects false ones.

use std::collections::BTreeSet;

use tribunal::check::Harm;
use tribunal::ids::{BrokerId, ProcessId, Step};
use tribunal::trial::diagnosis::Diagnosis;
use tribunal::{Duration, Instant, Scenario, Trial};
use tribunal_core::internal::{Bound, Checker, Claim, WaitReason, claims, trace_waits};
use tribunal_tests::generated::{Generator, cases};
use tribunal_tests::parse_valid;

const CHAOS: [&str; 15] = [
    "safe-settings",
    "groups-dense",
    "transactions",
    "elections",
    "squall",
    "groups-aimed",
    "late-messages",
    "quorum",
    "transactions-aimed",
    "producers",
    "readers",
    "shares",
    "operators",
    "replicas-aimed",
    "configurations",
];

/// Returns a run with random faults for an even case, and a generated scenario for an odd one.
fn scenario(case: u64) -> Scenario {
    if case % 2 == 1 {
        return parse_valid(&Generator::scenario(case));
    }
    let name = CHAOS.iter().cycle().nth(usize::try_from(case / 2).unwrap_or(0) % CHAOS.len());
    Scenario::embedded(name.expect("the cycle is endless"))
        .expect("it exists")
        .expect("it is valid")
}

#[test]
fn claims_hold_and_nearly_all_of_each_wait_has_a_reason() {
    let mut wrong = Vec::new();
    let [mut count, mut waits, mut total, mut recorded] = [0; 4];
    for case in cases(6, 120) {
        let scenario = scenario(case);
        let mut diagnosis = Diagnosis::from_seed(&scenario, case);
        // The generated scenarios are small, so some of them also get their reruns.
        if case % 8 == 1 {
            diagnosis = diagnosis.tested(&scenario, 100_000);
        }
        let run = format!("{} --seed {case}", scenario.name);
        count += claims(&diagnosis).len() as u64;
        wrong.extend(
            claims(&diagnosis)
                .iter()
                .filter(|(_, holds)| !holds)
                .map(|(claim, _)| format!("{run}: {claim:?}")),
        );
        if case % 2 == 1 && claims(&diagnosis).iter().any(|(_, holds)| !holds) {
            println!("{run} is:\n{}", scenario.text);
        }
        for incident in &diagnosis.incidents {
            let is_stall = matches!(
                incident.kind,
                Harm::StalledWrites
                    | Harm::StalledReads
                    | Harm::Open
                    | Harm::Leaderless
                    | Harm::Lag
            );
            // The size of an incident with failed sends is their number.
            if (incident.waited.is_empty() && !is_stall) || incident.kind == Harm::FailedSends {
                continue;
            }
            let sum: u64 = incident.waited.iter().map(|it| it.length.0).sum();
            assert!(incident.waited.is_empty() || sum == incident.size(), "{run}: {incident}");
            let known: u64 =
                incident.waited.iter().filter(|it| it.reason.is_some()).map(|it| it.length.0).sum();
            if known * 2 < incident.size() {
                println!("mostly unexplained in {run}: {}", incident.symptom);
            }
            waits += 1;
            total += incident.size();
            recorded += known;
        }
    }
    println!(
        "{} of {count} claims fail; {waits} waits; {recorded} of {total} µs have a reason",
        wrong.len()
    );
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert!(waits > 0 && recorded * 100 >= total * 95);
}

/// Changes one value of a claim. Returns the claim's kind, or `None` if the events cannot refute it.
fn falsify(claim: &mut Claim) -> Option<&'static str> {
    Some(match claim {
        Claim::Event { steps, .. } => {
            *steps = vec![Step(0)];
            "event"
        }
        Claim::Count { count: Bound::Exactly(count) | Bound::AtLeast(count), .. } => {
            *count += 1;
            "count"
        }
        Claim::State { wait: (process, WaitReason::Fault(..)), .. } => {
            *process = ProcessId::Broker(BrokerId(3));
            "state"
        }
        Claim::Count { .. } | Claim::State { .. } => return None,
        Claim::Gap { from, to, .. } => {
            (*from, *to) = (Instant::ZERO, Instant(u64::MAX));
            "gap"
        }
        Claim::Value { value, .. } => {
            *value += 1;
            "value"
        }
        Claim::Measure { value, .. } => {
            *value += 1;
            "measure"
        }
        Claim::Time { length, .. } => {
            *length = length.plus(Duration(1));
            "time"
        }
        Claim::Setting { value, .. } => {
            value.push('0');
            "setting"
        }
    })
}

#[test]
fn checker_rejects_a_falsified_claim_of_each_kind() {
    let scenario = parse_valid(
        "name = 'claims'
        duration = '100s'
        cluster = { brokers = 3, config = { 'offsets.topic.num.partitions' = 1 } }
        topics = [{ name = 't', assignment = [[1, 2, 3]] }]
        producers = [{ id = 'p', topic = 't', load = { from = '10s', until = '60s', rate = 2 } }]
        consumers = [{ id = 'c', group = 'g', topics = ['t'] }]
        faults = [{ at = '12s', crash = 'b1', restart-after = '20s' }, { at = '43s', crash = 'c', restart-after = '1s' }]",
    );
    let trace = Trial::new(&scenario).run(1).trace.expect("the run was recorded");
    let waits = trace_waits(&scenario, &trace);
    let checker = Checker::new(&scenario, &trace, &waits);
    let mut kinds = BTreeSet::new();
    let diagnosis = Diagnosis::from_trace(&scenario, &trace);
    let untested = claims(&diagnosis);
    let tested = claims(&diagnosis.tested(&scenario, 300_000));
    // The first rerun is the same as the run itself.
    let measure = tested.into_iter().find(|(it, _)| matches!(it, Claim::Measure { .. }));
    for (mut claim, _) in untested.into_iter().chain(measure) {
        assert!(checker.holds(&claim), "{claim:?}");
        if let Some(kind) = falsify(&mut claim) {
            assert!(!checker.holds(&claim), "{claim:?}");
            kinds.insert(kind);
        }
    }
    assert_eq!(
        Vec::from_iter(kinds),
        ["count", "event", "gap", "measure", "setting", "state", "time", "value"]
    );
}

#[test]
#[ignore = "slow"]
fn claims_hold_with_a_superseded_leader_and_a_record_that_two_members_processed() {
    for case in
        [10_274, 10_588, 10_612, 10_694, 10_738, 10_846, 11_324, 11_606, 11_622, 11_674, 12_598]
    {
        let mut wrong = claims(&Diagnosis::from_seed(&scenario(case), case));
        wrong.retain(|(_, holds)| !holds);
        assert!(wrong.is_empty(), "{case}: {wrong:?}");
    }
}

#[test]
#[ignore = "slow"]
fn deleted_topic_lost_group_and_former_coordinator_cause_no_wait() {
    for case in [264, 19, 470] {
        for incident in Diagnosis::from_seed(&scenario(case), case).incidents {
            let mut unexplained = incident.waited.iter().filter(|it| it.reason.is_none());
            assert!(
                unexplained.all(|it| it.length < Duration::from_secs(10)),
                "{case}: {incident}"
            );
        }
    }
}

#[test]
fn loss_names_a_reassignment_that_removed_the_intact_replicas() {
    let scenario = parse_valid(
        "name = 'reduced'
        profile = 'fast'
        duration = '30s'
        cluster = { brokers = 3, config = { 'broker.session.timeout.ms' = 9000 } }
        topics = [{ name = 't', assignment = [[1, 2, 3]] }]
        producers = [{ id = 'p', topic = 't', load = { from = '1s', until = '4s', rate = 6 } }]
        faults = [{ at = '4100ms', power-off = 'b1', restart-after = '3s' }]
        admin = [{ at = '6s', do = 'reassign t-0 to 1' }]",
    );
    let diagnosis = Diagnosis::from_seed(&scenario, 1);
    let loss = diagnosis.incidents.iter().find(|it| it.kind == Harm::Lost);
    let cause = loss.expect("the power failure loses records").cause();
    assert!(cause.contains("then left the partition with 1 replica"), "{cause}");
    assert!(claims(&diagnosis).iter().all(|(_, holds)| *holds));
}

#[test]
fn idle_time_after_a_failed_send_is_no_wait() {
    let scenario = parse_valid(
        "name = 'idle'
        duration = '70s'
        cluster = { brokers = 1 }
        topics = [{ name = 't' }]
        producers = [{ id = 'p', topic = 't', config = { retries = 0, 'request.timeout.ms' = 10000 }, send = [{ at = '3s' }, { at = '40s' }, { at = '60s' }] }]
        faults = [{ at = '1s', forget-connections = ['p', 'b1'], idle-timeout = '30s', heal = 'never' }]",
    );
    let diagnosis = Diagnosis::from_seed(&scenario, 1);
    let stall = diagnosis.incidents.iter().find(|it| it.kind == Harm::StalledWrites);
    assert_eq!(stall.map(|it| it.size() / 1_000_000), Some(10), "{diagnosis}");
}
