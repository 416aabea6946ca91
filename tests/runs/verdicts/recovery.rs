//! Tests that the recovery phase decides every run, and that it changes nothing before it.

use tribunal::event::{Fact, FaultAction, FaultFact, LogFact};
use tribunal::sim::host::{RunOptions, Session};
use tribunal::trace::Trace;
use tribunal::trace::fingerprint::RunDigest;
use tribunal::trial::Outcome;
use tribunal::trial::verdict::RecoveryStatus;
use tribunal::trial::{CheckMonitor, checks_for};
use tribunal::{Duration, Event, Scenario, Status, Trial, Verdict, VerdictStatus};
use tribunal_checks::internal::recovery_state;
use tribunal_core::internal::scripted_trial;
use tribunal_sim::internal::recover;
use tribunal_tests::generated::{Generator, cases};
use tribunal_tests::parse_valid;

use super::{failed_checks, run, text_of};
use tribunal_model::plan::OUTAGE_FAULT;

const CRASHES: &str = "processing = { commit = 'after', fails-on = 'bad', on-failure = 'restart' }";

/// Returns a scenario with four orders and one consumer, to which `consumer` adds keys.
fn shop_text(consumer: &str, rest: &str) -> String {
    format!(
        "name = 'shop'\nprofile = 'fast'\nduration = '3s'\n{rest}
[cluster]
brokers = 3
[[topics]]
name = 'orders'
assignment = [[1, 2, 3]]
config = {{ 'min.insync.replicas' = 2, 'retention.ms' = -1 }}
[[topics]]
name = 'parcels'
[[producers]]
id = 'till'
topic = 'orders'
send = [
  {{ at = '2s', value = 'a' }}, {{ at = '2.2s', value = 'bad' }},
  {{ at = '2.4s', value = 'c' }}, {{ at = '2.6s', value = 'd' }},
]
[[consumers]]
id = 'packer'
group = 'packers'
topics = ['orders']
config = {{ 'auto.offset.reset' = 'earliest', 'isolation.level' = 'read_committed' }}
{consumer}"
    )
}

fn shop(consumer: &str, rest: &str) -> Scenario {
    parse_valid(&shop_text(consumer, rest))
}

fn trace(outcome: &Outcome) -> &Trace {
    outcome.trace.as_ref().expect("the trial keeps its trace")
}

fn records(outcome: &Outcome) -> String {
    outcome.verdict.records.expect("a run has an account").to_string()
}

#[track_caller]
fn assert_result(scenario: &Scenario, status: RecoveryStatus, label: &str) -> Outcome {
    let outcome = run(scenario);
    let verdict = &outcome.verdict;
    assert_eq!(verdict.recovery.status, status, "{}", verdict.recovery);
    assert!(verdict.conclusion().starts_with(label), "{verdict}");
    let (replayed, checks, _) = Verdict::from_trace(scenario, trace(&outcome));
    assert_eq!(replayed.conclusion(), verdict.conclusion());
    assert_eq!(replayed.recovery, verdict.recovery);
    assert_eq!(checks, outcome.checks);
    outcome
}

/// Returns the events of a complete recovery phase.
fn phase_events(scenario: &Scenario, seed: u64) -> Vec<Event> {
    let mut checks = checks_for(scenario);
    let mut session = Session::new(scenario, &RunOptions::from_seed(seed));
    session.run_to_end(&mut |event, _| checks.observe(event));
    let mut events = Vec::new();
    recover(session, scenario, seed, &mut CheckMonitor::new(&mut checks), Some(&mut events));
    assert_eq!(recovery_state(&checks).stuck(), [], "seed {seed}");
    events.into_iter().map(|(event, _)| event).collect()
}

#[test]
fn slow_consumer_finishes_after_the_run() {
    let scenario = shop("processing = { per-record = '4s', commit = 'after' }", "");
    let outcome = assert_result(&scenario, RecoveryStatus::Complete, "PASSED");
    assert_eq!(records(&outcome), "4 acknowledged: 4 processed");
    assert_eq!((outcome.counts.acked, outcome.counts.processed), (4, 0));
    assert!(outcome.verdict.recovery.after_run > Duration::from_secs(14));
    assert_eq!(trace(&outcome).recovery_start(), None);
    assert_eq!(outcome.check("converges").map(|it| it.status), Some(Status::Ok));
}

