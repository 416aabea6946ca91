//! `final-read`: at the end of a run, the cluster holds what the results of the clients' calls
//! imply, and nothing that they rule out.
//!
//! The other checks follow the events of the brokers, so they miss a broker that reports one thing
//! and stores another. This check keeps an *account* of the clients' calls and results instead. At
//! the end of the recovery phase, the simulator reads every partition and the offsets of every
//! group as a `read_committed` client, and the check compares that read with the account.
//!
//! Invariant: the account uses no event of a log, a replica or a coordinator. Besides the clients'
//! events, it uses only the delivery of their requests, the clocks, and the names and settings of
//! the topics.
//!
//! A discrepancy that another check has already reported is not reported again. The check is not
//! exercised if the run has no final read, or if a part of the account could not be read.
//!
//! * The history's sends, `commits` and `admin` are the account, and `requests` follows the
//!   requests that can take effect after their call has returned.
//! * `snapshot` indexes the final read.
//! * `records` compares the records, with the rules in `cleanup` for retention and compaction.
//! * `shares` compares the acknowledgments of share groups.
//! * `discrepancy` recognizes what other checks have reported.
//! * `fates` completes the fates of the records with the read.
//!
//! Tests: `tests/runs/verdicts/final_read.rs`.

mod admin;
mod cleanup;
mod commits;
mod discrepancy;
mod fates;
mod records;
mod requests;
mod shares;
mod snapshot;

pub use fates::{FinalImpact, final_impact};

use super::CheckText;
use super::finding::{CheckContext, Finding};
use super::list::{Check, RunEnd, Shared};
use admin::AdminCalls;
use cleanup::ClockSkew;
use commits::Commits;
use discrepancy::{Discrepancies, Reports};
use records::RecordComparison;
use requests::Requests;
use snapshot::Snapshot;
use tribunal_model::event::{Event, Fact, NetworkFact, WorldFact, counted};
use tribunal_model::ids::ProcessId;
use tribunal_model::internal::{FinalRead as ClusterRead, Note};

#[derive(Clone, Debug, Default)]
pub(super) struct FinalRead {
    commits: Commits,
    admin: AdminCalls,
    requests: Requests,
    skew: ClockSkew,
    snapshot: Option<Snapshot>,
}

impl FinalRead {
    pub(super) fn observe_read(&mut self, note: &Note, read: &ClusterRead, state: Shared<'_>) {
        for (process, _) in state.names.processes() {
            self.skew.sample(process, note.at, state);
        }
        self.snapshot = Some(Snapshot::new(note, read));
    }

    fn observe_network(&mut self, event: &Event, fact: &NetworkFact, state: Shared<'_>) {
        match fact {
            NetworkFact::MessageSent { message, .. } => {
                if matches!(event.process, ProcessId::Client(_)) {
                    self.requests.send(event, message.api);
                    self.admin.observe_request(event, message.api, state);
                }
            }
            NetworkFact::MessageDelivered { sent, .. } => self.requests.deliver(*sent, event.step),
            _ => {}
        }
    }
}

fn is_clock_change(fact: &Fact) -> bool {
    matches!(fact, Fact::World(WorldFact::ClockSet { .. } | WorldFact::ClockJumped { .. }))
}

impl Check for FinalRead {
    const INFO: CheckText = CheckText {
        sentence: "The records, offsets and topics at the end of a run match the results that \
                   clients received.",
        needs: "results compared with the final read",
        unexercised: "no final read confirmed the results that clients received",
        advisory: false,
    };

    #[inline(always)]
    fn observes_before(fact: &Fact) -> bool {
        is_clock_change(fact)
    }

    fn before(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        self.skew.sample(ctx.event.process, ctx.event.at, shared);
    }

    #[inline(always)]
    fn observes(fact: &Fact) -> bool {
        match fact {
            Fact::Network(NetworkFact::MessageSent { message, .. }) => {
                requests::is_followed(message.api)
            }
            Fact::Network(NetworkFact::MessageDelivered { from: ProcessId::Client(_), .. })
            | Fact::Client(_)
            | Fact::Fault(_)
            | Fact::World(_) => true,
            _ => false,
        }
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        let event = ctx.event;
        match &event.fact {
            Fact::Network(fact) => self.observe_network(event, fact, shared),
            Fact::Client(fact) => {
                self.commits.observe(event, fact, shared);
                self.admin.observe_client(event, fact, shared);
            }
            Fact::Fault(fact) => self.admin.observe_fault(event, fact, shared),
            Fact::World(fact) if fact.is_end_of_process() => {
                self.commits.end_process(event);
                self.admin.end_process(event.process, shared);
            }
            fact if is_clock_change(fact) => self.skew.sample(event.process, event.at, shared),
            _ => {}
        }
    }

    fn finish(self, end: &RunEnd<'_>) -> Finding {
        let mut finding = Finding::default();
        let Some(snapshot) = &self.snapshot else { return finding };
        let state = end.state;
        let mut found = Discrepancies::default();
        let records = RecordComparison::new(&self, snapshot, state, &mut found);
        commits::compare(&self, snapshot, &records, state, &mut found);
        shares::compare(snapshot, &self.admin, state, &mut found);
        self.admin.compare_topics(snapshot, state, &mut found);

        finding.count_cases(found.cases);
        let mut reports = Reports::new(end);
        for mut discrepancy in found.list {
            discrepancy.detection.step.get_or_insert(snapshot.step);
            let Some(report) = reports.find(&discrepancy, end) else {
                finding.report_at_end(end, discrepancy.detection);
                continue;
            };
            finding.remark.get_or_insert_with(|| format!("{} reports a difference", report.check));
            if discrepancy::is_failure(report) {
                finding.cases = 0;
            }
        }
        if found.undecided > 0 {
            finding.cases = 0;
            finding.remark =
                Some(format!("{} could not be read", counted(found.undecided, "result")));
        }
        finding
    }
}
