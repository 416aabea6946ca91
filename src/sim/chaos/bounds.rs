//! Which random faults may strike now, and which disks may lose data, so that all promises of Kafka still hold.
//!
//! **Voters.** At most a minority is unavailable at a time: down, paused, about to crash, on a failing disk, or on a disk that the
//! quorum does not know. A lone voter may be.
//!
//! **Copies on brokers.** Kafka promises nothing for a replica that lost data and still counts as in sync. So a broker that crashed
//! with losses restarts only when committed metadata has it fenced and in no ISR. Until then its copy counts, or an AlterPartition
//! in flight may make it count. If no other member of ISR and ELR has a disk that can be trusted, the broker restarts with all that
//! was written to its disk, and the fault is reported as spared. That includes what a failed sync left in the page cache only and
//! what a fault has corrupted: a later power failure or read would lose it after all. The last leader of a partition with an empty
//! ISR is spared too: after an unclean shutdown the controller removes a broker from the ELR, whatever its disk has, and falls back
//! on that leader (KIP-966). With `spare = "none"` partitions with a single replica lose what their disk loses. A disk fault that may lose data strikes at most min.insync.replicas - 1 copies of a partition at a
//! time.
//!
//! **Disks of voters.** A voter may lose what it never synced. Raft relies on what a voter has synced: no more than a majority need
//! hold an entry, so a single disk that loses one can lose it for all. A voter whose disk may have done so gets a new disk. Its
//! directory id is then new, and the operator replaces the voter (KIP-853). Without `voter-uuid` no voter's disk loses synced data.
//!
//! **Suspected disks.** While a random disk fault is in force that may lose data, and after it has struck a call, the next crash
//! takes the most that the fault may cost: what was not synced (failed or lying syncs, short reads) or the disk (corrupted or
//! misdirected bytes). When a fault that has struck ends, the operator causes that crash. Meanwhile no other copy of the same
//! partitions may have an unclean shutdown, since the controller would count that copy as lost as well.
//!
//! **Consumers** may crash, pause or close in any number.
//!
//! Invariant: within these bounds every check must hold, but for what `spare = "none"` gives up. A scenario that goes beyond them scripts its faults.

use super::RandomFaults;
use crate::config::TopicConfig;
use crate::event::{CrashKind, DiskFault, PartitionFacts};
use crate::ids::{BrokerId, BrokerSet, DirectoryId, ProcessId, TopicPartition, VoterKey};
use crate::scenario::ChaosKind;
use crate::sim::process::{ProcessIndex, RandomDiskFault, Slot, Slots};
use crate::sim::roles::Roles;
use crate::sim::setup::Setup;
use crate::time::Instant;

/// Whether a broker that crashed with losses may restart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Restart {
    Now,
    /// Its copies still count.
    Later,
    /// Its copy is the last one of some partition, so its disk must keep what it has.
    WithoutLoss,
}

/// What the bounds are judged from, at one instant.
pub(in crate::sim) struct Bounds<'w> {
    pub(super) setup: &'w Setup,
    pub(super) slots: &'w Slots,
    pub(super) roles: &'w Roles,
    pub(super) chaos: &'w RandomFaults,
    pub(super) now: Instant,
}

