//! Excuses two known bugs of groups that use the consumer protocol (KIP-848): a retried commit that
//! includes unprocessed records, and a group in which only classic members remain.

use std::ops::Range;
use std::sync::Arc;

use super::{Case, Excuse};
use crate::check::KnownKafkaBug;
use crate::check::list::Shared;
use tribunal_model::event::{
    ApiKey, ClientFact, CommitFacts, Event, Fact, GroupFact, GroupId, GroupKind, GroupState,
    NetworkFact,
};
use tribunal_model::ids::{Offset, ProcessId, Step, TopicPartition};
use tribunal_model::sorted::{SortedMap, SortedSet};

/// The offsets that a retry added to a commit, and the step of that retry.
type Extension = (Range<Offset>, Step);

#[derive(Clone, Debug, Default)]
pub(super) struct ConsumerProtocolEvidence {
    failed_commit: Option<(Step, Arc<CommitFacts>)>,
    extensions: SortedMap<(GroupId, TopicPartition), Vec<Extension>>,
    /// The consumers that have sent a JoinGroup request since they started.
    classic: SortedSet<ProcessId>,
    /// The step since which each group has been waiting for a target assignment.
    assigning: SortedMap<GroupId, Step>,
}

impl ConsumerProtocolEvidence {
    pub(super) fn observe(&mut self, event: &Event, state: Shared<'_>) {
        match &event.fact {
            Fact::Client(ClientFact::CommitAnswered { commit, .. }) => {
                self.failed_commit = Some((event.step, Arc::clone(commit)));
            }
            Fact::Client(ClientFact::CommitInvoked { commit }) => {
                self.observe_commit(event, commit);
            }
            Fact::Network(NetworkFact::MessageSent { message, .. })
                if message.api == ApiKey::JoinGroup =>
            {
                self.classic.insert(event.process);
            }
            Fact::World(fact) if fact.is_end_of_process() => {
                self.classic.remove(&event.process);
            }
            Fact::Group(GroupFact::GroupStateChanged {
                group,
                state: GroupState::Assigning,
                ..
            }) if state.groups.is_coordinator(event.process, group) => {
                self.assigning.insert(group.clone(), event.step);
            }
            _ => {}
        }
    }

    /// Notes a commit that directly follows the failure of another one.
    fn observe_commit(&mut self, event: &Event, commit: &CommitFacts) {
        let Some((step, failed)) = self.failed_commit.take() else { return };
        if step.0 + 1 != event.step.0
            || failed.member != commit.member
            || self.classic.contains(&event.process)
        {
            return;
        }
        for (&(partition, from), &(retried, to)) in failed.offsets.iter().zip(&commit.offsets) {
            if partition == retried && from < to {
                let key = (commit.group.clone(), partition);
                self.extensions.entry(key).or_default().push((from..to, event.step));
            }
        }
    }

    /// Excuses skipped records if one retry added all of them to its commit.
    pub(super) fn early_commit(&self, case: Case<'_>) -> Option<Excuse> {
        let group = &case.state.groups.consumer(case.event?.process)?.group;
        let skipped = case.subject.offsets.as_ref()?;
        let mut extensions = self.extensions.get(&(group.clone(), case.subject.partition?))?.iter();
        let (_, step) = extensions
            .find(|(added, _)| added.start <= skipped.start && skipped.end <= added.end)?;
        Excuse::citing(KnownKafkaBug::EarlyAutoCommit, &[*step])
    }

    /// Excuses a group that waits for a target assignment, and its partitions without an owner.
    pub(super) fn only_classic_members(&self, case: Case<'_>) -> Option<Excuse> {
        let id = case.subject.group.as_ref()?;
        let group = case.state.groups.group(id)?;
        let mut consumers = case
            .state
            .groups
            .consumers_of(id)
            .filter(|(_, it)| group.has_member(&it.member))
            .peekable();
        let is_stuck = (group.kind(), group.state())
            == (GroupKind::Consumer, GroupState::Assigning)
            && case.subject.partition.is_none_or(|partition| group.owner(partition).is_none())
            && consumers.peek().is_some()
            && consumers.all(|(process, _)| self.classic.contains(&process));
        Excuse::citing(KnownKafkaBug::OnlyClassicMembers, &[*self.assigning.get(id)?])
            .filter(|_| is_stuck)
    }
}
