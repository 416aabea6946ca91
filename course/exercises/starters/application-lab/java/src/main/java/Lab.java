import java.nio.file.Path;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.ThreadLocalRandom;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.sqlite.SQLiteCommitListener;
import org.sqlite.SQLiteConfig;
import org.sqlite.SQLiteConnection;

/** The configuration, the record formats and the database of the lab. You do not need to change this file. */
final class Lab {
    record Order(int quantity, String item) {}

    private static final Pattern ORDER = Pattern.compile("([1-9][0-9]{0,2}) ([a-z0-9-]+)");
    private static volatile boolean isRunning = true;

    private Lab() {}

    static void stop() {
        isRunning = false;
    }

    /** Returns false once the process has received SIGTERM. */
    static boolean isRunning() {
        return isRunning;
    }

    /** Returns the name of this instance, such as app1. An instance keeps its name when it restarts. */
    static String instance() {
        return System.getenv("TRIBUNAL_INSTANCE");
    }

    /** Returns a producer's configuration, to which you can add settings. */
    static Map<String, Object> producerConfig() {
        Map<String, Object> config = new HashMap<>();
        config.put("bootstrap.servers", System.getenv("KAFKA_BOOTSTRAP_SERVERS"));
        config.put("key.serializer", StringSerializer.class);
        config.put("value.serializer", StringSerializer.class);
        return config;
    }

    /** Returns a consumer's configuration, to which you can add settings. */
    static Map<String, Object> consumerConfig(String group) {
        Map<String, Object> config = new HashMap<>();
        config.put("bootstrap.servers", System.getenv("KAFKA_BOOTSTRAP_SERVERS"));
        config.put("key.deserializer", StringDeserializer.class);
        config.put("value.deserializer", StringDeserializer.class);
        config.put("group.id", group);
        config.put("auto.offset.reset", "earliest");
        config.put("enable.auto.commit", false);
        // The group waits this long for a killed member. The default of 45 s would make the tests slower.
        config.put("session.timeout.ms", 10_000);
        config.put("heartbeat.interval.ms", 1_000);
        return config;
    }

    /** Parses a value such as {@code 3 cup}. Throws IllegalArgumentException if the order is invalid. */
    static Order parseOrder(String value) {
        Matcher match = ORDER.matcher(value == null ? "" : value);
        if (!match.matches()) {
            throw new IllegalArgumentException("invalid order: " + value);
        }
        return new Order(Integer.parseInt(match.group(1)), match.group(2));
    }

    /** Returns the value of an order's parcel. Throws IllegalArgumentException if the order is invalid. */
    static String parcelFor(String value) {
        Order order = parseOrder(value);
        return "parcel with " + order.quantity() + " x " + order.item();
    }

    /** Returns the value of an order's invoice. Throws IllegalArgumentException if the order is invalid. */
    static String invoiceFor(String value) {
        Order order = parseOrder(value);
        return order.quantity() * 5 + " EUR for " + order.item();
    }

    /**
     * Opens the database that all instances share. Each statement is committed separately, unless you execute BEGIN IMMEDIATE
     * first and COMMIT or ROLLBACK afterward.
     */
    static Connection openDatabase() throws SQLException {
        String directory = System.getenv("TRIBUNAL_STATE_DIR");
        // The driver extracts a native library, which a killed instance would leave in the system's temporary directory.
        System.setProperty("org.sqlite.tmpdir", directory);
        SQLiteConfig config = new SQLiteConfig();
        // A paused instance can hold the write lock, so the timeout is longer than any pause.
        config.setBusyTimeout(120_000);
        Connection database = config.createConnection("jdbc:sqlite:" + Path.of(directory, "stock.db"));
        try (Statement statement = database.createStatement()) {
            statement.execute("CREATE TABLE IF NOT EXISTS sold (item TEXT PRIMARY KEY, quantity INTEGER NOT NULL)");
            statement.execute("CREATE TABLE IF NOT EXISTS offsets (partition_id INTEGER PRIMARY KEY, next_offset INTEGER NOT NULL)");
        }
        database.unwrap(SQLiteConnection.class).addCommitListener(new CommitDelay());
        return database;
    }

    /** Computing takes no simulated time. This delay lets a fault occur between two commits, as it can in production. */
    private static final class CommitDelay implements SQLiteCommitListener {
        @Override
        public void onCommit() {
            try {
                Thread.sleep(ThreadLocalRandom.current().nextInt(100, 300));
            } catch (InterruptedException error) {
                Thread.currentThread().interrupt();
            }
        }

        @Override
        public void onRollback() {}
    }
}
