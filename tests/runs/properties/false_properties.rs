//! Tests that the strategy for a fault model refutes eight false properties within 50 cases, but
//! not their true twins.

use std::collections::BTreeMap;

use proptest::prelude::*;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;
use tribunal::ids::Digest;
use tribunal::testing::{self, TestFailure};
use tribunal::{
    BrokerId, ClientFact, CustomCheck, Event, Fact, FaultModel, LogFact, Offset, RunState,
    Scenario, ScenarioBuilder, TopicPartition,
};
use tribunal_tests::first_or_all;

type Settings<'a> = &'a [(&'a str, &'a str)];
type Property = (Scenario, fn(&Scenario) -> Result<(), TestFailure>);

fn shop(partitions: u32, topic: Settings, producer: Settings) -> ScenarioBuilder {
    Scenario::builder("shop")
        .toml("profile = 'fast'")
        .topic("orders", |t| {
            topic.iter().fold(
                t.partitions(partitions).replication_factor(3).config("min.insync.replicas", 2),
                |t, (k, v)| t.config(k, v),
            )
        })
        .producer("till", "orders", |p| {
            producer.iter().fold(p.records_per_second(20), |p, (k, v)| p.config(k, v))
        })
}

fn with_consumer(shop: ScenarioBuilder, id: &str, keys: &str) -> ScenarioBuilder {
    shop.consumer(id, |c| {
        c.group("g")
            .subscribe(["orders"])
            .config("auto.offset.reset", "earliest")
            .config("session.timeout.ms", 1000)
            .toml(keys)
    })
}

/// The first copies of a key's records are committed in the order in which they were sent.
#[derive(Default)]
struct KeyOrder(BTreeMap<Digest, (Vec<u8>, usize)>, u64);

impl CustomCheck for KeyOrder {
    fn name(&self) -> &'static str {
        "key-order"
    }
    fn after(&mut self, event: &Event, _: RunState<'_>) -> Result<(), String> {
        if let Fact::Client(ClientFact::SendInvoked { record, .. }) = &event.fact {
            self.0.insert(
                record.digest,
                (record.key.as_deref().unwrap_or_default().to_vec(), self.0.len()),
            );
        }
        Ok(())
    }
    fn end(&mut self, state: RunState<'_>) -> Result<(), String> {
        let mut latest = BTreeMap::new();
        for partition in state.partitions() {
            for offset in 0..state.committed_end(partition).0 {
                let Some((key, nth)) = state
                    .committed(partition, Offset(offset))
                    .and_then(|record| self.0.remove(&record.digest))
                else {
                    continue;
                };
                self.1 += 1;
                if let Some(before) = latest.insert(key, nth).filter(|before| *before > nth) {
                    return Err(format!(
                        "send {nth} is at offset {offset}, after send {before} of the same key"
                    ));
                }
            }
        }
        Ok(())
    }
    fn cases(&self) -> u64 {
        self.1
    }
}

/// Retention deletes only records that the consumer has read.
#[derive(Default)]
struct ReadBeforeDeleted(BTreeMap<TopicPartition, Offset>, u64);

impl CustomCheck for ReadBeforeDeleted {
    fn name(&self) -> &'static str {
        "read-before-deleted"
    }
    fn after(&mut self, event: &Event, state: RunState<'_>) -> Result<(), String> {
        match &event.fact {
            Fact::Client(ClientFact::PollReturned { poll }) => {
                let read = self.0.entry(poll.partition).or_default();
                *read = poll.position.max(*read);
                self.1 += 1;
            }
            Fact::Log(LogFact::SegmentDeleted { segment })
                if state.names().topic(segment.partition.topic) == "orders" =>
            {
                self.1 += 1;
                if self.0.get(&segment.partition).is_none_or(|read| *read < segment.end) {
                    return Err(format!(
                        "unread records below offset {} were deleted",
                        segment.end
                    ));
                }
            }
            _ => {}
        }
        Ok(())
    }
    fn cases(&self) -> u64 {
        self.1
    }
}

/// Two brokers have stored a record when it is acknowledged.
#[derive(Default)]
struct TwoCopies(u64);

