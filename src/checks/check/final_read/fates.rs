//! Completes the fates of the records, and with them the [`Impact`], with the final read.

use super::FinalRead;
use super::discrepancy::Discrepancies;
use super::records::RecordComparison;
use crate::check::list::Shared;
use crate::check::{Checks, ClientRole, Harm, Impact};
use tribunal_model::event::ApiKey;
use tribunal_model::sorted::SortedMap;
use tribunal_trace::history::{
    Fate, GRACE_PERIOD, Presence, RecordAccount, RemovalCause, TrackedSend,
};

/// The harm at the end of a run, by client and by record.
#[derive(Clone, Debug)]
pub struct FinalImpact {
    pub impact: Impact,
    pub records: RecordAccount,
}

/// Returns what has become of the records that the checks have seen so far, except for probes.
#[must_use]
pub fn final_impact(checks: &Checks) -> FinalImpact {
    let account = checks.final_read();
    let state = &checks.state;
    let comparison = account.snapshot.as_ref().map(|snapshot| {
        RecordComparison::new(account, snapshot, state, &mut Discrepancies::default())
    });
    let verify = |send: &TrackedSend, reported| {
        let read = comparison.as_ref().and_then(|found| *found.presence.get(send.number)?);
        read.unwrap_or_else(|| match reported {
            Presence::Removed(RemovalCause::Retention) if is_deleted(account, send, state) => {
                Presence::Removed(RemovalCause::Deletion)
            }
            _ => reported,
        })
    };

    // After the final read, no record is still in flight.
    let now = if comparison.is_some() { state.now.plus(GRACE_PERIOD) } else { state.now };
    let mut records = RecordAccount::default();
    let mut missing = SortedMap::<_, u64>::new();
    state.history.fates(now, &verify, &mut |producer, fate| {
        records.add(fate);
        match fate {
            Fate::Lost => *missing.entry((producer, Harm::Lost)).or_default() += 1,
            Fate::Dropped => *missing.entry((producer, Harm::Dropped)).or_default() += 1,
            _ => {}
        }
    });

    // The final read can reveal losses that no event of a broker has shown.
    let mut impact = checks.impact();
    for ((producer, harm), count) in missing {
        let client = impact.client_mut(ClientRole::Producer, &state.names.process(producer));
        client.set(harm, count.max(client.amount(harm)));
    }
    FinalImpact { impact, records }
}

/// Returns whether a DeleteRecords call may have removed a record.
fn is_deleted(account: &FinalRead, send: &TrackedSend, state: Shared<'_>) -> bool {
    let deletions = account.admin.record_deletions(send.partition, state);
    account.admin.is_unknown(ApiKey::DeleteRecords)
        || deletions.iter().any(|(admin, end)| {
            end.is_none_or(|end| send.offset < Some(end)) && send.sent.step < admin.call.steps.end
        })
}
