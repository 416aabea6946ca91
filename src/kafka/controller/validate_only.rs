//! Computes the response to a validate-only admin request without applying the request.
//!
//! External clients can set `validateOnly` to check whether a request would succeed (see Kafka's
//! `ControllerApis`).
//!
//! Invariant: a validate-only request runs the same decision logic as a real request, but the
//! resulting records are discarded.
//!
//! Kafka differs: in Kafka, the active controller handles validate-only requests. In the simulator,
//! the broker that receives the request responds based on its own metadata image.

use super::admin::ItemDecision;
use super::context::DecisionContext;
use super::image::MetadataImage;
use super::setup::ControllerSetup;
use super::{configs, features, topics};
use tribunal_model::choice::Distribution;
use tribunal_model::error::ErrorCode;
use tribunal_model::internal::Repairs;
use tribunal_model::protocol::{
    CreatePartitionsRequest, CreateTopicsRequest, CreatedTopic, IncrementalAlterConfigsRequest,
    ItemResults, UpdateFeaturesRequest,
};

/// The metadata and controller configuration needed to evaluate validate-only requests.
pub struct Preview<'a> {
    pub image: &'a MetadataImage,
    pub setup: &'a ControllerSetup,
}

impl Preview<'_> {
    fn context(&self) -> DecisionContext<'_> {
        // No repair affects these requests, and the caller checks the bounds on times.
        DecisionContext {
            image: self.image,
            setup: self.setup,
            repairs: Repairs::default(),
            has_kafka_timing: false,
        }
    }

    #[must_use]
    pub fn create_topics(&self, request: &CreateTopicsRequest) -> Vec<CreatedTopic> {
        let reject = |code| {
            request
                .topics
                .iter()
                .map(|topic| CreatedTopic { name: topic.name.clone(), result: Err(code) })
                .collect()
        };
        let decision =
            topics::decide_create_topics(&self.context(), request, &mut |_, distribution| {
                fixed_choice(distribution)
            });
        decision.map_or_else(reject, |(_, topics)| topics)
    }

    #[must_use]
    pub fn create_partitions(&self, request: &CreatePartitionsRequest) -> ItemResults {
        to_results(topics::decide_create_partitions(
            &self.context(),
            request,
            &mut |_, distribution| fixed_choice(distribution),
        ))
    }

    #[must_use]
    pub fn alter_configs(&self, request: &IncrementalAlterConfigsRequest) -> ItemResults {
        to_results(configs::decide_changes(&self.context(), request))
    }

    #[must_use]
    pub fn update_features(&self, request: &UpdateFeaturesRequest) -> ItemResults {
        to_results(features::decide_updates(&self.context(), request))
    }
}

/// Returns a fixed value instead of a random choice, because a validate-only response does not
/// include the replica placement.
fn fixed_choice(distribution: Distribution) -> u64 {
    match distribution {
        Distribution::Range { quiet, .. } => quiet,
        Distribution::Chance { .. } => 0,
    }
}

fn to_results(items: Vec<ItemDecision>) -> ItemResults {
    let item =
        |item: ItemDecision| -> (String, Option<ErrorCode>) { (item.name, item.result.err()) };
    ItemResults { error: None, items: items.into_iter().map(item).collect() }
}
