//! Tests `trace::cursor`.

use tribunal::ids::Step;
use tribunal::trace::cursor::*;
use tribunal::trace::view::View;

use tribunal_tests::traces;

#[test]
fn view_at_step_matches_replay_of_earlier_events() {
    let events = &traces::NETWORK_SPLIT.events;
    let cursor = Cursor::from_events(events);
    let mut view = View::new();
    for (index, event) in events.iter().enumerate() {
        view.apply(event);
        if index % 97 == 0 || index % 1_000 < 2 || index + 1 == events.len() {
            let step = event.step;
            assert_eq!(cursor.view_at(events, step), view, "at {step}");
            let earlier = cursor.view_at(events, Step(step.0.saturating_sub(40)));
            assert_eq!(cursor.view_from(events, &earlier, step), view, "towards {step}");
        }
    }
    assert_eq!(cursor.view_at(events, Step::NONE), view);
}

#[test]
fn empty_run_has_empty_view() {
    assert_eq!(Cursor::from_events(&[]).view_at(&[], Step(7)), View::new());
}
