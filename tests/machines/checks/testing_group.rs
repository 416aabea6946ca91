//! The consumer group `g1` of the fake cluster in [`super::testing`]. Consumer c1 owns the only
//! partition, and c2 is not a member.

use std::sync::Arc;

use super::testing::{CONSUMER, Cluster, ORDERS, b};
use tribunal::event::{
    ApiKey, AssignmentFacts, ClientFact, CommitFacts, GroupFact, GroupId, GroupKind, GroupState,
    MemberFacts, MemberId, MessageFacts, NetworkFact, PositionReason, Purpose, ReadRecord,
};
use tribunal::ids::{CorrelationId, LeaderEpoch, Offset, ProcessId, Step};

pub(super) fn g1() -> GroupId {
    Arc::new("g1".to_owned())
}

/// Returns a consumer's member ID.
pub(super) fn member(consumer: ProcessId) -> MemberId {
    Arc::new(format!("c{}-b1.1.1", if consumer == CONSUMER { 1 } else { 2 }))
}

impl Cluster {
    /// Adds a consumer's OffsetFetch or ListOffsets request to a broker, followed by the response.
    pub(super) fn exchange(&mut self, consumer: ProcessId, broker: ProcessId, api: ApiKey) {
        let message = |is_response| MessageFacts {
            api,
            is_response,
            purpose: if api == ApiKey::OffsetFetch {
                Purpose::Coordinator
            } else {
                Purpose::Client
            },
            correlation: CorrelationId(7),
            partition: (api == ApiKey::ListOffsets).then_some(ORDERS),
            offset: None,
            diverging: None,
            batches: 0,
            error: None,
        };
        self.push(consumer, NetworkFact::MessageSent { to: broker, message: message(false) });
        self.push(broker, NetworkFact::MessageSent { to: consumer, message: message(true) });
    }

    /// Starts the group with c1 as its only member and the owner of the partition.
    pub(super) fn begin_group(&mut self) {
        self.push(
            CONSUMER,
            ClientFact::Subscribed { group: g1(), topics: Arc::new(vec!["orders".to_owned()]) },
        );
        self.change_group(GroupState::PreparingRebalance, 0);
        self.join(CONSUMER, 1);
        self.change_group(GroupState::CompletingRebalance, 1);
        self.compute_assignment(CONSUMER, 1);
        self.change_group(GroupState::Stable, 1);
        self.assign(CONSUMER, 1);
        self.set_position(CONSUMER, 0, PositionReason::NoCommit);
    }

    pub(super) fn change_group(&mut self, state: GroupState, epoch: i32) {
        self.push(
            b(1),
            GroupFact::GroupStateChanged { group: g1(), kind: GroupKind::Classic, state, epoch },
        );
    }

    /// Adds a consumer to the group.
    pub(super) fn join(&mut self, consumer: ProcessId, epoch: i32) {
        let facts = MemberFacts {
            member: member(consumer),
            instance: None,
            client: Arc::new("c".to_owned()),
            topics: vec!["orders".to_owned()],
        };
        self.push(b(1), GroupFact::MemberJoined { group: g1(), member: Arc::new(facts) });
        self.push(
            consumer,
            ClientFact::GroupJoined { group: g1(), member: member(consumer), epoch },
        );
    }

    /// Computes an assignment that gives the partition to this consumer.
    pub(super) fn compute_assignment(&mut self, consumer: ProcessId, epoch: i32) {
        let members = vec![(member(consumer), vec![ORDERS])];
        let assignment = AssignmentFacts { epoch, assignor: "range".to_owned(), members };
        self.push(
            b(1),
            GroupFact::AssignmentDecided { group: g1(), assignment: Arc::new(assignment) },
        );
    }

    /// Makes a consumer take ownership of the partition.
    pub(super) fn assign(&mut self, consumer: ProcessId, epoch: i32) {
        self.push(
            consumer,
            ClientFact::PartitionsAssigned {
                group: g1(),
                epoch,
                partitions: Arc::new(vec![ORDERS]),
            },
        );
    }

