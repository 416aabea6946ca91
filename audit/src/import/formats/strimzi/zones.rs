//! Decides which zone each node runs in.
//!
//! Two independent settings matter. The pod template determines where a node may run, and
//! `spec.kafka.rack` passes that place to Kafka as `broker.rack`. Without `rack`, the nodes of a
//! zone still fail together, but Kafka ignores the zones when it places replicas. A simulated rack
//! stands for both the zone and `broker.rack`.

use super::cluster::Cluster;
use super::pools::Pool;
use super::resource::Resource;
use crate::import::inventory::{Entry, Location};
use crate::import::notes::Notes;
use tribunal_core::sorted::{SortedMap, SortedSet, StableSort};

/// The number of zones that a Kubernetes cluster is assumed to have, unless the files imply more.
const ZONES: usize = 3;
/// The maximum number of zones that are considered for one pool.
const ZONES_MAX: usize = 63;
const HOSTNAME: &str = "kubernetes.io/hostname";
const REQUIRED: &str = "requiredDuringSchedulingIgnoredDuringExecution";
const PREFERRED: &str = "preferredDuringSchedulingIgnoredDuringExecution";

/// The label of the Kubernetes nodes whose values are the failure domains.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Topology<'k> {
    /// `topology.kubernetes.io/zone`, or an equivalent label of an older release or a storage
    /// driver.
    Zone,
    Label(&'k str),
}

impl<'k> Topology<'k> {
    fn new(label: &'k str) -> Self {
        let name = label.rsplit('/').next().unwrap_or_default();
        if ["zone", "zone-id", "availability-zone", "az"].contains(&name) {
            Self::Zone
        } else {
            Self::Label(label)
        }
    }

    fn is_named_by(self, rule: Resource<'_>, path: &str) -> bool {
        rule.text(path).is_some_and(|label| Topology::new(&label) == self)
    }
}

/// The zones that a node selector allows.
#[derive(Default)]
struct Selection {
    /// `None` allows every zone that is not excluded.
    allowed: Option<SortedSet<String>>,
    excluded: SortedSet<String>,
}

impl Selection {
    /// Reads a selector term, all of whose expressions must match.
    fn from_term(term: Resource<'_>, topology: Topology<'_>) -> Self {
        let mut selection = Self::default();
        for expression in term
            .list("matchExpressions")
            .into_iter()
            .filter(|expression| topology.is_named_by(*expression, "key"))
        {
            let listed = expression.text("values").unwrap_or_default();
            let mut values: SortedSet<String> =
                listed.split_terminator(',').map(str::to_owned).collect();
            if expression.has_value("operator", "In") {
                values.retain(|zone| {
                    selection.allowed.as_ref().is_none_or(|allowed| allowed.contains(zone))
                });
                selection.allowed = Some(values);
            } else if expression.has_value("operator", "NotIn") {
                selection.excluded.extend(values);
            }
        }
        if let Some(allowed) = &mut selection.allowed {
            allowed.retain(|zone| !selection.excluded.contains(zone));
        }
        selection
    }

    fn allows(&self, zone: &str) -> bool {
        self.allowed
            .as_ref()
            .map_or_else(|| !self.excluded.contains(zone), |allowed| allowed.contains(zone))
    }

    fn union(mut self, mut other: Self) -> Self {
        match (&mut self.allowed, other.allowed.take()) {
            (Some(allowed), Some(more)) => allowed.extend(more),
            (Some(_), None) => return other.union(self),
            (None, Some(more)) => more.iter().for_each(|zone| _ = self.excluded.remove(zone)),
            (None, None) => self.excluded.retain(|zone| other.excluded.contains(zone)),
        }
        self
    }
}

/// The scheduling rules of one pool.
#[derive(Default)]
struct Rules {
    selection: Selection,
    /// The line of a rule that refers to the topology, if there is such a rule.
    location: Option<Location>,
    /// The number of zones without which some pods could not be scheduled.
    zones_needed: usize,
}

