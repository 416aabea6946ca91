//! Runs golden scripts for one consumer protocol group (KIP-848). The script drives the members
//! manually, and the output shows the coordinator's decisions. After every command, replaying the
//! written records must yield the same group, and no partition may have two owners.

#![allow(clippy::unwrap_used, reason = "a test may fail loudly")]

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::sync::Arc;

use goldenscript::{ArgumentConsumer, Command};
use tribunal::coordinator::group::consumer::ClassicHandover;
use tribunal::error::ErrorCode;
use tribunal::event::{GroupFact, GroupKind, GroupState, InstanceId, MemberId};
use tribunal::ids::{PartitionIndex, TopicId, TopicPartition};
use tribunal::protocol::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, DescribedMember, MemberEpoch,
    NamedPartition,
};
use tribunal::time::Duration;

use crate::golden::scripts::{Outcome, parse_duration, run_all};
use tribunal_tests::groups::GroupHarness;

#[test]
fn consumer_protocol_golden_scripts() {
    run_all("consumer_group", ScriptRunner::new);
}

#[path = "consumer_group_classic.rs"]
mod classic;
#[path = "consumer_group_records.rs"]
mod records;

/// A member's local state.
#[derive(Clone, Default)]
struct Client {
    epoch: i32,
    instance: Option<InstanceId>,
    owned: Vec<TopicPartition>,
    assigned: Vec<TopicPartition>,
    topics: Vec<String>,
    pattern: Option<String>,
    rebalance_timeout: Duration,
}

struct ScriptRunner {
    harness: GroupHarness,
    clients: BTreeMap<String, Client>,
    classic: Option<ClassicHandover>,
    member_counter: u32,
    topics: u32,
    last_printed: (i32, GroupState),
    records_printed: usize,
    /// The heartbeat interval in the last successful response.
    interval: Duration,
    output: String,
}

impl goldenscript::Runner for ScriptRunner {
    type Command = Command;

    fn run(&mut self, command: &Command, _: &goldenscript::Context) -> Outcome<String> {
        let mut args = command.consume_args();
        match command.name.as_str() {
            "topic" => self.topic(&mut args)?,
            "delete_topic" => {
                let (topic, _) = self.harness.topics.topic(args.next_pos().unwrap()).unwrap();
                self.harness.topics.remove(topic);
            }
            "config" => {
                while let Some((key, value)) = args.next_key() {
                    self.harness.config.set(key, value)?;
                }
            }
            "join" | "upgrade" => self.join(command.name == "upgrade", &mut args)?,
            "beat" => self.heartbeat(&mut args)?,
            "own" => self.report_owned(&mut args),
            "leave" => self.leave(&mut args),
            "wait" => self.harness.advance(parse_duration(args.next_pos())?),
            "fail_over" => self.harness.fail_over(),
            "state" => self.state()?,
            "describe" => self.describe()?,
            "commit" | "fetch" => self.offsets(command.name == "commit", &mut args)?,
            "classic_join" => self.classic_join(&mut args)?,
            "classic_sync" => self.classic_sync(&mut args)?,
            "classic_beat" => self.classic_heartbeat(&mut args)?,
            "classic_leave" => self.classic_leave(&mut args)?,
            "classic_group" => self.classic_group(&mut args)?,
            "load_member" => self.load_member(&mut args)?,
            "load_target" => self.load_target(&mut args)?,
            "load_epoch" => self.load_epoch(&mut args)?,
            "assign" => self.assign(&mut args)?,
            "records" => self.print_new_records()?,
            "tombstones" => self.print_records(&self.harness.group.tombstones())?,
            "interval" => writeln!(self.output, "heartbeat interval {}", self.interval)?,
            other => return Err(format!("no command {other}").into()),
        }
        args.reject_next()?;
        self.print_changes();
        Ok(std::mem::take(&mut self.output))
    }
}