    /// Makes a consumer revoke the partition.
    pub(super) fn revoke(&mut self, consumer: ProcessId, epoch: i32) {
        self.push(
            consumer,
            ClientFact::PartitionsRevoked {
                group: g1(),
                epoch,
                partitions: Arc::new(vec![ORDERS]),
            },
        );
    }

    /// Sets a consumer's position.
    pub(super) fn set_position(
        &mut self,
        consumer: ProcessId,
        offset: u64,
        reason: PositionReason,
    ) {
        self.push(
            consumer,
            ClientFact::PositionSet {
                partition: ORDERS,
                offset: Offset(offset),
                epoch: None,
                why: reason,
            },
        );
    }

    /// Makes c1's application process the given records and commit.
    pub(super) fn process(&mut self, records: &[ReadRecord]) {
        for record in records {
            let (offset, digest) = (record.offset, record.digest);
            self.push(CONSUMER, ClientFact::RecordProcessed { partition: ORDERS, offset, digest });
        }
        if let Some(last) = records.last() {
            self.commit(CONSUMER, last.offset.0 + 1);
        }
    }

    /// Makes c1's application skip a record.
    pub(super) fn skip_record(&mut self, record: &ReadRecord) {
        let (partition, offset, digest) = (ORDERS, record.offset, record.digest);
        self.push(CONSUMER, ClientFact::RecordGivenUp { partition, offset, digest });
    }

    /// Makes the coordinator commit a member's offset and send the response.
    pub(super) fn commit_and_respond(&mut self, consumer: ProcessId, offset: u64) {
        self.commit(consumer, offset);
        let facts = CommitFacts {
            group: g1(),
            member: member(consumer),
            epoch: 1,
            offsets: vec![(ORDERS, Offset(offset))],
        };
        self.push(consumer, ClientFact::CommitAnswered { commit: Arc::new(facts), code: None });
    }

    /// Makes the coordinator commit a member's offset.
    pub(super) fn commit(&mut self, consumer: ProcessId, offset: u64) {
        let accepted_at =
            Step(u32::try_from(self.events.len()).expect("the event count fits in a u32"));
        self.commit_accepted_at(consumer, offset, accepted_at);
    }

    /// Commits a member's offset that the coordinator accepted at an earlier step.
    pub(super) fn commit_accepted_at(
        &mut self,
        consumer: ProcessId,
        offset: u64,
        accepted_at: Step,
    ) {
        let (group, member, offset) = (g1(), member(consumer), Offset(offset));
        let assigned_epoch = self.events.iter().rev().find_map(|event| match &event.fact {
            tribunal::event::Fact::Group(GroupFact::AssignmentDecided { assignment, .. }) => {
                Some(assignment.epoch)
            }
            _ => None,
        });
        let epoch = assigned_epoch.unwrap_or(1);
        self.push(
            b(1),
            GroupFact::OffsetCommitted {
                group,
                partition: ORDERS,
                offset,
                member,
                epoch,
                decided: accepted_at,
            },
        );
    }

    /// Returns the committed records starting at `from`, as a poll would return them.
    pub(super) fn committed_from(&self, from: u64) -> Vec<ReadRecord> {
        let leader =
            self.logs.get(usize::from(self.leader - 1)).expect("the broker ID is between 1 and 3");
        let entries: Vec<(LeaderEpoch, _)> = leader.clone();
        let committed = (from..self.high_watermark).zip(
            entries.into_iter().skip(usize::try_from(from).expect("the offset fits in a usize")),
        );
        let committed = committed.filter(|(offset, _)| !self.is_gap(self.leader, *offset));
        committed.map(|(offset, (epoch, digest))| Self::read(offset, epoch, digest)).collect()
    }
}
