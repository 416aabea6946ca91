//! Script commands that build a consumer group from records, print the records that the
//! coordinator writes, and run an assignor directly.

use std::fmt::Write as _;
use std::sync::Arc;

use goldenscript::ArgumentConsumer;
use tribunal::coordinator::assignor::{AssignmentSpec, Assignor, MemberSpec};
use tribunal::coordinator::group::consumer::{
    ClassicMemberMetadata, ConsumerRecord, CurrentAssignment, GroupEpoch, MemberMetadata,
    MemberState,
};
use tribunal::event::{LeaveReason, MemberId};
use tribunal::ids::TopicPartition;
use tribunal::protocol::Subscription;
use tribunal::time::Duration;

use super::{Client, ScriptRunner, split_list};
use crate::golden::scripts::{Outcome, remaining_args};

impl ScriptRunner {
    /// Replays the records of one member.
    pub(super) fn load_member(&mut self, args: &mut ArgumentConsumer<'_>) -> Outcome<()> {
        let name = args.next_pos().ok_or("a member is expected")?;
        let topics = args.take_key("topics").map(split_list).unwrap_or_default();
        let mut subscription = Subscription { topics, ..Subscription::default() };
        subscription.topics.sort();
        let metadata = MemberMetadata {
            instance: args.take_key("instance").map(|name| Arc::new(name.to_owned())),
            rack: None,
            client: Arc::new("c".to_owned()),
            rebalance_timeout: Duration::from_secs(300),
            topics: subscription.topics.clone(),
            pattern: args.take_key("pattern").map(str::to_owned),
            assignor: args.take_key("assignor").map(str::to_owned),
            classic: args.take_key("classic").map(|protocol| ClassicMemberMetadata {
                session_timeout: Duration::from_secs(10),
                protocols: vec![(protocol.to_owned(), subscription)],
            }),
        };
        let epoch = args.take_key("epoch").unwrap_or("10").parse()?;
        let current = CurrentAssignment {
            epoch,
            previous_epoch: epoch - 1,
            state: match args.take_key("state") {
                None => MemberState::Stable,
                Some("unrevoked") => MemberState::Unrevoked,
                Some("unreleased") => MemberState::Unreleased,
                Some(other) => return Err(format!("unknown member state {other}").into()),
            },
            assigned: self.sorted_partitions(args.take_key("assigned"))?,
            revoking: self.sorted_partitions(args.take_key("revoking"))?,
            since: Vec::new(),
        }
        .with_assignment_epochs(&CurrentAssignment::default());
        let client = Client { epoch, instance: metadata.instance.clone(), ..Client::default() };
        self.clients.insert(name.to_owned(), client);
        let id = MemberId::new(name.to_owned());
        self.replay(ConsumerRecord::Member(id.clone(), Some(Arc::new(metadata))));
        self.replay(ConsumerRecord::Target(id.clone(), Some(Arc::new(current.assigned.clone()))));
        self.replay(ConsumerRecord::Current(id, Some(Arc::new(current))));
        Ok(())
    }

    /// Replays a member's target assignment, and prints the target that the group has stored.
    pub(super) fn load_target(&mut self, args: &mut ArgumentConsumer<'_>) -> Outcome<()> {
        let id = MemberId::new(args.next_pos().ok_or("a member is expected")?.to_owned());
        let target = self.sorted_partitions(args.next_pos())?;
        self.replay(ConsumerRecord::Target(id.clone(), Some(Arc::new(target))));
        let stored = self.names(self.harness.group.target(&id));
        Ok(writeln!(self.output, "target of {id}: {stored}")?)
    }

    /// Replays the group epoch and the target epoch.
    pub(super) fn load_epoch(&mut self, args: &mut ArgumentConsumer<'_>) -> Outcome<()> {
        let epoch = args.next_pos().ok_or("an epoch is expected")?.parse()?;
        let target = args.take_key("target").map_or(Ok(epoch), str::parse)?;
        let metadata_hash = self.metadata_hash().ok_or("the group has only classic members")?;
        self.replay(ConsumerRecord::Group(Some(GroupEpoch { epoch, metadata_hash })));
        self.replay(ConsumerRecord::TargetEpoch(Some(target)));
        Ok(())
    }

    /// Returns the hash of the subscribed topics. The hash function is private, so this method
    /// reads the hash from an unapplied decision to remove a member that does not exist.
    fn metadata_hash(&self) -> Option<u64> {
        let (absent, environment) = ([MemberId::default()].into(), self.harness.environment());
        let decision = self.harness.group.remove_members(&absent, LeaveReason::Left, environment);
        let ConsumerRecord::Group(epoch) = decision.records.last()? else { return None };
        epoch.map(|epoch| epoch.metadata_hash)
    }

