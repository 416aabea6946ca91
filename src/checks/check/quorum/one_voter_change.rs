//! `one-voter-change`: the quorum's voter set changes by one voter at a time.
//!
//! Consecutive committed voter sets must differ by at most one voter, so that their majorities
//! always overlap (KIP-853). A leader must not write a second change before the first change is
//! committed. A node with a new disk counts as a different voter, so replacing a disk takes two
//! changes.
//!
//! The check fails at a `MetadataCommitted` event if the newly committed voter set differs from the
//! previous set by more than one voter. The check also fails at a `VotersChanged` event if a leader
//! writes a change in its own epoch before an earlier change in its log is committed. Once two
//! majorities are disjoint, `leader-completeness` and `committed-kept` may also fail.
//!
//! The check is not exercised if the voter set never changed.

use std::sync::Arc;
use tribunal_model::sorted::SortedMap;

use crate::check::finding::{CheckContext, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::{CheckText, ViolationKind};
use tribunal_model::event::{Fact, RaftFact, VoterSetFacts};
use tribunal_model::ids::{LeaderEpoch, Offset, ProcessId, VoterKey};

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct OneVoterChange {
    /// The voter sets in each node's log, in offset order.
    voter_sets: SortedMap<ProcessId, Vec<Arc<VoterSetFacts>>>,
    committed: Option<Arc<VoterSetFacts>>,
    committed_end: Offset,
    leader: SortedMap<ProcessId, LeaderEpoch>,
    finding: Finding,
}

impl OneVoterChange {
    /// Notes that a node was elected leader of the quorum.
    fn on_elected(&mut self, process: ProcessId, epoch: LeaderEpoch) {
        self.leader.insert(process, epoch);
    }

    /// Handles a `VotersChanged` event.
    fn on_voters_changed(&mut self, ctx: CheckContext<'_>, new_set: &Arc<VoterSetFacts>) {
        let process = ctx.event.process;
        if new_set.offset == Offset::ZERO {
            self.committed.get_or_insert_with(|| Arc::clone(new_set));
        }
        let voter_sets = self.voter_sets.entry(process).or_default();
        // A node uses the latest voter set in its log, even if that set is uncommitted. If the set
        // is truncated, the previous set applies again.
        while voter_sets.pop_if(|existing| existing.offset >= new_set.offset).is_some() {}
        voter_sets.push(Arc::clone(new_set));
        // Only the leader writes changes. A lagging follower may replicate several changes at once.
        if self.leader.get(&process) != Some(&new_set.epoch) || new_set.offset == Offset::ZERO {
            return;
        }
        self.finding.count_case();
        let is_uncommitted = |set: &&Arc<VoterSetFacts>| {
            set.offset >= self.committed_end && set.offset > Offset::ZERO
        };
        let uncommitted: Vec<Offset> =
            voter_sets.iter().filter(is_uncommitted).map(|set| set.offset).collect();
        if let [first, .., second] = uncommitted.as_slice() {
            let name = ctx.names.process(process);
            let detail = format!(
                "{name} changed the voter set at offset {second} of the metadata log before the \
                 change at offset {first} was committed"
            );
            self.finding.violate(ctx, ViolationKind("concurrent-changes"), None, detail);
        }
    }

    /// Handles a `MetadataCommitted` event.
    fn commit(&mut self, ctx: CheckContext<'_>, end: Offset) {
        let voter_sets = self.voter_sets.get(&ctx.event.process).map_or(&[][..], Vec::as_slice);
        let newly_committed =
            voter_sets.iter().filter(|set| set.offset >= self.committed_end && set.offset < end);
        for set in newly_committed {
            let before = self.committed.replace(Arc::clone(set));
            let Some(before) =
                before.filter(|before| before.offset < set.offset || before.epoch != set.epoch)
            else {
                continue;
            };
            self.finding.count_case();
            let changes = difference(&before.voters, &set.voters);
            // If two voter sets differ by one voter, their majorities overlap, which prevents two
            // leaders (KIP-853).
            if changes > 1 {
                let detail = format!(
                    "the voter set committed at offset {} of the metadata log differs from the \
                     previous set by {changes} voters",
                    set.offset
                );
                self.finding.violate(ctx, ViolationKind("several-voters-changed"), None, detail);
            }
        }
        self.committed_end = self.committed_end.max(end);
    }
}

impl Check for OneVoterChange {
    const INFO: CheckText = CheckText {
        sentence: "The quorum's voter set changes by one voter at a time.",
        needs: "voter set changes",
        unexercised: "the voter set never changed",
        advisory: false,
    };

    fn observes(fact: &Fact) -> bool {
        matches!(fact, Fact::Raft(_))
    }

    fn observe(&mut self, ctx: CheckContext<'_>, _shared: Shared<'_>) {
        match &ctx.event.fact {
            Fact::Raft(RaftFact::MetadataCommitted { end, .. }) => self.commit(ctx, *end),
            Fact::Raft(RaftFact::QuorumLeaderElected { epoch }) => {
                self.on_elected(ctx.event.process, *epoch);
            }
            Fact::Raft(RaftFact::VotersChanged { voters }) => self.on_voters_changed(ctx, voters),
            _ => {}
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.finding
    }
}

/// Returns the number of voters that are in only one of the two sets.
fn difference(left: &[VoterKey], right: &[VoterKey]) -> usize {
    let count_missing = |source: &[VoterKey], target: &[VoterKey]| {
        source.iter().filter(|voter| !target.contains(voter)).count()
    };
    count_missing(left, right) + count_missing(right, left)
}
