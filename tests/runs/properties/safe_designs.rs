//! Tests that generated designs with safe settings keep their guarantees under random faults.

use tribunal::Trial;
use tribunal_tests::generated::{Random, cases};
use tribunal_tests::parse_valid;

const SHARE_GROUP: &str = "
[[consumers]]
id = 'mailer'
count = 2
share-group = 'mailers'
topics = ['orders']
group-config = { 'share.auto.offset.reset' = 'earliest', 'share.isolation.level' = 'read_committed' }";

fn design(case: u64) -> String {
    let mut random = Random(case);
    let is_transactional = random.one_in(3);
    let has_pipeline = random.one_in(4);
    let mut required =
        vec!["acknowledged-records-survive", "stored-once", "order-per-key", "at-least-once"];
    required.extend(is_transactional.then_some("no-aborted-records"));
    required.extend(has_pipeline.then_some("output-exactly-once"));
    let (transactions, id) = if is_transactional {
        ("transactions = { every = '2s', abort-every = 3 }", ", 'transactional.id' = 'shop'")
    } else {
        ("", "")
    };
    let processing = if has_pipeline {
        "commit = 'transaction', writes = { topic = 'boxes', config = { 'transactional.id' = 'packer' } }"
    } else {
        random.pick(&["commit = 'after'", "commit = 'each'", "commit = 'auto'"])
    };
    let command = random.pick(&[
        "reassign orders-0 to 2,3,1",
        "elect-preferred all",
        "set topic orders retention.ms=86400000",
        "describe-topic orders",
        "group-offsets packers",
    ]);
    let scenario = format!(
        "name = 'safe-{case}'\nseed = {case}\nduration = '60s'\nrequire = {required:?}
admin = [{{ at = '{}s', do = '{command}' }}]\nchaos = {{}}
[cluster]\nbrokers = {}\ncontrollers = 3\ncombined = {}
config = {{ 'min.insync.replicas' = 2, 'offsets.topic.num.partitions' = 2, 'transaction.state.log.num.partitions' = 2, 'share.coordinator.state.topic.num.partitions' = 2 }}
[[topics]]\nname = 'orders'\npartitions = {}\nreplication-factor = 3
[[topics]]\nname = 'boxes'\nreplication-factor = 3
[[producers]]\nid = 'shop'\ntopic = 'orders'\nload = {{ from = '6s', rate = {}, keys = 3 }}
config = {{ 'linger.ms' = {}{id} }}\n{transactions}
[[consumers]]\nid = 'packer'\ncount = {}\ngroup = 'packers'\n{}
config = {{ 'auto.offset.reset' = 'earliest', 'isolation.level' = 'read_committed', 'group.protocol' = '{}' }}
processing = {{ {processing}, per-record = '{}ms' }}",
        random.between(10, 50),
        random.between(3, 5),
        random.one_in(3),
        random.between(1, 3),
        random.between(1, 5),
        random.pick(&[0, 5, 50]),
        random.between(1, 3),
        random.pick(&["topics = ['orders']", "pattern = 'order.'"]),
        random.pick(&["classic", "consumer"]),
        random.pick(&[0, 20]),
    );
    if random.one_in(3) { scenario + SHARE_GROUP } else { scenario }
}

#[test]
fn safe_designs_raise_no_false_alarm() {
    let (mut alarms, mut bugs, mut untested) = (Vec::new(), 0, 0);
    for case in cases(6, 1_000) {
        let scenario = parse_valid(&design(case));
        let verdict = Trial::new(&scenario).keep_trace(false).run(case).verdict;
        let has_known_bug =
            verdict.excused().iter().any(|(reason, _)| reason.known_bug().is_some());
        match verdict.failures().into_iter().find(|failure| !failure.is_error_in_test()) {
            Some(_) if has_known_bug => bugs += 1,
            Some(failure) => alarms.push(format!("{}\n{}", failure.detail, scenario.text)),
            None => untested += usize::from(!verdict.failures().is_empty()),
        }
    }
    println!("# {bugs} runs were harmed by a known bug in Kafka, and {untested} lacked evidence");
    assert!(alarms.is_empty(), "{}", alarms.join("\n\n"));
}
