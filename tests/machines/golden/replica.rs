//! Runs golden scripts for replication with up to three replicas of one partition. The script
//! decides which replica leads, which replica fetches, and how the controller responds. The
//! replicas only learn what a command passes to them.

#![allow(clippy::unwrap_used, reason = "a test may fail loudly")]

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::sync::Arc;

use crate::golden::scripts::{Outcome, parse_broker, parse_duration, parse_error_code, run_all};
use goldenscript::{Command, Context as ScriptContext};
use tribunal::choice::{Choices, Randomness};
use tribunal::config::{Profile, TopicConfig, Value, Variants};
use tribunal::context::{Context, Outbox, StepInfo};
use tribunal::error::ErrorCode;
use tribunal::event::{Acks, Event, PartitionFacts};
use tribunal::ids::{
    BrokerEpoch, BrokerId, BrokerSet, Incarnation, LeaderEpoch, Offset, PartitionEpoch,
    PartitionIndex, ProcessId, TopicId, TopicPartition,
};
use tribunal::log::PartitionLog;
use tribunal::protocol::{AlteredState, FetchPartition, ReplicaState};
use tribunal::replica::{
    FetchOrigin, LeaderOffsets, Membership, Partition, Proposal, Registration, ReplicaSetup, Rules,
};
use tribunal::sim::disk::SimDisk;
use tribunal::time::{CausalContext, Duration, Instant, Timestamp};

#[path = "replica_print.rs"]
mod print;
#[path = "replica_queries.rs"]
mod replica_queries;

use print::format_fact;
use tribunal_tests::fixtures::batch_of_one;

const PARTITION: TopicPartition =
    TopicPartition { topic: TopicId(1), partition: PartitionIndex(0) };
/// The brokers and the committed partition state.
struct ScriptRunner {
    brokers: BTreeMap<BrokerId, BrokerNode>,
    members: Membership,
    facts: PartitionFacts,
    config: TopicConfig,
    variants: Variants,
    now: Instant,
    output: String,
}

/// One broker's state.
struct BrokerNode {
    disk: SimDisk,
    replica: Partition,
    epoch: BrokerEpoch,
    proposal: Option<Proposal>,
}

#[test]
fn replica_golden_scripts() {
    run_all("replica", ScriptRunner::new);
}

impl goldenscript::Runner for ScriptRunner {
    type Command = Command;

