//! Parses fault targets, which select processes by name or by role.

use crate::fault::Selector;
use crate::fault::kinds::AllowedTargets;
use crate::file::OneOrMore;
use crate::model::faults::Role;
use crate::problem::{At, Checked, Problem, Text};
use crate::resolve::locations::{resolve_location, strip_cluster_prefix};
use crate::resolve::scope::NamesInScope;
use tribunal_model::config::nearest;
use tribunal_model::event::NamedTarget;
use tribunal_model::ids::PartitionIndex;
use tribunal_model::ids::ProcessId;

/// The roles that take a partition as their argument.
const PARTITION_ROLES: [&str; 3] = ["leader", "follower", "followers"];
/// The roles that take a consumer group as their argument.
const GROUP_ROLES: [&str; 3] = ["coordinator", "members", "owner"];
/// The role that takes a transactional ID as its argument.
const TRANSACTION_ROLE: &str = "transaction-coordinator";
const ROLES: &str = "the valid roles are leader(…), follower(…), followers(…), brokers, controller, \
                     controllers, voters-but-leader, rack(…), region(…), coordinator(…), \
                     transaction-coordinator(…), members(…) and owner(…)";

fn target(scope: &NamesInScope, item: &Text<'_>, allowed: AllowedTargets) -> Checked<Selector> {
    let text = item.value.as_str();
    let target = match resolve_location(scope, item, text, allowed)? {
        Some(members) if matches!(allowed, AllowedTargets::One | AllowedTargets::Named) => {
            let names: Vec<String> =
                members.into_iter().map(|member| scope.name_of(member)).collect();
            let error = item.error(format!(
                "`{}` must be a single process, but `{text}` is a region",
                item.key()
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
            format!("`{}` must be a single process, but `{text}` may select several", item.key()),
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
    item: At<'_, OneOrMore>,
    allowed: AllowedTargets,
) -> Checked<Vec<Selector>> {
    if item.0.is_empty() {
        return Err(item.error(format!("`{}` contains an empty list of targets", item.key())));
    }
    let mut targets = Vec::new();
    for item in item.items() {
        let target = target(scope, &item, allowed)?;
        if targets.contains(&target) {
            return Err(item.error(format!("`{}` is listed twice", item.as_str())));
        }
        targets.push(target);
    }
    Ok(targets)
}

fn parse_target(scope: &NamesInScope, item: &Text<'_>, text: &str) -> Checked<Selector> {
    if let Some(process) = scope.process_named(text) {
        return Ok(Selector::Process(process));
    }
    // The ID of a table that defines several clients never collides with a client's name.
    if let Some(clients) = scope.clients_of_table(text) {
        return Ok(Selector::Role(Role::Clients(clients.to_vec())));
    }
    let of_partition = |role: fn(String, PartitionIndex) -> Role, name: &str| {
        scope.partition_in(item, name).map(|(topic, partition)| role(topic, partition))
    };
    Ok(Selector::Role(match NamedTarget::from(text) {
        NamedTarget::Leader(partition) => of_partition(Role::Leader, &partition)?,
        NamedTarget::Follower(partition) => of_partition(Role::Follower, &partition)?,
        NamedTarget::Followers(partition) => of_partition(Role::Followers, &partition)?,
        NamedTarget::Brokers => {
            Role::Region(scope.brokers.iter().copied().map(ProcessId::Broker).collect())
        }
        NamedTarget::Servers => Role::Region(scope.servers().collect()),
        NamedTarget::Controller => Role::Controller,
        NamedTarget::Controllers => Role::Controllers,
        NamedTarget::VotersButLeader => Role::VotersButLeader,
        NamedTarget::Rack(name) => return rack(scope, item, &name),
        NamedTarget::Coordinator(group) => Role::Coordinator(scope.group_in(item, &group)?),
        NamedTarget::TransactionCoordinator(id) if id.is_empty() => {
            let error =
                item.error(format!("the role `{TRANSACTION_ROLE}` requires a transactional ID"));
            return Err(error.help(format!("use a target such as `{TRANSACTION_ROLE}(job-0)`")));
        }
        NamedTarget::TransactionCoordinator(id) => Role::TransactionCoordinator(id),
        NamedTarget::Owner { group, partition } => {
            let group = scope.group_in(item, &group)?;
            let (topic, partition) = scope.partition_in(item, &partition)?;
            Role::Owner(group, topic, partition)
        }
        // The role selects every consumer that is configured with the group ID, including consumers
        // that have not joined the group.
        NamedTarget::Members(group) => match scope.members(&scope.group_in(item, &group)?) {
            Some(members) => Role::Clients(members.to_vec()),
            None => return Ok(Selector::ExternalMembers(group)),
        },
        NamedTarget::Name(_) | NamedTarget::Region(_) => {
            return Err(unknown_target(scope, item, text));
        }
    }))
}

fn unknown_target(scope: &NamesInScope, item: &Text<'_>, text: &str) -> Problem {
    let example = |role: &str| {
        let argument = match role {
            "rack" => "A",
            "region" => "west",
            TRANSACTION_ROLE => "job-0",
            "owner" => "g1 orders-0",
            _ if GROUP_ROLES.contains(&role) => "g1",
            _ => "orders-0",
        };
        format!("use a target such as `{role}({argument})`")
    };
    let Some((role, rest)) = text.split_once('(') else {
        if PARTITION_ROLES.contains(&text) {
            return item
                .error(format!("the role `{text}` requires a partition"))
                .help(example(text));
        }
        if let Some(location) = nearest(text, scope.geography.locations()) {
            let error = item.error(format!("unknown process or region `{text}`"));
            return error.help(format!("did you mean `{location}`?"));
        }
        let error = scope.unknown_process(item, text);
        return match text {
            _ if scope.racks.iter().any(|rack| rack == text) => {
                error.help(format!("`{text}` is a rack, so write \"rack({text})\""))
            }
            _ if scope.members(text).is_some() => {
                error.help(format!("`{text}` is a group, so write \"members({text})\""))
            }
            _ => error,
        };
    };
    match rest.strip_suffix(')') {
        None => item.error(format!("`{text}` has no closing parenthesis")).help(example(role)),
        Some(_) if role == "owner" => {
            item.error("`owner(…)` takes a group and a partition").help(example(role))
        }
        Some(argument) => {
            let roles = PARTITION_ROLES.into_iter().chain(GROUP_ROLES).chain([TRANSACTION_ROLE]);
            let suggestion =
                nearest(role, roles).map(|role| format!("did you mean `{role}({argument})`?"));
            item.error(format!("unknown role `{role}`"))
                .help(suggestion.unwrap_or_else(|| ROLES.to_owned()))
        }
    }
}

fn rack(scope: &NamesInScope, item: &Text<'_>, name: &str) -> Checked<Selector> {
    if scope.racks.iter().any(|rack| rack == name) {
        return Ok(Selector::Role(Role::Rack(name.to_owned())));
    }
    let error = item.error(format!("unknown rack `{name}`")).defined_in(&["servers", "regions"]);
    Err(if scope.racks.is_empty() {
        error.help("define the brokers' racks in [cluster], as in racks = [\"A\", \"B\", \"C\"]")
    } else {
        error.help(format!("the racks are {}", scope.racks.join(", ")))
    })
}
