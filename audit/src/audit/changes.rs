//! Selects the remedies of the catalog that may prevent each kind of damage.

use tribunal_core::config::{GroupProtocol, Release, TopicConfig};
use tribunal_core::protocol::NewTopic;
use tribunal_core::scenario::{ConsumerSpec, ProcessingGuarantee};
use tribunal_core::sorted::SortedSet;
use tribunal_core::trial::remedies::{self, Entry, Remedy, Target, catalog};

use super::Setting;
use super::placement::max_replicas_per_rack;
use super::procedure::{needs_restart, spreads_replicas};
use super::subject::{AuditedCluster, effective_config, has_short_retention};
use tribunal_core::check::Harm;

/// A remedy in the form that the audit simulates and prints.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Change {
    /// The change in Kafka's terms, such as `on the producer shop, set acks=all`.
    pub description: String,
    /// The drawback of the change, as a complete sentence.
    pub cost: &'static str,
    pub settings: Vec<Setting>,
    /// The entries of the catalog, each for one topic or client.
    pub parts: Vec<remedies::Change>,
}

/// The changes that form one remedy, including those that the cluster already has.
type Candidate = Vec<remedies::Change>;

/// Returns the changes for a kind of damage. Cheap changes come first, and changes that only treat
/// a symptom come last.
pub(super) fn candidates(cluster: &AuditedCluster, damage: Harm, is_normal: bool) -> Vec<Change> {
    let candidates = Candidates { cluster };
    let all = match damage {
        // More replicas cannot reduce the damage that a fully replicated cluster also has.
        Harm::Reprocessed if is_normal => vec![candidates.commit_each_record()],
        _ if is_normal => candidates.for_failover(),
        _ => candidates.for_damage(damage),
    };
    let (mut changes, mut seen) = (Vec::new(), SortedSet::new());
    for remedy in all.into_iter().filter_map(|candidate| candidates.remedy(candidate)) {
        let settings = candidates.settings(&remedy);
        if seen.insert(settings.clone()) {
            let description = remedy.clauses(true);
            changes.push(Change {
                description,
                cost: remedy.cost,
                settings,
                parts: remedy.changes,
            });
        }
    }
    changes
}

struct Candidates<'c> {
    cluster: &'c AuditedCluster,
}

fn only_if(is_needed: bool, change: impl Into<remedies::Change>) -> Candidate {
    Vec::from_iter(is_needed.then(|| change.into()))
}

