//! Verifies that a successful admin command has had its effect. Another client can undo the effect
//! before the response arrives, so it must only have held at some time during the call.
//!
//! The commands that create or delete topics, records or offsets belong to `final-read`.

use super::PendingCommand;
use super::clients::is_possible_start;
use super::history::{History, has_held, last_known_offset, named};
use super::timestamps::Lookup;
use crate::check::LogPosition;
use crate::check::list::Shared;
use tribunal_model::context::{Command, GroupAdminCommand, SeekTo, TransactionAdminCommand};
use tribunal_model::event::{
    ControllerFact, Fact, LogFact, PartitionFacts, RaftFact, TransactionFact, TransactionState,
};
use tribunal_model::event::{GroupFact, GroupId};
use tribunal_model::ids::{BrokerSet, ProcessId};
use tribunal_model::internal::ConfigLevel;
use tribunal_model::protocol::{
    ConfigChange, ConfigResource, ElectionType, NamedPartition, Reassignment, Request,
};
use tribunal_model::security::Acl;
use tribunal_model::time::Instant;

/// What has been true since a command was issued.
struct Call<'a> {
    issued: Instant,
    history: &'a History,
    state: Shared<'a>,
}

/// Returns a clause that describes an effect which the command has not had.
pub(super) fn missing_effect(
    PendingCommand { issued, command }: &PendingCommand,
    history: &History,
    state: Shared<'_>,
) -> Option<String> {
    let call = Call { issued: *issued, history, state };
    match command {
        Command::Ask(request) => call.missing_change(request),
        Command::Transactions(command) if history.has_coordinators() => call.missing_abort(command),
        Command::Group(GroupAdminCommand::Reset { group, topic, to, .. }) => {
            call.wrong_reset(group, topic, *to)
        }
        _ => None,
    }
}

/// Returns the name of a resource in a `ConfigChanged` event.
pub(super) fn resource_name(resource: &ConfigResource) -> String {
    match resource {
        ConfigResource::Topic(name) => name.clone(),
        ConfigResource::Broker(broker) => broker.to_string(),
        ConfigResource::Cluster => "cluster".to_owned(),
        ConfigResource::Group(group) => format!("group {group}"),
        ConfigResource::Quota(entity) => entity.to_string(),
    }
}

/// Returns whether a resource has a value after an event, if the event affects the key.
pub(super) fn has_value(
    fact: &Fact,
    resource: &str,
    key: &str,
    value: Option<&str>,
) -> Option<bool> {
    match fact {
        Fact::Controller(ControllerFact::ConfigChanged { change }) => (change.resource == resource
            && change.key == key)
            .then(|| change.value.as_deref() == value),
        Fact::Controller(ControllerFact::TopicCreated { topic }) if topic.name == resource => {
            let own = topic.config.iter().find(|(own, _)| own == key);
            Some(own.map(|(_, value)| value.as_str()) == value)
        }
        _ => None,
    }
}

