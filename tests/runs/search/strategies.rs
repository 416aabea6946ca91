//! Tests the options of `[chaos]` that help a search to find bugs sooner.

use std::collections::{BTreeMap, BTreeSet};

use tribunal::event::{Fact, FaultFact, NetworkFact};
use tribunal::{Duration, Scenario, Status, Trial};
use tribunal_tests::parse_valid;

use super::{CLUSTER, chaos_text, embedded, random_faults, with_chaos};

const CRASHES: &str =
    "every = \"300ms\"\nlasts = [\"200ms\", \"2s\"]\nkinds = [\"crash\", \"pause\"]\n";

#[test]
fn slow_messages_option_delays_up_to_six_message_types_per_seed() {
    let text = chaos_text(
        "every = \"1h\"\nlasts = [\"1s\", \"1s\"]\nkinds = [\"pause\"]\nslow-messages = true",
    );
    let scenario = parse_valid(&text.replace("20s", "45s").replace("10s", "42s"));
    let (mut all_kinds, mut longest) = (BTreeSet::new(), None);
    for seed in 0..4 {
        let outcome = Trial::new(&scenario).run(seed);
        let faults = random_faults(&outcome);
        assert!((34..=46).contains(&faults.len()), "40 s had {} delays", faults.len());
        // A description starts with the API, the senders and the receivers.
        let kind_of =
            |fault: &&str| fault.split_once(" are delayed by up to ").expect(fault).0.to_owned();
        let kinds: BTreeSet<String> = faults.iter().map(kind_of).collect();
        assert_eq!(kinds.len(), 6, "{kinds:?}");
        all_kinds.extend(kinds);
        let delays = outcome.events().iter().filter_map(|event| match event.fact {
            Fact::Network(NetworkFact::MessageDelayed { by_us, fault: Some(_), .. }) => Some(by_us),
            _ => None,
        });
        longest = longest.max(delays.max());
    }
    assert!(longest > Some(100_000), "the longest delay was {longest:?} µs");
    assert!(all_kinds.len() > 12, "{all_kinds:?}");
}

#[test]
fn short_tail_still_tests_recovery() {
    let (full, short) = (with_chaos(CRASHES), with_chaos(&format!("{CRASHES}tail = \"short\"")));
    for seed in 0..6 {
        let [full, short] =
            [&full, &short].map(|scenario| Trial::new(scenario).keep_trace(false).run(seed));
        let converges =
            |outcome: &tribunal::Outcome| outcome.check("converges").map(|check| check.status);
        assert_eq!(
            (full.summary.simulated, converges(&full)),
            (Duration::from_secs(20), Some(Status::Ok))
        );
        assert_eq!(random_faults(&full), random_faults(&short));
        assert_eq!(short.verdict.skips_tail, seed % 5 != 0);
        if seed % 5 == 0 {
            assert_eq!(
                (short.summary.events, converges(&short)),
                (full.summary.events, Some(Status::Ok))
            );
        } else {
            assert_eq!(short.summary.simulated, Duration::from_secs(11));
            assert_eq!(converges(&short), Some(Status::Ok), "seed {seed}");
        }
    }
    let batch = tribunal::run_seeds(&short, 0..10);
    assert_eq!((batch.failed, batch.short_tails, batch.run_counts().recovered), (0, 8, 10));
}

#[test]
fn about_two_thirds_of_random_faults_fire_within_20_ms_of_targeted_event() {
    let scenario = embedded("replicas-aimed");
    let (mut total, mut classes) = (0, BTreeMap::<&str, usize>::new());
    for seed in 1..5 {
        let outcome = Trial::new(&scenario).run(seed);
        for event in outcome.events() {
            let Fact::Fault(FaultFact::FaultDrawn { description, .. }) = &event.fact else {
                continue;
            };
            let origin = description.random.as_ref().expect("the fault is random");
            let reason = origin.reason.as_deref().unwrap_or_default();
            for (class, names) in [
                ("leader-change", &["BecameLeader"][..]),
                ("isr-change", &["IsrProposed"]),
                ("truncation", &["LogTruncated"]),
            ] {
                if reason.starts_with(&format!("after {class} at ")) {
                    *classes.entry(class).or_default() += 1;
                    let causes = outcome
                        .events()
                        .iter()
                        .filter(|cause| names.contains(&cause.fact.name()) && cause.at < event.at);
                    let mut causes =
                        causes.filter(|cause| reason.ends_with(&format!(" at {}", cause.process)));
                    assert!(
                        causes.any(|cause| event.at.since(cause.at) <= Duration::from_millis(20)),
                        "{description}"
                    );
                }
            }
            total += usize::from(origin.kind != "slow");
        }
    }
    // The share is below two thirds, because some faults are still waiting for their event when the
    // faults end.
    let targeted: usize = classes.values().sum();
    assert!((50..=70).contains(&(targeted * 100 / total)), "{targeted} of {total}");
    assert!(
        classes.len() == 3 && classes.values().all(|count| count * 5 < targeted * 3),
        "{classes:?}"
    );
}

