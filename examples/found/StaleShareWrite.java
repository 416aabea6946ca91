import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewPartitionReassignment;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.ElectionType;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.TopicPartitionInfo;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.common.utils.Utils;

/**
 * A write to the share coordinator times out, and its retry moves the stored start offset backward. The next partition leader then
 * delivers a record again although its acknowledgment had succeeded.
 *
 *   java -cp 'KAFKA/libs/*' StaleShareWrite.java BROKERS FAULTS
 *
 * The cluster needs brokers 1, 2 and 3 with default settings. FAULTS is a command that injects faults, such as 'sh faults.sh'. The
 * program calls the command with these arguments:
 *
 *   FAULTS freeze N    pause broker N
 *   FAULTS thaw N      resume broker N
 *
 * A run takes two minutes, including a control in which the pause is shorter than share.coordinator.write.timeout.ms.
 */
final class StaleShareWrite {
    private static final String STATE_TOPIC = "__share_group_state";

    private StaleShareWrite() {}

    public static void main(String[] args) throws Exception {
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", args[0]))) {
            run(admin, args[0], args[1], 5300);
            run(admin, args[0], args[1], 2000);
        }
    }

    static void run(Admin admin, String brokers, String faults, int pauseMs) throws Exception {
        String name = "jobs-" + System.currentTimeMillis();
        TopicPartition partition = new TopicPartition(name, 0);
        Uuid topicId = admin.createTopics(List.of(new NewTopic(name, 1, (short) 3))).topicId(name).get();
        AlterConfigOp earliest = new AlterConfigOp(new ConfigEntry("share.auto.offset.reset", "earliest"), AlterConfigOp.OpType.SET);
        admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, name), List.of(earliest))).all().get();
        try (KafkaProducer<String, String> producer =
                new KafkaProducer<>(Map.of("bootstrap.servers", brokers), new StringSerializer(), new StringSerializer());
            KafkaShareConsumer<String, String> a = consumer(brokers, name);
            KafkaShareConsumer<String, String> b = consumer(brokers, name);
            KafkaShareConsumer<String, String> c = consumer(brokers, name)) {
            // The first record makes the cluster create the state topic.
            producer.send(new ProducerRecord<>(name, "warm-up")).get();
            accept(a, 60);
            a.commitSync();

            // The paused broker is a follower of the state partition, and it is neither the partition leader nor the active controller.
            List<TopicPartitionInfo> state = admin.describeTopics(List.of(STATE_TOPIC)).allTopicNames().get().get(STATE_TOPIC).partitions();
            int coordinator = state.get(Utils.abs((name + ":" + topicId + ":0").hashCode()) % state.size()).leader().id();
            int controller = admin.describeMetadataQuorum().quorumInfo().get().leaderId();
            int paused = Stream.of(1, 2, 3).filter(id -> id != coordinator && id != controller).findFirst().orElseThrow();
            int first = paused % 3 + 1, second = first % 3 + 1;
            move(admin, partition, List.of(first, second));

            List<String> held = new ArrayList<>();
            for (KafkaShareConsumer<String, String> member : List.of(a, b, c)) {
                producer.send(new ProducerRecord<>(name, "job")).get();
                held.addAll(accept(member, 20));
            }
            System.out.println("a, b and c hold " + held + ", and broker " + paused + " is paused for " + pauseMs + " ms");
            fault(faults, "freeze " + paused);
            try {
                b.commitAsync();
                Thread.sleep(pauseMs);
            } finally {
                fault(faults, "thaw " + paused);
            }
            System.out.println("errors of a's commit: " + a.commitSync().values() + ", of c's commit: " + c.commitSync().values());
            Thread.sleep(5000);
            move(admin, partition, List.of(second, first));
            System.out.println("after a leader change, a receives " + accept(a, 15));
        }
    }

    static KafkaShareConsumer<String, String> consumer(String brokers, String name) {
        Map<String, Object> config = Map.of("bootstrap.servers", brokers, "group.id", name,
            "share.acknowledgement.mode", "explicit", "share.acquire.mode", "record_limit", "max.poll.records", 1);
        KafkaShareConsumer<String, String> consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(name));
        return consumer;
    }

    /** Waits for a record and accepts it. The consumer sends the acknowledgment with its next commit. */
    static List<String> accept(KafkaShareConsumer<String, String> consumer, int seconds) {
        ConsumerRecords<String, String> records = ConsumerRecords.empty();
        for (long end = System.nanoTime() + seconds * 1_000_000_000L; records.isEmpty() && System.nanoTime() < end; ) {
            records = consumer.poll(Duration.ofSeconds(1));
        }
        List<String> received = new ArrayList<>();
        for (ConsumerRecord<String, String> record : records) {
            consumer.acknowledge(record);
            received.add("offset " + record.offset() + " (delivery " + record.deliveryCount().orElseThrow() + ")");
        }
        return received;
    }

    /** Reassigns the partition and makes the first replica its leader. */
    static void move(Admin admin, TopicPartition partition, List<Integer> replicas) throws Exception {
        admin.alterPartitionReassignments(Map.of(partition, Optional.of(new NewPartitionReassignment(replicas)))).all().get();
        Thread.sleep(2000);
        admin.electLeaders(ElectionType.PREFERRED, Set.of(partition)).partitions().get();
        Thread.sleep(2000);
    }

    static void fault(String command, String arguments) throws IOException, InterruptedException {
        int status = new ProcessBuilder("sh", "-c", command + " " + arguments).inheritIO().start().waitFor();
        if (status != 0) {
            throw new IOException(command + " " + arguments + " exited with status " + status);
        }
    }
}
