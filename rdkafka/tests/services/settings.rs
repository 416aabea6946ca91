//! Tests the behavior that a client's settings select and that only the simulation can observe.

use rdkafka::ClientConfig;
use rdkafka::producer::{FutureProducer, FutureRecord, Producer};
use tribunal::service::Env;
use tribunal::{Scenario, service};

use crate::support::{ms, scenario, write_order};

#[test]
fn warning_about_unsimulated_setting_omits_its_value() {
    let program = async |_: Env| {
        write_order().await;
        let mut config = ClientConfig::new();
        // The first setting is simulated, and the second has its default value.
        config.set("linger.ms", "20").set("socket.max.fails", "1").set("sasl.password", "hunter2");
        config.create().map(drop::<FutureProducer>)
    };
    let run = service("a", program).run(&scenario(&[], &[]), 0);
    assert_eq!(run.failures, []);
    assert_eq!(
        run.outcome.verdict.warnings,
        ["`a` sets `sasl.password`, which is not simulated and has no effect in this run"]
    );
}

/// A producer that uses transaction version 2 never sends `AddPartitionsToTxn`, in which case the
/// fault would not fire.
#[test]
fn transactional_producer_sends_add_partitions_to_txn() {
    let program = async |_: Env| {
        let producer: FutureProducer = ClientConfig::new().set("transactional.id", "t").create()?;
        producer.init_transactions(ms(10_000))?;
        producer.begin_transaction()?;
        producer
            .send(FutureRecord::to("orders").key("k").payload("one book"), ms(0))
            .await
            .map_err(|(error, _)| error)?;
        producer.commit_transaction(ms(10_000))
    };
    let fault = "at = '1ms', response = 'AddPartitionsToTxn=CONCURRENT_TRANSACTIONS'";
    assert_eq!(
        service("a", program).count("orders", 1).run(&scenario(&[], &[fault]), 0).failures,
        []
    );
}

/// The leader times out after the default `request.timeout.ms` of 30 s, before it removes its
/// follower from the ISR and before `socket.timeout.ms`.
#[test]
fn default_producer_retries_while_leader_waits_for_follower() {
    let text = "name = 'shop'\nduration = '80s'\nprofile = 'kafka'\n\
        cluster = { brokers = 3, config = { 'replica.lag.time.max.ms' = 60000 } }\n\
        topics = [{ name = 'orders', assignment = [[2, 1, 3]] }]\n\
        faults = [{ at = '9s', cut = ['b2', 'b1'], heal-after = '45s' }]";
    let scenario = Scenario::read(text, "shop.toml").expect("the scenario is valid");
    let program = async |_: Env| {
        tokio::time::sleep(ms(10_000)).await;
        write_order().await;
    };
    assert_eq!(service("a", program).run(&scenario, 0).outcome.stored_again, 1);
}
