//! Parses `[[faults]]`, which describes when each fault fires, what it does and how it ends.
//!
//! A fault's description, such as `1.284s crash leader(orders-0), restart after 1200ms`, is stored
//! in the trace. Changing any word of the description changes the trace hash.
//!
//! Invariant: a fault that has a lasting effect either ends within the run or is explicitly
//! declared to be permanent. This rule applies to pauses, clock drift, disk faults, response faults
//! and the network faults `cut`, `loss`, `delay` and `duplicate`.

use crate::ADMIN_TIMEOUT;
use crate::error::{LineCounter, ParseResult, ScenarioError};
use crate::fault_kinds::{Bounds, Ending, FAULT_KINDS, FaultKind};
use crate::format::document::{KeyItem, ValidatedTable};
use crate::format::fault_tables::{CLOCK_JUMP, DRIFT, DRIFT_MAX, FAULT};
use crate::model::faults::{FaultAction, FaultSpec, Role, Target, When};
use crate::parser::admin::command;
use crate::parser::disk_faults::{disk, lose_file};
use crate::parser::links::{
    delay, forget_connections, loss_or_duplicate, network_partition, reset_connections,
};
use crate::parser::releases::rolling_upgrade;
use crate::parser::response_faults::response_fault;
use crate::parser::scope::NamesInScope;
use crate::parser::target::{allowed_targets, target, target_list, targets_text};
use crate::parser::trigger::trigger;
use tribunal_model::event::CrashKind;
use tribunal_model::ids::ProcessId;
use tribunal_model::time::{Duration, Instant};

pub(crate) fn faults(
    root: &ValidatedTable<'_>,
    scope: &NamesInScope,
) -> ParseResult<Vec<FaultSpec>> {
    let mut lines = LineCounter::default();
    root.tables("faults", &FAULT)?
        .iter()
        .map(|table| read_fault(table, scope, lines.next(table.source, &table.span)))
        .collect()
}

pub(crate) fn fault(table: &ValidatedTable<'_>, scope: &NamesInScope) -> ParseResult<FaultSpec> {
    read_fault(table, scope, table.source.line(&table.span))
}

