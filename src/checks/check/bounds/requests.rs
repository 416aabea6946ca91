//! Verifies the two producer settings that limit duplicates and reordering: `retries` and
//! `max.in.flight.requests.per.connection`.

use crate::check::ViolationKind;
use crate::check::finding::{CheckContext, Finding};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ClientFact, Fact, NetworkFact, counted};
use tribunal_model::ids::{ProcessId, SendId, Step};
use tribunal_model::plan::DamageBounds;
use tribunal_model::sorted::SortedMap;

#[derive(Clone, Copy, Debug, Default)]
struct Retries {
    count: u32,
    /// The failure that caused the latest retry.
    cause: Step,
}

#[derive(Clone, Debug, Default)]
pub(super) struct ProduceRequests {
    /// The retries of each batch, which is identified by its first send.
    retries: SortedMap<(ProcessId, SendId), Retries>,
    /// The number of requests from each producer to each broker to which the broker has not yet
    /// responded. At least that many requests are in flight.
    in_flight: SortedMap<(ProcessId, ProcessId), u32>,
}

impl ProduceRequests {
    pub(super) fn observe(
        &mut self,
        ctx: CheckContext<'_>,
        bounds: &DamageBounds,
        finding: &mut Finding,
    ) {
        let process = ctx.event.process;
        match ctx.event.fact {
            Fact::Network(NetworkFact::MessageSent { to, message }) if !message.is_response => {
                *self.in_flight.entry((process, to)).or_default() += 1;
            }
            // The limit is evaluated at a response, because the event for a closed connection can
            // follow the first request on the next connection.
            Fact::Network(NetworkFact::MessageSent { to: producer, .. }) => {
                let Some(limit) = bounds.max_in_flight.get(&producer) else { return };
                let Some(count) = self.in_flight.get_mut(&(producer, process)) else { return };
                if *count > *limit {
                    let detail = format!(
                        "{} had {count} Produce requests in flight to {}, although \
                         max.in.flight.requests.per.connection is {limit}",
                        ctx.names.process(producer),
                        ctx.names.process(process)
                    );
                    let kind = ViolationKind("too-many-in-flight");
                    finding.report(ctx, ctx.detection(kind, None, detail).for_process(producer));
                }
                *count = count.saturating_sub(1);
            }
            Fact::Network(NetworkFact::ConnectionClosed { server, .. }) => {
                self.in_flight.remove(&(process, server));
            }
            // Splitting creates new batches, and uses no retry.
            Fact::Client(ClientFact::SendRetried {
                first,
                code: ErrorCode::MessageTooLarge,
                ..
            }) => {
                self.retries.remove(&(process, first));
            }
            Fact::Client(ClientFact::SendRetried { partition, first, .. }) => {
                let Some(limit) = bounds.retries.get(&process) else { return };
                let retries = self.retries.entry((process, first)).or_default();
                // A retry that never obtained a connection is reported again with the same cause.
                if retries.cause != ctx.event.trail.cause {
                    *retries = Retries { count: retries.count + 1, cause: ctx.event.trail.cause };
                }
                if retries.count > *limit {
                    let detail = format!(
                        "{} resent a batch to {} {}, although retries is {limit}",
                        ctx.names.process(process),
                        ctx.names.partition(partition),
                        counted(retries.count, "time")
                    );
                    let kind = ViolationKind("too-many-retries");
                    finding.report(ctx, ctx.detection(kind, None, detail).in_partition(partition));
                }
            }
            Fact::World(ref fact) if fact.is_end_of_process() => {
                self.retries.retain(|(producer, _), _| *producer != process);
                self.in_flight.retain(|(producer, _), _| *producer != process);
            }
            _ => {}
        }
    }
}
