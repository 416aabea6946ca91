//! Removes the outages and faults that a failure in simulated time does not need.
//!
//! Invariant: a smaller case is accepted only after it has been run and has failed in the same way.

use tribunal_core::internal::{Removal, thin};
use tribunal_core::scenario::Scenario;
use tribunal_core::scenario::file::{FaultEntry, ScenarioFile, ServiceEntry, Time};
use tribunal_core::time::Duration;
use tribunal_serve::control::OutageSpec;

/// The maximum number of runs that one failure is shrunk with.
const RUNS_MAX: u32 = 40;

/// The faults of a run.
#[derive(Clone)]
pub(super) struct Case {
    pub scenario: Option<Scenario>,
    pub outages: Vec<OutageSpec>,
}

impl Case {
    /// Returns the number of outages and scripted faults.
    pub fn size(&self) -> usize {
        self.outages.len() + self.scenario.as_ref().map_or(0, |scenario| scenario.faults.len())
    }

    fn edit_scenario(&self, edit: impl FnOnce(&mut ScenarioFile)) -> Option<Self> {
        let scenario = self.scenario.as_ref()?;
        let mut keys = scenario.value_with_settings().ok()?;
        edit(&mut keys);
        Some(Self {
            scenario: Some(Scenario::from_value(&keys, &scenario.file).ok()?),
            outages: self.outages.clone(),
        })
    }

    /// Replaces the scenario's random faults with the ones that a run has injected into
    /// `instances`.
    pub fn with_scripted_faults(
        &self,
        faults: &[FaultEntry],
        instances: &[String],
    ) -> Option<Self> {
        self.scenario.as_ref()?.chaos.as_ref()?;
        self.edit_scenario(|keys| {
            keys.chaos = None;
            // The faults were delayed until the application became active, so they may end after
            // the scenario's own duration.
            keys.duration = Time(Duration::from_secs(86_400));
            for id in instances {
                if keys.services.iter().all(|service| service.id != *id) {
                    keys.services.push(ServiceEntry { id: id.clone(), user: None, start: None });
                }
            }
            keys.faults.extend_from_slice(faults);
        })
    }

    /// Returns the case without the outages and faults at these positions. The outages come first.
    fn without(&self, removed: std::ops::Range<usize>) -> Option<Self> {
        let mut positions = 0..;
        let mut is_kept = || positions.next().is_some_and(|position| !removed.contains(&position));
        let outages = self.outages.iter().filter(|_| is_kept()).cloned().collect();
        if removed.end <= self.outages.len() {
            return Some(Self { outages, ..self.clone() });
        }
        Some(Self { outages, ..self.edit_scenario(|keys| keys.faults.retain(|_| is_kept()))? })
    }
}

/// Returns the smallest case that the search finds for which `fails` returns true. `case` must
/// fail.
pub(super) fn shrink(mut case: Case, fails: &mut dyn FnMut(&Case) -> bool) -> Case {
    let mut budget = 0..RUNS_MAX;
    let mut accept = |case: &mut Case, candidate: Option<Case>| {
        let smaller = candidate.filter(|candidate| budget.next().is_some() && fails(candidate));
        smaller.map(|smaller| *case = smaller).is_some()
    };
    thin(case.size(), &mut |chunks| {
        let start = chunks.iter().find_map(|chunk| {
            let candidate = case.without(chunk.clone());
            accept(&mut case, candidate).then_some(chunk.start)
        })?;
        Some(Removal { start, remaining: case.size() })
    });
    for index in 0..case.outages.len() {
        let mut candidate = case.clone();
        let from = candidate.outages.get_mut(index).map(|outage| std::mem::take(&mut outage.from));
        accept(&mut case, from.filter(|from| *from > Duration::ZERO).map(|_| candidate));
    }
    case
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keeps_only_the_outages_and_faults_that_the_failure_needs() {
        let text = "name = \"a\"\nduration = \"1min\"\nprofile = \"fast\"\n\
                    cluster = { brokers = 3 }\n\
                    faults = [{ at = \"1s\", crash = \"b1\" }, { at = \"2s\", crash = \"b2\" }, { at = \"3s\", crash = \"b3\" }]";
        let outages = ["leader-crash,from=1s", "lost-response,from=2s"]
            .map(|text| text.parse().expect("the outage is valid"));
        let case = Case { scenario: Scenario::read(text, "a").ok(), outages: outages.into() };
        let faults = |case: &Case| {
            case.scenario
                .iter()
                .flat_map(|it| &it.faults)
                .map(|it| it.description.to_string())
                .collect::<String>()
        };
        let shrunk = shrink(case, &mut |case| {
            faults(case).contains("b2")
                && case.outages.iter().any(|outage| outage.to_string().starts_with("lost-response"))
        });
        assert_eq!(
            shrunk.outages.iter().map(ToString::to_string).collect::<Vec<_>>(),
            ["lost-response"]
        );
        assert!(shrunk.size() == 2 && faults(&shrunk).contains("b2"));
    }
}
