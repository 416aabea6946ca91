//! Tests the client summary, which reports what clients experienced regardless of the checks. Also
//! tests how admin responses are reported, and the search for a setting that would have prevented
//! data loss.
use tribunal::check::client_summary::ClientSummary;
use tribunal::check::loss::Explanation;
use tribunal::check::{CheckResult, Status};
use tribunal::event::{ClientFact, Fact};
use tribunal::scenario::{Scenario, embedded};
use tribunal::time::Duration;
use tribunal::trial::checks_for;
use tribunal::trial::fixes;
use tribunal::trial::{Outcome, Trial};
use tribunal_tests::parse_valid;

fn run_scenario(scenario: &Scenario) -> Outcome {
    Trial::new(scenario).with_client_summary().run(scenario.seed)
}

fn embedded_scenario(name: &str) -> Scenario {
    let (name, text) = embedded(name).expect("the scenario is built in");
    Scenario::read(text, name).expect("the scenario is valid")
}

fn client_summary(outcome: &Outcome) -> &ClientSummary {
    outcome.account.as_ref().expect("the run kept its client summary")
}

fn is_violated(check: &&CheckResult) -> bool {
    check.status == Status::Violated
}

/// Builds a scenario with brokers, a topic and one producer, and appends the TOML in `extra_toml`.
fn orders(brokers: u16, replicas: u16, extra_toml: &str) -> Scenario {
    parse_valid(&format!(
        "name = \"orders\"\nduration = \"20s\"\nprofile = \"kafka\"\n[cluster]\n\
         brokers = {brokers}\n[[topics]]\nname = \"orders\"\nreplication-factor = {replicas}\n\
         [[producers]]\nid = \"p1\"\ntopic = \"orders\"\n\
         config = {{ acks = \"all\", \"enable.idempotence\" = false }}\n\
         load = {{ from = \"3s\", until = \"5s\", rate = 50 }}\n{extra_toml}"
    ))
}

#[test]
fn losing_only_disk_is_reported_as_advisory_data_loss() {
    let scenario =
        orders(1, 1, "[[faults]]\nat = \"7s\"\nreplace-disk = \"b1\"\nrestart-after = \"4s\"\n");
    let outcome = run_scenario(&scenario);
    let violated: Vec<_> = outcome
        .checks
        .iter()
        .filter(is_violated)
        .map(|check| (check.name, check.decides))
        .collect();
    assert_eq!(
        violated,
        [("any-ack-durable", false)],
        "only the advisory check covers a single disk"
    );
    assert!(outcome.counts.acked > 50);
    assert_eq!(client_summary(&outcome).lost_records(), outcome.counts.acked);
    let text = client_summary(&outcome).to_string();
    assert!(text.contains("acknowledged records lost: b1 lost its disk at 7.000s"), "{text}");
    assert!(text.contains("orders-0: no leader for"), "{text}");
}

#[test]
fn records_count_as_lost_after_disk_loss_but_not_after_broker_crash() {
    let disk_lost = run_scenario(&orders(1, 1, "[[faults]]\nat = \"7s\"\nreplace-disk = \"b1\"\n"));
    assert_eq!(client_summary(&disk_lost).lost_records(), disk_lost.counts.acked);
    let down = run_scenario(&orders(1, 1, "[[faults]]\nat = \"7s\"\ncrash = \"b1\"\n"));
    assert_eq!(
        client_summary(&down).lost_records(),
        0,
        "the records are still on the crashed broker's disk"
    );
}

#[test]
fn summary_is_one_line_for_healthy_run_and_can_be_rebuilt_from_trace() {
    let scenario = orders(3, 3, "");
    let outcome = run_scenario(&scenario);
    assert_eq!(client_summary(&outcome).lines(), Vec::<String>::new());
    assert_eq!(client_summary(&outcome).to_string().lines().count(), 1);
    let scenario = embedded_scenario("c13-new-partition");
    let outcome = run_scenario(&scenario);
    let mut checks = checks_for(&scenario);
    checks.enable_client_summary();
    outcome
        .trace
        .as_ref()
        .expect("the run kept its trace")
        .events
        .iter()
        .for_each(|event| checks.observe(event));
    assert_eq!(checks.client_summary().as_ref(), outcome.account.as_ref());
}

#[test]
fn reports_records_skipped_by_reset_or_never_consumed() {
    let skipped = run_scenario(&embedded_scenario("c13-new-partition"));
    let consumer =
        client_summary(&skipped).readers.first().expect("the summary has a consumer group");
    assert!(
        consumer
            .passed_over
            .iter()
            .any(|missing| missing.records > 0 && missing.why.contains("auto.offset.reset"))
    );
    let stuck = run_scenario(&embedded_scenario("c9-stuck-group"));
    let consumer =
        client_summary(&stuck).readers.first().expect("the summary has a consumer group");
    assert!(
        consumer.unread > 0 && consumer.without_reads.length > Duration::from_secs(10),
        "{consumer:?}"
    );
    assert!(consumer.longest_partition.starts_with("orders-"), "{consumer:?}");
}

