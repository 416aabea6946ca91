import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ConsumerGroupDescription;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.GroupState;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.GroupIdNotFoundException;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * Shows two bugs in a consumer group whose members use both group protocols.
 *
 *   java -cp 'KAFKA/libs/*' MixedGroup.java BROKERS join|leave
 *
 * join:  A member with group.protocol=consumer fails if it joins during the first rebalance of a classic group. The brokers need the
 *        default group.initial.rebalance.delay.ms of 3000. In the control, the member joins after the rebalance.
 * leave: The last member with group.protocol=consumer leaves, and its partitions stay unassigned. The brokers need
 *        group.consumer.migration.policy=upgrade. For a control, run the program on brokers with the default policy.
 *
 * A run takes up to 3 minutes.
 */
final class MixedGroup {
    private static final Map<String, Object> CLASSIC = Map.of("group.protocol", "classic");
    private static final Map<String, Object> CONSUMER = Map.of("group.protocol", "consumer");
    private static String brokers;
    private static String topic;
    private static Admin admin;

    private MixedGroup() {}

    public static void main(String[] args) throws Exception {
        brokers = args[0];
        topic = "orders-" + System.currentTimeMillis();
        admin = Admin.create(Map.of("bootstrap.servers", brokers));
        admin.createTopics(List.of(new NewTopic(topic, 6, (short) 1))).all().get();
        switch (args[1]) {
            case "join" -> {
                join(true);
                join(false);
            }
            case "leave" -> leave();
            default -> System.err.println("unknown case " + args[1] + ": expected join or leave");
        }
        admin.deleteTopics(List.of(topic)).all().get();
        admin.close();
    }

    static void join(boolean isEarly) throws Exception {
        System.out.println(isEarly ? "Member b joins during the first rebalance:" : "Control, in which b joins after the rebalance:");
        String group = topic + "-" + isEarly;
        Member a = new Member(group, CLASSIC);
        await(() -> isEarly ? isRebalancing(group) : !a.owned.isEmpty());
        Member b = new Member(group, CONSUMER);
        within(20, () -> !b.owned.isEmpty());
        System.out.println("  a " + a + "; b " + b);
        b.stop();
        if (b.error != null) {
            Member restarted = new Member(group, CONSUMER);
            within(20, () -> !restarted.owned.isEmpty());
            System.out.println("  after a restart, b " + restarted);
            restarted.stop();
        }
        a.stop();
    }

    static boolean isRebalancing(String group) throws Exception {
        try {
            return describe(group).groupState() == GroupState.PREPARING_REBALANCE;
        } catch (ExecutionException error) {
            if (error.getCause() instanceof GroupIdNotFoundException) return false;
            throw error;
        }
    }

    static void leave() throws Exception {
        String group = topic;
        Member a = new Member(group, CLASSIC);
        await(() -> a.owned.size() == 6);
        for (var protocol : List.of(CONSUMER, CLASSIC)) {
            Member b = new Member(group, protocol);
            await(() -> a.owned.size() == 3 && b.owned.size() == 3 && describe(group).groupState() == GroupState.STABLE);
            System.out.println("Member b joins with " + protocol + ": a " + a + "; b " + b);
            b.stop();
            within(60, () -> a.owned.size() == 6);
            var description = describe(group);
            System.out.println("  after b has left, a " + a + " (type " + description.type() + ", state " + description.groupState() + ")");
        }
        a.stop();
    }

    static ConsumerGroupDescription describe(String group) throws Exception {
        return admin.describeConsumerGroups(List.of(group)).all().get().get(group);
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
