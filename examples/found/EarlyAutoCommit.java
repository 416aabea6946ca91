import java.nio.file.Path;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ConsumerGroupDescription;
import org.apache.kafka.clients.admin.NewPartitionReassignment;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.ElectionType;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.TopicPartitionInfo;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.common.utils.Utils;

/**
 * With group.protocol=consumer, a retry of the auto-commit before a revocation includes records that the application is still
 * processing. If the application then crashes, the group skips those records.
 *
 *   java -cp 'KAFKA/libs/*' EarlyAutoCommit.java BROKERS
 *
 * The program reassigns partitions of __consumer_offsets, which must have at least two replicas. The application runs in a child
 * process. In one control the coordinator does not move, and in the other the application commits manually. A run takes 2 minutes.
 */
final class EarlyAutoCommit {
    private static final List<String> CASES = List.of("coordinator-moves", "coordinator-stays", "manual-commit");
    private static String brokers;
    private static Admin admin;

    private EarlyAutoCommit() {}

    public static void main(String[] args) throws Exception {
        brokers = args[0];
        admin = Admin.create(Map.of("bootstrap.servers", brokers));
        if (args.length == 3) processAndCrash(args[1], args[2]);
        String topic = "orders-" + System.currentTimeMillis();
        createTopic(topic);
        String java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
        String program = System.getProperty("jdk.launcher.sourcefile", EarlyAutoCommit.class.getName());
        for (String variant : CASES) {
            System.out.println(variant + ":");
            new ProcessBuilder(java, "-cp", System.getProperty("java.class.path"), program, brokers, topic, variant)
                .inheritIO().start().waitFor();
        }
        for (String variant : CASES) resume(topic, variant);
        admin.deleteTopics(List.of(topic)).all().get();
        admin.close();
    }

    static void processAndCrash(String topic, String variant) throws Exception {
        String group = topic + "-" + variant;
        var a = member(topic, variant);
        System.out.println("  a processes " + nextRecords(a));
        if (variant.equals("manual-commit")) a.commitSync();
        var b = member(topic, variant);
        await(() -> {
            b.poll(Duration.ofMillis(50));
            return describe(group).members().stream().flatMap(it -> it.targetAssignment().stream())
                .anyMatch(target -> target.topicPartitions().size() == 1);
        });
        // Before a polls again, a heartbeat response asks it to revoke one of its two partitions.
        Object before = metric(a, "heartbeat-total");
        await(() -> !metric(a, "heartbeat-total").equals(before));
        if (variant.equals("coordinator-stays")) Thread.sleep(500);
        else moveCoordinator("__consumer_offsets", group);
        String unprocessed = nextRecords(a);
        // A poll that returns buffered records does not always start the revocation and its commit.
        while (!within(1, () -> !metric(a, "commit-total").equals(0.0))) {
            System.out.println("  a processes " + unprocessed);
            unprocessed = nextRecords(a);
        }
        Thread.sleep(3000);
        System.out.println("  a crashes before it has processed " + unprocessed);
        Runtime.getRuntime().halt(1);
    }

    static Object metric(KafkaConsumer<String, String> consumer, String name) {
        return consumer.metrics().values().stream().filter(metric -> metric.metricName().name().equals(name))
            .findFirst().orElseThrow().metricValue();
    }

    static String nextRecords(KafkaConsumer<String, String> consumer) {
        ConsumerRecords<String, String> records = ConsumerRecords.empty();
        while (records.isEmpty()) records = consumer.poll(Duration.ofSeconds(1));
        var first = records.iterator().next();
        return "offsets " + first.offset() + " to " + (first.offset() + records.count() - 1) + " of partition " + first.partition();
    }

    /** Starts a new member, which gets the partitions when the sessions of the crashed members have expired. */
    static void resume(String topic, String variant) throws Exception {
        Map<Integer, Long> firstOffsets = new TreeMap<>();
        try (var consumer = member(topic, variant)) {
            await(() -> {
                consumer.poll(Duration.ofMillis(200)).forEach(record -> firstOffsets.putIfAbsent(record.partition(), record.offset()));
                return firstOffsets.size() == 2;
            });
        }
        System.out.println(variant + ": the group resumes at " + firstOffsets + " (partition=offset)");
    }

    static KafkaConsumer<String, String> member(String topic, String variant) {
        Map<String, Object> config = Map.of("bootstrap.servers", brokers, "group.id", topic + "-" + variant, "group.protocol", "consumer",
            "auto.offset.reset", "earliest", "max.poll.records", 10, "enable.auto.commit", !variant.equals("manual-commit"),
            "auto.commit.interval.ms", 600_000); // The long interval rules out the periodic commit as the cause.
        var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(topic));
        return consumer;
    }

    /** Creates a topic with two partitions on one broker, and writes 100 records to each partition. */
    static void createTopic(String topic) throws Exception {
        List<Integer> replicas = List.of(admin.describeCluster().nodes().get().iterator().next().id());
        admin.createTopics(List.of(new NewTopic(topic, Map.of(0, replicas, 1, replicas)))).all().get();
        Map<String, Object> config = Map.of("bootstrap.servers", brokers, "max.in.flight.requests.per.connection", 1);
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            for (int i = 0; i < 200; i++) producer.send(new ProducerRecord<>(topic, i % 2, null, "order"));
        }
    }

    static ConsumerGroupDescription describe(String group) throws Exception {
        return admin.describeConsumerGroups(List.of(group)).all().get().get(group);
    }

    /** Elects another leader for the partition of an internal topic that stores the key. */
    static void moveCoordinator(String internalTopic, String key) throws Exception {
        TopicPartitionInfo before = partitionOf(internalTopic, key);
        int leader = before.leader().id();
        var partition = new TopicPartition(internalTopic, before.partition());
        var replicas = before.replicas().stream().map(Node::id).sorted(Comparator.comparing(id -> id == leader)).toList();
        admin.alterPartitionReassignments(Map.of(partition, Optional.of(new NewPartitionReassignment(replicas)))).all().get();
        admin.electLeaders(ElectionType.PREFERRED, Set.of(partition)).all().get();
        await(() -> partitionOf(internalTopic, key).leader().id() != leader);
        Thread.sleep(500); // The other brokers may apply the election slightly later.
    }

    static TopicPartitionInfo partitionOf(String internalTopic, String key) throws Exception {
        var partitions = admin.describeTopics(List.of(internalTopic)).allTopicNames().get().get(internalTopic).partitions();
        return partitions.get(Utils.abs(key.hashCode()) % partitions.size());
    }

    /** Returns whether the condition became true within the time limit. */
    static boolean within(int seconds, Callable<Boolean> condition) throws Exception {
        long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(seconds);
        while (!condition.call()) {
            if (System.nanoTime() > end) return false;
            Thread.sleep(50);
        }
        return true;
    }

    static void await(Callable<Boolean> condition) throws Exception {
        if (!within(90, condition)) throw new IllegalStateException("a step did not finish within 90 s");
    }
}
