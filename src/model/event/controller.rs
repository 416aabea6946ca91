//! Facts of the controller. They are emitted when the record behind them is committed, not when it is written.

use std::sync::Arc;

use super::canonical::record_fields;
use super::facts::facts;
use super::security::shown;
use super::text::{counted, optional};
use super::{EventText, Mark};
use crate::error::ErrorCode;
use crate::ids::{
    BrokerEpoch, BrokerId, BrokerSet, Incarnation, LeaderEpoch, Offset, PartitionEpoch, ProducerId, TopicId, TopicPartition,
};
use crate::security::{Acl, ScramMechanism};

facts! {
    /// What the controller decides.
    "controller" ControllerFact |event, ctx| {
        /// A broker registered. It is fenced until it has caught up with the metadata.
        [400] BrokerRegistered { broker: BrokerId, incarnation: Incarnation, epoch: BrokerEpoch, rack: Option<Arc<String>> }
            Change "registers {broker}{rack} (incarnation {incarnation}) under broker epoch {epoch}, fenced"
            (rack = optional(rack.as_ref(), |rack| format!(" in rack {rack}")))
            beat(false)
        /// A broker's registration was refused.
        [401] RegistrationRefused { broker: BrokerId, incarnation: Incarnation, code: ErrorCode }
            Refused "refuses to register {broker}: {code}"
        /// A broker was fenced: it leads no partition and leaves every ISR.
        [402] BrokerFenced { broker: BrokerId, epoch: BrokerEpoch }
            Fault "fences {broker}"
        /// A broker was unfenced: it may lead partitions and join their ISRs.
        [403] BrokerUnfenced { broker: BrokerId, epoch: BrokerEpoch }
            Back "unfences {broker}"
        /// A topic was created.
        [404] TopicCreated { topic: Arc<TopicFacts> }
            Change "creates topic {name}: {partitions}, {replicas} each"
            (
                name = topic.name.as_str(),
                partitions = counted(topic.partitions, "partition"),
                replicas = counted(u32::from(topic.replication_factor), "replica"),
            )
        /// The committed metadata of a partition is now this.
        [405] PartitionChanged { partition: TopicPartition, now: Arc<PartitionFacts> }
            Change "{partition}: {leader} {epoch}, ISR {isr}"
            (
                leader = now.leader.map_or_else(|| "no leader,".to_owned(), |leader| format!("leader {leader}")),
                epoch = now.epoch,
                isr = if now.isr.is_empty() { "empty".to_owned() } else { now.isr.to_string() },
            )
            beat(false)
        /// A partition has another leader, or none; `clean` when the new leader was in the ISR or ELR.
        [406] LeaderElected { partition: TopicPartition, from: Option<BrokerId>, leader: Option<BrokerId>, epoch: LeaderEpoch, clean: bool }
            = election_text(&ctx.names.partition(*partition), *from, *leader, *epoch, *clean)
        /// A leader's proposal for an ISR was refused.
        [407] AlterPartitionRefused { partition: TopicPartition, leader: BrokerId, code: ErrorCode }
            Refused "refuses {leader}'s ISR for {partition}: {code}"
        /// An admin's request was refused.
        [408] AdminRefused { code: ErrorCode }
            Refused "refuses the admin's request: {code}"
        /// A broker started a controlled shutdown: it loses the partitions that it leads, and gets no others.
        [409] BrokerShuttingDown { broker: BrokerId, epoch: BrokerEpoch }
            Change "starts the controlled shutdown of {broker}"
        /// A broker registered after an unclean shutdown: it leaves every ISR and ELR until it has caught up (KIP-966).
        [410] UncleanShutdownFound { broker: BrokerId, epoch: BrokerEpoch }
            Fault "{broker} registered after an unclean shutdown and leaves every ISR"
        /// A topic was deleted; the brokers delete its replicas.
        [411] TopicDeleted { topic: TopicId }
            Cut "deletes topic {topic}"
        /// A topic got more partitions; `partitions` is the new total.
        [412] PartitionsAdded { topic: TopicId, partitions: u32 }
            Change "extends topic {topic} to {partitions}" (partitions = counted(*partitions, "partition"))
        /// A configuration was changed while the cluster runs.
        [413] ConfigChanged { change: Arc<ConfigFacts> }
            Change "sets {key} of {resource} to {value}"
            (
                key = change.key.as_str(),
                resource = change.resource.as_str(),
                value = change.value.as_deref().unwrap_or("its default"),
            )
        /// A feature has this finalized level from here on.
        [414] FeatureChanged { feature: Arc<String>, level: u16 }
            Change "sets feature {feature} to level {level}"
            // A cluster begins by setting them all. A later change is a beat by the answer to its admin.
            beat(false)
        /// A broker got a block of producer ids to assign.
        [415] ProducerIdsAllocated { broker: BrokerId, first: ProducerId, count: u32 }
            Change "allocates {count} producer ids from {first} on to {broker}"
            beat(false)
        /// A reassignment of a partition's replicas started.
        [416] ReassignmentStarted { partition: TopicPartition, adding: BrokerSet, removing: BrokerSet }
            Change "reassigns {partition}: adds {adding}, removes {removing}"
            (adding = ctx.names.brokers(*adding), removing = ctx.names.brokers(*removing))
        /// A partition has its new replicas only.
        [417] ReassignmentCompleted { partition: TopicPartition }
            Back "completes the reassignment of {partition}"
        /// A reassignment was cancelled: the partition keeps the replicas that it had before.
        [418] ReassignmentCancelled { partition: TopicPartition }
            Refused "cancels the reassignment of {partition}"
        /// This controller became the active one: it has applied all that was committed before its epoch.
        [419] ControllerActivated { epoch: LeaderEpoch }
            Elected "becomes the active controller in {epoch}"
        /// This controller is no longer the active one and has dropped its uncommitted changes.
        [420] ControllerDeactivated { epoch: LeaderEpoch }
            Fault "is no longer the active controller ({epoch})"
        /// An ACL was created or deleted. A broker acts on it when it has applied the metadata below `end`.
        [421] AclChanged { acl: Arc<Acl>, is_created: bool, end: Offset }
            Change "{verb} the ACL \"{acl}\"" (verb = if *is_created { "creates" } else { "deletes" })
        /// A password of a user was set or deleted. Connections that exist stay as they are.
        [422] PasswordChanged { user: Arc<String>, mechanism: ScramMechanism, is_set: bool, is_replaced: bool }
            Change "{verb} the password of {user} for {mechanism}"
            (verb = if !*is_set { "deletes" } else if *is_replaced { "changes" } else { "sets" }, user = shown(user))
            beat(*is_replaced)
    }
}

