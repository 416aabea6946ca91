//! Resolves `[[regions]]` and `[line]`, and derives racks from regions.

use crate::file::{LineTable, RegionEntry, ScenarioFile, Time};
use crate::problem::{At, Checked, Location, Text, key};
use std::collections::BTreeMap;
use std::sync::Arc;

use crate::model::geography::{ClusterLink, Geography, Region};
use crate::model::types::{Cluster, ConsumerSpec};
use crate::resolve::client_names::{ADMIN_ID, is_reserved};
use crate::resolve::scope::NamesInScope;
use tribunal_model::config::nearest;
use tribunal_model::ids::ProcessId;
use tribunal_model::time::Duration;

/// The maximum number of regions. The limit is low because a scenario must specify a round-trip
/// time for every pair of regions.
const REGIONS_MAX: usize = 16;
/// The maximum round-trip time, which far exceeds the round-trip time between any two places on
/// Earth.
const DISTANCE_MAX: Duration = Duration::from_secs(10);
/// The maximum length of a name, which matches the limit for application names in a session.
const NAME_MAX: usize = 60;

pub(crate) fn geography(file: At<'_, ScenarioFile>, scope: &NamesInScope) -> Checked<Geography> {
    let link =
        key!(file.line?).map(|table| cluster_link(key!(file.name), table, scope)).transpose()?;
    let tables = Vec::from_iter(key!(file.regions).items());
    if let Some(table) = tables.get(REGIONS_MAX) {
        return Err(table
            .error(format!(
                "the scenario has {} regions, but the limit is {REGIONS_MAX}",
                tables.len()
            ))
            .help("remove or merge some [[regions]] tables"));
    }
    let mut geography = Geography { regions: Vec::new(), line: link };
    for table in tables.iter().copied() {
        let region = region(table, &geography, scope)?;
        geography.regions.push(region);
    }
    let Some(first) = tables.first() else { return Ok(geography) };
    reject_racks(file)?;
    // Collect all region names before parsing the round-trip times, which may refer to regions
    // defined later in the file.
    for table in tables.iter().copied() {
        distances(table, &mut geography)?;
    }
    require_distances(&tables, &geography)?;
    if let Some(server) = scope.servers().find(|server| geography.region_of(*server).is_none()) {
        let error = key!(first.machines).error(format!("`{server}` does not belong to any region"));
        return Err(error.help(format!(
            "add \"{server}\" to the `machines` of a region; if a scenario has regions, every \
             server must belong to one"
        )));
    }
    assign_default_region(&mut geography, scope);
    Ok(geography)
}

/// Sets the rack of each server to the name of its region.
pub(crate) fn set_racks(cluster: &mut Cluster, geography: &Geography) {
    if geography.regions.is_empty() {
        return;
    }
    let (brokers, controllers): (Vec<_>, Vec<_>) =
        cluster.servers().partition(|server| matches!(server, ProcessId::Broker(_)));
    let racks = |servers: Vec<ProcessId>| -> Vec<String> {
        servers
            .into_iter()
            .filter_map(|server| Some(geography.region_of(server)?.name.clone()))
            .collect()
    };
    (cluster.racks, cluster.controller_racks) = (racks(brokers), racks(controllers));
}

/// Makes `broker.rack` the rack of each broker, if all have that key and the cluster has no other
/// racks. Returns the keys that `racks` or a region overrides.
pub(crate) fn adopt_broker_racks(cluster: &mut Cluster) -> Vec<String> {
    let brokers: Vec<ProcessId> = cluster.broker_ids().map(ProcessId::Broker).collect();
    let stated = |broker: ProcessId| {
        let config = cluster.spec_of(broker).map_or(&cluster.config, |spec| &spec.config);
        config.broker_rack.as_deref().cloned()
    };
    if cluster.racks.is_empty() {
        cluster.racks = brokers.into_iter().map(stated).collect::<Option<_>>().unwrap_or_default();
        return Vec::new();
    }
    let is_overridden = |broker: &ProcessId| {
        stated(*broker).is_some_and(|rack| cluster.rack_of(*broker) != Some(&rack))
    };
    brokers
        .into_iter()
        .filter(is_overridden)
        .map(|broker| format!("{broker}.broker.rack"))
        .collect()
}

/// Sets each consumer's `client.rack` to its region, unless the key is already set. The brokers'
/// `replica.selector.class` determines whether the consumer fetches from a replica in that region
/// (KIP-392).
pub(crate) fn set_client_racks(consumers: &mut [ConsumerSpec], geography: &Geography) {
    for setup in consumers
        .iter_mut()
        .map(|consumer| &mut consumer.setup)
        .filter(|setup| setup.config.client_rack.is_none())
    {
        setup.config.client_rack =
            geography.region_of(setup.process).map(|region| Arc::new(region.name.clone()));
    }
}

