import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * An idempotent producer sends A and B to a paused broker. It detects the request timeout only when A's delivery timeout has
 * passed, so it starts a new epoch and resends B. The broker stores B twice.
 *
 *   java -cp 'KAFKA/libs/*' ResentInNewEpoch.java BROKER FAULTS
 *
 * The cluster must have a single broker with ID 1 and broker.session.timeout.ms=60000, so that the pause does not fence the broker.
 * FAULTS is a command that accepts `freeze 1` and `thaw 1`, such as faults.sh. The program also runs two controls: one with a long
 * delivery timeout and one with a single request in flight. It takes about 40 s.
 */
final class ResentInNewEpoch {
    private ResentInNewEpoch() {}

    public static void main(String[] args) throws Exception {
        run(args[0], args[1], 8000, 5);
        run(args[0], args[1], 120_000, 5);
        run(args[0], args[1], 8000, 1);
    }

    static void run(String broker, String command, int deliveryTimeout, int maxInFlight) throws Exception {
        System.out.println("delivery.timeout.ms=" + deliveryTimeout + ", max.in.flight.requests.per.connection=" + maxInFlight + ":");
        String topic = "orders-" + System.currentTimeMillis();
        Map<String, Object> config = Map.of("bootstrap.servers", broker, "enable.idempotence", true, "linger.ms", 0,
            "request.timeout.ms", 6000, "delivery.timeout.ms", deliveryTimeout, "max.in.flight.requests.per.connection", maxInFlight);
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", broker))) {
            admin.createTopics(List.of(new NewTopic(topic, 1, (short) 1))).all().get();
            try (KafkaProducer<String, String> producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
                producer.send(new ProducerRecord<>(topic, "0")).get();
                faults(command, "freeze 1");
                try {
                    send(producer, topic, "A");
                    Thread.sleep(5000);
                    // After it has sent B, the sender thread sleeps through A's request timeout.
                    send(producer, topic, "B");
                    Thread.sleep(6500); // The request times out in the controls too.
                } finally {
                    faults(command, "thaw 1");
                }
            }
            System.out.println("  the log contains " + read(broker, new TopicPartition(topic, 0)));
            admin.deleteTopics(List.of(topic)).all().get();
        }
    }

    static void send(KafkaProducer<String, String> producer, String topic, String value) {
        producer.send(new ProducerRecord<>(topic, value), (stored, error) -> {
            String result = error == null ? "is acknowledged at offset " + stored.offset() : "fails: " + error.getClass().getSimpleName();
            System.out.println("  " + value + " " + result);
        });
    }

    static List<String> read(String broker, TopicPartition partition) {
        Map<String, Object> config = Map.of("bootstrap.servers", broker);
        try (KafkaConsumer<String, String> consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.assign(List.of(partition));
            consumer.seekToBeginning(List.of(partition));
            long end = consumer.endOffsets(List.of(partition)).get(partition);
            List<String> values = new ArrayList<>();
            while (consumer.position(partition) < end) {
                consumer.poll(Duration.ofMillis(200)).forEach(record -> values.add(record.value()));
            }
            return values;
        }
    }

    static void faults(String command, String fault) throws Exception {
        int status = new ProcessBuilder("sh", "-c", command + " " + fault).inheritIO().start().waitFor();
        if (status != 0) throw new IllegalStateException(fault + " failed with exit status " + status);
    }
}
