//! Tests `raft::quorum`.

use tribunal::ids::{LeaderEpoch, Offset};
use tribunal::raft::quorum::*;
use tribunal::time::Duration;

fn offsets(ends: &[u64]) -> Vec<Offset> {
    ends.iter().copied().map(Offset).collect()
}

#[test]
fn majority_is_more_than_half() {
    assert_eq!((1..=7).map(majority).collect::<Vec<_>>(), [1, 2, 2, 3, 3, 4, 4]);
}

#[test]
fn computes_majority_offset_for_one_to_seven_voters() {
    let cases: [(&[u64], u64); 7] = [
        (&[9], 9),
        (&[9, 4], 4),
        (&[9, 4, 7], 7),
        (&[9, 4, 7, 5], 5),
        (&[9, 4, 7, 5, 8], 7),
        (&[9, 4, 7, 5, 8, 1], 5),
        (&[9, 4, 7, 5, 8, 1, 6], 6),
    ];
    for (ends, expected) in cases {
        assert_eq!(majority_end_offset(offsets(ends)), Some(Offset(expected)), "{ends:?}");
        let holders = ends.iter().filter(|end| **end >= expected).count();
        assert!(holders >= majority(ends.len()), "{ends:?}");
    }
    assert_eq!(majority_end_offset(Vec::new()), None);
}

#[test]
fn majority_offset_is_maximal() {
    for voters in 1..=7u32 {
        for pattern in 0..3u64.pow(voters) {
            let ends: Vec<u64> = (0..voters).map(|voter| pattern / 3u64.pow(voter) % 3).collect();
            let end = majority_end_offset(offsets(&ends)).expect("the quorum has voters");
            let beyond = ends.iter().filter(|other| **other > end.0).count();
            assert!(beyond < majority(ends.len()), "{ends:?}");
        }
    }
}

#[test]
fn records_of_old_epoch_commit_only_once_record_of_current_epoch_commits() {
    assert_eq!(committed_end(offsets(&[9, 7, 7]), Offset(7)), None);
    assert_eq!(committed_end(offsets(&[9, 8, 7]), Offset(7)), Some(Offset(8)));
}

#[test]
fn election_is_decided_by_majority() {
    for voters in 1..=7 {
        for granted in 0..=voters {
            for rejected in 0..=voters - granted {
                let undecided = voters - granted - rejected;
                let expected = match (granted > voters / 2, granted + undecided > voters / 2) {
                    (true, _) => Election::Won,
                    (false, true) => Election::Open,
                    (false, false) => Election::Lost,
                };
                assert_eq!(
                    election(voters, granted, rejected),
                    expected,
                    "{voters}: {granted} to {rejected}"
                );
            }
        }
    }
}

#[test]
fn leader_and_required_followers_form_majority() {
    assert_eq!(
        (1..=7).map(|voters| followers_needed(voters, true)).collect::<Vec<_>>(),
        [0, 1, 1, 2, 2, 3, 3]
    );
    assert_eq!(
        (1..=4).map(|voters| followers_needed(voters, false)).collect::<Vec<_>>(),
        [1, 2, 2, 3]
    );
}

#[test]
fn log_with_higher_last_epoch_is_more_up_to_date_than_longer_log() {
    let log_length = |epoch: Option<u32>, end| (epoch.map(LeaderEpoch), Offset(end));
    assert!(is_up_to_date(log_length(Some(3), 5), log_length(Some(2), 9)));
    assert!(!is_up_to_date(log_length(Some(2), 9), log_length(Some(3), 5)));
    assert!(is_up_to_date(log_length(Some(2), 9), log_length(Some(2), 9)));
    assert!(!is_up_to_date(log_length(None, 0), log_length(Some(1), 1)));
}

#[test]
fn successors_have_staggered_election_backoff() {
    let waits = |count| -> Vec<u64> {
        (0..count).map(|index| successor_backoff(index, count, Duration(1_000)).0).collect()
    };
    assert_eq!(waits(1), [0]);
    assert_eq!(waits(2), [0, 500]);
    assert_eq!(waits(4), [0, 125, 250, 500]);
}
