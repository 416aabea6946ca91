//! Decides when the work that a process owes is overdue.
//!
//! A check *scans* its state several times per broker session and lists each [`Duty`]. A duty is
//! late once it has been listed in every scan for its whole waiting time, by the monotonic clock of
//! its process. That clock keeps running while the process is paused or waits for its disk, and no
//! event marks the end of a disk operation. A late duty therefore becomes a violation only after
//! the process has had several *opportunities* to act, which means that it did other work without
//! a pause or a disk stall in between. Faults elsewhere in the cluster postpone nothing.

use super::settings::DynamicSettings;
use super::table::Obligation;
use crate::check::finding::{CheckContext, Finding};
use crate::check::list::Shared;
use crate::check::shared::disruptions::Dependencies;
use crate::check::shared::stalls::Stall;
use crate::check::storage::clocks::Clocks;
use crate::check::violation::Detection;
use crate::check::{Deadline, ViolationKind};
use tribunal_model::config::{BrokerConfig, Variants};
use tribunal_model::event::{
    DiskFault, Event, Fact, GroupId, MemberId, NetworkFact, Purpose, TransactionalId, WorldFact,
};
use tribunal_model::ids::{BrokerId, Offset, ProcessId, TopicPartition};
use tribunal_model::plan::ProcessSettings;
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::{Duration, Instant, Timestamp};

/// The number of opportunities after which late work is a violation.
const OPPORTUNITIES: u8 = 4;

/// The shortest time between two opportunities.
const MIN_SPACING: Duration = Duration::from_millis(40);

/// The number of disk operations that fit between two opportunities.
const DISK_OPERATIONS_PER_SPACING: u64 = 16;

const MIN_SCAN_INTERVAL: Duration = Duration::from_millis(250);
const MAX_SCAN_INTERVAL: Duration = Duration::from_secs(2);

/// The error of a clock reading that is reconstructed from events.
const ROUNDING: Duration = Duration::from_millis(1);

/// The recovery phase waits for a periodic task whose interval is at most this multiple of
/// `heal-time`. That includes the default intervals of retention and offset expiry.
const AWAITED_HEAL_TIMES: u64 = 4;

/// What an obligation concerns.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::check) enum Target {
    Broker(BrokerId),
    Partition(TopicPartition),
    Follower(TopicPartition, BrokerId),
    Offset(TopicPartition, Offset),
    Group(GroupId),
    Member(GroupId, MemberId),
    CommittedOffset(GroupId, TopicPartition),
    Transaction(TransactionalId),
}

/// Work that a process owes.
#[derive(Clone, Debug)]
pub(in crate::check) struct Duty {
    /// The time that the process has for the work, such as the interval of a periodic task.
    wait: Duration,
    /// The length of a second timer, which starts when the process handles the first.
    follow_up: Duration,
    version: u64,
    is_blocked: bool,
    is_routine: bool,
}

impl Duty {
    /// Work whose timer has already expired.
    pub(in crate::check) const NOW: Self = Self::within(Duration::ZERO);

    pub(in crate::check) const fn within(wait: Duration) -> Self {
        Self { wait, follow_up: Duration::ZERO, version: 0, is_blocked: false, is_routine: false }
    }

    pub(super) fn followed_by(self, follow_up: Duration) -> Self {
        Self { follow_up, ..self }
    }

    /// Restarts the waiting time whenever `version` changes. The version must change if the work
    /// may have been done, or have been impossible, between two scans.
    pub(in crate::check) fn version(self, version: impl Into<u64>) -> Self {
        Self { version: version.into(), ..self }
    }

    /// Defers the verdict while the work may be in progress.
    pub(in crate::check) fn blocked_if(self, is_blocked: bool) -> Self {
        Self { is_blocked, ..self }
    }

    /// Marks work that most runs leave behind. The recovery phase awaits it only if it is late.
    pub(in crate::check) fn routine_if(self, is_routine: bool) -> Self {
        Self { is_routine, ..self }
    }
}

