//! Renders the reasons of a wait. Each clause states one reason, and adds the claims that it makes.

use tribunal_model::internal::{
    ClientReason, ClusterReason, ConsumerReason, CoordinatorKind, FaultReason, GroupReason,
    PartitionReason, TransactionReason, Wait, WaitReason, WaitSpan, Work,
};

use super::super::run::Run;
use crate::config::GroupProtocol;
use crate::event::{
    CrashKind, DropReason, Event, Fact, FaultFact, Names, NetworkFact, WorldFact, counted, event_at,
};
use crate::ids::{ProcessId, TopicPartition};
use crate::time::{Duration, Instant};
use crate::trial::claims::{Claim, SettingOwner};

pub(super) struct Phrases<'a> {
    run: &'a Run<'a>,
    work: &'a Work,
    length: Duration,
    /// The time at which the next reasons were reported.
    pub at: Instant,
    pub claims: Vec<Claim>,
}

impl<'a> Phrases<'a> {
    pub fn new(wait: &super::Recorded<'a>, at: Instant) -> Self {
        Self {
            run: wait.run,
            work: wait.work,
            length: wait.period.length(),
            at,
            claims: Vec::new(),
        }
    }

    /// Describes the first reason of a part, as a phrase that follows the part's length.
    pub fn part(&mut self, wait: Wait, subject: &str) -> String {
        let note = self.note(wait);
        let names = &self.run.verdict.names;
        match wait.1 {
            WaitReason::Client(reason)
                if wait.0 == ProcessId::World || names.process(wait.0) == subject =>
            {
                client(names, reason) + &note
            }
            _ => format!("while {}{note}", describe_wait(names, self.run.events, wait)),
        }
    }

    /// Returns one sentence for each link of a chain. The first sentence starts with `when`.
    pub fn chain(&mut self, when: &str, waits: &[Wait]) -> Vec<String> {
        let run = self.run;
        let mut sentences = Vec::new();
        for (index, &wait) in waits.iter().enumerate() {
            let note = self.note(wait);
            // The session of a failed follower expires before its lag removes it from the ISR.
            let is_superseded = matches!(
                waits.get(index + 1),
                Some((_, WaitReason::Partition(_, PartitionReason::Session(_))))
            );
            let start = if index == 0 { when } else { "In turn" };
            let clause = describe_wait(&run.verdict.names, run.events, wait);
            sentences.push(format!("{start}, {clause}{}.", if is_superseded { "" } else { &note }));
        }
        sentences
    }

