//! Parses fault targets, which select processes by name or by role.

use crate::error::ParseResult;
use crate::fault::Selector;
use crate::fault_kinds::AllowedTargets;
use crate::format::document::KeyItem;
use crate::model::faults::Role;
use crate::parser::locations::{resolve_location, strip_cluster_prefix};
use crate::parser::scope::NamesInScope;
use tribunal_model::config::nearest;
use tribunal_model::ids::ProcessId;

/// The roles that take a partition as their argument.
const PARTITION_ROLES: [&str; 3] = ["leader", "follower", "followers"];
/// The roles that take no argument.
const SIMPLE_ROLES: [(&str, Role); 3] = [
    ("controller", Role::Controller),
    ("controllers", Role::Controllers),
    ("voters-but-leader", Role::VotersButLeader),
];
/// The roles that take a consumer group as their argument.
const GROUP_ROLES: [&str; 3] = ["coordinator", "members", "owner"];
/// The role that takes a transactional ID as its argument.
const TRANSACTION_ROLE: &str = "transaction-coordinator";
const ROLES: &str = "the valid roles are leader(…), follower(…), followers(…), controller, \
                     controllers, voters-but-leader, rack(…), region(…), coordinator(…), \
                     transaction-coordinator(…), members(…) and owner(…)";

fn target(
    scope: &NamesInScope,
    item: &KeyItem<'_>,
    allowed: AllowedTargets,
) -> ParseResult<Selector> {
    let text = item.text()?;
    let target = match resolve_location(scope, item, text, allowed)? {
        Some(members) if matches!(allowed, AllowedTargets::One | AllowedTargets::Named) => {
            let names: Vec<String> =
                members.into_iter().map(|member| scope.name_of(member)).collect();
            let error = item.error(format!(
                "`{}` must be a single process, but `{text}` is a region",
                item.key
            ));
            return Err(error.help(format!("choose one of {}", names.join(", "))));
        }
        Some(members) => return Ok(Selector::Role(Role::Region(members))),
        None => parse_target(scope, item, strip_cluster_prefix(scope, item, text)?)?,
    };
    let error = match (allowed, &target) {
        (
            AllowedTargets::Named | AllowedTargets::Down,
            Selector::Role(_) | Selector::ExternalMembers(_),
        ) => Some((
            format!("`{text}` is a role, and a role cannot select a process that is down"),
            "use the name of the process",
        )),
        (AllowedTargets::One, _) if target.selects_multiple() => Some((
            format!("`{}` must be a single process, but `{text}` may select several", item.key),
            "use a process name or a role that selects one process, such as `follower(…)`",
        )),
        (
            AllowedTargets::Server | AllowedTargets::Named,
            Selector::Process(ProcessId::Client(_)),
        ) => Some((
            format!("`{text}` is a client and has no disk"),
            "use `crash`, which works for any process",
        )),
        (AllowedTargets::Server, _) if !target.selects_servers() => Some((
            format!("`{text}` selects clients, which have no disks"),
            "use `crash`, which works for any process",
        )),
        (AllowedTargets::Closable, Selector::Process(client @ ProcessId::Client(_)))
            if !scope.clients.consumers.contains(client)
                && !scope.clients.services.contains(client) =>
        {
            Some((
                format!("`{text}` is a producer and has no controlled shutdown"),
                "use `crash`, which works for any process",
            ))
        }
        (
            AllowedTargets::One
            | AllowedTargets::Server
            | AllowedTargets::Closable
            | AllowedTargets::Named
            | AllowedTargets::Down
            | AllowedTargets::Any,
            _,
        ) => None,
    };
    match error {
        Some((message, help)) => Err(item.error(message).help(help)),
        None => Ok(target),
    }
}

pub(crate) fn target_list(
    scope: &NamesInScope,
    item: &KeyItem<'_>,
    allowed: AllowedTargets,
) -> ParseResult<Vec<Selector>> {
    let items = if item.is_text() { vec![item.clone()] } else { item.items()? };
    if items.is_empty() {
        return Err(item.error(format!("`{}` contains an empty list of targets", item.key)));
    }
    let mut targets = Vec::new();
    for item in items {
        let target = target(scope, &item, allowed)?;
        if targets.contains(&target) {
            return Err(item.error(format!("`{}` is listed twice", item.raw_text())));
        }
        targets.push(target);
    }
    Ok(targets)
}

/// Formats the targets for a fault's description.
pub(crate) fn targets_text(item: &KeyItem<'_>) -> ParseResult<String> {
    if item.is_text() {
        return Ok(item.raw_text().to_owned());
    }
    let names: Vec<_> = item.items()?.iter().map(KeyItem::raw_text).collect();
    Ok(names.join("+"))
}

