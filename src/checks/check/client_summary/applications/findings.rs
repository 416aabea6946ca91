//! Reports what happened to the records of external applications by the end of a test.

use std::collections::{BTreeMap, BTreeSet};

use super::Applications;
use crate::check::LogPosition;
use crate::check::client_summary::MissingRecords;
use crate::check::client_summary::losses;
use tribunal_model::event::{Acks, FaultIndex, TransactionState, is_internal, keys};
use tribunal_model::ids::{Digest, Offset, PartitionIndex, Step, TopicId, TopicPartition};
use tribunal_model::time::Duration;
use tribunal_trace::Names;
use tribunal_trace::history::SentContent;

/// The maximum number of records that are named for each kind of problem.
const EXAMPLES_MAX: usize = 3;
/// The maximum number of characters that are shown of a record's key or value.
const NAME_MAX: usize = 40;

/// A record that is involved in a problem.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct NamedRecord {
    /// A phrase such as ``key `k838` at offset 18 of orders-0``.
    pub description: String,
    /// The step at which the record was last sent.
    pub step: Option<Step>,
}

/// The results of a test of external applications.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Findings {
    /// The number of distinct `client.id` values that connected.
    pub clients: usize,
    /// The number of sent records that are stored.
    pub stored: u64,
    /// The number of distinct records that were sent to an existing topic but are not stored, apart
    /// from the lost records.
    pub never_stored: u64,
    /// The number of acknowledged records. Records sent with `acks=0` are never acknowledged.
    pub written: u64,
    /// The number of consumer groups that received an assignment.
    pub groups: usize,
    /// The acknowledged records that are no longer on any broker, grouped by partition, and the
    /// causes of their loss.
    pub lost: BTreeMap<String, MissingRecords>,
    /// The number of records that are stored more often than they were sent, by partition. A
    /// producer's retry does not count as another send.
    pub doubled: BTreeMap<String, u64>,
    /// The number of reordered records in each partition. A reordered record is stored after a
    /// later send from the same producer.
    pub disorder: BTreeMap<String, u64>,
    /// The number of keys that have records in several partitions, by topic. Kafka does not
    /// preserve the order of such a key's records.
    pub scattered: BTreeMap<String, u64>,
    /// The number of unread records, by consumer group and partition.
    pub unread: BTreeMap<(String, String), u64>,
    /// The consumer groups that could be only partially checked, and the reason for each.
    pub unjudged: BTreeMap<String, &'static str>,
    /// The longest time that a record waited for each consumer group. See
    /// [`TopicLag`](crate::check::client_summary::TopicLag).
    pub slowest: BTreeMap<String, Duration>,
    /// The IDs of the transactions that are still open.
    pub open: Vec<String>,
    /// The number of error responses from brokers, by API and error.
    pub errors: BTreeMap<(&'static str, &'static str), u64>,
    /// The longest time from the first attempt to write a record to the final response. The time
    /// includes any known wait in the producer's queue before the first attempt.
    pub longest_wait: Duration,
    /// The faults that fired.
    pub struck: BTreeSet<FaultIndex>,
    /// The faults that ended before any client connected.
    pub too_early: BTreeSet<FaultIndex>,
    /// The first few records that each problem involves, by the keyword of its [`Problem`].
    pub examples: BTreeMap<&'static str, Vec<NamedRecord>>,
}

/// A problem that makes an application test fail unless the user explicitly allows it. The tuple
/// holds a keyword that identifies the problem, and a description.
pub type Problem = (&'static str, &'static str);

impl Findings {
    /// Returns all problems that were found, starting with the most serious.
    #[must_use]
    pub fn problems(&self) -> Vec<Problem> {
        let Self { lost, doubled, disorder, scattered: counts, unread, open, .. } = self;
        let kinds = [
            (!lost.is_empty(), ("lost", "acknowledged records were lost")),
            (!doubled.is_empty(), ("doubled", "records were stored more than once")),
            (!disorder.is_empty(), ("disorder", "records were stored out of order")),
            (
                !counts.is_empty(),
                ("scattered", "records with the same key were written to several partitions"),
            ),
            (!unread.is_empty(), ("unread", "records were left unread or uncommitted")),
            (!open.is_empty(), ("open", "a transaction was left open")),
        ];
        kinds.into_iter().filter(|(is_found, _)| *is_found).map(|(_, problem)| problem).collect()
    }

