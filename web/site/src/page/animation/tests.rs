//! Tests how the user's choices change the animation.
#![allow(clippy::indexing_slicing, reason = "a test may panic")]

use tribunal_core::Scenario;
use tribunal_core::scenario::embedded;

use super::*;
use crate::page::walkthrough::DISK_FAILURE;
use crate::page::{Page, PageRequest};
use crate::scene::TargetKind;

fn try_animation(address: &str) -> Result<AnimationReply, PageError> {
    handle(&AnimationRequest { address: address.to_owned(), is_narrow: false })
}

fn animation(address: &str) -> AnimationReply {
    try_animation(address).expect("the address has an animation")
}

fn end(address: &str) -> String {
    animation(address).futures[0].sentences.last().expect("the animation has captions").text.clone()
}

#[test]
fn user_faults_and_settings_change_outcome() {
    assert_eq!(end("picture"), "Bob’s order is lost, even though it was acknowledged.");
    assert_eq!(end("picture?acks=all"), "Bob’s order is safe on 3 brokers.");
    if tribunal_tests::is_thorough() {
        // The leader is down or unreachable before Bob's order is sent, so the producer does not
        // receive a premature acknowledgment.
        assert_eq!(end("picture?crash=b3@1.1s"), "Bob’s order is safe on 3 brokers.");
        assert_eq!(end("picture?cut=p1,b3@1.1s"), "Bob’s order is safe on 3 brokers.");
        assert_eq!(
            end("picture?crash=b1@1.1s"),
            "Bob’s order is lost, even though it was acknowledged."
        );
        assert_eq!(end("picture?follow=1"), "Alice’s order is safe on 3 brokers.");
    }
    let single_replica = animation("picture?copies=1");
    let machines = single_replica.futures[0]
        .targets
        .iter()
        .filter(|target| matches!(target.kind, TargetKind::Machine { .. }));
    assert_eq!(machines.count(), 3, "all three brokers are still drawn");
}

#[test]
fn compared_runs_share_timeline() {
    let both = animation("picture?both");
    let times = |run: &AnimatedRun| {
        let faults = run
            .sentences
            .iter()
            .filter(|sentence| !sentence.word.is_empty())
            .map(|sentence| sentence.from);
        faults.chain(run.sentences.last().map(|last| last.from)).collect::<Vec<_>>()
    };
    assert_eq!(
        times(&both.futures[0]).len(),
        5,
        "expected partition, crash, election, recovery and end"
    );
    assert_eq!(times(&both.futures[0]), times(&both.futures[1]));
    assert!(
        both.futures[0].sentences.iter().any(|sentence| sentence.rests < sentence.until),
        "the first run pauses to stay in sync with the second"
    );
}

#[test]
fn url_parameter_selects_alternative_configuration_of_lesson() {
    if tribunal_tests::is_thorough() {
        assert!(end("picture/09-slow-poll").starts_with("Key point: "));
    }
    assert_eq!(
        end("picture/09-slow-poll?rule=2"),
        "Result: 6 records acknowledged. Group packers processed 6."
    );
    if tribunal_tests::is_thorough() {
        assert!(end("picture/09-slow-poll?rule=2&follow=1").contains("order is on only 1 broker"));
    }
}

#[test]
fn single_replica_animation_loses_record_to_disk_failure() {
    for address in ["picture?copies=1", "picture?copies=1&acks=all", "picture?copies=1&follow=1"] {
        assert!(
            end(address).ends_with("is lost, even though it was acknowledged."),
            "{address}: {}",
            end(address)
        );
        assert!(animation(address).left_out.contains("disk failure"));
    }
    // The note claims that more replicas survive the same disk failure.
    let (name, text) = embedded("book/scenarios/bobs-order").expect("the scenario is built in");
    for replicas in ["2", "3"] {
        let settings =
            [("topic.orders.replication-factor", replicas), ("producer.shop.acks", "all")]
                .map(|(key, value)| (key.into(), value.into()));
        let scenario = Scenario::read(text, name)
            .and_then(|it| it.with_fault(DISK_FAILURE)?.with_settings(&settings))
            .expect("the scenario is valid");
        let outcome = tribunal_core::run(&scenario, scenario.seed);
        assert_eq!(
            (outcome.counts.acked, outcome.verdict.lost_records),
            (2, 0),
            "{replicas} replicas"
        );
    }
}

