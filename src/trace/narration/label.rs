//! Short labels for messages and events. Each label has several alternatives, ordered from longest
//! to shortest, and a view uses the first alternative that fits.

use crate::{Names, fold};
use tribunal_model::event::{
    ApiKey, ClientFact, ControllerFact, Event, Fact, FaultFact, GroupFact, LogFact, MessageFacts,
    QuorumRole, RaftFact, ReplicaFact, Symbol, WorldFact, event_at, is_internal,
};
use tribunal_model::ids::{Offset, ProcessId, Step, TopicPartition};

/// The number of preceding events to search for the records that a message carries.
const SEARCH_LIMIT: u32 = 512;
/// The maximum displayed length of a record key, in characters.
const KEY_WIDTH: usize = 10;

/// The context that is needed to build the label for an event.
#[derive(Clone, Copy)]
pub struct LabelContext<'a> {
    pub events: &'a [Event],
    pub names: &'a Names,
    /// Whether labels must include the partition name.
    pub names_partition: bool,
}

impl<'a> LabelContext<'a> {
    /// Prepends a version of the label that includes the partition name, if `names_partition` is
    /// set.
    fn with_partition(
        self,
        partition: Option<TopicPartition>,
        mut labels: Vec<String>,
    ) -> Vec<String> {
        if self.names_partition
            && let (Some(partition), Some(first)) = (partition, labels.first())
            && partition != TopicPartition::METADATA
        {
            labels.insert(0, format!("{first} {}", self.names.partition(partition)));
        }
        labels
    }

    /// Returns the events shortly before a step, from newest to oldest.
    fn before(self, step: Step) -> impl Iterator<Item = &'a Event> {
        (step.0.saturating_sub(SEARCH_LIMIT)..step.0)
            .rev()
            .filter_map(move |step| event_at(self.events, Step(step)))
    }
}

/// Formats an inclusive range of offsets as `7` or `3-7`.
fn range(first: Offset, last: Offset) -> String {
    if first == last { first.to_string() } else { format!("{first}-{last}") }
}

/// Returns the labels for a message, which are drawn on the arrow between two processes.
#[must_use]
pub fn message(send_event: &Event, message: &MessageFacts, ctx: LabelContext<'_>) -> Vec<String> {
    if let Some(error) = message.error {
        return vec![format!("! {}", error.name())];
    }
    let labels = match (message.api, message.is_response, message.offset) {
        (ApiKey::Produce, false, _) => match key_label(send_event, message, ctx) {
            Some(keys) => {
                vec![format!("produce {keys}"), format!("send {keys}"), "produce".to_owned()]
            }
            None => vec!["produce".to_owned()],
        },
        (ApiKey::Produce, true, Some(offset)) => {
            vec![format!("stored at {offset}"), format!("ack {offset}")]
        }
        (ApiKey::Fetch, _, _) if message.partition == Some(TopicPartition::METADATA) => {
            vec![
                if message.is_response { "metadata" } else { "fetch metadata" }.to_owned(),
                "meta".to_owned(),
            ]
        }
        // A fetch can cover several partitions, and the trace records only the first.
        (ApiKey::Fetch, is_response, _)
            if message
                .partition
                .is_some_and(|first| is_internal(&ctx.names.topic(first.topic))) =>
        {
            return vec![if is_response { "response" } else { "fetch" }.to_owned()];
        }
        (ApiKey::Fetch, false, Some(offset)) => vec![format!("fetch {offset}"), "fetch".to_owned()],
        (ApiKey::Fetch, true, Some(end)) if message.diverging.is_some() => {
            vec![format!("diverged at {end}"), format!("ends at {end}")]
        }
        (ApiKey::Fetch, true, Some(base)) if message.batches > 0 => {
            match last_offset(send_event, message, base, ctx) {
                Some(last) if last == base => vec![format!("offset {base}"), format!("rec {base}")],
                Some(last) => vec![format!("offsets {}", range(base, last)), range(base, last)],
                None => vec![format!("offsets {base}…"), format!("{base}…")],
            }
        }
        (ApiKey::Fetch, true, Some(end)) => {
            vec![format!("no records, HW {end}"), format!("HW {end}")]
        }
        (api, is_response, _) => {
            let ok = if is_response { " ok" } else { "" };
            return [api.text(), short_name(api)]
                .into_iter()
                .map(|name| format!("{name}{ok}"))
                .collect();
        }
    };
    ctx.with_partition(message.partition, labels)
}

