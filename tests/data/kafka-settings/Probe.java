import java.io.*;
import java.util.*;
import org.apache.kafka.clients.consumer.ConsumerConfig;
import org.apache.kafka.clients.producer.ProducerConfig;
import org.apache.kafka.storage.internals.log.LogConfig;

/** Reads the rows of validity.tsv from standard input, and prints them with each value in the column that Kafka chooses. */
public class Probe {
    public static void main(String[] args) {
        new BufferedReader(new InputStreamReader(System.in)).lines().forEach(line -> {
            String[] row = line.split("\t");
            StringJoiner accepted = new StringJoiner("|", "[", "]"), rejected = new StringJoiner("|", "[", "]");
            for (int column = 2; column < row.length; column++) {
                for (String value : row[column].substring(1, row[column].length() - 1).split("\\|")) {
                    if (!value.isEmpty()) (accepts(row[0], row[1], value) ? accepted : rejected).add(value);
                }
            }
            System.out.println(row[0] + "\t" + row[1] + "\t" + accepted + "\t" + rejected);
        });
    }

    static boolean accepts(String owner, String key, String value) {
        String codec = "org.apache.kafka.common.serialization.String";
        Properties config = new Properties();
        config.putAll(switch (owner) {
            case "broker" -> Map.of("process.roles", "broker", "node.id", "1", "controller.listener.names", "CONTROLLER",
                "controller.quorum.voters", "2@localhost:29093");
            case "producer" -> Map.of("bootstrap.servers", "localhost:29092", "key.serializer", codec + "Serializer",
                "value.serializer", codec + "Serializer");
            case "consumer" -> Map.of("bootstrap.servers", "localhost:29092", "key.deserializer", codec + "Deserializer",
                "value.deserializer", codec + "Deserializer", "group.id", "g");
            default -> Map.of();
        });
        config.put(key, value);
        try {
            switch (owner) {
                case "broker" -> LogConfig.validateValues(
                    new LogConfig(kafka.server.KafkaConfig.fromProps(config, false).extractLogConfigMap()).values());
                case "producer" -> new ProducerConfig(config);
                case "consumer" -> new ConsumerConfig(config);
                default -> LogConfig.validateValues(new LogConfig(config).values());
            }
            return true;
        } catch (RuntimeException error) {
            return false;
        }
    }
}
