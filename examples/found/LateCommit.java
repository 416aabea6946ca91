import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;

/**
 * A consumer cannot reach its coordinator for 35 s. One commit times out, and the consumer commits later offsets on a new
 * connection. TCP then delivers the old commit, which moves the committed offset backward. After a restart, the consumer
 * reprocesses records.
 *
 *   java -cp 'KAFKA/libs/*' LateCommit.java BROKERS FAULTS [PROTOCOL]
 *
 * PROTOCOL is the consumer's group.protocol (default: classic). The cluster needs brokers 1, 2 and 3. FAULTS is a command that
 * injects faults, such as 'sh faults.sh'. The program calls the command with these arguments:
 *
 *   FAULTS cut-client N    drop all packets between this machine and broker N, without sending a TCP reset
 *   FAULTS heal            restore the network
 *
 * A run takes about 90 s.
 */
class LateCommit {
    static final long START = System.nanoTime();

    public static void main(String[] args) throws Exception {
        String topic = "orders-" + System.currentTimeMillis();
        var partition = new TopicPartition(topic, 0);
        var settings = Map.<String, Object>of("bootstrap.servers", args[0], "group.id", topic,
            "enable.auto.commit", "false", "auto.offset.reset", "earliest", "max.poll.records", "1",
            "group.protocol", args.length > 2 ? args[2] : "classic", // all else is Kafka's default
            "key.deserializer", "org.apache.kafka.common.serialization.StringDeserializer",
            "value.deserializer", "org.apache.kafka.common.serialization.StringDeserializer");
        try (var admin = Admin.create(Map.of("bootstrap.servers", args[0]))) {
            admin.createTopics(List.of(new NewTopic(topic + "-first", 1, (short) 3))).all().get();
            int coordinator;
            try (var consumer = new KafkaConsumer<String, String>(settings)) { // so that the group has a coordinator
                consumer.subscribe(List.of(topic + "-first"));
                consumer.poll(Duration.ofSeconds(10));
                coordinator = admin.describeConsumerGroups(List.of(topic)).all().get().get(topic).coordinator().id();
            }
            int other = coordinator % 3 + 1;
            say("the coordinator is broker " + coordinator + ", and the partition leader is broker " + other);
            admin.createTopics(List.of(new NewTopic(topic, Map.of(0, List.of(other))))).all().get();
            try (var producer = new KafkaProducer<String, String>(Map.of("bootstrap.servers", args[0],
                "key.serializer", "org.apache.kafka.common.serialization.StringSerializer",
                "value.serializer", "org.apache.kafka.common.serialization.StringSerializer"))) {
                for (int i = 0; i < 10; i++) producer.send(new ProducerRecord<>(topic, "record " + i));
            }

            try (var consumer = new KafkaConsumer<String, String>(settings)) {
                consumer.subscribe(List.of(topic));
                for (int read = 0; read < 2; ) read += readAndCommit(consumer);
                faults(args[1], "cut-client " + coordinator);
                long cut = System.nanoTime();
                var healer = new Thread(() -> heal(args[1]));
                healer.start();
                long last = 0;
                while (System.nanoTime() - cut < 70e9) {
                    readAndCommit(consumer);
                    if (healer.isAlive()) continue; // the coordinator cannot be asked
                    long now = admin.listConsumerGroupOffsets(topic).partitionsToOffsetAndMetadata().get().get(partition).offset();
                    if (now < last) say("the committed offset moves back from " + last + " to " + now);
                    last = now;
                }
            } finally {
                faults(args[1], "heal");
            }
            say("the consumer restarts");
            try (var consumer = new KafkaConsumer<String, String>(settings)) {
                consumer.subscribe(List.of(topic));
                for (int i = 0; i < 40; i++) for (var record : consumer.poll(Duration.ofMillis(200))) say("reads " + record.value() + " again");
            }
            admin.deleteTopics(List.of(topic, topic + "-first")).all().get();
        }
    }

    static void heal(String command) {
        try {
            Thread.sleep(35_000);
            faults(command, "heal");
        } catch (Exception e) {
            say("could not restore the network: " + e);
        }
    }

    static int readAndCommit(KafkaConsumer<String, String> consumer) {
        int count = 0;
        for (var record : consumer.poll(Duration.ofMillis(500))) {
            count++;
            var offset = Map.of(new TopicPartition(record.topic(), record.partition()), new OffsetAndMetadata(record.offset() + 1));
            try {
                consumer.commitSync(offset);
                say("reads " + record.value() + ", and commits " + (record.offset() + 1));
            } catch (KafkaException e) {
                say("reads " + record.value() + "; the commit of " + (record.offset() + 1) + " fails: " + e.getClass().getSimpleName());
            }
        }
        return count;
    }

    static void faults(String command, String fault) throws Exception {
        say(fault);
        int status = new ProcessBuilder("sh", "-c", command + " " + fault).inheritIO().start().waitFor();
        if (status != 0) throw new IllegalStateException(fault + " failed with exit status " + status);
    }

    static void say(String what) {
        System.out.printf("%5.1f s  %s%n", (System.nanoTime() - START) / 1e9, what);
    }
}
