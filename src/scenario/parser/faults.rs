//! Parses `[[faults]]`, which describes when each fault fires, what it does and how it ends.
//!
//! A fault's notation, such as `1.284s crash leader(orders-0), restart after 1200ms`, is stored
//! in the trace. Changing any word of the notation changes the trace hash.
//!
//! Invariant: a fault that has a lasting effect either ends within the run or is explicitly
//! declared to be permanent. This rule applies to pauses, clock drift, disk faults, response faults
//! and the network faults `cut`, `loss`, `delay` and `duplicate`.

use crate::error::{LineCounter, ParseResult, ScenarioError};
use crate::fault::{Action, ClockOffset, Effect, Fault, Selector};
use crate::fault_kinds::{Bounds, Ending, FAULT_KINDS};
use crate::format::document::{KeyItem, ValidatedTable};
use crate::format::fault_tables::FAULT;
use crate::model::faults::{Role, When};
use crate::parser::action::ActionKeys;
use crate::parser::scope::NamesInScope;
use crate::parser::trigger::trigger;
use tribunal_model::ids::ProcessId;
use tribunal_model::time::{Duration, Instant};

pub(crate) fn faults(
    root: &ValidatedTable<'_>,
    scope: &NamesInScope,
    removed: &[&str],
) -> ParseResult<Vec<Fault>> {
    let mut lines = LineCounter::default();
    root.tables("faults", &FAULT)?
        .iter()
        .filter(|table| !removed.iter().any(|kind| table.has(kind)))
        .map(|table| read_fault(table, scope, lines.next(table.source, &table.span)))
        .collect()
}

pub(crate) fn fault(table: &ValidatedTable<'_>, scope: &NamesInScope) -> ParseResult<Fault> {
    read_fault(table, scope, table.source.line(&table.span))
}

fn read_fault(table: &ValidatedTable<'_>, scope: &NamesInScope, line: u32) -> ParseResult<Fault> {
    let (when, when_text) = when(table, scope)?;
    let keys = ActionKeys::open(table, scope)?;
    let action = keys.read()?;
    let end_kind = action.effect.ending();
    let when = bounded(table, when, &keys.item, &action)?;
    // The shrinker writes out every random clock jump, even one that happens to be zero.
    if matches!(
        (&action.effect, &when),
        (Effect::ClockJump { by: ClockOffset { us: 0 } }, When::At(_) | When::After(..))
    ) {
        return Err(keys.error("by", "`by` must not be zero"));
    }
    let from = match when {
        When::At(at) | When::Bounded(at) => at,
        // The parser cannot know when the triggering event will occur. Assume time zero when
        // checking that the fault ends within the run.
        When::After(_, wait) => Instant::ZERO.plus(wait),
    };
    let is_self_limiting = action.effect.is_self_limiting();
    let (duration, end_text) =
        parse_duration(table, &keys.item, end_kind, is_self_limiting, from, scope)?;
    // Like its random counterpart, a bounded operator action has an end event.
    let duration = duration
        .or((end_kind == Ending::None && matches!(when, When::Bounded(_)))
            .then_some(Duration::ZERO));
    table.assert_all_read();
    let notation = format!("{when_text} {}{end_text}", keys.notation(&action.effect)?);
    Ok(Fault { when, action, lasts: duration, text: notation, line })
}

fn when(table: &ValidatedTable<'_>, scope: &NamesInScope) -> ParseResult<(When, String)> {
    let wait = table.get("delay-after");
    match (table.get("at"), table.get("after")) {
        (Some(_), Some(item)) => Err(item.error("`at` and `after` are mutually exclusive")),
        (None, None) => Err(table
            .error("a fault requires `at` or `after`")
            .help("add a key such as at = \"1.2s\" or after = \"p1 ack 2\"")),
        (Some(item), None) => match wait {
            Some(wait) => Err(wait.error("`delay-after` requires `after`")),
            None => Ok((When::At(scope.start_time(&item)?), item.raw_text().to_owned())),
        },
        (None, Some(item)) => {
            let span = wait
                .as_ref()
                .map_or(Ok(Duration::ZERO), |item| scope.fault_duration(item, Instant::ZERO))?;
            let text = wait.map(|item| format!("{} ", item.raw_text())).unwrap_or_default();
            Ok((
                When::After(trigger(&item, scope)?, span),
                format!("{text}after {}:", item.raw_text()),
            ))
        }
    }
}