type DutyKey = (ProcessId, Obligation, Target);

#[derive(Clone, Debug)]
struct ListedDuty {
    duty: Duty,
    since: Instant,
    /// The number of the latest scan that listed the duty.
    scan: u64,
    is_late: bool,
    opportunities: u8,
    next_opportunity: Instant,
    is_reported: bool,
}

impl ListedDuty {
    fn new(duty: Duty, since: Instant) -> Self {
        Self {
            duty,
            since,
            scan: 0,
            is_late: false,
            opportunities: 0,
            next_opportunity: since,
            is_reported: false,
        }
    }
}

/// The duties and the violations that one check has found.
#[derive(Clone, Debug, Default)]
pub(in crate::check) struct Monitor {
    duties: SortedMap<DutyKey, ListedDuty>,
    scans: u64,
    next_scan: Instant,
    has_late_duty: bool,
    /// The end of the scripted part of the run.
    script_end: Option<Instant>,
    dynamic: DynamicSettings,
    pub(in crate::check) finding: Finding,
}

impl Monitor {
    /// Returns whether [`Scope::advance`] has anything to do at this event.
    #[inline(always)]
    pub(in crate::check) fn is_due(&self, event: &Event) -> bool {
        self.has_late_duty || event.at >= self.next_scan
    }

    /// Returns `None` if the settings of the run are unknown.
    #[inline(always)]
    pub(in crate::check) fn scope<'a>(
        &'a mut self,
        ctx: CheckContext<'a>,
        shared: Shared<'a>,
    ) -> Option<Scope<'a>> {
        let settings = shared.tolerances.settings.as_deref()?;
        let event = ctx.event;
        Some(Scope {
            monitor: self,
            ctx,
            shared,
            settings,
            event,
            now: event.at,
            process: event.process,
        })
    }

    /// Appends the work that the recovery phase must await. Work that becomes due during that
    /// phase counts only once it is late, because records and offsets never stop aging.
    pub(in crate::check) fn owed(&self, shared: Shared<'_>, stalls: &mut Vec<Stall>) {
        let heal_time = shared.guarantees.heal_time;
        for (key, listed) in &self.duties {
            let (process, obligation, _) = key;
            let Duty { wait, follow_up, version, is_routine, is_blocked } = listed.duty;
            let is_awaited = if listed.is_late {
                !is_blocked
            } else {
                !is_routine
                    && self.script_end.is_none_or(|end| listed.since <= end)
                    && wait.0 <= heal_time.0.saturating_mul(AWAITED_HEAL_TIMES)
            };
            if is_awaited
                && !listed.is_reported
                && !shared.liveness.is_suspended(*process, shared.now)
            {
                let dependencies = Dependencies::without_controller(shared, &[], &[*process]);
                let detection = detection(shared, key, &format!("due since {}", listed.since));
                let mut stall = Stall::new(shared, detection, dependencies, version);
                let wait = shared
                    .retention_state
                    .clocks
                    .simulated_micros(*process, wait.plus(follow_up).0);
                let setting = obligation.info().settings.first().copied().unwrap_or("heal-time");
                stall.deadline =
                    Deadline::sum(&[(setting, Duration(wait)), ("heal-time", heal_time)]);
                stall.not_before = listed.since;
                stall.is_routine = true;
                stalls.push(stall);
            }
        }
    }
}

/// The context in which a check evaluates its obligations at one event.
pub(in crate::check) struct Scope<'a> {
    monitor: &'a mut Monitor,
    ctx: CheckContext<'a>,
    pub(in crate::check) shared: Shared<'a>,
    pub(in crate::check) settings: &'a ProcessSettings,
    pub(in crate::check) event: &'a Event,
    pub(in crate::check) now: Instant,
    /// The process that has the obligation. A scan sets this field for each process in turn.
    pub(in crate::check) process: ProcessId,
}

