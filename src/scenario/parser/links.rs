//! Parses the network faults in `[[faults]]`: `cut`, `loss`, `delay` and `duplicate`. The
//! descriptions of these faults are stored in the trace and therefore affect the trace hash.

use crate::error::ParseResult;
use crate::format::document::{KeyItem, ValidatedTable};
use crate::format::fault_tables::{LINK_DELAY, LINK_PERCENT};
use crate::model::faults::{FaultAction, MessageSpec, Role, Target};
use crate::parser::messages::api_by_name;
use crate::parser::scope::NamesInScope;
use crate::parser::target::{allowed_targets, target_list, targets_text};
use tribunal_model::time::Duration;

struct Sides {
    from: Vec<Target>,
    to: Vec<Target>,
    from_text: String,
    to_text: String,
}

fn sides(
    parent: &KeyItem<'_>,
    from: &KeyItem<'_>,
    to: &KeyItem<'_>,
    scope: &NamesInScope,
) -> ParseResult<Sides> {
    let parsed = |item| target_list(scope, item, allowed_targets(parent));
    let parsed = Sides {
        from: parsed(from)?,
        to: parsed(to)?,
        from_text: targets_text(from)?,
        to_text: targets_text(to)?,
    };
    // Servers send some kinds of message to each other, so a fault for one API can have the same
    // servers on both sides.
    let overlap = parsed
        .from
        .iter()
        .find(|target| parsed.to.contains(target))
        .filter(|_| parent.value.get("api").is_none());
    match overlap {
        Some(Target::Process(process)) => Err(parent.error(format!(
            "`{}` is on both sides of `{}`",
            scope.name_of(*process),
            parent.key
        ))),
        Some(Target::Role(Role::Region(_))) => {
            Err(parent.error(format!("the same region is on both sides of `{}`", parent.key)))
        }
        Some(Target::Role(_)) => {
            Err(parent.error(format!("the same role is on both sides of `{}`", parent.key)))
        }
        None => Ok(parsed),
    }
}

/// Parses a `forget-connections` fault and its `idle-timeout`.
pub(crate) fn forget_connections(
    item: &KeyItem<'_>,
    idle: Option<&KeyItem<'_>>,
    scope: &NamesInScope,
) -> ParseResult<(FaultAction, String)> {
    let items = item.items()?;
    let [from, to] = &items[..] else {
        return Err(item.error("`forget-connections` must be a list of two sides"));
    };
    let Sides { from, to, from_text, to_text } = sides(item, from, to, scope)?;
    let when =
        idle.map(|idle| format!(" after {} without traffic", idle.raw_text())).unwrap_or_default();
    let idle = idle.map(KeyItem::time).transpose()?;
    Ok((
        FaultAction::ForgetConnections { from, to, idle },
        format!("forget the connections {from_text} | {to_text}{when}"),
    ))
}

pub(crate) fn reset_connections(
    item: &KeyItem<'_>,
    scope: &NamesInScope,
) -> ParseResult<(FaultAction, String)> {
    let items = item.items()?;
    let [from, to] = &items[..] else {
        return Err(item.error("`reset-connections` must be a list of two sides"));
    };
    let Sides { from, to, from_text, to_text } = sides(item, from, to, scope)?;
    Ok((
        FaultAction::ResetConnections { from, to },
        format!("reset the connections {from_text} | {to_text}"),
    ))
}

