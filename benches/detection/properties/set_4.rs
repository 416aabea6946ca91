//! A fourth set of twenty false properties and their true twins, written from the documentation
//! alone (model-labelled).
use super::Property;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tribunal::check::Harm;
use tribunal::config::IsolationLevel;
use tribunal::{
    Acks, Commit, ConsumerBuilder, ProducerBuilder, Record, RunState, Scenario, ScenarioBuilder,
    TopicBuilder,
};

const ORDERS: &str = "orders";
const INVOICES: &str = "invoices";
/// Longer than any sequence of faults.
const LONG: Duration = Duration::from_secs(600);

fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

fn cluster() -> ScenarioBuilder {
    Scenario::builder("set-4")
        .toml("profile = 'fast'")
        .duration(ms(8000))
        .server_config("min.insync.replicas", 2)
}

/// Returns a cluster that syncs every record, including the records of the internal topics.
fn synced_cluster() -> ScenarioBuilder {
    cluster().server_config("log.flush.interval.messages", 1)
}

fn durable(topic: TopicBuilder) -> TopicBuilder {
    topic.replication_factor(3).min_insync_replicas(2).flush_messages(1)
}

fn retrying(producer: ProducerBuilder) -> ProducerBuilder {
    producer.acks(Acks::All).delivery_timeout(LONG).config("max.block.ms", LONG.as_millis())
}

fn load(producer: ProducerBuilder) -> ProducerBuilder {
    retrying(producer).records_per_second(15).keys(6)
}

/// Starts the load after the consumers of a fault-free run have their positions.
fn late_load(producer: ProducerBuilder) -> ProducerBuilder {
    load(producer).during(ms(2000)..ms(7500))
}

fn short_timeouts(producer: ProducerBuilder) -> ProducerBuilder {
    late_load(producer).request_timeout(ms(500)).delivery_timeout(ms(1000))
}

fn member(consumer: ConsumerBuilder) -> ConsumerBuilder {
    consumer
        .group("billing")
        .subscribe([ORDERS])
        .read_from_earliest()
        .processing_time(ms(20))
        .max_poll_records(10)
}

fn shop(
    partitions: u32,
    producer: impl FnOnce(ProducerBuilder) -> ProducerBuilder,
) -> ScenarioBuilder {
    synced_cluster()
        .topic(ORDERS, |t| durable(t).partitions(partitions))
        .producer("p1", ORDERS, producer)
}

fn pipeline(stage: impl FnOnce(ConsumerBuilder) -> ConsumerBuilder) -> ScenarioBuilder {
    shop(2, load).topic(INVOICES, durable).consumer("c1", |c| stage(member(c)))
}

fn distinct<T: Ord>(mut items: impl Iterator<Item = T>) -> bool {
    let mut seen = BTreeSet::new();
    items.all(|item| seen.insert(item))
}

/// Returns whether the first occurrences of the records of each key are in send order.
fn in_key_order<'a>(records: impl Iterator<Item = &'a Record>) -> bool {
    let (mut seen, mut latest) = (BTreeSet::new(), BTreeMap::new());
    records
        .filter(|r| seen.insert(r.number()))
        .all(|r| latest.insert(r.key(), r.number()) < Some(r.number()))
}

fn all_processed(run: RunState<'_>) -> bool {
    run.acknowledged(ORDERS).all(|r| run.times_processed(r) > 0)
}

fn all_invoiced(run: RunState<'_>) -> bool {
    let invoiced: BTreeSet<_> =
        run.stored(INVOICES).filter_map(|r| run.input_of(r)).map(Record::number).collect();
    run.acknowledged(ORDERS).all(|r| invoiced.contains(&r.number()))
}

fn received_are_stored(run: RunState<'_>) -> bool {
    run.received(ORDERS).all(|r| run.times_stored(r) > 0)
}

