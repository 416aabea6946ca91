//! Subscriptions, rebalances and their callbacks.

use rdkafka::consumer::{
    BaseConsumer, CommitMode, Consumer, ConsumerContext, Rebalance, RebalanceProtocol,
    StreamConsumer,
};
use rdkafka::types::RDKafkaRespErr;
use rdkafka::{ClientContext, Offset, TopicPartitionList};
use tokio::time::sleep;

use crate::support::{
    Kafka, Log, LoggingContext, Settings, TIMEOUT, format_poll, format_result, list, ms, offsets,
    read, take,
};

const COOPERATIVE: Settings<'_> = &[("partition.assignment.strategy", "cooperative-sticky")];
const KIP_848: Settings<'_> = &[("group.protocol", "consumer")];

fn members(kafka: &Kafka) -> usize {
    kafka.consumer(&[]).fetch_group_list(Some("g"), TIMEOUT).unwrap().groups()[0].members().len()
}

/// Logs the callbacks of a member of `wide` while a second member joins.
async fn second_member_joins(kafka: Kafka, settings: Settings<'_>) {
    // The range assignor gives the extra partition to the member whose ID sorts first.
    let first = kafka.member("wide", &[settings, &[("client.id", "a")]].concat());
    read(&first, 3_000).await;
    let second = kafka.consumer(settings);
    second.subscribe(&["wide"]).unwrap();
    tokio::join!(read(&first, 4_000), read(&second, 4_000));
    kafka.log_value(first.assignment().unwrap().count() + second.assignment().unwrap().count());
    // The first member leaves first, so that the departure of the second member causes no further
    // callback.
    drop(first);
}

case! { an_eager_rebalance_revokes_every_partition(kafka) {
    second_member_joins(kafka, &[]).await;
} => ["assign 3", "revoke 3", "assign 2", "3", "revoke 2"] }

case! { a_cooperative_rebalance_revokes_only_what_moves(kafka) {
    second_member_joins(kafka, COOPERATIVE).await;
} => ["assign 3", "revoke 1", "assign 0", "assign 0", "3", "revoke 2"] }

case! { the_consumer_protocol_revokes_only_what_moves(kafka) {
    second_member_joins(kafka, KIP_848).await;
} => ["assign 3", "revoke 1", "assign 0", "3", "revoke 2"] }

case! { members_with_the_same_client_id_share_the_partitions(kafka) {
    let members = [(); 2].map(|()| kafka.consumer(KIP_848));
    members.iter().for_each(|member| member.subscribe(&["wide"]).unwrap());
    tokio::join!(read(&members[0], 7_000), read(&members[1], 7_000));
    kafka.log_value(
        members.map(|member| member.assignment().unwrap().count()).iter().product::<usize>()
    );
} => ["2"] }

/// A context that starts every partition at offset 3, as if the offsets were kept in a database.
struct FromDatabase;

impl ClientContext for FromDatabase {}

impl ConsumerContext for FromDatabase {
    fn rebalance(
        &self,
        consumer: &BaseConsumer<Self>,
        code: RDKafkaRespErr,
        list: &mut TopicPartitionList,
    ) {
        list.set_all_offsets(Offset::Offset(3)).unwrap();
        let is_eager = matches!(consumer.rebalance_protocol(), RebalanceProtocol::Eager);
        match (code == RDKafkaRespErr::RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS, is_eager) {
            (true, true) => consumer.assign(list),
            (true, false) => consumer.incremental_assign(list),
            (false, true) => consumer.unassign(),
            (false, false) => consumer.incremental_unassign(list),
        }
        .unwrap();
    }
}

async fn assigns_in_the_callback(kafka: Kafka, settings: Settings<'_>) {
    kafka.fill("orders", 0, 5).await;
    let join = || {
        let consumer: StreamConsumer<FromDatabase> = kafka.consumer_with(FromDatabase, settings);
        consumer.subscribe(&["orders"]).unwrap();
        consumer
    };
    let first = join();
    kafka.log_value(take(&first, 2).await);
    let second = join();
    tokio::join!(read(&first, 3_000), read(&second, 3_000));
    kafka.log_value((
        members(&kafka),
        first.assignment().unwrap().count() + second.assignment().unwrap().count(),
    ));
}

