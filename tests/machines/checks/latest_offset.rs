//! Uses a handwritten event history to test the check that validates the end offsets returned to consumers.

use super::testing::{Cluster, ORDERS, b, named};
use tribunal::check::{Promises, Status};
use tribunal::event::{Acks, ApiKey, ClientFact, PositionReason};
use tribunal::ids::{Offset, ProcessId};

const OTHER: ProcessId = ProcessId::Client(77);

/// Returns the check's status after one consumer has read four records and a second consumer has received `end` as the end offset.
fn told(end: u64, is_committed: bool) -> Status {
    let mut cluster = Cluster::new();
    cluster.produce(4, Acks::All);
    cluster.poll();
    cluster.exchange(OTHER, b(1), ApiKey::ListOffsets);
    cluster.push(OTHER, ClientFact::PositionSet { partition: ORDERS, offset: Offset(end), epoch: None, why: PositionReason::End });
    let mut promises = Promises::default();
    if is_committed {
        promises.read_committed.insert(OTHER);
    }
    named(&cluster.judge(promises), "latest-offset").status
}

#[test]
fn nobody_is_told_an_end_before_what_another_has_read() {
    assert_eq!(told(4, false), Status::Ok);
    assert_eq!(told(3, false), Status::Violated);
    assert_eq!(told(3, true), Status::NotExercised, "a transaction may be open there");
}