    fn run(&mut self, command: &Command, _: &ScriptContext) -> Outcome<String> {
        let mut args = command.consume_args();
        match command.name.as_str() {
            "config" => {
                while let Some((key, value)) = args.next_key() {
                    match key {
                        "min-isr" => self.config.set("min.insync.replicas", value)?,
                        variant => self.variants.set(variant, value)?,
                    }
                }
                self.rebuild();
            }
            "rule" => {
                while let Some((key, value)) = args.next_key() {
                    self.variants.set(key, value)?;
                }
                for number in 1..=3 {
                    let setup = self.setup(BrokerId(number));
                    self.brokers.get_mut(&BrokerId(number)).unwrap().replica.set_setup(setup);
                }
            }
            "align" => self.truncate_by_epoch(parse_broker(args.next_pos())?)?,
            "delete" => {
                let to = args.take_key("to").map(str::parse).transpose()?.map(Offset);
                let broker_id = parse_broker(args.next_pos())?;
                let deleted =
                    self.with_broker(broker_id, |node, _, cx| node.replica.delete_records(to, cx));
                let text = deleted.map_or_else(
                    |code| code.name().to_owned(),
                    |until| format!("deletes all below {until}"),
                );
                writeln!(self.output, "{broker_id}: {text}")?;
            }
            "rack" => {
                let broker_id = parse_broker(args.next_pos())?;
                self.members
                    .set_rack(broker_id, args.next_pos().map(|rack| Arc::new(rack.to_owned())));
            }
            "resign" => {
                let broker_id = parse_broker(args.next_pos())?;
                self.with_broker(broker_id, |node, _, cx| node.replica.resign(None, cx));
            }
            "reassign" => {
                let replicas = args
                    .next_pos()
                    .unwrap_or("")
                    .split('-')
                    .map(|number| Ok(BrokerId(number.parse()?)));
                self.facts.replicas = replicas.collect::<Outcome<_>>()?;
            }
            "metadata" => {
                let isr = args.take_key("isr").map(parse_brokers).transpose()?;
                let to = args.take_key("to").map(parse_brokers).transpose()?;
                let leader = args.next_pos().unwrap_or("none");
                let is_repeat = args.next_pos() == Some("again");
                self.metadata(leader, isr, to, is_repeat)?;
            }
            "produce" => {
                let acks = args.take_key("acks").map_or(Ok(Acks::Leader), Acks::parse)?;
                self.produce(parse_broker(args.next_pos())?, args.next_pos().unwrap_or("x"), acks);
            }
            "fetch" => {
                let epoch = args.take_key("epoch").map(str::parse).transpose()?.map(LeaderEpoch);
                let broker_id = parse_broker(args.next_pos())?;
                self.fetch(broker_id, epoch, args.next_pos() == Some("lost"))?;
            }
            "publish" => self.deliver_metadata(None),
            "check" => self.check(parse_broker(args.next_pos())?),
            "controller" => self
                .controller(parse_broker(args.next_pos())?, args.next_pos().unwrap_or("accept"))?,
            "register" => {
                let (broker_id, epoch) = (
                    parse_broker(args.next_pos())?,
                    BrokerEpoch(args.next_pos().unwrap_or("0").parse()?),
                );
                let fenced = args.next_pos() == Some("fenced");
                self.members.set(broker_id, Registration { epoch, fenced });
            }
            "renew" => {
                let broker_id = parse_broker(args.next_pos())?;
                self.brokers.get_mut(&broker_id).unwrap().epoch =
                    BrokerEpoch(args.next_pos().unwrap_or("0").parse()?);
            }
            "restart" => {
                let checkpoint = Offset(args.take_key("hw").unwrap_or("0").parse()?);
                self.restart(parse_broker(args.next_pos())?, checkpoint);
            }
            "wait" => self.now = self.now.plus(parse_duration(args.next_pos())?),
            "state" => self.print_state(),
            name => self.inspect(name, &mut args)?,
        }
        args.reject_next()?;
        Ok(std::mem::take(&mut self.output))
    }
}

impl ScriptRunner {
    fn new() -> Self {
        let facts = PartitionFacts {
            leader: None,
            epoch: LeaderEpoch(0),
            partition_epoch: PartitionEpoch(0),
            isr: BrokerSet::EMPTY,
            ..PartitionFacts::new((1..=3).map(BrokerId).collect())
        };
        let mut runner = Self {
            brokers: BTreeMap::new(),
            members: Membership::default(),
            facts,
            config: TopicConfig::of(Profile::Fast),
            variants: Variants::default(),
            now: Instant::ZERO.plus(Duration::from_secs(10)),
            output: String::new(),
        };
        runner.rebuild();
        runner
    }

    fn rebuild(&mut self) {
        for number in 1..=3 {
            let (broker_id, epoch) = (BrokerId(number), BrokerEpoch(10 + u64::from(number)));
            let mut disk = SimDisk::default();
            let config = self.config.clone();
            let (log, _) = with_context(broker_id, self.now, &mut disk, |cx| {
                PartitionLog::create(PARTITION, config, cx).unwrap()
            });
            let replica = Partition::new(self.setup(broker_id), log, Offset::ZERO);
            self.members.set(broker_id, Registration { epoch, fenced: false });
            self.brokers.insert(broker_id, BrokerNode { disk, replica, epoch, proposal: None });
        }
    }

    fn setup(&self, broker_id: BrokerId) -> Arc<ReplicaSetup> {
        let (lag_time_max, rules) = (Duration::from_secs(3), Rules::default());
        Arc::new(ReplicaSetup { me: broker_id, lag_time_max, variants: self.variants, rules })
    }

