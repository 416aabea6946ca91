// MirrorMaker 2 between two clusters: a crash on each side, the line cut for a minute, and a fail-over.
//
// It prints what the east has after each step. mirror.txt is what it printed between two clusters of Apache Kafka.
//
// WEST, EAST: the brokers. CONTROL: the control port, for commands such as `crash west/b1`. The arguments are the command that starts
// MirrorMaker, which has to wait until the first records of the topic are deleted: so the offsets of the two clusters differ.

import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.zip.CRC32;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.*;

public class Mirror {
    static final String WEST = System.getenv("WEST"), EAST = System.getenv("EAST");
    static final String TOPIC = "orders", COPY = "west.orders";
    static final int PARTITIONS = 3, DELETED = 3_000;
    /** Only for a step that hangs. */
    static final Duration PATIENCE = Duration.ofMinutes(5);

    static Admin west, east;
    static Producer<String, String> shop;
    /** The number of the next order. */
    static int next = -DELETED;

    public static void main(String[] mirrorMaker) throws Exception {
        west = Admin.create(Map.of("bootstrap.servers", WEST, "client.id", "operator"));
        east = Admin.create(Map.of("bootstrap.servers", EAST, "client.id", "operator"));
        shop = new KafkaProducer<>(Map.of("bootstrap.servers", WEST, "client.id", "shop", "acks", "all"), new StringSerializer(), new StringSerializer());
        var settings = Map.of("retention.ms", "-1", "max.message.bytes", "500000", "min.insync.replicas", "2");
        west.createTopics(List.of(new NewTopic(TOPIC, PARTITIONS, (short) 3).configs(settings))).all().get();
        await("the topic has leaders", () -> ends(west, TOPIC).size() == PARTITIONS);
        write(DELETED);
        var before = new HashMap<TopicPartition, RecordsToDelete>();
        ends(west, TOPIC).forEach((partition, end) -> before.put(partition, RecordsToDelete.beforeOffset(end)));
        west.deleteRecords(before).all().get();

        var process = new ProcessBuilder(mirrorMaker).redirectOutput(ProcessBuilder.Redirect.DISCARD).redirectError(ProcessBuilder.Redirect.INHERIT).start();
        Runtime.getRuntime().addShutdownHook(new Thread(process::destroyForcibly));
        try {
            crashes();
            cut();
            failOver();
        } catch (Throwable failure) {
            failure.printStackTrace();
            System.exit(1);
        }
        // The clients of the west would wait for brokers that are gone.
        System.exit(0);
    }

    static void crashes() throws Exception {
        write(10_000);
        awaitCopies();
        System.out.println("configuration of the copy: " + configuration());
        writeThrough("crash west/b1", 30_000);
        command("restart west/b1");
        awaitCopies();
        System.out.println("after a crash in the west: " + copies() + " records");
        translate("auditors");
        writeThrough("crash east/b2", 30_000);
        command("restart east/b2");
        awaitCopies();
        System.out.println("after a crash in the east: " + copies() + " records");
    }

