//! Runs golden scripts against a cluster of real broker and controller state machines with 1 ms of
//! network latency. The script acts as the clients, the group members, and any brokers that it has
//! not started.
//!
//! The commands are documented in `golden/README.md`. Each request is sent immediately, and its
//! response is printed on arrival, prefixed with the command's text.

#![allow(clippy::unwrap_used, reason = "a test may fail loudly")]

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use goldenscript::{Argument, ArgumentConsumer, Command, Context as ScriptContext};
use tribunal::choice::{Choices, Randomness};
use tribunal::controller::{Controller, ControllerSetup, Preview};
use tribunal::ids::{BrokerEpoch, BrokerId, CorrelationId, ProcessId, TopicId, TopicPartition};
use tribunal::protocol::{NamedPartition, Request, Response};
use tribunal::replica::Role;
use tribunal::time::Duration;
use tribunal_tests::cluster::{CLIENT, Settings};
use tribunal_tests::{Cluster, ReceivedResponse};

use crate::golden::cluster_print::{format_fact, format_response, matches_filter};
use crate::golden::commands::{ClusterCommand, Process};
use crate::golden::controller_print::format_image;
use crate::golden::controller_requests::{self, ControllerView};
use crate::golden::groups::Groups;
use crate::golden::scripts::{Outcome, parse_duration, remaining_args, run_all};
use crate::golden::{cluster_brokers, cluster_clients, cluster_disks};

#[path = "cluster_producers.rs"]
mod producers;

/// The state of a running script, including the cluster, the processes that the script stands in
/// for, and the output printed so far.
pub struct World {
    pub cluster: Cluster,
    pub groups: Groups,
    pub output: String,
    /// The topic IDs most recently known to the controllers. A deleted topic keeps its ID in this
    /// map.
    topics: BTreeMap<String, TopicId>,
    /// The broker epochs from the registration responses.
    pub broker_epochs: BTreeMap<BrokerId, BrokerEpoch>,
    requests: BTreeMap<CorrelationId, SentRequest>,
    /// The time that passes after each request.
    request_wait: Duration,
    /// Whether the current request is delivered without letting any time pass afterward.
    skips_wait: bool,
    watched: BTreeSet<String>,
    responses_printed: usize,
    events_printed: usize,
}

/// A request that the script has sent.
struct SentRequest {
    label: String,
    /// The group member that sent the request, if any.
    member: String,
}

#[test]
fn broker_golden_scripts() {
    run_all("replica-cluster", World::new);
}

#[test]
fn disk_fault_golden_scripts() {
    run_all("recovery_broker", World::new);
}

#[test]
fn group_golden_scripts() {
    run_all("groups", World::new);
}

#[test]
fn controller_golden_scripts() {
    run_all("controller", World::new);
}

#[test]
fn controller_failover_golden_scripts() {
    run_all("controller_quorum", World::new);
}

impl goldenscript::Runner for World {
    type Command = Command;

    fn run(&mut self, command: &Command, script_context: &ScriptContext) -> Outcome<String> {
        let Some(mut command) = ClusterCommand::run(command, &mut self.cluster)? else {
            return Ok(self.report());
        };
        let label = command
            .args
            .iter()
            .filter(|arg| matches!(arg, Argument::Positional(_)))
            .map(|arg| format!(" {arg}"));
        let label: String = label.collect();
        let server = take_server(&mut command);
        let mut args = command.consume_args();
        self.groups.select_group(&mut args);
        self.refresh_topics();
        self.skips_wait = script_context.tags.contains("uncommitted");
        match command.name.as_str() {
            "cluster" => self.start(&mut args)?,
            "groups" => self.set_up_groups()?,
            "request_wait" => self.request_wait = parse_duration(args.next_pos())?,
            "watch" => self.watched = remaining_args(&mut args).into_iter().collect(),
            "stall" => {
                self.cluster.now = self.cluster.now.plus(parse_duration(args.next_pos())?);
                self.cluster.run(self.request_wait);
            }
            "kill_after" => {
                let effects = args.next_pos().ok_or("how many effects?")?.parse()?;
                self.cluster.kill_after(server.ok_or("which server?")?, effects);
            }
            "state" => self.show_replicas(),
            "show" => self.show_image(server.ok_or("of which controller?")?)?,
            "validate_create" => {
                self.validate_create(server.ok_or("expected a controller")?, &mut args)?;
            }
            "find" => self.find_coordinator(),
            "log" => self.show_offsets_topic()?,
            "enter" => {
                let name = args.next_pos().ok_or("a member is expected")?.to_owned();
                self.groups.clear_member_id(&name);
                for _ in 0..2 {
                    let request = self.groups.join(&name, &mut args)?.into();
                    self.send_request(
                        CLIENT,
                        server,
                        request,
                        format!("join{label}"),
                        name.clone(),
                    );
                }
            }
            name if cluster_brokers::run(self, name, server, &mut args)? => {}
            name if cluster_disks::run(self, name, server, &mut args)? => {}
            name => {
                let (from, request, member) = self.request(name, server, &mut args)?;
                self.send_request(from, server, request, format!("{name}{label}"), member);
            }
        }
        args.reject_next()?;
        Ok(self.report())
    }
}

