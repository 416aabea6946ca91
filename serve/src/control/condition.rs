//! The conditions that a test can wait for, such as `100 records in orders`.
//!
//! Where a fault trigger has the same meaning, a condition has the same syntax. A trigger matches
//! an event, whereas a condition describes a state, so a condition can already hold when the wait
//! begins.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "a test waits in real time, outside the simulation"
)]

use std::str::FromStr;
use std::time::{Duration, Instant};

use tribunal_core::event::{GroupState, counted};
use tribunal_core::ids::BrokerId;
use tribunal_core::live::Live;
use tribunal_core::sorted::SortedSet;

use super::{
    BrokerDescription, ClusterControl, ControlError, ControlErrorKind, GroupDescription,
    PartitionDescription,
};

/// The time for which an application must be idle to count as done.
const DONE_AFTER: tribunal_core::time::Duration = tribunal_core::time::Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(5);
const FORMS: &str = "`100 records in orders`, `group packers is Stable`, `group packers has 2 \
                     members`, `group packers has no lag`, `orders-0 has a leader`, `b2 leads \
                     orders-0`, `isr of orders-0 is 1,2`, `b1 fenced`, `b1 unfenced`, `cluster is \
                     healthy` or `application is done`";
const GROUP_STATES: [GroupState; 6] = [
    GroupState::Empty,
    GroupState::PreparingRebalance,
    GroupState::CompletingRebalance,
    GroupState::Assigning,
    GroupState::Reconciling,
    GroupState::Stable,
];