fn election_text(partition: &str, from: Option<BrokerId>, leader: Option<BrokerId>, epoch: LeaderEpoch, clean: bool) -> EventText {
    let Some(leader) = leader else {
        return EventText::new(Mark::Fault, format!("{partition} has no leader in {epoch}: no member of the ISR is alive"));
    };
    let after = optional(from, |from| format!(" after {from}"));
    let unclean = if clean { "" } else { ", unclean: it was not in the ISR" };
    EventText::new(Mark::Elected, format!("elects {leader} for {partition} in {epoch}{after}{unclean}"))
}

/// A topic as created.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicFacts {
    pub id: TopicId,
    pub name: String,
    pub partitions: u32,
    /// The number of replicas of each partition.
    pub replication_factor: u16,
    /// The topic's own configuration, as Kafka's keys and values.
    pub config: Vec<(String, String)>,
}

record_fields!(TopicFacts { id, name, partitions, replication_factor, config });

/// The committed metadata of one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionFacts {
    pub leader: Option<BrokerId>,
    /// The leader epoch.
    pub epoch: LeaderEpoch,
    pub partition_epoch: PartitionEpoch,
    pub isr: BrokerSet,
    /// All replicas, the preferred leader first.
    pub replicas: Vec<BrokerId>,
    /// The eligible leader replicas: not in sync, but with every committed record, so that they may lead (KIP-966).
    pub elr: BrokerSet,
    /// The last members of an ISR that is empty now: an election may fall back on them (KIP-966).
    pub last_known_elr: BrokerSet,
    /// The replicas that a reassignment adds.
    pub adding: BrokerSet,
    /// The replicas that a reassignment will remove.
    pub removing: BrokerSet,
}

impl PartitionFacts {
    /// The replicas, without their order.
    #[must_use]
    pub fn replica_set(&self) -> BrokerSet {
        self.replicas.iter().copied().collect()
    }

    /// The preferred leader: the first replica.
    #[must_use]
    pub fn preferred(&self) -> Option<BrokerId> {
        self.replicas.first().copied()
    }

    /// Whether a reassignment is in progress.
    #[must_use]
    pub fn is_moving(&self) -> bool {
        !self.adding.is_empty() || !self.removing.is_empty()
    }
}

record_fields!(PartitionFacts { leader, epoch, partition_epoch, isr, replicas, elr, last_known_elr, adding, removing });

impl PartitionFacts {
    /// A new partition: the first replica leads, all are in sync, none is being reassigned.
    #[must_use]
    pub fn new(replicas: Vec<BrokerId>) -> Self {
        Self {
            leader: replicas.first().copied(),
            epoch: LeaderEpoch::ZERO,
            partition_epoch: PartitionEpoch::default(),
            isr: replicas.iter().copied().collect(),
            replicas,
            elr: BrokerSet::EMPTY,
            last_known_elr: BrokerSet::EMPTY,
            adding: BrokerSet::EMPTY,
            removing: BrokerSet::EMPTY,
        }
    }
}

/// One change of a configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigFacts {
    /// A topic's name, a broker such as `b1`, or `cluster`.
    pub resource: String,
    /// Kafka's name of the setting.
    pub key: String,
    /// `None` goes back to the default.
    pub value: Option<String>,
}

record_fields!(ConfigFacts { resource, key, value });
