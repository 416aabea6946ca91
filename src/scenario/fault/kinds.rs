//! The table of faults, which gives the key, the targets and the ending of each kind of fault.

use super::Effect;
use crate::file::FaultEntry;

macro_rules! kinds {
    ($($field:ident $key:literal $effect:ident: $sides:ident, $allowed:ident, $ids:ident, $ending:ident, $bounds:ident;)+) => {
        /// Every kind of fault, in the order in which error messages list them.
        pub const FAULT_KINDS: &[FaultKind] = &[$(kinds!($key, $sides, $allowed, $ids, $ending, $bounds)),+];

        impl Effect {
            #[must_use]
            pub fn kind(&self) -> FaultKind {
                match self {
                    $(Self::$effect { .. } => kinds!($key, $sides, $allowed, $ids, $ending, $bounds),)+
                }
            }
        }

        impl FaultEntry {
            /// Returns the actions that the table states. A valid table has exactly one.
            pub(crate) fn kinds(&self) -> Vec<FaultKind> {
                let stated = FAULT_KINDS.iter().zip([$(self.$field.is_some()),+]);
                stated.filter_map(|(kind, is_stated)| is_stated.then_some(*kind)).collect()
            }
        }
    };
    ($key:literal, $sides:ident, $allowed:ident, $ids:ident, $ending:ident, $bounds:ident) => {
        FaultKind {
            key: $key,
            sides: Sides::$sides,
            allowed: AllowedTargets::$allowed,
            client_ids: ClientIds::$ids,
            ending: Ending::$ending,
            bounds: Bounds::$bounds,
        }
    };
}

kinds! {
    crash "crash" Crash: One, Any, Any, Restart, Limited;
    power_off "power-off" PowerOff: One, Server, Never, Restart, Limited;
    replace_disk "replace-disk" ReplaceDisk: One, Server, Never, Restart, Limited;
    shutdown "shutdown" ShutDown: One, Closable, Never, Restart, Limited;
    rolling_restart "rolling-restart" RollingRestart: None, Server, Never, None, Rejected;
    restart "restart" Restart: One, Down, Known, None, Rejected;
    pause "pause" Pause: One, Any, Any, Resume, Limited;
    cut "cut" Cut: Two, Any, Any, Heal, Ordered;
    loss "loss" Loss: Two, Any, Any, Heal, Ordered;
    delay "delay" Delay: Two, Any, Any, Heal, Ordered;
    duplicate "duplicate" Duplicate: Two, Any, Any, Heal, Ordered;
    response "response" Response: None, Any, Never, Heal, Rejected;
    clock_jump "clock-jump" ClockJump: One, One, Never, Undo, Ordered;
    clock_drift "clock-drift" ClockDrift: One, One, Never, Heal, Ordered;
    disk "disk" Disk: One, Server, Never, Heal, Limited;
    lose_file "lose-file" LoseFile: One, Named, Never, None, Rejected;
    revoke "revoke" Revoke: None, Any, Never, Heal, Ordered;
    change_password "change-password" ChangePassword: None, Any, Never, Heal, Rejected;
    renew_certificate "renew-certificate" RenewCertificates: None, Any, Never, None, Rejected;
    token_outage "token-outage" TokenOutage: None, Any, Never, Heal, Rejected;
    admin "admin" Admin: None, Any, Never, None, Ordered;
    switch_protocol "switch-protocol" SwitchProtocol: One, Closable, Never, None, Ordered;
    rolling_upgrade "rolling-upgrade" RollingUpgrade: One, Server, Never, None, Rejected;
    forget_connections "forget-connections" ForgetConnections: Two, Any, Any, None, Rejected;
    reset_connections "reset-connections" ResetConnections: Two, Any, Any, None, Ordered;
}

/// One row of the table of faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct FaultKind {
    /// The key of the action in a `[[faults]]` table.
    pub key: &'static str,
    pub sides: Sides,
    pub(crate) allowed: AllowedTargets,
    pub client_ids: ClientIds,
    pub ending: Ending,
    pub bounds: Bounds,
}

/// The number of lists of targets that an action needs. A link has two.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sides {
    None,
    One,
    Two,
}

/// The kinds of target that an action accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AllowedTargets {
    /// Accepts exactly one process of any kind.
    One,
    /// Accepts only servers, because clients have no disks.
    Server,
    /// Servers and consumers. Producers are excluded because they have no controlled shutdown.
    Closable,
    /// A single server. The server must be selected by name, because a stopped server has no role.
    Named,
    /// Any processes. The processes must be selected by name, because a stopped process has no
    /// role.
    Down,
    /// Any processes.
    Any,
}

/// The external applications that a target can name by their `client.id` in a served cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ClientIds {
    Never,
    /// The applications that have connected, or that the scenario or an earlier fault has named.
    Known,
    /// Any application, even if it has not connected yet.
    Any,
}

/// The effect of `bounded = true` on a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Bounds {
    /// The key is invalid, because random faults never take this action.
    Rejected,
    /// The key only decides the order of simultaneous events.
    Ordered,
    /// The fault is skipped if it would exceed what Kafka tolerates.
    Limited,
}

/// The way in which a fault ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Ending {
    /// The action is instantaneous.
    None,
    /// The fault ends with a restart if the optional `restart-after` key is set.
    Restart,
    /// The action requires `resume-after` or `heal = "never"`.
    Resume,
    /// The action requires `heal-after` or `heal = "never"`.
    Heal,
    /// The action is reversed if the optional `heal-after` key is set.
    Undo,
}

impl Ending {
    /// The keys that set the duration of a fault.
    pub const KEYS: [&str; 3] = ["restart-after", "resume-after", "heal-after"];

    /// Returns whether a scenario must either give the fault a duration or declare it permanent.
    pub fn is_required(self) -> bool {
        matches!(self, Self::Resume | Self::Heal)
    }

    /// Returns the key that sets the fault's duration.
    pub fn key(self) -> Option<&'static str> {
        match self {
            Self::None => None,
            Self::Restart => Some("restart-after"),
            Self::Resume => Some("resume-after"),
            Self::Heal | Self::Undo => Some("heal-after"),
        }
    }
}

impl FaultKind {
    /// Returns the kind of fault whose action is `key`.
    pub fn from_key(key: &str) -> Option<Self> {
        FAULT_KINDS.iter().copied().find(|kind| kind.key == key)
    }

    /// Returns whether the fault affects the network links between two sides.
    pub fn is_link(self) -> bool {
        self.sides == Sides::Two
    }

    /// Returns the ending of one fault. With `idle-timeout`, a fault keeps forgetting connections
    /// until it is healed.
    pub(crate) fn effective_ending(self, has_idle_timeout: bool) -> Ending {
        if has_idle_timeout { Ending::Heal } else { self.ending }
    }
}

/// Returns whether the targets under `key` are the ends of a network link.
pub(crate) fn is_link_end(key: &str) -> bool {
    ["from", "to"].contains(&key) || FaultKind::from_key(key).is_some_and(FaultKind::is_link)
}
