package shop;

import static java.util.concurrent.TimeUnit.SECONDS;
import static org.junit.jupiter.api.Assertions.assertEquals;

import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.kafka.core.KafkaTemplate;
import tribunal.kafka.spring.EmbeddedTribunal;

@SpringBootTest
@EmbeddedTribunal(topics = "orders")
class ShopTest {
    @Autowired KafkaTemplate<String, String> template;
    @Autowired Shop shop;

    @Test
    void theListenerReceivesAnOrder() throws Exception {
        template.send("orders", "1 cup");
        assertEquals("1 cup", shop.received.poll(30, SECONDS));
    }

    @Test
    void equalOrdersAreAllReceived() throws Exception {
        template.send("orders", "alice", "2 cups");
        template.send("orders", "alice", "2 cups");
        assertEquals("2 cups", shop.received.poll(30, SECONDS));
        assertEquals("2 cups", shop.received.poll(30, SECONDS));
    }
}
