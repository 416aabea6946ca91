//! Tests `record::control`.

use tribunal::record::control::*;
use tribunal::time::Timestamp;

use tribunal::record::RecordBatch;

#[test]
fn control_batch_round_trips() {
    let voters = vec![
        ControlVoter { id: 3001, directory: Some(1) },
        ControlVoter { id: 3002, directory: None },
    ];
    let header = ControlRecord::SnapshotHeader { last_contained_log_timestamp: 7 };
    for record in [header, ControlRecord::SnapshotFooter, ControlRecord::Voters { voters }] {
        let batch =
            RecordBatch::decode(record.batch(Timestamp::RUN_START)).expect("the batch is valid");
        assert!(batch.header.attributes.is_control());
        let decoded: Vec<_> = batch.records.iter().map(ControlRecord::decode).collect();
        assert_eq!(decoded, [Ok(record)]);
    }
}
