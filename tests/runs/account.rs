//! Tests the client summary, which reports what clients experienced regardless of the checks. Also tests how admin responses are
//! reported, and the search for a setting that would have prevented data loss.
use tribunal::check::account::Account;
use tribunal::check::loss::Verdict;
use tribunal::check::{CheckResult, Checks, Status};
use tribunal::event::{ClientFact, Fact};
use tribunal::scenario::{Scenario, embedded};
use tribunal::time::Duration;
use tribunal::trial::remedy;
use tribunal::trial::{Outcome, Trial};
use tribunal_tests::valid;

fn hold(scenario: &Scenario) -> Outcome {
    Trial::of(scenario).with_client_summary().run(scenario.seed)
}

fn story(name: &str) -> Scenario {
    let (name, text) = embedded(name).expect("it is embedded");
    Scenario::read(text, name).expect("it is valid")
}

fn account(outcome: &Outcome) -> &Account {
    outcome.account.as_ref().expect("it was kept")
}

fn is_violated(check: &&CheckResult) -> bool {
    check.status == Status::Violated
}

/// Builds a scenario with brokers, a topic and one producer, and appends the TOML in `rest`.
fn orders(brokers: u16, copies: u16, rest: &str) -> Scenario {
    valid(&format!(
        "name = \"orders\"\nduration = \"20s\"\nprofile = \"kafka\"\n[cluster]\nbrokers = {brokers}\n[[topics]]\nname = \"orders\"\n\
         replication-factor = {copies}\n[[producers]]\nid = \"p1\"\ntopic = \"orders\"\nconfig = {{ acks = \"all\" }}\n\
         load = {{ from = \"3s\", until = \"5s\", rate = 50 }}\n{rest}"
    ))
}

#[test]
fn records_that_went_with_the_only_disk_are_lost_although_no_guarantee_covers_them() {
    let scenario = orders(1, 1, "[[faults]]\nat = \"7s\"\nreplace-disk = \"b1\"\nrestart-after = \"4s\"\n");
    let outcome = hold(&scenario);
    let violated: Vec<_> = outcome.checks.iter().filter(is_violated).map(|check| (check.name, check.decides)).collect();
    assert_eq!(violated, [("any-ack-durable", false)], "only the advisory check covers a single disk");
    assert!(outcome.counts.acked > 50);
    assert_eq!(account(&outcome).lost_records(), outcome.counts.acked);
    let text = account(&outcome).to_string();
    assert!(text.contains("acknowledged records lost: b1 lost its disk at 7.000s"), "{text}");
    assert!(text.contains("orders-0: no leader for"), "{text}");
}

#[test]
fn a_disk_that_never_comes_back_takes_its_records_and_a_broker_that_stays_down_does_not() {
    let gone = hold(&orders(1, 1, "[[faults]]\nat = \"7s\"\nreplace-disk = \"b1\"\n"));
    assert_eq!(account(&gone).lost_records(), gone.counts.acked);
    let down = hold(&orders(1, 1, "[[faults]]\nat = \"7s\"\ncrash = \"b1\"\n"));
    assert_eq!(account(&down).lost_records(), 0, "they are on its disk");
}

#[test]
fn a_quiet_run_says_so_in_one_line_and_a_saved_trace_gives_the_same_account() {
    let scenario = orders(3, 3, "");
    let outcome = hold(&scenario);
    assert_eq!(account(&outcome).lines(), Vec::<String>::new());
    assert_eq!(account(&outcome).to_string().lines().count(), 1);
    let scenario = story("c13-new-partition");
    let outcome = hold(&scenario);
    let mut checks = Checks::new(scenario.promises());
    checks.keep_account();
    outcome.trace.as_ref().expect("it was kept").events.iter().for_each(|event| checks.observe(event));
    assert_eq!(checks.account().as_ref(), outcome.account.as_ref());
}

#[test]
fn a_group_is_told_what_auto_offset_reset_passed_over_and_what_it_never_got() {
    let passed = hold(&story("c13-new-partition"));
    let reader = account(&passed).readers.first().expect("there is a group");
    assert!(reader.passed_over.iter().any(|missing| missing.records > 0 && missing.why.contains("auto.offset.reset")));
    let stuck = hold(&story("c9-stuck-group"));
    let reader = account(&stuck).readers.first().expect("there is a group");
    assert!(reader.unread > 0 && reader.without_reads.length > Duration::from_secs(10), "{reader:?}");
    assert!(reader.longest_partition.starts_with("orders-"), "{reader:?}");
}

