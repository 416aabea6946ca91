//! Runs golden scripts against a cluster of real broker and controller state machines with 1 ms of network latency. The script acts
//! as the clients, the group members, and any brokers that it has not started.
//!
//! The commands are documented in `golden/README.md`. Each request is sent immediately, and its response is printed on arrival,
//! prefixed with the command's text.

#![allow(clippy::unwrap_used, reason = "a test may fail loudly")]

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use goldenscript::{Argument, ArgumentConsumer, Command, Context as Hints};
use tribunal::choice::{Choices, Luck};
use tribunal::controller::Controller;
use tribunal::ids::{BrokerEpoch, BrokerId, CorrelationId, ProcessId, TopicId, TopicPartition};
use tribunal::protocol::{NamedPartition, Request, Response};
use tribunal::replica::Role;
use tribunal::time::Duration;
use tribunal_tests::cluster::CLIENT;
use tribunal_tests::{Answer, Cluster};

use crate::golden::cluster_words::{answer, is_about, line};
use crate::golden::commands::{ClusterCommand, Process};
use crate::golden::controller_requests::{self, Known};
use crate::golden::controller_words::picture;
use crate::golden::groups::Groups;
use crate::golden::scripts::{Outcome, rest, run_all, span_of};
use crate::golden::{cluster_brokers, cluster_clients, cluster_disks};

/// The state of a running script, including the cluster, the processes that the script stands in for, and the output printed so
/// far.
pub struct World {
    pub cluster: Cluster,
    pub groups: Groups,
    pub output: String,
    /// The topic IDs most recently known to the controllers. A deleted topic keeps its ID in this map.
    topics: BTreeMap<String, TopicId>,
    /// The broker epochs from the registration responses.
    pub broker_epochs: BTreeMap<BrokerId, BrokerEpoch>,
    requested: BTreeMap<CorrelationId, Sent>,
    /// The time that passes after each request.
    patience: Duration,
    /// Whether the current request is delivered without letting any time pass afterward.
    is_hasty: bool,
    watched: BTreeSet<String>,
    answers_shown: usize,
    events_shown: usize,
}

/// A request that the script has sent.
struct Sent {
    words: String,
    /// The group member that sent the request, if any.
    member: String,
}

#[test]
fn brokers_do_what_the_golden_scripts_say() {
    run_all("replica-cluster", World::new);
}

#[test]
fn a_broker_survives_the_disk_faults_of_the_scripts() {
    run_all("recovery_broker", World::new);
}

#[test]
fn groups_do_what_the_golden_scripts_say() {
    run_all("groups", World::new);
}

#[test]
fn a_controller_decides_what_the_scripts_say() {
    run_all("controller", World::new);
}

#[test]
fn controllers_take_over_from_each_other_as_the_scripts_say() {
    run_all("controller_quorum", World::new);
}

impl goldenscript::Runner for World {
    type Command = Command;

    fn run(&mut self, command: &Command, hints: &Hints) -> Outcome<String> {
        let Some(mut command) = ClusterCommand::run(command, &mut self.cluster)? else { return Ok(self.report()) };
        let words = command.args.iter().filter(|word| matches!(word, Argument::Positional(_))).map(|word| format!(" {word}"));
        let words: String = words.collect();
        let server = take_server(&mut command);
        let mut args = command.consume_args();
        self.groups.group_of(&mut args);
        self.learn_topics();
        self.is_hasty = hints.tags.contains("uncommitted");
        match command.name.as_str() {
            "cluster" => self.start(&mut args)?,
            "groups" => self.begin_groups()?,
            "patience" => self.patience = span_of(args.next_pos())?,
            "watch" => self.watched = rest(&mut args).into_iter().collect(),
            "stand_still" => {
                self.cluster.now = self.cluster.now.plus(span_of(args.next_pos())?);
                self.cluster.run(self.patience);
            }
            "kill_after" => {
                let effects = args.next_pos().ok_or("how many effects?")?.parse()?;
                self.cluster.kill_after(server.ok_or("which server?")?, effects);
            }
            "state" => self.show_replicas(),
            "show" => self.show_image(server.ok_or("of which controller?")?)?,
            "find" => self.find_coordinator(),
            "log" => self.show_offsets_topic()?,
            "enter" => {
                let name = args.next_pos().ok_or("a member is expected")?.to_owned();
                self.groups.forget_id(&name);
                for _ in 0..2 {
                    let request = self.groups.join(&name, &mut args)?.into();
                    self.ask(CLIENT, server, request, format!("join{words}"), name.clone());
                }
            }
            name if cluster_brokers::run(self, name, server, &mut args)? => {}
            name if cluster_disks::run(self, name, server, &mut args)? => {}
            name => {
                let (from, request, member) = self.request(name, server, &mut args)?;
                self.ask(from, server, request, format!("{name}{words}"), member);
            }
        }
        args.reject_next()?;
        Ok(self.report())
    }
}

