//! Tests that a seed always produces the same run. Repeating a run, using another simulator backend, or replaying a saved fork must
//! produce identical events. The binary's tests and CI also compare runs across processes and between debug and release builds.

use tribunal::event::Event;
use tribunal::ids::Step;
use tribunal::scenario::{Scenario, stories};
use tribunal::sim::host::{self, HostKind, RunOptions, Session};
use tribunal::trial::Trial;

fn hash(scenario: &Scenario, host: HostKind, seed: u64) -> u64 {
    Trial::of(scenario).host(host).keep_trace(false).run(seed).hash
}

/// Returns every eighth scenario. `.ci/run` checks all scenarios with more seeds in a release build, both against `hashes.tsv` and
/// across simulator backends.
fn scenarios() -> impl Iterator<Item = Scenario> {
    let each = stories().step_by(8);
    each.map(|(name, text)| Scenario::read(text, name).expect("embedded scenarios are well formed"))
}

#[test]
fn the_same_seed_gives_the_same_run_and_another_seed_another_one() {
    for scenario in scenarios() {
        let first = hash(&scenario, HostKind::Plain, 3);
        assert_eq!(first, hash(&scenario, HostKind::Plain, 3), "{}", scenario.name);
        if scenario.luck == tribunal::choice::Luck::Seeded {
            assert_ne!(first, hash(&scenario, HostKind::Plain, 4), "{}", scenario.name);
        }
    }
}

#[test]
fn every_host_gives_the_same_run() {
    for scenario in scenarios() {
        let plain = hash(&scenario, HostKind::Plain, 0);
        for host in [HostKind::Inline, HostKind::Nodes].into_iter().filter(|host| host.available().is_ok()) {
            assert_eq!(plain, hash(&scenario, host, 0), "{} on {}", scenario.name, host.name());
        }
    }
}

/// A hash of a run's events. The first event is excluded because it contains the scenario's text.
#[derive(Default)]
struct Story(xxhash_rust::xxh64::Xxh64, Vec<u8>);

impl Story {
    fn observe(&mut self, event: &Event) {
        if event.step > Step(0) {
            self.1.clear();
            event.put(&mut self.1);
            self.0.update(&self.1);
        }
    }
}

fn story(scenario: &Scenario, options: &RunOptions) -> u64 {
    let mut story = Story::default();
    host::run(scenario, options, &mut |event, _| story.observe(event));
    story.0.digest()
}

/// Forks `storm` after step `at` and crashes b2 in the fork. Returns the fork's hash and a scenario that reproduces the same run
/// from the start.
fn fork(storm: &Scenario, at: Step) -> (u64, Scenario) {
    let mut story = Story::default();
    let mut session = Session::new(storm, &RunOptions::of(7));
    assert!(session.run_to_step(at, &mut |event, _| story.observe(event)), "the run is longer than that");
    let draft = storm.with_fault("at = \"1s\", crash = \"b2\", restart-after = \"900ms\"").expect("a fault as in a file");
    let mut forked = session.clone();
    let struck = forked.world_mut().inject(draft.faults.last().expect("it was added just now").clone()).1;
    let struck = struck.expect("it strikes at a time").0;
    forked.run_to_end(&mut |event, _| story.observe(event));
    let text = format!("at = \"{struck}us\", crash = \"b2\", restart-after = \"900ms\"");
    (story.0.digest(), storm.with_fault(&text).expect("a fault as in a file"))
}

#[test]
fn a_fork_and_its_saved_file_run_from_the_start_are_one_run_on_every_host() {
    let storm = Scenario::embedded("storm").expect("it is embedded").expect("it is well formed");
    for at in [Step(12_345)] {
        let (forked, saved) = fork(&storm, at);
        assert_ne!(forked, story(&storm, &RunOptions::of(7)), "the fault at step {} changes the run", at.0);
        for (host, madsim_seed) in [(HostKind::Plain, 0), (HostKind::Plain, 0), (HostKind::Inline, 3), (HostKind::Nodes, 9)] {
            let run = RunOptions { host, madsim_seed, ..RunOptions::of(7) };
            assert_eq!(forked, story(&saved, &run), "step {} on {}", at.0, host.name());
        }
    }
}
