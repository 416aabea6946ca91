//! Compares the offset commits with the committed offsets of the final read.
//!
//! A committed offset is a register, which consumers, transactions and the admin client write. Its
//! final value must come from the last successful write, or from a write that a broker may have
//! applied later. A rejected commit and an aborted transaction write nothing.

use std::sync::Arc;

use super::FinalRead;
use super::discrepancy::{Discrepancies, DiscrepancyKind};
use super::records::RecordComparison;
use super::requests::{Call, NEVER};
use super::snapshot::{PartitionSnapshot, Snapshot};
use crate::check::list::Shared;
use tribunal_model::context::{Command, GroupAdminCommand, SeekTo};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ApiKey, ClientFact, CommitFacts, Event, GroupId, TransactionCall};
use tribunal_model::ids::{Offset, ProcessId, TopicPartition};
use tribunal_model::protocol::OffsetToCommit;
use tribunal_model::sorted::{SortedMap, SortedSet};
use tribunal_model::time::Instant;
use tribunal_trace::history::TransactionResult;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum WriteResult {
    Succeeded,
    Unknown,
    /// The coordinator rejected the last attempt.
    Rejected,
}

/// One call that commits offsets.
#[derive(Clone, Debug)]
struct Commit {
    facts: Arc<CommitFacts>,
    call: Call,
    at: Instant,
    result: WriteResult,
    transaction: Option<usize>,
    /// Whether the offsets are a consumer's positions as of its last polls. A position also
    /// advances past markers and aborted records, without any event.
    is_position: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Commits {
    all: Vec<Commit>,
    /// The indexes of the commits that have not returned.
    pending: Vec<usize>,
    /// The positions of each consumer that commits its offsets in transactions.
    positions: SortedMap<ProcessId, SortedMap<TopicPartition, Offset>>,
    /// The positions that each such consumer had when its current transaction began.
    consumed: SortedMap<ProcessId, Vec<(TopicPartition, Offset)>>,
    /// The number of `sendOffsetsToTransaction` calls that each scripted producer has made.
    scripted_calls: SortedMap<ProcessId, usize>,
    /// The processes that have terminated, which discards the calls that a script had queued.
    terminated: SortedSet<ProcessId>,
    /// The groups for which a transaction committed unknown offsets.
    unknown: SortedSet<GroupId>,
}

impl Commits {
    pub(super) fn observe(&mut self, event: &Event, fact: &ClientFact, state: Shared<'_>) {
        let client = event.process;
        match fact {
            ClientFact::CommitInvoked { commit } => {
                self.begin(event, Arc::clone(commit), None, false);
            }
            ClientFact::CommitAnswered { commit, code } => {
                self.end(event, *code, |it| {
                    it.transaction.is_none() && it.facts.offsets == commit.offsets
                });
            }
            ClientFact::TransactionCalled { call: TransactionCall::Init, .. } => {
                self.positions.entry(client).or_default();
            }
            ClientFact::TransactionCalled { call: TransactionCall::Begin, .. } => {
                let positions = self.positions.get(&client).cloned().unwrap_or_default();
                self.consumed.insert(client, positions.into_iter().collect());
            }
            ClientFact::TransactionCalled { call: TransactionCall::SendOffsets, .. } => {
                let transaction = state.history.sends.results.current.get(&client);
                self.send_offsets(event, transaction.copied(), state);
            }
            ClientFact::TransactionCallRefused { call: TransactionCall::SendOffsets, .. } => {
                *self.scripted_calls.entry(client).or_default() += 1;
            }
            ClientFact::TransactionReturned {
                call: TransactionCall::SendOffsets, code, ..
            } => {
                self.end(event, *code, |commit| commit.transaction.is_some());
            }
            _ => self.observe_position(client, fact),
        }
    }

    fn observe_position(&mut self, client: ProcessId, fact: &ClientFact) {
        let Some(positions) = self.positions.get_mut(&client) else { return };
        match fact {
            ClientFact::PositionSet { partition, offset, .. } => {
                positions.insert(*partition, *offset);
            }
            ClientFact::PollReturned { poll } => {
                positions.insert(poll.partition, poll.position);
            }
            ClientFact::PartitionsRevoked { partitions, .. }
            | ClientFact::PartitionsLost { partitions, .. } => {
                positions.retain(|partition, _| !partitions.contains(partition));
            }
            // The application rewinds to the committed offsets.
            ClientFact::TransactionReturned {
                call: TransactionCall::Init | TransactionCall::Abort,
                code: None,
                ..
            } => positions.clear(),
            _ => {}
        }
    }

