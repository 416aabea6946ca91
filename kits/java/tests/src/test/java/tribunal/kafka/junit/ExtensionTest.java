package tribunal.kafka.junit;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.fail;
import static org.junit.jupiter.api.Assumptions.abort;
import static org.junit.platform.engine.discovery.DiscoverySelectors.selectClass;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInfo;
import org.junit.platform.testkit.engine.EngineTestKit;
import support.Clients;
import support.Results;
import tribunal.kafka.KafkaCluster;
import tribunal.kafka.Processes;
import tribunal.kafka.Timing;

class ExtensionTest {
    @WithTribunal(brokers = 2, topics = "orders:4", config = "num.partitions=5", seed = "0x2a")
    static class Fresh {
        static final List<KafkaCluster> CLUSTERS = new ArrayList<>();

        @BeforeEach
        void remember(KafkaCluster kafka) {
            CLUSTERS.add(kafka);
        }

        @RepeatedTest(2)
        void createsATopic(KafkaCluster kafka) {
            assertThat(CLUSTERS).last().isSameAs(kafka);
            kafka.createTopic("stock");
            assertThat(kafka.partitions("stock")).hasSize(5);
            assertThat(kafka.partitions("orders")).hasSize(4);
        }

        @Test
        @WithTribunal(brokers = 1)
        void overridesTheClass(KafkaCluster kafka) {
            assertThat(kafka.brokers()).hasSize(1);
        }

        @Nested
        class Inner {
            @Test
            void inheritsTheSettings(KafkaCluster kafka) {
                assertThat(kafka.brokers()).hasSize(2);
            }
        }
    }

    @Test
    void eachTestHasASeparateClusterThatIsStopped() {
        Results.run(Fresh.class).expect(4);
        assertThat(Fresh.CLUSTERS).hasSize(4).doesNotHaveDuplicates().noneMatch(Processes::isAlive);
    }

    @WithTribunal(topics = "orders:1")
    static class Careless {
        @Test
        void duplicates(KafkaCluster kafka) {
            Clients.duplicate(kafka, "cup");
            try (var producer = Clients.producer(kafka, Map.of())) {
                producer.send(new ProducerRecord<>("orders", "card", "CANARY"));
            }
        }

        @Test
        void allowsDuplicates(KafkaCluster kafka) {
            kafka.allow("duplicates");
            Clients.duplicate(kafka, "cup");
        }

        @Test
        void misspellsAProblem(KafkaCluster kafka) {
            kafka.allow("duplicats");
        }

        @Test
        void neverTriggersItsFault(KafkaCluster kafka) {
            kafka.crash("b1", Timing.after("50 records in orders"));
            Clients.send(kafka, "cup");
        }

        @Test
        void killsTheServer(KafkaCluster kafka) {
            Processes.kill(kafka);
        }

        @Test
        void closesTheCluster(KafkaCluster kafka) {
            kafka.close();
        }

        @Test
        void failsByItself() {
            Thread.currentThread().interrupt();
            fail("the test's assertion");
        }

        @Test
        void isAborted(KafkaCluster kafka) {
            kafka.outage("leader-crash");
            abort();
        }

        @Test
        void swallowsAnError(KafkaCluster kafka) {
            Clients.send(kafka, "cup");
            kafka.responseFault("Produce=NOT_ENOUGH_REPLICAS");
            Clients.send(kafka, "plate", Map.of("retries", 0));
        }

        @Test
        @WithTribunal(strict = true)
        void isIdleAndStrict() {}
    }

    @Test
    void aCarelessTestDoesNotPass() {
        Results results = Results.run(Careless.class).expect(1, "duplicates", "swallowsAnError", "misspellsAProblem", "neverTriggersItsFault",
                "killsTheServer", "closesTheCluster", "failsByItself", "isIdleAndStrict");
        assertThat(results.message("duplicates")).contains("more than once").doesNotContain("CANARY");
        assertThat(trace(results.message("duplicates"))).isNotEmptyFile().content(ISO_8859_1).doesNotContain("CANARY");
        assertThat(results.message("misspellsAProblem")).contains("duplicats");
        assertThat(results.message("neverTriggersItsFault")).contains("never fired");
        assertThat(results.message("killsTheServer")).contains("could not evaluate the verdict");
        assertThat(results.message("closesTheCluster")).contains("let the fixture close it");
        assertThat(results.message("failsByItself")).isEqualTo("the test's assertion");
        assertThat(trace(results.failures().get("failsByItself").getSuppressed()[0].getMessage())).isNotEmptyFile();
        assertThat(results.message("swallowsAnError")).contains("NO VERDICT");
    }

    /** Returns the trace that the last line of a message opens. */
    private static Path trace(String message) {
        String command = message.substring(message.lastIndexOf('\n') + 1);
        assertThat(command).matches(".*tribunal watch .*\\.trace.*");
        return Path.of(command.replaceAll(".* watch '?(.*\\.trace).*", "$1"));
    }

