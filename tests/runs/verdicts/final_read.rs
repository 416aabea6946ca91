//! Tests the comparison of the clients' results with the final read. Most tests change only what
//! the final read returns, as a broker would whose events do not show what it stores.

use std::sync::Arc;

use tribunal::Scenario;
use tribunal::check::{Checks, ExcuseReason, Harm, Status};
use tribunal::error::ErrorCode;
use tribunal::event::{
    ApiKey, ClientFact, ControllerFact, Event, Fact, LogFact, ReadRecord, TransactionCall,
    WorldFact,
};
use tribunal::ids::{Digest, Offset};
use tribunal::trial::{CheckMonitor, checks_for};
use tribunal_checks::internal::{final_impact, observe_note};
use tribunal_model::internal::{FinalRead, Note, NoteContent, PartitionRead};
use tribunal_sim::host::{RunOptions, Session};
use tribunal_sim::internal::recover;
use tribunal_tests::parse_valid;

use super::text_of;

const CHECK: &str = "final-read";

/// The events of a run and of its recovery phase.
#[derive(Clone)]
struct Run {
    scenario: Scenario,
    events: Vec<Event>,
    read: Option<FinalRead>,
}

impl Run {
    fn from_text(text: &str) -> Self {
        let scenario = parse_valid(text);
        let options = RunOptions::from_seed(scenario.seed);
        let mut session = Session::new(&scenario, &options);
        let mut checks = checks_for(&scenario);
        let mut events = Vec::new();
        session.run_to_end(&mut |event, source| {
            checks.observe(event);
            events.push((event.clone(), source));
        });
        let recovered = recover(
            session,
            &scenario,
            scenario.seed,
            &mut CheckMonitor::new(&mut checks),
            Some(&mut events),
        );
        let read = recovered.notes.into_iter().find_map(|note| match note.content {
            NoteContent::FinalRead(read) => Some(Arc::unwrap_or_clone(read)),
            _ => None,
        });
        Self { scenario, events: events.into_iter().map(|(event, _)| event).collect(), read }
    }

    /// Sends `a=1`, `b=2`, `a=3`, a tombstone for `b` and `c=5`, which get the offsets 0 to 4 unless
    /// they are in transactions.
    fn new(topic_config: &str, producer_keys: &str, other_keys: &str) -> Self {
        Self::from_text(&Self::text(topic_config, producer_keys, other_keys))
    }

    fn text(topic_config: &str, producer_keys: &str, other_keys: &str) -> String {
        let producer_keys = match producer_keys {
            "" => "config = { 'enable.idempotence' = false }",
            keys => keys,
        };
        format!(
            r#"
            name = "final-read"
            profile = "fast"
            duration = "12s"
            cluster = {{ brokers = 3 }}
            topics = [{{ name = "orders", assignment = [[1, 2, 3]], config = {{ {topic_config} }} }}, {{ name = "results", replication-factor = 3 }}]
            {other_keys}
            [[producers]]
            id = "shop"
            topic = "orders"
            send = [
                {{ at = "3s", key = "a", value = "1" }},
                {{ at = "3100ms", key = "b", value = "2" }},
                {{ at = "5s", key = "a", value = "3" }},
                {{ at = "5100ms", key = "b" }},
                {{ at = "7s", key = "c", value = "5" }},
            ]
            {producer_keys}
            "#
        )
    }

    fn with_group(processing: &str, other_keys: &str) -> Self {
        let consumer = format!(
            r#"consumers = [{{ id = "packer", group = "packers", topics = ["orders"], config = {{ "auto.offset.reset" = "earliest" }}, processing = {{ {processing} }} }}]
            {other_keys}"#
        );
        Self::new("", "", &consumer)
    }

    /// Changes the events, and omits those for which `edit` returns false.
    fn edit(&self, edit: impl FnMut(&mut Event) -> bool) -> Self {
        let mut run = self.clone();
        run.events.retain_mut(edit);
        run
    }

    fn edit_read(&self, edit: impl FnOnce(&mut FinalRead)) -> Self {
        let mut run = self.clone();
        edit(run.read.as_mut().expect("the run has a final read"));
        run
    }

    fn without_read(&self) -> Self {
        Self { read: None, ..self.clone() }
    }

