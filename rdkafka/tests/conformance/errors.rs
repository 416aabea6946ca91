//! The errors that clients report when brokers fail.

use std::collections::BTreeSet;

use rdkafka::Offset;
use rdkafka::consumer::{Consumer, StreamConsumer};
use rdkafka::producer::{BaseProducer, Producer};

use crate::producers::send;
use crate::support::{LoggingContext, TIMEOUT, list, ms, read, take};

/// Removes the repetitions from a list of errors, whose number depends on timing.
fn distinct(lines: Vec<String>) -> BTreeSet<String> {
    lines.into_iter().collect()
}

case! { a_crashed_leader_is_an_error_of_recv(kafka, with "faults = [{ at = '3s', crash = 'b2' }]") {
    kafka.fill("orders", 0, 1).await;
    let context = LoggingContext::default();
    let consumer: StreamConsumer<LoggingContext> = kafka.consumer_with(context.clone(), &[]);
    consumer.assign(&list(&[("orders", 0, Offset::Beginning)])).unwrap();
    kafka.log_value(take(&consumer, 1).await);
    kafka.log_value(distinct(read(&consumer, 7_000).await));
    kafka.log_value(distinct(context.0.lines()));
    kafka.fill("orders", 0, 1).await;
    kafka.log_value((take(&consumer, 1).await, consumer.client().fatal_error()));
} => [
    "[orders-0@0]",
    "{BrokerTransportFailure}",
    "{callback BrokerTransportFailure}",
    "([orders-0@1], None)"
] }

case! { a_crashed_coordinator_is_an_error_of_recv(kafka, with "faults = [{ at = '4s', crash = 'coordinator(g)' }]") {
    let consumer = kafka.consumer(&[]);
    consumer.subscribe(&["orders"]).unwrap();
    kafka.log_value(distinct(read(&consumer, 8_000).await));
} => ["{BrokerTransportFailure}"] }

case! { a_dropped_response_is_not_an_error(kafka, with "faults = [{ at = '3s', response = 'Fetch=drop' }]") {
    let consumer = kafka.assigned_consumer(Offset::Beginning, &[]);
    kafka.log_value(read(&consumer, 5_000).await);
} => ["[]"] }

case! { a_consumer_reports_that_all_brokers_are_down(kafka, with "faults = [{ at = '3s', crash = ['b1', 'b2', 'b3'] }]") {
    let consumer = kafka.assigned_consumer(Offset::Beginning, &[]);
    kafka.log_value(distinct(read(&consumer, 8_000).await));
} => ["{AllBrokersDown, BrokerTransportFailure}"] }

case! { a_request_timeout_is_not_an_error(kafka, with "faults = [{ at = '3s', pause = 'b2', resume-after = '4s' }]") {
    let consumer = kafka.assigned_consumer(Offset::Beginning, &[("socket.timeout.ms", "1200")]);
    kafka.log_value(distinct(read(&consumer, 8_000).await));
} => ["{}"] }

case! { a_slow_follower_causes_a_duplicate(kafka, with "faults = [{ at = '3s', cut = ['b2', 'b1'], heal-after = '2s' }]") {
    let context = LoggingContext::default();
    let producer: BaseProducer<LoggingContext> = kafka.config(&[("request.timeout.ms", "1400")])
        .create_with_context(context.clone())
        .unwrap();
    for millis in [0, 3_050] {
        kafka.wait_until(millis).await;
        send(&producer, "orders", 1);
        producer.flush(TIMEOUT).unwrap();
    }
    let (_, end) = producer.client().fetch_watermarks("orders", 0, TIMEOUT).unwrap();
    kafka.log_value(end > 2);
} => ["true"] }

case! { a_producer_reports_a_crashed_leader_and_then_delivers(kafka, with "faults = [{ at = '3s', crash = 'b2' }]") {
    let context = LoggingContext::default();
    let producer: BaseProducer<LoggingContext> = kafka.config(&[])
        .create_with_context(context.clone())
        .unwrap();
    for millis in [0, 3_050] {
        kafka.wait_until(millis).await;
        send(&producer, "orders", 1);
        producer.flush(TIMEOUT).unwrap();
    }
    kafka.log_value(distinct(context.0.lines()));
} => ["{callback BrokerTransportFailure, delivered orders-0@0, delivered orders-0@1}"] }

case! { a_record_times_out_while_all_brokers_are_down(kafka, with "faults = [{ at = '2s', crash = ['b1', 'b2', 'b3'] }]") {
    let context = LoggingContext::default();
    let producer: BaseProducer<LoggingContext> = kafka.config(
        &[("message.timeout.ms", "3000")]
    ).create_with_context(context.clone()).unwrap();
    kafka.wait_until(2_500).await;
    send(&producer, "orders", 1);
    producer.poll(ms(5_000));
    kafka.log_value((distinct(context.0.lines()), producer.client().fatal_error()));
} => ["({callback AllBrokersDown, callback BrokerTransportFailure, undelivered MessageTimedOut}, None)"] }

case! { a_broker_error_reaches_the_delivery_report(kafka, with "faults = [{ at = '1ms', response = 'Produce=NOT_ENOUGH_REPLICAS,times=2' }]") {
    for retries in ["0", "1"] {
        let producer = kafka.producer(&[("retries", retries)]);
        send(&producer, "orders", 1);
        producer.flush(TIMEOUT).unwrap();
    }
} => ["undelivered NotEnoughReplicas", "delivered orders-0@0"] }

case! { a_fenced_static_member_has_a_fatal_error(kafka) {
    let first = kafka.consumer(&[("group.instance.id", "one")]);
    first.subscribe(&["orders"]).unwrap();
    read(&first, 3_000).await;
    let second = kafka.consumer(&[("group.instance.id", "one")]);
    second.subscribe(&["orders"]).unwrap();
    kafka.log_value(tokio::join!(read(&first, 3_000), read(&second, 3_000)));
    kafka.log_value(first.client().fatal_error().map(|(code, _)| code));
} => ["([fatal FencedInstanceId], [])", "Some(FencedInstanceId)"] }
