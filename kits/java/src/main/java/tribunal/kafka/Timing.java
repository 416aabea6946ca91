package tribunal.kafka;

import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;

/** Specifies when a fault fires and when it ends. Instances are immutable. */
public final class Timing {
    private final Map<String, Object> keys;

    private Timing(Map<String, Object> keys) {
        this.keys = keys;
    }

    /** Fires the fault before the call that injects it returns. */
    public static Timing now() {
        return new Timing(Map.of());
    }

    /** Fires the fault after an event, such as {@code 50 records in orders}. If the event never occurs, the verdict fails. */
    public static Timing after(String event) {
        return new Timing(Map.of("after", event));
    }

    /** Adds a delay between the event and the fault. */
    public Timing delayAfter(Duration delay) {
        return with("delay-after", delay);
    }

    /** Restarts the process after a crash, a power failure or a shutdown. */
    public Timing restartAfter(Duration downtime) {
        return with("restart-after", downtime);
    }

    /** Resumes a paused process. */
    public Timing resumeAfter(Duration pause) {
        return with("resume-after", pause);
    }

    /** Ends a network fault or a response fault. */
    public Timing healAfter(Duration duration) {
        return with("heal-after", duration);
    }

    private Timing with(String key, Duration duration) {
        return new Timing(plus(key, format(duration)));
    }

    Map<String, Object> plus(String key, Object value) {
        Map<String, Object> result = new LinkedHashMap<>(keys);
        result.put(key, value);
        return result;
    }

    static String format(Duration duration) {
        return duration.toNanos() % 1_000_000 == 0 ? duration.toMillis() + "ms" : duration.toNanos() / 1000 + "us";
    }
}