    /// Changes what the final read returns for `orders`.
    fn edit_orders(&self, edit: impl FnOnce(&mut PartitionRead)) -> Self {
        self.edit_read(|read| edit(read.partitions.first_mut().expect("orders exists")))
    }

    fn edit_records(&self, edit: impl FnOnce(&mut Vec<ReadRecord>)) -> Self {
        self.edit_orders(|orders| edit(Arc::make_mut(&mut orders.records)))
    }

    fn without(&self, offsets: &[u64]) -> Self {
        self.edit_records(|records| records.retain(|record| !offsets.contains(&record.offset.0)))
    }

    /// Adds the record that was appended to `orders` at `source` to the final read, at `target`.
    fn with_copy(&self, source: u64, target: u64) -> Self {
        let names = self.checks().names().clone();
        let copy = self.events.iter().find_map(|event| match &event.fact {
            Fact::Log(LogFact::RecordsAppended { partition, batch })
                if names.topic(partition.topic) == "orders" =>
            {
                let record = batch.records.iter().find(|record| record.offset.0 == source)?;
                Some(ReadRecord {
                    offset: Offset(target),
                    leader_epoch: batch.leader_epoch,
                    timestamp: record.timestamp,
                    key: record.key.clone(),
                    digest: record.digest,
                })
            }
            _ => None,
        });
        self.edit_records(|records| {
            let index = records.partition_point(|record| record.offset.0 < target);
            records.insert(index, copy.expect("a record was appended at the offset"));
        })
    }

    fn starting_at(&self, start: u64) -> Self {
        self.without(&Vec::from_iter(0..start)).edit_orders(|orders| orders.start = Offset(start))
    }

    fn with_committed(&self, offset: Option<u64>) -> Self {
        self.edit_read(|read| {
            let orders = read.partitions.first().map(|orders| orders.partition);
            for group in &mut read.groups {
                group.offsets = Some(Vec::from_iter(orders.zip(offset.map(Offset))));
            }
        })
    }

    /// Replaces the result of the send that was acknowledged at offset 4.
    fn with_failed_send(&self, is_rejected: bool) -> Self {
        self.edit(|event| {
            if let Fact::Client(ClientFact::SendAcknowledged {
                partition,
                send,
                digest,
                offset: Some(Offset(4)),
                ..
            }) = event.fact
            {
                let code = ErrorCode::NotEnoughReplicas;
                event.fact = Fact::Client(if is_rejected {
                    ClientFact::SendFailed { partition, send, digest, code }
                } else {
                    ClientFact::SendUnknown { partition, send, digest, code }
                });
            }
            true
        })
    }

    fn checks(&self) -> Checks {
        let mut checks = checks_for(&self.scenario);
        checks.enable_client_summary();
        let (last, earlier) = self.events.split_last().expect("the run has events");
        earlier.iter().for_each(|event| checks.observe(event));
        if let Some(read) = &self.read {
            let content = NoteContent::FinalRead(Arc::new(read.clone()));
            observe_note(&mut checks, &Note::for_run(last.step, last.at, content));
        }
        checks.observe(last);
        checks
    }

    fn line(&self) -> String {
        final_impact(&self.checks()).records.to_string()
    }

    #[track_caller]
    fn assert_status(&self, status: Status) {
        let results = self.checks().finish();
        let result = results.iter().find(|result| result.name == CHECK);
        assert_eq!(result.map(|result| result.status), Some(status), "{result:?}");
    }

    #[track_caller]
    fn passes(&self) {
        self.assert_status(Status::Ok);
    }

    #[track_caller]
    fn reports(&self, kind: &str, excuse: Option<ExcuseReason>) {
        let mut found = self.checks().into_report().violations;
        found.retain(|violation| violation.check == CHECK);
        let mut kinds = found.iter().map(|it| (it.kind.0, it.excuse.as_ref().map(|it| it.reason)));
        assert!(!found.is_empty() && kinds.all(|it| it == (kind, excuse)), "{found:?}");
    }

    /// Asserts that an excused violation fails once `edit` has removed the evidence.
    #[track_caller]
    fn fails_after(&self, kind: &str, edit: impl FnMut(&mut Event) -> bool) {
        let edited = self.edit(edit);
        edited.fails(kind);
        let [before, after] = [self, &edited].map(|run| run.checks().into_report().violations);
        super::every_case::note(&before, &after);
    }

