//! Divides a log into groups of adjacent segments (called "runs" in the code). The cleaner merges
//! each group into a single new segment.
//!
//! The cleaner adds segments to a group for as long as their combined size before cleaning fits
//! into a single segment.
//!
//! Invariant: every segment belongs to exactly one group, and the groups are in log order. No
//! segment group spans more offsets than an index entry can represent (KAFKA-5413).
//!
//! Source: `Cleaner.groupSegmentsBySize`.

use tribunal_model::config::TopicConfig;
use tribunal_model::ids::Offset;

/// The offset range and sizes of a segment, which determine how it is grouped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SegmentSize {
    /// The base offset of the segment.
    pub(super) base: Offset,
    /// The base offset of the next segment.
    pub(super) end: Offset,
    /// The size of the log file in bytes.
    pub(super) bytes: u64,
    /// The sizes of the offset index and the time index, in bytes.
    pub(super) index_bytes: (u64, u64),
}

/// Divides the segments into groups to merge. Each group is returned as a list of base offsets.
pub(super) fn group(segments: &[SegmentSize], config: &TopicConfig) -> Vec<Vec<Offset>> {
    let mut groups: Vec<(SegmentSize, Vec<Offset>)> = Vec::new();
    for segment in segments {
        match groups.last_mut().filter(|(accumulated, _)| fits(accumulated, segment, config)) {
            Some((accumulated, run)) => {
                accumulated.bytes += segment.bytes;
                accumulated.index_bytes.0 += segment.index_bytes.0;
                accumulated.index_bytes.1 += segment.index_bytes.1;
                run.push(segment.base);
            }
            None => groups.push((*segment, vec![segment.base])),
        }
    }
    groups.into_iter().map(|(_, run)| run).collect()
}

fn fits(accumulated: &SegmentSize, next: &SegmentSize, config: &TopicConfig) -> bool {
    let offset_span = next.end.previous().map_or(0, |last| last.since(accumulated.base));
    accumulated.bytes + next.bytes <= config.segment_bytes
        && accumulated.index_bytes.0 + next.index_bytes.0 <= config.segment_index_bytes
        && accumulated.index_bytes.1 + next.index_bytes.1 <= config.segment_index_bytes
        // An empty segment adds no index entries, so its distance from the base offset of the
        // segment group does not matter.
        && (next.bytes == 0 || offset_span <= u64::from(i32::MAX.cast_unsigned()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use tribunal_model::config::Profile;

    fn groups(sizes: &[(u64, u64, u64)]) -> Vec<Vec<u64>> {
        let config = TopicConfig { segment_bytes: 100, ..TopicConfig::of(Profile::Fast) };
        let segment_sizes = |(base, end, bytes): &(u64, u64, u64)| SegmentSize {
            base: Offset(*base),
            end: Offset(*end),
            bytes: *bytes,
            index_bytes: (8, 12),
        };
        let segments: Vec<SegmentSize> = sizes.iter().map(segment_sizes).collect();
        group(&segments, &config)
            .into_iter()
            .map(|run| run.into_iter().map(|base| base.0).collect())
            .collect()
    }

    #[test]
    fn groups_adjacent_segments_up_to_segment_size() {
        let small =
            [(0, 10, 40), (10, 20, 60), (20, 30, 1), (30, 40, 200), (40, 50, 5), (50, 60, 95)];
        assert_eq!(groups(&small), [vec![0, 10], vec![20], vec![30], vec![40, 50]]);
    }

    #[test]
    fn group_span_is_limited_by_relative_offset() {
        let max_span = u64::from(i32::MAX.cast_unsigned());
        assert_eq!(groups(&[(0, 10, 4), (10, max_span + 1, 4)]), [vec![0, 10]]);
        assert_eq!(groups(&[(0, 10, 4), (10, max_span + 2, 4)]), [vec![0], vec![10]]);
        assert_eq!(
            groups(&[(0, 10, 4), (10, max_span + 2, 0)]),
            [vec![0, 10]],
            "an empty segment has no entries"
        );
    }

    #[test]
    fn groups_adjacent_segments_up_to_index_size() {
        let config = TopicConfig {
            segment_bytes: 100,
            segment_index_bytes: 24,
            ..TopicConfig::of(Profile::Fast)
        };
        let groups = |index_bytes: [(u64, u64); 3]| {
            let numbered = index_bytes.into_iter().zip(0_u64..);
            let segment_sizes = numbered.map(|(index_bytes, number)| SegmentSize {
                base: Offset(10 * number),
                end: Offset(10 * number + 10),
                bytes: 1,
                index_bytes,
            });
            group(&segment_sizes.collect::<Vec<_>>(), &config)
                .into_iter()
                .map(|run| run.len())
                .collect::<Vec<_>>()
        };
        assert_eq!(
            groups([(8, 12), (16, 12), (8, 0)]),
            [2, 1],
            "the offset index holds three 8-byte entries"
        );
        assert_eq!(
            groups([(8, 12), (8, 12), (0, 12)]),
            [2, 1],
            "the time index holds two 12-byte entries"
        );
    }
}
