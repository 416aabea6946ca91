//! Compares the aborted transactions of a fetch answer with the markers in its batches.
//!
//! The list comes from the state of the producers, and a reader trusts it. The markers are what the log itself says. No event has the
//! list, and a client over a socket reports nothing of what it hides, so the comparison is an assertion (`assertions-hold`).
//!
//! Called by: `Partition::read_committed`.

use bytes::Bytes;

use super::producers::EndMarker;
use tribunal_model::ids::{Offset, ProducerId};
use tribunal_model::record::{BatchHeader, verify};
use tribunal_model::sorted::SortedMap;

/// The first batch whose transaction ends in `batches` otherwise than `aborted` says: its base offset.
pub(crate) fn misreported(batches: &[Bytes], aborted: &[(ProducerId, Offset)]) -> Option<Offset> {
    // By producer: where its last transaction ended, and the first batch with records of its present one.
    let mut producers: SortedMap<ProducerId, (Offset, Option<BatchHeader>)> = SortedMap::new();
    for batch in batches {
        let header = BatchHeader::parse(batch).ok()?;
        let Some(producer) = header.producer_id.filter(|_| header.attributes.is_transactional()) else { continue };
        let (since, open) = producers.entry(producer).or_default();
        if !header.attributes.is_control() {
            // The cleaner leaves the last batch of a producer without its records, and may remove the marker behind that.
            *open = open.or(Some(header).filter(|header| header.count > 0));
            continue;
        }
        if let (Some(first), Some(marker)) = (open.take(), EndMarker::of(&header, batch)) {
            let is_listed = aborted.iter().any(|(id, from)| *id == producer && (*since..=first.last_offset()).contains(from));
            // What a disk has damaged says nothing. Checksums cost too much to be verified for every answer.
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

    const SHOP: ProducerIdentity = ProducerIdentity { id: ProducerId(7), epoch: tribunal_model::ids::ProducerEpoch(0) };

    /// A record and an abort, then a record and a commit.
    fn log() -> Vec<Bytes> {
        let mut builder = BatchBuilder::new(Timestamp::RUN_START);
        builder.append(Timestamp::RUN_START, None, Some(b"order"), &[]);
        let record = stamp_transactional(&builder.build(), SHOP);
        let marker = |is_commit| ControlRecord::marker(is_commit, 0, SHOP, Timestamp::RUN_START);
        let batches = [record.clone(), marker(false), record, marker(true)];
        (0..).zip(batches).map(|(offset, batch)| restamp(&batch, Offset(offset), LeaderEpoch::ZERO, None)).collect()
    }

    #[test]
    fn the_list_has_the_aborted_transactions_and_no_other() {
        let of = |firsts: &[u64]| firsts.iter().map(|first| (SHOP.id, Offset(*first))).collect::<Vec<_>>();
        assert_eq!(misreported(&log(), &of(&[0])), None);
        assert_eq!(misreported(&log(), &of(&[])), Some(Offset(0)), "an aborted record would be read");
        assert_eq!(misreported(&log(), &of(&[0, 2])), Some(Offset(2)), "a committed record would be hidden");
    }
}