/// Removes and returns the command's first argument if it names a server.
fn take_server(command: &mut Command) -> Option<ProcessId> {
    let first = command.args.iter().position(|word| matches!(word, Argument::Positional(_)))?;
    let Process(server) = command.args[first].to_string().parse().ok()?;
    command.args.remove(first);
    Some(server)
}

impl World {
    fn new() -> Self {
        Self {
            cluster: Cluster::new(),
            groups: Groups::default(),
            output: String::new(),
            topics: BTreeMap::new(),
            broker_epochs: BTreeMap::new(),
            requested: BTreeMap::new(),
            patience: Duration::ZERO,
            is_hasty: false,
            watched: BTreeSet::new(),
            answers_shown: 0,
            events_shown: 0,
        }
    }

    fn start(&mut self, args: &mut ArgumentConsumer<'_>) -> Outcome<()> {
        let brokers: u16 = args.take_key("brokers").unwrap_or("3").parse()?;
        if let Some(controllers) = args.take_key("controllers") {
            // Randomness is needed because voters with identical timeouts would split the vote forever.
            self.cluster = Cluster::of(controllers.parse()?, Choices::new(7, Luck::Seeded, &[]));
        }
        if let Some(latency) = args.take_key("latency") {
            self.cluster.latency = span_of(Some(latency))?;
        }
        self.cluster.halts = Some(Vec::new());
        // Use one offsets partition so that all groups share a coordinator.
        self.cluster.settings.config.set("offsets.topic.num.partitions", "1")?;
        self.cluster.settings.config.set("offsets.topic.replication.factor", &brokers.max(1).to_string())?;
        while let Some((key, value)) = args.next_key() {
            let settings = &mut self.cluster.settings;
            match key.split_once('.').and_then(|(server, key)| Some((server.parse::<Process>().ok()?, key))) {
                Some((Process(server), key)) => {
                    settings.broker_config.entry(server).or_default().push((key.to_owned(), value.to_owned()));
                }
                None if key == "min.insync.replicas" => settings.topic_defaults.set(key, value)?,
                None if settings.variants.set(key, value).is_err() => settings.config.set(key, value)?,
                None => {}
            }
        }
        if brokers > 0 {
            self.cluster.start_all(brokers);
            self.cluster.run(Duration::from_millis(500));
        }
        self.skip_news();
        Ok(())
    }

    /// Discards the output for everything that has happened so far.
    pub fn skip_news(&mut self) {
        self.output.clear();
        (self.events_shown, self.answers_shown) = (self.cluster.events.len(), self.cluster.answers.len());
    }

    /// Starts printing group events, and gives each request enough time to get its response.
    pub fn follow_groups(&mut self) {
        self.watched.insert("groups".to_owned());
        self.patience = Duration::from_millis(10);
    }

    /// Returns the request for a script command, the request's sender, and the group member on whose behalf the request is sent.
    fn request(
        &mut self,
        name: &str,
        server: Option<ProcessId>,
        args: &mut ArgumentConsumer<'_>,
    ) -> Outcome<(ProcessId, Request, String)> {
        if name == "fetch_metadata" {
            let (from, request) = cluster_brokers::metadata_fetch(args)?;
            return Ok((from, request, String::new()));
        }
        let asked = server.and_then(|server| self.controller(server)).or_else(|| self.controllers().next());
        if let Some(controller) = asked {
            let known = Known { epochs: &self.broker_epochs, image: controller.image() };
            if let Some((from, request)) = controller_requests::request(name, args, &known)? {
                return Ok((from, request, String::new()));
            }
        }
        if let Some(request) = cluster_clients::request(self, name, args)? {
            return Ok((CLIENT, request, String::new()));
        }
        let member = args.next_pos().unwrap_or_default().to_owned();
        let topics = &self.topics;
        let id_of = |partition: NamedPartition| topic_partition(topics, &partition);
        Ok((CLIENT, self.groups.request(name, &member, args, &id_of)?, member))
    }

