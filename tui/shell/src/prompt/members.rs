//! `start consumer`, `consume … &` and `stop`: background consumers that keep running between
//! commands. After each command, the shell prints the records that these consumers read and the
//! partitions that were assigned to them or revoked.
//!
//! Kafka differs: simulated time is paused between commands, so a consumer makes progress only
//! during a command or a `wait`, and briefly afterward.

use std::fmt::{self, Write as _};

use tribunal_core::error::ErrorCode;
use tribunal_core::event::{ClientFact, Event, Fact, ShareFact};
use tribunal_core::ids::ProcessId;
use tribunal_core::live::ShareConsumerOptions;
use tribunal_core::time::Duration;

use super::admin;
use super::cluster::PromptCluster;
use super::commands::{LineAction, usage_error};
use super::consume::{ConsumeRequest, consumer};
use super::error::CommandError;
use super::faults;
use super::formatter::{self, Formatter, RecordSource};
use super::options::{AllowedOptions, Options};

/// The time limit for a new member to receive its assignment. The rebalance has to wait for the
/// other members' next heartbeats.
const JOIN_TIMEOUT: Duration = Duration::from_secs(15);
/// The time for which background consumers keep running after each command. A newly acknowledged
/// record reaches these consumers within a few milliseconds.
const BACKGROUND_RUN_TIME: Duration = Duration::from_millis(100);

pub(super) const OPTIONS: AllowedOptions = AllowedOptions {
    valued: "group isolation-level share-group fails-on",
    flags: "from-beginning",
    ..AllowedOptions::NONE
};

/// A background consumer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct BackgroundConsumer {
    pub(super) name: String,
    process: ProcessId,
    topic: String,
    group: Option<String>,
    is_share_consumer: bool,
    formatter: Formatter,
}

impl fmt::Display for BackgroundConsumer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "consuming {}", self.topic)?;
        let kind = if self.is_share_consumer { "share group" } else { "group" };
        self.group.as_ref().map_or(Ok(()), |group| write!(f, " in {kind} {group}"))
    }
}

/// Parses `start consumer [NAME] [TOPIC]`.
pub(super) fn read_start(options: &mut Options) -> Result<LineAction, CommandError> {
    let Some(("consumer", description)) =
        options.words.split_first().map(|(first, rest)| (first.as_str(), rest.to_vec()))
    else {
        return Err(usage_error("start"));
    };
    if description.len() > 2 {
        return Err(usage_error("start"));
    }
    let share_group = options.get("share-group").map(str::to_owned);
    let fails_on = options.get("fails-on").map(str::to_owned);
    match (
        &share_group,
        ["group", "from-beginning", "isolation-level"].into_iter().find(|name| options.has(name)),
    ) {
        (Some(_), Some(name)) => {
            return Err(CommandError::invalid(format!(
                "--{name} cannot be used with --share-group"
            )));
        }
        (None, _) if fails_on.is_some() => {
            return Err(CommandError::invalid("--fails-on requires --share-group"));
        }
        _ => {}
    }
    let level = options
        .get("isolation-level")
        .map(|level| ("isolation.level".to_owned(), level.to_owned()));
    let request = ConsumeRequest {
        group: options.get("group").map(str::to_owned),
        from_beginning: options.has("from-beginning"),
        config: level.into_iter().collect(),
        ..ConsumeRequest::default()
    };
    LineAction::run(move |cluster| {
        let (name, topic) = match description.as_slice() {
            [name, topic] => (Some(name.clone()), topic.clone()),
            [topic] if cluster.topics.contains(topic) => (None, topic.clone()),
            description => (description.first().cloned(), only_topic(cluster)?),
        };
        let Some(group) = share_group else {
            return start(cluster, name.as_deref(), &ConsumeRequest { topic, ..request });
        };
        let mut consumer = ShareConsumerOptions::new(&group, &topic);
        consumer.fails_on = fails_on;
        start_share_consumer(cluster, name.as_deref(), consumer)
    })
}

/// Returns the only topic, or an error unless exactly one topic exists.
fn only_topic(cluster: &PromptCluster) -> Result<String, CommandError> {
    match cluster.topics.as_slice() {
        [topic] => Ok(topic.clone()),
        [] => Err(CommandError::invalid(
            "no topic exists yet; create one with `topics create NAME` or `produce TOPIC VALUE`",
        )),
        topics => {
            let topics = topics.join(", ");
            Err(CommandError::invalid(format!(
                "specify a topic, as in `start consumer c1 TOPIC`; the topics are {topics}"
            )))
        }
    }
}

