package tribunal.kafka.spring;

import java.io.IOException;
import java.io.InputStream;
import java.io.StringReader;
import java.util.Arrays;
import java.util.Map;
import java.util.Properties;
import java.util.TreeMap;
import java.util.function.UnaryOperator;
import org.springframework.core.io.DefaultResourceLoader;

/** Starts the broker that an {@link EmbeddedTribunal} annotation describes. */
final class Brokers {
    private Brokers() {}

    static EmbeddedTribunalBroker start(EmbeddedTribunal settings, UnaryOperator<String> placeholders) {
        warnAboutIgnoredAttributes(settings);
        String[] topics = Arrays.stream(settings.topics()).map(placeholders).toArray(String[]::new);
        EmbeddedTribunalBroker broker = new EmbeddedTribunalBroker(settings.count(), settings.partitions(), topics);
        if (!Arrays.equals(settings.ports(), new int[] {0})) {
            broker.kafkaPorts(settings.ports());
        }
        if (!settings.bootstrapServersProperty().isBlank()) {
            broker.brokerListProperty(settings.bootstrapServersProperty());
        }
        broker.brokerProperties(properties(settings, placeholders)).adminTimeout(settings.adminTimeout());
        broker.start(settings.strict());
        broker.cluster().allow(settings.allow());
        if (!settings.strict()) {
            // The application keeps running after a test, so a listener can be in the middle of a transaction. Spring's test
            // utilities also seek to the end of a topic on purpose.
            broker.cluster().allow("open", "skipped");
        }
        return broker;
    }

    private static Map<String, String> properties(EmbeddedTribunal settings, UnaryOperator<String> placeholders) {
        Map<String, String> result = new TreeMap<>();
        String location = placeholders.apply(settings.brokerPropertiesLocation());
        try {
            if (!location.isBlank()) {
                Properties file = new Properties();
                try (InputStream bytes = new DefaultResourceLoader().getResource(location).getInputStream()) {
                    file.load(bytes);
                }
                file.stringPropertyNames().forEach(key -> result.put(key, placeholders.apply(file.getProperty(key))));
            }
            Properties inline = new Properties();
            for (String line : settings.brokerProperties()) {
                inline.load(new StringReader(placeholders.apply(line)));
            }
            inline.stringPropertyNames().forEach(key -> result.put(key, inline.getProperty(key)));
        } catch (IOException e) {
            throw new IllegalStateException("Cannot read the `brokerPropertiesLocation` " + location + ": " + e.getMessage(), e);
        }
        return result;
    }

    private static void warnAboutIgnoredAttributes(EmbeddedTribunal settings) {
        warnIf(settings.controlledShutdown(), "controlledShutdown", "Call KafkaCluster.shutdown to shut down a broker.");
        String reason = "The cluster uses KRaft and has no ZooKeeper.";
        warnIf(!settings.kraft(), "kraft", reason);
        warnIf(settings.zookeeperPort() != 0, "zookeeperPort", reason);
        warnIf(settings.zkConnectionTimeout() != EmbeddedTribunal.ZOOKEEPER_TIMEOUT_MS, "zkConnectionTimeout", reason);
        warnIf(settings.zkSessionTimeout() != EmbeddedTribunal.ZOOKEEPER_TIMEOUT_MS, "zkSessionTimeout", reason);
    }

    private static void warnIf(boolean isSet, String attribute, String advice) {
        if (isSet) {
            System.err.println("WARNING: The attribute `" + attribute + "` of @EmbeddedTribunal has no effect. " + advice);
        }
    }
}
