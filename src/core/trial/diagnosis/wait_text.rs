//! Describes the recorded parts of a wait. Each sentence states one reason that a process reported.

use tribunal_model::internal::{Wait, WaitReason};

use super::recorded_waits::{Origin, Part, StalledWrite};
use super::run::{Run, is_end, is_stop, seconds, within};
use super::waits::Period;
use crate::event::{DropReason, Event, Fact, FaultFact, FaultIndex, WorldFact, counted};
use crate::time::{Duration, Instant};

/// The number of parts that get a separate line.
const PARTS_MAX: usize = 3;
/// The number of origins that are described for the largest part.
const ORIGINS_MAX: usize = 2;

/// A part of a wait, which lasted as long as a process reported the same reason.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct WaitPart {
    pub length: Duration,
    /// A phrase such as `for a response from b1`, or `None` if no reason was recorded.
    pub reason: Option<String>,
    /// Sentences that follow this part to other processes and to faults, with the longest first.
    pub origins: Vec<String>,
}

pub(super) fn describe(run: &Run<'_>, write: StalledWrite, parts: &[Part]) -> Vec<WaitPart> {
    let text = Text { run, write };
    let describe = |part: &Part| WaitPart {
        length: part.length,
        reason: part.reason.map(|reason| text.phrase(reason, part.timeouts)),
        origins: (part.origins.iter().take(ORIGINS_MAX))
            .filter(|origin| !is_negligible(origin.length, part.length.0))
            .map(|origin| text.origin(origin, part))
            .collect(),
    };
    parts.iter().map(describe).collect()
}

/// Returns the lines of a report: the largest part with its origins, and then the others.
pub(super) fn lines(parts: &[WaitPart]) -> Vec<String> {
    let total: u64 = parts.iter().map(|part| part.length.0).sum();
    let large = parts.iter().take(PARTS_MAX).filter(|part| !is_negligible(part.length, total));
    let (shown, rest) = parts.split_at(large.count());
    let rest = rest.iter().fold(Duration::ZERO, |sum, part| sum.plus(part.length));
    let mut lines = Vec::new();
    for (index, part) in shown.iter().enumerate() {
        let reason = part.reason.as_deref().unwrap_or("for no recorded reason");
        lines.push(format!("{} {reason}", seconds(part.length)));
        lines.extend(part.origins.iter().filter(|_| index == 0).cloned());
    }
    if !is_negligible(rest, total) {
        lines.push(format!("{} for other reasons", seconds(rest)));
    }
    lines
}

/// Returns whether a time is below 1% of a total in microseconds, so that a report omits it.
fn is_negligible(length: Duration, total: u64) -> bool {
    length.0 < total / 100
}

struct Text<'a> {
    run: &'a Run<'a>,
    write: StalledWrite,
}

