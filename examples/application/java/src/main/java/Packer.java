import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.errors.RebalanceInProgressException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Packs 200 orders, and commits after each poll. With the argument {@code careless} a commit that fails ends it. */
public final class Packer {
    private static final String SERVERS = System.getenv("KAFKA_BOOTSTRAP_SERVERS");

    public static void main(String[] arguments) {
        boolean careless = List.of(arguments).contains("careless");
        Map<String, Object> group = Map.of(
                "bootstrap.servers", SERVERS, "group.id", "packers", "auto.offset.reset", "earliest",
                "enable.auto.commit", false, "max.poll.records", 10);
        writeOrders();
        Set<String> packed = new HashSet<>(); // a second parcel for the same order would be a mistake of its own
        boolean isCommitted = true;
        try (var consumer = new KafkaConsumer<>(group, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("orders"));
            while (packed.size() < 200 || !isCommitted) {
                consumer.poll(Duration.ofMillis(500)).forEach(order -> packed.add(order.value()));
                try {
                    consumer.commitSync();
                    isCommitted = true;
                } catch (CommitFailedException | RebalanceInProgressException refused) {
                    if (careless) {
                        throw refused;
                    }
                    // The group is being rebalanced. After the next polls it takes commits again, or somebody else packs from the last
                    // one on.
                    System.err.println("commit failed: " + refused.getMessage());
                    isCommitted = false;
                }
            }
        }
    }

    private static void writeOrders() {
        Map<String, Object> servers = Map.of("bootstrap.servers", SERVERS);
        try (var producer = new KafkaProducer<>(servers, new StringSerializer(), new StringSerializer())) {
            for (int number = 0; number < 200; number++) {
                producer.send(new ProducerRecord<>("orders", "order " + number));
            }
        }
    }
}