    fn replay(&mut self, record: ConsumerRecord) {
        self.harness.group.apply(&record);
        self.harness.log.push(record);
        self.records_printed = self.harness.log.len();
    }

    fn sorted_partitions(&self, text: Option<&str>) -> Outcome<Vec<TopicPartition>> {
        let mut partitions = self.partitions(text)?;
        partitions.sort();
        Ok(partitions)
    }

    /// Runs an assignor for the listed members, and stores the result as their target assignment.
    pub(super) fn assign(&mut self, args: &mut ArgumentConsumer<'_>) -> Outcome<()> {
        let assignor =
            args.next_pos().and_then(Assignor::from_name).ok_or("an assignor is expected")?;
        let (group, view) = (&self.harness.group, &self.harness.topics);
        let mut members = Vec::new();
        for member in remaining_args(args).into_iter().map(MemberId::new) {
            let names = &group.members().get(&member).ok_or("unknown member")?.metadata.topics;
            let mut topics: Vec<_> =
                names.iter().filter_map(|name| Some(view.topic(name)?.0)).collect();
            topics.sort();
            members.push(MemberSpec { topics, owned: group.target(&member).to_vec(), member });
        }
        let topics = view.all().map(|(_, topic, count)| (topic, count)).collect();
        let spec = AssignmentSpec { members, topics };
        let mut parts = Vec::new();
        for (target, MemberSpec { member, .. }) in
            assignor.assign(&spec).into_iter().zip(spec.members)
        {
            parts.push(format!("{member}: {}", self.names(&target)));
            self.replay(ConsumerRecord::Target(member, Some(Arc::new(target))));
        }
        parts.sort();
        Ok(writeln!(self.output, "{}", parts.join(" | "))?)
    }

    /// Prints the records that the coordinator has written since the last call or replay.
    pub(super) fn print_new_records(&mut self) -> Outcome<()> {
        let from = std::mem::replace(&mut self.records_printed, self.harness.log.len());
        let records: Vec<_> = self.harness.log.iter().skip(from).cloned().collect();
        self.print_records(&records)
    }

    pub(super) fn print_records(&mut self, records: &[ConsumerRecord]) -> Outcome<()> {
        for record in records {
            let text = self.format_record(record);
            writeln!(self.output, "  {text}")?;
        }
        Ok(())
    }

    fn format_record(&self, record: &ConsumerRecord) -> String {
        let (key, value) = match record {
            ConsumerRecord::Group(group) => {
                let format_epoch = |GroupEpoch { epoch, metadata_hash }| {
                    let is_current = self.metadata_hash() == Some(metadata_hash);
                    format!("{epoch}, {} topic hash", if is_current { "current" } else { "stale" })
                };
                ("group epoch".to_owned(), group.map(format_epoch))
            }
            ConsumerRecord::TargetEpoch(epoch) => {
                ("target epoch".to_owned(), epoch.map(|epoch| epoch.to_string()))
            }
            ConsumerRecord::Member(id, metadata) => {
                (format!("subscription of {id}"), metadata.as_deref().map(format_subscription))
            }
            ConsumerRecord::Target(id, target) => {
                (format!("target of {id}"), target.as_ref().map(|target| self.names(target)))
            }
            ConsumerRecord::Current(id, current) => (
                format!("assignment of {id}"),
                current.as_ref().map(|current| self.format_assignment(current)),
            ),
        };
        format!("{key}: {}", value.as_deref().unwrap_or("tombstone"))
    }

    fn format_assignment(&self, current: &CurrentAssignment) -> String {
        let CurrentAssignment { epoch, previous_epoch, state, revoking, since, .. } = current;
        let mut parts = vec![format!("e{epoch} (previously e{previous_epoch}) {state:?}")];
        for (partition, assigned_in) in since {
            let suffix = if revoking.contains(partition) { " (revoking)" } else { "" };
            parts.push(format!("{}@e{assigned_in}{suffix}", self.names(&[*partition])));
        }
        parts.join(" ")
    }
}

fn format_subscription(metadata: &MemberMetadata) -> String {
    let mut parts = metadata.topics.clone();
    parts.extend(metadata.pattern.clone());
    if let Some(classic) = &metadata.classic {
        let (session, rebalance) = (classic.session_timeout, metadata.rebalance_timeout);
        parts.push(format!("(classic, session timeout {session}, rebalance timeout {rebalance})"));
    }
    parts.join(" ")
}
