//! Tests that the scenario of an earlier release is read as the current scenario that states its
//! former defaults.

use tribunal::scenario::Scenario;

const CLUSTER: &str = r#"
name = "shop"
duration = "20s"
cluster = { brokers = 3, config = { "num.partitions" = 6, "default.replication.factor" = 3 } }
"#;
const UNSIZED: &str = r#"
topics = [{ name = "orders" }]
admin = [{ at = "5s", do = "create-topic audit" }]
faults = [{ at = "6s", admin = "create-topic late" }]
"#;
const SIZED: &str = r#"
topics = [{ name = "orders", partitions = 1, replication-factor = 1 }]
admin = [{ at = "5s", do = "create-topic audit partitions=1 replication-factor=1" }]
faults = [{ at = "6s", admin = "create-topic late partitions=1 replication-factor=1" }]
"#;
const FAST: &str = "profile = 'fast'\nskip-idle = false\n";
const PRODUCER: &str = "producers = [{ id = 'till', topic = 'orders' }]\n";
const PLAIN_PRODUCER: &str =
    "producers = [{ id = 'till', topic = 'orders', config = { 'enable.idempotence' = false } }]\n";

fn read(parts: &[&str]) -> Scenario {
    Scenario::read(&parts.concat(), "shop.toml").unwrap_or_else(|error| panic!("{error}"))
}

fn stored(parts: &[&str], revision: Option<u32>) -> Scenario {
    Scenario::read_stored(&parts.concat(), "shop.toml", revision)
        .unwrap_or_else(|error| panic!("{error}"))
}

#[track_caller]
fn assert_same(migrated: &Scenario, current: &Scenario) {
    assert!(migrated.behaves_like(current), "{}\n{}", migrated.text, current.text);
    assert!(read(&[&migrated.text]).behaves_like(current), "{}", migrated.text);
}

#[test]
fn topic_without_size_takes_broker_defaults() {
    let explicit = SIZED
        .replace("partitions = 1, replication-factor = 1", "partitions = 6, replication-factor = 3")
        .replace("partitions=1 replication-factor=1", "partitions=6 replication-factor=3");
    for edition in ["", "edition = 3"] {
        let sizes = |scenario: Scenario| {
            let injected = Vec::from_iter(scenario.faults.into_iter().map(|fault| fault.action));
            (scenario.topics, scenario.admin_commands, injected)
        };
        assert_eq!(sizes(read(&[edition, CLUSTER, UNSIZED])), sizes(read(&[CLUSTER, &explicit])));
    }
}

#[test]
fn default_replication_factor_needs_enough_brokers() {
    let text = [&CLUSTER.replace("brokers = 3", "brokers = 2"), UNSIZED].concat();
    let error = Scenario::read(&text, "shop.toml").expect_err("two brokers are too few");
    assert_eq!(error.source_text.get(error.span.0..error.span.1), Some("\"orders\""));
}

#[test]
fn earlier_editions_keep_their_defaults() {
    let second = read(&["edition = 2", CLUSTER, UNSIZED, PRODUCER]);
    assert_same(&second, &read(&[FAST, CLUSTER, SIZED, PRODUCER]));
    let first = read(&["edition = 1", CLUSTER, UNSIZED, PRODUCER]);
    assert_same(&first, &read(&[FAST, CLUSTER, SIZED, PLAIN_PRODUCER]));
    assert!(!first.behaves_like(&second));
}

#[test]
fn stored_text_has_the_defaults_of_its_revision() {
    let text = [CLUSTER, UNSIZED, PRODUCER];
    let first_edition = read(&[FAST, CLUSTER, SIZED, PLAIN_PRODUCER]);
    assert_same(&stored(&text, None), &first_edition);
    assert_same(&stored(&text, Some(14)), &first_edition);
    assert_same(&read(&["revision = 14", CLUSTER, UNSIZED, PRODUCER]), &first_edition);
    assert_same(&stored(&text, Some(15)), &read(&text));
    assert_same(&stored(&["edition = 3", CLUSTER, UNSIZED], Some(14)), &read(&[CLUSTER, SIZED]));
}

#[test]
fn setting_can_make_a_migrated_producer_transactional() {
    let setting = [("producer.till.transactional.id".to_owned(), "till".to_owned())];
    let scenario = read(&["edition = 1", CLUSTER, UNSIZED, PRODUCER]).with_settings(&setting);
    let scenario = scenario.unwrap_or_else(|error| panic!("{error}"));
    assert!(scenario.producers.first().is_some_and(|till| till.setup.config.enable_idempotence));
}

#[test]
fn migrated_consumer_can_write_in_transactions() {
    let consumer = |commit: &str| {
        format!(
            "consumers = [{{ id = 'c', group = 'g', topics = ['orders'], \
                 processing = {{ commit = '{commit}', writes = {{ topic = 'audit' }} }} }}]"
        )
    };
    let setting = [("consumer.c.processing.commit".to_owned(), "transaction".to_owned())];
    let stated = read(&["edition = 1", CLUSTER, UNSIZED, &consumer("transaction")]);
    let set = read(&["edition = 1", CLUSTER, UNSIZED, &consumer("after")]).with_settings(&setting);
    assert_eq!(set.map(|scenario| scenario.consumers), Ok(stated.consumers));
}

#[test]
fn only_earlier_editions_accept_what_kafka_rejects() {
    let text = "profile = 'kafka'\nname = 'shop'\nduration = '1s'\n\
                cluster = { brokers = 1, config = { 'group.consumer.session.timeout.ms' = 6000 } }";
    assert!(Scenario::read(text, "shop.toml").is_err());
    let migrated = read(&["edition = 2\n", text]);
    assert_eq!(migrated.invalid_setting_warnings().len(), 1);
    assert_same(&migrated, &read(&["invalid-settings = 'warn'\nskip-idle = false\n", text]));
}

#[test]
fn former_keys_and_names_are_replaced() {
    let former = "luck = 'none'\nexpect = { allow = ['doubled'] }\n\
        faults = [{ at = '2s', crash = 'p1' }, { at = '3s', answer = 'Produce=drop,client=p1' }]\n\
        rules = [{ name = 'one', set = { 'producer.p1.acks' = 1 } }]\n\
        former-names = { clients = { p1 = 'till' }, keys = { a = 'Alice' } }";
    let current = "randomness = 'none'\nexpect = { allow = ['duplicates'] }\n\
        faults = [{ at = '2s', crash = 'till' }, { at = '3s', response = 'Produce=drop,client=till' }]\n\
        rules = [{ name = 'one', set = { 'producer.till.acks' = 1 } }]";
    let with = |keys| read(&[CLUSTER, "topics = [{ name = 'orders' }]\n", PRODUCER, keys]);
    assert_same(&with(former), &with(current));
}

#[test]
fn errors_point_into_the_original_text() {
    let text = "# An old file.\nedition = 1\nluck = 'none'\nname = 'shop'\nduration = '1s'\n\n\
                [cluster]\nbrokers = 3\n\n[[faults]]\nat = '0s'\ncrash = 'b9'\n";
    let errors = Scenario::errors(text, "shop.toml");
    assert_eq!(errors.iter().map(|error| error.line).collect::<Vec<_>>(), [12]);
}
