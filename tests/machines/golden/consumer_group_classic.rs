//! Script commands for classic members of a group that uses the consumer protocol, and for the
//! classic group that existed before the upgrade.

use std::fmt::Write as _;
use std::sync::Arc;

use goldenscript::ArgumentConsumer;
use tribunal::coordinator::group::consumer::{ClassicHandover, HandoverMember};
use tribunal::error::ErrorCode;
use tribunal::event::{InstanceId, MemberId};
use tribunal::protocol::{
    HeartbeatRequest, JoinGroupRequest, LeaveGroupRequest, Subscription, SyncGroupRequest,
};
use tribunal::time::Duration;

use super::{Client, ScriptRunner, split_list};
use crate::golden::scripts::Outcome;

impl ScriptRunner {
    pub(super) fn classic_join(&mut self, args: &mut ArgumentConsumer<'_>) -> Outcome<()> {
        let name = args.next_pos().unwrap();
        let member = if name == "new" { "" } else { name };
        let client = self.clients.get(member).cloned().unwrap_or_default();
        let owned = self.partitions(args.take_key("owned"))?;
        let subscription = Subscription {
            topics: args.take_key("topics").map_or(client.topics, split_list),
            owned: owned
                .iter()
                .filter_map(|partition| self.harness.topics.named(*partition))
                .collect(),
            generation: args.take_key("generation").map_or(Ok(client.epoch), str::parse)?,
            rack: None,
        };
        let protocols = args.take_key("protocols").unwrap_or("range").split(',');
        let request = JoinGroupRequest {
            group: Arc::new("g1".to_owned()),
            member: MemberId::new(member.to_owned()),
            instance: args.take_key("instance").map(|name| InstanceId::new(name.to_owned())),
            client: Arc::new("c".to_owned()),
            session_timeout: Duration::from_millis(
                args.take_key("session").unwrap_or("10000").parse()?,
            ),
            rebalance_timeout: Duration::from_secs(60),
            protocols: protocols.map(|name| (name.to_owned(), subscription.clone())).collect(),
        };
        self.member_counter += 1;
        let new_id = MemberId::new(format!("m{}", self.member_counter));
        let decision = self.harness.group.join(&request, &new_id, self.harness.environment());
        let response = decision.map(|decision| self.harness.apply(decision));
        self.print_facts();
        match response {
            Err(code) => writeln!(self.output, "{name} ← {}", code.name())?,
            Ok(response) => {
                let id = response.member.to_string();
                let text = response.error.map_or_else(
                    || format!("generation {}", response.generation),
                    |code| code.name().into(),
                );
                writeln!(self.output, "{name} ← {id}: {text}")?;
                let client = self.clients.entry(id).or_default();
                client.topics = subscription.topics;
                client.instance = request.instance;
                if response.error.is_none() {
                    client.epoch = response.generation;
                }
            }
        }
        Ok(())
    }

    pub(super) fn classic_sync(&mut self, args: &mut ArgumentConsumer<'_>) -> Outcome<()> {
        let id = args.next_pos().unwrap();
        let client = self.clients.get(id).cloned().unwrap_or_default();
        let request = SyncGroupRequest {
            group: Arc::new("g1".to_owned()),
            generation: args.take_key("generation").map_or(Ok(client.epoch), str::parse)?,
            member: MemberId::new(id.to_owned()),
            instance: client.instance,
            protocol: None,
            assignments: Vec::new(),
        };
        let decision = self.harness.group.sync(&request, self.harness.environment());
        let text = match decision.map(|decision| self.harness.apply(decision)) {
            Err(code) => code.name().to_owned(),
            Ok(response) => match response.error {
                Some(code) => code.name().to_owned(),
                None => response
                    .assignment
                    .iter()
                    .map(ToString::to_string)
                    .collect::<Vec<_>>()
                    .join(" "),
            },
        };
        writeln!(self.output, "{id} ← {}", if text.is_empty() { "nothing" } else { &text })?;
        Ok(())
    }

    pub(super) fn classic_heartbeat(&mut self, args: &mut ArgumentConsumer<'_>) -> Outcome<()> {
        let id = args.next_pos().unwrap();
        let client = self.clients.get(id).cloned().unwrap_or_default();
        let request = HeartbeatRequest {
            group: Arc::new("g1".to_owned()),
            generation: client.epoch,
            member: MemberId::new(id.to_owned()),
            instance: client.instance,
        };
        let decision = self.harness.group.classic_heartbeat(&request);
        let error = match decision.map(|decision| self.harness.apply(decision)) {
            Err(code) => Some(code),
            Ok(response) => response.error,
        };
        writeln!(self.output, "{id} ← {}", error.map_or("lives", ErrorCode::name))?;
        Ok(())
    }

    pub(super) fn classic_leave(&mut self, args: &mut ArgumentConsumer<'_>) -> Outcome<()> {
        let mut members = Vec::new();
        while let Some(arg) = args.next_pos() {
            let (id, instance) =
                arg.split_once('/').map_or((arg, None), |(id, instance)| (id, Some(instance)));
            let id = if id == "any" { "" } else { id };
            members.push((
                MemberId::new(id.to_owned()),
                instance.map(|name| InstanceId::new(name.to_owned())),
            ));
        }
        let request = LeaveGroupRequest { group: Arc::new("g1".to_owned()), members };
        let decision = self.harness.group.classic_leave(&request, self.harness.environment());
        let response = self.harness.apply(decision);
        self.print_facts();
        for ((_, error), (id, instance)) in response.members.iter().zip(&request.members) {
            let name = instance
                .as_ref()
                .map_or_else(|| id.to_string(), |instance| format!("{id}/{instance}"));
            writeln!(self.output, "{name} ← {}", error.map_or("gone", ErrorCode::name))?;
        }
        Ok(())
    }

    pub(super) fn classic_group(&mut self, args: &mut ArgumentConsumer<'_>) -> Outcome<()> {
        let generation = args.next_pos().unwrap().parse()?;
        let mut members = Vec::new();
        while let Some((id, assigned)) = args.next_key() {
            let assignment = self.partitions(Some(assigned))?;
            let topics: Vec<String> =
                self.harness.topics.all().map(|(name, ..)| name.to_owned()).collect();
            let client = Client { epoch: generation, topics: topics.clone(), ..Client::default() };
            self.clients.insert(id.to_owned(), client);
            members.push(HandoverMember {
                member: MemberId::new(id.to_owned()),
                instance: None,
                client: Arc::new("c".to_owned()),
                session_timeout: Duration::from_secs(10),
                rebalance_timeout: Duration::from_secs(60),
                protocols: vec![(
                    "range".to_owned(),
                    Subscription { topics, ..Subscription::default() },
                )],
                assignment,
            });
        }
        self.classic = Some(ClassicHandover {
            generation,
            protocol: "range".to_owned(),
            members,
            rebalances: false,
        });
        Ok(())
    }
}
