package tribunal.differential;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.ApiException;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * Runs a workload with Kafka's clients, and writes what the application saw. The arguments are the log file, the kind of workload
 * and its settings. {@code src/clients} describes both formats.
 */
final class Workload {
    static final int RECORDS = 200;
    static final long FIRST_SEND_MS = 10_000;
    static final long SEND_INTERVAL_MS = 700;
    private static final long FINAL_READ_MS = 170_000;
    private static final Set<TopicPartition> PARTITIONS = Set.of(new TopicPartition("orders", 0), new TopicPartition("orders", 1));
    /** A simulated run starts at a whole minute. The monotonic clock ignores the clock faults that follow. */
    private static final long ORIGIN_MS = System.nanoTime() / 1_000_000 - System.currentTimeMillis() % 60_000;
    private static final List<String> LOG = new ArrayList<>();

    private Workload() {}

    public static void main(String[] arguments) throws IOException {
        Path file = Path.of(arguments[0]);
        // `tribunal test` repeats a run that has lost or duplicated records.
        if (Files.exists(file)) {
            return;
        }
        Map<String, Object> settings = defaults();
        for (String setting : List.of(arguments).subList(2, arguments.length)) {
            settings.put(setting.split("=")[0], setting.split("=")[1]);
        }
        boolean isConsumer = arguments[1].equals("consumer");
        new Thread(new WorkloadProducer(isConsumer ? defaults() : settings, !isConsumer)).start();
        if (isConsumer) {
            new Thread(new WorkloadMember("a", settings)).start();
            new Thread(new WorkloadMember("b", settings)).start();
        }
        sleepUntil(FINAL_READ_MS);
        readResult(isConsumer);
        synchronized (LOG) {
            Files.write(file, LOG);
        }
        Runtime.getRuntime().halt(0);
    }

    private static Map<String, Object> defaults() {
        return new HashMap<>(Map.of("bootstrap.servers", System.getenv("KAFKA_BOOTSTRAP_SERVERS"), "enable.metrics.push", false,
            "metric.reporters", ""));
    }

    private static void readResult(boolean isConsumer) {
        Map<String, Object> settings = defaults();
        settings.putAll(isConsumer ? Map.of("group.id", "g") : Map.of("isolation.level", "read_committed"));
        var reader = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        if (isConsumer) {
            long committed = reader.committed(PARTITIONS).values().stream().filter(Objects::nonNull).mapToLong(it -> it.offset()).sum();
            log("main", "uncommitted " + Math.max(0, RECORDS - committed));
            return;
        }
        reader.assign(PARTITIONS);
        reader.seekToBeginning(PARTITIONS);
        while (now() < FINAL_READ_MS + 3000) {
            reader.poll(Duration.ofSeconds(1)).forEach(record -> log("reader", "stored " + record.value()));
        }
    }

    static long now() {
        return System.nanoTime() / 1_000_000 - ORIGIN_MS;
    }

    static void sleepUntil(long time) {
        while (now() < time) {
            LockSupport.parkNanos((time - now()) * 1_000_000);
        }
    }

    static void log(String client, String entry) {
        synchronized (LOG) {
            LOG.add(now() + " " + client + " " + entry);
        }
    }

    /** Returns the name of the error code behind an exception, or else the name of its class. */
    static String name(Throwable error) {
        if (!(error instanceof ApiException) && error.getCause() != null) {
            return name(error.getCause());
        }
        Errors code = Errors.forException(error);
        return code.exception().getClass().isInstance(error) ? code.name() : error.getClass().getSimpleName();
    }
}
