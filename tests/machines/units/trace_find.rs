//! Tests `trace::find`.

use tribunal::ids::Step;
use tribunal::trace::find::*;

use tribunal_tests::traces;

#[test]
fn next_and_previous_are_symmetric() {
    let events = &traces::LOST_RECORD.events;
    for kind in Kind::ALL {
        let mut found = Vec::new();
        let mut at = Step(0);
        while let Some(step) = next(events, at, |event| kind.matches(event)) {
            found.push(step);
            at = step;
        }
        let mut backward = Vec::new();
        let mut at = Step(u32::try_from(events.len()).expect("the event count fits in a u32"));
        while let Some(step) = previous(events, at, |event| kind.matches(event)) {
            backward.push(step);
            at = step;
        }
        backward.reverse();
        assert_eq!(found, backward, "{}", kind.name());
    }
    assert!(next(events, Step(0), |event| Kind::Truncation.matches(event)).is_some());
    assert!(next(events, Step(0), |event| Kind::Election.matches(event)).is_some());
}