#[test]
fn refused_sends_and_times_without_writes_are_counted_by_client() {
    let faults = "[[faults]]\nat = \"3.5s\"\ncrash = [\"b2\", \"b3\"]\n";
    let scenario = orders(3, 3, faults)
        .with_settings(&[
            ("topic.orders.min.insync.replicas".into(), "3".into()),
            ("producer.p1.delivery.timeout.ms".into(), "4000".into()),
            ("producer.p1.request.timeout.ms".into(), "3000".into()),
        ])
        .expect("these are settings");
    let outcome = hold(&scenario);
    let producer = account(&outcome).producers.first().expect("there is a producer");
    let given_up: u64 = producer.failed.values().chain(producer.unknown.values()).sum();
    assert_eq!(given_up, outcome.counts.failed + outcome.counts.unknown);
    assert!(given_up > 0 && producer.without_writes.length > Duration::from_secs(3), "{producer:?}");
}

#[test]
fn a_hint_is_what_kept_the_record_when_it_was_tried() {
    for (name, kept_by) in [("06-lost-ack", "producer.p1.acks=all"), ("s1-power-failure", "topic.orders.flush.messages=1")] {
        let scenario = story(name);
        let outcome = hold(&scenario);
        let violated = outcome.checks.iter().find(is_violated).expect("a record is lost");
        let verdict = Verdict::of(&outcome.trace.as_ref().expect("it was kept").events, violated, None);
        let verdict = remedy::confirm(verdict, violated, &scenario, scenario.seed);
        assert!(verdict.lines().len() <= Verdict::LINES_MAX);
        let hint = verdict.lines().iter().find(|line| line.starts_with("  Fix ")).expect("there is a hint");
        assert!(hint.contains(kept_by), "{verdict}");
        let (key, value) = kept_by.split_once('=').expect("it is a setting");
        let changed = scenario.with_settings(&[(key.into(), value.into())]).expect("it can be set");
        assert_eq!(account(&hold(&changed)).lost_records(), 0, "{name}");
    }
}

#[test]
fn a_setting_in_force_is_not_recommended() {
    // Disk failures destroy both replicas, so no leader election setting can prevent the data loss.
    let scenario = orders(
        2,
        2,
        "[[faults]]\nat = \"7s\"\nreplace-disk = [\"b1\", \"b2\"]\nrestart-after = \"2s\"\n[expect]\nmay-violate = [\"any-ack-durable\"]\n",
    );
    let outcome = hold(&scenario);
    assert_eq!(account(&outcome).lost_records(), outcome.counts.acked);
    for violated in outcome.checks.iter().filter(is_violated) {
        let verdict = Verdict::of(&outcome.trace.as_ref().expect("it was kept").events, violated, None);
        let verdict = remedy::confirm(verdict, violated, &scenario, scenario.seed).to_string();
        assert!(!verdict.contains("acks=all:") && !verdict.contains("--set"), "{verdict}");
    }
}

#[test]
fn what_an_administrator_asks_is_answered_in_the_trace() {
    let ask = |what: &str| format!("[[admin]]\nat = \"8s\"\ndo = \"{what}\"\n");
    let outcome = hold(&orders(3, 3, &(ask("describe-quorum") + &ask("describe-topic orders") + &ask("list-offsets orders"))));
    let rows = outcome.trace.as_ref().expect("it was kept").events.iter().filter_map(|event| match &event.fact {
        Fact::Client(ClientFact::AdminInformed { row, .. }) => Some(row.to_string()),
        _ => None,
    });
    let rows: Vec<String> = rows.collect();
    let has = |words: &str| assert!(rows.iter().any(|row| row.contains(words)), "{words} is not in {rows:?}");
    has("Leader: k1 LeaderEpoch: 1");
    has("b2 LogEndOffset: ");
    has("orders-0 Leader: b");
    has("Isr: b1,b2,b3");
    has(&format!("orders-0 Latest: {}", outcome.counts.acked));
}

/// Returns a scenario's client summary as `run` prints it.
fn told(text: &str) -> String {
    account(&hold(&valid(text))).to_string()
}

const SHOP: &str =
    "edition = 2\n[cluster]\nbrokers = 3\n[[topics]]\nname = \"orders\"\n[[producers]]\nid = \"p1\"\ntopic = \"orders\"\n";

