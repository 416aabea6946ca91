package tribunal.differential;

import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.CooperativeStickyAssignor;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.RetriableException;
import org.apache.kafka.common.errors.StaleMemberEpochException;
import org.apache.kafka.common.serialization.StringDeserializer;

/** A group member of a workload, with the poll loop of the simulated application. */
final class WorkloadMember implements Runnable, ConsumerRebalanceListener {
    private final String id;
    private final Map<String, Object> settings;
    private final String commit;
    private KafkaConsumer<String, String> consumer;

    WorkloadMember(String id, Map<String, Object> shared) {
        this.id = id;
        settings = new HashMap<>(shared);
        commit = (String) settings.getOrDefault("app.commit", "auto");
        settings.putAll(Map.of("client.id", id, "group.id", "g", "enable.auto.commit", commit.equals("auto")));
        settings.replace("partition.assignment.strategy", "cooperative-sticky", CooperativeStickyAssignor.class.getName());
        if (settings.containsKey("app.instance")) {
            settings.put("group.instance.id", settings.get("app.instance") + "-" + id);
        }
    }

    @Override
    public void run() {
        Workload.sleepUntil(time("app.join", 3000));
        consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of("orders"), this);
        if (settings.containsKey("app.resubscribe")) {
            pollUntil(time("app.resubscribe", Long.MAX_VALUE));
            consumer.subscribe(List.of("other"), this);
        }
        pollUntil(time("app.close", Long.MAX_VALUE));
        consumer.close();
    }

    /** Returns the time of an action. Member {@code a} starts first and stays until the end. */
    private long time(String key, long otherwise) {
        return id.equals("b") && settings.containsKey(key) ? Long.parseLong((String) settings.get(key)) : otherwise;
    }

    private void pollUntil(long end) {
        for (long now = Workload.now(); now < end; now = Workload.now()) {
            try {
                ConsumerRecords<String, String> records = consumer.poll(Duration.ofMillis(Math.min(500, end - now)));
                if (!records.isEmpty()) {
                    process(records);
                }
            } catch (KafkaException error) {
                Workload.log(id, "poll-error " + Workload.name(error));
                Workload.sleepUntil(now + 1000);
            }
        }
    }

    private void process(ConsumerRecords<String, String> records) {
        // An at-most-once application must not process records that it could not commit.
        if (!commitIf("before", consumer::commitSync)) {
            return;
        }
        for (ConsumerRecord<String, String> record : records) {
            Workload.sleepUntil(Workload.now() + Long.parseLong((String) settings.getOrDefault("app.per-record", "0")));
            Workload.log(id, "processed " + record.value());
            var partition = new TopicPartition(record.topic(), record.partition());
            commitIf("each", () -> consumer.commitSync(Map.of(partition, new OffsetAndMetadata(record.offset() + 1))));
        }
        commitIf("after", consumer::commitSync);
        commitIf("after-async", () -> consumer.commitAsync((offsets, error) -> report(error)));
    }

    /** Commits if the application has this mode. Returns false after an error. */
    private boolean commitIf(String mode, Runnable call) {
        try {
            if (commit.equals(mode)) {
                call.run();
            }
            return true;
        } catch (KafkaException error) {
            report(error);
            return false;
        }
    }

    private void report(Exception error) {
        if (error instanceof CommitFailedException || error instanceof StaleMemberEpochException) {
            Workload.log(id, "commit-error not-a-member");
        } else if (error != null) {
            Workload.log(id, "commit-error " + (error instanceof RetriableException ? "retriable" : Workload.name(error)));
        }
    }

    @Override
    public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
        report("assigned", partitions);
    }

    @Override
    public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
        report("revoked", partitions);
    }

    @Override
    public void onPartitionsLost(Collection<TopicPartition> partitions) {
        report("lost", partitions);
    }

    private void report(String callback, Collection<TopicPartition> partitions) {
        if (!partitions.isEmpty()) {
            Workload.log(id, callback);
        }
    }
}
