//! Excuses stalled partitions, groups and transactions. The evidence must concern one of the
//! dependencies of the stalled subject.

use super::{Case, Excuse, ExcuseReason, is_client};
use crate::check::CheckId;
use crate::check::KnownKafkaBug;
use crate::check::list::Shared;
use crate::check::shared::convergence::NO_QUORUM_LEADER;
use crate::check::shared::disruptions::Dependencies;
use tribunal_model::event::{ControllerFact, Event, Fact, NetworkFact, Purpose, ReplicaFact};
use tribunal_model::ids::{BrokerId, ProcessId, Step, TopicPartition};
use tribunal_model::security::ResourceKind;
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::{Duration, Instant};

/// The time allowed for writing the markers that a coordinator resends.
const RESEND_GRACE: Duration = Duration::from_secs(1);

/// A failure of authentication or authorization.
#[derive(Clone, Copy, Debug)]
struct Denial {
    first: Step,
    /// The time at which access may have been restored, unless it has been denied again since.
    ended: Option<Instant>,
}

impl Denial {
    fn new(event: &Event) -> Self {
        Self { first: event.step, ended: None }
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct ProgressEvidence {
    /// The rejected password, token or certificate between each pair of processes. Such an error
    /// can stop a client for good, so it ends only when the client authenticates.
    rejections: SortedMap<(ProcessId, ProcessId), Denial>,
    /// The resources that the ACLs denied to each client.
    denials: SortedMap<(ProcessId, ResourceKind, String), Denial>,
    /// The WriteTxnMarkers requests that will never receive a response, keyed by coordinator and
    /// leader. Each value includes the time at which the coordinator timed out the request.
    unanswered: SortedMap<(ProcessId, ProcessId), (Step, Option<Instant>)>,
    /// The changes of `min.insync.replicas`, keyed by their time and their topic name or `cluster`.
    min_isr_changes: SortedMap<(Instant, String), Step>,
    /// The change that last left each partition without an electable replica.
    cleared: SortedMap<TopicPartition, (Instant, Step)>,
    /// The brokers that have stayed eligible since a change removed their replica, with that change.
    removals: SortedMap<(TopicPartition, BrokerId), Step>,
}

impl ProgressEvidence {
    pub(super) fn observe(&mut self, event: &Event, state: Shared<'_>) {
        match &event.fact {
            Fact::Network(
                NetworkFact::LoginRefused { client: peer, .. }
                | NetworkFact::TokenRefused { client: peer, .. }
                | NetworkFact::CertificateRefused { peer, .. },
            ) => {
                self.rejections.entry((event.process, *peer)).or_insert(Denial::new(event)).ended =
                    None;
            }
            Fact::Network(NetworkFact::ClientAuthenticated { client, .. }) => {
                for link in [(event.process, *client), (*client, event.process)] {
                    if let Some(rejection) = self.rejections.get_mut(&link) {
                        rejection.ended.get_or_insert(event.at);
                    }
                }
            }
            Fact::Controller(ControllerFact::AclChanged { acl, is_created, .. })
                if acl.allows == *is_created =>
            {
                for ((_, kind, name), denial) in &mut self.denials {
                    let is_match = acl.name == "*"
                        || acl.name == *name
                        || (acl.is_prefixed && name.starts_with(&acl.name));
                    if acl.kind == *kind && is_match {
                        denial.ended = Some(event.at);
                    }
                }
            }
            Fact::Network(NetworkFact::AccessDenied { client, denial, .. }) => {
                self.denials
                    .entry((*client, denial.kind, denial.name.clone()))
                    .or_insert(Denial::new(event))
                    .ended = None;
            }
            Fact::Replica(ReplicaFact::MarkersUnanswered { coordinator, .. }) => {
                self.unanswered.insert((*coordinator, event.process), (event.step, None));
            }
            Fact::Network(NetworkFact::ConnectionClosed {
                server,
                purpose: Purpose::Markers,
                ..
            }) => {
                if let Some((_, timed_out)) = self.unanswered.get_mut(&(event.process, *server)) {
                    timed_out.get_or_insert(event.at);
                }
            }
            Fact::World(fact) if fact.is_end_of_process() => {
                self.unanswered.retain(|(coordinator, _), _| *coordinator != event.process);
            }
            Fact::Controller(ControllerFact::ConfigChanged { change })
                if change.key == "min.insync.replicas" =>
            {
                self.min_isr_changes.insert((event.at, change.resource.clone()), event.step);
            }
            Fact::Controller(ControllerFact::PartitionChanged { partition, now }) => {
                let Some(ledger) =
                    state.ledger.partition(*partition).filter(|ledger| ledger.is_newer(now))
                else {
                    return;
                };
                self.removals
                    .retain(|(it, broker), _| it != partition || now.elr.contains(*broker));
                for broker in now.elr.iter().filter(|broker| !now.replicas.contains(broker)) {
                    self.removals.entry((*partition, broker)).or_insert(event.step);
                }
                if !ledger.electable().is_empty()
                    && now.isr.union(now.elr).union(now.last_known_elr).is_empty()
                {
                    self.cleared.insert(*partition, (event.at, event.step));
                }
            }
            _ => {}
        }
    }

    pub(super) fn stall(&self, case: Case<'_>, dependencies: &Dependencies) -> Option<Excuse> {
        let state = case.state;
        let known_bug = match case.check {
            CheckId::Converges if case.detection.kind == NO_QUORUM_LEADER => Excuse::citing(
                KnownKafkaBug::RemovedLeader,
                state.liveness.uncommitted_self_removal().as_slice(),
            ),
            CheckId::Converges if case.detection.kind.0 == "no-partition-leader" => case
                .subject
                .partition
                .and_then(|partition| self.no_eligible_leader(case, partition)),
            CheckId::Converges => None,
            _ => {
                let ledgers = || {
                    dependencies
                        .partitions
                        .iter()
                        .filter_map(|partition| state.ledger.partition(*partition))
                };
                let is_awaited = |leader| ledgers().any(|ledger| ledger.replica(leader).is_some());
                let unanswered = self.unanswered_markers(case, &is_awaited);
                unanswered.or_else(|| {
                    ledgers().find_map(|ledger| self.no_eligible_leader(case, ledger.partition))
                })
            }
        };
        known_bug.or_else(|| self.denied_access(case, dependencies)).or_else(|| {
            let fault = state.disruptions.active_fault(
                dependencies,
                case.event?.at,
                dependencies.deadline(state).length,
            )?;
            Excuse::citing(ExcuseReason::ActiveFault, &fault)
        })
    }

    /// Excuses a coordinator that is waiting for a response that one of the awaited leaders will
    /// never send.
    pub(super) fn unanswered_markers(
        &self,
        case: Case<'_>,
        is_awaited: &dyn Fn(ProcessId) -> bool,
    ) -> Option<Excuse> {
        let (coordinator, now) = (case.subject.process?, case.event?.at);
        let mut blocked = self
            .unanswered
            .iter()
            .filter(|(_, (_, timed_out))| timed_out.is_none_or(|at| now < at.plus(RESEND_GRACE)));
        let (_, (step, _)) = blocked
            .find(|((waiting, leader), _)| *waiting == coordinator && is_awaited(*leader))?;
        Excuse::citing(KnownKafkaBug::UnansweredMarkers, &[*step])
    }

    /// Excuses a partition whose last electable replica was removed together with a change of its
    /// `min.insync.replicas`, or whose eligible leader replicas are no longer replicas.
    pub(super) fn no_eligible_leader(
        &self,
        case: Case<'_>,
        partition: TopicPartition,
    ) -> Option<Excuse> {
        let ledger = case.state.ledger.partition(partition)?;
        if let Some(eligible) = ledger.facts.as_ref()?.elr.iter().next()
            && ledger.candidates().is_empty()
        {
            return Excuse::citing(
                KnownKafkaBug::RemovedEligibleReplica,
                &[*self.removals.get(&(partition, eligible))?],
            );
        }
        if !ledger.electable().is_empty() {
            return None;
        }
        let (at, cleared) = *self.cleared.get(&partition)?;
        let resources =
            [case.state.names.topic(partition.topic).into_owned(), "cluster".to_owned()];
        let changed =
            resources.into_iter().find_map(|resource| self.min_isr_changes.get(&(at, resource)))?;
        Excuse::citing(KnownKafkaBug::NoEligibleLeader, &[*changed, cleared])
    }

    /// Excuses the empty log of a broker that stayed eligible while its replica was removed and added
    /// again. Its election is not excused.
    pub(super) fn readded_replica(&self, case: Case<'_>) -> Option<Excuse> {
        let ProcessId::Broker(broker) = case.subject.process? else { return None };
        let removal = self.removals.get(&(case.subject.partition?, broker))?;
        Excuse::citing(KnownKafkaBug::RemovedEligibleReplica, &[*removal])
    }

    fn denied_access(&self, case: Case<'_>, dependencies: &Dependencies) -> Option<Excuse> {
        let Case { subject, state, .. } = case;
        // A rejected consumer delays the other members only until its session expires.
        let matters = |process: ProcessId| match (subject.process, &subject.group) {
            _ if !is_client(process) => true,
            (Some(stalled), _) => process == stalled,
            (None, Some(group)) if case.check == CheckId::Converges => {
                let owns = |partition| {
                    state
                        .groups
                        .consumer(process)
                        .is_some_and(|consumer| consumer.owned.contains(&partition))
                };
                state.groups.is_member(process, group) || subject.partition.is_some_and(owns)
            }
            (None, _) => true,
        };
        let is_needed =
            |client: ProcessId, kind: ResourceKind, name: &str| match (kind, subject.partition) {
                (ResourceKind::Group, _) => {
                    subject.group.as_ref().is_some_and(|group| group.as_str() == name)
                }
                (ResourceKind::Topic, Some(partition)) => {
                    state.names.topic(partition.topic) == name
                }
                _ => subject.process == Some(client),
            };
        // A client may notice that a topic is accessible only at its next metadata refresh.
        let ages =
            dependencies.processes.iter().filter_map(|it| state.tolerances.metadata_age.get(it));
        let recovery =
            dependencies.deadline(state).length.plus(ages.max().copied().unwrap_or_default());
        let is_recent =
            |denial: &Denial| denial.ended.is_none_or(|at| state.now.since(at) <= recovery);
        let mut rejections = self.rejections.iter().filter(|(_, it)| is_recent(it));
        let rejection = rejections.find(|((from, to), _)| {
            dependencies.has_link((*from, *to)) && matters(*from) && matters(*to)
        });
        let denial = self.denials.iter().filter(|(_, it)| is_recent(it)).find(
            |((client, kind, name), _)| {
                dependencies.processes.contains(client)
                    && matters(*client)
                    && is_needed(*client, *kind, name)
            },
        );
        let step = rejection.map(|(_, it)| it.first).or(denial.map(|(_, it)| it.first))?;
        Excuse::citing(ExcuseReason::DeniedAccess, &[step])
    }
}