    #[track_caller]
    fn fails(&self, kind: &str) {
        self.reports(kind, None);
    }
}

#[test]
fn acknowledged_records_are_stored_once_and_unchanged() {
    let run = Run::new("", "", "");
    run.passes();
    assert_eq!(run.line(), "5 acknowledged: 5 stored");
    run.without(&[0]).fails("missing-record");
    assert_eq!(run.without(&[0]).line(), "5 acknowledged: 4 stored, 1 lost");
    let impact = final_impact(&run.without(&[0]).checks()).impact;
    assert_eq!(impact.total(Harm::Lost), 1, "only the final read shows this loss");
    let copied = run.with_copy(1, 99);
    copied.fails("duplicate");
    copied
        .edit_records(|records| records.last_mut().expect("the copy exists").digest = Digest(1))
        .fails("never-sent");
    run.edit_records(|records| records.iter_mut().for_each(|it| it.timestamp.0 += 1))
        .fails("wrong-timestamp");
}

#[test]
fn failed_send_may_be_stored_unless_it_was_rejected() {
    let run = Run::new("", "", "");
    let unknown = run.with_failed_send(false);
    unknown.passes();
    unknown.without(&[4]).passes();
    unknown.with_copy(4, 99).fails("duplicate");
    assert_eq!(unknown.line(), "4 acknowledged: 4 stored; 1 in doubt");
    run.with_failed_send(true).fails("rejected-record");
    run.with_failed_send(true).without(&[4]).passes();
}

#[test]
fn polled_record_must_remain_without_an_acknowledgment() {
    let run = Run::with_group("commit = 'after'", "").with_failed_send(false);
    run.passes();
    run.without(&[4]).fails("missing-record");
}

#[test]
fn transactions_are_atomic_even_with_an_unknown_result() {
    let producer = "config = { 'transactional.id' = 't1' }\ntransactions = { every = '500ms', abort-every = 2 }";
    let run = Run::new("", producer, "");
    run.passes();
    assert_eq!(run.line(), "5 acknowledged: 3 stored, 2 aborted");
    run.without(&[0, 1]).fails("missing-record");
    run.with_copy(3, 3).fails("uncommitted-record");
    let unknown = run.edit(|event| {
        !matches!(
            event.fact,
            Fact::Client(ClientFact::TransactionReturned { call: TransactionCall::Commit, .. })
        )
    });
    unknown.passes();
    unknown.without(&[0, 1]).passes();
    unknown.without(&[1]).fails("missing-record");
}

#[test]
fn compaction_keeps_latest_values_and_recent_tombstones() {
    let run = Run::new("'cleanup.policy' = 'compact'", "", "");
    run.without(&[0, 1]).passes();
    assert_eq!(run.without(&[0, 1]).line(), "5 acknowledged: 3 stored, 2 compacted");
    run.without(&[2]).fails("compacted-early");
    run.without(&[1, 3]).fails("compacted-early");
    let expiring = Run::new("'cleanup.policy' = 'compact', 'delete.retention.ms' = 1000", "", "");
    expiring.without(&[1, 3]).passes();
    expiring.without(&[3]).fails("deleted-key-returned");
    let lagging =
        Run::new("'cleanup.policy' = 'compact', 'min.compaction.lag.ms' = 3600000", "", "");
    lagging.without(&[0]).fails("compacted-early");
}

#[test]
fn retention_deletes_only_what_the_settings_allow() {
    for config in ["'retention.ms' = 1000", "'retention.bytes' = 100"] {
        Run::new(config, "", "").starting_at(5).passes();
    }
    for config in [
        "'retention.ms' = 3600000",
        "'retention.bytes' = 2000",
        "'retention.ms' = 1000, 'cleanup.policy' = 'compact'",
    ] {
        Run::new(config, "", "").starting_at(3).fails("deleted-early");
    }
}

const DELETION: &str = "admin = [{ at = '8s', do = 'delete-records orders-0 to 2' }]";

#[test]
fn delete_records_removes_exactly_the_requested_records() {
    for keys in [DELETION, "faults = [{ at = '8s', admin = 'delete-records orders-0 to 2' }]"] {
        let run = Run::new("", "", keys);
        run.passes();
        assert_eq!(run.line(), "5 acknowledged: 3 stored, 2 deleted");
        run.starting_at(3).fails("deleted-early");
        run.starting_at(1).with_copy(1, 1).fails("not-deleted");
    }
}