impl Call<'_> {
    fn missing_change(&self, request: &Request) -> Option<String> {
        match request {
            Request::IncrementalAlterConfigs(request) => {
                let change = request.changes.iter().find(|change| !self.has_setting(change))?;
                Some(format!(
                    "{} of {} did not change",
                    change.key,
                    resource_name(&change.resource)
                ))
            }
            Request::AlterPartitionReassignments(request) => {
                let moved = request.partitions.iter().find(|moved| !self.has_replicas(moved))?;
                Some(format!("{} did not get the requested replicas", name(&moved.partition)))
            }
            Request::ElectLeaders(request) => {
                let has_leader = |facts: &PartitionFacts| match request.kind {
                    ElectionType::Preferred => facts.leader == facts.replicas.first().copied(),
                    ElectionType::Unclean => facts.leader.is_some(),
                };
                let mut partitions = request.partitions.iter().flatten();
                let partition =
                    partitions.find(|partition| !self.has_had(partition, &has_leader))?;
                Some(format!("{} did not get the requested leader", name(partition)))
            }
            Request::CreateAcls(request) => {
                let acl = request.acls.iter().find(|acl| !self.has_acl(acl, true))?;
                Some(format!("the ACL `{acl}` does not exist"))
            }
            Request::DeleteAcls(request) => self.history.events().find_map(|event| {
                let Fact::Controller(ControllerFact::AclChanged { acl, .. }) = &event.fact else {
                    return None;
                };
                let is_selected = request.filters.iter().any(|filter| filter.matches(acl));
                (is_selected && !self.has_acl(acl, false))
                    .then(|| format!("the ACL `{acl}` still exists"))
            }),
            Request::AlterUserScramCredentials(request) => {
                let change = request.changes.iter().find(|change| {
                    let is_wanted = change.credential.is_some();
                    !self.history.has_held(self.issued, false, |fact| match fact {
                        Fact::Controller(ControllerFact::PasswordChanged {
                            user,
                            mechanism,
                            is_set,
                            ..
                        }) if **user == change.user && *mechanism == change.mechanism => {
                            Some(*is_set == is_wanted)
                        }
                        _ => None,
                    })
                })?;
                Some(format!("the password of {} did not change", change.user))
            }
            Request::UpdateFeatures(request) => {
                let (feature, _) = request.updates.iter().find(|(name, wanted)| {
                    !self.history.has_held(self.issued, *wanted == 0, |fact| match fact {
                        Fact::Controller(ControllerFact::FeatureChanged { feature, level }) => {
                            (**feature == *name).then_some(level == wanted)
                        }
                        _ => None,
                    })
                })?;
                Some(format!("the level of {feature} did not change"))
            }
            Request::AddRaftVoter(request) => self.missing_voter_change(request.voter.voter, true),
            Request::RemoveRaftVoter(request) => {
                self.missing_voter_change(request.voter.voter, false)
            }
            _ => None,
        }
    }

    fn has_setting(&self, ConfigChange { resource, key, value }: &ConfigChange) -> bool {
        let is_topic = matches!(resource, ConfigResource::Topic(_));
        let level = if is_topic { ConfigLevel::Topic } else { ConfigLevel::Broker };
        // The controller stores `TRUE` as `true`, for example.
        let usable = value.as_deref().map(|value| level.usable_value(key, value));
        let resource = resource_name(resource);
        let change = |fact: &Fact| {
            let has = |value: Option<&str>| has_value(fact, &resource, key, value);
            Some(has(value.as_deref())? || has(usable.as_deref())?)
        };
        self.history.has_held(self.issued, value.is_none(), change)
    }

    fn has_replicas(&self, Reassignment { partition, replicas }: &Reassignment) -> bool {
        self.has_had(partition, &|facts| match replicas {
            Some(target) => {
                let kept =
                    facts.replicas.iter().filter(|broker| !facts.removing.contains(**broker));
                kept.copied().collect::<BrokerSet>() == target.iter().copied().collect()
            }
            None => !facts.is_reassigning(),
        })
    }

    fn has_had(&self, partition: &NamedPartition, holds: &dyn Fn(&PartitionFacts) -> bool) -> bool {
        let namesakes = named(self.state, &partition.topic, partition.partition);
        namesakes.filter_map(|id| self.state.history.logs.partition(id)).any(|history| {
            let changes =
                history.metadata.iter().map(|change| (change.time.at, holds(&change.facts)));
            has_held(self.issued, false, changes)
        })
    }

    fn has_acl(&self, wanted: &Acl, exists: bool) -> bool {
        self.history.has_held(self.issued, !exists, |fact| match fact {
            Fact::Controller(ControllerFact::AclChanged { acl, is_created, .. }) => {
                (**acl == *wanted).then_some(*is_created == exists)
            }
            _ => None,
        })
    }

    fn missing_voter_change(&self, voter: ProcessId, is_added: bool) -> Option<String> {
        let has_changed = self.history.has_held(self.issued, false, |fact| match fact {
            Fact::Raft(RaftFact::VotersChanged { voters }) => {
                Some(voters.voters.iter().any(|key| key.voter == voter) == is_added)
            }
            _ => None,
        });
        (!has_changed).then(|| format!("the membership of {voter} in the quorum did not change"))
    }

    /// Describes a reset whose lookup had the wrong result.
    fn wrong_reset(&self, wanted: &GroupId, topic: &str, to: SeekTo) -> Option<String> {
        let names = &self.state.names;
        let mut recent = self.history.events().filter(|event| event.at > self.issued);
        recent.find_map(|event| {
            let Fact::Group(GroupFact::OffsetCommitted {
                group, partition, offset, member, ..
            }) = &event.fact
            else {
                return None;
            };
            let is_reset =
                group == wanted && member.is_empty() && names.topic(partition.topic) == topic;
            let is_wrong = || match to {
                SeekTo::Beginning => !is_possible_start(self.state, *partition, *offset),
                SeekTo::End => {
                    Some(*offset) <= last_known_offset(self.state, *partition, self.issued)
                }
                SeekTo::Timestamp(wanted) => {
                    let lookup = Lookup { issued: self.issued, wanted };
                    lookup.is_wrong(LogPosition::new(*partition, *offset), self.history, self.state)
                }
                SeekTo::Offset(_) => false,
            };
            (is_reset && is_wrong()).then(|| {
                format!(
                    "it reset the group to {}, which was not requested",
                    names.location(*partition, *offset)
                )
            })
        })
    }

    fn missing_abort(&self, command: &TransactionAdminCommand) -> Option<String> {
        let is_closed = |fact: &Fact| match (command, fact) {
            (
                TransactionAdminCommand::Terminate { id: wanted, .. },
                Fact::Transaction(TransactionFact::TransactionChanged { id, now }),
            ) => (id == wanted).then_some(now.state != TransactionState::Ongoing),
            (
                TransactionAdminCommand::Abort { partition: wanted, producer: owner, .. },
                Fact::Log(
                    change @ (LogFact::TransactionBegan { partition, producer, .. }
                    | LogFact::TransactionEnded { partition, producer, .. }),
                ),
            ) => (*producer == owner.id && self.state.names.partition(*partition) == name(wanted))
                .then_some(matches!(change, LogFact::TransactionEnded { .. })),
            _ => None,
        };
        let has_ended = self.history.has_held(self.issued, true, is_closed);
        (!has_ended).then(|| "the transaction is still open".to_owned())
    }
}

fn name(partition: &NamedPartition) -> String {
    format!("{}-{}", partition.topic, partition.partition)
}