impl Candidates<'_> {
    /// Returns `None` if the cluster already has all of the changes.
    fn remedy(&self, mut candidate: Candidate) -> Option<Remedy> {
        let scenario = &self.cluster.scenario;
        let needed = Remedy::new(scenario, candidate.clone())?.changes;
        let restarts = needed.iter().any(needs_restart);
        if restarts {
            candidate.extend(self.for_rolling_restart());
        }
        // Without these settings, a producer fails its sends or loses records when a leader moves.
        if restarts || spreads_replicas(self.cluster, &needed) {
            candidate.extend(self.producers(catalog::ACKS_ALL));
            candidate.extend(self.producers(catalog::RETRIES));
        }
        let mut distinct = Candidate::new();
        for change in candidate {
            if !distinct.contains(&change) {
                distinct.push(change);
            }
        }
        Remedy::new(scenario, distinct)
    }

    /// Returns the changes that keep every partition writable while one broker restarts.
    fn for_rolling_restart(&self) -> Candidate {
        let mut changes = self.topics(catalog::REPLICAS, &|topic, _| topic.replication_factor < 3);
        changes.push(catalog::OFFSETS_REPLICAS.into());
        changes.extend(only_if(self.cluster.has_transactions(), catalog::TRANSACTIONS_REPLICAS));
        [self.with_three_brokers(changes), self.lower_minimum()].concat()
    }

    /// Returns the settings of a remedy, with `*` for a change to all topics or clients of a kind.
    fn settings(&self, remedy: &Remedy) -> Vec<Setting> {
        let mut settings = Vec::new();
        for change in &remedy.changes {
            let (all, any) = match &change.target {
                Target::Topic(_) => {
                    (self.topics(change.clone(), &|_, _| true), Target::Topic("*".into()))
                }
                Target::Producer(_) => {
                    (self.producers(change.clone()), Target::Producer("*".into()))
                }
                Target::Consumer(_) => {
                    (self.consumers(change.clone(), &|_| true), Target::Consumer("*".into()))
                }
                other => (Vec::new(), other.clone()),
            };
            let is_common = all.iter().all(|other| remedy.changes.contains(other));
            let setting =
                change.clone().on(if is_common { &any } else { &change.target }).setting();
            if !settings.contains(&setting) {
                settings.push(setting);
            }
        }
        settings
    }

    fn for_damage(&self, damage: Harm) -> Vec<Candidate> {
        let is_old = self.cluster.scenario.cluster_release() < Release { major: 3, minor: 3 };
        let upgrade = if is_old { catalog::MIGRATION } else { catalog::UPGRADE };
        let upgrade = vec![upgrade.to(Release::latest())];
        let flush = [vec![catalog::FLUSH_ALL.into()], self.overriding(catalog::FLUSH)].concat();
        let earliest = self.consumers(catalog::RESET_TO_EARLIEST, &|_| true);
        let redundant = self.for_redundancy();
        let against_loss =
            [self.for_durability(), redundant.clone(), vec![upgrade.clone(), flush]].concat();
        match damage {
            Harm::Lost => against_loss,
            Harm::Stalled => [against_loss, vec![earliest]].concat(),
            Harm::Skipped => [self.against_skips(), against_loss, vec![earliest]].concat(),
            Harm::FailedSends => {
                let timeout = self.seconds(catalog::DELIVERY_TIMEOUT, 120);
                let retries = vec![self.producers(catalog::RETRIES)];
                [retries, redundant, vec![self.lower_minimum(), self.producers(timeout)]].concat()
            }
            Harm::Duplicated => vec![self.producers(catalog::IDEMPOTENCE), upgrade],
            Harm::Reprocessed => [against_loss, vec![self.commit_each_record()]].concat(),
            _ => [redundant, vec![self.lower_minimum()], self.for_failover()].concat(),
        }
    }

    fn seconds(&self, entry: Entry, seconds: u64) -> remedies::Change {
        entry.to(self.cluster.seconds(seconds).as_millis())
    }

    fn topics(
        &self,
        change: impl Into<remedies::Change>,
        needs: &dyn Fn(&NewTopic, &TopicConfig) -> bool,
    ) -> Candidate {
        let (scenario, change) = (&self.cluster.scenario, change.into());
        let topics =
            scenario.topics.iter().filter(|topic| needs(topic, &effective_config(scenario, topic)));
        topics.map(|topic| change.clone().on(&Target::Topic(topic.name.clone()))).collect()
    }

    /// Applies an entry to the topics on which the brokers' default has no effect.
    fn overriding(&self, entry: Entry) -> Candidate {
        self.topics(entry, &|topic, _| topic.config.iter().any(|(key, _)| key == entry.key))
    }

    fn producers(&self, change: impl Into<remedies::Change>) -> Candidate {
        let (all, change) = (self.cluster.producers().into_iter(), change.into());
        all.map(|(id, _)| change.clone().on(&Target::Producer(id))).collect()
    }

    fn consumers(
        &self,
        change: impl Into<remedies::Change>,
        needs: &dyn Fn(&ConsumerSpec) -> bool,
    ) -> Candidate {
        let (all, change) =
            (self.cluster.scenario.consumers.iter().filter(|spec| needs(spec)), change.into());
        let names =
            SortedSet::from_iter(all.map(|spec| spec.crew.as_ref().unwrap_or(&spec.setup.name)));
        names.into_iter().map(|name| change.clone().on(&Target::Consumer(name.clone()))).collect()
    }

    /// Adds the brokers that three replicas need, unless the cluster already has all the changes.
    fn with_three_brokers(&self, changes: Candidate) -> Candidate {
        let is_needed = Remedy::new(&self.cluster.scenario, changes.clone()).is_some();
        [changes, only_if(is_needed, catalog::BROKERS)].concat()
    }

    fn three_replicas(&self) -> Candidate {
        self.with_three_brokers(
            self.topics(catalog::REPLICAS, &|topic, _| topic.replication_factor < 3),
        )
    }

    /// Raises the cluster's `min.insync.replicas`, with enough replicas for one broker to fail.
    fn cluster_minimum(&self) -> Candidate {
        let mut changes = vec![catalog::HIGHER_MIN_ISR.into()];
        if Remedy::new(&self.cluster.scenario, changes.clone()).is_some() {
            changes.push(catalog::OFFSETS_REPLICAS.into());
            changes
                .extend(self.topics(catalog::REPLICAS, &|topic, _| topic.replication_factor < 3));
        }
        changes
    }

    fn for_durability(&self) -> Vec<Candidate> {
        let min_isr =
            self.topics(catalog::HIGHER_MIN_ISR, &|_, config| config.min_insync_replicas < 2);
        // With two replicas, `min.insync.replicas=2` would stop all writes whenever one broker is
        // down.
        let replicas = if min_isr.is_empty() { Vec::new() } else { self.three_replicas() };
        let is_replicated = self.three_replicas().is_empty()
            && self.cluster.scenario.cluster.config.offsets_topic_replication >= 3;
        vec![
            only_if(!self.cluster.ephemeral.is_empty(), catalog::PERSISTENT_STORAGE),
            self.producers(catalog::ACKS_ALL),
            [vec![catalog::CLEAN_ELECTIONS.into()], self.overriding(catalog::CLEAN_ELECTIONS)]
                .concat(),
            // The cluster's minimum also applies to `__consumer_offsets`.
            only_if(is_replicated, catalog::HIGHER_MIN_ISR),
            [replicas, min_isr].concat(),
        ]
    }

    fn for_redundancy(&self) -> Vec<Candidate> {
        let (scenario, cluster) = (&self.cluster.scenario, &self.cluster.scenario.cluster);
        let racks: SortedSet<&String> = cluster.racks.iter().collect();
        let voters = cluster.controllers();
        let is_quorum_exposed = !racks.is_empty()
            && 2 * max_replicas_per_rack(&voters, |voter| cluster.rack_of(*voter)) >= voters.len();
        let has_new_racks = (1..3).contains(&racks.len()) || is_quorum_exposed;
        let mut spread = only_if(has_new_racks, catalog::RACKS);
        for topic in &scenario.topics {
            let is_crowded = topic.assignment.iter().any(|replicas| {
                max_replicas_per_rack(replicas, |broker| self.cluster.rack_of(*broker)) > 1
            });
            let placement = catalog::PLACEMENT.to(topic.replication_factor.max(3));
            spread.extend(only_if(
                has_new_racks || is_crowded,
                placement.on(&Target::Topic(topic.name.clone())),
            ));
        }
        let transactions = [catalog::TRANSACTIONS_REPLICAS, catalog::TRANSACTIONS_MIN_ISR]
            .map(|entry| only_if(self.cluster.has_transactions(), entry));
        vec![
            self.three_replicas(),
            self.with_three_brokers(vec![catalog::OFFSETS_REPLICAS.into()]),
            self.with_three_brokers(transactions.concat()),
            self.with_three_brokers(self.cluster_minimum()),
            vec![catalog::CONTROLLERS.into()],
            self.with_three_brokers(spread),
        ]
    }

    fn commit_mode(&self, mode: Entry, needs: &dyn Fn(&ConsumerSpec) -> bool) -> Candidate {
        [mode, catalog::PROCESS_INLINE].map(|entry| self.consumers(entry, needs)).concat()
    }

    fn commit_each_record(&self) -> Candidate {
        self.commit_mode(catalog::COMMIT_EACH, &|spec| {
            spec.promise != ProcessingGuarantee::ExactlyOnce
        })
    }

    fn against_skips(&self) -> Vec<Candidate> {
        let commits_early = |spec: &ConsumerSpec| {
            spec.promise == ProcessingGuarantee::AtMostOnce || spec.setup.application.hands_over
        };
        let retention = [catalog::RETENTION_TIME, catalog::RETENTION_SIZE]
            .map(|entry| self.topics(entry, &|_, config| has_short_retention(config)));
        vec![self.commit_mode(catalog::COMMIT_AFTER, &commits_early), retention.concat()]
    }

    /// Sets `min.insync.replicas` one below the replication factor.
    fn lower_minimum(&self) -> Candidate {
        let scenario = &self.cluster.scenario;
        let offsets = scenario.cluster.config.offsets_topic_replication;
        let mut changes = only_if(offsets >= 3, catalog::LOWER_MIN_ISR.to(offsets - 1));
        for topic in scenario.topics.iter().filter(|topic| topic.replication_factor >= 3) {
            let minimum = catalog::LOWER_MIN_ISR.to(topic.replication_factor - 1);
            changes.push(minimum.on(&Target::Topic(topic.name.clone())));
        }
        changes
    }

    fn for_failover(&self) -> Vec<Candidate> {
        let scenario = &self.cluster.scenario;
        let on_clients = |entry, seconds| {
            let change = self.seconds(entry, seconds);
            [self.producers(change.clone()), self.consumers(change, &|_| true)].concat()
        };
        let is_classic =
            |spec: &ConsumerSpec| spec.setup.config.group_protocol == GroupProtocol::Classic;
        let session =
            self.cluster.seconds(10).max(scenario.cluster.config.group_min_session_timeout);
        vec![
            vec![self.seconds(catalog::BROKER_SESSION, 9)],
            on_clients(catalog::REQUEST_TIMEOUT, 5),
            self.consumers(catalog::SHORTER_SESSION.to(session.as_millis()), &is_classic),
            only_if(
                !scenario.consumers.iter().all(is_classic),
                self.seconds(catalog::SHORTER_GROUP_SESSION, 10),
            ),
            on_clients(catalog::CONNECTION_TIMEOUT, 10),
            on_clients(catalog::METADATA_AGE, 5),
            vec![self.seconds(catalog::REPLICA_LAG, 10)],
        ]
    }
}
