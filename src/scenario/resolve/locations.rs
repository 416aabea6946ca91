//! Resolves fault targets that name a region or a cluster, such as `west`, `region(west)` and
//! `west/b1`.

use crate::fault::kinds::{AllowedTargets, is_link_end};
use crate::problem::{Checked, Problem, Text};
use crate::resolve::scope::NamesInScope;
use tribunal_model::ids::ProcessId;

/// Returns the processes in a region or cluster, excluding processes that the fault cannot affect.
/// Returns `None` if `text` does not name a region or cluster.
pub(crate) fn resolve_location(
    scope: &NamesInScope,
    item: &Text<'_>,
    text: &str,
    allowed: AllowedTargets,
) -> Checked<Option<Vec<ProcessId>>> {
    let argument = text.strip_prefix("region(").and_then(|rest| rest.strip_suffix(')'));
    let name = argument.unwrap_or(text);
    let geography = &scope.geography;
    let members = match (geography.region(name), &geography.line) {
        (Some(region), _) => region.machines.clone(),
        (None, Some(link)) if link.from == name => scope.servers().collect(),
        (None, Some(link)) if link.to == name && is_link_end(&item.key()) => {
            link.far_client.into_iter().collect()
        }
        (None, Some(link)) if link.to == name => return Err(remote_target_error(item, name)),
        _ if argument.is_none() => return Ok(None),
        _ => {
            let locations: Vec<&str> = geography.locations().collect();
            let help = if locations.is_empty() {
                "define the region in [[regions]]".to_owned()
            } else {
                format!("the valid names are {}", locations.join(", "))
            };
            return Err(item
                .error(format!("unknown region `{name}`"))
                .help(help)
                .defined_in(&["regions", "line"]));
        }
    };
    let is_affected = |member: &ProcessId| match (allowed, member) {
        // A power failure in a region affects the region's clients as well as its servers. The
        // other server faults do not apply to clients, which have no disks.
        (AllowedTargets::Server, ProcessId::Client(_)) => item.key() == "power-off",
        (AllowedTargets::Closable, ProcessId::Client(_)) => false,
        _ => true,
    };
    Ok(Some(members.into_iter().filter(is_affected).collect()))
}

/// Removes this cluster's name from the start of a target. Returns an error if the target starts
/// with the other cluster's name.
pub(crate) fn strip_cluster_prefix<'t>(
    scope: &NamesInScope,
    item: &Text<'_>,
    text: &'t str,
) -> Checked<&'t str> {
    match (&scope.geography.line, text.split_once('/')) {
        (Some(link), Some((cluster, rest))) if cluster == link.from => Ok(rest),
        (Some(link), Some((cluster, _))) if cluster == link.to => {
            Err(remote_target_error(item, cluster))
        }
        _ => Ok(text),
    }
}

fn remote_target_error(item: &Text<'_>, cluster: &str) -> Problem {
    let error = item.error(format!("`{}` belongs to the other cluster", item.as_str()));
    error.help(format!(
        "move this fault to the scenario of `{cluster}`; this scenario can target only the link \
         to that cluster"
    ))
}
