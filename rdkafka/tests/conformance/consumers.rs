//! Positions, offsets and queues of consumers that do not join a group.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer, ConsumerContext, StreamConsumer};
use rdkafka::{Offset, TopicPartitionList};
use tokio::time::{Instant, sleep};

use crate::producers::LastStatistics;
use crate::support::{
    LoggingContext, TIMEOUT, format_poll, format_result, list, ms, offsets, read, take,
};

case! { the_tail_of_a_partition_is_read(kafka) {
    kafka.fill("orders", 0, 5).await;
    for count in [2, 9] {
        kafka.log_value(take(&kafka.assigned_consumer(Offset::OffsetTail(count), &[]), 1).await);
    }
    let consumer = kafka.assigned_consumer(Offset::Beginning, &[]);
    take(&consumer, 1).await;
    consumer.seek("orders", 0, Offset::OffsetTail(1), TIMEOUT).unwrap();
    kafka.log_value(take(&consumer, 1).await);
} => ["[orders-0@3]", "[orders-0@0]", "[orders-0@4]"] }

case! { the_end_of_a_partition_is_reported_once_for_each_end(kafka) {
    kafka.fill("orders", 0, 2).await;
    let consumer = kafka.assigned_consumer(Offset::Beginning, &[("enable.partition.eof", "true")]);
    kafka.log_value(read(&consumer, 2_000).await);
    kafka.fill("orders", 0, 1).await;
    kafka.log_value(read(&consumer, 1_000).await);
    consumer.seek("orders", 0, Offset::End, TIMEOUT).unwrap();
    kafka.log_value(read(&consumer, 1_500).await);
} => [
    "[orders-0@0, orders-0@1, Partition EOF: 0]",
    "[orders-0@2, Partition EOF: 0]",
    "[Partition EOF: 0]"
] }

case! { the_position_follows_polls_and_seeks(kafka) {
    kafka.fill("orders", 0, 5).await;
    let consumer = kafka.assigned_consumer(Offset::Offset(1), &[]);
    kafka.log_line(offsets(consumer.position()));
    take(&consumer, 3).await;
    kafka.log_line(offsets(consumer.position()));
    consumer.seek("orders", 0, Offset::Offset(2), TIMEOUT).unwrap();
    kafka.log_line(offsets(consumer.position()));
    kafka.log_value(take(&consumer, 1).await);
    kafka.log_line(offsets(consumer.position()));
    kafka.log_line(offsets(consumer.assignment()));
} => ["[Invalid]", "[Offset(4)]", "[Invalid]", "[orders-0@2]", "[Offset(3)]", "[Offset(1)]"] }

case! { seeking_an_unassigned_partition_fails(kafka) {
    kafka.fill("orders", 0, 2).await;
    let consumer = kafka.assigned_consumer(Offset::Beginning, &[]);
    take(&consumer, 1).await;
    kafka.log_line(format_result(consumer.seek("orders", 5, Offset::Beginning, TIMEOUT)));
    let sought = consumer.seek_partitions(
        list(&[("orders", 0, Offset::Offset(1)), ("orders", 5, Offset::End)]),
        TIMEOUT
    ).unwrap();
    kafka.log_value(
        sought.elements().iter().map(|element| format_result(element.error())).collect::<Vec<_>>()
    );
} => ["Seek error: Local: Unknown partition", "[ok, State]"] }

case! { a_paused_partition_resumes_where_it_stopped(kafka) {
    kafka.fill("orders", 0, 3).await;
    let consumer = kafka.assigned_consumer(Offset::Beginning, &[]);
    take(&consumer, 1).await;
    consumer.pause(&consumer.assignment().unwrap()).unwrap();
    kafka.log_value(read(&consumer, 700).await);
    consumer.resume(&consumer.assignment().unwrap()).unwrap();
    kafka.log_value(take(&consumer, 2).await);
} => ["[]", "[orders-0@1, orders-0@2]"] }

