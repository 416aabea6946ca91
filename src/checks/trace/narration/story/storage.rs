//! The stories of disks, logs and processes that fail.

use super::what::StoryContext;
use tribunal_model::event::{DiskFault, LogFact, ReplicaFact, WorldFact};
use tribunal_model::files::FilePath;

impl StoryContext<'_> {
    pub(super) fn log_trouble(&self, fact: &LogFact) -> Option<String> {
        let process = self.process();
        match fact {
            LogFact::LogFenced { partition, end, why } => Some(format!(
                "A change of {process}'s log of {} failed half-way ({}), so the state of its files is unknown. Nothing is appended at {end} until the \
                 broker restarts: it might follow an incomplete batch (KAFKA-10778).",
                self.partition(*partition),
                self.names.message(why)
            )),
            LogFact::LogRefused { partition, why } => Some(format!(
                "{process} cannot load its log of {} ({}). It leaves the files as they are, and the replica is offline: it might serve wrong \
                 records.",
                self.partition(*partition),
                self.names.message(why)
            )),
            LogFact::LogDirectoryFailed { directory, why } => Some(format!(
                "{process}'s log directory {directory} failed ({}). Every replica in it is offline; those in other directories are not affected. When \
                 the last directory fails, the broker halts.",
                self.names.message(why)
            )),
            LogFact::LogDeleted { partition } => Some(format!(
                "{process} deletes its log of {}: by the metadata the partition is deleted or has other replicas.",
                self.partition(*partition)
            )),
            LogFact::LogStartAdvanced { partition, old, new } => Some(format!(
                "{process}'s log of {} starts at {new} now, not at {old}. A fetch below that is answered with OFFSET_OUT_OF_RANGE.",
                self.partition(*partition)
            )),
            _ => None,
        }
    }

    pub(super) fn replica_trouble(&self, fact: &ReplicaFact) -> Option<String> {
        let process = self.process();
        match fact {
            ReplicaFact::ReplicaOffline { partition, why } => Some(format!(
                "{process}'s replica of {} is offline: {}. It neither leads nor follows.",
                self.partition(*partition),
                self.names.message(why)
            )),
            ReplicaFact::ReplicaResigned { partition, .. } => {
                Some(format!("{process} is no longer a replica of {}, by the metadata.", self.partition(*partition)))
            }
            ReplicaFact::ReadReplicaChosen { partition, replica, .. } => Some(format!(
                "{process} leads {}, but {replica} is in the consumer's own rack and has the committed records: the consumer is sent there (KIP-392).",
                self.partition(*partition)
            )),
            _ => None,
        }
    }

    pub(super) fn disks(&self, fact: &WorldFact) -> Option<String> {
        let process = self.process();
        match fact {
            WorldFact::DiskFaulted { file, fault } => Some(self.disk_fault(*file, *fault)),
            WorldFact::DiskCorrupted { file, at } => Some(format!(
                "{process}'s disk returns other bytes of {} than were written, at {at}. Only a checksum detects that.",
                self.names.message(&file.to_string())
            )),
            WorldFact::ShutdownRequested {} => Some(format!(
                "{process} starts a controlled shutdown: it hands over the partitions that it leads, writes its checkpoints, and stops."
            )),
            WorldFact::ProcessStopped { .. } => {
                Some(format!("{process} has shut down cleanly: all data is on disk, and a marker file says so."))
            }
            WorldFact::ProcessHalted { why, .. } => {
                Some(format!("{process} halts: {}. Running on might serve wrong data.", self.names.message(why)))
            }
            _ => None,
        }
    }

    fn disk_fault(&self, file: FilePath, fault: DiskFault) -> String {
        let process = self.process();
        let file = self.names.message(&file.to_string());
        match fault {
            DiskFault::WriteFailed => format!("{process}'s disk fails to write {file}; a first part may be on the disk."),
            DiskFault::ReadFailed => format!("{process}'s disk fails to read {file}."),
            DiskFault::SyncFailed => format!(
                "{process}'s disk fails to sync {file}. The unsynced pages are gone from the cache, so a second sync would succeed although the data \
                 is lost."
            ),
            DiskFault::SyncLied => {
                format!("{process}'s disk reports a sync of {file} that it did not do: it shows only when the power fails.")
            }
            DiskFault::ShortRead => format!("{process}'s disk returns fewer bytes of {file} than there are."),
            DiskFault::BitRot => format!("{process}'s disk returns flipped bits of {file}; only a checksum detects that."),
            DiskFault::MisdirectedWrite => format!("{process}'s disk writes {file} in the wrong place."),
            DiskFault::Full => format!("{process}'s disk has no space left for {file}. Existing data stays readable."),
            DiskFault::Stalled => format!("{process}'s disk takes far longer over {file} than usual, and {process} waits for it."),
        }
    }
}
