//! Runs golden scripts for the metadata quorum. Messages stay queued until the script delivers or
//! drops them, and each server's clock only advances when the script advances it.

use std::fmt::Write as _;

use goldenscript::{ArgumentConsumer, Command};
use tribunal::context::Message;
use tribunal::event::{Fact, LogFact, QuorumRole, RaftFact, VoterSetFacts};
use tribunal::files::{FileName, FilePath};
use tribunal::ids::{DirectoryId, LeaderEpoch, ProcessId, TopicPartition, VoterKey};
use tribunal::protocol::{
    AddRaftVoterRequest, DescribeQuorumRequest, RemoveRaftVoterRequest, Request, Response,
    UpdateRaftVoterRequest, VoteRequest,
};
use tribunal::raft::RaftNode;
use tribunal::sim::disk::SimDisk;

use crate::golden::commands::ClusterCommand;
use crate::golden::scripts::{Outcome, parse_duration, parse_process, run_all};
use tribunal_tests::quorum::{Quorum, RaftServer, deterministic_quorum};
use tribunal_tests::{Envelope, TestDisk};

#[path = "raft_peers.rs"]
mod peers;

struct Runner {
    quorum: Quorum,
}

impl Runner {
    fn new() -> Self {
        Self { quorum: deterministic_quorum(3) }
    }

    /// Returns the events and responses since the last command.
    fn report(&mut self, is_start: bool) -> String {
        let mut out = String::new();
        for event in std::mem::take(&mut self.quorum.events) {
            if is_start && matches!(event.fact, Fact::Raft(RaftFact::VotersChanged { .. })) {
                continue; // skip this event, because every startup reports the voter set
            }
            if let Some(text) = event_line(&event.fact) {
                writeln!(out, "{}: {text}", event.process)
                    .expect("writing to a String cannot fail");
            }
        }
        for response in std::mem::take(&mut self.quorum.responses) {
            writeln!(out, "  {} answers: {}", response.from, format_response(&response.response))
                .expect("writing to a String cannot fail");
        }
        for (node, reason) in self.quorum.halts.iter_mut().flat_map(std::mem::take) {
            writeln!(out, "{node}: HALTED: {reason}").expect("writing to a String cannot fail");
        }
        out
    }

    /// Handles `quorum k1 k2 k3 prevote=off`, which sets the voters and the protocol variants.
    fn set_up(&mut self, args: &mut ArgumentConsumer<'_>) -> Outcome<()> {
        let mut voters = Vec::new();
        while let Some(name) = args.next_pos() {
            voters.push(parse_process(Some(name))?);
        }
        self.quorum = deterministic_quorum(0);
        self.quorum.settings.controllers = voters;
        while let Some((key, value)) = args.next_key() {
            match self.quorum.settings.variants.set(key, value) {
                Ok(()) => {}
                Err(_) => self.quorum.settings.config.set(key, value)?,
            }
        }
        Ok(())
    }

    /// Handles the `deliver` command. Without arguments, the command delivers all queued messages
    /// and any messages that they trigger. `deliver k1 k2` delivers only the messages from k1 to
    /// k2.
    fn deliver(&mut self, args: &mut ArgumentConsumer<'_>) -> Outcome<()> {
        let Some((from, to)) = link(args)? else {
            self.quorum.deliver_all();
            return Ok(());
        };
        for envelope in self.take_messages(from, to) {
            self.quorum.deliver(envelope);
        }
        Ok(())
    }

    fn take_messages(&mut self, from: ProcessId, to: ProcessId) -> Vec<Envelope> {
        self.quorum
            .in_flight
            .extract_if(.., |envelope| envelope.from == from && envelope.to == to)
            .collect()
    }

    /// Handles `elapse k1 100ms` and `elapse k1 to-deadline`, which advance one server's clock.
    fn elapse(&mut self, args: &mut ArgumentConsumer<'_>) -> Outcome<()> {
        let node = parse_process(args.next_pos())?;
        let span = match args.next_pos().ok_or("how long?")? {
            "to-deadline" => self.quorum.time_to_deadline(node).ok_or("it waits for nothing")?,
            span => parse_duration(Some(span))?,
        };
        self.quorum.elapse(node, span);
        Ok(())
    }

