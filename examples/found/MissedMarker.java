import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Callable;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewPartitionReassignment;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.ElectionType;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * A follower stops after it has replicated the transactional record A. The transaction commits, a tombstone deletes A, and the leader's
 * log cleaner removes A, the commit marker and the tombstone. The follower restarts and applies the producer's next marker to A. If that
 * is an abort marker, the follower treats A as aborted. The follower has no later record with A's key, so its log cleaner has no other
 * reason to remove A.
 *
 *   java -cp 'KAFKA/libs/*' MissedMarker.java DIRECTORY PORT
 *
 * The program starts two brokers in DIRECTORY, which must not exist. Broker 1 is also the controller. They use the loopback interface,
 * with PORT and the next two ports. The program uses only ordinary clients, and shortens the delays of compaction. In one control, the
 * next transaction commits. In the other, delete.retention.ms is one day, so the follower receives the marker and the tombstone.
 *
 * A run takes about two minutes.
 */
final class MissedMarker {
    private static final long MARKER_OFFSET = 1;
    private static final String CLUSTER = Uuid.randomUuid().toString();
    private static final Map<Integer, Process> NODES = new HashMap<>();
    private static String broker;

    private MissedMarker() {}

    record Case(String topic, int deleteRetentionMs, boolean aborts, KafkaProducer<String, String> producer) {
        Case(String topic, int deleteRetentionMs, boolean aborts) {
            this(topic, deleteRetentionMs, aborts, newProducer(Map.of("bootstrap.servers", broker, "transactional.id", topic,
                "transaction.timeout.ms", 300_000)));
        }

        TopicPartition partition() {
            return new TopicPartition(topic, 0);
        }

        void begin(String value) throws Exception {
            producer.beginTransaction();
            producer.send(new ProducerRecord<>(topic, value, value)).get();
        }

        boolean returnsA(String isolation) {
            return read(partition(), isolation).contains("A");
        }
    }

    public static void main(String[] args) throws Exception {
        Path directory = Files.createDirectory(Path.of(args[0])).toAbsolutePath();
        int port = Integer.parseInt(args[1]);
        broker = "127.0.0.1:" + (port + 1);
        Runtime.getRuntime().addShutdownHook(new Thread(() -> NODES.values().forEach(Process::destroyForcibly)));
        start(directory, 1, port);
        List<Case> cases = List.of(new Case("missed-marker", 500, true), new Case("control-next-commits", 500, false),
            new Case("control-long-retention", 86_400_000, true));
        cases.forEach(it -> it.producer.initTransactions()); // Broker 1 is alone, so it becomes the transaction coordinator.
        start(directory, 2, port);
        Map<String, Object> config = Map.of("bootstrap.servers", broker);
        try (Admin admin = Admin.create(config); KafkaProducer<String, String> plain = newProducer(config)) {
            await("both brokers", () -> admin.describeCluster().nodes().get().size() == 2);
            for (Case it : cases) {
                Map<String, String> settings = Map.of("cleanup.policy", "compact", "segment.ms", "100", "min.cleanable.dirty.ratio", "0",
                    "min.compaction.lag.ms", "8000", "delete.retention.ms", String.valueOf(it.deleteRetentionMs));
                admin.createTopics(List.of(new NewTopic(it.topic, Map.of(0, List.of(1, 2))).configs(settings))).all().get();
                it.begin("A");
            }
            NODES.get(2).destroy();
            NODES.get(2).waitFor();
            cases.forEach(it -> it.producer.commitTransaction());
            Thread.sleep(2000); // The coordinator writes the markers after it has responded.
            for (Case it : cases) {
                System.out.println(it.topic + ": on broker 1, read_committed returns A: " + it.returnsA("read_committed"));
                plain.send(new ProducerRecord<>(it.topic, "A", null)).get();
            }
            rollSegments(plain, cases);
            for (Case it : cases) it.begin("B");
            Thread.sleep(12_000);

            // Suspend compaction, so that broker 2 receives the next marker and can be read before it compacts its log.
            setCompactionLag(admin, cases, 3_600_000);
            for (Case it : cases) {
                if (it.aborts) it.producer.abortTransaction();
                else it.producer.commitTransaction();
                it.producer.close();
            }
            start(directory, 2, port);
            for (Case it : cases) {
                await("broker 2 to join the ISR",
                    () -> admin.describeTopics(List.of(it.topic)).allTopicNames().get().get(it.topic).partitions().get(0).isr().size() == 2);
                electBroker2(admin, it.partition());
                Thread.sleep(2000);
                System.out.println(it.topic + ": broker 2 has A: " + it.returnsA("read_uncommitted") + ", has its commit marker: "
                    + hasMarker(directory.resolve("data-2/" + it.partition())) + ", read_committed returns A: " + it.returnsA("read_committed"));
            }
            setCompactionLag(admin, cases, 0);
            rollSegments(plain, cases);
            for (Case it : cases) System.out.println(it.topic + ": after compaction, broker 2 has A: " + it.returnsA("read_uncommitted"));
        }
    }

