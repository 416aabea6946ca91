//! Tests the behavior differences between Kafka releases. Each test runs the same cluster with two
//! values of `[cluster] kafka = "…"`: the last release with the old behavior and the first release
//! with the new behavior.
use tribunal::error::ErrorCode;
use tribunal::event::{ApiKey, ClientFact, ControllerFact, Event, Fact};
use tribunal::ids::BrokerId;
use tribunal_tests::run_text;

const PRODUCER: &str = "[[producers]]\nid = \"p1\"\ntopic = \"orders\"\n\
                        config = { acks = \"all\", \"enable.idempotence\" = false }\n\
                        load = { from = \"3s\", until = \"28s\", rate = 20, keys = 4 }\n";

/// Runs a 30 s scenario that consists of three brokers of the given Kafka release and the TOML in
/// `body`.
fn run(kafka: &str, body: &str) -> Vec<Event> {
    let text = format!(
        "name = \"older\"\nstory = \"An older release.\"\nduration = \"30s\"\n\
         profile = \"fast\"\n\n[cluster]\nbrokers = 3\nkafka = \"{kafka}\"\n\n{body}"
    );
    let outcome = run_text(&text, 1);
    outcome.trace.expect("the run kept its trace").events
}

fn count(events: &[Event], predicate: impl Fn(&Fact) -> bool) -> usize {
    events.iter().filter(|event| predicate(&event.fact)).count()
}

/// Returns, for each of two releases, whether a matching event occurred.
fn occurs_in_releases(
    older: &str,
    newer: &str,
    body: &str,
    predicate: impl Fn(&Fact) -> bool,
) -> (bool, bool) {
    let happened = |kafka| count(&run(kafka, body), &predicate) > 0;
    (happened(older), happened(newer))
}

#[test]
fn kraft_ignores_unclean_elections_before_3_9() {
    // Broker b2 falls behind, which leaves the leader as the only in-sync replica. The leader then
    // crashes permanently.
    let body = format!(
        "[[topics]]\nname = \"orders\"\nassignment = [[1, 2]]\n\
         config = {{ \"unclean.leader.election.enable\" = true }}\n\n{PRODUCER}\n[[faults]]\n\
         at = \"5s\"\ncrash = \"b2\"\nrestart-after = \"8s\"\n\n[[faults]]\nat = \"12s\"\n\
         crash = \"b1\"\n"
    );
    let is_unclean = |fact: &Fact| {
        matches!(
            fact,
            Fact::Controller(ControllerFact::LeaderElected {
                leader: Some(BrokerId(2)),
                clean: false,
                ..
            })
        )
    };
    assert_eq!(occurs_in_releases("3.8", "3.9", &body, is_unclean), (false, true));
}

#[test]
fn auto_leader_rebalance_works_since_3_2() {
    let body = format!(
        "config = {{ \"leader.imbalance.check.interval.seconds\" = 5 }}\n\n[[topics]]\n\
         name = \"orders\"\nassignment = [[1, 2, 3]]\n\n{PRODUCER}\n[[faults]]\nat = \"5s\"\n\
         crash = \"b1\"\nrestart-after = \"3s\"\n"
    );
    let is_preferred_elected = |fact: &Fact| {
        matches!(
            fact,
            Fact::Controller(ControllerFact::LeaderElected {
                from: Some(_),
                leader: Some(BrokerId(1)),
                ..
            })
        )
    };
    assert_eq!(occurs_in_releases("3.1", "3.2", &body, is_preferred_elected), (false, true));
}

#[test]
fn isr_shrink_bumps_leader_epoch_before_3_6() {
    // Broker b3 is running but cannot reach its leader.
    let body = format!(
        "[[topics]]\nname = \"orders\"\nassignment = [[1, 2, 3]]\n\n{PRODUCER}\n[[faults]]\n\
         at = \"5s\"\ncut = [\"b3\", \"b1\"]\nheal-after = \"15s\"\n"
    );
    let shrunk_in_a_later_epoch = |fact: &Fact| match fact {
        Fact::Controller(ControllerFact::PartitionChanged { now, .. }) => {
            now.isr.len() == 2 && now.epoch.0 > 0
        }
        _ => false,
    };
    assert_eq!(occurs_in_releases("3.5", "3.6", &body, shrunk_in_a_later_epoch), (true, false));
}