fn read_fault(
    table: &ValidatedTable<'_>,
    scope: &NamesInScope,
    line: u32,
) -> ParseResult<FaultSpec> {
    let (when, when_text) = when(table, scope)?;
    let (action_item, kind) = action(table)?;
    let one_way = table.get("one-way");
    if let Some(item) = one_way.as_ref().filter(|_| action_item.key != "cut") {
        return Err(
            item.error(format!("`one-way` applies only to `cut`, not to `{}`", action_item.key))
        );
    }
    let is_one_way = one_way.map_or(Ok(false), |item| item.boolean())?;
    let flap = table.get("flap-every");
    if let Some(item) = flap.as_ref().filter(|_| action_item.key != "cut") {
        return Err(
            item.error(format!("`flap-every` applies only to `cut`, not to `{}`", action_item.key))
        );
    }
    let idle = table.get("idle-timeout");
    if let Some(item) = idle.as_ref().filter(|_| action_item.key != "forget-connections") {
        return Err(item.error(format!(
            "`idle-timeout` applies only to `forget-connections`, not to `{}`",
            action_item.key
        )));
    }
    let end_kind = kind.effective_ending(idle.is_some());
    let between = pause_between(table, &action_item)?;
    let (action, description) = match action_item.key {
        "cut" => network_partition(&action_item, is_one_way, flap.as_ref(), scope)?,
        "forget-connections" => forget_connections(&action_item, idle.as_ref(), scope)?,
        _ => read_action(&action_item, between, scope)?,
    };
    let when = bounded(table, when, kind, &action_item, &action)?;
    // The shrinker writes out every random clock jump, even one that happens to be zero.
    if matches!(
        (&action, &when),
        (FaultAction::ClockJump { by_us: 0, .. }, When::At(_) | When::After(..))
    ) {
        return Err(action_item.table(&CLOCK_JUMP)?.required("by").error("`by` must not be zero"));
    }
    let from = match when {
        When::At(at) | When::Bounded(at) => at,
        // The parser cannot know when the triggering event will occur. Assume time zero when
        // checking that the fault ends within the run.
        When::After(_, wait) => Instant::ZERO.plus(wait),
    };
    // A fault that sets `times` ends automatically after it has affected that many calls.
    let is_self_limiting = match &action {
        FaultAction::Disk { times, .. } => times.is_some(),
        FaultAction::Answer(response_fault) => response_fault.times.is_some(),
        _ => false,
    };
    let (duration, end_text) =
        parse_duration(table, &action_item, end_kind, is_self_limiting, from, scope)?;
    // Like its random counterpart, a bounded operator action has an end event.
    let duration = duration
        .or((end_kind == Ending::None && matches!(when, When::Bounded(_)))
            .then_some(Duration::ZERO));
    table.assert_all_read();
    let text = format!("{when_text} {description}{end_text}");
    Ok(FaultSpec { when, action, lasts: duration, text, line })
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
    kind: FaultKind,
    action_item: &KeyItem<'_>,
    action: &FaultAction,
) -> ParseResult<When> {
    let Some(item) = table.get("bounded") else { return Ok(when) };
    if !item.boolean()? {
        return Ok(when);
    }
    let Some(at) = when.time() else { return Err(item.error("`bounded` requires `at`")) };
    if kind.bounds == Bounds::Rejected {
        let valid: Vec<_> = FAULT_KINDS
            .iter()
            .filter(|kind| kind.bounds != Bounds::Rejected)
            .map(|kind| kind.key)
            .collect();
        let error = item.error(format!("`bounded` cannot be used with `{}`", action_item.key));
        return Err(error.help(format!("the actions that can be bounded are {}", valid.join(", "))));
    }
    if matches!(action, FaultAction::DiskCapacity { .. }) {
        return Err(item.error("`bounded` cannot be used with `capacity`"));
    }
    // The limits are evaluated for one server at a time, so they say nothing about several servers
    // that fail together.
    let is_client = |target: &Target| {
        matches!(target, Target::Process(ProcessId::Client(_)) | Target::Role(Role::Clients(_)))
    };
    let is_single = matches!(action.victims(), [Target::Process(_)])
        || matches!(action.victims(), [Target::Role(role)] if !role.selects_multiple());
    if !is_single && !action.victims().iter().all(is_client) {
        return Err(action_item
            .error("a bounded fault can hit only one server")
            .help("write one fault for each server"));
    }
    Ok(When::Bounded(at))
}

fn pause_between(table: &ValidatedTable<'_>, action: &KeyItem<'_>) -> ParseResult<Duration> {
    match table.get("pause-between") {
        Some(item) if !["rolling-restart", "rolling-upgrade"].contains(&action.key) => Err(item
            .error(format!(
                "`pause-between` applies only to `rolling-restart` and `rolling-upgrade`, not to \
                 `{}`",
                action.key
            ))),
        Some(item) => item.time(),
        None => Ok(Duration::ZERO),
    }
}

