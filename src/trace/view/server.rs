//! The view of one process, including its state, registration, metadata log, quorum role and disk.
//!
//! Invariant: when a process terminates, only its in-memory state is cleared. The view keeps any
//! state that is stored on disk or known to other processes.

use std::sync::Arc;

use tribunal_model::event::{CrashKind, DiskFault, QuorumRole, VoterSetFacts};
use tribunal_model::ids::{BrokerEpoch, Incarnation, LeaderEpoch, Offset, ProcessId, VoterKey};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProcessView {
    pub process: ProcessId,
    pub state: ProcessState,
    pub incarnation: Incarnation,
    /// Whether the process has begun a controlled shutdown.
    pub is_leaving: bool,
    /// The offset of the process's wall clock from the true time, in µs.
    pub clock_offset_us: i64,
    /// The drift of the process's clocks in parts per million. A positive value means that the
    /// clocks run fast.
    pub clock_drift_ppm: i32,
    /// The broker's registration in the committed metadata. The value is `None` for other processes
    /// and before the first registration.
    pub registration: Option<Registration>,
    /// The offset below which the process has applied the metadata log, or `None` if it has applied
    /// nothing.
    pub applied: Option<Offset>,
    /// The start and end offsets of the process's metadata log.
    pub metadata_log: (Offset, Offset),
    /// The process's own view of its role in the metadata quorum.
    pub quorum: QuorumView,
    pub disk: DiskView,
}

/// The state of a process.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ProcessState {
    #[default]
    NotStarted,
    Up,
    /// The process is paused.
    Paused,
    /// The process crashed.
    Down(CrashKind),
    /// The process terminated itself because of an error.
    Halted,
    /// The process shut down cleanly.
    Stopped,
}

/// A broker's registration in the committed metadata.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Registration {
    pub standing: FencingState,
    /// The broker epoch.
    pub epoch: BrokerEpoch,
    /// The incarnation that registered.
    pub incarnation: Incarnation,
    pub rack: Option<Arc<String>>,
}

/// The fencing state of a broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FencingState {
    /// The broker is fenced.
    Fenced,
    /// The broker is unfenced.
    Alive,
    /// The broker is in controlled shutdown and will not be elected leader of any partition.
    ShuttingDown,
}

/// A server's role in the metadata quorum.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct QuorumView {
    /// The server's role, or `None` if the server has not reported a role since it started.
    pub role: Option<QuorumRole>,
    /// The server's quorum epoch.
    pub epoch: LeaderEpoch,
    /// The quorum leader, as far as the server knows.
    pub leader: Option<ProcessId>,
    /// The server's most recent vote and the epoch of that vote.
    pub vote: Option<(LeaderEpoch, VoterKey)>,
    /// The epoch in which the server became the active controller, or `None` if it is not active.
    pub active: Option<LeaderEpoch>,
    /// The end offset (exclusive) of the server's latest snapshot.
    pub snapshot: Option<Offset>,
    /// The voter set that the server uses.
    pub voters: Option<Arc<VoterSetFacts>>,
}

/// The failures of a server's disk.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DiskView {
    /// The number of failed disk operations.
    pub faults: u32,
    /// The most recent failure.
    pub last: Option<DiskFault>,
    /// The log directories that have failed since the process started.
    pub failed: Arc<Vec<u8>>,
}

impl ProcessView {
    pub(super) fn new(process: ProcessId) -> Self {
        Self {
            process,
            state: ProcessState::NotStarted,
            incarnation: Incarnation::default(),
            is_leaving: false,
            clock_offset_us: 0,
            clock_drift_ppm: 0,
            registration: None,
            applied: None,
            metadata_log: (Offset::ZERO, Offset::ZERO),
            quorum: QuorumView::default(),
            disk: DiskView::default(),
        }
    }

    /// Returns whether the process is running and not paused.
    #[must_use]
    pub fn is_up(&self) -> bool {
        self.state == ProcessState::Up
    }

    #[must_use]
    pub fn is_dead(&self) -> bool {
        matches!(self.state, ProcessState::Down(_) | ProcessState::Halted | ProcessState::Stopped)
    }

    /// Returns whether the broker is fenced in the metadata.
    #[must_use]
    pub fn is_fenced(&self) -> bool {
        self.registration
            .as_ref()
            .is_some_and(|registration| registration.standing == FencingState::Fenced)
    }

    /// Returns whether the broker is still unfenced even though it is down or has restarted since
    /// it registered.
    #[must_use]
    pub fn has_stale_registration(&self) -> bool {
        let Some(registration) = &self.registration else { return false };
        match registration.standing {
            FencingState::Fenced => false,
            FencingState::Alive | FencingState::ShuttingDown => {
                self.is_dead() || registration.incarnation != self.incarnation
            }
        }
    }

    /// Clears the process's in-memory state.
    pub(super) fn clear_volatile_state(&mut self) {
        self.is_leaving = false;
        self.applied = None;
        self.disk.failed = Arc::default();
        let quorum = &mut self.quorum;
        (quorum.role, quorum.leader, quorum.active) = (None, None, None);
    }

    /// Clears the state that is lost when the disk is replaced with an empty disk.
    pub(super) fn lose_disk(&mut self) {
        self.metadata_log = (Offset::ZERO, Offset::ZERO);
        self.quorum = QuorumView::default();
    }
}