#[test]
fn min_isr_can_exceed_replication_factor_before_3_7() {
    let body = format!(
        "[[topics]]\nname = \"orders\"\nassignment = [[1]]\n\
         config = {{ \"min.insync.replicas\" = 2 }}\n\n{PRODUCER}"
    );
    let is_acknowledged =
        |fact: &Fact| matches!(fact, Fact::Client(ClientFact::SendAcknowledged { .. }));
    assert_eq!(occurs_in_releases("3.6", "3.7", &body, is_acknowledged), (false, true));
}

#[test]
fn voters_can_be_added_since_3_9() {
    let body = "controllers = 3\n\n[[admin]]\nat = \"10s\"\ndo = \"remove-voter k3\"\n";
    let response = |kafka| {
        let events = run(kafka, body);
        let result = events.iter().find_map(|event| match &event.fact {
            Fact::Client(ClientFact::AdminAnswered { api: ApiKey::RemoveRaftVoter, code }) => {
                Some(*code)
            }
            _ => None,
        });
        result.expect("the admin client gets a response")
    };
    assert_eq!((response("3.8"), response("3.9")), (Some(ErrorCode::UnsupportedVersion), None));
}

#[test]
fn keyless_records_switch_partition_per_batch_before_3_3() {
    let body = "[[topics]]\nname = \"orders\"\nassignment = [[1], [2], [3]]\n\n[[producers]]\n\
                id = \"p1\"\ntopic = \"orders\"\n\
                config = { \"linger.ms\" = 50, \"enable.idempotence\" = false }\n\
                load = { from = \"3s\", until = \"28s\", rate = 100, keys = 0, value-bytes = 100 }\n";
    let changes = |kafka| {
        let events = run(kafka, body);
        let sends = events.iter().filter_map(|event| match &event.fact {
            Fact::Client(ClientFact::SendInvoked { partition, .. }) => Some(*partition),
            _ => None,
        });
        let sends: Vec<_> = sends.collect();
        sends.chunk_by(|previous, next| previous == next).count()
    };
    // A batch that lingers for 50 ms holds five records, whereas a full 16,384-byte batch holds
    // more than 100 records.
    let (per_batch, per_bytes) = (changes("3.2"), changes("3.3"));
    assert!(
        per_batch > 200 && per_bytes < 30,
        "{per_batch} and {per_bytes} partition switches in 2,500 records"
    );
}

#[test]
fn reassignment_does_not_wait_for_retained_replica_that_is_down_before_3_8() {
    // Broker b2 remains a replica but is down. Only Kafka 3.8 and later wait for b2 before
    // completing the reassignment.
    let body = "[[topics]]\nname = \"orders\"\nassignment = [[1, 2, 3]]\n\n[[faults]]\n\
                at = \"3s\"\ncrash = \"b2\"\n\n[[admin]]\nat = \"20s\"\n\
                do = \"reassign orders-0 to 1,2\"\n";
    let is_complete = |fact: &Fact| match fact {
        Fact::Controller(ControllerFact::PartitionChanged { now, .. }) => {
            now.replicas == [BrokerId(1), BrokerId(2)]
        }
        _ => false,
    };
    assert_eq!(occurs_in_releases("3.7", "3.8", body, is_complete), (true, false));
}

#[test]
fn too_large_batch_is_split_even_if_smaller_than_batch_size_since_4_2() {
    let value = "v".repeat(300);
    let send = format!("{{ at = \"3s\", key = \"k\", value = \"{value}\" }}, ").repeat(20);
    let body = format!(
        "[[topics]]\nname = \"orders\"\nassignment = [[1]]\n\
         config = {{ \"max.message.bytes\" = 2000 }}\n\n[[producers]]\nid = \"p1\"\n\
         topic = \"orders\"\nconfig = {{ \"linger.ms\" = 50, \"enable.idempotence\" = false }}\n\
         send = [{send}]\n"
    );
    let is_stored = |fact: &Fact| matches!(fact, Fact::Client(ClientFact::SendAcknowledged { .. }));
    assert_eq!(occurs_in_releases("4.1", "4.2", &body, is_stored), (false, true));
}
