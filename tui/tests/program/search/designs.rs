//! Tests that the default search refutes unsafe designs and passes safe ones. The answers follow
//! from Kafka's documentation.

use serde_json::Value;
use tribunal_core::scenario::internal::with_requirements;
use tribunal_core::{FaultModel, Trial};

use crate::support::directory::Directory;

pub(crate) const SURVIVE: &str = "acknowledged-records-survive";

/// Returns a directory with the file that `new` writes, followed by `addition`.
pub(crate) fn shop(addition: &str) -> Directory {
    let directory = Directory::empty();
    assert_eq!(directory.run("new shop").0, 0);
    directory.write("shop.toml", &(directory.read("shop.toml") + addition));
    directory
}

/// Returns the status of the guarantee's line in the default search.
pub(crate) fn status(directory: &Directory, guarantee: &str, settings: &[&str]) -> String {
    let options = Vec::from_iter(settings.iter().map(|setting| format!("--set {setting}")));
    let command = format!("explore shop.toml --json --require {guarantee} {}", options.join(" "));
    let (code, output) = directory.run(command.trim_end());
    let json: Value = serde_json::from_str(&output).unwrap_or_else(|_| panic!("{output}"));
    let status = json.pointer("/verdict/guarantees/0/status").and_then(Value::as_str);
    let status = status.unwrap_or_else(|| panic!("{output}")).to_owned();
    if status == "holds" && code != 0 { "holds, but the search fails".to_owned() } else { status }
}

#[test]
#[ignore = "slow"]
fn two_replicas_with_a_minimum_of_one_are_refuted_by_an_aimed_case() {
    let directory = shop("");
    let (code, printed) = directory.run(&format!(
        "explore shop.toml --require {SURVIVE} --set topic.orders.replication-factor=2 \
         --set topic.orders.min.insync.replicas=1"
    ));
    assert!(code == 1 && printed.contains("up to 2 at a time\n\n✗ "), "{printed}");
    let example = printed.lines().find_map(|line| line.strip_prefix("  Watch    tribunal watch "));
    assert_eq!(directory.run(&format!("run {} --quiet", example.expect(&printed))).0, 1);
    let case = printed.lines().find_map(|line| line.strip_prefix("  Case     tribunal "));
    let (code, replayed) = directory.run(case.expect(&printed));
    assert!(code == 1 && replayed.contains("✗ acknowledged-records-survive"), "{replayed}");
}

#[test]
fn case_that_passes_can_be_replayed() {
    let directory = shop("");
    let (code, printed) = directory.run(&format!("explore shop.toml --require {SURVIVE} --case 2"));
    assert!(code == 0 && printed.contains("✓ acknowledged-records-survive"), "{printed}");
    assert!(directory.read("tribunal-failures/shop-case-2.toml").contains("faults"));
    directory.rejects("explore shop.toml --case 0", "have the numbers 1 to ");
}

#[test]
fn exhaustive_search_has_the_clock_errors_of_the_plain_search() {
    let directory = shop("kinds = ['clock-jump']\n");
    let options = "--set producer.checkout.load.until=5500ms";
    directory.write("shop.toml", directory.read("shop.toml").replace("\"60s\"", "\"8s\""));
    let (code, printed) =
        directory.run(&format!("explore shop.toml --exhaustive 1 --require {SURVIVE} {options}"));
    assert_eq!(code, 0, "{printed}");
}

#[test]
fn limited_search_names_the_weakness_in_the_line_of_its_guarantee() {
    let search = format!("explore shop.toml --seeds 0..4 --require {SURVIVE}");
    let directory = shop("");
    let (_, safe) = directory.run(&search);
    let (code, weak) = directory.run(&format!("{search} --set topic.orders.min.insync.replicas=1"));
    let remark = "; min.insync.replicas=1 for orders can break it with other faults or records\n";
    assert!(code == 0 && weak.contains(remark) && !weak.contains("Not tested"), "{weak}");
    assert!(!safe.contains("can break it"), "{safe}");
}

