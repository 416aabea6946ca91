//! Sending records, partitioning and delivery reports.

use std::collections::BTreeSet;
use std::sync::Mutex;

use rdkafka::message::{DeliveryResult, Header, Headers, OwnedHeaders};
use rdkafka::producer::{
    BaseProducer, BaseRecord, FutureProducer, FutureRecord, Partitioner, Producer, ProducerContext,
    PurgeConfig, ThreadedProducer,
};
use rdkafka::{ClientContext, Message, Offset, Statistics, Timestamp};
use tokio::time::{Instant, sleep};

use crate::support::{
    Log, LoggingContext, TIMEOUT, format_error, format_position, format_result, ms,
};

pub fn send(producer: &BaseProducer<LoggingContext>, topic: &str, bytes: usize) -> String {
    format_result(
        producer
            .send(BaseRecord::to(topic).key("k").payload(&vec![0_u8; bytes]))
            .map_err(|(error, _)| error),
    )
}

async fn deliver(producer: &FutureProducer, record: FutureRecord<'_, str, str>) -> String {
    let delivery = producer.send(record, TIMEOUT).await;
    delivery.map_or_else(
        |(error, _)| format_error(&error),
        |delivery| format!("{}@{}", delivery.partition, delivery.offset),
    )
}

case! { callbacks_run_only_during_a_poll(kafka) {
    let producer = kafka.producer(&[]);
    send(&producer, "orders", 1);
    sleep(ms(1_500)).await;
    kafka.log_value(producer.in_flight_count() > 0);
    producer.poll(ms(100));
    kafka.log_value(producer.in_flight_count());
} => ["true", "delivered orders-0@0", "0"] }

case! { a_threaded_producer_needs_no_poll(kafka) {
    let producer: ThreadedProducer<LoggingContext> = kafka.config(&[])
        .create_with_context(LoggingContext(kafka.log.clone()))
        .unwrap();
    producer.send(BaseRecord::to("orders").key("k").payload("v")).unwrap();
    sleep(ms(1_500)).await;
    kafka.log_value(producer.in_flight_count());
} => ["delivered orders-0@0", "0"] }

case! { poll_waits_for_its_timeout(kafka) {
    let producer = kafka.producer(&[]);
    for has_record in [false, true] {
        has_record.then(|| send(&producer, "orders", 1));
        let begun = Instant::now();
        producer.poll(ms(1_500));
        kafka.log_value(begun.elapsed() >= ms(1_499));
    }
} => ["true", "delivered orders-0@0", "true"] }

case! { a_loop_of_polls_without_a_timeout_makes_progress(kafka) {
    let producer = kafka.producer(&[]);
    send(&producer, "orders", 1);
    while producer.in_flight_count() > 0 {
        producer.poll(ms(0));
    }
} => ["delivered orders-0@0"] }

case! { a_full_queue_rejects_records(kafka) {
    let producer = kafka.producer(&[("queue.buffering.max.messages", "2")]);
    kafka.log_value([(); 3].map(|()| send(&producer, "orders", 1)));
    // A record counts until its delivery report has been served.
    sleep(ms(1_500)).await;
    kafka.log_line(send(&producer, "orders", 1));
    producer.flush(TIMEOUT).unwrap();
    kafka.log_line(send(&producer, "orders", 1));
    producer.flush(TIMEOUT).unwrap();
} => [
    "[ok, ok, QueueFull]",
    "QueueFull",
    "delivered orders-0@0",
    "delivered orders-0@1",
    "ok",
    "delivered orders-0@2"
] }

case! { the_queue_also_limits_bytes(kafka) {
    let producer = kafka.producer(&[("queue.buffering.max.kbytes", "1")]);
    kafka.log_value([1_000, 25, 24].map(|bytes| send(&producer, "orders", bytes)));
    producer.flush(TIMEOUT).unwrap();
} => ["[ok, QueueFull, ok]", "delivered orders-0@0", "delivered orders-0@1"] }

case! { a_future_waits_for_room_in_the_queue(kafka) {
    let producer: FutureProducer = kafka.client(
        &[("queue.buffering.max.messages", "1"), ("linger.ms", "500")]
    );
    let record = || FutureRecord::to("orders").key("k").payload("v");
    let first = producer.send_result(record()).unwrap();
    kafka.log_line(format_error(&producer.send(record(), ms(0)).await.unwrap_err().0));
    kafka.log_line(deliver(&producer, record()).await);
    kafka.log_value(first.await.unwrap().unwrap().offset);
} => ["QueueFull", "0@1", "0"] }

case! { send_rejects_a_record_that_is_too_large(kafka) {
    let producer = kafka.producer(&[("message.max.bytes", "2000")]);
    kafka.log_value([1_964, 1_963].map(|bytes| send(&producer, "orders", bytes)));
    producer.flush(TIMEOUT).unwrap();
} => ["[MessageSizeTooLarge, ok]", "delivered orders-0@0"] }

