//! `timeout-contract`: the timeouts of replication, groups, transactions and clients expire
//! neither early nor late.
//!
//! The check fails at an event that comes before its timeout, or when a process that is able to
//! act leaves work undone after its timeout. It does not matter whether another timeout would have
//! ended the stall later.
//!
//! The check is not exercised if no timeout expired, or if the settings of the run are unknown.

use super::clients::ClientTimeouts;
use super::controller::ControllerTimeouts;
use super::groups::GroupTimeouts;
use super::isr::IsrTimeouts;
use super::monitor::{Monitor, Scope};
use super::requests::{self, Requests};
use super::transactions::TransactionTimeouts;
use crate::check::CheckText;
use crate::check::change::ObservedChange;
use crate::check::finding::{CheckContext, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::shared::stalls::Stall;
use tribunal_model::event::{ClientFact, Fact, LogFact, NetworkFact, ReplicaFact, WorldFact};
use tribunal_model::ids::Step;
use tribunal_model::time::Duration;

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct TimeoutContract {
    monitor: Monitor,
    timeouts: Timeouts,
}

#[derive(Clone, Debug, Default)]
struct Timeouts {
    requests: Requests,
    controller: ControllerTimeouts,
    isr: IsrTimeouts,
    groups: GroupTimeouts,
    transactions: TransactionTimeouts,
    clients: ClientTimeouts,
    /// The latest skip of idle time. The checks observe the event of a long skip several times.
    skip: Option<Step>,
}

impl Timeouts {
    fn scan(&mut self, scope: &mut Scope<'_>) -> usize {
        self.controller.scan(scope)
            + self.isr.scan(scope)
            + self.groups.scan(scope)
            + self.transactions.scan(scope)
            + self.clients.scan(scope)
    }

    fn observe(&mut self, scope: &mut Scope<'_>) {
        match &scope.event.fact {
            Fact::Network(fact) => {
                self.clients.observe_network(scope, fact);
                if let Some(exchange) = self.requests.observe(scope, fact) {
                    if exchange.request.is_for_controller() {
                        self.controller.observe_request(scope, &exchange);
                    } else {
                        self.groups.observe_request(scope, &exchange);
                    }
                }
            }
            Fact::Log(LogFact::RecordsAppended { partition, batch }) => {
                self.groups.observe_append(scope, *partition, batch);
                self.transactions.observe_append(scope, *partition, batch);
            }
            Fact::Replica(fact) => self.isr.observe(scope, fact, &self.controller),
            Fact::Controller(fact) => {
                scope.observe();
                self.controller.observe(scope, fact, &self.requests);
            }
            Fact::Group(fact) => self.groups.observe(scope, fact, &self.requests),
            Fact::Transaction(fact) => self.transactions.observe(scope, fact),
            Fact::Client(fact) => {
                self.requests.observe_client(scope.process, fact);
                self.clients.observe(scope, fact);
            }
            Fact::World(fact) => self.observe_world(scope, fact),
            _ => {}
        }
    }

    fn observe_world(&mut self, scope: &mut Scope<'_>, fact: &WorldFact) {
        scope.observe();
        let process = scope.process;
        match fact {
            // The simulator postpones sessions and fetches by the length of a skip.
            WorldFact::IdleTimeSkipped { length_us } if self.skip != Some(scope.event.step) => {
                self.skip = Some(scope.event.step);
                let length = Duration(*length_us);
                self.controller.skip_idle(length);
                self.isr.skip_idle(length);
                self.groups.skip_idle(scope, length);
            }
            WorldFact::ProcessPaused {} => self.clients.pause(process),
            _ if fact.is_end_of_process() => {
                self.requests.end_process(process);
                self.controller.end_process(process);
                self.isr.end_process(process);
                self.groups.end_process(process);
                self.transactions.end_process(process);
                self.clients.end_process(process);
            }
            _ => {}
        }
    }
}

impl TimeoutContract {
    #[inline(never)]
    fn advance(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        if let Some(mut scope) = self.monitor.scope(ctx, shared) {
            scope.advance(|scope| self.timeouts.scan(scope));
        }
    }

    #[inline(never)]
    fn evaluate(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        if let Some(mut scope) = self.monitor.scope(ctx, shared) {
            self.timeouts.observe(&mut scope);
        }
    }
}

impl Check for TimeoutContract {
    const INFO: CheckText = CheckText {
        sentence: "The timeouts of replication, groups, transactions and clients expire neither \
                   early nor late.",
        needs: "decisions compared with their settings",
        unexercised: "no timeout with a known setting expired",
        advisory: false,
    };

    fn observes_before(_fact: &Fact) -> bool {
        true
    }

    #[inline(always)]
    fn before(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        if self.monitor.is_due(ctx.event) {
            self.advance(ctx, shared);
        }
        let is_relevant = match &ctx.event.fact {
            Fact::Network(NetworkFact::MessageSent { message, .. }) => {
                requests::is_relevant(message)
            }
            Fact::Network(NetworkFact::MessageDelivered { sent, .. }) => {
                self.timeouts.requests.may_contain(*sent)
            }
            Fact::Log(fact) => matches!(fact, LogFact::RecordsAppended { .. }),
            Fact::Replica(
                ReplicaFact::HighWatermarkAdvanced { .. }
                | ReplicaFact::HighWatermarkLearned { .. }
                | ReplicaFact::ProduceCommitted { .. },
            )
            | Fact::Client(ClientFact::SendInvoked { .. } | ClientFact::SendAcknowledged { .. })
            | Fact::Raft(_) => false,
            _ => true,
        };
        if is_relevant {
            self.evaluate(ctx, shared);
        }
    }

    #[inline(always)]
    fn on_change(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        if let ObservedChange::PartitionChanged { partition, before } = change
            && let Some(mut scope) = self.monitor.scope(ctx, shared)
        {
            self.timeouts.controller.change_partition(&mut scope, partition, before);
        }
    }

    fn owed(&self, shared: Shared<'_>, stalls: &mut Vec<Stall>) {
        self.monitor.owed(shared, stalls);
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.monitor.finding
    }
}
