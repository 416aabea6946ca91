package tribunal.kafka.spring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.lang.reflect.Method;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.common.errors.InvalidTopicException;
import org.apache.kafka.common.errors.TopicExistsException;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.springframework.kafka.test.EmbeddedKafkaBroker;
import org.springframework.kafka.test.condition.EmbeddedKafkaCondition;
import org.springframework.kafka.test.context.EmbeddedKafka;
import org.springframework.kafka.test.utils.KafkaTestUtils;
import support.Clients;
import support.Results;
import tribunal.kafka.Broker;
import tribunal.kafka.KafkaCluster;

class PlainJUnitTest {
    @Test
    void theAnnotationHasEveryAttributeAndDefaultOfEmbeddedKafka() throws NoSuchMethodException {
        for (Method attribute : EmbeddedKafka.class.getDeclaredMethods()) {
            Object ours = EmbeddedTribunal.class.getMethod(attribute.getName()).getDefaultValue();
            // Spring for Apache Kafka 3.3 uses ZooKeeper by default.
            assertThat(ours).as(attribute.getName()).isEqualTo(attribute.getName().equals("kraft") ? true : attribute.getDefaultValue());
        }
    }

    @EmbeddedTribunal(value = 2, topics = "orders", partitions = 3)
    @TestInstance(TestInstance.Lifecycle.PER_CLASS)
    static class Migrated {
        final String addresses = System.getProperty("spring.embedded.kafka.brokers");

        @Test
        void describesTheCluster(EmbeddedKafkaBroker broker, KafkaCluster kafka) {
            assertThat(broker).isSameAs(EmbeddedKafkaCondition.getBroker());
            assertThat(broker.getBrokersAsString()).isEqualTo(addresses).isEqualTo(System.getProperty("spring.kafka.bootstrap-servers"));
            assertThat(kafka.brokers()).extracting(Broker::id).containsExactly(0, 1);
            assertThat(kafka.partitions("orders")).hasSize(3).allMatch(partition -> partition.replicas().size() == 2);
        }

        @Test
        void addsTopics(EmbeddedKafkaBroker broker, KafkaCluster kafka) {
            broker.addTopics("named");
            broker.addTopics(new NewTopic("sized", 5, (short) 1), new NewTopic("placed", Map.of(0, List.of(1))));
            assertThat(broker.getTopics()).containsExactlyInAnyOrder("orders", "named", "sized", "placed");
            assertThat(kafka.partitions("sized")).hasSize(5);
            assertThat(broker.addTopicsWithResults("orders").get("orders")).hasCauseInstanceOf(TopicExistsException.class);
            assertThatThrownBy(() -> broker.addTopics("a b")).hasRootCauseInstanceOf(InvalidTopicException.class);
            assertThatThrownBy(() -> broker.addTopics(new NewTopic("wide", 1, (short) 3))).hasMessageContaining("replication factor");
            assertThat(kafka.partitions("placed").get(0).replicas()).containsExactly(1);
        }

        @Nested
        class Inner {
            @Test
            void consumesFromTheBeginningOrTheEnd(EmbeddedKafkaBroker broker, KafkaCluster kafka) {
                Clients.send(kafka, "old");
                try (var first = Clients.consumer(kafka, "first"); var second = Clients.consumer(kafka, "second")) {
                    broker.consumeFromAnEmbeddedTopic(first, "orders");
                    assertThat(KafkaTestUtils.getSingleRecord(first, "orders").value()).isEqualTo("old");
                    broker.consumeFromEmbeddedTopics(second, true, "orders");
                    Clients.send(kafka, "new");
                    assertThat(KafkaTestUtils.getSingleRecord(second, "orders").value()).isEqualTo("new");
                    assertThatThrownBy(() -> broker.consumeFromAnEmbeddedTopic(first, "absent")).hasMessageContaining("absent");
                }
            }
        }
    }

    @Test
    void aPlainClassReceivesTheBroker() {
        assertThat(Results.run(Migrated.class).expect(3).errors()).doesNotContainIgnoringCase("no effect");
        assertThat(EmbeddedKafkaCondition.getBroker()).isNull();
    }

    @EmbeddedTribunal(topics = "orders", controlledShutdown = true, zookeeperPort = 2181, brokerProperties = "num.io.threads=2")
    static class Destroying {
        @Test
        void duplicatesAndDestroys(EmbeddedKafkaBroker broker, KafkaCluster kafka) {
            Clients.duplicate(kafka, "cup");
            broker.destroy();
        }

        @Test
        void runsLater() {}
    }

    @Test
    void destroyingTheBrokerKeepsTheVerdictAndIgnoredSettingsCauseWarnings() {
        Results results = Results.run(Destroying.class).expect(1, "duplicatesAndDestroys");
        assertThat(results.message("duplicatesAndDestroys")).contains("more than once", " watch ");
        assertThat(results.errors()).contains("`controlledShutdown`", "`zookeeperPort`", "num.io.threads");
    }

    @Test
    void aFixedPortIsUsedOrRejected() throws IOException {
        int port;
        try (ServerSocket free = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            port = free.getLocalPort();
        }
        EmbeddedKafkaBroker broker = new EmbeddedTribunalBroker(1, 1)
                .brokerProperty("listeners", "PLAINTEXT://localhost:" + port).brokerProperty("port", port);
        broker.afterPropertiesSet();
        try {
            assertThat(broker.getBrokersAsString()).isEqualTo("127.0.0.1:" + port);
            assertThatThrownBy(() -> broker.kafkaPorts(0)).hasMessageContaining("already running");
        } finally {
            broker.destroy();
        }
        assertThatThrownBy(() -> new EmbeddedTribunalBroker(2, 1).kafkaPorts(9092, 9095)).hasMessageContaining("consecutive");
    }
}