#[test]
#[ignore = "slow"]
fn flow_animation_is_clickable_and_compares_runs() {
    let plain = animation("picture/02-grow");
    let labels: Vec<&str> =
        plain.futures[0].targets.iter().map(|target| target.label.as_str()).collect();
    assert!(
        labels.contains(&"Crash b1") && labels.contains(&"Cut the link between shop and b1"),
        "{labels:?}"
    );
    let has_caption = |address: &str, needle: &str| {
        animation(address).futures[0].sentences.iter().any(|it| it.text.contains(needle))
    };
    assert!(
        has_caption("picture/02-grow?crash=b1@2.050s", "b1 crashes.")
            && has_caption("picture/02-grow?cut=shop,b1@2.050s", "A network partition")
    );
    // The guide describes the unchanged run.
    assert!(
        has_caption("picture/02-grow", "Key point")
            && !has_caption("picture/02-grow?crash=b1@2.050s", "Key point")
    );
    let both = animation("picture/06-lost-ack?rule=1&both");
    let step = |run: usize, needle: &str| {
        both.futures[run]
            .sentences
            .iter()
            .find(|it| it.text.contains(needle))
            .map(|it| (it.from, it.until))
    };
    assert_eq!(step(0, "b3 crashes").map(|it| it.0), step(1, "b3 crashes").map(|it| it.0));
    assert_eq!(
        step(0, "Result").expect("the run has a result"),
        step(1, "Result").expect("the run has a result")
    );
    assert!(step(0, "but is lost").is_some() && step(1, "but is lost").is_none());
}

#[test]
fn thumbnail_is_static_frame_of_lesson_animation() {
    let svg = thumbnail("06-lost-ack").expect("the lesson is built in");
    assert!(svg.contains("1 lost</text>") && !svg.contains("@keyframes"), "{svg}");
}

#[test]
fn invalid_url_fragment_is_rejected_with_short_error() {
    let invalid = [
        "?speed=2",
        "/06-found-ack",
        "?copies=0",
        "?follow=3",
        "/06-lost-ack?rule=9",
        "?topic=x",
        "?crash=b9@1s",
    ];
    for rest in
        invalid.into_iter().chain(["?crash=b1@soon", "?cut=b1@1s", "?crash=b1\",power-off=\"b2@1s"])
    {
        let error = try_animation(&format!("picture{rest}")).expect_err(rest);
        assert!(
            error.message.starts_with("This link is damaged or comes from another version")
                && error.help.is_none(),
            "{error:?}"
        );
    }
    assert!(
        try_animation(&format!("picture?{}", "crash=b1@1s&".repeat(9)))
            .is_err_and(|error| error.message.contains("at most"))
    );
}

#[test]
fn caption_links_to_its_step() {
    let link = animation("picture?acks=all&cut=b1,b2@1.1s").futures[0].sentences[3].inside.clone();
    let reply = Page::default().handle(PageRequest::Open { link });
    let command = reply.shown.expect("the link opens").command;
    assert!(
        command.contains("bobs-order --set producer.shop.acks=all --fault 'at = \"1.1s\", cut = "),
        "{command}"
    );
}

#[test]
fn page_embeds_first_animation() {
    let html = with_first_animation(crate::INDEX);
    assert!(
        html.contains("const modules") && html.contains("<header class=\"site\">"),
        "the template has been completed"
    );
    assert!(
        html.contains("<li>Bob’s order is lost,")
            && html.contains("\"moves\":[{")
            && !html.contains("<!-- first")
    );
}
