//! Tests `sim::clock`.

use proptest::prelude::{Just, Strategy, prop_assert, prop_oneof, proptest};

use tribunal::sim::clock::*;
use tribunal::time::{Instant, Timestamp};

#[test]
fn clock_jump_affects_only_wall_time_but_drift_also_affects_monotonic_time() {
    let mut clock = Clock::new(0, 0);
    clock.jump(-2_000_000);
    assert_eq!(clock.mono(Instant(1_000_000)), Instant(1_000_000));
    assert_eq!(clock.wall(Instant(1_000_000)), Timestamp(Timestamp::RUN_START.0 - 1_000));
    clock.drift(Instant(1_000_000), 100_000);
    assert_eq!(clock.mono(Instant(2_000_000)), Instant(2_100_000));
    assert_eq!(clock.offset_us(Instant(2_000_000)), -1_900_000);
    clock.restart(Instant(2_000_000));
    assert_eq!(clock.mono(Instant(2_000_000)), Instant::ZERO);
    assert_eq!(clock.offset_us(Instant(2_000_000)), -1_900_000);
}

#[derive(Clone, Debug)]
enum Change {
    Drift(i32),
    Jump(i64),
    Restart,
}

fn change() -> impl Strategy<Value = (u64, Change)> {
    let kind = prop_oneof![
        (-900_000_i32..900_000).prop_map(Change::Drift),
        (-10_000_000_i64..10_000_000).prop_map(Change::Jump),
        Just(Change::Restart),
    ];
    (0_u64..5_000_000, kind)
}

proptest! {
    #![proptest_config(tribunal_tests::cases(128))]

    #[test]
    fn timers_fire_exactly_at_local_deadline(
        changes in proptest::collection::vec(change(), 0..6),
        ahead in 0_u64..10_000_000,
    ) {
        let mut clock = Clock::new(0, 0);
        let mut now = Instant::ZERO;
        for (after, change) in changes {
            now = Instant(now.0 + after);
            let before = clock.mono(now);
            match change {
                Change::Drift(ppm) => clock.drift(now, ppm),
                Change::Jump(by_us) => clock.jump(by_us),
                Change::Restart => clock.restart(now),
            }
            prop_assert!(matches!(change, Change::Restart) || clock.mono(now) == before);
        }
        let deadline = Instant(clock.mono(now).0 + ahead);
        let due = clock.true_time(deadline);
        prop_assert!(clock.mono(due) >= deadline);
        prop_assert!(due <= now || clock.mono(Instant(due.0 - 1)) < deadline);
    }
}
