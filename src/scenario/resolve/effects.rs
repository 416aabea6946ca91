//! Resolves the action of a `[[faults]]` table to an effect and its targets.

use crate::fault::admin_commands::ADMIN_TIMEOUT;
use crate::fault::kinds::{AllowedTargets, FaultKind};
use crate::fault::{Action, ClockOffset, Effect, Rate, Selector, User};
use crate::file::{FaultEntry, LinkShare, OneOrMore, RollingRestart, Time, Word};
use crate::model::faults::Role;
use crate::problem::{At, Checked, Location, given, key};
use crate::resolve::applications::require_true;
use crate::resolve::disk_faults::{disk_fault, file};
use crate::resolve::response_faults::response_fault;
use crate::resolve::scope::NamesInScope;
use crate::resolve::target::target_list;
use crate::resolve::{admin, security};
use tribunal_model::event::{ApiKey, MessageSpec};
use tribunal_model::time::Duration;

pub(super) fn action(
    fault: At<'_, FaultEntry>,
    kind: FaultKind,
    scope: &NamesInScope,
) -> Checked<Action> {
    check_modifiers(fault, kind)?;
    let sides = sides(fault).into_iter().map(|side| target_list(scope, side, kind.allowed));
    let mut sides = sides.collect::<Checked<Vec<_>>>()?.into_iter();
    let targets = match sides.next() {
        Some(targets) => targets,
        // The brokers come first, so that the controllers remain available during a rolling restart
        // of the brokers.
        None if kind.allowed == AllowedTargets::Server => {
            scope.servers().map(Selector::Process).collect()
        }
        None => Vec::new(),
    };
    let effect = match link_effect(fault)? {
        Some(effect) => effect,
        None => effect(fault, scope)?,
    };
    let action = effect.between(targets, sides.next().unwrap_or_default());
    check_targets(&action, fault.named(kind.key), scope)?;
    Ok(action)
}

