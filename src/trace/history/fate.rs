//! Gives every sent record exactly one fate.

use std::fmt::{self, Display, Formatter};

use super::consumption::Subscription;
use super::{
    ClientSend, Consumption, GRACE_PERIOD, History, TrackedSend, TransactionResult,
    TransactionStatus,
};
use tribunal_model::event::Acks;
use tribunal_model::event::canonical::record_fields;
use tribunal_model::ids::{Offset, ProcessId};
use tribunal_model::sorted::{SortedMap, SortedSet};
use tribunal_model::time::Instant;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RemovalCause {
    Retention,
    Compaction,
    /// An admin client deleted the record or its topic.
    Deletion,
}

/// Whether an acknowledged record is still in its log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Presence {
    Readable,
    Removed(RemovalCause),
    Missing,
    /// The final read did not reach the record's offset.
    Unreadable,
    Aborted,
    /// The record's transaction is not known to have ended.
    Uncommitted,
}

macro_rules! record_account {
    (
        fates { $($(#[$fate_doc:meta])* $fate_variant:ident $fate:ident $fate_label:literal,)* }
        others { $($(#[$other_doc:meta])* $other_variant:ident $other:ident $other_label:literal,)* }
    ) => {
        /// What has become of a sent record. [`RecordAccount`] describes each fate.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Fate {
            $($fate_variant,)*
            $($other_variant,)*
        }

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
            #[doc(hidden)]
            pub fn add(&mut self, fate: Fate) {
                self.acknowledged += u64::from(matches!(fate, $(Fate::$fate_variant)|*));
                match fate {
                    $(Fate::$fate_variant => self.$fate += 1,)*
                    $(Fate::$other_variant => self.$other += 1,)*
                }
            }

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
        Processed processed "processed",
        /// The records that were received only by consumers that do not report their processing.
        Read read "read",
        /// The records in partitions that no consumer reads.
        Stored stored "stored",
        /// The readable records that a consumer has yet to receive or to process.
        Unprocessed unprocessed "unprocessed",
        /// The records that a consumer has moved past without processing them.
        Skipped skipped "skipped",
        Aborted aborted "aborted",
        /// The records whose transactions are not known to have ended.
        Uncommitted uncommitted "uncommitted",
        /// The unprocessed records that retention has deleted.
        Expired expired "expired",
        /// The unprocessed records that compaction has removed.
        Compacted compacted "compacted",
        /// The unprocessed records that an admin client has deleted.
        Deleted deleted "deleted",
        /// The unprocessed records that the final read could not reach.
        Unreadable unreadable "unreadable",
        /// The records that are missing, even if a consumer had processed them.
        Lost lost "lost",
    }
    others {
        /// The records that were sent with `acks=0` and stored.
        Unconfirmed unconfirmed "stored with acks=0",
        /// The records that were sent with `acks=0` and are missing.
        Dropped dropped "missing with acks=0",
        /// The sends that failed without writing their records.
        Failed failed "failed",
        /// The sends that ended without showing whether their records were written.
        Unknown unknown "in doubt",
        /// The sends that have not ended.
        Pending pending "pending",
    }
}

fn write_counts(f: &mut Formatter<'_>, mut separator: &str, counts: &[(u64, &str)]) -> fmt::Result {
    for (count, label) in counts.iter().filter(|(count, _)| *count > 0) {
        write!(f, "{separator} {count} {label}")?;
        separator = ",";
    }
    Ok(())
}

impl Fate {
    fn of_acknowledged(presence: Presence, consumption: Option<Consumption>) -> Self {
        match (presence, consumption) {
            (Presence::Missing, _) => Self::Lost,
            (Presence::Aborted, _) => Self::Aborted,
            (Presence::Uncommitted, _) => Self::Uncommitted,
            (_, Some(Consumption::Processed)) => Self::Processed,
            (_, Some(Consumption::Read)) => Self::Read,
            (Presence::Removed(RemovalCause::Retention), _) => Self::Expired,
            (Presence::Removed(RemovalCause::Compaction), _) => Self::Compacted,
            (Presence::Removed(RemovalCause::Deletion), _) => Self::Deleted,
            (_, Some(Consumption::Skipped)) => Self::Skipped,
            (Presence::Unreadable, _) => Self::Unreadable,
            (Presence::Readable, Some(Consumption::Unprocessed)) => Self::Unprocessed,
            (Presence::Readable, None) => Self::Stored,
        }
    }
}

impl History {
    /// Calls `report` with the producer and the fate of each sent record, apart from the probes.
    ///
    /// `verify` can correct the presence that the brokers have reported. A record with `acks=0` that
    /// was sent shortly before `now` may still be in flight.
    pub fn fates(
        &self,
        now: Instant,
        verify: &dyn Fn(&TrackedSend, Presence) -> Presence,
        report: &mut dyn FnMut(ProcessId, Fate),
    ) {
        // The event of a refusal has no key, so a later one could belong to a probe.
        let is_scripted = |step| self.setting.script_end.is_none_or(|end| step < end);
        for failure in &self.sends.results.failures {
            if failure.partition.is_none() && is_scripted(failure.step) {
                report(failure.producer, Fate::Failed);
            }
        }
        let mut lost = SortedSet::new();
        let mut dropped = SortedMap::<_, u32>::new();
        for (partition, record) in self.logs.lost() {
            if record.ack.acks == Acks::None {
                *dropped.entry((partition, record.ack.digest)).or_default() += 1;
            } else {
                lost.insert(record.ack.time.step);
            }
        }
        let mut subscriptions = SortedMap::new();
        let mut external = SortedSet::new();
        for send in self.sends.iter().filter(|send| !send.is_probe()) {
            let TrackedSend { partition, digest, producer, .. } = *send.call;
            let Some(offset) = send.call.offset else {
                let copies = dropped.get_mut(&(partition, digest)).filter(|copies| **copies > 0);
                let is_lost = copies.map(|copies| *copies -= 1).is_some();
                report(producer, self.unacknowledged_fate(send.call, is_lost, now));
                continue;
            };
            // Each attempt of a real client is a send, and a retry can get the same offset.
            let is_simulated = self.setting.plan.simulated.contains(&producer);
            if !is_simulated && !external.insert((partition, offset, digest)) {
                continue;
            }
            let presence = match lost.contains(&send.ended()) {
                true => Presence::Missing,
                false => verify(send.call, self.presence(send, offset)),
            };
            let readers: &Vec<_> = subscriptions.entry(partition).or_insert_with(|| {
                let started = self.reads.all.iter().filter(|reader| reader.started() <= now);
                started.filter_map(|reader| Subscription::new(reader, partition, self)).collect()
            });
            let fetched = self.reads.fetched.get(&partition).map(|fetched| {
                if fetched.contains(offset) { Consumption::Read } else { Consumption::Unprocessed }
            });
            let consumption = readers.iter().map(|reader| reader.consumption(offset, digest));
            report(producer, Fate::of_acknowledged(presence, consumption.chain(fetched).max()));
        }
    }

    fn unacknowledged_fate(&self, send: &TrackedSend, is_lost: bool, now: Instant) -> Fate {
        match send.ended {
            None => Fate::Pending,
            Some(_) if send.is_rejected => Fate::Failed,
            Some(_) if !send.is_acknowledged => Fate::Unknown,
            Some(_) if is_lost || self.is_never_stored(send, now) => Fate::Dropped,
            Some(_) => Fate::Unconfirmed,
        }
    }

    /// Returns whether a send with `acks=0` has had time to reach the log of an existing topic, but
    /// has not.
    #[must_use]
    pub fn is_never_stored(&self, send: &TrackedSend, now: Instant) -> bool {
        let deleted = self.logs.committed(send.partition).deleted;
        send.acks == Acks::None
            && send.ended.is_some_and(|ended| deleted.is_none_or(|step| ended.step < step))
            && now.since(send.sent.at) >= GRACE_PERIOD
            && !self.sends.is_written(send)
    }

    /// Returns the presence of a record that is not lost, according to the brokers' events.
    fn presence(&self, send: ClientSend<'_>, offset: Offset) -> Presence {
        let log = self.logs.committed(send.call.partition);
        let transaction = send.transaction.filter(|transaction| transaction.has_known_sends);
        let result = transaction.map(|transaction| transaction.result);
        match (result, log.transactions.status(offset)) {
            (Some(TransactionResult::Aborted), _) | (_, Some(TransactionStatus::Aborted)) => {
                Presence::Aborted
            }
            _ if log.deleted.is_some() => Presence::Removed(RemovalCause::Deletion),
            (_, Some(TransactionStatus::Open)) if result != Some(TransactionResult::Committed) => {
                Presence::Uncommitted
            }
            _ if log.cleaned.contains(offset) => Presence::Removed(RemovalCause::Compaction),
            _ if offset < log.start => Presence::Removed(RemovalCause::Retention),
            _ => Presence::Readable,
        }
    }
}
