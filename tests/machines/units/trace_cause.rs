//! Tests `trace::cause`.

use tribunal::event::{Fact, NetworkFact};
use tribunal::trace::cause::*;
use tribunal::trace::trace::event_at;

use tribunal_tests::traces;

#[test]
fn causal_chains_go_backward_and_terminate() {
    let events = &traces::LOST_RECORD.events;
    for event in events {
        let chain = causal_chain(events, event.step);
        assert_eq!(chain.first(), Some(&event.step));
        assert!(chain.is_sorted_by(|later, earlier| later > earlier), "{chain:?}");
    }
}

#[test]
fn message_delivery_event_links_to_send_event_as_its_cause() {
    let events = &traces::LOST_RECORD.events;
    let arrival = traces::first(events, |event| {
        matches!(event.fact, Fact::Network(NetworkFact::MessageDelivered { .. }))
    });
    let sent = cause_of(arrival)
        .and_then(|step| event_at(events, step))
        .expect("the message has a send event");
    assert!(matches!(sent.fact, Fact::Network(NetworkFact::MessageSent { .. })));
    assert!(effects_of(events, sent.step).any(|event| event.step == arrival.step));
}
