//! Tests `choice`.

use tribunal::choice::*;

const LATENCY: Distribution = Distribution::Range { low: 500, high: 10_000, quiet: 1_000 };

fn sample_values(choices: &mut Choices, subject: Subject, count: usize) -> Vec<u64> {
    (0..count).map(|_| choices.choose(ChoiceKind::Latency, subject, LATENCY)).collect()
}

#[test]
fn unrelated_choices_are_independent() {
    let subject = Subject { who: 1, whom: 2, what: 3 };
    let other = Subject { who: 1, whom: 2, what: 4 };
    let isolated = sample_values(&mut Choices::new(7, Randomness::Seeded, &[]), subject, 8);
    let mut choices = Choices::new(7, Randomness::Seeded, &[]);
    let mut interleaved = Vec::new();
    for _ in 0..8 {
        sample_values(&mut choices, other, 3);
        interleaved.extend(sample_values(&mut choices, subject, 1));
    }
    assert_eq!(isolated, interleaved);
    assert!(isolated.iter().all(|us| (500..=10_000).contains(us)));
    assert_ne!(isolated, sample_values(&mut Choices::new(8, Randomness::Seeded, &[]), subject, 8));
}

#[test]
fn choices_use_defaults_without_randomness_and_report_unused_overrides() {
    let subject = Subject { who: 1, whom: 2, what: 3 };
    let pin = |nth, value| Pin { kind: ChoiceKind::Latency, subject, nth, answer: value };
    let mut choices = Choices::new(7, Randomness::None, &[pin(1, 99_999), pin(5, 600)]);
    assert_eq!(sample_values(&mut choices, subject, 3), [1_000, 10_000, 1_000]);
    assert_eq!(choices.unused_pins(), [pin(5, 600)]);
}
