//! Parses the network faults in `[[faults]]`: `cut`, `loss`, `delay` and `duplicate`. The descriptions of these faults are stored
//! in the trace and therefore affect the trace hash.

use crate::error::Read;
use crate::format::document::{KeyItem, ReadTable};
use crate::format::fault_tables::{SHARE, SLOW};
use crate::parts::fault_model::{FaultAction, MessageSpec, Role, Target};
use crate::reader::messages::api_of;
use crate::reader::scope::NamesInScope;
use crate::reader::target::{allowed_targets, side, side_text};
use tribunal_model::time::Duration;

struct Sides {
    from: Vec<Target>,
    to: Vec<Target>,
    from_text: String,
    to_text: String,
}

fn sides(whole: &KeyItem<'_>, from: &KeyItem<'_>, to: &KeyItem<'_>, scope: &NamesInScope) -> Read<Sides> {
    let read = |item| side(scope, item, allowed_targets(whole));
    let read = Sides { from: read(from)?, to: read(to)?, from_text: side_text(from)?, to_text: side_text(to)? };
    // Servers send some kinds of message to each other, so a fault for one API can have the same servers on both sides.
    let both = read.from.iter().find(|target| read.to.contains(target)).filter(|_| whole.value.get("api").is_none());
    match both {
        Some(Target::Process(process)) => {
            Err(whole.bad(format!("`{}` is on both sides of `{}`", scope.name_of(*process), whole.key)))
        }
        Some(Target::Role(Role::Region(_))) => Err(whole.bad(format!("the same region is on both sides of `{}`", whole.key))),
        Some(Target::Role(_)) => Err(whole.bad(format!("the same role is on both sides of `{}`", whole.key))),
        None => Ok(read),
    }
}

/// Parses a `forget-connections` fault and its `idle-timeout`.
pub(crate) fn forget_connections(
    item: &KeyItem<'_>,
    idle: Option<&KeyItem<'_>>,
    scope: &NamesInScope,
) -> Read<(FaultAction, String)> {
    let items = item.items()?;
    let [from, to] = &items[..] else { return Err(item.bad("`forget-connections` must be a list of two sides")) };
    let Sides { from, to, from_text, to_text } = sides(item, from, to, scope)?;
    let when = idle.map(|idle| format!(" after {} without traffic", idle.written())).unwrap_or_default();
    let idle = idle.map(KeyItem::time).transpose()?;
    Ok((FaultAction::ForgetConnections { from, to, idle }, format!("forget the connections {from_text} | {to_text}{when}")))
}

/// Parses a `cut` fault, which is a network partition. If the partition is intermittent, `flap` is the duration of each outage.
pub(crate) fn cut(
    item: &KeyItem<'_>,
    one_way: bool,
    flap: Option<&KeyItem<'_>>,
    scope: &NamesInScope,
) -> Read<(FaultAction, String)> {
    let items = item.items()?;
    let [from, to] = &items[..] else { return Err(item.bad("`cut` must be a list of two sides")) };
    let Sides { from, to, from_text, to_text } = sides(item, from, to, scope)?;
    let sign = if one_way { "->" } else { "|" };
    let text = format!("cut {from_text} {sign} {to_text}");
    let Some(flap) = flap else { return Ok((FaultAction::Cut { from, to, one_way }, text)) };
    let every = flap.time()?;
    if every < Duration::from_millis(1) {
        return Err(flap.bad("`flap-every` must be at least 1ms"));
    }
    Ok((FaultAction::Flap { from, to, one_way, every }, format!("{text}, on and off every {}", flap.written())))
}

/// Parses `loss` or `duplicate`.
pub(crate) fn share(item: &KeyItem<'_>, scope: &NamesInScope) -> Read<(FaultAction, String)> {
    let table = item.table(&SHARE)?;
    let Sides { from, to, from_text, to_text } = sides(item, &table.need("from"), &table.need("to"), scope)?;
    let percent = table.need("percent");
    let ppm = percent.percent()?;
    let (only, only_text) = only(&table)?;
    table.close();
    if ppm == 0 {
        return Err(percent.bad(format!("`percent` of `{}` must be greater than zero", item.key)));
    }
    // A request can arrive twice if the client resends it on another connection, but a server sends each response only once.
    if item.key == "duplicate" && only.is_some_and(|only| only.is_response) {
        return Err(item.bad("only requests can be duplicated"));
    }
    let percent = percent.written();
    Ok(match item.key {
        "loss" => (FaultAction::Loss { from, to, ppm, only }, format!("lose {percent}%{only_text} of {from_text} -> {to_text}")),
        _ => {
            (FaultAction::Duplicate { from, to, ppm, only }, format!("duplicate {percent}%{only_text} of {from_text} -> {to_text}"))
        }
    })
}

pub(crate) fn delay(item: &KeyItem<'_>, scope: &NamesInScope) -> Read<(FaultAction, String)> {
    let table = item.table(&SLOW)?;
    let Sides { from, to, from_text, to_text } = sides(item, &table.need("from"), &table.need("to"), scope)?;
    let by = table.need("by");
    let (only, only_text) = only(&table)?;
    let text = format!("delay{only_text} {from_text} -> {to_text} by {}", by.written());
    let least = by.time()?;
    let up_to = table.get("up-to");
    table.close();
    if let Some(up_to) = up_to {
        let most = up_to.time()?;
        if most <= least {
            return Err(up_to.bad("`up-to` must be longer than `by`"));
        }
        return Ok((FaultAction::Jitter { from, to, least, most, only }, format!("{text} to {}", up_to.written())));
    }
    let by = least;
    if by == Duration::ZERO {
        return Err(item.bad("`by` must be greater than zero"));
    }
    Ok((FaultAction::Delay { from, to, by, only }, text))
}

/// Returns the kind of message to which the fault is restricted, and the corresponding part of the fault's description.
fn only(table: &ReadTable<'_>) -> Read<(Option<MessageSpec>, String)> {
    let responses = table.get("responses");
    let Some(item) = table.get("api") else {
        return match responses {
            Some(item) => {
                Err(item.bad("`responses` requires `api`").help("for example, use api = \"alter-partition\", responses = true"))
            }
            None => Ok((None, String::new())),
        };
    };
    let is_response = responses.map_or(Ok(false), |item| item.truth())?;
    let api = api_of(item.written()).expect("the value was already validated against the schema");
    let suffix = if is_response { "-response" } else { "" };
    Ok((Some(MessageSpec { api, is_response }), format!(" {}{suffix}", item.written())))
}
