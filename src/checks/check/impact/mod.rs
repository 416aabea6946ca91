//! What a run did to each of its clients.
//!
//! The checks decide whether Kafka kept its guarantees. An [`Impact`] counts the harm whether or not
//! a guarantee covers it. Every command and view takes its counts from here, and a remedy is
//! evaluated by comparing the impacts of two runs.
//!
//! Invariant: the counts cover the run and its recovery phase, up to the time at which the
//! outstanding work was done or stuck. A record that is still in flight at the end of the run is
//! therefore no harm, and the probes of the phase are never counted.
//!
//! Tests: `tests/runs/reports/impact.rs`.

mod collect;
mod text;

use std::cmp::Reverse;

use crate::check::Harm;
use tribunal_model::error::StorageError;
use tribunal_model::event::canonical::{Field, record_fields, tagged_enum};
use tribunal_model::sorted::StableSort;
use tribunal_trace::history::MIN_WAIT;

pub use text::seconds;

/// The harms that a client's line counts. A saved trace stores the position in this list.
const STORED_HARMS: [Harm; 12] = [
    Harm::Lost,
    Harm::Dropped,
    Harm::Skipped,
    Harm::Duplicated,
    Harm::Reordered,
    Harm::FailedSends,
    Harm::FailedCalls,
    Harm::Reprocessed,
    Harm::Wait,
    Harm::Lag,
    Harm::Unread,
    Harm::BeforeStart,
];

/// A count or a time of one harm.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Amount {
    harm: Harm,
    value: u64,
}

impl Field for Amount {
    fn put(&self, out: &mut Vec<u8>) {
        let position = (0_u8..).zip(STORED_HARMS).find(|(_, harm)| *harm == self.harm);
        position.expect("a client's line counts only these harms").0.put(out);
        self.value.put(out);
    }

    fn take(input: &mut &[u8]) -> Result<Self, StorageError> {
        let harm = STORED_HARMS.get(usize::from(u8::take(input)?)).copied();
        Ok(Self { harm: harm.unwrap_or(Harm::Unread), value: u64::take(input)? })
    }
}

/// The position of a harm in the order of [`Impact::entries`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ImpactRank(Harm, Reverse<u64>);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum ClientRole {
    Producer,
    /// A consumer group.
    Group,
    /// A consumer that belongs to no group.
    Consumer,
    ShareGroup,
}

tagged_enum!(ClientRole { 0 Producer, 1 Group, 2 Consumer, 3 ShareGroup });

impl ClientRole {
    #[must_use]
    pub fn text(self) -> &'static str {
        match self {
            Self::Producer => "producer",
            Self::Group => "group",
            Self::Consumer => "consumer",
            Self::ShareGroup => "share group",
        }
    }
}

/// The work and the harm of one producer, group or standalone consumer.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ClientImpact {
    pub role: ClientRole,
    pub name: String,
    /// The number of records that a producer has sent.
    pub sent: u64,
    /// The number of a producer's acknowledged records, or the number of acknowledged records that
    /// a consumer has processed. Lost and aborted records do not count for a consumer.
    pub completed: u64,
    /// The part of a simulated producer's sends that used `acks=0`. Such a send counts as completed
    /// without a response.
    pub unconfirmed: u64,
    /// Whether events show what a consumer processes. Otherwise, a received record counts as
    /// processed.
    pub reports_processing: bool,
    /// The part of the records that were never processed which compaction has removed.
    pub compacted: u64,
    /// The amounts above 0, ordered by kind.
    amounts: Vec<Amount>,
}

record_fields!(ClientImpact {
    role,
    name,
    sent,
    completed,
    unconfirmed,
    reports_processing,
    compacted,
    amounts
});

impl ClientImpact {
    pub(in crate::check) fn new(role: ClientRole, name: &str) -> Self {
        Self {
            role,
            name: name.to_owned(),
            sent: 0,
            completed: 0,
            unconfirmed: 0,
            reports_processing: false,
            compacted: 0,
            amounts: Vec::new(),
        }
    }

    #[must_use]
    pub fn amount(&self, kind: Harm) -> u64 {
        self.amounts.iter().find(|amount| amount.harm == kind).map_or(0, |amount| amount.value)
    }

    pub(in crate::check) fn set(&mut self, kind: Harm, amount: u64) {
        self.amounts.retain(|own| own.harm != kind);
        let least = if kind.is_time() { MIN_WAIT.0 } else { 1 };
        if amount >= least {
            let index = self.amounts.partition_point(|own| own.harm < kind);
            self.amounts.insert(index, Amount { harm: kind, value: amount });
        }
    }

