//! Tests the behavior differences between Kafka releases. Each test runs the same cluster with two values of
//! `[cluster] kafka = "…"`: the last release with the old behavior and the first release with the new behavior.
use tribunal::error::ErrorCode;
use tribunal::event::{ApiKey, ClientFact, ControllerFact, Event, Fact};
use tribunal::ids::BrokerId;
use tribunal_tests::run_text;

const WRITER: &str = "[[producers]]\nid = \"p1\"\ntopic = \"orders\"\nconfig = { acks = \"all\" }\n\
                      load = { from = \"3s\", until = \"28s\", rate = 20, keys = 4 }\n";

/// Runs a 30 s scenario that consists of three brokers of the given Kafka release and the TOML in `parts`.
fn run(kafka: &str, parts: &str) -> Vec<Event> {
    let text = format!(
        "name = \"older\"\nstory = \"An older release.\"\nduration = \"30s\"\n\n[cluster]\nbrokers = 3\nkafka = \"{kafka}\"\n\n{parts}"
    );
    let outcome = run_text(&text, 1);
    outcome.trace.expect("it was kept").events
}

fn count(events: &[Event], is_meant: impl Fn(&Fact) -> bool) -> usize {
    events.iter().filter(|event| is_meant(&event.fact)).count()
}

/// Returns, for each of two releases, whether a matching event occurred.
fn in_both(older: &str, newer: &str, parts: &str, is_meant: impl Fn(&Fact) -> bool) -> (bool, bool) {
    let happened = |kafka| count(&run(kafka, parts), &is_meant) > 0;
    (happened(older), happened(newer))
}

#[test]
fn kraft_ignores_unclean_elections_before_3_9() {
    // Broker b2 falls behind, which leaves the leader as the only in-sync replica. The leader then crashes permanently.
    let parts = format!(
        "[[topics]]\nname = \"orders\"\nassignment = [[1, 2]]\nconfig = {{ \"unclean.leader.election.enable\" = true }}\n\n{WRITER}\n\
         [[faults]]\nat = \"5s\"\ncrash = \"b2\"\nrestart-after = \"8s\"\n\n[[faults]]\nat = \"12s\"\ncrash = \"b1\"\n"
    );
    let is_unclean = |fact: &Fact| {
        matches!(fact, Fact::Controller(ControllerFact::LeaderElected { leader: Some(BrokerId(2)), clean: false, .. }))
    };
    assert_eq!(in_both("3.8", "3.9", &parts, is_unclean), (false, true));
}

#[test]
fn leaders_go_back_to_preferred_replicas_by_themselves_since_3_2() {
    let parts = format!(
        "config = {{ \"leader.imbalance.check.interval.seconds\" = 5 }}\n\n[[topics]]\nname = \"orders\"\nassignment = [[1, 2, 3]]\n\n\
         {WRITER}\n[[faults]]\nat = \"5s\"\ncrash = \"b1\"\nrestart-after = \"3s\"\n"
    );
    let comes_back = |fact: &Fact| {
        matches!(fact, Fact::Controller(ControllerFact::LeaderElected { from: Some(_), leader: Some(BrokerId(1)), .. }))
    };
    assert_eq!(in_both("3.1", "3.2", &parts, comes_back), (false, true));
}

#[test]
fn a_smaller_isr_is_a_new_leader_epoch_before_3_6() {
    // Broker b3 is running but cannot reach its leader.
    let parts = format!(
        "[[topics]]\nname = \"orders\"\nassignment = [[1, 2, 3]]\n\n{WRITER}\n\
         [[faults]]\nat = \"5s\"\ncut = [\"b3\", \"b1\"]\nheal-after = \"15s\"\n"
    );
    let shrunk_in_a_later_epoch = |fact: &Fact| match fact {
        Fact::Controller(ControllerFact::PartitionChanged { now, .. }) => now.isr.len() == 2 && now.epoch.0 > 0,
        _ => false,
    };
    assert_eq!(in_both("3.5", "3.6", &parts, shrunk_in_a_later_epoch), (true, false));
}