fn short_name(api: ApiKey) -> &'static str {
    match api {
        ApiKey::JoinGroup => "join",
        ApiKey::SyncGroup => "sync",
        ApiKey::LeaveGroup => "leave",
        ApiKey::OffsetCommit => "commit",
        ApiKey::OffsetFetch | ApiKey::ListOffsets => "offsets",
        ApiKey::FindCoordinator => "find",
        ApiKey::BrokerRegistration => "register",
        ApiKey::BrokerHeartbeat | ApiKey::Heartbeat | ApiKey::ConsumerGroupHeartbeat => "beat",
        ApiKey::AlterPartition => "new ISR",
        ApiKey::OffsetForLeaderEpoch => "epoch end",
        ApiKey::CreateTopics => "create",
        ApiKey::BeginQuorumEpoch => "new leader",
        _ => api.text(),
    }
}

/// Returns the key of the first record in a produce request, followed by `…` if the request has
/// more records.
fn key_label(send_event: &Event, message: &MessageFacts, ctx: LabelContext<'_>) -> Option<String> {
    let partition = message.partition?;
    let cause = send_event.trail.cause.to_option()?;
    let mut sends =
        ctx.before(send_event.step).take_while(|event| event.step >= cause).filter_map(|event| {
            match &event.fact {
                Fact::Client(ClientFact::SendInvoked { partition: to, record, .. })
                    if event.process == send_event.process && *to == partition =>
                {
                    Some(record)
                }
                _ => None,
            }
        });
    let last = sends.next()?;
    let first = sends.last();
    let key = first
        .unwrap_or(last)
        .key
        .as_ref()
        .map(|key| ctx.names.keys(partition).format_key(key, KEY_WIDTH))?;
    Some(if first.is_some() { format!("{key}…") } else { key })
}

/// Returns the last offset of a fetched batch, if the sender appended that batch recently.
fn last_offset(
    send_event: &Event,
    message: &MessageFacts,
    base: Offset,
    ctx: LabelContext<'_>,
) -> Option<Offset> {
    if message.batches != 1 {
        return None;
    }
    ctx.before(send_event.step).find_map(|event| match &event.fact {
        Fact::Log(
            LogFact::RecordsAppended { partition, batch }
            | LogFact::RecordsReplicated { partition, batch, .. },
        ) if event.process == send_event.process
            && Some(*partition) == message.partition
            && batch.base == base =>
        {
            Some(batch.last)
        }
        _ => None,
    })
}

/// Returns the labels for an event, which appear on the process's timeline in the Messages view.
#[must_use]
pub fn event(event: &Event, ctx: LabelContext<'_>) -> Vec<String> {
    let labels = match &event.fact {
        Fact::Log(fact) => log(fact),
        Fact::Replica(fact) => replica(fact),
        Fact::Client(fact) => client(fact, ctx),
        Fact::Controller(fact) => controller(fact),
        Fact::Group(fact) => group(fact),
        Fact::World(fact) => world(fact),
        Fact::Fault(FaultFact::FaultStruck { fault, .. }) => {
            Some(vec![ctx.names.fault_parts(*fault, None).clause()])
        }
        Fact::Fault(FaultFact::FaultHealed { fault, .. }) => {
            Some(vec![format!("end of fault: {}", ctx.names.fault_summary(*fault))])
        }
        Fact::Raft(fact) => raft(fact),
        Fact::Fault(_) | Fact::Network(_) | Fact::Transaction(_) | Fact::Share(_) => None,
    };
    match labels {
        Some(labels) => ctx.with_partition(fold::partition(&event.fact), labels),
        None => vec![event.text(ctx.names, ctx.events).words],
    }
}

