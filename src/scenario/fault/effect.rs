//! What a fault does to its targets. The keys of [`FaultEntry`](crate::file::FaultEntry) document each
//! effect.

use crate::{FileSpec, Holder, MessageSpec, ResponseFault};
use tribunal_model::config::Release;
use tribunal_model::context::Command;
use tribunal_model::event::DiskFault;
use tribunal_model::security::Acl;
use tribunal_model::time::Duration;

#[derive(Clone, Debug, PartialEq)]
pub enum Effect {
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
        rate: Rate,
        only: Option<MessageSpec>,
    },
    Delay {
        only: Option<MessageSpec>,
        by: Duration,
        up_to: Option<Duration>,
    },
    Duplicate {
        rate: Rate,
        only: Option<MessageSpec>,
    },
    Response {
        response: ResponseFault,
    },
    ClockJump {
        by: ClockOffset,
    },
    ClockDrift {
        ppm: i32,
    },
    Disk {
        failure: DiskFault,
        file: Option<FileSpec>,
        stall: Option<Duration>,
        times: Option<u32>,
        capacity: Option<Size>,
    },
    LoseFile {
        file: FileSpec,
    },
    Revoke {
        acls: Vec<Acl>,
    },
    ChangePassword {
        user: User,
    },
    RenewCertificates {
        holders: Vec<Holder>,
    },
    TokenOutage {
        user: User,
    },
    Admin {
        command: Command,
    },
    SwitchProtocol,
    RollingUpgrade {
        release: Release,
        between: Duration,
    },
    ForgetConnections {
        idle: Option<Duration>,
    },
    ResetConnections,
}

/// A fraction of all messages, in parts per million.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rate {
    pub ppm: u32,
}

impl Rate {
    #[must_use]
    pub const fn from_percent(percent: u32) -> Self {
        Self { ppm: percent * 10_000 }
    }
}

/// A change of a wall clock in microseconds. A negative value sets the clock back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClockOffset {
    pub us: i64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Size {
    pub bytes: u64,
}

/// A user from `[[users]]` who can authenticate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct User {
    pub name: String,
}