    static KafkaProducer<String, String> newProducer(Map<String, Object> config) {
        return new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
    }

    /** Writes several segments, because the log cleaner needs several passes to remove a marker. */
    static void rollSegments(KafkaProducer<String, String> producer, List<Case> cases) throws Exception {
        for (int count = 0; count < 8; count++) {
            for (Case it : cases) producer.send(new ProducerRecord<>(it.topic, "filler", "filler")).get();
            Thread.sleep(1000);
        }
    }

    static void setCompactionLag(Admin admin, List<Case> cases, int millis) throws Exception {
        var change = new AlterConfigOp(new ConfigEntry("min.compaction.lag.ms", String.valueOf(millis)), AlterConfigOp.OpType.SET);
        for (Case it : cases) {
            admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.TOPIC, it.topic), List.of(change))).all().get();
        }
        Thread.sleep(1000);
    }

    /** Returns whether a replica has a batch at the offset of A's commit marker. Each batch starts with its offset and its length. */
    static boolean hasMarker(Path replica) throws IOException {
        try (var segments = Files.newDirectoryStream(replica, "*.log")) {
            for (Path segment : segments) {
                ByteBuffer batches = ByteBuffer.wrap(Files.readAllBytes(segment));
                while (batches.hasRemaining()) {
                    if (batches.getLong() == MARKER_OFFSET) return true;
                    int length = batches.getInt();
                    batches.position(batches.position() + length);
                }
            }
        }
        return false;
    }

    static void electBroker2(Admin admin, TopicPartition partition) throws Exception {
        admin.alterPartitionReassignments(Map.of(partition, Optional.of(new NewPartitionReassignment(List.of(2, 1))))).all().get();
        admin.electLeaders(ElectionType.PREFERRED, Set.of(partition)).all().get();
    }

    static List<String> read(TopicPartition partition, String isolation) {
        Map<String, Object> config = Map.of("bootstrap.servers", broker, "isolation.level", isolation, "fetch.max.wait.ms", 50);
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

    static void await(String subject, Callable<Boolean> condition) throws Exception {
        for (int attempt = 0; !condition.call(); attempt++) {
            if (attempt == 300) throw new IOException("timed out waiting for " + subject);
            Thread.sleep(200);
        }
    }

    static void start(Path directory, int id, int port) throws Exception {
        Path config = Files.writeString(directory.resolve(id + ".properties"), String.join("\n", "node.id=" + id,
            "process.roles=" + (id == 1 ? "broker,controller" : "broker"), "log.dirs=" + directory.resolve("data-" + id),
            "listeners=PLAINTEXT://127.0.0.1:" + (port + id) + (id == 1 ? ",CONTROLLER://127.0.0.1:" + port : ""),
            "controller.listener.names=CONTROLLER", "controller.quorum.voters=1@127.0.0.1:" + port, "log.cleaner.backoff.ms=200",
            "transaction.state.log.num.partitions=1", "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1"));
        Path log = directory.resolve(id + ".log");
        if (java(log, "kafka.tools.StorageTool", "format", "--ignore-formatted", "-t", CLUSTER, "-c", config.toString()).waitFor() != 0) {
            throw new IOException("cannot format the storage of node " + id + ": see " + log);
        }
        NODES.put(id, java(log, "kafka.Kafka", config.toString()));
    }

    static Process java(Path log, String... arguments) throws IOException {
        ProcessBuilder builder = new ProcessBuilder(Path.of(System.getProperty("java.home"), "bin", "java").toString(), "-Xmx512m",
            "-Dlog4j2.level=INFO", "-cp", System.getProperty("java.class.path"));
        builder.command().addAll(List.of(arguments));
        return builder.redirectErrorStream(true).redirectOutput(log.toFile()).start();
    }
}
