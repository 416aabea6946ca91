//! Turns a fix into the steps that apply it to a running cluster.
//!
//! The order matters. Replicas need their brokers, and a server can restart only if its partitions
//! have other replicas. A higher `min.insync.replicas` rejects the writes to every partition that
//! still lacks replicas, including the offset commits in `__consumer_offsets`, so it comes last.
//!
//! `instructions` spells each step with Kafka's tools, and `rehearsal` applies the steps to a
//! simulated cluster.
//!
//! Invariant: a procedure counts as tested only if its rehearsal stopped no client.

mod instructions;
mod rehearsal;

use tribunal_core::config::{Lookup, Owner, Release};
use tribunal_core::event::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
use tribunal_core::ids::{BrokerId, ProcessId};
use tribunal_core::trial::remedies::{Change, Entry, Kind, Target, catalog};

use super::subject::AuditedCluster;
pub(super) use instructions::{Instruction, VARIABLES};
pub(super) use rehearsal::Stop;

/// The first release that can turn a static quorum into a dynamic one.
const QUORUM_UPGRADE_RELEASE: Release = Release { major: 4, minor: 1 };

/// The number of replicas that a fix gives to a partition.
const REPLICAS: usize = 3;

#[derive(Clone, Debug)]
pub(super) struct Procedure {
    pub instructions: Vec<Instruction>,
    /// The reason why the rehearsal failed, if it did.
    pub stop: Option<Stop>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Step {
    AddBrokers(Vec<BrokerId>),
    AddReplicas(TopicScope),
    /// Edits the keys of `server.properties` that apply only when a topic is created.
    SetCreationDefaults(Vec<Change>),
    /// Changes a default of all topics, which needs no restart.
    AlterCluster(Change),
    AlterTopics(Change, Vec<String>),
    /// Restarts the producers or consumers with these IDs, each with all of the changes.
    RestartClients(Vec<Change>, Vec<String>),
    MoveToVolumes,
    /// Edits `server.properties`, and restarts the servers one at a time.
    RestartServers(Vec<Change>),
    /// Restarts the servers one at a time in other racks.
    MoveToRacks,
    SpreadReplicas,
    /// Upgrades a cluster that is too old for a rolling upgrade to this release.
    Migrate(String),
    Upgrade(String),
    FinalizeUpgrade(String),
    AddControllers(u16),
}

/// The topics that get more replicas. A scope also covers the topics that the audit has not run.
#[derive(Clone, Debug, PartialEq, Eq)]
enum TopicScope {
    All,
    WithoutInternal,
    Internal(Vec<&'static str>),
}

/// A cluster before and after a fix.
#[derive(Clone, Copy)]
pub(super) struct Transition<'c> {
    pub before: &'c AuditedCluster,
    pub after: &'c AuditedCluster,
}

impl Procedure {
    /// Orders and rehearses the changes, which must already name every topic and client.
    pub fn new(transition: Transition<'_>, changes: &[Change]) -> Self {
        let steps = transition.steps(changes);
        let instructions = steps.iter().map(|step| transition.instruction(step)).collect();
        Self { instructions, stop: rehearsal::rehearse(transition, &steps).err() }
    }

    /// Returns whether the rehearsal has applied the step with this index.
    pub fn has_run(&self, index: usize) -> bool {
        self.instructions.get(index).is_some_and(|step| step.obstacle.is_none())
            && self.stop.as_ref().is_none_or(|stop| index <= stop.step)
    }

    /// Returns whether a step has stopped a client, or is known to do so at times.
    pub fn can_stop_clients(&self) -> bool {
        self.stop.is_some() || self.instructions.iter().any(|step| step.risk.is_some())
    }

