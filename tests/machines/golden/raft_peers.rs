//! Commands that let a quorum script stand in for a peer and inspect a server's stored state.

use std::fmt::Write as _;

use bytes::Bytes;
use goldenscript::ArgumentConsumer;
use tribunal::context::Message;
use tribunal::files::FileName;
use tribunal::ids::{BrokerId, LeaderEpoch, Offset, ProcessId, TopicPartition, VoterKey};
use tribunal::protocol::{
    BeginQuorumEpochRequest, DescribeQuorumRequest, FetchPartition, FetchRequest, FetchedPartition,
    ReplicaState, Request, Response, VoteRequest, VoteResponse,
};
use tribunal::raft::state::QuorumState;
use tribunal::record::control::ControlRecord;
use tribunal::record::{Record, RecordBatch};
use tribunal::time::Timestamp;
use tribunal_tests::TestDisk;
use tribunal_tests::fixtures::{fetch_from, fetch_request};
use tribunal_tests::quorum::Quorum;

use super::{format_voter, voter_key};
use crate::golden::scripts::{Outcome, parse_duration, parse_process};

/// Sends a request on behalf of a peer. The script receives the response instead of the peer.
pub fn send(quorum: &mut Quorum, name: &str, args: &mut ArgumentConsumer<'_>) -> Outcome<()> {
    let node = parse_process(args.next_pos())?;
    let peer = voter_key(args.next_pos().ok_or("expected the sender")?)?;
    let current = quorum.raft(node).ok_or("the server is down")?.epoch();
    let epoch = args.take_key("epoch").map(str::parse).transpose()?.map_or(current, LeaderEpoch);
    let last_epoch = args.take_key("last-epoch").map(str::parse).transpose()?.map(LeaderEpoch);
    let last_offset = Offset(args.take_key("end").map_or(Ok(0), str::parse)?);
    let voter = VoterKey { voter: node, directory: None };
    let request = match name {
        "begin_epoch" => BeginQuorumEpochRequest { leader: peer.voter, epoch, voter }.into(),
        "fetch" => {
            let item = FetchPartition {
                current_leader_epoch: Some(epoch),
                last_fetched_epoch: last_epoch,
                ..fetch_from(TopicPartition::METADATA, last_offset)
            };
            let broker = BrokerId::from_process(peer.voter).ok_or("expected a server")?;
            let replica = Some(ReplicaState { broker, epoch: None, directory: peer.directory });
            let wait = parse_duration(args.take_key("wait").or(Some("0ms")))?;
            FetchRequest { replica, ..fetch_request(item, wait) }.into()
        }
        _ => {
            let pre_vote = name == "pre_vote";
            VoteRequest { epoch, candidate: peer, voter, last_epoch, last_offset, pre_vote }.into()
        }
    };
    quorum.send_request_now(node, request);
    Ok(())
}

/// Formats a server's quorum state file and lists its snapshot files.
pub fn stored(quorum: &mut Quorum, node: ProcessId) -> Outcome<String> {
    let mut state = None;
    quorum.with_node(node, |_, cx| state = Some(QuorumState::read(cx)));
    let QuorumState { epoch, leader, voted_for } = state.ok_or("the server is down")??;
    let vote = voted_for.map_or("none".to_owned(), format_voter);
    let mut out = format!("{node} stores {epoch}, {}, vote {vote}", format_leader(leader));
    for (path, _) in quorum.disk(node).list_all() {
        if let FileName::Snapshot(end, epoch) = path.name {
            write!(out, ", snapshot below {end} in {epoch}")?;
        }
    }
    Ok(out)
}

/// Formats the time of each replica's last fetch, as DescribeQuorum reports it.
pub fn fetch_times(quorum: &mut Quorum, node: ProcessId) -> Outcome<String> {
    quorum.send_request_now(node, DescribeQuorumRequest {}.into());
    let Some(Response::DescribeQuorum(reply)) = quorum.responses.pop().map(|it| it.response) else {
        return Err("expected a DescribeQuorum response".into());
    };
    let mut out = String::new();
    for replica in &reply.replicas {
        if let Some(at) = replica.fetched_at {
            let ms = at.0 - Timestamp::RUN_START.0;
            writeln!(out, "{} last fetched at {ms} ms", format_voter(replica.replica))?;
        }
    }
    Ok(out)
}

/// Formats the queued Fetch requests that a server has sent.
pub fn fetches(quorum: &Quorum, node: ProcessId) -> Outcome<String> {
    let mut out = String::new();
    for envelope in quorum.in_flight.iter().filter(|envelope| envelope.from == node) {
        if let Message::Request { request: Request::Fetch(fetch), .. } = &envelope.message {
            let item = fetch.partitions.first().ok_or("the fetch has no partition")?;
            let epoch = item.current_leader_epoch.unwrap_or_default();
            let last = item.last_fetched_epoch.unwrap_or_default();
            let (to, offset) = (envelope.to, item.fetch_offset);
            writeln!(out, "{node} -> {to}: Fetch in {epoch} from {offset}, last epoch {last}")?;
        }
    }
    Ok(out)
}

fn format_leader(leader: Option<ProcessId>) -> String {
    leader.map_or("no leader".to_owned(), |leader| format!("leader {leader}"))
}

pub fn format_vote(vote: VoteResponse) -> String {
    let result = if vote.granted { "granted" } else { "rejected" };
    let error = vote.error.map_or(String::new(), |code| format!(", {code}"));
    format!("{result} in {}, {}{error}", vote.epoch, format_leader(vote.leader))
}

pub fn format_fetched(item: &FetchedPartition) -> String {
    let result = match (item.error, item.snapshot, item.diverging_epoch) {
        (Some(code), ..) => code.to_string(),
        (_, Some(id), _) => format!("snapshot below {} in {}", id.end, id.epoch),
        (.., Some(shared)) => format!("diverging, {} ends at {}", shared.epoch, shared.end_offset),
        _ => {
            let batches: Vec<String> = item.batches.iter().map(format_batch).collect();
            format!("batches [{}]", batches.join("; "))
        }
    };
    let leader = item.current_leader.map_or(String::new(), |current| {
        format!(", leader {} in {}", current.leader.process(), current.epoch)
    });
    format!("{result}, high watermark {}{leader}", item.high_watermark)
}

fn format_batch(bytes: &Bytes) -> String {
    let batch = RecordBatch::decode(bytes.clone()).expect("the leader sends valid batches");
    let format_record = |record: &Record| match ControlRecord::decode(record) {
        Ok(control) => format!("{control:?}"),
        Err(_) => String::from_utf8_lossy(record.value.as_deref().unwrap_or_default()).into_owned(),
    };
    batch.records.iter().map(format_record).collect::<Vec<_>>().join(" ")
}
