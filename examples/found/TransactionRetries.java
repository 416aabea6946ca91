import java.io.DataInputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewPartitionReassignment;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.ElectionType;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.TopicPartitionInfo;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.RequestHeader;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.common.utils.Utils;

/**
 * Shows two ways in which a retried request stops a transactional producer.
 *
 *   java -cp 'KAFKA/libs/*' TransactionRetries.java BROKERS PROXY_PORT produce|epoch
 *
 * produce: A Produce request arrives after its retry was committed, and the following transactions fail. In the control, the request
 *          is lost.
 * epoch:   The response to an epoch bump is lost, and a new coordinator fences the producer. In the control, the coordinator does not
 *          move. This case reassigns a partition of __transaction_state, which must have at least two replicas.
 *
 * Both bugs need the older transaction protocol, which this command selects:
 *
 *   kafka-features.sh --bootstrap-server BROKERS downgrade --feature transaction.version=1
 *
 * The brokers must advertise the address 127.0.0.1. The program's proxy listens on one port per broker, starting at PROXY_PORT. The
 * program was tested with the jars of Kafka 4.3.0, and a run takes up to 40 s.
 */
final class TransactionRetries {
    private static String topic;
    private static Admin admin;
    private static Proxy proxy;

    private TransactionRetries() {}

    public static void main(String[] args) throws Exception {
        topic = "orders-" + System.currentTimeMillis();
        admin = Admin.create(Map.of("bootstrap.servers", args[0]));
        proxy = new Proxy(Integer.parseInt(args[1]));
        admin.createTopics(List.of(new NewTopic(topic, 1, (short) 1))).all().get();
        switch (args[2]) {
            case "produce" -> {
                lateProduce(true, false);
                lateProduce(true, true);
                lateProduce(false, false);
            }
            case "epoch" -> {
                lostEpoch(true);
                lostEpoch(false);
            }
            default -> System.err.println("unknown case " + args[2] + ": expected produce or epoch");
        }
        admin.deleteTopics(List.of(topic)).all().get();
        admin.close();
    }

    static void lateProduce(boolean arrives, boolean flushes) throws Exception {
        System.out.println((arrives ? "The delayed request arrives" : "Control: the delayed request is lost")
            + (flushes ? ", and the application calls flush() before each commit:" : ":"));
        var committed = new CountDownLatch(1);
        var finished = new CountDownLatch(1);
        proxy.rules = Map.of(ApiKeys.PRODUCE, (request, forward) -> {
            proxy.rules = Map.of();
            committed.await();
            if (arrives) System.out.println("  the late request gets " + forward.call().errorCounts().keySet());
            finished.countDown();
            return false;
        });
        try (var producer = producer()) {
            System.out.println("  the first transaction: " + transact(producer, "order", flushes));
            Thread.sleep(1000); // The coordinator writes the marker after it has responded.
            committed.countDown();
            finished.await();
            Map<String, Integer> results = new TreeMap<>();
            for (int i = 0; i < 20; i++) results.merge(transact(producer, "order", flushes), 1, Integer::sum);
            System.out.println("  the next 20 transactions: " + results);
        }
        restart();
    }

    static void lostEpoch(boolean moves) throws Exception {
        System.out.println(moves ? "The coordinator moves before the retry:" : "Control: the coordinator does not move:");
        try (var producer = producer()) {
            System.out.println("  the first transaction: " + transact(producer, "order", false));
            proxy.rules = Map.of(ApiKeys.INIT_PRODUCER_ID, (request, forward) -> {
                if (!forward.call().errorCounts().containsKey(Errors.NONE)) return true;
                proxy.rules = Map.of();
                System.out.println("  the InitProducerId response is lost");
                if (moves) moveCoordinator("__transaction_state", topic);
                return false;
            });
            // After a failed send, the producer bumps its epoch as part of the abort.
            System.out.println("  a transaction with an oversized record: " + transact(producer, "x".repeat(2_000_000), false));
            System.out.println("  the next transaction: " + transact(producer, "order", false));
        } catch (KafkaException error) {
            System.out.println("  the abort fails: " + error);
        }
        proxy.rules = Map.of();
        restart();
    }

    static void restart() {
        try (var producer = producer()) {
            System.out.println("  a transaction of a new producer: " + transact(producer, "order", false));
        }
    }

