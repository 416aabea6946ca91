import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;

/** Stages 1 to 4: writes a parcel for each order. */
final class Packer {
    private final KafkaProducer<String, String> producer;
    private final KafkaConsumer<String, String> consumer = new KafkaConsumer<>(Lab.consumerConfig("packers"));

    Packer() {
        Map<String, Object> config = Lab.producerConfig();
        config.put("acks", "1");
        producer = new KafkaProducer<>(config);
    }

    void run() throws Exception {
        consumer.subscribe(List.of("orders"));
        while (Lab.isRunning()) {
            ConsumerRecords<String, String> orders = consumer.poll(Duration.ofSeconds(1));
            if (orders.isEmpty()) {
                continue;
            }
            consumer.commitSync();
            for (ConsumerRecord<String, String> order : orders) {
                producer.send(new ProducerRecord<>("parcels", order.key(), Lab.parcelFor(order.value())));
            }
            producer.flush();
        }
    }
}
