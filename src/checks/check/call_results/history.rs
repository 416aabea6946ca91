//! Keeps the events that show what has been true of the cluster at any time.

use crate::check::list::Shared;
use tribunal_model::context::{Command, GroupAdminCommand, SeekTo};
use tribunal_model::event::Acks;
use tribunal_model::event::{
    ControllerFact, Event, Fact, GroupFact, LogFact, ShareFact, TransactionFact,
};
use tribunal_model::ids::{Offset, PartitionIndex, TopicPartition};
use tribunal_model::plan::ClientPlan;
use tribunal_model::time::{Duration, Instant};

/// The longest time for which a replaced leader is assumed to answer lookups.
const STALE_LEADER_MAX: Duration = Duration::from_secs(120);

#[derive(Clone, Debug, Default)]
pub(super) struct History {
    events: Vec<Event>,
    /// The frequent events are kept only if the scenario has a call that needs them.
    needs: Option<Needs>,
}

#[derive(Clone, Copy, Debug)]
struct Needs {
    coordinators: bool,
    appends: bool,
}

impl Needs {
    fn new(plan: &ClientPlan) -> Self {
        let scripted = plan.admin_commands.iter().map(|(_, command)| command);
        let mut commands = scripted.chain(plan.fault_commands.values());
        let resets_by_time = commands.clone().any(|command| {
            matches!(
                command,
                Command::Group(GroupAdminCommand::Reset { to: SeekTo::Timestamp(_), .. })
            )
        });
        Self {
            coordinators: commands
                .any(|command| matches!(command, Command::Group(_) | Command::Transactions(_))),
            appends: resets_by_time
                || plan.readers.values().any(|reader| !reader.seek_times.is_empty()),
        }
    }
}

impl History {
    pub fn observe(&mut self, event: &Event, plan: &ClientPlan) {
        let needs = self.needs.get_or_insert_with(|| Needs::new(plan));
        let is_kept = match &event.fact {
            Fact::Controller(
                ControllerFact::TopicCreated { .. }
                | ControllerFact::PartitionsAdded { .. }
                | ControllerFact::ConfigChanged { .. }
                | ControllerFact::FeatureChanged { .. }
                | ControllerFact::AclChanged { .. }
                | ControllerFact::PasswordChanged { .. },
            )
            | Fact::Raft(_) => true,
            Fact::Group(
                GroupFact::GroupStateChanged { .. }
                | GroupFact::GroupLoaded { .. }
                | GroupFact::OffsetCommitted { .. },
            )
            | Fact::Share(ShareFact::ShareMemberJoined { .. })
            | Fact::Transaction(
                TransactionFact::TransactionChanged { .. }
                | TransactionFact::TransactionLoaded { .. },
            ) => needs.coordinators,
            Fact::Log(LogFact::RecordsAppended { .. }) => needs.appends,
            Fact::Log(_) => needs.coordinators || needs.appends,
            _ => false,
        };
        if is_kept {
            self.events.push(event.clone());
        }
    }

    /// Returns whether the events of groups and transactions have been kept from the start.
    pub fn has_coordinators(&self) -> bool {
        self.needs.is_some_and(|needs| needs.coordinators)
    }

    pub fn events(&self) -> impl Iterator<Item = &Event> {
        self.events.iter()
    }

    pub fn any(&self, is_match: impl Fn(&Fact) -> bool) -> bool {
        self.events().any(|event| is_match(&event.fact))
    }

    /// Returns whether a condition has held at any time from `since` on. `change` returns the new
    /// truth of the condition for each event that affects it.
    pub fn has_held(
        &self,
        since: Instant,
        initially: bool,
        change: impl Fn(&Fact) -> Option<bool>,
    ) -> bool {
        let changes = self.events().filter_map(|event| Some((event.at, change(&event.fact)?)));
        has_held(since, initially, changes)
    }
}

/// Like [`History::has_held`], for the times and the results of the changes.
pub(super) fn has_held(
    since: Instant,
    initially: bool,
    changes: impl Iterator<Item = (Instant, bool)>,
) -> bool {
    changes.fold(initially, |has_held, (at, holds)| holds || (has_held && at >= since))
}

/// Returns the highest offset that any leader which answers a lookup from `issued` on must have
/// committed. A former leader may not know of the records that its successor has acknowledged.
pub(super) fn last_known_offset(
    state: Shared<'_>,
    partition: TopicPartition,
    issued: Instant,
) -> Option<Offset> {
    state.ledger.partition(partition).filter(|ledger| !ledger.has_lost_committed)?;
    let history = state.history.logs.partition(partition)?;
    let elections = history.leaderships.iter().skip(1).map(|leadership| leadership.since.at);
    let until =
        elections.filter(|at| at.plus(STALE_LEADER_MAX) > issued).fold(issued, Instant::min);
    let mut acknowledged = history.acknowledged.iter().map(|record| record.ack);
    Some(acknowledged.rfind(|ack| ack.acks == Acks::All && ack.time.at < until)?.offset)
}

/// Returns the partitions that have had a name. A recreated topic has several.
pub(super) fn named<'a>(
    state: Shared<'a>,
    topic: &'a str,
    partition: PartitionIndex,
) -> impl Iterator<Item = TopicPartition> + 'a {
    let topics = state.names.topics().filter(move |(_, name)| *name == topic);
    topics.map(move |(topic, _)| TopicPartition { topic, partition })
}
