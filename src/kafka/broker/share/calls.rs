//! Handles ShareFetch and ShareAcknowledge requests.
//!
//! A request can contain acknowledgments, a fetch, or both. The broker responds when every
//! acknowledgment has been stored or has failed, and the fetch has acquired records or has timed
//! out.
//!
//! Source: Kafka's `KafkaApis.handleShareFetchRequest` and `handleShareAcknowledgeRequest`.

use std::sync::Arc;

use super::super::Broker;
use super::super::core::BrokerCore;
use super::super::partition_errors::leader_hint;
use super::ShareManager;
use super::fetch::WaitingFetch;
use super::sessions::SessionKey;
use crate::handler::Handler;
use tribunal_model::context::{Context, ReplyTo};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ApiKey, MemberId, ShareFact};
use tribunal_model::ids::TopicPartition;
use tribunal_model::protocol::{
    AcknowledgeType, AcknowledgmentBatch, PartitionAcknowledgments, Rejectable as _,
    SHARE_FINAL_EPOCH, ShareAcknowledgeRequest, ShareAcknowledgeResponse, ShareFetchRequest,
    ShareFetchResponse, SharePartitionKey, SharePartitionResult,
};
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::{Duration, Instant};

/// The maximum length of a member ID, which is the length of a UUID.
const MEMBER_ID_MAX: usize = 36;

/// A ShareFetch or ShareAcknowledge request that has no response yet.
#[derive(Clone, Debug)]
pub(super) struct ShareCall {
    pub(super) reply_to: ReplyTo,
    api: ApiKey,
    pub(super) session: SessionKey,
    closes_session: bool,
    /// The top-level error of the response.
    error: Option<ErrorCode>,
    /// The number of acknowledgment writes that have not finished.
    writes: usize,
    /// The fetch, until it has acquired records or has timed out.
    pub(super) fetch: Option<WaitingFetch>,
    results: SortedMap<TopicPartition, SharePartitionResult>,
}

impl ShareCall {
    fn new(api: ApiKey, reply_to: ReplyTo, session: SessionKey, epoch: i32) -> Self {
        let closes_session = epoch == SHARE_FINAL_EPOCH;
        Self {
            reply_to,
            api,
            session,
            closes_session,
            error: None,
            writes: 0,
            fetch: None,
            results: SortedMap::new(),
        }
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        self.fetch.as_ref().map(|fetch| fetch.deadline)
    }

    pub(super) fn waits_for(&self, partition: TopicPartition) -> bool {
        self.fetch.as_ref().is_some_and(|fetch| fetch.partitions.contains(&partition))
    }

    pub(super) fn result(&mut self, partition: TopicPartition) -> &mut SharePartitionResult {
        self.results
            .entry(partition)
            .or_insert_with(|| SharePartitionResult { partition, ..Default::default() })
    }

    /// Removes a partition from the fetch and records the error. The fetch ends early only if all
    /// of its partitions have failed.
    pub(super) fn fail_fetch(
        &mut self,
        key: &SharePartitionKey,
        code: ErrorCode,
        core: &BrokerCore,
    ) {
        if self.session.0 != key.group || !self.waits_for(key.partition) {
            return;
        }
        self.fetch.take_if(|fetch| {
            fetch.partitions.retain(|partition| *partition != key.partition);
            fetch.partitions.is_empty()
        });
        let result = self.result(key.partition);
        (result.error, result.current_leader) =
            (Some(code), leader_hint(&core.image, key.partition, code));
    }

    pub(super) fn finish_write(
        &mut self,
        partition: TopicPartition,
        error: Option<ErrorCode>,
        core: &BrokerCore,
        cx: &mut Context<'_>,
    ) {
        self.writes -= 1;
        if let Some(code) = error {
            self.fail_acknowledgments((partition, &[]), code, core, cx);
        }
    }

    fn fail_acknowledgments(
        &mut self,
        (partition, rejected): (TopicPartition, &[AcknowledgmentBatch]),
        code: ErrorCode,
        core: &BrokerCore,
        cx: &mut Context<'_>,
    ) {
        let (group, member) = self.session.clone();
        let ranges = Arc::new(rejected.iter().map(|batch| (batch.first, batch.last)).collect());
        cx.emit(ShareFact::AcknowledgmentRefused { group, partition, member, code, ranges });
        let result = self.result(partition);
        result.acknowledge_error = Some(code);
        result.current_leader =
            result.current_leader.or_else(|| leader_hint(&core.image, partition, code));
    }
}

fn is_valid_member(member: &MemberId) -> bool {
    (1..=MEMBER_ID_MAX).contains(&member.chars().count())
}

/// Returns whether the batches are well-formed and in offset order
/// (`KafkaApis.validateAcknowledgementBatches`).
fn are_valid(batches: &[AcknowledgmentBatch], is_renewal: bool) -> bool {
    let is_valid = |batch: &AcknowledgmentBatch| {
        let has_types = batch.types.len() == 1
            || batch.last.since(batch.first).checked_add(1) == Some(batch.types.len() as u64);
        batch.first <= batch.last
            && has_types
            && (is_renewal || !batch.types.contains(&AcknowledgeType::Renew))
    };
    batches.iter().all(is_valid)
        && batches
            .iter()
            .zip(batches.iter().skip(1))
            .all(|(previous, next)| previous.last <= next.first)
}

