//! Explains long and repeated rebalances, and the other periods in which a partition had no
//! consumer.

use std::cmp::Reverse;

use super::groups::Group;
use super::period::{MIN_WAIT, Period, periods};
use super::rules::CauseRule;
use super::run::{after, within};
use super::statement::{Name, count_within, gap, gap_lengths, time};
use super::waits::Work;
use super::{Incident, Mechanism, stalls};
use crate::check::Harm;
use crate::config::GroupProtocol;
use crate::error::ErrorCode;
use crate::event::{ClientFact, ControllerFact, Event, Fact, GroupFact, GroupState};
use crate::ids::{PartitionIndex, ProcessId, TopicId, TopicPartition};
use crate::sorted::{SortedMap, SortedSet, StableSort};
use crate::time::Duration;
use crate::trial::claims::{Counted, Filter};
use crate::trial::remedies::catalog;

/// The number of rebalances in close succession that is an incident.
const REPEATED: usize = 3;

fn state(event: &Event) -> Option<GroupState> {
    if let Fact::Group(GroupFact::GroupStateChanged { state, .. })
    | Fact::Group(GroupFact::GroupLoaded { state, .. }) = event.fact
    {
        Some(state)
    } else {
        None
    }
}

/// Returns the changes of state on a former coordinator, after another one has loaded the group.
fn stale_changes(group: &Group<'_>) -> SortedSet<crate::ids::Step> {
    let (mut current, mut former, mut stale) = (None, SortedSet::new(), SortedSet::new());
    for event in group.events.iter().filter(|it| state(it).is_some()) {
        if matches!(event.fact, Fact::Group(GroupFact::GroupLoaded { .. })) {
            former.extend(current);
            former.remove(&event.process);
        }
        if former.contains(&event.process) {
            stale.insert(event.step);
        } else {
            current = Some(event.process);
        }
    }
    stale
}

fn is_settled(state: GroupState) -> bool {
    matches!(state, GroupState::Stable | GroupState::Empty | GroupState::Dead)
}

/// Describes a group in which some members share no topic with the member that they waited for.
pub(super) fn unrelated_members(group: &Group<'_>, late: ProcessId) -> Option<Mechanism> {
    let (run, topics) = (group.run, group.topics(late));
    let is_unrelated = |other: &&ProcessId| {
        let own = group.topics(**other);
        !own.is_empty() && own.iter().all(|topic| !topics.contains(topic))
    };
    let (others, related): (Vec<_>, Vec<&ProcessId>) =
        group.processes.iter().partition(is_unrelated);
    let change = catalog::SEPARATE_GROUP.to(format!("{}-{}", group.summary.name, topics.first()?));
    let text = statement!(
        "{late} shares a group.id but no topic with {other}, and a rebalance involves the whole group.",
        late = run.name(late),
        other = run.name(**others.first()?)
    );
    let changes = related.into_iter().flat_map(|member| run.for_client(*member, change.clone()));
    let rule = Mechanism::new(CauseRule::UnrelatedMembers, text, []).with_fix(changes);
    Some(rule.with_advice("Give each application a separate group."))
}

/// Returns the deletion of the group, if it followed the last join of the rejected consumer.
fn deletion_since_join<'a>(group: &Group<'a>, rejection: &Event) -> Option<&'a Event> {
    let is_join = |event: &Event| {
        event.process == rejection.process
            && matches!(event.fact, Fact::Client(ClientFact::GroupJoined { .. }))
    };
    let earlier = group.events.iter().copied().rev().filter(|event| event.step < rejection.step);
    let mut since_join = earlier.take_while(|event| !is_join(event));
    since_join.find(|event| matches!(event.fact, Fact::Group(GroupFact::GroupDeleted { .. })))
}

