//! Parses fault targets, which select processes by name or by role.

use crate::error::Read;
use crate::fault_kinds::{AllowedTargets, FaultKind};
use crate::format::document::KeyItem;
use crate::parts::fault_model::{Role, Target};
use crate::reader::places::{place, within_cluster};
use crate::reader::scope::NamesInScope;
use tribunal_model::config::nearest;
use tribunal_model::ids::ProcessId;

/// The roles that take a partition as their argument.
const OF_PARTITION: [&str; 3] = ["leader", "follower", "followers"];
/// The roles that take no argument.
const PLAIN: [(&str, Role); 3] =
    [("controller", Role::Controller), ("controllers", Role::Controllers), ("voters-but-leader", Role::VotersButLeader)];
/// The roles that take a consumer group as their argument.
const OF_GROUP: [&str; 3] = ["coordinator", "members", "owner"];
/// The role that takes a transactional ID as its argument.
const OF_TRANSACTION: &str = "transaction-coordinator";
const ROLES: &str = "the valid roles are leader(…), follower(…), followers(…), controller, controllers, voters-but-leader, \
 rack(…), region(…), coordinator(…), transaction-coordinator(…), members(…) and owner(…)";

/// Returns the kinds of target that a fault's action accepts.
pub(crate) fn allowed_targets(action: &KeyItem<'_>) -> AllowedTargets {
    FaultKind::from_key(action.key).expect("the action is in the table of faults").allowed
}

