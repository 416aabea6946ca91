//! The table of faults, which gives the key, the targets and the ending of each kind of fault.
//!
//! The scenario parser, served clusters, the control API, the shell and the shrinker all read this
//! table, which is derived from `src/trace/fault_declarations.rs`.

use crate::value::Literal;
use crate::{Document, ResponseFault};

/// Every kind of fault, in the order in which error messages list them.
pub const FAULT_KINDS: &[FaultKind] = crate::fault::effect::KINDS;

/// The keys that specify when a fault fires.
pub const START_KEYS: [&str; 3] = ["at", "after", "delay-after"];
/// The keys for the two ends of a link in [`TargetSyntax::FromTo`].
pub(crate) const LINK_KEYS: [&str; 2] = ["from", "to"];

/// One row of the table of faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct FaultKind {
    /// The key of the action in a `[[faults]]` table.
    pub key: &'static str,
    pub targets: TargetSyntax,
    pub(crate) allowed: AllowedTargets,
    pub client_ids: ClientIds,
    pub ending: Ending,
    pub bounds: Bounds,
}

/// The location of the targets in the value of an action. A *side* is one target or a list of
/// targets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum TargetSyntax {
    /// The value contains no side.
    None,
    /// The value is a side, as in `crash = "b1"`.
    Value,
    /// The value is a table that has a side under this key, as in `disk = { of = "b1" }`.
    Field(&'static str),
    /// The value lists the two sides of a link, as in `cut = ["b1", "b2"]`.
    Pair,
    /// The value is a table with the two sides of a link, as in
    /// `loss = { from = "b1", to = "b2" }`.
    FromTo,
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

    /// Returns the verb that describes the end of the fault, such as `restart` or `heal`.
    pub fn verb(self) -> &'static str {
        match self {
            Self::None | Self::Restart => "restart",
            Self::Resume => "resume",
            Self::Heal | Self::Undo => "heal",
        }
    }
}

impl FaultKind {
    /// Returns the kind of fault whose action is `key`.
    pub fn from_key(key: &str) -> Option<Self> {
        FAULT_KINDS.iter().copied().find(|kind| kind.key == key)
    }

    /// Returns the kind of a `[[faults]]` table, or `None` if the table has no action.
    pub fn from_document(fault: &Document) -> Option<Self> {
        action(fault).map(|(kind, _)| kind)
    }

    /// Returns whether the fault affects the network links between two sides.
    pub fn is_link(self) -> bool {
        matches!(self.targets, TargetSyntax::Pair | TargetSyntax::FromTo)
    }

    /// Returns the ending of one fault. With `idle-timeout`, a fault keeps forgetting connections
    /// until it is healed.
    pub(crate) fn effective_ending(self, has_idle_timeout: bool) -> Ending {
        if has_idle_timeout { Ending::Heal } else { self.ending }
    }
}

/// Returns whether a key specifies when a fault starts or ends.
pub fn is_timing_key(key: &str) -> bool {
    START_KEYS.contains(&key) || Ending::KEYS.contains(&key) || key == "heal"
}

/// Returns whether the targets under `key` are the ends of a network link.
pub(crate) fn is_link_end(key: &str) -> bool {
    LINK_KEYS.contains(&key) || FaultKind::from_key(key).is_some_and(FaultKind::is_link)
}

/// Returns the key that sets the duration of a fault, or `None` if the fault is instantaneous.
pub fn duration_key(fault: &Document) -> Option<&'static str> {
    FaultKind::from_document(fault)?.effective_ending(fault.has("idle-timeout")).key()
}

/// Returns the key for the duration of a fault that has a lasting effect but does not state when it
/// ends.
pub fn missing_duration_key(fault: &Document) -> Option<&'static str> {
    let (kind, value) = action(fault)?;
    let ending = kind.effective_ending(fault.has("idle-timeout"));
    let has_end = fault.has("heal") || Ending::KEYS.iter().any(|key| fault.has(key));
    // A fault that sets `times` ends automatically after it has affected that many calls.
    let ends_itself = match kind.key {
        "response" => ResponseFault::read(value.value.as_str()?).ok()?.times.is_some(),
        _ => value.value.get("times").is_some(),
    };
    if ending.is_required() && !has_end && !ends_itself { ending.key() } else { None }
}

/// Returns the client that a response fault selects with `client=`.
pub fn response_client(fault: &Document) -> Option<&str> {
    let (_, value) = action(fault).filter(|(kind, _)| kind.key == "response")?;
    ResponseFault::client_filter(value.value.as_str()?)
}

/// Returns the targets on each side of a fault, in document order.
pub fn sides(fault: &Document) -> Vec<Vec<&str>> {
    side_values(fault).into_iter().map(target_names).collect()
}

/// Passes each target of a fault to `rename` in document order, and replaces the target if `rename`
/// returns a new name.
pub fn rename_targets(fault: &mut Document, mut rename: impl FnMut(&str) -> Option<String>) {
    fault.write();
    let mut changes = Vec::new();
    for target in side_values(fault).into_iter().flat_map(target_values) {
        if let Some(name) = target.value.as_str().and_then(&mut rename) {
            changes.push((target.span.clone(), name.into()));
        }
    }
    fault.replace_all(changes);
}

/// Replaces the targets on each side of a fault with the result of `change`. An unchanged side
/// keeps its spelling.
pub fn change_sides(fault: &mut Document, mut change: impl FnMut(&[&str]) -> Vec<String>) {
    fault.write();
    let mut changes = Vec::new();
    for side in side_values(fault) {
        let written = target_names(side);
        let targets = change(&written);
        if targets != written {
            let value = if let [only] = &targets[..] { only.into() } else { targets.into() };
            changes.push((side.span.clone(), value));
        }
    }
    fault.replace_all(changes);
}

fn action(fault: &Document) -> Option<(FaultKind, &Literal)> {
    fault
        .root()
        .sorted()
        .into_iter()
        .find_map(|(key, value)| Some((FaultKind::from_key(&key.name)?, value)))
}

/// Returns the sides of a fault in document order. Malformed values are skipped, because the
/// scenario parser reports them.
fn side_values(fault: &Document) -> Vec<&Literal> {
    let Some((kind, value)) = action(fault) else { return Vec::new() };
    match kind.targets {
        TargetSyntax::None => Vec::new(),
        TargetSyntax::Value => vec![value],
        TargetSyntax::Field(key) => value.value.get(key).into_iter().collect(),
        TargetSyntax::Pair => value.value.as_array().into_iter().flatten().collect(),
        TargetSyntax::FromTo => {
            let entries = value.value.as_table().into_iter().flat_map(crate::value::Table::iter);
            entries
                .filter(|(key, _)| LINK_KEYS.contains(&&*key.name))
                .map(|(_, side)| side)
                .collect()
        }
    }
}

fn target_values(side: &Literal) -> Vec<&Literal> {
    side.value.as_array().map_or_else(|| vec![side], |targets| targets.iter().collect())
}

fn target_names(side: &Literal) -> Vec<&str> {
    target_values(side).into_iter().filter_map(|target| target.value.as_str()).collect()
}
