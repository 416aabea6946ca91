//! Implements the workloads of the verdict rules with a minimal Kafka client.

use std::thread::sleep;
use std::time::Duration;

use tribunal_tests::verdict_rules::{Rule, Workload};
use tribunal_wire::Uuid;
use tribunal_wire::messages::consumer_group_heartbeat::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse,
};
use tribunal_wire::messages::create_topics::{
    CreatableReplicaAssignment, CreatableTopic, CreateTopicsRequest, CreateTopicsResponse,
};
use tribunal_wire::messages::delete_topics::{DeleteTopicsRequest, DeleteTopicsResponse};
use tribunal_wire::messages::fetch::{
    FetchPartition, FetchRequest, FetchResponse, FetchTopic, PartitionData,
};
use tribunal_wire::messages::find_coordinator::{FindCoordinatorRequest, FindCoordinatorResponse};
use tribunal_wire::messages::incremental_alter_configs::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
    IncrementalAlterConfigsResponse,
};
use tribunal_wire::messages::metadata::{MetadataRequest, MetadataResponse};
use tribunal_wire::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
    OffsetCommitResponse,
};

use crate::serve::protocol::Client;

const GROUP: &str = "packers";
const MEMBER: &str = "packer";

#[track_caller]
fn retry<T>(attempt: impl FnMut() -> Option<T>) -> T {
    tribunal_tests::wait_for("a successful response", attempt)
}

/// An application with one producer and one group member. Broker 1 leads the only partition of
/// `orders`.
struct Application<'a> {
    addresses: Vec<&'a str>,
    broker: Client,
    topic: Uuid,
    written: u32,
}

/// Runs the workload of a row against a cluster.
pub(super) fn run(rule: &Rule, bootstrap: &str) {
    let addresses: Vec<&str> = bootstrap.split(',').collect();
    let mut broker = Client::connect(addresses[0]);
    let (topic, _) = broker.leader("orders");
    let mut application = Application { addresses, broker, topic, written: 0 };
    // Let the faults that are scheduled for the first second fire.
    sleep(Duration::from_secs(1));
    match rule.workload {
        Workload::Idle => return,
        _ if rule.name == "leaderless" => return application.lower_min_isr(),
        _ => {}
    }
    application.write_and_read(0);
    match rule.workload {
        Workload::Retention => {
            application.write(2);
            // A fetch at the end of the log returns no records, but it shows where the log starts.
            retry(|| (application.fetch(3).log_start_offset == 3).then_some(()));
            application.write_and_read(3);
        }
        Workload::OffsetReset => {
            application.write(2);
            application.write_and_read(3);
        }
        Workload::RecreatedTopic => {
            application.recreate_topic();
            application.write(2);
            application.write_and_read(2);
        }
        _ => (1..4).for_each(|offset| application.write_and_read(offset)),
    }
}

