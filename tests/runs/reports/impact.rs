//! Compares the harm to each client with a count that uses only the events of the run.

use std::collections::{BTreeMap, BTreeSet};

use tribunal::Scenario;
use tribunal::check::{ClientImpact, ClientRole, Harm};
use tribunal::error::ErrorCode;
use tribunal::event::{BatchFacts, ClientFact, Event, Fact, LogFact, Names};
use tribunal::ids::{Digest, Offset, TopicPartition};
use tribunal::time::Instant;
use tribunal::trial::verdict::RecoveryStatus;
use tribunal::trial::{CheckMonitor, checks_for};
use tribunal_sim::host::{RunOptions, Session};
use tribunal_sim::internal::recover;
use tribunal_tests::generated::{cases, reported_run};

const PROBE_KEY: &[u8] = b"__probe";

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct StoredRecord {
    partition: TopicPartition,
    offset: Offset,
    digest: Digest,
}

/// The events of a run and of its recovery phase.
struct History {
    events: Vec<Event>,
    names: Names,
    /// The time at which the outstanding work was done.
    end: Instant,
    /// The records that no later leader has replaced.
    stored: BTreeSet<StoredRecord>,
}

impl History {
    fn new(scenario: &Scenario, end: Instant) -> Self {
        let sampled = scenario.for_seed(scenario.seed);
        let mut session = Session::new(scenario, &RunOptions::from_seed(scenario.seed));
        let (mut checks, mut events) = (checks_for(&sampled), Vec::new());
        session.run_to_end(&mut |event, source| {
            checks.observe(event);
            events.push((event.clone(), source));
        });
        recover(
            session,
            &sampled,
            scenario.seed,
            &mut CheckMonitor::new(&mut checks),
            Some(&mut events),
        );
        let events = Vec::from_iter(events.into_iter().map(|(event, _)| event));
        Self { stored: final_logs(&events), events, names: checks.names().clone(), end }
    }

    fn facts_of<'a>(&'a self, clients: &'a [&str]) -> impl Iterator<Item = &'a ClientFact> {
        let events = self.events.iter().take_while(|event| event.at <= self.end);
        events.filter_map(|event| match &event.fact {
            Fact::Client(fact) if clients.contains(&&*self.names.process(event.process)) => {
                Some(fact)
            }
            _ => None,
        })
    }
}

/// Applies the leaders' appends in the order of their epochs. The probes of the recovery phase
/// show where the last leader's log ends.
fn final_logs(events: &[Event]) -> BTreeSet<StoredRecord> {
    let mut batches = Vec::<(TopicPartition, &BatchFacts)>::new();
    for event in events {
        if let Fact::Log(LogFact::RecordsAppended { partition, batch }) = &event.fact {
            batches.push((*partition, batch));
        }
    }
    batches.sort_by_key(|(_, batch)| batch.leader_epoch);
    let mut logs = BTreeMap::<TopicPartition, BTreeMap<Offset, Digest>>::new();
    for (partition, batch) in batches {
        let log = logs.entry(partition).or_default();
        log.split_off(&batch.base);
        log.extend(batch.records.iter().map(|record| (record.offset, record.digest)));
    }
    // A last leader that has appended nothing shows only in the truncation of its predecessor.
    let mut ends = BTreeMap::new();
    for event in events {
        match &event.fact {
            Fact::Log(LogFact::RecordsAppended { partition, .. }) => _ = ends.remove(partition),
            Fact::Log(LogFact::LogTruncated { partition, to, .. }) => {
                _ = ends.insert(*partition, *to);
            }
            _ => {}
        }
    }
    for (partition, end) in ends {
        logs.entry(partition).or_default().split_off(&end);
    }
    let records = logs.into_iter().flat_map(|(partition, log)| {
        log.into_iter().map(move |(offset, digest)| StoredRecord { partition, offset, digest })
    });
    records.collect()
}

/// What one producer has sent.
#[derive(Default)]
struct Sends {
    /// The position of each record in the order of sending.
    order: BTreeMap<Digest, usize>,
    refused: u64,
    failed: u64,
    /// The records that were sent with `acks=0`.
    unconfirmed: BTreeSet<Digest>,
    acknowledged: Vec<StoredRecord>,
}

impl Sends {
    fn new(history: &History, producer: &str) -> Self {
        let mut sends = Self::default();
        for fact in history.facts_of(&[producer]) {
            match fact {
                ClientFact::SendInvoked { record, .. }
                    if record.key.as_deref() != Some(PROBE_KEY) =>
                {
                    sends.order.insert(record.digest, sends.order.len());
                }
                ClientFact::SendRefused { .. } => sends.refused += 1,
                ClientFact::SendFailed { code, .. } | ClientFact::SendUnknown { code, .. } => {
                    sends.failed += u64::from(*code != ErrorCode::TransactionAbortable);
                }
                // The other acknowledgments belong to probes.
                &ClientFact::SendAcknowledged { digest, .. }
                    if !sends.order.contains_key(&digest) => {}
                &ClientFact::SendAcknowledged { partition, offset, digest, .. } => match offset {
                    Some(offset) => {
                        sends.acknowledged.push(StoredRecord { partition, offset, digest });
                    }
                    None => _ = sends.unconfirmed.insert(digest),
                },
                _ => {}
            }
        }
        sends
    }

