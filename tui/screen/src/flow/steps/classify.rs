//! Decides which kind of step each event belongs to.

use tribunal_core::event::{
    ClientFact, ControllerFact, Event, Fact, FailureAction, FaultFact, GroupFact, LogFact,
    NetworkFact, RaftFact, ReplicaFact, SettleReason, ShareFact, TransactionCall, TransactionFact,
    WorldFact,
};
use tribunal_core::ids::{Digest, ProcessId, Step, TopicPartition};

use super::{FlowStep, StepInputs, StepKind};
use crate::flow::history::SLOW_ACK;

impl StepInputs<'_> {
    /// Returns the step that an event would form on its own, or `None` if the event is routine or
    /// concerns nothing that is shown.
    pub(super) fn classify(&self, event: &Event) -> Option<FlowStep> {
        let (kind, partition) = match &event.fact {
            Fact::Client(fact) => self.classify_client(event, fact)?,
            Fact::Log(fact) => self.classify_log(event, fact)?,
            Fact::Group(fact) => self.classify_group(event, fact)?,
            Fact::Share(fact) => {
                (classify_share(fact)?, fact.share_partition().map(|(_, partition)| partition))
            }
            Fact::Replica(ReplicaFact::HighWatermarkAdvanced { partition, .. }) => {
                (StepKind::HighWatermark, Some(*partition))
            }
            Fact::Controller(fact) => self.classify_controller(event, fact)?,
            _ => (self.classify_other(event)?, None),
        };
        if let Some(partition) = partition
            && !self.script.is_visible(
                self.participants,
                self.participants.partition_row_index(partition)?,
                event.step,
            )
        {
            return None;
        }
        if matches!(kind, StepKind::Replicate | StepKind::HighWatermark)
            && !self.script.shows_replicas(event.step)
        {
            return None;
        }
        let anomaly = self.history.anomalies.get(&event.step).copied();
        let is_slow =
            self.history.outcomes.get(&event.step).is_some_and(|(_, waited)| *waited >= SLOW_ACK);
        let losses = partition
            .and_then(|partition| self.history.losses.get(&partition))
            .map(|losses| losses.until(Step(u32::MAX)));
        let will_be_lost = |digest: Digest| {
            losses.unwrap_or_default().iter().take(8).any(|(_, (_, lost))| *lost == digest)
        };
        let is_notable = match &event.fact {
            Fact::Client(ClientFact::SendAcknowledged { digest, .. }) => will_be_lost(*digest),
            Fact::Log(
                LogFact::RecordsAppended { batch, .. } | LogFact::RecordsReplicated { batch, .. },
            ) => batch.records.iter().any(|record| will_be_lost(record.digest)),
            Fact::Controller(ControllerFact::ControllerActivated { .. }) => true,
            // A consumer that catches up shows what the log still contains.
            Fact::Client(ClientFact::PollReturned { poll }) => poll.records.len() > 1,
            _ => false,
        };
        let has_problem = anomaly.is_some() || is_slow || is_notable;
        Some(FlowStep {
            partition,
            anomaly,
            has_problem,
            subscriber: self.participants.subscriber_of(event),
            ..FlowStep::new(event, kind)
        })
    }

    fn classify_client(
        &self,
        event: &Event,
        fact: &ClientFact,
    ) -> Option<(StepKind, Option<TopicPartition>)> {
        let reports_processing = || {
            self.participants
                .subscriber_of(event)
                .and_then(|index| self.participants.subscribers.get(index))
                .is_some_and(|it| it.reports_processing)
        };
        Some(match fact {
            ClientFact::SendInvoked { partition, record, .. } => {
                let stored = self.history.sent.get(&record.digest)?.first_stored;
                stored
                    .is_none_or(|stored| stored.since(event.at) >= SLOW_ACK)
                    .then_some((StepKind::Send, Some(*partition)))?
            }
            ClientFact::SendAcknowledged { partition, .. } => {
                (StepKind::Acknowledge, Some(*partition))
            }
            ClientFact::SendRetried { partition, .. } => (StepKind::Retry, Some(*partition)),
            ClientFact::SendFailed { partition, .. }
            | ClientFact::SendUnknown { partition, .. } => (StepKind::SendError, Some(*partition)),
            // A poll of one record is followed by its processing, which says the same.
            ClientFact::PollReturned { poll }
                if poll.records.len() > usize::from(reports_processing()) =>
            {
                (StepKind::Read, Some(poll.partition))
            }
            ClientFact::RecordsFetched { partition, .. } => (StepKind::Read, Some(*partition)),
            ClientFact::RecordProcessed { partition, .. } => (StepKind::Process, Some(*partition)),
            ClientFact::PositionSet { partition, .. }
                if self.history.anomalies.contains_key(&event.step) =>
            {
                (StepKind::Position, Some(*partition))
            }
            ClientFact::RecordFailed { partition, .. }
            | ClientFact::ReadFailed { partition, .. }
            | ClientFact::TruncationDetected { partition, .. } => {
                (StepKind::Error, Some(*partition))
            }
            ClientFact::SendRefused { .. }
            | ClientFact::PollOverdue { .. }
            | ClientFact::CommitAnswered { code: Some(_), .. }
            | ClientFact::TransactionReturned { code: Some(_), .. }
            | ClientFact::TransactionCallRefused { .. } => (StepKind::Error, None),
            ClientFact::TransactionReturned { call: TransactionCall::Init, .. } => {
                (StepKind::Transaction, None)
            }
            ClientFact::PartitionsRevoked { partitions, .. }
            | ClientFact::PartitionsLost { partitions, .. } => {
                (!partitions.is_empty()).then_some((StepKind::Revoke, None))?
            }
            ClientFact::PartitionsAssigned { partitions, .. } => {
                (!partitions.is_empty()).then_some((StepKind::Assign, None))?
            }
            ClientFact::PartitionsPaused { partitions }
            | ClientFact::PartitionsResumed { partitions } => {
                (StepKind::Pause, partitions.first().copied())
            }
            _ => return None,
        })
    }

    fn classify_log(
        &self,
        event: &Event,
        fact: &LogFact,
    ) -> Option<(StepKind, Option<TopicPartition>)> {
        let is_marker = |partition, offset| {
            self.participants
                .partition_row(partition)
                .is_some_and(|partition_row| partition_row.markers.contains(&offset))
        };
        let (kind, partition) = match fact {
            LogFact::RecordsAppended { partition, batch } if !is_marker(*partition, batch.base) => {
                (StepKind::Append, *partition)
            }
            LogFact::RecordsReplicated { partition, .. } => (StepKind::Replicate, *partition),
            LogFact::BatchRecognised { partition, .. } => (StepKind::Deduplicate, *partition),
            LogFact::LogTruncated { partition, from, to, .. } if from > to => {
                (StepKind::Truncate, *partition)
            }
            LogFact::LogRecovered { recovery }
                if self.history.recovery_truncations.contains_key(&event.step) =>
            {
                (StepKind::Recover, recovery.partition)
            }
            LogFact::LogStartAdvanced { partition, old, new } if new > old => {
                (StepKind::Retention, *partition)
            }
            LogFact::SegmentCleaned { cleaned } if !cleaned.dropped.is_empty() => {
                (StepKind::Compaction, cleaned.partition)
            }
            LogFact::TransactionEnded { partition, .. } => (StepKind::Transaction, *partition),
            _ => return None,
        };
        Some((kind, Some(partition)))
    }

    fn classify_group(
        &self,
        event: &Event,
        fact: &GroupFact,
    ) -> Option<(StepKind, Option<TopicPartition>)> {
        let is_external = |group| {
            self.participants
                .subscriber_of_group(group)
                .and_then(|it| self.participants.subscribers.get(it))
                .is_some_and(|it| it.members.is_empty())
        };
        Some(match fact {
            GroupFact::MemberJoined { .. } => (StepKind::Join, None),
            GroupFact::MemberLeft { .. } => (StepKind::Leave, None),
            // Simulated consumers report when they receive their assignment.
            GroupFact::AssignmentDecided { group, .. } if is_external(group) => {
                (StepKind::Assign, None)
            }
            GroupFact::OffsetCommitted { partition, .. }
                if self.history.new_commits.contains(&event.step) =>
            {
                (StepKind::Commit, Some(*partition))
            }
            _ => return None,
        })
    }

    fn classify_controller(
        &self,
        event: &Event,
        fact: &ControllerFact,
    ) -> Option<(StepKind, Option<TopicPartition>)> {
        Some(match fact {
            ControllerFact::LeaderElected { partition, .. } => {
                (StepKind::Election, Some(*partition))
            }
            ControllerFact::PartitionChanged { partition, .. }
                if self.history.isr_changes.contains_key(&event.step) =>
            {
                (StepKind::Isr, Some(*partition))
            }
            ControllerFact::ControllerActivated { .. } => (StepKind::Controller, None),
            ControllerFact::TopicCreated { topic }
                if !tribunal_core::event::is_internal(&topic.name)
                    && !self.history.reloads.contains(&event.step) =>
            {
                (StepKind::Admin, None)
            }
            ControllerFact::TopicDeleted { .. }
            | ControllerFact::PartitionsAdded { .. }
            | ControllerFact::ConfigChanged { .. }
            | ControllerFact::ReassignmentStarted { .. }
            | ControllerFact::ReassignmentCompleted { .. }
            | ControllerFact::AclChanged { .. }
            | ControllerFact::PasswordChanged { is_replaced: true, .. } => (StepKind::Admin, None),
            _ => return None,
        })
    }

    fn classify_other(&self, event: &Event) -> Option<StepKind> {
        let has_effect = |fault| self.history.faults.contains_key(fault);
        Some(match &event.fact {
            // Other faults have dedicated events, such as a crash.
            Fact::Fault(FaultFact::FaultStruck { fault, .. }) if has_effect(fault) => {
                StepKind::Fault
            }
            Fact::Fault(FaultFact::FaultHealed { fault, .. }) if has_effect(fault) => {
                StepKind::Heal
            }
            Fact::World(WorldFact::ProcessStopped { .. })
                if matches!(event.process, ProcessId::Client(_)) =>
            {
                return None;
            }
            Fact::World(fact) if fact.is_end_of_process() => StepKind::Down,
            Fact::World(WorldFact::ProcessPaused {}) => StepKind::Down,
            Fact::World(WorldFact::ProcessStarted { incarnation }) if incarnation.0 > 1 => {
                StepKind::Up
            }
            Fact::World(WorldFact::ProcessResumed {}) => StepKind::Up,
            Fact::World(WorldFact::ClockJumped { .. }) => StepKind::Clock,
            Fact::World(WorldFact::IdleTimeSkipped { .. }) if event.is_key_event() => {
                StepKind::Clock
            }
            Fact::World(
                WorldFact::CertificateExpired { .. }
                | WorldFact::CertificateRenewed { .. }
                | WorldFact::TokenRefreshFailed { .. }
                | WorldFact::TokenExpired { .. },
            ) => StepKind::Admin,
            Fact::Raft(
                RaftFact::VoteCast { .. }
                | RaftFact::VoteRefused { pre_vote: false, .. }
                | RaftFact::QuorumLeaderResigned { .. },
            ) => StepKind::Controller,
            Fact::Transaction(TransactionFact::TransactionTimedOut { .. }) => StepKind::Error,
            Fact::Network(
                NetworkFact::AccessDenied { is_repeated: false, .. }
                | NetworkFact::LoginRefused { is_repeated: false, .. }
                | NetworkFact::TokenRefused { is_repeated: false, .. }
                | NetworkFact::ClientThrottled { is_repeated: false, .. }
                | NetworkFact::CertificateRefused { is_repeated: false, .. },
            ) => StepKind::Error,
            _ => return None,
        })
    }
}

fn classify_share(fact: &ShareFact) -> Option<StepKind> {
    Some(match fact {
        ShareFact::RecordsAcquired { .. } => StepKind::Acquire,
        ShareFact::RecordsSettled { why: SettleReason::Gap | SettleReason::Aborted, .. } => {
            return None;
        }
        ShareFact::RecordsSettled { why: SettleReason::Accepted, .. } => StepKind::Accept,
        ShareFact::RecordsSettled { batches, .. }
            if batches.iter().any(|batch| batch.state.is_terminal()) =>
        {
            StepKind::Archive
        }
        ShareFact::RecordsSettled { .. } => StepKind::Release,
        ShareFact::ShareMemberJoined { .. } => StepKind::Join,
        ShareFact::ShareMemberLeft { .. } => StepKind::Leave,
        ShareFact::ShareRecordFailed { action: FailureAction::Restart, .. }
        | ShareFact::ShareAcknowledgmentFailed { .. }
        | ShareFact::ShareMembershipFailed { .. }
        | ShareFact::ShareStateTopicUnavailable { .. } => StepKind::Error,
        _ => return None,
    })
}