case! { the_broker_rejects_a_record_that_is_too_large_for_the_topic(kafka) {
    let producer = kafka.producer(&[]);
    kafka.log_line(send(&producer, "small", 2_000));
    kafka.log_line(format_result(producer.flush(TIMEOUT)));
} => ["ok", "undelivered MessageSizeTooLarge", "ok"] }

case! { a_batch_that_is_too_large_is_not_split(kafka) {
    let producer = kafka.producer(&[("linger.ms", "1000")]);
    kafka.log_value([(); 2].map(|()| send(&producer, "small", 600)));
    producer.poll(ms(3_000));
} => ["[ok, ok]", "undelivered MessageSizeTooLarge", "undelivered MessageSizeTooLarge"] }

case! { an_unknown_partition_fails_at_first_in_the_report_and_then_in_send(kafka) {
    let producer = kafka.producer(&[]);
    for _ in 0..2 {
        let sent = producer.send(BaseRecord::to("orders").partition(7).key("k").payload("v"));
        kafka.log_line(format_result(sent.map_err(|(error, _)| error)));
        producer.flush(TIMEOUT).unwrap();
    }
} => ["ok", "undelivered UnknownPartition", "UnknownPartition"] }

case! { a_missing_topic_fails_after_the_propagation_time(kafka) {
    let producer = kafka.producer(&[("topic.metadata.propagation.max.ms", "1000")]);
    kafka.log_line(send(&producer, "missing", 1));
    producer.flush(TIMEOUT).unwrap();
    kafka.log_line(send(&producer, "missing", 1));
} => ["ok", "undelivered UnknownTopicOrPartition", "UnknownTopic"] }

case! { a_record_times_out_without_brokers(kafka) {
    let producer = kafka.producer(&[("bootstrap.servers", ""), ("message.timeout.ms", "1000")]);
    send(&producer, "orders", 1);
    kafka.log_line(format_result(producer.flush(ms(200))));
    kafka.log_line(format_result(producer.flush(TIMEOUT)));
} => ["OperationTimedOut", "undelivered MessageTimedOut", "ok"] }

case! { dropping_a_producer_purges_its_records(kafka) {
    let producer = kafka.producer(&[("linger.ms", "10000")]);
    send(&producer, "orders", 1);
    drop(producer);
    let producer: FutureProducer = kafka.client(&[("linger.ms", "10000")]);
    let delivery = producer.send_result(FutureRecord::to("orders").key("k").payload("v")).unwrap();
    drop(producer);
    kafka.log_line(delivery.await.unwrap().unwrap_err().0);
} => ["undelivered PurgeQueue", "Message production error: PurgeQueue (Local: Purged in queue)"] }

case! { purge_distinguishes_queued_and_in_flight_records(kafka, with "faults = [{ at = '3s', pause = 'b2', resume-after = '800ms' }]") {
    let producer = kafka.producer(&[("max.in.flight", "1")]);
    send(&producer, "orders", 1);
    producer.flush(TIMEOUT).unwrap();
    for millis in [3_050, 3_150] {
        kafka.wait_until(millis).await;
        send(&producer, "orders", 1);
    }
    kafka.wait_until(3_250).await;
    producer.purge(PurgeConfig::default().queue());
    producer.poll(ms(50));
    producer.purge(PurgeConfig::default().inflight());
    producer.poll(ms(50));
} => ["delivered orders-0@0", "undelivered PurgeQueue", "undelivered PurgeInflight"] }

case! { only_errors_are_reported_on_request(kafka) {
    let producer = kafka.producer(&[("delivery.report.only.error", "true")]);
    send(&producer, "orders", 1);
    send(&producer, "small", 2_000);
    producer.flush(TIMEOUT).unwrap();
} => ["undelivered MessageSizeTooLarge"] }

case! { a_record_has_no_offset_with_acks_0(kafka) {
    let producer: FutureProducer = kafka.client(&[("acks", "0")]);
    kafka.log_line(deliver(&producer, FutureRecord::to("orders").key("k").payload("v")).await);
} => ["0@-1001"] }

case! { records_without_a_key_change_partition_over_time(kafka) {
    for linger in ["10", "60000"] {
        let (producer, mut partitions): (FutureProducer, _) = (
            kafka.client(&[("sticky.partitioning.linger.ms", linger)]),
            BTreeSet::new()
        );
        for _ in 0..60 {
            partitions.insert(
                producer.send(
                    FutureRecord::<(), _>::to("wide").payload("v"), TIMEOUT
                ).await.unwrap().partition
            );
            sleep(ms(15)).await;
        }
        kafka.log_value(partitions.len());
    }
} => ["3", "1"] }

