//! The rules for what a simulated share consumer does with its records.

use tribunal::event::FailureAction;

use super::*;

fn fail(cluster: &mut Cluster, offset: u64, action: FailureAction) {
    let offset = Offset(offset);
    cluster.push(
        CONSUMER,
        ShareFact::ShareRecordFailed {
            group: group(),
            partition: ORDERS,
            offset,
            delivery_count: 1,
            action,
        },
    );
}

#[test]
fn application_handles_each_acquired_delivery_at_most_once() {
    let violated = |handled: &[(u64, u16)]| {
        violated_after(|cluster| {
            acquire(cluster, "a", 0, 1);
            handled.iter().for_each(|(offset, count)| process(cluster, *offset, *count));
        })
    };
    assert_eq!(violated(&[(0, 1)]), NO_VIOLATIONS);
    for wrong in [&[(1, 1)][..], &[(0, 2)], &[(0, 1), (0, 1)]] {
        assert_eq!(violated(wrong), ["share-one-holder"], "{wrong:?}");
    }
}

#[test]
fn poll_does_not_exceed_strict_record_limit() {
    let violated = |records| {
        violated_after(|cluster| {
            _ = cluster.push(CONSUMER, ShareFact::ShareRecordsPolled { group: group(), records });
        })
    };
    assert_eq!(violated(2), NO_VIOLATIONS);
    assert_eq!(violated(3), ["share-one-holder"]);
}

#[test]
fn leader_must_apply_acknowledgment_type_that_application_chose() {
    use SettleReason::{Accepted, Gap, Rejected, Released};
    let states = [
        (Accepted, RecordState::Acknowledged),
        (Released, RecordState::Available),
        (Rejected, RecordState::Archived),
        (Gap, RecordState::Archived),
    ];
    for decision in [None, Some(Accepted), Some(Released), Some(Rejected)] {
        for (reason, state) in states {
            let violated = violated_after(|cluster| {
                acquire(cluster, "a", 0, 1);
                match decision {
                    Some(Accepted) => process(cluster, 0, 1),
                    Some(Released) => fail(cluster, 0, FailureAction::Release),
                    Some(_) => fail(cluster, 0, FailureAction::Reject),
                    None => {}
                }
                start_settling(cluster, "a", reason, state, 5);
            });
            // A consumer releases a corrupt batch without passing it to the application.
            let expected: &[&str] = match reason {
                _ if reason == decision.unwrap_or(Released) => &[],
                Released => &["share-no-redelivery"],
                _ => &["share-start-offset"],
            };
            assert_eq!(violated, expected, "{decision:?} applied as {reason:?}");
        }
    }
}

#[test]
fn consumer_passes_all_records_of_response_to_its_application() {
    let violated = |first_poll: fn(&mut Cluster)| {
        violated_after(|cluster| {
            acquire_two(cluster, 1);
            first_poll(cluster);
            acquire(cluster, "a", 2, 1);
            process(cluster, 2, 1);
        })
    };
    assert_eq!(
        violated(|cluster| (0..2).for_each(|offset| process(cluster, offset, 1))),
        NO_VIOLATIONS
    );
    assert_eq!(violated(|_| {}), NO_VIOLATIONS, "the response may have been lost");
    assert_eq!(violated(|cluster| fail(cluster, 0, FailureAction::Restart)), NO_VIOLATIONS);
    assert_eq!(violated(|cluster| process(cluster, 0, 1)), ["share-completes"]);
    assert_eq!(violated(|cluster| process(cluster, 1, 1)), ["share-completes"]);
}

#[test]
fn every_acknowledgment_must_be_reported_as_succeeded_or_failed() {
    let succeeded = |offset| {
        let ranges = Arc::new(vec![(Offset(offset), Offset(offset))]);
        ShareFact::ShareAcknowledgmentSucceeded { group: group(), partition: ORDERS, ranges }
    };
    let failed = ShareFact::ShareAcknowledgmentFailed {
        group: group(),
        partition: ORDERS,
        code: ErrorCode::NetworkException,
    };
    for (result, is_violated) in [(Some(succeeded(0)), false), (Some(failed), false), (None, true)]
    {
        let violated = violated_after(|cluster| {
            accept(cluster, 0);
            if let Some(result) = result {
                cluster.push(CONSUMER, result);
            }
            accept(cluster, 1);
            cluster.push(CONSUMER, succeeded(1));
        });
        assert_eq!(violated.contains(&"share-completes"), is_violated);
    }
}
