//! Regions and clusters as the targets of faults: `west`, `region(west)`, `west/b1`.

use crate::ids::ProcessId;
use crate::scenario::error::Read;
use crate::scenario::format::document::KeyItem;
use crate::scenario::reader::scope::NamesInScope;
use crate::scenario::reader::target::AllowedTargets;

/// The keys whose values are the sides of a link.
const SIDES: [&str; 3] = ["cut", "from", "to"];

/// The machines of a region or a cluster that a fault can strike. `None`: the text names something else.
pub(in crate::scenario) fn place(
    scope: &NamesInScope,
    item: &KeyItem<'_>,
    text: &str,
    wanted: AllowedTargets,
) -> Read<Option<Vec<ProcessId>>> {
    let in_brackets = text.strip_prefix("region(").and_then(|rest| rest.strip_suffix(')'));
    let name = in_brackets.unwrap_or(text);
    let geography = &scope.geography;
    let machines = match (geography.region(name), &geography.line) {
        (Some(region), _) => region.machines.clone(),
        (None, Some(line)) if line.from == name => scope.servers().collect(),
        (None, Some(line)) if line.to == name && SIDES.contains(&item.key) => line.far_client.into_iter().collect(),
        (None, Some(line)) if line.to == name => return Err(of_other_cluster(item, name)),
        _ if in_brackets.is_none() => return Ok(None),
        _ => {
            let known: Vec<&str> = geography.places().collect();
            let help =
                if known.is_empty() { "[[regions]] names them".to_owned() } else { format!("there are {}", known.join(", ")) };
            return Err(item.bad(format!("there is no region `{name}`")).help(help));
        }
    };
    let is_struck = |machine: &ProcessId| match (wanted, machine) {
        // The power of a region is that of its clients, too. They have no disks for the other faults of servers.
        (AllowedTargets::Server, ProcessId::Client(_)) => item.key == "power-off",
        (AllowedTargets::Closable, ProcessId::Client(_)) => false,
        _ => true,
    };
    Ok(Some(machines.into_iter().filter(is_struck).collect()))
}

/// A target without the name of this cluster before it. Errors: it has the name of the other one.
pub(in crate::scenario) fn within_cluster<'t>(scope: &NamesInScope, item: &KeyItem<'_>, text: &'t str) -> Read<&'t str> {
    match (&scope.geography.line, text.split_once('/')) {
        (Some(line), Some((cluster, rest))) if cluster == line.from => Ok(rest),
        (Some(line), Some((cluster, _))) if cluster == line.to => Err(of_other_cluster(item, cluster)),
        _ => Ok(text),
    }
}

fn of_other_cluster(item: &KeyItem<'_>, cluster: &str) -> crate::scenario::ScenarioError {
    let wrong = item.bad(format!("`{}` belongs to the other cluster", item.written()));
    wrong.help(format!("write this fault into the scenario of `{cluster}`; here only the line to it can be struck"))
}
