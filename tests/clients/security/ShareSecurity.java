// Tests the ACLs of share groups with Kafka's Java clients. See README.md.

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.Callable;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.ListShareGroupOffsetsSpec;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public final class ShareSecurity {
    /** The user `shop` may read the groups whose names start with `packers`. */
    private static final String ALLOWED = "packers-share";
    private static final String DENIED = "auditors-share";

    private ShareSecurity() {}

    private static Map<String, Object> login(String user) throws Exception {
        Path files = Path.of(System.getenv("SASL_FILES"));
        String module = "org.apache.kafka.common.security.scram.ScramLoginModule required username=\"%s\" password=\"%s\";";
        return new HashMap<>(Map.of("bootstrap.servers", System.getenv("SASL"), "security.protocol", "SASL_SSL",
            "ssl.truststore.type", "PEM", "ssl.truststore.location", files.resolve("ca.pem").toString(), "enable.metrics.push", false,
            "sasl.mechanism", "SCRAM-SHA-512", "sasl.jaas.config", module.formatted(user, Files.readString(files.resolve(user + ".password")))));
    }

    private static void print(String title, Callable<Object> call) {
        String outcome;
        try {
            outcome = Objects.toString(call.call(), "ok");
        } catch (Exception error) {
            Throwable cause = error;
            while (cause.getCause() != null) {
                cause = cause.getCause();
            }
            outcome = cause.getClass().getSimpleName();
        }
        System.out.println(title + ": " + outcome);
    }

    private static Object read(String user, String group, String topic) throws Exception {
        Map<String, Object> settings = login(user);
        settings.put("group.id", group);
        try (var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic));
            for (int attempt = 0; attempt < 150; attempt++) {
                if (!consumer.poll(Duration.ofMillis(200)).isEmpty()) {
                    return consumer.commitSync().values();
                }
            }
            return "no record and no error";
        }
    }

    private static Object startAtEarliest(Admin admin, String group) throws Exception {
        var earliest = new AlterConfigOp(new ConfigEntry("share.auto.offset.reset", "earliest"), AlterConfigOp.OpType.SET);
        return admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, group), List.of(earliest))).all().get();
    }

    private static void administer(Admin admin, String group) {
        print("configure " + group, () -> startAtEarliest(admin, group));
        print("describe " + group, () -> admin.describeShareGroups(List.of(group)).all().get().get(group).groupState());
        print("list the offsets of " + group,
            () -> admin.listShareGroupOffsets(Map.of(group, new ListShareGroupOffsetsSpec())).all().get().get(group).keySet());
        for (String topic : List.of("orders", "salaries")) {
            var partition = new TopicPartition(topic, 0);
            print("reset " + topic + " in " + group,
                () -> admin.alterShareGroupOffsets(group, Map.of(partition, 0L)).partitionResult(partition).get());
        }
        print("delete the offsets of " + group, () -> admin.deleteShareGroupOffsets(group, Set.of("orders")).all().get());
        print("delete " + group, () -> admin.deleteShareGroups(List.of(group)).all().get());
    }

    public static void main(String[] arguments) throws Exception {
        try (Admin root = Admin.create(login("root"));
            var producer = new KafkaProducer<>(login("root"), new StringSerializer(), new StringSerializer())) {
            startAtEarliest(root, ALLOWED);
            for (String topic : List.of("orders", "salaries")) {
                producer.send(new ProducerRecord<>(topic, "a record")).get();
            }
        }
        print("read with both permissions", () -> read("shop", ALLOWED, "orders"));
        print("read without permission for the group", () -> read("shop", DENIED, "orders"));
        print("read in a group that is denied", () -> read("shop", "packers-night", "orders"));
        print("read without permission for the topic", () -> read("shop", ALLOWED + "-salaries", "salaries"));
        print("read as a super user", () -> read("root", ALLOWED, "salaries"));
        try (Admin shop = Admin.create(login("shop"))) {
            administer(shop, ALLOWED);
            administer(shop, DENIED);
        }
    }
}