#[test]
fn speedup_option_divides_fault_intervals_and_durations_by_power_of_two() {
    let scenario = with_chaos(
        "every = \"640ms\"\nlasts = [\"64ms\", \"3200ms\"]\nkinds = [\"pause\"]\nspeedup = 16",
    );
    let times = (0..100).map(|seed| {
        let chaos = scenario.for_seed(seed).chaos.clone().expect("the scenario has random faults");
        [chaos.every, chaos.lasts_min, chaos.lasts_max].map(Duration::as_millis)
    });
    assert_eq!(
        times.collect::<BTreeSet<_>>(),
        [1, 2, 4, 8, 16].map(|factor| [640 / factor, 64 / factor, 3200 / factor]).into()
    );
}

#[test]
fn condensed_search_counts_all_runs_but_keeps_only_the_worst() {
    let scenario = with_chaos(&format!("{CRASHES}tail = \"short\""));
    let [full, condensed] = [false, true]
        .map(|is_condensed| Trial::new(&scenario).condensed(is_condensed).run_seeds(0..8));
    assert!(full.waits.len() > 1, "several runs had a long wait");
    assert_eq!((condensed.seeds, condensed.run_counts()), (8, full.run_counts()));
    let longest = full.waits.iter().map(|wait| wait.length).max();
    assert_eq!(condensed.waits.iter().map(|wait| Some(wait.length)).collect::<Vec<_>>(), [longest]);
    assert_eq!(condensed.done.len(), 1);
}

#[test]
fn invalid_option_is_reported_with_its_line_and_valid_choices() {
    let chaos =
        |keys: &str| chaos_text(&format!("every = \"1s\"\nlasts = [\"1s\", \"2s\"]\n{keys}"));
    let fault = |keys: &str| format!("{CLUSTER}[[faults]]\nat = \"1s\"\n{keys}");
    for (text, message, choice) in [
        (chaos("kinds = [\"recreate-topics\"]"), "recreate-topics", "recreate-topic"),
        (chaos("kinds = [\"crash\"]\naim = [\"election\"]"), "aim", "quorum-leader"),
        (chaos("kinds = [\"crash\"]\ntail = \"none\""), "tail", "short"),
        (chaos("kinds = [\"crash\"]\nspeedup = 3"), "power of two", "16"),
        (chaos("kinds = [\"elect\"]\naim = [\"all\"]"), "only operator actions", "power-off"),
        (
            chaos("kinds = [\"change-acl\"]").replace(
                ", acls = [\"write topic orders\", \"read topic orders\", \"read group g\"]",
                "",
            ),
            "a user with `acls`",
            "delete-records",
        ),
        (
            fault("rolling-restart = true\nbounded = true"),
            "cannot be used with `rolling-restart`",
            "power-off",
        ),
        (
            fault("bounded = true\ncrash = [\"b1\", \"b2\"]"),
            "only one server",
            "one fault for each server",
        ),
        (fault("switch-protocol = \"b1\""), "only to consumers", "members(g1)"),
    ] {
        let error = Scenario::read(&text, "test.toml")
            .err()
            .unwrap_or_else(|| panic!("this scenario was accepted: {text}"));
        let full_message = format!("{} {}", error.message, error.help.unwrap_or_default());
        assert!(full_message.contains(message) && full_message.contains(choice), "{full_message}");
        assert_eq!(error.line as usize, text.lines().count(), "{full_message}");
    }
}
