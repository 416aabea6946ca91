//! Parses `[[faults]]`, which describes when each fault fires, what it does and how it ends.
//!
//! A fault's description, such as `1.284s crash leader(orders-0), restart after 1200ms`, is stored in the trace. Changing any word
//! of the description changes the trace hash.
//!
//! Invariant: a fault that has a lasting effect either ends within the run or is explicitly declared to be permanent. This rule
//! applies to pauses, clock drift, disk faults, response faults and the network faults `cut`, `loss`, `delay` and `duplicate`.

use crate::ORDER_TIMEOUT;
use crate::error::{LineCounter, Read, ScenarioError};
use crate::fault_kinds::{Bounds, Ending, FAULT_KINDS, FaultKind};
use crate::format::document::{KeyItem, ReadTable};
use crate::format::fault_tables::{DRIFT, DRIFT_MAX, FAULT, JUMP};
use crate::parts::fault_model::{FaultAction, FaultSpec, Role, Target, When};
use crate::reader::admin::command;
use crate::reader::answers::answer;
use crate::reader::disk_faults::{disk, lose_file};
use crate::reader::links::{cut, delay, forget_connections, share};
use crate::reader::releases::rolling_upgrade;
use crate::reader::scope::NamesInScope;
use crate::reader::target::{allowed_targets, side, side_text, target};
use crate::reader::trigger::trigger;
use tribunal_model::event::CrashKind;
use tribunal_model::ids::ProcessId;
use tribunal_model::time::{Duration, Instant};

pub(crate) fn faults(root: &ReadTable<'_>, scope: &NamesInScope) -> Read<Vec<FaultSpec>> {
    let mut lines = LineCounter::default();
    root.tables("faults", &FAULT)?.iter().map(|table| read_fault(table, scope, lines.next(table.source, &table.span))).collect()
}

pub(crate) fn fault(table: &ReadTable<'_>, scope: &NamesInScope) -> Read<FaultSpec> {
    read_fault(table, scope, table.source.line(&table.span))
}

fn read_fault(table: &ReadTable<'_>, scope: &NamesInScope, line: u32) -> Read<FaultSpec> {
    let (when, when_text) = when(table, scope)?;
    let (action_item, kind) = action(table)?;
    let one_way = table.get("one-way");
    if let Some(item) = one_way.as_ref().filter(|_| action_item.key != "cut") {
        return Err(item.bad(format!("`one-way` applies only to `cut`, not to `{}`", action_item.key)));
    }
    let is_one_way = one_way.map_or(Ok(false), |item| item.truth())?;
    let flap = table.get("flap-every");
    if let Some(item) = flap.as_ref().filter(|_| action_item.key != "cut") {
        return Err(item.bad(format!("`flap-every` applies only to `cut`, not to `{}`", action_item.key)));
    }
    let idle = table.get("idle-timeout");
    if let Some(item) = idle.as_ref().filter(|_| action_item.key != "forget-connections") {
        return Err(item.bad(format!("`idle-timeout` applies only to `forget-connections`, not to `{}`", action_item.key)));
    }
    let ending = kind.effective_ending(idle.is_some());
    let between = pause_between(table, &action_item)?;
    let (action, what) = match action_item.key {
        "cut" => cut(&action_item, is_one_way, flap.as_ref(), scope)?,
        "forget-connections" => forget_connections(&action_item, idle.as_ref(), scope)?,
        _ => read_action(&action_item, between, scope)?,
    };
    let when = bounded(table, when, kind, &action_item, &action)?;
    // The shrinker writes out every random clock jump, even one that happens to be zero.
    if matches!((&action, &when), (FaultAction::ClockJump { by_us: 0, .. }, When::At(_) | When::After(..))) {
        return Err(action_item.table(&JUMP)?.need("by").bad("`by` must not be zero"));
    }
    let from = match when {
        When::At(at) | When::Bounded(at) => at,
        // The parser cannot know when the triggering event will occur. Assume time zero when checking that the fault ends within
        // the run.
        When::After(_, wait) => Instant::ZERO.plus(wait),
    };
    // A fault that sets `times` ends automatically after it has affected that many calls.
    let ends_itself = match &action {
        FaultAction::Disk { times, .. } => times.is_some(),
        FaultAction::Answer(answer) => answer.times.is_some(),
        _ => false,
    };
    let (lasts, end_text) = end(table, &action_item, ending, ends_itself, from, scope)?;
    // Like its random counterpart, a bounded operator action has an end event.
    let lasts = lasts.or((ending == Ending::None && matches!(when, When::Bounded(_))).then_some(Duration::ZERO));
    table.close();
    let text = format!("{when_text} {what}{end_text}");
    Ok(FaultSpec { when, action, lasts, text, line })
}