    /// Returns where a problem occurred and how often, such as `orders-0: 3`.
    #[must_use]
    pub fn details(&self, problem: &str) -> Vec<String> {
        let format_counts = |counts: &BTreeMap<String, u64>| {
            counts.iter().map(|(location, count)| format!("{location}: {count}")).collect()
        };
        match problem {
            "lost" => self
                .lost
                .iter()
                .map(|(partition, lost)| {
                    format!("{partition}: {}, because {}", lost.records, lost.why)
                })
                .collect(),
            "doubled" => format_counts(&self.doubled),
            "disorder" => format_counts(&self.disorder),
            "scattered" => format_counts(&self.scattered),
            "unread" => {
                let unread = self.unread.iter();
                unread
                    .map(|((group, partition), count)| {
                        format!("{partition}: {count} unread by group {group}")
                    })
                    .collect()
            }
            "open" => self.open.clone(),
            _ => Vec::new(),
        }
    }
}

impl Applications {
    /// Returns the results so far. `names` must include the names from the whole session, including
    /// the time before any client connected.
    #[must_use]
    pub fn findings(&self, names: &Names) -> Findings {
        let history = self.history();
        let summary = self.checks.client_summary().unwrap_or_default();
        let longest_sends = summary.producers.iter().map(|producer| producer.longest_send.length);
        let acknowledged = self.partitions().flat_map(|id| history.logs.acknowledged(id));
        let mut findings = Findings {
            clients: self.clients.len(),
            groups: history.groups.all.values().filter(|group| group.has_assignment).count(),
            errors: self.errors.clone(),
            longest_wait: longest_sends.max().unwrap_or_default(),
            struck: self.fired_faults.clone(),
            too_early: self.early_faults.clone(),
            written: acknowledged.filter(|record| record.ack.acks != Acks::None).count() as u64,
            lost: losses::by_partition(history, names),
            unjudged: self.partially_checked_groups(),
            ..Findings::default()
        };
        let (stored, duplicates) = self.duplicates();
        findings.stored = stored;
        let total_lost = findings.lost.values().map(|lost| lost.records).sum();
        findings.never_stored =
            self.missing_from_logs().values().sum::<u64>().saturating_sub(total_lost);
        for (partition, record) in history.logs.lost_after_response().take(EXAMPLES_MAX) {
            let location = LogPosition::new(partition, record.ack.offset);
            let example = self.name_record(names, location, Some(record.ack.digest));
            findings.examples.entry("lost").or_default().push(example);
        }
        for location in duplicates {
            *findings.doubled.entry(names.partition(location.partition)).or_default() += 1;
            self.add_example(names, "doubled", location, &mut findings);
        }
        for location in self.reordered_positions() {
            *findings.disorder.entry(names.partition(location.partition)).or_default() += 1;
            self.add_example(names, "disorder", location, &mut findings);
        }
        findings.scattered = self.multi_partition_keys(names);
        let groups = summary.readers.into_iter().filter(|consumer| consumer.is_group);
        findings.slowest = groups
            .filter_map(|group| {
                Some((group.name, group.lag.iter().map(|lag| lag.longest_wait).max()?))
            })
            .collect();
        for (group, oldest, count) in self.unread_ranges(names) {
            self.add_example(names, "unread", oldest, &mut findings);
            findings.unread.insert((group.to_owned(), names.partition(oldest.partition)), count);
        }
        self.evaluate_share_groups(names, &mut findings);
        let open =
            self.transactions.iter().filter(|(_, state)| **state == TransactionState::Ongoing);
        findings.open = open.map(|(id, _)| id.to_string()).collect();
        findings
    }

