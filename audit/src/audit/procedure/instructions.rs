//! Spells the steps of a procedure with Kafka's own tools.
//!
//! The audit runs only a sample of the topics and partitions, and its broker IDs can differ from the
//! real ones. The commands therefore read the partitions from the cluster, and take the IDs from a
//! variable.

use tribunal_console::files::quoted;
use tribunal_core::config::{Owner, Release};
use tribunal_core::event::counted;
use tribunal_core::ids::ProcessId;
use tribunal_core::trace::narration::join_names;
use tribunal_core::trial::remedies::{Change, Kind, catalog};

use super::{QUORUM_UPGRADE_RELEASE, REPLICAS, Step, TopicScope, Transition};
use crate::audit::report::abridged;
use crate::audit::subject::is_added_client;

/// The shell variables of the commands, each with its meaning.
pub(in crate::audit) const VARIABLES: [(&str, &str); 3] = [
    ("$BOOTSTRAP", "is the address of a broker, such as kafka-1:9092."),
    ("$BROKERS", "lists the IDs of all brokers, including the new ones, such as 1,2,3."),
    ("$CLUSTER_ID", "is the cluster.id in the meta.properties of an existing server."),
];

const SERVER: &str = "--bootstrap-server $BOOTSTRAP";
/// The number of topics or clients that a title names.
const NAMES_MAX: usize = 4;

/// Reads the output of `kafka-topics.sh --describe`, and prints a plan that adds replicas. Kafka's
/// own `--generate` cannot change a replication factor.
const ADD_REPLICAS: &str = r#"awk -v brokers=$BROKERS '
  BEGIN { n = split(brokers, id, ","); printf "{\"version\":1,\"partitions\":[" }
  $3 == "Partition:" && split($8, ids, ",") < 3 {
    for (i = $4; i < $4 + n && split($8, ids, ",") < 3; i++)
      if (!index("," $8 ",", "," id[i % n + 1] ",")) $8 = $8 "," id[i % n + 1]
    printf "%s{\"topic\":\"%s\",\"partition\":%d,\"replicas\":[%s]}", comma, $2, $4, $8
    comma = "," }
  END { print "]}" }' > plan.json"#;

/// Reads one topic name per line, and prints the file that `--topics-to-move-json-file` expects.
const LIST_TOPICS: &str = r#"awk '
  BEGIN { printf "{\"version\":1,\"topics\":[" }
  { printf "%s{\"topic\":\"%s\"}", (NR > 1 ? "," : ""), $1 }
  END { print "]}" }' > topics.json"#;

/// A step as the operator reads it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(in crate::audit) struct Instruction {
    /// The name of the step's kind in JSON.
    pub kind: &'static str,
    pub title: String,
    /// The topics or clients that the step names.
    pub targets: Vec<String>,
    /// Sentences that complete the title.
    pub notes: Vec<String>,
    /// The lines for a properties file.
    pub properties: Vec<String>,
    /// The shell commands, which can have several lines.
    pub commands: Vec<String>,
    /// The reason why the simulator cannot run the step, as a clause.
    pub obstacle: Option<&'static str>,
    /// A sentence about a race that can stop a client even if the rehearsal has avoided it.
    pub risk: Option<&'static str>,
}

impl Instruction {
    fn new(kind: &'static str, title: impl Into<String>) -> Self {
        Self { kind, title: title.into(), ..Self::default() }
    }

    fn note(mut self, sentence: impl Into<String>) -> Self {
        self.notes.push(sentence.into());
        self
    }

    fn note_if(self, applies: bool, sentence: impl Into<String>) -> Self {
        if applies { self.note(sentence) } else { self }
    }

    fn command(mut self, command: impl Into<String>) -> Self {
        self.commands.push(command.into());
        self
    }

    fn with_properties(self, changes: &[Change]) -> Self {
        Self { properties: changes.iter().map(Change::in_java).collect(), ..self }
    }

    /// Adds the commands that execute `plan.json`.
    fn executing_plan(self) -> Self {
        let tool =
            format!("kafka-reassign-partitions.sh {SERVER} --reassignment-json-file plan.json");
        self.note("Repeat the last command until every reassignment is completed.")
            .command(format!("{tool} --execute"))
            .command(format!("{tool} --verify --preserve-throttles"))
    }

    /// Adds the commands that format and start a new server.
    fn starting_server(self, format_options: &str) -> Self {
        let tool = "kafka-storage.sh format --cluster-id $CLUSTER_ID --config server.properties";
        self.command(format!("{tool}{format_options}"))
            .command("kafka-server-start.sh -daemon server.properties")
    }
}

