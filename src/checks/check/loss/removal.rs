//! Describes how one replica lost a record.

use std::fmt;

use tribunal_model::event::TruncationReason;
use tribunal_model::ids::{Offset, ProcessId, Step};

pub(super) struct Removal {
    pub(super) step: Step,
    pub(super) process: ProcessId,
    pub(super) kind: RemovalKind,
}

/// The disk failure that occurred before a log was recovered from the disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum DiskFailure {
    /// The disk lost unsynced data.
    #[default]
    LostUnsynced,
    /// The disk reported a successful sync without persisting the data.
    FalseSync,
    /// The disk returned corrupted data.
    Corrupted,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum RemovalKind {
    /// The replica truncated its log.
    Truncated { from: Offset, to: Offset, reason: TruncationReason },
    /// The log lost records during recovery. The `disk` field identifies the disk failure that caused the loss.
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
    /// Returns whether the replica lost its entire disk.
    pub(super) fn is_disk_loss(self) -> bool {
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
                    DiskFailure::FalseSync => "its disk had falsely reported the later records as synced",
                    DiskFailure::Corrupted => "its disk returned corrupted data",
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
