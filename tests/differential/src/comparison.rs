//! Runs a sequence on Tribunal and on Kafka's classes, and shrinks it if they differ.

use tribunal_core::internal::Repair;

use crate::cluster::{MockedKafka, Simulated};
use crate::difference::Difference;
use crate::script::Script;
use crate::session::{Choices, Observations, Transcript, play};

/// The number of times that Kafka may draw member IDs without reaching a later step.
const DRAWS: u64 = 24;

pub struct Comparison {
    /// Kafka's observations, up to the first difference.
    pub kafka: Vec<Observations>,
    pub difference: Option<Difference>,
}

pub fn simulate(script: &Script, repair: Option<Repair>) -> Transcript {
    play(script, &mut Simulated::start(script, repair), &Choices::default(), &|_| true)
}

/// Compares a sequence. The random IDs of classic members decide which of them becomes the leader,
/// their targets and the order in which loaded sessions expire, so Kafka draws other IDs if those
/// differ. Likewise, the first follower to catch up decides how a reassignment ends, and the moment
/// of a cleaning pass decides its range, so Kafka draws other times for those.
pub fn compare(script: &Script, kafka: &mut MockedKafka) -> Comparison {
    let ours = simulate(script, None);
    let mut run = |seed| {
        kafka.reset(script, seed);
        let agrees =
            |steps: &[Observations]| Difference::at(steps.len() - 1, steps, &ours.steps).is_none();
        let id_suffix = if seed == 0 { String::new() } else { format!("-{seed}") };
        let choices = Choices { id_suffix, ..ours.choices.clone() };
        let steps = play(script, kafka, &choices, &agrees).steps;
        Comparison { difference: Difference::first(&steps, &ours.steps), kafka: steps }
    };
    let has_classic_member = script.steps.iter().any(|step| step.has("classic"));
    let mut best = run(0);
    let mut last_seed = DRAWS;
    for seed in 1.. {
        let Some(difference) = &best.difference else { break };
        let fields =
            ["is leader", "listed members", "skips assignment", "JoinGroup", "members", "target"];
        let may_be_random = fields.iter().any(|field| difference.has_field(field));
        let may_be_race = ["partitions", "cleanup"].contains(&script.subject.name);
        if !(has_classic_member && may_be_random || may_be_race) || seed > last_seed {
            break;
        }
        let next = run(seed);
        if next.difference.as_ref().is_none_or(|later| later.step > difference.step) {
            best = next;
            last_seed = seed + DRAWS;
        }
    }
    best
}

/// Removes steps and settings for as long as the same kind of difference remains.
pub fn shrink(
    script: &mut Script,
    difference: &mut Difference,
    mut differs: impl FnMut(&Script) -> Option<Difference>,
) {
    script.steps.truncate(difference.step + 1);
    let mut attempt = |script: &mut Script, edit: &dyn Fn(&mut Script)| {
        let mut candidate = script.clone();
        edit(&mut candidate);
        let found = differs(&candidate);
        if let Some(found) = found.filter(|found| found.kind() == difference.kind()) {
            candidate.steps.truncate(found.step + 1);
            *script = candidate;
            *difference = found;
        }
    };
    for size in [4, 1] {
        for start in (0..script.steps.len()).step_by(size).rev() {
            if start + size < script.steps.len() {
                attempt(script, &|script| {
                    script.steps.drain(start..start + size);
                });
            }
        }
    }
    for setting in script.settings.clone() {
        attempt(script, &|script| script.settings.retain(|other| *other != setting));
    }
}
