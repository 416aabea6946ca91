package tribunal.kafka;

import com.grack.nanojson.JsonObject;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** The allowed problems and the expectations of a verdict. Instances are immutable. */
record VerdictOptions(
        List<String> allow,
        Map<String, Long> count,
        List<Map<String, String>> each,
        Map<String, Map<String, String>> lastValues,
        Duration within) {

    static final VerdictOptions NONE = new VerdictOptions(List.of(), Map.of(), List.of(), Map.of(), null);

    VerdictOptions allowing(List<String> problems) {
        return new VerdictOptions(concat(allow, problems), count, each, lastValues, within);
    }

    VerdictOptions withCount(String topic, long records) {
        return new VerdictOptions(allow, put(count, topic, records), each, lastValues, within);
    }

    VerdictOptions withEach(String from, String to) {
        return new VerdictOptions(allow, count, concat(each, List.of(Map.of("from", from, "to", to))), lastValues, within);
    }

    VerdictOptions withLastValues(String topic, Map<String, String> values) {
        Map<String, String> merged = new LinkedHashMap<>(lastValues.getOrDefault(topic, Map.of()));
        merged.putAll(values);
        return new VerdictOptions(allow, count, each, put(lastValues, topic, merged), within);
    }

    VerdictOptions withWithin(Duration limit) {
        return new VerdictOptions(allow, count, each, lastValues, limit);
    }

    /** Returns the topics that are the input of an expectation and the output of none. */
    List<String> inputTopics() {
        List<String> outputs = each.stream().map(pair -> pair.get("to")).toList();
        return each.stream().map(pair -> pair.get("from")).filter(topic -> !outputs.contains(topic)).distinct().toList();
    }

    /** Builds the request. The trace may be null. */
    JsonObject request(boolean strict, Path trace, boolean keepTrace) {
        return Control.request("verdict",
                "allow", allow,
                "count", count,
                "each", each,
                "expect", lastValues,
                "within_ms", within == null ? null : within.toMillis(),
                "fixture", !strict,
                "trace", trace == null ? null : trace.toAbsolutePath().toString(),
                "keep_trace", keepTrace,
                // Only a fixture keeps a trace, and its user has not named the file.
                "private_trace", keepTrace);
    }

    private static <T> List<T> concat(List<T> first, List<T> second) {
        List<T> result = new ArrayList<>(first);
        result.addAll(second);
        return result;
    }

    private static <T> Map<String, T> put(Map<String, T> map, String key, T value) {
        Map<String, T> result = new LinkedHashMap<>(map);
        result.put(key, value);
        return result;
    }
}
