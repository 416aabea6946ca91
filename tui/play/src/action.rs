//! The changes that the user can make to the cluster, and their equivalents on a real Kafka
//! cluster.

use serde::{Deserialize, Serialize};
use tribunal_core::event::counted;
use tribunal_core::ids::ProcessId;
use tribunal_core::trace::narration::join_names;

use crate::cluster_state::{ClusterState, SHARE_GROUP};
use crate::edit::transactions::{Phase, transactional_id};
use crate::setting::{COMPACT, KIP_848, Setting};

/// A change to the cluster. Processes are identified by their displayed names.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum Action {
    Send {
        producer: String,
        key: String,
    },
    /// Starts a producer that sends this many records per second.
    StartLoad(u32),
    StopLoad,
    AddProducer,
    /// Adds a consumer to this group.
    AddConsumer(String),
    AddGroup,
    AddShareGroup,
    RemoveGroup(String),
    AddPartition,
    /// Is always rejected, because Kafka cannot remove a partition.
    RemovePartition,
    AddBroker,
    /// Reassigns the partitions evenly to all brokers.
    Spread,
    /// Closes a client, or decommissions a broker.
    Remove(String),
    Crash(String),
    ReplaceDisk(String),
    Restart(String),
    Pause(String),
    Resume(String),
    Cut {
        process: String,
        peers: Vec<String>,
    },
    /// Repairs every link of a process that was cut.
    Heal(String),
    SkewClock {
        process: String,
        seconds: i32,
    },
    Set(Setting, String),
    /// Sends a record without a value, which deletes its key from a compacted topic.
    SendTombstone {
        producer: String,
        key: String,
    },
    /// Begins a transaction in this producer, which first restarts with a `transactional.id` if it
    /// has none.
    BeginTransaction(String),
    CommitTransaction(String),
    AbortTransaction(String),
}

const SERVER: &str = "--bootstrap-server b1:9092";

fn firewall(verb: &str, peers: &[String]) -> String {
    format!("iptables {verb} INPUT -s {} -j DROP (and OUTPUT)", peers.join(","))
}

impl Action {
    /// Describes the action as an instruction, such as `Crash b1`.
    #[must_use]
    pub fn label(&self) -> String {
        match self {
            Self::Send { key, .. } => format!("Send \"{key}\""),
            Self::StartLoad(rate) => format!("Send {} per second", counted(*rate, "record")),
            Self::StopLoad => "Stop the steady load".to_owned(),
            Self::AddProducer => "Add a producer".to_owned(),
            Self::AddConsumer(group) => format!("Add a consumer to {group}"),
            Self::AddGroup => "Add a consumer group".to_owned(),
            Self::AddShareGroup => "Add a share group".to_owned(),
            Self::RemoveGroup(group) => format!("Remove the group {group}"),
            Self::AddPartition => "Add a partition".to_owned(),
            Self::RemovePartition => "Remove a partition".to_owned(),
            Self::AddBroker => "Add a broker".to_owned(),
            Self::Spread => "Spread the partitions over all brokers".to_owned(),
            Self::Remove(process) => format!("Remove {process}"),
            Self::Crash(process) => format!("Crash {process}"),
            Self::ReplaceDisk(process) => format!("Crash {process} and erase its disk"),
            Self::Restart(process) => format!("Restart {process}"),
            Self::Pause(process) => format!("Pause {process}"),
            Self::Resume(process) => format!("Resume {process}"),
            Self::Cut { process, peers } => format!("Cut {process} off from {}", join_names(peers)),
            Self::Heal(process) => format!("Heal the links of {process}"),
            Self::SkewClock { process, seconds } => {
                format!(
                    "Move the clock of {process} {} s {}",
                    seconds.unsigned_abs(),
                    if *seconds < 0 { "back" } else { "ahead" }
                )
            }
            Self::Set(setting, value) => format!("Set {} to {value}", setting.name()),
            Self::SendTombstone { key, .. } => format!("Send a tombstone for \"{key}\""),
            Self::BeginTransaction(_) => "Begin a transaction".to_owned(),
            Self::CommitTransaction(_) => "Commit the transaction".to_owned(),
            Self::AbortTransaction(_) => "Abort the transaction".to_owned(),
        }
    }

    /// Returns the shell command that causes a fault, which is the same for any cluster.
    #[must_use]
    pub fn shell_command(&self) -> Option<String> {
        Some(match self {
            Self::Crash(_) => "kill -9 PID".to_owned(),
            Self::ReplaceDisk(_) => {
                "kill -9 PID, then delete log.dirs and run kafka-storage.sh format".to_owned()
            }
            Self::Pause(_) => {
                "kill -STOP PID, which acts like a long garbage collection pause".to_owned()
            }
            Self::Resume(_) => "kill -CONT PID".to_owned(),
            Self::Cut { peers, .. } => firewall("-A", peers),
            Self::SkewClock { seconds, .. } => format!("date --set '{seconds:+} seconds'"),
            _ => return None,
        })
    }