/// Explains an error with which the coordinator keeps a consumer out of its group.
pub(super) fn rejection(group: &Group<'_>, event: &Event) -> Option<Mechanism> {
    let run = group.run;
    let Fact::Client(ClientFact::MembershipLost { code, .. }) = event.fact else { return None };
    let rule = |rule, reason: &'static str| {
        Mechanism::new(
            rule,
            statement!(
                "The coordinator rejected {name} with {code}, because {reason}.",
                name = run.name(event.process),
                code,
                reason
            ),
            [event.step],
        )
    };
    Some(match code {
        ErrorCode::GroupIdNotFound if let Some(deletion) = deletion_since_join(group, event) => {
            let text = statement!(
                "The coordinator rejected {name} with {code}, because it had deleted the empty group at {at}.",
                name = run.name(event.process),
                code,
                at = time(deletion)
            );
            Mechanism::new(CauseRule::DeletedGroup, text, [deletion.step, event.step])
                .with_advice("Close the consumer after a fatal error, and create a new one.")
        }
        // The coordinator also returns this error if the group uses the classic protocol.
        ErrorCode::GroupIdNotFound => {
            rule(CauseRule::MixedProtocols, "the members use a different group.protocol")
                .with_fix([catalog::GROUP_MIGRATION.into()])
        }
        ErrorCode::InconsistentGroupProtocol => {
            let configs = || group.processes.iter().filter_map(|process| group.config(*process));

            let lists: Vec<String> = configs()
                .filter(|config| config.group_protocol == GroupProtocol::Classic)
                .filter_map(|config| config.get("partition.assignment.strategy"))
                .collect();
            let all: SortedSet<&str> = lists.iter().flat_map(|list| list.split(',')).collect();
            rule(
                CauseRule::NoCommonAssignor,
                "the members share no assignor with it in partition.assignment.strategy",
            )
            .with_fix(group.for_all(catalog::COMMON_ASSIGNOR.to(Vec::from_iter(all).join(","))))
        }
        ErrorCode::UnreleasedInstanceId => rule(
            CauseRule::DuplicateInstanceId,
            "an earlier member, which may be its own previous incarnation, still held its \
                 group.instance.id",
        )
        .with_advice(
            "Give each consumer a unique group.instance.id. After a crash, keep restarting the \
                 consumer until the old session has expired, or do not use static membership.",
        ),
        ErrorCode::FencedInstanceId => {
            rule(CauseRule::DuplicateInstanceId, "another member had the same group.instance.id")
                .with_advice("Give each consumer a unique group.instance.id.")
        }
        ErrorCode::GroupMaxSizeReached => rule(
            CauseRule::GroupSize,
            "the group had reached group.max.size or group.consumer.max.size",
        )
        .with_fix(
            [catalog::CLASSIC_GROUP_SIZE, catalog::GROUP_SIZE]
                .map(|entry| entry.to(group.processes.len() * 2)),
        ),
        ErrorCode::InvalidSessionTimeout => rule(
            CauseRule::SessionTimeoutRange,
            "its session.timeout.ms is outside group.min.session.timeout.ms and \
                 group.max.session.timeout.ms",
        )
        .with_fix(
            group
                .config(event.process)
                .into_iter()
                .flat_map(|it| group.session_fix(event.process, it.session_timeout)),
        ),
        ErrorCode::GroupAuthorizationFailed | ErrorCode::TopicAuthorizationFailed => rule(
            CauseRule::Acl,
            if code == ErrorCode::GroupAuthorizationFailed {
                "it lacks the Read permission on the group"
            } else {
                "it lacks a permission on a subscribed topic"
            },
        )
        .with_advice("Grant the permission with an ACL."),
        _ => return None,
    })
}

/// Lists the periods in which the coordinator kept a consumer out of the group.
fn rejections(group: &Group<'_>) -> Vec<(Period, ProcessId, Mechanism)> {
    let (run, mut found, mut seen) = (group.run, Vec::new(), SortedSet::new());
    for event in group.events {
        let Some(mechanism) = rejection(group, event).filter(|it| seen.insert(it.id)) else {
            continue;
        };
        let end = after(group.events, event.step).find(|later| {
            later.process == event.process
                && matches!(later.fact, Fact::Client(ClientFact::GroupJoined { .. }))
        });
        found.push((run.period(event, end), event.process, mechanism));
    }
    found
}