#[test]
fn crash_loop_is_stuck_and_its_trace_keeps_its_hash() {
    let scenario = shop(CRASHES, "");
    let outcome = assert_result(&scenario, RecoveryStatus::Stuck, "FAILED");
    assert_eq!(failed_checks(&outcome), ["recovery-completes"]);
    assert_eq!(records(&outcome), "4 acknowledged: 1 processed, 3 unprocessed");
    let owed = Vec::from_iter(outcome.verdict.recovery.owed());
    assert_eq!(owed, ["packer keeps failing to process offset 1 of orders-0"]);

    let scripted = scripted_trial(&scenario).run(scenario.seed);
    assert_eq!(trace(&outcome).recovery_start(), trace(&scripted).last());
    assert_eq!((outcome.hash, outcome.counts), (scripted.hash, scripted.counts));
    assert_eq!(
        RunDigest::from_events(&trace(&outcome).events),
        RunDigest::from_events(scripted.events())
    );
    assert!(outcome.events() == scripted.events());
    let path = std::path::Path::new(env!("CARGO_TARGET_TMPDIR")).join("crash-loop.trace");
    trace(&outcome).write(&path).expect("the directory is writable");
    assert!(Trace::read(&path).as_ref() == Ok(trace(&outcome)));
}

#[test]
fn pipeline_that_never_commits_is_stuck() {
    let pipeline = |timeout: u32| {
        let writes =
            format!("topic = 'parcels', config = {{ 'transaction.timeout.ms' = {timeout} }}");
        let keys = format!("per-poll = '3s', commit = 'transaction', writes = {{ {writes} }}");
        shop(&format!("processing = {{ {keys} }}"), "")
    };
    assert_result(&pipeline(1_000), RecoveryStatus::Stuck, "FAILED");
    assert_result(&pipeline(6_000), RecoveryStatus::Complete, "PASSED");
}

#[test]
fn only_a_matching_expectation_accepts_a_stall() {
    for (expect, label) in [
        ("allow = ['unread']", "PASSED"),
        ("may-violate = ['recovery-completes']", "PASSED"),
        ("violated = ['recovery-completes']", "AS EXPECTED"),
        ("counts = { processed = '= 1' }", "AS EXPECTED"),
        ("allow = ['idle', 'open', 'leaderless']", "FAILED"),
        ("counts = { processed = '<= 4' }", "FAILED"),
        ("counts = { acked = '= 4' }", "FAILED"),
    ] {
        let scenario = shop(CRASHES, &format!("expect = {{ {expect} }}"));
        assert_result(&scenario, RecoveryStatus::Stuck, label);
    }
}

#[test]
fn temporary_faults_end_and_permanent_faults_stay() {
    let crashes = |at: &str, end: &str| {
        let faults =
            ["b2", "b3"].map(|broker| format!("{{ at = '{at}', crash = '{broker}'{end} }}"));
        shop("", &format!("faults = [{}]", faults.join(", ")))
    };
    let mut temporary = crashes("2.3s", ", restart-after = '1ms'");
    for fault in &mut temporary.faults {
        fault.lasts = Some(Duration::from_secs(3_600));
    }
    let outcome = assert_result(&temporary, RecoveryStatus::Complete, "PASSED");
    assert!(outcome.verdict.recovery.after_run < Duration::from_secs(15));
    assert_result(&crashes("2.3s", ""), RecoveryStatus::Stuck, "NO VERDICT");
    assert_result(&crashes("2.9s", ""), RecoveryStatus::Stuck, "PASSED");
    let unrelated = shop(CRASHES, "faults = [{ at = '1.9s', crash = 'b3' }]");
    assert_result(&unrelated, RecoveryStatus::Stuck, "FAILED");
}

#[test]
fn random_faults_do_not_improve_a_verdict() {
    let scenario = parse_valid(&text_of("writes-never-resume"));
    for scenario in [&Scenario { chaos: None, ..scenario.clone() }, &scenario] {
        let verdict = Trial::new(scenario).keep_trace(false).run(8_100_000).verdict;
        assert_eq!(verdict.status(), VerdictStatus::NoVerdict, "{verdict}");
    }
}