impl<'a> Scope<'a> {
    pub(in crate::check) fn config(&self) -> &'a BrokerConfig {
        self.settings.server(self.process)
    }

    pub(in crate::check) fn dynamic(&self) -> &DynamicSettings {
        &self.monitor.dynamic
    }

    pub(super) fn has_one_release(&self) -> bool {
        !self.settings.has_mixed_releases && !self.dynamic().has_installed_release
    }

    /// Returns the run's variants if the named variant has always had one value on all servers.
    pub(in crate::check) fn fixed_variant(&self, name: &str) -> Option<&'a Variants> {
        let has_changed = self.dynamic().changed_variants.iter().any(|it| it.as_str() == name);
        (self.has_one_release() && !has_changed).then_some(&self.shared.guarantees.variants)
    }

    pub(in crate::check) fn clocks(&self) -> &'a Clocks {
        &self.shared.retention_state.clocks
    }

    fn wall(&self) -> Timestamp {
        self.clocks().wall_time(self.process, self.now)
    }

    /// Returns the earliest time that the wall clock of the process may show.
    pub(in crate::check) fn min_wall(&self) -> Timestamp {
        self.wall().minus(ROUNDING)
    }

    /// Returns the latest time that the wall clock of the process may show.
    pub(in crate::check) fn max_wall(&self) -> Timestamp {
        self.wall().plus(ROUNDING)
    }

    pub(in crate::check) fn has_jumped(&self, since: Instant) -> bool {
        self.clocks().jumps(self.process, since) != Default::default()
    }

    /// Returns the time that has passed on the monotonic clock of the process.
    pub(super) fn elapsed(&self, since: Instant) -> Duration {
        self.clocks().elapsed(self.process, since, self.now)
    }

    /// Returns whether a timer that uses the monotonic clock has certainly expired.
    pub(in crate::check) fn has_expired(&self, since: Instant, timeout: Duration) -> bool {
        self.elapsed(since) > timeout.plus(ROUNDING)
    }

    /// Requires that a timer that uses the monotonic clock has expired at the current event.
    pub(in crate::check) fn require_elapsed(
        &mut self,
        obligation: Obligation,
        target: Target,
        since: Instant,
        timeout: Duration,
    ) {
        self.require_at_least(obligation, target, self.elapsed(since), timeout);
    }

    /// Like [`Self::require_elapsed`], for a timer that a forward jump of the wall clock shortens.
    pub(super) fn require_elapsed_on_wall(
        &mut self,
        obligation: Obligation,
        target: Target,
        since: Instant,
        timeout: Duration,
    ) {
        let elapsed = self.elapsed(since).plus(self.clocks().jumps(self.process, since).forward);
        self.require_at_least(obligation, target, elapsed, timeout);
    }

    /// Requires that `timestamp` is at least `age` old by the wall clock of the process.
    pub(in crate::check) fn require_age(
        &mut self,
        obligation: Obligation,
        target: Target,
        timestamp: Timestamp,
        age: Duration,
    ) {
        let elapsed = u64::try_from(self.wall().0.saturating_sub(timestamp.0)).unwrap_or(0);
        self.require_at_least(obligation, target, Duration::from_millis(elapsed), age);
    }

    fn require_at_least(
        &mut self,
        obligation: Obligation,
        target: Target,
        elapsed: Duration,
        timeout: Duration,
    ) {
        self.monitor.finding.count_case();
        if elapsed.plus(ROUNDING) < timeout {
            self.report(
                &(self.process, obligation, target),
                &format!("after {elapsed} instead of {timeout}"),
            );
        }
    }

    /// Reports a violation by the current event unless `is_met` is true.
    pub(in crate::check) fn require(
        &mut self,
        obligation: Obligation,
        target: Target,
        is_met: bool,
    ) {
        self.monitor.finding.count_case();
        if !is_met {
            self.report(&(self.process, obligation, target), &format!("at {}", self.now));
        }
    }

    #[cold]
    fn report(&mut self, key: &DutyKey, timing: &str) {
        self.monitor.finding.report(self.ctx, detection(self.shared, key, timing));
    }

    /// Lists a duty of the process in the current scan.
    pub(in crate::check) fn owe(&mut self, obligation: Obligation, target: Target, duty: Duty) {
        let entry = self.monitor.duties.entry((self.process, obligation, target));
        let listed = entry.or_insert_with(|| ListedDuty::new(duty.clone(), self.now));
        if listed.duty.version == duty.version {
            listed.duty = duty;
        } else {
            *listed = ListedDuty::new(duty, self.now);
        }
        listed.scan = self.monitor.scans;
    }

    /// Returns a version for a coordinator's duty if the coordinator can append to its log.
    pub(super) fn writable_version(&self, log: TopicPartition) -> Option<u64> {
        let ledger = self.shared.ledger.partition(log)?;
        let replica = ledger.replica(self.process).filter(|it| it.leader_epoch.is_some())?;
        let mut configs = self.shared.topic_configs(self.process, log.topic);
        let isr = replica.isr_state.isr.len() as u64;
        let has_min_isr = configs.all(|config| isr >= u64::from(config.min_insync_replicas));
        has_min_isr.then(|| replica.isr_state.partition_epoch.map_or(0, |epoch| epoch.0.into()))
    }

    /// Like [`Self::writable_version`], but also requires that no write is in progress.
    pub(super) fn committed_version(&self, log: TopicPartition) -> Option<u64> {
        let replica = self.shared.ledger.partition(log)?.replica(self.process)?;
        self.writable_version(log).filter(|_| replica.high_watermark == replica.end())
    }

    /// Returns the time between two opportunities.
    pub(in crate::check) fn spacing(&self) -> Duration {
        Duration(self.settings.disk_latency.0.saturating_mul(DISK_OPERATIONS_PER_SPACING))
            .max(MIN_SPACING)
    }

    /// Applies an event of the simulator or of the controller.
    pub(in crate::check) fn observe(&mut self) {
        let monitor = &mut *self.monitor;
        monitor.dynamic.observe(&self.event.fact, &self.shared.guarantees.variants);
        let Fact::World(fact) = &self.event.fact else { return };
        match fact {
            WorldFact::RunEnded { .. } => _ = monitor.script_end.get_or_insert(self.now),
            WorldFact::ProcessPaused {}
            | WorldFact::ProcessResumed {}
            | WorldFact::ClockSet { .. }
            | WorldFact::DiskFaulted { fault: DiskFault::Stalled, .. } => {
                for (_, listed) in
                    monitor.duties.iter_mut().filter(|(key, _)| key.0 == self.process)
                {
                    listed.opportunities = 0;
                }
            }
            // After a backward jump, a periodic task may find that its work is not due yet.
            _ if fact.is_end_of_process()
                || matches!(fact, WorldFact::ClockJumped { by_us: ..0 }) =>
            {
                monitor.duties.retain(|(process, ..), _| *process != self.process);
            }
            _ => {}
        }
    }

    /// Runs `scan` if a scan is due, and counts the event as an opportunity for its process. `scan`
    /// returns the number of items that it visited, so that large clusters are scanned less often.
    pub(in crate::check) fn advance(&mut self, scan: impl FnOnce(&mut Self) -> usize) {
        if self.now >= self.monitor.next_scan {
            self.monitor.scans += 1;
            let visited = scan(self);
            self.finish_scan(visited);
        }
        if self.monitor.has_late_duty {
            self.count_opportunity();
        }
    }

    fn finish_scan(&mut self, visited: usize) {
        let mut duties = std::mem::take(&mut self.monitor.duties);
        duties.retain(|_, listed| listed.scan == self.monitor.scans);
        self.monitor.has_late_duty = false;
        let mut is_deciding = false;
        for (key, listed) in duties.iter_mut().filter(|(_, listed)| !listed.is_reported) {
            self.process = key.0;
            listed.is_late = self.elapsed(listed.since) >= listed.duty.wait;
            if listed.is_late && listed.opportunities >= OPPORTUNITIES && !listed.duty.is_blocked {
                listed.is_reported = true;
                self.report(key, &format!("due since {}", listed.since));
            } else if listed.is_late && listed.opportunities < OPPORTUNITIES {
                self.monitor.has_late_duty = true;
                is_deciding |= listed.opportunities > 0;
            }
        }
        self.monitor.duties = duties;
        let usual = Duration(self.settings.cluster.broker_session_timeout.0 / 4);
        let interval = if is_deciding {
            MIN_SCAN_INTERVAL
        } else {
            usual.clamp(MIN_SCAN_INTERVAL, MAX_SCAN_INTERVAL)
        };
        self.monitor.next_scan =
            self.now.plus(interval).plus(Duration::from_millis(visited as u64));
    }

    fn count_opportunity(&mut self) {
        let is_work = match &self.event.fact {
            // A broker sends heartbeats even while it waits for its disk.
            Fact::Network(NetworkFact::MessageSent { message, .. }) => {
                message.purpose != Purpose::Heartbeat
            }
            Fact::Log(_) => true,
            Fact::World(WorldFact::IdleTimeSkipped { .. }) => false,
            _ => return,
        };
        let is_skip = self.event.process == ProcessId::World;
        let next = self.now.plus(self.spacing());
        let clocks = self.clocks();
        for ((process, ..), listed) in self.monitor.duties.iter_mut() {
            if !listed.is_late || self.now < listed.next_opportunity {
                continue;
            }
            // A client has no disk, and time is skipped only while every process is free.
            let is_free = is_skip
                || matches!(process, ProcessId::Client(_))
                || (is_work && *process == self.event.process);
            if is_free && !self.shared.liveness.is_suspended(*process, Instant::ZERO) {
                listed.opportunities = listed.opportunities.saturating_add(1);
                listed.next_opportunity = next;
                if listed.opportunities == OPPORTUNITIES / 2 {
                    let follow_up = clocks.simulated_micros(*process, listed.duty.follow_up.0);
                    listed.next_opportunity = next.plus(Duration(follow_up));
                }
            }
        }
    }
}

