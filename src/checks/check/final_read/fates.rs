//! Completes the [`Impact`] with the final read, and regroups it by record instead of by client.
//!
//! The impact decides which records are lost or missing, and `consumption` decides how far each
//! consumer got with a record. This module adds only what has become of the other records.

use std::fmt::{self, Display, Formatter};

use super::FinalRead;
use super::cleanup::RemovalCause;
use super::consumption::{Consumption, subscriptions};
use super::discrepancy::Discrepancies;
use super::records::{Presence, RecordComparison};
use super::sends::{ClientSend, TransactionResult};
use crate::check::list::Shared;
use crate::check::transactions::log::TransactionStatus;
use crate::check::{Checks, ClientRole, Harm, Impact};
use tribunal_model::event::ApiKey;
use tribunal_model::event::canonical::record_fields;
use tribunal_model::ids::Offset;
use tribunal_model::sorted::{SortedMap, SortedSet};

macro_rules! record_account {
    (
        fates { $($(#[$fate_doc:meta])* $fate:ident $fate_label:literal,)* }
        others { $($(#[$other_doc:meta])* $other:ident $other_label:literal,)* }
    ) => {
        /// The outcome of the records of a run. Each acknowledged record has exactly one fate, so
        /// the fields from `processed` to `lost` add up to `acknowledged`.
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
        #[non_exhaustive]
        pub struct RecordAccount {
            /// The records that a broker acknowledged.
            pub acknowledged: u64,
            $($(#[$fate_doc])* pub $fate: u64,)*
            $($(#[$other_doc])* pub $other: u64,)*
        }

        record_fields!(RecordAccount { acknowledged, $($fate,)* $($other,)* });

        impl RecordAccount {
            /// Creates an account from the count for each key of [`RecordAccount::counts`].
            #[must_use]
            pub fn from_counts(count: &dyn Fn(&str) -> u64) -> Self {
                Self {
                    acknowledged: count("acknowledged"),
                    $($fate: count(stringify!($fate)),)*
                    $($other: count(stringify!($other)),)*
                }
            }

            /// Returns the account of two runs together.
            #[must_use]
            pub fn plus(self, other: Self) -> Self {
                Self {
                    acknowledged: self.acknowledged.saturating_add(other.acknowledged),
                    $($fate: self.$fate.saturating_add(other.$fate),)*
                    $($other: self.$other.saturating_add(other.$other),)*
                }
            }

            /// Returns every count with its JSON key.
            #[must_use]
            pub fn counts(&self) -> Vec<(&'static str, u64)> {
                vec![
                    ("acknowledged", self.acknowledged),
                    $((stringify!($fate), self.$fate),)*
                    $((stringify!($other), self.$other),)*
                ]
            }
        }

        impl Display for RecordAccount {
            fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
                if *self == Self::default() {
                    return f.write_str("none sent");
                }
                write!(f, "{} acknowledged", self.acknowledged)?;
                write_counts(f, ":", &[$((self.$fate, $fate_label)),*])?;
                write_counts(f, ";", &[$((self.$other, $other_label)),*])
            }
        }
    };
}

record_account! {
    fates {
        /// The records that every application that reads their partition has processed.
        processed "processed",
        /// The records that were received only by consumers that do not report their processing.
        read "read",
        /// The records in partitions that no consumer reads.
        stored "stored",
        /// The readable records that a consumer has yet to receive or to process.
        unprocessed "unprocessed",
        /// The records that a consumer has moved past without processing them.
        skipped "skipped",
        aborted "aborted",
        /// The records whose transactions are not known to have ended.
        uncommitted "uncommitted",
        /// The unprocessed records that retention has deleted.
        expired "expired",
        /// The unprocessed records that compaction has removed.
        compacted "compacted",
        /// The unprocessed records that an admin client has deleted.
        deleted "deleted",
        /// The unprocessed records that the final read could not reach.
        unreadable "unreadable",
        /// The records that are missing, even if a consumer had processed them.
        lost "lost",
    }
    others {
        /// The records that were sent with `acks=0` and stored.
        unconfirmed "stored with acks=0",
        /// The records that were sent with `acks=0` and are missing.
        dropped "missing with acks=0",
        /// The sends that failed without writing their records.
        failed "failed",
        /// The sends that ended without showing whether their records were written.
        unknown "in doubt",
        /// The sends that have not ended.
        pending "pending",
    }
}

fn write_counts(f: &mut Formatter<'_>, mut separator: &str, counts: &[(u64, &str)]) -> fmt::Result {
    for (count, label) in counts.iter().filter(|(count, _)| *count > 0) {
        write!(f, "{separator} {count} {label}")?;
        separator = ",";
    }
    Ok(())
}

/// Returns the presence of a record according to the brokers' events.
fn reported_presence(send: ClientSend<'_>, offset: Offset, state: Shared<'_>) -> Presence {
    let Some(log) = state.ledger.partition(send.call.partition) else { return Presence::Readable };
    let result = send.transaction.filter(|it| it.has_known_sends).map(|it| it.result);
    match (result, log.transactions.status(offset)) {
        (Some(TransactionResult::Aborted), _) | (_, Some(TransactionStatus::Aborted)) => {
            Presence::Aborted
        }
        _ if log.is_deleted => Presence::Removed(RemovalCause::Deletion),
        (_, Some(TransactionStatus::Open)) if result != Some(TransactionResult::Committed) => {
            Presence::Uncommitted
        }
        _ if log.cleaned.contains(offset) => Presence::Removed(RemovalCause::Compaction),
        _ if offset < log.highest_start => Presence::Removed(RemovalCause::Retention),
        _ => Presence::Readable,
    }
}

/// Returns whether a DeleteRecords call may have removed a record.
fn is_deleted(
    account: &FinalRead,
    send: ClientSend<'_>,
    offset: Offset,
    state: Shared<'_>,
) -> bool {
    let deletions = account.admin.record_deletions(send.call.partition, state);
    account.admin.is_unknown(ApiKey::DeleteRecords)
        || deletions.iter().any(|(admin, end)| {
            end.is_none_or(|end| offset < end) && send.call.sent.step < admin.call.steps.end
        })
}

impl RecordAccount {
    fn count_acknowledged(&mut self, presence: Presence, consumption: Option<Consumption>) {
        self.acknowledged += 1;
        *match (presence, consumption) {
            (Presence::Missing, _) => &mut self.lost,
            (Presence::Aborted, _) => &mut self.aborted,
            (Presence::Uncommitted, _) => &mut self.uncommitted,
            (_, Some(Consumption::Processed)) => &mut self.processed,
            (_, Some(Consumption::Read)) => &mut self.read,
            (Presence::Removed(RemovalCause::Retention), _) => &mut self.expired,
            (Presence::Removed(RemovalCause::Compaction), _) => &mut self.compacted,
            (Presence::Removed(RemovalCause::Deletion), _) => &mut self.deleted,
            (_, Some(Consumption::Skipped)) => &mut self.skipped,
            (Presence::Unreadable, _) => &mut self.unreadable,
            (Presence::Readable, Some(Consumption::Unprocessed)) => &mut self.unprocessed,
            (Presence::Readable, None) => &mut self.stored,
        } += 1;
    }

    fn count_unacknowledged(&mut self, send: ClientSend<'_>) {
        *match send.call.ended {
            None => &mut self.pending,
            Some(_) if send.call.is_acknowledged => &mut self.unconfirmed,
            Some(_) if send.result.is_rejected => &mut self.failed,
            Some(_) => &mut self.unknown,
        } += 1;
    }
}

/// The harm at the end of a run, by client and by record.
#[derive(Clone, Debug)]
pub struct FinalImpact {
    pub impact: Impact,
    pub records: RecordAccount,
}

/// Returns what has become of the records that the checks have seen so far, except for probes.
#[must_use]
pub fn final_impact(checks: &Checks) -> FinalImpact {
    let mut impact = checks.impact();
    let account = checks.final_read();
    let state = &checks.state;
    let comparison = account.snapshot.as_ref().map(|snapshot| {
        RecordComparison::new(account, snapshot, state, &mut Discrepancies::default())
    });
    let lost = SortedSet::from_iter(state.index.lost().map(|(_, record)| record.ack.time.step));
    let mut counts = RecordAccount { failed: account.sends.refused, ..RecordAccount::default() };
    let mut readers = SortedMap::new();
    let mut external = SortedSet::new();
    for send in account.sends.iter(state).filter(|send| !send.result.is_probe()) {
        let call = send.call;
        let partition = call.partition;
        let Some(offset) = send.result.offset else {
            counts.count_unacknowledged(send);
            continue;
        };
        // Each attempt of an external producer is a send, and a retry can get the same offset.
        if !state.tolerances.clients.simulated.contains(&call.producer)
            && !external.insert((partition, offset, call.digest))
        {
            continue;
        }
        let read = comparison.as_ref().and_then(|it| *it.presence.get(call.number)?);
        let mut presence = read.unwrap_or_else(|| reported_presence(send, offset, state));
        if read.is_none()
            && presence == Presence::Removed(RemovalCause::Retention)
            && is_deleted(account, send, offset, state)
        {
            presence = Presence::Removed(RemovalCause::Deletion);
        }
        if lost.contains(&send.ended()) {
            presence = Presence::Missing;
        } else if presence == Presence::Missing {
            // No event of a broker has revealed this loss.
            let producer = state.names.process(call.producer);
            impact.client_mut(ClientRole::Producer, &producer).add(Harm::Lost, 1);
        }
        let readers =
            readers.entry(partition).or_insert_with(|| subscriptions(account, partition, state));
        let fetched = state.readers.fetched.get(&partition).map(|fetched| {
            if fetched.contains(offset) { Consumption::Read } else { Consumption::Unprocessed }
        });
        let consumption = readers.iter().map(|reader| reader.consumption(offset, call.digest));
        counts.count_acknowledged(presence, consumption.chain(fetched).max());
    }
    counts.dropped = impact.total(Harm::Dropped);
    counts.unconfirmed = counts.unconfirmed.saturating_sub(counts.dropped);
    FinalImpact { impact, records: counts }
}
