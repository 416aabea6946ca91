package tribunal.kafka.spring;

import java.time.Duration;
import java.util.Arrays;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicReference;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.springframework.kafka.test.EmbeddedKafkaBroker;
import org.springframework.util.Assert;
import tribunal.kafka.ClusterBuilder;
import tribunal.kafka.Fixture;
import tribunal.kafka.KafkaCluster;
import tribunal.kafka.TribunalException;

/**
 * An {@link EmbeddedKafkaBroker} that runs a simulated cluster. {@link EmbeddedTribunal} creates one. If you create one yourself, for
 * example in a {@code @Bean} method, no verdict is evaluated until you call {@code cluster().verdict()}.
 */
public final class EmbeddedTribunalBroker implements EmbeddedKafkaBroker {
    static final String BOOTSTRAP_SERVERS = "spring.kafka.bootstrap-servers";

    private static final Pattern LOCAL_LISTENER = Pattern.compile("PLAINTEXT://(?:localhost|127\\.0\\.0\\.1)?:(\\d{1,5})");
    private static final Duration ASSIGNMENT_TIMEOUT = Duration.ofMinutes(1);

    private final int count;
    private final int partitions;
    private final Set<String> topics = ConcurrentHashMap.newKeySet();
    private final Map<String, String> properties = new TreeMap<>();
    private int firstPort;
    private String addressProperty = BOOTSTRAP_SERVERS;
    private volatile Duration adminTimeout = Duration.ofSeconds(DEFAULT_ADMIN_TIMEOUT);
    private volatile Fixture fixture;

    /** Describes a cluster, which {@link #afterPropertiesSet} starts. The parameters are those of {@code EmbeddedKafkaKraftBroker}. */
    public EmbeddedTribunalBroker(int count, int partitions, String... topics) {
        this.count = count;
        this.partitions = partitions;
        if (topics != null) {
            this.topics.addAll(List.of(topics));
        }
    }

    /** Returns the running cluster, which can inject faults and return the stored records. */
    public KafkaCluster cluster() {
        return fixture().cluster();
    }

    Fixture fixture() {
        Assert.state(fixture != null, BROKER_NEEDED);
        return fixture;
    }

    @Override
    public EmbeddedTribunalBroker kafkaPorts(int... ports) {
        requireNotStarted("ports");
        boolean isValid = ports.length == count;
        for (int i = 0; i < ports.length; i++) {
            isValid &= ports[i] == (ports[0] == 0 ? 0 : ports[0] + i);
        }
        Assert.isTrue(isValid, () -> "Invalid ports " + Arrays.toString(ports) + " for " + count
                + " brokers: expected one port for each broker, either consecutive or all 0.");
        firstPort = ports[0];
        return this;
    }

    @Override
    public EmbeddedTribunalBroker brokerProperties(Map<String, String> added) {
        requireNotStarted("broker properties");
        properties.putAll(added);
        return this;
    }

    /** Sets one broker property, like the method of {@code EmbeddedKafkaKraftBroker}. */
    public EmbeddedTribunalBroker brokerProperty(String key, Object value) {
        return brokerProperties(Map.of(key, value.toString()));
    }

    @Override
    public EmbeddedTribunalBroker brokerListProperty(String name) {
        addressProperty = name;
        if (fixture != null) {
            publishAddresses();
        }
        return this;
    }

    @Override
    public EmbeddedTribunalBroker adminTimeout(int seconds) {
        adminTimeout = Duration.ofSeconds(seconds);
        return this;
    }

    private void requireNotStarted(String setting) {
        Assert.state(fixture == null, () -> "The cluster is already running. Set the " + setting + " before it starts.");
    }

    @Override
    public void afterPropertiesSet() {
        start(false);
    }

    synchronized void start(boolean strict) {
        if (fixture != null) {
            return;
        }
        // These are the settings of Spring's broker, where they differ from the defaults of Tribunal's fixtures.
        ClusterBuilder builder = KafkaCluster.builder().brokers(count).firstBrokerId(0)
                .config("num.partitions", partitions)
                .config("default.replication.factor", 1)
                .config("offsets.topic.replication.factor", count)
                .config("group.initial.rebalance.delay.ms", 0);
        int port = firstPort;
        for (Map.Entry<String, String> property : properties.entrySet()) {
            Integer requested = requestedPort(property.getKey(), property.getValue().strip());
            if (requested == null) {
                builder.config(property.getKey(), property.getValue().strip());
            } else if (requested != 0) {
                Assert.isTrue(port == 0 || port == requested, "`ports`, `listeners` and `port` name different ports. Set only one.");
                port = requested;
            }
        }
        if (port != 0) {
            builder.port(port);
        }
        KafkaCluster cluster = builder.start();
        try {
            topics.stream().sorted().forEach(topic -> cluster.createTopic(topic, partitions, count, Map.of(), adminTimeout));
        } catch (TribunalException e) {
            cluster.close();
            throw e;
        }
        fixture = new Fixture(cluster, strict);
        publishAddresses();
    }

    /** Many existing tests fix the port of a single broker with one of these two properties. Returns null for any other property. */
    private Integer requestedPort(String key, String value) {
        Matcher listener = LOCAL_LISTENER.matcher(value);
        if (count == 1 && key.equals("listeners") && listener.matches()) {
            return Integer.valueOf(listener.group(1));
        }
        return count == 1 && key.equals("port") && value.matches("\\d{1,5}") ? Integer.valueOf(value) : null;
    }

    /** Returns the properties that contain the brokers' addresses. */
    Map<String, Object> addresses() {
        Map<String, Object> addresses = new HashMap<>();
        addresses.put(addressProperty, getBrokersAsString());
        addresses.put(SPRING_EMBEDDED_KAFKA_BROKERS, getBrokersAsString());
        return addresses;
    }

