import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;

/** Stage 5: writes exactly one invoice for each order. */
final class Biller {
    private final KafkaProducer<String, String> producer;
    private final KafkaConsumer<String, String> consumer = new KafkaConsumer<>(Lab.consumerConfig("billers"));

    Biller() {
        Map<String, Object> config = Lab.producerConfig();
        config.put("transactional.id", "biller-" + Lab.instance());
        producer = new KafkaProducer<>(config);
    }

    void run() {
        producer.initTransactions();
        consumer.subscribe(List.of("orders"));
        while (Lab.isRunning()) {
            ConsumerRecords<String, String> orders = consumer.poll(Duration.ofSeconds(1));
            if (!orders.isEmpty()) {
                bill(orders);
            }
        }
        consumer.close();
    }

    private void bill(ConsumerRecords<String, String> orders) {
        producer.beginTransaction();
        try {
            for (ConsumerRecord<String, String> order : orders) {
                producer.send(new ProducerRecord<>("invoices", order.key(), Lab.invoiceFor(order.value())));
            }
            producer.sendOffsetsToTransaction(orders.nextOffsets(), consumer.groupMetadata());
            producer.commitTransaction();
        } catch (KafkaException error) {
            // The abort throws if the outcome is unknown or the producer is unusable. A restart resolves both.
            producer.abortTransaction();
            for (TopicPartition partition : orders.partitions()) {
                consumer.seek(partition, orders.records(partition).get(0).offset());
            }
        }
    }
}
