//! A metadata quorum that runs Raft without the controller logic. Each server simply collects the committed records with their
//! offsets.

use bytes::Bytes;
use tribunal::choice::{Choices, Luck};
use tribunal::context::{Context, Input, Machine, Message};
use tribunal::event::{Purpose, QuorumRole};
use tribunal::ids::{Offset, ProcessId};
use tribunal::raft::{RaftNews, RaftNode, RaftSetup};
use tribunal::time::{Duration, Instant};

use super::cluster::{Cluster, Member, Settings};

/// One server in the quorum.
pub struct RaftServer {
    pub raft: RaftNode,
    /// The records that the server knows to be committed, with their offsets.
    pub applied: Vec<(Offset, Bytes)>,
    /// The offset up to which the server has applied the log.
    pub applied_end: Offset,
    /// Whether the Raft node has reported that it is the leader.
    pub leads: bool,
    /// The number of snapshots that the server received while it was the leader.
    pub snapshots_while_leading: u32,
}

pub type Quorum = Cluster<RaftServer>;

/// Creates a quorum of controllers named `k1`, `k2` and so on, with no network latency.
pub fn quorum(voters: u16, luck: Choices) -> Quorum {
    let mut quorum = Quorum::of(voters, luck);
    (quorum.latency, quorum.halts) = (Duration::ZERO, Some(Vec::new()));
    quorum
}

/// Creates a quorum that uses no randomness.
pub fn quiet_quorum(voters: u16) -> Quorum {
    quorum(voters, Choices::new(0, Luck::None, &[]))
}

impl Member for RaftServer {
    const RESET: Option<Purpose> = Some(Purpose::Quorum);

    fn build(me: ProcessId, settings: &Settings) -> Self {
        let Settings { controllers: voters, config, variants, .. } = settings.clone();
        let raft = RaftNode::new(RaftSetup { me, voters, config, variants });
        Self { raft, applied: Vec::new(), applied_end: Offset::ZERO, leads: false, snapshots_while_leading: 0 }
    }
}

impl Machine for RaftServer {
    fn step(&mut self, input: Input, cx: &mut Context<'_>) {
        match input {
            Input::Started => self.raft.start(cx),
            Input::Deadline => self.raft.handle_deadline(cx),
            Input::Message(Message::Request { from, reply_to, request }) => self.raft.handle_request(from, reply_to, request, cx),
            Input::Message(Message::Response { from, correlation, response, .. }) => {
                self.raft.handle_response(from, correlation, response, cx);
            }
            Input::Message(Message::Disconnected { from, .. } | Message::Unconnected { from, .. }) => {
                self.raft.handle_disconnect(from, cx);
            }
            Input::Heartbeat(_) | Input::Command(_) => unreachable!("a quorum takes neither"),
        }
        self.follow_news(cx);
    }

    fn next_deadline(&self) -> Option<Instant> {
        self.raft.next_deadline()
    }
}

impl RaftServer {
    /// Applies the Raft node's notifications, as a controller would.
    pub fn follow_news(&mut self, cx: &mut Context<'_>) {
        while let Some(news) = self.raft.take_news() {
            match news {
                RaftNews::Committed(commit) => {
                    assert!(commit.end >= self.applied_end, "the committed end only grows");
                    self.applied.extend(self.raft.read(self.applied_end, commit.end, cx).unwrap_or_default());
                    self.applied_end = commit.end;
                    self.raft.release_fetches(commit.step, cx);
                }
                RaftNews::SnapshotLoaded { end } => {
                    self.snapshots_while_leading += u32::from(self.leads);
                    let (id, records) = self.raft.snapshot(cx).expect("it was just loaded");
                    assert_eq!(id.end, end);
                    (self.applied, self.applied_end) = (records.iter().map(unpack).collect(), end);
                }
                RaftNews::BecameLeader { .. } => self.leads = true,
                RaftNews::StoppedLeading { .. } => self.leads = false,
            }
        }
        if self.raft.wants_snapshot() {
            self.write_snapshot(cx);
        }
    }

    /// Writes a snapshot of all applied records.
    pub fn write_snapshot(&mut self, cx: &mut Context<'_>) {
        self.raft.write_snapshot(self.applied_end, self.applied.iter().map(pack).collect(), cx);
    }
}

impl Quorum {
    /// Returns a server's Raft node if the server is running.
    pub fn raft(&self, process: ProcessId) -> Option<&RaftNode> {
        self.node(process).map(|server| &server.raft)
    }

    /// Returns the leader with the highest epoch.
    pub fn leader(&self) -> Option<ProcessId> {
        let up = self.nodes().filter_map(|(process, server)| Some((server?.raft.epoch(), process, server?.raft.role())));
        up.filter(|(.., role)| *role == QuorumRole::Leader)
            .max_by_key(|(epoch, process, _)| (*epoch, *process))
            .map(|(_, process, _)| process)
    }

    /// Appends records on a server if it is the leader.
    pub fn append(&mut self, process: ProcessId, records: &[&str]) {
        let records: Vec<Bytes> = records.iter().map(|record| Bytes::copy_from_slice(record.as_bytes())).collect();
        self.act(process, |raft, cx| {
            if raft.is_leader() {
                raft.append(records, cx);
            }
        });
    }

    /// Runs `act` on a server's Raft node.
    pub fn act(&mut self, process: ProcessId, act: impl FnOnce(&mut RaftNode, &mut Context<'_>)) {
        self.turn(process, |server, cx| {
            act(&mut server.raft, cx);
            server.follow_news(cx);
        });
    }
}

/// Serializes a record and its offset for storage in a snapshot, so that tests can compare histories.
fn pack((offset, record): &(Offset, Bytes)) -> Bytes {
    Bytes::from([&offset.0.to_le_bytes(), record.as_ref()].concat())
}

fn unpack(packed: &Bytes) -> (Offset, Bytes) {
    let (offset, record) = packed.split_at(8);
    (Offset(u64::from_le_bytes(offset.try_into().expect("eight bytes"))), Bytes::copy_from_slice(record))
}
