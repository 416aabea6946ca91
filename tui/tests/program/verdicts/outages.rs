//! Tests that the reports of typical outages have the right subject, cause and advice.

use super::{directory_with, stdout, tribunal};

const ORDERS: &str = "topics = [{ name = 'orders', partitions = 6, replication-factor = 3 }]\n";

fn ask(scenario: &str, commands: &[&str]) -> Vec<String> {
    let directory = directory_with(&format!("name = 'outage'\n{scenario}"));
    let ask = |command: &&str| tribunal(directory.path(), &Vec::from_iter(command.split(' ')));
    commands.iter().map(|command| stdout(&ask(command))).collect()
}

fn run(scenario: &str, options: &str) -> String {
    ask(scenario, &[format!("run test.toml {options}").trim_end()]).concat()
}

#[track_caller]
fn assert_has(report: &str, parts: &[&str]) {
    for part in parts {
        assert!(report.contains(part), "`{part}` is missing from:\n{report}");
    }
}

fn shipper(id: &str, start: &str, processing: &str) -> String {
    format!(
        "[[consumers]]\nid = '{id}'\nstart = '{start}'\ngroup = 'shipper'\ntopics = ['orders']\n\
         config = {{ 'auto.offset.reset' = 'earliest' }}\nprocessing = {{ {processing} }}\n"
    )
}

fn scale_up(worker: &str) -> String {
    let processing = format!("per-record = '60ms', commit = 'after-async', {worker}");
    format!(
        "duration = '90s'\ncluster = {{ brokers = 3 }}\n{ORDERS}\
         producers = [{{ id = 'shop', topic = 'orders', load = {{ rate = 20 }} }}]\n{}{}",
        shipper("old", "0s", &processing),
        shipper("new", "60s", &processing)
    )
}

#[test]
fn cause_names_the_worker_that_outlives_its_assignment() {
    let report = run(&scale_up("hands-over = true"), "--budget 0");
    assert_has(&report, &["old hands its records to a worker thread"]);
    assert!(!report.contains("processed again"), "{report}");
}

#[test]
fn worker_that_commits_only_finished_records_repeats_the_others() {
    let report = run(&scale_up("hands-over = true, commits-finished = true"), "--budget 0");
    assert_has(&report, &["processed again"]);
}

#[test]
fn changing_members_get_advice_and_no_false_trigger() {
    let processing = "per-record = '90ms', commit = 'after'";
    let faults = ["50s", "90s", "130s"]
        .map(|at| format!("{{ at = '{at}', shutdown = 'extra', restart-after = '20s' }}"));
    let scenario = format!(
        "duration = '3min'\ncluster = {{ brokers = 3 }}\n{ORDERS}faults = [{}]\n\
         producers = [{{ id = 'shop', topic = 'orders', load = {{ rate = 15 }} }}]\n{}{}{}",
        faults.join(", "),
        shipper("one", "0s", processing),
        shipper("two", "0s", processing),
        shipper("extra", "30s", processing)
    );
    let report = run(&scenario, "--budget 2000000 --harm wait");
    assert_has(&report, &["Keep the number of members steady"]);
    assert!(!report.contains("  Fix ") && !report.contains("other reasons"), "{report}");
}

const COMPACTED: &str = "duration = '5min'
cluster = { brokers = 3 }
topics = [{ name = 'orders', config = { 'cleanup.policy' = 'compact', 'segment.ms' = 30000 } }]
producers = [{ id = 'shop', topic = 'orders', load = { rate = 2, keys = 10 } }]
faults = [{ at = '40s', shutdown = 'worker', restart-after = '3min' }]
";

#[test]
fn records_that_compaction_removes_unread_precede_the_pause() {
    let scenario = COMPACTED.to_owned() + &shipper("worker", "0s", "commit = 'after'");
    let reports = ask(
        &scenario,
        &[
            "run test.toml",
            "run test.toml --harm shipper:wait --require at-least-once",
            "run test.toml --set topic.orders.cleanup.policy=delete",
        ],
    );
    let parts = [
        "which compaction had removed.",
        "Fix      On the topic orders, set cleanup.policy=delete.",
        "; no progress for 18",
        "PASSED: Kafka kept its guarantees, but the group shipper never processed ",
    ];
    assert_has(&reports[0], &parts);
    assert_has(&reports[1], &["  Waited ", "FAILED: the group shipper never processed "]);
    assert_has(&reports[2], &["group shipper  595 processed;", "PASSED: no record was lost."]);
}

