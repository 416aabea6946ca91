//! Decides whether all members of a group have the same subscription, in which case Kafka calls the
//! group homogeneous.
//!
//! The assignor of a homogeneous group reads the topics of only one member. Kafka stores the type,
//! and computes it again only if a member's record is applied or the group's metadata is refreshed.
//! A heartbeat with an unresolved pattern refreshes nothing, so its assignment uses the former type.
//!
//! Source: Kafka's `ConsumerGroup.subscriptionType`.

use tribunal_model::sorted::SortedSet;

use super::member::MemberMetadata;
use super::state::ConsumerGroup;

impl ConsumerGroup {
    pub(super) fn update_subscription_type(&mut self, counts_dropped_patterns: bool) {
        let members = self.counts.subscriptions(&[]);
        self.is_homogeneous = self.have_same_subscription(members, counts_dropped_patterns);
    }

    /// Returns whether the members list the same names, or share one pattern and list no names.
    pub(super) fn have_same_subscription<'a>(
        &self,
        mut members: impl Iterator<Item = &'a MemberMetadata>,
        counts_dropped_patterns: bool,
    ) -> bool {
        let Some(first) = members.next() else { return true };
        if !members.all(|other| other.topics == first.topics && other.pattern == first.pattern) {
            return false;
        }
        let resolved = self.matches.iter().flat_map(|matches| matches.names.iter());
        let mut matched = resolved
            .filter(|(text, _)| counts_dropped_patterns || first.pattern.as_ref() == Some(text))
            .flat_map(|(_, names)| names.iter());
        if first.pattern.is_none() {
            return matched.all(|name| first.topics.contains(name));
        }
        let mut seen = SortedSet::new();
        first.topics.is_empty() && matched.all(|name| seen.insert(name))
    }
}