case! { assign_in_the_callback_keeps_the_membership(kafka) {
    assigns_in_the_callback(kafka, &[]).await;
} => ["[orders-0@3, orders-0@4]", "(2, 1)"] }

case! { incremental_assign_in_the_callback_keeps_the_membership(kafka) {
    assigns_in_the_callback(kafka, COOPERATIVE).await;
} => ["[orders-0@3, orders-0@4]", "(2, 1)"] }

case! { assign_outside_the_callback_keeps_the_membership(kafka) {
    kafka.fill("orders", 0, 3).await;
    let consumer = kafka.member("orders", &[]);
    take(&consumer, 3).await;
    consumer.assign(&list(&[("orders", 0, Offset::Offset(2))])).unwrap();
    kafka.log_value((take(&consumer, 1).await, members(&kafka)));
} => ["assign 1", "([orders-0@2], 1)", "revoke 1"] }

case! { each_protocol_allows_only_its_own_kind_of_assignment(kafka) {
    kafka.fill("orders", 0, 1).await;
    for settings in [&[][..], COOPERATIVE] {
        let consumer = kafka.consumer(settings);
        consumer.subscribe(&["orders"]).unwrap();
        take(&consumer, 1).await;
        let is_eager = matches!(consumer.rebalance_protocol(), RebalanceProtocol::Eager);
        let other = list(&[("wide", 0, Offset::End)]);
        kafka.log_line(
            format_result(
                if is_eager { consumer.incremental_assign(&other) } else { consumer.assign(&other) }
            )
        );
    }
} => ["Subscription error: _STATE", "Subscription error: Local: Erroneous state"] }

case! { dropping_a_consumer_revokes_commits_and_leaves(kafka) {
    kafka.fill("orders", 0, 2).await;
    let consumer = kafka.member("orders", &[("enable.auto.commit", "true")]);
    take(&consumer, 2).await;
    drop(consumer);
    kafka.log_value((kafka.committed(), members(&kafka)));
} => ["assign 1", "revoke 1", "committed [2] ok", "([Offset(2)], 0)"] }

case! {
    /// The real result depends on a race between two threads, which the application's thread
    /// usually wins.
    dropping_a_consumer_commits_a_prefetched_record_that_it_discards(kafka) {
        kafka.fill("orders", 0, 3).await;
        let consumer = kafka.member("orders", &[("enable.auto.commit", "true")]);
        take(&consumer, 2).await;
        drop(consumer);
    } => ["assign 1", "revoke 1", "committed [3] ok"]
}

/// A context that commits the stored offsets before it loses partitions.
struct CommitsOnRevoke(Log);

impl ClientContext for CommitsOnRevoke {}

impl ConsumerContext for CommitsOnRevoke {
    fn pre_rebalance(&self, consumer: &BaseConsumer<Self>, rebalance: &Rebalance<'_>) {
        if matches!(rebalance, Rebalance::Revoke(_)) {
            self.0.add(format_result(consumer.commit_consumer_state(CommitMode::Sync)));
        }
    }
}

async fn commits_on_revoke(kafka: Kafka, settings: Settings<'_>) {
    for partition in 0..3 {
        kafka.fill("wide", partition, 1).await;
    }
    let first: StreamConsumer<CommitsOnRevoke> =
        kafka.consumer_with(CommitsOnRevoke(kafka.log.clone()), settings);
    first.subscribe(&["wide"]).unwrap();
    take(&first, 3).await;
    let second = kafka.consumer(settings);
    second.subscribe(&["wide"]).unwrap();
    kafka.log_value(tokio::join!(read(&first, 4_000), read(&second, 4_000)));
    drop(first);
}

case! { an_eager_member_can_commit_in_the_revoke_callback(kafka) {
    commits_on_revoke(kafka, &[]).await;
} => ["ok", "([], [])", "NoOffset"] }

case! { a_cooperative_member_can_commit_in_the_revoke_callback(kafka) {
    commits_on_revoke(kafka, COOPERATIVE).await;
} => ["ok", "([], [])", "NoOffset"] }

case! { unsubscribe_revokes_during_the_next_poll(kafka) {
    kafka.fill("orders", 0, 1).await;
    let consumer = kafka.member("orders", &[]);
    take(&consumer, 1).await;
    consumer.unsubscribe();
    kafka.log_value(
        (consumer.subscription().unwrap().count(), consumer.assignment().unwrap().count())
    );
    read(&consumer, 1_000).await;
    kafka.log_value((consumer.assignment().unwrap().count(), members(&kafka)));
    consumer.subscribe(&["orders"]).unwrap();
    kafka.log_value(take(&consumer, 1).await);
} => ["assign 1", "(0, 1)", "revoke 1", "(0, 0)", "assign 1", "[orders-0@0]", "revoke 1"] }