impl Rules {
    fn read(pod: Resource<'_>, replicas: usize, topology: Topology<'_>, notes: &mut Notes) -> Self {
        let mut rules = Self::default();
        let mut is_spread_required = false;
        for rule in pod
            .list("topologySpreadConstraints")
            .into_iter()
            .filter(|rule| topology.is_named_by(*rule, "topologyKey"))
        {
            rules.location = Some(rule.location());
            is_spread_required |= !rule.has_value("whenUnsatisfiable", "ScheduleAnyway");
            rules.zones_needed = rule
                .text("minDomains")
                .and_then(|count| count.parse().ok())
                .unwrap_or(0)
                .min(replicas);
            if let Some(skew) = rule.entry("maxSkew").filter(|skew| skew.value != "1") {
                notes.add_gap(
                    &skew.location,
                    &skew.key,
                    "The rule allows an uneven spread, but the import spreads the nodes evenly. \
                     Set it to 1.",
                );
            }
        }
        for rule in pod.list(&format!("affinity/podAntiAffinity/{REQUIRED}")) {
            if topology.is_named_by(rule, "topologyKey") {
                (rules.location, rules.zones_needed, is_spread_required) =
                    (Some(rule.location()), replicas, true);
            }
        }
        for rule in pod.list(&format!("affinity/podAntiAffinity/{PREFERRED}")) {
            if topology.is_named_by(rule, "podAffinityTerm/topologyKey") {
                rules.location = Some(rule.location());
            }
        }
        let terms = pod.list(&format!("affinity/nodeAffinity/{REQUIRED}/nodeSelectorTerms"));
        rules.selection = terms
            .iter()
            .map(|term| Selection::from_term(*term, topology))
            .reduce(Selection::union)
            .unwrap_or_default();
        if rules.selection.allowed.is_some() || !rules.selection.excluded.is_empty() {
            rules.location = terms.first().map(|term| term.location());
        }
        if !is_spread_required {
            rules.apply_preferences(pod, topology, notes);
        }
        rules
    }

    /// Narrows the selection to the preferred zones with the highest weight.
    fn apply_preferences(&mut self, pod: Resource<'_>, topology: Topology<'_>, notes: &mut Notes) {
        let mut weights: SortedMap<String, u64> = SortedMap::new();
        for rule in pod.list(&format!("affinity/nodeAffinity/{PREFERRED}")) {
            let weight: u8 =
                rule.text("weight").and_then(|weight| weight.parse().ok()).unwrap_or(1);
            let zones = rule
                .get("preference")
                .and_then(|term| Selection::from_term(term, topology).allowed)
                .unwrap_or_default();
            for zone in zones.into_iter().filter(|zone| self.selection.allows(zone)) {
                *weights.entry(zone).or_default() += u64::from(weight);
                self.location = Some(rule.location());
            }
        }
        if let Some(highest) = weights.values().max().copied() {
            weights.retain(|_, weight| *weight == highest);
            self.selection.allowed = Some(weights.into_keys().collect());
            notes.assume(
                "The nodes of a Strimzi pool run in the zones that its node affinity prefers.",
            );
        }
    }
}

