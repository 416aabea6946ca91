//! Chooses the remedy of an incident without any experiment.

use super::rules::CauseRule;
use super::run::Run;
use super::{Incident, Remedy, Search};
use crate::scenario::{ProcessingGuarantee, Scenario};
use crate::sorted::SortedMap;
use crate::trial::remedies::{Change, Kind, catalog};

impl Incident {
    /// Returns the untested remedies that the cause suggests, with the known trade-offs last.
    #[doc(hidden)]
    #[must_use]
    pub fn remedies(&self, scenario: &Scenario) -> Vec<Remedy> {
        self.suggestions(scenario, true)
    }

    /// Returns the changes that would prove a suspected rule, followed by the remedies.
    pub(in crate::trial) fn possible_fixes(&self, scenario: &Scenario) -> Vec<Remedy> {
        let tests = self.hypotheses.iter().map(|hypothesis| hypothesis.test.clone());
        let proofs = tests.filter_map(|changes| Remedy::new(scenario, changes));
        proofs.chain(self.remedies(scenario)).collect()
    }

    fn suggestions(&self, scenario: &Scenario, is_for_rerun: bool) -> Vec<Remedy> {
        let cause = self.mechanism.as_ref().or(self.hypotheses.first().map(|it| &it.mechanism));
        let Some(cause) = cause.filter(|it| it.intent.is_none()) else { return Vec::new() };
        // Without a controller, no other replica can take over. A faster failover frees no disk.
        let is_futile = |change: &Change| match change.entry {
            catalog::REPLICAS => self.has_rule(CauseRule::NoController),
            catalog::BROKER_SESSION | catalog::REQUEST_TIMEOUT => {
                self.has_rule(CauseRule::DiskFull)
            }
            _ => false,
        };
        let candidates =
            cause.candidates.iter().filter(|it| is_for_rerun || !it.iter().any(is_futile));
        let fallbacks =
            cause.fallbacks.iter().filter(|it| is_for_rerun && !cause.candidates.contains(it));
        let remedies =
            candidates.chain(fallbacks).filter_map(|it| Remedy::new(scenario, it.clone()));
        let (mut fixes, trade_offs): (Vec<_>, Vec<_>) =
            remedies.partition(|remedy| remedy.trade_off.is_none());
        fixes.extend(trade_offs);
        fixes
    }
}

pub(super) fn add_untested(run: &Run<'_>, incidents: &mut [Incident]) {
    // Validating a remedy parses the scenario, and many incidents have the same remedies.
    let mut known = SortedMap::new();
    for incident in &mut *incidents {
        let remedies = incident.suggestions(run.scenario, false);

        let mut valid = remedies.into_iter().filter_map(|remedy| {
            known.entry(remedy.settings.clone()).or_insert_with(|| validated(run, remedy)).clone()
        });
        // A report omits an untested trade-off.
        incident.fix = valid.next().map(|first| match first.trade_off {
            Some(_) => valid.find(|it| it.trade_off.is_none()).unwrap_or(first),
            None => first,
        });
    }
    let stored = (!run.scenario.guide.is_empty()).then(|| run.scenario.lesson().fix).flatten();
    if let Some((stored, incident)) = stored.zip(incidents.first_mut())
        && run.scenario.settings.is_empty()
        && run.events.last().is_some_and(|last| last.step.0 == stored.last_step)
    {
        let mut remedies = incident.remedies(run.scenario);
        incident.search = Search::Stored(remedies.len());
        remedies.retain(|remedy| remedy.settings.iter().all(|it| stored.settings.contains(it)));
        remedies.extend(Remedy::new(
            run.scenario,
            remedies.iter().flat_map(|it| it.changes.clone()).collect(),
        ));
        let remedy = remedies.into_iter().find(|remedy| remedy.settings == stored.settings);
        let (seeds, only_shortens, trade_off) =
            (stored.seeds, stored.only_reduces, stored.trade_off);
        incident.fix = remedy.map(|remedy| Remedy { seeds, only_shortens, trade_off, ..remedy });
    }
}

fn validated(run: &Run<'_>, mut remedy: Remedy) -> Option<Remedy> {
    // The bounds of a number have already been applied.
    let is_number = |it: &Change| it.entry.kind == Kind::Setting && it.value.parse::<i64>().is_ok();
    if remedy.changes.iter().all(is_number) {
        return Some(remedy);
    }
    let changed = remedy.apply(run.scenario)?;
    // A guarantee that the scenario only implies changes together with the commits.
    let keeps_guarantee =
        changed.consumers.iter().zip(&run.scenario.consumers).any(|(new, old)| {
            new.promise == ProcessingGuarantee::AtMostOnce
                && new.setup.application.commit != old.setup.application.commit
        });
    if keeps_guarantee && remedy.changes.iter().any(|it| it.entry == catalog::COMMIT_AFTER) {
        remedy.trade_off = Some("it breaks the stated at-most-once guarantee".to_owned());
    }
    Some(remedy)
}
