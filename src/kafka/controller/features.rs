//! Feature levels, which select the replication behavior of the whole cluster.
//!
//! Feature levels are stored in the metadata log, so every broker switches behavior at the same
//! record. Scenarios use features to reproduce the behavior of older Kafka versions.
//!
//! The log of a new cluster starts with the configured level of each feature. Level *n* selects the
//! *n*-th value of the corresponding variant, and level 0 is the oldest behavior. An operator can
//! raise or lower a feature level while the cluster is running.
//!
//! Invariant: the data plane reads feature levels from the metadata image, never from a server's
//! configuration.
//!
//! See KIP-584 and KIP-778, and Kafka's `FeatureControlManager` and `BootstrapMetadata`.
//!
//! Kafka differs: Kafka ties most of these behaviors to `metadata.version` and requires downgrades
//! to be requested explicitly. Kafka brokers also report the feature levels that they support.
//! Simulated brokers support every feature level, so they do not report them.

use super::admin::ItemDecision;
use super::context::DecisionContext;
use super::elr::decide_clearing;
use super::records::{FeatureLevelRecord, MetadataRecord};
use super::server::Controller;
use crate::handler::Handler;
use tribunal_model::config::{Variant, Variants};
use tribunal_model::context::{Context, ReplyTo};
use tribunal_model::error::ErrorCode;
use tribunal_model::protocol::{UpdateFeaturesRequest, UpdateFeaturesResponse};

/// The behavior variants that are implemented as cluster-wide feature levels. Variants that are not
/// feature levels affect the metadata quorum or the disks and are configured per server.
const FEATURES: [&str; 6] =
    ["truncation", "epoch-fencing", "isr-join-rule", "hw-isr", "isr-eligibility", "elr"];

impl Handler<UpdateFeaturesRequest> for Controller {
    fn handle(&mut self, request: UpdateFeaturesRequest, reply_to: ReplyTo, cx: &mut Context<'_>) {
        let items = decide_updates(&self.decision_context(), &request);
        self.write_items(
            items,
            &request,
            reply_to,
            |results| UpdateFeaturesResponse(results).into(),
            cx,
        );
    }
}

/// Returns the initial feature level records for a new cluster's log.
pub(super) fn bootstrap(variants: &Variants) -> Vec<MetadataRecord> {
    let level = |name: &str| {
        let level = variants.level(name).expect("every feature is a variant with a named value");
        MetadataRecord::FeatureLevel(FeatureLevelRecord { name: name.to_owned(), level })
    };
    FEATURES.into_iter().map(level).collect()
}

/// Accepts either all of the feature updates or none of them.
///
/// An unknown feature or level causes INVALID_UPDATE_VERSION. Disabling `elr` while any ISR is
/// empty causes FEATURE_UPDATE_FAILED. If one update fails, the valid updates in the request fail
/// with FEATURE_UPDATE_FAILED.
pub(super) fn decide_updates(
    context: &DecisionContext<'_>,
    request: &UpdateFeaturesRequest,
) -> Vec<ItemDecision> {
    let decide = |(name, level): &(String, u16)| ItemDecision {
        name: name.clone(),
        result: decide_update(context, name, *level),
    };
    let mut items: Vec<ItemDecision> = request.updates.iter().map(decide).collect();
    if items.iter().any(|item| item.result.is_err()) {
        for item in items.iter_mut().filter(|item| item.result.is_ok()) {
            item.result = Err(ErrorCode::FeatureUpdateFailed);
        }
    }
    items
}

fn decide_update(
    context: &DecisionContext<'_>,
    name: &str,
    level: u16,
) -> Result<Vec<MetadataRecord>, ErrorCode> {
    let matches_name =
        |variant: &&Variant| FEATURES.contains(&variant.name) && variant.name == name;
    let feature = Variants::ALL.iter().find(matches_name).ok_or(ErrorCode::InvalidUpdateVersion)?;
    feature.words.get(usize::from(level)).ok_or(ErrorCode::InvalidUpdateVersion)?;
    if context.variants().level(name) == Some(level) {
        return Ok(Vec::new());
    }
    let mut records =
        vec![MetadataRecord::FeatureLevel(FeatureLevelRecord { name: name.to_owned(), level })];
    // The ELR is not maintained while the feature is disabled, so clear it now. Otherwise, stale
    // entries would reappear when the feature is enabled again.
    if name == "elr" && level == 0 {
        records.extend(decide_clearing(context.image).ok_or(ErrorCode::FeatureUpdateFailed)?);
    }
    Ok(records)
}
