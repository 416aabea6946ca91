//! Tests a transactional batch that the broker rejects permanently while a later batch is in
//! flight.
use tribunal::event::{ClientFact, Event, Fact, TransactionCall};
use tribunal_tests::run_text;

/// A scenario whose first record is too large for its topic. The second record is sent before the
/// producer sees the error.
const TOO_LARGE: &str = "name = \"refused-batch\"\nstory = \"A record is too large.\"\n\
                         profile = \"kafka\"\nrandomness = \"none\"\nduration = \"90s\"\n\
                         cluster = { brokers = 3 }\n[[topics]]\nname = \"orders\"\n\
                         replication-factor = 3\nconfig = { \"max.message.bytes\" = 200 }\n\
                         [[producers]]\nid = \"p1\"\ntopic = \"orders\"\n\
                         config = { \"transactional.id\" = \"shop\", \"linger.ms\" = 0 }\n\
                         do = [{ at = \"5s\", call = \"init\" }, { at = \"8s\", call = \"begin\" \
                         }, { at = \"12s\", call = \"abort\" }]\n";

/// The later batch takes over the rejected batch's sequence number. Otherwise the broker would keep
/// rejecting the later batch until `delivery.timeout.ms` expired, and the abort would have to wait
/// that long.
#[test]
fn rejected_batch_does_not_block_abort() {
    let large = "x".repeat(400);
    let text = format!(
        "{TOO_LARGE}send = [{{ at = \"10s\", value = \"{large}\" }}, {{ at = \"10.0005s\", value \
         = \"small\" }}]\n"
    );
    let outcome = run_text(&text, 1);
    let events = outcome.trace.expect("the run kept its trace").events;
    let is_aborted = |event: &&Event| {
        matches!(
            event.fact,
            Fact::Client(ClientFact::TransactionReturned {
                call: TransactionCall::Abort,
                code: None,
                ..
            })
        )
    };
    let aborted = events.iter().find(is_aborted).expect("the abort succeeds");
    assert!(aborted.at.0 < 13_000_000, "{}", aborted.at.0);
    let has_retry = events
        .iter()
        .any(|event| matches!(event.fact, Fact::Client(ClientFact::SendRetried { .. })));
    assert!(has_retry, "the test requires a retry of the second record");
}