impl ScriptRunner {
    fn new() -> Self {
        Self {
            harness: GroupHarness::new(),
            clients: BTreeMap::new(),
            classic: None,
            member_counter: 0,
            topics: 0,
            last_printed: (0, GroupState::Empty),
            records_printed: 0,
            interval: Duration::ZERO,
            output: String::new(),
        }
    }

    fn topic(&mut self, args: &mut ArgumentConsumer<'_>) -> Outcome<()> {
        let name = args.next_pos().unwrap();
        let existing = self.harness.topics.topic(name).map(|(topic, _)| topic);
        let topic = existing.unwrap_or_else(|| {
            self.topics += 1;
            TopicId(self.topics)
        });
        self.harness.topics.put(name, topic, args.next_pos().unwrap().parse()?);
        Ok(())
    }

    fn partitions(&self, text: Option<&str>) -> Outcome<Vec<TopicPartition>> {
        let tokens =
            text.into_iter().flat_map(|text| text.split(',')).filter(|token| *token != "none");
        tokens.map(|token| self.partition(token)).collect()
    }

    fn partition(&self, token: &str) -> Outcome<TopicPartition> {
        let (topic, index) = token.rsplit_once('-').ok_or("a partition is topic-0")?;
        let found = self.harness.topics.partition(topic, PartitionIndex(index.parse()?));
        found.ok_or_else(|| format!("no topic {topic}").into())
    }

    fn names(&self, partitions: &[TopicPartition]) -> String {
        let name = |partition: &TopicPartition| {
            self.harness
                .topics
                .named(*partition)
                .map_or_else(|| format!("{partition}"), |named| format!("{named}"))
        };
        if partitions.is_empty() {
            "nothing".to_owned()
        } else {
            partitions.iter().map(name).collect::<Vec<_>>().join(" ")
        }
    }

    fn request(id: &str, client: &Client) -> ConsumerGroupHeartbeatRequest {
        ConsumerGroupHeartbeatRequest {
            group: Arc::new("g1".to_owned()),
            member: MemberId::new(id.to_owned()),
            epoch: client.epoch,
            instance: client.instance.clone(),
            rack: None,
            client: Arc::new("c".to_owned()),
            rebalance_timeout: None,
            topics: None,
            pattern: None,
            assignor: None,
            owned: None,
        }
    }

    fn join(&mut self, is_upgrade: bool, args: &mut ArgumentConsumer<'_>) -> Outcome<()> {
        let id = args.next_pos().unwrap().to_owned();
        let topics = args.take_key("topics").map(split_list);
        let client = Client {
            epoch: 0,
            instance: args.take_key("instance").map(|name| InstanceId::new(name.to_owned())),
            topics: topics.clone().unwrap_or_default(),
            pattern: args.take_key("pattern").map(str::to_owned),
            rebalance_timeout: Duration::from_millis(
                args.take_key("rebalance").unwrap_or("300000").parse()?,
            ),
            ..Client::default()
        };
        let request = ConsumerGroupHeartbeatRequest {
            rebalance_timeout: Some(client.rebalance_timeout),
            topics,
            pattern: client.pattern.clone(),
            assignor: args.take_key("assignor").map(str::to_owned),
            owned: Some(Vec::new()),
            ..Self::request(&id, &client)
        };
        self.clients.insert(id.clone(), client);
        let response = if is_upgrade {
            let classic = self.classic.take().ok_or("no classic group")?;
            let environment = self.harness.environment();
            let id = &self.harness.group.id;
            match tribunal::coordinator::group::consumer::ConsumerGroup::upgrade(
                id,
                &classic,
                &request,
                environment,
            ) {
                Ok(decision) => Ok(self.harness.apply(decision)),
                Err(code) => {
                    self.classic = Some(classic);
                    Err(code)
                }
            }
        } else {
            self.harness.heartbeat(&request)
        };
        self.handle_response(&id, response, false);
        Ok(())
    }

