//! Tests the APIs that the brokers advertise although Tribunal does not model their features.
//!
//! Each line of `kafka-disabled.txt` contains an API key, a version, a request body and the
//! response body of Apache Kafka 4.3.0 in hexadecimal. That broker had a PLAINTEXT listener, and
//! `share.version` and `streams.version` at level 0.

use tribunal_wire::messages::api_versions::{ApiVersionsRequest, ApiVersionsResponse};
use tribunal_wire::messages::unregister_broker::{
    UnregisterBrokerRequest, UnregisterBrokerResponse,
};
use tribunal_wire::{Reader, Wire};

use crate::client::{Cluster, version};

const RECORDED: &str = include_str!("kafka-disabled.txt");
const UNREGISTER_BROKER: i16 = 64;
const UNSUPPORTED_VERSION: i16 = 35;

/// Returns whether this module tests the errors of an API.
pub fn covers(key: i16) -> bool {
    key == UNREGISTER_BROKER || RECORDED.lines().any(|line| line.starts_with(&format!("{key} ")))
}

fn decode<T: Wire>(digits: &str, key: i16, number: i16) -> T {
    let byte = |index| {
        u8::from_str_radix(&digits[index..index + 2], 16).expect("the body has hexadecimal digits")
    };
    let bytes: Vec<u8> = (0..digits.len()).step_by(2).map(byte).collect();
    T::read(&mut Reader::new(bytes.into()), version(key, number))
        .expect("the recorded body is valid")
}

#[test]
fn disabled_feature_responses_match_kafka() {
    let cluster = Cluster::start();
    let mut client = cluster.connect(1);
    for line in RECORDED.lines() {
        let [key, number, request, response] = line.split(' ').collect::<Vec<_>>()[..] else {
            panic!("invalid line: {line}")
        };
        let (key, number): (i16, i16) = (
            key.parse().expect("the API key is a number"),
            number.parse().expect("the API version is a number"),
        );
        macro_rules! compare {
            ($($key:literal $module:ident $request:ident $response:ident $versions:tt $flexible:literal;)*) => {
                match key {
                    $($key => {
                        use tribunal_wire::messages::$module::{$request, $response};
                        let actual: $response = client.send(
                            key, number, &decode::<$request>(request, key, number)
                        );
                        assert_eq!(actual, decode(response, key, number), "version {number}");
                    })*
                    _ => panic!("API {key} is not advertised"),
                }
            };
        }
        tribunal_wire::for_apis!(compare);
    }
}

#[test]
fn unregister_broker_returns_unsupported_version() {
    let cluster = Cluster::start();
    let mut client = cluster.connect(1);
    let request = UnregisterBrokerRequest { broker_id: 2, ..Default::default() };
    let unregistered: UnregisterBrokerResponse = client.send(UNREGISTER_BROKER, 0, &request);
    assert_eq!(unregistered.error_code, UNSUPPORTED_VERSION);
}

/// franz-go derives the broker's release from this list. The telemetry APIs (71 and 72) must be
/// absent, or clients would use them.
#[test]
fn advertised_apis_match_kafka() {
    let kafka = [0..=3, 8..=51, 55..=55, 57..=57, 60..=61, 64..=66, 68..=69, 74..=81, 83..=92];
    let cluster = Cluster::start();
    let versions: ApiVersionsResponse =
        cluster.connect(1).send(18, 0, &ApiVersionsRequest::default());
    let keys: Vec<i16> = versions.api_keys.iter().map(|api| api.api_key).collect();
    assert_eq!(keys, kafka.into_iter().flatten().collect::<Vec<i16>>());
}
