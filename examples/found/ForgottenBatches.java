import java.io.DataInputStream;
import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.errors.RetriableException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * A broker stores three batches of an idempotent producer, but the responses are lost. After a restart, the broker has state only for
 * the last batch and rejects the retry of the first. The producer starts a new epoch and writes duplicates.
 *
 *   java -cp 'KAFKA/libs/*' ForgottenBatches.java DIRECTORY PORT
 *
 * The program starts one node with default settings in DIRECTORY, which must not exist. It uses the loopback interface, on PORT and
 * the next two ports. A proxy in front of the broker discards the responses. The program runs four cases: a control without a restart,
 * a clean restart, a crash, and a clean restart with max.in.flight.requests.per.connection=1.
 *
 * A run takes about two minutes.
 */
final class ForgottenBatches {
    private static final short PRODUCE = 0;
    private static final InetAddress LOOPBACK = InetAddress.getLoopbackAddress();
    private static volatile boolean mustDiscard;
    private static volatile Process node;

    private ForgottenBatches() {}

    public static void main(String[] args) throws Exception {
        Path directory = Files.createDirectory(Path.of(args[0])).toAbsolutePath();
        int port = Integer.parseInt(args[1]);
        String broker = "127.0.0.1:" + port;
        Path config = Files.writeString(directory.resolve("1.properties"), String.join("\n", "process.roles=broker,controller", "node.id=1",
            "listeners=PLAINTEXT://127.0.0.1:" + (port + 1) + ",CONTROLLER://127.0.0.1:" + (port + 2),
            "advertised.listeners=PLAINTEXT://" + broker, "controller.listener.names=CONTROLLER",
            "controller.quorum.voters=1@127.0.0.1:" + (port + 2), "log.dirs=" + directory.resolve("data-1")));
        Path log = directory.resolve("1.log");
        if (java(log, "kafka.tools.StorageTool", "format", "-t", Uuid.randomUuid().toString(), "-c", config.toString()).waitFor() != 0) {
            throw new IOException("cannot format the storage: see " + log);
        }
        node = java(log, "kafka.Kafka", config.toString());
        Runtime.getRuntime().addShutdownHook(new Thread(() -> node.destroyForcibly()));
        try (ServerSocket proxy = new ServerSocket(port, 50, LOOPBACK)) {
            inBackground(() -> accept(proxy, port + 1));
            // In the control, the producer retries after request.timeout.ms.
            run(broker, "control", 5, () -> null);
            run(broker, "restart", 5, () -> restart(node::destroy, log, config));
            run(broker, "crash", 5, () -> restart(node::destroyForcibly, log, config));
            run(broker, "restart-with-one-in-flight", 1, () -> restart(node::destroy, log, config));
        }
    }

    static void run(String broker, String topic, int maxInFlight, Callable<Void> fault) throws Exception {
        TopicPartition partition = new TopicPartition(topic, 0);
        Map<String, Object> config = Map.of("bootstrap.servers", broker, "enable.idempotence", true,
            "max.in.flight.requests.per.connection", maxInFlight);
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", broker));
            KafkaProducer<String, String> producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            await("the broker is running", () -> admin.describeCluster().nodes().get().size() == 1);
            admin.createTopics(List.of(new NewTopic(topic, 1, (short) 1))).all().get();
            producer.send(new ProducerRecord<>(topic, "first")).get();

            mustDiscard = true;
            List<Future<RecordMetadata>> sends = new ArrayList<>();
            for (String value : List.of("A", "B", "C")) {
                sends.add(producer.send(new ProducerRecord<>(topic, value)));
                await("the batches in flight are stored", () -> highWatermark(admin, partition) == 1 + Math.min(sends.size(), maxInFlight));
            }
            mustDiscard = false;
            fault.call();

            List<Long> offsets = new ArrayList<>();
            for (Future<RecordMetadata> send : sends) {
                offsets.add(send.get().offset());
            }
            System.out.println(topic + ": A, B and C are acknowledged at " + offsets + ", and a consumer reads " + consume(broker, partition));
        }
    }

    static Void restart(Runnable stop, Path log, Path config) throws Exception {
        stop.run();
        node.waitFor();
        node = java(log, "kafka.Kafka", config.toString());
        return null;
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

    static Process java(Path log, String... arguments) throws IOException {
        ProcessBuilder builder = new ProcessBuilder(Path.of(System.getProperty("java.home"), "bin", "java").toString(), "-Xmx512m",
            "-Dlog4j2.level=INFO", "-cp", System.getProperty("java.class.path"));
        builder.command().addAll(List.of(arguments));
        return builder.redirectErrorStream(true).redirectOutput(Redirect.appendTo(log.toFile())).start();
    }

    static Void accept(ServerSocket proxy, int brokerPort) throws IOException {
        while (true) {
            Socket client = proxy.accept();
            inBackground(() -> forward(client, brokerPort));
        }
    }

    /** Forwards one connection. After the proxy has discarded a response, it discards all later responses on that connection. */
    static Void forward(Socket client, int brokerPort) throws IOException {
        try (client; Socket broker = new Socket(LOOPBACK, brokerPort)) {
            AtomicBoolean isDiscarding = new AtomicBoolean();
            inBackground(() -> {
                try (client) {
                    while (true) {
                        ByteBuffer response = readFrame(broker);
                        if (!isDiscarding.get()) {
                            client.getOutputStream().write(response.array());
                        }
                    }
                }
            });
            while (true) {
                ByteBuffer request = readFrame(client);
                if (mustDiscard && request.getShort(4) == PRODUCE) {
                    isDiscarding.set(true);
                }
                broker.getOutputStream().write(request.array());
            }
        }
    }

    static ByteBuffer readFrame(Socket socket) throws IOException {
        DataInputStream in = new DataInputStream(socket.getInputStream());
        int size = in.readInt();
        return ByteBuffer.allocate(4 + size).putInt(size).put(in.readNBytes(size));
    }

    /** Runs a task of the proxy. The task ends with an exception when its socket closes. */
    static void inBackground(Callable<?> task) {
        Thread thread = new Thread(new FutureTask<>(task));
        thread.setDaemon(true);
        thread.start();
    }
}
