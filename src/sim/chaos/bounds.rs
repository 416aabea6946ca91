//! The limits that keep random faults within Kafka's fault tolerance.
//!
//! These limits determine which random faults can be injected and which disks can lose data without
//! violating any of Kafka's guarantees.
//!
//! **Voters.** Only a minority of the voters may be unavailable at any time. A voter is unavailable
//! if it is down, paused or about to crash, or if its disk is failing or is unknown to the quorum.
//! As an exception, a sole voter may be unavailable.
//!
//! **Partition replicas.** Kafka guarantees nothing if a replica loses data while it still counts
//! as in sync. A broker that lost data in a crash therefore restarts only after the committed
//! metadata shows that it is fenced and not in any ISR. Until then, the broker's replicas may still
//! count as in sync, or an in-flight AlterPartition request could add them to an ISR. An eligible
//! leader replica also waits while a heartbeat from its previous incarnation can still unfence it,
//! for example in the queue of a paused controller. The controller would otherwise elect the broker
//! without knowing that it has lost data.
//!
//! If no other member of the ISR or ELR has a reliable disk, the broker restarts with all of its
//! written data. The run's report lists such a disk as protected from data loss. The simulator also
//! restores corrupted bytes, as well as pages that a failed sync left only in the page cache. If
//! those bytes and pages were not restored, a later power failure or read would lose them. If a
//! partition's ISR is empty, the disk of its last leader is also protected from data loss. When a
//! broker shuts down uncleanly, the controller removes it from the ELR regardless of its disk
//! contents. With no ISR or ELR member left, the controller elects the partition's last known
//! leader (KIP-966). A broker that is also the sole voter keeps its data too, because no controller
//! can fence it while it is down.
//!
//! With `protect = "none"`, a partition with a single replica is not protected from data loss on
//! its disk. At any given time, disk faults that can cause data loss may affect at most
//! `min.insync.replicas - 1` replicas of a partition.
//!
//! **Voter disks.** A voter may lose data that it never synced. However, Raft relies on synced
//! data. A committed log entry may be stored on only a bare majority of the voters, so the whole
//! quorum can lose the entry if one disk loses it. If a voter may have lost synced data, its disk
//! is replaced. The new disk has a new directory ID, so the simulated operator replaces the voter
//! (KIP-853). If the `voter-uuid` variant is disabled, random faults never make a voter lose synced
//! data.
//!
//! **Suspect disks.** Some random disk faults can cause data loss. A disk is *suspect* while such a
//! fault is active, and remains suspect if the fault has affected a disk call. When a server with a
//! suspect disk next crashes, the disk loses as much data as the fault could possibly destroy.
//! After a short read, a failed sync or a sync that falsely reported success, the crash loses the
//! unsynced data. After corruption or a misdirected write, the crash destroys all data on the disk.
//! If a fault has affected a disk call, the simulated operator crashes the server when the fault
//! ends. Until that crash, no other broker that hosts the same partitions may shut down uncleanly,
//! because the controller would treat that broker's replicas as lost too.
//!
//! **Consumers.** Any number of consumers may crash, pause or close.
//!
//! Invariant: every check must pass within these limits, except for the data loss that
//! `protect = "none"` allows. To exceed these limits, a scenario must list its faults explicitly in
//! `[[faults]]`, without `bounded = true`, or state a fault model with `overlap`.

use super::RandomFaults;
use crate::process::{ProcessIndex, RandomDiskFault, Slot, Slots};
use crate::roles::Roles;
use crate::setup::Setup;
use tribunal_model::config::TopicConfig;
use tribunal_model::event::{CrashKind, PartitionFacts};
use tribunal_model::ids::{BrokerId, BrokerSet, DirectoryId, ProcessId, TopicPartition, VoterKey};
use tribunal_model::time::Instant;
use tribunal_scenario::ChaosKind;
use tribunal_scenario::internal::Effect;

