//! `coordinator-commits`: a coordinator exposes a change only after its log has committed the
//! change.
//!
//! The next coordinator knows only what it reads from the log. A client that has seen an
//! uncommitted offset, assignment or producer epoch would therefore be ahead of the coordinator
//! after a failover.
//!
//! The check fails if a coordinator responds successfully to a request while the records that it
//! appended for that request are above the high watermark. `fetched-offset` and
//! `transaction-boundaries` cover offsets and outcomes that are exposed to other requests.
//!
//! The check is not exercised if no coordinator responded to a request for which it had appended
//! records.

use super::finding::{CheckContext, Finding};
use super::list::{Check, RunEnd, Shared};
use super::{CheckText, LogPosition, ViolationKind};
use tribunal_model::event::{ApiKey, Fact, LogFact, NetworkFact};
use tribunal_model::ids::Step;
use tribunal_model::sorted::SortedMap;

#[derive(Clone, Debug, Default)]
pub(super) struct CoordinatorCommits {
    /// The unanswered requests to coordinators, each with the end of the first batch that was
    /// appended for it.
    requests: SortedMap<Step, Option<LogPosition>>,
    finding: Finding,
}

/// Returns whether a successful response to this API reveals a change that the request made.
#[inline(always)]
fn changes_state(api: ApiKey) -> bool {
    matches!(
        api,
        ApiKey::OffsetCommit
            | ApiKey::TxnOffsetCommit
            | ApiKey::SyncGroup
            | ApiKey::ConsumerGroupHeartbeat
            | ApiKey::ShareGroupHeartbeat
            | ApiKey::InitProducerId
            | ApiKey::AddPartitionsToTxn
            | ApiKey::AddOffsetsToTxn
            | ApiKey::EndTxn
    )
}

impl Check for CoordinatorCommits {
    const INFO: CheckText = CheckText {
        sentence: "A coordinator exposes a change only after its log has committed the change.",
        needs: "responses that followed a write to a coordinator's log",
        unexercised: "no coordinator responded after a write to its log",
        advisory: false,
    };

    #[inline(always)]
    fn observes(fact: &Fact) -> bool {
        match fact {
            Fact::Network(NetworkFact::MessageSent { message, .. }) => changes_state(message.api),
            _ => matches!(
                fact,
                Fact::Log(LogFact::RecordsAppended { .. })
                    | Fact::Network(NetworkFact::MessageDuplicated { .. })
            ),
        }
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        let request = ctx.event.trail.origin;
        match &ctx.event.fact {
            Fact::Log(LogFact::RecordsAppended { partition, batch }) => {
                if let Some(write) = self.requests.get_mut(&request) {
                    write.get_or_insert(LogPosition::new(*partition, batch.last));
                }
            }
            // The events do not show to which of the two copies a response belongs.
            Fact::Network(NetworkFact::MessageDuplicated { sent, .. }) => {
                self.requests.remove(sent);
            }
            Fact::Network(NetworkFact::MessageSent { message, .. }) if !message.is_response => {
                self.requests.insert(ctx.event.step, None);
            }
            Fact::Network(NetworkFact::MessageSent { to, message }) => {
                let Some(write) =
                    self.requests.remove(&request).flatten().filter(|_| message.error.is_none())
                else {
                    return;
                };
                let log = shared
                    .ledger
                    .partition(write.partition)
                    .and_then(|ledger| ledger.replica(ctx.event.process));
                self.finding.count_case();
                if log.is_some_and(|log| log.high_watermark <= write.offset) {
                    let detail = format!(
                        "{} sent its {:?} response to {} before {} was committed",
                        ctx.names.process(ctx.event.process),
                        message.api,
                        ctx.names.process(*to),
                        ctx.names.location(write.partition, write.offset)
                    );
                    let detection =
                        ctx.detection(ViolationKind("early-response"), Some(write), detail);
                    self.finding.report(ctx, detection.for_process(*to).after(request));
                }
            }
            _ => {}
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.finding
    }
}