    fn send_offsets(&mut self, event: &Event, transaction: Option<usize>, state: Shared<'_>) {
        let plan = &state.tolerances.clients;
        let client = event.process;
        let facts = |group: &GroupId, offsets| {
            Arc::new(CommitFacts {
                group: group.clone(),
                member: Arc::default(),
                epoch: -1,
                offsets,
            })
        };
        if let Some(group) = plan.groups.get(&client) {
            let offsets = self.consumed.remove(&client).unwrap_or_default();
            return self.begin(event, facts(group, offsets), transaction, true);
        }
        let Some(calls) = plan.transaction_offsets.get(&client) else { return };
        let number = self.scripted_calls.entry(client).or_default();
        let call = calls.get(*number).filter(|_| !self.terminated.contains(&client));
        *number += 1;
        let Some(call) = call else {
            return self.unknown.extend(calls.iter().map(|call| call.group.clone()));
        };
        let offsets =
            call.partitions.iter().filter_map(|OffsetToCommit { partition, offset, .. }| {
                let (topic, _) =
                    state.names.topics().filter(|(_, it)| *it == partition.topic).last()?;
                Some((TopicPartition::new(topic, partition.partition), *offset))
            });
        self.begin(event, facts(&call.group, offsets.collect()), transaction, false);
    }

    fn begin(
        &mut self,
        event: &Event,
        facts: Arc<CommitFacts>,
        transaction: Option<usize>,
        is_position: bool,
    ) {
        let api =
            if transaction.is_some() { ApiKey::TxnOffsetCommit } else { ApiKey::OffsetCommit };
        let call = Call { client: event.process, api, steps: event.step..NEVER };
        let result = WriteResult::Unknown;
        self.pending.push(self.all.len());
        self.all.push(Commit { facts, call, at: event.at, result, transaction, is_position });
    }

    /// Ends the client's oldest matching commit. Returns `None` if there is no such commit.
    fn end(
        &mut self,
        event: &Event,
        code: Option<ErrorCode>,
        is_match: impl Fn(&Commit) -> bool,
    ) -> Option<()> {
        let position = self.pending.iter().position(|index| {
            self.all.get(*index).is_some_and(|it| it.call.client == event.process && is_match(it))
        })?;
        let commit = self.all.get_mut(self.pending.remove(position))?;
        // After a transactional call has timed out, the producer keeps sending its request.
        if commit.transaction.is_none() || code != Some(ErrorCode::RequestTimedOut) {
            commit.call.steps.end = event.step;
        }
        commit.result = match code {
            None => WriteResult::Succeeded,
            Some(
                ErrorCode::IllegalGeneration
                | ErrorCode::UnknownMemberId
                | ErrorCode::FencedInstanceId
                | ErrorCode::StaleMemberEpoch
                | ErrorCode::GroupAuthorizationFailed,
            ) => WriteResult::Rejected,
            Some(_) => WriteResult::Unknown,
        };
        Some(())
    }

    pub(super) fn end_process(&mut self, event: &Event) {
        while self.end(event, Some(ErrorCode::NetworkException), |_| true).is_some() {}
        self.positions.remove(&event.process);
        self.terminated.insert(event.process);
    }
}

/// The value that a call writes to the committed offset of one partition.
#[derive(Clone, Copy, Debug)]
enum OffsetValue {
    Exact(Offset),
    /// This offset, or a later one with no readable record in between.
    Position(Offset),
    /// The target of a reset, which the admin client limits to the range of the log.
    Reset(SeekTo),
    Deleted,
}

impl OffsetValue {
    fn matches(self, actual: Option<Offset>, read: &PartitionSnapshot) -> bool {
        let Some(actual) = actual else {
            return matches!(self, Self::Deleted | Self::Exact(OffsetToCommit::NO_OFFSET));
        };
        match self {
            Self::Exact(offset) => offset == actual,
            Self::Position(offset) => {
                let is_in_log = offset < actual && read.log_end.is_none_or(|end| actual <= end);
                offset == actual
                    || (is_in_log && read.index_from(offset) == read.index_from(actual))
            }
            Self::Reset(_) if read.log_end.is_none() => true,
            Self::Reset(SeekTo::Beginning) => actual <= read.start,
            Self::Reset(SeekTo::Offset(offset)) => actual <= offset.max(read.start),
            // No event reports the offset that the admin client looked up.
            Self::Reset(SeekTo::End | SeekTo::Timestamp(_)) => true,
            Self::Deleted => false,
        }
    }
}

#[derive(Clone, Copy)]
struct OffsetWrite<'a> {
    value: OffsetValue,
    call: &'a Call,
    has_succeeded: bool,
    /// The commit, or `None` for an admin call.
    commit: Option<&'a Commit>,
}

