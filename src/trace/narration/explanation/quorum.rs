//! Explanations of metadata quorum and controller events.

use super::description::ExplanationContext;
use tribunal_model::event::{ControllerFact, QuorumRole, RaftFact, ResignReason, VoterSetFacts};
use tribunal_model::ids::{BrokerId, LeaderEpoch, ProcessId, TopicId};

impl ExplanationContext<'_> {
    pub(super) fn raft(&self, fact: &RaftFact) -> Option<String> {
        let process = self.process();
        match fact {
            RaftFact::QuorumRoleChanged { role, epoch, leader } => {
                self.quorum_role(*role, *epoch, *leader)
            }
            RaftFact::QuorumLeaderElected { epoch } => Some(self.quorum_leader_elected(*epoch)),
            RaftFact::VoteCast { epoch, candidate } if candidate.voter == self.event.process => {
                Some(format!(
                    "{process} votes for itself in epoch {epoch} and syncs that vote to disk \
                     before requesting votes from the other voters.",
                    epoch = epoch.0
                ))
            }
            RaftFact::VoteCast { epoch, candidate } => Some(format!(
                "{process} votes for {} in epoch {epoch}. The vote is stored on disk, so \
                 {process} cannot vote again in this epoch, even after a crash.",
                candidate.voter,
                epoch = epoch.0
            )),
            RaftFact::VoteRefused { epoch, candidate, pre_vote } => {
                let request_kind = if *pre_vote { "a pre-vote request" } else { "a vote request" };
                Some(format!(
                    "{process} rejects {request_kind} from {candidate} in epoch {epoch}. A voter \
                     does this if it already has a leader, has already voted, or has a more \
                     up-to-date log than the candidate.",
                    epoch = epoch.0
                ))
            }
            RaftFact::QuorumLeaderResigned { epoch, why: reason } => Some(match reason {
                ResignReason::CheckQuorum => format!(
                    "{process} resigns in epoch {epoch}, because it has gone too long without \
                     fetch requests from a majority of the voters. Without a majority it cannot \
                     commit anything, and the other voters may have elected a new leader.",
                    epoch = epoch.0
                ),
                ResignReason::Shutdown => format!(
                    "{process} is shutting down and resigns in epoch {epoch}. It notifies the \
                     voters so that they can elect a new leader without waiting for a timeout.",
                    epoch = epoch.0
                ),
                ResignReason::Removed => {
                    format!(
                        "{process} resigns in epoch {epoch}, because a committed record has \
                         removed it from the voter set (KIP-853).",
                        epoch = epoch.0
                    )
                }
            }),
            RaftFact::VotersChanged { voters } => Some(self.voters(voters)),
            RaftFact::SnapshotInstalled { end, from, .. } => Some(format!(
                "{process} has fallen so far behind that its log ends before {from}'s log starts. \
                 {process} therefore loads {from}'s metadata snapshot and resumes fetching at \
                 offset {end}."
            )),
            RaftFact::SnapshotTaken { end, .. } => Some(format!(
                "{process} writes a snapshot of the metadata below offset {end}. The log before \
                 that offset can now be deleted."
            )),
            _ => None,
        }
    }

    fn quorum_role(
        &self,
        role: QuorumRole,
        epoch: LeaderEpoch,
        leader: Option<ProcessId>,
    ) -> Option<String> {
        let process = self.process();
        match role {
            QuorumRole::Prospective => Some(format!(
                "{process} has had no contact with a quorum leader for too long. Before \
                 incrementing the epoch, it requests pre-votes to find out whether it could win \
                 an election. Pre-votes prevent a server that was merely disconnected from \
                 disrupting the quorum (KIP-996)."
            )),
            QuorumRole::Candidate => {
                let majority_text = self.after.voters().map_or_else(String::new, |set| {
                    let count = set.voters.len();
                    format!(" A candidate needs {} of {count} votes to win.", count / 2 + 1)
                });
                Some(format!(
                    "{process} becomes a candidate in epoch {epoch}.{majority_text}",
                    epoch = epoch.0
                ))
            }
            QuorumRole::Follower => {
                let leader = leader?;
                let was_leader = self
                    .before
                    .process(self.event.process)
                    .is_some_and(|server| server.quorum.active.is_some());
                let lost = if was_leader {
                    " The former leader truncates any records that it did not replicate to a \
                     majority."
                } else {
                    ""
                };
                Some(format!(
                    "{process} follows {leader} in epoch {epoch} and fetches the metadata log \
                     from {leader}.{lost}",
                    epoch = epoch.0
                ))
            }
            QuorumRole::Unattached => Some(format!(
                "{process} has no known quorum leader in epoch {epoch} and waits for one to be \
                 elected.",
                epoch = epoch.0
            )),
            // These role changes are explained in more detail by the separate election and
            // resignation events.
            QuorumRole::Resigned | QuorumRole::Leader => None,
        }
    }

    fn quorum_leader_elected(&self, epoch: LeaderEpoch) -> String {
        let process = self.process();
        let mut text = format!(
            "{process} wins a majority of the votes and becomes leader of the metadata quorum in \
             epoch {epoch}. The new leader first writes a record in its own epoch. Once that \
             record is committed, all earlier records are committed too.",
            epoch = epoch.0
        );
        let others = self
            .after
            .quorum()
            .filter(|server| server.process != self.event.process && server.is_up());
        let stale_leaders: Vec<String> = others
            .filter(|server| server.quorum.role == Some(QuorumRole::Leader))
            .map(|server| self.names.process(server.process).into_owned())
            .collect();
        if let Some(old) = stale_leaders.first() {
            text.push_str(&format!(
                " {old} is unaware of the election and still acts as leader, but its writes \
                 cannot be committed."
            ));
        }
        text
    }

    fn voters(&self, set: &VoterSetFacts) -> String {
        let process = self.process();
        let names: Vec<String> =
            set.voters.iter().map(|voter| self.names.process(voter.voter).into_owned()).collect();
        let count = names.len();
        let majority = count / 2 + 1;
        if set.offset.0 == 0 {
            return format!(
                "{process} starts with the voter set {}. A majority is {majority} of {count}.",
                names.join(", ")
            );
        }
        format!(
            "{process} now uses the voter set {}. A majority is {majority} of {count}. A voter \
             set takes effect as soon as it is written, even before it is committed, so only one \
             voter may change at a time (KIP-853).",
            names.join(", ")
        )
    }

    pub(super) fn cluster(&self, fact: &ControllerFact) -> Option<String> {
        let process = self.process();
        match fact {
            ControllerFact::ControllerActivated { epoch } => Some(format!(
                "{process} has applied every record that was committed before epoch {epoch}. It \
                 is now the active controller and handles the brokers' requests.",
                epoch = epoch.0
            )),
            ControllerFact::ControllerDeactivated { epoch } => Some(format!(
                "{process} is no longer the active controller and discards its uncommitted \
                 changes from epoch {epoch}. It now responds to requests with NOT_CONTROLLER.",
                epoch = epoch.0
            )),
            ControllerFact::BrokerShuttingDown { broker, .. } => Some(format!(
                "{broker} has requested a controlled shutdown. Before the broker stops, the \
                 controller elects new leaders for its partitions{}, so that clients do not have \
                 to wait for a timeout.",
                self.partitions_led_by(*broker).map_or_else(String::new, |led| format!(" ({led})"))
            )),
            ControllerFact::UncleanShutdownFound { broker, .. } => Some(format!(
                "{broker} registers after an unclean shutdown, so it may have lost unsynced data. \
                 The controller removes the broker from every ISR and ELR until it has caught up \
                 (KIP-966)."
            )),
            ControllerFact::TopicDeleted { topic } => Some(format!(
                "The controller deletes topic {}. Each broker deletes the topic's logs when it \
                 applies this change. A later topic with the same name will have a different ID \
                 (KIP-516).",
                self.names.topic(*topic)
            )),
            ControllerFact::PartitionsAdded { topic, partitions } => {
                Some(self.partitions_added(*topic, *partitions))
            }
            ControllerFact::ReassignmentStarted { partition, adding, removing } => Some(format!(
                "The controller starts reassigning {} (adding {}; removing {}). For now, both the \
                 old and the new brokers are replicas. The old replicas are removed once the new \
                 replicas have joined the ISR.",
                self.partition(*partition),
                self.names.brokers(*adding),
                self.names.brokers(*removing)
            )),
            ControllerFact::ReassignmentCompleted { partition } => Some(format!(
                "The reassignment of {} is complete. The new replicas are in the ISR, and the old \
                 replicas delete their logs.",
                self.partition(*partition)
            )),
            ControllerFact::ReassignmentCancelled { partition } => Some(format!(
                "The reassignment of {} is canceled, so the partition keeps its original replicas.",
                self.partition(*partition)
            )),
            ControllerFact::LeaderElected { partition, leader: None, epoch, .. } => {
                let elr = self
                    .after
                    .partition(*partition)
                    .and_then(|view| view.committed.clone())
                    .map(|metadata| metadata.elr);
                let recovery_text = match elr.filter(|elr| !elr.is_empty()) {
                    Some(elr) => format!(
                        " The eligible leader replicas {elr} have every committed record, so the \
                         first of them to come back can be elected."
                    ),
                    None => " The partition stays offline until an ISR member returns, unless \
                             unclean leader election is enabled."
                        .to_owned(),
                };
                Some(format!(
                    "{} has no leader in epoch {epoch}, because no ISR member is \
                     alive.{recovery_text}",
                    self.partition(*partition),
                    epoch = epoch.0
                ))
            }
            ControllerFact::BrokerUnfenced { broker, .. } => Some(format!(
                "{broker} has caught up with the metadata log and is unfenced. The broker can now \
                 lead partitions and rejoin their ISRs."
            )),
            ControllerFact::FeatureChanged { feature, level } => Some(format!(
                "A metadata record sets the feature {feature} to level {level}. Each server \
                 changes its behavior when it applies that record."
            )),
            _ => None,
        }
    }

    fn partitions_added(&self, topic: TopicId, partitions: u32) -> String {
        let name = self.names.topic(topic);
        format!(
            "Topic {name} now has {partitions} partitions. A record key may now map to a \
             different partition, so new records with that key are not ordered relative to older \
             ones."
        )
    }

    /// Lists the first few partitions that a broker led before this event.
    pub(super) fn partitions_led_by(&self, broker: BrokerId) -> Option<String> {
        let led = self
            .before
            .partitions()
            .filter(|partition| partition.leader_id() == Some(broker) && !partition.is_deleted);
        let names: Vec<String> =
            led.map(|partition| self.partition(partition.partition)).take(5).collect();
        let ellipsis = if names.len() > 4 { ", …" } else { "" };
        (!names.is_empty()).then(|| {
            names.iter().take(4).map(String::as_str).collect::<Vec<_>>().join(", ") + ellipsis
        })
    }
}