    /// Handles `damage k1 log 117` and `damage k1 snapshot 60`, which flip one bit at the given
    /// byte position in the server's newest log or snapshot file.
    fn damage(&mut self, args: &mut ArgumentConsumer<'_>) -> Outcome<()> {
        let node = parse_process(args.next_pos())?;
        let is_log = args.next_pos().ok_or("the log or the snapshot?")? == "log";
        let at: usize = args.next_pos().ok_or("which byte?")?.parse()?;
        let disk = self.quorum.disk(node);
        let is_target = |path: &FilePath| match path.name {
            FileName::Segment(_) => is_log,
            FileName::Snapshot(..) => !is_log,
            _ => false,
        };
        let newest = disk
            .list_all()
            .into_iter()
            .map(|(path, _)| path)
            .filter(is_target)
            .max()
            .ok_or("there is none")?;
        disk.change(newest, |bytes| bytes[at] ^= 1);
        Ok(())
    }

    fn voter_change(&mut self, args: &mut ArgumentConsumer<'_>) -> Outcome<Request> {
        let key = voter_key(args.next_pos().ok_or("whom?")?)?;
        Ok(match args.take_key("how") {
            Some("remove") => RemoveRaftVoterRequest { voter: key }.into(),
            Some("update") => {
                UpdateRaftVoterRequest { voter: key, current_leader_epoch: self.epoch() }.into()
            }
            _ => AddRaftVoterRequest { voter: key }.into(),
        })
    }

    fn epoch(&self) -> LeaderEpoch {
        self.quorum
            .leader()
            .and_then(|leader| self.quorum.raft(leader))
            .map(RaftNode::epoch)
            .unwrap_or_default()
    }

    /// Formats each server's role, log and high watermark.
    fn format_state(&self) -> String {
        let mut out = String::new();
        for (node, server) in self.quorum.nodes() {
            let Some(RaftServer { raft, applied, .. }) = server else {
                writeln!(out, "{node}: down").expect("writing to a String cannot fail");
                continue;
            };
            let leader = raft.leader().map_or(String::new(), |leader| format!(" of {leader}"));
            let applied: Vec<&str> =
                applied.iter().filter_map(|(_, record)| std::str::from_utf8(record).ok()).collect();
            writeln!(
                out,
                "{node}: {:?}{leader} in {}, log {}..{}, committed {}, applied [{}]",
                raft.role(),
                raft.epoch(),
                raft.start_offset(),
                raft.end_offset(),
                raft.committed(),
                applied.join(" ")
            )
            .expect("writing to a String cannot fail");
        }
        out
    }

    fn servers(args: &mut ArgumentConsumer<'_>) -> Outcome<Vec<ProcessId>> {
        let mut servers = Vec::new();
        while let Some(name) = args.next_pos() {
            servers.push(parse_process(Some(name))?);
        }
        Ok(servers)
    }
}

impl goldenscript::Runner for Runner {
    type Command = Command;

