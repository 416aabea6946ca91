//! Creates and inspects `[[faults]]` tables, whose targets are still names.

use super::describe::{ProcessNames, named_targets};
use super::kinds::{Ending, FaultKind};
use super::{Effect, Fault};
use crate::ResponseFault;
use crate::file::{
    ClockDrift, ClockJump, DiskFailure, FaultEntry, KafkaRelease, LinkDelay, LinkShare, LostFile,
    OneOrMore, Percent, RollingRestart, RollingUpgrade, SignedTime, Size, Time, Word,
};
use tribunal_model::config::Release;
use tribunal_model::event::{FaultAction, MessageSpec};
use tribunal_model::time::Duration;

impl Fault {
    /// Returns the keys for the action, the time and the duration. Returns `None` if the fault
    /// waits for an event, or if a scenario cannot express a field of its effect.
    #[must_use]
    pub fn to_entry(&self, name: ProcessNames<'_>) -> Option<FaultEntry> {
        let [targets, peers] = [&self.action.targets, &self.action.peers].map(|side| {
            OneOrMore(named_targets(side, name).iter().map(ToString::to_string).collect())
        });
        let mut entry = FaultEntry::with_action(self.action.effect.describe()?, targets, peers);
        entry.at = Some(self.when.time()?.into());
        entry.set_duration(self.lasts);
        Some(entry)
    }
}

/// Collects the lists of targets, with `&` or with `&mut`.
macro_rules! sides {
    ($fault:ident, $($reference:tt)+) => {{
        let FaultEntry {
            crash, power_off, replace_disk, shutdown, restart, pause, switch_protocol, rolling_restart,
            rolling_upgrade, clock_jump, clock_drift, disk, lose_file, cut, forget_connections,
            reset_connections, loss, duplicate, delay, ..
        } = $fault;
        let direct = [crash, power_off, replace_disk, shutdown, restart, pause, switch_protocol];
        let mut sides = Vec::from_iter(direct.into_iter().flatten());
        if let Some(RollingRestart::Of(servers)) = rolling_restart {
            sides.push(servers);
        }
        sides.extend(rolling_upgrade.into_iter().flat_map(|upgrade| $($reference)+ upgrade.of));
        sides.extend(clock_jump.into_iter().map(|jump| $($reference)+ jump.process));
        sides.extend(clock_drift.into_iter().map(|drift| $($reference)+ drift.process));
        sides.extend(disk.into_iter().map(|disk| $($reference)+ disk.of));
        sides.extend(lose_file.into_iter().map(|lost| $($reference)+ lost.of));
        sides.extend([cut, forget_connections, reset_connections].into_iter().flatten().flatten());
        for LinkShare { from, to, .. } in [loss, duplicate].into_iter().flatten() {
            sides.extend([from, to]);
        }
        sides.extend(delay.into_iter().flat_map(|LinkDelay { from, to, .. }| [from, to]));
        sides.into_iter().map(|side| $($reference)+ side.0).collect()
    }};
}

impl FaultEntry {
    /// Creates a fault that names no targets.
    #[must_use]
    pub fn new(effect: &Effect) -> Self {
        Self::on(effect, OneOrMore::default())
    }

    pub fn on(effect: &Effect, targets: impl Into<OneOrMore>) -> Self {
        Self::between(effect, targets, OneOrMore::default())
    }

    /// # Panics
    ///
    /// Panics if a scenario cannot express a field of the effect.
    pub fn between(effect: &Effect, from: impl Into<OneOrMore>, to: impl Into<OneOrMore>) -> Self {
        Self::with_action(
            effect.describe().expect("a scenario can express the effect"),
            from.into(),
            to.into(),
        )
    }

    /// Sets the time from the start of the run at which the fault fires.
    #[must_use]
    pub fn at(self, time: Duration) -> Self {
        Self { at: Some(Time(time)), after: None, delay_after: None, ..self }
    }

    #[must_use]
    pub fn lasting(mut self, duration: Duration) -> Self {
        self.set_duration(Some(duration));
        self
    }

