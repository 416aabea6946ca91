//! Tests the skipping of idle time.

#![allow(clippy::indexing_slicing, reason = "a missing item should fail the test")]

mod generated;

use tribunal::event::{Event, Fact, GroupFact, LogFact, WorldFact};
use tribunal::sim::world::World;
use tribunal::time::Instant;
use tribunal::trial::Outcome;
use tribunal_tests::{parse_valid, run_text};

const WEEK: &str = include_str!("../../data/long-runs/week.toml");
const DAY: u64 = 86_400;

fn skipped_seconds(outcome: &Outcome) -> u64 {
    let length = |event: &Event| {
        if let Fact::World(WorldFact::IdleTimeSkipped { length_us }) = event.fact {
            length_us
        } else {
            0
        }
    };
    outcome.events().iter().map(length).sum::<u64>() / 1_000_000
}

fn seconds_of(outcome: &Outcome, is_match: impl Fn(&Fact) -> bool) -> Vec<u64> {
    outcome
        .events()
        .iter()
        .filter(|event| is_match(&event.fact))
        .map(|event| event.at.0 / 1_000_000)
        .collect()
}

#[test]
fn record_is_deleted_by_first_retention_check_after_a_week() {
    let outcome = run_text(WEEK, 1);
    assert_eq!(
        seconds_of(&outcome, |fact| matches!(fact, Fact::Log(LogFact::SegmentDeleted { .. }))),
        [7 * DAY + 30; 3]
    );
    assert!(
        outcome.verdict.failures().is_empty() && outcome.events().len() < 20_000,
        "{}",
        outcome.events().len()
    );
    assert!(
        tribunal::trace::metrics::sample(outcome.events(), tribunal::time::Duration::from_secs(10))
            .len()
            < 5_000
    );
}

#[test]
fn skipped_auto_commits_keep_offsets_from_expiring() {
    for protocol in ["classic", "consumer"] {
        let text = format!(
            "{}
            consumers = [{{ id = 'c1', group = 'g', topics = ['orders'], config = {{ \
             'group.protocol' = '{protocol}' }} }}]
            faults = [{{ at = '8d', crash = 'c1', restart-after = '8d' }}]",
            WEEK.replace("7d1h", "17d")
        );
        let expiries = seconds_of(&run_text(&text, 1), |fact| {
            matches!(fact, Fact::Group(GroupFact::OffsetExpired { .. }))
        });
        assert!(
            matches!(expiries[..], [at] if (15 * DAY - 10..15 * DAY + 700).contains(&at)),
            "{protocol}: {expiries:?}"
        );
    }
}

#[test]
fn long_session_of_crashed_member_expires_on_time() {
    let text = format!(
        "{WEEK}
        consumers = [{{ id = 'c1', group = 'g', topics = ['orders'], config = {{ \
         'session.timeout.ms' = 900000 }} }}]
        faults = [{{ at = '1d', crash = 'c1', restart-after = '1d' }}]"
    );
    let removals = seconds_of(&run_text(&text, 1), |fact| {
        matches!(fact, Fact::Group(GroupFact::MemberLeft { .. }))
    });
    assert!(matches!(removals[..], [at] if (DAY + 896..=DAY + 900).contains(&at)), "{removals:?}");
}

#[test]
fn nothing_is_skipped_during_link_fault_or_if_skipping_is_disabled() {
    let text = WEEK.replace("7d1h", "5min");
    assert!(skipped_seconds(&run_text(&text, 1)) > 200);
    let cut = format!("{text}\nfaults = [{{ at = '20s', cut = ['shop', 'b1'], heal = 'never' }}]");
    let disabled = format!("skip-idle = false\n{text}");
    assert_eq!([&cut, &disabled].map(|text| skipped_seconds(&run_text(text, 1))), [0, 0]);
}

#[test]
fn fault_that_is_injected_during_skip_matches_scripted_fault() {
    let scripted = parse_valid(&format!(
        "{WEEK}\nfaults = [{{ at = '50h', crash = 'b1', restart-after = '1h' }}]"
    ));
    let run = |world: &mut World, hours: u64| {
        while let Some(mut turn) = world.begin_by(Instant(hours * 3_600_000_000)) {
            world.step(&mut turn);
            world.end(turn);
        }
    };
    let mut interactive = World::new(&parse_valid(WEEK), 1, &[], true);
    (1..50).for_each(|hours| run(&mut interactive, hours));
    assert!(interactive.idle_since().is_some());
    interactive.inject(scripted.faults[0].clone());
    let [left, right] = [interactive, World::new(&scripted, 1, &[], true)].map(|mut world| {
        let mut events = Vec::new();
        run(&mut world, 169);
        world.drain(&mut |event, _| events.push(event.clone()));
        events.split_off(1)
    });
    assert_eq!(
        (left.iter().zip(&right).find(|(left, right)| left != right), left.len()),
        (None, right.len())
    );
}

#[test]
fn skipping_resumes_when_clock_has_caught_up() {
    let text = format!(
        "{}\nfaults = [{{ at = '5min', clock-jump = {{ process = 'b1', by = '-5min' }} }}]",
        WEEK.replace("7d1h", "30min")
    );
    let skipped = skipped_seconds(&run_text(&text, 1));
    assert!((1_300..1_440).contains(&skipped), "{skipped}");
}