case! { a_partition_stays_paused_when_it_is_assigned_again(kafka) {
    kafka.fill("orders", 0, 3).await;
    let consumer = kafka.assigned_consumer(Offset::Beginning, &[]);
    take(&consumer, 1).await;
    consumer.pause(&consumer.assignment().unwrap()).unwrap();
    consumer.unassign().unwrap();
    consumer.assign(&list(&[("orders", 0, Offset::Offset(2))])).unwrap();
    kafka.log_value(read(&consumer, 2_000).await);
} => ["[]"] }

case! { assigning_a_partition_again_restarts_it_at_the_committed_offset(kafka) {
    kafka.fill("orders", 0, 5).await;
    let consumer = kafka.assigned_consumer(Offset::Invalid, &[]);
    kafka.log_line(offsets(consumer.assignment()));
    take(&consumer, 4).await;
    consumer.commit(&list(&[("orders", 0, Offset::Offset(2))]), CommitMode::Sync).unwrap();
    consumer.assign(&list(&[("orders", 0, Offset::Invalid)])).unwrap();
    kafka.log_value(take(&consumer, 1).await);
} => ["[Stored]", "[orders-0@2]"] }

case! { incremental_changes_are_validated(kafka) {
    let (consumer, one) = (kafka.consumer(&[]), list(&[("wide", 1, Offset::Beginning)]));
    kafka.log_value([(); 2].map(|()| format_result(consumer.incremental_assign(&one))));
    kafka.log_value([(); 2].map(|()| format_result(consumer.incremental_unassign(&one))));
    kafka.log_line(
        format_result(consumer.assign(&list(&[("wide", 1, Offset::End), ("wide", 1, Offset::End)])))
    );
} => [
    "[ok, Subscription error: _CONFLICT]",
    "[ok, Subscription error: _INVALID_ARG]",
    "Subscription error: Local: Invalid argument or configuration"
] }

case! { a_consumer_without_a_group_can_only_query(kafka) {
    kafka.fill("orders", 0, 2).await;
    let consumer: BaseConsumer = kafka.client(&[]);
    kafka.log_line(format_result(consumer.subscribe(&["orders"])));
    kafka.log_line(format_result(consumer.assign(&list(&[("orders", 0, Offset::Beginning)]))));
    kafka.log_line(format_result(consumer.position()));
    kafka.log_line(format_result(consumer.commit_consumer_state(CommitMode::Sync)));
    kafka.log_value(consumer.fetch_watermarks("orders", 0, TIMEOUT));
} => [
    "Subscription error: Local: Unknown group",
    "Subscription error: Local: Unknown group",
    "UnknownGroup",
    "UnknownGroup",
    "Ok((0, 2))"
] }

case! { an_offset_out_of_range_follows_the_reset_policy(kafka) {
    kafka.fill("orders", 0, 2).await;
    kafka.log_value(take(&kafka.assigned_consumer(Offset::Offset(9), &[]), 1).await);
    kafka.log_value(
        take(
            &kafka.assigned_consumer(Offset::Offset(9), &[("auto.offset.reset", "error")]),
            1
        ).await
    );
    kafka.log_value(
        take(&kafka.assigned_consumer(Offset::Stored, &[("auto.offset.reset", "error")]), 1).await
    );
    kafka.log_value(
        read(
            &kafka.assigned_consumer(Offset::Stored, &[("auto.offset.reset", "latest")]),
            1_500
        ).await
    );
} => ["[orders-0@0]", "[AutoOffsetReset]", "[AutoOffsetReset]", "[]"] }

case! { commit_metadata_is_returned(kafka) {
    let (consumer, mut list) = (kafka.consumer(&[]), TopicPartitionList::new());
    let mut element = list.add_partition("orders", 0);
    element.set_offset(Offset::Offset(7)).unwrap();
    element.set_metadata("draft");
    element.set_metadata("checkpoint");
    kafka.log_line(format_result(consumer.commit(&list, CommitMode::Sync)));
    kafka.log_value(
        kafka.consumer(&[])
            .committed_offsets(crate::support::list(&[("orders", 0, Offset::Invalid)]), TIMEOUT)
            .unwrap()
    );
} => ["ok", "[TopicPartitionListElem { topic: orders, partition: 0, offset: Offset(7), metadata: checkpoint, error: Ok(()) }]"] }

