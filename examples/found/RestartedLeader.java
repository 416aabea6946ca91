import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewPartitions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * A topic gets a second partition while the static leader of its group restarts. The new partition is left without an owner. In the
 * control, the topic grows after the restart.
 *
 *   java -cp 'KAFKA/libs/*' RestartedLeader.java BROKERS
 */
class RestartedLeader {
    public static void main(String[] args) throws Exception {
        try (var admin = Admin.create(Map.of("bootstrap.servers", args[0]))) {
            for (boolean isControl : List.of(false, true, false, true, false, true)) {
                String topic = "orders-" + System.nanoTime();
                admin.createTopics(List.of(new NewTopic(topic, 1, (short) 1))).all().get();
                join(args[0], topic).close();
                if (!isControl) {
                    expand(admin, topic);
                }
                try (var consumer = join(args[0], topic)) {
                    if (isControl) {
                        expand(admin, topic);
                    }
                    poll(consumer, 2);
                    System.out.printf("%s: %d of 2 partitions assigned%n", isControl ? "control" : "trial", consumer.assignment().size());
                }
            }
        }
    }

    static void expand(Admin admin, String topic) throws Exception {
        admin.createPartitions(Map.of(topic, NewPartitions.increaseTo(2))).all().get();
        Thread.sleep(2_000);
    }

    static KafkaConsumer<String, String> join(String brokers, String topic) {
        Map<String, Object> config =
                Map.of("bootstrap.servers", brokers, "group.id", topic, "group.instance.id", "one", "metadata.max.age.ms", 1_000);
        var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(topic));
        poll(consumer, 1);
        return consumer;
    }

    /** Polls until the consumer has this many partitions, for at most 30 s. */
    static void poll(KafkaConsumer<String, String> consumer, int partitions) {
        for (int polls = 0; polls < 300 && consumer.assignment().size() < partitions; polls++) {
            consumer.poll(Duration.ofMillis(100));
        }
    }
}
