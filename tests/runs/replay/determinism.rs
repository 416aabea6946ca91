//! Tests that a seed always produces the same run. Repeating a run, using another simulator
//! backend, or replaying a saved fork must produce identical events. The binary's tests and CI also
//! compare runs across processes and between debug and release builds.

use tribunal::event::Event;
use tribunal::ids::Step;
use tribunal::scenario::{Scenario, builtin_scenarios};
use tribunal::sim::host::{self, HostKind, RunOptions, Session};
use tribunal::trial::Trial;
use tribunal_tests::quick_or;

fn hash(scenario: &Scenario, host: HostKind, seed: u64) -> u64 {
    Trial::new(scenario).host(host).keep_trace(false).run(seed).hash
}

/// Returns every eighth scenario, or only the first two of those in a quick run. `.ci/full` checks
/// all scenarios with more seeds in a release build, both against `hashes.tsv` and across simulator
/// backends.
fn scenarios() -> impl Iterator<Item = Scenario> {
    let sampled = builtin_scenarios().step_by(8).take(quick_or(2, usize::MAX));
    sampled.map(|(name, text)| Scenario::read(text, name).expect("built-in scenarios are valid"))
}

#[test]
fn seed_determines_run() {
    for scenario in scenarios() {
        let first = hash(&scenario, HostKind::Plain, 3);
        assert_eq!(first, hash(&scenario, HostKind::Plain, 3), "{}", scenario.name);
        if scenario.luck == tribunal::choice::Randomness::Seeded {
            assert_ne!(first, hash(&scenario, HostKind::Plain, 4), "{}", scenario.name);
        }
    }
}

#[test]
fn every_simulation_runtime_produces_same_run() {
    for scenario in scenarios() {
        let plain = hash(&scenario, HostKind::Plain, 0);
        for host in
            [HostKind::Inline, HostKind::Nodes].into_iter().filter(|host| host.available().is_ok())
        {
            assert_eq!(plain, hash(&scenario, host, 0), "{} on {}", scenario.name, host.name());
        }
    }
}

/// A hash of a run's events. The first event is excluded because it contains the scenario's text.
#[derive(Default)]
struct EventHash(xxhash_rust::xxh64::Xxh64, Vec<u8>);

impl EventHash {
    fn observe(&mut self, event: &Event) {
        if event.step > Step(0) {
            self.1.clear();
            event.put(&mut self.1);
            self.0.update(&self.1);
        }
    }
}

fn hash_run(scenario: &Scenario, options: &RunOptions) -> u64 {
    let mut event_hash = EventHash::default();
    host::run(scenario, options, &mut |event, _| event_hash.observe(event));
    event_hash.0.digest()
}

/// Forks `storm` after step `at` and crashes b2 in the fork. Returns the fork's hash and a scenario
/// that reproduces the same run from the start.
fn fork(storm: &Scenario, at: Step) -> (u64, Scenario) {
    let mut event_hash = EventHash::default();
    let mut session = Session::new(storm, &RunOptions::from_seed(7));
    assert!(
        session.run_to_step(at, &mut |event, _| event_hash.observe(event)),
        "the run reaches the fork step"
    );
    let draft = storm
        .with_fault("at = \"1s\", crash = \"b2\", restart-after = \"900ms\"")
        .expect("the fault is valid");
    let mut forked = session.clone();
    let injected_at = forked
        .world_mut()
        .inject(draft.faults.last().expect("the scenario has the added fault").clone())
        .1;
    let injected_at = injected_at.expect("the injected fault has a start time").0;
    forked.run_to_end(&mut |event, _| event_hash.observe(event));
    let text = format!("at = \"{injected_at}us\", crash = \"b2\", restart-after = \"900ms\"");
    (event_hash.0.digest(), storm.with_fault(&text).expect("the fault is valid"))
}

#[test]
fn forked_run_matches_saved_scenario_on_every_runtime() {
    let storm = Scenario::embedded("storm")
        .expect("the scenario is built in")
        .expect("the scenario is valid");
    for at in [Step(12_345)] {
        let (forked, saved) = fork(&storm, at);
        assert_ne!(
            forked,
            hash_run(&storm, &RunOptions::from_seed(7)),
            "the fault at step {} changes the run",
            at.0
        );
        let hosts = [
            (HostKind::Plain, 0),
            (HostKind::Plain, 0),
            (HostKind::Inline, 3),
            (HostKind::Nodes, 9),
        ];
        for (host, madsim_seed) in hosts.into_iter().skip(quick_or(3, 0)) {
            let run = RunOptions { host, madsim_seed, ..RunOptions::from_seed(7) };
            assert_eq!(forked, hash_run(&saved, &run), "step {} on {}", at.0, host.name());
        }
    }
}