#[test]
fn pattern_need_not_match_every_topic() {
    let with_pattern = |pattern: &str| {
        let other =
            "[[producers]]\nid = 'post'\ntopic = 'parcels'\nsend = [{ at = '2s', value = 'x' }]";
        let text = shop_text(other, "");
        parse_valid(&text.replace("topics = ['orders']", &format!("pattern = '{pattern}'")))
    };
    assert_result(&with_pattern("ord.*"), RecoveryStatus::Complete, "PASSED");
    assert_result(&with_pattern("odr.*"), RecoveryStatus::Complete, "NO VERDICT");
}

#[test]
#[ignore = "slow"]
fn endless_work_reaches_the_limit_and_does_not_pass() {
    let echo = "processing = { commit = 'after', writes = { topic = 'orders' } }";
    let text = shop_text(echo, "expect = { allow = ['unread', 'idle'] }");
    // Unlike a value, a tombstone does not grow each time that it is copied.
    let scenario = parse_valid(&text.replace("value =", "key ="));
    let verdict = Trial::new(&scenario).keep_trace(false).run(1).verdict;
    assert_eq!(verdict.recovery.status, RecoveryStatus::Unfinished);
    assert_eq!(verdict.status(), VerdictStatus::NoVerdict);
}

#[test]
fn phase_waits_for_retention_that_is_due() {
    let deletes_segment = |retention: &str| {
        // The first retention check precedes the records, and the second follows the run.
        let early = "brokers = 3\nconfig = { 'log.initial.task.delay.ms' = 100 }";
        let text = shop_text("", "").replace("= -1", retention).replace("brokers = 3", early);
        let events = phase_events(&parse_valid(&text), 1);
        events.iter().any(|it| matches!(it.fact, Fact::Log(LogFact::SegmentDeleted { .. })))
    };
    assert!(deletes_segment("= 100, 'segment.ms' = 100"));
    assert!(!deletes_segment("= 3600000, 'segment.ms' = 100"));
}

#[test]
fn some_seeds_of_a_search_recover_without_a_process() {
    let outages = |rest: &str| {
        let scenario = shop("", rest);
        let events = (0..16).flat_map(|seed| phase_events(&scenario, seed));
        events
            .filter(|it| {
                matches!(&it.fact, Fact::Fault(FaultFact::FaultDrawn { fault: OUTAGE_FAULT, description })
                    if matches!(description.action, FaultAction::Crash | FaultAction::Cut { .. }))
            })
            .count()
    };
    let chaos = "[chaos]\nfrom = '1s'\nuntil = '2s'\nevery = '200ms'\nlasts = ['1ms', '5ms']\n\
                 kinds = ['pause']";
    assert!((1..8).contains(&outages(chaos)));
    assert_eq!(outages(""), 0);
}

#[test]
fn shutdown_of_a_crashed_broker_ends() {
    for targets in ["'b1'", "['b1', 'b2']"] {
        let faults = format!(
            "faults = [{{ at = '1s', crash = 'b1', restart-after = '1s' }}, \
             {{ at = '1500ms', shutdown = {targets}, restart-after = '1490ms' }}]"
        );
        let scenario = shop("", &faults);
        let ends = phase_events(&scenario, scenario.seed).into_iter().filter(|event| {
            matches!(event.fact, Fact::Fault(FaultFact::FaultHealed { fault, .. }) if fault.0 == 1)
        });
        assert_eq!(ends.count(), 1, "{targets}");
        assert_eq!(run(&scenario).verdict.recovery.status, RecoveryStatus::Complete);
    }
}

#[test]
fn idle_time_does_not_change_whether_a_run_recovers() {
    let mut mismatches = Vec::new();
    for case in cases(3, 200) {
        let mut scenario = parse_valid(&Generator::scenario(case));
        scenario.faults.retain(|fault| fault.lasts.is_some());
        let faults = scenario.faults.iter().filter_map(|it| Some(it.when.time()?.plus(it.lasts?)));
        let loads = scenario.producers.iter().filter_map(|it| Some(it.load?.until));
        let starts = scenario.consumers.iter().map(|it| it.start);
        let commands = scenario.consumers.iter().flat_map(|it| &it.commands);
        let commands = commands.chain(&scenario.admin_commands).map(|(at, _)| *at);
        let end = faults.chain(loads).chain(starts).chain(commands).max().unwrap_or_default();
        let [short, long] = [1, 2 + case % 20].map(|idle| {
            scenario.duration = Duration(end.0).plus(Duration::from_secs(idle));
            Trial::new(&scenario).keep_trace(false).run(case).verdict.recovery
        });
        let is_decided = matches!(short.status, RecoveryStatus::Complete | RecoveryStatus::Stuck);
        if !is_decided || short.status != long.status {
            mismatches.push(format!("case {case}: {short}, but with idle time {long}"));
        } else if short.status == RecoveryStatus::Stuck {
            eprintln!("case {case}: {short}");
        }
    }
    assert!(mismatches.is_empty(), "{}", mismatches.join("\n"));
}

