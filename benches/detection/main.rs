//! Measures how often Tribunal distinguishes an unsafe subject from a safe one. Run it with
//! `cargo bench --bench detection`.
//!
//! Each pair has an unsafe and a safe subject that differ in one respect, and both get the same
//! number of attempts. A pair is *found* if any attempt reports the unsafe subject, and it is a
//! *false alarm* if any attempt reports the safe subject.
//!
//! | argument | meaning |
//! |---|---|
//! | `WORD` | Measures only the pairs whose names or families contain the word. |
//! | `causes [DIRECTORY]` | Measures the diagnosis instead, with ten runs for each known cause. |
//! | `attempts=200` | Sets the number of attempts for each subject. |
//! | `seed=0` | Sets the seed of the first attempt. |
//!
//! To add pairs, write a module that returns them and list it in `main`.

mod applications;
#[path = "../support/bugs.rs"]
mod bugs;
#[path = "../support/causes.rs"]
mod causes;
mod configurations;
mod implementations;
mod properties;
mod settings;

use std::collections::BTreeMap;
use std::ops::Range;

/// Something that Tribunal can test.
struct Subject {
    /// Pairs that have the same safe subject use the same name for it, so that it is measured only
    /// once.
    name: String,
    /// Makes one attempt with a seed, and returns the problem that Tribunal reports, if any.
    attempt: Box<dyn Fn(u64) -> Option<String>>,
}

struct Pair {
    family: &'static str,
    unsafe_subject: Subject,
    safe_subject: Subject,
}

impl Subject {
    fn first_report(&self, seeds: Range<u64>) -> Option<String> {
        seeds.zip(1..).find_map(|(seed, number): (u64, u64)| {
            Some(format!("attempt {number}: {}", (self.attempt)(seed)?))
        })
    }
}

#[derive(Default)]
struct Tally {
    pairs: usize,
    found: usize,
    false_alarms: usize,
}

fn measure_causes(directory: &str) {
    const SEEDS: u64 = 10;
    let (templates, mut scores) =
        (causes::templates(directory.as_ref()), BTreeMap::<_, usize>::new());
    for (name, template) in &templates {
        for seed in 1..=SEEDS {
            let (score, text) = causes::score(template, seed);
            *scores.entry(score).or_default() += 1;
            if seed == 1 || score != causes::Score::Named {
                println!("{name}, seed {seed}: {score:?}\n{text}\n");
            }
        }
    }
    println!("{scores:?}");
}

fn main() -> Result<(), String> {
    let mut words = std::env::args().skip(1).filter(|argument| !argument.starts_with("--"));
    if words.next().as_deref() == Some("causes") {
        measure_causes(words.next().as_deref().unwrap_or("benches/detection/causes"));
        return Ok(());
    }
    let mut pairs: Vec<Pair> = [
        implementations::pairs(),
        settings::pairs(),
        configurations::pairs(),
        properties::pairs(),
        applications::pairs(),
    ]
    .into_iter()
    .flatten()
    .collect();
    let (mut attempts, mut first_seed) = (200_u64, 0_u64);
    // Cargo passes `--bench` to every benchmark.
    for argument in std::env::args().skip(1).filter(|argument| !argument.starts_with("--")) {
        let number =
            |text: &str| text.parse().map_err(|_| format!("`{argument}` needs a whole number"));
        match argument.split_once('=') {
            Some(("attempts", value)) => attempts = number(value)?,
            Some(("seed", value)) => first_seed = number(value)?,
            _ => pairs.retain(|pair| {
                pair.family.contains(&argument) || pair.unsafe_subject.name.contains(&argument)
            }),
        }
        if pairs.is_empty() {
            return Err(format!(
                "`{argument}` is not the name of a pair or a family, `attempts=` or `seed=`"
            ));
        }
    }
    let seeds = first_seed..first_seed.saturating_add(attempts);
    let (mut tallies, mut alarms) = (BTreeMap::<&str, Tally>::new(), BTreeMap::new());
    for Pair { family, unsafe_subject, safe_subject } in &pairs {
        let found = unsafe_subject.first_report(seeds.clone());
        let alarm = alarms
            .entry(&safe_subject.name)
            .or_insert_with(|| safe_subject.first_report(seeds.clone()));
        let alarm_text =
            alarm.as_ref().map(|alarm| format!("; FALSE ALARM at {alarm}")).unwrap_or_default();
        println!(
            "{:<42} {}{alarm_text}",
            unsafe_subject.name,
            found.as_deref().unwrap_or("MISSED")
        );
        for family in [family, "all"] {
            let tally = tallies.entry(family).or_default();
            tally.pairs += 1;
            tally.found += usize::from(found.is_some());
            tally.false_alarms += usize::from(alarm.is_some());
        }
    }
    println!("\n{:<20} {:>6} {:>12} {:>13}", "family", "pairs", "found", "false alarms");
    for (family, Tally { pairs, found, false_alarms }) in tallies {
        let share = |count: usize| format!("{count} ({}%)", (count * 100 + pairs / 2) / pairs);
        println!("{family:<20} {pairs:>6} {:>12} {:>13}", share(found), share(false_alarms));
    }
    Ok(())
}
