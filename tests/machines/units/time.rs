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

#[test]
fn many_timers_fire_by_time_and_then_by_key() {
    let (mut timers, mut model) = (Timers::default(), std::collections::BTreeMap::new());
    for step in 0..500_u64 {
        let (key, at) = (step * 17 % 41, Instant(step * 7 % 11));
        match step % 5 {
            0 => {
                timers.cancel(key);
                model.remove(&key);
            }
            1 => {
                let first = model.iter().map(|(key, at)| (*at, *key)).min().map(|(_, key)| key);
                assert_eq!(timers.pop_due(Instant(11)).map(|(key, _)| key), first);
                model.retain(|key, _| Some(*key) != first);
            }
            _ => {
                timers.set(key, at, CausalContext::NONE);
                model.insert(key, at);
            }
        }
        assert_eq!(timers.due(&key), model.get(&key).copied());
        assert_eq!(timers.next_deadline(), model.values().min().copied());
    }
}
