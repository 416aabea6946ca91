package tribunal.differential;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import kafka.network.RequestChannel;
import org.apache.kafka.common.memory.MemoryPool;
import org.apache.kafka.common.message.ApiMessageType.ListenerType;
import org.apache.kafka.common.network.ClientInformation;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.network.Send;
import org.apache.kafka.common.network.TransferableChannel;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.RequestContext;
import org.apache.kafka.common.requests.RequestHeader;
import org.apache.kafka.common.security.auth.KafkaPrincipal;
import org.apache.kafka.common.security.auth.SecurityProtocol;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.network.metrics.RequestChannelMetrics;
import scala.Function1;
import scala.Option;
import scala.runtime.BoxedUnit;

/** Replaces a broker's socket server. A callback receives the response frame, or null for a closed connection. */
final class Requests extends RequestChannel {
    private static final RequestChannelMetrics METRICS = new RequestChannelMetrics(ListenerType.BROKER);
    private final Map<Request, Consumer<ByteBuffer>> pending = new LinkedHashMap<>();

    Requests(Time time) {
        super(1, time, METRICS);
    }

    Request parse(ByteBuffer frame, Consumer<ByteBuffer> callback) {
        RequestContext context = new RequestContext(RequestHeader.parse(frame), "", InetAddress.getLoopbackAddress(),
            KafkaPrincipal.ANONYMOUS, new ListenerName("PLAINTEXT"), SecurityProtocol.PLAINTEXT, ClientInformation.EMPTY, true);
        Request request = new Request(0, context, 0, MemoryPool.NONE, frame, METRICS, Option.empty());
        pending.put(request, callback);
        return request;
    }

    void disconnectAll() {
        List.copyOf(pending.keySet()).forEach(request -> complete(request, null));
    }

    @Override
    public void closeConnection(Request request, Map<Errors, Integer> errors) {
        complete(request, null);
    }

    @Override
    public void sendResponse(Request request, AbstractResponse response, Option<Function1<Send, BoxedUnit>> onComplete) {
        Send send = request.buildResponseSend(response);
        BufferChannel channel = new BufferChannel(ByteBuffer.allocate(Math.toIntExact(send.size())));
        try {
            while (!send.completed()) send.writeTo(channel);
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
        complete(request, channel.buffer.flip().position(Integer.BYTES));
    }

    private void complete(Request request, ByteBuffer frame) {
        Consumer<ByteBuffer> callback = pending.remove(request);
        if (callback != null) callback.accept(frame);
    }

    private record BufferChannel(ByteBuffer buffer) implements TransferableChannel {
        @Override
        public int write(ByteBuffer source) {
            int length = source.remaining();
            buffer.put(source);
            return length;
        }

        @Override
        public long write(ByteBuffer[] sources, int offset, int count) {
            long length = 0;
            for (int index = offset; index < offset + count; index++) length += write(sources[index]);
            return length;
        }

        @Override
        public long write(ByteBuffer[] sources) {
            return write(sources, 0, sources.length);
        }

        @Override
        public long transferFrom(FileChannel file, long position, long count) throws IOException {
            return file.transferTo(position, count, this);
        }

        @Override
        public boolean hasPendingWrites() {
            return false;
        }

        @Override
        public boolean isOpen() {
            return true;
        }

        @Override
        public void close() {}
    }
}
