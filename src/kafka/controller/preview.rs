//! Computes the response to a validate-only admin request without applying the request.
//!
//! External clients can set `validateOnly` to check whether a request would succeed (see Kafka's `ControllerApis`).
//!
//! Invariant: a validate-only request runs the same decision logic as a real request, but the resulting records are discarded.
//!
//! Kafka differs: in Kafka, the active controller handles validate-only requests. In the simulator, the broker that receives the
//! request responds based on its own metadata image.

use super::admin::ItemDecision;
use super::basis::Basis;
use super::image::MetadataImage;
use super::setup::ControllerSetup;
use super::{configs, features, topics};
use tribunal_model::choice::Odds;
use tribunal_model::error::ErrorCode;
use tribunal_model::protocol::{
    CreatePartitionsRequest, CreateTopicsRequest, CreatedTopic, IncrementalAlterConfigsRequest, ItemsDone, UpdateFeaturesRequest,
};

/// The metadata and controller configuration needed to evaluate validate-only requests.
pub struct Preview<'a> {
    pub image: &'a MetadataImage,
    pub setup: &'a ControllerSetup,
}

impl Preview<'_> {
    fn basis(&self) -> Basis<'_> {
        Basis { image: self.image, setup: self.setup }
    }

    #[must_use]
    pub fn create_topics(&self, request: &CreateTopicsRequest) -> Vec<CreatedTopic> {
        let refuse =
            |code| request.topics.iter().map(|topic| CreatedTopic { name: topic.name.clone(), result: Err(code) }).collect();
        let decided = topics::decide_create_topics(&self.basis(), request, &mut |_, odds| without_luck(odds));
        decided.map_or_else(refuse, |(_, topics)| topics)
    }

    #[must_use]
    pub fn create_partitions(&self, request: &CreatePartitionsRequest) -> ItemsDone {
        done(topics::decide_create_partitions(&self.basis(), request, &mut |_, odds| without_luck(odds)))
    }

    #[must_use]
    pub fn alter_configs(&self, request: &IncrementalAlterConfigsRequest) -> ItemsDone {
        done(configs::decide_changes(&self.basis(), request))
    }

    #[must_use]
    pub fn update_features(&self, request: &UpdateFeaturesRequest) -> ItemsDone {
        done(features::decide_updates(&self.basis(), request))
    }
}

/// Returns a fixed value instead of a random choice, because a validate-only response does not include the replica placement.
fn without_luck(odds: Odds) -> u64 {
    match odds {
        Odds::Range { quiet, .. } => quiet,
        Odds::Chance { .. } => 0,
    }
}

fn done(items: Vec<ItemDecision>) -> ItemsDone {
    let item = |item: ItemDecision| -> (String, Option<ErrorCode>) { (item.name, item.result.err()) };
    ItemsDone { error: None, items: items.into_iter().map(item).collect() }
}
