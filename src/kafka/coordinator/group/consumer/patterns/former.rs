//! The resolution of patterns in editions and revisions that lack some of today's rules.

use super::Matches;
use crate::coordinator::group::consumer::record::Decision;
use crate::coordinator::group::consumer::state::ConsumerGroup;
use crate::coordinator::pattern_record::PatternRecord;
use crate::coordinator::topics::TopicsView;
use tribunal_model::internal::Rule;
use tribunal_model::time::Timestamp;

/// The rules that the current resolution follows.
pub(super) const RULES: [Rule; 3] = [
    Rule::PersistResolvedPatterns,
    Rule::NewPatternKeepsMetadata,
    Rule::RefreshOnlySubscribedTopics,
];

impl ConsumerGroup {
    pub(super) fn former_refresh_matches(
        &mut self,
        matches: Matches,
        topics: &TopicsView,
        wall: Timestamp,
    ) -> (Decision<()>, Vec<PatternRecord>) {
        let is_persisted = self.rules.follows(Rule::PersistResolvedPatterns);
        let stored = if is_persisted { self.pattern_records(&matches, wall) } else { Vec::new() };
        let keeps_metadata = self.rules.follows(Rule::NewPatternKeepsMetadata);
        if !keeps_metadata {
            self.metadata_version = None;
        }
        let (mut decision, matches) = self.decide_epoch(matches, topics);
        if !(keeps_metadata && self.rules.follows(Rule::RefreshOnlySubscribedTopics)) {
            decision.metadata_seen = None;
        }
        if !is_persisted {
            self.matches = matches;
        }
        (decision, stored)
    }
}
