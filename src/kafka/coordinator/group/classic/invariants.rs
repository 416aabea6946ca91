//! Asserts that a classic group follows its state diagram.

use super::ClassicGroup;
use tribunal_model::event::GroupState;

impl ClassicGroup {
    /// Verifies that the group may change from its current state to `next`.
    pub(super) fn assert_transition(&self, next: GroupState) {
        use GroupState::{CompletingRebalance, Empty, PreparingRebalance, Stable};
        assert!(
            !self.has_uncommitted_assignment,
            "an assignment must be stored or discarded when the sync phase ends"
        );
        match (self.state, next) {
            (Empty | CompletingRebalance | Stable, PreparingRebalance) => assert!(
                self.members.values().all(|member| member.awaiting_sync.is_none()),
                "a new rebalance must reject the pending SyncGroup requests"
            ),
            (PreparingRebalance, Empty) => {
                assert!(self.members.is_empty(), "an empty group has no members");
                assert!(self.leader.is_none(), "an empty group has no leader");
            }
            (PreparingRebalance, CompletingRebalance) => self.assert_new_generation(),
            (CompletingRebalance, Stable) => {}
            (state, _) => panic!("a classic group cannot change from {state:?} to {next:?}"),
        }
    }

    fn assert_new_generation(&self) {
        let leader = self.leader.as_ref().and_then(|id| self.members.get(id));
        assert!(
            leader.is_some_and(|leader| leader.awaiting_join.is_some()),
            "the group leader must be a member that has rejoined"
        );
        assert!(!self.is_in_initial_delay, "the initial delay must end with the join phase");
        for member in self.members.values() {
            assert!(
                member.awaiting_join.is_some() || member.instance.is_some(),
                "only a static member may enter a generation without rejoining"
            );
            assert!(
                self.protocol().is_none_or(|protocol| member.supports(protocol)),
                "every member must support the selected assignor"
            );
        }
    }
}