    /// Returns whether the rehearsal has applied every step, and no step can stop a client.
    pub fn is_tested(&self) -> bool {
        !self.can_stop_clients() && (0..self.instructions.len()).all(|index| self.has_run(index))
    }
}

/// Returns whether the servers must restart for a change to take effect.
pub(super) fn needs_restart(change: &Change) -> bool {
    [catalog::RACKS, catalog::PERSISTENT_STORAGE].contains(&change.entry)
        || change.entry.kind == Kind::Upgrade
        || is_read_only(change)
}

/// Returns whether the changes need a reassignment across the racks, which also moves the leaders.
pub(super) fn spreads_replicas(cluster: &AuditedCluster, changes: &[Change]) -> bool {
    // The added replicas ignore the racks, which matters only if there are brokers to spare.
    let cluster = &cluster.scenario.cluster;
    let has_choice =
        cluster.all_racks().len() > 1 && usize::from(cluster.initial_brokers()) > REPLICAS;
    has(changes, catalog::PLACEMENT) || (has_choice && replica_scope(changes).is_some())
}

/// Returns whether a change sets a key that a server reads only when it starts.
fn is_read_only(change: &Change) -> bool {
    change.target == Target::Cluster
        && change.entry.kind == Kind::Setting
        && !is_topic_default(change)
        && !is_creation_default(change)
}

fn is_topic_default(change: &Change) -> bool {
    change.target == Target::Cluster
        && matches!(Owner::Broker.lookup(change.entry.key), Lookup::TopicDefault(_))
}

fn is_creation_default(change: &Change) -> bool {
    [catalog::OFFSETS_REPLICAS, catalog::TRANSACTIONS_REPLICAS, catalog::TRANSACTIONS_MIN_ISR]
        .iter()
        .any(|entry| entry.key == change.entry.key)
}

fn selected(changes: &[Change], is_wanted: impl Fn(&Change) -> bool) -> Vec<Change> {
    changes.iter().filter(|change| is_wanted(change)).cloned().collect()
}

fn has(changes: &[Change], entry: Entry) -> bool {
    changes.iter().any(|change| change.entry == entry)
}

impl Transition<'_> {
    fn steps(self, changes: &[Change]) -> Vec<Step> {
        let (old, new) = (&self.before.scenario.cluster, &self.after.scenario.cluster);
        let mut steps = Vec::new();
        let brokers = Vec::from_iter(new.broker_ids().skip(old.brokers.into()));
        if !brokers.is_empty() {
            steps.push(Step::AddBrokers(brokers));
        }
        steps.extend(replica_scope(changes).map(Step::AddReplicas));
        let creation_defaults = selected(changes, is_creation_default);
        if !creation_defaults.is_empty() {
            steps.push(Step::SetCreationDefaults(creation_defaults));
        }

        // A lower minimum, `acks=all` and retries protect the clients during the restarts.
        let is_minimum = |change: &Change| change.entry == catalog::HIGHER_MIN_ISR;
        steps.extend(alterations(&selected(changes, |change| !is_minimum(change))));
        steps.extend(client_restarts(changes, Owner::Producer));
        steps.extend(self.server_steps(changes));
        if spreads_replicas(self.before, changes) {
            steps.push(Step::SpreadReplicas);
        }
        // The brokers must allow a shorter session timeout before a consumer asks for it.
        steps.extend(client_restarts(changes, Owner::Consumer));

        let mut minimums = selected(changes, is_minimum);
        // An existing `__transaction_state` has its own minimum.
        if has(changes, catalog::TRANSACTIONS_MIN_ISR) {
            minimums.push(catalog::HIGHER_MIN_ISR.on(&Target::Topic(TRANSACTIONS_TOPIC.into())));
        }
        steps.extend(alterations(&minimums));
        steps
    }

    fn server_steps(self, changes: &[Change]) -> Vec<Step> {
        let mut steps = Vec::new();
        // Without a volume, any other restart could lose a server's data.
        if has(changes, catalog::PERSISTENT_STORAGE) {
            steps.push(Step::MoveToVolumes);
        }
        let properties = selected(changes, is_read_only);
        if !properties.is_empty() {
            steps.push(Step::RestartServers(properties));
        }
        if has(changes, catalog::RACKS) {
            steps.push(Step::MoveToRacks);
        }
        for change in changes {
            let release = change.value.clone();
            if change.entry == catalog::MIGRATION {
                steps.push(Step::Migrate(release));
            } else if change.entry == catalog::UPGRADE {
                steps.extend([Step::Upgrade(release.clone()), Step::FinalizeUpgrade(release)]);
            }
        }
        let voters = |cluster: &AuditedCluster| cluster.scenario.cluster.voters;
        if voters(self.after) > voters(self.before) {
            steps.push(Step::AddControllers(voters(self.after) - voters(self.before)));
        }
        steps
    }