    fn run(&mut self, command: &Command, _: &goldenscript::Context) -> Outcome<String> {
        let Some(command) = ClusterCommand::run(command, &mut self.quorum)? else {
            return Ok(self.report(command.name == "start"));
        };
        let mut args = command.consume_args();
        match command.name.as_str() {
            "quorum" => self.set_up(&mut args)?,
            "wipe" => {
                for node in Self::servers(&mut args)? {
                    self.quorum.kill(node, false);
                    *self.quorum.disk(node) = SimDisk::default();
                }
            }
            "damage" => self.damage(&mut args)?,
            "elapse" => self.elapse(&mut args)?,
            "deliver" => self.deliver(&mut args)?,
            "drop" => {
                let (from, to) = link(&mut args)?.ok_or("from whom to whom?")?;
                self.take_messages(from, to);
            }
            "desk" => return Ok(self.quorum.in_flight.iter().map(format_envelope).collect()),
            "append" => {
                let node = parse_process(args.next_pos())?;
                let records: Vec<&str> = std::iter::from_fn(|| args.next_pos()).collect();
                self.quorum.append(node, &records);
            }
            "ask" => {
                let node = parse_process(args.next_pos())?;
                let request = self.voter_change(&mut args)?;
                self.quorum.send_request_now(node, request);
            }
            "describe" => {
                let node = parse_process(args.next_pos())?;
                self.quorum.send_request_now(node, DescribeQuorumRequest {}.into());
            }
            "resign" => {
                let node = parse_process(args.next_pos())?;
                self.quorum.with_raft(node, RaftNode::resign);
            }
            "snapshot" => {
                Self::servers(&mut args)?
                    .into_iter()
                    .for_each(|node| self.quorum.with_node(node, RaftServer::write_snapshot));
            }
            "vote" | "pre_vote" | "begin_epoch" | "fetch" => {
                peers::send(&mut self.quorum, &command.name, &mut args)?;
            }
            "duplicate" => {
                let (from, to) = link(&mut args)?.ok_or("expected a sender and a recipient")?;
                let messages = self.take_messages(from, to);
                self.quorum.in_flight.extend(messages.iter().chain(&messages).cloned());
            }
            "stored" => return peers::stored(&mut self.quorum, parse_process(args.next_pos())?),
            "fetches" => return peers::fetches(&self.quorum, parse_process(args.next_pos())?),
            "fetch_times" => {
                return peers::fetch_times(&mut self.quorum, parse_process(args.next_pos())?);
            }
            "deadline" => {
                let node = parse_process(args.next_pos())?;
                let left = self.quorum.time_to_deadline(node).ok_or("the server has no timer")?;
                return Ok(format!("{node}: next timer in {} ms", left.as_millis()));
            }
            "show" => return Ok(self.format_state()),
            other => return Err(format!("unknown command {other}").into()),
        }
        args.reject_next()?;
        Ok(self.report(false))
    }
}

/// Parses a voter such as `k4`, or `k4/d2` to include its directory ID.
fn voter_key(text: &str) -> Outcome<VoterKey> {
    let (name, directory) =
        text.split_once("/d").map_or((text, None), |(name, directory)| (name, Some(directory)));
    Ok(VoterKey {
        voter: parse_process(Some(name))?,
        directory: directory.map(str::parse).transpose()?.map(DirectoryId),
    })
}

fn link(args: &mut ArgumentConsumer<'_>) -> Outcome<Option<(ProcessId, ProcessId)>> {
    let Some(from) = args.next_pos() else { return Ok(None) };
    Ok(Some((parse_process(Some(from))?, parse_process(args.next_pos())?)))
}

fn format_voter(voter: VoterKey) -> String {
    voter
        .directory
        .map_or(voter.voter.to_string(), |directory| format!("{}/{directory}", voter.voter))
}

fn format_voters(facts: &VoterSetFacts) -> String {
    let names: Vec<String> = facts.voters.iter().map(|voter| format_voter(*voter)).collect();
    format!("voters {} since {} {}", names.join(" "), facts.epoch, facts.offset)
}