/// The producer is unreachable for longer than its `transaction.timeout.ms` and is not notified of the timeout.
#[test]
fn a_transaction_that_timed_out_and_its_refused_commit_are_told() {
    let text = told(&format!(
        "name = \"late\"\nduration = \"40s\"\nprofile = \"kafka\"\n{SHOP}config = {{ \"transactional.id\" = \"shop\", \
         \"transaction.timeout.ms\" = 5000 }}\ndo = [{{ at = \"1s\", call = \"init\" }}, {{ at = \"5s\", call = \"begin\" }}, \
         {{ at = \"30s\", call = \"commit\" }}]\nsend = [{{ at = \"6s\", key = \"a\", value = \"1\" }}]\n"
    ));
    assert!(
        text.contains("commitTransaction failed") && text.contains("1 transaction aborted after exceeding transaction.timeout.ms"),
        "{text}"
    );
}

/// `__transaction_state` requires three replicas, but the cluster has only one broker.
#[test]
fn a_call_that_never_returned_is_told_and_so_is_a_load_that_was_never_sent() {
    let text = told(&format!(
        "name = \"one\"\nduration = \"5.5s\"\n{}config = {{ \"transactional.id\" = \"shop\" }}\nload = {{ rate = 100 }}\n",
        SHOP.replace("brokers = 3", "brokers = 1")
    ));
    assert!(
        text.contains("nothing sent for 5.5s") && text.contains("initTransactions") && text.contains("never returned"),
        "{text}"
    );
}

#[test]
fn clients_that_are_cut_off_from_the_start_have_waited_since_then() {
    let cut = |client: &str| format!("[[faults]]\nat = \"0s\"\ncut = [\"{client}\", \"b1\"]\nheal-after = \"15s\"\n");
    let head = format!("name = \"cut\"\nduration = \"20s\"\n{}", SHOP.replace("brokers = 3", "brokers = 1"));
    let reader = "[[consumers]]\nid = \"c1\"\nassign = [\"orders-0\"]\nfrom = \"beginning\"\n";
    let reads = told(&format!("{head}load = {{ until = \"18s\", rate = 20 }}\n{reader}{}", cut("c1")));
    // The first record became readable after 0.2 s.
    assert!(reads.contains("c1  orders-0: nothing read for 14.9s"), "{reads}");
    let writes = told(&format!("{head}load = {{ until = \"18s\", rate = 20 }}\n{}", cut("p1")));
    assert!(writes.contains("nothing sent for 15."), "{writes}");
}

/// A broker with two disks loses the disk that holds its replica of orders-1. Writes to orders-1 stall, but the producer keeps
/// writing to the other partition.
#[test]
fn a_single_partition_without_writes_is_named() {
    let text = told(
        "name = \"disks\"\nedition = 2\nduration = \"90s\"\nprofile = \"kafka\"\n[cluster]\nbrokers = 3\n\
         config = { \"log.dirs\" = \"/data/a,/data/b\" }\n[[topics]]\nname = \"orders\"\nassignment = [[3, 1, 2], [2, 1, 3]]\n\
         [[producers]]\nid = \"p1\"\ntopic = \"orders\"\nload = { from = \"1s\", until = \"80s\", rate = 10, keys = 16 }\n\
         [[faults]]\nat = \"30s\"\ndisk = { of = \"b1\", fault = \"write-fails\", file = \"d1\" }\nheal-after = \"30s\"\n",
    );
    assert!(text.contains("orders-1: no write acknowledged for 30."), "{text}");
}

/// The first send attempt times out and the producer closes the connection, but TCP keeps retransmitting the request until it
/// arrives.
#[test]
fn a_write_that_arrives_after_it_was_given_up_is_told() {
    let scenario = story("p5-old-price");
    let outcome = hold(&scenario);
    let [shop] = account(&outcome).producers.as_slice() else { panic!("there is one producer") };
    assert_eq!(shop.stored_late, 1);
    assert!((Duration::from_secs(3)..Duration::from_secs(4)).contains(&shop.latest), "{:?}", shop.latest);
    let expected = "1 record stored late, up to 3.4s after the producer had abandoned the attempt";
    assert!(account(&outcome).to_string().contains(expected));
    let setting = ("producer.shop.enable.idempotence".to_owned(), "true".to_owned());
    let outcome = hold(&scenario.with_settings(&[setting]).expect("it is a setting"));
    assert!(!account(&outcome).to_string().contains("stored late"), "the leader recognizes the duplicate");
}

#[test]
fn the_verdict_of_an_outcome_names_no_setting_that_was_tried_in_vain() {
    for name in ["06-lost-ack", "r1-truncate-hw", "s1-power-failure"] {
        let scenario = story(name);
        let outcome = tribunal::run(&scenario, scenario.seed);
        let violated = outcome.check("any-ack-durable").expect("a check");
        let tried = remedy::confirm(Verdict::of(outcome.events(), violated, None), violated, &scenario, scenario.seed);
        assert_eq!(outcome.verdict_with_command(violated, None), tried, "{name}");
    }
}
