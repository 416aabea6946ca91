package tribunal.kafka;

import java.util.List;

/**
 * An injected fault.
 *
 * @param id identifies the fault for {@link KafkaCluster#heal(Fault)}
 * @param targets the names of the affected processes, or an empty list if the fault waits for an event
 */
public record Fault(long id, List<String> targets) {}