    @WithTribunal(topics = "orders:1", perClass = true)
    static class Shared {
        static KafkaCluster kafka;

        @BeforeAll
        static void remember(KafkaCluster cluster) {
            kafka = cluster;
        }

        @Test
        void aAllowsADuplicate() {
            kafka.allow("duplicates");
            kafka.expectCount("orders", 2);
            Clients.duplicate(kafka, "a");
        }

        @Test
        void bIsCorrect(KafkaCluster same) {
            Clients.send(same, "b");
            assertThat(kafka.records("orders")).hasSize(3);
        }

        @Test
        void cDuplicates() {
            Clients.duplicate(kafka, "c");
        }

        @OutageTest("isolated-leader")
        void cLosesARecord() {
            Clients.send(kafka, "lost", Map.of("acks", "1"));
        }

        @Test
        void dIsCorrect() {
            Clients.send(kafka, "d");
        }

        @RepeatedTest(value = 2, name = "e{currentRepetition}")
        void eExpectsTooMuch() {
            kafka.expectCount("orders", 100);
        }

        @Test
        void fNeverTriggersItsFault() {
            kafka.crash("b1", Timing.after("50 records in orders"));
        }

        @Test
        void gIsCorrect() {
            Clients.send(kafka, "g");
        }

        @AfterAll
        static void duplicateAtTheEnd() {
            // If the former leader were still isolated, it could receive the first attempt and then truncate it.
            kafka.waitUntil("cluster is healthy");
            Clients.duplicate(kafka, "z");
        }
    }

    @Test
    void aSharedClusterFailsOnlyTheTestsThatCausedAFailure() {
        Results.run(Shared.class).expect(4, "cDuplicates", "isolated-leader", "e1", "e2", "fNeverTriggersItsFault", "Shared");
        assertThat(Processes.isAlive(Shared.kafka)).isFalse();
    }

    static class Outages {
        @OutageTest(value = {"lost-response", "rejected-write", "no-such-outage"}, topic = "orders")
        void sendsWithoutIdempotence(KafkaCluster kafka) {
            kafka.createTopic("orders");
            Clients.send(kafka, "cup", Map.of("enable.idempotence", false));
        }

        @OutageTest("leader-crash")
        void doesNothing() {}
    }

    @Test
    void eachOutageIsASeparateTest() {
        Results results = Results.run(Outages.class).expect(1, "lost-response", "no-such-outage", "leader-crash");
        assertThat(results.message("lost-response")).contains("more than once", "sendsWithoutIdempotence-lost-response");
        assertThat(results.message("leader-crash")).contains("never fired");
        assertThat(results.failures().get("no-such-outage")).hasMessageContaining("isolated-leader");
    }

    @WithTribunal(topics = {"orders", "parcels"})
    static class Lazy {
        @OutageTest("rejected-write")
        void packsWithoutRetries(KafkaCluster kafka) {
            kafka.expectEach("orders", "parcels");
            Clients.send(kafka, "cup");
            try (var producer = Clients.producer(kafka, Map.of("client.id", "packer", "acks", "1", "retries", 0))) {
                producer.send(new ProducerRecord<>("parcels", "cup", "cup"));
            }
        }
    }

    @Test
    void theInputOfAnExpectationDoesNotAbsorbTheOutage() {
        assertThat(Results.run(Lazy.class).expect(0, "rejected-write").message("rejected-write")).contains("parcels", "packer");
    }

    @WithTribunal(topics = "orders", perClass = true)
    static class AllOutages {
        @OutageTest({"all", "member-evicted"})
        void sendsOnlyUnderOneOutage(KafkaCluster kafka, TestInfo test) {
            if (test.getDisplayName().equals("rejected-write")) {
                Clients.send(kafka, "cup");
            }
        }
    }

    @Test
    void anOutageFromAllThatHitsNoClientSkipsTheTest() {
        Results.run(AllOutages.class).expect(1, "member-evicted");
    }

    @WithTribunal(config = "log.cleaner.threads=2")
    static class IgnoredSetting {
        @Test
        void doesNothing() {}
    }

    @Test
    void aSettingWithoutEffectIsReported() {
        var entries = EngineTestKit.engine("junit-jupiter").selectors(selectClass(IgnoredSetting.class)).execute()
                .testEvents().reportingEntryPublished().list();
        assertThat(entries).singleElement().asString().contains("warning", "log.cleaner.threads");
    }

    @WithTribunal
    static class TooEarly {
        @BeforeAll
        static void start(KafkaCluster kafka) {}

        @Test
        void neverRuns() {}
    }

    @Test
    void aClassMethodCannotUseTheClusterOfATest() {
        assertThat(Results.run(TooEarly.class).expect(0, "TooEarly").failures().get("TooEarly")).hasMessageContaining("perClass = true");
    }
}
