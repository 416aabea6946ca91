//! Tests `time`.

use tribunal::time::*;

#[test]
fn timers_fire_in_order_and_once_after_rescheduling() {
    let mut timers = Timers::default();
    timers.set("session", Instant(50), CausalContext::NONE);
    timers.set("fetch", Instant(20), CausalContext::NONE);
    timers.set("session", Instant(10), CausalContext::NONE);
    assert_eq!(timers.next_deadline(), Some(Instant(10)));
    assert_eq!(timers.pop_due(Instant(30)).map(|(key, _)| key), Some("session"));
    assert_eq!(timers.pop_due(Instant(30)).map(|(key, _)| key), Some("fetch"));
    assert_eq!(timers.pop_due(Instant(60)), None);
}