    /// Runs `operation` on one broker and prints the resulting events.
    fn with_broker<T>(
        &mut self,
        broker_id: BrokerId,
        operation: impl FnOnce(&mut BrokerNode, &Membership, &mut Context<'_>) -> T,
    ) -> T {
        let mut node = self.brokers.remove(&broker_id).unwrap();
        let mut disk = std::mem::take(&mut node.disk);
        let members = self.members.clone();
        let (result, events) =
            with_context(broker_id, self.now, &mut disk, |cx| operation(&mut node, &members, cx));
        node.disk = disk;
        self.brokers.insert(broker_id, node);
        for event in events {
            if let Some(line) = format_fact(&event.fact) {
                writeln!(self.output, "{broker_id}: {line}").unwrap();
            }
        }
        result
    }

    fn metadata(
        &mut self,
        leader: &str,
        isr: Option<BrokerSet>,
        to: Option<BrokerSet>,
        is_repeat: bool,
    ) -> Outcome<()> {
        let leader = if leader == "none" { None } else { Some(parse_broker(Some(leader))?) };
        let is_first = self.facts.isr.is_empty();
        if !is_first {
            self.facts.partition_epoch = self.facts.partition_epoch.next();
            if leader != self.facts.leader || is_repeat {
                self.facts.epoch = self.facts.epoch.next();
            }
        }
        self.facts.leader = leader;
        self.facts.isr = isr.unwrap_or(self.facts.isr);
        self.deliver_metadata(to);
        Ok(())
    }

    fn deliver_metadata(&mut self, to: Option<BrokerSet>) {
        let facts = self.facts.clone();
        for broker_id in to.unwrap_or_else(|| (1..=3).map(BrokerId).collect()).iter() {
            self.with_broker(broker_id, |node, members, cx| {
                if facts.leader == Some(broker_id) {
                    node.replica.become_leader(&facts, members, cx);
                } else {
                    node.replica.become_follower(&facts, cx);
                }
            });
        }
    }

    fn produce(&mut self, broker_id: BrokerId, value: &str, acks: Acks) {
        let batch = batch_of_one(value);
        let appended = self.with_broker(broker_id, |node, members, cx| {
            node.replica.append(&batch, acks, members, cx)
        });
        if let Err(code) = appended {
            writeln!(self.output, "{broker_id}: {}", code.name()).unwrap();
        }
    }

    /// Sends a follower's fetch to the broker that the follower considers the leader.
    fn fetch(
        &mut self,
        broker_id: BrokerId,
        epoch: Option<LeaderEpoch>,
        is_lost: bool,
    ) -> Outcome<()> {
        let node = &self.brokers[&broker_id];
        let leader = node.replica.followed_leader().ok_or("it follows no leader")?;
        let (fetch_offset, last_fetched_epoch) = node.replica.fetch_position();
        let item = fetch_partition(
            fetch_offset,
            epoch.or(node.replica.epoch()),
            last_fetched_epoch,
            node.replica.log().start_offset(),
        );
        let from = ReplicaState { broker: broker_id, epoch: Some(node.epoch), directory: None };
        let requested = last_fetched_epoch.map_or("no epoch".to_owned(), |epoch| epoch.to_string());
        writeln!(
            self.output,
            "{broker_id} → {leader}: fetch from {fetch_offset}, last {requested}"
        )?;
        let found = self.with_broker(leader, |node, members, cx| {
            let found = node.replica.read(&item, FetchOrigin::Replica, 1 << 20, cx)?;
            if found.diverging.is_none() {
                let progress = node.replica.record_fetch(from, &item, members, cx)?;
                node.proposal = progress.proposal.or(node.proposal.take());
            }
            Ok::<_, ErrorCode>(found)
        });
        let lost = if is_lost { " (lost)" } else { "" };
        match found {
            Err(code) => writeln!(self.output, "{leader} → {broker_id}: {}{lost}", code.name())?,
            Ok(found) => {
                match found.diverging {
                    Some(shared) => {
                        writeln!(
                            self.output,
                            "{leader} → {broker_id}: {} ends at {}{lost}",
                            shared.epoch, shared.end_offset
                        )?;
                    }
                    None => {
                        let (count, high_watermark) = (found.batches.len(), found.high_watermark);
                        writeln!(
                            self.output,
                            "{leader} → {broker_id}: {count} batches, HW {high_watermark}{lost}"
                        )?;
                    }
                }
                if !is_lost {
                    let leader_offsets = LeaderOffsets {
                        high_watermark: found.high_watermark,
                        log_start: found.log_start_offset,
                    };
                    let applied =
                        self.with_broker(broker_id, |node, _, cx| match found.diverging {
                            Some(shared) => {
                                node.replica.truncate_to_divergence(shared, cx);
                                Ok(None)
                            }
                            None => node.replica.append_fetched(&found.batches, leader_offsets, cx),
                        });
                    if let Err(code) = applied {
                        writeln!(self.output, "{broker_id}: refuses that: {}", code.name())?;
                    }
                }
            }
        }
        Ok(())
    }

    /// Truncates a follower's log using the older replication protocol, in which the follower
    /// queries one leader epoch at a time until it can start fetching.
    fn truncate_by_epoch(&mut self, broker_id: BrokerId) -> Outcome<()> {
        loop {
            let replica = &self.brokers[&broker_id].replica;
            let leader = replica.followed_leader().ok_or("it follows no leader")?;
            let Some(requested) = replica.epoch_to_query() else {
                writeln!(self.output, "{broker_id}: has nothing to ask")?;
                return Ok(());
            };
            let end = self.brokers[&leader].replica.end_of_epoch(requested);
            let text = end.map_or("unknown".to_owned(), |end| {
                format!("{} ends at {}", end.epoch, end.end_offset)
            });
            writeln!(self.output, "{broker_id} → {leader}: where does {requested} end? {text}")?;
            if self.with_broker(broker_id, |node, _, cx| {
                node.replica.truncate_to_end_of_epoch(end, cx)
            }) {
                return Ok(());
            }
        }
    }

    fn check(&mut self, broker_id: BrokerId) {
        self.with_broker(broker_id, |node, members, cx| {
            node.proposal = node.replica.propose_shrink(members, cx).or(node.proposal.take());
        });
    }

    fn controller(&mut self, broker_id: BrokerId, response: &str) -> Outcome<()> {
        let proposal = self
            .brokers
            .get_mut(&broker_id)
            .unwrap()
            .proposal
            .take()
            .ok_or("nothing was proposed")?;
        let result = if response == "accept" {
            self.facts.partition_epoch = proposal.partition_epoch.next();
            self.facts.isr = proposal.isr;
            let PartitionFacts { leader, epoch: leader_epoch, isr, partition_epoch, .. } =
                self.facts.clone();
            Ok(AlteredState { leader, leader_epoch, isr, partition_epoch })
        } else {
            Err(parse_error_code(response)?)
        };
        let handled = self.with_broker(broker_id, |node, members, cx| {
            node.replica.handle_proposal_response(&proposal, result, members, cx)
        });
        if handled.retry {
            writeln!(self.output, "{broker_id}: sends it again")?;
            self.brokers.get_mut(&broker_id).unwrap().proposal = Some(proposal);
        }
        Ok(())
    }

    fn restart(&mut self, broker_id: BrokerId, checkpoint: Offset) {
        let (setup, config) = (self.setup(broker_id), self.config.clone());
        self.with_broker(broker_id, |node, _, cx| {
            let log = PartitionLog::recover(PARTITION, config, checkpoint, false, cx).unwrap();
            node.replica = Partition::new(setup, log, checkpoint);
            node.proposal = None;
        });
    }
}

fn fetch_partition(
    from: Offset,
    epoch: Option<LeaderEpoch>,
    last: Option<LeaderEpoch>,
    log_start_offset: Offset,
) -> FetchPartition {
    FetchPartition {
        partition: PARTITION,
        current_leader_epoch: epoch,
        fetch_offset: from,
        last_fetched_epoch: last,
        log_start_offset,
        partition_max_bytes: 1 << 20,
    }
}

fn with_context<T>(
    broker_id: BrokerId,
    now: Instant,
    disk: &mut SimDisk,
    operation: impl FnOnce(&mut Context<'_>) -> T,
) -> (T, Vec<Event>) {
    let moment = StepInfo {
        at: now,
        process: ProcessId::Broker(broker_id),
        incarnation: Incarnation(1),
        mono: now,
        wall: Timestamp::RUN_START,
        trail: CausalContext::NONE,
    };
    let (mut choices, mut out) = (Choices::new(1, Randomness::None, &[]), Outbox::default());
    let result = operation(&mut tribunal_tests::with_server_settings(Context::new(
        moment,
        disk,
        &mut choices,
        &mut out,
    )));
    (result, out.events.into_iter().map(|(event, _)| event).collect())
}

fn parse_brokers(list: &str) -> Outcome<BrokerSet> {
    let numbers = list.split('-').map(|number| Ok(BrokerId(number.parse()?)));
    numbers.collect()
}
