import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.RebalanceInProgressException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Twelve mistakes with the Java client, each beside the program without it: {@code java Pairs MISTAKE careless|careful}. How each is tested
 * stands in {@code pairs.txt}.
 */
public final class Pairs {
    private static final String SERVERS = System.getenv("KAFKA_BOOTSTRAP_SERVERS");

    private final boolean isCareless;

    private Pairs(boolean isCareless) {
        this.isCareless = isCareless;
    }

    public static void main(String[] arguments) throws Exception {
        Pairs pairs = new Pairs(arguments[1].equals("careless"));
        switch (arguments[0]) {
            case "acks-one" -> pairs.acksOne();
            case "lost-answer" -> pairs.lostAnswer();
            case "in-flight" -> pairs.inFlight();
            case "commit-first" -> pairs.commitFirst();
            case "no-commit" -> pairs.noCommit();
            case "rebalance" -> pairs.rebalance();
            case "ignored-error" -> pairs.ignoredError();
            case "new-id" -> pairs.newId();
            case "read-uncommitted" -> pairs.readUncommitted();
            case "impatient" -> pairs.impatient();
            case "own-memory" -> pairs.ownMemory();
            case "outside-transaction" -> pairs.outsideTransaction();
            default -> throw new IllegalArgumentException("unknown mistake: " + arguments[0]);
        }
    }

    /** One replica is enough for an acknowledgement, and it dies before the others have the record. */
    private void acksOne() throws Exception {
        try (var producer = producer(isCareless ? Map.of("acks", "1") : Map.of())) {
            for (int number = 0; number < 400; number++) {
                producer.send(order(number));
                Thread.sleep(10);
            }
        }
    }

    /** Without idempotence a record whose answer is lost is stored again. */
    private void lostAnswer() throws Exception {
        try (var producer = producer(Map.of("enable.idempotence", !isCareless))) {
            for (int number = 0; number < 20; number++) {
                producer.send(order(number)).get();
            }
        }
    }

    /** Without idempotence five batches are on their way at once: one is refused for a moment, and comes behind the others. */
    private void inFlight() {
        try (var producer = producer(Map.of("enable.idempotence", !isCareless, "batch.size", 1))) {
            for (int number = 0; number < 100; number++) {
                producer.send(order(number));
            }
        }
    }

    /** An order that is committed before it is packed is not packed if that fails. */
    private void commitFirst() throws Exception {
        writeOrders();
        try (var producer = producer(Map.of())) {
            read("orders", Map.of(), (consumer, order) -> {
                if (isCareless) {
                    commit(consumer, order, "");
                }
                producer.send(new ProducerRecord<>("parcels", order.key(), "packed")).get();
                if (!isCareless) {
                    commit(consumer, order, "");
                }
            });
        }
    }

    /** {@code enable.auto.commit} is false, and nothing else commits. The next start reads everything again. */
    private void noCommit() throws Exception {
        writeOrders();
        read("orders", Map.of("enable.auto.commit", !isCareless, "auto.commit.interval.ms", 100), (consumer, order) -> {});
    }

    /** {@code commitSync} throws during a rebalance, though nothing has failed: the next poll takes part in it. */
    private void rebalance() throws Exception {
        writeOrders();
        Thread packer = new Thread(() -> {
            try {
                read("orders", Map.of(), (consumer, order) -> {
                    try {
                        commit(consumer, order, "");
                    } catch (CommitFailedException | RebalanceInProgressException refused) {
                        if (isCareless) {
                            throw new Error("commit failed, stopping the consumer thread", refused);
                        }
                        System.err.println("commit failed, but a later commit will cover this offset: " + refused.getMessage());
                    }
                });
            } catch (Exception error) {
                error.printStackTrace();
            }
        });
        packer.start();
        packer.join();
    }

    /** Only the future (or a callback) says that a record was not written; {@code flush} returns all the same. */
    private void ignoredError() throws Exception {
        try (var producer = producer(Map.of())) {
            for (int number = 0; number < 20; number++) {
                Future<RecordMetadata> sent = producer.send(order(number));
                producer.flush();
                if (isCareless) {
                    continue;
                }
                try {
                    sent.get();
                } catch (ExecutionException error) {
                    System.err.println("resending after error: " + error.getCause().getMessage());
                    producer.send(order(number)).get();
                }
            }
        }
    }

    /** A new {@code transactional.id} for each start cannot end what the one before has left open. */
    private void newId() {
        int starts = 0;
        int number = 0;
        while (number < 20) {
            String id = isCareless ? "billing-" + starts++ : "billing";
            try (var producer = producer(Map.of("transactional.id", id))) {
                producer.initTransactions();
                for (; number < 20; number++) {
                    producer.beginTransaction();
                    producer.send(new ProducerRecord<>("invoices", "invoice " + number));
                    producer.commitTransaction();
                }
            } catch (KafkaException error) {
                System.err.println("restarting after error: " + error.getMessage());
            }
        }
    }