case! { a_consumer_joins_its_group_without_a_poll(kafka) {
    let consumer = kafka.member("orders", &[]);
    sleep(ms(3_000)).await;
    kafka.log_value((members(&kafka), offsets(consumer.assignment())));
    read(&consumer, 300).await;
    kafka.log_line(offsets(consumer.assignment()));
} => ["(1, [])", "assign 1", "[Stored]", "revoke 1"] }

case! { a_poll_with_a_timeout_returns_after_a_callback(kafka) {
    kafka.fill("orders", 0, 1).await;
    let consumer: BaseConsumer<LoggingContext> = kafka.consumer_with(
        LoggingContext(kafka.log.clone()), &[]
    );
    consumer.subscribe(&["orders"]).unwrap();
    for _ in 0..2 {
        kafka.log_value(consumer.poll(TIMEOUT).map(format_poll));
    }
} => ["assign 1", "None", "Some(orders-0@0)", "revoke 1"] }

case! { a_pattern_matches_the_start_of_a_name(kafka) {
    kafka.fill("orders", 0, 1).await;
    for pattern in ["^ord", "^(orders|stamped)$"] {
        let consumer = kafka.member(pattern, &[]);
        kafka.log_value(take(&consumer, 1).await);
    }
} => ["assign 1", "[orders-0@0]", "revoke 1", "assign 2", "[orders-0@0]", "revoke 2"] }

case! { invalid_subscriptions_are_rejected(kafka) {
    let consumer = kafka.consumer(&[]);
    for topics in [&[][..], &["orders", "orders"], &[""], &["^("]] {
        kafka.log_line(format_result(consumer.subscribe(topics)));
    }
} => ["Subscription error: Local: Invalid argument or configuration"; 4] }

case! { a_missing_topic_is_reported_once(kafka) {
    let consumer = kafka.consumer(&[]);
    consumer.subscribe(&["missing"]).unwrap();
    kafka.log_value(read(&consumer, 4_000).await);
} => ["[UnknownTopicOrPartition]"] }

case! { a_slow_consumer_loses_its_partitions_and_rejoins(kafka) {
    kafka.fill("orders", 0, 1).await;
    let consumer = kafka.member("orders", &[("max.poll.interval.ms", "3000")]);
    take(&consumer, 1).await;
    // This poll ends without a record, so it must not keep the consumer alive.
    read(&consumer, 200).await;
    sleep(ms(5_000)).await;
    kafka.log_value((members(&kafka), consumer.assignment_lost()));
    kafka.log_line(format_result(consumer.commit_consumer_state(CommitMode::Sync)));
    kafka.log_value(take(&consumer, 2).await);
} => [
    "assign 1",
    "(0, true)",
    "AssignmentLost",
    "callback PollExceeded",
    "lost 1",
    "assign 1",
    "[PollExceeded, orders-0@0]",
    "revoke 1"
] }

case! { a_waiting_stream_stays_in_its_group(kafka) {
    let consumer = kafka.member("orders", &[("max.poll.interval.ms", "3000")]);
    kafka.log_value((read(&consumer, 8_000).await, members(&kafka)));
} => ["assign 1", "([], 1)", "revoke 1"] }

case! { a_group_is_described(kafka) {
    let consumer = kafka.member("wide", &[("client.id", "packer")]);
    read(&consumer, 3_000).await;
    let list = consumer.fetch_group_list(None, TIMEOUT).unwrap();
    let (group, member) = (&list.groups()[0], &list.groups()[0].members()[0]);
    kafka.log_value(
        (group.name(), group.state(), group.protocol(), group.protocol_type(), member.client_id())
    );
    // The bytes start with a version and end with user data, which differ between clients.
    kafka.log_value(&member.assignment().unwrap()[2..28]);
} => [
    "assign 3",
    "(g, Stable, range, consumer, packer)",
    "[0, 0, 0, 1, 0, 4, 119, 105, 100, 101, 0, 0, 0, 3, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 2]",
    "revoke 3",
] }
