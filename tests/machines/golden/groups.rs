//! Group commands in cluster scripts, which send member requests manually and locate the
//! coordinator.

#![allow(clippy::unwrap_used, reason = "a test may fail loudly")]

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::sync::Arc;

use goldenscript::ArgumentConsumer;
use tribunal::event::{GroupId, MemberId};
use tribunal::ids::{
    BrokerId, CorrelationId, LeaderEpoch, Offset, PartitionIndex, ProcessId, TopicPartition,
};
use tribunal::protocol::{
    ConfigChange, ConfigResource, ConsumerGroupDescribeRequest, ConsumerGroupHeartbeatRequest,
    CoordinatorType, CreateTopicsRequest, DeleteGroupsRequest, DescribeGroupsRequest,
    EndTxnRequest, FetchRequest, FindCoordinatorRequest, HeartbeatRequest,
    IncrementalAlterConfigsRequest, InitProducerIdRequest, JoinGroupRequest, LeaveGroupRequest,
    ListGroupsRequest, MemberEpoch, NamedPartition, NewTopic, OffsetCommitRequest,
    OffsetDeleteRequest, OffsetFetchRequest, OffsetToCommit, Request, Response, Subscription,
    SyncGroupRequest, TransactionalProducer, TxnOffsetCommitRequest,
};
use tribunal::time::Duration;
use tribunal_tests::fixtures::{fetch_from, fetch_request};

use crate::golden::cluster::World;
use crate::golden::groups_client::Client;
use crate::golden::groups_print as words;
use crate::golden::scripts::{Outcome, remaining_args};

/// The group members that the script stands in for, and the group that the current command applies
/// to.
pub struct Groups {
    /// The default recipient for requests that do not name a server.
    pub coordinator: ProcessId,
    group: GroupId,
    clients: BTreeMap<String, Client>,
    /// The offset up to which the `log` command has printed the offsets topic.
    log_printed_to: Offset,
    /// Whether the current command prints the settings of classic members.
    prints_settings: bool,
}

impl Default for Groups {
    fn default() -> Self {
        let coordinator = ProcessId::Broker(BrokerId(1));
        Self {
            coordinator,
            group: GroupId::default(),
            clients: BTreeMap::new(),
            log_printed_to: Offset::ZERO,
            prints_settings: false,
        }
    }
}

impl Groups {
    /// Selects the group that a command names, and the level of detail of its output.
    pub fn select_group(&mut self, args: &mut ArgumentConsumer<'_>) {
        self.group = GroupId::new(args.take_key("group").unwrap_or("g1").to_owned());
        self.prints_settings = args.take_key("member-settings") == Some("true");
    }

    /// Clears a member's ID, as if a new process had replaced the member.
    pub fn clear_member_id(&mut self, name: &str) {
        self.clients.entry(name.to_owned()).or_insert_with(Client::new).id = MemberId::default();
    }

    /// Updates a member's state from the response to its request.
    pub fn handle_response(&mut self, name: &str, response: &Response) {
        if let Some(client) = self.clients.get_mut(name) {
            client.handle_response(response);
        }
    }