#[test]
fn faults_after_the_last_record_are_no_evidence() {
    let directory = shop("from = '25s'\n");
    let search = format!("explore shop.toml --seeds 0..6 --require {SURVIVE}");
    let (code, printed) =
        directory.run(&format!("{search} --set producer.checkout.load.until=20s"));
    assert!(code == 1 && printed.starts_with("? "), "{printed}");
    assert_eq!(directory.run(&search).0, 0);
}

#[test]
#[ignore = "slow"]
fn added_partitions_need_a_key_that_moves() {
    let directory = shop("[[admin]]\nat = '30s'\ndo = 'create-partitions orders 4'\n");
    let (code, printed) = directory.run("explore shop.toml --require order-per-key");
    assert!(code == 1 && printed.contains(" with producer.checkout.load.keys=16\n"), "{printed}");
    assert_eq!(
        status(&directory, "order-per-key", &["producer.checkout.load.until=20s"]),
        "not-tested"
    );
}

/// Returns a guarantee, the settings of a design, and whether the design provides the guarantee.
fn designs() -> Vec<(&'static str, String, bool)> {
    let mut designs = Vec::new();
    for acks in ["0", "1", "all"] {
        for (replicas, minimum) in [(1, 1), (2, 1), (2, 2), (3, 1), (3, 2)] {
            for is_unclean in [false, true] {
                let settings = format!(
                    "producer.checkout.acks={acks} topic.orders.replication-factor={replicas} \
                     topic.orders.min.insync.replicas={minimum} \
                     topic.orders.unclean.leader.election.enable={is_unclean}"
                );
                let is_safe = acks == "all" && (replicas, minimum) == (3, 2) && !is_unclean;
                designs.push((SURVIVE, settings, is_safe));
            }
        }
    }
    for is_idempotent in [false, true] {
        for in_flight in [1, 5] {
            let settings = format!(
                "producer.checkout.enable.idempotence={is_idempotent} \
                 producer.checkout.max.in.flight.requests.per.connection={in_flight}"
            );
            designs.push(("stored-once", settings.clone(), is_idempotent));
            designs.push(("order-per-key", settings, is_idempotent || in_flight == 1));
        }
    }
    for commit in ["before", "after", "each", "auto"] {
        for reset in ["earliest", "latest"] {
            let settings = format!(
                "consumer.warehouse.processing.commit={commit} \
                 consumer.warehouse.processing.per-record=50ms \
                 consumer.warehouse.auto.offset.reset={reset}"
            );
            let is_safe = commit != "before" && reset == "earliest";
            designs.push(("at-least-once", settings.clone(), is_safe));
            // With `latest`, the group skips records, which fails any search.
            designs.extend((reset == "earliest").then_some((
                "at-most-once",
                settings,
                commit == "before",
            )));
        }
    }
    let transactions =
        "producer.checkout.transactional.id=shop producer.checkout.transactions.every=2s";
    let aborts = "producer.checkout.transactions.abort-every=3";
    let committed = "consumer.warehouse.isolation.level=read_committed";
    let policy = "topic.orders.cleanup.policy";
    let hourly = format!("{policy}=compact topic.orders.segment.ms=3600000");
    designs.extend([
        ("no-aborted-records", transactions.to_owned(), false),
        ("no-aborted-records", format!("{transactions} {aborts}"), false),
        ("no-aborted-records", format!("{transactions} {aborts} {committed}"), true),
        ("latest-value-survives", format!("{policy}=compact"), true),
        ("latest-value-survives", format!("{policy}=compact,delete"), false),
        ("retained,period=1d", format!("{policy}=delete"), true),
        ("retained,period=1d", "topic.orders.retention.ms=3600000".to_owned(), false),
        ("retained,period=1d", hourly.clone(), false),
        (
            "retained,period=1d",
            format!("{hourly} topic.orders.min.compaction.lag.ms=172800000"),
            true,
        ),
    ]);
    designs
}

