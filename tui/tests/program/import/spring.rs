//! Tests the import of Spring files.

use tribunal_audit::import::{ImportOptions, Imported};
use tribunal_core::scenario::Scenario;
use tribunal_tests::sample;

use crate::support::directory::Directory;

const LAYOUTS: &str = include_str!("../../data/import/spring/layouts.txt");
const KEYS: &str = "acks retries enable.idempotence linger.ms batch.size enable.auto.commit \
                    auto.offset.reset max.poll.records isolation.level heartbeat.interval.ms \
                    max.poll.interval.ms";
const MAIN: &str = "application.yml";
const SAFE: &str = "spring.kafka.producer.acks: all\n";
const UNSAFE: &str = "spring.kafka.producer.acks: 1\n";

/// Writes all files, and imports the first `given` of them.
fn try_import(files: &[(&str, &str)], given: usize, variables: &str) -> Option<Imported> {
    let directory = Directory::empty();
    for (name, text) in files {
        std::fs::create_dir_all(
            directory.path(name).parent().expect("the file has a parent directory"),
        )
        .expect("the directory is writable");
        directory.write(name, text);
    }
    let paths: Vec<_> = files[..given].iter().map(|(name, _)| directory.path(name)).collect();
    let variables =
        assignments(variables).map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
    tribunal_audit::import::import(&paths, &ImportOptions { variables, ..ImportOptions::default() })
        .ok()
}

fn import(files: &[(&str, &str)], given: usize) -> Imported {
    let imported =
        try_import(files, given, "").unwrap_or_else(|| panic!("cannot import {files:?}"));
    assert!(!imported.text.contains(super::SECRET), "{}", imported.text);
    imported
}

fn assignments(text: &str) -> impl Iterator<Item = (&str, &str)> {
    text.split(' ').filter_map(|assignment| assignment.split_once('='))
}

/// Returns the values of keys for every producer and for the first consumer.
fn values(imported: &Imported, keys: &str) -> String {
    let scenario = Scenario::read(&imported.text, "imported").expect("the scenario is valid");
    let mut values = Vec::new();
    for key in keys.split(' ') {
        values.extend(
            scenario.producers.iter().filter_map(|producer| producer.setup.config.get(key)),
        );
        values.extend(scenario.consumers[0].setup.config.get(key));
    }
    values.join(" ")
}

fn gaps(imported: &Imported) -> String {
    imported.notes.gaps().map(|gap| gap.item.as_str()).collect::<Vec<_>>().join(" ")
}

#[test]
fn agrees_with_spring_boot() {
    let mut differences = Vec::new();
    for layout in sample(LAYOUTS.split("=== ").skip(1), 12) {
        let parts: Vec<_> = layout.split(">>> ").filter_map(|part| part.split_once('\n')).collect();
        let (title, result) = (parts[0].0, parts[0].1.trim());
        let imported = try_import(&parts[1..], 1, title);
        let agrees = if result == "result: error" {
            imported.is_none_or(|imported| {
                imported.notes.gaps().count() + imported.notes.defects().count() > 0
            })
        } else {
            let mut plain = "key.serializer=x\n".to_owned();
            if imported
                .as_ref()
                .is_some_and(|imported| imported.text.contains("# The consumer from"))
            {
                plain += "group.id=g\nenable.auto.commit=false\n";
            }
            plain.extend(assignments(result).map(|(key, value)| format!("{key}={value}\n")));
            let expected = values(&import(&[("client.properties", &plain)], 1), KEYS);
            imported.is_some_and(|imported| {
                values(&imported, KEYS) == expected && imported.notes.defects().count() == 0
            })
        };
        if !agrees {
            differences.push(title);
        }
    }
    assert!(differences.is_empty(), "{differences:#?}");
}

#[test]
fn weaker_profile_is_gap_if_it_may_be_deployed() {
    for (active, weaker, expected) in [
        ("", "prod", "prod"),
        ("", "fast", "fast"),
        ("", "dev", ""),
        ("dev", "prod", "prod"),
        ("prod", "fast", ""),
        ("${STAGE:eu}", "us", "us"),
        ("${STAGE}", "dev", "dev"),
        ("@stage@", "dev", "dev"),
    ] {
        let (base, name) = (
            format!("{SAFE}spring.profiles.active: {active}"),
            format!("application-{weaker}.yml"),
        );
        let files = [(MAIN, base.as_str()), (&name, UNSAFE)];
        assert_eq!(gaps(&import(&files, 1)), expected, "{active} {weaker}");
        assert_eq!(
            gaps(
                &try_import(&files, 1, "SPRING_PROFILES_ACTIVE=other")
                    .expect("the files are valid")
            ),
            ""
        );
    }
}