pub(super) fn incidents(group: &Group<'_>) -> Vec<Incident> {
    let (run, name, label) = (group.run, &group.summary.name, &group.label);
    let (mut found, mut rebalances) = (Vec::new(), Vec::new());
    let usual = group
        .processes
        .iter()
        .filter_map(|process| group.config(*process))
        .map(|config| config.heartbeat_interval)
        .fold(MIN_WAIT, Duration::max);
    let changes =
        Counted::events(&["GroupStateChanged", "GroupLoaded"]).with(Filter::Group(name.clone()));
    let completions = changes.clone().with(Filter::Settled(true));
    let stale = stale_changes(group);
    for (start, end) in periods(
        group.events,
        |event| {
            state(event).is_some_and(|state| !is_settled(state)) && !stale.contains(&event.step)
        },
        |event| state(event).is_some_and(is_settled),
    ) {
        // A group that no coordinator loads again has ended with its last coordinator.
        let end = end.or_else(|| {
            let last = group.events.iter().rfind(|it| state(it).is_some())?;
            after(run.index.processes.get(last.process), last.step)
                .find(|it| super::run::is_end(it))
        });
        let period = run.period(start, end);
        rebalances.push((start, period));
        if period.length() < MIN_WAIT {
            continue;
        }
        let symptom = statement!(
            "{label} was rebalancing {period}.",
            label,
            period = gap(completions.clone(), period)
        );
        let incident = Incident::lasting(Harm::Rebalances, name, period, symptom, None)
            .waiting_for(run, &Work::Rebalance(name.clone().into()));
        let is_usual = period.length().0
            <= crate::config::BrokerConfig::of(run.scenario.profile)
                .group_consumer_heartbeat_interval
                .0
                * 3
            && incident.mechanism.as_ref().is_some_and(|cause| {
                let timers = [CauseRule::HeartbeatInterval, CauseRule::AssignmentInterval];
                cause.ids().ne([CauseRule::RebalanceBarrier])
                    && cause
                        .ids()
                        .all(|rule| rule == CauseRule::RebalanceBarrier || timers.contains(&rule))
            });
        if !is_usual && !stalls::is_routine(run, &incident) {
            found.push(incident.with_evidence([start.step]));
        }
    }
    let poll_interval = group
        .processes
        .iter()
        .filter_map(|process| group.config(*process))
        .map(|config| config.max_poll_interval.0.saturating_mul(3))
        .max();
    let pause = Duration(poll_interval.unwrap_or_default().max(usual.0 * 20));
    for series in rebalances
        .get(1..)
        .unwrap_or_default()
        .chunk_by(|(_, one), (_, next)| next.from.since(one.to) <= pause)
        .filter(|series| series.len() >= REPEATED)
    {
        let Some(((first, _), (_, last))) = series.first().zip(series.last()) else { continue };
        let (period, total) = (
            Period::new(first.at, last.to),
            Duration(series.iter().map(|(_, period)| period.length().0).sum()),
        );
        let starts = changes.clone().with(Filter::Settled(false));
        let symptom = statement!(
            "{label} rebalanced {count} times, starting at {start}, which took {length} in total.",
            label,
            count = count_within(starts, period, series.len() as u64),
            start = time(first),
            length = gap_lengths(&completions, &Vec::from_iter(series.iter().map(|it| it.1)))
        );
        let incident = Incident::lasting(
            Harm::Rebalances,
            name,
            period,
            symptom,
            churn(group, period.widened(pause), series.len()),
        );
        // A few consumers that come and go are no incident if the group hardly waits for them.
        if !run.is_measured
            && total < MIN_WAIT
            && incident.mechanism.as_ref().is_none_or(|cause| {
                [CauseRule::MemberRestart, CauseRule::MembersJoining].contains(&cause.id)
            })
            && series.len() < 2 * REPEATED
        {
            continue;
        }
        found.push(
            Incident {
                size: total.0 + series.len() as u64 * MIN_WAIT.0,
                occurrences: Some(series.len() as u64),
                ..incident
            }
            .with_evidence(series.iter().take(REPEATED).map(|(start, _)| start.step)),
        );
    }
    for (period, client, mechanism) in
        rejections(group).into_iter().filter(|(period, ..)| period.length() >= MIN_WAIT)
    {
        let symptom = statement!(
            "{client} could not join group {name} {period}.",
            client = run.name(client),
            name = Name::from(name),
            period = gap(Counted::events(&["GroupJoined"]).by([client]), period)
        );
        let incident = Incident::lasting(Harm::StalledReads, name, period, symptom, None)
            .waiting_for(run, &Work::Heartbeat(client));
        found.push(Incident { mechanism: Some(mechanism), ..incident });
    }
    found
}

