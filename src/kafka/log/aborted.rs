//! Checks the list of aborted transactions in a fetch response against the transaction markers in
//! the response's batches.
//!
//! The broker computes the list from the producer state, and consumers trust the list. The markers
//! are the authoritative record of how each transaction ended. No trace event contains the list of
//! aborted transactions, and an external client does not report which records it skips. The broker
//! therefore verifies the list with an assertion (see the `assertions-hold` check).

use bytes::Bytes;

use super::producers::EndMarker;
use tribunal_model::ids::{Offset, ProducerId};
use tribunal_model::record::{BatchHeader, verify};
use tribunal_model::sorted::SortedMap;

/// Returns the base offset of the first batch whose outcome in the `aborted` list contradicts its
/// transaction marker in `batches`.
pub(crate) fn find_misreported_batch(
    batches: &[Bytes],
    aborted: &[(ProducerId, Offset)],
) -> Option<Offset> {
    // For each producer, track the end offset of its previous transaction and the first non-empty
    // batch of its current transaction.
    let mut producers: SortedMap<ProducerId, (Offset, Option<BatchHeader>)> = SortedMap::new();
    for batch in batches {
        let header = BatchHeader::parse(batch).ok()?;
        let Some(producer) = header.producer_id.filter(|_| header.attributes.is_transactional())
        else {
            continue;
        };
        let (since, open) = producers.entry(producer).or_default();
        if !header.attributes.is_control() {
            // Ignore empty batches, because the cleaner can remove all records from a producer's
            // last batch and then remove the marker that follows the batch.
            *open = open.or(Some(header).filter(|header| header.count > 0));
            continue;
        }
        if let (Some(first), Some(marker)) = (open.take(), EndMarker::from_batch(&header, batch)) {
            let is_listed = aborted
                .iter()
                .any(|(id, from)| *id == producer && (*since..=first.last_offset()).contains(from));
            // A mismatch between the list and a marker does not indicate a bug if the disk has
            // corrupted a batch. Checksums are too expensive to verify for every response, so
            // verify them only after a mismatch.
            if is_listed == marker.is_commit && batches.iter().all(|batch| verify(batch).is_ok()) {
                return Some(first.base_offset);
            }
        }
        *since = header.last_offset().next();
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use tribunal_model::ids::{LeaderEpoch, ProducerIdentity};
    use tribunal_model::record::control::ControlRecord;
    use tribunal_model::record::{BatchBuilder, restamp, stamp_transactional};
    use tribunal_model::time::Timestamp;

    const PRODUCER: ProducerIdentity =
        ProducerIdentity { id: ProducerId(7), epoch: tribunal_model::ids::ProducerEpoch(0) };

    /// Returns a log with a record and an abort marker, followed by a record and a commit marker.
    fn log() -> Vec<Bytes> {
        let mut builder = BatchBuilder::new(Timestamp::RUN_START);
        builder.append(Timestamp::RUN_START, None, Some(b"order"), &[]);
        let record = stamp_transactional(&builder.build(), PRODUCER);
        let marker =
            |is_commit| ControlRecord::marker(is_commit, 0, PRODUCER, Timestamp::RUN_START);
        let batches = [record.clone(), marker(false), record, marker(true)];
        (0..)
            .zip(batches)
            .map(|(offset, batch)| restamp(&batch, Offset(offset), LeaderEpoch::ZERO, None))
            .collect()
    }

    #[test]
    fn detects_wrong_aborted_transaction_list() {
        let aborted_list = |first_offsets: &[u64]| {
            first_offsets.iter().map(|first| (PRODUCER.id, Offset(*first))).collect::<Vec<_>>()
        };
        assert_eq!(find_misreported_batch(&log(), &aborted_list(&[0])), None);
        assert_eq!(
            find_misreported_batch(&log(), &aborted_list(&[])),
            Some(Offset(0)),
            "an aborted record would be read"
        );
        assert_eq!(
            find_misreported_batch(&log(), &aborted_list(&[0, 2])),
            Some(Offset(2)),
            "a committed record would be hidden"
        );
    }
}
