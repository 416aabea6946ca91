import java.io.DataInputStream;
import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewPartitionReassignment;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.ElectionType;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.TopicPartitionInfo;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.errors.RetriableException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Leadership moves from broker 1 to broker 2 and back, and broker 1 applies both changes at once. Broker 1 therefore keeps the log end
 * offset that it recorded for broker 3, which has truncated its log in the meantime. It acknowledges a record that broker 3 lacks, and
 * the record is lost when broker 3 is elected.
 *
 *   java -cp 'KAFKA/libs/*' StaleFollowerProgress.java DIRECTORY PORT [control]
 *
 * The program starts a controller and three brokers with default settings in DIRECTORY, which must not exist. They use the loopback
 * interface, on the eight ports after PORT. A proxy in front of each node delays selected requests. With the argument "control", broker 1
 * receives each change without a delay.
 *
 * A run takes about two minutes.
 */
final class StaleFollowerProgress {
    private static final int CONTROLLER = 4;
    private static final int NODE_COUNT = 4;
    private static final short FETCH = 1;
    private static final short PRODUCE = 0;
    private static final Route PRODUCE_TO_2 = new Route("shop", PRODUCE, 2);
    private static final Route METADATA_OF_1 = new Route("raft-client-1", FETCH, CONTROLLER);
    private static final TopicPartition PARTITION = new TopicPartition("orders", 0);
    private static final InetAddress LOOPBACK = InetAddress.getLoopbackAddress();
    private static final Map<Integer, Process> NODES = new ConcurrentHashMap<>();
    /** The routes on which the proxies hold requests, each with whether a request has arrived. */
    private static final Map<Route, Boolean> HELD = new ConcurrentHashMap<>();
    private static Path directory;

    /** The requests of one type that one client sends to one node. */
    record Route(String clientId, short apiKey, int node) {}

    private StaleFollowerProgress() {}

