//! Tests the `settings` tables of `[[vary]]`.

use std::collections::{BTreeMap, BTreeSet};

use tribunal::Scenario;
use tribunal::trial::shrink::script_random_faults;
use tribunal_tests::parse_valid;

const BASE: &str = r#"name = "variations"
profile = "fast"
duration = "3s"
cluster = { brokers = 2 }
topics = [{ name = "t" }]
producers = [{ id = "a", topic = "t", load = { rate = 5 } }, { id = "b", topic = "t" }]
chaos = { until = "2s", every = "500ms", lasts = ["10ms", "50ms"], kinds = ["pause"], swarm = true }
[[vary]]
"#;

const PRODUCERS: &str = r#"for = ["producer.a", "producer.b"]
[vary.settings]
retries = [1, 2, 3]
timeouts = [{}, { "request.timeout.ms" = 100, "delivery.timeout.ms" = [200, 300] }]
"#;

fn varied(keys: &str) -> Scenario {
    parse_valid(&format!("{BASE}{keys}"))
}

fn values(scenario: &Scenario, seed: u64) -> BTreeMap<String, String> {
    scenario.sampled_settings(seed).into_iter().collect()
}

fn with_setting(scenario: &Scenario, key: &str, value: &str) -> Scenario {
    scenario.with_settings(&[(key.to_owned(), value.to_owned())]).expect("the setting is valid")
}

#[test]
fn value_may_depend_on_an_entry_with_one_value() {
    let read = |ids: &str| {
        let text = format!(
            "name = 'v'\nduration = '5s'\ncluster = {{ brokers = 3 }}
topics = [{{ name = 't' }}]\nproducers = [{{ id = 'p', topic = 't' }}]
vary = [{ids}{{ setting = 'producer.p.transactions.every', values = ['2s'] }}]"
        );
        Scenario::read(&text, "v.toml")
    };
    assert!(read("{ setting = 'producer.p.transactional.id', values = ['shop'] }, ").is_ok());
    assert!(read("").is_err());
}

#[test]
fn prefixes_vary_separately_and_a_table_applies_together() {
    let scenario = varied(PRODUCERS);
    let mut retries = BTreeSet::new();
    let mut timeouts = BTreeSet::new();
    for seed in 0..100 {
        let sampled = scenario.for_seed(seed);
        let [a, b] = sampled.producers.as_slice() else { panic!("expected two producers") };
        let config = &a.setup.config;
        retries.insert((config.retries, b.setup.config.retries));
        timeouts.insert((config.request_timeout.as_millis(), config.delivery_timeout.as_millis()));
    }
    assert_eq!(retries.len(), 9);
    assert_eq!(timeouts, [(100, 200), (100, 300), (3_000, 12_000)].into());
}

#[test]
fn added_or_overridden_setting_changes_no_other_value() {
    let scenario = varied(PRODUCERS);
    let extended = varied(&PRODUCERS.replace("retries", "'linger.ms' = [1, 2]\nretries"));
    let overridden = with_setting(&scenario, "producer.a.retries", "7");
    let saved = overridden.value_with_settings().expect("the setting is valid");
    let saved = Scenario::from_value(&saved, "saved.toml").expect("the keys are valid");
    for seed in 0..20 {
        let mut expected = values(&scenario, seed);
        let mut more = values(&extended, seed);
        more.retain(|key, _| !key.ends_with("linger.ms"));
        assert_eq!(more, expected);
        expected.remove("producer.a.retries");
        assert_eq!(values(&overridden, seed), expected);
        assert_eq!(saved.for_seed(seed).producers, overridden.for_seed(seed).producers);
    }
}

#[test]
fn only_the_conflicting_selection_is_skipped() {
    let scenario = varied(PRODUCERS);
    let lingering = with_setting(&scenario, "producer.a.linger.ms", "1000");
    for seed in 0..20 {
        let mut expected = values(&scenario, seed);
        expected.retain(|key, _| !(key.starts_with("producer.a.") && key.ends_with("timeout.ms")));
        assert_eq!(values(&lingering, seed), expected);
    }
}

#[test]
fn scripted_scenario_contains_the_selected_values() {
    let scenario = varied(
        "settings = { 'chaos.kinds' = [['crash', 'cut']], 'producer.a.load.rate' = [10, 20] }",
    );
    for seed in 0..4 {
        let scripted = script_random_faults(&scenario, seed).expect("the faults can be scripted");
        assert_eq!(scripted.vary, []);
        assert_eq!(tribunal::run(&scripted, seed).counts, tribunal::run(&scenario, seed).counts);
    }
}

#[test]
fn rejects_invalid_alternatives_at_their_location() {
    for (keys, expected) in [
        ("settings = { 'producer.a.retries' = [1, -1] }", "at least 0"),
        ("settings = { x = [{}, { y = [{}, { 'topic.t.segment.byte' = 1 }] }] }", "segment.bytes"),
        ("settings = { 'producer.a.retries' = [] }", "must not be empty"),
        ("settings = { 'producer.z.retries' = [1] }", "unknown producer `z`"),
        ("settings = { 'producer.a.count' = [2] }", "the same for every seed"),
        ("settings = { 'ssl.key.password' = ['x'] }", "the same for every seed"),
        ("settings = { producer.a.retries = [1] }", "a list of alternatives"),
        ("for = []\nsettings = {}", "must not be empty"),
    ] {
        let error = Scenario::read(&format!("{BASE}{keys}"), "v.toml").expect_err(keys).to_string();
        assert!(error.contains(expected) && error.contains("v.toml:9:"), "{error}");
    }
    assert!(Scenario::read(&format!("{BASE}setting = 'elr'"), "v.toml").is_err());
}
