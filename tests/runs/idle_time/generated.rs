//! Runs generated scenarios with and without skipping, and compares what they store, delete and
//! expire.

use std::collections::{BTreeMap, BTreeSet};

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};
use tribunal::event::{
    ClientFact, Fact, GroupFact, LogFact, Names, ShareFact, TransactionFact, is_internal,
};
use tribunal::trial::Outcome;
use tribunal_tests::{first_or_all, is_thorough, run_text};

struct Generator(ChaCha8Rng);

impl Generator {
    fn number(&mut self, low: u64, high: u64) -> u64 {
        low + self.0.next_u64() % (high - low + 1)
    }

    fn pick(&mut self, options: &[&'static str]) -> &'static str {
        options[self.0.next_u32() as usize % options.len()]
    }

    fn consumer(&mut self, id: u64) -> String {
        let kind = self.pick(&[
            "assign = ['t-0'], from = 'beginning'",
            "group = 'a', topics = ['t'], config = { 'auto.offset.reset' = 'earliest' }",
            "group = 'b', topics = ['t'], config = { 'auto.offset.reset' = 'earliest' }, \
             processing = { commit = 'each' }",
            "group = 'c', topics = ['t'], config = { 'auto.offset.reset' = 'earliest', \
             'group.protocol' = 'consumer' }",
            "group = 'd', topics = ['t'], config = { 'isolation.level' = 'read_committed' }, \
             processing = { per-record = '70s' }",
            "share-group = 'e', topics = ['t']",
        ]);
        format!(
            "{{ id = 'c{id}', start = '{}s', {kind} }}",
            self.number(0, 1) * self.number(1, 1_200)
        )
    }

    fn fault(&mut self, earliest: u64) -> String {
        let action = self.pick(&[
            "crash = 'b1', restart-after",
            "shutdown = 'b2', restart-after",
            "crash = 'c1', restart-after",
            "shutdown = 'c1', restart-after",
            "power-off = 'b3', restart-after",
            "crash = 'controller', restart-after",
            "cut = ['b1', 'b2'], heal-after",
            "clock-jump = { process = 'b1', by = '7min' }, heal-after",
        ]);
        format!(
            "{{ at = '{}ms', {action} = '{}s' }}",
            self.number(earliest * 1_000, (earliest + 200) * 1_000),
            self.number(20, 600)
        )
    }

    fn scenario(&mut self) -> String {
        let mut times: Vec<u64> =
            (0..self.number(1, 8)).map(|_| self.number(10_000, 1_700_000)).collect();
        times.sort_unstable();
        let sends: Vec<String> = times
            .iter()
            .map(|at| {
                format!("{{ at = '{at}ms', key = 'k{}', value = '{at}' }}", self.number(0, 2))
            })
            .collect();
        let consumers: Vec<String> = (1..=self.number(1, 2)).map(|id| self.consumer(id)).collect();
        let mut faults: Vec<String> =
            (0..self.number(0, 2)).map(|index| self.fault(100 + index * 850)).collect();
        if faults.len() < 2 && self.number(0, 2) > 0 {
            faults.push(format!(
                "{{ at = '{}s', crash = 'c1', restart-after = '10min' }}",
                self.number(1_250, 1_500)
            ));
        }
        let [producer_expiry, id_expiry, retention, segment] =
            [(); 4].map(|()| self.number(60_000, 900_000));
        let (offsets_retention, check_interval) = (self.number(1, 8), self.number(30_000, 300_000));
        let (partitions, lag) =
            (self.number(1, 2), self.number(0, 1) * self.number(1_000, 400_000));
        let controllers = self.pick(&["1", "1", "3", "3, combined = true"]);
        let policy = self.pick(&["delete", "compact", "compact,delete"]);
        let producer = self.pick(&[
            "config = { acks = 'all' }",
            "config = { acks = 1 }",
            "config = { 'transactional.id' = 'x' }, transactions = { every = '30s' }",
        ]);
        let (sends, consumers, faults, drift) = (
            sends.join(", "),
            consumers.join(", "),
            faults.join(", "),
            self.pick(&["0", "0", "150"]),
        );
        format!(
            "name = 'generated'
            duration = '40min'
            randomness = 'none'
            clocks = [{{ process = 'b2', drift-ppm = {drift} }}]
            producers = [{{ id = 'p1', topic = 't', {producer}, send = [{sends}] }}]
            consumers = [{consumers}]
            faults = [{faults}]
            cluster = {{ brokers = 3, controllers = {controllers}, config = {{ \
             'offsets.topic.num.partitions' = 2, 'transaction.state.log.num.partitions' = 2, \
             'share.coordinator.state.topic.num.partitions' = 2, 'offsets.retention.minutes' = \
             {offsets_retention}, 'offsets.retention.check.interval.ms' = {check_interval}, \
             'producer.id.expiration.ms' = {producer_expiry}, 'transactional.id.expiration.ms' = \
             {id_expiry}, 'transaction.remove.expired.transaction.cleanup.interval.ms' = \
             {check_interval} }} }}
            topics = [{{ name = 't', partitions = {partitions}, replication-factor = 3, config = \
             {{ 'cleanup.policy' = '{policy}', 'retention.ms' = {retention}, 'segment.ms' = \
             {segment}, 'min.compaction.lag.ms' = {lag} }} }}]"
        )
    }
}

/// Returns the records, deletions and expiries of a run, each with the seconds at which it
/// happened.
fn observations(outcome: &Outcome) -> BTreeMap<String, Vec<u64>> {
    let (mut names, mut found) = (Names::default(), BTreeMap::<_, Vec<_>>::new());
    for event in outcome.events() {
        names.observe(event);
        let server = event.process;
        let (partition, text) = match &event.fact {
            Fact::Client(ClientFact::SendAcknowledged { partition, offset, digest, .. }) => {
                (Some(partition), format!("acknowledged {offset:?} {digest:?}"))
            }
            Fact::Client(ClientFact::RecordProcessed { partition, offset, .. })
            | Fact::Share(ShareFact::ShareRecordProcessed { partition, offset, .. }) => {
                (Some(partition), format!("processed {offset}"))
            }
            Fact::Log(LogFact::SegmentDeleted { segment }) => {
                (Some(&segment.partition), format!("deleted {server} {}", segment.base))
            }
            Fact::Log(LogFact::SegmentRolled { partition, base }) => {
                (Some(partition), format!("rolled {server} {base}"))
            }
            Fact::Log(LogFact::SegmentCleaned { cleaned }) => {
                (Some(&cleaned.partition), format!("cleaned {server} {:?}", cleaned.dropped))
            }
            Fact::Log(LogFact::ProducersForgotten { partition, .. }) => {
                (Some(partition), format!("producer-expired {server}"))
            }
            Fact::Group(GroupFact::OffsetExpired { group, partition, offset }) => {
                (Some(partition), format!("offset-expired {group} {offset}"))
            }
            Fact::Group(GroupFact::MemberLeft { group, why, .. }) => {
                (None, format!("left {group} {why:?}"))
            }
            Fact::Transaction(
                TransactionFact::TransactionalIdExpired { .. }
                | TransactionFact::TransactionTimedOut { .. },
            ) => (None, event.fact.name().to_owned()),
            _ => continue,
        };
        if partition.is_none_or(|partition| !is_internal(&names.topic(partition.topic))) {
            found.entry(format!("{text} {partition:?}")).or_default().push(event.at.0 / 1_000_000);
        }
    }
    found
}

#[test]
fn skipping_changes_no_record_deletion_expiry_or_verdict() {
    let (mut differences, mut kinds) = (Vec::new(), BTreeSet::new());
    for case in first_or_all(0..200) {
        let text = Generator(ChaCha8Rng::seed_from_u64(case)).scenario();
        let (skipped, full) =
            (run_text(&text, 1), run_text(&format!("skip-idle = false\n{text}"), 1));
        assert!(
            super::skipped_seconds(&skipped) > 60 && super::skipped_seconds(&full) == 0,
            "{text}"
        );
        let (left, right) = (observations(&skipped), observations(&full));
        kinds.extend(left.keys().filter_map(|key| key.split(' ').next().map(str::to_owned)));
        // Heartbeats and fetches have another phase after a skip, which moves a failover by a few
        // seconds. A deletion that becomes due within milliseconds of a cleaner pass can move to
        // the next pass.
        let is_same = |key: &&String| {
            left.get(*key).zip(right.get(*key)).is_some_and(|(left, right)| {
                left.len() == right.len()
                    && left.iter().zip(right).all(|(left, right)| left.abs_diff(*right) <= 16)
            })
        };
        let different = left.keys().chain(right.keys()).find(|key| !is_same(key));
        let verdict = |outcome: &Outcome| {
            (
                outcome.verdict.status(),
                outcome.checks.iter().map(|check| check.step.is_some()).collect::<Vec<_>>(),
            )
        };
        if different.is_some() || verdict(&skipped) != verdict(&full) {
            differences.push(format!(
                "case {case}: {:?}\n{text}",
                different.map(|key| (key, left.get(key), right.get(key)))
            ));
        }
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
    for kind in [
        "acknowledged",
        "processed",
        "deleted",
        "cleaned",
        "producer-expired",
        "offset-expired",
        "TransactionalIdExpired",
    ] {
        assert!(!is_thorough() || kinds.contains(kind), "no scenario covers `{kind}`");
    }
}
