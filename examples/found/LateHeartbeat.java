import java.io.DataInputStream;
import java.io.IOException;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.message.ConsumerGroupHeartbeatRequestData;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.ConsumerGroupHeartbeatRequest;
import org.apache.kafka.common.requests.RequestHeader;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * With group.protocol=consumer, a member's heartbeat from its previous epoch arrives late. The heartbeat omits the partitions that the
 * member has since received, so the coordinator treats one of them as revoked and assigns it to a second owner.
 *
 *   java -cp 'KAFKA/libs/*' LateHeartbeat.java HOST:PORT
 *
 * HOST:PORT is the address of a single-broker cluster with the default heartbeat interval of 5 s. The members are real consumers, but
 * the program builds the late heartbeat itself instead of delaying it in the network. The control omits it. A run takes one minute.
 */
final class LateHeartbeat {
    private static String broker;

    private LateHeartbeat() {}

    public static void main(String[] args) throws Exception {
        broker = args[0];
        String topic = "orders-" + System.currentTimeMillis();
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", broker))) {
            admin.createTopics(List.of(new NewTopic(topic, 2, (short) 1))).all().get();
            run(topic, true);
            run(topic, false);
            admin.deleteTopics(List.of(topic)).all().get();
        }
    }

    static void run(String topic, boolean isLate) throws Exception {
        System.out.println(isLate ? "An earlier heartbeat of a arrives:" : "Control, without the late heartbeat:");
        String group = topic + "-" + isLate;
        try (Member a = new Member(group, topic); Member b = new Member(group, topic)) {
            ConsumerGroupMetadata earlier;
            try (Member first = new Member(group, topic)) {
                while (first.owned.size() < 2) first.pollFor(50);
                Thread.sleep(1200); // Kafka computes at most one assignment per second.
                a.pollFor(2000);
                earlier = a.consumer.groupMetadata();
                System.out.println("  a owns " + a.owned + " in epoch " + earlier.generationId());
            }
            while (a.owned.size() < 2) a.pollFor(50);
            a.pollFor(1200);
            System.out.println("  a owns " + a.owned + " in epoch " + a.consumer.groupMetadata().generationId());
            // Member a is now busy and does not poll. The late heartbeat must arrive before a's next regular heartbeat.
            b.pollFor(1500);
            if (isLate) {
                var heartbeat = new ConsumerGroupHeartbeatRequestData().setGroupId(group).setMemberId(earlier.memberId())
                    .setMemberEpoch(earlier.generationId()).setTopicPartitions(List.of());
                AbstractResponse response = call(new ConsumerGroupHeartbeatRequest.Builder(heartbeat).build());
                System.out.println("  the heartbeat from epoch " + earlier.generationId() + " gets " + response.errorCounts().keySet());
            }
            b.pollFor(11_000);
            System.out.println("  after b has joined, a owns " + a.owned + " and b owns " + b.owned);
            a.pollFor(1000);
            System.out.println("  after a has polled again, a owns " + a.owned);
        }
    }

    /** A consumer and the partitions that it owns according to its rebalance listener. */
    static final class Member implements ConsumerRebalanceListener, AutoCloseable {
        final Set<Integer> owned = new TreeSet<>();
        final KafkaConsumer<String, String> consumer;

        Member(String group, String topic) {
            Map<String, Object> config = Map.of("bootstrap.servers", broker, "group.id", group, "group.protocol", "consumer",
                "enable.auto.commit", false);
            consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
            consumer.subscribe(List.of(topic), this);
        }

        void pollFor(int millis) {
            long end = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(millis);
            while (System.nanoTime() < end) consumer.poll(Duration.ofMillis(50));
        }

        @Override
        public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
            partitions.forEach(it -> owned.add(it.partition()));
        }

        @Override
        public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
            partitions.forEach(it -> owned.remove(it.partition()));
        }

        @Override
        public void close() {
            consumer.close();
        }
    }

    /** Sends a request on a new connection and returns the response. */
    static AbstractResponse call(AbstractRequest request) throws IOException {
        RequestHeader header = new RequestHeader(request.apiKey(), request.version(), "late", 1);
        ByteBuffer bytes = request.serializeWithHeader(header);
        int colon = broker.lastIndexOf(':');
        try (Socket socket = new Socket(broker.substring(0, colon), Integer.parseInt(broker.substring(colon + 1)))) {
            socket.setSoTimeout(20_000);
            socket.getOutputStream().write(ByteBuffer.allocate(4 + bytes.remaining()).putInt(bytes.remaining()).put(bytes).array());
            DataInputStream in = new DataInputStream(socket.getInputStream());
            return AbstractResponse.parseResponse(ByteBuffer.wrap(in.readNBytes(in.readInt())), header);
        }
    }
}