    /// Returns the command or the client call that does the same with Apache Kafka.
    pub(crate) fn kafka_equivalent(&self, cluster: &ClusterState<'_>) -> String {
        let topic = cluster.topic();
        let is_server = |name: &str| {
            cluster.find(name).is_some_and(|it| !matches!(it.process, ProcessId::Client(_)))
        };
        let consume = |group: &str| {
            format!(
                "kafka-console-consumer.sh {SERVER} --topic {topic} --group {group} \
                 --from-beginning"
            )
        };
        let share = |group: &str| {
            format!("kafka-console-share-consumer.sh {SERVER} --topic {topic} --group {group}")
        };
        let partitions = |count: usize| {
            format!("kafka-topics.sh {SERVER} --alter --topic {topic} --partitions {count}")
        };
        let reassign = format!(
            "kafka-reassign-partitions.sh {SERVER} --reassignment-json-file plan.json --execute"
        );
        match self {
            Self::Send { key, .. } => {
                format!("producer.send(new ProducerRecord<>(\"{topic}\", \"{key}\", value))")
            }
            Self::SendTombstone { key, .. } => {
                format!("producer.send(new ProducerRecord<>(\"{topic}\", \"{key}\", null))")
            }
            Self::BeginTransaction(producer)
                if cluster.transaction_phase(producer) == Phase::Ready =>
            {
                "producer.beginTransaction()".to_owned()
            }
            Self::BeginTransaction(producer) => {
                format!(
                    "transactional.id={}; producer.initTransactions(); producer.beginTransaction()",
                    transactional_id(producer)
                )
            }
            Self::CommitTransaction(_) => "producer.commitTransaction()".to_owned(),
            Self::AbortTransaction(_) => "producer.abortTransaction()".to_owned(),
            Self::Set(Setting::IsolationLevel, value) => {
                format!("isolation.level={value} in the consumer's configuration")
            }
            Self::StartLoad(rate) => format!(
                "kafka-producer-perf-test.sh {SERVER} --topic {topic} --throughput {rate} \
                 --num-records 100000 --record-size 16"
            ),
            Self::AddProducer => format!("kafka-console-producer.sh {SERVER} --topic {topic}"),
            Self::AddConsumer(group) if cluster.is_share_group(group) => share(group),
            Self::AddConsumer(group) => consume(group),
            Self::AddShareGroup => share(SHARE_GROUP),
            Self::AddGroup => consume(&cluster.next_group()),
            Self::RemoveGroup(_) => "consumer.close() in each member".to_owned(),
            Self::AddPartition => partitions(cluster.partition_count() + 1),
            Self::RemovePartition => partitions(cluster.partition_count().saturating_sub(1)),
            Self::AddBroker => {
                "kafka-server-start.sh server.properties, with a new node.id".to_owned()
            }
            Self::Spread | Self::Set(Setting::ReplicationFactor, _) => reassign,
            Self::Remove(process) if is_server(process) => {
                format!("{reassign}; kafka-server-stop.sh")
            }
            Self::Remove(process) if cluster.consumers().any(|it| it.name == *process) => {
                "consumer.close()".to_owned()
            }
            Self::Remove(_) | Self::StopLoad => "producer.close()".to_owned(),
            Self::Crash(_)
            | Self::ReplaceDisk(_)
            | Self::Pause(_)
            | Self::Resume(_)
            | Self::Cut { .. }
            | Self::SkewClock { .. } => self.shell_command().unwrap_or_default(),
            Self::Restart(process) if is_server(process) => {
                "kafka-server-start.sh server.properties".to_owned()
            }
            Self::Restart(_) => "start the application again".to_owned(),
            Self::Heal(process) => firewall("-D", &cluster.partitioned_from(process)),
            Self::Set(Setting::Acks, value) => {
                format!("acks={value} in the producer's configuration")
            }
            Self::Set(Setting::Assignor, value) if value == KIP_848 => {
                "group.protocol=consumer in the consumer's configuration".into()
            }
            Self::Set(Setting::Assignor, value) => {
                let class = match value.as_str() {
                    "range" => "Range",
                    "roundrobin" => "RoundRobin",
                    _ => "CooperativeSticky",
                };
                format!(
                    "partition.assignment.strategy=org.apache.kafka.clients.consumer.\
                     {class}Assignor"
                )
            }
            Self::Set(Setting::ProcessingTime, value) => {
                format!("{value} of work for each record between two calls of poll()")
            }
            Self::Set(setting, value) => {
                let keys: Vec<String> = topic_keys(*setting, value)
                    .iter()
                    .map(|(key, value)| format!("{key}={value}"))
                    .collect();
                format!(
                    "kafka-configs.sh {SERVER} --alter --topic {topic} --add-config {}",
                    keys.join(",")
                )
            }
        }
    }
}

/// Returns the configuration keys and values for a topic setting.
pub(crate) fn topic_keys(setting: Setting, value: &str) -> Vec<(&'static str, String)> {
    if setting == Setting::CleanupPolicy && value == COMPACT {
        // With the defaults, the active segment stays open for a week, and a tombstone stays for a
        // day.
        let keys = [
            (setting.name(), value),
            ("max.compaction.lag.ms", "5000"),
            ("min.cleanable.dirty.ratio", "0.01"),
            ("delete.retention.ms", "30000"),
        ];
        return keys.map(|(key, value)| (key, value.to_owned())).into();
    }
    // Retention deletes only whole segments, so a short retention needs short segments to have a
    // visible effect.
    let segment = value
        .parse::<u64>()
        .ok()
        .filter(|_| setting == Setting::Retention)
        .map(|ms| ("segment.ms", (ms / 2).to_string()));
    [(setting.name(), value.to_owned())].into_iter().chain(segment).collect()
}