#[test]
fn more_replicas_in_sync_than_there_are_can_be_wanted_before_3_7() {
    let parts =
        format!("[[topics]]\nname = \"orders\"\nassignment = [[1]]\nconfig = {{ \"min.insync.replicas\" = 2 }}\n\n{WRITER}");
    let is_acknowledged = |fact: &Fact| matches!(fact, Fact::Client(ClientFact::SendAcknowledged { .. }));
    assert_eq!(in_both("3.6", "3.7", &parts, is_acknowledged), (false, true));
}

#[test]
fn voters_can_be_added_since_3_9() {
    let parts = "controllers = 3\n\n[[admin]]\nat = \"10s\"\ndo = \"remove-voter k3\"\n";
    let answer = |kafka| {
        let events = run(kafka, parts);
        let answered = events.iter().find_map(|event| match &event.fact {
            Fact::Client(ClientFact::AdminAnswered { api: ApiKey::RemoveRaftVoter, code }) => Some(*code),
            _ => None,
        });
        answered.expect("the admin gets an answer")
    };
    assert_eq!((answer("3.8"), answer("3.9")), (Some(ErrorCode::UnsupportedVersion), None));
}

#[test]
fn keyless_records_leave_a_partition_with_each_batch_before_3_3() {
    let parts = "[[topics]]\nname = \"orders\"\nassignment = [[1], [2], [3]]\n\n[[producers]]\nid = \"p1\"\ntopic = \"orders\"\n\
                 config = { \"linger.ms\" = 50 }\nload = { from = \"3s\", until = \"28s\", rate = 100, keys = 0, value-bytes = 100 }\n";
    let changes = |kafka| {
        let events = run(kafka, parts);
        let sends = events.iter().filter_map(|event| match &event.fact {
            Fact::Client(ClientFact::SendInvoked { partition, .. }) => Some(*partition),
            _ => None,
        });
        let sends: Vec<_> = sends.collect();
        sends.chunk_by(|one, next| one == next).count()
    };
    // A batch that lingers for 50 ms holds five records, whereas a full 16,384-byte batch holds more than 100 records.
    let (per_batch, per_bytes) = (changes("3.2"), changes("3.3"));
    assert!(per_batch > 200 && per_bytes < 30, "{per_batch} and {per_bytes} changes of the partition in 2,500 records");
}

#[test]
fn a_reassignment_ends_without_the_replicas_that_stay_before_3_8() {
    // Broker b2 remains a replica but is down. Only Kafka 3.8 and later wait for b2 before completing the reassignment.
    let parts = "[[topics]]\nname = \"orders\"\nassignment = [[1, 2, 3]]\n\n[[faults]]\nat = \"3s\"\ncrash = \"b2\"\n\n\
                 [[admin]]\nat = \"20s\"\ndo = \"reassign orders-0 to 1,2\"\n";
    let is_over = |fact: &Fact| match fact {
        Fact::Controller(ControllerFact::PartitionChanged { now, .. }) => now.replicas == [BrokerId(1), BrokerId(2)],
        _ => false,
    };
    assert_eq!(in_both("3.7", "3.8", parts, is_over), (true, false));
}

#[test]
fn a_refused_batch_that_is_no_larger_than_a_batch_size_is_halved_since_4_2() {
    let value = "v".repeat(300);
    let send = format!("{{ at = \"3s\", key = \"k\", value = \"{value}\" }}, ").repeat(20);
    let parts = format!(
        "[[topics]]\nname = \"orders\"\nassignment = [[1]]\nconfig = {{ \"max.message.bytes\" = 2000 }}\n\n[[producers]]\nid = \"p1\"\n\
         topic = \"orders\"\nconfig = {{ \"linger.ms\" = 50 }}\nsend = [{send}]\n"
    );
    let is_stored = |fact: &Fact| matches!(fact, Fact::Client(ClientFact::SendAcknowledged { .. }));
    assert_eq!(in_both("4.1", "4.2", &parts, is_stored), (false, true));
}
