import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.List;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.KafkaException;

/** Stage 6: adds the quantity of each order to its item's row in the table {@code sold}, exactly once. */
final class Stock {
    private final Connection database;
    private final KafkaConsumer<String, String> consumer = new KafkaConsumer<>(Lab.consumerConfig("stock"));

    Stock() throws SQLException {
        database = Lab.openDatabase();
    }

    void run() throws SQLException {
        consumer.subscribe(List.of("orders"));
        while (Lab.isRunning()) {
            ConsumerRecords<String, String> orders = consumer.poll(Duration.ofSeconds(1));
            if (orders.isEmpty()) {
                continue;
            }
            for (ConsumerRecord<String, String> order : orders) {
                count(order);
            }
            try {
                consumer.commitSync();
            } catch (KafkaException error) {
                System.out.println("The commit failed, so the lag is too high until the next commit: " + error);
            }
        }
        consumer.close();
    }

    private void count(ConsumerRecord<String, String> order) throws SQLException {
        try (Statement statement = database.createStatement()) {
            statement.execute("BEGIN IMMEDIATE");
            // The offset in Kafka is never ahead of the database, so skipping the counted orders replaces a seek.
            if (order.offset() >= nextOffset(order.partition())) {
                addSale(Lab.parseOrder(order.value()));
                storeNextOffset(order.partition(), order.offset() + 1);
            }
            statement.execute("COMMIT");
        }
    }

    private long nextOffset(int partition) throws SQLException {
        try (PreparedStatement statement = database.prepareStatement("SELECT next_offset FROM offsets WHERE partition_id = ?")) {
            statement.setInt(1, partition);
            ResultSet rows = statement.executeQuery();
            return rows.next() ? rows.getLong(1) : 0;
        }
    }

    private void storeNextOffset(int partition, long offset) throws SQLException {
        try (PreparedStatement statement = database.prepareStatement("INSERT OR REPLACE INTO offsets VALUES (?, ?)")) {
            statement.setInt(1, partition);
            statement.setLong(2, offset);
            statement.executeUpdate();
        }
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