impl CustomCheck for TwoCopies {
    fn name(&self) -> &'static str {
        "two-copies"
    }
    fn after(&mut self, event: &Event, state: RunState<'_>) -> Result<(), String> {
        let Fact::Client(ClientFact::SendAcknowledged { partition, offset: Some(offset), .. }) =
            &event.fact
        else {
            return Ok(());
        };
        self.0 += 1;
        let copies =
            (1..=3).filter(|id| state.log_end(BrokerId(*id), *partition) > Some(*offset)).count();
        if copies >= 2 {
            Ok(())
        } else {
            Err(format!("offset {offset} was acknowledged with {copies} copies"))
        }
    }
    fn cases(&self) -> u64 {
        self.0
    }
}

fn property(name: &str, holds: bool) -> Property {
    let pick = |safe, unsafe_| if holds { safe } else { unsafe_ };
    let built_in: fn(&Scenario) -> _ = |s| testing::check_seeds(s, 0..2);
    let idempotence = [("enable.idempotence", pick("true", "false"))];
    let (builder, check): (_, fn(&Scenario) -> _) = match name {
        "order" => {
            (shop(1, &[], &idempotence), |s| testing::check_seeds_with(s, 0..2, KeyOrder::default))
        }
        "durable" => {
            (shop(1, &[], &[("acks", pick("all", "1"))]).must_hold("any-ack-durable"), built_in)
        }
        "once" => (shop(1, &[], &idempotence).must_hold("no-duplicates"), built_in),
        "rebalance" => {
            let keys = format!(
                "processing = {{ per-record = '5ms', commit = '{}', promise = 'at-least-once' }}",
                pick("after", "before")
            );
            (
                with_consumer(
                    with_consumer(shop(2, &[], &[]), "c1", &keys),
                    "c2",
                    &format!("start = '3s'\n{keys}"),
                )
                .must_hold("processed-at-least-once"),
                built_in,
            )
        }
        "retention" => {
            let shop =
                shop(1, &[("retention.ms", pick("9000", "2000")), ("segment.ms", "300")], &[]);
            let shop = shop.server_config("log.retention.check.interval.ms", 200);
            (with_consumer(shop, "c1", ""), |s| {
                testing::check_seeds_with(s, 0..2, ReadBeforeDeleted::default)
            })
        }
        "copies" => (shop(1, &[("min.insync.replicas", pick("2", "1"))], &[]), |s| {
            testing::check_seeds_with(s, 0..2, TwoCopies::default)
        }),
        // Durability is also false with these settings.
        "unclean" => (
            shop(
                1,
                &[("min.insync.replicas", "1"), ("unclean.leader.election.enable", "true")],
                &[],
            )
            .must_hold("any-ack-durable"),
            built_in,
        ),
        "one_replica" => {
            let shop = Scenario::builder("shop")
                .toml("profile = 'fast'")
                .topic("orders", |t| t)
                .producer("till", "orders", |p| p.config("acks", 1).records_per_second(20));
            (shop.must_hold("any-ack-durable"), built_in)
        }
        _ => unreachable!(),
    };
    (builder.build().expect("the scenario is valid"), check)
}

fn first_failure(name: &str, holds: bool, cases: u32) -> Option<(u32, TestFailure)> {
    let (base, check) = property(name, holds);
    let (strategy, mut runner) =
        (testing::faults_in(&base, &FaultModel::default()), TestRunner::new(testing::config(1)));
    (1..=cases).find_map(|case| {
        let scenario =
            strategy.new_tree(&mut runner).expect("the strategy has no filter").current();
        let faults = scenario.faults.iter().filter(|fault| {
            fault.action.effect != tribunal_core::scenario::internal::Effect::Restart
        });
        assert!((1..=2).contains(&faults.count()), "{scenario:?}");
        Some((case, check(&scenario).err()?))
    })
}

#[test]
fn refutes_false_properties_within_50_cases() {
    let names =
        ["durable", "order", "once", "rebalance", "retention", "copies", "unclean", "one_replica"];
    let refute = |name: &str| {
        first_failure(name, false, 50).map(|(case, failure)| (case, failure.failure().check))
    };
    let refuted: Vec<_> = first_or_all(names).map(|name| (name, refute(name))).collect();
    println!("{refuted:?}");
    assert!(refuted.iter().all(|(_, refutation)| refutation.is_some()));
}

#[test]
fn accepts_true_properties() {
    for name in first_or_all(["order", "durable", "once", "rebalance", "copies"]) {
        let failure = first_failure(name, true, if tribunal_tests::is_thorough() { 50 } else { 3 });
        assert!(failure.is_none(), "{name}: {failure:?}");
    }
}
