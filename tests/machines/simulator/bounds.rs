//! Tests that random faults stay within the limits that Kafka can tolerate.

use super::{SimHarness, fault, scenario};
use tribunal::ids::ProcessId;
use tribunal::scenario::ChaosKind;
use tribunal_core::scenario::internal::{Effect, Selector};

#[test]
fn random_faults_leave_majority_of_voters_running_unless_there_is_only_one() {
    for (voters, tolerated) in [(1, 1), (2, 0), (3, 1), (4, 1), (5, 2), (7, 3)] {
        for unavailable in 0..=tolerated {
            let mut scenario = scenario();
            scenario.cluster.voters = voters;
            let paused = (1..=unavailable)
                .map(|voter| Selector::Process(ProcessId::Controller(voter)))
                .collect();
            scenario.faults.push(fault(5_000, Effect::Pause.on(paused), None));
            let mut sim = SimHarness::new(&scenario);
            sim.run_until(10_000);
            let eligible_targets = (1..=voters).filter(|voter| {
                sim.world.may_inject(ProcessId::Controller(*voter), ChaosKind::Pause)
            });
            let left = if unavailable < tolerated { voters - unavailable } else { 0 };
            assert_eq!(
                eligible_targets.count(),
                usize::from(left),
                "{unavailable} of {voters} are paused"
            );
        }
    }
}