#[test]
fn queueing_in_a_producer_is_a_cause() {
    let scenario = "duration = '5min'
cluster = { brokers = 3 }
regions = [
  { name = 'kafka', machines = ['b1', 'b2', 'b3', 'k1'], distance = { job = '1500ms' } },
  { name = 'job', machines = ['shop'] },
]
topics = [{ name = 'orders' }]
producers = [{ id = 'shop', topic = 'orders', load = { until = '130s', rate = 40, value-bytes = 4000 } }]";
    let parts =
        ["queued behind earlier ones", "Fix      On the producer shop, set batch.size=262144."];
    assert_has(&run(scenario, ""), &parts);
}

#[test]
fn stuck_commits_are_explained_from_the_first_failure() {
    let scenario = format!(
        "duration = '2min'\n{ORDERS}admin = [{{ at = '30s', do = 'set cluster min.insync.replicas=2' }}]
cluster = {{ brokers = 3, kafka = '3.2', config = {{ 'offsets.topic.replication.factor' = 1 }} }}
producers = [{{ id = 'shop', topic = 'orders', load = {{ rate = 1 }} }}]\n{}",
        shipper("worker", "0s", "commit = 'after'")
    );
    let report = run(&scenario, "");
    assert_has(&report, &[", starting at 30.", "but needed 2 (min.insync.replicas)", "FAILED: "]);
    let calls = report.split_once(" failed calls").and_then(|(start, _)| start.rsplit(' ').next());
    assert_has(&report, &[&format!("had {} offset commits fail", calls.unwrap_or_default())]);
}

#[test]
fn run_and_check_count_the_losses_of_all_partitions() {
    let scenario = format!(
        "duration = '25s'\ncluster = {{ brokers = 3 }}\n{ORDERS}\
         producers = [{{ id = 'shop', topic = 'orders', config = {{ acks = '1' }}, load = {{ rate = 50 }} }}]
faults = [{{ at = '5s', cut = ['b1', ['b2', 'b3', 'k1']], heal-after = '15s' }}]"
    );
    for report in ask(&scenario, &["run test.toml --budget 0 --trace t.trace", "check t.trace"]) {
        assert_has(&report, &[", 309 lost\n", "309 acknowledged records were lost"]);
        assert!(!report.contains("in total"), "{report}");
    }
}

#[test]
fn rejected_call_names_its_setting() {
    let scenario = format!(
        "duration = '5s'\ncluster = {{ brokers = 3 }}\n{ORDERS}\
         producers = [{{ id = 'shop', topic = 'orders', load = {{ rate = 1 }}, config = \
         {{ 'transactional.id' = 'shop', 'transaction.timeout.ms' = 9000000 }} }}]"
    );
    assert_has(&run(&scenario, "--budget 0"), &["exceeds the brokers' transaction.max.timeout.ms"]);
}

#[test]
fn rejected_admin_command_names_its_setting() {
    let scenario = COMPACTED.replace("faults = ", "# ").replace("5min", "30s")
        + "admin = [{ at = '20s', do = 'delete-records orders-0 to end' }]";
    assert_has(&run(&scenario, "--budget 0"), &["because the topic has cleanup.policy=compact"]);
}

#[test]
fn wait_with_many_small_parts_names_an_origin() {
    let scenario = format!(
        "duration = '4min'\ncluster = {{ brokers = 3 }}\n{ORDERS}\
         producers = [{{ id = 'shop', topic = 'orders', load = {{ rate = 4, keys = 50 }} }}]
faults = [{{ at = '60s', heal-after = '150s', delay = \
         {{ from = 'coordinator(shipper)', to = 'worker', by = '500ms', up-to = '12s' }} }}]
{}count = 12",
        shipper("worker", "0s", "commit = 'after'")
    );
    let report = run(&scenario, "--set consumer.worker.session.timeout.ms=10000 --harm wait");
    assert_has(&report, &["the fault at 60.000s delayed the messages"]);
}

#[test]
fn idle_group_that_repeats_its_records_has_not_waited() {
    let scenario = format!(
        "duration = '2min'\ncluster = {{ brokers = 3 }}\n{ORDERS}\
         producers = [{{ id = 'shop', topic = 'orders', load = {{ until = '15s', rate = 2 }} }}]
faults = [{{ at = '90s', shutdown = 'worker', restart-after = '1s' }}]\n{}",
        shipper("worker", "0s", "commit = 'never'")
    );
    let report = run(&scenario, "--budget 0");
    assert!(report.contains("processed again") && !report.contains("no progress"), "{report}");
}

#[test]
fn deletion_by_an_operator_gets_no_broker_setting() {
    let report = ask("", &["explain producers --seed 90853036"]).concat();
    assert!(
        report.contains("deleted") && !report.contains("replica.lag.time.max.ms=100\n"),
        "{report}"
    );
}

#[test]
fn unknown_harm_lists_the_harms_of_the_run() {
    let directory = directory_with("");
    let output = tribunal(directory.path(), &["run", "06-lost-ack", "--harm", "lag"]);
    let message = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.code() == Some(2) && message.contains("shop:lost"), "{message}");
}
