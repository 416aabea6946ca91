//! A metadata quorum that runs Raft without the controller logic. Each server simply collects the
//! committed records with their offsets.

use bytes::Bytes;
use tribunal::choice::{Choices, Randomness};
use tribunal::context::{Context, Input, Machine, Message};
use tribunal::event::{Purpose, QuorumRole};
use tribunal::ids::{Offset, ProcessId};
use tribunal::raft::{RaftNode, RaftNotification, RaftSetup};
use tribunal::time::{Duration, Instant};

use super::cluster::{Cluster, ClusterNode, Settings};

/// One server in the quorum.
pub struct RaftServer {
    pub raft: RaftNode,
    /// The records that the server knows to be committed, with their offsets.
    pub applied: Vec<(Offset, Bytes)>,
    /// The offset up to which the server has applied the log.
    pub applied_end: Offset,
    /// Whether the Raft node has reported that it is the leader.
    pub is_leader: bool,
    /// The number of snapshots that the server received while it was the leader.
    pub snapshots_while_leading: u32,
}

pub type Quorum = Cluster<RaftServer>;

/// Creates a quorum of controllers named `k1`, `k2` and so on, with no network latency.
pub fn quorum(voters: u16, choices: Choices) -> Quorum {
    let mut quorum = Quorum::with_controllers(voters, choices);
    (quorum.latency, quorum.halts) = (Duration::ZERO, Some(Vec::new()));
    quorum
}

/// Creates a quorum that uses no randomness.
pub fn deterministic_quorum(voters: u16) -> Quorum {
    quorum(voters, Choices::new(0, Randomness::None, &[]))
}

impl ClusterNode for RaftServer {
    const RESET: Option<Purpose> = Some(Purpose::Quorum);

    fn build(process: ProcessId, settings: &Settings) -> Self {
        let Settings { controllers: voters, config, variants, .. } = settings.clone();
        let raft = RaftNode::new(RaftSetup { me: process, voters, config, variants });
        Self {
            raft,
            applied: Vec::new(),
            applied_end: Offset::ZERO,
            is_leader: false,
            snapshots_while_leading: 0,
        }
    }
}

impl Machine for RaftServer {
    fn step(&mut self, input: Input, cx: &mut Context<'_>) {
        match input {
            Input::Started => self.raft.start(cx),
            Input::Deadline => self.raft.handle_deadline(cx),
            Input::Message(Message::Request { from, reply_to, request }) => {
                self.raft.handle_request(from, reply_to, request, cx);
            }
            Input::Message(Message::Response { from, correlation, response, .. }) => {
                self.raft.handle_response(from, correlation, response, cx);
            }
            Input::Message(
                Message::Disconnected { from, .. } | Message::Unconnected { from, .. },
            ) => {
                self.raft.handle_disconnect(from, cx);
            }
            Input::Heartbeat(_) | Input::Command(_) => {
                unreachable!("a quorum node gets no heartbeats or commands")
            }
        }
        self.apply_notifications(cx);
    }

    fn next_deadline(&self) -> Option<Instant> {
        self.raft.next_deadline()
    }
}

impl RaftServer {
    /// Applies the Raft node's notifications, as a controller would.
    pub fn apply_notifications(&mut self, cx: &mut Context<'_>) {
        while let Some(notification) = self.raft.take_notification() {
            match notification {
                RaftNotification::Committed(commit) => {
                    assert!(commit.end >= self.applied_end, "the committed end only grows");
                    self.applied.extend(
                        self.raft.read(self.applied_end, commit.end, cx).unwrap_or_default(),
                    );
                    self.applied_end = commit.end;
                    self.raft.complete_delayed_fetches(commit.step, cx);
                }
                RaftNotification::SnapshotLoaded { end } => {
                    self.snapshots_while_leading += u32::from(self.is_leader);
                    let (id, records) =
                        self.raft.snapshot(cx).expect("the snapshot was just loaded");
                    assert_eq!(id.end, end);
                    (self.applied, self.applied_end) =
                        (records.iter().map(decode_entry).collect(), end);
                }
                RaftNotification::BecameLeader { .. } => self.is_leader = true,
                RaftNotification::StoppedLeading { .. } => self.is_leader = false,
            }
        }
        if self.raft.needs_snapshot() {
            self.write_snapshot(cx);
        }
    }

    /// Writes a snapshot of all applied records.
    pub fn write_snapshot(&mut self, cx: &mut Context<'_>) {
        self.raft.write_snapshot(
            self.applied_end,
            self.applied.iter().map(encode_entry).collect(),
            cx,
        );
    }
}

impl Quorum {
    /// Returns a server's Raft node if the server is running.
    pub fn raft(&self, process: ProcessId) -> Option<&RaftNode> {
        self.node(process).map(|server| &server.raft)
    }

    /// Returns the leader with the highest epoch.
    pub fn leader(&self) -> Option<ProcessId> {
        let up = self.nodes().filter_map(|(process, server)| {
            Some((server?.raft.epoch(), process, server?.raft.role()))
        });
        up.filter(|(.., role)| *role == QuorumRole::Leader)
            .max_by_key(|(epoch, process, _)| (*epoch, *process))
            .map(|(_, process, _)| process)
    }

    /// Appends records on a server if it is the leader.
    pub fn append(&mut self, process: ProcessId, records: &[&str]) {
        let records: Vec<Bytes> =
            records.iter().map(|record| Bytes::copy_from_slice(record.as_bytes())).collect();
        self.with_raft(process, |raft, cx| {
            if raft.is_leader() {
                raft.append(records, cx);
            }
        });
    }

    /// Runs `action` on a server's Raft node.
    pub fn with_raft(
        &mut self,
        process: ProcessId,
        action: impl FnOnce(&mut RaftNode, &mut Context<'_>),
    ) {
        self.with_node(process, |server, cx| {
            action(&mut server.raft, cx);
            server.apply_notifications(cx);
        });
    }
}

/// Serializes a record and its offset for storage in a snapshot, so that tests can compare
/// histories.
fn encode_entry((offset, record): &(Offset, Bytes)) -> Bytes {
    Bytes::from([&offset.0.to_le_bytes(), record.as_ref()].concat())
}

fn decode_entry(encoded: &Bytes) -> (Offset, Bytes) {
    let (offset, record) = encoded.split_at(8);
    (
        Offset(u64::from_le_bytes(offset.try_into().expect("the offset is 8 bytes long"))),
        Bytes::copy_from_slice(record),
    )
}
