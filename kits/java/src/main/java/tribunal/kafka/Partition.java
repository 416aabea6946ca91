package tribunal.kafka;

import java.util.List;

/**
 * The state of a partition.
 *
 * @param leader the broker ID of the leader, or null if the partition has no leader
 * @param isr the broker IDs of the in-sync replicas
 * @param startOffset the log start offset, or null if it is unavailable
 * @param highWatermark the high watermark, or null if it is unavailable
 */
public record Partition(
        int partition, Integer leader, int leaderEpoch, List<Integer> replicas, List<Integer> isr, Long startOffset, Long highWatermark) {}