#[test]
fn consumer_that_a_random_fault_has_stopped_is_restarted() {
    for (name, seed) in [("admin-actions", 9_000_118), ("groups", 9_000_054)] {
        let verdict = tribunal::run(&parse_valid(&text_of(name)), seed).verdict;
        assert!(
            verdict.is_passed() && verdict.recovery.status == RecoveryStatus::Complete,
            "{verdict}"
        );
    }
}

#[test]
fn recreated_topic_has_its_own_settings_and_unread_records() {
    for seed in [9_000_175, 9_000_194, 0x0089_54dd] {
        let verdict = tribunal::run(&parse_valid(&text_of("admin-actions")), seed).verdict;
        assert!(verdict.is_passed(), "{verdict}");
    }
}

/// Asserts that a stall has an excuse, but not after `edit` has changed the events.
fn assert_stall_needs(scenario: &Scenario, seed: u64, reason: &str, edit: fn(&mut Event)) {
    let sampled = scenario.for_seed(seed);
    let mut checks = checks_for(&sampled);
    let mut events = Vec::new();
    let mut session = Session::new(scenario, &RunOptions::from_seed(seed));
    session.run_to_end(&mut |event, source| {
        checks.observe(event);
        events.push((event.clone(), source));
    });
    recover(session, &sampled, seed, &mut CheckMonitor::new(&mut checks), Some(&mut events));
    let mut edited = checks_for(&sampled);
    for (event, _) in &mut events {
        edit(event);
        edited.observe(event);
    }
    let [before, after] = [checks, edited].map(|checks| checks.into_report().violations);
    super::every_case::note(&before, &after);
    let excuses = [before, after].map(|violations| {
        let stall = violations.into_iter().find(|it| it.check == "recovery-completes");
        stall.expect("some work is stuck").excuse.map(|excuse| excuse.reason.name())
    });
    assert_eq!(excuses, [Some(reason), None]);
}

#[test]
pub(super) fn recreated_topic_excuses_a_stall_only_if_it_had_a_higher_leader_epoch() {
    assert_stall_needs(
        &super::exempt("inherited-leader-epoch"),
        1,
        "inherited-leader-epoch",
        |event| {
            if let Fact::Controller(tribunal::ControllerFact::LeaderElected { epoch, .. }) =
                &mut event.fact
            {
                epoch.0 = 0;
            }
        },
    );
}

#[test]
fn stuck_send_is_excused_only_by_a_rejected_sequence() {
    let scenario = super::unexpecting("excused/forgotten-batch");
    assert_stall_needs(&scenario, 1, "forgotten-batch", |event| {
        if let Fact::Replica(tribunal::ReplicaFact::RequestRefused { code, .. }) = &mut event.fact {
            *code = tribunal::error::ErrorCode::NotEnoughReplicas;
        }
    });
}

#[test]
pub(super) fn restart_excuses_a_stuck_send_only_if_the_leader_loaded_a_later_batch() {
    let scenario = super::unexpecting("excused/forgotten-batch");
    // The later batch has the record of another producer.
    assert_stall_needs(&scenario, 1, "forgotten-batch", |event| {
        if let Fact::Client(tribunal::ClientFact::SendInvoked { record, .. }) = &mut event.fact
            && event.at.0 > 20_000_000
        {
            std::sync::Arc::make_mut(record).digest.0 += 1;
        }
    });
}

#[test]
fn clock_beyond_the_timestamp_limit_is_a_permanent_fault() {
    let skewed = |by| {
        shop(
            "",
            &format!(
                "faults = [{{ at = '2.9s', clock-jump = {{ process = 'till', by = '{by}' }} }}]\nexpect = {{ allow = ['unused'] }}"
            ),
        )
    };
    assert_result(&skewed("61min"), RecoveryStatus::Stuck, "PASSED");
    assert_result(&skewed("59min"), RecoveryStatus::Complete, "PASSED");
}