    /// Says how often `request.timeout.ms` ended one of the spans.
    pub fn timeouts(&mut self, spans: &[WaitSpan<'_>]) -> String {
        let ended = Vec::from_iter(spans.iter().filter(|it| it.has_timed_out));
        let Some((owner, timeout)) =
            ended.first().and_then(|it| request_timeout(self.run, self.work, it.chain))
        else {
            return String::new();
        };
        let setting = self.setting(owner, "request.timeout.ms", timeout.as_millis());
        match ended.len() {
            1 => format!("; {setting} expired once"),
            count => format!("; {setting} expired {count} times"),
        }
    }

    fn setting(&mut self, owner: SettingOwner, key: &'static str, value: u64) -> String {
        self.claims.push(Claim::Setting { owner, key, value: value.to_string() });
        format!("{key}={value}")
    }

    /// Claims a reason, and returns the setting that limits it, in parentheses.
    fn note(&mut self, wait: Wait) -> String {
        self.claims.push(Claim::State { at: self.at, wait });
        let limit = limit(self.run, wait).filter(|_| !is_below_limit(self.run, wait, self.length));
        limit
            .map(|(owner, key, value)| format!(" ({})", self.setting(owner, key, value)))
            .unwrap_or_default()
    }
}

/// Returns the client that has a request in a chain, and its `request.timeout.ms`.
pub(super) fn request_timeout(
    run: &Run<'_>,
    work: &Work,
    chain: &[Wait],
) -> Option<(SettingOwner, Duration)> {
    let mut is_producer =
        matches!(work, Work::Write(..) | Work::Send(_) | Work::Call(_) | Work::Transaction(..));
    for &(client, reason) in chain {
        match reason {
            WaitReason::Consumer(ConsumerReason::Output)
            | WaitReason::Partition(_, PartitionReason::OpenTransaction(_)) => is_producer = true,
            WaitReason::Client(ClientReason::Response(_) | ClientReason::Connection(_)) => {
                return Some(if is_producer {
                    (SettingOwner::Producer(client), run.producer_config(client)?.request_timeout)
                } else {
                    (
                        SettingOwner::Consumer(client),
                        run.consumer(client)?.setup.config.request_timeout,
                    )
                });
            }
            _ => {}
        }
    }
    None
}

/// Returns the setting that ends or prolongs a wait.
pub(super) fn limit(
    run: &Run<'_>,
    (process, reason): Wait,
) -> Option<(SettingOwner, &'static str, u64)> {
    use SettingOwner::{Cluster, Consumer, Producer};
    let cluster = &run.scenario.cluster.config;
    let consumer = |id| run.consumer(id).map(|spec| &spec.setup.config);
    let is_classic = |id| Some(consumer(id)?.group_protocol == GroupProtocol::Classic);
    let (owner, key, time) = match reason {
        WaitReason::Client(ClientReason::BufferMemory) => {
            return Some((
                Producer(process),
                "buffer.memory",
                run.producer_config(process)?.buffer_memory,
            ));
        }
        WaitReason::Client(ClientReason::MissingTopic(kind, _)) => {
            let (key, factor) = match kind {
                CoordinatorKind::Group => {
                    ("offsets.topic.replication.factor", cluster.offsets_topic_replication)
                }
                CoordinatorKind::Transaction => (
                    "transaction.state.log.replication.factor",
                    cluster.transactions_topic_replication,
                ),
                CoordinatorKind::Share => (
                    "share.coordinator.state.topic.replication.factor",
                    cluster.share_topic_replication,
                ),
            };
            return Some((Cluster, key, factor.into()));
        }
        WaitReason::Client(ClientReason::FormerLeader(..)) => match consumer(process) {
            // A processor has two clients, and the reason does not say which of them waits.
            Some(_) if run.producer_config(process).is_some() => return None,
            Some(config) => (Consumer(process), "request.timeout.ms", config.request_timeout),
            None => (
                Producer(process),
                "request.timeout.ms",
                run.producer_config(process)?.request_timeout,
            ),
        },
        WaitReason::Client(ClientReason::Linger) => {
            (Producer(process), "linger.ms", run.producer_config(process)?.linger)
        }
        WaitReason::Client(ClientReason::Join(_)) => {
            (Consumer(process), "max.poll.interval.ms", consumer(process)?.max_poll_interval)
        }
        WaitReason::Consumer(ConsumerReason::NextHeartbeat) if is_classic(process)? => {
            (Consumer(process), "heartbeat.interval.ms", consumer(process)?.heartbeat_interval)
        }
        WaitReason::Consumer(ConsumerReason::NextHeartbeat) => (
            Cluster,
            "group.consumer.heartbeat.interval.ms",
            cluster.group_consumer_heartbeat_interval,
        ),
        WaitReason::Partition(_, PartitionReason::Replica(_)) => {
            (Cluster, "replica.lag.time.max.ms", cluster.replica_lag_time_max)
        }
        WaitReason::Partition(_, PartitionReason::Session(_)) => {
            (Cluster, "broker.session.timeout.ms", cluster.broker_session_timeout)
        }
        WaitReason::Partition(_, PartitionReason::MinBytes(id)) => {
            (Consumer(id), "fetch.max.wait.ms", consumer(id)?.fetch_max_wait)
        }
        WaitReason::Group(GroupReason::InitialDelay) => {
            (Cluster, "group.initial.rebalance.delay.ms", cluster.group_initial_rebalance_delay)
        }
        WaitReason::Group(GroupReason::Session(id)) if is_classic(id)? => {
            (Consumer(id), "session.timeout.ms", consumer(id)?.session_timeout)
        }
        WaitReason::Group(GroupReason::Session(_)) => {
            (Cluster, "group.consumer.session.timeout.ms", cluster.group_consumer_session_timeout)
        }
        WaitReason::Transaction(TransactionReason::Timeout(id)) => {
            (Producer(id), "transaction.timeout.ms", run.producer_config(id)?.transaction_timeout)
        }
        _ => return None,
    };
    Some((owner, key, time.as_millis()))
}

/// Returns a label such as `p1 writes to orders-0`.
#[must_use]
pub fn describe_work(names: &Names, work: &Work) -> String {
    match work {
        Work::Write(client, to) => {
            format!("{} writes to {}", names.process(*client), names.partition(*to))
        }
        Work::Send(client) => format!("{} queues a record", names.process(*client)),
        Work::Call(client) => format!("{} makes a transactional call", names.process(*client)),
        Work::Read(reader, from) => format!("{reader} reads {}", names.partition(*from)),
        Work::Rebalance(group) => format!("{group} rebalances"),
        Work::Poll(client) => format!("{} polls", names.process(*client)),
        Work::Heartbeat(client) => format!("{} sends a heartbeat", names.process(*client)),
        Work::Commit(client) => format!("{} commits", names.process(*client)),
        Work::Transaction(log, id) => {
            format!("producer ID {} ends a transaction in {}", id.0, names.partition(*log))
        }
        Work::Leader(partition) => format!("{} gets a leader", names.partition(*partition)),
        Work::InSync(broker) => format!("{broker} rejoins an ISR"),
        Work::Quorum => "the controllers form a quorum".to_owned(),
    }
}

/// Returns a clause in the past tense that states one reason.
#[must_use]
pub fn describe_wait(names: &Names, events: &[Event], (process, reason): Wait) -> String {
    let name = match reason {
        _ if process != ProcessId::World => names.process(process),
        WaitReason::Client(ClientReason::Coordinator(CoordinatorKind::Group, _)) => {
            "the group".into()
        }
        _ => "the transaction".into(),
    };
    match reason {
        WaitReason::Client(reason) => format!("{name} waited {}", client(names, reason)),
        WaitReason::Consumer(reason) => format!("{name} {}", consumer(reason)),
        WaitReason::Partition(id, reason) => partition(names, &name, id, reason),
        WaitReason::Group(reason) => group(names, reason),
        WaitReason::Transaction(TransactionReason::Marker(id)) => {
            format!("{name} waited for {} to store a transaction marker", names.partition(id))
        }
        WaitReason::Transaction(TransactionReason::Timeout(producer)) => {
            format!("the coordinator kept the transaction of {} open", names.process(producer))
        }
        WaitReason::Transaction(TransactionReason::Application) => {
            format!("the application of {name} had not ended its transaction")
        }
        WaitReason::Transaction(TransactionReason::Prepared) => {
            format!("{name} had decided a transaction but had not completed it")
        }
        WaitReason::Transaction(TransactionReason::Unknown) => {
            "the coordinator had no such open transaction".to_owned()
        }
        WaitReason::Cluster(ClusterReason::Controller) => {
            "no controller could commit a change".to_owned()
        }
        WaitReason::Cluster(ClusterReason::Majority(_, 1)) => {
            "the quorum lacked its only voter".to_owned()
        }
        WaitReason::Cluster(ClusterReason::Majority(stopped, voters)) => {
            format!("the quorum lacked {stopped} of its {voters} voters")
        }
        WaitReason::Cluster(ClusterReason::FormerController(former)) => {
            format!("{name} still used the former controller {}", names.process(former))
        }
        WaitReason::Cluster(ClusterReason::Registration) => format!(
            "the controller had rejected the registration of {name} because of its old session"
        ),
        WaitReason::Fault(start, reason) => {
            match event_at(events, start).map(|it| injection(events, it)) {
                Some(start) => fault(names, &name, start, reason),
                None => format!("a fault affected {name}"),
            }
        }
    }
}

/// Returns a short phrase that says what was awaited, if the reason has one.
pub(super) fn awaited(names: &Names, reason: WaitReason) -> Option<String> {
    Some(match reason {
        WaitReason::Client(reason) => client(names, reason),
        WaitReason::Consumer(ConsumerReason::Commit) => "for its offset commit".to_owned(),
        WaitReason::Partition(_, PartitionReason::Replica(follower)) => format!("for {follower}"),
        WaitReason::Partition(_, PartitionReason::IsrChange) => "for the controller".to_owned(),
        WaitReason::Group(GroupReason::InitialDelay) => "for more members".to_owned(),
        WaitReason::Group(
            GroupReason::Rejoin(member)
            | GroupReason::Sync(member)
            | GroupReason::Reconciliation(member),
        ) => format!("for {}", names.process(member)),
        _ => return None,
    })
}

/// Returns a phrase that follows `waited`.
fn client(names: &Names, reason: ClientReason) -> String {
    match reason {
        ClientReason::Linger => "for its batch to fill".to_owned(),
        ClientReason::Backoff(Some(code)) => format!("to retry after {code}"),
        ClientReason::Backoff(None) => "to reconnect or to retry".to_owned(),
        ClientReason::Throttled(broker) => format!("for the end of a throttle from {broker}"),
        ClientReason::Metadata => "for metadata that names a leader".to_owned(),
        ClientReason::BufferMemory => "for space in its buffer".to_owned(),
        ClientReason::ProducerId => "for a producer ID".to_owned(),
        ClientReason::Sequence => "for its earlier batches".to_owned(),
        ClientReason::Response(broker) => format!("for a response from {broker}"),
        ClientReason::Join(broker) => format!("for a JoinGroup response from {broker}"),
        ClientReason::Connection(broker) => format!("for a connection to {broker}"),
        ClientReason::Coordinator(kind, _) => format!("for the {} coordinator", kind.text()),
        ClientReason::MissingTopic(kind, brokers) => format!(
            "for the creation of {} on {}",
            kind.topic(),
            counted(brokers, "available broker")
        ),
        ClientReason::FormerLeader(id, broker) => {
            format!("for {broker} although it no longer led {}", names.partition(id))
        }
    }
}

fn consumer(reason: ConsumerReason) -> &'static str {
    match reason {
        ConsumerReason::Processing => "was processing records",
        ConsumerReason::BadRecord => "was trying to process a record that fails",
        ConsumerReason::Commit => "waited for its offset commit",
        ConsumerReason::Output => "waited for the write or the commit of its output",
        ConsumerReason::PausedPartition => "had paused the partition",
        ConsumerReason::ReadError => "had stopped reading the partition after an error",
        ConsumerReason::CommittedOffset => "waited for its committed offset",
        ConsumerReason::Rejected => "had stopped after a fatal error from its coordinator",
        ConsumerReason::NextHeartbeat => "waited for its next heartbeat",
        ConsumerReason::Joining => "was joining its group or applying an assignment",
    }
}