fn when(table: &ReadTable<'_>, scope: &NamesInScope) -> Read<(When, String)> {
    let wait = table.get("delay-after");
    match (table.get("at"), table.get("after")) {
        (Some(_), Some(item)) => Err(item.bad("`at` and `after` are mutually exclusive")),
        (None, None) => {
            Err(table.bad("a fault requires `at` or `after`").help("add a key such as at = \"1.2s\" or after = \"p1 ack 2\""))
        }
        (Some(item), None) => match wait {
            Some(wait) => Err(wait.bad("`delay-after` requires `after`")),
            None => Ok((When::At(scope.moment(&item)?), item.written().to_owned())),
        },
        (None, Some(item)) => {
            let span = wait.as_ref().map_or(Ok(Duration::ZERO), |item| scope.lasting(item, Instant::ZERO))?;
            let text = wait.map(|item| format!("{} ", item.written())).unwrap_or_default();
            Ok((When::After(trigger(&item, scope)?, span), format!("{text}after {}:", item.written())))
        }
    }
}

/// Applies the `bounded` key, which is valid only for the faults that `[chaos]` can generate.
fn bounded(table: &ReadTable<'_>, when: When, kind: FaultKind, action_item: &KeyItem<'_>, action: &FaultAction) -> Read<When> {
    let Some(item) = table.get("bounded") else { return Ok(when) };
    if !item.truth()? {
        return Ok(when);
    }
    let Some(at) = when.time() else { return Err(item.bad("`bounded` requires `at`")) };
    if kind.bounds == Bounds::Rejected {
        let valid: Vec<_> = FAULT_KINDS.iter().filter(|kind| kind.bounds != Bounds::Rejected).map(|kind| kind.key).collect();
        let wrong = item.bad(format!("`bounded` cannot be used with `{}`", action_item.key));
        return Err(wrong.help(format!("the actions that can be bounded are {}", valid.join(", "))));
    }
    if matches!(action, FaultAction::DiskCapacity { .. }) {
        return Err(item.bad("`bounded` cannot be used with `capacity`"));
    }
    // The limits are evaluated for one server at a time, so they say nothing about several servers that fail together.
    let is_client = |target: &Target| matches!(target, Target::Process(ProcessId::Client(_)) | Target::Role(Role::Clients(_)));
    let is_one = matches!(action.victims(), [Target::Process(_)])
        || matches!(action.victims(), [Target::Role(role)] if !role.is_of_several());
    if !is_one && !action.victims().iter().all(is_client) {
        return Err(action_item.bad("a bounded fault can hit only one server").help("write one fault for each server"));
    }
    Ok(When::Bounded(at))
}

fn pause_between(table: &ReadTable<'_>, action: &KeyItem<'_>) -> Read<Duration> {
    match table.get("pause-between") {
        Some(item) if !["rolling-restart", "rolling-upgrade"].contains(&action.key) => {
            Err(item
                .bad(format!("`pause-between` applies only to `rolling-restart` and `rolling-upgrade`, not to `{}`", action.key)))
        }
        Some(item) => item.time(),
        None => Ok(Duration::ZERO),
    }
}