/// A state of the cluster. Create a condition by parsing text such as `100 records in orders`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Condition {
    text: String,
    form: ConditionForm,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum ConditionForm {
    Records { topic: String, count: u64 },
    Group(String, GroupCondition),
    Partition(String, u32, PartitionCondition),
    Fenced { broker: u16, is_fenced: bool },
    Healthy,
    ApplicationDone,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum GroupCondition {
    InState(GroupState),
    Members(usize),
    NoLag,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum PartitionCondition {
    HasLeader,
    LedBy(u16),
    Isr(SortedSet<u16>),
}

impl FromStr for Condition {
    type Err = ControlError;

    fn from_str(text: &str) -> Result<Self, ControlError> {
        let form = parse(&text.split_whitespace().collect::<Vec<_>>());
        let invalid = || {
            ControlErrorKind::InvalidRequest
                .error(format!("invalid condition `{text}`: expected a form such as {FORMS}"))
        };
        Ok(Self { text: text.to_owned(), form: form.ok_or_else(invalid)? })
    }
}

fn parse(tokens: &[&str]) -> Option<ConditionForm> {
    let broker = |name: &str| name.strip_prefix('b').unwrap_or(name).parse::<u16>().ok();
    let group = |id: &[&str], condition| {
        (!id.is_empty()).then(|| ConditionForm::Group(id.join(" "), condition))
    };
    let partition = |name: &str, condition| {
        let (topic, index) = name.rsplit_once('-')?;
        Some(ConditionForm::Partition(topic.to_owned(), index.parse().ok()?, condition))
    };
    match *tokens {
        [count, "records" | "record", "in", topic] => {
            Some(ConditionForm::Records { topic: topic.to_owned(), count: count.parse().ok()? })
        }
        ["group", ref id @ .., "is", state] => group(
            id,
            GroupCondition::InState(
                GROUP_STATES
                    .into_iter()
                    .find(|candidate| candidate.text().eq_ignore_ascii_case(state))?,
            ),
        ),
        ["group", ref id @ .., "has", "no", "lag"] => group(id, GroupCondition::NoLag),
        ["group", ref id @ .., "has", count, "members" | "member"] => {
            group(id, GroupCondition::Members(count.parse().ok()?))
        }
        [name, "has", "a", "leader"] => partition(name, PartitionCondition::HasLeader),
        [leader, "leads", name] => partition(name, PartitionCondition::LedBy(broker(leader)?)),
        ["isr", "of", name, "is", ref ids @ ..] if !ids.is_empty() => {
            let ids = ids.iter().flat_map(|token| token.split(',')).filter(|id| !id.is_empty());
            partition(name, PartitionCondition::Isr(ids.map(broker).collect::<Option<_>>()?))
        }
        [name, state @ ("fenced" | "unfenced")] => {
            Some(ConditionForm::Fenced { broker: broker(name)?, is_fenced: state == "fenced" })
        }
        ["cluster", "is", "healthy"] => Some(ConditionForm::Healthy),
        ["application", "is", "done"] => Some(ConditionForm::ApplicationDone),
        _ => None,
    }
}

impl Condition {
    /// Calls `check` until it stops returning a [`ControlErrorKind::Timeout`] error, or until
    /// `timeout` has elapsed. `check` should run [`ClusterControl::check`] on the cluster's thread.
    pub fn wait(
        &self,
        timeout: Duration,
        mut check: impl FnMut() -> Result<(), ControlError>,
    ) -> Result<(), ControlError> {
        let started = Instant::now();
        loop {
            let poll_start = Instant::now();
            let state = match check() {
                Err(ControlError { kind: ControlErrorKind::Timeout, message }) => message,
                other => return other,
            };
            let Some(left) = timeout.checked_sub(started.elapsed()) else {
                return Err(ControlErrorKind::Timeout.error(format!(
                    "timed out after {timeout:?} while waiting for `{}`: {state}. Check that the \
                     application is running, or increase the timeout",
                    self.text
                )));
            };
            // Counting a large topic takes time, and most of the cluster's time must remain for its
            // clients.
            std::thread::sleep(
                (poll_start.elapsed() * 4).clamp(POLL_INTERVAL, POLL_INTERVAL * 100).min(left),
            );
        }
    }
}

impl ClusterControl {
    /// Evaluates a condition once. If the condition does not hold, returns a
    /// [`ControlErrorKind::Timeout`] error that describes the current state. Any other kind of
    /// error means that the condition can never hold.
    pub fn check(&self, live: &Live, condition: &Condition) -> Result<(), ControlError> {
        match self.evaluate(live, &condition.form) {
            Ok((true, _)) => Ok(()),
            Err(error) if error.kind == ControlErrorKind::InvalidRequest => Err(error),
            // The application may still create the topic or the group.
            Ok((false, state)) | Err(ControlError { message: state, .. }) => {
                Err(ControlErrorKind::Timeout.error(state))
            }
        }
    }

    /// Returns whether a condition holds, and a description of the current state.
    fn evaluate(&self, live: &Live, form: &ConditionForm) -> Result<(bool, String), ControlError> {
        Ok(match form {
            ConditionForm::Records { topic, count } => {
                let found = self.count_records(live, topic)?;
                (found >= *count, format!("{topic} has {}", counted(found, "record")))
            }
            ConditionForm::Group(id, condition) => {
                let GroupDescription { state, members, offsets, lag, .. } = self.group(live, id)?;
                let holds = match *condition {
                    GroupCondition::InState(expected) => state == expected.text(),
                    GroupCondition::Members(count) => {
                        members.len() == count && (count == 0 || state == GroupState::Stable.text())
                    }
                    GroupCondition::NoLag => {
                        lag == 0 && !offsets.is_empty() && !self.has_pending_markers()
                    }
                };
                let (members, partitions) =
                    (counted(members.len(), "member"), counted(offsets.len(), "partition"));
                (
                    holds,
                    format!(
                        "group {id} is {state} with {members}, and has a lag of {lag} in \
                         {partitions}"
                    ),
                )
            }
            ConditionForm::Partition(topic, index, condition) => {
                self.evaluate_partition(live, topic, *index, condition)?
            }
            ConditionForm::Fenced { broker, is_fenced } => {
                let BrokerDescription { name, fenced, .. } = self.broker(live, *broker)?;
                (
                    fenced == *is_fenced,
                    format!("{name} is {}", if fenced { "fenced" } else { "unfenced" }),
                )
            }
            ConditionForm::Healthy => self
                .first_health_problem(live)
                .map_or((true, String::new()), |problem| (false, problem)),
            ConditionForm::ApplicationDone => self.evaluate_application(live)?,
        })
    }

    fn evaluate_application(&self, live: &Live) -> Result<(bool, String), ControlError> {
        let supervisor = self.monitor.shared.supervisor.borrow();
        if supervisor.instances.is_empty() {
            return Err(ControlErrorKind::InvalidRequest
                .error("there is no application; start one with `run` first"));
        }
        let is_over = supervisor.has_failed()
            || (!supervisor.has_active_instance() && live.now() >= self.calm_from(live));
        let is_busy = self.idle_time(live) < DONE_AFTER;
        let state = if is_busy {
            Some("the application is still busy, or a fault is active".to_owned())
        } else {
            self.unfinished_work(live)
        };
        Ok((is_over || state.is_none(), state.unwrap_or_default()))
    }

    fn evaluate_partition(
        &self,
        live: &Live,
        topic: &str,
        index: u32,
        condition: &PartitionCondition,
    ) -> Result<(bool, String), ControlError> {
        match condition {
            PartitionCondition::HasLeader => {}
            PartitionCondition::LedBy(broker) => drop(self.broker(live, *broker)?),
            PartitionCondition::Isr(brokers) => {
                brokers.iter().try_for_each(|broker| self.broker(live, *broker).map(drop))?;
            }
        }
        let found = self
            .find_partitions(live, topic, Some(index))?
            .into_iter()
            .find_map(|partition| self.describe(live, partition));
        let Some(PartitionDescription { leader, isr, .. }) = found else {
            return Ok((false, format!("{topic}-{index} is being created")));
        };
        let running = leader.filter(|leader| is_in_service(live, *leader));
        let holds = match condition {
            PartitionCondition::HasLeader => running.is_some(),
            PartitionCondition::LedBy(broker) => running == Some(*broker),
            PartitionCondition::Isr(expected) => {
                isr.iter().copied().collect::<SortedSet<_>>() == *expected
            }
        };
        let leader = match (leader, running) {
            (None, _) => "no leader".to_owned(),
            (Some(leader), None) => format!("the leader b{leader}, which is not in service,"),
            (Some(leader), Some(_)) => format!("the leader b{leader}"),
        };
        Ok((holds, format!("{topic}-{index} has {leader} and the ISR {isr:?}")))
    }

    /// Describes the first broker that is not in service, or else the first partition with a
    /// replica that is not in sync.
    fn first_health_problem(&self, live: &Live) -> Option<String> {
        if let Some(broker) =
            self.brokers(live).into_iter().find(|broker| !is_in_service(live, broker.id))
        {
            return Some(format!(
                "{} is {}",
                broker.name,
                if broker.up { "not in service" } else { "down" }
            ));
        }
        let observations = self.observations().borrow();
        let state = observations.applications.checks().state();
        let under_replicated = observations.applications.partitions().find(|partition| {
            state.metadata(*partition).is_some_and(|metadata| {
                metadata.leader.is_none() || metadata.isr.len() < metadata.replicas.len()
            })
        });
        under_replicated.map(|partition| {
            format!("{} has a replica that is not in sync", live.names().partition(partition))
        })
    }

    fn broker(&self, live: &Live, id: u16) -> Result<BrokerDescription, ControlError> {
        let brokers = self.brokers(live);
        brokers.iter().find(|broker| broker.id == id).cloned().ok_or_else(|| {
            let names: Vec<&str> = brokers.iter().map(|broker| broker.name.as_str()).collect();
            ControlErrorKind::InvalidRequest
                .error(format!("there is no broker b{id} (the brokers are {})", names.join(", ")))
        })
    }
}

/// Returns whether a broker can handle requests. The controller considers a crashed broker unfenced
/// until its session expires.
pub(super) fn is_in_service(live: &Live, broker: u16) -> bool {
    let broker = BrokerId(broker);
    live.is_registered(broker) && live.is_unfenced(broker) && !live.is_paused(broker.process())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn documented_forms_parse() {
        let forms: Vec<&str> = FORMS.split('`').skip(1).step_by(2).collect();
        assert_eq!(forms.len(), 11);
        forms.into_iter().for_each(|form| assert!(form.parse::<Condition>().is_ok(), "{form}"));
    }

    #[test]
    fn rejects_malformed_conditions() {
        for text in [
            "",
            "many records in orders",
            "group is Stable",
            "group g is Stabel",
            "orders has a leader",
            "isr of t-0 is",
        ] {
            assert_eq!(
                text.parse::<Condition>().map_err(|error| error.kind),
                Err(ControlErrorKind::InvalidRequest),
                "{text}"
            );
        }
    }
}
