//! A second set of twenty false properties and their true twins, written from the documentation
//! alone (model-labelled).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tribunal::check::Harm;
use tribunal::config::IsolationLevel;
use tribunal::{
    Acks, Commit, ConsumerBuilder, ProducerBuilder, Record, RunState, Scenario, ScenarioBuilder,
    TopicBuilder,
};

use super::Property;

const ORDERS: &str = "orders";
const INVOICES: &str = "invoices";
/// A time in milliseconds that exceeds the total length of all faults in a case.
const LONG_MS: u64 = 300_000;

const fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

fn unsynced_cluster() -> ScenarioBuilder {
    Scenario::builder("shop").toml("profile = 'fast'").duration(ms(8000))
}

/// Returns a cluster in which all topics, including the internal topics, survive two overlapping
/// power failures.
fn cluster() -> ScenarioBuilder {
    unsynced_cluster()
        .server_config("min.insync.replicas", 2)
        .server_config("log.flush.interval.messages", 1)
}

fn durable(topic: TopicBuilder) -> TopicBuilder {
    topic.replication_factor(3).min_insync_replicas(2).flush_messages(1)
}

fn long_timeouts(producer: ProducerBuilder) -> ProducerBuilder {
    producer.delivery_timeout(ms(LONG_MS)).config("max.block.ms", LONG_MS)
}

fn load(producer: ProducerBuilder) -> ProducerBuilder {
    long_timeouts(producer).records_per_second(20).keys(4)
}

fn shop(producer: impl FnOnce(ProducerBuilder) -> ProducerBuilder) -> ScenarioBuilder {
    cluster().topic(ORDERS, durable).producer("till", ORDERS, producer)
}

fn member(consumer: ConsumerBuilder) -> ConsumerBuilder {
    consumer
        .group("billing")
        .subscribe([ORDERS])
        .read_from_earliest()
        .max_poll_records(10)
        .processing_time(ms(10))
}

fn two_members(configure: impl Fn(ConsumerBuilder) -> ConsumerBuilder) -> ScenarioBuilder {
    cluster()
        .topic(ORDERS, |topic| durable(topic).partitions(2))
        .producer("till", ORDERS, |till| load(till).keys(16))
        .consumer("c1", |consumer| configure(member(consumer)))
        .consumer("c2", |consumer| configure(member(consumer)))
}

fn pipeline(
    commit: Commit,
    output: impl FnOnce(ProducerBuilder) -> ProducerBuilder,
) -> ScenarioBuilder {
    shop(load).topic(INVOICES, durable).consumer("c1", |consumer| {
        member(consumer)
            .isolation_level(IsolationLevel::ReadCommitted)
            .commit(commit)
            .writes_to(INVOICES, output)
    })
}

/// Returns a scenario with frequent retention checks and compaction. The load starts after the
/// consumer has joined its group.
fn cleaned(configure: impl FnOnce(TopicBuilder) -> TopicBuilder) -> ScenarioBuilder {
    cluster()
        .server_config("log.retention.check.interval.ms", 200)
        .server_config("log.cleaner.backoff.ms", 200)
        .topic(ORDERS, |topic| configure(durable(topic).segment_time(ms(500))))
        .producer("till", ORDERS, |till| load(till).during(ms(1500)..ms(8000)))
        .consumer("c1", |consumer| member(consumer).commit(Commit::AfterProcessing))
        .allow(Harm::Skipped)
}

fn is_unique<T: Ord>(mut items: impl Iterator<Item = T>) -> bool {
    let mut seen = BTreeSet::new();
    items.all(|item| seen.insert(item))
}

/// Returns whether the first occurrences of the records are in the order in which they were sent.
fn is_in_send_order<'a>(records: impl Iterator<Item = &'a Record>) -> bool {
    let mut seen = BTreeSet::new();
    records.map(Record::number).filter(|number| seen.insert(*number)).is_sorted()
}

fn all_processed(run: RunState<'_>) -> bool {
    run.acknowledged(ORDERS).all(|record| run.times_processed(record) > 0)
}

fn none_reprocessed(run: RunState<'_>) -> bool {
    is_unique(run.processed(ORDERS).map(Record::number))
}

fn all_received_are_stored(run: RunState<'_>) -> bool {
    run.received(ORDERS).all(|record| run.times_stored(record) > 0)
}

/// Returns the number of the order for each stored invoice.
fn invoiced(run: RunState<'_>) -> Vec<usize> {
    run.stored(INVOICES).filter_map(|invoice| run.input_of(invoice)).map(Record::number).collect()
}

