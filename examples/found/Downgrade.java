import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewPartitionReassignment;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.ElectionType;
import org.apache.kafka.common.TopicPartition;

/**
 * A consumer group has one member that uses the classic protocol and one that uses the consumer protocol. The second member
 * leaves, so the coordinator converts the group back to the classic protocol. A preferred leader election then moves the
 * coordinator before the first member's next heartbeat, and the departed member's partition is left without an owner.
 *
 *   java -cp 'KAFKA/libs/*' Downgrade.java BROKERS [control]
 *
 * The result depends on timing, so the program runs six groups at once, with default client settings. With "control", the
 * departing member also uses the classic protocol, and no conversion takes place.
 *
 * The cluster needs brokers 1, 2 and 3. The program reassigns the partitions of __consumer_offsets, so run it only on a test
 * cluster. A run takes about two minutes.
 */
class Downgrade {
    static final long START = System.nanoTime();
    static final String OFFSETS = "__consumer_offsets";
    static final int GROUPS = 6;

    /** A consumer that polls on its own thread until it is stopped. */
    static final class Member extends Thread {
        private final KafkaConsumer<byte[], byte[]> consumer;
        volatile boolean stopped;
        volatile int partitions;

        Member(String brokers, String group, String topic, String protocol) {
            String bytes = "org.apache.kafka.common.serialization.ByteArrayDeserializer";
            consumer = new KafkaConsumer<>(Map.of("bootstrap.servers", brokers, "group.id", group, "group.protocol", protocol,
                "key.deserializer", bytes, "value.deserializer", bytes));
            consumer.subscribe(List.of(topic));
            setDaemon(true); // lets the program exit if the main thread fails
        }

        @Override
        public void run() {
            while (!stopped) {
                consumer.poll(Duration.ofMillis(200));
                partitions = consumer.assignment().size();
            }
            consumer.close();
        }
    }

    public static void main(String[] args) throws Exception {
        if (args.length != 1 && !(args.length == 2 && args[1].equals("control"))) {
            System.err.println("usage: Downgrade.java BROKERS [control]");
            System.exit(2);
        }
        String topic = "orders-" + System.currentTimeMillis();
        var groups = new ArrayList<String>();
        for (int i = 0; i < GROUPS; i++) groups.add(topic + "-g" + i);
        try (var admin = Admin.create(Map.of("bootstrap.servers", args[0]))) {
            admin.createTopics(List.of(new NewTopic(topic, 2, (short) 3))).all().get();
            var staying = startMembers(args[0], groups, topic, "classic");
            awaitPartitions(staying, 2);
            var leaving = startMembers(args[0], groups, topic, args.length > 1 ? "classic" : "consumer");
            awaitPartitions(staying, 1);
            awaitPartitions(leaving, 1);
            var reassigned = changePreferredLeaders(admin);
            Thread.sleep(8000);
            describe(admin, groups, staying);

            stopMembers(leaving);
            admin.electLeaders(ElectionType.PREFERRED, reassigned).partitions().get();
            say("one member has left each group, and the coordinators have moved");
            for (int seconds : new int[] {20, 70}) {
                Thread.sleep(seconds * 1000L);
                describe(admin, groups, staying);
            }
            stopMembers(staying);
            admin.deleteTopics(List.of(topic)).all().get();
        }
    }

    /** Starts one member in each group. The pauses spread the members' heartbeats over the heartbeat interval. */
    static List<Member> startMembers(String brokers, List<String> groups, String topic, String protocol) throws InterruptedException {
        var members = new ArrayList<Member>();
        for (String group : groups) {
            var member = new Member(brokers, group, topic, protocol);
            member.start();
            members.add(member);
            Thread.sleep(500);
        }
        return members;
    }

    static void stopMembers(List<Member> members) throws InterruptedException {
        for (var member : members) member.stopped = true;
        for (var member : members) member.join();
    }

    static void awaitPartitions(List<Member> members, int count) throws InterruptedException {
        while (members.stream().anyMatch(member -> member.partitions != count)) Thread.sleep(200);
    }

    /** Gives each partition of __consumer_offsets a new preferred leader. The current leaders stay until the next election. */
    static Set<TopicPartition> changePreferredLeaders(Admin admin) throws Exception {
        var moves = new HashMap<TopicPartition, Optional<NewPartitionReassignment>>();
        for (var partition : admin.describeTopics(List.of(OFFSETS)).allTopicNames().get().get(OFFSETS).partitions()) {
            int leader = partition.leader().id();
            var replicas = List.of(leader % 3 + 1, (leader + 1) % 3 + 1, leader);
            moves.put(new TopicPartition(OFFSETS, partition.partition()), Optional.of(new NewPartitionReassignment(replicas)));
        }
        admin.alterPartitionReassignments(moves).all().get();
        return moves.keySet();
    }

    static void describe(Admin admin, List<String> groups, List<Member> staying) throws Exception {
        var descriptions = admin.describeConsumerGroups(groups).all().get();
        for (int i = 0; i < groups.size(); i++) {
            var group = descriptions.get(groups.get(i));
            say(String.format("g%d: %s, %s, coordinator %d, members: %d; the first member owns %d of 2 partitions",
                i, group.type(), group.groupState(), group.coordinator().id(), group.members().size(), staying.get(i).partitions));
        }
    }

    static void say(String what) {
        System.out.printf("%5.1f s  %s%n", (System.nanoTime() - START) / 1e9, what);
    }
}