#[test]
pub(super) fn deleted_record_is_excused_only_on_a_leader_that_was_down() {
    let faults = "faults = [{ at = '8500ms', crash = 'b2', restart-after = '100ms' }, { at = '11500ms', crash = 'b1' }]";
    let run = Run::new("", "", &format!("{DELETION}\n{faults}")).starting_at(1).with_copy(1, 1);
    run.reports("not-deleted", Some(ExcuseReason::MissedDeletion));
    run.fails_after("not-deleted", |event| {
        !matches!(event.fact, Fact::Controller(ControllerFact::BrokerUnfenced { .. }))
    });
}

#[test]
pub(super) fn corrupt_batch_is_excused_only_by_damage_to_the_disk() {
    // The consumer's fetch triggers the fault.
    let keys = "consumers = [{ id = 'c', group = 'g', topics = ['orders'], start = '9s', config = { 'auto.offset.reset' = 'earliest' } }]
        faults = [{ at = '8s', disk = { of = 'b1', fault = 'bit-rot', file = 'orders-0' }, heal-after = '3s' }]";
    let run = Run::new("", "", keys);
    run.reports("corrupt-batch", Some(ExcuseReason::CorruptSegment));
    run.fails_after("corrupt-batch", |event| {
        !matches!(event.fact, Fact::World(WorldFact::DiskCorrupted { .. }))
    });
}

#[test]
fn topics_exist_until_a_client_deletes_them() {
    let run = Run::new(
        "",
        "",
        "admin = [{ at = '8s', do = 'delete-topic results' }, { at = '9s', do = 'create-partitions orders 2' }]",
    );
    run.passes();
    run.edit_read(|read| read.partitions.truncate(1)).fails("wrong-topics");
    let results = Run::new("", "", "").read.and_then(|mut read| read.partitions.pop());
    run.edit_read(|read| read.partitions.extend(results)).fails("wrong-topics");
}

#[test]
fn committed_offset_comes_from_the_last_commit() {
    for processing in ["commit = 'each'", "commit = 'transaction', writes = { topic = 'results' }"]
    {
        let run = Run::with_group(processing, "");
        run.passes();
        run.with_committed(Some(4)).fails("wrong-offset");
        run.with_committed(Some(99)).fails("wrong-offset");
        run.with_committed(None).fails("wrong-offset");
    }
}

#[test]
fn commit_with_an_error_may_be_stored_unless_it_was_rejected() {
    let run = Run::with_group("commit = 'each'", "");
    let with_error = |error| {
        run.edit(|event| {
            if let Fact::Client(ClientFact::CommitAnswered { code, .. }) = &mut event.fact {
                *code = Some(error);
            }
            true
        })
    };
    with_error(ErrorCode::RequestTimedOut).passes();
    with_error(ErrorCode::IllegalGeneration).fails("wrong-offset");
    with_error(ErrorCode::IllegalGeneration).with_committed(None).passes();
}

#[test]
fn successful_admin_call_replaces_the_committed_offset() {
    for command in ["delete-group packers", "reset-offsets packers orders to-offset 1"] {
        let keys = format!(
            "faults = [{{ at = '8s', shutdown = 'packer' }}]\nadmin = [{{ at = '10s', do = '{command}' }}]"
        );
        let run = Run::with_group("commit = 'each'", &keys);
        run.passes();
        let unchanged = run.with_committed(Some(5));
        unchanged.fails("wrong-offset");
        let timed_out = unchanged.edit(|event| {
            if let Fact::Client(ClientFact::AdminAnswered {
                api: ApiKey::DeleteGroups | ApiKey::OffsetCommit,
                code,
            }) = &mut event.fact
            {
                *code = Some(ErrorCode::RequestTimedOut);
            }
            true
        });
        timed_out.passes();
    }
}

#[test]
fn share_acknowledgments_are_stored() {
    let run = Run::new(
        "",
        "",
        "consumers = [{ id = 'w', share-group = 'workers', topics = ['orders'] }]",
    );
    run.passes();
    run.edit_read(|read| {
        for share in &mut read.shares {
            share.completed = Arc::new(vec![(Offset(0), Offset(3))]);
        }
    })
    .fails("lost-acknowledgment");
}

