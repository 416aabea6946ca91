//! Twenty false properties and their true twins, written from the documentation alone
//! (model-labelled).
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tribunal::check::Harm;
use tribunal::config::IsolationLevel;
use tribunal::{
    Acks, Commit, ConsumerBuilder, ProducerBuilder, Record, RunState, Scenario, ScenarioBuilder,
    TopicBuilder,
};

use super::Property;

fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

fn cluster() -> ScenarioBuilder {
    Scenario::builder("shop").toml("profile = 'fast'").duration(ms(8000))
}

fn replicated(topic: TopicBuilder) -> TopicBuilder {
    topic.replication_factor(3).min_insync_replicas(2)
}

fn shop(define: impl FnOnce(TopicBuilder) -> TopicBuilder) -> ScenarioBuilder {
    cluster()
        .server_config("min.insync.replicas", 2)
        .topic("orders", |topic| define(replicated(topic)))
}

fn patient(producer: ProducerBuilder) -> ProducerBuilder {
    producer.delivery_timeout(ms(300_000)).config("max.block.ms", 300_000)
}

fn load(producer: ProducerBuilder) -> ProducerBuilder {
    patient(producer).records_per_second(20).keys(4).during(ms(1000)..ms(6000))
}

fn billing(consumer: ConsumerBuilder) -> ConsumerBuilder {
    consumer.group("billing").subscribe(["orders"]).read_from_earliest()
}

fn is_unique<'a>(mut records: impl Iterator<Item = &'a Record>) -> bool {
    let mut seen = BTreeSet::new();
    records.all(|record| seen.insert(record.number()))
}

/// Returns whether the first occurrences of the records are in send order.
fn is_ordered<'a>(records: impl Iterator<Item = &'a Record>) -> bool {
    let mut seen = BTreeSet::new();
    records.map(Record::number).filter(|number| seen.insert(*number)).is_sorted()
}

fn is_durable(run: RunState<'_>) -> bool {
    run.acknowledged("orders").all(|record| run.times_stored(record) > 0)
}

fn is_all_processed(run: RunState<'_>) -> bool {
    run.acknowledged("orders").all(|record| run.times_processed(record) > 0)
}

fn is_received_stored(run: RunState<'_>) -> bool {
    run.received("orders").all(|record| run.times_stored(record) > 0)
}