case! { stored_offsets_are_committed_once(kafka) {
    kafka.fill("orders", 0, 5).await;
    let consumer = kafka.assigned_consumer(
        Offset::Beginning, &[("enable.auto.offset.store", "false")]
    );
    take(&consumer, 5).await;
    kafka.log_line(format_result(consumer.commit_consumer_state(CommitMode::Sync)));
    consumer.store_offset("orders", 0, 1).unwrap();
    kafka.log_value(
        [(); 2].map(|()| format_result(consumer.commit_consumer_state(CommitMode::Sync)))
    );
    kafka.log_line(kafka.committed());
} => ["NoOffset", "[ok, NoOffset]", "[Offset(2)]"] }

case! { a_stored_offset_does_not_move_the_committed_offset_back(kafka) {
    kafka.fill("orders", 0, 5).await;
    let consumer = kafka.assigned_consumer(Offset::Beginning, &[]);
    take(&consumer, 1).await;
    consumer.commit(&list(&[("orders", 0, Offset::Offset(3))]), CommitMode::Sync).unwrap();
    kafka.log_line(format_result(consumer.commit_consumer_state(CommitMode::Sync)));
    take(&consumer, 3).await;
    kafka.log_line(format_result(consumer.commit_consumer_state(CommitMode::Sync)));
    kafka.log_line(kafka.committed());
} => ["NoOffset", "ok", "[Offset(4)]"] }

case! { storing_offsets_needs_the_partition_and_the_setting(kafka) {
    kafka.fill("orders", 0, 1).await;
    for automatic in ["true", "false"] {
        let consumer = kafka.assigned_consumer(
            Offset::Beginning, &[("enable.auto.offset.store", automatic)]
        );
        take(&consumer, 1).await;
        kafka.log_line(
            format_result(consumer.store_offsets(&list(&[("orders", 0, Offset::Offset(1))])))
        );
        consumer.unassign().unwrap();
        sleep(ms(200)).await;
        kafka.log_line(format_result(consumer.store_offset("orders", 0, 0)));
    }
} => ["InvalidArgument", "State", "ok", "State"] }

case! { only_an_automatic_commit_calls_back(kafka) {
    kafka.fill("orders", 0, 3).await;
    let settings = [
        ("enable.auto.commit", "true"),
        ("auto.commit.interval.ms", "300"),
        ("enable.auto.offset.store", "false")
    ];
    let consumer: StreamConsumer<LoggingContext> = kafka.consumer_with(
        LoggingContext(kafka.log.clone()), &settings
    );
    consumer.assign(&list(&[("orders", 0, Offset::Beginning)])).unwrap();
    take(&consumer, 3).await;
    for (offset, mode) in [(1, CommitMode::Sync), (2, CommitMode::Async)] {
        kafka.log_line(
            format_result(consumer.commit(&list(&[("orders", 0, Offset::Offset(offset))]), mode))
        );
        read(&consumer, 700).await;
    }
    consumer.store_offset("orders", 0, 2).unwrap();
    read(&consumer, 1_500).await;
    kafka.log_line("closing");
} => ["ok", "ok", "committed [3] ok", "closing", "committed [3] ok"] }

case! { a_commit_to_a_missing_topic_fails(kafka) {
    kafka.log_line(
        format_result(
            kafka.consumer(&[])
                .commit(&list(&[("missing", 0, Offset::Offset(1))]), CommitMode::Sync)
        )
    );
} => ["UnknownTopicOrPartition"] }

case! { offsets_are_found_by_time(kafka) {
    kafka.fill("orders", 0, 3).await;
    let consumer = kafka.consumer(&[]);
    for time in [Offset::Offset(1), Offset::Offset(i64::MAX / 2), Offset::Beginning, Offset::End] {
        kafka.log_line(offsets(consumer.offsets_for_times(list(&[("orders", 0, time)]), TIMEOUT)));
    }
} => ["[Offset(0)]", "[End]", "[Offset(0)]", "[Offset(3)]"] }