    pub(in crate::check) fn add(&mut self, kind: Harm, count: u64) {
        self.set(kind, self.amount(kind) + count);
    }

    /// Returns the client's harms, ordered by kind.
    pub fn entries(&self) -> impl Iterator<Item = ImpactEntry<'_>> {
        self.amounts.iter().map(|own| ImpactEntry {
            client: self,
            kind: own.harm,
            amount: own.value,
        })
    }
}

/// One kind of harm to one client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ImpactEntry<'a> {
    pub client: &'a ClientImpact,
    pub kind: Harm,
    /// A count or, if [`Harm::is_time`], a time in microseconds.
    pub amount: u64,
}

impl ImpactEntry<'_> {
    /// Returns a key that is lowest for the largest harm. Damaged data precedes everything else,
    /// and the other kinds are compared as delays.
    #[must_use]
    pub fn rank(&self) -> ImpactRank {
        let Self { client, kind, amount } = *self;
        let delay = match kind {
            // The next commit replaces one that has failed.
            Harm::FailedCalls if client.role != ClientRole::Producer => {
                amount.saturating_mul(MIN_WAIT.0 / 10)
            }
            Harm::Reordered | Harm::FailedSends | Harm::FailedCalls => {
                amount.saturating_mul(10 * MIN_WAIT.0)
            }
            Harm::Reprocessed => amount.saturating_mul(MIN_WAIT.0),
            Harm::Wait => amount,
            // A consumer that lags still makes progress.
            Harm::Lag => amount / 4,
            _ => return ImpactRank(kind, Reverse(amount)),
        };
        ImpactRank(Harm::Wait, Reverse(delay))
    }

    /// Returns the name with which a user selects the entry, such as `workers:wait`.
    #[must_use]
    pub fn name(&self) -> String {
        format!("{}:{}", self.client.name, self.kind.client_name().unwrap_or_default())
    }
}

/// The harm that a run did to each client.
///
/// ```
/// use tribunal::check::Harm;
///
/// let scenario = tribunal::Scenario::embedded("06-lost-ack").expect("the lesson exists")?;
/// let verdict = tribunal::run(&scenario, scenario.seed).verdict;
/// assert_eq!(verdict.impact().total(Harm::Lost), 1);
/// assert_eq!(verdict.impact().entries()[0].name(), "shop:lost");
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Impact {
    /// The producers, followed by the consumers.
    pub clients: Vec<ClientImpact>,
}

record_fields!(Impact { clients });

impl Impact {
    /// Returns the harms of all clients, starting with the largest.
    #[must_use]
    pub fn entries(&self) -> Vec<ImpactEntry<'_>> {
        let mut entries = Vec::from_iter(self.clients.iter().flat_map(ClientImpact::entries));
        entries.stable_sort_by_key(ImpactEntry::rank);
        entries
    }

    /// Returns the largest entry that matches `CLIENT:KIND`, `CLIENT` or `KIND`.
    #[must_use]
    pub fn find(&self, name: &str) -> Option<ImpactEntry<'_>> {
        self.entries().into_iter().find(|entry| {
            entry.name() == name
                || entry.client.name == name
                || entry.kind.client_name() == Some(name)
        })
    }

    /// Returns the sum of a count over all clients, or the longest of a time.
    #[must_use]
    pub fn total(&self, kind: Harm) -> u64 {
        let amounts = self.clients.iter().map(|client| client.amount(kind));
        if kind.is_time() { amounts.max().unwrap_or(0) } else { amounts.sum() }
    }

    /// Returns a producer or, unless `is_producer` is set, a consumer or a group. A producer can
    /// have the name of a group.
    #[must_use]
    pub fn client(&self, name: &str, is_producer: bool) -> Option<&ClientImpact> {
        self.clients.iter().find(|client| {
            client.name == name && (client.role == ClientRole::Producer) == is_producer
        })
    }

    pub(in crate::check) fn client_mut(
        &mut self,
        role: ClientRole,
        name: &str,
    ) -> &mut ClientImpact {
        let known =
            self.clients.iter().position(|client| client.role == role && client.name == name);
        let index = known.unwrap_or_else(|| {
            let index = self.clients.partition_point(|client| client.role == ClientRole::Producer);
            let index = if role == ClientRole::Producer { index } else { self.clients.len() };
            self.clients.insert(index, ClientImpact::new(role, name));
            index
        });
        self.clients.get_mut(index).expect("the client was found or inserted")
    }
}
