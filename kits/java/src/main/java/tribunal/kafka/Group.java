package tribunal.kafka;

import java.util.List;

/**
 * The state of a consumer group.
 *
 * @param state Kafka's name for the state, such as {@code Stable}
 * @param coordinator the broker ID of the group coordinator, or null
 * @param lag the number of records that a {@code read_committed} consumer can read after the committed offsets
 */
public record Group(String id, String state, Integer coordinator, List<Member> members, List<Offset> offsets, long lag) {
    /** A member of the group and its assigned partitions. */
    public record Member(String clientId, List<Assignment> partitions) {}

    /** A partition that is assigned to a member. */
    public record Assignment(String topic, int partition) {}

    /**
     * The progress of the group in one partition.
     *
     * @param committed the committed offset, or null if the group has not committed one
     */
    public record Offset(String topic, int partition, Long committed, long lag) {}
}