/// Returns the `broker.rack` of each node of each pool. The lists are empty if the resources do not
/// refer to zones.
pub(super) fn assign(
    cluster: &Cluster<'_>,
    pools: &[Pool<'_>],
    notes: &mut Notes,
) -> Vec<Vec<Entry>> {
    let rack = cluster.get("spec/kafka/rack");
    let rack_label = rack.and_then(|rack| rack.text("topologyKey"));
    let mut topology = rack_label.as_deref().map_or(Topology::Zone, Topology::new);
    let mut is_rack_aware = rack_label.is_some();
    let mut rules = read_rules(cluster, pools, topology, notes);
    if topology != Topology::Zone {
        // If the racks are hosts, for example, a zone still fails as a whole.
        let zone_rules = read_rules(cluster, pools, Topology::Zone, notes);
        if zone_rules.iter().any(|rules| rules.location.is_some()) {
            (rules, topology, is_rack_aware) = (zone_rules, Topology::Zone, false);
        }
    }
    if let Some(variable) = rack.and_then(|rack| rack.entry("envVarName")) {
        is_rack_aware = apply_rack_variable(cluster, pools, &variable, &mut rules, notes);
    }
    let Some(location) = rack
        .map(Resource::location)
        .or_else(|| rules.iter().find_map(|rules| rules.location.clone()))
    else {
        return vec![Vec::new(); pools.len()];
    };
    let (prefix, count) = match topology {
        Topology::Label(HOSTNAME) => ("host", pools.iter().map(|pool| pool.replicas).sum()),
        Topology::Label(label) if label.ends_with("/region") => ("region", 1),
        _ => ("zone", ZONES),
    };
    let racks = place(pools, &rules, &all_zones(&rules, prefix, count), &location, notes);
    let mut broker_zones = Vec::new();
    for (_, racks) in pools.iter().zip(&racks).filter(|(pool, _)| pool.is_broker()) {
        broker_zones.extend(racks.iter().map(|rack| &rack.value));
    }
    // Rack awareness changes nothing if all brokers share one zone, or if no two brokers do.
    let distinct = broker_zones.iter().collect::<SortedSet<_>>().len();
    if !is_rack_aware && distinct > 1 && distinct < broker_zones.len() {
        let reason = "Several brokers share a zone, but their `broker.rack` is not that zone, so \
                      Kafka can place several replicas of a partition there. The simulator places \
                      replicas by zone. Set `spec.kafka.rack.topologyKey` to the zone label, or \
                      also import the output of `kafka-topics.sh --describe` and accept this item.";
        notes.add_gap(&location, "spec.kafka.rack", reason);
    }
    racks
}

fn read_rules(
    cluster: &Cluster<'_>,
    pools: &[Pool<'_>],
    topology: Topology<'_>,
    notes: &mut Notes,
) -> Vec<Rules> {
    let mut rules = Vec::new();
    for pool in pools {
        // Early versions of Strimzi had `affinity` next to `replicas`.
        let pod = pool.template(cluster, "pod", notes).unwrap_or(pool.spec);
        check_unapplied_rules(pod, pool, topology, notes);
        rules.push(Rules::read(pod, pool.replicas, topology, notes));
    }
    rules
}

/// Records a gap for each rule that can put nodes into one failure domain, and that the import does
/// not apply.
fn check_unapplied_rules(
    pod: Resource<'_>,
    pool: &Pool<'_>,
    topology: Topology<'_>,
    notes: &mut Notes,
) {
    for entry in
        pod.config("nodeSelector").iter().filter(|entry| Topology::new(&entry.key) == topology)
    {
        notes.add_gap(
            &entry.location,
            "nodeSelector",
            "Strimzi's pod template has no such field, so the zone is unknown. Use \
             `affinity.nodeAffinity`.",
        );
    }
    for rule in pod.list(&format!("affinity/podAffinity/{REQUIRED}")) {
        notes.add_gap(
            &rule.location(),
            "podAffinity",
            "The nodes run next to other pods, so they may all fail together. The import does not \
             apply this rule.",
        );
    }
    let terms = pod.list(&format!("affinity/nodeAffinity/{REQUIRED}/nodeSelectorTerms"));
    let hosts = terms
        .iter()
        .map(|term| Selection::from_term(*term, Topology::Label(HOSTNAME)))
        .reduce(Selection::union);
    if topology == Topology::Zone
        && hosts.and_then(|hosts| hosts.allowed).is_some_and(|hosts| hosts.len() < pool.replicas)
    {
        notes.add_gap(
            &pod.location(),
            HOSTNAME,
            "Several nodes of the pool must share a host, but simulated nodes fail separately. \
             Allow more hosts.",
        );
    }
}

/// Applies the racks that the pools set in an environment variable. Returns whether each rack is
/// exactly one zone.
fn apply_rack_variable(
    cluster: &Cluster<'_>,
    pools: &[Pool<'_>],
    variable: &Entry,
    rules: &mut [Rules],
    notes: &mut Notes,
) -> bool {
    let (mut racks, mut zones, mut pairs) = (SortedSet::new(), SortedSet::new(), SortedSet::new());
    for (pool, rules) in pools.iter().zip(rules).filter(|(pool, _)| pool.is_broker()) {
        let environment = pool
            .template(cluster, "kafkaContainer", notes)
            .map(|container| container.list("env"))
            .unwrap_or_default();
        let definition =
            environment.iter().find(|definition| definition.has_value("name", &variable.value));
        let Some(rack) = definition.and_then(|definition| definition.entry("value")) else {
            notes.add_gap(
                &variable.location,
                "spec.kafka.rack",
                "The racks are unknown. Give the variable a `value` in the template of each pool.",
            );
            continue;
        };
        rules.location.get_or_insert(rack.location);
        for zone in rules
            .selection
            .allowed
            .get_or_insert_with(|| SortedSet::from([rack.value.clone()]))
            .iter()
            .take(ZONES_MAX)
        {
            zones.insert(zone.clone());
            pairs.insert((zone.clone(), rack.value.clone()));
        }
        racks.insert(rack.value);
    }
    pairs.len() == racks.len() && pairs.len() == zones.len()
}

/// Returns the zones that the rules name, and enough numbered zones to reach `count` and to
/// schedule every pod.
fn all_zones(rules: &[Rules], prefix: &str, mut count: usize) -> SortedSet<String> {
    let mut zones = SortedSet::new();
    for Rules { selection, zones_needed, .. } in rules {
        zones.extend(
            selection
                .allowed
                .as_ref()
                .unwrap_or(&selection.excluded)
                .iter()
                .take(ZONES_MAX)
                .cloned(),
        );
        if selection.allowed.is_none() {
            count = count.max(selection.excluded.len().min(ZONES_MAX) + zones_needed.max(&1));
        }
    }
    for number in 1..=count {
        if zones.len() < count {
            zones.insert(format!("{prefix}-{number}"));
        }
    }
    zones
}

/// Spreads each pool evenly over its zones. Among equal choices, a node goes to the zone with the
/// fewest nodes of its role.
fn place(
    pools: &[Pool<'_>],
    rules: &[Rules],
    zones: &SortedSet<String>,
    fallback: &Location,
    notes: &mut Notes,
) -> Vec<Vec<Entry>> {
    let mut totals: SortedMap<(bool, &String), usize> = SortedMap::new();
    let mut placed = Vec::new();
    for (pool, rules) in pools.iter().zip(rules) {
        let (location, is_broker) = (rules.location.as_ref().unwrap_or(fallback), pool.is_broker());
        let mut candidates: Vec<&String> =
            zones.iter().filter(|zone| rules.selection.allows(zone)).collect();
        if candidates.len() < rules.zones_needed.max(1) {
            let reason = "The node affinity allows too few zones for the pool's rules, so some \
                          pods may never start. Allow more zones.";
            notes.add_gap(location, "affinity", reason);
        }
        if candidates.len() > 1 {
            let caveat = if rules.location.is_none() {
                ", although no scheduling rule requires that"
            } else {
                ""
            };
            notes.assume(format!(
                "{location}: the Strimzi nodes are spread evenly over {} zones{caveat}.",
                candidates.len()
            ));
        }
        candidates.stable_sort_by_key(|zone| totals.get(&(is_broker, *zone)).copied());
        let mut racks = Vec::new();
        for zone in candidates.into_iter().cycle().take(pool.replicas) {
            *totals.entry((is_broker, zone)).or_default() += 1;
            racks.push(Entry::new("broker.rack", zone, location.clone()));
        }
        placed.push(racks);
    }
    placed
}
