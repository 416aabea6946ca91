package tribunal.kafka.spring;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.core.env.Environment;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.test.EmbeddedKafkaBroker;
import org.springframework.test.annotation.DirtiesContext;
import org.springframework.test.context.TestExecutionListeners;
import org.springframework.test.context.TestPropertySource;
import org.springframework.test.context.junit.jupiter.SpringJUnitConfig;
import org.springframework.test.context.support.DependencyInjectionTestExecutionListener;
import support.Clients;
import support.Results;
import tribunal.kafka.KafkaCluster;
import tribunal.kafka.Processes;
import tribunal.kafka.junit.OutageTest;

class SpringContextTest {
    @Configuration
    static class Empty {}

    @Configuration
    @EnableAutoConfiguration
    static class Application {
        final CountDownLatch received = new CountDownLatch(3);

        @KafkaListener(topics = "orders", groupId = "shop")
        void receive(String order) {
            received.countDown();
        }

        @Bean
        KafkaProducer<String, String> transactional(KafkaCluster kafka) {
            return Clients.producer(kafka, Map.of("transactional.id", "shop"));
        }
    }

    @SpringBootTest(classes = Application.class, properties = "spring.kafka.producer.properties.enable.idempotence=false")
    @EmbeddedTribunal
    @DirtiesContext
    static class Ordinary {
        @Autowired KafkaTemplate<String, String> template;

        @Test
        void contextLoads() {}

        @Test
        void equalRecordsCountDownALatch(@Autowired Application application) throws Exception {
            long timestamp = System.currentTimeMillis();
            for (int i = 0; i < 3; i++) {
                template.send("orders", i % 2, timestamp, "alice", "1 cup").get();
            }
            assertThat(application.received.await(30, TimeUnit.SECONDS)).isTrue();
        }

        @Test
        void transactionIsStillOpen(@Autowired KafkaProducer<String, String> producer) throws Exception {
            producer.initTransactions();
            producer.beginTransaction();
            producer.send(new ProducerRecord<>("invoices", "pending")).get();
        }
    }

    @Test
    void ordinarySpringBootTestsPass() {
        Results.run(Ordinary.class).expect(3);
    }

    @SpringJUnitConfig(Empty.class)
    @TestPropertySource(properties = {"topic=orders", "file=broker", "limit=1000"})
    @EmbeddedTribunal(
            topics = "${topic}",
            brokerProperties = {"", "num.partitions=${partitions:4}"},
            brokerPropertiesLocation = "classpath:${file}.properties",
            bootstrapServersProperty = "shop.brokers")
    @DirtiesContext
    static class Placeholders {
        @Test
        void areResolved(@Autowired EmbeddedKafkaBroker broker, @Autowired Environment environment, KafkaCluster kafka) {
            assertThat(environment.getProperty("shop.brokers")).isEqualTo(broker.getBrokersAsString());
            assertThat(environment.getProperty("spring.embedded.kafka.brokers")).isEqualTo(broker.getBrokersAsString());
            kafka.createTopic("stock");
            assertThat(kafka.partitions("stock")).hasSize(4);
            Clients.send(kafka, "small");
            kafka.allow("lost");
            Clients.send(kafka, "x".repeat(700));
            assertThat(kafka.records("orders")).hasSize(1);
        }
    }

    @Test
    void placeholdersAndPropertyFilesConfigureTheBroker() {
        Results.run(Placeholders.class).expect(1);
    }

    @SpringJUnitConfig(Empty.class)
    @EmbeddedTribunal(count = 3, topics = "orders")
    abstract static class Cached {
        static final List<KafkaCluster> CLUSTERS = new ArrayList<>();

        @Autowired KafkaCluster kafka;

        @Test
        void zIsCorrect() {
            Clients.send(kafka, "plate");
            CLUSTERS.add(kafka);
        }
    }

    static class CachedA extends Cached {}

    static class CachedB extends Cached {
        @Test
        void duplicates() {
            Clients.duplicate(kafka, "cup");
        }

        @Nested
        class Inner {
            @OutageTest({"lost-response", "rejected-write"})
            void survives(KafkaCluster same) {
                assertThat(same).isSameAs(kafka);
                Clients.send(kafka, "bowl");
            }
        }
    }

    @DirtiesContext
    static class CachedC extends Cached {}

    @Test
    void aFailureIsBlamedOnOneTestAndTheNextClassGetsANewCluster() {
        Results results = Results.run(CachedA.class, CachedB.class, CachedC.class).expect(5, "duplicates");
        assertThat(results.message("duplicates")).contains("more than once", " watch ");
        assertThat(Cached.CLUSTERS.get(1)).isSameAs(Cached.CLUSTERS.get(0)).isNotSameAs(Cached.CLUSTERS.get(2));
        assertThat(Cached.CLUSTERS).noneMatch(Processes::isAlive);
    }

    @SpringJUnitConfig(Empty.class)
    @EmbeddedTribunal(topics = "orders")
    @DirtiesContext(classMode = DirtiesContext.ClassMode.AFTER_EACH_TEST_METHOD)
    static class Dirty {
        @Test
        void closesItsContext(KafkaCluster kafka) {
            Clients.duplicate(kafka, "cup");
        }
    }

    @SpringJUnitConfig(Empty.class)
    @EmbeddedTribunal(topics = "orders", partitions = 1)
    @TestExecutionListeners(DependencyInjectionTestExecutionListener.class)
    static class CustomListeners {
        @Test
        void replacesTheListeners(KafkaCluster kafka) {
            Clients.duplicate(kafka, "cup");
        }
    }

    @Test
    void springOptionsDoNotBypassTheVerdict() {
        Results results = Results.run(Dirty.class, CustomListeners.class).expect(0, "closesItsContext", "replacesTheListeners");
        assertThat(results.message("closesItsContext")).contains("more than once");
        assertThat(results.message("replacesTheListeners")).contains("more than once");
    }

    @Configuration
    static class Broken {
        static KafkaCluster cluster;

        Broken(KafkaCluster kafka) {
            cluster = kafka;
            throw new IllegalStateException("this application fails on purpose");
        }
    }

    @SpringJUnitConfig(Broken.class)
    @EmbeddedTribunal
    static class FailsToStart {
        @Test
        void contextLoads() {}
    }

    @Test
    void aContextThatFailsToStartStopsItsCluster() {
        Results.run(FailsToStart.class).expect(0, "contextLoads");
        assertThat(Processes.isAlive(Broken.cluster)).isFalse();
    }
}
