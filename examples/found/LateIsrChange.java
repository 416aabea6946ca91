import java.io.DataInputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.TopicPartitionInfo;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * A leader's request to add a follower to the ISR is delayed, and the controller rejects the retry. The leader therefore stops waiting
 * for the follower. The controller then applies the delayed request and elects the follower, which lacks acknowledged records.
 *
 *   java -cp 'KAFKA/libs/*' LateIsrChange.java DIRECTORY PORT [control]
 *
 * The program starts a controller and three brokers with default settings in DIRECTORY, which must not exist. They listen on the
 * loopback interface, on PORT and the next four ports. A proxy in front of the controller delays one AlterPartition request, as TCP
 * does when it retransmits. With the argument "control", the proxy discards that request. The program needs the kill command.
 *
 * A run takes about two minutes.
 */
final class LateIsrChange {
    private static final int CONTROLLER = 4;
    private static final short ALTER_PARTITION = 56;
    private static final InetAddress LOOPBACK = InetAddress.getLoopbackAddress();
    private static final TopicPartition PARTITION = new TopicPartition("orders", 0);
    private static final Map<Integer, Process> NODES = new HashMap<>();
    private static final AtomicBoolean MUST_DELAY = new AtomicBoolean();
    private static final CompletableFuture<Callable<Void>> DELAYED = new CompletableFuture<>();

    private LateIsrChange() {}

    public static void main(String[] args) throws Exception {
        Path directory = Files.createDirectory(Path.of(args[0])).toAbsolutePath();
        int port = Integer.parseInt(args[1]);
        Runtime.getRuntime().addShutdownHook(new Thread(() -> NODES.values().forEach(Process::destroyForcibly)));
        try (ServerSocket proxy = new ServerSocket(port, 50, LOOPBACK)) {
            inBackground(() -> accept(proxy, port + CONTROLLER));
            String cluster = Uuid.randomUuid().toString();
            for (int id : List.of(CONTROLLER, 1, 2, 3)) {
                start(directory, cluster, id, port);
            }
            run("127.0.0.1:" + (port + 2), args.length > 2);
        }
    }

    static void run(String broker, boolean isControl) throws Exception {
        await(broker, admin -> admin.describeCluster().nodes().get().size() == 3);
        NewTopic topic = new NewTopic(PARTITION.topic(), Map.of(0, List.of(1, 3, 2))).configs(Map.of("min.insync.replicas", "2"));
        query(broker, admin -> admin.createTopics(List.of(topic)).all().get());
        Thread.sleep(3000);
        signal("STOP", 3);
        Thread.sleep(15000);
        await(broker, admin -> describe(admin).isr().size() == 2);

        MUST_DELAY.set(true);
        signal("CONT", 3);
        Callable<Void> delivery = DELAYED.get(60, TimeUnit.SECONDS);
        signal("STOP", 3);
        System.out.println("the request that adds broker 3 to the ISR is delayed, and broker 3 is paused again");
        // The leader retries after request.timeout.ms, when broker 3 is fenced.
        Thread.sleep(35000);
        Map<String, Object> config = Map.of("bootstrap.servers", broker, "acks", "all");
        try (KafkaProducer<String, String> producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            for (int count = 0; count < 10; count++) {
                producer.send(new ProducerRecord<>(PARTITION.topic(), "order")).get();
            }
        }
        System.out.println("10 records are acknowledged with acks=all: " + query(broker, LateIsrChange::state));

        signal("STOP", 1);
        signal("CONT", 3);
        Thread.sleep(4000);
        if (!isControl) {
            delivery.call();
        }
        Thread.sleep(15000);
        System.out.println("broker 1 is paused, and the request is " + (isControl ? "discarded: " : "delivered: ")
            + query(broker, LateIsrChange::state));
    }

    static TopicPartitionInfo describe(Admin admin) throws Exception {
        return admin.describeTopics(List.of(PARTITION.topic())).allTopicNames().get().get(PARTITION.topic()).partitions().get(0);
    }

    static String state(Admin admin) throws Exception {
        TopicPartitionInfo info = describe(admin);
        long end = admin.listOffsets(Map.of(PARTITION, OffsetSpec.latest())).partitionResult(PARTITION).get().offset();
        return "leader " + info.leader().id() + ", ISR " + info.isr().stream().map(Node::id).toList() + ", high watermark " + end;
    }

    interface Query<T> {
        T run(Admin admin) throws Exception;
    }

    /** Runs a query with a new client, which does not know the paused brokers. */
    static <T> T query(String broker, Query<T> query) throws Exception {
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", broker))) {
            return query.run(admin);
        }
    }

    static void await(String broker, Query<Boolean> condition) throws Exception {
        for (int attempt = 0; !query(broker, condition); attempt++) {
            if (attempt == 60) {
                throw new IOException("the cluster did not reach the expected state");
            }
            Thread.sleep(1000);
        }
    }

    static void start(Path directory, String cluster, int id, int port) throws Exception {
        String role = id == CONTROLLER
            ? "process.roles=controller\nlisteners=CONTROLLER://127.0.0.1:%d\nadvertised.listeners=CONTROLLER://127.0.0.1:%d"
            : "process.roles=broker\nlisteners=PLAINTEXT://127.0.0.1:%d";
        Path config = Files.writeString(directory.resolve(id + ".properties"), String.join("\n", role.formatted(port + id, port),
            "node.id=" + id, "controller.listener.names=CONTROLLER", "controller.quorum.voters=" + CONTROLLER + "@127.0.0.1:" + port,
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
        return builder.redirectErrorStream(true).redirectOutput(log.toFile()).start();
    }

    static void signal(String name, int id) throws Exception {
        if (new ProcessBuilder("sh", "-c", "kill -" + name + " " + NODES.get(id).pid()).inheritIO().start().waitFor() != 0) {
            throw new IOException("cannot send SIG" + name + " to broker " + id);
        }
    }

    static Void accept(ServerSocket proxy, int controllerPort) throws IOException {
        while (true) {
            Socket client = proxy.accept();
            inBackground(() -> forward(client, controllerPort));
        }
    }

    /** Forwards the requests of one connection, unless a request must be delayed. That request keeps its connection open. */
    static Void forward(Socket client, int controllerPort) throws Exception {
        try (client; Socket controller = new Socket(LOOPBACK, controllerPort)) {
            inBackground(() -> controller.getInputStream().transferTo(client.getOutputStream()));
            DataInputStream requests = new DataInputStream(client.getInputStream());
            OutputStream out = controller.getOutputStream();
            while (true) {
                int size = requests.readInt();
                ByteBuffer request = ByteBuffer.allocate(4 + size).putInt(size).put(requests.readNBytes(size));
                if (request.getShort(4) == ALTER_PARTITION && MUST_DELAY.getAndSet(false)) {
                    DELAYED.complete(() -> {
                        out.write(request.array());
                        return null;
                    });
                    Thread.sleep(Long.MAX_VALUE);
                }
                out.write(request.array());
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
