//! The metadata quorum of the fake cluster in [`super::testing`]. The voters are k1, k2 and k3, and
//! k1 is the leader.

use std::sync::Arc;

use super::testing::{Cluster, b, k, voter};
use tribunal::event::{LogFact, QuorumRole, RaftFact, VoterSetFacts, WorldFact};
use tribunal::ids::{Digest, Incarnation, LeaderEpoch, Offset, TopicPartition, VoterKey};

impl Cluster {
    /// Starts the quorum of k1, k2 and k3 with k1 as leader. All voters have k1's records, and
    /// those records are committed.
    pub(super) fn begin_quorum(&mut self) {
        let voters = (1..=3).map(|number| voter(number, 1)).collect();
        let voters =
            Arc::new(VoterSetFacts { offset: Offset::ZERO, epoch: LeaderEpoch(0), voters });
        for number in 1..=3 {
            self.push(k(number), WorldFact::ProcessStarted { incarnation: Incarnation(1) });
            self.push(k(number), RaftFact::VotersChanged { voters: Arc::clone(&voters) });
        }
        let epoch = LeaderEpoch(1);
        for number in 1..=3 {
            self.push(k(number), RaftFact::VoteCast { epoch, candidate: voter(1, 1) });
        }
        self.lead_quorum(1, epoch);
        for number in 2..=3 {
            let role = QuorumRole::Follower;
            self.push(k(number), RaftFact::QuorumRoleChanged { role, epoch, leader: Some(k(1)) });
        }
        for number in 1..=3 {
            self.write_metadata(number, 0, epoch, 3);
        }
        self.commit_metadata(3);
    }

    /// Makes controller k1 commit its metadata log, and then makes every broker apply the committed
    /// records.
    fn commit_metadata(&mut self, end: u64) {
        self.metadata_end = Offset(end);
        self.push(
            k(1),
            RaftFact::MetadataCommitted { end: self.metadata_end, epoch: LeaderEpoch(1) },
        );
        for broker in 1..=3 {
            self.push(b(broker), RaftFact::MetadataApplied { end: self.metadata_end });
        }
    }

    /// Makes a controller the quorum leader.
    pub(super) fn lead_quorum(&mut self, number: u16, epoch: LeaderEpoch) {
        self.push(k(number), RaftFact::QuorumLeaderElected { epoch });
        let leader = Some(k(number));
        self.push(
            k(number),
            RaftFact::QuorumRoleChanged { role: QuorumRole::Leader, epoch, leader },
        );
    }

    /// Makes a controller write `count` metadata records starting at `base`.
    pub(super) fn write_metadata(
        &mut self,
        number: u16,
        base: u64,
        epoch: LeaderEpoch,
        count: u64,
    ) {
        let partition = TopicPartition::METADATA;
        let digests: Vec<Digest> = (base..base + count)
            .map(|offset| Digest(offset * 7 + u64::from(epoch.0) * 1_000))
            .collect();
        self.push(k(number), LogFact::EpochStarted { partition, epoch, start: Offset(base) });
        self.push(
            k(number),
            LogFact::RecordsAppended { partition, batch: Self::batch(base, epoch, &digests) },
        );
    }

    /// Makes the controllers append one record in epoch 1.
    pub(super) fn append_metadata(&mut self, controllers: &[u16], offset: u64) {
        for number in controllers {
            let batch = Self::batch(offset, LeaderEpoch(1), &[Digest(1)]);
            self.push(
                k(*number),
                LogFact::RecordsAppended { partition: TopicPartition::METADATA, batch },
            );
        }
    }

    /// Makes k1 add k4 as a voter and commit the change.
    pub(super) fn add_voter(&mut self) {
        let voters = (1..=4).map(|number| voter(number, 1)).collect();
        self.change_voters(1, 3, LeaderEpoch(1), voters);
        self.append_metadata(&[1, 2, 3], 3);
        self.commit_metadata(4);
    }

    /// Makes a controller adopt a voter set from its log.
    pub(super) fn change_voters(
        &mut self,
        number: u16,
        offset: u64,
        epoch: LeaderEpoch,
        voters: Vec<VoterKey>,
    ) {
        let voters = Arc::new(VoterSetFacts { offset: Offset(offset), epoch, voters });
        self.push(k(number), RaftFact::VotersChanged { voters });
    }
}
