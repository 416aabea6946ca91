import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeSet;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;

/**
 * A static member that uses the cooperative-sticky assignor throws an exception in onPartitionsRevoked, and the application
 * restarts the member. The partition that was being revoked is left without an owner.
 *
 *   java -cp 'KAFKA/libs/*' FailedCallback.java BROKERS [SECONDS] [SETTING=VALUE …]
 *
 * SECONDS is how long the program observes the group after the restart (default: 60). The settings apply to the consumers.
 */
class FailedCallback {
    static final long START = System.nanoTime();
    static volatile boolean stop;

    public static void main(String[] args) throws Exception {
        String topic = "orders-" + System.currentTimeMillis();
        try (var admin = Admin.create(Map.of("bootstrap.servers", args[0]))) {
            admin.createTopics(List.of(new NewTopic(topic, 2, (short) 1))).all().get();
            var first = new Thread(() -> {
                try {
                    member(args, topic, "first", true);
                } catch (KafkaException e) {
                    say("the first member fails and restarts");
                    member(args, topic, "first", false);
                }
            });
            first.start();
            Thread.sleep(12_000);
            var second = new Thread(() -> member(args, topic, "second", false));
            second.start();
            Thread.sleep(1000 * (args.length > 1 ? Long.parseLong(args[1]) : 60));

            var group = admin.describeConsumerGroups(List.of(topic)).all().get().get(topic);
            var free = new TreeSet<>(List.of(0, 1));
            for (var member : group.members()) free.removeAll(numbers(member.assignment().topicPartitions()));
            say("the group is " + group.groupState() + " with " + group.members().size() + " members; partitions without an owner: " + free);
            stop = true;
            first.join();
            second.join();
            admin.deleteTopics(List.of(topic)).all().get();
        }
    }

    static void member(String[] args, String topic, String name, boolean fails) {
        var settings = new HashMap<String, Object>(Map.of("bootstrap.servers", args[0], "group.id", topic,
            "partition.assignment.strategy", "org.apache.kafka.clients.consumer.CooperativeStickyAssignor",
            "key.deserializer", "org.apache.kafka.common.serialization.StringDeserializer",
            "value.deserializer", "org.apache.kafka.common.serialization.StringDeserializer"));
        if (name.equals("first")) settings.put("group.instance.id", name);
        for (int i = 2; i < args.length; i++) settings.put(args[i].split("=")[0], args[i].split("=")[1]);
        try (var consumer = new KafkaConsumer<String, String>(settings)) {
            consumer.subscribe(List.of(topic), new ConsumerRebalanceListener() {
                public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
                    say(name + " is assigned " + numbers(partitions));
                }
                public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
                    say(name + " revokes " + numbers(partitions));
                    if (fails) throw new IllegalStateException("simulated application error");
                }
            });
            while (!stop) consumer.poll(Duration.ofMillis(200));
        }
    }

    static List<Integer> numbers(Collection<TopicPartition> partitions) {
        return partitions.stream().map(TopicPartition::partition).sorted().toList();
    }

    static void say(String what) {
        System.out.printf("%5.1f s  %s%n", (System.nanoTime() - START) / 1e9, what);
    }
}