case! { a_poll_without_records_waits_for_its_timeout(kafka) {
    let consumer: BaseConsumer<LoggingContext> = kafka.consumer_with(
        LoggingContext::default(), &[]
    );
    consumer.assign(&list(&[("orders", 0, Offset::Beginning)])).unwrap();
    let begun = Instant::now();
    kafka.log_value((consumer.poll(ms(1_500)).is_none(), begun.elapsed() >= ms(1_499)));
    kafka.fill("orders", 0, 1).await;
    kafka.log_line(
        format_poll(std::iter::repeat_with(|| consumer.poll(ms(0))).flatten().next().unwrap())
    );
} => ["(true, true)", "orders-0@0"] }

case! { a_split_queue_receives_the_records_of_its_partition(kafka) {
    kafka.fill("wide", 0, 1).await;
    kafka.fill("wide", 1, 2).await;
    let consumer = Arc::new(kafka.consumer(&[]));
    let queue = consumer.split_partition_queue("wide", 1).unwrap();
    consumer.assign(
        &list(&[("wide", 0, Offset::Beginning), ("wide", 1, Offset::Beginning)])
    ).unwrap();
    kafka.log_value(read(&consumer, 2_000).await);
    kafka.log_value([format_poll(queue.recv().await), format_poll(queue.recv().await)]);
} => ["[wide-0@0]", "[wide-1@0, wide-1@1]"] }

case! { a_queue_calls_back_when_it_stops_being_empty(kafka) {
    let consumer: Arc<BaseConsumer<LoggingContext>> = Arc::new(
        kafka.consumer_with(LoggingContext::default(), &[])
    );
    consumer.assign(&list(&[("orders", 0, Offset::Beginning)])).unwrap();
    let (mut queue, calls) = (
        consumer.split_partition_queue("orders", 0).unwrap(),
        Arc::new(AtomicUsize::new(0))
    );
    sleep(ms(1_500)).await;
    assert!(queue.poll(ms(0)).is_none());
    let counted = Arc::clone(&calls);
    queue.set_nonempty_callback(move || _ = counted.fetch_add(1, Ordering::SeqCst));
    for _ in 0..2 {
        kafka.fill("orders", 0, 1).await;
        sleep(ms(700)).await;
        kafka.log_value(
            (
                calls.load(Ordering::SeqCst),
                queue.poll(ms(0)).map(format_poll),
                queue.poll(ms(0)).is_none()
            )
        );
    }
} => ["(1, Some(orders-0@0), true)", "(2, Some(orders-0@1), true)"] }

case! { blocking_calls_work_in_spawn_blocking(kafka) {
    kafka.fill("orders", 0, 2).await;
    let consumer: BaseConsumer<LoggingContext> = kafka.consumer_with(
        LoggingContext::default(), &[("enable.auto.offset.store", "false")]
    );
    consumer.assign(&list(&[("orders", 0, Offset::Beginning)])).unwrap();
    let reading = tokio::task::spawn_blocking(move || {
        let last = consumer.iter().nth(2).unwrap().unwrap();
        consumer.store_offset_from_message(&last).unwrap();
        format_result(consumer.commit_consumer_state(CommitMode::Sync))
    });
    // The closure waits for this record, so the async task must keep running.
    sleep(ms(500)).await;
    kafka.fill("orders", 0, 1).await;
    kafka.log_line(reading.await.unwrap());
    kafka.log_line(kafka.committed());
} => ["ok", "[Offset(3)]"] }

impl ConsumerContext for LastStatistics {}

case! { statistics_report_the_lag(kafka) {
    kafka.fill("orders", 0, 5).await;
    let consumer: StreamConsumer<LastStatistics> = kafka.consumer_with(
        LastStatistics::default(), &[("statistics.interval.ms", "200")]
    );
    consumer.assign(&list(&[("orders", 0, Offset::Beginning)])).unwrap();
    take(&consumer, 5).await;
    consumer.commit(&list(&[("orders", 0, Offset::Offset(2))]), CommitMode::Sync).unwrap();
    read(&consumer, 1_500).await;
    let last = consumer.context().0.lock().unwrap();
    let orders = &last.topics["orders"].partitions[&0];
    kafka.log_value(
        (
            last.rxmsgs,
            orders.hi_offset,
            orders.app_offset,
            orders.committed_offset,
            orders.consumer_lag,
            orders.consumer_lag_stored
        )
    );
} => ["(5, 5, 5, 2, 3, 0)"] }