/// Applies the `bounded` key, which is valid only for the faults that `[chaos]` can generate.
fn bounded(
    table: &ValidatedTable<'_>,
    when: When,
    action_item: &KeyItem<'_>,
    action: &Action,
) -> ParseResult<When> {
    let Some(item) = table.get("bounded") else { return Ok(when) };
    if !item.boolean()? {
        return Ok(when);
    }
    let Some(at) = when.time() else { return Err(item.error("`bounded` requires `at`")) };
    if action.effect.kind().bounds == Bounds::Rejected {
        let valid: Vec<_> = FAULT_KINDS
            .iter()
            .filter(|kind| kind.bounds != Bounds::Rejected)
            .map(|kind| kind.key)
            .collect();
        let error = item.error(format!("`bounded` cannot be used with `{}`", action_item.key));
        return Err(error.help(format!("the actions that can be bounded are {}", valid.join(", "))));
    }
    if matches!(action.effect, Effect::Disk { capacity: Some(_), .. }) {
        return Err(item.error("`bounded` cannot be used with `capacity`"));
    }
    // The limits are evaluated for one server at a time, so they say nothing about several servers
    // that fail together.
    let is_client = |target: &Selector| {
        matches!(target, Selector::Process(ProcessId::Client(_)) | Selector::Role(Role::Clients(_)))
    };
    let is_single = matches!(action.victims(), [target] if !target.selects_multiple());
    if !is_single && !action.victims().iter().all(is_client) {
        return Err(action_item
            .error("a bounded fault can hit only one server")
            .help("write one fault for each server"));
    }
    Ok(When::Bounded(at))
}

/// Returns the duration of a fault, along with the text that describes how the fault ends. The
/// duration is `None` if the fault never ends.
fn parse_duration(
    table: &ValidatedTable<'_>,
    action: &KeyItem<'_>,
    end_kind: Ending,
    is_self_limiting: bool,
    from: Instant,
    scope: &NamesInScope,
) -> ParseResult<(Option<Duration>, String)> {
    // First check whether the fault's end is specified with the wrong key, such as `heal-after` for
    // a pause. Reporting the wrong key is more helpful than reporting that the correct key is
    // missing.
    for key in Ending::KEYS {
        if let Some(item) = table.get(key).filter(|_| Some(key) != end_kind.key()) {
            return Err(misplaced_key_error(&item, action, end_kind));
        }
    }
    let never = table.get("heal");
    if let Some(item) = never.as_ref().filter(|_| !end_kind.is_required()) {
        return Err(misplaced_key_error(item, action, end_kind));
    }
    let after = end_kind.key().and_then(|key| table.get(key));
    match (after, never) {
        (Some(_), Some(item)) => Err(item.error(format!(
            "`heal = \"never\"` and `{}` are mutually exclusive",
            end_kind.key().unwrap_or_default()
        ))),
        (Some(item), None) => {
            let duration = scope.fault_duration(&item, from)?;
            Ok((Some(duration), format!(", {} after {}", end_kind.verb(), item.raw_text())))
        }
        (None, Some(_)) => Ok((
            None,
            format!(", never {}", if end_kind == Ending::Resume { "resumed" } else { "healed" }),
        )),
        // A crashed process does not have to restart, because the convergence check ignores
        // processes that are down. Any other permanent fault must be declared explicitly, because
        // omitting the end of a fault is usually an oversight.
        (None, None) if is_self_limiting || !end_kind.is_required() => Ok((None, String::new())),
        (None, None) => {
            let key = end_kind.key().unwrap_or_default();
            let error = table.error(format!("this `{}` fault never ends", action.key));
            Err(error.help(format!("add `{key} = \"400ms\"` or `heal = \"never\"`")))
        }
    }
}

fn misplaced_key_error(
    item: &KeyItem<'_>,
    action: &KeyItem<'_>,
    end_kind: Ending,
) -> ScenarioError {
    let error = item.error(format!("`{}` cannot be used with `{}`", item.key, action.key));
    match end_kind.key() {
        Some(key) => error.help(format!("to end a `{}` fault, use `{key}`", action.key)),
        None if action.key == "forget-connections" => {
            error.help("without `idle-timeout`, the fault forgets the open connections once")
        }
        None if action.key.starts_with("rolling-") => {
            error.help("a rolling restart ends when every server has restarted")
        }
        None => error.help(format!("`{}` has no duration", action.key)),
    }
}