/// Parses a `cut` fault, which is a network partition. If the partition is intermittent, `flap` is
/// the duration of each outage.
pub(crate) fn network_partition(
    item: &KeyItem<'_>,
    one_way: bool,
    flap: Option<&KeyItem<'_>>,
    scope: &NamesInScope,
) -> ParseResult<(FaultAction, String)> {
    let items = item.items()?;
    let [from, to] = &items[..] else {
        return Err(item.error("`cut` must be a list of two sides"));
    };
    let Sides { from, to, from_text, to_text } = sides(item, from, to, scope)?;
    let separator = if one_way { "->" } else { "|" };
    let text = format!("cut {from_text} {separator} {to_text}");
    let Some(flap) = flap else { return Ok((FaultAction::Cut { from, to, one_way }, text)) };
    let interval = flap.time()?;
    if interval < Duration::from_millis(1) {
        return Err(flap.error("`flap-every` must be at least 1ms"));
    }
    Ok((
        FaultAction::Flap { from, to, one_way, every: interval },
        format!("{text}, on and off every {}", flap.raw_text()),
    ))
}

/// Parses `loss` or `duplicate`.
pub(crate) fn loss_or_duplicate(
    item: &KeyItem<'_>,
    scope: &NamesInScope,
) -> ParseResult<(FaultAction, String)> {
    let table = item.table(&LINK_PERCENT)?;
    let Sides { from, to, from_text, to_text } =
        sides(item, &table.required("from"), &table.required("to"), scope)?;
    let percent = table.required("percent");
    let ppm = percent.percent()?;
    let (filter, filter_text) = message_filter(&table)?;
    table.assert_all_read();
    if ppm == 0 {
        return Err(percent.error(format!("`percent` of `{}` must be greater than zero", item.key)));
    }
    // A request can arrive twice if the client resends it on another connection, but a server sends
    // each response only once.
    if item.key == "duplicate" && filter.is_some_and(|filter| filter.is_response) {
        return Err(item.error("only requests can be duplicated"));
    }
    let percent = percent.raw_text();
    Ok(match item.key {
        "loss" => (
            FaultAction::Loss { from, to, ppm, only: filter },
            format!("lose {percent}%{filter_text} of {from_text} -> {to_text}"),
        ),
        _ => (
            FaultAction::Duplicate { from, to, ppm, only: filter },
            format!("duplicate {percent}%{filter_text} of {from_text} -> {to_text}"),
        ),
    })
}

pub(crate) fn delay(
    item: &KeyItem<'_>,
    scope: &NamesInScope,
) -> ParseResult<(FaultAction, String)> {
    let table = item.table(&LINK_DELAY)?;
    let Sides { from, to, from_text, to_text } =
        sides(item, &table.required("from"), &table.required("to"), scope)?;
    let delay_item = table.required("by");
    let (filter, filter_text) = message_filter(&table)?;
    let text = format!("delay{filter_text} {from_text} -> {to_text} by {}", delay_item.raw_text());
    let min = delay_item.time()?;
    let up_to = table.get("up-to");
    table.assert_all_read();
    if let Some(up_to) = up_to {
        let max = up_to.time()?;
        if max <= min {
            return Err(up_to.error("`up-to` must be longer than `by`"));
        }
        return Ok((
            FaultAction::Jitter { from, to, least: min, most: max, only: filter },
            format!("{text} to {}", up_to.raw_text()),
        ));
    }
    let delay_item = min;
    if delay_item == Duration::ZERO {
        return Err(item.error("`by` must be greater than zero"));
    }
    Ok((FaultAction::Delay { from, to, by: delay_item, only: filter }, text))
}

/// Returns the kind of message to which the fault is restricted, and the corresponding part of the
/// fault's description.
fn message_filter(table: &ValidatedTable<'_>) -> ParseResult<(Option<MessageSpec>, String)> {
    let responses = table.get("responses");
    let Some(item) = table.get("api") else {
        return match responses {
            Some(item) => Err(item
                .error("`responses` requires `api`")
                .help("for example, use api = \"alter-partition\", responses = true")),
            None => Ok((None, String::new())),
        };
    };
    let is_response = responses.map_or(Ok(false), |item| item.boolean())?;
    let api =
        api_by_name(item.raw_text()).expect("the value was already validated against the schema");
    let suffix = if is_response { "-response" } else { "" };
    Ok((Some(MessageSpec { api, is_response }), format!(" {}{suffix}", item.raw_text())))
}
