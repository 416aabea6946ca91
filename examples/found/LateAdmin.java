import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaFuture;
import org.apache.kafka.common.config.ConfigResource;

/**
 * Two Admin clients cannot reach the cluster. One deletes a topic, and the other sets a topic's retention.ms to one minute. Both
 * calls hang and are interrupted after 25 s. After the network recovers, the program deletes, recreates and fills the topic, and
 * sets retention.ms to one week. TCP then delivers the interrupted requests, which delete the new topic and set retention.ms to
 * one minute.
 *
 *   java -cp 'KAFKA/libs/*' LateAdmin.java BROKERS FAULTS
 *
 * The cluster needs brokers 1, 2 and 3. FAULTS is a command that injects faults, such as 'sh faults.sh'. The program calls the
 * command with these arguments:
 *
 *   FAULTS cut-client N    drop all packets between this machine and broker N, without sending a TCP reset
 *   FAULTS heal            restore the network
 *
 * A run takes about 150 s.
 */
class LateAdmin {
    static final long START = System.nanoTime();
    static final String RUN = "" + System.currentTimeMillis();
    static final String ORDERS = "orders-" + RUN, AUDIT = "audit-" + RUN;
    static final ConfigResource AUDIT_CONFIG = new ConfigResource(ConfigResource.Type.TOPIC, AUDIT);

    public static void main(String[] args) throws Exception {
        try (var admin = admin(args[0]); var one = admin(args[0]); var two = admin(args[0])) {
            // Each client has a connection to the broker that it will ask.
            one.createTopics(List.of(new NewTopic(ORDERS, 1, (short) 3))).all().get();
            admin.createTopics(List.of(new NewTopic(AUDIT, 1, (short) 3))).all().get();
            Thread.sleep(3000);
            setRetention(two, 604_800_000).get();
            for (int broker = 1; broker <= 3; broker++) faults(args[1], "cut-client " + broker);
            one.deleteTopics(List.of(ORDERS));
            setRetention(two, 60_000);
            Thread.sleep(25_000);
            for (var client : List.of(one, two)) client.close(Duration.ZERO);
            say("the commands are interrupted");
            Thread.sleep(7000);
            faults(args[1], "heal");
        }

        try (var admin = admin(args[0])) {
            admin.deleteTopics(List.of(ORDERS)).all().get();
            Thread.sleep(1000);
            admin.createTopics(List.of(new NewTopic(ORDERS, 1, (short) 3))).all().get();
            write(args[0], 1000);
            setRetention(admin, 604_800_000).get();
            say("the topic is recreated with 1000 records, and retention.ms is one week");
            String last = "";
            for (int i = 0; i < 80; i++) {
                String now = "topic " + (admin.listTopics().names().get().contains(ORDERS) ? "exists" : "DELETED")
                    + ", retention.ms " + admin.describeConfigs(List.of(AUDIT_CONFIG)).all().get().get(AUDIT_CONFIG).get("retention.ms").value();
                if (!now.equals(last)) say(now);
                last = now;
                Thread.sleep(1000);
            }
            admin.deleteTopics(List.of(AUDIT)).all().get();
        }
    }

    /** A client with Kafka's default settings. */
    static Admin admin(String brokers) {
        return Admin.create(Map.of("bootstrap.servers", brokers));
    }

    static KafkaFuture<Void> setRetention(Admin admin, long ms) {
        var change = new AlterConfigOp(new ConfigEntry("retention.ms", "" + ms), AlterConfigOp.OpType.SET);
        return admin.incrementalAlterConfigs(Map.of(AUDIT_CONFIG, List.of(change))).all();
    }

    static void write(String brokers, int count) {
        try (var producer = new KafkaProducer<String, String>(Map.of("bootstrap.servers", brokers,
            "key.serializer", "org.apache.kafka.common.serialization.StringSerializer",
            "value.serializer", "org.apache.kafka.common.serialization.StringSerializer"))) {
            for (int i = 0; i < count; i++) producer.send(new ProducerRecord<>(ORDERS, "record " + i));
        }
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
