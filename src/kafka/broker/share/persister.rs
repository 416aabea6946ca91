//! Sends a broker's requests to share coordinators, and retries them while a coordinator is
//! unavailable.
//!
//! A *job* is a list of requests whose owner continues when all of them have a response. A request
//! that still fails after the last attempt gets an error response, so every job finishes.
//!
//! Source: Kafka's `PersisterStateManager`.
//!
//! Kafka differs: Kafka locates the coordinator with a FindCoordinator request, whereas this broker
//! uses its own metadata. Kafka's first backoff is always 2 s with jitter. Here it is two fifths of
//! `share.coordinator.write.timeout.ms`, which is 2 s by default.

use super::super::coordination::coordinator_for_key;
use super::super::core::BrokerCore;
use crate::coordinator::share::{coordinator_key, key_of};
use crate::coordinator::share_tasks::ShareTask;
use tribunal_model::context::Context;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{Purpose, SHARE_STATE_TOPIC};
use tribunal_model::ids::{BrokerId, CorrelationId, ProcessId};
use tribunal_model::protocol::{Request, Response, SharePartitionKey};
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::{Duration, Instant, Timers};

const ATTEMPTS_MAX: u32 = 5;

/// The component that is waiting for a job.
#[derive(Clone, Debug)]
pub(super) enum JobOwner {
    Coordinator(Box<ShareTask>),
    /// A share partition that is loading, with the ID of the load.
    Load(SharePartitionKey, u64),
    /// A write of a share partition, and the client request that is waiting for the write, if any.
    Write {
        key: SharePartitionKey,
        write: u64,
        call: Option<u64>,
    },
}

#[derive(Clone, Debug)]
pub(super) struct FinishedJob {
    pub(super) owner: JobOwner,
    /// The responses, in request order.
    pub(super) responses: Vec<Response>,
}

#[derive(Clone, Debug)]
struct Job {
    owner: JobOwner,
    size: usize,
    responses: SortedMap<CorrelationId, Response>,
}

#[derive(Clone, Debug)]
struct Attempt {
    job: CorrelationId,
    request: Request,
    failures: u32,
    /// The error of the latest response, which is reported if no attempt succeeds.
    last_error: ErrorCode,
    /// The broker that has the request, or `None` while the request is waiting to be sent.
    sent_to: Option<BrokerId>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Persister {
    /// The unfinished jobs, keyed by the correlation ID of their first request.
    jobs: SortedMap<CorrelationId, Job>,
    attempts: SortedMap<CorrelationId, Attempt>,
    /// The timeout of each request that is in flight, and the end of the backoff of each request
    /// that has failed.
    timers: Timers<CorrelationId>,
    queued: Vec<CorrelationId>,
    finished: std::collections::VecDeque<FinishedJob>,
    correlation: u32,
}

impl Persister {
    pub(super) fn next_deadline(&self) -> Option<Instant> {
        self.timers.next_deadline()
    }

    /// Queues the requests of a job, of which there must be at least one.
    pub(super) fn start(&mut self, requests: Vec<Request>, owner: JobOwner) {
        assert!(!requests.is_empty(), "a job without requests would never finish");
        let job = CorrelationId(self.correlation + 1);
        self.jobs.insert(job, Job { owner, size: requests.len(), responses: SortedMap::new() });
        for request in requests {
            self.correlation += 1;
            self.attempts.insert(
                CorrelationId(self.correlation),
                Attempt {
                    job,
                    request,
                    failures: 0,
                    last_error: ErrorCode::CoordinatorNotAvailable,
                    sent_to: None,
                },
            );
            self.queued.push(CorrelationId(self.correlation));
        }
    }

    pub(super) fn pop_finished(&mut self) -> Option<FinishedJob> {
        self.finished.pop_front()
    }

    /// Sends the queued requests. Returns whether `__share_group_state` is needed and does not
    /// exist.
    pub(super) fn send_queued(&mut self, core: &BrokerCore, cx: &mut Context<'_>) -> bool {
        let needs_topic =
            !self.queued.is_empty() && core.image.topic_by_name(SHARE_STATE_TOPIC).is_none();
        for id in std::mem::take(&mut self.queued) {
            let Some(attempt) = self.attempts.get_mut(&id) else { continue };
            attempt.sent_to = destination(&attempt.request, core);
            match attempt.sent_to {
                Some(to) => {
                    self.timers.set(
                        id,
                        cx.mono().plus(core.setup.config.request_timeout),
                        cx.causal_context(),
                    );
                    cx.request(
                        ProcessId::Broker(to),
                        Purpose::ShareState,
                        id,
                        attempt.request.clone(),
                    );
                }
                None => self.back_off(id, core, cx),
            }
        }
        needs_topic
    }

