import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * A group's only member with group.protocol=consumer restarts while a classic member still has to revoke a partition. The conversion
 * to a classic group and back replaces the classic member's partitions with its target assignment, so the partition gets two owners.
 *
 *   java -cp 'KAFKA/libs/*' ReconvertedGroup.java HOST:PORT
 *
 * HOST:PORT is the address of a broker. In the control, the member does not restart. A run takes about 40 s.
 */
final class ReconvertedGroup {
    private static String broker;

    private ReconvertedGroup() {}

    public static void main(String[] args) throws Exception {
        broker = args[0];
        String topic = "orders-" + System.currentTimeMillis();
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", broker))) {
            admin.createTopics(List.of(new NewTopic(topic, 2, (short) 1))).all().get();
            run(topic, true);
            run(topic, false);
            admin.deleteTopics(List.of(topic)).all().get();
        }
    }

    static void run(String topic, boolean restarts) {
        System.out.println(restarts ? "Member b restarts:" : "Control, without the restart:");
        String group = topic + "-" + restarts;
        try (var a = member(group, topic, "classic")) {
            while (a.assignment().size() < 2) pollFor(a, 50);
            // Member a is now busy and does not poll.
            if (restarts) {
                try (var b = member(group, topic, "consumer")) {
                    pollFor(b, 3000);
                    System.out.println("  before the restart, a owns " + owned(a) + " and b owns " + owned(b));
                }
            }
            try (var b = member(group, topic, "consumer")) {
                pollFor(b, 11_000);
                System.out.println("  after b has joined, a owns " + owned(a) + " and b owns " + owned(b));
                pollFor(a, 2000);
                System.out.println("  after a has polled again, a owns " + owned(a));
            }
        }
    }

    static KafkaConsumer<String, String> member(String group, String topic, String protocol) {
        Map<String, Object> config = Map.of("bootstrap.servers", broker, "group.id", group, "group.protocol", protocol,
            "enable.auto.commit", false);
        var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(topic));
        return consumer;
    }

    static List<Integer> owned(KafkaConsumer<String, String> consumer) {
        return consumer.assignment().stream().map(TopicPartition::partition).sorted().toList();
    }

    static void pollFor(KafkaConsumer<String, String> consumer, int millis) {
        long end = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(millis);
        while (System.nanoTime() < end) consumer.poll(Duration.ofMillis(50));
    }
}
