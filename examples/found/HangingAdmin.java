import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.stream.Collectors;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.TopicPartition;

/**
 * An idle Admin client that is already connected sends a request to a group coordinator that hangs. Another broker takes over
 * after 9 s, but the client does not retry after request.timeout.ms (30 s). The call fails after default.api.timeout.ms (60 s).
 * Meanwhile, a new client that bootstraps from the other brokers receives a response immediately.
 *
 *   java -cp 'KAFKA/libs/*' HangingAdmin.java BROKERS FAULTS
 *
 * The cluster needs three brokers. FAULTS is a command that injects faults, such as 'sh faults.sh'. The program calls the command
 * with these arguments:
 *
 *   FAULTS freeze N    pause broker N (SIGSTOP)
 *   FAULTS thaw N      resume broker N (SIGCONT)
 *
 * A run takes about 90 s.
 */
class HangingAdmin {
    static final long START = System.nanoTime();

    public static void main(String[] args) throws Exception {
        String name = "orders-" + System.currentTimeMillis();
        var offsets = Map.of(new TopicPartition(name, 0), new OffsetAndMetadata(5));
        try (var admin = Admin.create(Map.of("bootstrap.servers", args[0]))) { // with Kafka's default settings
            admin.createTopics(List.of(new NewTopic(name, 1, (short) 3))).all().get();
            Thread.sleep(2000);
            admin.alterConsumerGroupOffsets(name, offsets).all().get();
            int coordinator = admin.describeConsumerGroups(List.of(name)).all().get().get(name).coordinator().id();
            String others = admin.describeCluster().nodes().get().stream().filter(node -> node.id() != coordinator)
                .map(node -> node.host() + ":" + node.port()).collect(Collectors.joining(","));
            faults(args[1], "freeze " + coordinator);
            try {
                say("the client requests the group's offsets");
                var first = new Thread(() -> ask(admin, name, "the client"));
                first.start();
                Thread.sleep(25_000);
                try (var other = Admin.create(Map.of("bootstrap.servers", others))) {
                    ask(other, name, "a new client");
                }
                first.join();
            } finally {
                faults(args[1], "thaw " + coordinator);
            }
            Thread.sleep(10_000);
            admin.deleteTopics(List.of(name)).all().get();
        }
    }

    static void ask(Admin admin, String group, String who) {
        long asked = System.nanoTime();
        String answer;
        try {
            answer = admin.listConsumerGroupOffsets(group).partitionsToOffsetAndMetadata().get().values().toString();
        } catch (InterruptedException | ExecutionException e) {
            answer = e.getCause().toString();
        }
        say(String.format("%s finishes after %.1f s: %s", who, (System.nanoTime() - asked) / 1e9, answer));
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