/// Removes and returns the command's first argument if it names a server.
fn take_server(command: &mut Command) -> Option<ProcessId> {
    let first = command.args.iter().position(|arg| matches!(arg, Argument::Positional(_)))?;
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
            requests: BTreeMap::new(),
            request_wait: Duration::ZERO,
            skips_wait: false,
            watched: BTreeSet::new(),
            responses_printed: 0,
            events_printed: 0,
        }
    }

    fn start(&mut self, args: &mut ArgumentConsumer<'_>) -> Outcome<()> {
        let brokers: u16 = args.take_key("brokers").unwrap_or("3").parse()?;
        if let Some(controllers) = args.take_key("controllers") {
            // Randomness is needed because voters with identical timeouts would split the vote
            // forever.
            self.cluster = Cluster::with_controllers(
                controllers.parse()?,
                Choices::new(7, Randomness::Seeded, &[]),
            );
        }
        if let Some(voter) = args.take_key("voter") {
            self.cluster.settings.controllers = vec![voter.parse::<Process>()?.0];
        }
        if let Some(latency) = args.take_key("latency") {
            self.cluster.latency = parse_duration(Some(latency))?;
        }
        self.cluster.halts = Some(Vec::new());
        // Use one offsets partition so that all groups share a coordinator.
        self.cluster.settings.config.set("offsets.topic.num.partitions", "1")?;
        self.cluster
            .settings
            .config
            .set("offsets.topic.replication.factor", &brokers.max(1).to_string())?;
        while let Some((key, value)) = args.next_key() {
            let settings = &mut self.cluster.settings;
            match key
                .split_once('.')
                .and_then(|(server, key)| Some((server.parse::<Process>().ok()?, key)))
            {
                Some((Process(server), key)) => {
                    settings
                        .broker_config
                        .entry(server)
                        .or_default()
                        .push((key.to_owned(), value.to_owned()));
                }
                None if key == "min.insync.replicas" => settings.topic_defaults.set(key, value)?,
                None if settings.variants.set(key, value).is_err() => {
                    settings.config.set(key, value)?;
                }
                None => {}
            }
        }
        if brokers > 0 {
            self.cluster.start_all(brokers);
            self.cluster.run(Duration::from_millis(500));
        }
        self.skip_output();
        Ok(())
    }

    /// Discards the output for everything that has happened so far.
    pub fn skip_output(&mut self) {
        self.output.clear();
        (self.events_printed, self.responses_printed) =
            (self.cluster.events.len(), self.cluster.responses.len());
    }

    /// Starts printing group events, and gives each request enough time to get its response.
    pub fn watch_groups(&mut self) {
        self.watched.insert("groups".to_owned());
        self.request_wait = Duration::from_millis(10);
    }

    /// Returns the request for a script command, the request's sender, and the group member on
    /// whose behalf the request is sent.
    fn request(
        &mut self,
        name: &str,
        server: Option<ProcessId>,
        args: &mut ArgumentConsumer<'_>,
    ) -> Outcome<(ProcessId, Request, String)> {
        if name == "producer" {
            return Ok((CLIENT, producers::request(self, args)?, String::new()));
        }
        if name == "fetch_metadata" {
            let (from, request) = cluster_brokers::metadata_fetch(args)?;
            return Ok((from, request, String::new()));
        }
        let target =
            server.and_then(|server| self.controller(server)).or_else(|| self.controllers().next());
        if let Some(controller) = target {
            let view = ControllerView { epochs: &self.broker_epochs, image: controller.image() };
            if let Some((from, request)) = controller_requests::request(name, args, &view)? {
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

    pub fn send_request(
        &mut self,
        from: ProcessId,
        server: Option<ProcessId>,
        request: Request,
        label: String,
        member: String,
    ) {
        let server = server.unwrap_or(self.groups.coordinator);
        let correlation = self.cluster.send_request_as(from, server, request);
        self.requests.insert(correlation, SentRequest { label, member });
        if self.skips_wait {
            self.cluster.deliver_all();
        } else if self.request_wait > Duration::ZERO {
            self.cluster.run(self.request_wait);
        }
        self.print_new_output();
    }

    pub fn controller(&self, process: ProcessId) -> Option<&Controller> {
        self.cluster.node(process).and_then(|node| node.controller())
    }

    fn controllers(&self) -> impl Iterator<Item = &Controller> {
        self.cluster.nodes().filter_map(|(_, node)| node?.controller())
    }

    fn refresh_topics(&mut self) {
        let known_topics = self.controllers().flat_map(|controller| controller.image().topics());
        let known_topics: Vec<_> =
            known_topics.map(|topic| (topic.name.clone(), topic.id)).collect();
        self.topics.extend(known_topics);
    }

    /// Resolves a named partition to its topic ID and index.
    pub fn partition(&self, named: &NamedPartition) -> TopicPartition {
        topic_partition(&self.topics, named)
    }

    /// Returns the events and responses since the last command.
    fn report(&mut self) -> String {
        self.print_new_output();
        std::mem::take(&mut self.output)
    }

    /// Prints the watched events, the reasons why servers halted, and the responses that have
    /// arrived.
    fn print_new_output(&mut self) {
        for event in self.cluster.events.iter().skip(self.events_printed) {
            if self.watched.iter().any(|arg| matches_filter(arg, &event.fact))
                && let Some(line) = format_fact(&event.fact)
            {
                writeln!(self.output, "{}: {line}", event.process).unwrap();
            }
        }
        self.events_printed = self.cluster.events.len();
        for (process, reason) in self.cluster.halts.iter_mut().flat_map(std::mem::take) {
            let reason =
                if reason == "ends in order" { reason } else { format!("halts: {reason}") };
            writeln!(self.output, "{process}: {reason}").unwrap();
        }
        for ReceivedResponse { correlation, response, to, .. } in
            self.cluster.responses.iter().skip(self.responses_printed)
        {
            if let (Response::BrokerRegistration(registered), ProcessId::Broker(broker)) =
                (response, to)
            {
                self.broker_epochs.extend(registered.result.ok().map(|epoch| (*broker, epoch)));
            }
            let Some(SentRequest { label, member }) = self.requests.get(correlation) else {
                continue;
            };
            writeln!(self.output, "{label}: {}", format_response(response)).unwrap();
            self.groups.handle_response(member, response);
        }
        self.responses_printed = self.cluster.responses.len();
    }

    /// Prints one line for each replica, as seen by its broker.
    fn show_replicas(&mut self) {
        for (process, node) in
            self.cluster.nodes().filter(|(process, _)| matches!(process, ProcessId::Broker(_)))
        {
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
                        follower.leader.map_or("follows no leader".to_owned(), |leader| {
                            format!("follows {leader}")
                        })
                    }
                    Role::Leader(leader) => format!("leads, ISR {}", leader.isr().committed),
                };
                let (start, end) = (replica.log().start_offset(), replica.log().end_offset());
                let high_watermark = replica.high_watermark();
                writeln!(
                    self.output,
                    "{process}: {} log {start}..{end}, HW {high_watermark}, {role}",
                    replica.partition()
                )
                .unwrap();
            }
        }
    }

    /// Prints the result of a validate-only CreateTopics request.
    fn validate_create(&mut self, me: ProcessId, args: &mut ArgumentConsumer<'_>) -> Outcome<()> {
        let Settings { controllers: voters, config, topic_defaults, variants, .. } =
            self.cluster.settings.clone();
        let setup = ControllerSetup { me, voters, config, topic_defaults, variants };
        let image = self.controller(me).ok_or("expected a running controller")?.image();
        let preview = Preview { image, setup: &setup };
        for topic in preview.create_topics(&controller_requests::create(args)?) {
            let result = topic.result.map_or_else(|code| code.to_string(), |_| "valid".to_owned());
            writeln!(self.output, "{}: {result}", topic.name)?;
        }
        Ok(())
    }

    fn show_image(&mut self, process: ProcessId) -> Outcome<()> {
        let controller = self.controller(process).ok_or("it is no controller that is up")?;
        let status = if controller.is_active() { "active" } else { "follows" };
        let text = format!("{status}\n{}", format_image(controller.image()));
        self.output.push_str(&text);
        Ok(())
    }
}

fn topic_partition(topics: &BTreeMap<String, TopicId>, named: &NamedPartition) -> TopicPartition {
    TopicPartition::new(topics.get(&named.topic).copied().unwrap_or(TopicId(99)), named.partition)
}
