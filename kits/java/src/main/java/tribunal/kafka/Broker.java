package tribunal.kafka;

/**
 * The state of a broker.
 *
 * @param name the name that faults use, such as {@code b1}
 * @param address the host and port for Kafka clients
 */
public record Broker(int id, String name, String address, boolean up, boolean fenced) {}