    void publishAddresses() {
        System.getProperties().putAll(addresses());
    }

    @Override
    public void destroy() {
        if (fixture != null) {
            addresses().forEach(System.getProperties()::remove);
            fixture.close();
        }
    }

    @Override
    public String getBrokersAsString() {
        return cluster().bootstrapServers();
    }

    @Override
    public Set<String> getTopics() {
        return new HashSet<>(topics);
    }

    @Override
    public int getPartitionsPerTopic() {
        return partitions;
    }

    @Override
    public void addTopics(String... names) {
        throwFirstError(addTopicsWithResults(names));
    }

    @Override
    public void addTopics(NewTopic... added) {
        throwFirstError(addTopicsWithResults(added));
    }

    private static void throwFirstError(Map<String, Exception> results) {
        for (Exception error : results.values()) {
            if (error != null) {
                throw new KafkaException(error);
            }
        }
    }

    @Override
    public Map<String, Exception> addTopicsWithResults(String... names) {
        return create(Arrays.stream(names).distinct().map(name -> new NewTopic(name, partitions, (short) count)).toList());
    }

    @Override
    public Map<String, Exception> addTopicsWithResults(NewTopic... added) {
        for (NewTopic topic : added) {
            // Tests that were written for Spring's broker can depend on these two messages.
            Assert.isTrue(!topics.contains(topic.name()), () -> "topic already exists: " + topic);
            Assert.isTrue(topic.replicationFactor() <= count,
                    () -> "Embedded kafka does not support the requested replication factor: " + topic);
        }
        return create(List.of(added));
    }

    private Map<String, Exception> create(List<NewTopic> added) {
        Map<String, Exception> results = new HashMap<>();
        for (NewTopic topic : added) {
            results.put(topic.name(), create(topic));
            topics.add(topic.name());
        }
        return results;
    }

    /**
     * Returns the error, or null. An admin client is slow to load, so it is used only for a manual replica assignment and to obtain
     * Kafka's exception for a rejected topic.
     */
    private Exception create(NewTopic topic) {
        if (topic.replicasAssignments() == null) {
            try {
                Map<String, String> config = topic.configs() == null ? Map.of() : topic.configs();
                cluster().createTopic(topic.name(), topic.numPartitions(), topic.replicationFactor(), config, adminTimeout);
                return null;
            } catch (TribunalException e) {
                if (!Set.of("rejected", "invalid-request").contains(e.code())) {
                    return e;
                }
            }
        }
        Admin admin = Admin.create(Map.of("bootstrap.servers", getBrokersAsString()));
        try {
            admin.createTopics(List.of(topic)).all().get(adminTimeout.toMillis(), TimeUnit.MILLISECONDS);
            return null;
        } catch (ExecutionException | TimeoutException e) {
            return e;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return e;
        } finally {
            admin.close(Duration.ZERO);
        }
    }

    @Override
    public void consumeFromAllEmbeddedTopics(Consumer<?, ?> consumer) {
        consumeFromAllEmbeddedTopics(consumer, false);
    }

    @Override
    public void consumeFromAllEmbeddedTopics(Consumer<?, ?> consumer, boolean seekToEnd) {
        consumeFromEmbeddedTopics(consumer, seekToEnd, topics.toArray(String[]::new));
    }

    @Override
    public void consumeFromAnEmbeddedTopic(Consumer<?, ?> consumer, String topic) {
        consumeFromEmbeddedTopics(consumer, false, topic);
    }

    @Override
    public void consumeFromAnEmbeddedTopic(Consumer<?, ?> consumer, boolean seekToEnd, String topic) {
        consumeFromEmbeddedTopics(consumer, seekToEnd, topic);
    }

    @Override
    public void consumeFromEmbeddedTopics(Consumer<?, ?> consumer, String... names) {
        consumeFromEmbeddedTopics(consumer, false, names);
    }

    @Override
    public void consumeFromEmbeddedTopics(Consumer<?, ?> consumer, boolean seekToEnd, String... names) {
        List<String> unknown = Arrays.stream(names).filter(name -> !topics.contains(name)).toList();
        Assert.state(unknown.isEmpty(), () -> "topic(s):'" + unknown + "' are not in embedded topic list");
        Collection<TopicPartition> assigned = subscribe(consumer, List.of(names));
        if (seekToEnd) {
            consumer.seekToEnd(assigned);
            // A seek is lazy. Without this lookup, the consumer would also skip the records that the test sends next.
            assigned.forEach(consumer::position);
        } else {
            consumer.seekToBeginning(assigned);
        }
    }

    /** Waits for the rebalance callback, because the consumer can still have the assignment of an earlier subscription. */
    private static Collection<TopicPartition> subscribe(Consumer<?, ?> consumer, List<String> names) {
        AtomicReference<Collection<TopicPartition>> assigned = new AtomicReference<>();
        consumer.subscribe(names, new ConsumerRebalanceListener() {
            @Override
            public void onPartitionsAssigned(Collection<TopicPartition> added) {
                assigned.set(added);
            }

            @Override
            public void onPartitionsRevoked(Collection<TopicPartition> revoked) {}
        });
        long deadline = System.nanoTime() + ASSIGNMENT_TIMEOUT.toNanos();
        while (assigned.get() == null) {
            Assert.state(System.nanoTime() - deadline < 0, () -> "The consumer was assigned no partitions of " + names + " within "
                    + ASSIGNMENT_TIMEOUT.toSeconds() + " seconds. Check whether another member of its group has stopped polling.");
            consumer.poll(Duration.ofMillis(20));
        }
        return assigned.get();
    }
}