impl Transition<'_> {
    pub(super) fn instruction(self, step: &Step) -> Instruction {
        let instruction = match step {
            Step::AddBrokers(brokers) => {
                self.add_brokers(&Vec::from_iter(brokers.iter().map(|broker| broker.process())))
            }
            Step::AddReplicas(scope) => add_replicas(scope),
            Step::SetCreationDefaults(changes) => {
                Instruction::new("edit-servers", "Set this in server.properties on every server.")
                    .note("No restart is needed, because it applies only when a topic is created.")
                    .with_properties(changes)
            }
            Step::AlterCluster(change) => alter_cluster(change),
            Step::AlterTopics(change, topics) => alter_topics(change, topics),
            Step::RestartClients(changes, ids) => restart_clients(changes, ids),
            Step::MoveToVolumes => Instruction::new(
                "move-to-volumes",
                "Move each server's data to a persistent volume.",
            )
            .note("Stop only the Kafka process, because a replaced server loses its data.")
            .note("Copy its log directories to the volume, and start it from there.")
            .one_at_a_time(),
            Step::RestartServers(changes) => {
                let title =
                    "Set this in server.properties on every server, and restart the servers.";
                self.restarting(Instruction::new("restart-servers", title).with_properties(changes))
            }
            Step::MoveToRacks => self.move_to_racks(),
            Step::SpreadReplicas => spread_replicas(),
            Step::Migrate(release) => {
                Instruction::new("migrate", format!("Upgrade the cluster to Kafka {release}."))
                    .note("First upgrade to Kafka 3.9, and migrate from ZooKeeper if you use it.")
                    .note("Follow the upgrade notes of each release in Kafka's documentation.")
            }
            Step::Upgrade(release) => {
                let title =
                    format!("Install Kafka {release} on every server, and restart the servers.");
                let instruction = Instruction::new("upgrade", title);
                self.restarting(instruction.note_if(
                    self.may_use_zookeeper(),
                    "A cluster with ZooKeeper must first migrate to KRaft with Kafka 3.9.",
                ))
            }
            Step::FinalizeUpgrade(release) => {
                Instruction::new("finalize-upgrade", "Enable the features of the new release.")
                    .note("You cannot return to the old release afterward.")
                    .command(format!(
                        "kafka-features.sh {SERVER} upgrade --release-version {release}"
                    ))
            }
            Step::AddControllers(count) => self.add_controllers(*count),
        };
        Instruction { obstacle: self.obstacle(step), ..instruction }
    }

    fn may_use_zookeeper(self) -> bool {
        let scenario = &self.before.scenario;
        scenario.cluster_release() < Release { major: 4, minor: 0 } && !scenario.cluster.is_combined
    }

    fn add_brokers(self, brokers: &[ProcessId]) -> Instruction {
        let title = format!("Add {}.", counted(brokers.len(), "broker"));
        let racks = Vec::from_iter(brokers.iter().filter_map(|broker| self.new_rack(*broker)));
        let instruction = Instruction::new("add-brokers", title)
            .note(
                "Copy a broker's server.properties, with an unused node.id and the new listeners.",
            )
            .note_if(!racks.is_empty(), format!("Set broker.rack to {}.", join_names(&racks)))
            .note_if(self.may_use_zookeeper(), "With ZooKeeper, set broker.id and skip the format.")
            .starting_server("");
        let mut properties = Vec::new();
        if self.before.scenario.cluster.is_combined {
            properties.push("process.roles=broker".to_owned());
        }
        Instruction { properties, ..instruction }
    }

    fn add_controllers(self, count: u16) -> Instruction {
        let title = format!("Add {}, one at a time.", counted(count, "controller"));
        let release = self.before.scenario.cluster_release();
        let cluster = &self.after.scenario.cluster;
        let voters = cluster.voters().into_iter().skip((cluster.voters - count).into());
        let racks = Vec::from_iter(voters.filter_map(|voter| cluster.rack_of(voter)));
        let instruction = Instruction::new("add-controllers", title)
            .note_if(
                release < QUORUM_UPGRADE_RELEASE,
                format!("Kafka {release} cannot extend a static quorum, so first upgrade to 4.1 or later."),
            )
            .note("Run the first command once, unless kraft.version is already 1.")
            .note("Give each new controller an unused node.id and a listener with its host name.")
            .note("Give it controller.quorum.bootstrap.servers instead of controller.quorum.voters.")
            .note_if(!racks.is_empty(), format!("Place the new controllers in {}.", join_names(&racks)))
            .note("Afterward, list all controllers in that key on every server.")
            .command(format!("kafka-features.sh {SERVER} upgrade --feature kraft.version=1"))
            .starting_server(" --no-initial-controllers")
            .command(format!(
                "kafka-metadata-quorum.sh {SERVER} --command-config server.properties add-controller"
            ));
        Instruction { properties: vec!["process.roles=controller".to_owned()], ..instruction }
    }

    fn move_to_racks(self) -> Instruction {
        let mut instruction = Instruction::new(
            "move-to-racks",
            "Spread the servers over three racks, with their disks.",
        );
        let racks = self.after.scenario.cluster.all_racks();
        for rack in &racks {
            let servers = self.before.servers().into_iter();
            let members = servers.filter(|server| self.new_rack(*server).as_ref() == Some(rack));
            let members = Vec::from_iter(members.map(|server| server.to_string()));
            let sentence = format!("Move {} to {rack}.", abridged(&members, 3 * NAMES_MAX));
            instruction = instruction.note_if(!members.is_empty(), sentence);
        }
        self.restarting(instruction.note("Set broker.rack in server.properties to the new rack."))
    }

    fn restarting(self, instruction: Instruction) -> Instruction {
        let warning = "Restart only the Kafka process, because a replaced server loses its data.";
        let instruction = instruction.note_if(!self.after.ephemeral.is_empty(), warning);
        // KIP-841 keeps such a broker out of the ISR.
        let has_race = self.before.scenario.variants.word("isr-eligibility") == Some("any");
        let race =
            "Before Kafka 3.3, a broker that is shutting down can rejoin the ISR and block writes.";
        Instruction { risk: has_race.then_some(race), ..instruction.one_at_a_time() }
    }
}

