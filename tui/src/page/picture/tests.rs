//! Tests how the user's choices change the animation.
#![allow(clippy::indexing_slicing, reason = "a test may panic")]

use super::*;
use crate::page::{Page, PageRequest};
use crate::scene::TargetKind;

fn try_picture(address: &str) -> Result<PictureReply, PageError> {
    answer(&PictureRequest { address: address.to_owned(), is_narrow: false })
}

fn picture(address: &str) -> PictureReply {
    try_picture(address).expect("it has a picture")
}

fn end(address: &str) -> String {
    picture(address).futures[0].sentences.last().expect("it has sentences").text.clone()
}

#[test]
fn what_a_reader_strikes_and_switches_changes_the_end() {
    assert_eq!(end("picture"), "Bob’s order is lost, even though it was acknowledged.");
    assert_eq!(end("picture?acks=all"), "Bob’s order is safe on 3 brokers.");
    // The leader is down or unreachable before Bob's order is sent, so the producer does not receive a premature acknowledgment.
    assert_eq!(end("picture?crash=b3@1.1s"), "Bob’s order is safe on 3 brokers.");
    assert_eq!(end("picture?cut=p1,b3@1.1s"), "Bob’s order is safe on 3 brokers.");
    assert_eq!(end("picture?crash=b1@1.1s"), "Bob’s order is lost, even though it was acknowledged.");
    assert_eq!(end("picture?follow=1"), "Alice’s order is safe on 3 brokers.");
    let one = picture("picture?copies=1");
    let machines = one.futures[0].targets.iter().filter(|target| matches!(target.kind, TargetKind::Machine { .. }));
    assert_eq!(machines.count(), 3, "the machines stay where they are");
}

#[test]
fn both_futures_have_one_clock() {
    let both = picture("picture?both");
    let times = |future: &PictureFuture| {
        let faults = future.sentences.iter().filter(|sentence| !sentence.word.is_empty()).map(|sentence| sentence.from);
        faults.chain(future.sentences.last().map(|last| last.from)).collect::<Vec<_>>()
    };
    assert_eq!(times(&both.futures[0]).len(), 5, "cut, crash, election, return, end");
    assert_eq!(times(&both.futures[0]), times(&both.futures[1]));
    assert!(both.futures[0].sentences.iter().any(|sentence| sentence.rests < sentence.until), "one of them waits");
}

#[test]
fn a_lesson_has_the_futures_of_its_rules() {
    assert_eq!(end("picture/09-slow-poll?rule=2"), "Alice’s order is safe on 3 brokers.");
}

#[test]
fn an_address_that_does_not_fit_is_answered_in_one_sentence() {
    let strange = ["?speed=2", "/06-found-ack", "?copies=0", "?follow=3", "/06-lost-ack?rule=9", "?topic=x", "?crash=b9@1s"];
    for rest in strange.into_iter().chain(["?crash=b1@soon", "?cut=b1@1s", "?crash=b1\",power-off=\"b2@1s"]) {
        let error = try_picture(&format!("picture{rest}")).expect_err(rest);
        assert!(
            error.message.starts_with("This link is damaged or comes from another version") && error.help.is_none(),
            "{error:?}"
        );
    }
    assert!(try_picture(&format!("picture?{}", "crash=b1@1s&".repeat(9))).is_err_and(|error| error.message.contains("at most")));
}

#[test]
fn a_sentence_leads_to_its_moment_on_the_screen() {
    let link = picture("picture?acks=all&cut=b1,b2@1.1s").futures[0].sentences[3].inside.clone();
    let reply = Page::default().handle(PageRequest::Open { link });
    let command = reply.shown.expect("the link opens").command;
    assert!(command.contains("bobs-order --set producer.p1.acks=all --fault 'at = \"1.1s\", cut = "), "{command}");
}

#[test]
fn the_page_has_its_first_picture() {
    let html = with_first_picture(include_str!("../../../page/index.html"));
    assert!(html.contains("<li>Bob’s order is lost,") && html.contains("@keyframes") && !html.contains("<!-- first"));
}
