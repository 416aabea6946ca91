//! Writes a run as a scenario that needs no options, from which shrinking starts.

use super::Goal;
use super::scripted::with_scripted_faults;
use crate::check::check_info;
use crate::scenario::file::{Seed, Word};
use crate::scenario::internal::{drop_counts, for_file};
use crate::scenario::{Expectation, Scenario, ScenarioFile};
use crate::trace::REVISION;
use crate::trial::batch::COUNTS;

/// The name of a reduced scenario in messages.
pub(super) const FILE_NAME: &str = "small.toml";

/// Returns the keys of a scenario as it runs with `seed`, including its settings. The keys that only
/// describe the scenario are omitted. Returns `None` if the scenario cannot be expressed as text.
pub(super) fn keys_for_seed(scenario: &Scenario, seed: u64) -> Option<ScenarioFile> {
    let mut keys = ScenarioFile {
        seed: Some(Seed(seed)),
        kind: None,
        story: None,
        fixed_by: None,
        sources: Vec::new(),
        rules: Vec::new(),
        lesson: None,
        guide: Vec::new(),
        ..scenario.value_for_seed(seed).ok()?
    };
    if let Some((table, chaos)) = keys.chaos.as_mut().zip(scenario.for_seed(seed).chaos.as_ref()) {
        table.swarm = None;
        // The default would follow a change of the duration.
        table.until.get_or_insert(chaos.until.into());
        table.kinds = Some(chaos.kinds.iter().copied().map(Word).collect());
    }
    let omitted = scenario.omissions(seed).clients;
    let producers =
        keys.producers.iter_mut().map(|producer| (&producer.id, &mut producer.disabled));
    let consumers =
        keys.consumers.iter_mut().map(|consumer| (&consumer.id, &mut consumer.disabled));
    for (_, disabled) in producers.chain(consumers).filter(|(id, _)| omitted.contains(id)) {
        *disabled = Some(true);
    }
    Some(keys)
}

/// Resolves keys with the custom functions of `base`, and with what a command has attached to it.
pub(super) fn replay_of(base: &Scenario, keys: &ScenarioFile) -> Option<Scenario> {
    Some(Scenario { functions: base.functions, ..base.derive(keys, FILE_NAME).ok()? })
}

/// Returns the versions of a run from which shrinking can start, with the most readable one first.
/// Without a goal, they keep all requirements of the scenario.
pub(super) fn starts<'a>(
    scenario: &'a Scenario,
    seed: u64,
    goal: Option<&Goal>,
) -> Option<impl Iterator<Item = ScenarioFile> + 'a> {
    let mut keys = keys_for_seed(scenario, seed)?;
    keys.revision = Some(REVISION);
    keys.network.take_if(|network| *network == Default::default());
    keys.disk.take_if(|disk| *disk == Default::default());
    // The default would follow a change of the duration.
    for load in keys.producers.iter_mut().flat_map(|producer| &mut producer.load) {
        load.until.get_or_insert(keys.duration);
    }
    let mut versions = vec![keys.clone()];
    if let Some(goal) = goal {
        keep_requirements_of(goal, scenario, &mut keys);
        versions = expectations(goal, scenario)
            .iter()
            .map(|expectation| {
                let mut keys = keys.clone();
                keys.set_expectation(expectation);
                keys
            })
            .collect();
    }
    let random = versions.clone().into_iter().filter(|keys| keys.chaos.is_some());
    let scripted =
        random.filter_map(|keys| with_scripted_faults(&keys, &replay_of(scenario, &keys)?));
    Some(scripted.chain(versions))
}

/// Removes the requirements that are not the goal, because a smaller run may not test them.
fn keep_requirements_of(goal: &Goal, scenario: &Scenario, keys: &mut ScenarioFile) {
    let required = scenario.required.iter();
    let own = required.filter(|guarantee| Some(guarantee.name) == goal.check());
    keys.require = own.map(ToString::to_string).collect();
}

/// Returns the scenario's expectation without what it demands or predicts besides the goal. Some
/// checks apply only if an expectation lists them, so a second result lists the goal's check.
fn expectations(goal: &Goal, scenario: &Scenario) -> Vec<Expectation> {
    let mut own = for_file(scenario);
    let is_goal = |check: &str| Some(check) == goal.check();
    own.holds.retain(|check| is_goal(check));
    own.may_violate.extend(own.violated.extract_if(.., |check| !is_goal(check)));
    if !is_goal(COUNTS) {
        drop_counts(&mut own);
    }
    own.is_stated = false;
    own.is_stated = own != Expectation::default();
    let mut expectations = vec![own.clone()];
    if let Some(check) = goal.check().filter(|check| check_info(check).is_some())
        && !own.listed_checks().contains(check)
    {
        own.may_violate.push(check.to_owned());
        expectations.push(Expectation { is_stated: true, ..own });
    }
    expectations
}
