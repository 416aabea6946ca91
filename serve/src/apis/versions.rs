//! The ApiVersions API, which reports the supported APIs, their version ranges, and the finalized
//! features.

use tribunal_core::config::TransactionRules;
use tribunal_core::error::ErrorCode;
use tribunal_core::protocol::{MetadataRequest, MetadataResponse};
use tribunal_wire::messages::api_versions::{
    ApiVersion, ApiVersionsRequest, ApiVersionsResponse, FinalizedFeatureKey, SupportedFeatureKey,
};
use tribunal_wire::{APIS, Api, Version};

use super::is_advertised;
use crate::call::{CallPlan, ClientCall};
use crate::cluster::{ClusterView, ToWire as _};

pub(crate) const KEY: i16 = 18;
const PRODUCE: i16 = 0;
/// The first version in which a client reports its software name and version.
const CLIENT_SOFTWARE_VERSION: i16 = 3;
/// The `metadata.version` level of Kafka 4.3.
const METADATA_VERSION: i16 = 30;
/// The minimum and maximum supported level of each feature.
const FEATURES: [(&str, i16, i16); 6] = [
    ("group.version", 0, 1),
    ("metadata.version", 7, METADATA_VERSION),
    ("kraft.version", 0, 1),
    ("transaction.version", 0, 2),
    ("eligible.leader.replicas.version", 0, 1),
    ("share.version", 0, 1),
];

/// Returns the range of levels that a controller supports for a feature.
pub(super) fn levels(feature: &str) -> Option<(i16, i16)> {
    FEATURES.iter().find(|(name, ..)| *name == feature).map(|(_, min, max)| (*min, *max))
}

/// Returns whether `name` is a valid client software name or version (KIP-511).
fn is_valid_software_name(name: &str) -> bool {
    let is_valid_edge = |ch: Option<char>| ch.is_some_and(|ch| ch.is_ascii_alphanumeric());
    let is_valid_inner = |ch: char| ch.is_ascii_alphanumeric() || ch == '-' || ch == '.';
    is_valid_edge(name.chars().next())
        && is_valid_edge(name.chars().last())
        && name.chars().all(is_valid_inner)
}

pub(super) fn api_versions(request: ApiVersionsRequest, call: &ClientCall<'_>) -> CallPlan {
    let version = call.version;
    if version.number >= CLIENT_SOFTWARE_VERSION
        && !(is_valid_software_name(&request.client_software_name)
            && is_valid_software_name(&request.client_software_version))
    {
        let error_code = ErrorCode::InvalidRequest.number();
        return CallPlan::respond(
            &ApiVersionsResponse { error_code, ..Default::default() },
            version,
        );
    }
    // The simulated broker does not implement ApiVersions. Send an empty Metadata request instead,
    // so that a partitioned or paused broker does not respond.
    let empty_request = MetadataRequest { topics: Vec::new(), all: false, may_create: false };
    CallPlan::forward(empty_request, move |_: MetadataResponse, cluster| {
        build_response(cluster, version)
    })
}

fn build_response(cluster: &ClusterView<'_>, version: Version) -> CallPlan {
    let level = |feature: &str| match feature {
        "group.version" | "share.version" => 1,
        "metadata.version" => METADATA_VERSION,
        "kraft.version" => i16::from(cluster.variants.voter_uuid.is_on()),
        "transaction.version" if cluster.variants.transactions == TransactionRules::Version2 => 2,
        "eligible.leader.replicas.version" => i16::from(cluster.variants.elr.is_on()),
        _ => 0,
    };
    let supported = FEATURES.iter().map(|(name, min, max)| SupportedFeatureKey {
        name: (*name).to_owned(),
        min_version: *min,
        max_version: *max,
        ..Default::default()
    });
    // Before ApiVersions version 4, clients reject any feature with a minimum version of 0. Omit
    // such features for those clients (KAFKA-17011).
    let supported = supported.filter(|feature| version.number >= 4 || feature.min_version > 0);
    // A feature at level 0 is disabled and is not listed.
    let finalized =
        FEATURES.iter().map(|(name, ..)| (*name, level(name))).filter(|(_, level)| *level > 0);
    let finalized = finalized.map(|(name, level)| FinalizedFeatureKey {
        name: name.to_owned(),
        max_version_level: level,
        min_version_level: level,
        ..Default::default()
    });
    let body = ApiVersionsResponse {
        api_keys: APIS.iter().filter(|api| is_advertised(api)).map(version_range).collect(),
        supported_features: supported.collect(),
        finalized_features_epoch: cluster.image.end().to_wire(),
        finalized_features: finalized.collect(),
        ..Default::default()
    };
    CallPlan::respond(&body, version)
}

/// Returns the response to an ApiVersions request with an unsupported version. The response uses
/// version 0, which every client can parse, and lists the supported versions (KIP-511).
pub(crate) fn unsupported() -> CallPlan {
    let api_keys = APIS.iter().filter(|api| api.key == KEY).map(version_range).collect();
    let body = ApiVersionsResponse {
        error_code: ErrorCode::UnsupportedVersion.number(),
        api_keys,
        ..Default::default()
    };
    CallPlan::respond(&body, Version { number: 0, is_flexible: false })
}

fn version_range(api: &Api) -> ApiVersion {
    // Produce versions 0 to 2 are rejected, but older librdkafka releases disable compression
    // unless those versions are advertised (KAFKA-18659).
    let min_version = if api.key == PRODUCE { 0 } else { api.first };
    ApiVersion { api_key: api.key, min_version, max_version: api.last, ..Default::default() }
}
