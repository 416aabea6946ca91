//! Tests the quota APIs and the throttle time on the wire. The error messages are those of Apache
//! Kafka 4.3.0.

use tribunal_wire::messages::alter_client_quotas::{
    AlterClientQuotasRequest, AlterClientQuotasResponse, EntityData, EntryData, OpData,
};
use tribunal_wire::messages::describe_client_quotas::{
    ComponentData, DescribeClientQuotasRequest, DescribeClientQuotasResponse,
};
use tribunal_wire::messages::produce::ProduceResponse;

use crate::client::{Client, Cluster, batch, produce_error, produce_request, retry};

/// Sets a quota, and returns the error message if that fails.
fn alter(
    client: &mut Client,
    entity: &[(&str, Option<&str>)],
    key: &str,
    value: f64,
) -> Option<String> {
    let component = |(kind, name): &(&str, Option<&str>)| EntityData {
        entity_type: (*kind).to_owned(),
        entity_name: name.map(str::to_owned),
        ..Default::default()
    };
    let ops = vec![OpData { key: key.to_owned(), value, ..Default::default() }];
    let entries = vec![EntryData {
        entity: entity.iter().map(component).collect(),
        ops,
        ..Default::default()
    }];
    let mut response: AlterClientQuotasResponse =
        client.send(49, 1, &AlterClientQuotasRequest { entries, ..Default::default() });
    let entry = response.entries.remove(0);
    (entry.error_code != 0).then(|| entry.error_message.unwrap_or_default())
}

#[test]
fn rejects_invalid_quota_like_kafka() {
    let cluster = Cluster::start();
    let (mut client, user, rate) =
        (cluster.connect(1), [("user", Some("anna"))], "producer_byte_rate");
    let mut error = |entity: &[(&str, Option<&str>)], key, value| {
        alter(&mut client, entity, key, value).expect("the quota is invalid")
    };
    assert_eq!(error(&[], rate, 1.0), "Invalid empty client quota entity");
    assert_eq!(error(&[("bad", None)], rate, 1.0), "Unhandled client quota entity type: bad");
    assert_eq!(error(&[("user", Some(""))], rate, 1.0), "Empty user not supported");
    assert_eq!(error(&user, "bad", 1.0), "Invalid configuration key bad");
    assert_eq!(error(&user, rate, 0.0), "Quota producer_byte_rate must be greater than 0");
    assert_eq!(error(&user, rate, 1.5), "producer_byte_rate cannot be a fractional value.");
    assert_eq!(
        error(&user, rate, 1e30),
        "Proposed value for producer_byte_rate is too large for a LONG."
    );
    assert_eq!(error(&[("ip", None)], rate, 1.0), "Invalid configuration key producer_byte_rate");
}

#[test]
fn quotas_are_described_by_filter() {
    let cluster = Cluster::start();
    let mut client = cluster.connect(1);
    assert_eq!(alter(&mut client, &[("user", Some("anna"))], "producer_byte_rate", 5e6), None);
    assert_eq!(
        alter(
            &mut client,
            &[("user", Some("ben")), ("client-id", None)],
            "request_percentage",
            50.5
        ),
        None
    );
    let mut values = |kind: &str, match_type, name: Option<&str>, strict| {
        let components = vec![ComponentData {
            entity_type: kind.to_owned(),
            match_type,
            match_: name.map(str::to_owned),
            ..Default::default()
        }];
        let response: DescribeClientQuotasResponse = client.send(
            48,
            1,
            &DescribeClientQuotasRequest { components, strict, ..Default::default() },
        );
        response
            .entries
            .into_iter()
            .flatten()
            .flat_map(|entry| entry.values)
            .map(|it| format!("{}={}", it.key, it.value))
            .collect::<Vec<_>>()
    };
    retry(|| (values("user", 2, None, false).len() == 2).then_some(()));
    assert_eq!(values("user", 2, None, true), ["producer_byte_rate=5000000"]);
    assert_eq!(values("user", 0, Some("ben"), false), ["request_percentage=50.5"]);
    assert_eq!(values("client-id", 1, None, false), ["request_percentage=50.5"]);
    assert_eq!(values("user", 1, None, false), [""; 0]);
}

#[test]
fn produce_response_reports_throttle_time() {
    let cluster = Cluster::start();
    cluster.create_topic("orders", 1);
    let mut leader = cluster.leader("orders");
    let response: ProduceResponse = leader.send(0, 9, &produce_request(batch(None), None));
    assert_eq!(response.throttle_time_ms, 0);
    assert_eq!(alter(&mut leader, &[("client-id", None)], "producer_byte_rate", 1.0), None);
    let throttled = retry(|| {
        Some(leader.send::<ProduceResponse>(0, 9, &produce_request(batch(None), None)))
            .filter(|it| it.throttle_time_ms > 0)
    });
    // The request has more than 100 bytes, and only 10 of them fit into the window.
    assert!(produce_error(&throttled) == 0 && throttled.throttle_time_ms > 90_000, "{throttled:?}");
}