/// Formats the events that scripts print. Log writes are only shown through the log end offset.
fn event_line(fact: &Fact) -> Option<String> {
    Some(match fact {
        Fact::Raft(RaftFact::QuorumRoleChanged { role, epoch, leader }) => match (role, leader) {
            (QuorumRole::Follower, Some(leader)) => format!("follows {leader} in {epoch}"),
            (role, _) => format!("{role:?} in {epoch}"),
        },
        Fact::Raft(RaftFact::QuorumLeaderElected { epoch }) => format!("ELECTED in {epoch}"),
        Fact::Raft(RaftFact::MetadataCommitted { end, .. }) => format!("committed to {end}"),
        Fact::Raft(RaftFact::VoteCast { epoch, candidate }) => {
            format!("votes for {} in {epoch}", format_voter(*candidate))
        }
        Fact::Raft(RaftFact::VoteRefused { epoch, candidate, pre_vote }) => {
            format!(
                "refuses {candidate} its {} in {epoch}",
                if *pre_vote { "pre-vote" } else { "vote" }
            )
        }
        Fact::Raft(RaftFact::QuorumLeaderResigned { epoch, why: reason }) => {
            format!("RESIGNS {epoch}: {reason:?}")
        }
        Fact::Raft(RaftFact::VotersChanged { voters }) => format_voters(voters),
        Fact::Raft(RaftFact::SnapshotTaken { end, epoch, .. }) => {
            format!("snapshot of all below {end}, {epoch}")
        }
        Fact::Raft(RaftFact::SnapshotInstalled { end, epoch, from }) => {
            format!("installs {from}'s snapshot below {end}, {epoch}")
        }
        Fact::Raft(RaftFact::VoterCaughtUp { voter }) => {
            format!("{} has caught up", format_voter(*voter))
        }
        Fact::Log(LogFact::LogTruncated {
            partition: TopicPartition::METADATA, from, to, ..
        }) => format!("cuts {to}..{from}"),
        Fact::Log(LogFact::LogStartAdvanced { old, new, .. }) => {
            format!("log start {old} -> {new}")
        }
        Fact::Log(LogFact::RecordsReplicated { batch, .. }) => {
            format!("replicates {}..={} of {}", batch.base, batch.last, batch.leader_epoch)
        }
        _ => return None,
    })
}

fn format_response(response: &Response) -> String {
    match response {
        Response::DescribeQuorum(reply) => {
            let format_replica = |replica: &tribunal::protocol::QuorumReplica| {
                format!(
                    "{}{} at {}",
                    format_voter(replica.replica),
                    if replica.is_voter { "" } else { " (observer)" },
                    replica.end
                )
            };
            let replicas: Vec<String> = reply.replicas.iter().map(format_replica).collect();
            let leader = reply.leader.map_or("no broker".to_owned(), |leader| leader.to_string());
            let error = reply.error.map_or(String::new(), |code| format!("{code}, "));
            format!(
                "{error}{leader} leads {}, high watermark {}, {}",
                reply.epoch,
                reply.high_watermark,
                replicas.join(", ")
            )
        }
        Response::Vote(vote) => peers::format_vote(*vote),
        Response::Fetch(reply) if reply.error.is_none() => {
            reply.partitions.iter().map(peers::format_fetched).collect()
        }
        other => other.facts().error.map_or_else(|| "done".to_owned(), |code| code.to_string()),
    }
}

fn format_envelope(envelope: &Envelope) -> String {
    let description = match &envelope.message {
        Message::Disconnected { .. } | Message::Unconnected { .. } => "reset".to_owned(),
        Message::Request {
            request: Request::Vote(VoteRequest { epoch, pre_vote, .. }), ..
        } => {
            format!("{} {epoch}", if *pre_vote { "pre-vote" } else { "vote" })
        }
        Message::Request { request, .. } => format!("{:?}", request.api()),
        Message::Response { response: Response::Vote(vote), .. } => {
            let vote_result = if vote.granted { "granted" } else { "refused" };
            format!(
                "{vote_result} in {}{}",
                vote.epoch,
                vote.error.map_or(String::new(), |code| format!(", {code}"))
            )
        }
        Message::Response { response, .. } => {
            let facts = response.facts();
            format!(
                "{:?} answered{}",
                facts.api,
                facts.error.map_or(String::new(), |code| format!(": {code}"))
            )
        }
    };
    let nth = envelope.connection.0;
    let connection_suffix = if nth == 0 { String::new() } else { format!(" (connection {nth})") };
    format!("{} -> {}: {description}{connection_suffix}\n", envelope.from, envelope.to)
}

#[test]
fn quorum_golden_scripts() {
    run_all("raft", Runner::new);
}