    /// Returns whether a `read_committed` consumer could ever read the record at an offset.
    #[doc(hidden)]
    #[must_use]
    pub fn is_visible(&self, partition: TopicPartition, offset: Offset) -> bool {
        self.history().logs.committed(partition).is_visible(offset)
    }

    #[doc(hidden)]
    #[must_use]
    pub fn duplicate_positions(&self) -> Vec<LogPosition> {
        self.duplicates().1
    }

    #[doc(hidden)]
    #[must_use]
    pub fn reordered_positions(&self) -> Vec<LogPosition> {
        let mut positions = Vec::new();
        for partition in self.partitions() {
            let stored = self
                .stored_with_offsets(partition)
                .map(|(offset, sent)| (offset, sent.record.digest));
            let offsets = self.attempts().reordered(partition, stored);
            positions.extend(offsets.into_iter().map(|offset| LogPosition::new(partition, offset)));
        }
        positions
    }

    /// Returns the consumer group, the oldest uncommitted record and the number of uncommitted
    /// records for each affected partition.
    #[doc(hidden)]
    #[must_use]
    pub fn unread_ranges(&self, names: &Names) -> Vec<(&str, LogPosition, u64)> {
        let history = self.history();
        let mut ranges = Vec::new();
        for (name, group) in &history.groups.all {
            for partition in group.assigned().filter(|id| !is_internal(&names.topic(id.topic))) {
                let log = history.logs.committed(partition);
                let from = group.first_unread(partition).filter(|_| log.deleted.is_none());
                let mut unread = log.readable_offsets(from.unwrap_or(log.end())..log.end());
                if let Some(oldest) = unread.next() {
                    let count = 1 + unread.count() as u64;
                    ranges.push((name.as_str(), LogPosition::new(partition, oldest), count));
                }
            }
        }
        ranges
    }