fn partition(names: &Names, name: &str, id: TopicPartition, reason: PartitionReason) -> String {
    let log = names.partition(id);
    match reason {
        PartitionReason::Replica(follower) => {
            format!("{name} waited for {follower} to replicate {log}")
        }
        PartitionReason::MinIsr(size, needed) => {
            format!(
                "{name} had {} of {log} but needed {needed} (min.insync.replicas)",
                counted(size, "in-sync replica")
            )
        }
        PartitionReason::IsrChange => format!("{name} waited for the controller to change the ISR"),
        PartitionReason::HighWatermark => {
            format!("the next record of {log} was not committed on {name}")
        }
        PartitionReason::OpenTransaction(_) => format!("{log} had an open transaction"),
        PartitionReason::MinBytes(client) => {
            format!("{name} held the fetch of {} for fetch.min.bytes", names.process(client))
        }
        PartitionReason::StaleMetadata => {
            format!("{name} had not applied the current leader of {log}")
        }
        PartitionReason::OfflineLog => format!("the replica of {log} on {name} was offline"),
        PartitionReason::CatchingUp => format!("{name} was catching up with {log}"),
        PartitionReason::Loading => format!("{name} was loading {log}"),
        PartitionReason::Session(broker) => format!("the controller had not fenced {broker} yet"),
        PartitionReason::Candidate => format!("{log} had no leader"),
        PartitionReason::OnlyReplica => format!("{log} depended on its only replica"),
        PartitionReason::Deleted => format!("the topic of {log} had been deleted"),
        PartitionReason::Unassigned => format!("the group had assigned {log} to no member"),
    }
}