case! { each_partitioner_hashes_keys_in_its_own_way(kafka) {
    for partitioner in ["consistent_random", "consistent", "murmur2_random", "fnv1a"] {
        let (producer, mut partitions): (FutureProducer, _) = (
            kafka.client(&[("partitioner", partitioner)]), Vec::new()
        );
        for key in ["alice", "bob", "carol", "dave", "erin"] {
            partitions.push(
                producer.send(
                    FutureRecord::to("wide").key(key).payload("v"), TIMEOUT
                ).await.unwrap().partition
            );
        }
        kafka.log_value(partitions);
    }
} => ["[2, 2, 2, 2, 0]", "[2, 2, 2, 2, 0]", "[0, 0, 2, 1, 2]", "[2, 2, 2, 0, 1]"] }

/// Sends each record to the partition that equals the length of its key.
struct ByLength(Log);

impl ClientContext for ByLength {}

impl Partitioner for ByLength {
    fn partition(
        &self,
        _: &str,
        key: Option<&[u8]>,
        count: i32,
        is_available: impl Fn(i32) -> bool,
    ) -> i32 {
        // Whether a partition is available for the first record depends on timing.
        let is_first = self.0.lines().len() == 1;
        self.0.add(format!(
            "{count} partitions, available: {} {}",
            is_first || is_available(0),
            is_available(count)
        ));
        key.map_or(0, |key| i32::try_from(key.len()).unwrap())
    }
}

impl ProducerContext<Self> for ByLength {
    type DeliveryOpaque = ();

    fn delivery(&self, result: &DeliveryResult<'_>, (): ()) {
        self.0.add(result.as_ref().map_or_else(|(error, _)| format_error(error), format_position));
    }

    fn get_custom_partitioner(&self) -> Option<&Self> {
        Some(self)
    }
}

case! { a_custom_partitioner_chooses_the_partition(kafka) {
    let producer: BaseProducer<ByLength, ByLength> = kafka.config(&[("acks", "all")])
        .create_with_context(ByLength(kafka.log.clone()))
        .unwrap();
    for key in ["ab", "a", "abcd"] {
        kafka.log_line(
            format_result(
                producer.send(BaseRecord::to("wide").key(key).payload("v"))
                    .map_err(|(error, _)| error)
            )
        );
        producer.flush(TIMEOUT).unwrap();
    }
} => {
    let called = "3 partitions, available: true false";
    ["ok", called, "wide-2@0", called, "ok", "wide-1@0", called, "UnknownPartition"]
} }

case! { headers_tombstones_and_timestamps_reach_the_consumer(kafka) {
    let producer: FutureProducer = kafka.client(&[]);
    let headers = OwnedHeaders::new()
        .insert(Header { key: "a", value: Some("1") })
        .insert(Header::<&str> { key: "a", value: None });
    deliver(&producer, FutureRecord::to("orders").key("").headers(headers).timestamp(1_111)).await;
    let consumer = kafka.assigned_consumer(Offset::Beginning, &[]);
    let message = consumer.recv().await.unwrap();
    kafka.log_value((message.key(), message.payload(), message.timestamp()));
    kafka.log_value(
        message.headers()
            .unwrap()
            .iter()
            .map(|header| (header.key, header.value))
            .collect::<Vec<_>>()
    );
} => ["(Some([]), None, CreateTime(1111))", "[(a, Some([49])), (a, None)]"] }

case! { the_leader_assigns_log_append_times(kafka) {
    let producer: FutureProducer = kafka.client(&[]);
    let delivered = producer.send(
        FutureRecord::to("stamped").key("k").payload("v").timestamp(1_111), TIMEOUT
    ).await.unwrap();
    kafka.log_value(
        matches!(delivered.timestamp, Timestamp::LogAppendTime(millis) if millis > 1_111)
    );
    let consumer = kafka.member("stamped", &[]);
    kafka.log_value(consumer.recv().await.unwrap().timestamp() == delivered.timestamp);
} => ["true", "assign 1", "true", "revoke 1"] }

#[derive(Default)]
pub struct LastStatistics(pub Mutex<Statistics>);

impl ClientContext for LastStatistics {
    fn stats(&self, statistics: Statistics) {
        *self.0.lock().unwrap() = statistics;
    }
}

impl ProducerContext for LastStatistics {
    type DeliveryOpaque = ();

    fn delivery(&self, _: &DeliveryResult<'_>, (): ()) {}
}

case! { a_producer_reports_statistics(kafka) {
    let config = kafka.config(&[("statistics.interval.ms", "200"), ("client.id", "till")]);
    let producer: BaseProducer<LastStatistics> = config.create_with_context(
        LastStatistics::default()
    ).unwrap();
    producer.send(BaseRecord::to("orders").key("k").payload("v")).unwrap();
    producer.poll(ms(2_000));
    let last = producer.context().0.lock().unwrap();
    kafka.log_value(
        (
            &last.client_id,
            &last.client_type,
            last.txmsgs,
            last.msg_cnt,
            last.msg_max,
            last.topics["orders"].partitions[&0].leader
        )
    );
} => ["(till, producer, 1, 0, 100000, 2)"] }