    static void cut() throws Exception {
        command("cut west east");
        long healing = System.nanoTime() + TimeUnit.MINUTES.toNanos(1);
        write(30_000);
        var change = new AlterConfigOp(new ConfigEntry("max.message.bytes", "600000"), AlterConfigOp.OpType.SET);
        west.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.TOPIC, TOPIC), List.of(change))).all().get();
        TimeUnit.NANOSECONDS.sleep(healing - System.nanoTime());
        System.out.println("at the end of the cut: " + copies() + " records, " + configuration());
        command("heal");
        awaitCopies();
        await("the configuration follows", () -> configuration().containsValue("600000"));
        System.out.println("after the cut: " + copies() + " records, " + configuration());
        var originals = digests(WEST, TOPIC);
        digests(EAST, COPY).forEach((partition, copy) ->
            System.out.println("partition " + partition + ": " + copy + (copy.equals(originals.get(partition)) ? ", as in the west" : ", NOT as in the west")));
        translate("packers");
        System.out.println("the auditors are still at " + offsets(east, "auditors"));
    }

    /** The packers of the west go on behind a cut, and then the west is gone. */
    static void failOver() throws Exception {
        write(900);
        awaitCopies();
        command("cut west east");
        write(600);
        commit("packers");
        command("power-off west");
        var again = read(EAST, COPY, "packers");
        System.out.println("fail-over: of " + next + " acknowledged records " + (next - copies()) + " are missing in the east");
        System.out.println("fail-over: the packers read " + again.size() + " records again");
    }

    /** Returns when the command of the prompt is carried out. */
    static void command(String line) throws Exception {
        var address = System.getenv("CONTROL").split(":");
        try (var control = new Socket(address[0], Integer.parseInt(address[1]))) {
            control.getOutputStream().write(("{\"command\": \"" + line + "\"}\n").getBytes(StandardCharsets.UTF_8));
            var answer = new Scanner(control.getInputStream(), StandardCharsets.UTF_8).nextLine();
            if (!answer.contains("\"ok\":true")) throw new IllegalStateException(line + ": " + answer);
        }
    }

    static void write(int count) throws Exception {
        for (var sent : send(count)) sent.get();
    }

    /** The fault strikes while records are on their way to both clusters. */
    static void writeThrough(String fault, int count) throws Exception {
        var sent = send(count / 2);
        command(fault);
        for (int slice = 0; slice < 50; slice++) {
            sent.addAll(send(count / 100));
            Thread.sleep(20);
        }
        for (var one : sent) one.get();
    }

    static List<Future<RecordMetadata>> send(int count) {
        var sent = new ArrayList<Future<RecordMetadata>>();
        for (int end = next + count; next < end; next++) {
            var record = new ProducerRecord<>(TOPIC, Math.floorMod(next, PARTITIONS), 1_700_000_000_000L + next, "customer-" + next % 97, "order " + next);
            record.headers().add("shop", "west".getBytes(StandardCharsets.UTF_8));
            sent.add(shop.send(record));
        }
        return sent;
    }

    static void awaitCopies() throws Exception {
        await("the east has " + next + " records", () -> copies() >= next);
    }

    static long copies() throws Exception {
        return ask(() -> ends(east, COPY)).values().stream().mapToLong(Long::longValue).sum();
    }

    static Map<TopicPartition, Long> ends(Admin cluster, String topic) throws Exception {
        var asked = new HashMap<TopicPartition, OffsetSpec>();
        var described = cluster.describeTopics(List.of(topic)).allTopicNames().get().get(topic);
        described.partitions().forEach(partition -> asked.put(new TopicPartition(topic, partition.partition()), OffsetSpec.latest()));
        var ends = new HashMap<TopicPartition, Long>();
        cluster.listOffsets(asked).all().get().forEach((partition, found) -> ends.put(partition, found.offset()));
        return ends;
    }

    /** The keys that are set for the copy. */
    static Map<String, String> configuration() throws Exception {
        var topic = new ConfigResource(ConfigResource.Type.TOPIC, COPY);
        var own = new TreeMap<String, String>();
        for (var entry : ask(() -> east.describeConfigs(List.of(topic)).all().get()).get(topic).entries())
            if (entry.source() == ConfigEntry.ConfigSource.DYNAMIC_TOPIC_CONFIG) own.put(entry.name(), entry.value());
        return own;
    }

    /** A group of the west has read everything. */
    static void commit(String group) throws Exception {
        var offsets = new HashMap<TopicPartition, OffsetAndMetadata>();
        ask(() -> ends(west, TOPIC)).forEach((partition, end) -> offsets.put(partition, new OffsetAndMetadata(end)));
        ask(() -> west.alterConsumerGroupOffsets(group, offsets).all().get());
    }

    /** Only the end of a log is translated exactly; any other offset depends on the moments at which MirrorMaker noted a pair of offsets. */
    static void translate(String group) throws Exception {
        commit(group);
        await("the offsets of " + group + " are translated", () -> offsets(east, group).values().stream().mapToLong(Long::longValue).sum() >= next);
        System.out.println("the " + group + " at " + offsets(west, group) + " are translated to " + offsets(east, group));
    }

    static Map<String, Long> offsets(Admin cluster, String group) throws Exception {
        var offsets = new TreeMap<String, Long>();
        ask(() -> cluster.listConsumerGroupOffsets(group).partitionsToOffsetAndMetadata().get())
            .forEach((partition, committed) -> offsets.put(partition.toString(), committed.offset()));
        return offsets;
    }

    /** For each partition the number of its records, and a checksum of their keys, values, times and headers in order. */
    static Map<Integer, String> digests(String servers, String topic) throws Exception {
        var sums = new TreeMap<Integer, CRC32>();
        var counts = new TreeMap<Integer, Integer>();
        for (var record : read(servers, topic, null)) {
            var text = new StringBuilder(record.key() + "|" + record.value() + "|" + record.timestamp());
            record.headers().forEach(header -> text.append("|" + header.key() + "=" + new String(header.value(), StandardCharsets.UTF_8)));
            sums.computeIfAbsent(record.partition(), partition -> new CRC32()).update(text.toString().getBytes(StandardCharsets.UTF_8));
            counts.merge(record.partition(), 1, Integer::sum);
        }
        var digests = new TreeMap<Integer, String>();
        sums.forEach((partition, sum) -> digests.put(partition, counts.get(partition) + " records, checksum " + Long.toHexString(sum.getValue())));
        return digests;
    }

    /** Reads to the end: from the offsets of a group, or without one from the beginning. */
    static List<ConsumerRecord<String, String>> read(String servers, String topic, String group) throws Exception {
        var settings = new HashMap<String, Object>(Map.of("bootstrap.servers", servers, "client.id", "reader", "auto.offset.reset", "earliest", "enable.auto.commit", false));
        if (group != null) settings.put("group.id", group);
        var records = new ArrayList<ConsumerRecord<String, String>>();
        var ends = ask(() -> ends(servers.equals(WEST) ? west : east, topic));
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.assign(ends.keySet());
            long end = System.nanoTime() + PATIENCE.toNanos();
            while (ends.entrySet().stream().anyMatch(last -> consumer.position(last.getKey()) < last.getValue())) {
                if (System.nanoTime() > end) throw new TimeoutException("the end of " + topic);
                consumer.poll(Duration.ofMillis(200)).forEach(records::add);
            }
        }
        return records;
    }

    /** Asks again while a topic is not there yet, or a broker is gone. */
    static <T> T ask(Callable<T> question) throws Exception {
        for (long end = System.nanoTime() + PATIENCE.toNanos(); ; Thread.sleep(250)) {
            try {
                return question.call();
            } catch (ExecutionException failure) {
                if (System.nanoTime() > end) throw failure;
            }
        }
    }

    static void await(String what, Callable<Boolean> isSo) throws Exception {
        for (long end = System.nanoTime() + PATIENCE.toNanos(); !ask(isSo); Thread.sleep(250))
            if (System.nanoTime() > end) throw new TimeoutException(what);
    }
}
