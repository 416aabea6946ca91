//! The stories of the metadata quorum and the controller.

use super::what::StoryContext;
use tribunal_model::event::{ControllerFact, QuorumRole, RaftFact, ResignReason, VoterSetFacts};
use tribunal_model::ids::{BrokerId, LeaderEpoch, ProcessId, TopicId};

impl StoryContext<'_> {
    pub(super) fn raft(&self, fact: &RaftFact) -> Option<String> {
        let process = self.process();
        match fact {
            RaftFact::QuorumRoleChanged { role, epoch, leader } => self.quorum_role(*role, *epoch, *leader),
            RaftFact::QuorumLeaderElected { epoch } => Some(self.quorum_led(*epoch)),
            RaftFact::VoteCast { epoch, candidate } if candidate.voter == self.event.process => {
                Some(format!("{process} votes for itself in {epoch} and syncs that to disk before it asks for other votes."))
            }
            RaftFact::VoteCast { epoch, candidate } => Some(format!(
                "{process} votes for {} in {epoch}. The vote is on disk, so it cannot vote again in this epoch, even after a crash.",
                candidate.voter
            )),
            RaftFact::VoteRefused { epoch, candidate, pre_vote } => {
                let what = if *pre_vote { "would not vote" } else { "does not vote" };
                Some(format!(
                    "{process} {what} for {candidate} in {epoch}: it has a leader, or has voted already, or its log is longer than {candidate}'s."
                ))
            }
            RaftFact::QuorumLeaderResigned { epoch, why } => Some(match why {
                ResignReason::CheckQuorum => format!(
                    "No majority of the voters has fetched from {process} for too long, so it resigns in {epoch}: it could commit nothing, \
                     and the others may have elected another leader."
                ),
                ResignReason::Shutdown => format!(
                    "{process} shuts down and resigns in {epoch}. It notifies the voters, so that they elect another leader without waiting for a timeout."
                ),
                ResignReason::Removed => {
                    format!("{process} is no longer a voter, by a committed record, so it resigns in {epoch} (KIP-853).")
                }
            }),
            RaftFact::VotersChanged { voters } => Some(self.voters(voters)),
            RaftFact::SnapshotInstalled { end, from, .. } => Some(format!(
                "{process} was so far behind that {from}'s log starts after the end of its own. It loads {from}'s snapshot of the metadata below \
                 {end} instead and fetches from there."
            )),
            RaftFact::SnapshotTaken { end, .. } => {
                Some(format!("{process} writes a snapshot of the metadata below {end}. The log before that may be deleted."))
            }
            _ => None,
        }
    }

    fn quorum_role(&self, role: QuorumRole, epoch: LeaderEpoch, leader: Option<ProcessId>) -> Option<String> {
        let process = self.process();
        match role {
            QuorumRole::Prospective => Some(format!(
                "{process} has had no contact with a quorum leader for too long. Before it raises the epoch, it asks whether the voters would elect \
                 it: a server that was only cut off does not disturb the others that way (KIP-996)."
            )),
            QuorumRole::Candidate => {
                let needed = self.after.voters().map_or_else(String::new, |set| {
                    let count = set.voters.len();
                    format!(" It needs {} of {count} votes.", count / 2 + 1)
                });
                Some(format!("{process} is a candidate in {epoch}.{needed}"))
            }
            QuorumRole::Follower => {
                let leader = leader?;
                let was_leader = self.before.process(self.event.process).is_some_and(|known| known.quorum.active.is_some());
                let lost = if was_leader { " What it wrote without a majority is truncated from its log." } else { "" };
                Some(format!("{process} follows {leader} in {epoch} and fetches the metadata log from it.{lost}"))
            }
            QuorumRole::Unattached => Some(format!("{process} knows no leader in quorum epoch {epoch} and waits for one.")),
            // The events of the election and the resignation say more.
            QuorumRole::Resigned | QuorumRole::Leader => None,
        }
    }

    fn quorum_led(&self, epoch: LeaderEpoch) -> String {
        let process = self.process();
        let mut text = format!(
            "{process} has the votes of a majority and leads the metadata quorum in {epoch}. It first writes a record of its own epoch: once \
             that is committed, so are all records before it."
        );
        let others = self.after.quorum().filter(|known| known.process != self.event.process && known.is_up());
        let misled: Vec<String> = others
            .filter(|known| known.quorum.role == Some(QuorumRole::Leader))
            .map(|known| self.names.process(known.process).into_owned())
            .collect();
        if let Some(old) = misled.first() {
            text.push_str(&format!(" {old} does not know yet and still acts as the leader: what it writes cannot be committed."));
        }
        text
    }

    fn voters(&self, set: &VoterSetFacts) -> String {
        let process = self.process();
        let names: Vec<String> = set.voters.iter().map(|voter| self.names.process(voter.voter).into_owned()).collect();
        let count = names.len();
        let majority = count / 2 + 1;
        if set.offset.0 == 0 {
            return format!("{process} starts with the voters {}; a majority is {majority} of {count}.", names.join(", "));
        }
        format!(
            "From here on {process} uses the voters {}; a majority is {majority} of {count}. A voter set is used as soon as it is written, \
             committed or not, so only one voter may change at a time (KIP-853).",
            names.join(", ")
        )
    }

    pub(super) fn cluster(&self, fact: &ControllerFact) -> Option<String> {
        let process = self.process();
        match fact {
            ControllerFact::ControllerActivated { epoch } => Some(format!(
                "{process} has applied all that was committed before {epoch} and is the active controller: it answers the brokers' requests now."
            )),
            ControllerFact::ControllerDeactivated { epoch } => Some(format!(
                "{process} is no longer the active controller and drops its uncommitted decisions of {epoch}. It answers NOT_CONTROLLER from \
                 here on."
            )),
            ControllerFact::BrokerShuttingDown { broker, .. } => Some(format!(
                "{broker} requested a controlled shutdown. The controller elects other leaders for what it leads{} before it stops, so that no \
                 client has to wait for a timeout.",
                self.led_by(*broker).map_or_else(String::new, |led| format!(" ({led})"))
            )),
            ControllerFact::UncleanShutdownFound { broker, .. } => Some(format!(
                "{broker} registers after an unclean shutdown: unsynced data may be lost. It is removed from every ISR and ELR until it has caught \
                 up (KIP-966)."
            )),
            ControllerFact::TopicDeleted { topic } => Some(format!(
                "The topic {} is deleted. The brokers delete its logs when they apply that; a later topic of the same name has another id \
                 (KIP-516).",
                self.names.topic(*topic)
            )),
            ControllerFact::PartitionsAdded { topic, partitions } => Some(self.extended(*topic, *partitions)),
            ControllerFact::ReassignmentStarted { partition, adding, removing } => Some(format!(
                "{} is being reassigned: it adds {} and removes {}. All of them are replicas for now; the old ones are removed once the new ones \
                 are in the ISR.",
                self.partition(*partition),
                self.names.brokers(*adding),
                self.names.brokers(*removing)
            )),
            ControllerFact::ReassignmentCompleted { partition } => Some(format!(
                "{} is reassigned: the new replicas are in the ISR, and the old ones delete their logs.",
                self.partition(*partition)
            )),
            ControllerFact::ReassignmentCancelled { partition } => Some(format!(
                "The reassignment of {} is cancelled: it keeps the replicas that it had before.",
                self.partition(*partition)
            )),
            ControllerFact::LeaderElected { partition, leader: None, epoch, .. } => {
                let elr = self.after.partition(*partition).and_then(|view| view.committed.clone()).map(|truth| truth.elr);
                let hope = match elr.filter(|elr| !elr.is_empty()) {
                    Some(elr) => format!(" {elr} in the ELR have every committed record: the first of them to come back may lead."),
                    None => " It waits for one of them, unless unclean elections are allowed.".to_owned(),
                };
                Some(format!("{} has no leader in {epoch}: no member of the ISR is alive.{hope}", self.partition(*partition)))
            }
            ControllerFact::BrokerUnfenced { broker, .. } => {
                Some(format!("{broker} has caught up with the metadata and is unfenced: it may lead and may join its ISRs again."))
            }
            ControllerFact::FeatureChanged { feature, level } => Some(format!(
                "The feature {feature} has level {level}, by a record of the metadata log: every server changes its behaviour when it applies \
                 that record."
            )),
            _ => None,
        }
    }

    fn extended(&self, topic: TopicId, partitions: u32) -> String {
        let name = self.names.topic(topic);
        format!(
            "The topic {name} has {partitions} partitions from here on. A key may map to another partition than before, and then its old \
             and new records have no order."
        )
    }

    /// The partitions that a broker led before this event, the first few of them.
    pub(super) fn led_by(&self, broker: BrokerId) -> Option<String> {
        let led = self.before.partitions().filter(|partition| partition.leader_id() == Some(broker) && !partition.is_deleted);
        let names: Vec<String> = led.map(|partition| self.partition(partition.partition)).take(5).collect();
        let more = if names.len() > 4 { ", …" } else { "" };
        (!names.is_empty()).then(|| names.iter().take(4).map(String::as_str).collect::<Vec<_>>().join(", ") + more)
    }
}