/// Starts a background consumer and waits until its group has assigned partitions to it.
pub(super) fn start(
    cluster: &mut PromptCluster,
    name: Option<&str>,
    request: &ConsumeRequest,
) -> Result<String, CommandError> {
    if request.max_messages.is_some() || request.idle_timeout.is_some() {
        return Err(CommandError::invalid(
            "--max-messages and --timeout-ms cannot be used with a background consumer",
        ));
    }
    if let Some(group) = &request.group {
        admin::check_group_id(group)?;
        super::cluster::push_unique(&mut cluster.groups, group);
    }
    let mut bounds = admin::bounds(&mut cluster.live, &request.topic)?;
    if let Some(selected) = request.partition {
        bounds.partitions.retain(|partition, _| partition.0 == selected);
        if bounds.partitions.is_empty() {
            let partition_name = format!("{}-{selected}", request.topic);
            return Err(CommandError::from_code(
                ErrorCode::UnknownTopicOrPartition,
                &partition_name,
            ));
        }
    }
    let consumer_options = consumer(request, &bounds)?;
    let started = cluster.live.start_member(name, &consumer_options);
    let (name, process) = started
        .map_err(|error| CommandError::from_scenario_error(ErrorCode::InvalidRequest, &error))?;
    if request.group.is_some() {
        let is_assigned = |event: &Event| {
            event.process == process
                && matches!(event.fact, Fact::Client(ClientFact::PartitionsAssigned { .. }))
        };
        cluster.live.run_for(JOIN_TIMEOUT, is_assigned);
    }
    let (topic, group, formatter) =
        (request.topic.clone(), request.group.clone(), request.formatter.clone());
    Ok(register(
        cluster,
        BackgroundConsumer { name, process, topic, group, is_share_consumer: false, formatter },
    ))
}

/// Starts a share consumer and waits until it can receive the records that are produced from then
/// on.
fn start_share_consumer(
    cluster: &mut PromptCluster,
    name: Option<&str>,
    consumer: ShareConsumerOptions,
) -> Result<String, CommandError> {
    admin::check_group_id(&consumer.group)?;
    admin::bounds(&mut cluster.live, &consumer.topic)?;
    let started = cluster.live.start_share_member(name, &consumer);
    let (name, process) = started
        .map_err(|error| CommandError::from_scenario_error(ErrorCode::InvalidRequest, &error))?;
    cluster.live.run_for(JOIN_TIMEOUT, |event| match &event.fact {
        Fact::Share(ShareFact::ShareAssignmentDecided { group, assignment }) => {
            **group == consumer.group
                && assignment.members.iter().any(|(_, partitions)| !partitions.is_empty())
        }
        _ => false,
    });
    let (topic, group) = (consumer.topic, Some(consumer.group));
    Ok(register(
        cluster,
        BackgroundConsumer {
            name,
            process,
            topic,
            group,
            is_share_consumer: true,
            formatter: Formatter::Location,
        },
    ))
}

fn register(cluster: &mut PromptCluster, member: BackgroundConsumer) -> String {
    let text = format!(
        "{}  {} started, {member} until `stop {}`",
        cluster.live.now(),
        member.name,
        member.name
    );
    cluster.consumers.push(member);
    text
}

/// Parses `stop NAME`, which stops a background consumer or a server.
pub(super) fn read_stop(options: &mut Options) -> Result<LineAction, CommandError> {
    // Also accept `stop consumer c1`, which mirrors `start consumer c1`.
    let description =
        options.words.strip_prefix(&["consumer".to_owned()]).unwrap_or(&options.words);
    if description.iter().any(|name| faults::is_server(name)) {
        return faults::stop_servers(options);
    }
    let [name] = description else { return Err(usage_error("stop")) };
    let name = name.clone();
    LineAction::run(move |cluster| {
        let Some(index) = cluster.consumers.iter().position(|member| member.name == name) else {
            let names: Vec<&str> =
                cluster.consumers.iter().map(|member| member.name.as_str()).collect();
            let hint = if names.is_empty() {
                "no background consumers are running".to_owned()
            } else {
                format!("the background consumers are {}", names.join(", "))
            };
            return Err(CommandError::invalid(format!(
                "unknown background consumer `{name}`; {hint}"
            )));
        };
        let member = cluster.consumers.remove(index);
        if cluster.live.is_named_up(&member.name) == Some(true) {
            let stopped =
                cluster.live.stop_consumer(&member.name, member.process, member.group.is_some());
            stopped.map_err(|error| {
                CommandError::from_scenario_error(ErrorCode::InvalidRequest, &error)
            })?;
        }
        Ok(format!("{}  {} stopped", cluster.live.now(), member.name))
    })
}

