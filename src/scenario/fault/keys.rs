//! Writes a fault as the keys of a `[[faults]]` table.
//!
//! A scenario's text is part of its trace, so the keys have a fixed order: the targets, and then
//! the fields in the order of their declaration.

use super::values::Entries;
use super::{Effect, Fault, Selector};
use crate::fault_kinds::{LINK_KEYS, TargetSyntax};
use crate::{Document, Literal, Role};
use tribunal_model::ids::ProcessId;
use tribunal_model::time::{Duration, Instant};

pub(super) type ProcessNames<'a> = &'a dyn Fn(ProcessId) -> String;

/// A fault whose targets are still names, because a scenario or a running cluster has yet to
/// resolve them. Each side is a name or a list of names.
#[derive(Clone, Debug)]
#[must_use]
pub struct NamedFault {
    effect: Effect,
    sides: Vec<Literal>,
    at: Option<Duration>,
    lasts: Option<Duration>,
}

impl NamedFault {
    /// Creates a fault that names no targets.
    pub fn new(effect: Effect) -> Self {
        Self { effect, sides: Vec::new(), at: None, lasts: None }
    }

    pub fn on(effect: Effect, targets: impl Into<Literal>) -> Self {
        Self { sides: vec![targets.into()], ..Self::new(effect) }
    }

    pub fn between(effect: Effect, from: impl Into<Literal>, to: impl Into<Literal>) -> Self {
        Self { sides: vec![from.into(), to.into()], ..Self::new(effect) }
    }

    /// Sets the time from the start of the run at which the fault fires.
    pub fn at(self, time: Duration) -> Self {
        Self { at: Some(time), ..self }
    }

    pub fn lasting(self, duration: Duration) -> Self {
        Self { lasts: Some(duration), ..self }
    }

    /// Returns the keys of the fault.
    ///
    /// # Panics
    ///
    /// Panics if a scenario cannot express a field of the effect.
    pub fn into_keys(self) -> Document {
        let action = self.effect.to_keys(self.sides).expect("a scenario can express the effect");
        let keys = Document::default().with_some("at", self.at).concat(action);
        self.effect.add_duration(keys, self.lasts)
    }
}

impl Fault {
    /// Returns the keys for the action, the time and the duration. Returns `None` if the fault
    /// waits for an event, or if a scenario cannot express a field of its effect.
    #[must_use]
    pub fn to_keys(&self, name: ProcessNames<'_>) -> Option<Document> {
        let sides = [&self.action.targets, &self.action.peers].map(|side| {
            let mut names = side_names(side, name);
            if names.len() == 1 { names.remove(0).into() } else { names.into() }
        });
        let effect = &self.action.effect;
        let keys = effect.to_keys(sides.into())?.with("at", self.when.time()?.since(Instant::ZERO));
        Some(effect.add_duration(keys, self.lasts))
    }
}

impl Effect {
    fn to_keys(&self, sides: Vec<Literal>) -> Option<Document> {
        let kind = self.kind();
        let mut entries: Entries = match kind.targets {
            TargetSyntax::None => Vec::new(),
            TargetSyntax::Value => [kind.key].into_iter().zip(sides).collect(),
            TargetSyntax::Field(key) => [key].into_iter().zip(sides).collect(),
            TargetSyntax::Pair => vec![(kind.key, sides.into())],
            TargetSyntax::FromTo => LINK_KEYS.into_iter().zip(sides).collect(),
        };
        for field in self.fields() {
            entries.extend(field.value.entries(field.key)?);
        }
        let (mut top_level, nested): (Entries, Entries) =
            entries.into_iter().partition(|(key, _)| kind.has_top_level_key(key));
        if !nested.is_empty() {
            top_level.insert(0, (kind.key, table(nested).into()));
        } else if top_level.iter().all(|(key, _)| *key != kind.key) {
            top_level.insert(0, (kind.key, true.into()));
        }
        Some(table(top_level))
    }

    fn add_duration(&self, keys: Document, lasts: Option<Duration>) -> Document {
        match self.ending().key() {
            Some(key) => keys.with_some(key, lasts),
            None => keys,
        }
    }
}

fn table(entries: Entries) -> Document {
    entries.into_iter().fold(Document::default(), |table, (key, value)| table.with(key, value))
}

/// Returns the targets in the syntax of a scenario file.
pub(super) fn side_names(side: &[Selector], name: ProcessNames<'_>) -> Vec<String> {
    let mut names = Vec::new();
    for selector in side {
        match selector {
            Selector::Process(process) => names.push(name(*process)),
            Selector::Role(role) => names.extend(role_names(role, name)),
            Selector::ExternalMembers(group) => names.push(format!("members({group})")),
        }
    }
    names
}

fn role_names(role: &Role, name: ProcessNames<'_>) -> Vec<String> {
    vec![match role {
        Role::Leader(topic, partition) => format!("leader({topic}-{})", partition.0),
        Role::Follower(topic, partition) => format!("follower({topic}-{})", partition.0),
        Role::Followers(topic, partition) => format!("followers({topic}-{})", partition.0),
        Role::Controller => "controller".to_owned(),
        Role::Controllers => "controllers".to_owned(),
        Role::VotersButLeader => "voters-but-leader".to_owned(),
        Role::Rack(rack) => format!("rack({rack})"),
        Role::Coordinator(group) => format!("coordinator({group})"),
        Role::TransactionCoordinator(id) => format!("transaction-coordinator({id})"),
        Role::Owner(group, topic, partition) => format!("owner({group} {topic}-{})", partition.0),
        Role::Clients(processes) | Role::Region(processes) => {
            return processes.iter().copied().map(name).collect();
        }
    }]
}
