//! Tests the socket server settings and a single-broker cluster.

use tribunal_wire::messages::api_versions::{ApiVersionsRequest, ApiVersionsResponse};
use tribunal_wire::messages::produce::ProduceResponse;

use crate::client::{Client, Cluster, batch, code, produce_error, produce_request, retry};
use crate::groups::join;

fn one_broker(config: &str) -> Cluster {
    Cluster::from_scenario(&format!(
        "name = \"one\"\nduration = \"1min\"\nprofile = \"kafka\"\n\
         cluster = {{ brokers = 1, config = {{ {config} }} }}"
    ))
}

fn is_responsive(client: &mut Client) -> bool {
    client.try_send::<ApiVersionsResponse>(18, 0, &ApiVersionsRequest::default()).is_some()
}

#[test]
fn enforces_connection_limit() {
    let cluster = one_broker("\"max.connections.per.ip\" = 2");
    let mut open = [cluster.connect(1), cluster.connect(1)];
    assert!(open.iter_mut().all(is_responsive));
    assert!(!is_responsive(&mut cluster.connect(1)));
    drop(open);
    retry(|| is_responsive(&mut cluster.connect(1)).then_some(()));
}

#[test]
fn closes_idle_connection() {
    let cluster = one_broker(
        "'connections.max.idle.ms' = 50, 'connection.failed.authentication.delay.ms' = 0",
    );
    // On a busy machine, a connection can be idle for too long before its first request.
    let mut client = retry(|| {
        let mut client = cluster.connect(1);
        is_responsive(&mut client).then_some(client)
    });
    assert!(client.is_closed_eventually());
}

#[test]
fn oversized_request_closes_connection() {
    let cluster = one_broker("\"socket.request.max.bytes\" = 60");
    let mut client = cluster.connect(1);
    assert!(is_responsive(&mut client));
    assert!(
        client.try_send::<ProduceResponse>(0, 9, &produce_request(batch(None), None)).is_none()
    );
}

/// This setup matches a developer's local Kafka, which sets the replication factor of the internal
/// topics to 1.
#[test]
fn single_broker_supports_groups_and_transactions() {
    let cluster = one_broker("");
    cluster.create_topic("orders", 1);
    assert_eq!(join(&mut cluster.coordinator(0, "packers"), 1, "anna").error_code, 0);
    let (id, epoch) = cluster.producer("billing");
    let request = produce_request(batch(Some((id, epoch, 0))), Some("billing"));
    let error = retry(|| {
        let written: ProduceResponse = cluster.connect(1).send(0, 12, &request);
        Some(produce_error(&written)).filter(|error| *error != code::CONCURRENT_TRANSACTIONS)
    });
    assert_eq!(error, 0);
}