impl Handler<Box<ShareFetchRequest>> for Broker {
    fn handle(&mut self, request: Box<ShareFetchRequest>, reply_to: ReplyTo, cx: &mut Context<'_>) {
        let limits = (request.max_wait, request.min_bytes, request.max_bytes, request.max_records);
        if !is_valid_member(&request.member)
            || (request.is_renewal && limits != (Duration::ZERO, 0, 0, 0))
        {
            return cx.reply(reply_to, request.refused(ErrorCode::InvalidRequest));
        }
        let session = (request.group.clone(), request.member.clone());
        let mut call = ShareCall::new(ApiKey::ShareFetch, reply_to, session, request.session_epoch);
        let max_sessions = self.core.setup.config.share_max_sessions;
        let partitions = match self.shares.get_or_insert_default().sessions.begin_fetch(
            &request,
            reply_to,
            max_sessions,
            cx,
        ) {
            Ok(partitions) => partitions,
            // Delay this error by the wait time, so that the member does not retry in a tight loop.
            Err(code @ ErrorCode::ShareSessionLimitReached) => {
                (call.error, call.fetch) =
                    (Some(code), Some(WaitingFetch::new(&request, Vec::new(), cx)));
                return self.with_shares(cx, |shares, core, cx| {
                    shares.admit(call, (&[], false), &[], core, cx);
                });
            }
            Err(code) => return cx.reply(reply_to, request.refused(code)),
        };
        let requested =
            partitions.iter().copied().chain(request.partitions.iter().map(|item| item.partition));
        let denied = self.authorizer.unauthorized_partitions(
            requested,
            ApiKey::ShareFetch,
            reply_to,
            (&self.core.image, &self.core.setup.config),
            cx,
        );
        if !partitions.is_empty() && request.max_records > 0 && request.max_bytes > 0 {
            call.fetch = Some(WaitingFetch::new(&request, partitions, cx));
        }
        for partition in denied.iter().copied() {
            let key = SharePartitionKey { group: request.group.clone(), partition };
            call.fail_fetch(&key, ErrorCode::TopicAuthorizationFailed, &self.core);
        }
        self.with_shares(cx, |shares, core, cx| {
            shares.admit(call, (&request.partitions, request.is_renewal), &denied, core, cx);
        });
    }
}

impl Handler<ShareAcknowledgeRequest> for Broker {
    fn handle(
        &mut self,
        request: ShareAcknowledgeRequest,
        reply_to: ReplyTo,
        cx: &mut Context<'_>,
    ) {
        if !is_valid_member(&request.member) {
            return cx.reply(reply_to, request.refused(ErrorCode::InvalidRequest));
        }
        let session = (request.group.clone(), request.member.clone());
        if let Err(code) =
            self.shares.get_or_insert_default().sessions.advance(&session, request.session_epoch)
        {
            return cx.reply(reply_to, request.refused(code));
        }
        let mut call =
            ShareCall::new(ApiKey::ShareAcknowledge, reply_to, session, request.session_epoch);
        let requested = request.partitions.iter().map(|item| item.partition);
        for partition in requested.clone() {
            call.result(partition);
        }
        let denied = self.authorizer.unauthorized_partitions(
            requested,
            call.api,
            reply_to,
            (&self.core.image, &self.core.setup.config),
            cx,
        );
        self.with_shares(cx, |shares, core, cx| {
            shares.admit(call, (&request.partitions, request.is_renewal), &denied, core, cx);
        });
    }
}

impl ShareManager {
    /// Applies the acknowledgments of a request, and keeps the request until its response is
    /// complete.
    fn admit(
        &mut self,
        mut call: ShareCall,
        (acknowledgments, is_renewal): (&[PartitionAcknowledgments], bool),
        denied: &[TopicPartition],
        core: &BrokerCore,
        cx: &mut Context<'_>,
    ) {
        self.next_call += 1;
        let (group, member) = call.session.clone();
        for PartitionAcknowledgments { partition, batches } in
            acknowledgments.iter().filter(|item| !item.batches.is_empty())
        {
            let applied = if !are_valid(batches, is_renewal) {
                Err(ErrorCode::InvalidRequest)
            } else if denied.contains(partition) {
                Err(ErrorCode::TopicAuthorizationFailed)
            } else {
                let key = SharePartitionKey { group: group.clone(), partition: *partition };
                self.acknowledge(&key, (self.next_call, &member), batches, core, cx)
            };
            call.result(*partition);
            match applied {
                Ok(is_writing) => call.writes += usize::from(is_writing),
                Err(code) => call.fail_acknowledgments((*partition, batches), code, core, cx),
            }
        }
        self.calls.insert(self.next_call, call);
    }

    /// Retries the waiting fetches in arrival order, and responds to each request that is complete.
    pub(super) fn complete_calls(&mut self, core: &BrokerCore, cx: &mut Context<'_>) {
        for (id, mut call) in std::mem::take(&mut self.calls) {
            self.try_fetch(&mut call, core, cx);
            if call.fetch.is_some() || call.writes > 0 {
                self.calls.insert(id, call);
                continue;
            }
            if call.closes_session {
                self.close_session(&call.session, core, cx);
            }
            let (error, lock_duration) =
                (call.error, core.share_config(&call.session.0).lock_duration);
            let partitions = call.results.into_values().collect();
            let response = if call.api == ApiKey::ShareFetch {
                ShareFetchResponse { error, lock_duration, partitions }.into()
            } else {
                ShareAcknowledgeResponse { error, lock_duration, partitions }.into()
            };
            cx.reply(call.reply_to, response);
        }
    }
}
