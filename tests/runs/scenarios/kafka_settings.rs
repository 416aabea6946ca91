//! Tests that an accepted Kafka setting takes effect or is reported, where Tribunal has a key or a
//! default for the same subject.

use tribunal::event::{ApiKey, Fact, NetworkFact};
use tribunal::scenario::Scenario;
use tribunal_tests::parse_valid;

const HEAD: &str = "name = 'shop'\nduration = '20s'\ntopics = [{ name = 't' }, { name = 'out' }]\n";
const CLUSTER: &str = "cluster = { brokers = 3 }\n";

fn read(parts: &[&str]) -> Scenario {
    parse_valid(&format!("{HEAD}{}", parts.concat()))
}

fn with_setting(scenario: &Scenario, key: &str, value: &str) -> Scenario {
    let setting = (key.to_owned(), value.to_owned());
    scenario.with_settings(&[setting]).unwrap_or_else(|error| panic!("{error}"))
}

fn servers(key: &str, values: [&str; 3]) -> String {
    let tables = (1..).zip(values).map(|(number, value)| {
        format!("[[servers]]\nid = 'b{number}'\nconfig = {{ '{key}' = '{value}' }}\n")
    });
    tables.collect()
}

#[test]
fn explicit_auto_commit_applies_in_every_mode() {
    let commits = |scenario: &Scenario| {
        tribunal::run(scenario, 1).events().iter().any(|event| {
            matches!(&event.fact, Fact::Network(NetworkFact::MessageSent { message, .. })
                if message.api == ApiKey::OffsetCommit)
        })
    };
    let consumer = |config: &str| {
        format!(
            "consumers = [{{ id = 'c', group = 'g', topics = ['t'], config = {{ {config} }}, \
             processing = {{ commit = 'never' }} }}]"
        )
    };
    let explicit = read(&[CLUSTER, &consumer("'enable.auto.commit' = true")]);
    let overridden = with_setting(&explicit, "consumer.c.processing.commit", "never");
    let implicit = read(&[CLUSTER, &consumer("")]);
    assert_eq!([&explicit, &overridden, &implicit].map(commits), [true, false, false]);
}

#[test]
fn broker_rack_is_the_rack_unless_another_key_overrides_it() {
    let racks = servers("broker.rack", ["A", "B", "Z"]);
    let fault = "faults = [{ at = '5s', crash = 'rack(Z)', restart-after = '1s' }]\n";
    assert_eq!(read(&[CLUSTER, fault, &racks]).cluster.racks, ["A", "B", "Z"]);
    let overridden = read(&["cluster = { brokers = 3, racks = ['A', 'B', 'C'] }\n", &racks]);
    assert_eq!(overridden.no_effect, ["b3.broker.rack"]);
}

#[test]
fn server_keys_that_only_the_cluster_can_set_are_reported() {
    assert_eq!(read(&[CLUSTER, &servers("num.partitions", ["4"; 3])]).notes.len(), 1);
    let limits = servers("socket.request.max.bytes", ["104857600", "104857600", "10"]);
    assert_eq!(read(&[CLUSTER, &limits]).no_effect, ["b3.socket.request.max.bytes"]);
}

#[test]
fn unmodeled_keys_of_commands_are_reported() {
    for command in [
        "admin = [{ at = '5s', do = 'create-topic u compression.type=gzip' }]",
        "faults = [{ at = '5s', admin = 'set topic t compression.type=gzip' }]",
    ] {
        assert_eq!(read(&[CLUSTER, command]).no_effect, ["compression.type"], "{command}");
    }
}

#[test]
fn transactions_reject_a_setting_that_disables_idempotence() {
    let consumer = "consumers = [{ id = 'c', group = 'g', topics = ['t'], \
                    processing = { commit = 'transaction', writes = { topic = 'out' } } }]";
    let key = "consumer.c.processing.writes.enable.idempotence";
    let changed = read(&[CLUSTER, consumer]).with_settings(&[(key.to_owned(), "false".to_owned())]);
    assert!(changed.is_err_and(|error| error.message.contains("require an idempotent producer")));
}