    /// Builds the request for a group command.
    pub fn request(
        &mut self,
        name: &str,
        member_name: &str,
        args: &mut ArgumentConsumer<'_>,
        id_of: &dyn Fn(NamedPartition) -> TopicPartition,
    ) -> Outcome<Request> {
        let group = self.group.clone();
        Ok(match name {
            "join" => self.join(member_name, args)?.into(),
            "sync" => self.sync(member_name, args)?.into(),
            "beat" => {
                let Client { id, generation, instance, .. } =
                    self.with_overrides(member_name, args)?;
                HeartbeatRequest { group, generation, member: id, instance }.into()
            }
            "leave" => {
                let Client { id, instance, .. } = self.with_overrides(member_name, args)?;
                LeaveGroupRequest { group, members: vec![(id, instance)] }.into()
            }
            "remove" => {
                let names = std::iter::once(member_name.to_owned()).chain(remaining_args(args));
                let members =
                    names.map(|name| (MemberId::default(), Some(Arc::new(name)))).collect();
                LeaveGroupRequest { group, members }.into()
            }
            "live" => self.consumer_heartbeat(member_name, args, id_of)?.into(),
            "depart" => ConsumerGroupHeartbeatRequest {
                epoch: -1,
                ..self.consumer_heartbeat(member_name, args, id_of)?
            }
            .into(),
            "commit" => self.commit(member_name, args)?.into(),
            "fetch_offsets" | "fetch_offsets_as" => {
                let as_member = if name == "fetch_offsets_as" {
                    Some(self.with_overrides(member_name, args)?)
                } else {
                    None
                };
                let first = as_member
                    .is_none()
                    .then(|| member_name.to_owned())
                    .filter(|token| !token.is_empty());
                let partitions: Vec<NamedPartition> = first
                    .into_iter()
                    .chain(remaining_args(args))
                    .map(|token| parse_partition(&token))
                    .collect();
                let partitions = Some(partitions).filter(|partitions| !partitions.is_empty());
                let member = as_member
                    .map(|client| MemberEpoch { member: client.id, epoch: client.generation });
                let require_stable = args.take_key("stable") == Some("true");
                OffsetFetchRequest { group, member, partitions, require_stable }.into()
            }
            "delete_offsets" => {
                let partitions = std::iter::once(member_name.to_owned())
                    .chain(remaining_args(args))
                    .map(|token| parse_partition(&token))
                    .collect();
                OffsetDeleteRequest { group, partitions }.into()
            }
            "describe_group" => DescribeGroupsRequest { groups: vec![group] }.into(),
            "describe_consumer_group" => {
                ConsumerGroupDescribeRequest { groups: vec![group] }.into()
            }
            "list_groups" => ListGroupsRequest.into(),
            "delete_group" => DeleteGroupsRequest { groups: vec![group] }.into(),
            "group_config" => {
                let (key, value) = (member_name.to_owned(), args.next_pos().map(str::to_owned));
                let change = ConfigChange { resource: ConfigResource::Group(group), key, value };
                IncrementalAlterConfigsRequest { changes: vec![change] }.into()
            }
            "txn_find" => {
                let groups = vec![Arc::new(member_name.to_owned())];
                FindCoordinatorRequest { of: CoordinatorType::Transaction, groups }.into()
            }
            "txn_init" => {
                let timeout = self.with_overrides(member_name, args)?.session;
                let transactional_id = Some(Arc::new(member_name.to_owned()));
                InitProducerIdRequest { transactional_id, timeout, present: None }.into()
            }
            "txn_offsets" => self.commit_in_transaction(member_name, args)?.into(),
            "txn_end" => {
                let transaction = self.transaction(member_name)?;
                EndTxnRequest { transaction, is_commit: true, keeps_epoch: false }.into()
            }
            name => return Err(format!("no command {name}").into()),
        })
    }

    /// Returns a member's state with the command's overrides applied.
    fn with_overrides(
        &mut self,
        member_name: &str,
        args: &mut ArgumentConsumer<'_>,
    ) -> Outcome<Client> {
        self.clients.entry(member_name.to_owned()).or_insert_with(Client::new).with_overrides(args)
    }

    pub fn join(
        &mut self,
        member_name: &str,
        args: &mut ArgumentConsumer<'_>,
    ) -> Outcome<JoinGroupRequest> {
        let client = self.with_overrides(member_name, args)?;
        let subscription =
            Subscription { topics: client.topics, generation: -1, ..Subscription::default() };
        Ok(JoinGroupRequest {
            group: self.group.clone(),
            member: client.id,
            instance: client.instance,
            client: Arc::new(member_name.to_owned()),
            session_timeout: client.session,
            rebalance_timeout: client.rebalance_timeout,
            protocols: client
                .protocols
                .into_iter()
                .map(|name| (name, subscription.clone()))
                .collect(),
        })
    }

