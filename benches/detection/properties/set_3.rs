//! A third set of twenty false properties and their true twins, written from the documentation
//! alone (model-labelled).
use std::collections::BTreeSet;
use std::time::Duration;

use tribunal::check::Harm;
use tribunal::config::IsolationLevel;
use tribunal::{
    Acks, Commit, ConsumerBuilder, ProducerBuilder, Record, RunState, Scenario, ScenarioBuilder,
    TopicBuilder,
};

use super::Property;

const IN: &str = "payments";
const OUT: &str = "receipts";
/// A timeout that outlasts all faults of a case.
const LONG: Duration = Duration::from_secs(300);

fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

fn cluster() -> ScenarioBuilder {
    Scenario::builder("payments")
        .toml("profile = 'fast'")
        .duration(ms(8000))
        .server_config("min.insync.replicas", 2)
}

fn replicated(topic: TopicBuilder) -> TopicBuilder {
    topic.replication_factor(3).min_insync_replicas(2)
}

fn load(producer: ProducerBuilder) -> ProducerBuilder {
    producer.records_per_second(15).keys(4).delivery_timeout(LONG)
}

fn with_topic(define: impl FnOnce(TopicBuilder) -> TopicBuilder) -> ScenarioBuilder {
    cluster().topic(IN, define).producer("p1", IN, load)
}

fn with_producer(define: impl FnOnce(ProducerBuilder) -> ProducerBuilder) -> ScenarioBuilder {
    cluster().topic(IN, replicated).producer("p1", IN, define)
}

fn impatient(producer: ProducerBuilder) -> ProducerBuilder {
    producer
        .records_per_second(15)
        .during(ms(1000)..ms(7000))
        .request_timeout(ms(1000))
        .delivery_timeout(ms(2000))
}

fn member(consumer: ConsumerBuilder) -> ConsumerBuilder {
    consumer.group("ledger").subscribe([IN]).read_from_earliest().processing_time(ms(20))
}

/// Sends ten records with distinct keys, 500 ms apart.
fn spaced(producer: ProducerBuilder) -> ProducerBuilder {
    (0..10).fold(producer.delivery_timeout(LONG), |p, step| {
        p.send(ms(2000 + 500 * step), &format!("account-{step}"), "1")
    })
}

fn distinct<T: Ord>(mut items: impl Iterator<Item = T>) -> bool {
    let mut seen = BTreeSet::new();
    items.all(|item| seen.insert(item))
}

/// Returns whether the first occurrences of the records are in the order in which they were sent.
fn in_send_order<'a>(records: impl Iterator<Item = &'a Record>) -> bool {
    let mut seen = BTreeSet::new();
    records.map(Record::number).filter(|number| seen.insert(*number)).is_sorted()
}

fn durable(run: RunState<'_>) -> bool {
    run.acknowledged(IN).all(|record| run.times_stored(record) > 0)
}

fn all_processed(run: RunState<'_>) -> bool {
    run.acknowledged(IN).all(|record| run.times_processed(record) > 0)
}

fn reads_are_stored(run: RunState<'_>) -> bool {
    run.received(IN).all(|record| run.times_stored(record) > 0)
}

fn inputs_of_receipts(run: RunState<'_>) -> Vec<usize> {
    run.stored(OUT).filter_map(|output| run.input_of(output)).map(Record::number).collect()
}