pub(crate) fn target(scope: &NamesInScope, item: &KeyItem<'_>, wanted: AllowedTargets) -> Read<Target> {
    let text = item.text()?;
    let target = match place(scope, item, text, wanted)? {
        Some(machines) if matches!(wanted, AllowedTargets::One | AllowedTargets::Named) => {
            let names: Vec<String> = machines.into_iter().map(|machine| scope.name_of(machine)).collect();
            let wrong = item.bad(format!("`{}` must be a single process, but `{text}` is a region", item.key));
            return Err(wrong.help(format!("choose one of {}", names.join(", "))));
        }
        Some(machines) => return Ok(Target::Role(Role::Region(machines))),
        None => read(scope, item, within_cluster(scope, item, text)?)?,
    };
    let wrong = match (wanted, &target) {
        (AllowedTargets::Named | AllowedTargets::Down, Target::Role(_)) => {
            Some((format!("`{text}` is a role, and a role cannot select a process that is down"), "use the name of the process"))
        }
        (AllowedTargets::One, Target::Role(role)) if role.is_of_several() => Some((
            format!("`{}` must be a single process, but `{text}` may select several", item.key),
            "use a process name or a role that selects one process, such as `follower(…)`",
        )),
        (AllowedTargets::Server | AllowedTargets::Named, Target::Process(ProcessId::Client(_))) => {
            Some((format!("`{text}` is a client and has no disk"), "use `crash`, which works for any process"))
        }
        (AllowedTargets::Server, Target::Role(role)) if !role.is_of_servers() => {
            Some((format!("`{text}` selects clients, which have no disks"), "use `crash`, which works for any process"))
        }
        (AllowedTargets::Closable, Target::Process(client @ ProcessId::Client(_)))
            if !scope.clients.consumers.contains(client) && !scope.clients.services.contains(client) =>
        {
            Some((format!("`{text}` is a producer and has no controlled shutdown"), "use `crash`, which works for any process"))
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
    match wrong {
        Some((message, help)) => Err(item.bad(message).help(help)),
        None => Ok(target),
    }
}

pub(crate) fn side(scope: &NamesInScope, item: &KeyItem<'_>, wanted: AllowedTargets) -> Read<Vec<Target>> {
    let items = if item.is_text() { vec![item.clone()] } else { item.items()? };
    if items.is_empty() {
        return Err(item.bad(format!("`{}` contains an empty list of targets", item.key)));
    }
    let mut targets = Vec::new();
    for item in items {
        let target = target(scope, &item, wanted)?;
        if targets.contains(&target) {
            return Err(item.bad(format!("`{}` is listed twice", item.written())));
        }
        targets.push(target);
    }
    Ok(targets)
}

/// Formats the targets for a fault's description.
pub(crate) fn side_text(item: &KeyItem<'_>) -> Read<String> {
    if item.is_text() {
        return Ok(item.written().to_owned());
    }
    let names: Vec<_> = item.items()?.iter().map(KeyItem::written).collect();
    Ok(names.join("+"))
}

fn read(scope: &NamesInScope, item: &KeyItem<'_>, text: &str) -> Read<Target> {
    // A process cannot have the name of a role (see `client_names::RESERVED`).
    if let Some(process) = scope.process_named(text) {
        return Ok(Target::Process(process));
    }
    // The ID of a table that defines several clients never collides with a client's name (see `ClientNames::read`).
    if let Some(crew) = scope.clients_of_table(text) {
        return Ok(Target::Role(Role::Clients(crew.to_vec())));
    }
    if let Some((_, role)) = PLAIN.iter().find(|(word, _)| *word == text) {
        return Ok(Target::Role(role.clone()));
    }
    let Some((role, rest)) = text.split_once('(') else {
        if OF_PARTITION.contains(&text) {
            return Err(item
                .bad(format!("the role `{text}` requires a partition"))
                .help(format!("use a target such as `{text}(orders-0)`")));
        }
        if let Some(place) = nearest(text, scope.geography.places()) {
            return Err(item.bad(format!("unknown process or region `{text}`")).help(format!("did you mean `{place}`?")));
        }
        return Err(item.bad(format!("unknown process `{text}`")).help(scope.known_processes(text)));
    };
    let Some(inner) = rest.strip_suffix(')') else {
        let example = match role {
            "rack" => "rack(A)".to_owned(),
            "region" => "region(west)".to_owned(),
            OF_TRANSACTION => format!("{role}(job-0)"),
            "owner" => "owner(g1 orders-0)".to_owned(),
            role if OF_GROUP.contains(&role) => format!("{role}(g1)"),
            role => format!("{role}(orders-0)"),
        };
        return Err(item.bad(format!("`{text}` has no closing parenthesis")).help(format!("use a target such as `{example}`")));
    };
    if role == "rack" {
        return rack(scope, item, inner);
    }
    if role == OF_TRANSACTION {
        if inner.is_empty() {
            return Err(item
                .bad(format!("the role `{role}` requires a transactional ID"))
                .help(format!("use a target such as `{role}(job-0)`")));
        }
        return Ok(Target::Role(Role::TransactionCoordinator(inner.to_owned())));
    }
    if OF_GROUP.contains(&role) {
        return of_group(scope, item, role, inner);
    }
    if !OF_PARTITION.contains(&role) {
        let wrong = item.bad(format!("unknown role `{role}`"));
        let meant = nearest(role, OF_PARTITION.into_iter().chain(OF_GROUP).chain([OF_TRANSACTION]))
            .map(|meant| format!("did you mean `{meant}({inner})`?"));
        return Err(wrong.help(meant.unwrap_or_else(|| ROLES.to_owned())));
    }
    let (topic, partition) = scope.partition_in(item, inner)?;
    Ok(Target::Role(match role {
        "leader" => Role::Leader(topic, partition),
        "follower" => Role::Follower(topic, partition),
        _ => Role::Followers(topic, partition),
    }))
}

/// Parses a group role such as `coordinator(g1)`, `members(g1)` or `owner(g1 orders-0)`.
fn of_group(scope: &NamesInScope, item: &KeyItem<'_>, role: &str, inner: &str) -> Read<Target> {
    if role == "owner" {
        let Some((group, partition)) = inner.split_once([' ', ',']) else {
            return Err(item.bad("`owner(…)` takes a group and a partition").help("use a target such as `owner(g1 orders-0)`"));
        };
        let group = scope.group_in(item, group)?;
        let (topic, partition) = scope.partition_in(item, partition.trim())?;
        return Ok(Target::Role(Role::Owner(group, topic, partition)));
    }
    let group = scope.group_in(item, inner)?;
    if role == "coordinator" {
        return Ok(Target::Role(Role::Coordinator(group)));
    }
    // The `members` role selects every consumer that is configured with the group ID, including consumers that have not joined the
    // group.
    let members = scope.members(&group).unwrap_or_default().to_vec();
    Ok(Target::Role(Role::Clients(members)))
}

fn rack(scope: &NamesInScope, item: &KeyItem<'_>, name: &str) -> Read<Target> {
    if scope.racks.iter().any(|rack| rack == name) {
        return Ok(Target::Role(Role::Rack(name.to_owned())));
    }
    let wrong = item.bad(format!("unknown rack `{name}`"));
    Err(if scope.racks.is_empty() {
        wrong.help("define the brokers' racks in [cluster], as in racks = [\"A\", \"B\", \"C\"]")
    } else {
        wrong.help(format!("the racks are {}", scope.racks.join(", ")))
    })
}
