//! Tests a pattern that also matches a topic that the consumer's user may not describe.

use std::sync::Arc;

use tribunal::event::{ClientFact, ControllerFact, Fact};
use tribunal::sim::host::{RunOptions, Session};
use tribunal::trial::{CheckMonitor, checks_for};
use tribunal::{Outcome, Scenario};
use tribunal_sim::internal::recover;
use tribunal_tests::parse_valid;

const PATTERN_ACL: &str = include_str!("../../data/differences/pattern-acl.toml");
const PROTOCOLS: [&str; 2] = ["consumer", "classic"];

/// The consumer starts after the topics exist, so that its first metadata lists them.
fn scenario(protocol: &str, duration: &str, extra: &str) -> Scenario {
    let text = PATTERN_ACL
        .replace("\"consumer\"", &format!("{protocol:?}"))
        .replace("60s", duration)
        .replace("rate = 1", "rate = 1, until = '50s'")
        .replace("pattern =", "start = '5s', pattern =");
    parse_valid(&(text + extra))
}

fn passing_run(scenario: &Scenario) -> Outcome {
    let outcome = tribunal::run(scenario, 1);
    assert!(outcome.verdict.failures().is_empty(), "{}", outcome.verdict);
    outcome
}

/// Returns the second in which the consumer received each of its partitions.
fn assignment_times(outcome: &Outcome) -> Vec<u64> {
    let mut seen = Vec::new();
    let mut times = Vec::new();
    for event in outcome.events() {
        let Fact::Client(ClientFact::PartitionsAssigned { partitions, .. }) = &event.fact else {
            continue;
        };
        for partition in partitions.iter() {
            if !seen.contains(partition) {
                seen.push(*partition);
                times.push(event.at.0 / 1_000_000);
            }
        }
    }
    times
}

#[test]
fn forbidden_topic_is_left_out() {
    for protocol in PROTOCOLS {
        passing_run(&parse_valid(&PATTERN_ACL.replace("\"consumer\"", &format!("{protocol:?}"))));
        let outcome = passing_run(&scenario(protocol, "60s", ""));
        assert_eq!(assignment_times(&outcome).len(), 1, "{protocol}");
        assert_eq!(outcome.counts.processed, outcome.counts.acked, "{protocol}");
    }
}

/// The coordinator resolves a pattern again after ten minutes, and a classic consumer refreshes its
/// metadata after five.
#[test]
fn new_acl_takes_effect_at_the_next_refresh() {
    let grant = "admin = [{ at = '30s', do = 'allow packer read topic orders-secret' }]";
    for (protocol, expected) in [("consumer", 600..630), ("classic", 300..330)] {
        let times = assignment_times(&passing_run(&scenario(protocol, "15min", grant)));
        assert!(matches!(times[..], [_, at] if expected.contains(&at)), "{protocol}: {times:?}");
    }
}

#[test]
fn run_may_end_before_a_new_acl_takes_effect() {
    let grant = "admin = [{ at = '30s', do = 'allow packer read topic orders-secret' }]";
    for protocol in PROTOCOLS {
        passing_run(&scenario(protocol, "60s", grant));
    }
}

#[test]
fn permitted_topic_must_be_assigned() {
    for protocol in PROTOCOLS {
        let scenario = scenario(protocol, "60s", "");
        let mut checks = checks_for(&scenario);
        let mut session = Session::new(&scenario, &RunOptions::from_seed(1));
        session.run_to_end(&mut |event, _| {
            // Only the checks see a permission for `orders` that covers `orders-secret` too.
            let mut event = event.clone();
            if let Fact::Controller(ControllerFact::AclChanged { acl, .. }) = &mut event.fact {
                Arc::make_mut(acl).is_prefixed = true;
            }
            checks.observe(&event);
        });
        recover(session, &scenario, 1, &mut CheckMonitor::new(&mut checks), None);
        let violations = checks.into_report().violations;
        assert!(violations.iter().any(|it| it.check == "recovery-completes"), "{violations:?}");
    }
}
