package support;

import java.util.HashMap;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import tribunal.kafka.KafkaCluster;

/** Kafka clients for the tests. */
public final class Clients {
    private Clients() {}

    public static KafkaProducer<String, String> producer(KafkaCluster kafka, Map<String, Object> overrides) {
        Map<String, Object> config = new HashMap<>(
                Map.of("bootstrap.servers", kafka.bootstrapServers(), "linger.ms", 0, "retry.backoff.ms", 10));
        config.putAll(overrides);
        return new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
    }

    public static KafkaConsumer<String, String> consumer(KafkaCluster kafka, String group) {
        Map<String, Object> config = Map.of("bootstrap.servers", kafka.bootstrapServers(), "group.id", group, "client.id", group,
                "auto.offset.reset", "earliest", "enable.auto.commit", false, "fetch.max.wait.ms", 20);
        return new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
    }

    /** Sends one record to the topic {@code orders}, and ignores any error. */
    public static void send(KafkaCluster kafka, String value, Map<String, Object> overrides) {
        try (var producer = producer(kafka, overrides)) {
            producer.send(new ProducerRecord<>("orders", value, value));
        }
    }

    public static void send(KafkaCluster kafka, String value) {
        send(kafka, value, Map.of());
    }

    /** Stores a record twice, because a producer without idempotence retries after a lost response. */
    public static void duplicate(KafkaCluster kafka, String value) {
        kafka.outage("lost-response");
        send(kafka, value, Map.of("enable.idempotence", false));
    }
}
