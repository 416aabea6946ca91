//! Resolves fault targets that name a region or a cluster, such as `west`, `region(west)` and `west/b1`.

use crate::error::Read;
use crate::fault_kinds::{AllowedTargets, is_link_end};
use crate::format::document::KeyItem;
use crate::reader::scope::NamesInScope;
use tribunal_model::ids::ProcessId;

/// Returns the processes in a region or cluster, excluding processes that the fault cannot affect. Returns `None` if `text` does
/// not name a region or cluster.
pub(crate) fn place(scope: &NamesInScope, item: &KeyItem<'_>, text: &str, wanted: AllowedTargets) -> Read<Option<Vec<ProcessId>>> {
    let in_brackets = text.strip_prefix("region(").and_then(|rest| rest.strip_suffix(')'));
    let name = in_brackets.unwrap_or(text);
    let geography = &scope.geography;
    let machines = match (geography.region(name), &geography.line) {
        (Some(region), _) => region.machines.clone(),
        (None, Some(line)) if line.from == name => scope.servers().collect(),
        (None, Some(line)) if line.to == name && is_link_end(item.key) => line.far_client.into_iter().collect(),
        (None, Some(line)) if line.to == name => return Err(of_other_cluster(item, name)),
        _ if in_brackets.is_none() => return Ok(None),
        _ => {
            let known: Vec<&str> = geography.places().collect();
            let help = if known.is_empty() {
                "define the region in [[regions]]".to_owned()
            } else {
                format!("the valid names are {}", known.join(", "))
            };
            return Err(item.bad(format!("unknown region `{name}`")).help(help));
        }
    };
    let is_struck = |machine: &ProcessId| match (wanted, machine) {
        // A power failure in a region affects the region's clients as well as its servers. The other server faults do not apply to
        // clients, which have no disks.
        (AllowedTargets::Server, ProcessId::Client(_)) => item.key == "power-off",
        (AllowedTargets::Closable, ProcessId::Client(_)) => false,
        _ => true,
    };
    Ok(Some(machines.into_iter().filter(is_struck).collect()))
}

/// Removes this cluster's name from the start of a target. Returns an error if the target starts with the other cluster's name.
pub(crate) fn within_cluster<'t>(scope: &NamesInScope, item: &KeyItem<'_>, text: &'t str) -> Read<&'t str> {
    match (&scope.geography.line, text.split_once('/')) {
        (Some(line), Some((cluster, rest))) if cluster == line.from => Ok(rest),
        (Some(line), Some((cluster, _))) if cluster == line.to => Err(of_other_cluster(item, cluster)),
        _ => Ok(text),
    }
}

fn of_other_cluster(item: &KeyItem<'_>, cluster: &str) -> crate::ScenarioError {
    let wrong = item.bad(format!("`{}` belongs to the other cluster", item.written()));
    wrong.help(format!("move this fault to the scenario of `{cluster}`; this scenario can target only the link to that cluster"))
}