    pub fn ask(&mut self, from: ProcessId, server: Option<ProcessId>, request: Request, words: String, member: String) {
        let server = server.unwrap_or(self.groups.coordinator);
        let correlation = self.cluster.ask_as(from, server, request);
        self.requested.insert(correlation, Sent { words, member });
        if self.is_hasty {
            self.cluster.deliver_all();
        } else if self.patience > Duration::ZERO {
            self.cluster.run(self.patience);
        }
        self.note_news();
    }

    pub fn controller(&self, process: ProcessId) -> Option<&Controller> {
        self.cluster.node(process).and_then(|node| node.controller())
    }

    fn controllers(&self) -> impl Iterator<Item = &Controller> {
        self.cluster.nodes().filter_map(|(_, node)| node?.controller())
    }

    fn learn_topics(&mut self) {
        let known = self.controllers().flat_map(|controller| controller.image().topics());
        let known: Vec<_> = known.map(|topic| (topic.name.clone(), topic.id)).collect();
        self.topics.extend(known);
    }

    /// Resolves a named partition to its topic ID and index.
    pub fn partition(&self, named: &NamedPartition) -> TopicPartition {
        topic_partition(&self.topics, named)
    }

    /// Returns the events and responses since the last command.
    fn report(&mut self) -> String {
        self.note_news();
        std::mem::take(&mut self.output)
    }

    /// Prints the watched events, the reasons why servers halted, and the responses that have arrived.
    fn note_news(&mut self) {
        for event in self.cluster.events.iter().skip(self.events_shown) {
            if self.watched.iter().any(|word| is_about(word, &event.fact))
                && let Some(line) = line(&event.fact)
            {
                writeln!(self.output, "{}: {line}", event.process).unwrap();
            }
        }
        self.events_shown = self.cluster.events.len();
        for (process, why) in self.cluster.halts.iter_mut().flat_map(std::mem::take) {
            let why = if why == "ends in order" { why } else { format!("halts: {why}") };
            writeln!(self.output, "{process}: {why}").unwrap();
        }
        for Answer { correlation, response, to, .. } in self.cluster.answers.iter().skip(self.answers_shown) {
            if let (Response::BrokerRegistration(registered), ProcessId::Broker(broker)) = (response, to) {
                self.broker_epochs.extend(registered.result.ok().map(|epoch| (*broker, epoch)));
            }
            let Some(Sent { words, member }) = self.requested.get(correlation) else { continue };
            writeln!(self.output, "{words}: {}", answer(response)).unwrap();
            self.groups.hear(member, response);
        }
        self.answers_shown = self.cluster.answers.len();
    }

    /// Prints one line for each replica, as seen by its broker.
    fn show_replicas(&mut self) {
        for (process, node) in self.cluster.nodes().filter(|(process, _)| matches!(process, ProcessId::Broker(_))) {
            let Some(broker) = node.and_then(|node| node.broker()) else {
                writeln!(self.output, "{process}: down").unwrap();
                continue;
            };
            if broker.partitions().is_empty() {
                writeln!(self.output, "{process}: holds nothing").unwrap();
            }
            for replica in broker.partitions().iter() {
                let role = match replica.role() {
                    Role::Idle => "idle".to_owned(),
                    Role::Offline => "offline".to_owned(),
                    Role::Follower(follower) => {
                        follower.leader.map_or("follows no leader".to_owned(), |leader| format!("follows {leader}"))
                    }
                    Role::Leader(leader) => format!("leads, ISR {}", leader.isr().committed),
                };
                let (start, end) = (replica.log().start_offset(), replica.log().end_offset());
                let high_watermark = replica.high_watermark();
                writeln!(self.output, "{process}: {} log {start}..{end}, HW {high_watermark}, {role}", replica.partition())
                    .unwrap();
            }
        }
    }

    fn show_image(&mut self, process: ProcessId) -> Outcome<()> {
        let controller = self.controller(process).ok_or("it is no controller that is up")?;
        let standing = if controller.is_active() { "active" } else { "follows" };
        let shown = format!("{standing}\n{}", picture(controller.image()));
        self.output.push_str(&shown);
        Ok(())
    }
}

fn topic_partition(topics: &BTreeMap<String, TopicId>, named: &NamedPartition) -> TopicPartition {
    TopicPartition::new(topics.get(&named.topic).copied().unwrap_or(TopicId(99)), named.partition)
}
