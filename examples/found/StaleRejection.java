import java.io.DataInputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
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
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewPartitionReassignment;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.ElectionType;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.ProduceRequest;
import org.apache.kafka.common.requests.RequestHeader;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * An idempotent producer sends A and B to broker 1, and the leadership moves to broker 2 and back. Broker 1 stores both records, but
 * B's response is lost. The producer retries B at broker 2, which still acts as the leader, lacks A and rejects B as out of order. The
 * producer starts a new epoch, so broker 1 stores B twice.
 *
 *   java -cp 'KAFKA/libs/*' StaleRejection.java DIRECTORY PORT
 *
 * The program starts two brokers in DIRECTORY, which must not exist. Broker 1 is also the controller. They use the loopback interface,
 * with PORT and the next five ports. A proxy delays A and B, discards B's response and holds broker 2's requests to the controller.
 * The proxy changes no message. In the control, broker 2 reaches the controller again before the retry.
 *
 * The program needs the jars of Kafka 4.3 or later, and a run takes two minutes.
 */
final class StaleRejection {
    /** The proxy listens on PORT for the controller and on PORT + N for broker N. Each server's own port is higher by this amount. */
    private static final int SERVER_OFFSET = 3;
    private static final int CONTROLLER = 0;
    private static final InetAddress LOOPBACK = InetAddress.getLoopbackAddress();
    private static final String CLUSTER = Uuid.randomUuid().toString();
    private static final Map<Integer, Process> NODES = new HashMap<>();
    private static volatile boolean delaysRecords;
    private static volatile boolean dropsResponse;
    private static volatile boolean isolatesBroker2;

    private StaleRejection() {}

