//! Formats replica states and events for the output of replication scripts.

use std::fmt::Write as _;

use tribunal::event::{Fact, LogFact, ReplicaFact};
use tribunal::replica::Role;

use super::ScriptRunner;

impl ScriptRunner {
    /// Prints one line for each replica.
    pub(super) fn print_state(&mut self) {
        for (broker_id, node) in &self.brokers {
            let replica = &node.replica;
            let role = match replica.role() {
                Role::Idle => "idle".to_owned(),
                Role::Offline => "offline".to_owned(),
                Role::Follower(follower) => follower
                    .leader
                    .map_or("follows no leader".to_owned(), |leader| format!("follows {leader}")),
                Role::Leader(leader) => format!(
                    "leads, ISR {}, maximal {}",
                    leader.isr().committed,
                    leader.isr().maximal()
                ),
            };
            let epochs = replica
                .log()
                .epochs()
                .entries()
                .iter()
                .map(|entry| format!("{}@{}", entry.epoch, entry.start));
            let epochs = epochs.collect::<Vec<_>>().join(" ");
            let (end, high_watermark) = (replica.log().end_offset(), replica.high_watermark());
            writeln!(
                self.output,
                "{broker_id}: LEO {end}, HW {high_watermark}, epochs [{epochs}], {role}"
            )
            .unwrap();
        }
    }
}

/// Formats an event for script output.
pub(super) fn format_fact(fact: &Fact) -> Option<String> {
    Some(match fact {
        Fact::Log(LogFact::RecordsAppended { batch, .. }) => {
            format!("appended {} of {}", batch.base, batch.leader_epoch)
        }
        Fact::Log(LogFact::RecordsReplicated { batch, .. }) => {
            format!("replicated {} of {}", batch.base, batch.leader_epoch)
        }
        Fact::Log(LogFact::LogTruncated { from, to, why: reason, .. }) => {
            format!("truncated {from} → {to} ({reason:?})")
        }
        Fact::Log(LogFact::LogStartAdvanced { old, new, .. }) => format!("log start {old} → {new}"),
        Fact::Log(LogFact::EpochStarted { epoch, start, .. }) => {
            format!("{epoch} starts at {start}")
        }
        Fact::Log(LogFact::LogRecovered { recovery }) => {
            format!("recovered {}..{}", recovery.start, recovery.end)
        }
        Fact::Replica(fact) => match fact {
            ReplicaFact::BecameLeader { epoch, end, high_watermark, isr, .. } => {
                format!("leads {epoch} from {end}, HW {high_watermark}, ISR {isr}")
            }
            ReplicaFact::BecameFollower { epoch, leader, .. } => {
                format!(
                    "follows {} in {epoch}",
                    leader.map_or("no broker".to_owned(), |leader| leader.to_string())
                )
            }
            ReplicaFact::HighWatermarkAdvanced { old, new, .. } => format!("HW {old} → {new}"),
            ReplicaFact::HighWatermarkLearned { old, new, .. } => {
                format!("learns HW {old} → {new}")
            }
            ReplicaFact::FollowerProgressed { follower, end, .. } => {
                format!("{follower} holds all below {end}")
            }
            ReplicaFact::IsrProposed { isr, maximal, .. } => {
                format!("proposes ISR {isr}, counts on {maximal}")
            }
            ReplicaFact::IsrAdopted { isr, maximal, partition_epoch, .. } => {
                format!("ISR {isr} at {partition_epoch}, counts on {maximal}")
            }
            ReplicaFact::IsrProposalRefused { code, .. } => {
                format!("proposal refused: {}", code.name())
            }
            ReplicaFact::ReplicaOffline { .. } => "offline".to_owned(),
            ReplicaFact::ReplicaResigned { .. } => "resigned".to_owned(),
            ReplicaFact::ReadReplicaChosen { replica, offset, .. } => {
                format!("reader at {offset} sent to {replica}")
            }
            _ => return None,
        },
        _ => return None,
    })
}
