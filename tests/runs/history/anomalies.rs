//! Tests one small history per anomaly against Jepsen's definitions, along with similar histories
//! that contain no anomaly.

use tribunal::history::{ANOMALIES, CheckerOptions, Severity, Validity};

use super::{analyze, edn, list_anomalies};

/// A test case, consisting of a description, the operations and the expected anomalies.
type Case = (&'static str, &'static [&'static str], &'static [&'static str]);

const CASES: &[Case] = &[
    (
        "records are read in their order",
        &[
            "0 ok send [[:send 0 [0 1]]]",
            "0 ok send [[:send 0 [1 2]]]",
            "1 ok poll [[:poll {0 [[0 1] [1 2]]}]]",
        ],
        &[],
    ),
    (
        "an acknowledged record is missing below one that was read",
        &[
            "0 ok send [[:send 0 [0 1]]]",
            "0 ok send [[:send 0 [1 2]]]",
            "1 ok poll [[:poll {0 [[1 2]]}]]",
        ],
        &["lost-write 1", "unseen 1"],
    ),
    (
        "above everything that was read it is not lost yet",
        &[
            "0 ok send [[:send 0 [0 1]]]",
            "0 ok send [[:send 0 [1 2]]]",
            "1 ok poll [[:poll {0 [[0 1]]}]]",
        ],
        &["unseen 1"],
    ),
    (
        "one record of an unanswered transaction was read, which proves the other",
        &[
            "0 info txn [[:send 0 [0 1]] [:send 1 [0 2]]]",
            "1 ok send [[:send 1 [1 3]]]",
            "2 ok poll [[:poll {0 [[0 1]], 1 [[1 3]]}]]",
        ],
        &["lost-write 1"],
    ),
    (
        "of an unanswered transaction nothing was read: it may have been aborted",
        &[
            "0 info txn [[:send 0 [0 1]] [:send 1 [0 2]]]",
            "1 ok send [[:send 1 [1 3]]]",
            "2 ok poll [[:poll {1 [[1 3]]}]]",
        ],
        &[],
    ),
    (
        "two readers see different records at one offset",
        &[
            "0 ok send [[:send 0 [0 1]]]",
            "0 info send [[:send 0 2]]",
            "1 ok poll [[:poll {0 [[0 1]]}]]",
            "2 ok poll [[:poll {0 [[0 2]]}]]",
        ],
        &["inconsistent-offsets 1"],
    ),
    (
        "a record is read at two offsets",
        &[
            "0 ok send [[:send 0 [0 1]]]",
            "1 ok poll [[:poll {0 [[0 1]]}]]",
            "2 ok poll [[:poll {0 [[1 1]]}]]",
        ],
        &["duplicate 1"],
    ),
    (
        "equal values in two partitions are two records",
        &[
            "0 ok send [[:send 0 [0 1]]]",
            "0 ok send [[:send 1 [5 1]]]",
            "1 ok poll [[:poll {0 [[0 1]], 1 [[5 1]]}]]",
        ],
        &[],
    ),
    (
        "a record of an aborted transaction is read",
        &["0 fail txn [[:send 0 1]]", "1 ok poll [[:poll {0 [[0 1]]}]]"],
        &["G1a 1"],
    ),
    (
        "an operation that failed read it: its client keeps nothing of it",
        &[
            "0 fail txn [[:send 0 1]]",
            "1 fail poll [[:poll {0 [[0 1]]}]]",
            "0 ok send [[:send 0 [1 2]]]",
            "1 ok poll [[:poll {0 [[1 2]]}]]",
        ],
        &[],
    ),
    (
        "a transaction reads its own record",
        &["0 ok txn [[:send 0 [0 1]] [:poll {0 [[0 1]]}]]"],
        &["precommitted-read 1"],
    ),
    (
        "a record that nobody sent",
        &["0 ok send [[:send 0 [0 1]]]", "1 ok poll [[:poll {0 [[0 1] [1 9]]}]]"],
        &["no-writer-of-value 1"],
    ),
    (
        "the next poll begins two records later",
        &[
            "0 ok send [[:send 0 [0 1]]]",
            "0 ok send [[:send 0 [1 2]]]",
            "0 ok send [[:send 0 [2 3]]]",
            "1 ok poll [[:poll {0 [[0 1]]}]]",
            "1 ok poll [[:poll {0 [[2 3]]}]]",
            "2 ok poll [[:poll {0 [[0 1] [1 2] [2 3]]}]]",
        ],
        &["poll-skip 1"],
    ),
    (
        "offsets without records, such as the markers of transactions, are no skip",
        &[
            "0 ok txn [[:send 0 [0 1]]]",
            "0 ok txn [[:send 0 [2 2]]]",
            "1 ok poll [[:poll {0 [[0 1]]}]]",
            "1 ok poll [[:poll {0 [[2 2]]}]]",
        ],
        &[],
    ),
    (
        "the next poll begins where the last one did",
        &[
            "0 ok send [[:send 0 [0 1]]]",
            "1 ok poll [[:poll {0 [[0 1]]}]]",
            "1 ok poll [[:poll {0 [[0 1]]}]]",
        ],
        &["nonmonotonic-poll 1"],
    ),
    (
        "after a failure a consumer begins again at the same place",
        &[
            "0 ok send [[:send 0 [0 1]]]",
            "1 fail poll [[:poll {0 [[0 1]]}]]",
            "1 ok poll [[:poll {0 [[0 1]]}]]",
        ],
        &[],
    ),
    (
        "an assignment to another partition forgets the position",
        &[
            "0 ok send [[:send 0 [0 1]]]",
            "1 ok poll [[:poll {0 [[0 1]]}]]",
            "1 ok assign [1]",
            "1 ok assign [0]",
            "1 ok poll [[:poll {0 [[0 1]]}]]",
        ],
        &[],
    ),
    (
        "an assignment that names the partition keeps its position",
        &[
            "0 ok send [[:send 0 [0 1]]]",
            "1 ok poll [[:poll {0 [[0 1]]}]]",
            "1 ok assign [0 1]",
            "1 ok poll [[:poll {0 [[0 1]]}]]",
        ],
        &["nonmonotonic-poll 1"],
    ),
    (
        "members of a group may go back between two polls",
        &[
            "0 ok send [[:send 0 [0 1]]]",
            "1 ok subscribe [0]",
            "1 ok poll [[:poll {0 [[0 1]]}]]",
            "1 ok poll [[:poll {0 [[0 1]]}]]",
        ],
        &["nonmonotonic-poll 1 allowed"],
    ),
    (
        "one poll passes over a record",
        &[
            "0 ok send [[:send 0 [0 1]]]",
            "0 ok send [[:send 0 [1 2]]]",
            "0 ok send [[:send 0 [2 3]]]",
            "1 ok poll [[:poll {0 [[0 1] [2 3]]}]]",
            "2 ok poll [[:poll {0 [[0 1] [1 2] [2 3]]}]]",
        ],
        &["int-poll-skip 1"],
    ),
    (
        "one poll goes back",
        &[
            "0 ok send [[:send 0 [0 1]]]",
            "0 ok send [[:send 0 [1 2]]]",
            "1 ok poll [[:poll {0 [[1 2] [0 1]]}]]",
        ],
        &["int-nonmonotonic-poll 1"],
    ),
    (
        "the partition was moved by a rebalance meanwhile",
        &[
            "0 ok send [[:send 0 [0 1]]]",
            "0 ok send [[:send 0 [1 2]]]",
            "1 ok txn [[:poll {0 [[1 2]]}] [:poll {0 [[0 1]]}]], :rebalance-log [{:keys [0]}]",
        ],
        &[],
    ),
    (
        "the later of two sends is stored first",
        &[
            "0 ok send [[:send 0 [1 1]]]",
            "0 ok send [[:send 0 [0 2]]]",
            "1 ok poll [[:poll {0 [[0 2] [1 1]]}]]",
        ],
        &["nonmonotonic-send 1"],
    ),
    (
        "two producers have no order",
        &[
            "0 ok send [[:send 0 [1 1]]]",
            "1 ok send [[:send 0 [0 2]]]",
            "2 ok poll [[:poll {0 [[0 2] [1 1]]}]]",
        ],
        &[],
    ),
    (
        "an unknown offset says nothing",
        &[
            "0 ok send [[:send 0 [1 1]]]",
            "0 info send [[:send 0 [nil 2]]]",
            "1 ok poll [[:poll {0 [[1 1]]}]]",
        ],
        &[],
    ),
    (
        "within a transaction the later send is stored first",
        &["0 ok txn [[:send 0 [1 1]] [:send 0 [0 2]]]", "1 ok poll [[:poll {0 [[0 2] [1 1]]}]]"],
        &["int-nonmonotonic-send 1"],
    ),
    (
        "somebody else's record stands between two of a transaction",
        &[
            "0 ok txn [[:send 0 [0 1]] [:send 0 [2 2]]]",
            "1 ok send [[:send 0 [1 3]]]",
            "2 ok poll [[:poll {0 [[0 1] [1 3] [2 2]]}]]",
        ],
        &["int-send-skip 1 allowed"],
    ),
    (
        "two transactions saw each other's records",
        &[
            "0 ok txn [[:send 0 [0 1]] [:poll {1 [[0 2]]}]]",
            "1 ok txn [[:send 1 [0 2]] [:poll {0 [[0 1]]}]]",
        ],
        &["G1c 1"],
    ),
    (
        "a record was read before its send began",
        &["1 ok poll [[:poll {0 [[0 1]]}]]", "0 ok send [[:send 0 [0 1]]]"],
        &["G1c-realtime 1"],
    ),
];

#[test]
fn detects_each_anomaly_without_false_positives() {
    let mut names: Vec<&str> = Vec::new();
    for (description, operations, expected) in CASES {
        let analysis = analyze(&edn(operations), CheckerOptions::default());
        assert_eq!(
            list_anomalies(&analysis),
            *expected,
            "{description}: {:#?}",
            analysis.anomalies
        );
        let is_bad = analysis.anomalies.iter().any(|anomaly| anomaly.standing == Severity::Bad);
        assert_eq!(
            analysis.validity,
            if is_bad { Validity::Invalid } else { Validity::Valid },
            "{description}"
        );
        assert!(
            analysis.anomalies.iter().all(|anomaly| !anomaly.examples.is_empty()),
            "{description}"
        );
        names.extend(analysis.anomalies.iter().map(|anomaly| anomaly.name));
    }
    let uncovered: Vec<&str> =
        ANOMALIES.iter().map(|kind| kind.name).filter(|name| !names.contains(name)).collect();
    assert_eq!(
        uncovered,
        ["G0", "G0-realtime"],
        "only anomalies that need the write order are uncovered"
    );
}

#[test]
fn write_order_dependency_is_opt_in() {
    let interleaved = [
        "0 ok txn [[:send 0 [0 1]] [:send 1 [1 2]]]",
        "1 ok txn [[:send 0 [1 3]] [:send 1 [0 4]]]",
        "2 ok poll [[:poll {0 [[0 1] [1 3]], 1 [[0 4] [1 2]]}]]",
    ];
    assert_eq!(list_anomalies(&analyze(&edn(&interleaved), CheckerOptions::default())), [""; 0]);
    let with_order = CheckerOptions { write_order: true };
    assert_eq!(list_anomalies(&analyze(&edn(&interleaved), with_order)), ["G0 1 allowed"]);

    // The second send starts after the first send has completed, yet the second send gets the lower
    // offset.
    let reversed = [
        "0 ok send [[:send 0 [1 1]]]",
        "1 ok send [[:send 0 [0 2]]]",
        "2 ok poll [[:poll {0 [[0 2] [1 1]]}]]",
    ];
    assert_eq!(list_anomalies(&analyze(&edn(&reversed), with_order)), ["G0-realtime 1 allowed"]);
}

#[test]
fn history_without_reads_or_acks_is_reported_as_untested() {
    let validity =
        |operations: &[&str]| analyze(&edn(operations), CheckerOptions::default()).validity;
    assert_eq!(validity(&[]), Validity::Untested("the history contains no operations"));
    assert_eq!(
        validity(&["0 fail send [[:send 0 1]]", "1 ok poll [[:poll {}]]"]),
        Validity::Untested("no records were read")
    );
    let only_indeterminate = ["0 info send [[:send 0 1]]", "1 ok poll [[:poll {0 [[0 1]]}]]"];
    assert_eq!(validity(&only_indeterminate), Validity::Untested("no records were acknowledged"));

    let clean = analyze(&edn(CASES[0].1), CheckerOptions::default());
    let untested = [
        "G1a",
        "precommitted-read",
        "poll-skip",
        "nonmonotonic-poll",
        "int-nonmonotonic-send",
        "int-send-skip",
    ];
    assert_eq!(clean.untested, untested, "no operation failed, and each polled and sent once");
}

#[test]
fn retention_is_not_data_loss() {
    let operations = [
        "0 ok send [[:send 0 [0 1]]]",
        "0 ok send [[:send 0 [1 2]]]",
        "1 ok poll [[:poll {0 [[1 2]]}]]",
    ];
    let note = "{:process :nemesis, :type :info, :f :tribunal/removed, :value {0 [[0 1]]}}\n";
    assert_eq!(
        list_anomalies(&analyze(&(note.to_owned() + &edn(&operations)), CheckerOptions::default())),
        [""; 0]
    );

    // If retention removed a different offset range, the missing record counts as lost.
    let other = note.replace("[0 1]", "[1 2]");
    let history = super::read(&(other + &edn(&operations))).history;
    let analysis = tribunal::history::evaluate(&history, CheckerOptions::default());
    assert_eq!(list_anomalies(&analysis), ["lost-write 1", "unseen 1"]);
    assert!(
        !analysis.may_be_false_alarm(&history),
        "the history records which offsets were removed"
    );
    let history = super::read(&edn(&operations)).history;
    assert!(
        tribunal::history::evaluate(&history, CheckerOptions::default())
            .may_be_false_alarm(&history)
    );
}

#[test]
fn anomaly_allowed_by_settings_is_only_reported() {
    let operations = [
        "0 ok send [[:send 0 [0 1]]]",
        "1 ok poll [[:poll {0 [[0 1]]}]]",
        "2 ok poll [[:poll {0 [[1 1]]}]]",
    ];
    let note = "{:process :nemesis, :type :info, :f :tribunal/not-promised, :value {:duplicate \
                [\"no idempotence\" 0]}}\n";
    let analysis = analyze(&(note.to_owned() + &edn(&operations)), CheckerOptions::default());
    assert_eq!(
        (list_anomalies(&analysis), analysis.validity),
        (vec!["duplicate 1 not promised".to_owned()], Validity::Valid)
    );
    let other_note = note.replace("\" 0]", "\" 1]");
    assert_eq!(
        list_anomalies(&analyze(&(other_note + &edn(&operations)), CheckerOptions::default())),
        ["duplicate 1"]
    );
}