#[test]
fn counts_rejected_sends_and_write_stalls_per_client() {
    let faults = "[[faults]]\nat = \"3.5s\"\ncrash = [\"b2\", \"b3\"]\n";
    let scenario = orders(3, 3, faults)
        .with_settings(&[
            ("topic.orders.min.insync.replicas".into(), "3".into()),
            ("producer.p1.delivery.timeout.ms".into(), "4000".into()),
            ("producer.p1.request.timeout.ms".into(), "3000".into()),
        ])
        .expect("the settings are valid");
    let outcome = run_scenario(&scenario);
    let producer = client_summary(&outcome).producers.first().expect("the summary has a producer");
    let unsuccessful: u64 = producer.failed.values().chain(producer.unknown.values()).sum();
    assert_eq!(unsuccessful, outcome.counts.failed + outcome.counts.unknown);
    assert!(
        unsuccessful > 0 && producer.without_writes.length > Duration::from_secs(3),
        "{producer:?}"
    );
}

#[test]
fn suggested_fix_prevents_loss() {
    for (name, fix) in [
        ("06-lost-ack", "producer.shop.acks=all"),
        ("s1-power-failure", "topic.orders.flush.messages=1"),
    ] {
        let scenario = embedded_scenario(name);
        let outcome = run_scenario(&scenario);
        let violated = outcome.checks.iter().find(is_violated).expect("a record is lost");
        let verdict = Explanation::from_events(
            &outcome.trace.as_ref().expect("the run kept its trace").events,
            violated,
            None,
        );
        assert!(verdict.lines().len() <= Explanation::LINES_MAX);
        let verdict = fixes::confirm(verdict, violated, &scenario, scenario.seed);
        assert_eq!(verdict.fix().expect("the verdict has a fix").settings, [fix]);
        let (key, value) = fix.split_once('=').expect("the fix has the form key=value");
        let changed = scenario
            .with_settings(&[(key.into(), value.into())])
            .expect("the suggested setting is valid");
        assert_eq!(client_summary(&run_scenario(&changed)).lost_records(), 0, "{name}");
    }
}

#[test]
fn does_not_recommend_current_setting() {
    // Disk failures destroy both replicas, so no leader election setting can prevent the data loss.
    let scenario = orders(
        2,
        2,
        "[[faults]]\nat = \"7s\"\nreplace-disk = [\"b1\", \"b2\"]\nrestart-after = \"2s\"\n\
         [expect]\nmay-violate = [\"any-ack-durable\"]\n",
    );
    let outcome = run_scenario(&scenario);
    assert_eq!(client_summary(&outcome).lost_records(), outcome.counts.acked);
    for violated in outcome.checks.iter().filter(is_violated) {
        let verdict = Explanation::from_events(
            &outcome.trace.as_ref().expect("the run kept its trace").events,
            violated,
            None,
        );
        let verdict = fixes::confirm(verdict, violated, &scenario, scenario.seed).to_string();
        assert!(!verdict.contains("acks=all:") && !verdict.contains("--set"), "{verdict}");
    }
}

#[test]
fn trace_contains_admin_responses() {
    let admin_command = |command: &str| format!("[[admin]]\nat = \"8s\"\ndo = \"{command}\"\n");
    let outcome = run_scenario(&orders(
        3,
        3,
        &(admin_command("describe-quorum")
            + &admin_command("describe-topic orders")
            + &admin_command("list-offsets orders")),
    ));
    let rows =
        outcome.trace.as_ref().expect("the run kept its trace").events.iter().filter_map(|event| {
            match &event.fact {
                Fact::Client(ClientFact::AdminInformed { row, .. }) => Some(row.to_string()),
                _ => None,
            }
        });
    let rows: Vec<String> = rows.collect();
    let assert_contains = |phrase: &str| {
        assert!(rows.iter().any(|row| row.contains(phrase)), "{phrase} is not in {rows:?}");
    };
    assert_contains("Leader: k1 LeaderEpoch: 1");
    assert_contains("b2 LogEndOffset: ");
    assert_contains("orders-0 Leader: b");
    assert_contains("Isr: b1,b2,b3");
    assert_contains(&format!("orders-0 Latest: {}", outcome.counts.acked));
}

/// Returns a scenario's client summary as `run` prints it.
fn summary_text(text: &str) -> String {
    client_summary(&run_scenario(&parse_valid(text))).to_string()
}

const SHOP: &str = "[cluster]\nbrokers = 3\n[[topics]]\nname = \"orders\"\n\
                    [[producers]]\nid = \"p1\"\ntopic = \"orders\"\n";

