//! Describes how one replica lost a record.

use std::fmt;

use super::EventTime;
use tribunal_model::event::{Event, TruncationReason};
use tribunal_model::ids::{Offset, ProcessId, Step};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Removal {
    pub step: Step,
    pub process: ProcessId,
    pub kind: RemovalKind,
    /// The failure that destroyed the data. A recovery reveals such a failure only later, at
    /// `step`.
    pub origin: EventTime,
}

impl Removal {
    pub(super) fn new(event: &Event, kind: RemovalKind) -> Self {
        Self { step: event.step, process: event.process, kind, origin: event.into() }
    }
}

/// The disk failure that occurred before a log was recovered from the disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskFailure {
    /// The disk lost unsynced data.
    LostUnsynced,
    /// The disk reported a successful sync without persisting the data.
    FalseSync,
    /// The disk returned corrupted data.
    Corrupted,
    /// A power failure removed a flushed file.
    UnsyncedDirectory,
    /// A sync failed, and the operating system discarded the data.
    FailedSync,
    DeletedFile,
    Unknown,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RemovalKind {
    /// The replica truncated its log.
    Truncated { from: Offset, to: Offset, reason: TruncationReason },
    /// The log lost records during recovery. The `disk` field identifies the disk failure that
    /// caused the loss.
    Recovered { end: Offset, disk: DiskFailure },
    /// The partition was reassigned, and the replica deleted its log.
    Deleted,
    /// The broker lost its disk in a crash.
    DiskLost,
    /// The broker's disk was replaced while the broker was down.
    DiskReplaced,
    /// A different record was written at the same offset.
    Overwritten,
}

impl RemovalKind {
    /// Returns whether the events show that a disk or its power failed.
    pub fn is_storage_failure(self) -> bool {
        self.is_disk_loss()
            || matches!(self, Self::Recovered { disk, .. } if disk != DiskFailure::Unknown)
    }

    /// Returns whether a flush would have saved the record.
    pub fn is_power_failure(self) -> bool {
        matches!(self, Self::Recovered { disk: DiskFailure::LostUnsynced, .. })
    }

    /// Returns whether the replica lost its entire disk.
    pub fn is_disk_loss(self) -> bool {
        matches!(self, Self::DiskLost | Self::DiskReplaced)
    }
}

impl fmt::Display for RemovalKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Truncated { from, to, reason } => {
                let reason = match reason {
                    TruncationReason::DivergingEpoch => "to match the leader",
                    TruncationReason::HighWatermark => "to match its own high watermark",
                    TruncationReason::BehindLogStart => "because the leader's log starts later",
                };
                write!(f, "truncated its log to offset {to} (from {from}) {reason}")
            }
            Self::Recovered { end, disk } => {
                let reason = match disk {
                    DiskFailure::LostUnsynced => "the later records had not been synced to disk",
                    DiskFailure::FalseSync => {
                        "its disk had falsely reported the later records as synced"
                    }
                    DiskFailure::Corrupted => "its disk returned corrupted data",
                    DiskFailure::UnsyncedDirectory => {
                        "the directory of a segment file had not been synced"
                    }
                    DiskFailure::FailedSync => "a sync had failed",
                    DiskFailure::DeletedFile => "a segment file had been deleted",
                    DiskFailure::Unknown => "the later records were not on its disk",
                };
                write!(f, "recovered its log only up to offset {end}, because {reason}")
            }
            Self::Deleted => f.write_str("deleted its log because the partition was reassigned"),
            Self::DiskLost => f.write_str("lost its disk"),
            Self::DiskReplaced => f.write_str("restarted with an empty disk"),
            Self::Overwritten => f.write_str("overwrote the record with a different one"),
        }
    }
}
