//! The target assignments of editions and revisions that lack some of today's rules.

use super::{UpdateDraft, assign_consecutive_ranges};
use crate::coordinator::assignor::{AssignmentSpec, Assignor, heterogeneous};
use crate::coordinator::group::consumer::member::MemberMetadata;
use tribunal_model::ids::TopicPartition;
use tribunal_model::internal::Rule;

/// The rules that the current assignment follows.
pub(super) const RULES: [Rule; 4] = [
    Rule::StoreSubscriptionType,
    Rule::MissingTopicCountsInSubscription,
    Rule::ConsecutiveRanges,
    Rule::BalanceBySingleMoves,
];

impl UpdateDraft<'_> {
    pub(super) fn former_assign(
        &self,
        assignor: Assignor,
    ) -> (AssignmentSpec, Vec<Vec<TopicPartition>>) {
        let members = self.members();
        let rules = self.group.rules;
        let names = || members.values().map(|metadata| &metadata.topics);
        let (common, is_heterogeneous) = if rules.follows(Rule::StoreSubscriptionType) {
            let common = self.common_subscription(assignor);
            (common, common.is_none() && rules.follows(Rule::MissingTopicCountsInSubscription))
        } else {
            let has_different_names = rules.follows(Rule::MissingTopicCountsInSubscription)
                && names().zip(names().skip(1)).any(|(left, right)| left != right);
            (self.former_common_subscription(), has_different_names)
        };
        let spec = self.assignment_spec(common);
        let assignment = match assignor {
            Assignor::Range if rules.follows(Rule::ConsecutiveRanges) => {
                assign_consecutive_ranges(&spec, &members)
            }
            Assignor::Uniform
                if rules.follows(Rule::BalanceBySingleMoves)
                    && (!spec.is_homogeneous() || is_heterogeneous) =>
            {
                heterogeneous::assign(&spec)
            }
            _ => assignor.assign(&spec),
        };
        (spec, assignment)
    }

    /// Like [`Self::common_subscription`], without `Rule::StoreSubscriptionType`.
    fn former_common_subscription(&self) -> Option<&MemberMetadata> {
        let metadata = self.members();
        let others = || metadata.iter().filter(|(id, _)| ***id != self.id).map(|(_, it)| *it);
        others().next().filter(|first| {
            let is_same =
                |it: &MemberMetadata| it.topics == first.topics && it.pattern == first.pattern;
            // A refresh of the metadata also refreshes the type of the subscription.
            let was_same = !self.group.rules.follows(Rule::NewPatternKeepsMetadata)
                || self.decision.metadata_seen.is_none()
                    && self.group.members.values().all(|it| is_same(&it.metadata));
            self.has_new_subscription
                && was_same
                && self.awaits_pattern()
                && !self.group.has_dropped_pattern
                && others().all(is_same)
        })
    }
}
