import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;

/** Stages 1 to 4: writes a parcel or a dead letter for each order, at least once. */
final class Packer implements ConsumerRebalanceListener {
    /** Idempotence and acks=all are the Java client's defaults. */
    private final KafkaProducer<String, String> producer = new KafkaProducer<>(Lab.producerConfig());
    private final KafkaConsumer<String, String> consumer = new KafkaConsumer<>(Lab.consumerConfig("packers"));
    /** The next offset of each partition that has processed but uncommitted orders. */
    private final Map<TopicPartition, OffsetAndMetadata> uncommitted = new HashMap<>();

    void run() throws InterruptedException {
        consumer.subscribe(List.of("orders"), this);
        while (Lab.isRunning()) {
            for (ConsumerRecord<String, String> order : consumer.poll(Duration.ofSeconds(1))) {
                deliver(outputFor(order));
                uncommitted.put(new TopicPartition(order.topic(), order.partition()), new OffsetAndMetadata(order.offset() + 1));
            }
            commit();
        }
        consumer.close();
    }

    private static ProducerRecord<String, String> outputFor(ConsumerRecord<String, String> order) {
        try {
            return new ProducerRecord<>("parcels", order.key(), Lab.parcelFor(order.value()));
        } catch (IllegalArgumentException error) {
            return new ProducerRecord<>("dead-letters", order.key(), order.value());
        }
    }

    private void deliver(ProducerRecord<String, String> output) throws InterruptedException {
        while (true) {
            try {
                producer.send(output).get();
                return;
            } catch (ExecutionException error) {
                Thread.sleep(100);
            }
        }
    }

    private void commit() {
        if (uncommitted.isEmpty()) {
            return;
        }
        try {
            consumer.commitSync(uncommitted);
            uncommitted.clear();
        } catch (KafkaException error) {
            System.out.println("The commit failed and will be retried: " + error);
        }
    }

    @Override
    public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
        commit();
        // A later commit could overwrite the offsets of the next owner.
        uncommitted.clear();
    }

    @Override
    public void onPartitionsAssigned(Collection<TopicPartition> partitions) {}
}