fn parse_target(scope: &NamesInScope, item: &KeyItem<'_>, text: &str) -> ParseResult<Selector> {
    // A process cannot have the name of a role (see `client_names::RESERVED`).
    if let Some(process) = scope.process_named(text) {
        return Ok(Selector::Process(process));
    }
    // The ID of a table that defines several clients never collides with a client's name (see
    // `ClientNames::parse`).
    if let Some(table_clients) = scope.clients_of_table(text) {
        return Ok(Selector::Role(Role::Clients(table_clients.to_vec())));
    }
    if let Some((_, role)) = SIMPLE_ROLES.iter().find(|(token, _)| *token == text) {
        return Ok(Selector::Role(role.clone()));
    }
    let Some((role, rest)) = text.split_once('(') else {
        if PARTITION_ROLES.contains(&text) {
            return Err(item
                .error(format!("the role `{text}` requires a partition"))
                .help(format!("use a target such as `{text}(orders-0)`")));
        }
        if let Some(location) = nearest(text, scope.geography.locations()) {
            return Err(item
                .error(format!("unknown process or region `{text}`"))
                .help(format!("did you mean `{location}`?")));
        }
        return Err(item
            .error(format!("unknown process `{text}`"))
            .help(scope.suggest_process(text)));
    };
    let Some(argument) = rest.strip_suffix(')') else {
        let example = match role {
            "rack" => "rack(A)".to_owned(),
            "region" => "region(west)".to_owned(),
            TRANSACTION_ROLE => format!("{role}(job-0)"),
            "owner" => "owner(g1 orders-0)".to_owned(),
            role if GROUP_ROLES.contains(&role) => format!("{role}(g1)"),
            role => format!("{role}(orders-0)"),
        };
        return Err(item
            .error(format!("`{text}` has no closing parenthesis"))
            .help(format!("use a target such as `{example}`")));
    };
    if role == "rack" {
        return rack(scope, item, argument);
    }
    if role == TRANSACTION_ROLE {
        if argument.is_empty() {
            return Err(item
                .error(format!("the role `{role}` requires a transactional ID"))
                .help(format!("use a target such as `{role}(job-0)`")));
        }
        return Ok(Selector::Role(Role::TransactionCoordinator(argument.to_owned())));
    }
    if GROUP_ROLES.contains(&role) {
        return group_role(scope, item, role, argument);
    }
    if !PARTITION_ROLES.contains(&role) {
        let error = item.error(format!("unknown role `{role}`"));
        let suggestion =
            nearest(role, PARTITION_ROLES.into_iter().chain(GROUP_ROLES).chain([TRANSACTION_ROLE]))
                .map(|suggestion| format!("did you mean `{suggestion}({argument})`?"));
        return Err(error.help(suggestion.unwrap_or_else(|| ROLES.to_owned())));
    }
    let (topic, partition) = scope.partition_in(item, argument)?;
    Ok(Selector::Role(match role {
        "leader" => Role::Leader(topic, partition),
        "follower" => Role::Follower(topic, partition),
        _ => Role::Followers(topic, partition),
    }))
}

/// Parses a group role such as `coordinator(g1)`, `members(g1)` or `owner(g1 orders-0)`.
fn group_role(
    scope: &NamesInScope,
    item: &KeyItem<'_>,
    role: &str,
    argument: &str,
) -> ParseResult<Selector> {
    if role == "owner" {
        let Some((group, partition)) = argument.split_once([' ', ',']) else {
            return Err(item
                .error("`owner(…)` takes a group and a partition")
                .help("use a target such as `owner(g1 orders-0)`"));
        };
        let group = scope.group_in(item, group)?;
        let (topic, partition) = scope.partition_in(item, partition.trim())?;
        return Ok(Selector::Role(Role::Owner(group, topic, partition)));
    }
    let group = scope.group_in(item, argument)?;
    if role == "coordinator" {
        return Ok(Selector::Role(Role::Coordinator(group)));
    }
    // The `members` role selects every consumer that is configured with the group ID, including
    // consumers that have not joined the group.
    Ok(match scope.members(&group) {
        Some(members) => Selector::Role(Role::Clients(members.to_vec())),
        None => Selector::ExternalMembers(group),
    })
}

fn rack(scope: &NamesInScope, item: &KeyItem<'_>, name: &str) -> ParseResult<Selector> {
    if scope.racks.iter().any(|rack| rack == name) {
        return Ok(Selector::Role(Role::Rack(name.to_owned())));
    }
    let error = item.error(format!("unknown rack `{name}`"));
    Err(if scope.racks.is_empty() {
        error.help("define the brokers' racks in [cluster], as in racks = [\"A\", \"B\", \"C\"]")
    } else {
        error.help(format!("the racks are {}", scope.racks.join(", ")))
    })
}