/// Returns the symbol for an event.
#[must_use]
pub fn symbol(event: &Event, ctx: LabelContext<'_>) -> Symbol {
    match &event.fact {
        // Avoid formatting these events, because searching for their record keys is slow.
        Fact::Client(ClientFact::SendAcknowledged { .. } | ClientFact::PollReturned { .. }) => {
            Symbol::Received
        }
        _ => event.text(ctx.names, ctx.events).mark,
    }
}

fn log(fact: &LogFact) -> Option<Vec<String>> {
    Some(match fact {
        LogFact::RecordsAppended { batch, .. } | LogFact::RecordsReplicated { batch, .. } => {
            let records = range(batch.base, batch.last);
            vec![format!("append {records}"), format!("+{records}")]
        }
        LogFact::LogTruncated { from, to, .. } => {
            vec![format!("truncate {from} → {to}"), format!("trunc {to}")]
        }
        LogFact::LogRecovered { recovery } => {
            vec![format!("recovers, LEO {}", recovery.end), format!("LEO {}", recovery.end)]
        }
        _ => return None,
    })
}

fn replica(fact: &ReplicaFact) -> Option<Vec<String>> {
    Some(match fact {
        ReplicaFact::BecameLeader { epoch, .. } => {
            vec![format!("leads in epoch {epoch}", epoch = epoch.0), format!("leads {epoch}")]
        }
        ReplicaFact::BecameFollower { leader: Some(leader), .. } => {
            vec![format!("follows {leader}")]
        }
        ReplicaFact::BecameFollower { leader: None, .. } => vec!["no leader".to_owned()],
        ReplicaFact::HighWatermarkAdvanced { new, .. }
        | ReplicaFact::HighWatermarkLearned { new, .. } => {
            vec![format!("HW → {new}")]
        }
        ReplicaFact::FollowerProgressed { follower, end, .. } => {
            vec![format!("{follower} fetches at {end}"), format!("{follower} at {end}")]
        }
        ReplicaFact::IsrProposed { isr, .. } => {
            vec![format!("proposes ISR {isr}"), format!("ISR {isr}?")]
        }
        ReplicaFact::IsrAdopted { isr, .. } => vec![format!("ISR {isr}")],
        ReplicaFact::RequestRefused { code, .. } => {
            vec![format!("rejects: {}", code.name()), "rejects".to_owned()]
        }
        ReplicaFact::ProduceCommitted { base, last, .. } => {
            vec![format!("committed {}", range(*base, *last)), "committed".to_owned()]
        }
        _ => return None,
    })
}

fn client(fact: &ClientFact, ctx: LabelContext<'_>) -> Option<Vec<String>> {
    Some(match fact {
        ClientFact::SendInvoked { partition, record, .. } => {
            let key = record.key.as_ref().map_or_else(
                || "a record".to_owned(),
                |key| ctx.names.keys(*partition).format_key(key, KEY_WIDTH),
            );
            vec![format!("send {key}")]
        }
        ClientFact::SendAcknowledged { offset: Some(offset), .. } => {
            vec![format!("acked at offset {offset}"), format!("acked {offset}"), "acked".to_owned()]
        }
        ClientFact::SendAcknowledged { offset: None, .. } => {
            vec!["no ack needed".to_owned(), "sent".to_owned()]
        }
        ClientFact::SendUnknown { code, .. } => {
            vec![format!("unknown: {}", code.name()), "unknown".to_owned()]
        }
        ClientFact::SendFailed { code, .. } | ClientFact::SendRefused { code, .. } => {
            vec![format!("failed: {code}"), "failed".to_owned()]
        }
        ClientFact::SendRetried { .. } => vec!["retries".to_owned()],
        ClientFact::PollReturned { poll } => match (poll.records.first(), poll.records.last()) {
            (Some(first), Some(last)) => {
                vec![format!("reads {}", range(first.offset, last.offset))]
            }
            _ => return None,
        },
        ClientFact::RecordProcessed { offset, .. } => {
            vec![format!("processed {offset}"), format!("done {offset}")]
        }
        ClientFact::CommitInvoked { commit } => match commit.offsets.as_slice() {
            [(_, offset)] => vec![format!("commits {offset}")],
            _ => vec!["commits".to_owned()],
        },
        ClientFact::CommitAnswered { code: None, .. } => vec!["committed".to_owned()],
        ClientFact::CommitAnswered { code: Some(code), .. } => {
            vec![format!("commit failed: {}", code.name()), "failed".to_owned()]
        }
        ClientFact::PositionSet { offset, .. } => {
            vec![format!("reads from {offset}"), format!("start {offset}")]
        }
        ClientFact::GroupJoined { .. } => vec!["joins the group".to_owned(), "joins".to_owned()],
        ClientFact::GroupLeft { .. } => vec!["leaves".to_owned()],
        ClientFact::MembershipLost { .. } => {
            vec!["no longer a member".to_owned(), "removed".to_owned()]
        }
        ClientFact::PollOverdue { .. } => vec!["polled too late".to_owned(), "too late".to_owned()],
        ClientFact::PartitionsAssigned { partitions, .. } => {
            assignment_labels("owns", partitions, ctx)
        }
        ClientFact::PartitionsRevoked { partitions, .. } => {
            assignment_labels("revokes", partitions, ctx)
        }
        ClientFact::PartitionsLost { partitions, .. } => {
            assignment_labels("loses", partitions, ctx)
        }
        _ => return None,
    })
}