    pub(super) fn handle_response(
        &mut self,
        id: CorrelationId,
        response: Response,
        core: &BrokerCore,
        cx: &mut Context<'_>,
    ) {
        use ErrorCode::{
            CoordinatorLoadInProgress, CoordinatorNotAvailable, NotCoordinator,
            UnknownTopicOrPartition,
        };
        let attempt = self.attempts.get_mut(&id).filter(|attempt| attempt.sent_to.is_some());
        let Some(attempt) = attempt else { return };
        match response.facts().error {
            Some(
                code @ (CoordinatorLoadInProgress
                | CoordinatorNotAvailable
                | NotCoordinator
                | UnknownTopicOrPartition),
            ) => {
                attempt.last_error = code;
                self.back_off(id, core, cx);
            }
            _ => self.finish(id, |_| response),
        }
    }

    pub(super) fn handle_disconnect(
        &mut self,
        from: ProcessId,
        core: &BrokerCore,
        cx: &mut Context<'_>,
    ) {
        let lost = self
            .attempts
            .iter()
            .filter(|(_, attempt)| attempt.sent_to.map(ProcessId::Broker) == Some(from));
        for id in lost.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.back_off(id, core, cx);
        }
    }

    pub(super) fn handle_deadline(&mut self, core: &BrokerCore, cx: &mut Context<'_>) {
        while let Some((id, causal_context)) = self.timers.pop_due(cx.mono()) {
            cx.resume(causal_context);
            let Some(attempt) = self.attempts.get(&id) else { continue };
            match attempt.sent_to.map(ProcessId::Broker) {
                Some(server) => {
                    cx.close(server, Purpose::ShareState);
                    self.handle_disconnect(server, core, cx);
                }
                None if attempt.failures >= attempts_for(&attempt.request) => {
                    let last_error = attempt.last_error;
                    self.finish(id, |request| match request {
                        Request::ListOffsets(_) => request.refused(ErrorCode::LeaderNotAvailable),
                        _ => request.refused(last_error),
                    });
                }
                None => self.queued.push(id),
            }
        }
    }

    /// Counts a failed attempt and schedules the next one. After the last attempt, the timer
    /// expires immediately.
    fn back_off(&mut self, id: CorrelationId, core: &BrokerCore, cx: &Context<'_>) {
        let Some(attempt) = self.attempts.get_mut(&id) else { return };
        (attempt.failures, attempt.sent_to) = (attempt.failures + 1, None);
        let is_last = attempt.failures >= attempts_for(&attempt.request);
        let backoff = if is_last {
            0
        } else {
            (core.setup.config.share_write_timeout.0 / 5) << attempt.failures
        };
        self.timers.set(id, cx.mono().plus(Duration(backoff)), cx.causal_context());
    }

    fn finish(&mut self, id: CorrelationId, response: impl FnOnce(&Request) -> Response) {
        self.timers.cancel(id);
        let Some(attempt) = self.attempts.remove(&id) else { return };
        let Some(job) = self.jobs.get_mut(&attempt.job) else { return };
        job.responses.insert(id, response(&attempt.request));
        if job.responses.len() == job.size
            && let Some(Job { owner, responses, .. }) = self.jobs.remove(&attempt.job)
        {
            self.finished
                .push_back(FinishedJob { owner, responses: responses.into_values().collect() });
        }
    }
}

/// Returns the number of attempts for a request. The ListOffsets requests that compute a group's
/// lag are not retried.
fn attempts_for(request: &Request) -> u32 {
    if matches!(request, Request::ListOffsets(_)) { 1 } else { ATTEMPTS_MAX }
}

fn destination(request: &Request, core: &BrokerCore) -> Option<BrokerId> {
    if let Request::ListOffsets(request) = request {
        return core.image.partition(request.partitions.first()?.partition)?.leader;
    }
    coordinator_for_key(SHARE_STATE_TOPIC, &coordinator_key(key_of(request)?), &core.image)
}