    fn heartbeat(&mut self, args: &mut ArgumentConsumer<'_>) -> Outcome<()> {
        let id = args.next_pos().unwrap().to_owned();
        let client = self.clients.get(&id).cloned().unwrap_or_default();
        let owned = args.take_key("owned");
        let request = ConsumerGroupHeartbeatRequest {
            epoch: args.take_key("epoch").map_or(Ok(client.epoch), str::parse)?,
            instance: args
                .take_key("instance")
                .map(|name| InstanceId::new(name.to_owned()))
                .or(client.instance.clone()),
            topics: args.take_key("topics").map(split_list),
            pattern: args.take_key("pattern").map(str::to_owned),
            assignor: args.take_key("assignor").map(str::to_owned),
            owned: owned.map(|owned| self.partitions(Some(owned))).transpose()?,
            ..Self::request(&id, &client)
        };
        let is_lost = args.next_pos() == Some("lost");
        let response = self.harness.heartbeat(&request);
        self.handle_response(&id, response, is_lost);
        Ok(())
    }

    fn report_owned(&mut self, args: &mut ArgumentConsumer<'_>) {
        let id = args.next_pos().unwrap().to_owned();
        let client = self.clients.get_mut(&id).unwrap();
        client.owned = client.assigned.clone();
        let request = ConsumerGroupHeartbeatRequest {
            rebalance_timeout: Some(client.rebalance_timeout),
            topics: Some(client.topics.clone()),
            pattern: client.pattern.clone(),
            owned: Some(client.owned.clone()),
            ..Self::request(&id, client)
        };
        let response = self.harness.heartbeat(&request);
        self.handle_response(&id, response, false);
    }

    fn leave(&mut self, args: &mut ArgumentConsumer<'_>) {
        let id = args.next_pos().unwrap().to_owned();
        let client = self.clients.get(&id).cloned().unwrap_or_default();
        let epoch = if args.next_pos() == Some("for-a-while") { -2 } else { -1 };
        let response = self
            .harness
            .heartbeat(&ConsumerGroupHeartbeatRequest { epoch, ..Self::request(&id, &client) });
        self.handle_response(&id, response, true);
    }

    fn handle_response(
        &mut self,
        id: &str,
        response: Result<ConsumerGroupHeartbeatResponse, ErrorCode>,
        is_lost: bool,
    ) {
        self.print_facts();
        let text = match &response {
            Err(code) => code.name().to_owned(),
            Ok(response) => {
                self.interval = response.heartbeat_interval;
                let assigned = response
                    .assignment
                    .as_ref()
                    .map(|assigned| format!(": {}", self.names(assigned)));
                format!("epoch {}{}", response.epoch, assigned.unwrap_or_default())
            }
        };
        writeln!(self.output, "{id} ← {text}{}", if is_lost { " (lost)" } else { "" }).unwrap();
        if let (Ok(response), Some(client), false) = (response, self.clients.get_mut(id), is_lost) {
            client.epoch = response.epoch;
            client.assigned = response.assignment.unwrap_or_else(|| client.assigned.clone());
        }
    }

    fn print_facts(&mut self) {
        for fact in std::mem::take(&mut self.harness.facts) {
            let text = self.fact(&fact);
            writeln!(self.output, "{text}").unwrap();
        }
    }

    fn fact(&self, fact: &GroupFact) -> String {
        match fact {
            GroupFact::MemberJoined { member, .. } => {
                let instance =
                    member.instance.as_ref().map(|name| format!(" as {name}")).unwrap_or_default();
                format!("{} joins{instance}, wants {}", member.member, member.topics.join(" "))
            }
            GroupFact::MemberLeft { member, why: reason, .. } => {
                format!("{member} is out: {reason:?}")
            }
            GroupFact::AssignmentDecided { assignment, .. } => {
                let assignments = assignment
                    .members
                    .iter()
                    .map(|(id, assigned)| format!("{id} {}", self.names(assigned)));
                format!(
                    "plan e{} ({}): {}",
                    assignment.epoch,
                    assignment.assignor,
                    assignments.collect::<Vec<_>>().join(" | ")
                )
            }
            GroupFact::MemberReconciled { member, epoch, owned, .. } => {
                format!("{member} is at e{epoch}, holds {}", self.names(owned))
            }
            GroupFact::GroupProtocolChanged { to, .. } => format!("goes on as {to:?}"),
            other => format!("{other:?}"),
        }
    }

