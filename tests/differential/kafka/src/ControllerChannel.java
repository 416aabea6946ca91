package tribunal.differential;

import java.nio.ByteBuffer;
import java.util.Optional;
import kafka.server.ForwardingManager;
import org.apache.kafka.clients.ClientResponse;
import org.apache.kafka.clients.NodeApiVersions;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.RequestContext;
import org.apache.kafka.common.requests.RequestHeader;
import org.apache.kafka.controller.InlineController;
import org.apache.kafka.server.common.ControllerRequestCompletionHandler;
import org.apache.kafka.server.common.NodeToControllerChannelManager;
import scala.Function0;
import scala.Function1;
import scala.Option;
import scala.runtime.BoxedUnit;

/** Passes a broker's requests, and the admin requests that it forwards, to the controller. */
record ControllerChannel(InlineController controller, Tasks tasks) implements ForwardingManager, NodeToControllerChannelManager {
    @Override
    public void forwardRequest(RequestContext context, ByteBuffer frame, long createdNs, AbstractRequest request,
            Function0<String> description, Function1<Option<AbstractResponse>, BoxedUnit> callback) {
        tasks.scheduleOnce("forward", () -> callback.apply(Option.apply(controller.handle(request))));
    }

    @Override
    public void sendRequest(AbstractRequest.Builder<? extends AbstractRequest> builder, ControllerRequestCompletionHandler callback) {
        AbstractRequest request = builder.build();
        RequestHeader header = new RequestHeader(request.apiKey(), request.version(), "broker", 0);
        // The delay lets time advance while a broker repeats a rejected request.
        tasks.scheduleOnce("controller-request", () -> callback.onComplete(
            new ClientResponse(header, callback, "controller", 0, 0, false, null, null, controller.handle(request))), 1);
    }

    @Override
    public Optional<NodeApiVersions> controllerApiVersions() {
        return Optional.empty();
    }

    @Override
    public long getTimeoutMs() {
        return Long.MAX_VALUE;
    }

    @Override
    public void start() {}

    @Override
    public void shutdown() {}

    @Override
    public void close() {}
}