    fn with_action(action: FaultAction, targets: OneOrMore, peers: OneOrMore) -> Self {
        let api = |only: Option<MessageSpec>| only.map(|only| Word(only.api));
        let responses =
            |only: Option<MessageSpec>| only.and_then(|it| it.is_response.then_some(true));
        let share = |from, to, ppm, only| LinkShare {
            from,
            to,
            percent: Percent(ppm),
            api: api(only),
            responses: responses(only),
        };
        let pause = |between| Some(Time(between)).filter(|pause| pause.0 > Duration::ZERO);
        let listed = Some(targets.clone()).filter(|targets| !targets.0.is_empty());
        let mut entry = Self::default();
        match action {
            FaultAction::Unknown | FaultAction::NoTarget => {}
            FaultAction::Crash => entry.crash = Some(targets),
            FaultAction::PowerOff => entry.power_off = Some(targets),
            FaultAction::ReplaceDisk => entry.replace_disk = Some(targets),
            FaultAction::ShutDown => entry.shutdown = Some(targets),
            FaultAction::Restart => entry.restart = Some(targets),
            FaultAction::Pause => entry.pause = Some(targets),
            FaultAction::SwitchProtocol => entry.switch_protocol = Some(targets),
            FaultAction::RollingRestart { between } => {
                entry.rolling_restart =
                    Some(listed.map_or(RollingRestart::All(true), RollingRestart::Of));
                entry.pause_between = pause(between);
            }
            FaultAction::RollingUpgrade { release, between } => {
                let to = Release::from_name(&release).map(KafkaRelease);
                entry.rolling_upgrade = to.map(|to| RollingUpgrade { to, of: listed });
                entry.pause_between = pause(between);
            }
            FaultAction::Cut { one_way, flap } => {
                entry.cut = Some([targets, peers]);
                entry.one_way = one_way.then_some(true);
                entry.flap_every = flap.map(Time);
            }
            FaultAction::Loss { ppm, only } => entry.loss = Some(share(targets, peers, ppm, only)),
            FaultAction::Duplicate { ppm, only } => {
                entry.duplicate = Some(share(targets, peers, ppm, only));
            }
            FaultAction::Delay { only, by, up_to } => {
                let (by, up_to) = (Time(by), up_to.map(Time));
                entry.delay = Some(LinkDelay {
                    from: targets,
                    to: peers,
                    by,
                    up_to,
                    api: api(only),
                    responses: responses(only),
                });
            }
            FaultAction::ForgetConnections { idle } => {
                entry.forget_connections = Some([targets, peers]);
                entry.idle_timeout = idle.map(Time);
            }
            FaultAction::ResetConnections => entry.reset_connections = Some([targets, peers]),
            FaultAction::ClockJump { us } => {
                entry.clock_jump = Some(ClockJump { process: targets, by: SignedTime(us) });
            }
            FaultAction::ClockDrift { ppm } => {
                entry.clock_drift = Some(ClockDrift { process: targets, ppm });
            }
            FaultAction::Disk { failure, file, stall, times, capacity } => {
                let (stall, capacity) = (stall.map(Time), capacity.map(Size));
                entry.disk = Some(DiskFailure {
                    of: targets,
                    fault: Word(failure),
                    file,
                    times,
                    stall,
                    capacity,
                });
            }
            FaultAction::LoseFile { file } => {
                entry.lose_file = Some(LostFile { of: targets, file });
            }
            FaultAction::Response { rule } => entry.response = Some(rule),
            FaultAction::Revoke { permission } => entry.revoke = Some(permission),
            FaultAction::ChangePassword { user } => entry.change_password = Some(user),
            FaultAction::RenewCertificates { holders } => entry.renew_certificate = Some(holders),
            FaultAction::TokenOutage { user } => entry.token_outage = Some(user),
            FaultAction::Admin { command } => entry.admin = Some(command),
        }
        entry
    }

    /// Returns the kind of the fault, or `None` if the table has no action.
    #[must_use]
    pub fn kind(&self) -> Option<FaultKind> {
        self.kinds().first().copied()
    }

    /// Returns the targets, and then the peers.
    #[must_use]
    pub fn sides(&self) -> Vec<&Vec<String>> {
        sides!(self, &)
    }

    pub fn sides_mut(&mut self) -> Vec<&mut Vec<String>> {
        sides!(self, &mut)
    }

    #[must_use]
    pub fn ending(&self) -> Ending {
        self.kind().map_or(Ending::None, |kind| kind.effective_ending(self.idle_timeout.is_some()))
    }

    #[must_use]
    pub fn duration(&self) -> Option<Duration> {
        self.restart_after.or(self.resume_after).or(self.heal_after).map(|time| time.0)
    }

    /// Sets the key with which this kind of fault ends. An instantaneous fault has none.
    pub fn set_duration(&mut self, duration: Option<Duration>) {
        let time = duration.map(Time);
        match self.ending() {
            Ending::None => {}
            Ending::Restart => self.restart_after = time,
            Ending::Resume => self.resume_after = time,
            Ending::Heal | Ending::Undo => self.heal_after = time,
        }
        self.heal.take_if(|_| time.is_some());
    }

    /// Returns whether the fault has a lasting effect, but does not state when it ends.
    #[must_use]
    pub fn lacks_duration(&self) -> bool {
        // A fault that sets `times` ends automatically after it has affected that many calls.
        let ends_itself = match &self.response {
            Some(rule) => !ResponseFault::read(rule).is_ok_and(|fault| fault.times.is_none()),
            None => self.disk.as_ref().is_some_and(|disk| disk.times.is_some()),
        };
        self.ending().is_required()
            && self.duration().is_none()
            && self.heal.is_none()
            && !ends_itself
    }

    /// Returns the client that a response fault selects with `client=`.
    #[must_use]
    pub fn response_client(&self) -> Option<&str> {
        ResponseFault::client_filter(self.response.as_ref()?)
    }

    /// Returns the fault without the keys that say when it fires.
    #[must_use]
    pub fn without_start(self) -> Self {
        Self { at: None, after: None, delay_after: None, ..self }
    }
}