fn detection(
    shared: Shared<'_>,
    (process, obligation, target): &DutyKey,
    timing: &str,
) -> Detection {
    let names = &shared.names;
    let info = obligation.info();
    let describe = |target: &str| {
        let action = info.violation.replace("{}", target);
        let setting = info.settings.first().map(|name| format!("{name}, ")).unwrap_or_default();
        let detail = format!("{} {action} ({setting}{timing})", names.process(*process));
        Detection::new(ViolationKind(info.kind), None, detail).for_process(*process)
    };
    match target {
        Target::Broker(broker) => describe(&broker.to_string()),
        Target::Partition(partition) => {
            describe(&names.partition(*partition)).in_partition(*partition)
        }
        Target::Follower(partition, broker) => {
            describe(&format!("follower {broker} of {}", names.partition(*partition)))
                .in_partition(*partition)
        }
        Target::Offset(partition, offset) => {
            describe(&names.location(*partition, *offset)).in_partition(*partition)
        }
        Target::Group(group) => describe(&format!("group {group}")).in_group(group),
        Target::Member(group, member) => {
            describe(&format!("member {member} of group {group}")).in_group(group)
        }
        Target::CommittedOffset(group, partition) => {
            let target = format!("the offset of group {group} for {}", names.partition(*partition));
            describe(&target).in_group(group).in_partition(*partition)
        }
        Target::Transaction(id) => describe(id).in_transaction(id),
    }
}
