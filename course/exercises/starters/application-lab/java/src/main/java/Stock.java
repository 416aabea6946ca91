import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;

/** Stage 6: adds the quantity of each order to its item's row in the table {@code sold}. */
final class Stock {
    private final Connection database;
    private final KafkaConsumer<String, String> consumer = new KafkaConsumer<>(Lab.consumerConfig("stock"));

    Stock() throws SQLException {
        database = Lab.openDatabase();
    }

    void run() throws Exception {
        consumer.subscribe(List.of("orders"));
        while (Lab.isRunning()) {
            ConsumerRecords<String, String> orders = consumer.poll(Duration.ofSeconds(1));
            if (orders.isEmpty()) {
                continue;
            }
            for (ConsumerRecord<String, String> order : orders) {
                addSale(Lab.parseOrder(order.value()));
            }
            consumer.commitSync();
        }
        consumer.close();
    }

    private void addSale(Lab.Order order) throws SQLException {
        String sql = "INSERT INTO sold VALUES (?, ?) ON CONFLICT (item) DO UPDATE SET quantity = quantity + excluded.quantity";
        try (PreparedStatement statement = database.prepareStatement(sql)) {
            statement.setString(1, order.item());
            statement.setInt(2, order.quantity());
            statement.executeUpdate();
        }
    }
}
