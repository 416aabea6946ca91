import java.time.Duration;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ConsumerGroupDescription;
import org.apache.kafka.clients.admin.NewPartitionReassignment;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.CooperativeStickyAssignor;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.RangeAssignor;
import org.apache.kafka.common.ElectionType;
import org.apache.kafka.common.GroupState;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.TopicPartitionInfo;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.utils.Utils;

/**
 * A new group coordinator loads only the selected assignor of each member. It therefore rejects a consumer that is upgraded from the
 * default assignors (range and cooperative-sticky) to cooperative-sticky alone.
 *
 *   java -cp 'KAFKA/libs/*' AssignorUpgrade.java BROKERS
 *
 * The program reassigns partitions of __consumer_offsets, which must have at least two replicas. It runs each case with dynamic and
 * with static members. A run takes about 5 minutes.
 */
final class AssignorUpgrade {
    private static final String RANGE = RangeAssignor.class.getName();
    private static final String COOPERATIVE = CooperativeStickyAssignor.class.getName();
    private static String brokers;
    private static String topic;
    private static Admin admin;

    enum Case {
        RESTART("the coordinator moves, and b restarts"),
        START_FIRST("the coordinator moves, and an upgraded member starts before b stops"),
        SLOW_RESTART("the coordinator moves, and b restarts after 5 s"),
        CONTROL("control, in which the coordinator does not move"),
        REBALANCE("workaround, with a rebalance after the move"),
        REORDER("workaround, with an earlier rolling restart that lists cooperative-sticky first");

        final String description;

        Case(String description) {
            this.description = description;
        }
    }

    private AssignorUpgrade() {}

    public static void main(String[] args) throws Exception {
        brokers = args[0];
        topic = "orders-" + System.currentTimeMillis();
        admin = Admin.create(Map.of("bootstrap.servers", brokers));
        admin.createTopics(List.of(new NewTopic(topic, 6, (short) 1))).all().get();
        for (Case variant : Case.values()) {
            run(variant, false);
            run(variant, true);
        }
        admin.deleteTopics(List.of(topic)).all().get();
        admin.close();
    }

    static void run(Case variant, boolean isStatic) throws Exception {
        System.out.println((isStatic ? "Static" : "Dynamic") + " members: " + variant.description);
        String group = topic + "-" + variant + "-" + isStatic;
        Map<String, Member> members = new TreeMap<>();
        Callable<Boolean> isBalanced = () -> members.values().stream().allMatch(it -> it.owned.size() == 6 / members.size())
            && describe(group).groupState() == GroupState.STABLE;
        for (String name : List.of("a", "b")) members.put(name, start(group, name, isStatic, RANGE, COOPERATIVE));
        await(isBalanced);
        System.out.println("  at first, broker " + describe(group).coordinator().id() + " is the coordinator");
        if (variant != Case.CONTROL) moveCoordinator("__consumer_offsets", group);
        if (variant == Case.REBALANCE) {
            members.put("c", start(group, "c", false, RANGE, COOPERATIVE));
            await(isBalanced);
        }
        if (variant == Case.REORDER) {
            for (String name : List.of("a", "b")) {
                members.get(name).stop();
                members.put(name, start(group, name, isStatic, COOPERATIVE, RANGE));
                await(isBalanced);
            }
            moveCoordinator("__consumer_offsets", group);
        }
        Thread.sleep(5500); // The members find the new coordinator after their next heartbeat.
        var description = describe(group);
        System.out.println("  before the upgrade, broker " + description.coordinator().id() + " is the coordinator, and the group uses "
            + description.partitionAssignor());
        if (variant != Case.START_FIRST) members.remove("b").stop();
        if (variant == Case.SLOW_RESTART) Thread.sleep(5000);
        Member upgraded = start(group, variant == Case.START_FIRST ? "c" : "b", isStatic, COOPERATIVE);
        within(15, () -> !upgraded.owned.isEmpty());
        System.out.println("  the upgraded member " + upgraded);
        upgraded.stop();
        for (Member member : members.values()) member.stop();
    }

    static Member start(String group, String name, boolean isStatic, String... assignors) {
        Map<String, Object> settings = new HashMap<>(Map.of("partition.assignment.strategy", List.of(assignors)));
        if (isStatic) settings.put("group.instance.id", name);
        return new Member(group, settings);
    }

    static ConsumerGroupDescription describe(String group) throws Exception {
        return admin.describeConsumerGroups(List.of(group)).all().get().get(group);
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

    /** A consumer that polls on a separate thread, and keeps polling after an exception. */
    static final class Member {
        final Thread thread;
        volatile boolean isRunning = true;
        volatile List<Integer> owned = List.of();
        volatile String error;

        Member(String group, Map<String, Object> settings) {
            Map<String, Object> config = new HashMap<>(settings);
            config.putAll(Map.of("bootstrap.servers", brokers, "group.id", group));
            thread = new Thread(() -> {
                try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
                    consumer.subscribe(List.of(topic));
                    while (isRunning) poll(consumer);
                } catch (InterruptedException interrupted) {
                    Thread.currentThread().interrupt();
                }
            });
            thread.setDaemon(true);
            thread.start();
        }

        void poll(KafkaConsumer<String, String> consumer) throws InterruptedException {
            try {
                consumer.poll(Duration.ofMillis(100));
            } catch (KafkaException thrown) {
                error = thrown.getClass().getSimpleName();
                Thread.sleep(500);
            }
            owned = consumer.assignment().stream().map(TopicPartition::partition).sorted().toList();
        }

        void stop() throws InterruptedException {
            isRunning = false;
            thread.join();
        }

        @Override
        public String toString() {
            return "owns " + owned + (error == null ? "" : " after poll() threw " + error);
        }
    }
}