    public static void main(String[] args) throws Exception {
        directory = Files.createDirectory(Path.of(args[0])).toAbsolutePath();
        int port = Integer.parseInt(args[1]);
        Runtime.getRuntime().addShutdownHook(new Thread(() -> NODES.values().forEach(Process::destroyForcibly)));
        String cluster = Uuid.randomUuid().toString();
        for (int id : List.of(CONTROLLER, 1, 2, 3)) {
            ServerSocket proxy = new ServerSocket(port + id, 50, LOOPBACK);
            inBackground(() -> accept(proxy, id));
            start(cluster, id, port);
        }
        String broker = "127.0.0.1:" + (port + 3);
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", broker))) {
            await("three brokers are running", () -> admin.describeCluster().nodes().get().size() == 3);
            run(admin, broker, args.length > 2);
        }
    }

    static void run(Admin admin, String broker, boolean isControl) throws Exception {
        NewTopic topic = new NewTopic(PARTITION.topic(), Map.of(0, List.of(1, 3, 2))).configs(Map.of("min.insync.replicas", "2"));
        admin.createTopics(List.of(topic)).all().get();
        Map<String, Object> config = Map.of("bootstrap.servers", broker, "client.id", "shop", "acks", "all");
        try (KafkaProducer<String, String> producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            producer.send(new ProducerRecord<>(PARTITION.topic(), "first")).get();
            long initialSize = logSize(1, PARTITION);
            // These routes are used only in the control. Holding them gives the replicas the same logs in both runs.
            hold(replication(1, 2));
            hold(PRODUCE_TO_2);

            holdNext(replication(2, 1));
            Future<RecordMetadata> send = producer.send(new ProducerRecord<>(PARTITION.topic(), "A"));
            await("broker 3 stores A", () -> logSize(3, PARTITION) > initialSize);
            // The next fetch reports the new log end offset of broker 3.
            Thread.sleep(1500);
            holdNext(replication(3, 1));
            if (!isControl) {
                holdNext(METADATA_OF_1);
            }

            elect(admin, PARTITION, List.of(2, 1, 3));
            await("broker 3 truncates A", () -> logSize(3, PARTITION) == initialSize);
            System.out.println("broker 2 is elected, and broker 3 truncates A");
            elect(admin, PARTITION, List.of(1, 3, 2));
            HELD.remove(METADATA_OF_1);
            awaitLog(1, "starts at leader epoch 2");
            awaitLog(2, "starts at leader epoch 2");
            HELD.remove(PRODUCE_TO_2);
            HELD.remove(replication(2, 1));
            await("broker 2 stores A", () -> logSize(2, PARTITION) > initialSize);
            Thread.sleep(3000);
            System.out.println("broker 1 is elected again, A is " + (send.isDone() ? "acknowledged" : "not acknowledged") + ", and broker 3 "
                + (logSize(3, PARTITION) == initialSize ? "lacks A" : "has A"));
            if (send.isDone()) {
                System.out.println("the high watermark is " + highWatermark(admin, PARTITION) + ", and a consumer reads "
                    + consume(broker, PARTITION));
            }

            failOver(admin, PARTITION, 1);
            System.out.println("A was acknowledged at offset " + send.get().offset());
            long last = producer.send(new ProducerRecord<>(PARTITION.topic(), "last")).get().offset();
            System.out.println("the last record is acknowledged at offset " + last + ", and a consumer reads " + consume(broker, PARTITION));
        }
    }

    /** Reorders the replicas and elects the first. If that broker fails, the controller elects the next in-sync replica in this order. */
    static void elect(Admin admin, TopicPartition partition, List<Integer> replicas) throws Exception {
        admin.alterPartitionReassignments(Map.of(partition, Optional.of(new NewPartitionReassignment(replicas)))).all().get();
        // The result for the partition is ignored, because the broker may already be the leader.
        admin.electLeaders(ElectionType.PREFERRED, Set.of(partition)).partitions().get();
    }

    static long logSize(int id, TopicPartition partition) throws IOException {
        return Files.size(directory.resolve("data-" + id).resolve(partition.toString()).resolve("00000000000000000000.log"));
    }

    static void awaitLog(int id, String text) throws Exception {
        await("broker " + id + " logs: " + text, () -> Files.readString(directory.resolve(id + ".log")).contains(text));
    }

    /** Kills the leader of a partition, and waits for the next leader. */
    static void failOver(Admin admin, TopicPartition partition, int leader) throws Exception {
        NODES.get(leader).destroyForcibly().waitFor();
        await("another broker leads " + partition, () -> {
            TopicPartitionInfo info = describe(admin, partition);
            if (info.leader() == null || info.leader().id() == leader) {
                return false;
            }
            System.out.println("broker " + leader + " is killed, and " + partition + " has leader " + info.leader().id() + " and ISR "
                + info.isr().stream().map(Node::id).toList());
            return true;
        });
    }

    static TopicPartitionInfo describe(Admin admin, TopicPartition partition) throws Exception {
        String topic = partition.topic();
        return admin.describeTopics(List.of(topic)).allTopicNames().get().get(topic).partitions().get(partition.partition());
    }

    /** Returns the values that a read_committed consumer receives from a partition. */
    static List<String> consume(String broker, TopicPartition partition) throws Exception {
        Map<String, Object> config = Map.of("bootstrap.servers", broker, "isolation.level", "read_committed", "auto.offset.reset", "earliest");
        try (KafkaConsumer<String, String> consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.assign(List.of(partition));
            long end = consumer.endOffsets(List.of(partition)).get(partition);
            List<String> values = new ArrayList<>();
            await("the consumer reaches offset " + end, () -> {
                consumer.poll(Duration.ofMillis(200)).forEach(record -> values.add(record.value()));
                return consumer.position(partition) >= end;
            });
            return values;
        }
    }

    static long highWatermark(Admin admin, TopicPartition partition) throws Exception {
        return admin.listOffsets(Map.of(partition, OffsetSpec.latest())).partitionResult(partition).get().offset();
    }

    static void await(String description, Callable<Boolean> condition) throws Exception {
        for (long start = System.nanoTime(); System.nanoTime() - start < TimeUnit.MINUTES.toNanos(2); Thread.sleep(200)) {
            try {
                if (condition.call()) {
                    return;
                }
            } catch (ExecutionException error) {
                if (!(error.getCause() instanceof RetriableException)) {
                    throw error;
                }
            }
        }
        throw new IOException("timed out waiting until " + description);
    }

    static void start(String cluster, int id, int port) throws Exception {
        String listener = (id == CONTROLLER ? "CONTROLLER" : "PLAINTEXT") + "://127.0.0.1:";
        Path config = Files.writeString(directory.resolve(id + ".properties"), String.join("\n", "node.id=" + id,
            "process.roles=" + (id == CONTROLLER ? "controller" : "broker"), "controller.listener.names=CONTROLLER",
            "listeners=" + listener + (port + id + NODE_COUNT), "advertised.listeners=" + listener + (port + id),
            "controller.quorum.voters=" + CONTROLLER + "@127.0.0.1:" + (port + CONTROLLER),
            "log.dirs=" + directory.resolve("data-" + id)));
        Path log = directory.resolve(id + ".log");
        if (java(log, "kafka.tools.StorageTool", "format", "-t", cluster, "-c", config.toString()).waitFor() != 0) {
            throw new IOException("cannot format the storage of node " + id + ": see " + log);
        }
        NODES.put(id, java(log, "kafka.Kafka", config.toString()));
    }

    static Process java(Path log, String... arguments) throws IOException {
        ProcessBuilder builder = new ProcessBuilder(Path.of(System.getProperty("java.home"), "bin", "java").toString(), "-Xmx512m",
            "-Dlog4j2.level=INFO", "-cp", System.getProperty("java.class.path"));
        builder.command().addAll(List.of(arguments));
        return builder.redirectErrorStream(true).redirectOutput(Redirect.appendTo(log.toFile())).start();
    }

    static Route replication(int follower, int leader) {
        return new Route("broker-" + follower + "-fetcher-0", FETCH, leader);
    }

    static void hold(Route route) {
        HELD.putIfAbsent(route, false);
    }

    /** Holds a route and waits for its next request, which shows that the previous request has ended. */
    static void holdNext(Route route) throws Exception {
        hold(route);
        await("a request arrives on " + route, () -> HELD.get(route));
    }

    static Void accept(ServerSocket proxy, int id) throws IOException {
        while (true) {
            Socket client = proxy.accept();
            inBackground(() -> forward(client, id, proxy.getLocalPort() + NODE_COUNT));
        }
    }

    /** Forwards one connection in order. A request waits for as long as its route is held. */
    static Void forward(Socket client, int id, int port) throws Exception {
        try (client; Socket node = new Socket(LOOPBACK, port)) {
            inBackground(() -> {
                try (client) {
                    return node.getInputStream().transferTo(client.getOutputStream());
                }
            });
            DataInputStream requests = new DataInputStream(client.getInputStream());
            while (true) {
                int size = requests.readInt();
                ByteBuffer request = ByteBuffer.allocate(4 + size).putInt(size).put(requests.readNBytes(size));
                String clientId = new String(request.array(), 14, Math.max(0, request.getShort(12)), StandardCharsets.UTF_8);
                Route route = new Route(clientId, request.getShort(4), id);
                while (HELD.replace(route, true) != null) {
                    Thread.sleep(20);
                }
                node.getOutputStream().write(request.array());
            }
        }
    }

    /** Runs a task of the proxy. The task ends with an exception when its socket closes. */
    static void inBackground(Callable<?> task) {
        Thread thread = new Thread(new FutureTask<>(task));
        thread.setDaemon(true);
        thread.start();
    }
}