fn action<'a>(table: &ValidatedTable<'a>) -> ParseResult<(KeyItem<'a>, FaultKind)> {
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

fn read_action(
    item: &KeyItem<'_>,
    between: Duration,
    scope: &NamesInScope,
) -> ParseResult<(FaultAction, String)> {
    let targets = || target_list(scope, item, allowed_targets(item));
    let crash = |kind| Ok(FaultAction::Crash { targets: targets()?, kind });
    let describe =
        |verb: &str| targets_text(item).map(|target_text| format!("{verb} {target_text}"));
    Ok(match item.key {
        "crash" => (crash(CrashKind::Process)?, describe("crash")?),
        "power-off" => (crash(CrashKind::Power)?, describe("power off")?),
        "replace-disk" => (crash(CrashKind::DiskReplaced)?, describe("replace the disk of")?),
        "shutdown" => (FaultAction::ShutDown { targets: targets()? }, describe("shut down")?),
        "rolling-restart" => rolling_restart(item, between, scope)?,
        "rolling-upgrade" => rolling_upgrade(item, between, scope)?,
        "restart" => (FaultAction::Restart { targets: targets()? }, describe("restart")?),
        "pause" => (FaultAction::Pause { targets: targets()? }, describe("pause")?),
        "loss" | "duplicate" => loss_or_duplicate(item, scope)?,
        "delay" => delay(item, scope)?,
        "reset-connections" => reset_connections(item, scope)?,
        "response" => response_fault(item, scope)?,
        "clock-jump" => clock_jump(item, scope)?,
        "clock-drift" => clock_drift(item, scope)?,
        "disk" => disk(item, scope)?,
        "admin" => (
            FaultAction::Order(command(item, &scope.cluster, ADMIN_TIMEOUT)?),
            item.raw_text().to_owned(),
        ),
        "switch-protocol" => {
            (switch_protocol(item, scope)?, describe("switch the group protocol of")?)
        }
        "revoke" | "change-password" | "renew-certificate" | "token-outage" => {
            super::security::fault(item, scope)?
        }
        _ => lose_file(item, scope)?,
    })
}

/// Parses a rolling restart. The brokers restart first, so that the controllers remain available in
/// the meantime.
fn rolling_restart(
    item: &KeyItem<'_>,
    between: Duration,
    scope: &NamesInScope,
) -> ParseResult<(FaultAction, String)> {
    if !item.boolean()? {
        return Err(item.error("`rolling-restart = false` has no effect"));
    }
    let targets = scope.servers().map(Target::Process).collect();
    let text = if between == Duration::ZERO {
        String::new()
    } else {
        format!(", pause {between} between two")
    };
    Ok((
        FaultAction::RollingRestart { targets, between },
        format!("restart all servers in turn{text}"),
    ))
}

fn switch_protocol(item: &KeyItem<'_>, scope: &NamesInScope) -> ParseResult<FaultAction> {
    let targets = target_list(scope, item, allowed_targets(item))?;
    let is_server = |target: &Target| match target {
        Target::Process(process) => !matches!(process, ProcessId::Client(_)),
        Target::Role(role) => role.selects_servers(),
    };
    if targets.iter().any(is_server) {
        return Err(item
            .error("`switch-protocol` applies only to consumers")
            .help("name a consumer, or a group as in members(g1)"));
    }
    if !scope.cluster.has_consumer_protocol() {
        return Err(
            item.error("this Kafka release does not support the consumer rebalance protocol")
        );
    }
    Ok(FaultAction::SwitchProtocol { targets })
}

fn clock_jump(item: &KeyItem<'_>, scope: &NamesInScope) -> ParseResult<(FaultAction, String)> {
    let table = item.table(&CLOCK_JUMP)?;
    let process = table.required("process");
    let by = table.required("by");
    let by_us = by.signed_duration()?;
    table.assert_all_read();
    let target = target(scope, &process, allowed_targets(item))?;
    Ok((
        FaultAction::ClockJump { target, by_us },
        format!("jump the clock of {} by {}", process.raw_text(), by.raw_text()),
    ))
}

fn clock_drift(item: &KeyItem<'_>, scope: &NamesInScope) -> ParseResult<(FaultAction, String)> {
    let table = item.table(&DRIFT)?;
    let process = table.required("process");
    let rate = table.required("ppm");
    let ppm = rate.number(-DRIFT_MAX, DRIFT_MAX)?;
    table.assert_all_read();
    let target = target(scope, &process, allowed_targets(item))?;
    Ok((
        FaultAction::ClockDrift { target, ppm },
        format!("drift the clocks of {} by {} ppm", process.raw_text(), rate.raw_text()),
    ))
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