/// Whether a broker may restart after losing data in a crash.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RestartDecision {
    Now,
    /// The broker must not restart yet, because its replicas may still count as in sync.
    Later,
    /// The broker holds the last reliable replica of a partition or cannot be fenced, so it must
    /// restart without losing any data.
    WithoutLoss,
}

/// The simulation state that determines the limits on random faults at one instant.
pub(crate) struct Bounds<'w> {
    pub(super) setup: &'w Setup,
    pub(super) slots: &'w Slots,
    pub(super) roles: &'w Roles,
    pub(super) chaos: &'w RandomFaults,
    pub(super) now: Instant,
}

impl Bounds<'_> {
    /// Returns whether a random fault of this kind can be injected into the process now.
    pub fn may_inject(&self, kind: ChaosKind, index: ProcessIndex) -> bool {
        let slot = &self.slots[index];
        if slot.is_exempt {
            return false;
        }
        let is_available = slot.is_up
            && slot.pauses == 0
            && slot.pending_crash.is_none()
            && slot.shutdown_faults.is_empty();
        let is_healthy = is_available && slot.disk_fault.is_none() && slot.suspected_loss.is_none();
        let plan = &self.setup.chaos_plan;
        if slot.is_supervised && targets_consumers(kind) {
            return is_available;
        }
        if plan.overlap.is_some() || matches!(kind, ChaosKind::BrokerCut | ChaosKind::ProducerCrash)
        {
            let is_victim = !kind.is_operator_action()
                && plan.victims.get(&kind).is_none_or(|victims| victims.contains(&slot.id));
            return is_victim
                && is_available
                && !(targets_clocks(kind) && slot.clock_fault.is_some());
        }
        if targets_consumers(kind) {
            return is_available && self.setup.is_consumer(index);
        }
        if matches!(slot.id, ProcessId::World)
            || (matches!(slot.id, ProcessId::Client(_)) && !targets_clocks(kind))
        {
            return false;
        }
        match kind {
            // Allow only one clock fault at a time. Ending a clock drift fault restores the
            // original clock rate, which would also cancel any overlapping drift.
            ChaosKind::ClockJump | ChaosKind::ClockDrift => slot.clock_fault.is_none(),
            // Any number of links may fail, because lost messages never cause Kafka to lose an
            // acknowledged record.
            ChaosKind::Cut | ChaosKind::CutOneWay | ChaosKind::Glitch | ChaosKind::Flap => true,
            ChaosKind::Loss | ChaosKind::Delay | ChaosKind::Jitter | ChaosKind::Duplicate => true,
            ChaosKind::ConnectionReset | ChaosKind::MessageDelay => true,
            ChaosKind::Pause | ChaosKind::ShutDown => {
                is_available && self.quorum_survives_without(index)
            }
            ChaosKind::Crash | ChaosKind::Power => {
                is_available
                    && self.quorum_survives_without(index)
                    && self.may_stop_uncleanly(index)
            }
            ChaosKind::DiskReplaced => {
                is_available && self.may_lose_disk(index) && self.may_stop_uncleanly(index)
            }
            // A broker halts when its disk fails, so a disk failure also counts as a crash.
            ChaosKind::WriteFails | ChaosKind::ReadFails | ChaosKind::Full | ChaosKind::Stalls => {
                is_healthy && self.quorum_survives_without(index) && self.may_stop_uncleanly(index)
            }
            ChaosKind::SyncFails => {
                is_healthy && self.quorum_survives_without(index) && self.may_lose_replica(index)
            }
            ChaosKind::SyncLies
            | ChaosKind::ShortRead
            | ChaosKind::BitRot
            | ChaosKind::MisdirectedWrite => {
                is_healthy && self.may_lose_disk(index) && self.may_lose_replica(index)
            }
            // The remaining kinds are operator actions, which have no target, and the faults of
            // consumers.
            _ => false,
        }
    }

    /// Returns whether a scripted fault with `bounded = true` can be injected into one of its
    /// targets now.
    pub fn tolerates(&self, effect: &Effect, victim: ProcessIndex) -> bool {
        let is_consumer = self.setup.is_consumer(victim) || self.slots[victim].is_supervised;
        let select_kind =
            |consumer_kind, server_kind| if is_consumer { consumer_kind } else { server_kind };
        let kind = match effect {
            Effect::Crash if !is_consumer && matches!(self.id(victim), ProcessId::Client(_)) => {
                ChaosKind::ProducerCrash
            }
            Effect::Crash => select_kind(ChaosKind::ClientCrash, ChaosKind::Crash),
            Effect::PowerOff => ChaosKind::Power,
            Effect::ReplaceDisk => ChaosKind::DiskReplaced,
            Effect::Pause => select_kind(ChaosKind::ClientPause, ChaosKind::Pause),
            Effect::ShutDown => select_kind(ChaosKind::ClientClose, ChaosKind::ShutDown),
            Effect::ClockJump { .. } | Effect::ClockDrift { .. } => ChaosKind::ClockJump,
            Effect::Disk { failure, capacity: None, .. } => super::generator::chaos_kind(*failure),
            _ => return true,
        };
        self.may_inject(kind, victim)
    }

    /// Returns whether the metadata quorum keeps its majority without this server. While a voter
    /// change is uncommitted, both the old and the new voter set must keep a majority.
    fn quorum_survives_without(&self, index: ProcessIndex) -> bool {
        self.possible_voters().iter().all(|voters| self.has_majority_without(voters, index))
    }

    /// Returns the voter sets that could soon be in effect. The candidates are the committed voter
    /// set and the newest voter set, each with and without the voters that are being removed.
    fn possible_voters(&self) -> Vec<Vec<VoterKey>> {
        let mut sets: Vec<Vec<VoterKey>> = self.roles.voter_sets().map(<[VoterKey]>::to_vec).into();
        let leaving: Vec<VoterKey> = self.removals_in_flight().collect();
        if !leaving.is_empty() {
            let after_removals = |voters: &Vec<VoterKey>| {
                voters.iter().filter(|voter| !leaving.contains(voter)).copied().collect()
            };
            let reduced_sets: Vec<Vec<VoterKey>> = sets.iter().map(after_removals).collect();
            sets.extend(reduced_sets);
        }
        sets
    }

    /// Returns the voters that a pending admin command could still remove.
    pub(super) fn removals_in_flight(&self) -> impl Iterator<Item = VoterKey> {
        let is_pending = |(voter, until): &&(VoterKey, Instant)| {
            *until > self.now && self.roles.voters().contains(voter)
        };
        self.chaos.removed_voters.iter().filter(is_pending).map(|(voter, _)| *voter)
    }

    fn has_majority_without(&self, voters: &[VoterKey], index: ProcessIndex) -> bool {
        if !voters.iter().any(|key| key.voter == self.id(index)) {
            return true;
        }
        self.count_unavailable(voters.iter()) < tolerated_failures(voters.len())
    }

    /// Returns whether all voters other than `voter` are available.
    pub(super) fn are_other_voters_available(&self, voter: &VoterKey) -> bool {
        let voters = self.roles.voters();
        self.count_unavailable(voters.iter().filter(|other| *other != voter)) == 0
    }

    fn count_unavailable<'a>(&self, voters: impl Iterator<Item = &'a VoterKey>) -> usize {
        let is_unavailable = |key: &&VoterKey| {
            let slot = &self.slots[self.setup.index_of(key.voter)];
            let is_known = key.directory.is_none_or(|directory| directory == directory_id(slot));
            !slot.is_up
                || slot.pauses > 0
                || slot.pending_crash.is_some()
                || !slot.shutdown_faults.is_empty()
                || slot.suspected_loss.is_some()
                || slot.disk_fault.is_some()
                || !is_known
        };
        voters.filter(is_unavailable).count()
    }

    /// Returns whether this server can safely lose synced data.
    fn may_lose_disk(&self, index: ProcessIndex) -> bool {
        let sets = self.possible_voters();
        let is_voter =
            sets.iter().any(|voters| voters.iter().any(|key| key.voter == self.id(index)));
        let is_dedicated_controller = matches!(self.id(index), ProcessId::Controller(_));
        if is_voter {
            // A sole voter is allowed to be down, but its disk holds the only copy of the metadata.
            return sets.iter().all(|voters| voters.len() > 2)
                && self.setup.is_voter_uuid_on
                && self.quorum_survives_without(index);
        }
        // A standby controller must keep its disk, because it might be joining the quorum under
        // that disk's directory ID.
        !is_dedicated_controller
    }

    /// Returns whether every partition would keep enough reliable replicas if this broker's disk
    /// lost data.
    fn may_lose_replica(&self, index: ProcessIndex) -> bool {
        let ProcessId::Broker(broker) = self.id(index) else { return true };
        let suspects = self.unreliable_brokers().with(broker);
        // A broker that is down probably shut down uncleanly, in which case its replicas are
        // treated as lost.
        let healthy = self.brokers_where(|slot| {
            slot.is_up && slot.pending_crash.is_none() && slot.disk_fault.is_none()
        });
        self.roles.partitions().filter(|(_, metadata)| metadata.replicas.contains(&broker)).all(
            |(partition, metadata)| {
                let affected =
                    metadata.replicas.iter().filter(|replica| suspects.contains(**replica)).count();
                let mut holders = metadata.isr.iter().chain(eligible(metadata).iter());
                let is_safe =
                    holders.any(|other| healthy.contains(other) && !suspects.contains(other));
                is_safe && affected < self.min_isr(partition, metadata)
            },
        )
    }

    /// Returns whether a broker can safely shut down uncleanly. After an unclean shutdown, the
    /// controller treats the broker's replicas as lost regardless of the disk's contents (KIP-966).
    /// An unclean shutdown is therefore safe only if no other replica of the broker's partitions is
    /// at risk of losing data.
    fn may_stop_uncleanly(&self, index: ProcessIndex) -> bool {
        let ProcessId::Broker(broker) = self.id(index) else { return true };
        let suspects = self.brokers_where(|slot| {
            slot.suspected_loss.is_some()
                || slot.disk_fault.is_some_and(RandomDiskFault::may_lose_data)
        });
        if suspects.is_empty() {
            return true;
        }
        let affected = suspects.with(broker);
        self.roles.partitions().filter(|(_, metadata)| metadata.replicas.contains(&broker)).all(
            |(partition, metadata)| {
                let count =
                    metadata.replicas.iter().filter(|replica| affected.contains(**replica)).count();
                // `count` always includes this broker's replica, so allow a count of 1 even with
                // min.insync.replicas=1.
                count < self.min_isr(partition, metadata).max(2)
            },
        )
    }

    /// Returns the brokers that may have lost data. A broker is included if its disk is failing, if
    /// it is down after losing data, or if it has restarted after data loss but has not yet
    /// registered.
    fn unreliable_brokers(&self) -> BrokerSet {
        self.brokers_where(|slot| {
            let is_bad = slot.suspected_loss.is_some()
                || slot.disk_fault.is_some_and(RandomDiskFault::may_lose_data);
            let will_lose =
                slot.pending_crash.is_some_and(|crash| crash.kind != CrashKind::Process);
            is_bad || will_lose || slot.has_lost_data || slot.last_crash != CrashKind::Process
        })
    }

    fn brokers_where(&self, condition: impl Fn(&Slot) -> bool) -> BrokerSet {
        let brokers =
            self.slots.iter().filter(|slot| condition(slot)).filter_map(|slot| match slot.id {
                ProcessId::Broker(broker) => Some(broker),
                ProcessId::World | ProcessId::Controller(_) | ProcessId::Client(_) => None,
            });
        brokers.collect()
    }

    /// Returns the number of in-sync replicas that `acks=all` requires, capped at the replication
    /// factor.
    fn min_isr(&self, partition: TopicPartition, metadata: &PartitionFacts) -> usize {
        let topic_override = self
            .roles
            .topic(partition.topic)
            .map(|topic| topic.config.as_slice())
            .unwrap_or_default();
        let mut config: TopicConfig = self.setup.topic_defaults.clone();
        for (key, value) in topic_override {
            config
                .set(key, value)
                .expect("the controller has already validated the topic configuration");
        }
        usize::try_from(config.min_insync_replicas)
            .unwrap_or(usize::MAX)
            .min(metadata.replicas.len())
    }

    /// Decides whether a broker that lost data may restart. `has_heartbeats` is set if one of its
    /// heartbeats is still in transit or unanswered.
    pub(super) fn restart_decision(
        &self,
        broker: BrokerId,
        has_heartbeats: bool,
    ) -> RestartDecision {
        let unreliable = self.unreliable_brokers().with(broker);
        let may_be_unfenced = has_heartbeats || self.chaos.uncommitted.contains_key(&broker);
        let mut must_wait = self.roles.is_unfenced(broker);
        let protects_single = self.setup.protects_single_replicas;
        for (_, metadata) in self.roles.partitions() {
            // Kafka guarantees nothing for a partition with a single replica, and the scenario has
            // opted in to data loss for such partitions.
            if metadata.replicas.len() == 1 && !protects_single {
                continue;
            }
            let reliable = metadata
                .isr
                .iter()
                .chain(eligible(metadata).iter())
                .any(|other| !unreliable.contains(other));
            // Without this replica, the partition could get a leader only through an unclean
            // election.
            let is_last = metadata.isr.contains(broker)
                && metadata.isr.len() == 1
                && eligible(metadata).is_empty();
            let is_last_resort =
                metadata.isr.is_empty() && metadata.last_known_elr.contains(broker);
            if is_last
                || is_last_resort
                || (eligible(metadata).contains(broker) && metadata.isr.is_empty() && !reliable)
            {
                return RestartDecision::WithoutLoss;
            }
            must_wait |= metadata.isr.contains(broker)
                || (may_be_unfenced && eligible(metadata).contains(broker));
        }
        if !must_wait {
            return RestartDecision::Now;
        }
        // Only the quorum can fence the broker. If the quorum has no majority without this server,
        // the wait would never end.
        let voters = self.roles.voters();
        let is_needed =
            voters.len() <= 2 && voters.iter().any(|key| key.voter == ProcessId::Broker(broker));
        if is_needed { RestartDecision::WithoutLoss } else { RestartDecision::Later }
    }

    /// Returns a controller's voter key, which includes the directory ID of its current disk.
    pub(super) fn voter_key(&self, process: ProcessId) -> VoterKey {
        let directory = self
            .setup
            .is_voter_uuid_on
            .then(|| directory_id(&self.slots[self.setup.index_of(process)]));
        VoterKey { voter: process, directory }
    }

    pub(super) fn id(&self, index: ProcessIndex) -> ProcessId {
        self.slots[index].id
    }
}

/// Returns the number of voters that may be unavailable at the same time. A quorum of two, which
/// can occur while a voter is being replaced, needs both voters for a majority.
fn tolerated_failures(voters: usize) -> usize {
    if voters == 1 { 1 } else { voters.saturating_sub(1) / 2 }
}

/// Returns the directory ID of a server's current disk.
fn directory_id(slot: &Slot) -> DirectoryId {
    DirectoryId(slot.formatted_by.0)
}

fn targets_consumers(kind: ChaosKind) -> bool {
    matches!(kind, ChaosKind::ClientCrash | ChaosKind::ClientPause | ChaosKind::ClientClose)
}

fn targets_clocks(kind: ChaosKind) -> bool {
    matches!(kind, ChaosKind::ClockJump | ChaosKind::ClockDrift)
}

/// Returns the eligible leader replicas, without those that a reassignment has removed.
fn eligible(metadata: &PartitionFacts) -> BrokerSet {
    metadata.elr.iter().filter(|broker| metadata.replicas.contains(broker)).collect()
}
