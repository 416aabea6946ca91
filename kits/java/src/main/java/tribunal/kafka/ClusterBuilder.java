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
    private final List<String> users = new ArrayList<>();
    private boolean tls;
    private boolean mtls;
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

    /** Sets the address on which the brokers listen, which is 127.0.0.1 by default. */
    public ClusterBuilder host(String host) {
        return option("listen", host);
    }

    /** Sets the {@code HOST:PORT} that the first broker gives to clients, or a comma-separated list for all brokers. */
    public ClusterBuilder advertise(String addresses) {
        return option("advertise", addresses);
    }

    /** Sets whether the brokers use TLS. {@link KafkaCluster#clientConfig()} returns the settings for a client. */
    public ClusterBuilder tls(boolean enabled) {
        tls = enabled;
        return this;
    }

    /** Sets whether the brokers use TLS and authenticate the users with client certificates instead of passwords. */
    public ClusterBuilder mtls(boolean enabled) {
        mtls = enabled;
        return this;
    }

    /** Adds a super user, which authenticates with SASL unless {@link #mtls} is set. */
    public ClusterBuilder user(String name) {
        users.add(name);
        return this;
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
        Credentials credentials = tls || mtls || !users.isEmpty() ? new Credentials(users) : null;
        if (credentials != null) {
            command.addAll(credentials.serveArguments(tls, mtls));
        }
        if (scenario != null) {
            command.add(scenario.toAbsolutePath().toString());
        }
        try {
            return connect(new Server(command), credentials);
        } catch (RuntimeException e) {
            if (credentials != null) {
                credentials.remove();
            }
            throw e;
        }
    }

    private KafkaCluster connect(Server server, Credentials credentials) {
        try {
            String address = server.awaitReady(startupTimeout);
            String token = credentials == null ? null : credentials.controlToken();
            try {
                return new KafkaCluster(new Control(address, token, server::diagnostics), server, credentials, startupTimeout);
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
