//! The description of a fault that events hold. Unlike the simulator's fault, it names processes and
//! roles as the scenario does, so it can be read without a cluster.
//!
//! Tests: `tests/runs/faults/sentences.rs`.

mod former_notation;
mod phrases;
mod sentence;
mod target;

use super::DiskFault;
use super::canonical::{Field, record_fields, tagged_union};
use crate::error::StorageError;
use crate::protocol::ApiKey;
use crate::time::{Duration, Instant};

pub use self::phrases::{abbreviated, join_names};
pub use self::sentence::FaultSentence;
pub use self::target::NamedTarget;

/// When a fault fires, what it does and how long it lasts. `Display` writes a sentence.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FaultDescription {
    pub start: FaultStart,
    pub action: FaultAction,
    /// The affected processes, or the sending side of the affected links. For a rolling restart, an
    /// empty list stands for all servers.
    pub targets: Vec<NamedTarget>,
    /// The other side of the affected links.
    pub peers: Vec<NamedTarget>,
    /// The duration, or `None` if the fault never ends or is instantaneous.
    pub lasts: Option<Duration>,
    /// Why the simulator generated the fault, or `None` for a scripted fault.
    pub random: Option<RandomOrigin>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum FaultStart {
    /// The fault was added to a run in progress.
    #[default]
    Unknown,
    At(Instant),
    /// The fault follows an event, which is given in the syntax of `after`.
    After {
        trigger: String,
        delay: Duration,
    },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RandomOrigin {
    /// The kind of random fault, such as `glitch`.
    pub kind: String,
    /// What the fault was aimed at, such as `after election at b1`.
    pub reason: Option<String>,
}

/// Selects the requests or the responses of one API.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MessageSpec {
    pub api: ApiKey,
    /// Whether to select the responses instead of the requests.
    pub is_response: bool,
}

/// What a fault does. A string has the syntax of the key with the same meaning in `[[faults]]`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum FaultAction {
    /// The fault was added to a run in progress, and the trace does not say what it does.
    #[default]
    Unknown,
    /// No process was eligible for a random fault.
    NoTarget,
    Crash,
    PowerOff,
    ReplaceDisk,
    ShutDown,
    RollingRestart {
        between: Duration,
    },
    Restart,
    Pause,
    Cut {
        one_way: bool,
        flap: Option<Duration>,
    },
    Loss {
        ppm: u32,
        only: Option<MessageSpec>,
    },
    Delay {
        only: Option<MessageSpec>,
        by: Duration,
        up_to: Option<Duration>,
    },
    Duplicate {
        ppm: u32,
        only: Option<MessageSpec>,
    },
    Response {
        rule: String,
    },
    ClockJump {
        us: i64,
    },
    ClockDrift {
        ppm: i32,
    },
    Disk {
        failure: DiskFault,
        file: Option<String>,
        stall: Option<Duration>,
        times: Option<u32>,
        capacity: Option<u64>,
    },
    LoseFile {
        file: String,
    },
    Revoke {
        permission: String,
    },
    ChangePassword {
        user: String,
    },
    RenewCertificates {
        holders: String,
    },
    TokenOutage {
        user: String,
    },
    Admin {
        command: String,
    },
    SwitchProtocol,
    RollingUpgrade {
        release: String,
        between: Duration,
    },
    ForgetConnections {
        idle: Option<Duration>,
    },
    ResetConnections,
}

impl FaultAction {
    /// Returns whether the end of the fault is a restart.
    #[must_use]
    pub fn stops_process(&self) -> bool {
        matches!(self, Self::Crash | Self::PowerOff | Self::ReplaceDisk | Self::ShutDown)
    }
}

/// The first eight bytes of a description. Revision 14 and earlier stored a string in its place,
/// and no string has this length.
const TYPED: u64 = u64::MAX;

impl Field for FaultDescription {
    fn put(&self, out: &mut Vec<u8>) {
        TYPED.put(out);
        self.start.put(out);
        self.action.put(out);
        self.targets.put(out);
        self.peers.put(out);
        self.lasts.put(out);
        self.random.put(out);
    }

    fn take(input: &mut &[u8]) -> Result<Self, StorageError> {
        let Some(rest) = input.strip_prefix(&TYPED.to_le_bytes()) else {
            return Ok(former_notation::read(&String::take(input)?));
        };
        *input = rest;
        Ok(Self {
            start: Field::take(input)?,
            action: Field::take(input)?,
            targets: Field::take(input)?,
            peers: Field::take(input)?,
            lasts: Field::take(input)?,
            random: Field::take(input)?,
        })
    }
}

record_fields!(RandomOrigin { kind, reason });
record_fields!(MessageSpec { api, is_response });

tagged_union!(FaultStart, "start of a fault", { 0 Unknown, 1 At(at), 2 After { trigger, delay } });

tagged_union!(FaultAction, "action of a fault", {
    0 Unknown,
    1 NoTarget,
    2 Crash,
    3 PowerOff,
    4 ReplaceDisk,
    5 ShutDown,
    6 RollingRestart { between },
    7 Restart,
    8 Pause,
    9 Cut { one_way, flap },
    10 Loss { ppm, only },
    11 Delay { only, by, up_to },
    12 Duplicate { ppm, only },
    13 Response { rule },
    14 ClockJump { us },
    15 ClockDrift { ppm },
    16 Disk { failure, file, stall, times, capacity },
    17 LoseFile { file },
    18 Revoke { permission },
    19 ChangePassword { user },
    20 RenewCertificates { holders },
    21 TokenOutage { user },
    22 Admin { command },
    23 SwitchProtocol,
    24 RollingUpgrade { release, between },
    25 ForgetConnections { idle },
    26 ResetConnections,
});

impl DiskFault {
    pub const ALL: [Self; 9] = [
        Self::WriteFailed,
        Self::ReadFailed,
        Self::SyncFailed,
        Self::SyncLied,
        Self::ShortRead,
        Self::BitRot,
        Self::MisdirectedWrite,
        Self::Full,
        Self::Stalled,
    ];

    /// Returns the name of the failure in a scenario.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::WriteFailed => "write-fails",
            Self::ReadFailed => "read-fails",
            Self::SyncFailed => "sync-fails",
            Self::SyncLied => "sync-lies",
            Self::ShortRead => "short-read",
            Self::BitRot => "bit-rot",
            Self::MisdirectedWrite => "misdirected-write",
            Self::Full => "full",
            Self::Stalled => "stalls",
        }
    }
}
