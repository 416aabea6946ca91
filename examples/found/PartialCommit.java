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
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewPartitionReassignment;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.ElectionType;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.TopicPartitionInfo;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.errors.RetriableException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * A new transaction coordinator loads a PrepareCommit record that one in-sync replica lacks, and writes a commit marker to one of two
 * partitions. That replica then becomes the coordinator and aborts the transaction in the other partition.
 *
 *   java -cp 'KAFKA/libs/*' PartialCommit.java DIRECTORY PORT [control]
 *
 * The program starts a controller and three brokers with transaction.state.log.num.partitions=1 in DIRECTORY, which must not exist. They
 * use the loopback interface, on the eight ports after PORT. A proxy in front of each node delays selected requests. With the argument
 * "control", the replica receives the PrepareCommit record from the second coordinator.
 *
 * A run takes about two minutes.
 */
final class PartialCommit {
    private static final int CONTROLLER = 4;
    private static final int NODE_COUNT = 4;
    private static final short FETCH = 1;
    private static final short WRITE_TXN_MARKERS = 27;
    private static final TopicPartition STATE = new TopicPartition("__transaction_state", 0);
    private static final TopicPartition DEBITS = new TopicPartition("debits", 0);
    private static final TopicPartition CREDITS = new TopicPartition("credits", 0);
    private static final InetAddress LOOPBACK = InetAddress.getLoopbackAddress();
    private static final Map<Integer, Process> NODES = new ConcurrentHashMap<>();
    /** The routes on which the proxies hold requests, each with whether a request has arrived. */
    private static final Map<Route, Boolean> HELD = new ConcurrentHashMap<>();
    private static Path directory;

    /** The requests of one type that one client sends to one node. */
    record Route(String clientId, short apiKey, int node) {}

    private PartialCommit() {}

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
        admin.createTopics(List.of(new NewTopic(DEBITS.topic(), Map.of(0, List.of(1, 2))),
            new NewTopic(CREDITS.topic(), Map.of(0, List.of(3, 1))))).all().get();
        Map<String, Object> config = Map.of("bootstrap.servers", broker, "transactional.id", "transfer");
        KafkaProducer<String, String> producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
        try {
            producer.initTransactions();
            elect(admin, STATE, List.of(1, 2, 3));
            awaitLog(1, "Completed loading transaction metadata");
            producer.beginTransaction();
            producer.send(new ProducerRecord<>(DEBITS.topic(), "debit")).get();
            producer.send(new ProducerRecord<>(CREDITS.topic(), "credit")).get();

            holdNext(replication(3, 1));
            long size = logSize(2, STATE);
            inBackground(() -> {
                producer.commitTransaction();
                System.out.println("the commit is acknowledged");
                return null;
            });
            await("broker 2 stores the PrepareCommit record", () -> logSize(2, STATE) > size);
        } finally {
            producer.close(Duration.ZERO);
        }
        System.out.println("brokers 1 and 2 store the PrepareCommit record, and the producer stops");

        hold(new Route("broker-2-txn-marker-sender", WRITE_TXN_MARKERS, 3));
        if (!isControl) {
            hold(replication(3, 2));
        }
        elect(admin, STATE, List.of(2, 3, 1));
        await("debits has a marker", () -> highWatermark(admin, DEBITS) > 1);
        if (isControl) {
            await("broker 3 stores the PrepareCommit record", () -> logSize(3, STATE) == logSize(2, STATE));
        }
        System.out.println("broker 2 is the coordinator, and a read_committed consumer reads " + consume(broker, DEBITS));

        failOver(admin, STATE, 2);
        try (KafkaProducer<String, String> restarted = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            restarted.initTransactions();
        }
        await("credits has a marker", () -> highWatermark(admin, CREDITS) > 1);
        System.out.println("the producer restarts, and a read_committed consumer reads " + consume(broker, DEBITS) + " from debits and "
            + consume(broker, CREDITS) + " from credits");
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
            "transaction.state.log.num.partitions=1", "log.dirs=" + directory.resolve("data-" + id)));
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

    /** Runs a task that ends with an exception when its socket or producer closes. */
    static void inBackground(Callable<?> task) {
        Thread thread = new Thread(new FutureTask<>(task));
        thread.setDaemon(true);
        thread.start();
    }
}