fn assignment_labels(
    verb: &str,
    partitions: &[TopicPartition],
    ctx: LabelContext<'_>,
) -> Vec<String> {
    let names: Vec<String> =
        partitions.iter().map(|partition| ctx.names.partition(*partition)).collect();
    let list = if names.is_empty() { "nothing".to_owned() } else { names.join(", ") };
    vec![format!("{verb} {list}"), format!("{verb} {}", partitions.len())]
}

fn controller(fact: &ControllerFact) -> Option<Vec<String>> {
    Some(match fact {
        ControllerFact::LeaderElected { leader: Some(leader), epoch, .. } => {
            vec![
                format!("elects {leader} (epoch {epoch})", epoch = epoch.0),
                format!("elects {leader}"),
            ]
        }
        ControllerFact::LeaderElected { leader: None, .. } => vec!["no leader".to_owned()],
        ControllerFact::BrokerFenced { broker, .. } => vec![format!("fences {broker}")],
        ControllerFact::BrokerUnfenced { broker, .. } => {
            vec![format!("unfences {broker}"), format!("{broker} active")]
        }
        ControllerFact::UncleanShutdownFound { broker, .. } => {
            vec![format!("{broker} leaves every ISR"), format!("{broker} out")]
        }
        ControllerFact::TopicCreated { topic } => {
            vec![format!("creates {}", topic.name), "creates".to_owned()]
        }
        ControllerFact::ControllerActivated { epoch } => {
            vec![format!("active in epoch {epoch}", epoch = epoch.0), "active".to_owned()]
        }
        ControllerFact::ControllerDeactivated { .. } => {
            vec!["no longer active".to_owned(), "inactive".to_owned()]
        }
        _ => return None,
    })
}

fn raft(fact: &RaftFact) -> Option<Vec<String>> {
    Some(match fact {
        RaftFact::QuorumLeaderElected { epoch } => {
            vec![format!("leads quorum, epoch {epoch}", epoch = epoch.0), format!("leads {epoch}")]
        }
        RaftFact::QuorumLeaderResigned { .. } => vec!["resigns".to_owned()],
        RaftFact::QuorumRoleChanged { role: QuorumRole::Candidate, .. } => {
            vec!["candidate".to_owned()]
        }
        RaftFact::QuorumRoleChanged { role: QuorumRole::Prospective, .. } => {
            vec!["pre-votes".to_owned()]
        }
        RaftFact::QuorumRoleChanged {
            role: QuorumRole::Follower, leader: Some(leader), ..
        } => vec![format!("follows {leader}")],
        RaftFact::VoteCast { candidate, .. } => {
            vec![format!("votes for {}", candidate.voter), format!("votes {}", candidate.voter)]
        }
        RaftFact::VoteRefused { .. } => vec!["rejects the vote".to_owned(), "no vote".to_owned()],
        _ => return None,
    })
}