/// The producer is unreachable for longer than its `transaction.timeout.ms` and is not notified of
/// the timeout.
#[test]
fn reports_transaction_timeout_and_rejected_commit() {
    let text = summary_text(&format!(
        "name = \"late\"\nduration = \"40s\"\nprofile = \"kafka\"\n\
         {SHOP}config = {{ \"transactional.id\" = \"shop\", \"transaction.timeout.ms\" = 5000 \
         }}\n\
         do = [{{ at = \"1s\", call = \"init\" }}, {{ at = \"5s\", call = \"begin\" }}, {{ at = \
         \"30s\", call = \"commit\" }}]\nsend = [{{ at = \"6s\", key = \"a\", value = \"1\" }}]\n"
    ));
    assert!(
        text.contains("commitTransaction failed")
            && text.contains("1 transaction aborted after exceeding transaction.timeout.ms"),
        "{text}"
    );
}

/// `__transaction_state` requires three replicas, but the cluster has only one broker.
#[test]
fn reports_hung_call_and_unsent_load() {
    let text = summary_text(&format!(
        "name = \"one\"\nduration = \"5.5s\"\nprofile = \"fast\"\n\
         expect = {{ allow = [\"idle\"] }}\n{}config = {{ \"transactional.id\" = \"shop\" }}\n\
         load = {{ rate = 100 }}\n",
        SHOP.replace("brokers = 3", "brokers = 1")
    ));
    assert!(
        text.contains("nothing sent for 5.5s")
            && text.contains("initTransactions")
            && text.contains("never returned"),
        "{text}"
    );
}

#[test]
fn reports_full_stall_of_client_that_is_isolated_from_start_of_run() {
    let isolate = |client: &str| {
        format!("[[faults]]\nat = \"0s\"\ncut = [\"{client}\", \"b1\"]\nheal-after = \"15s\"\n")
    };
    let head = format!(
        "name = \"cut\"\nduration = \"20s\"\nprofile = \"fast\"\n{}",
        SHOP.replace("brokers = 3", "brokers = 1")
    );
    let consumer = "[[consumers]]\nid = \"c1\"\nassign = [\"orders-0\"]\nfrom = \"beginning\"\n";
    let reads = summary_text(&format!(
        "{head}load = {{ until = \"18s\", rate = 20 }}\n{consumer}{}",
        isolate("c1")
    ));
    // The first record became readable after 0.2 s.
    assert!(reads.contains("c1  orders-0: nothing read for 14.9s"), "{reads}");
    let writes =
        summary_text(&format!("{head}load = {{ until = \"18s\", rate = 20 }}\n{}", isolate("p1")));
    assert!(writes.contains("nothing sent for 15."), "{writes}");
}

/// A broker with two disks loses the disk that holds its replica of orders-1. Writes to orders-1
/// stall, but the producer keeps writing to the other partition.
#[test]
fn reports_single_stalled_partition() {
    let text = summary_text(
        "name = \"disks\"\nduration = \"90s\"\nprofile = \"kafka\"\n[cluster]\n\
         brokers = 3\nconfig = { \"log.dirs\" = \"/data/a,/data/b\" }\n[[topics]]\n\
         name = \"orders\"\nassignment = [[3, 1, 2], [2, 1, 3]]\n[[producers]]\nid = \"p1\"\n\
         topic = \"orders\"\nload = { from = \"1s\", until = \"80s\", rate = 10, keys = 16 }\n\
         [[faults]]\nat = \"30s\"\n\
         disk = { of = \"b1\", fault = \"write-fails\", file = \"d1\" }\nheal-after = \"30s\"\n",
    );
    assert!(text.contains("orders-1: no write acknowledged for 30."), "{text}");
}

/// The first send attempt times out and the producer closes the connection, but TCP keeps
/// retransmitting the request until it arrives.
#[test]
fn reports_write_stored_after_timeout() {
    let scenario = embedded_scenario("p5-old-price");
    let outcome = run_scenario(&scenario);
    let [shop] = client_summary(&outcome).producers.as_slice() else {
        panic!("the summary has exactly one producer")
    };
    assert_eq!(shop.stored_late, 1);
    assert!(
        (Duration::from_secs(21)..Duration::from_secs(22)).contains(&shop.latest),
        "{:?}",
        shop.latest
    );
    let expected = "1 record stored late, up to 21.7s after the producer had abandoned the attempt";
    assert!(client_summary(&outcome).to_string().contains(expected));
    let setting = ("producer.shop.enable.idempotence".to_owned(), "true".to_owned());
    let outcome = run_scenario(&scenario.with_settings(&[setting]).expect("the setting is valid"));
    assert!(
        !client_summary(&outcome).to_string().contains("stored late"),
        "the leader recognizes the duplicate"
    );
}

#[test]
fn verdict_omits_ineffective_fixes() {
    for name in ["06-lost-ack", "r1-truncate-hw", "s1-power-failure"] {
        let scenario = embedded_scenario(name);
        let outcome = tribunal::run(&scenario, scenario.seed);
        let violated = outcome.check("any-ack-durable").expect("the outcome includes the check");
        let confirmed = fixes::confirm(
            Explanation::from_events(outcome.events(), violated, None),
            violated,
            &scenario,
            scenario.seed,
        );
        assert_eq!(outcome.explain_with_command(violated, None), confirmed, "{name}");
    }
}