pub const PROPERTIES: &[Property] = &[
    // Both replicas can lose power before they sync an acknowledged record.
    Property {
        name: "two-replicas-durable",
        scenario: |twin| {
            unsynced_cluster()
                .topic(ORDERS, |topic| {
                    let topic = topic.replication_factor(2).min_insync_replicas(2);
                    if twin { topic.flush_messages(1) } else { topic }
                })
                .producer("till", ORDERS, load)
        },
        state: |trial| {
            trial.at_end("p-durable", |run| {
                run.acknowledged(ORDERS).all(|record| run.times_stored(record) > 0)
            })
        },
    },
    // With acks=1, a new leader reuses offsets that the old leader acknowledged.
    Property {
        name: "unique-offsets",
        scenario: |twin| {
            shop(|till| {
                load(till).idempotence(false).acks(if twin { Acks::All } else { Acks::Leader })
            })
        },
        state: |trial| {
            trial.at_end("p-unique-offsets", |run| {
                is_unique(run.acknowledged(ORDERS).filter_map(Record::offset))
            })
        },
    },
    // An unclean election discards records that a consumer has already received.
    Property {
        name: "received-records-survive",
        scenario: |twin| {
            cluster()
                .topic(ORDERS, |topic| {
                    durable(topic).min_insync_replicas(1).unclean_leader_election(!twin)
                })
                .producer("till", ORDERS, load)
                .consumer("c1", member)
                .allow(Harm::Skipped)
        },
        state: |trial| trial.at_end("p-received-records-survive", all_received_are_stored),
    },
    // If the ISR shrinks to the leader, acks=all waits for only one replica.
    Property {
        name: "acknowledged-on-two-replicas",
        scenario: |twin| {
            let minimum = if twin { 2 } else { 1 };
            cluster()
                .topic(ORDERS, |topic| durable(topic).min_insync_replicas(minimum))
                .producer("till", ORDERS, load)
        },
        state: |trial| {
            trial.always("p-two-replicas", |run| {
                run.acknowledged(ORDERS).all(|record| run.replicas_with(record) >= 2)
            })
        },
    },
    // Without idempotence, even one retry after a lost response creates a duplicate.
    Property {
        name: "stored-at-most-once",
        scenario: |twin| shop(|till| load(till).idempotence(false).retries(u32::from(!twin))),
        state: |trial| {
            trial.at_end("p-stored-at-most-once", |run| {
                is_unique(run.stored(ORDERS).map(Record::number))
            })
        },
    },
    // With several requests in flight, a later batch can succeed before a rejected batch is
    // retried.
    Property {
        name: "partition-order",
        scenario: |twin| {
            shop(|till| load(till).idempotence(false).max_in_flight(if twin { 1 } else { 5 }))
        },
        state: |trial| {
            trial.at_end("p-partition-order", |run| is_in_send_order(run.stored(ORDERS)))
        },
    },
    // Even with one request in flight, a request that timed out can arrive late and overwrite a
    // newer value.
    Property {
        name: "last-write-wins",
        scenario: |twin| shop(|till| load(till).max_in_flight(1).idempotence(twin)),
        state: |trial| {
            trial.at_end("p-last-write-wins", |run| {
                let latest: BTreeMap<_, _> =
                    run.stored(ORDERS).map(|record| (record.key(), record.number())).collect();
                run.acknowledged(ORDERS).all(|record| {
                    latest.get(record.key()).is_some_and(|last| *last >= record.number())
                })
            })
        },
    },
    // An outage of one partition delays its records while the consumer receives later records from
    // other partitions.
    Property {
        name: "order-across-keys",
        scenario: |twin| {
            cluster()
                .topic(ORDERS, |topic| durable(topic).partitions(if twin { 1 } else { 3 }))
                .producer("till", ORDERS, |till| {
                    (5..19).fold(long_timeouts(till), |till, n| {
                        till.send(ms(400 * n), &format!("k{n}"), &format!("v{n}"))
                    })
                })
                .consumer("c1", member)
        },
        state: |trial| {
            trial.at_end("p-order-across-keys", |run| is_in_send_order(run.received(ORDERS)))
        },
    },
    // The delivery timeout can expire after the leader has appended the record.
    Property {
        name: "failed-means-not-stored",
        scenario: |twin| {
            shop(|till| {
                load(till).request_timeout(ms(1000)).delivery_timeout(ms(if twin {
                    LONG_MS
                } else {
                    2000
                }))
            })
        },
        state: |trial| {
            trial.at_end("p-failed-means-not-stored", |run| {
                let failed: BTreeSet<_> = run.failed(ORDERS).map(Record::number).collect();
                run.stored(ORDERS).all(|record| !failed.contains(&record.number()))
            })
        },
    },
    // The producer exhausts five retries while the ISR is too small.
    Property {
        name: "every-send-succeeds",
        scenario: |twin| {
            shop(|till| {
                load(till).during(ms(1000)..ms(8000)).retries(if twin { 1_000_000 } else { 5 })
            })
        },
        state: |trial| {
            trial.at_end("p-every-send-succeeds", |run| {
                run.sent(ORDERS).all(|record| run.is_acknowledged(record))
            })
        },
    },
    // A consumer can crash after it commits records and before it processes them.
    Property {
        name: "group-processes-all",
        scenario: |twin| {
            two_members(|consumer| {
                consumer.commit(if twin {
                    Commit::AfterProcessingAsync
                } else {
                    Commit::BeforeProcessing
                })
            })
            .allow(Harm::Skipped)
        },
        state: |trial| trial.at_end("p-group-processes-all", all_processed),
    },
    // A consumer that commits after each record can still crash or lose its partition before a
    // commit.
    Property {
        name: "group-never-reprocesses",
        scenario: |twin| {
            two_members(|consumer| {
                consumer.commit(if twin {
                    Commit::BeforeProcessing
                } else {
                    Commit::AfterEachRecord
                })
            })
            .allow(Harm::Skipped)
        },
        state: |trial| trial.at_end("p-group-never-reprocesses", none_reprocessed),
    },
    // Auto-commit includes the records in the worker's queue, which a crash discards.
    Property {
        name: "worker-processes-all",
        scenario: |twin| {
            shop(load)
                .consumer("c1", |consumer| {
                    member(consumer)
                        .processing_time(ms(30))
                        .commit(Commit::Auto)
                        .worker_thread(!twin)
                })
                .allow(Harm::Skipped)
        },
        state: |trial| trial.at_end("p-worker-processes-all", all_processed),
    },
    // A consumer that crashes before its first commit restarts at the end of the log.
    Property {
        name: "new-group-processes-all",
        scenario: |twin| {
            let reset = if twin { "earliest" } else { "latest" };
            shop(|till| load(till).during(ms(2500)..ms(8000)))
                .consumer("c1", |consumer| {
                    member(consumer)
                        .commit(Commit::AfterProcessing)
                        .config("auto.offset.reset", reset)
                })
                .allow(Harm::Skipped)
        },
        state: |trial| trial.at_end("p-new-group-processes-all", all_processed),
    },
    // If both replicas of the offsets topic lose unsynced commits, an at-most-once consumer can
    // resume at an older offset.
    Property {
        name: "commits-survive",
        scenario: |twin| {
            let cluster = if twin {
                cluster()
            } else {
                unsynced_cluster().server_config("min.insync.replicas", 2)
            };
            cluster
                .server_config("offsets.topic.replication.factor", 2)
                .topic(ORDERS, durable)
                .producer("till", ORDERS, load)
                .consumer("c1", |consumer| member(consumer).commit(Commit::BeforeProcessing))
                .allow(Harm::Skipped)
        },
        state: |trial| trial.at_end("p-commits-survive", none_reprocessed),
    },
    // A crash between the output and the commit duplicates the output, even with an idempotent
    // producer.
    Property {
        name: "invoiced-at-most-once",
        scenario: |twin| {
            if twin {
                pipeline(Commit::InTransaction, |output| {
                    output.config("transactional.id", "invoicer")
                })
            } else {
                pipeline(Commit::AfterProcessing, |output| output)
            }
        },
        state: |trial| {
            trial.at_end("p-invoiced-at-most-once", |run| is_unique(invoiced(run).into_iter()))
        },
    },
    // With acks=1, a failover can lose an output record whose input offset is already committed.
    Property {
        name: "every-order-invoiced",
        scenario: |twin| {
            let acks = if twin { Acks::All } else { Acks::Leader };
            pipeline(Commit::AfterProcessing, |output| {
                long_timeouts(output).idempotence(false).acks(acks)
            })
        },
        state: |trial| {
            trial.at_end("p-every-order-invoiced", |run| {
                let invoiced = invoiced(run);
                run.acknowledged(ORDERS).all(|order| invoiced.contains(&order.number()))
            })
        },
    },
    // The application never chooses to abort, but a transaction can time out after a consumer has
    // received its records.
    Property {
        name: "no-dirty-reads",
        scenario: |twin| {
            let level =
                if twin { IsolationLevel::ReadCommitted } else { IsolationLevel::ReadUncommitted };
            shop(|till| {
                till.records_per_second(20)
                    .transactions("till", ms(500))
                    .config("transaction.timeout.ms", 2000)
            })
            .consumer("c1", |consumer| member(consumer).isolation_level(level))
        },
        state: |trial| trial.at_end("p-no-dirty-reads", all_received_are_stored),
    },
    // Retention deletes unread records during a consumer outage.
    Property {
        name: "processed-before-expiry",
        scenario: |twin| cleaned(|topic| topic.retention(ms(if twin { LONG_MS } else { 3000 }))),
        state: |trial| trial.at_end("p-processed-before-expiry", all_processed),
    },
    // Compaction removes the intermediate values of a key during a consumer outage.
    Property {
        name: "every-update-processed",
        scenario: |twin| {
            cleaned(|topic| {
                topic.compacted().config("min.compaction.lag.ms", if twin { LONG_MS } else { 1000 })
            })
        },
        state: |trial| trial.at_end("p-every-update-processed", all_processed),
    },
];