    /// Returns the reason why the simulator cannot apply a step to a running cluster, as a clause.
    fn obstacle(self, step: &Step) -> Option<&'static str> {
        match step {
            Step::MoveToVolumes => Some("the simulator has no volumes"),
            Step::Migrate(_) => Some("the simulator cannot upgrade such an old cluster"),
            Step::FinalizeUpgrade(_) => Some("the simulator cannot raise metadata.version"),
            Step::AddControllers(_) if !self.can_add_voters() => {
                Some("the simulated quorum has a fixed set of controllers")
            }
            _ => None,
        }
    }

    /// Returns whether voters can be added to the running quorum (KIP-853).
    fn can_add_voters(self) -> bool {
        let variants = self.before.scenario.variants;
        let is_dynamic = variants.voter_changes.is_on() && variants.voter_uuid.is_on();
        is_dynamic || self.before.scenario.cluster_release() >= QUORUM_UPGRADE_RELEASE
    }

    /// Returns a server's rack after the fix. More voters can change which servers are controllers,
    /// so a controller takes the rack of the voter in its position.
    fn new_rack(self, server: ProcessId) -> Option<String> {
        let cluster = &self.after.scenario.cluster;
        let server = match server {
            ProcessId::Controller(number) => *cluster.controllers().get(usize::from(number) - 1)?,
            broker => broker,
        };
        cluster.rack_of(server).map(str::to_owned)
    }
}

fn replica_scope(changes: &[Change]) -> Option<TopicScope> {
    let internal = [
        (catalog::OFFSETS_REPLICAS, OFFSETS_TOPIC),
        (catalog::TRANSACTIONS_REPLICAS, TRANSACTIONS_TOPIC),
    ];
    let internal = internal.into_iter().filter(|(entry, _)| has(changes, *entry));
    let internal = Vec::from_iter(internal.map(|(_, topic)| topic));
    let has_topics = has(changes, catalog::REPLICAS) || has(changes, catalog::PLACEMENT);
    match (has_topics, internal.is_empty()) {
        (true, false) => Some(TopicScope::All),
        (true, true) => Some(TopicScope::WithoutInternal),
        (false, false) => Some(TopicScope::Internal(internal)),
        (false, true) => None,
    }
}

/// Returns the steps that use `kafka-configs.sh`, with one step for each value.
fn alterations(changes: &[Change]) -> Vec<Step> {
    let mut steps = Vec::new();
    for change in changes.iter().filter(|change| change.entry.kind == Kind::Setting) {
        let Target::Topic(topic) = &change.target else {
            steps.extend(is_topic_default(change).then(|| Step::AlterCluster(change.clone())));
            continue;
        };
        let known = steps.iter_mut().find_map(|step| match step {
            Step::AlterTopics(other, topics) if other.in_java() == change.in_java() => Some(topics),
            _ => None,
        });
        match known {
            Some(topics) => topics.push(topic.clone()),
            None => steps.push(Step::AlterTopics(change.clone(), vec![topic.clone()])),
        }
    }
    steps
}

/// Returns one step for the clients of a kind that need the same changes.
fn client_restarts(changes: &[Change], owner: Owner) -> Vec<Step> {
    let mut pending = selected(changes, |change| change.owner() == owner);
    let mut groups: Vec<(Vec<Change>, Vec<String>)> = Vec::new();
    while let Some(target) = pending.first().map(|change| change.target.clone()) {
        let own = Vec::from_iter(pending.extract_if(.., |change| change.target == target));
        let (Target::Producer(id) | Target::Consumer(id)) = target else { continue };
        let is_same = |other: &[Change]| {
            other.iter().map(Change::in_java).eq(own.iter().map(Change::in_java))
        };
        match groups.iter_mut().find(|(other, _)| is_same(other)) {
            Some((_, ids)) => ids.push(id),
            None => groups.push((own, vec![id])),
        }
    }
    groups.into_iter().map(|(changes, ids)| Step::RestartClients(changes, ids)).collect()
}

