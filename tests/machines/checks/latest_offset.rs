//! Uses a handwritten event history to test the check that validates the end offsets returned to
//! consumers.

use super::testing::{Cluster, ORDERS, b, find_result};
use tribunal::check::{Guarantees, Status};
use tribunal::event::{Acks, ApiKey, ClientFact, PositionReason};
use tribunal::ids::{Offset, ProcessId};

const SECOND_CONSUMER: ProcessId = ProcessId::Client(77);

/// Returns the check's status after one consumer has read four records and a second consumer has
/// received `end` as the end offset.
fn status_after_list_offsets(end: u64, is_committed: bool) -> Status {
    let mut cluster = Cluster::new();
    cluster.produce(4, Acks::All);
    cluster.poll();
    cluster.exchange(SECOND_CONSUMER, b(1), ApiKey::ListOffsets);
    cluster.push(
        SECOND_CONSUMER,
        ClientFact::PositionSet {
            partition: ORDERS,
            offset: Offset(end),
            epoch: None,
            why: PositionReason::End,
        },
    );
    let mut guarantees = Guarantees::default();
    if is_committed {
        guarantees.read_committed.insert(SECOND_CONSUMER);
    }
    find_result(&cluster.evaluate(guarantees), "latest-offset").status
}

#[test]
fn end_offset_is_never_below_consumed_offset() {
    assert_eq!(status_after_list_offsets(4, false), Status::Ok);
    assert_eq!(status_after_list_offsets(3, false), Status::Violated);
    assert_eq!(
        status_after_list_offsets(3, true),
        Status::NotExercised,
        "an open transaction may lower the end offset"
    );
}