impl Text<'_> {
    /// Describes the producer's own reason.
    fn phrase(&self, reason: WaitReason, timeouts: u32) -> String {
        let config = self.run.producer_config(self.write.producer);
        let setting = |key: &str| {
            let value = config.and_then(|config| config.get(key));
            value.map_or_else(|| key.to_owned(), |value| format!("{key}={value}"))
        };
        let phrase = match reason {
            WaitReason::Linger => format!("for {}", setting("linger.ms")),
            WaitReason::RetryBackoff(code) => format!("in backoff after {code}"),
            WaitReason::ReconnectBackoff(broker) => {
                format!("in backoff before reconnecting to {broker}")
            }
            WaitReason::Throttled(broker) => format!("because {broker} enforced a quota"),
            WaitReason::Leader => "for metadata that names a leader".to_owned(),
            WaitReason::Sequence => "for a producer ID or for its earlier batches".to_owned(),
            WaitReason::Transaction => "for its transaction to allow the write".to_owned(),
            WaitReason::Response(broker) => format!("for a response from {broker}"),
            WaitReason::Connection(broker) => format!("for a connection to {broker}"),
            other => {
                let clause = self.clause((self.write.producer, other), None);
                format!("while {clause}")
            }
        };
        match timeouts {
            0 => phrase,
            1 => format!("{phrase}, until {} expired", setting("request.timeout.ms")),
            _ => {
                let times = counted(timeouts as usize, "time");
                format!("{phrase}; {} expired {times}", setting("request.timeout.ms"))
            }
        }
    }

    fn origin(&self, origin: &Origin, part: &Part) -> String {
        let clauses = origin.chain.iter().map(|wait| self.clause(*wait, Some(origin.first_seen)));
        let mut clauses = Vec::from_iter(clauses);
        if let [_, .., last] = clauses.as_mut_slice() {
            last.insert_str(0, "and ");
        }
        let clauses = clauses.join(", ");
        if is_negligible(Duration(part.length.0 - origin.length.0), part.length.0) {
            return format!("During that time, {clauses}.");
        }
        format!("For {} of that time, {clauses}.", seconds(origin.length))
    }

    /// Describes one link of a chain, which was first reported at the time `at`.
    fn clause(&self, (process, reason): Wait, at: Option<Instant>) -> String {
        let run = self.run;
        let name = run.name(process);
        let since = |is_start: fn(&Event) -> bool| {
            let earlier = Period::new(Instant::ZERO, at?);
            within(run.index.processes.get(process), earlier).rfind(|event| is_start(event))
        };
        match reason {
            WaitReason::Response(broker) => format!("{name} waited for a response from {broker}"),
            WaitReason::Connection(broker) => format!("{name} waited for a connection to {broker}"),
            WaitReason::Replica(partition, follower) => {
                format!(
                    "{name} waited for {follower} to replicate {}",
                    run.partition_name(partition)
                )
            }
            WaitReason::MinIsr { partition, in_sync, needed } => format!(
                "{name} had {} of {} but needed {needed} (min.insync.replicas)",
                counted(in_sync, "in-sync replica"),
                run.partition_name(partition)
            ),
            WaitReason::Session(partition, leader) => format!(
                "{name} kept {leader} as the leader of {} (broker.session.timeout.ms={})",
                run.partition_name(partition),
                run.scenario.cluster.config.broker_session_timeout.as_millis()
            ),
            WaitReason::Candidate(partition) => {
                format!("{name} had elected no leader for {}", run.partition_name(partition))
            }
            WaitReason::Controller => "no controller was active".to_owned(),
            WaitReason::FormerLeader(_, broker) => {
                format!("the metadata of {name} named the former leader {broker}")
            }
            WaitReason::Held { peer, why, fault } => {
                let kind = match why {
                    DropReason::Cut => "network partition",
                    DropReason::Loss => "packet loss",
                    _ => "network fault",
                };
                let (start, peer) = (self.start_of(fault, at), run.name(peer));
                format!("the {kind}{start} held up the messages between {name} and {peer}")
            }
            WaitReason::Delayed { peer, fault } => {
                let (start, peer) = (self.start_of(fault, at), run.name(peer));
                format!("the fault{start} delayed the messages between {name} and {peer}")
            }
            WaitReason::Down => match since(is_end) {
                Some(end) => {
                    let how = match end.fact {
                        Fact::World(WorldFact::ProcessCrashed { .. }) => "crash",
                        Fact::World(WorldFact::ProcessHalted { .. }) => "fatal error",
                        _ => "shutdown",
                    };
                    format!("{name} was down after its {how} at {}", end.at)
                }
                None => format!("{name} was down"),
            },
            WaitReason::Paused => match since(is_stop) {
                Some(pause) => format!("{name} was paused from {}", pause.at),
                None => format!("{name} was paused"),
            },
            WaitReason::Disk => format!("{name} waited for its stalled disk"),
            own => format!("{name} waited {}", self.phrase(own, 0)),
        }
    }

    /// Returns a phrase such as ` at 12.000s` for the latest start of a fault.
    fn start_of(&self, fault: FaultIndex, at: Option<Instant>) -> String {
        let earlier = Period::new(Instant::ZERO, at.unwrap_or(self.run.end));
        let start = within(self.run.index.faults.get(fault), earlier)
            .rfind(|event| matches!(event.fact, Fact::Fault(FaultFact::FaultStruck { .. })));
        start.map(|event| format!(" at {}", event.at)).unwrap_or_default()
    }
}
