import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;

/** Stage 5: writes an invoice for each order. */
final class Biller {
    private final KafkaProducer<String, String> producer;
    private final KafkaConsumer<String, String> consumer = new KafkaConsumer<>(Lab.consumerConfig("billers"));

    Biller() {
        Map<String, Object> config = Lab.producerConfig();
        config.put("enable.idempotence", true);
        producer = new KafkaProducer<>(config);
    }

    void run() throws Exception {
        consumer.subscribe(List.of("orders"));
        while (Lab.isRunning()) {
            ConsumerRecords<String, String> orders = consumer.poll(Duration.ofSeconds(1));
            if (orders.isEmpty()) {
                continue;
            }
            for (ConsumerRecord<String, String> order : orders) {
                producer.send(new ProducerRecord<>("invoices", order.key(), Lab.invoiceFor(order.value())));
            }
            producer.flush();
            consumer.commitSync();
        }
        consumer.close();
    }
}
