//! Starts, scales and stops the instances of an application, and decides when they are done.

use tribunal_core::live::Live;
use tribunal_core::time::{Duration, Instant};

use super::{ClusterControl, ControlError, ControlErrorKind};
use crate::instances::{
    ApplicationOptions, GRACE_PERIOD, INSTANCES_MAX, Instance, InstanceDescription, Supervisor,
};

/// The interval at which a waiting operation checks its condition.
const POLL_INTERVAL: Duration = Duration::from_millis(5);
const START_TIMEOUT: Duration = Duration::from_secs(5);
const NAME_MAX: usize = 40;

/// The name of an application that has no other name.
pub(crate) const DEFAULT_APPLICATION: &str = "app";

/// Returns the number in an instance's name, or `None` if the name does not belong to the
/// application.
pub(crate) fn instance_number(application: &str, name: &str) -> Option<usize> {
    let number: usize = name.strip_prefix(application)?.parse().ok()?;
    ((1..=INSTANCES_MAX).contains(&number) && name == format!("{application}{number}"))
        .then_some(number)
}

fn rejected(reason: impl std::fmt::Display) -> ControlError {
    ControlErrorKind::Rejected.error(reason.to_string())
}

impl ClusterControl {
    /// Starts an application with `count` instances, and returns its index.
    pub(crate) fn run_application(
        &mut self,
        live: &mut Live,
        options: ApplicationOptions,
        count: usize,
    ) -> Result<usize, ControlError> {
        let name = options.name.clone();
        let is_legal = name
            .chars()
            .all(|character| character.is_ascii_alphanumeric() || matches!(character, '-' | '_'));
        // With one letter or a trailing digit, the instances could have the names of servers or of
        // another application's instances.
        let is_distinct = name.starts_with(char::is_alphabetic)
            && !name.ends_with(char::is_numeric)
            && name.len() > 1;
        if !is_legal || !is_distinct || name.len() > NAME_MAX {
            return Err(ControlErrorKind::InvalidRequest.error(format!(
                "invalid application name `{name}`: expected 2 to {NAME_MAX} letters, digits, `-` \
                 or `_` that start with a letter and do not end with a digit"
            )));
        }
        check_count(count)?;
        let skipped = options.first_instance.min(INSTANCES_MAX - count);
        let application = {
            let mut supervisor = self.monitor.shared.supervisor.borrow_mut();
            if supervisor
                .find_application(&name)
                .is_some_and(|index| supervisor.instances_of(Some(index)).any(Instance::is_active))
            {
                return Err(rejected(format!(
                    "an application named `{name}` is running; scale it, or choose another name"
                )));
            }
            supervisor.add_application(options).map_err(rejected)?
        };
        // A fault can start an instance that the scenario names but the test does not start.
        let is_spare = |other: &&str| {
            instance_number(&name, other).is_some_and(|number| number > skipped + count)
        };
        let spare: Vec<String> =
            live.application_names().filter(is_spare).map(str::to_owned).collect();
        spare
            .iter()
            .try_for_each(|spare| self.register_instance(live, application, spare, false))?;
        self.select_instances(live, application, skipped..skipped + count)?;
        Ok(application)
    }

    /// Starts the first `count` instances, and stops the others gracefully.
    pub(crate) fn scale(
        &mut self,
        live: &mut Live,
        application: usize,
        count: usize,
    ) -> Result<(), ControlError> {
        check_count(count)?;
        self.select_instances(live, application, 0..count)
    }

    fn select_instances(
        &mut self,
        live: &mut Live,
        application: usize,
        indexes: std::ops::Range<usize>,
    ) -> Result<(), ControlError> {
        let prefix =
            self.monitor.shared.supervisor.borrow().application_name(application).to_owned();
        for number in 1..=INSTANCES_MAX {
            let name = format!("{prefix}{number}");
            if indexes.contains(&(number - 1)) {
                self.register_instance(live, application, &name, true)?;
            } else {
                self.monitor.shared.supervisor.borrow_mut().stop(&name);
            }
        }
        let has_started = |supervisor: &Supervisor| {
            supervisor.instances_of(Some(application)).all(|instance| !instance.has_requests())
        };
        self.serve_until(live, START_TIMEOUT, &|control| {
            has_started(&control.monitor.shared.supervisor.borrow())
        });
        self.monitor
            .shared
            .supervisor
            .borrow_mut()
            .take_start_error()
            .map_or(Ok(()), |reason| Err(rejected(reason)))
    }

    /// Waits until the processes of the instances have followed the faults that have fired.
    pub(super) fn await_signals(&mut self, live: &mut Live) {
        let is_done = |control: &Self| {
            control.monitor.shared.supervisor.borrow().instances.iter().all(|it| !it.has_requests())
        };
        if !is_done(self) {
            self.serve_until(live, START_TIMEOUT, &is_done);
        }
    }

