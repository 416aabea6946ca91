import static org.junit.jupiter.api.Assertions.assertEquals;

import java.time.Duration;
import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.Test;
import tribunal.kafka.KafkaCluster;
import tribunal.kafka.Timing;
import tribunal.kafka.junit.OutageTest;
import tribunal.kafka.junit.WithTribunal;

@WithTribunal(topics = "orders:3")
class OrdersTest {
    @Test
    void ordersSurviveALeaderCrash(KafkaCluster kafka) throws Exception {
        kafka.crash("leader(orders-0)", Timing.after("50 records in orders").restartAfter(Duration.ofSeconds(2)));
        placeOrders(kafka.bootstrapServers(), 100);
        assertEquals(100, kafka.records("orders").size());
    }

    @OutageTest
    void anOrderSurvivesEveryOutage(KafkaCluster kafka) throws Exception {
        kafka.expectCount("orders", 1);
        placeOrders(kafka.bootstrapServers(), 1);
    }

    static void placeOrders(String bootstrapServers, int count) throws Exception {
        Map<String, Object> config = Map.of("bootstrap.servers", bootstrapServers, "acks", "all", "linger.ms", 0);
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            for (int i = 0; i < count; i++) {
                producer.send(new ProducerRecord<>("orders", "order-" + i, "1 cup")).get();
            }
        }
    }
}