    /// Prints how the last command changed the group, and asserts that a replay yields the same
    /// group.
    fn print_changes(&mut self) {
        self.print_facts();
        assert_eq!(
            self.harness.replay_log(),
            self.harness.group,
            "replaying the log rebuilds the same group"
        );
        let now = (self.harness.group.epoch(), self.harness.group.state());
        if now != self.last_printed {
            self.last_printed = now;
            writeln!(self.output, "group e{} {:?}", now.0, now.1).unwrap();
        }
        if let Some(classic) = self.harness.downgraded.take() {
            let assignments = classic
                .members
                .iter()
                .map(|member| format!("{} {}", member.member, self.names(&member.assignment)));
            let assignments = assignments.collect::<Vec<_>>().join(" | ");
            let rebalances = if classic.rebalances { ", to rebalance" } else { "" };
            writeln!(
                self.output,
                "classic g{} ({}): {assignments}{rebalances}",
                classic.generation, classic.protocol
            )
            .unwrap();
        }
    }

    fn state(&mut self) -> Outcome<()> {
        let group = &self.harness.group;
        writeln!(
            self.output,
            "group e{} {:?}, plan e{}",
            group.epoch(),
            group.state(),
            group.target_epoch()
        )?;
        let mut lines = Vec::new();
        for (id, member) in group.members() {
            let current = &member.current;
            let revoking = if current.revoking.is_empty() {
                String::new()
            } else {
                format!(", gives back {}", self.names(&current.revoking))
            };
            lines.push(format!(
                "{id} e{} {:?}: {}{revoking}",
                current.epoch,
                current.state,
                self.names(&current.assigned)
            ));
        }
        lines.iter().try_for_each(|line| writeln!(self.output, "{line}"))?;
        Ok(())
    }

    fn describe(&mut self) -> Outcome<()> {
        let described = self.harness.group.describe(self.harness.environment());
        assert_eq!(described.kind, GroupKind::Consumer);
        writeln!(self.output, "{:?} e{} {}", described.state, described.epoch, described.assignor)?;
        for DescribedMember { member, instance, epoch, topics, assignment, target, .. } in
            described.members
        {
            let names = |list: &[NamedPartition]| {
                list.iter().map(|name| format!(" {name}")).collect::<String>()
            };
            let instance = instance.map(|name| format!(" ({name})")).unwrap_or_default();
            let topics = topics.join(",");
            writeln!(
                self.output,
                "{member}{instance} e{epoch} wants {topics}, has{}; is to have{}",
                names(&assignment),
                names(&target)
            )?;
        }
        Ok(())
    }

    fn offsets(&mut self, is_commit: bool, args: &mut ArgumentConsumer<'_>) -> Outcome<()> {
        let id = args.next_pos().unwrap_or("").to_owned();
        let client_epoch = self.clients.get(&id).map_or(-1, |client| client.epoch);
        let epoch = args.take_key("epoch").map_or(Ok(client_epoch), str::parse)?;
        let member = MemberId::new(id.clone());
        let checked = if is_commit {
            {
                let held: Vec<_> = self
                    .harness
                    .group
                    .members()
                    .get(&member)
                    .map_or(Vec::new(), |member| member.current.held().collect());
                self.harness.group.check_commit(&member, epoch, held.into_iter())
            }
        } else {
            self.harness.group.check_fetch(Some(&MemberEpoch { member, epoch }))
        };
        writeln!(self.output, "{id} ← {}", checked.err().map_or("may", ErrorCode::name))?;
        Ok(())
    }
}

fn split_list(text: &str) -> Vec<String> {
    text.split(',').filter(|token| !token.is_empty()).map(str::to_owned).collect()
}