impl Application<'_> {
    fn write(&mut self, records: u32) {
        for _ in 0..records {
            self.written += 1;
            let value = format!("order {}", self.written);
            retry(|| {
                self.broker
                    .produce(self.topic, value.as_bytes())
                    .filter(|it| it.responses[0].partition_responses[0].error_code == 0)
            });
        }
    }

    /// Joins the group, writes one record at `offset`, reads and commits that record, and leaves
    /// the group.
    fn write_and_read(&mut self, offset: i64) {
        let (mut coordinator, epoch) = self.join();
        self.write(1);
        retry(|| self.fetch(offset).records.filter(|records| !records.is_empty()));
        let partitions = vec![OffsetCommitRequestPartition {
            committed_offset: offset + 1,
            ..Default::default()
        }];
        let topics = vec![OffsetCommitRequestTopic {
            name: "orders".to_owned(),
            partitions,
            ..Default::default()
        }];
        let (group_id, member_id) = (GROUP.to_owned(), MEMBER.to_owned());
        let request = OffsetCommitRequest {
            group_id,
            member_id,
            generation_id_or_member_epoch: epoch,
            topics,
            ..Default::default()
        };
        retry(|| {
            coordinator
                .call::<OffsetCommitResponse>(8, 9, 8, &request)
                .filter(|it| it.topics[0].partitions[0].error_code == 0)
        });
        coordinator
            .call::<ConsumerGroupHeartbeatResponse>(68, 1, 0, &heartbeat(-1))
            .expect("the coordinator responds");
    }

    /// Joins the group and waits for the assignment. Returns the connection to the coordinator and
    /// the member epoch.
    fn join(&mut self) -> (Client, i32) {
        retry(|| {
            let request = FindCoordinatorRequest { key: GROUP.to_owned(), ..Default::default() };
            let found = self
                .broker
                .call::<FindCoordinatorResponse>(10, 3, 3, &request)
                .filter(|found| found.error_code == 0)?;
            let mut coordinator =
                Client::connect(self.addresses[usize::try_from(found.node_id).ok()? - 1]);
            let joined: ConsumerGroupHeartbeatResponse =
                coordinator.call(68, 1, 0, &heartbeat(0))?;
            let is_assigned = joined
                .assignment?
                .topic_partitions
                .iter()
                .any(|assigned| assigned.topic_id == self.topic);
            is_assigned.then_some((coordinator, joined.member_epoch))
        })
    }

    fn fetch(&mut self, fetch_offset: i64) -> PartitionData {
        let partitions =
            vec![FetchPartition { fetch_offset, partition_max_bytes: 1_000, ..Default::default() }];
        let topics = vec![FetchTopic { topic_id: self.topic, partitions, ..Default::default() }];
        let fetched: FetchResponse = self
            .broker
            .call(1, 17, 12, &FetchRequest { topics, ..Default::default() })
            .expect("the broker responds");
        fetched.responses[0].partitions[0].clone()
    }

    fn recreate_topic(&mut self) {
        let request = DeleteTopicsRequest {
            topic_names: vec!["orders".to_owned()],
            timeout_ms: 10_000,
            ..Default::default()
        };
        self.broker.call::<DeleteTopicsResponse>(20, 5, 4, &request).expect("the broker responds");
        let assignments =
            vec![CreatableReplicaAssignment { broker_ids: vec![1], ..Default::default() }];
        let topic = CreatableTopic {
            name: "orders".to_owned(),
            num_partitions: -1,
            replication_factor: -1,
            assignments,
            ..Default::default()
        };
        let request =
            CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, ..Default::default() };
        self.broker.call::<CreateTopicsResponse>(19, 5, 5, &request).expect("the broker responds");
        self.topic =
            retry(|| Some(self.broker.leader("orders").0).filter(|topic| *topic != self.topic));
    }

    /// Performs the admin command of the `leaderless` row while both replicas of `stock` are down.
    /// The first record in `orders` then triggers their restart.
    fn lower_min_isr(&mut self) {
        self.wait_for_brokers(1);
        let setting = AlterableConfig {
            name: "min.insync.replicas".to_owned(),
            value: Some("1".to_owned()),
            ..Default::default()
        };
        let topic = AlterConfigsResource {
            resource_type: 2,
            resource_name: "stock".to_owned(),
            configs: vec![setting],
            ..Default::default()
        };
        let request =
            IncrementalAlterConfigsRequest { resources: vec![topic], ..Default::default() };
        retry(|| {
            self.broker
                .call::<IncrementalAlterConfigsResponse>(44, 1, 1, &request)
                .filter(|it| it.responses[0].error_code == 0)
        });
        self.write(1);
        self.wait_for_brokers(3);
    }

    /// Waits until the given number of brokers is unfenced.
    fn wait_for_brokers(&mut self, count: usize) {
        let request = MetadataRequest::default();
        retry(|| {
            self.broker
                .call::<MetadataResponse>(3, 12, 9, &request)
                .filter(|metadata| metadata.brokers.len() == count)
        });
    }
}

fn heartbeat(member_epoch: i32) -> ConsumerGroupHeartbeatRequest {
    let is_join = member_epoch == 0;
    ConsumerGroupHeartbeatRequest {
        group_id: GROUP.to_owned(),
        member_id: MEMBER.to_owned(),
        member_epoch,
        rebalance_timeout_ms: if is_join { 5_000 } else { -1 },
        subscribed_topic_names: is_join.then(|| vec!["orders".to_owned()]),
        topic_partitions: is_join.then(Vec::new),
        ..Default::default()
    }
}