#[test]
fn unreadable_partition_is_undecided() {
    let faults = "faults = [{ at = '8s', crash = 'b1' }, { at = '8s', crash = 'b2' }, { at = '8s', crash = 'b3' }]";
    let run = Run::new("", "", faults);
    run.assert_status(Status::NotExercised);
    assert_eq!(run.line(), "5 acknowledged: 5 unreadable");
}

#[test]
fn loss_is_reported_only_if_no_other_check_has_reported_it() {
    let run = Run::from_text(&text_of("06-lost-ack"));
    let violations = run.checks().into_report().violations;
    assert!(violations.iter().all(|violation| violation.check != CHECK), "{violations:?}");
    let lost = final_impact(&run.checks()).records.lost;
    assert!(lost > 0);
    assert_eq!(final_impact(&run.without_read().checks()).records.lost, lost);
    let silent = run.edit(|event| !matches!(event.fact, Fact::Log(_) | Fact::Replica(_)));
    silent.fails("missing-record");
}

#[test]
fn fetched_record_does_not_count_as_processed() {
    let run = Run::with_group("commit = 'each', fails-on = '2', on-failure = 'restart'", "");
    let line = "5 acknowledged: 1 processed, 4 unprocessed";
    assert_eq!(run.line(), line);
    assert_eq!(run.without_read().line(), line);
    let summary = run.checks().client_summary().expect("the summary is enabled");
    assert_eq!(summary.readers.first().map(|group| group.unread), Some(4));
}

#[test]
fn probes_and_their_outputs_are_not_counted() {
    let run = Run::with_group("commit = 'after', writes = { topic = 'results' }", "");
    assert_eq!(run.line(), "10 acknowledged: 5 processed, 5 stored");
}

#[test]
fn duplicate_from_a_retry_is_reported_once() {
    let run = Run::from_text(&text_of("04-retry"));
    run.passes();
    run.with_copy(1, 99).fails("duplicate");
}

#[test]
fn order_is_compared_only_for_distinct_records() {
    // The first and the last send exchange their offsets.
    let swap = |offset: &mut Offset| {
        if matches!(offset.0, 0 | 4) {
            offset.0 = 4 - offset.0;
        }
    };
    let reorder = |run: &Run| {
        let acknowledged = run.edit(|event| {
            if let Fact::Client(ClientFact::SendAcknowledged { offset: Some(offset), .. }) =
                &mut event.fact
            {
                swap(offset);
            }
            true
        });
        acknowledged.edit_records(|records| {
            records.iter_mut().for_each(|record| swap(&mut record.offset));
            records.swap(0, 4);
        })
    };
    let text = Run::text("", "config = { 'enable.idempotence' = true }", "");
    reorder(&Run::from_text(&text)).fails("reordered");
    // The first send becomes a second tombstone for `b`.
    let text = text.replace(r#"key = "a", value = "1""#, r#"key = "b""#);
    reorder(&Run::from_text(&text)).passes();
}

#[test]
fn aborted_record_is_excused_only_on_a_leader_that_missed_its_marker() {
    let text = text_of("missed-abort-marker");
    Run::from_text(&text).reports("uncommitted-record", Some(ExcuseReason::MissedMarker));
    let in_time = Run::from_text(&text.replace("\"26s\"", "\"100ms\""));
    in_time.passes();
    in_time.with_copy(0, 0).fails("uncommitted-record");
}

#[test]
fn retention_by_size_counts_records_that_expired_later() {
    let text = text_of("s6-microseconds")
        .replace(r#""retention.ms" = 8000"#, r#""retention.ms" = 8000, "retention.bytes" = 8192"#);
    let run = Run::from_text(&text);
    run.passes();
    run.edit(|event| {
        if let Fact::Controller(ControllerFact::TopicCreated { topic }) = &mut event.fact {
            let config = &mut Arc::make_mut(topic).config;
            config.retain(|(key, _)| key != "retention.bytes");
            config.push(("retention.bytes".to_owned(), "50000".to_owned()));
        }
        // Otherwise, `retention-contract` would report the deletion first.
        !matches!(
            event.fact,
            Fact::Log(LogFact::SegmentDeleted { .. } | LogFact::LogStartAdvanced { .. })
        )
    })
    .fails("deleted-early");
}