    fn sync(
        &mut self,
        member_name: &str,
        args: &mut ArgumentConsumer<'_>,
    ) -> Outcome<SyncGroupRequest> {
        let client = self.with_overrides(member_name, args)?;
        let protocol = args.take_key("protocol").map(str::to_owned);
        let mut assignments = Vec::new();
        while let Some((name, assigned)) = args.next_key() {
            let member = self
                .clients
                .get(name)
                .map_or_else(|| MemberId::new(name.to_owned()), |client| client.id.clone());
            assignments.push((member, parse_partitions(assigned)));
        }
        let (group, generation) = (self.group.clone(), client.generation);
        Ok(SyncGroupRequest {
            group,
            generation,
            member: client.id,
            instance: client.instance,
            protocol,
            assignments,
        })
    }

    fn consumer_heartbeat(
        &mut self,
        member_name: &str,
        args: &mut ArgumentConsumer<'_>,
        id_of: &dyn Fn(NamedPartition) -> TopicPartition,
    ) -> Outcome<ConsumerGroupHeartbeatRequest> {
        let topics =
            args.take_key("topics").map(|topics| topics.split('/').map(str::to_owned).collect());
        let owned: Option<Vec<_>> = args
            .take_key("owned")
            .map(|owned| parse_partitions(owned).into_iter().map(id_of).collect());
        let client = self.with_overrides(member_name, args)?;
        let is_joining = client.generation <= 0;
        let member =
            if client.id.is_empty() { MemberId::new(member_name.to_owned()) } else { client.id };
        Ok(ConsumerGroupHeartbeatRequest {
            group: self.group.clone(),
            member,
            epoch: client.generation.max(0),
            instance: client.instance,
            rack: None,
            client: Arc::new(member_name.to_owned()),
            rebalance_timeout: is_joining.then_some(client.rebalance_timeout),
            topics,
            pattern: None,
            assignor: None,
            owned: owned.or(is_joining.then(Vec::new)),
        })
    }

    fn transaction(&self, member_name: &str) -> Outcome<TransactionalProducer> {
        let producer = self.clients.get(member_name).and_then(|client| client.producer);
        let producer = producer.ok_or("the member has no producer ID: run txn_init first")?;
        Ok(TransactionalProducer { id: Arc::new(member_name.to_owned()), producer })
    }

    fn commit_in_transaction(
        &mut self,
        member_name: &str,
        args: &mut ArgumentConsumer<'_>,
    ) -> Outcome<TxnOffsetCommitRequest> {
        let OffsetCommitRequest { group, epoch, member, instance, partitions } =
            self.commit(member_name, args)?;
        Ok(TxnOffsetCommitRequest {
            transaction: self.transaction(member_name)?,
            group,
            epoch,
            member,
            instance,
            adds_own_partitions: false,
            partitions,
        })
    }

    fn commit(
        &mut self,
        member_name: &str,
        args: &mut ArgumentConsumer<'_>,
    ) -> Outcome<OffsetCommitRequest> {
        let client = if member_name == "nobody" {
            Client::new().with_overrides(args)?
        } else {
            self.with_overrides(member_name, args)?
        };
        let metadata = args.take_key("note").unwrap_or_default().to_owned();
        let mut partitions = Vec::new();
        while let Some((partition, offset)) = args.next_key() {
            let (offset, leader_epoch) = match offset.split_once('@') {
                Some((offset, epoch)) => (offset, Some(LeaderEpoch(epoch.parse()?))),
                None => (offset, None),
            };
            let (partition, offset) = (parse_partition(partition), Offset(offset.parse()?));
            partitions.push(OffsetToCommit {
                partition,
                offset,
                leader_epoch,
                metadata: metadata.clone(),
            });
        }
        let (group, epoch) = (self.group.clone(), client.generation);
        Ok(OffsetCommitRequest {
            group,
            epoch,
            member: client.id,
            instance: client.instance,
            partitions,
        })
    }
}

