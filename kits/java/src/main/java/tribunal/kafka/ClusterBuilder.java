package tribunal.kafka;

import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** The options of a new cluster. The default is three brokers, automatic topic creation and a replication factor of 3. */
public final class ClusterBuilder {
    private final Map<String, Object> options = new LinkedHashMap<>();
    private final Map<String, String> config = new LinkedHashMap<>();
    private final List<String> topics = new ArrayList<>();
    private Path program;
    private Path scenario;
    private Duration startupTimeout = Duration.ofSeconds(30);

    ClusterBuilder() {}

    /** Sets the number of brokers. */
    public ClusterBuilder brokers(int count) {
        return option("brokers", count);
    }

    /** Sets the ID of the first broker, which is 1 by default. */
    public ClusterBuilder firstBrokerId(int id) {
        return option("first-broker-id", id);
    }

    /** Sets the port of the first broker. The other brokers use consecutive ports. By default, each broker gets a free port. */
    public ClusterBuilder port(int firstPort) {
        return option("port", firstPort);
    }

    /** Sets the seed of the cluster's random choices. The value is treated as unsigned. */
    public ClusterBuilder seed(long seed) {
        return option("seed", Long.toUnsignedString(seed));
    }

    /** Sets one of Kafka's broker properties. A property without effect causes a warning, and an unknown property is an error. */
    public ClusterBuilder config(String key, Object value) {
        config.put(key, value.toString());
        return this;
    }

    /** Adds a topic in the form {@code NAME[:PARTITIONS[:REPLICAS]]}. */
    public ClusterBuilder topic(String topic) {
        topics.add(topic);
        return this;
    }

    /** Sets a scenario file that defines the cluster, its topics and its faults. */
    public ClusterBuilder scenario(Path file) {
        scenario = file;
        return this;
    }

    /** Sets the program to run. This option takes precedence over {@code TRIBUNAL_PROGRAM} and the program in the jar. */
    public ClusterBuilder program(Path file) {
        program = file;
        return this;
    }

    /** Sets how long to wait for the cluster to start. The default is 30 seconds. */
    public ClusterBuilder startupTimeout(Duration timeout) {
        startupTimeout = timeout;
        return this;
    }

    /**
     * Starts the cluster and returns when clients can connect.
     *
     * @throws TribunalException if the program is missing or incompatible, or if an option is invalid
     */
    public KafkaCluster start() {
        List<String> command = new ArrayList<>(List.of(Program.find(program).toString(), "serve", "--fixture"));
        options.forEach((name, value) -> command.add("--" + name + "=" + value));
        config.forEach((key, value) -> command.add("--config=" + key + "=" + value));
        topics.forEach(topic -> command.add("--topic=" + topic));
        if (scenario != null) {
            command.add(scenario.toAbsolutePath().toString());
        }
        Server server = new Server(command);
        try {
            String address = server.awaitReady(startupTimeout);
            try {
                return new KafkaCluster(new Control(address, null, server::diagnostics), server, startupTimeout);
            } catch (TribunalException e) {
                throw server.startupFailure("did not accept version " + KafkaCluster.API + " of the control API (" + e.getMessage() + ")");
            }
        } catch (RuntimeException e) {
            server.kill();
            throw e;
        }
    }

    private ClusterBuilder option(String name, Object value) {
        options.put(name, value);
        return this;
    }
}