#[test]
#[ignore = "slow"]
fn default_search_separates_safe_from_unsafe_designs() {
    let directory = shop("");
    assert_designs(|guarantee, settings| status(&directory, guarantee, settings));
}

#[test]
#[ignore = "slow"]
fn default_search_in_rust_separates_safe_from_unsafe_designs() {
    let scenario = tribunal_tests::parse_valid(&shop("").read("shop.toml"));
    assert_designs(|guarantee, settings| {
        let settings = settings.iter().filter_map(|setting| setting.split_once('='));
        let settings =
            Vec::from_iter(settings.map(|(key, value)| (key.to_owned(), value.to_owned())));
        let required = with_requirements(&scenario, &[guarantee.to_owned()]);
        let design = required
            .and_then(|required| required.with_settings(&settings))
            .expect("the design is valid");
        let trial = Trial::new(&design).shrink_failures(false).save_regressions(false);
        match trial.check_random(&FaultModel::default()) {
            Ok(_) => "holds".to_owned(),
            Err(error)
                if guarantee.starts_with(error.failure().check) && error.command().is_some() =>
            {
                "violated".to_owned()
            }
            Err(error) => error.to_string(),
        }
    });
}

fn assert_designs(search: impl Fn(&str, &[&str]) -> String) {
    let (designs, mut wrong) = (designs(), Vec::new());
    for (guarantee, settings, is_safe) in &designs {
        let found = search(guarantee, &Vec::from_iter(settings.split(' ')));
        if found != if *is_safe { "holds" } else { "violated" } {
            wrong.push(format!("{guarantee} with {settings}: {found}"));
        }
    }
    println!("# {} of {} designs are wrong", wrong.len(), designs.len());
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn guarantees_and_periods_are_accepted_as_people_type_them() {
    let directory = shop("");
    for (text, expected) in [
        ("Order-Per-Key,stored-once", "✓ stored-once"),
        ("retained,period=1w,topic=orders,STORED_ONCE", "✓ retained"),
        ("retained,period=7days", "✓ retained"),
    ] {
        let (code, printed) = directory.run(&format!("run shop.toml --quiet --require {text}"));
        assert!(code == 0 && printed.contains(expected), "{text}: {printed}");
    }
    let group = "--set consumer.warehouse.group.id=a,b --require at-least-once,group=a,b";
    let (_, printed) = directory.run(&format!("run shop.toml --quiet {group}"));
    assert!(printed.contains("✓ at-least-once"), "{printed}");
    directory.rejects("run shop.toml --require retained,period=1M", "no valid time unit");
    directory.rejects("run shop.toml --require stored-once,twice", "is not a parameter");
}

/// Runs a scenario with three brokers, and returns its exit status and its report.
fn run(keys: &str) -> (i32, String) {
    let directory = Directory::empty();
    let cluster = "cluster = { brokers = 3, config = { 'min.insync.replicas' = 2 } }";
    directory.write("test.toml", format!("name = 'test'\n{cluster}\n{keys}"));
    directory.run("run test.toml --budget 0")
}

#[test]
fn moved_key_must_not_keep_a_value_in_its_former_partition() {
    let keys = |admin: &str| {
        format!(
            "duration = '60s'\nrequire = ['latest-value-survives']\nadmin = [{admin}]
topics = [{{ name = 'prices', config = {{ 'cleanup.policy' = 'compact', 'segment.ms' = 5000 }} }}]
[[producers]]\nid = 'office'\ntopic = 'prices'\nconfig = {{ 'metadata.max.age.ms' = 2000 }}
send = [{{ at = '5s', key = 'cup', value = '1' }}, {{ at = '12s', key = 'cup', value = '2' }}, \
             {{ at = '30s', key = 'cup' }}]"
        )
    };
    let (code, printed) = run(&keys("{ at = '22s', do = 'create-partitions prices 4' }"));
    assert!(code == 1 && printed.contains("✗ latest-value-survives"), "{printed}");
    let (code, printed) = run(&keys(""));
    assert!(code == 0 && printed.contains("1 key, after the cleanup"), "{printed}");
}

#[test]
fn producer_whose_sends_all_fail_leaves_no_verdict() {
    let (_, printed) = run("duration = '20s'\nrequire = ['stored-once']
topics = [{ name = 'orders', config = { 'max.message.bytes' = 1000 } }]
producers = [
  { id = 'small', topic = 'orders', send = [{ at = '5s', value = '1' }] },
  { id = 'shop', topic = 'orders', load = { from = '5s', rate = 1, value-bytes = 2000 } },
]");
    assert!(printed.contains("\nNO VERDICT: every send of shop failed"), "{printed}");
}

#[test]
fn order_per_key_says_that_a_share_group_has_no_order() {
    let (_, printed) = run("duration = '30s'\nrequire = ['order-per-key']
topics = [{ name = 'orders' }]
producers = [{ id = 'shop', topic = 'orders', load = { from = '10s', rate = 2, keys = 4 } }]
consumers = [{ id = 'worker', count = 2, share-group = 'w', topics = ['orders'] }]");
    assert!(printed.contains("share group w, which does not process in order"), "{printed}");
}

#[test]
fn share_group_that_starts_in_the_recovery_phase_has_a_verdict() {
    let keys = |ending: &str| {
        format!(
            "duration = '40s'\ntopics = [{{ name = 'jobs', assignment = [[1, 2]] }}]
producers = [{{ id = 'boss', topic = 'jobs', load = {{ from = '5s', until = '10s', rate = 1 }} }}]
faults = [{{ at = '12s', shutdown = 'b3'{ending} }}]
[[consumers]]\nid = 'worker'\nshare-group = 'w'\ntopics = ['jobs']\nstart = '20s'
group-config = {{ 'share.auto.offset.reset' = 'earliest' }}"
        )
    };
    let problem = "no share group can receive records";
    let (_, returned) = run(&keys(", restart-after = '27900ms'"));
    assert!(!returned.contains(problem), "{returned}");
    let (_, missing) = run(&keys(""));
    assert!(missing.contains(problem), "{missing}");
}

#[test]
fn pattern_that_is_a_valid_name_still_owes_its_records() {
    let (code, printed) = run("duration = '60s'\ntopics = [{ name = 'orders' }]
producers = [{ id = 'shop', topic = 'orders', load = { from = '5s', until = '50s', rate = 1 } }]
faults = [{ at = '20s', crash = 'packer', restart-after = '1s' }]
[[consumers]]\nid = 'packer'\ninstance = 'packer'\ngroup = 'packers'\npattern = 'order.'
config = { 'auto.offset.reset' = 'earliest', 'group.protocol' = 'consumer' }");
    assert!(code == 1 && printed.contains("\nFAILED: "), "{printed}");
}

#[test]
fn slow_consumer_leaves_its_guarantee_undecided() {
    let keys = "duration = '20s'\ntopics = [{ name = 'jobs' }]
producers = [{ id = 'boss', topic = 'jobs', load = { from = '5s', until = '15s', rate = 40 } }]
[[consumers]]\nid = 'worker'\ngroup = 'workers'\ntopics = ['jobs']
config = { 'auto.offset.reset' = 'earliest', 'max.poll.records' = 1 }
processing = { per-record = '4min' }";
    let (_, printed) = run(&format!("require = ['at-least-once']\n{keys}"));
    assert!(
        printed.contains("? at-least-once") && printed.contains("had not yet processed"),
        "{printed}"
    );
    assert!(!printed.contains("✗"), "{printed}");
}