impl Bounds<'_> {
    /// Whether a random fault of this kind may strike a process now.
    pub(super) fn may_strike(&self, kind: ChaosKind, index: ProcessIndex) -> bool {
        let slot = &self.slots[index];
        let is_well = slot.is_up && slot.pauses == 0 && slot.pending_crash.is_none() && slot.shutdown_faults.is_empty();
        let is_sound = is_well && slot.disk_fault.is_none() && slot.suspected_loss.is_none();
        if kind.is_about_consumers() {
            return is_well && self.setup.is_consumer(index);
        }
        if matches!(slot.id, ProcessId::World) || (matches!(slot.id, ProcessId::Client(_)) && !kind.is_about_clocks()) {
            return false;
        }
        match kind {
            // One at a time: the end of a drift restores the first rate, which would also end another drift.
            ChaosKind::ClockJump | ChaosKind::ClockDrift => slot.clock_fault.is_none(),
            // Links may fail in any number: Kafka loses no acknowledged record because of a lost message.
            ChaosKind::Cut | ChaosKind::CutOneWay | ChaosKind::Glitch | ChaosKind::Flap => true,
            ChaosKind::Loss | ChaosKind::Delay | ChaosKind::Jitter | ChaosKind::Duplicate => true,
            ChaosKind::Pause | ChaosKind::ShutDown => is_well && self.quorum_can_miss(index),
            ChaosKind::Crash | ChaosKind::Power => is_well && self.quorum_can_miss(index) && self.may_end_uncleanly(index),
            ChaosKind::DiskReplaced => is_well && self.may_lose_disk(index) && self.may_end_uncleanly(index),
            // A broker halts when its disk fails, so this is a crash as well.
            ChaosKind::WriteFails | ChaosKind::ReadFails | ChaosKind::Full | ChaosKind::Stalls => {
                is_sound && self.quorum_can_miss(index) && self.may_end_uncleanly(index)
            }
            ChaosKind::SyncFails => is_sound && self.quorum_can_miss(index) && self.may_lose_copy(index),
            ChaosKind::SyncLies | ChaosKind::ShortRead | ChaosKind::BitRot | ChaosKind::MisdirectedWrite => {
                is_sound && self.may_lose_disk(index) && self.may_lose_copy(index)
            }
            ChaosKind::Reassign | ChaosKind::Elect | ChaosKind::Voter => false,
            ChaosKind::ClientCrash | ChaosKind::ClientPause | ChaosKind::ClientClose => false,
        }
    }

    /// Whether the metadata quorum keeps its majority without this server. While a change of voters is not committed, that must
    /// hold for both voter sets.
    fn quorum_can_miss(&self, index: ProcessIndex) -> bool {
        self.possible_voters().iter().all(|voters| self.voters_can_miss(voters, index))
    }

    /// The voter sets that there may be soon: the committed one, the newest, and both without the voters that a command removes.
    fn possible_voters(&self) -> Vec<Vec<VoterKey>> {
        let mut sets: Vec<Vec<VoterKey>> = self.roles.voter_sets().map(<[VoterKey]>::to_vec).into();
        let leaving: Vec<VoterKey> = self.removals_in_flight().collect();
        if !leaving.is_empty() {
            let smaller = |voters: &Vec<VoterKey>| voters.iter().filter(|voter| !leaving.contains(voter)).copied().collect();
            let without: Vec<Vec<VoterKey>> = sets.iter().map(smaller).collect();
            sets.extend(without);
        }
        sets
    }

    /// The voters that a command may still remove.
    pub(super) fn removals_in_flight(&self) -> impl Iterator<Item = VoterKey> {
        let is_open = |(voter, until): &&(VoterKey, Instant)| *until > self.now && self.roles.voters().contains(voter);
        self.chaos.removed_voters.iter().filter(is_open).map(|(voter, _)| *voter)
    }

    fn voters_can_miss(&self, voters: &[VoterKey], index: ProcessIndex) -> bool {
        if !voters.iter().any(|key| key.voter == self.id(index)) {
            return true;
        }
        self.unavailable_of(voters.iter()) < tolerated(voters.len())
    }

    /// Whether all other voters are available.
    pub(super) fn is_quorum_without(&self, voter: &VoterKey) -> bool {
        let voters = self.roles.voters();
        self.unavailable_of(voters.iter().filter(|other| *other != voter)) == 0
    }

    fn unavailable_of<'a>(&self, voters: impl Iterator<Item = &'a VoterKey>) -> usize {
        let is_unavailable = |key: &&VoterKey| {
            let slot = &self.slots[self.setup.index_of(key.voter)];
            let is_known = key.directory.is_none_or(|directory| directory == directory_of(slot));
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

    /// Whether a server may lose synced data.
    fn may_lose_disk(&self, index: ProcessIndex) -> bool {
        let sets = self.possible_voters();
        let is_voter = sets.iter().any(|voters| voters.iter().any(|key| key.voter == self.id(index)));
        let is_lone_controller = matches!(self.id(index), ProcessId::Controller(_));
        if is_voter {
            // A lone voter may be down, but its disk has the only copy of the metadata.
            return sets.iter().all(|voters| voters.len() > 2) && self.setup.is_voter_uuid_on && self.quorum_can_miss(index);
        }
        // A standby may be joining the quorum under its current directory id.
        !is_lone_controller
    }

    /// Whether every partition keeps enough trusted copies if this broker's disk loses data.
    fn may_lose_copy(&self, index: ProcessIndex) -> bool {
        let ProcessId::Broker(broker) = self.id(index) else { return true };
        let suspects = self.distrusted().with(broker);
        // A broker that is down has most likely had an unclean shutdown, and its copy counts as lost then.
        let sound = self.brokers_where(|slot| slot.is_up && slot.pending_crash.is_none() && slot.disk_fault.is_none());
        self.roles.partitions().filter(|(_, facts)| facts.replicas.contains(&broker)).all(|(partition, facts)| {
            let struck = facts.replicas.iter().filter(|replica| suspects.contains(**replica)).count();
            let mut holders = facts.isr.iter().chain(facts.elr.iter());
            let is_kept = holders.any(|other| sound.contains(other) && !suspects.contains(other));
            is_kept && struck < self.min_isr(partition, facts)
        })
    }

    /// Whether a broker may have an unclean shutdown. The controller then counts its copies as lost, whatever its disk has
    /// (KIP-966). So that must not happen while another disk may lose copies of the same partitions.
    fn may_end_uncleanly(&self, index: ProcessIndex) -> bool {
        let ProcessId::Broker(broker) = self.id(index) else { return true };
        let suspects =
            self.brokers_where(|slot| slot.suspected_loss.is_some() || slot.disk_fault.is_some_and(RandomDiskFault::may_lose));
        if suspects.is_empty() {
            return true;
        }
        let struck = suspects.with(broker);
        self.roles.partitions().filter(|(_, facts)| facts.replicas.contains(&broker)).all(|(partition, facts)| {
            let count = facts.replicas.iter().filter(|replica| struck.contains(**replica)).count();
            // This broker is always counted, so one must be allowed even with min.insync.replicas=1.
            count < self.min_isr(partition, facts).max(2)
        })
    }

    /// The brokers whose copies may have lost data: on a failing disk, down with losses, or restarted and not registered yet.
    fn distrusted(&self) -> BrokerSet {
        self.brokers_where(|slot| {
            let is_bad = slot.suspected_loss.is_some() || slot.disk_fault.is_some_and(RandomDiskFault::may_lose);
            let will_lose = slot.pending_crash.is_some_and(|crash| crash.kind != CrashKind::Process);
            is_bad || will_lose || slot.has_lost_data || slot.last_crash != CrashKind::Process
        })
    }

    fn brokers_where(&self, condition: impl Fn(&Slot) -> bool) -> BrokerSet {
        let brokers = self.slots.iter().filter(|slot| condition(slot)).filter_map(|slot| match slot.id {
            ProcessId::Broker(broker) => Some(broker),
            ProcessId::World | ProcessId::Controller(_) | ProcessId::Client(_) => None,
        });
        brokers.collect()
    }

    /// How many in-sync replicas `acks=all` needs, at most all of them.
    fn min_isr(&self, partition: TopicPartition, facts: &PartitionFacts) -> usize {
        let own = self.roles.topic(partition.topic).map(|topic| topic.config.as_slice()).unwrap_or_default();
        let mut config: TopicConfig = self.setup.topic_defaults.clone();
        for (key, value) in own {
            config.set(key, value).expect("the controller has checked the configurations of topics");
        }
        usize::try_from(config.min_insync_replicas).unwrap_or(usize::MAX).min(facts.replicas.len())
    }

    pub(super) fn restart_of(&self, broker: BrokerId) -> Restart {
        let distrusted = self.distrusted().with(broker);
        let mut must_wait = self.roles.is_unfenced(broker);
        let spares_single = self.setup.spares_single_copies;
        for (_, facts) in self.roles.partitions() {
            // Kafka promises nothing for a topic with one replica, and its owner wants to see what that means.
            if facts.replicas.len() == 1 && !spares_single {
                continue;
            }
            let trusted = facts.isr.iter().chain(facts.elr.iter()).any(|other| !distrusted.contains(other));
            // Without this copy only an unclean election could give the partition a leader.
            let is_last = facts.isr.contains(broker) && facts.isr.len() == 1 && facts.elr.is_empty();
            let is_last_resort = facts.isr.is_empty() && facts.last_known_elr.contains(broker);
            if is_last || is_last_resort || (facts.elr.contains(broker) && facts.isr.is_empty() && !trusted) {
                return Restart::WithoutLoss;
            }
            must_wait |= facts.isr.contains(broker);
        }
        if must_wait { Restart::Later } else { Restart::Now }
    }

    /// The most that a random disk fault may cost a server. The next crash takes that much.
    pub(in crate::sim) fn worst_loss(&self, index: ProcessIndex, fault: DiskFault) -> CrashKind {
        let is_voter = self.roles.voters().iter().any(|key| key.voter == self.id(index));
        match fault {
            DiskFault::WriteFailed | DiskFault::ReadFailed | DiskFault::Full | DiskFault::Stalled => CrashKind::Process,
            DiskFault::SyncFailed => CrashKind::Power,
            // It may have lost synced entries, and the quorum counts on them while it votes under this directory id.
            DiskFault::SyncLied | DiskFault::ShortRead if is_voter => CrashKind::DiskReplaced,
            DiskFault::SyncLied | DiskFault::ShortRead => CrashKind::Power,
            DiskFault::BitRot | DiskFault::MisdirectedWrite => CrashKind::DiskReplaced,
        }
    }

    /// The key under which a controller votes with the disk that it has now.
    pub(super) fn key_of(&self, process: ProcessId) -> VoterKey {
        let directory = self.setup.is_voter_uuid_on.then(|| directory_of(&self.slots[self.setup.index_of(process)]));
        VoterKey { voter: process, directory }
    }

    pub(super) fn id(&self, index: ProcessIndex) -> ProcessId {
        self.slots[index].id
    }
}

/// How many voters may be unavailable at a time. Of two none: both are needed for a majority, and the quorum may have two voters
/// while one is being replaced.
fn tolerated(voters: usize) -> usize {
    if voters == 1 { 1 } else { voters.saturating_sub(1) / 2 }
}

/// The directory id of a voter with this slot's disk.
fn directory_of(slot: &Slot) -> DirectoryId {
    DirectoryId(slot.formatted_by.0)
}

impl ChaosKind {
    fn is_about_consumers(self) -> bool {
        matches!(self, Self::ClientCrash | Self::ClientPause | Self::ClientClose)
    }

    fn is_about_clocks(self) -> bool {
        matches!(self, Self::ClockJump | Self::ClockDrift)
    }
}