fn action<'a>(table: &ReadTable<'a>) -> Read<(KeyItem<'a>, FaultKind)> {
    let mut found: Option<(KeyItem<'a>, FaultKind)> = None;
    for kind in FAULT_KINDS {
        let Some(item) = table.get(kind.key) else { continue };
        if let Some((first, _)) = &found {
            return Err(item.bad(format!("a fault can have only one action, but this fault already has `{}`", first.key)));
        }
        found = Some((item, *kind));
    }
    found.ok_or_else(|| {
        let names: Vec<_> = FAULT_KINDS.iter().map(|kind| format!("`{}`", kind.key)).collect();
        table.bad("this fault has no action").help(format!("expected one of {}", names.join(", ")))
    })
}

fn read_action(item: &KeyItem<'_>, between: Duration, scope: &NamesInScope) -> Read<(FaultAction, String)> {
    let several = || side(scope, item, allowed_targets(item));
    let crash = |kind| Ok(FaultAction::Crash { targets: several()?, kind });
    let named = |verb: &str| side_text(item).map(|word| format!("{verb} {word}"));
    Ok(match item.key {
        "crash" => (crash(CrashKind::Process)?, named("crash")?),
        "power-off" => (crash(CrashKind::Power)?, named("power off")?),
        "replace-disk" => (crash(CrashKind::DiskReplaced)?, named("replace the disk of")?),
        "shutdown" => (FaultAction::ShutDown { targets: several()? }, named("shut down")?),
        "rolling-restart" => rolling_restart(item, between, scope)?,
        "rolling-upgrade" => rolling_upgrade(item, between, scope)?,
        "restart" => (FaultAction::Restart { targets: several()? }, named("restart")?),
        "pause" => (FaultAction::Pause { targets: several()? }, named("pause")?),
        "loss" | "duplicate" => share(item, scope)?,
        "delay" => delay(item, scope)?,
        "response" => answer(item, scope)?,
        "clock-jump" => clock_jump(item, scope)?,
        "clock-drift" => clock_drift(item, scope)?,
        "disk" => disk(item, scope)?,
        "admin" => (FaultAction::Order(command(item, &scope.cluster, ORDER_TIMEOUT)?), item.written().to_owned()),
        "switch-protocol" => (switch_protocol(item, scope)?, named("switch the group protocol of")?),
        "revoke" | "change-password" | "renew-certificate" | "token-outage" => super::security::fault(item, scope)?,
        _ => lose_file(item, scope)?,
    })
}

/// Parses a rolling restart. The brokers restart first, so that the controllers remain available in the meantime.
fn rolling_restart(item: &KeyItem<'_>, between: Duration, scope: &NamesInScope) -> Read<(FaultAction, String)> {
    if !item.truth()? {
        return Err(item.bad("`rolling-restart = false` has no effect"));
    }
    let targets = scope.servers().map(Target::Process).collect();
    let text = if between == Duration::ZERO { String::new() } else { format!(", pause {between} between two") };
    Ok((FaultAction::RollingRestart { targets, between }, format!("restart all servers in turn{text}")))
}

fn switch_protocol(item: &KeyItem<'_>, scope: &NamesInScope) -> Read<FaultAction> {
    let targets = side(scope, item, allowed_targets(item))?;
    let is_server = |target: &Target| match target {
        Target::Process(process) => !matches!(process, ProcessId::Client(_)),
        Target::Role(role) => role.is_of_servers(),
    };
    if targets.iter().any(is_server) {
        return Err(item.bad("`switch-protocol` applies only to consumers").help("name a consumer, or a group as in members(g1)"));
    }
    if !scope.cluster.has_consumer_protocol() {
        return Err(item.bad("this Kafka release does not support the consumer rebalance protocol"));
    }
    Ok(FaultAction::SwitchProtocol { targets })
}

fn clock_jump(item: &KeyItem<'_>, scope: &NamesInScope) -> Read<(FaultAction, String)> {
    let table = item.table(&JUMP)?;
    let process = table.need("process");
    let by = table.need("by");
    let by_us = by.shift()?;
    table.close();
    let target = target(scope, &process, allowed_targets(item))?;
    Ok((FaultAction::ClockJump { target, by_us }, format!("jump the clock of {} by {}", process.written(), by.written())))
}

fn clock_drift(item: &KeyItem<'_>, scope: &NamesInScope) -> Read<(FaultAction, String)> {
    let table = item.table(&DRIFT)?;
    let process = table.need("process");
    let rate = table.need("ppm");
    let ppm = rate.number(-DRIFT_MAX, DRIFT_MAX)?;
    table.close();
    let target = target(scope, &process, allowed_targets(item))?;
    Ok((FaultAction::ClockDrift { target, ppm }, format!("drift the clocks of {} by {} ppm", process.written(), rate.written())))
}

/// Returns the duration of a fault, along with the text that describes how the fault ends. The duration is `None` if the fault
/// never ends.
fn end(
    table: &ReadTable<'_>,
    action: &KeyItem<'_>,
    ending: Ending,
    ends_itself: bool,
    from: Instant,
    scope: &NamesInScope,
) -> Read<(Option<Duration>, String)> {
    // First check whether the fault's end is specified with the wrong key, such as `heal-after` for a pause. Reporting the wrong
    // key is more helpful than reporting that the correct key is missing.
    for key in Ending::KEYS {
        if let Some(item) = table.get(key).filter(|_| Some(key) != ending.key()) {
            return Err(misplaced(&item, action, ending));
        }
    }
    let never = table.get("heal");
    if let Some(item) = never.as_ref().filter(|_| !ending.is_required()) {
        return Err(misplaced(item, action, ending));
    }
    let after = ending.key().and_then(|key| table.get(key));
    match (after, never) {
        (Some(_), Some(item)) => {
            Err(item.bad(format!("`heal = \"never\"` and `{}` are mutually exclusive", ending.key().unwrap_or_default())))
        }
        (Some(item), None) => {
            let lasts = scope.lasting(&item, from)?;
            Ok((Some(lasts), format!(", {} after {}", ending.verb(), item.written())))
        }
        (None, Some(_)) => Ok((None, format!(", never {}", if ending == Ending::Resume { "resumed" } else { "healed" }))),
        // A crashed process does not have to restart, because the convergence check ignores processes that are down. Any other
        // permanent fault must be declared explicitly, because omitting the end of a fault is usually an oversight.
        (None, None) if ends_itself || !ending.is_required() => Ok((None, String::new())),
        (None, None) => {
            let key = ending.key().unwrap_or_default();
            let wrong = table.bad(format!("this `{}` fault never ends", action.key));
            Err(wrong.help(format!("add `{key} = \"400ms\"` or `heal = \"never\"`")))
        }
    }
}

fn misplaced(item: &KeyItem<'_>, action: &KeyItem<'_>, ending: Ending) -> ScenarioError {
    let wrong = item.bad(format!("`{}` cannot be used with `{}`", item.key, action.key));
    match ending.key() {
        Some(key) => wrong.help(format!("to end a `{}` fault, use `{key}`", action.key)),
        None if action.key == "forget-connections" => {
            wrong.help("without `idle-timeout`, the fault forgets the open connections once")
        }
        None if action.key.starts_with("rolling-") => wrong.help("a rolling restart ends when every server has restarted"),
        None => wrong.help(format!("`{}` has no duration", action.key)),
    }
}