pub const PROPERTIES: &[Property] = &[
    // With acks=1, a new leader reuses offsets that the old leader has already acknowledged.
    Property {
        name: "unique-offsets",
        scenario: |twin| {
            shop(|t| t).producer("p1", "orders", |p| {
                load(p).idempotence(false).acks(if twin { Acks::All } else { Acks::Leader })
            })
        },
        state: |trial| {
            trial.at_end("p-unique-offsets", |run| {
                let mut seen = BTreeSet::new();
                run.acknowledged("orders")
                    .filter_map(Record::offset)
                    .all(|offset| seen.insert(offset))
            })
        },
    },
    // The only replica loses its unsynced records in a power failure.
    Property {
        name: "single-replica-durable",
        scenario: |twin| {
            cluster()
                .topic("orders", |t| if twin { t.flush_messages(1) } else { t })
                .producer("p1", "orders", load)
        },
        state: |trial| trial.at_end("p-single-replica-durable", is_durable),
    },
    // Both replicas can lose power before either replica syncs.
    Property {
        name: "two-replicas-durable",
        scenario: |twin| {
            shop(|t| t.replication_factor(if twin { 3 } else { 2 })).producer("p1", "orders", load)
        },
        state: |trial| trial.at_end("p-two-replicas-durable", is_durable),
    },
    // With min.insync.replicas=1, the ISR can shrink to the leader, which then acknowledges records
    // alone.
    Property {
        name: "acknowledged-is-replicated",
        scenario: |twin| {
            shop(|t| t.flush_messages(1).min_insync_replicas(if twin { 2 } else { 1 }))
                .producer("p1", "orders", load)
        },
        state: |trial| {
            trial.always("p-replicated", |run| {
                run.acknowledged("orders").all(|record| run.replicas_with(record) >= 2)
            })
        },
    },
    // An unclean election discards records that a consumer has already read.
    Property {
        name: "reads-survive-elections",
        scenario: |twin| {
            cluster()
                .topic("orders", |t| {
                    t.replication_factor(2).flush_messages(1).unclean_leader_election(!twin)
                })
                .producer("p1", "orders", load)
                .consumer("c1", |c| c.assign(["orders-0"]).read_from_earliest())
                .allow(Harm::Skipped)
        },
        state: |trial| trial.at_end("p-reads-survive-elections", is_received_stored),
    },
    // Without idempotence, a retry after a lost response creates a duplicate.
    Property {
        name: "stored-once",
        scenario: |twin| shop(|t| t).producer("p1", "orders", |p| load(p).idempotence(twin)),
        state: |trial| trial.at_end("p-stored-once", |run| is_unique(run.stored("orders"))),
    },
    // With several requests in flight, a later batch can overtake a rejected batch.
    Property {
        name: "send-order",
        scenario: |twin| {
            shop(|t| t).producer("p1", "orders", |p| {
                load(p).idempotence(false).max_in_flight(if twin { 1 } else { 5 })
            })
        },
        state: |trial| trial.at_end("p-send-order", |run| is_ordered(run.stored("orders"))),
    },
    // Even with one request in flight, a timed-out request can arrive late and overwrite a key's
    // newer value.
    Property {
        name: "values-never-regress",
        scenario: |twin| {
            shop(|t| t)
                .producer("p1", "orders", |p| load(p).keys(1).max_in_flight(1).idempotence(twin))
        },
        state: |trial| {
            trial.at_end("p-values-never-regress", |run| {
                let mut latest = BTreeMap::new();
                run.stored("orders").all(|record| {
                    latest.insert(record.key(), record.number()) <= Some(record.number())
                })
            })
        },
    },
    // A failover can take longer than a short delivery timeout.
    Property {
        name: "sends-succeed",
        scenario: |twin| {
            let timeout = ms(if twin { 300_000 } else { 1500 });
            shop(|t| t).producer("p1", "orders", |p| {
                load(p).request_timeout(ms(1000)).delivery_timeout(timeout)
            })
        },
        state: |trial| {
            trial.at_end("p-sends-succeed", |run| {
                run.sent("orders").all(|record| run.is_acknowledged(record))
            })
        },
    },
    // Without retries, a lost response makes the producer report an error for a stored record.
    Property {
        name: "failed-is-not-stored",
        scenario: |twin| {
            shop(|t| t).producer("p1", "orders", |p| {
                load(p).idempotence(false).retries(if twin { 1_000_000 } else { 0 })
            })
        },
        state: |trial| {
            trial.at_end("p-failed-is-not-stored", |run| {
                let failed: BTreeSet<_> = run.failed("orders").map(Record::number).collect();
                run.stored("orders").all(|record| !failed.contains(&record.number()))
            })
        },
    },
    // A consumer that commits first skips the rest of its poll if it crashes.
    Property {
        name: "at-least-once",
        scenario: |twin| {
            let commit = if twin { Commit::AfterProcessing } else { Commit::BeforeProcessing };
            shop(|t| t.partitions(2))
                .producer("p1", "orders", load)
                .consumer("c1", |c| billing(c).processing_time(ms(20)).commit(commit))
                .consumer("c2", |c| billing(c).processing_time(ms(20)).commit(commit))
                .allow(Harm::Skipped)
        },
        state: |trial| trial.at_end("p-at-least-once", is_all_processed),
    },
    // A crash before the commit repeats the order. There is one record, so a delayed commit cannot
    // rewind the twin.
    Property {
        name: "at-most-once",
        scenario: |twin| {
            let commit = if twin { Commit::BeforeProcessing } else { Commit::AfterProcessing };
            shop(|t| t)
                .producer("p1", "orders", |p| patient(p).send(ms(3000), "a", "1"))
                .consumer("c1", |c| billing(c).processing_time(ms(200)).commit(commit))
                .consumer("c2", |c| billing(c).processing_time(ms(200)).commit(commit))
                .allow(Harm::Skipped)
        },
        state: |trial| trial.always("p-at-most-once", |run| is_unique(run.processed("orders"))),
    },
    // Auto-commit covers records that a worker thread has not processed yet, so a crash skips them.
    Property {
        name: "worker-thread",
        scenario: |twin| {
            let processing = format!("processing = {{ hands-over = {} }}", !twin);
            shop(|t| t)
                .producer("p1", "orders", load)
                .consumer("c1", |c| {
                    billing(c)
                        .commit(Commit::Auto)
                        .processing_time(ms(40))
                        .max_poll_records(10)
                        .toml(&processing)
                })
                .allow(Harm::Skipped)
        },
        state: |trial| trial.at_end("p-worker-thread", is_all_processed),
    },
    // With auto.offset.reset=latest, a consumer that restarts before its first commit skips
    // records.
    Property {
        name: "offset-reset",
        scenario: |twin| {
            let reset = if twin { "earliest" } else { "latest" };
            shop(|t| t)
                .producer("p1", "orders", |p| load(p).during(ms(3000)..ms(7000)))
                .consumer("c1", |c| {
                    billing(c).commit(Commit::AfterProcessing).config("auto.offset.reset", reset)
                })
                .allow(Harm::Skipped)
        },
        state: |trial| trial.at_end("p-offset-reset", is_all_processed),
    },
    // Retention deletes unread records during a consumer outage.
    Property {
        name: "retention-outlasts-outage",
        scenario: |twin| {
            shop(|t| t.segment_time(ms(300)).retention(ms(if twin { 3_600_000 } else { 2000 })))
                .server_config("log.retention.check.interval.ms", 200)
                .producer("p1", "orders", load)
                .consumer("c1", |c| billing(c).commit(Commit::AfterProcessing))
                .allow(Harm::Skipped)
        },
        state: |trial| trial.at_end("p-retention-outlasts-outage", is_all_processed),
    },
    // After an outage, a consumer catches up one partition at a time, which breaks the order across
    // partitions.
    Property {
        name: "global-order",
        scenario: |twin| {
            shop(|t| t.partitions(if twin { 1 } else { 3 }))
                .producer("p1", "orders", |p| {
                    (0..10)
                        .fold(patient(p), |p, n| p.send(ms(3000 + 400 * n), &format!("k{n}"), "1"))
                })
                .consumer("c1", |c| billing(c).commit(Commit::AfterProcessing))
        },
        state: |trial| trial.at_end("p-global-order", |run| is_ordered(run.processed("orders"))),
    },
    // A read_uncommitted consumer reads records of a transaction that later times out and aborts.
    Property {
        name: "no-dirty-reads",
        scenario: |twin| {
            let level =
                if twin { IsolationLevel::ReadCommitted } else { IsolationLevel::ReadUncommitted };
            shop(|t| t)
                .producer("p1", "orders", |p| {
                    load(p).transactions("till", ms(300)).config("transaction.timeout.ms", 1500)
                })
                .consumer("c1", |c| {
                    c.assign(["orders-0"]).read_from_earliest().isolation_level(level)
                })
        },
        state: |trial| trial.at_end("p-no-dirty-reads", is_received_stored),
    },
    // Without a transaction, a crash between the output and the offset commit writes the invoice
    // again.
    Property {
        name: "one-invoice-per-order",
        scenario: |twin| {
            let commit = if twin { Commit::InTransaction } else { Commit::AfterProcessing };
            shop(|t| t).topic("invoices", replicated).producer("p1", "orders", load).consumer(
                "c1",
                |c| {
                    billing(c)
                        .isolation_level(IsolationLevel::ReadCommitted)
                        .commit(commit)
                        .writes_to("invoices", patient)
                },
            )
        },
        state: |trial| {
            trial.at_end("p-one-invoice", |run| {
                is_unique(run.stored("invoices").filter_map(|output| run.input_of(output)))
            })
        },
    },
    // With acks=1 for the output, a failover loses an invoice whose input offset is already
    // committed.
    Property {
        name: "every-order-invoiced",
        scenario: |twin| {
            let acks = if twin { Acks::All } else { Acks::Leader };
            shop(|t| t).topic("invoices", replicated).producer("p1", "orders", load).consumer(
                "c1",
                |c| {
                    billing(c)
                        .commit(Commit::AfterProcessing)
                        .writes_to("invoices", |p| patient(p).idempotence(false).acks(acks))
                },
            )
        },
        state: |trial| {
            trial.at_end("p-every-order-invoiced", |run| {
                let inputs = run.stored("invoices").filter_map(|output| run.input_of(output));
                let invoiced: BTreeSet<_> = inputs.map(Record::number).collect();
                run.acknowledged("orders").all(|record| invoiced.contains(&record.number()))
            })
        },
    },
    // Compaction removes intermediate values that a lagging consumer has not read.
    Property {
        name: "every-update-seen",
        scenario: |twin| {
            let lag = if twin { 3_600_000 } else { 1500 };
            shop(|t| t.compacted().segment_time(ms(300)).config("min.compaction.lag.ms", lag))
                .server_config("log.cleaner.min.cleanable.ratio", 0.01)
                .server_config("log.cleaner.backoff.ms", 200)
                .producer("p1", "orders", load)
                .consumer("c1", |c| billing(c).commit(Commit::AfterProcessing))
                .allow(Harm::Skipped)
        },
        state: |trial| trial.at_end("p-every-update-seen", is_all_processed),
    },
];
