import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.requests.RequestHeader;
import org.apache.kafka.common.requests.TransactionResult;
import org.apache.kafka.common.requests.WriteTxnMarkersRequest;
import org.apache.kafka.common.requests.WriteTxnMarkersRequest.TxnMarkerEntry;

/**
 * Sends a WriteTxnMarkers request with two markers, one of which is for a topic that does not exist. If that marker comes last,
 * the broker never responds.
 *
 *   java -cp 'KAFKA/libs/*' UnansweredMarkers.java HOST:PORT
 *
 * HOST:PORT is the address of a single-broker cluster. The program sends the requests of a transaction coordinator, so run it only
 * on a test cluster. The program needs the jars of Kafka 4.3 or later, and a run takes 45 s.
 */
class UnansweredMarkers {
    static final int PATIENCE_MS = 40_000;

    public static void main(String[] args) throws Exception {
        String topic = "kept-" + System.currentTimeMillis();
        try (var admin = Admin.create(Map.of("bootstrap.servers", args[0]))) {
            admin.createTopics(List.of(new NewTopic(topic, 1, (short) 1))).all().get();
            Thread.sleep(2000);
            send(args[0], "there", marker(900001, topic));
            send(args[0], "gone", marker(900002, "gone"));
            send(args[0], "gone, there", marker(900003, "gone"), marker(900004, topic));
            send(args[0], "there, gone", marker(900005, topic), marker(900006, "gone"));
            admin.deleteTopics(List.of(topic)).all().get();
        }
    }

    static TxnMarkerEntry marker(long producer, String topic) {
        var partitions = List.of(new TopicPartition(topic, 0));
        return new TxnMarkerEntry(producer, (short) 0, 0, TransactionResult.ABORT, partitions, (short) 0);
    }

    static void send(String broker, String what, TxnMarkerEntry... markers) throws Exception {
        short version = ApiKeys.WRITE_TXN_MARKERS.latestVersion();
        var header = new RequestHeader(ApiKeys.WRITE_TXN_MARKERS, version, "markers", 1);
        ByteBuffer request = new WriteTxnMarkersRequest.Builder(List.of(markers)).build(version).serializeWithHeader(header);
        int colon = broker.lastIndexOf(':');
        try (var socket = new Socket(broker.substring(0, colon), Integer.parseInt(broker.substring(colon + 1)))) {
            socket.setSoTimeout(PATIENCE_MS);
            var out = new DataOutputStream(socket.getOutputStream());
            out.writeInt(request.remaining());
            out.write(request.array(), request.arrayOffset() + request.position(), request.remaining());
            long sent = System.nanoTime();
            new DataInputStream(socket.getInputStream()).readInt();
            System.out.printf("%-12s responded after %d ms%n", what, (System.nanoTime() - sent) / 1_000_000);
        } catch (SocketTimeoutException e) {
            System.out.printf("%-12s NO RESPONSE in %d s%n", what, PATIENCE_MS / 1000);
        }
    }
}
