// An application for `tribunal test` that writes five jobs and reads them with a share consumer. Its argument selects how it treats
// the jobs. `reports.tsv` lists each behavior with the expected exit status and a line of the expected report.

import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public final class ShareWorker {
    private static final String SERVERS = System.getenv("KAFKA_BOOTSTRAP_SERVERS");
    private static final int JOBS = 5;
    private static final int DELIVERY_LIMIT = 5;

    private ShareWorker() {}

    private static void writeJobs() throws Exception {
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", SERVERS))) {
            var earliest = new AlterConfigOp(new ConfigEntry("share.auto.offset.reset", "earliest"), AlterConfigOp.OpType.SET);
            admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, "workers"), List.of(earliest))).all().get();
            admin.createTopics(List.of(new NewTopic("jobs", 1, (short) 3))).all().get();
        }
        Map<String, Object> settings = Map.of("bootstrap.servers", SERVERS);
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            for (int job = 0; job < JOBS; job++) {
                producer.send(new ProducerRecord<>("jobs", "job " + job)).get();
            }
        }
    }

    /** Receives the given number of deliveries. The last job gets the acknowledgment `last`, or none if `last` is null. */
    private static void work(int deliveries, AcknowledgeType last) {
        Map<String, Object> settings = Map.of("bootstrap.servers", SERVERS, "group.id", "workers", "share.acknowledgement.mode", "explicit");
        try (var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("jobs"));
            long deadline = System.nanoTime() + Duration.ofSeconds(60).toNanos();
            for (int received = 0; received < deliveries; consumer.commitSync()) {
                if (System.nanoTime() > deadline) {
                    throw new IllegalStateException("received only " + received + " of " + deliveries + " deliveries");
                }
                for (ConsumerRecord<String, String> job : consumer.poll(Duration.ofMillis(200))) {
                    received++;
                    AcknowledgeType type = job.offset() == JOBS - 1 ? last : AcknowledgeType.ACCEPT;
                    if (type != null) {
                        consumer.acknowledge(job, type);
                    }
                }
            }
        }
    }

    public static void main(String[] arguments) throws Exception {
        writeJobs();
        switch (arguments[0]) {
            case "accept" -> work(JOBS, AcknowledgeType.ACCEPT);
            case "reject" -> work(JOBS, AcknowledgeType.REJECT);
            case "release" -> work(JOBS + DELIVERY_LIMIT - 1, AcknowledgeType.RELEASE);
            case "forget" -> work(JOBS, null);
            case "forget-once" -> {
                work(JOBS, null);
                work(1, AcknowledgeType.ACCEPT);
            }
            default -> throw new IllegalArgumentException("unknown behavior: " + arguments[0]);
        }
    }
}