    public static void main(String[] args) throws Exception {
        Path directory = Files.createDirectory(Path.of(args[0])).toAbsolutePath();
        int port = Integer.parseInt(args[1]);
        Runtime.getRuntime().addShutdownHook(new Thread(() -> NODES.values().forEach(Process::destroyForcibly)));
        for (int id : List.of(CONTROLLER, 1, 2)) {
            ServerSocket proxy = new ServerSocket(port + id, 50, LOOPBACK);
            inBackground(() -> {
                while (true) {
                    Socket client = proxy.accept();
                    inBackground(() -> forward(client, id, port + id + SERVER_OFFSET));
                }
            });
        }
        start(directory, 1, port);
        start(directory, 2, port);
        String broker = "127.0.0.1:" + (port + 1);
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", broker))) {
            run(admin, broker, false);
            run(admin, broker, true);
        }
    }

    static void run(Admin admin, String broker, boolean isControl) throws Exception {
        await("both brokers", () -> admin.describeCluster().nodes().get().size() == 2);
        System.out.println(isControl ? "Control, in which broker 2 is a follower at the retry:" : "Broker 2 still acts as the leader:");
        String topic = isControl ? "control" : "orders";
        TopicPartition partition = new TopicPartition(topic, 0);
        admin.createTopics(List.of(new NewTopic(topic, Map.of(0, List.of(1, 2), 1, List.of(2, 1))))).all().get();
        Thread.sleep(2000);
        Map<String, Object> config = Map.of("bootstrap.servers", broker, "enable.idempotence", true, "metadata.max.age.ms", 1000);
        try (KafkaProducer<String, String> producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            // This record opens the connection on which the producer later receives broker 2's metadata.
            producer.send(new ProducerRecord<>(topic, 1, null, "0")).get();
            producer.send(new ProducerRecord<>(topic, 0, null, "0")).get();
            delaysRecords = true;
            dropsResponse = true;
            Future<RecordMetadata> a = producer.send(new ProducerRecord<>(topic, 0, null, "A"));
            Thread.sleep(500);
            Future<RecordMetadata> b = producer.send(new ProducerRecord<>(topic, 0, null, "B"));
            Thread.sleep(500);
            electBroker2(admin, partition);
            Thread.sleep(3000);
            isolatesBroker2 = true;
            Thread.sleep(14_000); // The controller fences broker 2 after 9 s and elects broker 1.
            delaysRecords = false;
            System.out.println("  A is acknowledged at offset " + a.get().offset());
            isolatesBroker2 = !isControl;
            Thread.sleep(18_000); // B's request times out after a total of 30 s.
            isolatesBroker2 = false;
            System.out.println("  B is acknowledged at offset " + b.get().offset());
        }
        System.out.println("  the log contains " + read(broker, partition));
    }

    static void electBroker2(Admin admin, TopicPartition partition) throws Exception {
        admin.alterPartitionReassignments(Map.of(partition, Optional.of(new NewPartitionReassignment(List.of(2, 1))))).all().get();
        admin.electLeaders(ElectionType.PREFERRED, Set.of(partition)).all().get();
    }

    /** Forwards the requests of one connection and their responses, and prints the result of each attempt to store A or B. */
    static Void forward(Socket client, int id, int serverPort) throws Exception {
        try (client; Socket server = new Socket(LOOPBACK, serverPort)) {
            while (true) {
                ByteBuffer request = receive(client);
                RequestHeader header = RequestHeader.parse(request);
                boolean isProduce = header.apiKey() == ApiKeys.PRODUCE;
                // A broker's client IDs end with its node ID.
                boolean isFromBroker2 = id == CONTROLLER && header.clientId().endsWith("2");
                while ((isProduce && delaysRecords) || (isFromBroker2 && isolatesBroker2)) Thread.sleep(20);
                server.getOutputStream().write(request.array());
                ByteBuffer response = receive(server);
                if (isProduce) {
                    var produce = (ProduceRequest) AbstractRequest.parseRequest(header.apiKey(), header.apiVersion(),
                        new ByteBufferAccessor(request)).request;
                    var records = (MemoryRecords) produce.data().topicData().iterator().next().partitionData().get(0).records();
                    var batch = records.firstBatch();
                    char value = (char) batch.iterator().next().value().get();
                    if (value != '0') {
                        System.out.printf("  broker %d responds to %c (epoch %d, sequence %d): %s%n", id, value, batch.producerEpoch(),
                            batch.baseSequence(), AbstractResponse.parseResponse(response, header).errorCounts().keySet());
                    }
                    if (value == 'B' && dropsResponse) {
                        dropsResponse = false;
                        System.out.println("  the proxy discards that response");
                        client.getInputStream().readAllBytes(); // The producer closes the connection after its request timeout.
                        return null;
                    }
                }
                client.getOutputStream().write(response.array());
            }
        }
    }

    /** Reads one message. The returned buffer is positioned after the size field. */
    static ByteBuffer receive(Socket socket) throws IOException {
        DataInputStream in = new DataInputStream(socket.getInputStream());
        int size = in.readInt();
        return ByteBuffer.allocate(4 + size).putInt(size).put(in.readNBytes(size)).position(4);
    }

    /** Runs a task of the proxy. The task ends with an exception when its socket closes. */
    static void inBackground(Callable<?> task) {
        Thread thread = new Thread(new FutureTask<>(task));
        thread.setDaemon(true);
        thread.start();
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

    static void await(String subject, Callable<Boolean> condition) throws Exception {
        for (int attempt = 0; !condition.call(); attempt++) {
            if (attempt == 300) throw new IOException("timed out waiting for " + subject);
            Thread.sleep(200);
        }
    }

    static void start(Path directory, int id, int port) throws Exception {
        String listeners = "PLAINTEXT://127.0.0.1:%d" + (id == 1 ? ",CONTROLLER://127.0.0.1:%d" : "");
        Path config = Files.writeString(directory.resolve(id + ".properties"), String.join("\n", "node.id=" + id,
            "process.roles=" + (id == 1 ? "broker,controller" : "broker"), "log.dirs=" + directory.resolve("data-" + id),
            "listeners=" + listeners.formatted(port + id + SERVER_OFFSET, port + SERVER_OFFSET),
            "advertised.listeners=" + listeners.formatted(port + id, port),
            "controller.listener.names=CONTROLLER", "controller.quorum.voters=1@127.0.0.1:" + port));
        Path log = directory.resolve(id + ".log");
        if (java(log, "kafka.tools.StorageTool", "format", "-t", CLUSTER, "-c", config.toString()).waitFor() != 0) {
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
