//! A consumer group in the view, as its coordinator sees it and as its consumers see it.
//!
//! Invariant: `members` comes from the coordinator's events alone, `consumers` and `owned` from the consumers' alone; they may
//! contradict each other.

use std::sync::Arc;

use tribunal_model::event::{GroupId, GroupKind, GroupState, InstanceId, MemberId};
use tribunal_model::ids::{Offset, ProcessId, TopicPartition};
use tribunal_model::time::Instant;

/// A consumer group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupView {
    pub group: GroupId,
    /// The coordinator that last emitted a fact about it. It may be dead.
    pub coordinator: Option<ProcessId>,
    /// Whether the coordinator is still loading the group.
    pub is_loading: bool,
    /// `None` before the first fact of a coordinator.
    pub kind: Option<GroupKind>,
    /// `None` before the first fact of a coordinator.
    pub state: Option<GroupState>,
    /// When it got this state.
    pub since: Instant,
    /// The generation (classic) or group epoch.
    pub epoch: i32,
    /// When each of its epochs began.
    pub epochs: Arc<Vec<(Instant, i32)>>,
    /// The assignor of the latest assignment.
    pub assignor: Arc<String>,
    /// The members for the coordinator, in the order of their ids.
    pub members: Vec<MemberView>,
    /// Every consumer that ever was in it, in the order they joined.
    pub consumers: Vec<ConsumerView>,
    /// Every partition that was ever owned or assigned, in order, with its owners.
    pub owned: Vec<Arc<OwnedView>>,
    /// The number of refused commits.
    pub commits_refused: u32,
    /// How often a member was fenced.
    pub fenced: u32,
}

/// A member as the coordinator sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberView {
    pub member: MemberId,
    /// The client's name; `None` if the coordinator loaded the member from its log.
    pub client: Option<Arc<String>>,
    /// Of a static member.
    pub instance: Option<InstanceId>,
    /// The epoch it has reached and the partitions it may own in it (KIP-848); `None` before it has.
    pub reconciled: Option<(i32, Arc<Vec<TopicPartition>>)>,
    /// The partitions assigned to it.
    pub target: Vec<TopicPartition>,
}

/// A consumer of the group as it sees itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsumerView {
    pub process: ProcessId,
    /// Its member id; `None` when it knows that it is not a member.
    pub member: Option<MemberId>,
    /// Its generation or member epoch.
    pub epoch: i32,
    /// The partitions that it owns, in order.
    pub owns: Vec<TopicPartition>,
}

/// A partition and its owners, as the consumers see it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OwnedView {
    pub partition: TopicPartition,
    /// In the order in which they began to own it.
    pub holdings: Vec<Holding>,
}

/// A time of ownership.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Holding {
    pub process: ProcessId,
    pub from: Instant,
    /// `None` while it lasts.
    pub end: Option<Instant>,
}

/// A committed offset of a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Commit {
    pub group: GroupId,
    /// The next record to read.
    pub offset: Offset,
    /// When it was committed.
    pub at: Instant,
}

impl GroupView {
    pub(crate) fn new(group: GroupId) -> Self {
        Self {
            group,
            coordinator: None,
            is_loading: false,
            kind: None,
            state: None,
            since: Instant::ZERO,
            epoch: 0,
            epochs: Arc::default(),
            assignor: Arc::default(),
            members: Vec::new(),
            consumers: Vec::new(),
            owned: Vec::new(),
            commits_refused: 0,
            fenced: 0,
        }
    }

    /// A member for the coordinator.
    #[must_use]
    pub fn member(&self, member: &MemberId) -> Option<&MemberView> {
        self.members.get(self.members.binary_search_by(|known| known.member.cmp(member)).ok()?)
    }

    /// A consumer.
    #[must_use]
    pub fn consumer(&self, process: ProcessId) -> Option<&ConsumerView> {
        self.consumers.iter().find(|known| known.process == process)
    }

    /// A partition's owners.
    #[must_use]
    pub fn owned(&self, partition: TopicPartition) -> Option<&OwnedView> {
        let index = self.owned.binary_search_by_key(&partition, |known| known.partition).ok()?;
        self.owned.get(index).map(Arc::as_ref)
    }