    /// Returns the groups whose settings leave open which records they have to read, with the reason.
    fn partially_checked_groups(&self) -> BTreeMap<String, &'static str> {
        let mut groups = BTreeMap::new();
        for (name, group) in &self.history().groups.all {
            let reason = if group.has_commits() && !group.has_assignment {
                "unread records, because it committed offsets without joining, as a consumer that \
                 uses assign does"
            } else if group.starts_at_end {
                "records before its first commit, because it started at the end of the log"
            } else {
                continue;
            };
            groups.insert(name.to_string(), reason);
        }
        groups
    }

    /// Counts a share group's records as unread if they are neither acknowledged nor archived.
    fn evaluate_share_groups(&self, names: &Names, findings: &mut Findings) {
        let state = &self.checks.state;
        for ((group, partition), share_partition) in &state.shares.partitions {
            let Some(ledger) =
                state.ledger.partition(*partition).filter(|ledger| !ledger.is_deleted)
            else {
                continue;
            };
            let unread: Vec<Offset> = share_partition
                .unacknowledged(ledger)
                .chain(share_partition.undelivered(ledger))
                .collect();
            let Some(oldest) = unread.iter().min() else { continue };
            self.add_example(names, "unread", LogPosition::new(*partition, *oldest), findings);
            findings
                .unread
                .insert((group.to_string(), names.partition(*partition)), unread.len() as u64);
        }
    }

    /// Returns the number of distinct records that were sent to each existing topic but are in none
    /// of its logs.
    #[doc(hidden)]
    #[must_use]
    pub fn missing_from_logs(&self) -> BTreeMap<TopicId, u64> {
        let mut stored: BTreeMap<TopicId, BTreeSet<Digest>> = BTreeMap::new();
        for partition in self.partitions() {
            let digests = self.committed_digests(partition).map(|(_, digest)| digest);
            stored.entry(partition.topic).or_default().extend(digests);
        }
        let sent = self.attempts().contents();
        let mut missing = BTreeMap::new();
        for (topic, _) in sent.filter(|(topic, digest)| {
            stored.get(topic).is_some_and(|stored| !stored.contains(digest))
        }) {
            *missing.entry(topic).or_default() += 1;
        }
        missing
    }

    fn add_example(
        &self,
        names: &Names,
        problem: &'static str,
        location: LogPosition,
        findings: &mut Findings,
    ) {
        let examples = findings.examples.entry(problem).or_default();
        if examples.len() < EXAMPLES_MAX {
            let digest = self.history().logs.committed_digest(location.partition, location.offset);
            examples.push(self.name_record(names, location, digest));
        }
    }

    fn name_record(
        &self,
        names: &Names,
        LogPosition { partition, offset }: LogPosition,
        digest: Option<Digest>,
    ) -> NamedRecord {
        let sent = digest.and_then(|digest| self.attempts().get(partition.topic, digest));
        let content = sent.map(|sent| {
            format!(
                "{} `{}` at ",
                if sent.key().is_some() { "key" } else { "value" },
                keys::readable(&self.name(sent), NAME_MAX)
            )
        });
        let description = format!(
            "{}offset {offset} of {}",
            content.unwrap_or_default(),
            names.partition(partition)
        );
        NamedRecord { description, step: sent.map(SentContent::last_step) }
    }

    /// Returns the number of stored records and the places of the duplicates, which are records
    /// stored more often than they were sent. The duplicates of a record without a key may be in
    /// different partitions.
    pub(super) fn duplicates(&self) -> (u64, Vec<LogPosition>) {
        let (mut stored, mut duplicates) = (0, Vec::new());
        let mut occurrences = BTreeMap::<(TopicId, Digest), usize>::new();
        for partition in self.partitions() {
            for (offset, digest) in self.committed_digests(partition) {
                let Some(sent) = self.attempts().get(partition.topic, digest) else { continue };
                stored += 1;
                // If an application writes a record again after its transaction was aborted,
                // consumers see the record only once.
                let occurrences = occurrences.entry((partition.topic, digest)).or_default();
                let is_readable = self.is_visible(partition, offset);
                *occurrences += usize::from(is_readable);
                if is_readable && *occurrences > sent.send_count() {
                    duplicates.push(LogPosition::new(partition, offset));
                }
            }
        }
        (stored, duplicates)
    }

    /// Returns a partition's application records that have ever been visible to consumers, in
    /// offset order.
    pub(super) fn stored_contents(
        &self,
        partition: TopicPartition,
    ) -> impl Iterator<Item = &SentContent> {
        self.stored_with_offsets(partition).map(|(_, sent)| sent)
    }

    pub(super) fn stored_with_offsets(
        &self,
        partition: TopicPartition,
    ) -> impl Iterator<Item = (Offset, &SentContent)> {
        let committed = self.committed_digests(partition);
        committed.filter(move |(offset, _)| self.is_visible(partition, *offset)).filter_map(
            move |(offset, digest)| Some((offset, self.attempts().get(partition.topic, digest)?)),
        )
    }

    fn committed_digests(
        &self,
        partition: TopicPartition,
    ) -> impl Iterator<Item = (Offset, Digest)> {
        let logs = &self.history().logs;
        let offsets = (0..logs.committed(partition).end().0).map(Offset);
        offsets.filter_map(move |offset| Some((offset, logs.committed_digest(partition, offset)?)))
    }

    fn multi_partition_keys(&self, names: &Names) -> BTreeMap<String, u64> {
        let mut partitions = BTreeMap::<(TopicId, &[u8]), BTreeSet<PartitionIndex>>::new();
        for partition in self.partitions() {
            for key in self.stored_contents(partition).filter_map(SentContent::key) {
                partitions.entry((partition.topic, key)).or_default().insert(partition.partition);
            }
        }
        let mut counts = BTreeMap::new();
        for ((topic, _), _) in partitions.iter().filter(|(_, partitions)| partitions.len() > 1) {
            *counts.entry(names.topic(*topic).into_owned()).or_default() += 1;
        }
        counts
    }
}
