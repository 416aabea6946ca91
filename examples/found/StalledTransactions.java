import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;

/**
 * Ten producers commit transactions to one topic. Other topics are deleted while transactional producers are writing to them.
 * After one of the deletions, all ten producers stall for 30 s.
 *
 *   java -cp 'KAFKA/libs/*' StalledTransactions.java BROKERS [DELETIONS]
 *
 * The topics have a replication factor of 1. Not every deletion triggers the bug, so the program deletes up to 20 topics and stops
 * at the first stall.
 */
class StalledTransactions {
    static final int WRITERS = 10;
    static final long START = System.nanoTime();
    static final AtomicLong commits = new AtomicLong();

    public static void main(String[] args) throws Exception {
        int deletions = args.length > 1 ? Integer.parseInt(args[1]) : 20;
        String run = "stall-" + System.currentTimeMillis();
        var stop = new AtomicBoolean();
        var writers = new ArrayList<Thread>();
        try (var admin = Admin.create(Map.of("bootstrap.servers", args[0]))) {
            admin.createTopics(List.of(new NewTopic(run, 3, (short) 1))).all().get();
            for (int i = 0; i < WRITERS; i++) writers.add(writer(args[0], run, run + "-writer-" + i, stop));
            Thread.sleep(8000);
            say(WRITERS + " writers have committed " + commits.get() + " transactions");
            for (int i = 1; i <= deletions; i++) {
                String topic = run + "-deleted-" + i;
                admin.createTopics(List.of(new NewTopic(topic, 1, (short) 1))).all().get();
                var stopOther = new AtomicBoolean();
                writer(args[0], topic, topic, stopOther);
                Thread.sleep(2000);
                long before = commits.get();
                admin.deleteTopics(List.of(topic)).all().get();
                Thread.sleep(3000);
                stopOther.set(true);
                long after = commits.get() - before;
                say("topic " + i + " is deleted; the others commit " + after + " transactions in the next 3 s");
                if (after < 2 * WRITERS) {
                    Thread.sleep(35_000);
                    break;
                }
            }
            stop.set(true);
            for (var writer : writers) writer.join(60_000);
            admin.deleteTopics(List.of(run)).all().get();
        }
        System.exit(0); // a writer whose topic was deleted may still wait
    }

    /** Writes and commits one record after the other. */
    static Thread writer(String brokers, String topic, String id, AtomicBoolean stop) {
        var thread = new Thread(() -> {
            var producer = new KafkaProducer<String, String>(Map.of("bootstrap.servers", brokers, "transactional.id", id,
                "key.serializer", "org.apache.kafka.common.serialization.StringSerializer",
                "value.serializer", "org.apache.kafka.common.serialization.StringSerializer"));
            try {
                producer.initTransactions();
                while (!stop.get()) {
                    long began = System.nanoTime();
                    producer.beginTransaction();
                    producer.send(new ProducerRecord<>(topic, "value"));
                    producer.commitTransaction();
                    if (!topic.contains("deleted")) commits.incrementAndGet();
                    double seconds = (System.nanoTime() - began) / 1e9;
                    if (seconds > 5) say(id + ": one transaction took " + Math.round(seconds) + " s");
                }
            } catch (KafkaException e) {
                if (!topic.contains("deleted")) say(id + " fails: " + e);
            }
            producer.close(Duration.ZERO);
        });
        thread.setDaemon(true);
        thread.start();
        return thread;
    }

    static void say(String what) {
        System.out.printf("%6.1f s  %s%n", (System.nanoTime() - START) / 1e9, what);
    }
}