    /// The member that a partition is assigned to.
    #[must_use]
    pub fn target_of(&self, partition: TopicPartition) -> Option<&MemberView> {
        self.members.iter().find(|member| member.target.contains(&partition))
    }

    pub(super) fn member_mut(&mut self, member: &MemberId) -> &mut MemberView {
        let index = match self.members.binary_search_by(|known| known.member.cmp(member)) {
            Ok(index) => index,
            Err(index) => {
                self.members.insert(index, MemberView::new(Arc::clone(member)));
                index
            }
        };
        self.members.get_mut(index).expect("it was found or put there")
    }

    pub(super) fn consumer_mut(&mut self, process: ProcessId) -> &mut ConsumerView {
        let index = self.consumers.iter().position(|known| known.process == process).unwrap_or_else(|| {
            self.consumers.push(ConsumerView { process, member: None, epoch: -1, owns: Vec::new() });
            self.consumers.len() - 1
        });
        self.consumers.get_mut(index).expect("it was found or put there")
    }

    pub(super) fn owned_mut(&mut self, partition: TopicPartition) -> &mut OwnedView {
        let index = match self.owned.binary_search_by_key(&partition, |known| known.partition) {
            Ok(index) => index,
            Err(index) => {
                self.owned.insert(index, Arc::new(OwnedView { partition, holdings: Vec::new() }));
                index
            }
        };
        self.owned.get_mut(index).map(Arc::make_mut).expect("it was found or put there")
    }

    /// The coordinator has another epoch now.
    pub(super) fn reach(&mut self, epoch: i32, at: Instant) {
        if self.epoch != epoch || self.epochs.is_empty() {
            self.epoch = epoch;
            Arc::make_mut(&mut self.epochs).push((at, epoch));
        }
    }
}

impl MemberView {
    pub(super) fn new(member: MemberId) -> Self {
        Self { member, client: None, instance: None, reconciled: None, target: Vec::new() }
    }
}

impl OwnedView {
    /// The consumers that own it now: more than one is a violation.
    pub fn owners(&self) -> impl Iterator<Item = ProcessId> {
        self.holdings.iter().filter(|holding| holding.end.is_none()).map(|holding| holding.process)
    }

    /// How long it had no owner, between its first owner and a time.
    #[must_use]
    pub fn idle_us(&self, now: Instant) -> u64 {
        let Some(first) = self.holdings.first() else { return 0 };
        let (mut idle, mut covered) = (0_u64, first.from);
        for holding in &self.holdings {
            // The times of several owners can overlap: a consumer that was removed keeps its partitions until it learns of it.
            if holding.from > covered {
                idle = idle.saturating_add(holding.from.since(covered).0);
            }
            covered = covered.max(holding.end.unwrap_or(now));
        }
        if now > covered { idle.saturating_add(now.since(covered).0) } else { idle }
    }
}

impl Holding {
    /// Whether any of it is in `from..end`.
    #[must_use]
    pub fn overlaps(&self, from: Instant, end: Instant) -> bool {
        self.from < end && self.end.is_none_or(|over| over > from)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn idle_time_is_what_no_owner_covers() {
        let client = ProcessId::Client;
        let holding = |who, from, end: Option<u64>| Holding { process: client(who), from: Instant(from), end: end.map(Instant) };
        let owned = OwnedView {
            partition: TopicPartition::METADATA,
            holdings: vec![holding(1, 10, Some(20)), holding(2, 15, Some(30)), holding(1, 35, None)],
        };
        assert_eq!(owned.idle_us(Instant(40)), 5);
        assert_eq!(owned.owners().collect::<Vec<_>>(), [client(1)]);
        let ended = OwnedView { holdings: vec![holding(1, 10, Some(20))], ..owned };
        assert_eq!(ended.idle_us(Instant(50)), 30);
        assert!(holding(1, 10, Some(20)).overlaps(Instant(19), Instant(25)));
        assert!(!holding(1, 10, Some(20)).overlaps(Instant(20), Instant(25)));
    }
}
