package tribunal.kafka;

import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;

/**
 * A stored record. Two records are equal if their positions, timestamps and bytes are equal.
 *
 * @param key the exact bytes of the key, or null if the record has no key
 * @param value the exact bytes of the value, or null if the record is a tombstone
 */
public record KafkaRecord(int partition, long offset, Instant timestamp, byte[] key, byte[] value, List<Header> headers) {
    /** Returns the key decoded as UTF-8, or null. */
    public String keyText() {
        return text(key);
    }

    /** Returns the value decoded as UTF-8, or null for a tombstone. */
    public String valueText() {
        return text(value);
    }

    public boolean isTombstone() {
        return value == null;
    }

    @Override
    public boolean equals(Object other) {
        return other instanceof KafkaRecord that && partition == that.partition && offset == that.offset
                && timestamp.equals(that.timestamp) && Arrays.equals(key, that.key) && Arrays.equals(value, that.value)
                && headers.equals(that.headers);
    }

    @Override
    public int hashCode() {
        return Objects.hash(partition, offset, timestamp, Arrays.hashCode(key), Arrays.hashCode(value), headers);
    }

    @Override
    public String toString() {
        return "KafkaRecord[partition=" + partition + ", offset=" + offset + ", timestamp=" + timestamp + ", key=" + keyText()
                + ", value=" + valueText() + ", headers=" + headers + "]";
    }

    private static String text(byte[] bytes) {
        return bytes == null ? null : new String(bytes, StandardCharsets.UTF_8);
    }

    /**
     * A header of a record.
     *
     * @param value the exact bytes of the value, or null
     */
    public record Header(String key, byte[] value) {
        /** Returns the value decoded as UTF-8, or null. */
        public String valueText() {
            return text(value);
        }

        @Override
        public boolean equals(Object other) {
            return other instanceof Header that && key.equals(that.key) && Arrays.equals(value, that.value);
        }

        @Override
        public int hashCode() {
            return Objects.hash(key, Arrays.hashCode(value));
        }

        @Override
        public String toString() {
            return key + "=" + valueText();
        }
    }
}