fn group(names: &Names, reason: GroupReason) -> String {
    match reason {
        GroupReason::InitialDelay => "the coordinator waited for more members".to_owned(),
        GroupReason::Rejoin(id) => {
            format!("the rebalance waited for {} to rejoin", names.process(id))
        }
        GroupReason::Sync(id) => {
            format!("the rebalance waited for the assignment from {}", names.process(id))
        }
        GroupReason::Reconciliation(id) => format!(
            "the rebalance waited for {} to revoke or receive partitions",
            names.process(id)
        ),
        GroupReason::AssignmentInterval => {
            "the coordinator had not computed the new assignment".to_owned()
        }
        GroupReason::Session(id) => {
            format!("the coordinator kept {} in the group", names.process(id))
        }
        GroupReason::NoConsumer => "no consumer of the partition was running".to_owned(),
        GroupReason::PendingMember => {
            "the rebalance waited for a consumer that had requested a member ID".to_owned()
        }
    }
}

fn fault(names: &Names, name: &str, start: &Event, reason: FaultReason) -> String {
    let at = start.at;
    let (noun, verb) = match start.fact {
        Fact::World(WorldFact::ProcessCrashed { kind: CrashKind::Power, .. }) => {
            ("power failure", "lost power")
        }
        Fact::World(WorldFact::ProcessCrashed { .. }) => ("crash", "crashed"),
        Fact::World(WorldFact::ProcessHalted { .. }) => ("fatal error", "halted"),
        _ => ("shutdown", "shut down"),
    };
    match reason {
        FaultReason::Held(peer, why) => {
            let kind = match why {
                DropReason::Cut => "network partition",
                DropReason::Loss => "packet loss",
                _ => "network fault",
            };
            format!(
                "the {kind} at {at} held up the messages between {name} and {}",
                names.process(peer)
            )
        }
        FaultReason::Delayed(peer) => format!(
            "the fault at {at} delayed the messages between {name} and {}",
            names.process(peer)
        ),
        FaultReason::Rejected(peer) if let Fact::Fault(_) = start.fact => format!(
            "the fault at {at} had failed the last request of {name} to {}",
            names.process(peer)
        ),
        FaultReason::Rejected(peer) => {
            format!("the requests of {name} to {} failed from {at}", names.process(peer))
        }
        FaultReason::Down => format!("{name} was down after its {noun} at {at}"),
        FaultReason::Restarting => format!("{name} was starting again after its {noun} at {at}"),
        FaultReason::Ended => format!("{name} had {verb} at {at}"),
        FaultReason::Paused => format!("{name} was paused from {at}"),
        FaultReason::StalledDisk => format!("{name} waited for its disk after the fault at {at}"),
        FaultReason::Clock => format!(
            "the timers of {name} were postponed because its clock had been set back at {at}"
        ),
        FaultReason::ShuttingDown => {
            format!("{name} could not complete the controlled shutdown that began at {at}")
        }
    }
}

/// Returns the start of the fault that injected a rejection, or else the event itself.
fn injection<'a>(events: &'a [Event], effect: &'a Event) -> &'a Event {
    let Fact::Network(
        NetworkFact::RequestRefused { fault, .. }
        | NetworkFact::MessageDropped { fault: Some(fault), .. },
    ) = effect.fact
    else {
        return effect;
    };
    let (earlier, _) = events.split_at(events.partition_point(|it| it.step < effect.step));
    let is_start = |it: &&Event| matches!(it.fact, Fact::Fault(FaultFact::FaultStruck { fault: own, .. }) if own == fault);
    earlier.iter().rfind(is_start).unwrap_or(effect)
}

/// Returns whether a wait ended so early that the timeout for a failed broker played no part.
pub(super) fn is_below_limit(run: &Run<'_>, wait: Wait, length: Duration) -> bool {
    matches!(
        wait.1,
        WaitReason::Partition(_, PartitionReason::Replica(_) | PartitionReason::Session(_))
    ) && limit(run, wait).is_some_and(|(.., millis)| length.as_millis() < millis / 4)
}
