//! Brings back a server that a temporary fault has put out of service, as its operator would.

use super::driver::{Driver, PlannedFault};
use crate::ids::ProcessId;
use crate::time::Instant;
use tribunal_scenario::internal::{Effect, Fault, Selector};

/// A broker that can never start would otherwise keep the run going forever.
const RESTARTS_MAX: usize = 16;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outage {
    RegistrationTimedOut,
    Halted,
    OfflineLog,
}

/// Returns the restart that ends an outage, unless the scenario is about to do the same.
pub(super) fn restart(driver: &Driver, server: ProcessId, outage: Outage) -> Option<PlannedFault> {
    let Driver { setup, schedule, .. } = driver;
    let (now, brief, targets) =
        (driver.now(), setup.timeouts.brief(), vec![Selector::Process(server)]);
    let all = setup.scenario.faults.iter().chain(schedule.faults.iter().map(|fault| &*fault.spec));
    let own = all.filter(|fault| fault.action.victims() == targets);
    let own: Vec<(Instant, &Fault)> = own.filter_map(|it| Some((it.when.time()?, it))).collect();
    let healed = if outage == Outage::RegistrationTimedOut {
        now
    } else {
        let disks = own.iter().filter(|(at, it)| {
            *at <= now && matches!(it.action.effect, Effect::Disk { capacity: None, .. })
        });
        disks.filter_map(|(at, fault)| Some(at.plus(fault.lasts?))).max()?
    };
    let has_restart = |from, to, counts_crash: bool| {
        own.iter().any(|(at, fault)| match fault.action.effect {
            _ if *at <= from || *at > to => false,
            Effect::Restart => true,
            Effect::Crash | Effect::PowerOff => counts_crash,
            Effect::ReplaceDisk => counts_crash || outage == Outage::Halted,
            _ => false,
        })
    };
    let (ready, is_running) = (now.max(healed), driver.is_running(server));
    if has_restart(now, ready.plus(setup.timeouts.broker_session), is_running)
        || schedule.faults.len() - schedule.fault_count() >= RESTARTS_MAX
    {
        return None;
    }
    let (action, lasts) = if has_restart(healed, now, true) {
        // The damage has survived a restart.
        (Effect::ReplaceDisk.on(targets), Some(brief))
    } else if is_running {
        (Effect::Crash.on(targets), Some(brief))
    } else {
        (Effect::Restart.on(targets), None)
    };
    Some(PlannedFault::new(ready.plus(brief), action, lasts))
}