pub const PROPERTIES: &[Property] = &[
    // With acks=1, a new leader reuses offsets that the old leader has acknowledged.
    Property {
        name: "unique-offsets",
        scenario: |twin| {
            shop(1, |p| {
                load(p).idempotence(false).acks(if twin { Acks::All } else { Acks::Leader })
            })
        },
        state: |trial| {
            trial.always("p-unique-offsets", |run| {
                distinct(run.acknowledged(ORDERS).filter_map(Record::offset))
            })
        },
    },
    // Both replicas lose power before they sync an acknowledged record.
    Property {
        name: "two-replicas-durable",
        scenario: |twin| {
            let servers = if twin { synced_cluster() } else { cluster() };
            servers
                .topic(ORDERS, |t| t.replication_factor(2).min_insync_replicas(2))
                .producer("p1", ORDERS, load)
        },
        state: |trial| {
            trial.at_end("p-two-replicas-durable", |run| {
                run.acknowledged(ORDERS).all(|r| run.times_stored(r) > 0)
            })
        },
    },
    // The ISR shrinks to the leader, which then acknowledges unreplicated records despite acks=all.
    Property {
        name: "acks-are-replicated",
        scenario: |twin| {
            cluster()
                .topic(ORDERS, |t| durable(t).min_insync_replicas(if twin { 2 } else { 1 }))
                .producer("p1", ORDERS, load)
        },
        state: |trial| {
            trial.always("p-acks-are-replicated", |run| {
                run.acknowledged(ORDERS).all(|r| run.replicas_with(r) >= 2)
            })
        },
    },
    // An unclean election removes records that a consumer has already received.
    Property {
        name: "no-phantom-reads",
        scenario: |twin| {
            synced_cluster()
                .topic(ORDERS, |t| {
                    t.replication_factor(2).min_insync_replicas(1).unclean_leader_election(!twin)
                })
                .producer("p1", ORDERS, load)
                .consumer("c1", |c| c.assign(["orders-0"]).read_from_earliest())
                .allow(Harm::Skipped)
        },
        state: |trial| trial.at_end("p-no-phantom-reads", received_are_stored),
    },
    // Even one retry after a lost response duplicates a batch.
    Property {
        name: "stored-at-most-once",
        scenario: |twin| {
            shop(1, |p| load(p).idempotence(false).max_in_flight(1).retries(u32::from(!twin)))
        },
        state: |trial| {
            trial.at_end("p-stored-at-most-once", |run| {
                distinct(run.stored(ORDERS).map(Record::number))
            })
        },
    },
    // A timed-out request arrives after its retry and later batches, even with one request in
    // flight.
    Property {
        name: "no-stale-overwrite",
        scenario: |twin| {
            shop(1, |p| {
                load(p).keys(1).max_in_flight(1).request_timeout(ms(1000)).idempotence(twin)
            })
        },
        state: |trial| {
            trial.at_end("p-no-stale-overwrite", |run| {
                // A whole batch may repeat, but no record may follow one that was sent after its
                // acknowledgment.
                let sent: BTreeMap<_, _> =
                    run.sent(ORDERS).map(|r| (r.number(), r.time())).collect();
                let acknowledged: BTreeMap<_, _> =
                    run.acknowledged(ORDERS).map(|r| (r.number(), r.time())).collect();
                let mut newest = None;
                run.stored(ORDERS).all(|r| {
                    newest = newest.max(sent.get(&r.number()).copied());
                    acknowledged.get(&r.number()).is_none_or(|time| Some(*time) >= newest)
                })
            })
        },
    },
    // One partition stalls while the other partitions deliver later records.
    Property {
        name: "total-order",
        scenario: |twin| {
            let spaced = |p| {
                (0..16_u64).fold(retrying(p), |p, n| {
                    p.send(ms(2000 + 350 * n), &format!("k{n}"), &format!("v{n}"))
                })
            };
            shop(if twin { 1 } else { 3 }, spaced)
                .consumer("c1", |c| member(c).commit(Commit::AfterProcessing))
        },
        state: |trial| {
            trial.always("p-total-order", |run| {
                let mut seen = BTreeSet::new();
                run.processed(ORDERS)
                    .map(Record::number)
                    .filter(|number| seen.insert(*number))
                    .is_sorted()
            })
        },
    },
    // An outage outlasts the delivery timeout, so some records expire and later records are stored.
    Property {
        name: "no-gaps",
        scenario: |twin| {
            shop(1, |p| short_timeouts(p).delivery_timeout(if twin { LONG } else { ms(2500) }))
        },
        state: |trial| {
            trial.at_end("p-no-gaps", |run| {
                run.stored(ORDERS).zip(run.sent(ORDERS)).all(|(a, b)| a.number() == b.number())
            })
        },
    },
    // A send can time out after its append, and only an aborted transaction hides that record.
    Property {
        name: "failed-means-absent",
        scenario: |twin| {
            shop(1, |p| {
                if twin {
                    short_timeouts(p).transactions("shop", ms(300))
                } else {
                    short_timeouts(p)
                }
            })
        },
        state: |trial| {
            trial.at_end("p-failed-means-absent", |run| {
                let failed: BTreeSet<_> = run.failed(ORDERS).map(Record::number).collect();
                run.stored(ORDERS).all(|r| !failed.contains(&r.number()))
            })
        },
    },
    // A transaction times out after a read_uncommitted consumer has received its records.
    Property {
        name: "no-dirty-reads",
        scenario: |twin| {
            let level =
                if twin { IsolationLevel::ReadCommitted } else { IsolationLevel::ReadUncommitted };
            shop(2, |p| {
                load(p).transactions("shop", ms(400)).config("transaction.timeout.ms", 2000)
            })
            .consumer("c1", |c| {
                c.assign(["orders-0", "orders-1"]).read_from_earliest().isolation_level(level)
            })
        },
        state: |trial| trial.at_end("p-no-dirty-reads", received_are_stored),
    },
    // The consumer crashes after an automatic commit of records that its worker has not processed.
    Property {
        name: "worker-processes-all",
        scenario: |twin| {
            let automatic = |c| {
                member(c)
                    .commit(Commit::Auto)
                    .config("auto.commit.interval.ms", 200)
                    .processing_time(ms(50))
            };
            shop(1, load).consumer("c1", |c| automatic(c).worker_thread(!twin)).allow(Harm::Skipped)
        },
        state: |trial| trial.at_end("p-worker-processes-all", all_processed),
    },
    // A member crashes or is evicted between processing a record and committing its offset.
    Property {
        name: "charged-at-most-once",
        scenario: |twin| {
            let define = |c| {
                member(c).commit(if twin {
                    Commit::BeforeProcessing
                } else {
                    Commit::AfterEachRecord
                })
            };
            shop(2, late_load).consumer("c1", define).consumer("c2", define).allow(Harm::Skipped)
        },
        state: |trial| {
            trial.always("p-charged-at-most-once", |run| {
                distinct(run.processed(ORDERS).map(Record::number))
            })
        },
    },
    // The only replica of the offsets topic loses unsynced commits, and the consumer resumes at an
    // older offset.
    Property {
        name: "commits-survive",
        scenario: |twin| {
            let servers = if twin { synced_cluster() } else { cluster() };
            servers
                .server_config("min.insync.replicas", 1)
                .server_config("offsets.topic.replication.factor", 1)
                .topic(ORDERS, durable)
                .producer("p1", ORDERS, load)
                .consumer("c1", |c| member(c).commit(Commit::BeforeProcessing))
                .allow(Harm::Skipped)
        },
        state: |trial| {
            trial.always("p-commits-survive", |run| {
                distinct(run.processed(ORDERS).map(Record::number))
            })
        },
    },
    // The consumer restarts before its first commit and resets its position to the end of the log.
    Property {
        name: "new-group-reads-all",
        scenario: |twin| {
            let reset = if twin { "earliest" } else { "latest" };
            shop(2, late_load)
                .consumer("c1", |c| {
                    member(c).commit(Commit::AfterProcessing).config("auto.offset.reset", reset)
                })
                .allow(Harm::Skipped)
        },
        state: |trial| trial.at_end("p-new-group-reads-all", all_processed),
    },
    // A paused member processes records that it has already committed after the new owner has
    // processed later ones.
    Property {
        name: "handover-keeps-order",
        scenario: |twin| {
            let define = |c| {
                member(c).commit(if twin {
                    Commit::AfterProcessing
                } else {
                    Commit::BeforeProcessing
                })
            };
            shop(2, late_load).consumer("c1", define).consumer("c2", define).allow(Harm::Skipped)
        },
        state: |trial| {
            trial.always("p-handover-keeps-order", |run| in_key_order(run.processed(ORDERS)))
        },
    },
    // The application crashes between its output and its commit, and idempotence does not span a
    // restart.
    Property {
        name: "one-invoice-per-order",
        scenario: |twin| {
            pipeline(|c| {
                if twin {
                    c.commit(Commit::InTransaction)
                        .writes_to(INVOICES, |p| retrying(p).config("transactional.id", "billing"))
                } else {
                    c.commit(Commit::AfterProcessing).writes_to(INVOICES, retrying)
                }
            })
        },
        state: |trial| {
            trial.at_end("p-one-invoice-per-order", |run| {
                distinct(run.stored(INVOICES).filter_map(|r| run.input_of(r)).map(Record::number))
            })
        },
    },
    // An automatic commit does not wait for the buffered output, which a crash then discards.
    Property {
        name: "every-order-invoiced",
        scenario: |twin| {
            let commit = if twin { Commit::AfterProcessing } else { Commit::Auto };
            pipeline(|c| c.commit(commit).writes_to(INVOICES, |p| retrying(p).linger(ms(30))))
                .allow(Harm::Skipped)
        },
        state: |trial| trial.at_end("p-every-order-invoiced", all_invoiced),
    },
    // With acks=1 for the output, a failover loses an invoice whose order is never reprocessed.
    Property {
        name: "invoices-survive-failover",
        scenario: |twin| {
            let acks = if twin { Acks::All } else { Acks::Leader };
            pipeline(|c| {
                c.commit(Commit::AfterProcessing)
                    .writes_to(INVOICES, |p| retrying(p).idempotence(false).acks(acks))
            })
        },
        state: |trial| trial.at_end("p-invoices-survive-failover", all_invoiced),
    },
    // Retention deletes unread segments while the consumer is down.
    Property {
        name: "read-before-retention",
        scenario: |twin| {
            synced_cluster()
                .server_config("log.retention.check.interval.ms", 200)
                .topic(ORDERS, |t| {
                    durable(t).segment_time(ms(500)).retention(if twin { LONG } else { ms(2000) })
                })
                .producer("p1", ORDERS, late_load)
                .consumer("c1", |c| member(c).commit(Commit::AfterProcessing))
                .allow(Harm::Skipped)
        },
        state: |trial| trial.at_end("p-read-before-retention", all_processed),
    },
    // Compaction removes intermediate updates while the consumer is down.
    Property {
        name: "sees-every-update",
        scenario: |twin| {
            let lag = if twin { LONG } else { ms(1000) };
            let changelog = |t| {
                durable(t)
                    .compacted()
                    .segment_time(ms(500))
                    .config("min.cleanable.dirty.ratio", "0.01")
            };
            synced_cluster()
                .server_config("log.cleaner.backoff.ms", 200)
                .topic(ORDERS, |t| changelog(t).config("min.compaction.lag.ms", lag.as_millis()))
                .producer("p1", ORDERS, |p| late_load(p).keys(2))
                .consumer("c1", |c| member(c).commit(Commit::AfterProcessing))
                .allow(Harm::Skipped)
        },
        state: |trial| trial.at_end("p-sees-every-update", all_processed),
    },
];
