//! Controller events. The controller emits an event when the corresponding metadata record is
//! committed, not when the record is written.

use std::sync::Arc;

use super::canonical::record_fields;
use super::facts::facts;
use super::security::display_name;
use super::text::{counted, optional};
use super::{EventText, Symbol};
use crate::error::ErrorCode;
use crate::ids::{
    BrokerEpoch, BrokerId, BrokerSet, Incarnation, LeaderEpoch, Offset, PartitionEpoch, ProducerId,
    TopicId, TopicPartition,
};
use crate::security::{Acl, ScramMechanism};

facts! {
    /// Decisions made by the controller.
    "controller" ControllerFact |event, ctx| {
        /// A broker registered with the controller. The broker stays fenced until it has caught up
        /// with the metadata log.
        [400] BrokerRegistered { broker: BrokerId, incarnation: Incarnation, epoch: BrokerEpoch, rack: Option<Arc<String>> }
            Change "registers {broker}{rack} as fenced (incarnation {incarnation}, broker epoch {epoch})"
            (rack = optional(rack.as_ref(), |rack| format!(" in rack {rack}")), incarnation = incarnation.0)
            key_event(false)
        /// The controller rejected a broker's registration.
        [401] RegistrationRefused { broker: BrokerId, incarnation: Incarnation, code: ErrorCode }
            Refused "rejects the registration of {broker}: {code}"
        /// The controller fenced a broker. A fenced broker leads no partitions and is removed from
        /// every ISR.
        [402] BrokerFenced { broker: BrokerId, epoch: BrokerEpoch }
            Fault "fences {broker}"
            protocol_step(true)
        /// The controller unfenced a broker, which can now lead partitions and join their ISRs.
        [403] BrokerUnfenced { broker: BrokerId, epoch: BrokerEpoch }
            Back "unfences {broker}"
            protocol_step(true)
        /// The controller created a topic.
        [404] TopicCreated { topic: Arc<TopicFacts> }
            Change "creates topic {name} with {partitions} and replication factor {replicas}"
            (
                name = topic.name.as_str(),
                partitions = counted(topic.partitions, "partition"),
                replicas = topic.replication_factor,
            )
        /// A change to a partition's metadata was committed. `now` holds the new metadata.
        [405] PartitionChanged { partition: TopicPartition, now: Arc<PartitionFacts> }
            Change "updates {partition}: {leader}, epoch {epoch}, ISR {isr}"
            (
                leader = now.leader.map_or_else(|| "no leader".to_owned(), |leader| format!("leader {leader}")),
                epoch = now.epoch.0,
                isr = if now.isr.is_empty() { "empty".to_owned() } else { now.isr.to_string() },
            )
            key_event(false)
            protocol_step(*partition)
        /// A partition's leader changed, or the partition became leaderless. `clean` is true if the
        /// new leader was in the ISR or the ELR.
        [406] LeaderElected { partition: TopicPartition, from: Option<BrokerId>, leader: Option<BrokerId>, epoch: LeaderEpoch, clean: bool }
            = election_text(&ctx.names.partition(*partition), *from, *leader, *epoch, *clean)
        /// The controller rejected an ISR change that a partition leader proposed.
        [407] AlterPartitionRefused { partition: TopicPartition, leader: BrokerId, code: ErrorCode }
            Refused "rejects {leader}'s ISR change for {partition}: {code}"
        /// The controller rejected an admin request.
        [408] AdminRefused { code: ErrorCode }
            Refused "rejects an admin request: {code}"
        /// A broker began a controlled shutdown. The controller moves leadership away from the
        /// broker and does not elect it for other partitions.
        [409] BrokerShuttingDown { broker: BrokerId, epoch: BrokerEpoch }
            Change "starts the controlled shutdown of {broker}"
        /// A broker registered after an unclean shutdown. The controller removes the broker from
        /// every ISR and ELR until it has caught up (KIP-966).
        [410] UncleanShutdownFound { broker: BrokerId, epoch: BrokerEpoch }
            Fault "removes {broker} from every ISR after an unclean shutdown"
        /// The controller deleted a topic. The brokers then delete the topic's replicas.
        [411] TopicDeleted { topic: TopicId }
            Cut "deletes topic {topic}"
        /// The controller added partitions to a topic. `partitions` is the new total.
        [412] PartitionsAdded { topic: TopicId, partitions: u32 }
            Change "expands topic {topic} to {partitions}" (partitions = counted(*partitions, "partition"))
        /// A configuration setting was changed while the cluster was running.
        [413] ConfigChanged { change: Arc<ConfigFacts> }
            Change "sets {key} to {value} for {resource}"
            (
                key = change.key.as_str(),
                resource = change.resource.as_str(),
                value = change.value.as_deref().unwrap_or("its default"),
            )
        /// The finalized level of a feature changed.
        [414] FeatureChanged { feature: Arc<String>, level: u16 }
            Change "sets feature {feature} to level {level}"
            // Every feature level is set when a cluster is created. When a feature level changes
            // later, the response to the admin client is the key event.
            key_event(false)
        /// The controller allocated a block of producer IDs to a broker.
        [415] ProducerIdsAllocated { broker: BrokerId, first: ProducerId, count: u32 }
            Change "allocates {count} producer IDs to {broker}, starting at {first}"
            key_event(false)
        /// The controller started to reassign a partition's replicas.
        [416] ReassignmentStarted { partition: TopicPartition, adding: BrokerSet, removing: BrokerSet }
            Change "starts reassigning {partition} (adding {adding}; removing {removing})"
            (adding = ctx.names.brokers(*adding), removing = ctx.names.brokers(*removing))
        /// A reassignment completed, and the partition now has only its target replicas.
        [417] ReassignmentCompleted { partition: TopicPartition }
            Back "completes the reassignment of {partition}"
        /// A reassignment was canceled, and the partition keeps its original replicas.
        [418] ReassignmentCancelled { partition: TopicPartition }
            Refused "cancels the reassignment of {partition}"
        /// A controller became the active controller after applying every record that was committed
        /// before its epoch.
        [419] ControllerActivated { epoch: LeaderEpoch }
            Elected "becomes the active controller in {epoch}"
        /// A controller stopped being the active controller and discarded its uncommitted changes.
        [420] ControllerDeactivated { epoch: LeaderEpoch }
            Fault "is no longer the active controller ({epoch})"
        /// An ACL was created or deleted. The change takes effect on a broker once the broker has
        /// applied the metadata log up to offset `end`.
        [421] AclChanged { acl: Arc<Acl>, is_created: bool, end: Offset }
            Change "{verb} the ACL \"{acl}\"" (verb = if *is_created { "creates" } else { "deletes" })
        /// A user's password was set or deleted. Existing connections are not affected.
        [422] PasswordChanged { user: Arc<String>, mechanism: ScramMechanism, is_set: bool, is_replaced: bool }
            Change "{verb} the {mechanism} password of {user}"
            (verb = if !*is_set { "deletes" } else if *is_replaced { "changes" } else { "sets" }, user = display_name(user))
            key_event(*is_replaced)
    }
}