#[test]
fn profile_file_selects_profile_only_without_base_file() {
    let files = [("application-test.yml", SAFE), (MAIN, UNSAFE)];
    assert_eq!([1, 2].map(|given| values(&import(&files, given), "acks")), ["all", "1"]);
}

#[test]
fn imported_file_is_not_separate_application() {
    let base =
        "spring.config.import: file:/deployed/levels.yml\nspring.kafka.producer.acks: ${level:1}";
    let imported = import(&[("levels.yml", "level: all"), (MAIN, base)], 2);
    assert_eq!([values(&imported, "acks"), gaps(&imported)], ["all", ""]);
}

#[test]
fn external_file_overrides_packaged_profile() {
    let files =
        [("src/main/resources/application-prod.yml", SAFE), ("config/application.yml", UNSAFE)];
    assert_eq!(values(&import(&files, 1), "acks"), "1");
}

#[test]
fn unapplied_properties_are_gaps() {
    for (text, expected) in [
        ("spring.config.import: optional:configserver:http://me:hunter2@config", "configserver"),
        ("spring.cloud.config.uri: http://me:hunter2@config", "configserver"),
        ("spring.cloud.config: { uri: x, enabled: false }", ""),
        ("spring.config.import: kafka.yml", "kafka.yml"),
        ("spring.config.import: optional:file:deployed/kafka.yml", "kafka.yml"),
        ("spring.config.import: optional:file:.env[.properties]", ""),
        ("spring.cloud.stream.kafka.binder.required-acks: 1", "spring.cloud.stream"),
        ("spring.cloud.stream.default-binder: rabbit", ""),
        ("app.kafka.acks: 1", "app.kafka.acks"),
        ("app.kafka.acks: all", ""),
        ("app.kafka.rack: 1", ""),
        ("app.topics: [{ replicas: 1 }]", "app.topics.0.replicas"),
        ("spring.datasource.hikari.auto-commit: true", ""),
        ("spring.kafka.streams.replication-factor: 1", "replication.factor"),
    ] {
        assert_eq!(gaps(&import(&[(MAIN, &format!("{SAFE}{text}"))], 1)), expected, "{text}");
    }
}

#[test]
fn applies_streams_prefixes_and_defaults() {
    let text =
        "spring.kafka.streams: { application-id: s, properties: { acks: all, producer.acks: 1 } }";
    assert_eq!(
        values(&import(&[(MAIN, text)], 1), "acks group.id auto.offset.reset"),
        "1 s earliest"
    );
    let text = "spring.kafka.streams.properties.processing.guarantee: exactly_once_v2";
    assert_eq!(values(&import(&[(MAIN, text)], 1), "isolation.level"), "read_committed");
}

#[test]
fn ack_mode_selects_commit_mode() {
    for (mode, commit) in [
        ("RECORD", "each"),
        ("manual-immediate", "each"),
        ("manual", "after"),
        ("COUNT_TIME", "after"),
    ] {
        let imported = import(&[(MAIN, &format!("spring.kafka.listener.ack-mode: {mode}"))], 1);
        assert!(imported.text.contains(&format!("commit = \"{commit}\"")), "{mode}");
    }
    let text = "spring.kafka: { listener.ack-mode: manual, consumer.enable-auto-commit: true }";
    assert_eq!(import(&[(MAIN, text)], 1).notes.defects().count(), 1);
}

#[test]
fn applies_compose_variables() {
    for (variable, given) in [
        ("SPRING_KAFKA_PRODUCER_ACKS: 1", 1),
        ("SPRING_KAFKA_PRODUCER_ACKS: 1", 2),
        (
            r#"SPRING_APPLICATION_JSON: '{"spring.kafka":{"producer":{"acks":1}},"password":"hunter2"}'"#,
            1,
        ),
        ("SPRING_PROFILES_ACTIVE: fast", 2),
        ("SPRING_PROFILES_ACTIVE: other, JAVA_TOOL_OPTIONS: -Dspring.profiles.active=fast", 2),
    ] {
        let compose =
            format!("{}  shop: {{ image: shop, environment: {{ {variable} }} }}", super::COMPOSE);
        let files =
            [("compose.yml", compose.as_str()), (MAIN, SAFE), ("application-fast.yml", UNSAFE)];
        assert_eq!(values(&import(&files, given), "acks"), "1", "{variable}");
    }
}

#[test]
fn reports_circular_and_deeply_nested_input() {
    assert!(
        try_import(&[(MAIN, "spring.kafka.producer.acks: ${a}\na: ${a}${a}")], 1, "").is_none()
    );
    let text = format!("{SAFE}---\nspring.config.activate.on-profile: {}", "(".repeat(100_000));
    assert_eq!(import(&[(MAIN, &text)], 1).notes.defects().count(), 1);
}
