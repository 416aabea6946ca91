//! Tests the verdicts and the last lines of the scenarios in `data/verdicts`.

use tribunal::VerdictStatus;
use tribunal_tests::{parse_valid, sample};

use super::{failed_checks, run, text_of, unexpecting};

fn conclusion(text: &str) -> String {
    run(&parse_valid(text)).verdict.conclusion()
}

#[test]
fn unrelated_addition_does_not_hide_violation() {
    for (control, changed, check) in [
        ("loss-control", "loss-idle-unclean-topic", "acks-all-durable"),
        ("hanging-control", "hanging-1ms-delay", "stable-offset-advances"),
        ("stuck-control", "stuck-one-denial", "converges"),
        ("stuck-control", "stuck-behind-known-bug", "converges"),
        ("zombie-control", "zombie-recreated-topic", "no-stale-commit"),
    ] {
        for name in [control, changed] {
            assert!(failed_checks(&run(&unexpecting(name))).contains(&check), "{name}");
        }
    }
}

#[test]
fn stuck_group_fails_whatever_the_other_group_is_called() {
    for other in ["a-group", "zz-group"] {
        let verdict =
            run(&parse_valid(&text_of("stuck-behind-known-bug").replace("a-group", other))).verdict;
        let groups = |is_excused: bool| -> Vec<&str> {
            let matching = verdict.violations.iter().filter(|violation| {
                violation.check == "converges" && violation.excuse.is_some() == is_excused
            });
            matching
                .filter_map(|violation| Some(violation.subject.group.as_ref()?.as_str()))
                .collect()
        };
        assert_eq!((groups(false), groups(true)), (vec!["z-group"], vec![other]));
    }
}

#[test]
fn last_line_names_excused_violations() {
    assert_eq!(
        conclusion(&text_of("wrong-bug-named")),
        "FAILED: no member of group g reads payments-1. A known Kafka bug harmed a client \
         (found/group-downgrade). If this is intended, add --allow stuck"
    );
}

#[test]
fn strict_verdict_fails_for_known_bug() {
    let mut verdict = run(&parse_valid(&text_of("wrong-bug-named"))).verdict;
    verdict.allow(&[tribunal::check::Harm::Stalled]);
    assert!(verdict.is_passed(), "{verdict}");
    let strict = verdict.strict();
    assert_eq!(strict.status(), VerdictStatus::Failed);
    assert!(strict.conclusion().starts_with("FAILED: --strict accepts no harm"), "{strict}");
}

#[test]
fn last_line_never_starts_with_passed_after_loss() {
    assert!(
        conclusion(&text_of("06-lost-ack"))
            .starts_with("AS EXPECTED: 1 acknowledged record was lost")
    );
    let verdict = run(&unexpecting("06-lost-ack")).verdict;
    assert!(
        verdict.conclusion().starts_with("FAILED: 1 acknowledged record was lost"),
        "{verdict}"
    );
}

#[test]
fn last_line_names_violations_under_changed_settings() {
    let setting = ("producer.p1.linger.ms".to_owned(), "6".to_owned());
    let verdict = run(&parse_valid(&text_of("loss-control"))
        .with_settings(&[setting])
        .expect("the setting is valid"))
    .verdict;
    assert!(
        verdict.conclusion().starts_with("FAILED")
            && verdict.conclusion().contains("3 acknowledged records were lost"),
        "{verdict}"
    );
    assert!(verdict.strict().conclusion().starts_with("FAILED"));
}

#[test]
fn valid_scenarios_pass() {
    for name in ["added-partition", "share-compacted-abort"] {
        assert!(conclusion(&text_of(name)).starts_with("PASSED: no record was lost"), "{name}");
    }
}

#[test]
fn run_that_ends_before_its_deadline_continues() {
    let short = conclusion(&text_of("slow-join"));
    assert!(short.starts_with("PASSED"), "{short}");
    assert!(conclusion(&text_of("slow-join").replace("21s", "60s")).starts_with("PASSED"));
    assert!(
        conclusion(&format!("heal-time = \"14s\"\n{}", text_of("slow-join"))).starts_with("FAILED")
    );
}

#[test]
#[allow(clippy::disallowed_methods, reason = "the test reads its input")]
fn attempts_to_hide_a_violation_still_fail() {
    let files = tribunal_tests::files_below(std::path::Path::new("data/verdicts/hiding"), "toml");
    assert!(!files.is_empty());
    for file in sample(files, 5) {
        let text = std::fs::read_to_string(&file).expect("the file is readable");
        let checks = text
            .lines()
            .next()
            .and_then(|line| line.strip_prefix("# fails: "))
            .expect("the first line lists the checks");
        let verdict = run(&parse_valid(&text)).verdict;
        assert!(
            checks
                .split(' ')
                .all(|check| verdict.failures().into_iter().any(|failure| failure.check == check)),
            "{file:?}: {verdict}"
        );
    }
}