struct OffsetComparison<'a> {
    account: &'a FinalRead,
    snapshot: &'a Snapshot,
    records: &'a RecordComparison,
    state: Shared<'a>,
}

pub(super) fn compare(
    account: &FinalRead,
    snapshot: &Snapshot,
    records: &RecordComparison,
    state: Shared<'_>,
    found: &mut Discrepancies,
) {
    let comparison = OffsetComparison { account, snapshot, records, state };
    for (group, partitions) in &comparison.writes() {
        for (partition, writes) in partitions {
            comparison.compare(group, *partition, writes, found);
        }
    }
}

type GroupWrites<'a> = SortedMap<TopicPartition, Vec<OffsetWrite<'a>>>;

impl<'a> OffsetComparison<'a> {
    fn writes(&self) -> SortedMap<&'a GroupId, GroupWrites<'a>> {
        let names = &self.state.names;
        let mut groups: SortedMap<&GroupId, GroupWrites<'_>> = SortedMap::new();
        for (group, read) in &self.snapshot.groups {
            groups.insert(group, read.keys().map(|it| (*it, Vec::new())).collect());
        }
        for commit in &self.account.commits.all {
            let writes = groups.entry(&commit.facts.group).or_default();
            let has_succeeded = commit.result == WriteResult::Succeeded
                && self.transaction_result(commit) == TransactionResult::Committed;
            let value = if commit.is_position { OffsetValue::Position } else { OffsetValue::Exact };
            for (partition, offset) in &commit.facts.offsets {
                writes.entry(*partition).or_default().push(OffsetWrite {
                    value: value(*offset),
                    call: &commit.call,
                    has_succeeded,
                    commit: Some(commit),
                });
            }
        }
        for admin in self.account.admin.sent() {
            let Command::Group(command) = &admin.command else { continue };
            let Some(group) = command.group() else { continue };
            let value = match command {
                GroupAdminCommand::Reset { to, .. } => OffsetValue::Reset(*to),
                _ => OffsetValue::Deleted,
            };
            let has_succeeded = admin.has_succeeded;
            for (partition, writes) in groups.entry(group).or_default() {
                if command.topic().is_none_or(|topic| topic == names.topic(partition.topic))
                    && command.partition().is_none_or(|index| index == partition.partition)
                {
                    writes.push(OffsetWrite {
                        value,
                        call: &admin.call,
                        has_succeeded,
                        commit: None,
                    });
                }
            }
        }
        groups
    }

    fn transaction_result(&self, commit: &Commit) -> TransactionResult {
        let result = commit.transaction.and_then(|index| self.records.transactions.get(index));
        result.copied().unwrap_or(TransactionResult::Committed)
    }