pub const PROPERTIES: &[Property] = &[
    // With acks=0, the producer does not retry a record that a connection reset drops.
    Property {
        name: "every-send-is-stored",
        scenario: |twin| {
            with_producer(|p| spaced(p).acks(if twin { Acks::All } else { Acks::None }))
        },
        state: |trial| {
            trial.at_end("p-all-stored", |run| {
                run.sent(IN).all(|record| run.times_stored(record) > 0)
            })
        },
    },
    // A leader that is alone in the ISR acknowledges a record, loses power and assigns the offset
    // again.
    Property {
        name: "acknowledged-offsets-are-unique",
        scenario: |twin| {
            with_topic(|t| t.replication_factor(3).min_insync_replicas(if twin { 2 } else { 1 }))
        },
        state: |trial| {
            trial.at_end("p-unique-offsets", |run| {
                distinct(run.acknowledged(IN).filter_map(Record::offset))
            })
        },
    },
    // Both replicas lose power before they sync an acknowledged record.
    Property {
        name: "some-replica-has-each-record",
        scenario: |twin| {
            with_topic(|t| t.replication_factor(if twin { 3 } else { 2 }).min_insync_replicas(2))
        },
        state: |trial| {
            trial.always("p-on-a-replica", |run| {
                run.acknowledged(IN).all(|record| run.replicas_with(record) > 0)
            })
        },
    },
    // The only replica syncs every second record, so a power loss can remove the latest record.
    Property {
        name: "frequent-flushes-are-durable",
        scenario: |twin| {
            with_topic(|t| t.min_insync_replicas(1).flush_messages(if twin { 1 } else { 2 }))
        },
        state: |trial| trial.at_end("p-flushed", durable),
    },
    // Without eligible leader replicas (KIP-966), the last ISR member becomes leader again after it
    // loses unsynced records.
    Property {
        name: "last-in-sync-replica-is-durable",
        scenario: |twin| with_topic(replicated).kafka(if twin { "4.3" } else { "3.6" }),
        state: |trial| trial.at_end("p-last-replica", durable),
    },
    // An unclean election removes synced records that a consumer has already received.
    Property {
        name: "reads-survive-elections",
        scenario: |twin| {
            with_topic(|t| {
                t.replication_factor(2)
                    .min_insync_replicas(1)
                    .flush_messages(1)
                    .unclean_leader_election(!twin)
            })
            .consumer("c1", member)
            .allow(Harm::Skipped)
        },
        state: |trial| trial.at_end("p-reads-survive", reads_are_stored),
    },
    // Without idempotence, a single retry after a lost response creates a duplicate.
    Property {
        name: "one-retry-stores-no-duplicate",
        scenario: |twin| {
            with_producer(|p| load(p).idempotence(false).max_in_flight(1).retries(u32::from(!twin)))
        },
        state: |trial| {
            trial.at_end("p-stored-once", |run| distinct(run.stored(IN).map(Record::number)))
        },
    },
    // Even with one request in flight, a delayed request can be appended after its retry and after
    // newer records.
    Property {
        name: "log-never-returns-to-an-older-record",
        scenario: |twin| {
            with_producer(|p| load(p).max_in_flight(1).request_timeout(ms(1000)).idempotence(twin))
        },
        state: |trial| {
            trial.at_end("p-no-stale-write", |run| run.stored(IN).map(Record::number).is_sorted())
        },
    },
    // With three required in-sync replicas, one unavailable broker blocks writes until the delivery
    // timeout expires.
    Property {
        name: "sends-never-fail",
        scenario: |twin| {
            cluster().topic(IN, |t| t.replication_factor(3).min_insync_replicas(3)).producer(
                "p1",
                IN,
                |p| impatient(p).delivery_timeout(if twin { LONG } else { ms(4000) }),
            )
        },
        state: |trial| {
            trial.at_end("p-all-acknowledged", |run| {
                run.sent(IN).all(|record| run.is_acknowledged(record))
            })
        },
    },
    // A send can time out after the append, and only an aborted transaction hides that record.
    Property {
        name: "failed-sends-are-invisible",
        scenario: |twin| {
            with_producer(|p| {
                if twin { impatient(p).transactions("till", ms(400)) } else { impatient(p) }
            })
        },
        state: |trial| {
            trial.at_end("p-failed-invisible", |run| {
                let failed: BTreeSet<_> = run.failed(IN).map(Record::number).collect();
                run.stored(IN).all(|record| !failed.contains(&record.number()))
            })
        },
    },
    // One partition stalls while the consumer processes later records from another partition.
    Property {
        name: "spaced-records-are-processed-in-order",
        scenario: |twin| {
            let partitions = if twin { 1 } else { 3 };
            cluster()
                .topic(IN, |t| replicated(t).partitions(partitions))
                .producer("p1", IN, spaced)
                .consumer("c1", member)
        },
        state: |trial| trial.at_end("p-total-order", |run| in_send_order(run.processed(IN))),
    },
    // The first producer is still retrying when a second producer writes a later update of the same
    // key.
    Property {
        name: "later-update-wins",
        scenario: |twin| {
            let open =
                |p: ProducerBuilder| p.delivery_timeout(LONG).send(ms(2000), "account", "open");
            let close =
                |p: ProducerBuilder| p.delivery_timeout(LONG).send(ms(3000), "account", "closed");
            if twin {
                with_producer(|p| close(open(p)))
            } else {
                with_producer(open).producer("p2", IN, close)
            }
        },
        state: |trial| {
            trial.at_end("p-later-wins", |run| {
                run.stored(IN).next_back().map(Record::value) == Some("closed")
            })
        },
    },
    // The consumer crashes between processing a record and committing its offset.
    Property {
        name: "commit-per-record-never-reprocesses",
        scenario: |twin| {
            let commit = if twin { Commit::BeforeProcessing } else { Commit::AfterEachRecord };
            with_topic(replicated).consumer("c1", |c| member(c).commit(commit)).allow(Harm::Skipped)
        },
        state: |trial| {
            trial.at_end("p-processed-once", |run| distinct(run.processed(IN).map(Record::number)))
        },
    },
    // An automatic commit includes records that are still in the worker's queue when the consumer
    // crashes.
    Property {
        name: "auto-commit-processes-everything",
        scenario: |twin| {
            with_topic(replicated)
                .consumer("c1", |c| {
                    member(c).processing_time(ms(50)).commit(Commit::Auto).worker_thread(!twin)
                })
                .allow(Harm::Skipped)
        },
        state: |trial| trial.at_end("p-worker-complete", all_processed),
    },
    // A consumer that restarts before its first commit resets its position to the end of the log.
    Property {
        name: "early-subscriber-misses-nothing",
        scenario: |twin| {
            let reset = if twin { "earliest" } else { "latest" };
            with_producer(|p| load(p).during(ms(3000)..ms(7000)))
                .consumer("c1", |c| {
                    member(c).commit(Commit::AfterProcessing).config("auto.offset.reset", reset)
                })
                .allow(Harm::Skipped)
        },
        state: |trial| trial.at_end("p-subscriber-complete", all_processed),
    },
    // Retention deletes unread records while the consumer is unavailable.
    Property {
        name: "retention-outlasts-outages",
        scenario: |twin| {
            with_topic(|t| {
                replicated(t).segment_time(ms(500)).retention(if twin {
                    LONG * 12
                } else {
                    ms(3000)
                })
            })
            .server_config("log.retention.check.interval.ms", 250)
            .consumer("c1", member)
            .allow(Harm::Skipped)
        },
        state: |trial| trial.at_end("p-read-before-deletion", all_processed),
    },
    // A fault makes a transaction time out after a read_uncommitted consumer has received its
    // records.
    Property {
        name: "no-dirty-reads-without-planned-aborts",
        scenario: |twin| {
            let level =
                if twin { IsolationLevel::ReadCommitted } else { IsolationLevel::ReadUncommitted };
            with_producer(|p| {
                impatient(p).transactions("till", ms(500)).config("transaction.timeout.ms", 2500)
            })
            .consumer("c1", |c| member(c).isolation_level(level))
        },
        state: |trial| trial.at_end("p-no-dirty-read", reads_are_stored),
    },
    // An idempotent producer cannot detect that a reprocessed input creates the same output again.
    Property {
        name: "at-most-one-receipt-per-payment",
        scenario: |twin| {
            let commit = if twin { Commit::InTransaction } else { Commit::AfterProcessing };
            let output = |p: ProducerBuilder| {
                if twin { p.config("transactional.id", "receipts") } else { p }
            };
            with_topic(replicated).topic(OUT, replicated).consumer("c1", |c| {
                member(c).commit(commit).writes_to(OUT, |p| output(p).delivery_timeout(LONG))
            })
        },
        state: |trial| {
            trial.at_end("p-one-receipt", |run| distinct(inputs_of_receipts(run).into_iter()))
        },
    },
    // The pipeline commits an input offset, and then a failover removes the output that only the
    // leader had.
    Property {
        name: "every-payment-has-a-receipt",
        scenario: |twin| {
            let output = |p: ProducerBuilder| {
                p.acks(if twin { Acks::All } else { Acks::Leader }).delivery_timeout(LONG)
            };
            with_topic(replicated).topic(OUT, replicated).consumer("c1", |c| {
                member(c).commit(Commit::AfterProcessing).writes_to(OUT, output)
            })
        },
        state: |trial| {
            trial.at_end("p-has-receipt", |run| {
                let inputs = inputs_of_receipts(run);
                run.acknowledged(IN).all(|record| inputs.contains(&record.number()))
            })
        },
    },
    // A coordinator that is alone in the ISR of the offsets topic loses commits, so a restarted
    // consumer reprocesses records.
    Property {
        name: "commit-first-never-reprocesses",
        scenario: |twin| {
            with_topic(|t| replicated(t).partitions(3))
                .server_config("min.insync.replicas", if twin { 2 } else { 1 })
                .consumer("c1", |c| member(c).commit(Commit::BeforeProcessing))
                .consumer("c2", |c| member(c).commit(Commit::BeforeProcessing))
                .allow(Harm::Skipped)
        },
        state: |trial| {
            trial.at_end("p-commits-survive", |run| distinct(run.processed(IN).map(Record::number)))
        },
    },
];