#[cfg(test)]
mod tests {
    use tribunal_core::scenario::Scenario;

    use super::*;
    use crate::audit::Subject;

    /// Kafka 3.6 does not limit `min.insync.replicas` to the replication factor.
    const ONE_BROKER: &str = r#"
        name = "one-broker"
        profile = "kafka"
        duration = "1min"
        cluster = { brokers = 1, kafka = "3.6", config = { "offsets.topic.replication.factor" = 1 } }
        topics = [{ name = "orders" }]
        producers = [{ id = "shop", topic = "orders" }]
        consumers = [{ id = "packer", group = "packers", topics = ["orders"] }]"#;

    /// Rehearses the steps for the changes after `edit` has rearranged them.
    fn rehearse(changes: &[Change], edit: impl Fn(&mut Vec<Step>)) -> Result<(), Stop> {
        let scenario = Scenario::read(ONE_BROKER, "test").expect("the scenario is valid");
        let subject = Subject::new(&scenario).expect("the scenario has a topic");
        let settings = Vec::from_iter(changes.iter().map(Change::setting));
        let before = subject.with_settings(&[]).expect("there are no settings");
        let after = subject.with_settings(&settings).expect("the settings are valid");
        let transition = Transition { before: &before, after: &after };
        let mut steps = transition.steps(changes);
        edit(&mut steps);
        rehearsal::rehearse(transition, &steps)
    }

    fn replication() -> Vec<Change> {
        vec![
            catalog::HIGHER_MIN_ISR.into(),
            catalog::OFFSETS_REPLICAS.into(),
            catalog::REPLICAS.on(&Target::Topic("orders".into())),
            catalog::BROKERS.into(),
        ]
    }

    #[track_caller]
    fn assert_stops(result: Result<(), Stop>, step: usize, reason: &str) {
        let stop = result.expect_err("the rehearsal should fail");
        assert!(stop.step == step && stop.reason.contains(reason), "{stop:?}");
    }

    #[test]
    fn planned_order_stops_no_client() {
        let changes = [replication(), vec![catalog::REPLICA_LAG.into()]].concat();
        assert_eq!(rehearse(&changes, |_| {}), Ok(()));
    }

    #[test]
    fn minimum_before_replicas_stops_the_producer() {
        assert_stops(rehearse(&replication(), |steps| steps.rotate_right(1)), 0, "producer shop");
    }

    #[test]
    fn minimum_without_offsets_replicas_stops_the_commits() {
        let omit_offsets = |steps: &mut Vec<Step>| {
            steps.splice(1..3, [Step::AddReplicas(TopicScope::WithoutInternal)]);
        };
        assert_stops(rehearse(&replication(), omit_offsets), 2, "group packers");
    }

    #[test]
    fn replicas_before_brokers_are_rejected() {
        assert_stops(rehearse(&replication(), |steps| steps.swap(0, 1)), 0, "Kafka rejected");
    }

    #[test]
    fn restarted_processes_use_their_new_settings() {
        // By default, the brokers reject a session timeout below 6 s.
        let session = catalog::SHORTER_SESSION.to(4_000).on(&Target::Consumer("packer".into()));
        assert_stops(rehearse(std::slice::from_ref(&session), |_| {}), 0, "group packers");

        let mut bound = catalog::SHORTER_GROUP_SESSION.to(4_000);
        bound.entry.key = "group.min.session.timeout.ms";
        assert_eq!(rehearse(&[replication(), vec![session, bound]].concat(), |_| {}), Ok(()));
    }

    #[test]
    fn restart_without_replicas_stops_the_commits() {
        assert_stops(rehearse(&[catalog::REPLICA_LAG.into()], |_| {}), 0, "stopped committing");
    }
}
