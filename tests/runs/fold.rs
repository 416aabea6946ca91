//! Tests that a run's collapsed timeline is short but includes every important event.

use std::collections::BTreeSet;
use std::path::Path;

use tribunal::check::Status;
use tribunal::event::{ClientFact, ControllerFact, Event, Fact, FaultFact, LogFact, ReplicaFact, WorldFact, is_internal};
use tribunal::ids::Step;
use tribunal::scenario::Scenario;
use tribunal::trace::Names;
use tribunal::trace::fold::{self, Folded, LINES, Part};
use tribunal::trial::Trial;

struct Run {
    events: Vec<Event>,
    names: Names,
    violations: Vec<Step>,
    parts: Vec<Part>,
}

fn run(file: &str) -> Run {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios").join(file);
    let text = std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{file}: {error}"));
    let scenario = Scenario::read(&text, file).unwrap_or_else(|mistake| panic!("{mistake}"));
    let outcome = Trial::of(&scenario).run(scenario.seed);
    let violated = outcome.checks.iter().filter(|check| check.status == Status::Violated);
    let violations: Vec<Step> = violated.filter_map(|check| check.step).collect();
    let events = outcome.trace.expect("it was kept").events;
    let names = Names::of(&events);
    let parts = fold::fold(&events, &names, &violations, LINES);
    Run { events, names, violations, parts }
}

impl Run {
    fn shown(&self) -> BTreeSet<Step> {
        let shown = self.parts.iter().filter_map(|part| if let Part::Shown(step) = part { Some(*step) } else { None });
        shown.collect()
    }

    fn folded(&self) -> Vec<&Folded> {
        self.parts.iter().filter_map(|part| if let Part::Folded(folded) = part { Some(folded) } else { None }).collect()
    }

    /// Returns whether an event is important: a fault, recovery, election, ISR change, truncation or failure.
    fn matters(&self, event: &Event) -> bool {
        let is_data = |topic| !is_internal(&self.names.topic(topic));
        match &event.fact {
            Fact::Fault(FaultFact::FaultStruck { .. } | FaultFact::FaultHealed { .. })
            | Fact::World(WorldFact::ProcessCrashed { .. })
            | Fact::Controller(ControllerFact::LeaderElected { .. } | ControllerFact::BrokerFenced { .. })
            | Fact::Log(LogFact::LogTruncated { .. })
            | Fact::Client(ClientFact::SendFailed { .. } | ClientFact::SendUnknown { .. } | ClientFact::MembershipLost { .. }) => {
                true
            }
            Fact::World(WorldFact::ProcessStarted { incarnation }) => incarnation.0 > 1,
            Fact::Replica(ReplicaFact::IsrAdopted { partition, .. }) => is_data(partition.topic),
            _ => false,
        }
    }
}

#[test]
fn every_beat_is_shown_or_in_one_group_and_about_200_lines_are_left() {
    for file in ["lessons/06-lost-ack.toml", "lessons/10-join-storm.toml", "lessons/03-commit-crash.toml", "chaos/storm.toml"] {
        let run = run(file);
        assert!(run.parts.len() <= LINES, "{file}: {} lines", run.parts.len());
        let mut beats = run.events.iter().filter(|event| event.is_beat() || run.violations.contains(&event.step));
        for part in &run.parts {
            match part {
                Part::Shown(step) => assert_eq!(beats.next().map(|beat| beat.step), Some(*step), "{file}"),
                Part::Folded(folded) => {
                    let group: Vec<Step> = beats.by_ref().take(folded.count).map(|beat| beat.step).collect();
                    assert_eq!((group.first(), group.last()), (Some(&folded.first), Some(&folded.last)), "{file}");
                    assert!(folded.count > 1, "{file}: {folded:?}");
                }
            }
        }
        assert_eq!(beats.next(), None, "{file}");
        let shown = run.shown();
        assert!(run.violations.iter().all(|step| shown.contains(step)), "{file}");
    }
}

#[test]
fn a_small_story_keeps_all_that_matters() {
    for file in ["lessons/06-lost-ack.toml", "lessons/03-commit-crash.toml"] {
        let run = run(file);
        let shown = run.shown();
        let missing: Vec<_> = run.events.iter().filter(|event| run.matters(event) && !shown.contains(&event.step)).collect();
        assert!(missing.is_empty(), "{file}: {missing:?}");
    }
}

#[test]
fn set_up_is_one_line_and_the_first_record_is_the_next() {
    let run = run("lessons/06-lost-ack.toml");
    let folded = run.folded();
    let [set_up] = folded.as_slice() else { panic!("a story this short has only its set-up folded: {folded:?}") };
    assert_eq!(set_up.text, "setup: 3 brokers register, k1 is elected, orders is created");
    let Some(Part::Shown(first)) = run.parts.get(1) else { panic!("{:?}", run.parts.get(1)) };
    assert_eq!(fold::opening(&run.events), Some(*first));
    let sent = run.events.iter().find(|event| matches!(event.fact, Fact::Client(ClientFact::SendInvoked { .. })));
    assert_eq!(sent.map(|event| event.step), Some(*first));
    assert_eq!(fold::before_opening(&run.events), Some(set_up.last));
}

#[test]
fn a_run_can_be_told_in_parts_that_know_nothing_of_what_comes() {
    let run = run("lessons/06-lost-ack.toml");
    let last = run.events.last().map(|event| event.step).expect("it has events");
    let (mut told, mut steps) = (None, 0);
    for until in [Step(700), Step(760), Step(900), last] {
        let violations: Vec<Step> = run.violations.iter().copied().filter(|step| *step <= until).collect();
        let parts = fold::fold_between(&run.events, &run.names, &violations, 12, told, until);
        // Faults, elections and recoveries are never collapsed just to save a few lines.
        assert!(parts.len() <= 20, "{parts:?}");
        for part in parts {
            let (first, last, count) = match part {
                Part::Shown(step) => (step, step, 1),
                Part::Folded(folded) => (folded.first, folded.last, folded.count),
            };
            assert!(told.is_none_or(|told| told < first) && last <= until, "{first} to {last} between {told:?} and {until}");
            steps += count;
        }
        told = Some(until);
    }
    let beats = run.events.iter().filter(|event| event.is_beat() || run.violations.contains(&event.step)).count();
    assert_eq!(steps, beats, "each beat is told once");
}