/// Parses the name of a region or a cluster. A fault can use a region or cluster name in place of a
/// process name.
pub(crate) fn location_name(item: &Text<'_>, description: &str) -> Checked<String> {
    let name = item.value.as_str();
    let is_legal = |ch: char| ch.is_ascii_alphanumeric() || matches!(ch, '_' | '-');
    if !name.starts_with(|ch: char| ch.is_ascii_alphabetic())
        || !name.chars().all(is_legal)
        || name.len() > NAME_MAX
    {
        let error = item.error(format!("`{name}` is not a valid {description} name"));
        return Err(error.help(format!(
            "a name such as west or eu-1 starts with a letter, contains only letters, digits, `_` \
             and `-`, and has at most {NAME_MAX} characters"
        )));
    }
    if is_reserved(name) || is_server_name(name) {
        let error = item.error(format!("`{name}` is reserved as a fault target"));
        return Err(error.help(format!("give the {description} a different name, such as west")));
    }
    Ok(name.to_owned())
}

fn is_server_name(name: &str) -> bool {
    name.strip_prefix(['b', 'k', 'B', 'K'])
        .is_some_and(|digits| digits.bytes().all(|digit| digit.is_ascii_digit()))
}

fn cluster_link(
    name: Text<'_>,
    table: At<'_, LineTable>,
    scope: &NamesInScope,
) -> Checked<ClusterLink> {
    let from = location_name(&key!(table.from?).unwrap_or(name), "cluster")?;
    let item = key!(table.to);
    let to = location_name(&item, "cluster")?;
    if from == to {
        return Err(item
            .error(format!("cluster `{from}` cannot be linked to itself"))
            .help("use the `name` of the other scenario"));
    }
    let distance = key!(table.distance?).map(distance).transpose()?;
    Ok(ClusterLink { far_client: scope.process_named(&to), from, to, distance })
}

/// Parses a region, except for its round-trip times. `geography` contains the preceding regions.
fn region(
    table: At<'_, RegionEntry>,
    geography: &Geography,
    scope: &NamesInScope,
) -> Checked<Region> {
    let item = key!(table.name);
    let name = location_name(&item, "region")?;
    if geography.region(&name).is_some() {
        return Err(item
            .error(format!("duplicate region name `{name}`"))
            .help("list all machines of a region in one table"));
    }
    if geography.line.as_ref().is_some_and(|link| link.to == name) {
        return Err(item
            .error(format!("`{name}` is already the name of the other cluster"))
            .help("give the region a different name"));
    }
    if scope.process_named(&name).is_some() || scope.clients_of_table(&name).is_some() {
        return Err(item.error(format!("`{name}` is already the name of a client")).help(
            "give the region a different name, because faults can target both clients and regions",
        ));
    }
    let list = key!(table.machines);
    if list.is_empty() {
        let error = list.error(format!("region `{name}` has no machines"));
        return Err(error.help(
            "list the region's servers and clients, as in machines = [\"b1\", \"k1\"], or remove \
             the region",
        ));
    }
    let mut members = Vec::new();
    for item in list.items() {
        for member in resolve_members(&item, scope)? {
            let other = geography
                .region_of(member)
                .map(|other| &other.name)
                .or(members.contains(&member).then_some(&name));
            if let Some(other) = other {
                let error = item
                    .error(format!("`{}` is already in region `{other}`", scope.name_of(member)));
                return Err(error.help(
                    "a machine can belong to only one region, so remove one of the entries",
                ));
            }
            members.push(member);
        }
    }
    members.sort();
    Ok(Region { name, machines: members, distances: BTreeMap::new() })
}

/// Resolves a name to a single process, or to all clients that a table defines with `count`.
/// Returns an empty list for an external client that has not connected yet.
fn resolve_members(item: &Text<'_>, scope: &NamesInScope) -> Checked<Vec<ProcessId>> {
    let name = item.value.as_str();
    // A live session derives a client's name from its `client.id` by replacing each invalid
    // character with `-`.
    let session_name = name.replace(|ch: char| !ch.is_ascii_alphanumeric() && ch != '_', "-");
    if let Some(process) =
        scope.process_named(if scope.has_applications { &session_name } else { name })
    {
        return Ok(vec![process]);
    }
    match scope.clients_of_table(name) {
        Some(clients) => Ok(clients.to_vec()),
        None if scope.has_applications && !is_server_name(name) && !name.is_empty() => {
            Ok(Vec::new())
        }
        None => Err(scope.unknown_process(item, name)),
    }
}

