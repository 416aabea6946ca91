//! Parses the action of a fault as its declaration specifies.

use crate::error::{ParseResult, ScenarioError};
use crate::fault::effect::{ACTION_KEYS, declared_keys};
use crate::fault::notation::{Placeholders, Style};
use crate::fault::{Action, Effect, Selector};
use crate::fault_kinds::{AllowedTargets, FAULT_KINDS, FaultKind, LINK_KEYS, TargetSyntax};
use crate::format::document::{KeyItem, ValidatedTable};
use crate::format::shape::Shape;
use crate::model::faults::Role;
use crate::parser::scope::NamesInScope;
use crate::parser::target::{target_list, targets_text};

/// The keys of one fault's action.
pub(crate) struct ActionKeys<'t, 'a> {
    pub kind: FaultKind,
    /// The key that names the action, such as `crash`.
    pub item: KeyItem<'a>,
    pub scope: &'t NamesInScope,
    fault: &'t ValidatedTable<'a>,
    /// The value of `item`, if that value is a table.
    nested: Option<ValidatedTable<'a>>,
}

impl<'t, 'a> ActionKeys<'t, 'a> {
    pub(super) fn open(
        fault: &'t ValidatedTable<'a>,
        scope: &'t NamesInScope,
    ) -> ParseResult<Self> {
        let (item, kind) = find_action(fault)?;
        check_modifiers(fault, kind)?;
        let nested = match declared_keys(kind).first().map(|key| key.shape) {
            Some(Shape::Table(spec)) => Some(item.table(spec)?),
            Some(Shape::Bool) if !item.boolean()? => {
                return Err(item.error(format!("`{} = false` has no effect", kind.key)));
            }
            _ => None,
        };
        Ok(Self { kind, item, scope, fault, nested })
    }

    /// Returns the value of a declared key, whether it is in the action's table or next to it.
    pub(crate) fn get(&self, key: &str) -> Option<KeyItem<'a>> {
        match &self.nested {
            Some(nested) if !self.kind.has_top_level_key(key) => nested.get(key),
            _ => self.fault.get(key),
        }
    }

    pub(crate) fn error(&self, key: &str, message: &str) -> ScenarioError {
        self.get(key).as_ref().unwrap_or(&self.item).error(message)
    }

    pub(super) fn read(&self) -> ParseResult<Action> {
        let sides = self.sides()?;
        let read_side = |side| target_list(self.scope, side, self.kind.allowed);
        let targets = match sides.first() {
            Some(side) => read_side(side)?,
            // The brokers come first, so that the controllers remain available during a rolling
            // restart of the brokers.
            None if self.kind.allowed == AllowedTargets::Server => {
                self.scope.servers().map(Selector::Process).collect()
            }
            None => Vec::new(),
        };
        let peers = sides.get(1).map(read_side).transpose()?.unwrap_or_default();
        self.check_overlap(&targets, &peers)?;
        let action = Effect::read(self)?.between(targets, peers);
        if let Some(nested) = &self.nested {
            nested.assert_all_read();
        }
        action.validate(self)?;
        Ok(action)
    }

    /// Returns the stored notation of the action, in the spelling of its keys.
    pub(super) fn notation(&self, effect: &Effect) -> ParseResult<String> {
        let sides = self.sides()?.iter().map(targets_text).collect::<ParseResult<_>>()?;
        let spelling = |key: &str| self.get(key).map(|item| item.raw_text().to_owned());
        let placeholders = Placeholders { kind: self.kind.key, sides, spelling: &spelling };
        Ok(effect.notation(Style::Scripted, &placeholders))
    }

    fn sides(&self) -> ParseResult<Vec<KeyItem<'a>>> {
        Ok(match self.kind.targets {
            TargetSyntax::None => Vec::new(),
            TargetSyntax::Value => vec![self.item.clone()],
            TargetSyntax::Field(key) => self.get(key).into_iter().collect(),
            TargetSyntax::Pair => self.item.items()?,
            TargetSyntax::FromTo => LINK_KEYS.iter().filter_map(|key| self.get(key)).collect(),
        })
    }

    fn check_overlap(&self, targets: &[Selector], peers: &[Selector]) -> ParseResult<()> {
        // Servers send some kinds of message to each other, so a fault for one API can have the
        // same servers on both sides.
        if self.nested.as_ref().is_some_and(|nested| nested.has("api")) {
            return Ok(());
        }
        let overlap = match targets.iter().find(|target| peers.contains(target)) {
            None => return Ok(()),
            Some(Selector::Process(process)) => format!("`{}`", self.scope.name_of(*process)),
            Some(Selector::Role(Role::Region(_))) => "the same region".to_owned(),
            Some(_) => "the same role".to_owned(),
        };
        Err(self.item.error(format!("{overlap} is on both sides of `{}`", self.kind.key)))
    }
}

fn find_action<'a>(table: &ValidatedTable<'a>) -> ParseResult<(KeyItem<'a>, FaultKind)> {
    let mut found: Option<(KeyItem<'a>, FaultKind)> = None;
    for kind in FAULT_KINDS {
        let Some(item) = table.get(kind.key) else { continue };
        if let Some((first, _)) = &found {
            return Err(item.error(format!(
                "a fault can have only one action, but this fault already has `{}`",
                first.key
            )));
        }
        found = Some((item, *kind));
    }
    found.ok_or_else(|| {
        let names: Vec<_> = FAULT_KINDS.iter().map(|kind| format!("`{}`", kind.key)).collect();
        table
            .error("this fault has no action")
            .help(format!("expected one of {}", names.join(", ")))
    })
}

/// Rejects a key such as `one-way` if it modifies only other kinds of fault.
fn check_modifiers(fault: &ValidatedTable<'_>, kind: FaultKind) -> ParseResult<()> {
    for modifier in ACTION_KEYS.iter().flat_map(|keys| keys.iter().skip(1)) {
        if let Some(item) = fault.get(modifier.name)
            && !kind.has_top_level_key(item.key)
        {
            let owners = FAULT_KINDS.iter().filter(|owner| owner.has_top_level_key(item.key));
            let owners: Vec<_> = owners.map(|owner| format!("`{}`", owner.key)).collect();
            let owners = owners.join(" and ");
            let message = format!("`{}` applies only to {owners}, not to `{}`", item.key, kind.key);
            return Err(item.error(message));
        }
    }
    Ok(())
}

/// Rejects a switch of `group.protocol` that its targets or the cluster cannot make.
pub(crate) fn check_protocol_switch(action: &Action, keys: &ActionKeys<'_, '_>) -> ParseResult<()> {
    if action.targets.iter().any(Selector::selects_servers) {
        return Err(keys
            .item
            .error("`switch-protocol` applies only to consumers")
            .help("name a consumer, or a group as in members(g1)"));
    }
    if !keys.scope.cluster.has_consumer_protocol() {
        let message = "this Kafka release does not support the consumer rebalance protocol";
        return Err(keys.item.error(message));
    }
    Ok(())
}
