//! Transactions and the classes of their errors.

use rdkafka::Offset;
use rdkafka::consumer::Consumer;
use rdkafka::producer::{BaseProducer, Producer};

use crate::producers::send;
use crate::support::{Kafka, LoggingContext, TIMEOUT, format_result, list, ms, read, take};

const ID: (&str, &str) = ("transactional.id", "t");

fn producer_in_transaction(kafka: &Kafka) -> BaseProducer<LoggingContext> {
    let producer = kafka.producer(&[ID]);
    producer.init_transactions(TIMEOUT).unwrap();
    producer.begin_transaction().unwrap();
    producer
}

case! { aborted_records_are_hidden_by_default(kafka) {
    let producer = producer_in_transaction(&kafka);
    send(&producer, "orders", 1);
    producer.flush(TIMEOUT).unwrap();
    producer.abort_transaction(TIMEOUT).unwrap();
    producer.begin_transaction().unwrap();
    send(&producer, "orders", 1);
    producer.commit_transaction(TIMEOUT).unwrap();
    kafka.log_value(read(&kafka.assigned_consumer(Offset::Beginning, &[]), 2_000).await);
    kafka.log_value(
        read(
            &kafka.assigned_consumer(Offset::Beginning, &[("isolation.level", "read_uncommitted")]),
            2_000
        ).await
    );
} => ["delivered orders-0@0", "delivered orders-0@2", "[orders-0@2]", "[orders-0@0, orders-0@2]"] }

case! { an_open_transaction_is_the_end_of_the_partition(kafka) {
    kafka.fill("orders", 0, 1).await;
    let producer = producer_in_transaction(&kafka);
    send(&producer, "orders", 1);
    producer.flush(TIMEOUT).unwrap();
    kafka.log_value(
        read(
            &kafka.assigned_consumer(Offset::Beginning, &[("enable.partition.eof", "true")]),
            2_000
        ).await
    );
} => ["delivered orders-0@1", "[orders-0@0, Partition EOF: 0]"] }

case! { offsets_are_committed_with_the_transaction(kafka) {
    kafka.fill("orders", 0, 1).await;
    let (consumer, producer) = (kafka.member("orders", &[]), producer_in_transaction(&kafka));
    take(&consumer, 1).await;
    let next = list(&[("orders", 0, Offset::Offset(1))]);
    producer.send_offsets_to_transaction(
        &next, &consumer.group_metadata().unwrap(), TIMEOUT
    ).unwrap();
    producer.commit_transaction(TIMEOUT).unwrap();
    kafka.log_line(kafka.committed());
} => ["assign 1", "[Offset(1)]", "revoke 1"] }

case! { calls_in_the_wrong_state_have_no_effect(kafka) {
    kafka.log_line(format_result(kafka.producer(&[]).init_transactions(TIMEOUT)));
    let producer = kafka.producer(&[ID]);
    kafka.log_value([format_result(producer.begin_transaction()), send(&producer, "orders", 1)]);
    producer.init_transactions(TIMEOUT).unwrap();
    kafka.log_value([
        send(&producer, "orders", 1),
        format_result(producer.commit_transaction(TIMEOUT)),
        format_result(producer.abort_transaction(TIMEOUT))
    ]);
    kafka.log_value([
        format_result(producer.begin_transaction()),
        format_result(producer.begin_transaction()),
        format_result(producer.commit_transaction(TIMEOUT))
    ]);
} => ["NotConfigured", "[State, State]", "[State, State, State]", "[ok, State, ok]"] }

case! { a_fenced_producer_has_a_fatal_error(kafka) {
    let first = producer_in_transaction(&kafka);
    send(&first, "orders", 1);
    first.flush(TIMEOUT).unwrap();
    drop(producer_in_transaction(&kafka));
    kafka.log_line(format_result(first.commit_transaction(TIMEOUT)));
    kafka.log_value(
        (first.client().fatal_error().map(|(code, _)| code), send(&first, "orders", 1))
    );
    kafka.log_line(format_result(first.abort_transaction(TIMEOUT)));
    first.poll(ms(100));
} => [
    "delivered orders-0@0",
    "Fenced fatal",
    "(Some(Fenced), Fatal)",
    "Fenced fatal",
    "callback Fenced"
] }

case! { a_failed_record_requires_an_abort(kafka) {
    let producer = producer_in_transaction(&kafka);
    send(&producer, "small", 2_000);
    kafka.log_line(format_result(producer.commit_transaction(TIMEOUT)));
    kafka.log_line(send(&producer, "orders", 1));
    kafka.log_line(format_result(producer.abort_transaction(TIMEOUT)));
    producer.begin_transaction().unwrap();
    send(&producer, "orders", 1);
    kafka.log_line(format_result(producer.commit_transaction(TIMEOUT)));
} => [
    "undelivered MessageSizeTooLarge",
    "MessageSizeTooLarge abortable",
    "State",
    "ok",
    "delivered orders-0@0",
    "ok"
] }

case! { an_abort_waits_for_the_delivery_reports(kafka) {
    let producer = kafka.producer(&[ID, ("linger.ms", "10000")]);
    producer.init_transactions(TIMEOUT).unwrap();
    producer.begin_transaction().unwrap();
    send(&producer, "orders", 1);
    kafka.log_line(format_result(producer.abort_transaction(ms(1_000))));
    producer.flush(TIMEOUT).unwrap();
    kafka.log_line(format_result(producer.abort_transaction(TIMEOUT)));
} => ["OperationTimedOut retriable", "undelivered PurgeQueue", "ok"] }

case! { a_commit_that_timed_out_can_only_be_repeated(kafka, with "faults = [{ at = '4s', pause = ['b1', 'b2', 'b3'], resume-after = '700ms' }]") {
    let producer = producer_in_transaction(&kafka);
    send(&producer, "orders", 1);
    producer.flush(TIMEOUT).unwrap();
    kafka.wait_until(4_050).await;
    kafka.log_line(format_result(producer.commit_transaction(ms(100))));
    kafka.log_line(format_result(producer.abort_transaction(ms(100))));
    kafka.wait_until(7_000).await;
    kafka.log_line(format_result(producer.commit_transaction(TIMEOUT)));
} => ["delivered orders-0@0", "OperationTimedOut retriable", "Conflict retriable", "ok"] }
