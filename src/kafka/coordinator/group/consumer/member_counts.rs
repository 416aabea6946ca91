//! Counts a group's members by subscription and by epoch, so that a heartbeat does not have to read
//! every member.
//!
//! Source: Kafka's `ConsumerGroup.subscribedTopicNames`.

use std::sync::Arc;
use tribunal_model::sorted::SortedMap;

use super::member::{Member, MemberMetadata, MemberState};

#[derive(Clone, Debug, Default)]
pub(super) struct MemberCounts {
    /// Each subscription, as the metadata of the first member that had it, and its number of members.
    subscriptions: Vec<(Arc<MemberMetadata>, usize)>,
    /// The number of stable members in each member epoch.
    stable: SortedMap<i32, usize>,
}

fn is_same_subscription(left: &MemberMetadata, right: &MemberMetadata) -> bool {
    left.topics == right.topics && left.pattern == right.pattern
}

impl MemberCounts {
    pub(super) fn add(&mut self, member: &Member) {
        match self.subscription_count(member) {
            Some(count) => *count += 1,
            None => self.subscriptions.push((Arc::clone(&member.metadata), 1)),
        }
        if member.current.state == MemberState::Stable {
            *self.stable.entry(member.current.epoch).or_default() += 1;
        }
    }

    pub(super) fn remove(&mut self, member: &Member) {
        *self.subscription_count(member).expect("every member is counted") -= 1;
        self.subscriptions.retain(|(_, count)| *count > 0);
        if member.current.state == MemberState::Stable {
            let count = self.stable.entry(member.current.epoch).or_default();
            *count -= 1;
            if *count == 0 {
                self.stable.remove(&member.current.epoch);
            }
        }
    }

    fn subscription_count(&mut self, member: &Member) -> Option<&mut usize> {
        let mut all = self.subscriptions.iter_mut();
        all.find(|(it, _)| is_same_subscription(it, &member.metadata)).map(|(_, count)| count)
    }

    /// Returns the number of members that are reconciled to an epoch.
    pub(super) fn reconciled_to(&self, epoch: i32) -> usize {
        self.stable.get(&epoch).copied().unwrap_or_default()
    }

    /// Returns each subscription that has a member besides those in `leaving`. Only the topics and
    /// the pattern of the results are meaningful.
    pub(super) fn subscriptions<'a>(
        &'a self,
        leaving: &'a [&Member],
    ) -> impl Iterator<Item = &'a MemberMetadata> {
        let remaining = self.subscriptions.iter().filter(|(subscription, count)| {
            let own = leaving.iter().filter(|it| is_same_subscription(subscription, &it.metadata));
            own.count() < *count
        });
        remaining.map(|(subscription, _)| &**subscription)
    }
}
