import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;

/**
 * A static member is killed (kill -9) and restarted immediately, as a supervisor would do. With the classic protocol, the member
 * resumes. With group.protocol=consumer, every restart fails with an exception until the killed process's session expires (45 s).
 *
 *   java -cp 'KAFKA/libs/*' KilledMember.java BROKERS
 *
 * A run takes about 90 s.
 */
class KilledMember {
    static final long START = System.nanoTime();

    public static void main(String[] args) throws Exception {
        if (args.length > 1) {
            member(args[0], args[1], args[2]);
            return;
        }
        for (String protocol : List.of("classic", "consumer")) {
            String topic = protocol + "-" + System.currentTimeMillis();
            try (var admin = Admin.create(Map.of("bootstrap.servers", args[0]))) {
                admin.createTopics(List.of(new NewTopic(topic, 1, (short) 1))).all().get();
                var first = start(args[0], topic, protocol);
                say(protocol + ": " + firstLine(first));
                first.destroyForcibly().waitFor();
                say(protocol + ": the member is killed and restarted");
                for (int i = 0; i < 30; i++) {
                    var next = start(args[0], topic, protocol);
                    String line = firstLine(next);
                    say(protocol + ": " + line);
                    next.destroyForcibly().waitFor();
                    if (line.startsWith("gets")) break;
                }
                admin.deleteTopics(List.of(topic)).all().get();
            }
        }
    }

    /** Runs this program as a member, in a process of its own. */
    static Process start(String brokers, String topic, String protocol) throws Exception {
        var self = ProcessHandle.current().info();
        var command = new ArrayList<>(List.of(self.command().orElseThrow()));
        for (String argument : self.arguments().orElseThrow()) {
            command.add(argument);
            if (argument.endsWith("KilledMember.java")) break;
        }
        command.addAll(List.of(brokers, topic, protocol));
        return new ProcessBuilder(command).redirectError(ProcessBuilder.Redirect.DISCARD).start();
    }

    static String firstLine(Process member) throws Exception {
        return new BufferedReader(new InputStreamReader(member.getInputStream())).readLine();
    }

    static void member(String brokers, String topic, String protocol) {
        try (var consumer = new KafkaConsumer<String, String>(Map.of("bootstrap.servers", brokers, "group.id", topic,
            "group.instance.id", "static", "group.protocol", protocol,
            "key.deserializer", "org.apache.kafka.common.serialization.StringDeserializer",
            "value.deserializer", "org.apache.kafka.common.serialization.StringDeserializer"))) {
            consumer.subscribe(List.of(topic), new ConsumerRebalanceListener() {
                public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
                    System.out.println("gets " + partitions);
                }
                public void onPartitionsRevoked(Collection<TopicPartition> partitions) { }
            });
            while (true) consumer.poll(Duration.ofMillis(200));
        } catch (RuntimeException e) {
            System.out.println("ends: " + e);
        }
    }

    static void say(String what) {
        System.out.printf("%5.1f s  %s%n", (System.nanoTime() - START) / 1e9, what);
    }
}
