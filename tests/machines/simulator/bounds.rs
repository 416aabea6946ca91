//! Tests that random faults stay within the limits that Kafka can tolerate.

use super::{Watched, fault, scenario};
use tribunal::ids::ProcessId;
use tribunal::scenario::{ChaosKind, FaultAction, Target};

#[test]
fn a_quorum_keeps_its_majority_but_a_lone_voter_may_be_unavailable() {
    for (voters, spare) in [(1, 1), (2, 0), (3, 1), (4, 1), (5, 2), (7, 3)] {
        for away in 0..=spare {
            let mut scenario = scenario();
            scenario.cluster.voters = voters;
            let paused = (1..=away).map(|voter| Target::Process(ProcessId::Controller(voter))).collect();
            scenario.faults.push(fault(5_000, FaultAction::Pause { targets: paused }, None));
            let mut watched = Watched::new(&scenario);
            watched.until(10_000);
            let strikable =
                (1..=voters).filter(|voter| watched.world.may_be_struck(ProcessId::Controller(*voter), ChaosKind::Pause));
            let left = if away < spare { voters - away } else { 0 };
            assert_eq!(strikable.count(), usize::from(left), "{away} of {voters} are paused");
        }
    }
}