/// Returns the targets, and then the peers.
fn sides(fault: At<'_, FaultEntry>) -> Vec<At<'_, OneOrMore>> {
    let mut sides = Vec::from_iter(
        [
            key!(fault.crash?),
            key!(fault.power_off?),
            key!(fault.replace_disk?),
            key!(fault.shutdown?),
            key!(fault.restart?),
            key!(fault.pause?),
            key!(fault.switch_protocol?),
            key!(fault.clock_jump?).map(|jump| key!(jump.process)),
            key!(fault.clock_drift?).map(|drift| key!(drift.process)),
            key!(fault.disk?).map(|disk| key!(disk.of)),
            key!(fault.lose_file?).map(|lost| key!(lost.of)),
            key!(fault.rolling_upgrade?).and_then(|upgrade| key!(upgrade.of?)),
        ]
        .into_iter()
        .flatten(),
    );
    if let Some(RollingRestart::Of(servers)) = &fault.value.rolling_restart {
        sides.push(key!(fault.rolling_restart).part(servers));
    }
    let pairs = [key!(fault.cut?), key!(fault.forget_connections?), key!(fault.reset_connections?)];
    sides.extend(pairs.iter().flatten().flat_map(At::items));
    for link in [key!(fault.loss?), key!(fault.duplicate?)].into_iter().flatten() {
        sides.extend([key!(link.from), key!(link.to)]);
    }
    if let Some(link) = key!(fault.delay?) {
        sides.extend([key!(link.from), key!(link.to)]);
    }
    sides
}

/// Rejects a key such as `one-way` if it modifies only other kinds of fault.
fn check_modifiers(fault: At<'_, FaultEntry>, kind: FaultKind) -> Checked<()> {
    let modifiers: [(_, &[&str]); 3] = [
        (given!(fault: pause_between).next(), &["rolling-restart", "rolling-upgrade"]),
        (given!(fault: one_way, flap_every).next(), &["cut"]),
        (given!(fault: idle_timeout).next(), &["forget-connections"]),
    ];
    for (key, owners) in modifiers {
        if let Some(key) = key.filter(|_| !owners.contains(&kind.key)) {
            let owners = owners.join("` and `");
            return Err(key.error(format!(
                "`{}` applies only to `{owners}`, not to `{}`",
                key.key(),
                kind.key
            )));
        }
    }
    Ok(())
}

/// Returns the effect of a fault that affects links, or `None` for any other fault.
fn link_effect(fault: At<'_, FaultEntry>) -> Checked<Option<Effect>> {
    Ok(Some(if fault.cut.is_some() {
        if let Some(every) =
            key!(fault.flap_every?).filter(|every| every.0 < Duration::from_millis(1))
        {
            return Err(every.error("`flap-every` must be at least 1ms"));
        }
        Effect::Cut {
            one_way: fault.one_way.unwrap_or(false),
            flap: fault.flap_every.map(|every| every.0),
        }
    } else if let Some(loss) = key!(fault.loss?) {
        Effect::Loss { rate: rate(loss)?, only: messages(loss.api, key!(loss.responses?))? }
    } else if let Some(duplicate) = key!(fault.duplicate?) {
        let only = messages(duplicate.api, key!(duplicate.responses?))?;
        // A request can arrive twice if the client resends it on another connection, but a server
        // sends each response only once.
        if only.is_some_and(|only| only.is_response) {
            return Err(duplicate.error("only requests can be duplicated"));
        }
        Effect::Duplicate { rate: rate(duplicate)?, only }
    } else if let Some(delay) = key!(fault.delay?) {
        if let Some(up_to) = key!(delay.up_to?).filter(|up_to| **up_to <= delay.by) {
            return Err(up_to.error("`up-to` must be longer than `by`"));
        }
        if delay.up_to.is_none() && delay.by == Time::default() {
            return Err(delay.error("`by` must be greater than zero"));
        }
        let only = messages(delay.api, key!(delay.responses?))?;
        Effect::Delay { only, by: delay.by.0, up_to: delay.up_to.map(|up_to| up_to.0) }
    } else if fault.forget_connections.is_some() {
        Effect::ForgetConnections { idle: fault.idle_timeout.map(|idle| idle.0) }
    } else if fault.reset_connections.is_some() {
        Effect::ResetConnections
    } else {
        return Ok(None);
    }))
}

fn rate(table: At<'_, LinkShare>) -> Checked<Rate> {
    match table.percent.0 {
        0 => Err(key!(table.percent)
            .error(format!("`percent` of `{}` must be greater than zero", table.key()))),
        ppm => Ok(Rate { ppm }),
    }
}

fn messages(
    api: Option<Word<ApiKey>>,
    responses: Option<At<'_, bool>>,
) -> Checked<Option<MessageSpec>> {
    if let Some(responses) = responses.filter(|_| api.is_none()) {
        let error = responses.error("`responses` requires `api`");
        return Err(error.help("for example, use api = \"alter-partition\", responses = true"));
    }
    Ok(api.map(|api| MessageSpec { api: api.0, is_response: responses.is_some_and(|flag| *flag) }))
}

fn effect(fault: At<'_, FaultEntry>, scope: &NamesInScope) -> Checked<Effect> {
    let between = fault.pause_between.unwrap_or_default().0;
    Ok(match fault.value {
        FaultEntry { crash: Some(_), .. } => Effect::Crash,
        FaultEntry { power_off: Some(_), .. } => Effect::PowerOff,
        FaultEntry { replace_disk: Some(_), .. } => Effect::ReplaceDisk,
        FaultEntry { shutdown: Some(_), .. } => Effect::ShutDown,
        FaultEntry { restart: Some(_), .. } => Effect::Restart,
        FaultEntry { pause: Some(_), .. } => Effect::Pause,
        FaultEntry { switch_protocol: Some(_), .. } => Effect::SwitchProtocol,
        FaultEntry { rolling_restart: Some(servers), .. } => {
            if let RollingRestart::All(flag) = servers {
                require_true(key!(fault.rolling_restart).part(flag))?;
            }
            Effect::RollingRestart { between }
        }
        FaultEntry { rolling_upgrade: Some(upgrade), .. } => {
            Effect::RollingUpgrade { release: upgrade.to.0, between }
        }
        FaultEntry { clock_jump: Some(jump), .. } => {
            Effect::ClockJump { by: ClockOffset { us: jump.by.0 } }
        }
        FaultEntry { clock_drift: Some(drift), .. } => Effect::ClockDrift { ppm: drift.ppm },
        FaultEntry { disk: Some(table), .. } => disk_fault(key!(fault.disk).part(table), scope)?,
        FaultEntry { lose_file: Some(table), .. } => {
            let lost = key!(fault.lose_file).part(table);
            Effect::LoseFile { file: file(&key!(lost.file), scope)? }
        }
        FaultEntry { response: Some(rule), .. } => {
            Effect::Response { response: response_fault(&key!(fault.response).part(rule), scope)? }
        }
        FaultEntry { revoke: Some(permission), .. } => Effect::Revoke {
            acls: security::revoked_acls(&key!(fault.revoke).part(permission), scope)?,
        },
        FaultEntry { change_password: Some(user), .. } => {
            let name = scope.user(&key!(fault.change_password).part(user))?;
            Effect::ChangePassword { user: User { name } }
        }
        FaultEntry { renew_certificate: Some(holders), .. } => Effect::RenewCertificates {
            holders: scope.holders(&key!(fault.renew_certificate).part(holders))?,
        },
        FaultEntry { token_outage: Some(user), .. } => {
            let name = security::token_user(&key!(fault.token_outage).part(user), scope)?;
            Effect::TokenOutage { user: User { name } }
        }
        FaultEntry { admin: Some(text), .. } => {
            let command =
                admin::command(&key!(fault.admin).part(text), &scope.cluster, ADMIN_TIMEOUT)?;
            Effect::Admin { command }
        }
        _ => unreachable!("the fault has an action that affects no link"),
    })
}

fn check_targets(action: &Action, key: Location<'_>, scope: &NamesInScope) -> Checked<()> {
    match action.effect {
        Effect::SwitchProtocol if action.targets.iter().any(Selector::selects_servers) => {
            let error = key.error("`switch-protocol` applies only to consumers");
            return Err(error.help("name a consumer, or a group as in members(g1)"));
        }
        Effect::SwitchProtocol if !scope.cluster.has_consumer_protocol() => {
            return Err(
                key.error("this Kafka release does not support the consumer rebalance protocol")
            );
        }
        // Servers send some kinds of message to each other, so a fault for one API can have the
        // same servers on both sides.
        Effect::Loss { only: Some(_), .. }
        | Effect::Delay { only: Some(_), .. }
        | Effect::Duplicate { only: Some(_), .. } => {
            return Ok(());
        }
        _ => {}
    }
    let overlap = match action.targets.iter().find(|target| action.peers.contains(target)) {
        None => return Ok(()),
        Some(Selector::Process(process)) => format!("`{}`", scope.name_of(*process)),
        Some(Selector::Role(Role::Region(_))) => "the same region".to_owned(),
        Some(_) => "the same role".to_owned(),
    };
    Err(key.error(format!("{overlap} is on both sides of `{}`", key.key())))
}
