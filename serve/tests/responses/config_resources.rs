//! Tests DescribeConfigs for groups and broker loggers. The expected values are the responses of
//! Apache Kafka 4.3.0.

use tribunal_wire::messages::describe_configs::{
    DescribeConfigsRequest, DescribeConfigsResource, DescribeConfigsResponse, DescribeConfigsResult,
};
use tribunal_wire::messages::incremental_alter_configs::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
    IncrementalAlterConfigsResponse,
};

use crate::client::{Client, Cluster, code, retry};

const BROKER_LOGGER: i8 = 8;
const GROUP: i8 = 32;

/// Each line holds a key, its value, its source and its type, followed by the name, value and
/// source of each synonym.
const GROUP_CONFIG: &str = "\
consumer.assignment.interval.ms 1000 5 3 group.consumer.assignment.interval.ms 1000 5
consumer.heartbeat.interval.ms 5000 5 3 group.consumer.heartbeat.interval.ms 5000 5
consumer.session.timeout.ms 50000 8 3 consumer.session.timeout.ms 50000 8 \
                            group.consumer.session.timeout.ms 45000 5
share.assignment.interval.ms 1000 5 3 group.share.assignment.interval.ms 1000 5
share.auto.offset.reset latest 5 2 share.auto.offset.reset latest 5
share.delivery.count.limit 5 5 3 group.share.delivery.count.limit 5 5
share.heartbeat.interval.ms 5000 5 3 group.share.heartbeat.interval.ms 5000 5
share.isolation.level read_uncommitted 5 2 share.isolation.level read_uncommitted 5
share.partition.max.record.locks 2000 5 3 group.share.partition.max.record.locks 2000 5
share.record.lock.duration.ms 30000 5 3 group.share.record.lock.duration.ms 30000 5
share.renew.acknowledge.enable true 5 1 share.renew.acknowledge.enable true 5
share.session.timeout.ms 45000 5 3 group.share.session.timeout.ms 45000 5
streams.assignment.interval.ms 1000 5 3 group.streams.assignment.interval.ms 1000 5
streams.heartbeat.interval.ms 5000 5 3 group.streams.heartbeat.interval.ms 5000 5
streams.initial.rebalance.delay.ms 3000 5 3 group.streams.initial.rebalance.delay.ms 3000 5
streams.num.standby.replicas 0 5 3 group.streams.num.standby.replicas 0 5
streams.session.timeout.ms 45000 5 3 group.streams.session.timeout.ms 45000 5";

fn describe(client: &mut Client, resource_type: i8, name: &str) -> DescribeConfigsResult {
    let resource_name = name.to_owned();
    let resources = vec![DescribeConfigsResource {
        resource_type,
        resource_name,
        configuration_keys: None,
        ..Default::default()
    }];
    let request =
        DescribeConfigsRequest { resources, include_synonyms: true, ..Default::default() };
    client.send::<DescribeConfigsResponse>(32, 4, &request).results.remove(0)
}

fn group_config(client: &mut Client, group: &str) -> Vec<String> {
    let configs = describe(client, GROUP, group).configs;
    let lines = configs.into_iter().map(|config| {
        let summary = format!(
            "{} {} {} {}",
            config.name,
            config.value.unwrap_or_default(),
            config.config_source,
            config.config_type
        );
        config.synonyms.into_iter().fold(summary, |line, it| {
            format!("{line} {} {} {}", it.name, it.value.unwrap_or_default(), it.source)
        })
    });
    lines.collect()
}

#[test]
fn unset_group_keys_have_defaults() {
    let cluster = Cluster::start();
    let mut client = cluster.connect(1);
    let (name, value) = ("consumer.session.timeout.ms".to_owned(), Some("50000".to_owned()));
    let configs = vec![AlterableConfig { name, value, ..Default::default() }];
    let resource = AlterConfigsResource {
        resource_type: GROUP,
        resource_name: "kg".to_owned(),
        configs,
        ..Default::default()
    };
    let request =
        IncrementalAlterConfigsRequest { resources: vec![resource], ..Default::default() };
    assert_eq!(
        client.send::<IncrementalAlterConfigsResponse>(44, 1, &request).responses[0].error_code,
        0
    );
    let described = retry(|| {
        Some(group_config(&mut client, "kg"))
            .filter(|lines| lines.iter().any(|line| line.contains("50000")))
    });
    assert_eq!(described.join("\n"), GROUP_CONFIG);
}

#[test]
fn group_inherits_broker_config() {
    let cluster = Cluster::from_scenario(
        r#"name = "one"
        duration = "1min"
        profile = "kafka"
        cluster = { brokers = 1, config = { "group.consumer.session.timeout.ms" = 46000 } }"#,
    );
    assert_eq!(
        group_config(&mut cluster.connect(1), "unknown")[2],
        "consumer.session.timeout.ms 46000 4 3 group.consumer.session.timeout.ms 46000 4 \
         group.consumer.session.timeout.ms 45000 5"
    );
}

#[test]
fn describing_loggers_of_another_broker_is_rejected() {
    let cluster = Cluster::start();
    let mut client = cluster.connect(1);
    assert_eq!(describe(&mut client, BROKER_LOGGER, "1").error_code, 0);
    for (name, message) in [
        ("", "Broker id must not be empty"),
        ("2", "Unexpected broker id, expected 1 but received 2"),
        ("x", "Broker id must be an integer, but it is: x"),
    ] {
        let result = describe(&mut client, BROKER_LOGGER, name);
        assert_eq!(
            (result.error_code, result.error_message.as_deref()),
            (code::INVALID_REQUEST, Some(message))
        );
    }
}