fn reject_racks(file: At<'_, ScenarioFile>) -> Checked<()> {
    let cluster = key!(file.cluster);
    let racks = [Some(key!(cluster.racks)), key!(cluster.controller_racks?)];
    if let Some(list) = racks.into_iter().flatten().find(|list| !list.is_empty()) {
        let key = list.key();
        let error = list.error(format!("`{key}` and [[regions]] are mutually exclusive"));
        return Err(error.help(format!("remove `{key}`, because a server's rack is its region")));
    }
    match key!(file.network?).map(|network| key!(network.between)).filter(|list| !list.is_empty()) {
        Some(between) => Err(between
            .error("`between` and [[regions]] are mutually exclusive")
            .help("set `distance` on the regions instead")),
        None => Ok(()),
    }
}

/// Parses the round-trip times from one region to the other regions, and records each time for both
/// directions.
fn distances(table: At<'_, RegionEntry>, geography: &mut Geography) -> Checked<()> {
    let region_name = table.name.as_str();
    for (other, time) in key!(table.distance).entries() {
        check_destination(region_name, other, time.location, geography)?;
        let distance = distance(time)?;
        if let Some(earlier) = geography
            .region(region_name)
            .and_then(|region| region.distances.get(other))
            .filter(|d| **d != distance)
        {
            let error = time.error(format!(
                "`{other}` already sets its distance to `{region_name}` to {earlier}"
            ));
            return Err(error.help(
                "a distance is a round-trip time and is the same in both directions, so specify \
                 it only once",
            ));
        }
        for (from, to) in [(region_name, other), (other, region_name)] {
            if let Some(region) = geography.regions.iter_mut().find(|region| region.name == from) {
                region.distances.insert(to.to_owned(), distance);
            }
        }
    }
    Ok(())
}

/// Checks that the destination of a round-trip time entry is another region or the other cluster.
fn check_destination(
    region_name: &str,
    other: &str,
    location: Location<'_>,
    geography: &Geography,
) -> Checked<()> {
    let error = |message: String| location.error(message).in_key();
    if other == region_name {
        let error = error(format!("region `{region_name}` cannot have a distance to itself"));
        return Err(error
            .help("remove this entry; messages within a region use the `latency` in [network]"));
    }
    if geography.region(other).is_some()
        || geography.line.as_ref().is_some_and(|link| link.to == other)
    {
        return Ok(());
    }
    let error = error(format!("unknown region `{other}`"));
    let others = geography
        .regions
        .iter()
        .map(|region| region.name.as_str())
        .filter(|name| *name != region_name);
    Err(error.help(match nearest(other, others) {
        Some(suggestion) => format!("did you mean `{suggestion}`?"),
        None => format!(
            "add a [[regions]] table with name = \"{other}\" and its `machines`; if `{other}` is \
             another cluster, run both clusters with `tribunal serve {region_name}.toml \
             {other}.toml`"
        ),
    }))
}

fn distance(item: At<'_, Time>) -> Checked<Duration> {
    let distance = item.0;
    if distance > DISTANCE_MAX {
        return Err(item
            .error("a distance must be at most 10s")
            .help("a distance is a round-trip time, such as \"70ms\" across a continent"));
    }
    Ok(distance)
}

/// Requires a round-trip time for every pair of regions. Without this check, a missing round-trip
/// time would silently be treated as zero.
fn require_distances(tables: &[At<'_, RegionEntry>], geography: &Geography) -> Checked<()> {
    for (index, (table, region)) in tables.iter().zip(&geography.regions).enumerate() {
        if let Some(other) = geography
            .regions
            .iter()
            .skip(index + 1)
            .find(|other| !region.distances.contains_key(&other.name))
        {
            let item = if table.distance.is_empty() {
                key!(table.name).location
            } else {
                key!(table.distance).location
            };
            let error = item
                .error(format!("missing distance between `{}` and `{}`", region.name, other.name));
            return Err(error.help(format!(
                "add the round-trip time, as in distance = {{ {} = \"70ms\" }}",
                other.name
            )));
        }
    }
    Ok(())
}

/// Assigns any client without a region to the first region. The admin client is excluded because it
/// represents the operators, who can reach the surviving servers from anywhere.
fn assign_default_region(geography: &mut Geography, scope: &NamesInScope) {
    let remote_client = geography.line.as_ref().and_then(|link| link.far_client);
    let clients = scope
        .clients
        .all
        .iter()
        .filter(|(name, client)| name != ADMIN_ID && Some(*client) != remote_client);
    let others: Vec<ProcessId> = clients
        .map(|(_, client)| *client)
        .filter(|client| geography.region_of(*client).is_none())
        .collect();
    if let Some(first) = geography.regions.first_mut() {
        first.machines.extend(others);
        first.machines.sort();
    }
}
