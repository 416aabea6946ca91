//! Injects disk faults, reports the affected disk calls, and deletes files while a server is down.
//!
//! Invariant: each affected disk call produces an event in the same state machine step that made the call. The call also counts
//! toward the impact of the corresponding fault.

use std::sync::Arc;

use crate::choice::{ChoiceKind, Odds, Subject};
use crate::context::DiskView;
use crate::event::{DiskFault, FaultIndex, WorldFact};
use crate::files::{FileName, FilePath, Folder};
use crate::ids::TopicPartition;
use crate::scenario::{FileKind, FileSpec};
use crate::sim::disk::{DiskRule, RuleScope};
use crate::sim::faults::is_random;
use crate::sim::process::{ProcessIndex, RandomDiskFault};
use crate::sim::roles::Roles;
use crate::sim::world::World;
use crate::time::{Duration, Trail};

/// The parameters of a disk fault.
#[derive(Clone, Copy, Debug)]
pub(in crate::sim) struct DiskFaultSpec<'a> {
    pub kind: DiskFault,
    /// The files to affect, or `None` for all files.
    pub file: Option<&'a FileSpec>,
    /// The number of calls to affect, or `None` to affect every call until the fault ends.
    pub times: Option<u32>,
    /// The extra latency of a stalled call.
    pub stall: Duration,
}

impl World {
    /// Adds a fault rule to a disk. Does nothing if the rule targets a partition that does not exist yet.
    pub(in crate::sim) fn begin_disk_fault(&mut self, id: FaultIndex, index: ProcessIndex, spec: DiskFaultSpec<'_>) {
        let only = match spec.file.map(|file| rule_scope(&self.roles, file)) {
            None => None,
            Some(Some(only)) => Some(only),
            Some(None) => return,
        };
        let subject = Subject::of(self.id(index)).about(spec.kind as u64);
        let odds = Odds::Range { low: 0, high: u64::MAX, quiet: 0 };
        let luck = self.choices.choose(ChoiceKind::DiskFault, subject, odds);
        // Record the fault's worst-case data loss as soon as the fault starts. The limits on random faults must take the possible
        // loss into account even before the fault has affected any disk call.
        if is_random(id) {
            let worst_loss = self.bounds().worst_loss(index, spec.kind);
            self.slots[index].disk_fault = Some(RandomDiskFault { fault: id, worst_loss });
        }
        let rule = DiskRule { kind: spec.kind, only, left: spec.times, id, luck, stall: spec.stall };
        Arc::make_mut(&mut self.slots[index].disk).add_rule(rule);
    }

    pub(in crate::sim) fn end_disk_fault(&mut self, id: FaultIndex, index: ProcessIndex) {
        let slot = &mut self.slots[index];
        slot.disk_fault = slot.disk_fault.filter(|disk_fault| disk_fault.fault != id);
        Arc::make_mut(&mut slot.disk).remove_rule(id);
    }

    /// Emits an event for each unreported disk call that a fault has affected.
    pub(in crate::sim) fn report_disk_faults(&mut self, index: ProcessIndex, trail: Trail) {
        if !self.slots[index].disk.has_faulted() {
            return;
        }
        for struck in Arc::make_mut(&mut self.slots[index].disk).take_faulted() {
            let process = self.id(index);
            self.emit(process, trail, WorldFact::DiskFaulted { file: struck.file, fault: struck.fault });
            if let Some(at) = struck.corrupted_at {
                self.emit(process, trail, WorldFact::DiskCorrupted { file: struck.file, at });
            }
            self.suspect_disk(index, struck.rule, struck.fault);
            self.faults.add_impact(Some(struck.rule), |impact| impact.disk_calls += 1);
        }
    }

    /// Deletes files from the disk of a server that is down. A running server is unaffected, because it holds its files open.
    pub(in crate::sim) fn lose_files(&mut self, fault: FaultIndex, index: ProcessIndex, spec: &FileSpec, trail: Trail) {
        if self.slots[index].is_up {
            return;
        }
        for folder in self.slots[index].disk.folders() {
            for name in self.slots[index].disk.files(folder) {
                let file = FilePath { folder, name };
                if !matches(&self.roles, spec, file) {
                    continue;
                }
                let Some(bytes) = Arc::make_mut(&mut self.slots[index].disk).lose_file(file) else { continue };
                self.emit(self.id(index), trail, WorldFact::DiskLost { file, bytes });
                self.faults.add_impact(Some(fault), |impact| {
                    impact.files_lost += 1;
                    impact.bytes_lost += bytes;
                });
            }
        }
    }
}

fn matches(roles: &Roles, spec: &FileSpec, file: FilePath) -> bool {
    match spec {
        FileSpec::Named(name) => file.name == *name,
        FileSpec::Directory(directory) => file.folder.directory() == *directory,
        FileSpec::Partition(topic, partition) => is_in(file.folder, roles.partition_named(topic, *partition)),
        FileSpec::InPartition(topic, partition, kind) => {
            is_in(file.folder, roles.partition_named(topic, *partition)) && is_of(*kind, file.name)
        }
    }
}

fn rule_scope(roles: &Roles, spec: &FileSpec) -> Option<RuleScope> {
    match spec {
        FileSpec::Named(name) => Some(RuleScope::Name(*name)),
        FileSpec::Directory(directory) => Some(RuleScope::Directory(*directory)),
        FileSpec::Partition(topic, partition) | FileSpec::InPartition(topic, partition, _) => {
            roles.partition_named(topic, *partition).map(RuleScope::Segments)
        }
    }
}

fn is_in(folder: Folder, partition: Option<TopicPartition>) -> bool {
    match folder {
        Folder::Root(_) => false,
        Folder::Log(_, other) | Folder::Deleted(_, other) => Some(other) == partition,
    }
}

fn is_of(kind: FileKind, name: FileName) -> bool {
    match kind {
        FileKind::Segment => matches!(name, FileName::Segment(_)),
        FileKind::OffsetIndex => matches!(name, FileName::OffsetIndex(_)),
        FileKind::TimeIndex => matches!(name, FileName::TimeIndex(_)),
        FileKind::Named(wanted) => name == wanted,
    }
}
