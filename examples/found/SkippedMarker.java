import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeoutException;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * A transaction commits while one of its partitions has no leader, and that partition never receives its marker.
 *
 *   java -cp 'KAFKA/libs/*' SkippedMarker.java BROKER STOP START
 *
 * The cluster needs brokers 1 to 3, and BROKER is the address of broker 1. STOP and START are shell commands that stop and start
 * broker 3. In the control, broker 3 returns before the commit. A run takes about three minutes.
 */
final class SkippedMarker {
    private SkippedMarker() {}

    public static void main(String[] args) throws Exception {
        run(args, "control", false);
        run(args, "leaderless", true);
    }

    static void run(String[] args, String topic, boolean commitsWithoutLeader) throws Exception {
        Map<String, Object> config = Map.of("bootstrap.servers", args[0], "transactional.id", topic, "transaction.timeout.ms", 600_000);
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", args[0]));
            KafkaProducer<String, String> producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            admin.createTopics(List.of(new NewTopic(topic, Map.of(0, List.of(1), 1, List.of(3))))).all().get();
            producer.initTransactions();
            producer.beginTransaction();
            producer.send(new ProducerRecord<>(topic, 0, null, "debit")).get();
            producer.send(new ProducerRecord<>(topic, 1, null, "credit")).get();

            changeLeader(args[1], admin, topic, false);
            if (commitsWithoutLeader) {
                producer.commitTransaction();
            }
            changeLeader(args[2], admin, topic, true);
            if (!commitsWithoutLeader) {
                producer.commitTransaction();
            }
            List<String> values = consume(args[0], topic);
            var state = admin.describeTransactions(List.of(topic)).description(topic).get().state();
            System.out.println(topic + ": the transaction is " + state + ", and a read_committed consumer reads " + values);
        }
    }

    /** Runs a command, and waits until partition 1 has or lacks a leader. */
    static void changeLeader(String command, Admin admin, String topic, boolean hasLeader) throws Exception {
        new ProcessBuilder("sh", "-c", command).inheritIO().start().waitFor();
        for (int second = 0; second < 120; second++) {
            var leader = admin.describeTopics(List.of(topic)).allTopicNames().get().get(topic).partitions().get(1).leader();
            if ((leader != null && !leader.isEmpty()) == hasLeader) {
                return;
            }
            Thread.sleep(1000);
        }
        throw new TimeoutException("the leader has not changed after: " + command);
    }

    /** Returns the values that a read_committed consumer receives within 30 s. */
    static List<String> consume(String broker, String topic) {
        Map<String, Object> config = Map.of("bootstrap.servers", broker, "isolation.level", "read_committed", "auto.offset.reset", "earliest");
        try (KafkaConsumer<String, String> consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.assign(List.of(new TopicPartition(topic, 0), new TopicPartition(topic, 1)));
            List<String> values = new ArrayList<>();
            for (int second = 0; second < 30 && values.size() < 2; second++) {
                consumer.poll(Duration.ofSeconds(1)).forEach(record -> values.add(record.value()));
            }
            return values;
        }
    }
}
