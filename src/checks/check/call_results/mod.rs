//! `call-results`: the results that a client returns to its application are true.
//!
//! [`table`] lists every call with what its result promises, and with the checks that verify the
//! promise. This check has the comparisons that belong to no other check.
//!
//! * `clients` compares the partitions of keys, positions, polls and commits.
//! * `timestamps` compares the result of a lookup by time with the log.
//! * `changes` verifies that a successful admin command has had its effect.
//! * `queries` compares the rows of an admin query with the `history` of the cluster.
//!
//! The arguments of a call come from the scenario, so the admin calls of a service are not
//! compared. The check is not exercised if no result was compared.
//!
//! Tests: `tests/runs/verdicts/call_results.rs`.

mod changes;
mod clients;
mod history;
mod queries;
pub(crate) mod table;
mod timestamps;

use std::collections::VecDeque;

use self::clients::ClientResults;
use self::history::History;
use super::finding::{CheckContext, Finding};
use super::list::{Check, RunEnd, Shared};
use super::shared::admin_script::AdminScript;
use super::{CheckText, ViolationKind};
use tribunal_model::context::{Command, GroupAdminCommand, TransactionAdminCommand};
use tribunal_model::event::{
    ApiKey, ClientFact, Fact, LogFact, MessageFacts, NetworkFact, RaftFact, ShareFact, WorldFact,
};
use tribunal_model::ids::ProcessId;
use tribunal_model::time::Instant;

/// A command that the admin client has not completed.
#[derive(Clone, Debug)]
struct PendingCommand {
    /// The time at which the command was given or, if later, its predecessor completed.
    issued: Instant,
    command: Command,
}

#[derive(Clone, Debug, Default)]
pub(super) struct CallResults {
    clients: ClientResults,
    history: History,
    script: AdminScript,
    pending: VecDeque<PendingCommand>,
    /// The response to the admin client's latest request, if it has one.
    last_response: Option<MessageFacts>,
    finding: Finding,
}

/// Returns the API under which the admin client reports the result of a command.
fn reported_api(command: &Command) -> Option<ApiKey> {
    Some(match command {
        Command::CreateTopics(_) => ApiKey::CreateTopics,
        Command::DescribeTopic(_) => ApiKey::Metadata,
        Command::Ask(request) => request.api(),
        Command::Group(GroupAdminCommand::List) => ApiKey::ListGroups,
        Command::Group(GroupAdminCommand::Describe(_)) => ApiKey::DescribeGroups,
        Command::Group(GroupAdminCommand::FetchOffsets(_)) => ApiKey::OffsetFetch,
        Command::Group(GroupAdminCommand::ListOffsets(..)) => ApiKey::ListOffsets,
        Command::Group(GroupAdminCommand::Delete(_)) => ApiKey::DeleteGroups,
        Command::Group(GroupAdminCommand::DeleteOffsets(..)) => ApiKey::OffsetDelete,
        Command::Group(GroupAdminCommand::Reset { .. }) => ApiKey::OffsetCommit,
        Command::Transactions(command) => match command {
            TransactionAdminCommand::List => ApiKey::ListTransactions,
            TransactionAdminCommand::Describe(_) => ApiKey::DescribeTransactions,
            TransactionAdminCommand::Terminate { .. } => ApiKey::InitProducerId,
            TransactionAdminCommand::DescribeProducers { .. } => ApiKey::DescribeProducers,
            TransactionAdminCommand::Abort { .. } => ApiKey::WriteTxnMarkers,
        },
        _ => return None,
    })
}

impl CallResults {
    fn enqueue(&mut self, commands: impl IntoIterator<Item = (Instant, Command)>) {
        let pending =
            commands.into_iter().map(|(issued, command)| PendingCommand { issued, command });
        self.pending.extend(pending);
    }

    /// The admin client completes its commands in order, which pairs each result with its command.
    fn observe_admin(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        let due = self.script.take_due(ctx.event.at, &shared.tolerances.clients);
        self.enqueue(due.iter().cloned());
        let is_current =
            |pending: &PendingCommand, api| reported_api(&pending.command) == Some(api);
        let (kind, problem) = match &ctx.event.fact {
            Fact::Client(ClientFact::AdminAnswered { api, code }) => {
                let completed = self.pending.pop_front_if(|pending| is_current(pending, *api));
                if let Some(next) = self.pending.front_mut().filter(|_| completed.is_some()) {
                    next.issued = ctx.event.at;
                }
                let Some(completed) = completed.filter(|_| code.is_none()) else { return };
                let last = self.last_response.filter(|response| response.api == *api);
                let error = last.and_then(|response| response.error);
                let missing = error
                    .map(|code| format!("its last request failed with {code}"))
                    .or_else(|| changes::missing_effect(&completed, &self.history, shared));
                let Some(missing) = missing else { return self.finding.count_case() };
                ("no-effect", format!("reported success, but {missing}"))
            }
            Fact::Client(ClientFact::AdminInformed { api, row }) => {
                let current = self.pending.front().filter(|pending| is_current(pending, *api));
                let Some(PendingCommand { command, .. }) = current else { return };
                if queries::is_true(command, row, &self.history, shared) != Some(false) {
                    return self.finding.count_case();
                }
                ("wrong-description", format!("returned `{row}`, which has never been true"))
            }
            // A restarted client has discarded its commands.
            Fact::World(WorldFact::ProcessStarted { .. }) if ctx.event.at > Instant::ZERO => {
                self.last_response = None;
                return self.pending.clear();
            }
            _ => return,
        };
        self.finding.violate(ctx, ViolationKind(kind), None, format!("the admin client {problem}"));
    }
}

impl Check for CallResults {
    const INFO: CheckText = CheckText {
        sentence: "The partitions, positions, commits and admin results that a client returns are \
                   true.",
        needs: "compared results",
        unexercised: "no client returned such a result",
        advisory: false,
    };

    #[inline(always)]
    fn observes(fact: &Fact) -> bool {
        if let Fact::Network(NetworkFact::MessageSent { to, message }) = fact {
            return message.is_response
                && matches!(to, ProcessId::Client(_))
                && !matches!(message.api, ApiKey::Produce | ApiKey::Fetch | ApiKey::Heartbeat);
        }
        matches!(
            fact,
            Fact::Client(_)
                | Fact::Controller(_)
                | Fact::Group(_)
                | Fact::Share(ShareFact::ShareMemberJoined { .. })
                | Fact::Transaction(_)
                | Fact::Fault(_)
                | Fact::World(_)
                | Fact::Raft(RaftFact::VotersChanged { .. } | RaftFact::QuorumLeaderElected { .. })
                | Fact::Log(
                    LogFact::RecordsAppended { .. }
                        | LogFact::TransactionBegan { .. }
                        | LogFact::TransactionEnded { .. }
                )
        )
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        let plan = &shared.tolerances.clients;
        if let Fact::Network(NetworkFact::MessageSent { to, message }) = &ctx.event.fact {
            let is_latest = |last: MessageFacts| last.correlation <= message.correlation;
            if plan.admin == Some(*to) && self.last_response.is_none_or(is_latest) {
                self.last_response = Some(*message);
            }
            return;
        }
        self.history.observe(ctx.event, plan);
        if let Fact::Fault(fact) = &ctx.event.fact {
            let commands = self.script.observe_fault(ctx.event, fact, plan);
            self.enqueue(commands);
        } else if plan.admin == Some(ctx.event.process) {
            self.observe_admin(ctx, shared);
        } else {
            self.clients.observe(ctx, shared, &self.history, &mut self.finding);
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.finding
    }
}
