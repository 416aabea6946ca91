// Kafka's own clients, see README.md. Its argument is the file of the cases. After these it tries the calls of an admin client.

import java.nio.file.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.resource.*;
import org.apache.kafka.common.serialization.*;

public class JavaSecurity {
    static final int SESSION_MS = 3300;

    static Map<String, Object> login(String mechanism, String who) throws Exception {
        String kind = mechanism.equals("certificate") ? "MTLS" : "SASL", files = System.getenv(kind + "_FILES") + "/";
        String[] user = who.split(":");
        Map<String, Object> all = new HashMap<>(Map.of("bootstrap.servers", System.getenv(kind), "ssl.truststore.type", "PEM",
            "ssl.truststore.location", files + "ca.pem", "security.protocol", kind.equals("MTLS") ? "SSL" : "SASL_SSL",
            "enable.metrics.push", false));
        if (kind.equals("MTLS")) {
            all.putAll(Map.of("ssl.keystore.type", "PEM", "ssl.keystore.location", files + user[0] + ".keystore.pem"));
            return all;
        }
        String password = user.length > 1 ? user[1] : Files.readString(Path.of(files + user[0] + ".password"));
        String module = mechanism.equals("PLAIN") ? "plain.PlainLoginModule" : "scram.ScramLoginModule";
        all.putAll(Map.of("sasl.mechanism", mechanism, "sasl.jaas.config",
            "org.apache.kafka.common.security.%s required username=\"%s\" password=\"%s\";".formatted(module, user[0], password)));
        return all;
    }

    static void print(String title, Callable<Object> call) {
        String outcome;
        try {
            outcome = Objects.toString(call.call(), "ok");
        } catch (Throwable error) {
            while (error.getCause() != null) error = error.getCause();
            // Of a missing right on the cluster Kafka's text has the whole request.
            boolean hasText = !(error instanceof org.apache.kafka.common.errors.ClusterAuthorizationException);
            // With KIP-848 the metadata and the heartbeat are both refused, in other words, and either answer may come first.
            hasText &= !title.endsWith("KIP-848");
            outcome = error.getClass().getSimpleName() + (hasText ? ": " + error.getMessage() : "");
        }
        System.out.println(title + ": " + outcome);
    }