/// Runs the background consumers briefly and returns a report of their activity. `new_events`
/// contains the events that occurred during the command.
pub(super) fn run_background(cluster: &mut PromptCluster, mut new_events: Vec<Event>) -> String {
    if cluster.consumers.is_empty() {
        return String::new();
    }
    cluster.live.wait(BACKGROUND_RUN_TIME);
    new_events.extend(cluster.live.take_notifications());
    let mut text = String::new();
    for event in &new_events {
        let Some(member) = cluster.consumers.iter().find(|member| member.process == event.process)
        else {
            continue;
        };
        let (name, topic, formatter) =
            (member.name.clone(), member.topic.clone(), member.formatter.clone());
        match &event.fact {
            Fact::Share(ShareFact::ShareRecordProcessed {
                partition,
                offset,
                delivery_count,
                ..
            }) => {
                let record = formatter::with_location(&cluster.live, &topic, *partition, *offset);
                let redelivery_note = if *delivery_count > 1 {
                    format!("  (delivery {delivery_count})")
                } else {
                    String::new()
                };
                writeln!(text, "{name}  {}{redelivery_note}", record.trim_end_matches('\n'))
                    .expect("writing to a `String` cannot fail");
            }
            Fact::Client(ClientFact::PollReturned { poll }) => {
                let from = RecordSource {
                    topic: &topic,
                    partition: poll.partition,
                    timestamp_type: "CreateTime",
                };
                for record in &poll.records {
                    write!(text, "{name}  {}", formatter.format(&mut cluster.live, &from, record))
                        .expect("writing to a `String` cannot fail");
                }
            }
            _ => {
                let description = event.text(cluster.live.names(), &[]).words;
                writeln!(text, "{name}  {description} ({})", event.at)
                    .expect("writing to a `String` cannot fail");
            }
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use crate::prompt::PromptSession;

    /// Executes each line in the shell session and returns the output of the last line.
    fn last_output(session: &mut PromptSession, lines: &[&str]) -> String {
        lines.iter().map(|line| session.execute(line).text).last().unwrap_or_default()
    }

    #[test]
    fn second_background_consumer_triggers_rebalance() {
        let mut session = PromptSession::new(1);
        let started = last_output(
            &mut session,
            &[
                "topics create t --partitions 2 --replication-factor 3",
                "start consumer c1 --group g",
            ],
        );
        assert!(
            started.contains("c1 started") && started.contains("c1  is assigned t-0, t-1"),
            "{started}"
        );
        assert_eq!(
            last_output(&mut session, &["produce t --partition 0 x"]),
            "t-0 at offset 0\nc1  t-0 @0  x"
        );
        let joined = last_output(&mut session, &["consume t --group g &"]);
        assert!(
            joined.contains("c1  revokes t-0, t-1") && joined.contains("c2  is assigned t-1"),
            "{joined}"
        );
        let output = last_output(&mut session, &["crash c1", "wait 1m"]);
        assert!(output.contains("c2  is assigned t-0, t-1"), "{output}");
        let status = last_output(&mut session, &["status"]);
        assert!(
            status.contains("c1  down, consuming t in group g") && status.contains("c2  up"),
            "{status}"
        );
        assert!(last_output(&mut session, &["stop c2"]).contains("c2 stopped"));
    }

    #[test]
    fn share_group_distributes_records_and_limits_delivery_attempts() {
        let mut session = PromptSession::new(1);
        let start = |name| format!("start consumer {name} --share-group g --fails-on bad");
        let started = last_output(
            &mut session,
            &["topics create t --replication-factor 3", &start("w1"), &start("w2")],
        );
        assert!(started.contains("w2 started, consuming t in share group g"), "{started}");
        let output =
            ["produce t x", "produce t y"].map(|line| session.execute(line).text).join("\n");
        assert!(
            ["w1  t-0 @", "w2  t-0 @", "@0  x", "@1  y"].iter().all(|part| output.contains(part)),
            "{output}"
        );
        let failed = ["produce t bad", "wait 5s"].map(|line| session.execute(line).text).join("\n");
        assert_eq!(failed.matches("fails to process offset 2").count(), 5, "{failed}");
        assert!(last_output(&mut session, &["stop w1", "produce t z"]).contains("w2  t-0 @3  z"));
        assert!(
            last_output(&mut session, &["start consumer --group g"])
                .contains("both a consumer group and a share group")
        );
    }

    #[test]
    fn invalid_background_consumer_commands_are_rejected_with_reason() {
        let mut session = PromptSession::new(1);
        for (line, expected) in [
            ("start consumer", "no topic exists yet"),
            ("start", "usage"),
            (
                "start consumer --share-group g --from-beginning",
                "cannot be used with --share-group",
            ),
            ("start consumer --fails-on x", "requires --share-group"),
            ("stop c1", "no background consumers are running"),
            ("topics list &", "only consumers accept &"),
            ("kafka-console-consumer.sh --topic t --max-messages 1 &", "--max-messages"),
        ] {
            let reply = session.execute(line);
            assert!(reply.is_error && reply.text.contains(expected), "{line}: {}", reply.text);
        }
        last_output(&mut session, &["topics create t", "topics create u"]);
        assert!(last_output(&mut session, &["start consumer"]).contains("the topics are t, u"));
        last_output(&mut session, &["consume t"]);
        assert!(
            last_output(&mut session, &["start consumer c1 t"])
                .contains("choose another name, such as `c2`")
        );
    }

    #[test]
    fn shell_explains_slow_produce_and_skips_server_setup_commands() {
        let mut session = PromptSession::new(1);
        let slow = last_output(
            &mut session,
            &["topics create t --replication-factor 3", "cut b1 b2", "produce t --acks all x"],
        );
        assert!(slow.contains(" s: b") && slow.contains("until the ISR shrank to"), "{slow}");
        for line in [
            "bin/kafka-server-start.sh config/server.properties",
            "KAFKA_CLUSTER_ID=\"$(bin/kafka-storage.sh random-uuid)\"",
        ] {
            assert!(session.execute(line).text.starts_with("this command is not needed"), "{line}");
        }
    }
}
