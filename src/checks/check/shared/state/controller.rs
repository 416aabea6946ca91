//! The controller's decisions.

use std::sync::Arc;

use super::{Listeners, SharedState};
use crate::check::change::ObservedChange;
use tribunal_model::event::{ControllerFact, PartitionFacts, is_internal};
use tribunal_model::ids::{BrokerId, BrokerSet, TopicId, TopicPartition};

/// The setting that allows acknowledged records to be lost, whenever it is set.
const UNCLEAN: &str = "unclean.leader.election.enable";

impl SharedState {
    pub(super) fn apply_controller(&mut self, checks: &mut Listeners<'_>, fact: &ControllerFact) {
        self.live.metadata_changed_at = checks.event.at;
        match fact {
            ControllerFact::TopicCreated { topic } => {
                self.names.observe(checks.event);
                self.keeping.create(topic);
                self.notice_topics(topic.id);
                if self.names.topics().any(|(id, name)| id != topic.id && name == topic.name) {
                    self.made_again.entry(topic.id).or_insert(checks.event.at);
                }
            }
            ControllerFact::BrokerRegistered { broker, incarnation, epoch, .. }
                if self.live.register(*broker, *incarnation, *epoch) =>
            {
                self.ledger.note_registration(*broker);
            }
            ControllerFact::PartitionChanged { partition, now } => self.change_partition(checks, *partition, now),
            ControllerFact::TopicDeleted { topic } => {
                self.notice_topics(*topic);
                for partition in self.ledger.delete_topic(*topic) {
                    checks.notify(self, ObservedChange::PartitionDeleted { partition });
                }
            }
            ControllerFact::ConfigChanged { change } => {
                let allows_any_leader = change.key == UNCLEAN && change.value.as_deref() == Some("true");
                // For the rest of the run: what is lost while the setting is on does not come back when it is off again.
                self.promises.unclean_leader_election |= allows_any_leader;
                for topic in self.keeping.change(change, self.live.metadata_end) {
                    checks.notify(self, ObservedChange::TopicConfigured { topic });
                }
            }
            ControllerFact::UncleanShutdownFound { broker, .. } => {
                self.unclean_shutdowns = self.unclean_shutdowns.with(*broker);
            }
            _ => {}
        }
    }

    /// Groups may get other assignments, but for an internal topic.
    fn notice_topics(&mut self, topic: TopicId) {
        if !is_internal(&self.names.topic(topic)) && self.groups.all().next().is_some() {
            self.quiet.change_topics();
        }
    }

    fn change_partition(&mut self, checks: &mut Listeners<'_>, partition: TopicPartition, now: &Arc<PartitionFacts>) {
        let ledger = self.ledger.partition_mut(partition);
        if !ledger.is_news(now) {
            return; // A restarted or new controller repeats facts that may not have been emitted.
        }
        let before = ledger.facts.clone();
        ledger.change(Arc::clone(now));
        // First, because a loss does not count as a violation after this.
        if before.as_ref().is_some_and(|before| is_beyond_promise(before, now, self.unclean_shutdowns)) {
            ledger.lose_candidates();
        }
        checks.notify(self, ObservedChange::PartitionChanged { partition, before: before.as_deref() });
        self.compare_isr(checks, partition);
    }
}

/// Whether all replicas that were eligible had an unclean shutdown. Then the partition has no leader, or the last known one,
/// whatever its log has (KIP-966).
fn is_beyond_promise(before: &PartitionFacts, now: &PartitionFacts, unclean_shutdowns: BrokerSet) -> bool {
    let candidates = before.isr.union(before.elr);
    let is_left = |broker: BrokerId| candidates.contains(broker) && now.isr.union(now.elr).contains(broker);
    let is_last_known = now.leader.is_none_or(|leader| before.last_known_elr.contains(leader));
    unclean_shutdowns.covers(candidates) && !now.replicas.iter().any(|broker| is_left(*broker)) && is_last_known
}