fn group(fact: &GroupFact) -> Option<Vec<String>> {
    Some(match fact {
        GroupFact::GroupStateChanged { group, state, epoch, .. } => {
            vec![format!("{group} is {} ({epoch})", state.text()), state.text().to_owned()]
        }
        GroupFact::MemberJoined { member, .. } => {
            vec![format!("{} joins", member.member), "new member".to_owned()]
        }
        GroupFact::MemberLeft { member, .. } => {
            vec![format!("removes {member}"), "removes".to_owned()]
        }
        GroupFact::MemberFenced { member, .. } => {
            vec![format!("fences {member}"), "fences".to_owned()]
        }
        GroupFact::AssignmentDecided { assignment, .. } => {
            vec![format!("assignment {}", assignment.epoch), "assigns".to_owned()]
        }
        GroupFact::OffsetCommitted { offset, .. } => {
            vec![format!("stores offset {offset}"), format!("stores {offset}")]
        }
        GroupFact::CommitRefused { .. } => {
            vec!["rejects the commit".to_owned(), "rejects".to_owned()]
        }
        _ => return None,
    })
}

fn world(fact: &WorldFact) -> Option<Vec<String>> {
    Some(match fact {
        WorldFact::ProcessCrashed { .. } => vec!["crashes".to_owned()],
        WorldFact::ProcessHalted { .. } => vec!["halts".to_owned()],
        WorldFact::ProcessStarted { incarnation } => {
            vec![if incarnation.0 > 1 { "restarts" } else { "starts" }.to_owned()]
        }
        WorldFact::ProcessPaused {} => vec!["is paused".to_owned(), "paused".to_owned()],
        WorldFact::ProcessResumed {} => vec!["resumes".to_owned()],
        WorldFact::ProcessStopped { .. } => vec!["shuts down".to_owned(), "stopped".to_owned()],
        _ => return None,
    })
}

/// Returns the labels for several events of the same kind in one process, such as `24 × send`. The
/// `last` argument holds the labels of the most recent of these events.
#[must_use]
pub fn repeated(count: usize, last: &[String]) -> Vec<String> {
    let verbs = last.iter().filter_map(|label| label.split([' ', ':']).next());
    let mut verbs: Vec<&str> = verbs.filter(|verb| verb.starts_with(char::is_alphabetic)).collect();
    verbs.dedup();
    let shortest = verbs.last().map(|verb| format!("{count}×{verb}"));
    verbs.iter().map(|verb| format!("{count} × {verb}")).chain(shortest).collect()
}

/// Returns the role that the Messages view shows in a process's heading.
#[must_use]
pub fn role(process: ProcessId, is_producer: bool) -> &'static str {
    match process {
        ProcessId::Client(_) if is_producer => "producer",
        ProcessId::Client(_) => "client",
        ProcessId::Controller(_) => "controller",
        ProcessId::Broker(_) => "broker",
        ProcessId::World => "",
    }
}

/// Returns the text of an event without the producer's `acks` setting. As a result, two runs that
/// differ only in `acks` describe the same outcome with the same text.
#[must_use]
pub fn without_acks(event: &Event, names: &Names, events: &[Event]) -> String {
    match &event.fact {
        Fact::Client(ClientFact::SendInvoked { partition, record, .. }) => {
            let key = record
                .key
                .as_ref()
                .map(|key| format!("\"{}\"", names.keys(*partition).format_key(key, 24)));
            format!(
                "sends {} to {}",
                key.as_deref().unwrap_or("a record"),
                names.partition(*partition)
            )
        }
        Fact::Client(ClientFact::SendAcknowledged {
            partition,
            offset: Some(offset),
            by: Some(broker),
            ..
        }) => {
            format!(
                "receives the acknowledgment for offset {offset} of {} from {broker}",
                names.partition(*partition)
            )
        }
        _ => event.text(names, events).words,
    }
}
