//! Tests `trace::diff`.

#![allow(clippy::indexing_slicing, reason = "a test may panic")]

use tribunal::ids::Step;
use tribunal::trace::diff::*;

use tribunal::time::Instant;
use tribunal_tests::traces;

#[test]
fn finds_first_difference_or_end_of_shorter_run() {
    let left = &traces::LOST_RECORD.events;
    assert_eq!(first_difference(left, left), None);
    let mut right = left.clone();
    right[7].at = Instant(right[7].at.0 + 1);
    assert_eq!(first_difference(left, &right).map(|found| found.step), Some(Step(7)));
    let found =
        first_difference(left, &left[..9]).expect("the shorter trace differs from the full one");
    assert_eq!((found.step, found.right), (Step(9), None));
}