    /** Sends one record in a transaction, and aborts the transaction if the commit fails. */
    static String transact(KafkaProducer<String, String> producer, String value, boolean flushes) {
        producer.beginTransaction();
        try {
            producer.send(new ProducerRecord<>(topic, value));
            if (flushes) producer.flush();
            producer.commitTransaction();
            return "committed";
        } catch (KafkaException error) {
            producer.abortTransaction();
            String cause = error.getCause() == null ? "" : " caused by " + error.getCause().getClass().getSimpleName();
            return "aborted after " + error.getClass().getSimpleName() + cause;
        }
    }

    static KafkaProducer<String, String> producer() {
        Map<String, Object> config = Map.of("bootstrap.servers", proxy.address, "transactional.id", topic, "request.timeout.ms", 4000);
        var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
        producer.initTransactions();
        return producer;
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

    /** Decides when the proxy forwards a request. If the result is false, the proxy closes the connection instead of responding. */
    interface Rule {
        boolean apply(AbstractRequest request, Callable<AbstractResponse> forward) throws Exception;
    }

    /** Listens on one port for each broker, and applies a rule to the requests of one API. */
    static final class Proxy {
        final Map<Integer, Integer> ports = new HashMap<>();
        final String address;
        volatile Map<ApiKeys, Rule> rules = Map.of();

        Proxy(int firstPort) throws Exception {
            address = "127.0.0.1:" + firstPort;
            for (Node node : admin.describeCluster().nodes().get()) ports.put(node.port(), firstPort + ports.size());
            for (int brokerPort : ports.keySet()) {
                ServerSocket listener = new ServerSocket(ports.get(brokerPort), 50, InetAddress.getLoopbackAddress());
                start(() -> {
                    while (true) {
                        Socket client = listener.accept();
                        start(() -> serve(client, brokerPort));
                    }
                });
            }
        }

        Void serve(Socket client, int brokerPort) throws Exception {
            try (client; Socket broker = new Socket("127.0.0.1", brokerPort)) {
                while (true) {
                    byte[] frame = readFrame(client);
                    ByteBuffer bytes = ByteBuffer.wrap(frame);
                    RequestHeader header = RequestHeader.parse(bytes);
                    var request = AbstractRequest.parseRequest(header.apiKey(), header.apiVersion(), new ByteBufferAccessor(bytes)).request;
                    var response = new CompletableFuture<byte[]>();
                    Callable<AbstractResponse> forward = () -> {
                        writeFrame(broker, frame);
                        response.complete(readFrame(broker));
                        return AbstractResponse.parseResponse(ByteBuffer.wrap(response.get()), header);
                    };
                    Rule rule = rules.get(header.apiKey());
                    if (rule != null && !rule.apply(request, forward)) return null;
                    if (!response.isDone()) forward.call();
                    writeFrame(client, withProxyAddresses(response.get()));
                }
            }
        }

        /** Replaces the brokers' ports in a response, so that the client keeps using the proxy. */
        byte[] withProxyAddresses(byte[] response) {
            String text = new String(response, StandardCharsets.ISO_8859_1);
            for (var entry : ports.entrySet()) text = text.replace(encode(entry.getKey()), encode(entry.getValue()));
            return text.getBytes(StandardCharsets.ISO_8859_1);
        }

        static String encode(int port) {
            return "127.0.0.1" + new String(ByteBuffer.allocate(4).putInt(port).array(), StandardCharsets.ISO_8859_1);
        }

        static byte[] readFrame(Socket socket) throws IOException {
            DataInputStream in = new DataInputStream(socket.getInputStream());
            return in.readNBytes(in.readInt());
        }

        static void writeFrame(Socket socket, byte[] frame) throws IOException {
            socket.getOutputStream().write(ByteBuffer.allocate(4 + frame.length).putInt(frame.length).put(frame).array());
        }

        static void start(Callable<Void> task) {
            Thread thread = new Thread(() -> {
                try {
                    task.call();
                } catch (IOException closed) {
                    // The client or the broker has closed the connection.
                } catch (Exception error) {
                    throw new IllegalStateException("the proxy failed", error);
                }
            });
            thread.setDaemon(true);
            thread.start();
        }
    }
}
