//! Transactions and the classes of their errors.

use rdkafka::Offset;
use rdkafka::consumer::Consumer;
use rdkafka::producer::{BaseProducer, Producer};

use crate::producers::send;
use crate::support::{Kafka, Logged, PATIENCE, list, ms, outcome, read, take};

const ID: (&str, &str) = ("transactional.id", "t");

fn begun(kafka: &Kafka) -> BaseProducer<Logged> {
    let producer = kafka.producer(&[ID]);
    producer.init_transactions(PATIENCE).unwrap();
    producer.begin_transaction().unwrap();
    producer
}

case! { aborted_records_are_hidden_by_default(kafka) {
    let producer = begun(&kafka);
    send(&producer, "orders", 1);
    producer.flush(PATIENCE).unwrap();
    producer.abort_transaction(PATIENCE).unwrap();
    producer.begin_transaction().unwrap();
    send(&producer, "orders", 1);
    producer.commit_transaction(PATIENCE).unwrap();
    kafka.show(read(&kafka.reader(Offset::Beginning, &[]), 2_000).await);
    kafka.show(read(&kafka.reader(Offset::Beginning, &[("isolation.level", "read_uncommitted")]), 2_000).await);
} => ["delivered orders-0@0", "delivered orders-0@2", "[orders-0@2]", "[orders-0@0, orders-0@2]"] }

case! { an_open_transaction_is_the_end_of_the_partition(kafka) {
    kafka.fill("orders", 0, 1).await;
    let producer = begun(&kafka);
    send(&producer, "orders", 1);
    producer.flush(PATIENCE).unwrap();
    kafka.show(read(&kafka.reader(Offset::Beginning, &[("enable.partition.eof", "true")]), 2_000).await);
} => ["delivered orders-0@1", "[orders-0@0, Partition EOF: 0]"] }

case! { offsets_are_committed_with_the_transaction(kafka) {
    kafka.fill("orders", 0, 1).await;
    let (consumer, producer) = (kafka.member("orders", &[]), begun(&kafka));
    take(&consumer, 1).await;
    let next = list(&[("orders", 0, Offset::Offset(1))]);
    producer.send_offsets_to_transaction(&next, &consumer.group_metadata().unwrap(), PATIENCE).unwrap();
    producer.commit_transaction(PATIENCE).unwrap();
    kafka.note(kafka.committed());
} => ["assign 1", "[Offset(1)]", "revoke 1"] }

case! { calls_in_the_wrong_state_have_no_effect(kafka) {
    kafka.note(outcome(kafka.producer(&[]).init_transactions(PATIENCE)));
    let producer = kafka.producer(&[ID]);
    kafka.show([outcome(producer.begin_transaction()), send(&producer, "orders", 1)]);
    producer.init_transactions(PATIENCE).unwrap();
    kafka.show([send(&producer, "orders", 1), outcome(producer.commit_transaction(PATIENCE)), outcome(producer.abort_transaction(PATIENCE))]);
    kafka.show([outcome(producer.begin_transaction()), outcome(producer.begin_transaction()), outcome(producer.commit_transaction(PATIENCE))]);
} => ["NotConfigured", "[State, State]", "[State, State, State]", "[ok, State, ok]"] }

case! { a_fenced_producer_has_a_fatal_error(kafka) {
    let first = begun(&kafka);
    send(&first, "orders", 1);
    first.flush(PATIENCE).unwrap();
    drop(begun(&kafka));
    kafka.note(outcome(first.commit_transaction(PATIENCE)));
    kafka.show((first.client().fatal_error().map(|(code, _)| code), send(&first, "orders", 1)));
    kafka.note(outcome(first.abort_transaction(PATIENCE)));
    first.poll(ms(100));
} => ["delivered orders-0@0", "Fenced fatal", "(Some(Fenced), Fatal)", "Fenced fatal", "callback Fenced"] }

case! { a_failed_record_requires_an_abort(kafka) {
    let producer = begun(&kafka);
    send(&producer, "small", 2_000);
    kafka.note(outcome(producer.commit_transaction(PATIENCE)));
    kafka.note(send(&producer, "orders", 1));
    kafka.note(outcome(producer.abort_transaction(PATIENCE)));
    producer.begin_transaction().unwrap();
    send(&producer, "orders", 1);
    kafka.note(outcome(producer.commit_transaction(PATIENCE)));
} => ["undelivered MessageSizeTooLarge", "MessageSizeTooLarge abortable", "State", "ok", "delivered orders-0@0", "ok"] }

case! { an_abort_waits_for_the_delivery_reports(kafka) {
    let producer = kafka.producer(&[ID, ("linger.ms", "10000")]);
    producer.init_transactions(PATIENCE).unwrap();
    producer.begin_transaction().unwrap();
    send(&producer, "orders", 1);
    kafka.note(outcome(producer.abort_transaction(ms(1_000))));
    producer.flush(PATIENCE).unwrap();
    kafka.note(outcome(producer.abort_transaction(PATIENCE)));
} => ["OperationTimedOut retriable", "undelivered PurgeQueue", "ok"] }

case! { a_commit_that_timed_out_can_only_be_repeated(kafka, with "faults = [{ at = '4s', pause = ['b1', 'b2', 'b3'], resume-after = '700ms' }]") {
    let producer = begun(&kafka);
    send(&producer, "orders", 1);
    producer.flush(PATIENCE).unwrap();
    kafka.at(4_050).await;
    kafka.note(outcome(producer.commit_transaction(ms(100))));
    kafka.note(outcome(producer.abort_transaction(ms(100))));
    kafka.at(7_000).await;
    kafka.note(outcome(producer.commit_transaction(PATIENCE)));
} => ["delivered orders-0@0", "OperationTimedOut retriable", "Conflict retriable", "ok"] }
