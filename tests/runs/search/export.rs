//! Tests that a run has the same events after its random faults have been written out as scripted
//! faults.

use std::collections::BTreeSet;

use tribunal::event::{Fact, FaultFact};

use proptest::prelude::*;
use tribunal::event::Event;
use tribunal::scenario::builtin_scenarios;
use tribunal::trial::shrink::script_random_faults;
use tribunal::{Outcome, Scenario, Trial};
use tribunal_tests::{cases, first_or_all, parse_valid, quick_or};

use super::{embedded, random_faults, with_chaos};

const KINDS: &str = "crash power-off replace-disk pause shutdown cut cut-one-way loss delay \
                     duplicate clock-jump clock-drift write-fails read-fails sync-fails sync-lies \
                     short-read bit-rot misdirected-write full stalls reassign elect client-crash \
                     client-pause client-close glitch flap jitter recreate-topic add-partitions \
                     change-setting change-acl delete-records reset-offsets change-protocol \
                     cut-brokers reset-connections delay-message producer-crash";

/// Returns the events other than those that describe the scenario or announce a random fault. The
/// link events at the end of a fault are omitted too, because a flapping link that is due to toggle
/// at that instant may do so before the fault ends, without effect.
fn events(outcome: &Outcome) -> impl Iterator<Item = &Event> {
    let ends: BTreeSet<_> = outcome
        .events()
        .iter()
        .filter(|event| event.fact.name() == "FaultHealed")
        .map(|event| event.at)
        .collect();
    // A random fault without a duration, such as a reset, also reports its end.
    let mut starts = BTreeSet::new();
    outcome.events().iter().filter(move |event| match &event.fact {
        Fact::Fault(FaultFact::FaultStruck { fault, .. }) => {
            starts.insert((*fault, event.at));
            true
        }
        Fact::Fault(FaultFact::FaultHealed { fault, .. }) => !starts.contains(&(*fault, event.at)),
        fact => match fact.name() {
            "RunStarted" | "RunEnded" | "FaultDrawn" | "FaultMissed" => false,
            "LinkCut" | "LinkHealed" => !ends.contains(&event.at),
            _ => true,
        },
    })
}

/// Formats an event without its steps and fault indexes, which depend on the omitted events.
fn format_without_indexes(event: &Event) -> String {
    let mut text = format!("{:?} {:?} {:?}", event.at, event.process, event.fact);
    for name in ["Step(", "FaultIndex("] {
        text = text
            .split(name)
            .map(|part| part.trim_start_matches(|c: char| c.is_ascii_digit()))
            .collect();
    }
    text
}

fn assert_export_is_exact(scenario: &Scenario, seed: u64) {
    let text = script_random_faults(scenario, seed)
        .unwrap_or_else(|error| panic!("{} {seed}: {error}", scenario.name))
        .text;
    let scripted = parse_valid(&text);
    assert!(scripted.chaos.is_none() && scripted.seed == seed, "{text}");
    let [random, scripted] = [scenario, &scripted].map(|scenario| Trial::new(scenario).run(seed));
    assert_eq!(random_faults(&scripted), [""; 0]);
    for (original, exported) in events(&random).zip(events(&scripted)) {
        if (original.at, original.process, &original.fact)
            != (exported.at, exported.process, &exported.fact)
        {
            assert_eq!(
                format_without_indexes(original),
                format_without_indexes(exported),
                "{} with seed {seed}",
                scenario.name
            );
        }
    }
    assert_eq!(
        events(&random).count(),
        events(&scripted).count(),
        "{} with seed {seed}",
        scenario.name
    );
}

proptest! {
    #![proptest_config(cases(quick_or(2, 40)))]

    #[test]
    fn any_mix_of_random_faults_is_exported_exactly(
        seed: u64,
        kinds in prop::sample::subsequence(KINDS.split_whitespace().collect::<Vec<_>>(), 1..8),
        options in prop::sample::subsequence(
            vec![
                "slow-messages = true",
                "tail = \"short\"",
                "aim = [\"all\"]",
                "speedup = 4",
                "swarm = true"
            ],
            0..=5,
        ),
    ) {
        let kinds = [kinds, vec!["pause"]].concat();
        let keys = format!(
            "every = \"300ms\"\nlasts = [\"20ms\", \"2s\"]\nkinds = {kinds:?}\n{}",
            options.join("\n")
        );
        assert_export_is_exact(&with_chaos(&keys), seed);
    }
}

#[test]
fn every_chaos_scenario_is_exported_exactly() {
    let scenarios: Vec<Scenario> = builtin_scenarios()
        .filter(|(_, text)| text.contains("\n[chaos]"))
        .map(|(name, _)| embedded(name))
        .collect();
    assert!(scenarios.len() >= 16, "only {} scenarios have random faults", scenarios.len());
    first_or_all(&scenarios).for_each(|scenario| assert_export_is_exact(scenario, 1));
}
