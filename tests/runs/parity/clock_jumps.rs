//! Compares the effects of wall clock jumps with those on Apache Kafka 4.3.0.
//! `tests/data/clocks/README.md` defines the outcomes.

use tribunal::VerdictStatus;
use tribunal::event::{
    ClientFact, ControllerFact, Fact, GroupFact, RaftFact, ReplicaFact, TransactionFact,
};
use tribunal::time::{Duration, Instant};
use tribunal::trial::Outcome;
use tribunal_tests::{first_or_all, quick_or, run_text};

const JUMP: Instant = Instant(20_250_000);

fn situation(name: &str) -> String {
    std::fs::read_to_string(format!("{}/data/clocks/{name}.toml", env!("CARGO_MANIFEST_DIR")))
        .expect("each row has a scenario")
}

fn has_outcome(outcome: &Outcome, column: &str) -> bool {
    let occurs = |from: u64, to: u64, is_match: fn(&Fact) -> bool| {
        let period = JUMP.plus(Duration::from_secs(from))..JUMP.plus(Duration::from_secs(to));
        outcome.events().iter().any(|event| period.contains(&event.at) && is_match(&event.fact))
    };
    let is_abort = |fact: &Fact| {
        matches!(fact, Fact::Transaction(TransactionFact::TransactionTimedOut { .. }))
    };
    match column {
        "quorum_election" => {
            occurs(0, 60, |fact| matches!(fact, Fact::Raft(RaftFact::QuorumLeaderElected { .. })))
        }
        "broker_fenced" => occurs(0, 60, |fact| {
            matches!(fact, Fact::Controller(ControllerFact::BrokerFenced { .. }))
        }),
        "isr_shrinks" => {
            occurs(0, 60, |fact| matches!(fact, Fact::Replica(ReplicaFact::IsrProposed { .. })))
        }
        "member_removed" => {
            occurs(0, 60, |fact| matches!(fact, Fact::Group(GroupFact::MemberLeft { .. })))
        }
        "commits_stall" => {
            !occurs(10, 55, |fact| matches!(fact, Fact::Group(GroupFact::OffsetCommitted { .. })))
        }
        "assignment_stalls" => !occurs(9, 60, |fact| {
            matches!(
                fact,
                Fact::Client(ClientFact::PartitionsAssigned { partitions, .. })
                    if !partitions.is_empty()
            )
        }),
        "aborted_early" => occurs(0, 20, is_abort),
        "aborted" => occurs(0, 60, is_abort),
        "sends_fail" => occurs(0, 60, |fact| {
            matches!(
                fact,
                Fact::Client(ClientFact::SendFailed { .. } | ClientFact::SendUnknown { .. })
            )
        }),
        "sends_stall" => (0..50).any(|from| {
            !occurs(from, from + 10, |fact| {
                matches!(fact, Fact::Client(ClientFact::SendAcknowledged { .. }))
            })
        }),
        _ => panic!("unknown column {column}"),
    }
}

#[test]
fn clock_jumps_have_same_outcome_as_in_kafka() {
    let mut rows = include_str!("../../data/clocks/kafka-4.3.0.tsv")
        .lines()
        .map(|line| line.split('\t').collect::<Vec<_>>());
    let columns = rows.next().expect("the table has a header");
    let mut differences = Vec::new();
    // The first row is the control, which has no clock jump.
    for row in first_or_all(rows.skip(quick_or(1, 0))) {
        let name = row.first().expect("a row has a name");
        // Some outcomes are races, so the majority of three seeds counts.
        let runs = [1, 2, 3].map(|seed| run_text(&situation(name), seed));
        for (column, expected) in
            columns.iter().zip(&row).filter(|(_, cell)| ["yes", "no"].contains(cell))
        {
            if (runs.iter().filter(|run| has_outcome(run, column)).count() >= 2)
                != (*expected == "yes")
            {
                differences.push(format!("{name}: Kafka has {column} = {expected}"));
            }
        }
    }
    assert!(differences.is_empty(), "{differences:#?}");
}

#[test]
fn backward_jump_delays_election_and_its_deadline_until_clock_has_caught_up() {
    let run = |duration: &str, config: &str| {
        run_text(
            &format!(
                "name = 'voter'
        profile = 'fast'
        randomness = 'none'
        duration = '{duration}'
        heal-time = '10s'
        cluster = {{ brokers = 1, controllers = 3, config = {{ {config} }} }}
        topics = [{{ name = 't' }}]
        producers = [{{ id = 'p1', topic = 't', send = [{{ at = '1s', value = 'a' }}] }}]
        faults = [{{ at = '2s', clock-jump = {{ process = 'k2', by = '-30s' }} }}, {{ at = '3s', \
                 crash = 'k1' }}]"
            ),
            1,
        )
    };
    let (early, late) = (run("30s", ""), run("50s", ""));
    assert_eq!((early.counts.quorum_elections, late.counts.quorum_elections), (1, 2));
    assert_eq!(early.verdict.status(), VerdictStatus::Passed);
    assert!(early.verdict.recovery.after_run.as_millis() >= 2_000);
    assert_eq!(late.verdict.status(), VerdictStatus::Passed);
    assert_eq!(
        run("50s", "'controller.quorum.fetch.timeout.ms' = 60000").verdict.status(),
        VerdictStatus::Failed
    );
}