impl Instruction {
    fn one_at_a_time(self) -> Self {
        self.note("Stop one server at a time with SIGTERM, which is a controlled shutdown.")
            .note("Continue when the first command prints nothing, and the second shows no lag.")
            .command(format!("kafka-topics.sh {SERVER} --describe --under-replicated-partitions"))
            .command(format!("kafka-metadata-quorum.sh {SERVER} describe --replication"))
    }
}

fn add_replicas(scope: &TopicScope) -> Instruction {
    let (topics, filter) = match scope {
        TopicScope::All => ("every topic, including the internal ones,".to_owned(), String::new()),
        TopicScope::WithoutInternal => ("every topic".to_owned(), " --exclude-internal".to_owned()),
        TopicScope::Internal(topics) => {
            (join_names(topics), format!(" --topic {}", quoted(&topics.join("|"))))
        }
    };
    Instruction::new("add-replicas", format!("Give {topics} at least {REPLICAS} replicas."))
        .command(format!("kafka-topics.sh {SERVER} --describe{filter} | {ADD_REPLICAS}"))
        .executing_plan()
}

fn spread_replicas() -> Instruction {
    Instruction::new("spread-replicas", "Spread the replicas of every topic over the racks.")
        .command(format!("kafka-topics.sh {SERVER} --list | {LIST_TOPICS}"))
        .command(format!(
            "kafka-reassign-partitions.sh {SERVER} --generate --broker-list $BROKERS \\\n  \
             --topics-to-move-json-file topics.json | tail -n 1 > plan.json"
        ))
        .executing_plan()
}

fn alter_cluster(change: &Change) -> Instruction {
    let setting = change.in_java();
    let mut instruction =
        Instruction::new("alter-cluster", format!("Set {setting} for the cluster."));
    if change.entry == catalog::HIGHER_MIN_ISR {
        instruction = instruction
            .note("First add replicas to any topic that the first command prints.")
            .note(format!("Create new topics with {REPLICAS} replicas too."))
            .command(format!(
                "kafka-topics.sh {SERVER} --describe | grep -w 'ReplicationFactor: [12]'"
            ));
    }
    instruction.command(format!(
        "kafka-configs.sh {SERVER} --alter --entity-type brokers --entity-default --add-config {setting}"
    ))
}

fn alter_topics(change: &Change, topics: &[String]) -> Instruction {
    let setting = change.in_java();
    let alter = |topic: &str| {
        format!("kafka-configs.sh {SERVER} --alter --topic {topic} --add-config {setting}")
    };
    let (noun, command) = match topics {
        [topic] => ("topic", alter(topic)),
        _ => (
            "topics",
            format!("for topic in {}; do\n  {}\ndone", topics.join(" "), alter("$topic")),
        ),
    };
    let title = format!("Set {setting} on the {noun} {}.", abridged(topics, NAMES_MAX));
    Instruction { targets: topics.to_vec(), ..Instruction::new("alter-topics", title) }
        .command(command)
}

fn restart_clients(changes: &[Change], ids: &[String]) -> Instruction {
    let kind = changes.first().map_or(Owner::Consumer, Change::owner).as_str();
    let (added, known): (Vec<String>, Vec<String>) =
        ids.iter().cloned().partition(|id| is_added_client(id));
    let mut clients = match known.len() {
        0 => Vec::new(),
        1 => vec![format!("the {kind} {}", abridged(&known, 1))],
        _ => vec![format!("the {kind}s {}", abridged(&known, NAMES_MAX))],
    };
    if !added.is_empty() {
        clients.push(format!("the {kind}s that no file describes"));
    }
    let title = format!("Change {}, and restart one instance at a time.", join_names(&clients));
    let mut instruction =
        Instruction { targets: ids.to_vec(), ..Instruction::new("restart-clients", title) };
    for change in changes {
        if let Kind::Application(action) = change.entry.kind {
            instruction = instruction.note(format!("In the code, {action}."));
            continue;
        }
        let setting = change.in_java();
        if let Some(other) = change.in_librdkafka().filter(|other| *other != setting) {
            instruction = instruction.note(format!("In librdkafka, set {other}."));
        }
        instruction.properties.push(setting);
    }
    instruction
}
