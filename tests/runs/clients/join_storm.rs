//! Tests 200 members joining a group with 400 partitions at the same time. Under both protocols,
//! the group must stabilize with two partitions per member. A quick run has only 20 members.

use tribunal::event::{Fact, GroupFact, GroupState};
use tribunal_tests::{quick_or, run_text};

const PARTITIONS_PER_MEMBER: usize = 2;

fn member_count() -> usize {
    quick_or(20, 200)
}

/// Returns the partition count per member in the group's final stable assignment, and the total
/// number of assignments computed.
fn storm(config: &str) -> (Vec<usize>, usize) {
    let (members, partitions) = (member_count(), member_count() * PARTITIONS_PER_MEMBER);
    let text = format!(
        "name = \"join-storm\"\nduration = \"12s\"\nprofile = \"fast\"\nrandomness = \"none\"\n\
         [cluster]\nbrokers = 3\n[[topics]]\nname = \"orders\"\npartitions = {partitions}\n\
         replication-factor = 1\n[[consumers]]\nid = \"c\"\ncount = {members}\nstart = \"3s\"\n\
         group = \"g1\"\ntopics = [\"orders\"]\nconfig = {{ {config} }}\n"
    );
    let outcome = run_text(&text, 1);
    assert_ne!(outcome.met, Some(false), "{:?}", outcome.miscounts);
    let (mut assignment_sizes, mut assignment_count, mut is_stable) = (Vec::new(), 0, false);
    for event in &outcome.trace.as_ref().expect("the run kept its trace").events {
        match &event.fact {
            Fact::Group(GroupFact::AssignmentDecided { assignment, .. }) => {
                assignment_sizes =
                    assignment.members.iter().map(|(_, assigned)| assigned.len()).collect();
                assignment_count += 1;
            }
            Fact::Group(GroupFact::GroupStateChanged { state, .. }) => {
                is_stable = *state == GroupState::Stable;
            }
            _ => {}
        }
    }
    assert!(is_stable, "the group is stable at the end");
    (assignment_sizes, assignment_count)
}

#[test]
fn join_storm_of_classic_protocol_converges() {
    let (assignment_sizes, assignment_count) = storm("");
    assert_eq!(assignment_sizes, vec![PARTITIONS_PER_MEMBER; member_count()]);
    assert!(assignment_count <= 6, "{assignment_count} assignments for one join storm");
}

#[test]
fn cooperative_join_storm_converges() {
    let (assignment_sizes, assignment_count) =
        storm("\"partition.assignment.strategy\" = \"cooperative-sticky\"");
    assert_eq!(assignment_sizes, vec![PARTITIONS_PER_MEMBER; member_count()]);
    assert!(assignment_count <= 8, "{assignment_count} assignments for one join storm");
}

#[test]
fn join_storm_of_consumer_protocol_converges() {
    let (assignment_sizes, _) = storm("\"group.protocol\" = \"consumer\"");
    assert_eq!(assignment_sizes, vec![PARTITIONS_PER_MEMBER; member_count()]);
}