    static Object act(Map<String, Object> settings, String action, List<String> arguments) throws Exception {
        if (action.equals("create") || action.equals("list")) {
            try (Admin admin = Admin.create(settings)) {
                if (action.equals("list")) return new TreeSet<>(admin.listTopics().names().get());
                return admin.createTopics(List.of(new NewTopic(arguments.get(0), 1, (short) 1))).all().get();
            }
        }
        if (action.startsWith("read")) {
            String group = arguments.get(1).equals("packers-night") ? arguments.get(1) : arguments.get(1) + "-java";
            settings.putAll(Map.of("group.id", group, "auto.offset.reset", "earliest", "enable.auto.commit", false, "fetch.max.wait.ms", 20,
                "group.protocol", action.equals("read") ? "classic" : "consumer"));
            try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
                consumer.subscribe(List.of(arguments.get(0)));
                return consumer.poll(Duration.ofSeconds(30)).isEmpty() ? "nothing, and no error" : null;
            }
        }
        if (action.equals("transact")) settings.put("transactional.id", arguments.get(0) + "-java");
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        try {
            if (action.equals("transact")) {
                producer.initTransactions();
                producer.beginTransaction();
                producer.send(new ProducerRecord<>("orders", "order")).get();
                producer.commitTransaction();
                return null;
            }
            producer.send(new ProducerRecord<>(arguments.get(0), "order")).get();
            if (action.equals("write-late")) {
                Thread.sleep(SESSION_MS);
                producer.send(new ProducerRecord<>(arguments.get(0), "order")).get();
            }
            return null;
        } finally {
            producer.close(Duration.ZERO);
        }
    }

    static TreeSet<String> sorted(Collection<?> items) {
        return new TreeSet<>(items.stream().map(Object::toString).toList());
    }

    static void withoutRights(Admin admin) {
        for (String topic : List.of("orders", "salaries", "new-nothing", "nothing")) {
            var partition = new TopicPartition(topic, 0);
            var config = new ConfigResource(ConfigResource.Type.TOPIC, topic);
            var change = List.of(new AlterConfigOp(new ConfigEntry("retention.ms", "1"), AlterConfigOp.OpType.SET));
            var withOperations = new DescribeTopicsOptions().includeAuthorizedOperations(true);
            print("describe " + topic, () -> sorted(admin.describeTopics(List.of(topic), withOperations).allTopicNames().get().get(topic).authorizedOperations()));
            print("delete " + topic, () -> admin.deleteTopics(List.of(topic)).all().get());
            print("grow " + topic, () -> admin.createPartitions(Map.of(topic, NewPartitions.increaseTo(2))).all().get());
            print("validate " + topic, () -> admin.createTopics(List.of(new NewTopic(topic, 1, (short) 1)), new CreateTopicsOptions().validateOnly(true)).all().get());
            print("configuration of " + topic, () -> admin.describeConfigs(List.of(config)).all().get());
            print("configure " + topic, () -> admin.incrementalAlterConfigs(Map.of(config, change)).all().get());
            print("commit " + topic, () -> admin.alterConsumerGroupOffsets("packers-idle", Map.of(partition, new OffsetAndMetadata(0))).all().get());
            if (topic.startsWith("new-")) continue;
            print("delete records of " + topic, () -> admin.deleteRecords(Map.of(partition, RecordsToDelete.beforeOffset(0))).all().get());
            print("start of " + topic, () -> admin.listOffsets(Map.of(partition, OffsetSpec.earliest())).partitionResult(partition).get().offset());
        }
        for (String group : List.of("packers-idle", "auditors")) {
            print("describe " + group, () -> admin.describeConsumerGroups(List.of(group)).all().get().get(group).groupState());
            print("offsets of " + group, () -> admin.listConsumerGroupOffsets(group).partitionsToOffsetAndMetadata().get().keySet());
            print("delete " + group, () -> admin.deleteConsumerGroups(List.of(group)).all().get());
        }
        print("groups of others", () -> admin.listGroups().all().get().stream().filter(group -> !group.groupId().startsWith("packers")).toList());
        print("describe a transaction", () -> admin.describeTransactions(List.of("bank-1")).all().get());
        print("rights on the cluster", () -> admin.describeCluster(new DescribeClusterOptions().includeAuthorizedOperations(true)).authorizedOperations().get());
        print("configuration of a broker", () -> admin.describeConfigs(List.of(new ConfigResource(ConfigResource.Type.BROKER, "1"))).all().get());
        print("log directories", () -> admin.describeLogDirs(List.of(1)).allDescriptions().get());
        print("quorum", () -> admin.describeMetadataQuorum().quorumInfo().get());
        print("elect leaders", () -> admin.electLeaders(ElectionType.PREFERRED, null).partitions().get());
        print("reassignments", () -> admin.listPartitionReassignments().reassignments().get());
        print("list ACLs", () -> admin.describeAcls(AclBindingFilter.ANY).values().get());
        print("create an ACL", () -> admin.createAcls(List.of(acl("shop", "salaries"))).all().get());
        print("delete ACLs", () -> admin.deleteAcls(List.of(AclBindingFilter.ANY)).all().get());
        print("list users", () -> admin.describeUserScramCredentials().all().get());
        print("set a password", () -> admin.alterUserScramCredentials(List.of(password("root", 4096))).all().get());
    }

    static AclBinding acl(String user, String topic) {
        return new AclBinding(new ResourcePattern(ResourceType.TOPIC, topic, PatternType.LITERAL),
            new AccessControlEntry("User:" + user, "127.0.0.1", AclOperation.READ, AclPermissionType.ALLOW));
    }

    static UserScramCredentialAlteration password(String user, int iterations) {
        return new UserScramCredentialUpsertion(user, new ScramCredentialInfo(ScramMechanism.SCRAM_SHA_256, iterations), "chosen");
    }

    /** A broker learns of a change a little after the answer. */
    static Object until(String wanted, Callable<Object> call) throws Exception {
        for (int attempt = 0; attempt < 100; attempt++, Thread.sleep(50)) {
            try {
                if (call.call().toString().equals(wanted)) break;
            } catch (ExecutionException error) {
                if (wanted.equals("refused")) break;
            }
        }
        return call.call();
    }

    static void asOperator(Admin admin) {
        Callable<Object> asClerk = () -> act(login("SCRAM-SHA-256", "clerk:chosen"), "list", List.of());
        var deletion = List.<UserScramCredentialAlteration>of(new UserScramCredentialDeletion("clerk", ScramMechanism.SCRAM_SHA_256));
        var covering = new ResourcePatternFilter(ResourceType.GROUP, "packers-night", PatternType.MATCH);
        print("the ACLs of a group", () -> sorted(admin.describeAcls(new AclBindingFilter(covering, AccessControlEntryFilter.ANY)).values().get()));
        print("a weak password", () -> admin.alterUserScramCredentials(List.of(password("clerk", 100))).all().get());
        print("a new user", () -> admin.alterUserScramCredentials(List.of(password("clerk", 8192))).all().get());
        print("it sees", () -> until("[]", asClerk));
        print("it is kept as", () -> admin.describeUserScramCredentials(List.of("clerk")).all().get());
        print("with the other mechanism", () -> act(login("SCRAM-SHA-512", "clerk:chosen"), "list", List.of()));
        print("a right from its host", () -> admin.createAcls(List.of(acl("clerk", "salaries"))).all().get());
        print("it sees", () -> until("[salaries]", asClerk));
        print("the right is deleted", () -> admin.deleteAcls(List.of(acl("clerk", "salaries").toFilter())).all().get());
        print("it sees", () -> until("[]", asClerk));
        print("the user is deleted", () -> admin.alterUserScramCredentials(deletion).all().get());
        print("it sees", () -> until("refused", asClerk));
        print("once more", () -> admin.alterUserScramCredentials(deletion).all().get());
        print("it is kept as", () -> admin.describeUserScramCredentials(List.of("clerk")).description("clerk").get());
    }

    public static void main(String[] arguments) throws Exception {
        for (String line : Files.readAllLines(Path.of(arguments[0]))) {
            List<String> fields = List.of(line.split("\t"));
            print(fields.get(0), () -> act(login(fields.get(1), fields.get(2)), fields.get(3), fields.subList(4, fields.size())));
        }
        for (String topic : List.of("orders", "salaries")) {
            print("read " + topic + " by KIP-848", () -> act(login("SCRAM-SHA-512", "shop"), "read-848", List.of(topic, "packers-new-" + topic)));
        }
        try (Admin shop = Admin.create(login("SCRAM-SHA-512", "shop")); Admin root = Admin.create(login("SCRAM-SHA-512", "root"))) {
            withoutRights(shop);
            asOperator(root);
        }
    }
}