    /** {@code read_uncommitted} is the default: a letter for each invoice, also for those whose transaction is aborted. */
    private void readUncommitted() throws Exception {
        try (var producer = producer(Map.of("transactional.id", "billing"))) {
            producer.initTransactions();
            for (int number = 0; number < 20; number++) {
                producer.beginTransaction();
                producer.send(new ProducerRecord<>("invoices", "invoice " + number, "one book")).get();
                if (number % 5 == 4) {
                    producer.abortTransaction(); // the card was refused
                } else {
                    producer.commitTransaction();
                }
            }
        }
        try (var writer = producer(Map.of())) {
            read("invoices", isCareless ? Map.of() : Map.of("isolation.level", "read_committed"), (consumer, invoice) -> {
                writer.send(new ProducerRecord<>("letters", invoice.key(), "dear customer")).get();
                commit(consumer, invoice, "");
            });
        }
    }

    /** A {@code delivery.timeout.ms} that ends before a new leader is elected. */
    private void impatient() throws Exception {
        Map<String, Object> times = Map.of("delivery.timeout.ms", 1_000, "request.timeout.ms", 500);
        try (var producer = producer(isCareless ? times : Map.of())) {
            for (int number = 0; number < 40; number++) {
                try {
                    producer.send(order(number)).get();
                } catch (ExecutionException error) {
                    System.err.println("write failed: " + error.getCause().getMessage());
                }
                Thread.sleep(20);
            }
        }
    }

    /**
     * Who counts in memory begins anew where another process went on. The count belongs to the partition, so it is committed with the
     * offset.
     */
    private void ownMemory() throws Exception {
        try (var producer = producer(Map.of())) {
            for (int shift = 0; shift < 2; shift++) {
                for (int number = 1; number <= 10; number++) {
                    producer.send(new ProducerRecord<>("orders", "book " + (shift * 10 + number))).get();
                }
                Map<TopicPartition, Integer> counts = new HashMap<>();
                read("orders", Map.of(), (consumer, order) -> {
                    TopicPartition partition = partition(order);
                    int count = counts.computeIfAbsent(partition, key -> isCareless ? 0 : committedCount(consumer, key)) + 1;
                    producer.send(new ProducerRecord<>("numbered", "book " + count)).get();
                    counts.put(partition, count);
                    commit(consumer, order, String.valueOf(count));
                });
            }
        }
    }

    private static int committedCount(KafkaConsumer<String, String> consumer, TopicPartition partition) {
        OffsetAndMetadata committed = consumer.committed(Set.of(partition)).get(partition);
        return committed == null ? 0 : Integer.parseInt(committed.metadata());
    }

    /** What another producer writes is there at once, and stays if the transaction is aborted. */
    private void outsideTransaction() throws Exception {
        try (var producer = producer(Map.of("transactional.id", "billing")); var plain = producer(Map.of())) {
            producer.initTransactions();
            for (int number = 0; number < 20;) {
                String sale = "sale " + number;
                producer.beginTransaction();
                try {
                    (isCareless ? plain : producer).send(new ProducerRecord<>("invoices", sale, "one book")).get();
                    producer.send(new ProducerRecord<>("ledger", sale, "20")).get();
                    producer.commitTransaction();
                    number++;
                } catch (ExecutionException | KafkaException error) {
                    System.err.println("aborted: " + error.getMessage());
                    producer.abortTransaction();
                }
            }
        }
    }

    private static KafkaProducer<String, String> producer(Map<String, Object> settings) {
        Map<String, Object> all = new HashMap<>(Map.of("bootstrap.servers", SERVERS));
        all.putAll(settings);
        return new KafkaProducer<>(all, new StringSerializer(), new StringSerializer());
    }

    private static ProducerRecord<String, String> order(int number) {
        return new ProducerRecord<>("orders", "order " + number, "one book");
    }

    private static void writeOrders() throws Exception {
        try (var producer = producer(Map.of())) {
            for (int number = 0; number < 20; number++) {
                producer.send(order(number)).get();
            }
        }
    }

    private static TopicPartition partition(ConsumerRecord<String, String> record) {
        return new TopicPartition(record.topic(), record.partition());
    }

    private static void commit(KafkaConsumer<String, String> consumer, ConsumerRecord<String, String> record, String metadata) {
        consumer.commitSync(Map.of(partition(record), new OffsetAndMetadata(record.offset() + 1, metadata)));
    }

    private interface Handler {
        void handle(KafkaConsumer<String, String> consumer, ConsumerRecord<String, String> record) throws Exception;
    }

    /** Reads a topic until nothing has come for two seconds. After an exception it begins anew, at the last commit. */
    private static void read(String topic, Map<String, Object> settings, Handler handler) throws Exception {
        Map<String, Object> all = new HashMap<>(Map.of(
                "bootstrap.servers", SERVERS, "group.id", "packers", "auto.offset.reset", "earliest", "enable.auto.commit", false));
        all.putAll(settings);
        for (boolean isDone = false; !isDone;) {
            try (var consumer = new KafkaConsumer<>(all, new StringDeserializer(), new StringDeserializer())) {
                consumer.subscribe(List.of(topic));
                long end = System.nanoTime() + Duration.ofSeconds(12).toNanos(); // the first record may wait for the group
                while (System.nanoTime() < end) {
                    for (ConsumerRecord<String, String> record : consumer.poll(Duration.ofMillis(100))) {
                        handler.handle(consumer, record);
                        end = System.nanoTime() + Duration.ofSeconds(2).toNanos();
                    }
                }
                isDone = true;
            } catch (ExecutionException error) {
                System.err.println("restarting after error: " + error.getCause().getMessage());
            }
        }
    }
}
