package tribunal.kafka;

import com.grack.nanojson.JsonArray;
import com.grack.nanojson.JsonObject;
import java.nio.file.Path;
import java.time.Instant;
import java.util.Base64;
import java.util.List;
import java.util.function.Function;

/** Converts the responses of the control API to records. Unknown keys are ignored, because later releases can add keys. */
final class Responses {
    private Responses() {}

    static Broker broker(JsonObject json) {
        return new Broker(
                json.getInt("id"), json.getString("name"), json.getString("address"), json.getBoolean("up"), json.getBoolean("fenced"));
    }

    static Partition partition(JsonObject json) {
        return new Partition(json.getInt("partition"), optionalInt(json, "leader"), json.getInt("leader_epoch"), ints(json, "replicas"),
                ints(json, "isr"), optionalLong(json, "start_offset"), optionalLong(json, "high_watermark"));
    }

    static Group group(JsonObject json) {
        return new Group(json.getString("id"), json.getString("state"), optionalInt(json, "coordinator"),
                objects(json, "members", Responses::member), objects(json, "offsets", Responses::offset), json.getLong("lag"));
    }

    private static Group.Member member(JsonObject json) {
        return new Group.Member(json.getString("client_id"),
                objects(json, "partitions", item -> new Group.Assignment(item.getString("topic"), item.getInt("partition"))));
    }

    private static Group.Offset offset(JsonObject json) {
        return new Group.Offset(json.getString("topic"), json.getInt("partition"), optionalLong(json, "committed"), json.getLong("lag"));
    }

    static KafkaRecord record(JsonObject json) {
        return new KafkaRecord(json.getInt("partition"), json.getLong("offset"), Instant.ofEpochMilli(json.getLong("timestamp")),
                bytes(json, "key"), bytes(json, "value"),
                objects(json, "headers", header -> new KafkaRecord.Header(header.getString("key"), bytes(header, "value"))));
    }

    static RecordPosition position(JsonObject json) {
        return new RecordPosition(json.getInt("partition"), json.getLong("offset"));
    }

    static Instance instance(JsonObject json) {
        return new Instance(json.getString("name"), json.getString("state"), optionalLong(json, "pid"), json.getInt("starts"),
                json.getString("exit"), strings(json, "output"));
    }

    static List<OutageResult> outages(JsonObject response) {
        return objects(response, "outages",
                json -> new OutageResult(json.getString("name"), json.getString("hit"), json.getString("text")));
    }

    static Verdict verdict(JsonObject response) {
        JsonObject json = response.getObject("verdict");
        Verdict.Status status = response.getBoolean("passed") ? Verdict.Status.PASSED
                : "failed".equals(json.getString("status")) ? Verdict.Status.FAILED : Verdict.Status.NO_VERDICT;
        String trace = response.getString("trace");
        return new Verdict(status, findings(json, "failures"), findings(json, "allowed"), findings(json, "doubts"),
                findings(json, "warnings"), findings(json, "not_tested"), response.getString("report"),
                trace == null ? null : Path.of(trace), response.getString("watch"),
                objects(response, "diagnosis", Responses::incident));
    }

    private static Verdict.Incident incident(JsonObject json) {
        JsonObject mechanism = json.getObject("mechanism", new JsonObject());
        JsonObject fix = json.getObject("fix");
        return new Verdict.Incident(json.getString("kind"), json.getString("subject"), json.getString("symptom"),
                mechanism.getString("rule"), mechanism.getString("explanation"), mechanism.getString("advice"),
                fix == null ? List.of() : strings(fix, "settings"), json.getString("text"));
    }

    private static List<Verdict.Finding> findings(JsonObject json, String key) {
        return json.getArray(key, new JsonArray()).stream().map(Responses::finding).toList();
    }

    private static Verdict.Finding finding(Object item) {
        if (item instanceof JsonObject json) {
            return new Verdict.Finding(json.getString("check"), json.getString("kind"), json.getString("summary"),
                    json.getString("detail"), json.getString("subject"), optionalLong(json, "step"));
        }
        return new Verdict.Finding(null, null, item.toString(), null, null, null);
    }

    static <T> List<T> objects(JsonObject json, String key, Function<JsonObject, T> convert) {
        return json.getArray(key, new JsonArray()).stream().map(item -> convert.apply((JsonObject) item)).toList();
    }

    static List<String> strings(JsonObject json, String key) {
        return json.getArray(key, new JsonArray()).stream().map(Object::toString).toList();
    }

    private static List<Integer> ints(JsonObject json, String key) {
        return json.getArray(key).stream().map(item -> ((Number) item).intValue()).toList();
    }

    private static Integer optionalInt(JsonObject json, String key) {
        return json.get(key) instanceof Number number ? number.intValue() : null;
    }

    private static Long optionalLong(JsonObject json, String key) {
        return json.get(key) instanceof Number number ? number.longValue() : null;
    }

    private static byte[] bytes(JsonObject json, String key) {
        String base64 = json.getString(key);
        return base64 == null ? null : Base64.getDecoder().decode(base64);
    }
}
