//! Applies metadata quorum events.

use super::{Listeners, SharedState};
use crate::check::change::ObservedChange;
use tribunal_model::event::{Event, QuorumRole, RaftFact};
use tribunal_model::ids::{LeaderEpoch, Offset, TopicPartition};

impl SharedState {
    pub(super) fn apply_raft(&mut self, checks: &mut Listeners<'_>, fact: &RaftFact) {
        let event = checks.event;
        match fact {
            RaftFact::MetadataCommitted { end, epoch } => {
                self.liveness.commit_metadata((event.process, *epoch), *end, event.at);
                self.commit(checks, TopicPartition::METADATA, event.process, *epoch, *end);
            }
            RaftFact::MetadataApplied { end } => self.liveness.apply_metadata(event.process, *end),
            RaftFact::QuorumLeaderElected { epoch } => self.elect_quorum_leader(checks, *epoch),
            RaftFact::QuorumRoleChanged { role, .. } => {
                self.quorum_time.change_role(event.at, event.process, *role, &mut self.counts);
                if *role != QuorumRole::Leader {
                    self.ledger.partition_mut(TopicPartition::METADATA).clear_role(event.process);
                }
            }
            RaftFact::VotersChanged { voters } => {
                self.liveness.change_voters(
                    event.process,
                    &voters.voters,
                    voters.offset,
                    event.step,
                );
                self.quorum_time.change_voters(voters, &mut self.counts);
            }
            RaftFact::SnapshotInstalled { end, .. } => self.install_snapshot(event, *end),
            _ => {}
        }
    }

    fn elect_quorum_leader(&mut self, checks: &mut Listeners<'_>, epoch: LeaderEpoch) {
        let event = checks.event;
        self.quorum_time.begin(event.at, event.process, &mut self.counts);
        let ledger = self.ledger.partition_mut(TopicPartition::METADATA);
        let high_watermark =
            ledger.replica(event.process).map_or(Offset::ZERO, |replica| replica.high_watermark);
        ledger.become_leader(event.process, epoch, high_watermark);
        checks.notify(
            self,
            ObservedChange::BecameLeader { partition: TopicPartition::METADATA, epoch },
        );
    }

    /// Restarts the node's metadata log at the end of the snapshot, whether or not a truncation was
    /// reported first.
    fn install_snapshot(&mut self, event: &Event, end: Offset) {
        let replica =
            self.ledger.partition_mut(TopicPartition::METADATA).replica_mut(event.process);
        if replica.end() != end || replica.start != end {
            replica.reset(end);
        }
    }
}