    fn compare(
        &self,
        group: &GroupId,
        partition: TopicPartition,
        writes: &[OffsetWrite<'_>],
        found: &mut Discrepancies,
    ) {
        let Some(log) = self.snapshot.partitions.get(&partition) else { return };
        let Some(read) = self.snapshot.groups.get(group) else {
            found.undecided += 1;
            return;
        };
        found.cases += 1;
        let actual = read.get(&partition).copied();
        let last = writes.iter().filter(|it| it.has_succeeded).max_by_key(|it| it.call.steps.start);
        let matching = || writes.iter().rev().filter(|write| write.value.matches(actual, log));
        if matching().any(|write| self.may_be_final(write, last)) {
            return;
        }
        let is_allowed = match actual {
            None => last.is_none_or(|last| self.may_be_removed(partition, last)),
            Some(actual) => self.is_inherited(group, partition, actual),
        };
        if is_allowed {
            return;
        }
        let apis = match actual {
            None => [ApiKey::DeleteGroups, ApiKey::OffsetDelete],
            Some(_) => [ApiKey::OffsetCommit, ApiKey::TxnOffsetCommit],
        };
        if apis.into_iter().any(|api| self.account.admin.is_unknown(api))
            || self.account.commits.unknown.contains(group)
        {
            found.undecided += 1;
            return;
        }
        let actual = actual
            .map_or("no committed offset".to_owned(), |it| format!("the committed offset {it}"));
        let expected = match last.map(|write| write.value) {
            None => "no commit has succeeded".to_owned(),
            Some(OffsetValue::Deleted) => "its offset was deleted".to_owned(),
            Some(OffsetValue::Reset(_)) => "its offset was reset".to_owned(),
            Some(OffsetValue::Exact(offset) | OffsetValue::Position(offset)) => {
                format!("its last successful commit was for offset {offset}")
            }
        };
        let name = self.state.names.partition(partition);
        let detail = format!("group {group} has {actual} for {name}, although {expected}");
        let transaction = matching().take(1).chain(last).find_map(|it| it.commit?.transaction);
        let transaction =
            transaction.and_then(|it| self.state.history.sends.results.transactions.get(it));
        let detection = found.add(DiscrepancyKind::WrongOffset, None, detail);
        detection.subject.partition = Some(partition);
        detection.subject.group = Some(group.clone());
        detection.subject.transactional_id = transaction.map(|it| it.id.clone());
        detection.earlier_step = last.map(|write| write.call.steps.start);
    }

    /// Returns whether a write can have taken effect no earlier than the last successful one.
    fn may_be_final(&self, write: &OffsetWrite<'_>, last: Option<&OffsetWrite<'_>>) -> bool {
        let deliveries = self.account.requests.deliveries(write.call);
        let Some(delivered) = deliveries.last else { return false };
        let is_late = last.is_none_or(|last| last.call.steps.start < delivered);
        let Some(commit) = write.commit else { return is_late };
        if commit.result == WriteResult::Rejected && deliveries.count == 1 {
            return false;
        }
        let transactions = &self.state.history.sends.results.transactions;
        let Some(transaction) = commit.transaction.and_then(|it| transactions.get(it)) else {
            return is_late;
        };
        match self.transaction_result(commit) {
            // Before transaction version 2, a late request joins the next transaction (KIP-890).
            TransactionResult::Open | TransactionResult::Aborted => {
                is_late && transaction.ended.is_some_and(|ended| ended < delivered)
            }
            // The coordinator appends the offsets only after it has verified the transaction.
            TransactionResult::Unknown | TransactionResult::Committed => {
                is_late || last.is_some_and(|last| last.call.steps.start < write.call.steps.end)
            }
        }
    }

    /// Returns whether an offset can have expired, or can have been deleted with its topic.
    fn may_be_removed(&self, partition: TopicPartition, last: &OffsetWrite<'_>) -> bool {
        // The retention period starts when the group becomes empty (KIP-211), which can be before
        // a commit by a client that is not a member.
        let by_member = last.commit.filter(|it| it.is_position || !it.facts.member.is_empty());
        let skew = self.account.skew;
        let since = skew.earliest(by_member.map_or(Instant::ZERO, |commit| commit.at));
        since.plus(self.state.tolerances.clients.offsets_retention) <= skew.latest(self.snapshot.at)
            || self.account.admin.may_delete_topic(&self.state.names.topic(partition.topic))
    }

    /// Returns whether the group committed this offset for a deleted topic with the same name. A
    /// commit identifies its topic only by name.
    fn is_inherited(&self, group: &GroupId, partition: TopicPartition, actual: Offset) -> bool {
        let names = &self.state.names;
        let mut commits = self.account.commits.all.iter().filter(|it| it.facts.group == *group);
        commits.any(|commit| {
            commit.facts.offsets.iter().any(|(other, offset)| {
                (*offset == actual || (commit.is_position && *offset < actual))
                    && other.topic != partition.topic
                    && other.partition == partition.partition
                    && names.topic(other.topic) == names.topic(partition.topic)
            })
        })
    }
}