impl World {
    /// Creates the topics that the groups consume, and finds the coordinator.
    pub fn set_up_groups(&mut self) -> Outcome<()> {
        let brokers = self
            .cluster
            .nodes()
            .filter(|(process, _)| matches!(process, ProcessId::Broker(_)))
            .count();
        let replication_factor = u16::try_from(brokers)?;
        for (name, partitions) in [("orders", 4), ("bills", 2)] {
            let (assignment, config) = (Vec::new(), Vec::new());
            let topic = NewTopic {
                name: name.to_owned(),
                partitions,
                replication_factor,
                assignment,
                config,
            };
            let request =
                CreateTopicsRequest { topics: vec![topic], timeout: Duration::from_secs(3) };
            self.request_silently(ProcessId::Broker(BrokerId(1)), request.into());
        }
        self.find_coordinator();
        self.skip_output();
        self.watch_groups();
        Ok(())
    }

    /// Sends FindCoordinator to the first running broker until a coordinator is available.
    pub fn find_coordinator(&mut self) {
        let is_broker_up = |(process, node): (ProcessId, Option<&_>)| {
            (node.is_some() && matches!(process, ProcessId::Broker(_))).then_some(process)
        };
        let server = self.cluster.nodes().find_map(is_broker_up).expect("a broker is up");
        for _ in 0..50 {
            let request = FindCoordinatorRequest {
                of: CoordinatorType::Group,
                groups: vec![self.groups.group.clone()],
            };
            let correlation = self.request_silently(server, request.into());
            if let Some(Response::FindCoordinator(found)) = self.cluster.response(correlation)
                && let Some((_, Ok(leader))) = found.coordinators.first()
            {
                self.groups.coordinator = ProcessId::Broker(*leader);
                writeln!(self.output, "coordinated by {leader}").unwrap();
                return;
            }
            self.cluster.run(Duration::from_millis(50));
        }
        self.output.push_str("no coordinator\n");
    }

    /// Sends a request and waits for its response without printing it.
    fn request_silently(&mut self, server: ProcessId, request: Request) -> CorrelationId {
        let correlation = self.cluster.send_request(server, request);
        self.cluster.run(Duration::from_millis(60));
        correlation
    }

    /// Prints the records committed to `__consumer_offsets` since the last call.
    pub fn show_offsets_topic(&mut self) -> Outcome<()> {
        let from = self.groups.log_printed_to;
        let item = fetch_from(self.partition(&parse_partition("__consumer_offsets-0")), from);
        let request = FetchRequest { min_bytes: 0, ..fetch_request(item, Duration::ZERO) };
        let correlation = self.request_silently(self.groups.coordinator, request.into());
        let Some(Response::Fetch(fetched)) = self.cluster.response(correlation) else {
            return Err("the log was not fetched".into());
        };
        let batches =
            fetched.partitions.iter().flat_map(|reply| reply.batches.iter().cloned()).collect();
        let (lines, end) = words::records(batches, from, self.groups.prints_settings)?;
        self.output.push_str(&lines);
        self.groups.log_printed_to = end;
        Ok(())
    }
}

fn parse_partitions(text: &str) -> Vec<NamedPartition> {
    text.split('/')
        .filter(|token| !token.is_empty() && *token != "none")
        .map(parse_partition)
        .collect()
}

/// Parses a partition, where `2` refers to the `orders` topic and `bills-1` names another topic.
pub fn parse_partition(token: &str) -> NamedPartition {
    let (topic, index) = token.rsplit_once('-').unwrap_or(("orders", token));
    NamedPartition {
        topic: topic.to_owned(),
        partition: PartitionIndex(index.parse().expect("the partition index is a number")),
    }
}