    /// Starts an instance that has never run.
    pub(super) fn add_instance(
        &mut self,
        live: &mut Live,
        application: usize,
    ) -> Result<(), ControlError> {
        let supervisor = self.monitor.shared.supervisor.borrow();
        let names = (1..=INSTANCES_MAX)
            .map(|number| format!("{}{number}", supervisor.application_name(application)));
        let unused = names
            .into_iter()
            .find(|name| supervisor.instances.iter().all(|instance| instance.name != *name));
        drop(supervisor);
        self.register_instance(
            live,
            application,
            &unused.ok_or_else(|| rejected("the application has too many instances"))?,
            true,
        )
    }

    fn register_instance(
        &self,
        live: &mut Live,
        application: usize,
        name: &str,
        starts: bool,
    ) -> Result<(), ControlError> {
        let process = live
            .application_process(name)
            .ok_or_else(|| rejected("the cluster cannot hold another client"))?;
        self.monitor
            .shared
            .supervisor
            .borrow_mut()
            .add_instance(application, name, process, starts)
            .map_err(rejected)
    }

    /// Stops the instances of one application or of all applications gracefully, and waits until
    /// they have exited.
    pub(crate) fn stop_instances(&mut self, live: &mut Live, application: Option<usize>) {
        self.monitor.shared.supervisor.borrow_mut().stop_all(application);
        let has_stopped = |control: &Self| {
            let mut supervisor = control.monitor.shared.supervisor.borrow_mut();
            // A fault may restart an instance in the meantime.
            supervisor.stop_all(application);
            supervisor.instances_of(application).all(|instance| !instance.is_active())
        };
        self.serve_until(live, GRACE_PERIOD.plus(START_TIMEOUT), &has_stopped);
    }

    /// Returns the application with this name.
    pub(crate) fn application(&self, name: &str) -> Result<usize, ControlError> {
        let unknown = || {
            ControlErrorKind::InvalidRequest
                .error(format!("there is no application `{name}`; start it with `run` first"))
        };
        self.monitor.shared.supervisor.borrow().find_application(name).ok_or_else(unknown)
    }

    pub(crate) fn instances(&self, application: Option<usize>) -> Vec<InstanceDescription> {
        self.monitor
            .shared
            .supervisor
            .borrow()
            .instances_of(application)
            .map(Instance::describe)
            .collect()
    }

    /// Serves the clients until `is_done` returns true, the limit elapses or the run is abandoned.
    pub(crate) fn serve_until(
        &mut self,
        live: &mut Live,
        limit: Duration,
        is_done: &dyn Fn(&Self) -> bool,
    ) -> bool {
        let deadline = live.now().plus(limit);
        while !is_done(self) {
            if live.now() >= deadline
                || live.is_over()
                || self.monitor.shared.supervisor.borrow().is_abandoned()
            {
                return false;
            }
            live.wait(POLL_INTERVAL);
            self.start_outages(live);
        }
        true
    }

    /// Returns the time from which no fault is active and no outage is scheduled. An outage may
    /// still be waiting for its event.
    pub(crate) fn calm_from(&self, live: &Live) -> Instant {
        let outages = self.monitor.shared.outages.borrow();
        let scheduled = outages
            .list
            .iter()
            .filter_map(|pending| Some(outages.active_since?.plus(pending.spec.from)));
        scheduled
            .chain(self.fired_outages.iter().map(super::outage::FiredOutage::lasts_until))
            .fold(live.faults_end(), Instant::max)
    }

    /// Returns the time for which the application has neither made progress nor been affected by a
    /// fault.
    pub(crate) fn idle_time(&self, live: &Live) -> Duration {
        let changed_at = self.monitor.shared.supervisor.borrow().last_change(live.now());
        live.now().since(self.calm_from(live).max(self.monitor.last_progress.get()).max(changed_at))
    }

    /// Describes the work that the application has not finished, as far as the cluster can see it.
    pub(crate) fn unfinished_work(&self, live: &Live) -> Option<String> {
        if !live.has_active_application() {
            return Some("the application has not sent or received a record".to_owned());
        }
        if !self.monitor.shared.input.borrow().is_done() {
            return Some("a broker has not acknowledged the input".to_owned());
        }
        let findings = self.observations().borrow().applications.findings(live.names());
        let unread = findings.unread.iter().next().map(|((group, partition), lag)| {
            format!("group {group} has a lag of {lag} in {partition}")
        });
        unread
            .or_else(|| findings.open.first().map(|id| format!("the transaction of {id} is open")))
    }
}

fn check_count(count: usize) -> Result<(), ControlError> {
    if count > INSTANCES_MAX {
        return Err(ControlErrorKind::InvalidRequest
            .error(format!("an application can have at most {INSTANCES_MAX} instances")));
    }
    Ok(())
}