/// Returns the most frequent reason for the membership changes in a period, if it accounts for
/// enough of the rebalances.
fn churn(group: &Group<'_>, period: Period, rebalances: usize) -> Option<Mechanism> {
    let (run, mut reasons, mut seen) = (group.run, SortedMap::new(), SortedSet::new());
    let is_within = |event: &Event| (period.from..=period.to).contains(&event.at);
    let first_stable =
        group.events.iter().find(|event| state(event) == Some(GroupState::Stable))?;
    for member in &group.members {
        // A removal causes two rebalances, because the consumer joins again.
        if let Some(reason) =
            member.left.filter(|left| is_within(left)).and_then(|_| group.removal(member))
        {
            reasons.entry(reason.id).or_insert((0, reason)).0 += 2;
        }
        if seen.insert(member.process)
            && is_within(member.joined)
            && member.joined.step > first_stable.step
        {
            let joins = Mechanism::new(
                CauseRule::MembersJoining,
                "The consumers started one after another, and a group rebalances whenever a \
                 member joins.",
                [member.joined.step],
            )
            .with_fix([catalog::INITIAL_DELAY.to(member
                .joined
                .at
                .since(group.members.first()?.joined.at)
                .as_millis()
                * 3
                / 2)]);
            reasons.entry(joins.id).or_insert((0, joins)).0 += 1;
        }
    }
    for change in within(&run.index.control, period).filter(|event| event.step > first_stable.step)
    {
        let (Fact::Controller(ControllerFact::PartitionsAdded { topic, .. })
        | Fact::Controller(ControllerFact::TopicDeleted { topic, .. })) = change.fact
        else {
            let Fact::Controller(ControllerFact::TopicCreated { topic, .. }) = &change.fact else {
                continue;
            };
            add_topic_change(group, &mut reasons, change, topic.id);
            continue;
        };
        add_topic_change(group, &mut reasons, change, topic);
    }
    let has_rack =
        |member| group.config(member)?.get("client.rack").filter(|rack| !rack.is_empty());
    let fenced = within(&run.index.control, period)
        .find(|event| matches!(event.fact, Fact::Controller(ControllerFact::BrokerFenced { .. })));
    if let Some(fenced) = fenced
        && reasons.is_empty()
        && group.processes.iter().copied().any(|member| has_rack(member).is_some())
    {
        let text = "With client.rack, a group rebalances whenever the racks of a partition's online \
                    replicas change (KIP-881).";
        return Some(Mechanism::new(CauseRule::RackChange, text, [fenced.step]));
    }
    let mut reasons = Vec::from_iter(reasons.into_values());
    reasons.stable_sort_by_key(|(count, _)| Reverse(*count));
    let explained: usize = reasons.iter().map(|(count, _)| count).sum();
    let causes =
        reasons.into_iter().map(|(_, cause)| cause).filter(|_| explained * 3 >= rebalances);
    let reason = causes.reduce(|all, next| all.and(Some(next.without_fixes())))?;
    if reason.id != CauseRule::MemberRestart {
        return Some(reason);
    }
    let reason = reason.with_advice("Keep the number of members steady, or change it less often.");
    let instances =
        group.processes.iter().filter_map(|process| run.consumer(*process)).flat_map(|spec| {
            run.for_client(spec.setup.process, catalog::STATIC_MEMBER.to(&spec.setup.name))
        });
    Some(reason.with_fix(instances).with_fix(group.for_all(catalog::CONSUMER_PROTOCOL)))
}

fn add_topic_change(
    group: &Group<'_>,
    reasons: &mut SortedMap<CauseRule, (usize, Mechanism)>,
    change: &Event,
    topic: TopicId,
) {
    if !group.reads(TopicPartition::new(topic, PartitionIndex(0))).is_empty() {
        let reason = Mechanism::new(
            CauseRule::SubscriptionChange,
            "A group rebalances whenever a topic or a partition is added to its subscription or \
             removed from it.",
            [change.step],
        );
        reasons.entry(reason.id).or_insert((0, reason)).0 += 1;
    }
}
