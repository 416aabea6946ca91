//! Resolves `[[faults]]`, which describes when each fault fires, what it does and how it ends.
//!
//! Invariant: a fault that has a lasting effect either ends within the run or is explicitly
//! declared to be permanent. This rule applies to pauses, clock drift, disk faults, response faults
//! and the network faults `cut`, `loss`, `delay` and `duplicate`.

use crate::fault::kinds::FaultKind;
use crate::fault::kinds::{Bounds, Ending, FAULT_KINDS};
use crate::fault::{Action, Effect, Fault, Selector};
use crate::file::FaultEntry;
use crate::model::faults::{Role, When};
use crate::problem::{At, Checked, Location, Problem, key};
use crate::resolve::effects;
use crate::resolve::scope::NamesInScope;
use crate::resolve::trigger::trigger;
use std::sync::Arc;
use tribunal_model::event::FaultStart;
use tribunal_model::ids::ProcessId;
use tribunal_model::time::{Duration, Instant};

pub(crate) fn fault(entry: At<'_, FaultEntry>, line: u32, scope: &NamesInScope) -> Checked<Fault> {
    let when = when(entry, scope)?;
    let kind = kind(entry)?;
    let action = effects::action(entry, kind, scope)?;
    let when = bounded(entry, when, entry.named(kind.key), &action)?;
    // The shrinker writes out every random clock jump, even one that happens to be zero.
    if let Some(jump) = key!(entry.clock_jump?).filter(|jump| jump.by.0 == 0)
        && !matches!(when, When::Bounded(_))
    {
        return Err(key!(jump.by).error("`by` must not be zero"));
    }
    let (from, start) = match when {
        When::At(at) | When::Bounded(at) => (at, FaultStart::At(at)),
        // The time of the triggering event is unknown, so it is taken to be zero.
        When::After(_, delay) => {
            let trigger = entry.after.clone().unwrap_or_default();
            (Instant::ZERO.plus(delay), FaultStart::After { trigger, delay })
        }
    };
    let stated = duration(entry, &action.effect, from, scope)?;
    let description = Arc::new(entry.describe(&action.effect, start, stated));
    // Like its random counterpart, a bounded operator action has an end event.
    let has_end_event = action.effect.ending() == Ending::None && matches!(when, When::Bounded(_));
    let lasts = stated.or(has_end_event.then_some(Duration::ZERO));
    Ok(Fault { when, action, lasts, description, line })
}

fn kind(fault: At<'_, FaultEntry>) -> Checked<FaultKind> {
    match fault.kinds()[..] {
        [only] => Ok(only),
        [first, second, ..] => Err(fault.named(second.key).error(format!(
            "a fault can have only one action, but this fault already has `{}`",
            first.key
        ))),
        [] => {
            let names: Vec<_> = FAULT_KINDS.iter().map(|kind| format!("`{}`", kind.key)).collect();
            Err(fault
                .error("this fault has no action")
                .help(format!("expected one of {}", names.join(", "))))
        }
    }
}

fn when(fault: At<'_, FaultEntry>, scope: &NamesInScope) -> Checked<When> {
    match (key!(fault.at?), key!(fault.after?), key!(fault.delay_after?)) {
        (Some(_), Some(after), _) => Err(after.error("`at` and `after` are mutually exclusive")),
        (None, None, _) => Err(fault
            .error("a fault requires `at` or `after`")
            .help("add a key such as at = \"1.2s\" or after = \"p1 ack 2\"")),
        (Some(_), None, Some(delay)) => Err(delay.error("`delay-after` requires `after`")),
        (Some(at), None, None) => Ok(When::At(scope.start_time(at)?)),
        (None, Some(after), delay) => {
            let delay =
                delay.map(|delay| scope.fault_duration(delay, Instant::ZERO)).transpose()?;
            Ok(When::After(trigger(&after, scope)?, delay.unwrap_or_default()))
        }
    }
}

/// Applies the `bounded` key, which is valid only for the faults that `[chaos]` can generate.
fn bounded(
    fault: At<'_, FaultEntry>,
    when: When,
    action_item: Location<'_>,
    action: &Action,
) -> Checked<When> {
    let Some(item) = key!(fault.bounded?).filter(|flag| **flag) else { return Ok(when) };
    let Some(at) = when.time() else { return Err(item.error("`bounded` requires `at`")) };
    if action.effect.kind().bounds == Bounds::Rejected {
        let valid: Vec<_> = FAULT_KINDS
            .iter()
            .filter(|kind| kind.bounds != Bounds::Rejected)
            .map(|kind| kind.key)
            .collect();
        let error = item.error(format!("`bounded` cannot be used with `{}`", action_item.key()));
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

/// Returns the duration of a fault that starts at `from`, or `None` if the fault never ends.
fn duration(
    fault: At<'_, FaultEntry>,
    effect: &Effect,
    from: Instant,
    scope: &NamesInScope,
) -> Checked<Option<Duration>> {
    let (kind, ending) = (effect.kind(), effect.ending());
    // Reporting a wrong key, such as `heal-after` for a pause, is more helpful than reporting that
    // the correct key is missing.
    let stated = [key!(fault.restart_after?), key!(fault.resume_after?), key!(fault.heal_after?)];
    let mut lasts = None;
    for (key, time) in Ending::KEYS.into_iter().zip(stated) {
        match time {
            Some(time) if Some(key) != ending.key() => {
                return Err(misplaced_key_error(time.location, kind, ending));
            }
            _ => lasts = lasts.or(time),
        }
    }
    let key = ending.key().unwrap_or_default();
    match (lasts, key!(fault.heal?)) {
        (_, Some(never)) if !ending.is_required() => {
            Err(misplaced_key_error(never.location, kind, ending))
        }
        (Some(_), Some(never)) => {
            Err(never.error(format!("`heal = \"never\"` and `{key}` are mutually exclusive")))
        }
        (Some(lasts), None) => scope.fault_duration(lasts, from).map(Some),
        // A crashed process does not have to restart, because the convergence check ignores
        // processes that are down. Any other permanent fault must be declared explicitly, because
        // omitting the end of a fault is usually an oversight.
        (None, None) if ending.is_required() && !effect.is_self_limiting() => {
            let error = fault.error(format!("this `{}` fault never ends", kind.key));
            Err(error.help(format!("add `{key} = \"400ms\"` or `heal = \"never\"`")))
        }
        (None, _) => Ok(None),
    }
}

fn misplaced_key_error(item: Location<'_>, action: FaultKind, end_kind: Ending) -> Problem {
    let error = item.error(format!("`{}` cannot be used with `{}`", item.key(), action.key));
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