    fn counts(&self, history: &History) -> [u64; 6] {
        let (mut duplicated, mut reordered) = (0, 0);
        let (mut seen, mut latest) = (BTreeSet::new(), BTreeMap::new());
        for record in &history.stored {
            let Some(&position) = self.order.get(&record.digest) else { continue };
            let latest = latest.entry(record.partition).or_insert(position);
            if seen.insert(position) {
                reordered += u64::from(position < *latest);
            } else {
                duplicated += 1;
            }
            *latest = position.max(*latest);
        }
        let lost = self.acknowledged.iter().filter(|record| !history.stored.contains(record));
        [
            self.order.len() as u64 + self.refused,
            (self.acknowledged.len() + self.unconfirmed.len()) as u64,
            self.failed + self.refused,
            lost.count() as u64,
            duplicated,
            reordered,
        ]
    }
}

fn producer_counts(client: &ClientImpact) -> [u64; 6] {
    let [failed, lost, duplicated, reordered] =
        [Harm::FailedSends, Harm::Lost, Harm::Duplicated, Harm::Reordered]
            .map(|kind| client.amount(kind));
    [client.sent, client.completed, failed, lost, duplicated, reordered]
}

/// Counts the records that a group has processed, has missed and has processed again.
fn count_group(history: &History, members: &[&str], owed: &BTreeSet<StoredRecord>) -> [u64; 3] {
    let (mut processed, mut again) = (BTreeSet::new(), 0);
    for fact in history.facts_of(members) {
        if let &ClientFact::RecordProcessed { partition, offset, digest } = fact {
            again += u64::from(!processed.insert(StoredRecord { partition, offset, digest }));
        }
    }
    let missed = owed.difference(&processed).count() as u64;
    [owed.len() as u64 - missed, missed, again]
}

fn group_counts(client: &ClientImpact) -> [u64; 3] {
    let missed = [Harm::Skipped, Harm::BeforeStart, Harm::Unread];
    let missed = missed.into_iter().map(|kind| client.amount(kind)).sum();
    [client.completed, missed, client.amount(Harm::Reprocessed)]
}

#[test]
fn generated_runs_have_the_harm_that_their_events_show() {
    let (mut problems, mut compared, mut harmed) = (Vec::new(), 0, 0);
    for case in cases(8, 500) {
        let scenario = reported_run(case);
        let verdict = tribunal::run(&scenario, scenario.seed).verdict;
        // Only a complete recovery phase shows the final logs.
        if verdict.recovery.status != RecoveryStatus::Complete {
            continue;
        }
        let end = Instant(scenario.duration.0).plus(verdict.recovery.after_run);
        let history = History::new(&scenario, end);
        let mut compare = |client: &ClientImpact, reported: &[u64], counted: &[u64]| {
            compared += 1;
            harmed += u32::from(client.entries().any(|entry| !entry.kind.is_time()));
            if reported != counted {
                println!(
                    "# case {case} with {:?}\nseed = {}\n{}",
                    scenario.settings, scenario.seed, scenario.text
                );
                problems.push(format!("case {case}, {}: {reported:?}, {counted:?}", client.name));
            }
        };
        let mut acknowledged = BTreeSet::<StoredRecord>::new();
        for producer in &scenario.producers {
            let sends = Sends::new(&history, &producer.setup.name);
            let client = verdict.impact().client(&producer.setup.name, true);
            let client = client.expect("every producer has a line");
            compare(client, &producer_counts(client), &sends.counts(&history));
            let is_unconfirmed =
                |record: &&StoredRecord| sends.unconfirmed.contains(&record.digest);
            acknowledged.extend(history.stored.iter().filter(is_unconfirmed));
            acknowledged.extend(sends.acknowledged);
        }
        // Which records a transaction has aborted is not visible in these events.
        let markers = ["'transaction'", "\"transaction\"", "transactional.id"];
        if markers.iter().any(|marker| scenario.text.contains(marker)) {
            continue;
        }
        for client in
            verdict.impact().clients.iter().filter(|client| client.role == ClientRole::Group)
        {
            let mut setups = Vec::from_iter(scenario.consumers.iter().map(|spec| &spec.setup));
            setups.retain(|setup| setup.config.group_id.as_deref() == Some(&client.name));
            let members = Vec::from_iter(setups.iter().map(|setup| setup.name.as_str()));
            let owed = acknowledged.intersection(&history.stored).filter(|record| {
                let topic = history.names.topic(record.partition.topic);
                setups.iter().any(|setup| setup.subscribe.iter().any(|name| *name == *topic))
            });
            let counted = count_group(&history, &members, &owed.copied().collect());
            compare(client, &group_counts(client), &counted);
        }
    }
    println!("# {compared} clients, of which {harmed} were harmed");
    assert!(harmed > 0 && problems.is_empty(), "{problems:#?}");
}
