import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import kafka.server.KafkaConfig;
import org.apache.kafka.clients.consumer.ConsumerConfig;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerConfig;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.storage.internals.log.LogConfig;

/** Validates the remedies that tests/runs/diagnosis/remedies.rs exports with Kafka's own classes. */
public final class Remedies {
    private static final String BROKER = "process.roles=broker,controller node.id=1 controller.listener.names=CONTROLLER"
        + " listeners=PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093 controller.quorum.voters=1@127.0.0.1:9093";
    /** Settings that Kafka must reject, which shows that each validation has an effect. */
    private static final String[][] CONTROLS = {
        {"broker", "group.consumer.session.timeout.ms=10000"},
        {"topic", "replication-factor=3"},
        {"topic", "segment.ms=0"},
        {"producer", "enable.idempotence=true acks=1"},
        {"consumer", "partition.assignment.strategy=cooperative-sticky"},
        {"consumer", "session.timeout.ms=1000"},
    };

    private Remedies() {}

    public static void main(String[] arguments) throws Exception {
        List<String> lines = Files.readAllLines(Path.of(arguments[0]));
        int failures = 0;
        // The clients get a listener that never responds, so that they reach no other program.
        try (ServerSocket listener = new ServerSocket(0, 1, InetAddress.getByName("127.0.0.1"))) {
            String client = "bootstrap.servers=127.0.0.1:" + listener.getLocalPort();
            for (String[] control : CONTROLS) {
                if (error(control[0], "", control[1], client) == null) {
                    System.out.println("Kafka accepts the control " + control[1]);
                    failures++;
                }
            }
            for (String line : lines) {
                String[] fields = line.split("\t", -1);
                // A scenario with shortened timeouts can be invalid on Kafka even without the remedy.
                String base = error(fields[1], fields[2], "", client) == null ? fields[2] : "";
                String error = error(fields[1], base, fields[3], client);
                if (error != null) {
                    System.out.println("Kafka rejects " + fields[3] + " after [" + base + "]: " + error);
                    failures++;
                }
            }
        }
        System.out.println("Kafka: " + lines.size() + " configurations, " + failures + " failures");
        System.exit(failures == 0 && !lines.isEmpty() ? 0 : 1);
    }

    private static Map<String, String> parse(String settings) {
        Map<String, String> config = new HashMap<>();
        for (String setting : settings.split(" ")) {
            if (!setting.isEmpty()) {
                String[] parts = setting.split("=", 2);
                config.put(parts[0], parts[1]);
            }
        }
        return config;
    }

    /** Returns the reason why Kafka rejects a change, or null if Kafka accepts it. */
    private static String error(String owner, String base, String change, String client) {
        try {
            Set<String> known = validate(owner, base + " " + change, client);
            return known.containsAll(parse(change).keySet()) ? null : "a key does not exist";
        } catch (RuntimeException error) {
            return error + (error.getCause() == null ? "" : ": " + error.getCause());
        }
    }

    /** Returns the keys of an owner, or throws an exception if its settings are invalid. */
    private static Set<String> validate(String owner, String settings, String client) {
        switch (owner) {
            case "broker":
                new KafkaConfig(parse(BROKER + " " + settings), false);
                return KafkaConfig.configDef().names();
            case "topic":
                LogConfig.validate(parse(settings));
                return LogConfig.configDefCopy().names();
            case "producer":
                Map<String, Object> config = new HashMap<>(parse(settings + " " + client));
                new KafkaProducer<>(config, new StringSerializer(), new StringSerializer()).close(Duration.ZERO);
                return ProducerConfig.configNames();
            default:
                createConsumer(new HashMap<>(parse("group.id=g " + settings + " " + client)));
                return ConsumerConfig.configNames();
        }
    }

    private static void createConsumer(Map<String, Object> config) {
        StringDeserializer text = new StringDeserializer();
        if ("consumer".equals(config.get("group.protocol"))) {
            // The remedy's instruction removes these keys.
            config.keySet().removeAll(Set.of("session.timeout.ms", "heartbeat.interval.ms", "partition.assignment.strategy"));
        }
        if (config.keySet().stream().anyMatch(key -> key.startsWith("share."))) {
            // A share consumer cannot have these keys, whatever the simulator derives for them.
            config.keySet().removeAll(Set.of("enable.auto.commit", "heartbeat.interval.ms"));
            new KafkaShareConsumer<>(config, text, text).close(Duration.ZERO);
        } else {
            new KafkaConsumer<>(config, text, text).close(org.apache.kafka.clients.consumer.CloseOptions.timeout(Duration.ZERO));
        }
    }
}