fn election_text(
    partition: &str,
    from: Option<BrokerId>,
    leader: Option<BrokerId>,
    epoch: LeaderEpoch,
    clean: bool,
) -> EventText {
    let epoch = epoch.0;
    let Some(leader) = leader else {
        return EventText::new(
            Symbol::Fault,
            format!("leaves {partition} without a leader in epoch {epoch}: no ISR member is alive"),
        );
    };
    let after = optional(from, |from| format!(", replacing {from}"));
    let unclean = if clean { "" } else { " (unclean election)" };
    EventText::new(
        Symbol::Elected,
        format!("elects {leader} as leader of {partition} in epoch {epoch}{after}{unclean}"),
    )
}

/// The properties of a topic at the time of its creation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicFacts {
    pub id: TopicId,
    pub name: String,
    pub partitions: u32,
    /// The number of replicas of each partition.
    pub replication_factor: u16,
    /// The topic-level configuration overrides, as Kafka keys and values.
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
    /// All replicas, starting with the preferred leader.
    pub replicas: Vec<BrokerId>,
    /// The eligible leader replicas (ELR, KIP-966). These replicas are out of sync but have every
    /// committed record, so the controller can safely elect them.
    pub elr: BrokerSet,
    /// The last known members of an ISR that is now empty. An election can fall back to these
    /// replicas (KIP-966).
    pub last_known_elr: BrokerSet,
    /// The replicas that the current reassignment is adding.
    pub adding: BrokerSet,
    /// The replicas that the current reassignment will remove.
    pub removing: BrokerSet,
}

impl PartitionFacts {
    /// Returns the replicas as an unordered set.
    #[must_use]
    pub fn replica_set(&self) -> BrokerSet {
        self.replicas.iter().copied().collect()
    }

    /// Returns the preferred leader, which is the first replica.
    #[must_use]
    pub fn preferred(&self) -> Option<BrokerId> {
        self.replicas.first().copied()
    }

    /// Returns whether a reassignment is in progress.
    #[must_use]
    pub fn is_reassigning(&self) -> bool {
        !self.adding.is_empty() || !self.removing.is_empty()
    }
}

record_fields!(PartitionFacts {
    leader,
    epoch,
    partition_epoch,
    isr,
    replicas,
    elr,
    last_known_elr,
    adding,
    removing
});

impl PartitionFacts {
    /// Creates the metadata for a new partition. The first replica is the leader, all replicas are
    /// in sync, and no reassignment is in progress.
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

/// A change to one configuration setting.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigFacts {
    /// The resource being configured: a topic name, a broker such as `b1`, or `cluster`.
    pub resource: String,
    /// The Kafka configuration key.
    pub key: String,
    /// The new value, or `None` to restore the default.
    pub value: Option<String>,
}

record_fields!(ConfigFacts { resource, key, value });
